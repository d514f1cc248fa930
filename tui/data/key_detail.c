#include "tui/data/key_detail.h"

#include "api/time_message.h"
#include "base/memory.h"

#include <stdlib.h>

static void clear_history(struct key_detail *detail)
{
    for (size_t i = 0; i < detail->history_count; i++) buf_deinit(&detail->history[i].value);
    detail->history_count = detail->history_bytes = 0;
    detail->history_state = KEY_HISTORY_READING;
    detail->history_id = detail->times_id = 0;
    detail->timed_at = 0;
    detail->now.made = (struct time_period){0};
}

void key_detail_deinit(struct key_detail *detail)
{
    clear_history(detail);
    buf_deinit(&detail->key);
    buf_deinit(&detail->now.value);
    buf_deinit(&detail->present.value);
    free(detail->failure);
}

static void forget(struct key_detail *detail)
{
    clear_history(detail);
    buf_clear(&detail->now.value);
    free(detail->failure);
    detail->failure = NULL;
    detail->value_id = 0; /* an answer that is still on its way is ignored */
    detail->present_id = 0;
    detail->has_present = false;
    detail->wants_present = detail->revision != 0;
    detail->answered = 0;
}

void key_detail_select(struct key_detail *detail, struct bytes key)
{
    if (detail->state != KEY_DETAIL_NONE && bytes_equal(buf_bytes(&detail->key), key)) return;
    forget(detail);
    buf_clear(&detail->key);
    buf_append_bytes(&detail->key, key);
    detail->state = KEY_DETAIL_WAITING;
    detail->is_stale = true;
}

void key_detail_select_nothing(struct key_detail *detail)
{
    forget(detail);
    detail->state = KEY_DETAIL_NONE;
    detail->is_stale = false;
}

void key_detail_set_revision(struct key_detail *detail, int64_t revision)
{
    detail->revision = revision;
    key_detail_select_nothing(detail);
}

bool key_detail_has_changed(const struct key_detail *detail)
{
    if (detail->state != KEY_DETAIL_THERE || !detail->has_present || detail->present.version == 0)
        return false;
    return !bytes_equal(buf_bytes(&detail->now.value), buf_bytes(&detail->present.value));
}

void key_detail_refresh(struct key_detail *detail)
{
    /* A value of the past does not change. */
    detail->is_stale |= detail->revision == 0 || detail->failure != NULL;
    detail->wants_present = detail->revision != 0;
    if (detail->history_state == KEY_HISTORY_FAILED) detail->history_state = KEY_HISTORY_READING;
}

const struct key_version *key_detail_version(const struct key_detail *detail, size_t age)
{
    if (detail->state != KEY_DETAIL_THERE || age > detail->history_count) return NULL;
    return age == 0 ? &detail->now : &detail->history[age - 1];
}

static void check_history_end(struct key_detail *detail)
{
    const struct key_version *oldest = key_detail_version(detail, detail->history_count);
    if (oldest == NULL || !detail->with_history) return;
    if (oldest->version <= 1)
        detail->history_state = KEY_HISTORY_CREATED;
    else if (detail->history_count == KEY_DETAIL_HISTORY_MAX ||
             detail->history_bytes >= KEY_DETAIL_HISTORY_BYTES_MAX)
        detail->history_state = KEY_HISTORY_FULL;
}

struct completeness key_detail_completeness(const struct key_detail *detail)
{
    if (!detail->with_history || detail->state != KEY_DETAIL_THERE) return completeness_complete();
    if (detail->history_state == KEY_HISTORY_FAILED) return detail->history_failure;
    if (detail->history_state == KEY_HISTORY_FULL)
        return completeness_stopped("Enter opens one, and < goes on", "after %zu versions",
                                    detail->history_count + 1);
    if (detail->history_state != KEY_HISTORY_READING) return completeness_complete();
    int64_t most =
        detail->now.version < KEY_DETAIL_HISTORY_MAX ? detail->now.version : KEY_DETAIL_HISTORY_MAX;
    return completeness_reading((double)detail->history_count / (double)most, "versions");
}

void key_detail_want_history(struct key_detail *detail, bool wanted)
{
    detail->with_history = wanted;
    if (!wanted) clear_history(detail);
    check_history_end(detail);
}

/* Asks for the version before the oldest known one, back to the creation of the key. */
static bool next_history(struct key_detail *detail, struct key_request *request)
{
    if (!detail->with_history || detail->state != KEY_DETAIL_THERE) return false;
    if (detail->history_state != KEY_HISTORY_READING || detail->history_id != 0) return false;
    const struct key_version *oldest = key_detail_version(detail, detail->history_count);
    detail->history_id = ++detail->next_id;
    *request = (struct key_request){.id = detail->history_id,
                                    .kind = KEY_REQUEST_VALUE,
                                    .key = buf_bytes(&detail->key),
                                    .revision = oldest->mod_revision - 1};
    return true;
}

