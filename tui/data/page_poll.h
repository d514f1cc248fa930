/* page_poll: fetches one member's HTTP page for a view at each refresh, with at most one request pending.
 *
 * Such requests share one connection with the collector's poll of the metrics, and are answered in order. At a slow
 * member, more of them would only delay each other and that poll, until all time out.
 *
 * It does no I/O (key_request.h). A zero-initialised poll has no member. */
#ifndef TUI_DATA_PAGE_POLL_H
#define TUI_DATA_PAGE_POLL_H

#include "tui/data/key_request.h"

struct page_poll {
    uint64_t serial; /* of the member; 0: none */
    uint64_t id;     /* of the request whose answer counts */
    bool is_due, is_asked;
};

/* Schedules a request to this member. After a change of member, the former one's answer is dropped. */
void page_poll_refresh(struct page_poll *poll, uint64_t serial);
/* Implements a view's `next_request` callback. */
bool page_poll_next(struct page_poll *poll, enum key_request_kind kind, struct key_request *request);
/* Call it with each answer. Returns false for one that must be dropped. */
bool page_poll_answer(struct page_poll *poll, const struct key_answer *answer);

#endif
