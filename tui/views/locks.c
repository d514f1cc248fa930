/* The locks view lists locks and elections, with the holder and the waiters of each. */
#include "shell/present/value_text.h"
#include "tools/triage/load_text.h"
#include "tui/data/lease_clients.h"
#include "tui/data/lock_search.h"
#include "tui/views/client_lists.h"

#include <inttypes.h>

enum { WAITERS_SHOWN = 100 };

struct locks_view {
    struct list list;
    struct lock_search search;
    /* the clients behind the visible locks' holders, and the selected lock's waiters */
    struct lease_clients clients;
};

static struct locks_view *locks_of(struct view *view)
{
    return (struct locks_view *)view;
}

/* ---- requesting locks and their clients ---- */

static void want_clients(struct locks_view *own)
{
    const struct view *view = &own->list.view;
    int64_t leases[LEASE_CLIENTS_MAX];
    size_t count = 0;
    for (size_t nth = 0; list_visible(view, nth) != NULL; nth++) {
        const struct row *row = list_visible(view, nth);
        const struct lock_queue *lock = lock_table_find(&own->search.locks, row->id);
        size_t wanted = row == list_selected(view) ? 1 + WAITERS_SHOWN : 1;
        for (size_t i = 0; lock != NULL && i < lock->count && i < wanted && count < LEASE_CLIENTS_MAX; i++)
            if (lock->keys[i].lease != 0) leases[count++] = lock->keys[i].lease;
    }
    lease_clients_want(&own->clients, app_model(view->app), leases, count);
}

static bool next_request(struct view *view, struct key_request *request)
{
    struct locks_view *own = locks_of(view);
    if (lock_search_next(&own->search, request)) return true;
    want_clients(own);
    return lease_clients_next(&own->clients, request);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    if (answer->kind == KEY_REQUEST_CALL)
        lease_clients_answer(&locks_of(view)->clients, answer);
    else
        lock_search_answer(&locks_of(view)->search, answer);
}

/* Refreshes the locks. If the user has followed a link to a lock, reads that lock at once instead of waiting
 * for the search to find it. */
static void tick(struct view *view, struct app *app)
{
    struct locks_view *own = locks_of(view);
    if (own->list.is_awaited) lock_table_want(&own->search.locks, buf_bytes(&own->list.selected));
    lock_search_refresh(&own->search, app_model(app));
    lease_clients_refresh(&own->clients, app_model(app));
}

static void reload(struct view *view, struct app *app)
{
    (void)app;
    lock_search_reload(&locks_of(view)->search);
}

static void deinit(struct view *view)
{
    lock_search_deinit(&locks_of(view)->search);
    lease_clients_deinit(&locks_of(view)->clients);
}

/* ---- The list ---- */

enum { LOCK, KIND, WAITING, HELD, HOLDER };

static const struct column columns[] = {
    [LOCK] = {"LOCK", COLUMN_KEY, .help = "its name, which is the prefix of its keys"},
    [KIND] = {"KIND", COLUMN_TEXT, 1,
              .help = "an election's keys have values; a registry of services may look the same"},
    [WAITING] = {"WAITING", COLUMN_NUMBER, .help = "the keys behind that of the holder"},
    [HELD] = {"HELD", COLUMN_NUMBER, 2,
              .help =
                  "by this holder; - if nobody waits, or with the original etcd, which does not time locks"},
    [HOLDER] = {"HOLDER", COLUMN_TEXT,
                .help = "the client with the oldest key or, if that is not known, its lease"},
};

static struct completeness fill(struct list *list, const struct model *model)
{
    const struct lock_search *search = &locks_of(&list->view)->search;
    for (size_t i = 0; i < search->locks.count; i++) {
        const struct lock_queue *lock = search->locks.locks[i];
        bool is_free = lock->count == 0 && lock->state.state == COMPLETENESS_COMPLETE;
        if (is_free || lock->state.state == COMPLETENESS_READING) continue;
        struct bytes lease =
            lock->count > 0 ? place_of_lease(lock->keys[0].lease, list->arena).id : BYTES_EMPTY;
        list_add(list, (struct row){lock->name, lock, .more = lease});
    }
    return lock_search_completeness(search, model);
}

/* Returns the members' statistics on this lock, or NULL if they have none for its current holder. */
static const Cetcdpb__Lock *report_of(const struct model *model, const struct lock_queue *lock)
{
    const Cetcdpb__ClientListResponse *sum = model->clients.now;
    for (size_t i = 0; sum != NULL && i < sum->n_locks; i++)
        if (sum->locks[i]->lease == lock->keys[0].lease &&
            bytes_equal(bytes_from_string(sum->locks[i]->name), lock->name))
            return sum->locks[i];
    return NULL;
}

static const Cetcdpb__Client *client_of(const struct list *list, const struct lock_key *key)
{
    return lease_clients_find(&((const struct locks_view *)list)->clients, key->lease);
}

