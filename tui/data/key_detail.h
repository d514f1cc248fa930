/* key_detail: the current value of one key and its earlier values. It does no I/O and reads no clock. */
#ifndef TUI_DATA_KEY_DETAIL_H
#define TUI_DATA_KEY_DETAIL_H

#include "tui/data/key_request.h"

#include "times.pb-c.h"

enum { KEY_DETAIL_HISTORY_MAX = 200 };

struct key_version {
    int64_t create_revision, mod_revision, version, lease;
    int64_t time; /* when it was made; 0: not known */
    struct buf value;
};

enum key_detail_state {
    KEY_DETAIL_NONE,    /* no key is selected */
    KEY_DETAIL_WAITING, /* no answer yet */
    KEY_DETAIL_THERE,
    KEY_DETAIL_GONE, /* the key does not exist, or no longer */
};

/* Zero-initialised: no key is selected. */
struct key_detail {
    struct buf key;
    enum key_detail_state state;
    struct key_version now;
    int64_t answered; /* time of the answer; 0: never */
    char *failure;    /* why the last request failed; NULL: it was answered */
    uint64_t value_id, history_id, next_id;
    bool is_stale;     /* must be requested again */
    bool with_history; /* earlier values are wanted, too */
    bool history_ended;
    const char *history_end; /* why there are no earlier versions; a static text */
    struct key_version history[KEY_DETAIL_HISTORY_MAX];
    size_t history_count;
    /* The times of all versions are asked for once the history has ended. */
    uint64_t times_id;
    int64_t timed_at; /* the member's time when it has told them; 0: it has not */
    Cetcdpb__RevisionTimesRequest times_request;
    int64_t revisions[1 + KEY_DETAIL_HISTORY_MAX];
};

void key_detail_deinit(struct key_detail *detail);
/* Does nothing if the key is already selected. */
void key_detail_select(struct key_detail *detail, struct bytes key);
void key_detail_select_nothing(struct key_detail *detail);
/* Requests the value again after the current request is answered. */
void key_detail_refresh(struct key_detail *detail);
void key_detail_want_history(struct key_detail *detail, bool wanted);
bool key_detail_next(struct key_detail *detail, struct key_request *request);
void key_detail_answer(struct key_detail *detail, const struct key_answer *answer);

#endif
