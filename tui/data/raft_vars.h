/* raft_vars: parses the raft state in a member's /debug/vars page: the leader's view of each member's progress, and
 * the last log entries if the server reports them. It does no I/O and tolerates any input. */
#ifndef TUI_DATA_RAFT_VARS_H
#define TUI_DATA_RAFT_VARS_H

#include "base/buf.h"

enum { RAFT_VARS_MEMBERS_MAX = 64, RAFT_VARS_ENTRIES_MAX = 64 };

struct raft_vars {
    bool is_known;
    uint64_t commit;
    struct {
        uint64_t id, match;
        char state[16];               /* raft's progress state, such as "replicate" */
    } members[RAFT_VARS_MEMBERS_MAX]; /* each member's progress, which only a leader reports */
    size_t member_count;
    struct {
        uint64_t index, term;
        char kind[24]; /* the type of request, such as "put" */
    } entries[RAFT_VARS_ENTRIES_MAX];
    size_t entry_count;
};

void raft_vars_read(struct raft_vars *vars, struct bytes page);

#endif
