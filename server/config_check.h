/* config_check: `etcd --check-config` tells whether a member would start and work with a configuration. It locks, serves,
 * writes and sends nothing, so it can run beside that member.
 *
 * It makes a dry run of the start itself. Further checks find mistakes that would not stop the start. */
#ifndef SERVER_CONFIG_CHECK_H
#define SERVER_CONFIG_CHECK_H

#include "base/arena.h"
#include "server/options/options.h"

bool config_check_is_asked(int argc, char **argv);
/* Prints what it finds, and returns the exit status. */
int config_check_run(int argc, char **argv, char **environment);

/* ---- shared by the config_check*.c files ---- */

struct config_check {
    const struct options *options;
    struct arena *arena;
    size_t errors;
    const struct server *server; /* the server that server_dry_run has set up */
};

/* Prints and frees the error, which may be NULL. Returns true if it is NULL. */
bool config_check_expect(struct config_check *check, const char *subject, struct error *error);
/* Like config_check_expect, but prints the error as a warning. */
void config_check_warn(struct config_check *check, const char *subject, struct error *error);

void config_check_certificates(struct config_check *check);
void config_check_ports(struct config_check *check);
void config_check_data(struct config_check *check);

#endif
