/* members: finds members by name, so that nobody needs to know their ids. */
#ifndef SHELL_BASE_MEMBERS_H
#define SHELL_BASE_MEMBERS_H

#include "shell/base/shell.h"

/* With --by-name, a word is never taken for an id. */
#define MEMBERS_BY_NAME_FLAG                                                                                 \
    {                                                                                                        \
        "by-name", 0, FLAG_BOOL, "false", "identify the member by name instead of id", NULL                  \
    }

/* Reads the member list linearizably from `endpoint` (NULL: any), into the shell's arena. */
struct client_error *members_call(struct shell *shell, const char *endpoint,
                                  const Etcdserverpb__MemberListResponse **list)
    __attribute__((warn_unused_result));
/* Connects and reads the member list into the shell's arena. Returns NULL after printing an error. */
const Etcdserverpb__MemberListResponse *members_read(struct shell *shell, const struct invocation *line,
                                                     int *status);
/* Returns the member list from the local state of `endpoint` (NULL: any), which needs no quorum. Returns NULL
 * after any error. */
const Etcdserverpb__MemberListResponse *members_try_list(struct shell *shell, const char *endpoint);

/* Returns the list by which a result names members in the interactive shell. Returns NULL elsewhere, where
 * programs read the result, and after any error. */
const Etcdserverpb__MemberListResponse *members_for_names(struct shell *shell);

/* Returns the member with this id, or NULL. `list` may be NULL. */
const Etcdserverpb__Member *members_with_id(const Etcdserverpb__MemberListResponse *list, uint64_t id);
/* Returns the member that advertises this endpoint, or NULL. `list` may be NULL. */
const Etcdserverpb__Member *members_at(const Etcdserverpb__MemberListResponse *list, const char *endpoint);
/* Returns how many members the word names: by id if `may_be_id`, or else by name or peer URL. Sets *found to the last
 * of them, or to NULL. */
size_t members_match(const Etcdserverpb__MemberListResponse *list, const char *word, bool may_be_id,
                     const Etcdserverpb__Member **found);

/* Returns the member's name, quoted for a shell, or its id if it has not started yet. */
const char *members_title(struct shell *shell, const Etcdserverpb__Member *member);
/* Returns members_title of every member as one list, for use in a message. */
const char *members_titles(struct shell *shell, const Etcdserverpb__MemberListResponse *list);
/* Returns the member's peer URLs, comma separated. */
const char *members_peer_urls(struct shell *shell, const Etcdserverpb__Member *member);
bool members_has_url(const Etcdserverpb__Member *member, const char *peer_url);

/* Returns an endpoint at which the member answers and knows a leader, or NULL. It also tries --endpoints, since
 * advertised URLs may be unreachable from here. */
const char *members_endpoint(struct shell *shell, const Etcdserverpb__Member *member);
/* Asks `endpoint` (NULL: any) who leads. Returns 0 if it does not answer or know. */
uint64_t members_leader_id(struct shell *shell, const char *endpoint);
/* Asks `endpoint` (NULL: any) who leads. Returns the leader's endpoint, or `endpoint` if it cannot be reached. */
const char *members_leader_endpoint(struct shell *shell, const char *endpoint);

/* Whether errors must be worded like those of the original etcdctl: true for a one-shot command without
 * --by-name. */
bool members_use_etcd_errors(const struct shell *shell, const struct invocation *line);
/* Finds the member whose id, name or peer URL is the command's first argument. An unknown id is passed on,
 * for the server to refuse. Where an unknown name must give etcd's error, that error is `before`, the failure
 * to parse an id, and `after`. Returns SHELL_OK, or an exit code after printing the error. */
int members_find(struct shell *shell, const struct invocation *line, const char *before, const char *after,
                 uint64_t *id) __attribute__((warn_unused_result));

/* Tells a user that the member has not started, if that is so. */
void members_hint_unstarted(struct shell *shell, uint64_t id);
/* Tells a user if the session still has an endpoint of a member that was just removed, and proposes those of the
 * remaining voters. `before` is the list from members_for_names before the removal. */
void members_note_removed(struct shell *shell, const Etcdserverpb__MemberListResponse *before, uint64_t id);

#endif
