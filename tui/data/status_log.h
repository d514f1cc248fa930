/* status_log: the members' answers to Status that this etcdtop has received. They stand in for the flight recorder
 * of a member that can no longer be asked for it, such as a removed one. Times are nanoseconds since 1970. */
#ifndef TUI_DATA_STATUS_LOG_H
#define TUI_DATA_STATUS_LOG_H

#include "base/arena.h"

#include "rpc.pb-c.h"

/* When the log is full, its older half is dropped. Three members fill it in three hours. */
enum { STATUS_LOG_MAX = 32768 };

/* Zero-initialised is empty. */
struct status_log {
    struct logged_status *items; /* the oldest first */
    size_t count, capacity;
};

void status_log_deinit(struct status_log *log);
/* Adds a copy of an answer, which counts as the member's state from `wall` until `valid_until`. */
void status_log_add(struct status_log *log, const Etcdserverpb__StatusResponse *status, int64_t wall,
                    int64_t valid_until);
/* Returns the member's state at `wall`, or NULL. Free it with protobuf_c_message_free_unpacked. */
Etcdserverpb__StatusResponse *status_log_find(const struct status_log *log, uint64_t member_id, int64_t wall)
    __attribute__((warn_unused_result));

#endif