static void write_contender(const struct list *list, const struct lock_key *key, struct buf *out)
{
    if (client_of(list, key) != NULL)
        summary_write_caller(out, client_of(list, key)->caller);
    else if (key->lease != 0)
        buf_printf(out, "lease %016" PRIx64, (uint64_t)key->lease);
    else
        buf_append_string(out, "a key without a lease");
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct lock_queue *lock = item;
    const Cetcdpb__Lock *report = lock->count > 0 ? report_of(list->model, lock) : NULL;
    if (column == LOCK) {
        cell_key(cell, lock->name);
        cell->style = STYLE_ACCENT;
    } else if (lock->state.state == COMPLETENESS_REFUSED) {
        cell_refused(cell);
    } else if (lock->count == 0 || (column == KIND && lock->kind == LOCK_KIND_UNKNOWN)) {
        cell_unknown(cell);
    } else if (column == HELD && report == NULL) {
        cell_text(cell, STYLE_DIM, "-");
        cell->state = CELL_UNKNOWN;
    } else if (column == KIND) {
        cell_text(cell, STYLE_NORMAL, lock_is_election(lock) ? "election" : "lock");
    } else if (column == WAITING) {
        cell_number(cell, (double)lock->count - 1, units_grouped((int64_t)lock->count - 1));
    } else if (column == HELD) {
        cell_number(cell, (double)report->held_milliseconds, load_text_age(report->held_milliseconds / 1000));
    } else {
        write_contender(list, &lock->keys[0], &cell->text);
    }
}

static void describe_holder(const struct list *list, const struct lock_queue *lock, struct pane *pane)
{
    const struct lock_key *key = &lock->keys[0];
    const Cetcdpb__Lock *report = report_of(list->model, lock);
    const Cetcdpb__Client *client = client_of(list, key);
    if (key->lease != 0)
        pane_link(pane, "held by", place_of_lease(key->lease, pane->arena), "lease %016" PRIx64,
                  (uint64_t)key->lease);
    if (report != NULL && report->holder != NULL)
        pane_client(pane, "client", report->holder_id, report->holder);
    else if (client != NULL)
        pane_client(pane, "client", client->id, client->caller);
    else if (key->lease != 0)
        pane_say(pane, "client", STYLE_DIM, "%s",
                 lease_clients_why_unknown(&((const struct locks_view *)list)->clients, list->model));
    pane_key(pane, key->lease != 0 ? "key" : "blocked by", key->key);

    struct buf value = {0};
    if (lock->has_value) value_format_line(buf_bytes(&lock->value), &value);
    pane_say(pane, "value", STYLE_NORMAL, "%s", buf_string(&value));
    buf_deinit(&value);
    if (report != NULL)
        pane_remark(pane, "longest wait %s", load_text_age(report->longest_wait_milliseconds / 1000).text);
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct lock_queue *lock = item;
    struct buf text = {0};
    value_format_line(lock->name, &text);
    pane_title(pane, "%s %s", lock_is_election(lock) ? "election" : "lock", buf_string(&text));
    buf_clear(&text);
    completeness_write(&lock->state, &text);
    pane_say(pane, "keys", STYLE_DIM, "%s", buf_string(&text));
    if (lock->count > 0) describe_holder(list, lock, pane);

    for (size_t i = 1; i < lock->count && i <= WAITERS_SHOWN; i++) {
        const struct lock_key *key = &lock->keys[i];
        buf_clear(&text);
        if (client_of(list, key) != NULL) buf_printf(&text, "lease %016" PRIx64 " of ", (uint64_t)key->lease);
        write_contender(list, key, &text);
        pane_link(pane, i == 1 ? "waiting" : "",
                  key->lease != 0 ? place_of_lease(key->lease, pane->arena) : place_of_key(key->key),
                  "%zu. %s", i, buf_string(&text));
    }
    if (lock->count > 1 + WAITERS_SHOWN)
        pane_say(pane, "", STYLE_DIM, "and %zu more", lock->count - 1 - WAITERS_SHOWN);
    buf_deinit(&text);
}

static const struct list_type locks_list = {
    .title = "locks and elections",
    .none = "no locks or elections were found",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

/* ---- Actions ---- */

static const char *why_not_release(const struct view *view)
{
    const struct lock_queue *lock = list_item(view);
    if (lock->count == 0) return "its holder is not known";
    return lock->keys[0].lease == 0 ? "its oldest key has no lease; delete that key" : NULL;
}

/* Releases the lock by revoking its holder's lease. No prompt is needed here, because `lease revoke` asks for
 * confirmation. */
static void run_release(struct view *view, struct app *app)
{
    const struct lock_queue *lock = list_item(view);
    const char *line = app_format(app, "lease revoke %016" PRIx64, (uint64_t)lock->keys[0].lease);
    app_run(app, &(struct app_job){.line = line, .is_typed = true});
}

static const struct binding bindings[] = {
    LIST_DELETE("release", "release (unlock, break) the lock: revoke its holder's lease; asks first",
                BINDING_CHANGES | BINDING_ROW, run_release, .why_not = why_not_release),
};

const struct view_type view_locks = {
    .name = "locks",
    .aliases = {"elections"},
    .help = "locks and elections: who holds them, and who waits",
    .legend = "waiting\tin the order in which they get the lock; each leads to its lease\n",
    .size = sizeof(struct locks_view),
    VIEW_BINDINGS(bindings),
    LIST(locks_list),
    .deinit = deinit,
    .enter = tick,
    .tick = tick,
    .reload = reload,
    .next_request = next_request,
    .answer = answer,
};
