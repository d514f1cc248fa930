/* member: what the files of `etcdctl member` share. */
#ifndef SHELL_COMMANDS_MEMBER_H
#define SHELL_COMMANDS_MEMBER_H

#include "shell/base/shell.h"
#include "tls/trust.h"

enum { MEMBER_PEER_URLS_MAX = 64 };

struct member_peer_urls {
    char *items[MEMBER_PEER_URLS_MAX]; /* in the shell's arena */
    size_t count;
};

/* Splits and checks --peer-urls. Returns SHELL_OK, or an exit code after printing the error. */
int member_read_peer_urls(struct shell *shell, const char *text, struct member_peer_urls *urls);
/* Prints a warning for each new peer URL that looks wrong when checked from this host, and returns whether
 * there was any. `owner` is the member whose URLs they replace, or NULL. */
bool member_warn_of_urls(struct shell *shell, const struct member_peer_urls *urls,
                         const Etcdserverpb__MemberListResponse *list, const Etcdserverpb__Member *owner);
/* Fails if an existing member and the new one (`joiner`) would not trust each other's certificates. Members
 * that do not report their CAs are not checked. */
struct error *member_check_trust(struct shell *shell, const struct trust *joiner)
    __attribute__((warn_unused_result));

extern const struct command command_member_grow, command_member_replace, command_member_move,
    command_member_ok_to_stop;

#endif
