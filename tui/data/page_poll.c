#include "tui/data/page_poll.h"

void page_poll_refresh(struct page_poll *poll, uint64_t serial)
{
    if (serial != poll->serial) *poll = (struct page_poll){.serial = serial, .id = poll->id + 1};
    poll->is_due = serial != 0;
}

bool page_poll_next(struct page_poll *poll, enum key_request_kind kind, struct key_request *request)
{
    if (!poll->is_due || poll->is_asked) return false;
    poll->is_due = false;
    poll->is_asked = true;
    *request = (struct key_request){.id = poll->id, .kind = kind, .member = poll->serial};
    return true;
}

bool page_poll_answer(struct page_poll *poll, const struct key_answer *answer)
{
    if (answer->id != poll->id) return false;
    poll->is_asked = false;
    return true;
}
