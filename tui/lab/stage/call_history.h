/* call_history: records the clients' requests and answers, and checks whether that history is linearizable.
 *
 * A history is linearizable if its calls can be put into one order in which each read returns what the writes
 * before it have left, and in which a call that ended before another began comes first. A write without an
 * answer may take effect at any later time, or never. Keys are independent, so each is judged alone. */
#ifndef TUI_LAB_STAGE_CALL_HISTORY_H
#define TUI_LAB_STAGE_CALL_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum call_operation {
    CALL_PUT,
    CALL_INCREMENT,
    CALL_GET,
    CALL_SERIALIZABLE_GET, /* the client accepts an old value */
};

struct call_request {
    enum call_operation operation;
    int member;
    const char *key;
    const char *value; /* what a put writes, or a get has read; NULL: no such key */
};

/* A zeroed struct is an empty history. */
struct call_history {
    struct call_record *records; /* indexed by call number */
    size_t count;
    uint64_t clock; /* a logical clock that ticks whenever a call begins or ends */
};

enum call_judgement {
    CALLS_LINEARIZABLE,
    CALLS_NOT_LINEARIZABLE,
    CALLS_TOO_MANY_ORDERS, /* so many calls overlap that the search gave up */
};

void call_history_deinit(struct call_history *history);

/* Records the start of a call, and returns its number. The strings are copied. */
size_t call_history_begin(struct call_history *history, struct call_request call);
/* Records that a call has succeeded. `value` is what a get has read. Only the first answer to a call counts. */
void call_history_end(struct call_history *history, size_t number, const char *value);
/* Returns the request of the call with this number. The pointer is valid until the next
 * call_history_begin. */
const struct call_request *call_history_request(const struct call_history *history, size_t number);

/* Forgets the calls that have ended, because the state that they led to was replaced. The others keep their numbers. */
void call_history_forget(struct call_history *history);
/* Whether the history has a call with this number, and has not forgotten it. */
bool call_history_has(const struct call_history *history, size_t number);

/* Checks whether the calls on `key` are linearizable. Serializable gets are included only if `is_strict` is
 * set. */
enum call_judgement call_history_judge(const struct call_history *history, const char *key, bool is_strict);

#endif
