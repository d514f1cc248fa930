/* log_report: translates the last minutes of a local member's log into a report (proto/conditions.proto).
 *
 * The original etcd sends no reports, and our members send none while they do not answer. With a report made
 * from the log, triage judges their warnings, slow calls and restarts by the same rules
 * (tools/triage/facts/log.c and process.c). This module only translates, and applies no threshold to how
 * often or how recently something happened. No I/O. */
#ifndef TOOLS_HOST_LOG_REPORT_H
#define TOOLS_HOST_LOG_REPORT_H

#include "tools/host/member_log.h"

#include "conditions.pb-c.h"

/* Returns a report in `arena` that borrows the log's texts. Its only fields are `conditions` and
 * `slow_calls`, from the member's last run, and `runs`, `started` and `uptime`. Ages count back from `now`,
 * in nanoseconds since 1970. */
Cetcdpb__Report *log_report_of(const struct member_log *log, bool is_serving, int64_t now,
                               struct arena *arena) __attribute__((returns_nonnull));

#endif
