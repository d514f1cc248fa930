#include "tui/data/version_cursor.h"

#include "api/time_message.h"
#include "tools/triage/units.h"

void version_cursor_deinit(struct version_cursor *cursor)
{
    buf_deinit(&cursor->key);
    buf_deinit(&cursor->shown.value);
    buf_deinit(&cursor->before.value);
    buf_deinit(&cursor->newest.value);
    buf_deinit(&cursor->later.value);
}

static void show(struct version_cursor *cursor, const struct key_version *version)
{
    key_version_copy(&cursor->shown, version);
    key_version_copy(&cursor->before, &(struct key_version){.version = 0});
    cursor->shown_state = VERSION_KNOWN;
    cursor->before_state = cursor->shown.version == 1 ? VERSION_KNOWN : VERSION_WANTED;
    cursor->wants_time = cursor->shown.made.latest == 0;
    cursor->same = 0;
    cursor->changes++;
}

void version_cursor_open(struct version_cursor *cursor, struct bytes key, int64_t revision,
                         const struct key_version *shown, const struct key_version *before)
{
    struct version_cursor opened = {.shown.mod_revision = revision,
                                    .wants_newest = true,
                                    .changes = cursor->changes + 1,
                                    .id = cursor->id};
    buf_append_bytes(&opened.key, key);
    if (shown != NULL) show(&opened, shown);
    if (shown != NULL && before != NULL) {
        key_version_copy(&opened.before, before);
        opened.before_state = VERSION_KNOWN;
    }
    version_cursor_deinit(cursor);
    *cursor = opened;
}

/* Whether `version` is a change after `shown`. Two versions in which the key does not exist count as the same,
 * because their mod_revision is only the revision that was read. */
static bool is_later(const struct key_version *version, const struct key_version *shown)
{
    return version->mod_revision > shown->mod_revision && version->version + shown->version > 0;
}

bool version_cursor_is_oldest(const struct version_cursor *cursor)
{
    return cursor->before_state != VERSION_WANTED && cursor->before.version == 0;
}

bool version_cursor_is_newest(const struct version_cursor *cursor)
{
    return cursor->has_newest && !is_later(&cursor->newest, &cursor->shown);
}

/* Performs one queued step to the older version, if that is loaded. Discards steps past the oldest or newest
 * version. */
static void apply_pending_step(struct version_cursor *cursor)
{
    if (cursor->shown_state == VERSION_WANTED) return;
    if (cursor->steps < 0 && cursor->before.version > 0) {
        cursor->before.held_at = cursor->shown.mod_revision - 1;
        show(cursor, &cursor->before);
        cursor->asks = ASKS_NOTHING;
        cursor->steps++;
    }
    if (cursor->steps < 0 ? version_cursor_is_oldest(cursor) : version_cursor_is_newest(cursor))
        cursor->steps = 0;
}

void version_cursor_step(struct version_cursor *cursor, long steps)
{
    cursor->steps += steps;
    cursor->has_failed = false;
    apply_pending_step(cursor);
}

void version_cursor_refresh(struct version_cursor *cursor)
{
    cursor->wants_newest = true;
    cursor->has_failed = false;
}

struct completeness version_cursor_completeness(const struct version_cursor *cursor)
{
    if (cursor->has_failed) return cursor->failure;
    if (cursor->shown_state == VERSION_COMPACTED)
        return completeness_stopped("> shows the next version", "revision %s is compacted",
                                    units_grouped(cursor->shown.mod_revision).text);
    if (cursor->shown_state == VERSION_WANTED || cursor->before_state == VERSION_WANTED || cursor->steps != 0)
        return completeness_reading(0, "versions");
    return cursor->before_state == VERSION_COMPACTED ? completeness_within("older versions are compacted")
                                                     : completeness_complete();
}

/* ---- Requests ---- */