static struct key_version *version_at(struct key_detail *detail, size_t i)
{
    return i == 0 ? &detail->now : &detail->history[i - 1];
}

static bool next_times(struct key_detail *detail, struct key_request *request)
{
    bool has_ended =
        detail->history_state != KEY_HISTORY_READING && detail->history_state != KEY_HISTORY_FAILED;
    if (!has_ended || detail->times_id != 0) return false;
    for (size_t i = 0; i <= detail->history_count; i++)
        detail->revisions[i] = version_at(detail, i)->mod_revision;
    detail->times_id = ++detail->next_id;
    *request = key_request_times(detail->times_id, &detail->times_request, detail->revisions,
                                 1 + detail->history_count);
    return true;
}

static void handle_times(struct key_detail *detail, const Cetcdpb__RevisionTimesResponse *response)
{
    for (size_t i = 0; i <= detail->history_count; i++)
        version_at(detail, i)->made = time_message_period(response, i);
    detail->timed_at = response->now;
}

static bool next_present(struct key_detail *detail, struct key_request *request)
{
    if (!detail->wants_present || detail->present_id != 0) return false;
    detail->wants_present = false;
    detail->present_id = ++detail->next_id;
    *request = (struct key_request){.id = detail->present_id,
                                    .kind = KEY_REQUEST_VALUE,
                                    .key = buf_bytes(&detail->key)};
    return true;
}

static void handle_present(struct key_detail *detail, const struct key_answer *answer)
{
    detail->present_id = 0;
    detail->has_present = answer->error == NULL;
    if (answer->kv_count > 0)
        key_version_set(&detail->present, answer->kvs[0], SIZE_MAX);
    else
        key_version_copy(&detail->present, &(struct key_version){.version = 0});
}

bool key_detail_next(struct key_detail *detail, struct key_request *request)
{
    if (detail->state == KEY_DETAIL_NONE || detail->key.size == 0) return false;
    if (!detail->is_stale || detail->value_id != 0)
        return next_present(detail, request) || next_history(detail, request) || next_times(detail, request);
    detail->is_stale = false;
    detail->value_id = ++detail->next_id;
    *request = (struct key_request){.id = detail->value_id,
                                    .kind = KEY_REQUEST_VALUE,
                                    .key = buf_bytes(&detail->key),
                                    .revision = detail->revision};
    return true;
}

static void handle_value(struct key_detail *detail, const struct key_answer *answer)
{
    detail->value_id = 0;
    free(detail->failure);
    detail->failure = answer->error == NULL ? NULL : mem_strdup(answer->error);
    if (answer->error != NULL) return;
    detail->answered = answer->now;
    if (answer->kv_count == 0) {
        detail->state = KEY_DETAIL_GONE;
        clear_history(detail);
        return;
    }
    bool changed =
        detail->state != KEY_DETAIL_THERE || detail->now.mod_revision != answer->kvs[0]->mod_revision;
    detail->state = KEY_DETAIL_THERE;
    if (!changed) return;
    clear_history(detail);
    key_version_set(&detail->now, answer->kvs[0], SIZE_MAX);
    if (detail->revision != 0) detail->now.held_at = detail->revision;
    check_history_end(detail);
}

static void handle_history(struct key_detail *detail, const struct key_answer *answer)
{
    detail->history_id = 0;
    if (answer->error != NULL && !answer->is_compacted) {
        detail->history_state = KEY_HISTORY_FAILED;
        detail->history_failure = key_answer_failure(answer);
    } else if (answer->kv_count == 0) {
        detail->history_state = KEY_HISTORY_COMPACTED;
    } else {
        struct key_version *version = &detail->history[detail->history_count];
        key_version_set(version, answer->kvs[0], SIZE_MAX);
        version->held_at = key_detail_version(detail, detail->history_count)->mod_revision - 1;
        detail->history_count++;
        detail->history_bytes += version->value.size;
        check_history_end(detail);
    }
}

void key_detail_answer(struct key_detail *detail, const struct key_answer *answer)
{
    if (answer->id == 0) return;
    if (answer->id == detail->value_id)
        handle_value(detail, answer);
    else if (answer->id == detail->present_id)
        handle_present(detail, answer);
    else if (answer->id == detail->history_id)
        handle_history(detail, answer);
    else if (answer->id == detail->times_id && answer->message != NULL)
        handle_times(detail, (const Cetcdpb__RevisionTimesResponse *)answer->message);
}
