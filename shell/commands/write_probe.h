/* write_probe: finds out which voters can store an entry in their Raft logs now.
 *
 * Watching a quiet cluster cannot tell: a member whose disk hangs answers, reads and reports like any other until it
 * has something to write. So this sends entries through the log. They are requests to list the alarms, which every etcd
 * since 3.4 logs, which every user may make, and which change neither data nor revision. */
#ifndef SHELL_COMMANDS_WRITE_PROBE_H
#define SHELL_COMMANDS_WRITE_PROBE_H

#include "shell/transfer/bulk.h"

#include "conditions.pb-c.h"

struct write_probe_member {
    uint64_t id;
    const char *endpoint; /* NULL: it cannot be asked, but the others may pass on its reports */
    bool is_tested;       /* otherwise it only serves to learn about the others */
    bool stores;          /* the result; false also if it is unknown */
};

/* Tests the members at the same time, and sets `stores`. One that hangs costs the client's timeout, and those without
 * an endpoint up to three seconds. */
void write_probe_run(struct bulk_client bulk, struct write_probe_member *members, size_t count,
                     struct arena *arena);

/* Whether a report shows that its member has stored an entry. The report was asked for `elapsed` nanoseconds after the
 * entry was committed. If both the entry's `index` (0: unknown) and the member's are known, they decide. Otherwise
 * it is inferred from how long the member's log has been waiting. No I/O. */
bool write_probe_is_confirmed(const Cetcdpb__Report *report, uint64_t index, int64_t elapsed);

#endif
