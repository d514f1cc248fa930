#include "tui/data/lease_table.h"

#include "base/duration.h"
#include "base/memory.h"
#include "shell/present/value_text.h"
#include "tools/triage/units.h"
#include "tui/data/fetch_status.h"
#include "tui/data/lease_times.h"

#include <stdlib.h>
#include <sys/param.h>

enum { REFUSAL_PAUSE_SECONDS = 3 };

static int compare_ids(const void *a, const void *b)
{
    int64_t first = ((const struct lease *)a)->id, second = ((const struct lease *)b)->id;
    return (first > second) - (first < second);
}

struct lease *lease_table_find(const struct lease_table *table, int64_t id)
{
    if (table->count == 0) return NULL;
    return bsearch(&(struct lease){.id = id}, table->leases, table->count, sizeof(struct lease), compare_ids);
}

void lease_table_deinit(struct lease_table *table)
{
    for (size_t i = 0; i < table->count; i++) {
        arena_free(table->leases[i].arena);
        free(table->leases[i].failure);
    }
    free(table->leases);
}

/* Moves what is known about a lease out of the table. */
static struct lease take(struct lease_table *table, int64_t id, bool is_listed)
{
    struct lease *old = lease_table_find(table, id), blank = {.id = id, .is_due = true};
    struct lease taken = old != NULL ? *old : blank;
    if (old != NULL) *old = blank;
    taken.is_listed = is_listed;
    return taken;
}

void lease_table_follow(struct lease_table *table, const struct model *model, int64_t unlisted)
{
    table->now = model->now;
    if (table->access_generation != model->access.generation) lease_table_reload(table);
    table->access_generation = model->access.generation;

    bool is_same_list =
        table->listed_at == model->lease_list.answered && table->listed_count == model->lease_id_count;
    if (is_same_list && table->unlisted == unlisted) return;
    table->listed_at = model->lease_list.answered;
    table->listed_count = model->lease_id_count;
    table->unlisted = unlisted;

    struct lease *leases = mem_zalloc(model->lease_id_count + 1, sizeof(*leases));
    size_t count = 0;
    for (; count < model->lease_id_count; count++) {
        leases[count] = take(table, model->lease_ids[count], true);
        if (leases[count].id == unlisted) unlisted = 0;
    }
    if (unlisted != 0) leases[count++] = take(table, unlisted, false);
    qsort(leases, count, sizeof(*leases), compare_ids);

    lease_table_deinit(table);
    table->leases = leases;
    table->count = count;
}

static int64_t poll_interval_of(const struct lease *lease)
{
    return lease->answered && !lease_has_ended(lease) ? lease_times_pause(lease->left, MODEL_LEASES_SECONDS)
                                                      : MODEL_LEASES_SECONDS * SECOND;
}

void lease_table_refresh(struct lease_table *table, const struct model *model)
{
    for (struct lease *lease = table->leases; lease < table->leases + table->count; lease++)
        lease->is_due |= lease->id == table->chosen || model->now - lease->at >= poll_interval_of(lease);
}

void lease_table_reload(struct lease_table *table)
{
    table->refused_at = 0;
    for (size_t i = 0; i < table->count; i++) {
        table->leases[i].is_due = true;
        table->leases[i].is_searched = false;
    }
}

/* ---- Asking ---- */

/* The index of the lease in `asked`; LEASE_REQUESTS_MAX: it is not there. */
static size_t slot_of(const struct lease_table *table, int64_t id)
{
    size_t slot = 0;
    while (slot < LEASE_REQUESTS_MAX && table->asked[slot] != id) slot++;
    return slot;
}

/* Whether the lease may be requested now. A request is refused if the lease holds keys that the user may not
 * read, which cannot be known beforehand, and a series of refusals looks like a broken client. So after the
 * first refusal, the only unread lease that is tried is the chosen one. */
static bool may_ask(const struct lease_table *table, const struct lease *lease)
{
    if (slot_of(table, lease->id) != LEASE_REQUESTS_MAX) return false;
    if (table->refused_at == 0 || lease->answered) return true;
    return lease->id == table->chosen && !lease->is_refused &&
           table->now - table->refused_at >= REFUSAL_PAUSE_SECONDS * SECOND;
}

static bool ask(struct lease_table *table, struct lease *lease, struct key_request *request)
{
    size_t slot = slot_of(table, 0);
    if (slot == LEASE_REQUESTS_MAX || !may_ask(table, lease)) return false;
    lease->is_due = false;
    table->asked[slot] = lease->id;
    *request = (struct key_request){.id = slot + 1, .kind = KEY_REQUEST_LEASE, .lease = lease->id};
    return true;
}

bool lease_table_ask(struct lease_table *table, int64_t id, struct key_request *request)
{
    struct lease *lease = lease_table_find(table, id);
    return lease != NULL && lease->is_due && ask(table, lease, request);
}

bool lease_table_search(struct lease_table *table, struct key_request *request)
{
    if (slot_of(table, 0) == LEASE_REQUESTS_MAX) return false;
    for (size_t i = 0; i < table->count; i++)
        if (!table->leases[i].is_searched && ask(table, &table->leases[i], request)) return true;
    return false;
}

