/* version_cursor: steps through the versions of one key, for the value viewer.
 *
 * The cursor holds only the shown version and the one before it, however long the history is. A read at
 * mod_revision - 1 gives the previous version. The next version is found by bisecting the revisions, because a
 * watch would make etcd read all later history. There is no I/O here; see key_request.h. */
#ifndef TUI_DATA_VERSION_CURSOR_H
#define TUI_DATA_VERSION_CURSOR_H

#include "tui/data/completeness.h"
#include "tui/data/key_request.h"
#include "tui/data/key_version.h"

#include "times.pb-c.h"

enum version_state { VERSION_WANTED, VERSION_KNOWN, VERSION_COMPACTED };

/* A zero-initialised cursor has no key, and requests nothing. */
struct version_cursor {
    struct buf key;
    struct key_version shown, before;
    enum version_state shown_state, before_state;
    struct key_version newest; /* the key's current version, without its value */
    bool has_newest, wants_newest, wants_time;
    uint64_t changes; /* goes up whenever `shown` or `before` changes */
    long steps;       /* steps that wait for an answer; negative: to older versions */

    /* The bounds of the search for the next version: the key is unchanged at revision `same`, and has changed by
     * `later`. `same` is 0 while no search runs. */
    int64_t same;
    struct key_version later;

    struct completeness failure;
    bool has_failed;
    uint64_t id;
    enum { ASKS_NOTHING, ASKS_SHOWN, ASKS_BEFORE, ASKS_NEWEST, ASKS_LATER, ASKS_TIME } asks;
    int64_t asked_revision;
    Cetcdpb__RevisionTimesRequest times_request;
};

void version_cursor_deinit(struct version_cursor *cursor);
/* Opens the cursor on the key's version at `revision`; 0 means the current one. `shown` and `before` are copied. If
 * either is NULL, that version is fetched from the cluster. */
void version_cursor_open(struct version_cursor *cursor, struct bytes key, int64_t revision,
                         const struct key_version *shown, const struct key_version *before);
/* Moves by `steps` versions; negative is older. It stops at the oldest and the newest version. */
void version_cursor_step(struct version_cursor *cursor, long steps);
bool version_cursor_is_oldest(const struct version_cursor *cursor);
bool version_cursor_is_newest(const struct version_cursor *cursor);
/* Schedules a check for newer versions, and a retry of any failed request. */
void version_cursor_refresh(struct version_cursor *cursor);
struct completeness version_cursor_completeness(const struct version_cursor *cursor);

bool version_cursor_next(struct version_cursor *cursor, struct key_request *request);
void version_cursor_answer(struct version_cursor *cursor, const struct key_answer *answer);

#endif
