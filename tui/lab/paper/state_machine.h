/* state_machine: the key-value store of a server in the model of the Raft paper (server.h). It remembers which requests
 * it has applied, so that a server can skip a retry that has a serial number (§8). */
#ifndef TUI_LAB_PAPER_STATE_MACHINE_H
#define TUI_LAB_PAPER_STATE_MACHINE_H

#include "tui/lab/paper/server.h"

struct paper_key {
    const char *key;
    char *value;
};

/* A zeroed struct is an empty store. */
struct paper_machine {
    struct paper_key *keys; /* sorted by key */
    size_t key_count;
    size_t *requests;
    size_t request_count;
};

enum paper_effect {
    PAPER_NO_WRITE,
    PAPER_APPLIED,
    PAPER_APPLIED_AGAIN, /* the command was a retry, so its request has now taken effect twice */
};

/* Creates a command for the log; `value` is for a put. The strings are copied. */
struct paper_command *paper_command_new(enum paper_operation operation, const char *key, const char *value)
    __attribute__((returns_nonnull));

/* Whether the command's serial number shows that the store has applied it before. */
bool paper_machine_is_duplicate(const struct paper_machine *machine, const struct paper_command *command);
/* Applies the command, even if it is a duplicate. */
enum paper_effect paper_machine_apply(struct paper_machine *machine, const struct paper_command *command);
/* Returns NULL if there is no such key. */
const struct paper_key *paper_machine_find(const struct paper_machine *machine, const char *key);
void paper_machine_clear(struct paper_machine *machine);

#endif