static int compare_keys(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Stores the lease's first keys, sorted, because the original etcd sends them in a different order each
 * time. */
static void keep_keys(struct lease *lease, const struct key_answer *answer)
{
    struct bytes *sorted = mem_zalloc(answer->key_count + 1, sizeof(*sorted));
    for (size_t i = 0; i < answer->key_count; i++)
        sorted[i] = bytes_of(answer->keys[i].data, answer->keys[i].len);
    qsort(sorted, answer->key_count, sizeof(*sorted), compare_keys);

    struct buf lines = {0};
    arena_free(lease->arena);
    lease->arena = arena_new_sized(256);
    lease->key_count = answer->key_count;
    lease->keys = arena_alloc(lease->arena, lease_keys_kept(lease) * sizeof(*lease->keys));
    for (size_t i = 0; i < lease_keys_kept(lease); i++) {
        lease->keys[i] = arena_copy(lease->arena, sorted[i]);
        value_format_line(lease->keys[i], &lines);
        buf_append_byte(&lines, '\n');
    }
    lease->searched = arena_take_bytes(lease->arena, &lines);
    free(sorted);
}

/* Estimates when the lease was last granted or renewed, from the part of its TTL that is used up. That gives
 * only bounds, because the members round down to seconds and the answer takes time. A renewal is certain if
 * the new start lies after the bounds of the previous start, and in the same term: a new leader restarts all
 * leases.
 *
 * An answer reveals only the last renewal. So the previously observed renewal counts as the direct
 * predecessor only if the lease was read shortly before, sooner than clients repeat a renewal. */
static void note_start(struct lease *lease, const struct key_answer *answer)
{
    enum { UNSEEN_SECONDS_MOST = 3 };
    struct lease_start *start = &lease->start;
    if (start->term != answer->term) *start = (struct lease_start){.term = answer->term};
    /* Such answers say nothing about the start: an overdue lease stays at 0, and a new leader extends the
     * TTL. */
    if (answer->left <= 0 || answer->left > answer->granted) return;

    int64_t rounded = answer->now - (answer->granted - answer->left) * SECOND;
    int64_t earliest = rounded - answer->took, at = rounded + SECOND / 2;
    if (start->at != 0 && earliest <= start->latest) return;

    bool was_watched =
        lease->answered && at - lease->at <= lease_times_pause(answer->granted, UNSEEN_SECONDS_MOST);
    start->renewed_before = start->is_renewal && was_watched ? start->at : 0;
    start->is_renewal = start->at != 0;
    start->at = at;
    start->latest = rounded + SECOND;
}

void lease_table_answer(struct lease_table *table, const struct key_answer *answer)
{
    struct lease *lease = lease_table_find(table, table->asked[answer->id - 1]);
    table->asked[answer->id - 1] = 0;
    if (lease == NULL) return;

    if (answer->error == NULL) note_start(lease, answer);
    free(lease->failure);
    lease->failure = answer->error != NULL ? mem_strdup(answer->error) : NULL;
    lease->is_refused = answer->is_refused;
    if (answer->is_refused) table->refused_at = answer->now;
    lease->answered = answer->error == NULL;
    lease->is_searched = true;
    lease->left = answer->left;
    lease->granted = answer->granted;
    lease->at = answer->now;
    keep_keys(lease, answer);
}

/* ---- How much is known ---- */

bool lease_time_left(const struct lease *lease, int64_t now, int64_t *left)
{
    *left = lease->left - MAX((now - lease->at) / SECOND, 0);
    return lease->answered && *left >= 0;
}

struct completeness lease_completeness(const struct lease *lease, const struct model *model)
{
    if (lease->is_refused) return completeness_refused("this user may not read its keys");
    if (lease->failure != NULL) return completeness_stopped(COMPLETENESS_RETRY, "%s", lease->failure);
    return lease->answered ? completeness_complete()
                           : fetch_status_of(model, &(struct model_fetch){0}, "the keys");
}

struct completeness lease_table_completeness(const struct lease_table *table, const struct model *model)
{
    struct completeness list = fetch_status_of_leases(model);
    if (list.state == COMPLETENESS_COMPLETE && table->refused_at != 0 && table->count > 0)
        return completeness_refused("some leases hold the keys of others; select one to try it");
    return list;
}

struct completeness lease_table_search_completeness(const struct lease_table *table,
                                                    const struct model *model)
{
    struct completeness list = lease_table_completeness(table, model);
    if (list.state != COMPLETENESS_COMPLETE || table->count == 0) return list;
    if (model->is_playback) return completeness_stopped(NULL, "the recording lacks the keys");

    size_t searched = 0, failed = 0;
    int64_t oldest = model->now;
    for (const struct lease *lease = table->leases; lease < table->leases + table->count; lease++) {
        searched += lease->is_searched;
        failed += lease->failure != NULL;
        if (lease->at < oldest) oldest = lease->at;
    }
    if (searched < table->count)
        return completeness_reading((double)searched / (double)table->count, "the keys of the leases");
    if (failed > 0)
        return completeness_stopped(COMPLETENESS_RETRY, "the keys of %zu of the leases cannot be read",
                                    failed);

    if (model->now - oldest <= MODEL_LEASES_SECONDS * SECOND) return list;
    return completeness_within("the leases' keys as of %s ago; F5 reloads",
                               units_age(model->now - oldest).text);
}