static void choose_request(struct version_cursor *cursor)
{
    cursor->asked_revision = cursor->shown.mod_revision;
    if (cursor->shown_state == VERSION_WANTED) {
        cursor->asks = ASKS_SHOWN;
    } else if (cursor->steps > 0) {
        cursor->asks = ASKS_LATER;
        cursor->asked_revision = cursor->same == 0 ? 0 : (cursor->same + cursor->later.mod_revision) / 2;
    } else if (cursor->before_state == VERSION_WANTED) {
        cursor->asks = ASKS_BEFORE;
        cursor->asked_revision--;
    } else if (cursor->wants_newest) {
        cursor->asks = ASKS_NEWEST;
        cursor->asked_revision = 0;
    } else if (cursor->wants_time) {
        cursor->asks = ASKS_TIME;
    }
}

bool version_cursor_next(struct version_cursor *cursor, struct key_request *request)
{
    /* A version's timestamp is optional, so a step does not wait for it. */
    if (cursor->asks == ASKS_TIME && cursor->steps != 0) cursor->asks = ASKS_NOTHING;
    if (cursor->key.size == 0 || cursor->has_failed || cursor->asks != ASKS_NOTHING) return false;
    choose_request(cursor);
    if (cursor->asks == ASKS_NOTHING) return false;

    *request =
        (struct key_request){.id = ++cursor->id,
                             .kind = cursor->asks == ASKS_NEWEST ? KEY_REQUEST_LIST : KEY_REQUEST_VALUE,
                             .key = buf_bytes(&cursor->key),
                             .revision = cursor->asked_revision};
    if (cursor->asks == ASKS_TIME)
        *request = key_request_times(cursor->id, &cursor->times_request, &cursor->asked_revision, 1);
    return true;
}

static void store_newest(struct version_cursor *cursor, const struct key_version *found)
{
    cursor->newest = *found;
    cursor->newest.value = (struct buf){0};
    if (found->mod_revision == cursor->shown.mod_revision) cursor->shown.held_at = found->held_at;
    cursor->has_newest = true;
    cursor->wants_newest = false;
}

/* Narrows the search for the next version with the result of one read. `found` is NULL for a compacted revision. */
static void bisect(struct version_cursor *cursor, const struct key_version *found)
{
    const struct key_version *shown = &cursor->shown, *later = &cursor->later;
    if (found != NULL && is_later(found, shown)) {
        key_version_copy(&cursor->later, found);
        if (cursor->same == 0) cursor->same = shown->mod_revision;
    } else {
        cursor->same = cursor->asked_revision;
    }
    if (cursor->same == 0) return;

    bool is_next = later->create_revision == shown->create_revision && later->version == shown->version + 1;
    if (!is_next && later->mod_revision > cursor->same + 1) return;
    if (cursor->steps <= 0) {
        cursor->same = 0;
        return;
    }
    show(cursor, later);
    cursor->steps--;
}

static void handle_version(struct version_cursor *cursor, const struct key_answer *answer)
{
    int64_t revision = cursor->asked_revision != 0 ? cursor->asked_revision : answer->revision;
    struct key_version found = {.mod_revision = revision};
    if (answer->kv_count > 0) key_version_set(&found, answer->kvs[0], SIZE_MAX);
    found.held_at = revision;
    if (cursor->asked_revision == 0) store_newest(cursor, &found);

    if (cursor->asks == ASKS_LATER) {
        bisect(cursor, answer->is_compacted ? NULL : &found);
    } else if (cursor->asks == ASKS_BEFORE) {
        key_version_copy(&cursor->before, &found);
        cursor->before_state = answer->is_compacted ? VERSION_COMPACTED : VERSION_KNOWN;
        cursor->changes++;
    } else if (cursor->asks == ASKS_SHOWN) {
        show(cursor, &found);
        if (answer->is_compacted) cursor->shown_state = cursor->before_state = VERSION_COMPACTED;
    }
    buf_deinit(&found.value);
}

void version_cursor_answer(struct version_cursor *cursor, const struct key_answer *answer)
{
    if (answer->id != cursor->id || cursor->asks == ASKS_NOTHING) return;
    if (cursor->asks == ASKS_TIME) {
        cursor->wants_time = false;
        if (answer->message != NULL)
            cursor->shown.made = time_message_period((const void *)answer->message, 0);
    } else if (answer->error != NULL && !answer->is_compacted) {
        cursor->has_failed = true;
        cursor->failure = key_answer_failure(answer);
    } else {
        handle_version(cursor, answer);
    }
    cursor->asks = ASKS_NOTHING;
    apply_pending_step(cursor);
}
