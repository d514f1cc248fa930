/* write_probe: finds out which voters can store an entry in their Raft logs now.
 *
 * Watching a quiet cluster cannot tell: a member whose disk hangs answers, reads and reports like any other until it
 * has something to write. So this sends test entries through the log (tools/triage/collect/probes.h), and waits
 * for the result. */
#ifndef SHELL_COMMANDS_WRITE_PROBE_H
#define SHELL_COMMANDS_WRITE_PROBE_H

#include "shell/transfer/bulk.h"

#include "conditions.pb-c.h"

struct write_probe_member {
    uint64_t id;
    /* NULL if unreachable; the member is then judged by its reports, which others relay */
    const char *endpoint;
    bool is_tested; /* if false, the member is only asked for the reports of the tested ones */
    bool stores;    /* the result: the member has stored a test entry; false if that is unknown */
};

/* Tests the members in parallel, and sets `stores`. A member that hangs delays this by the client's timeout,
 * and members without an endpoint by up to three seconds. */
void write_probe_run(struct bulk_client bulk, struct write_probe_member *members, size_t count,
                     struct arena *arena);

/* Whether `report` shows that its member has stored the test entry. The report was requested `elapsed`
 * nanoseconds after the entry was committed. If the entry's `index` is known (not 0), it is compared with the
 * member's stored index. Otherwise the answer is inferred from how long the member's log write has been pending.
 * No I/O. */
bool write_probe_is_confirmed(const Cetcdpb__Report *report, uint64_t index, int64_t elapsed);

#endif
