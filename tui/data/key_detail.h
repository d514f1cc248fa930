/* key_detail: the value of one key, now or at a past revision, and its earlier values. It does no I/O and reads no clock. */
#ifndef TUI_DATA_KEY_DETAIL_H
#define TUI_DATA_KEY_DETAIL_H

#include "tui/data/key_request.h"
#include "tui/data/key_version.h"

enum { KEY_DETAIL_HISTORY_MAX = 200, KEY_DETAIL_HISTORY_BYTES_MAX = 8 * 1024 * 1024 };

/* Whether earlier versions are still being read or, if not, why the reading ended. */
enum key_history_state {
    KEY_HISTORY_READING,
    KEY_HISTORY_CREATED,
    KEY_HISTORY_COMPACTED,
    KEY_HISTORY_FULL,
    KEY_HISTORY_FAILED,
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
    int64_t revision;       /* at which the key is read; 0: the present */
    struct key_version now; /* the version at that revision */
    /* With a past revision: the key's present version, once `has_present` is set. */
    struct key_version present;
    bool has_present, wants_present;
    int64_t answered; /* time of the answer; 0: never */
    char *failure;    /* why the last request failed; NULL: it was answered */
    uint64_t value_id, present_id, history_id, next_id;
    bool is_stale;     /* the current value must be requested again */
    bool with_history; /* earlier values are wanted, too */
    enum key_history_state history_state;
    struct completeness history_failure;
    struct key_version history[KEY_DETAIL_HISTORY_MAX];
    size_t history_count, history_bytes;
    /* The times of all versions are asked for once the history has ended. */
    uint64_t times_id;
    int64_t timed_at; /* the member's clock when it reported those times; 0: no answer yet */
    Cetcdpb__RevisionTimesRequest times_request;
    int64_t revisions[1 + KEY_DETAIL_HISTORY_MAX];
};

void key_detail_deinit(struct key_detail *detail);
/* Does nothing if the key is already selected. */
void key_detail_select(struct key_detail *detail, struct bytes key);
/* Reads keys at this revision from now on; 0: the present. Clears the selection. */
void key_detail_set_revision(struct key_detail *detail, int64_t revision);
/* Whether the key has a different value now than at the past revision, at which it also existed. */
bool key_detail_has_changed(const struct key_detail *detail);
void key_detail_select_nothing(struct key_detail *detail);
/* Requests the value again after the current request is answered, and continues a history that has failed. */
void key_detail_refresh(struct key_detail *detail);
void key_detail_want_history(struct key_detail *detail, bool wanted);
/* Returns a version by age: 0 is the current one, 1 the one before, and so on. NULL if it has not been
 * read. */
const struct key_version *key_detail_version(const struct key_detail *detail, size_t age);
/* How complete the key's history is. Counts as complete if no history is wanted. */
struct completeness key_detail_completeness(const struct key_detail *detail);
bool key_detail_next(struct key_detail *detail, struct key_request *request);
void key_detail_answer(struct key_detail *detail, const struct key_answer *answer);

#endif
