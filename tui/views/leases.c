/* The leases with their remaining time and their keys. A lease is requested now and then while it is visible,
 * and the selected one at every refresh. A filter needs the keys of all leases, so it has each requested once. */
#include "tui/views/leases.h"

#include "base/duration.h"
#include "shell/present/value_text.h"
#include "tui/data/fetch_status.h"
#include "tui/views/client_lists.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

enum { LOCKS_SHOWN = 10 };

/* ---- Asking ---- */

static void want_locks(struct leases *leases)
{
    const struct lease *lease = lease_table_find(&leases->table, leases->table.chosen);
    struct bytes name;
    for (size_t i = 0, count = 0; lease != NULL && i < lease_keys_kept(lease) && count < LOCKS_SHOWN; i++) {
        if (!lock_name_of(lease->keys[i], lease->id, &name)) continue;
        lock_table_want(&leases->locks, name);
        count++;
    }
}

static void want_clients(struct leases *leases)
{
    const struct view *view = &leases->list.view;
    int64_t ids[LEASE_CLIENTS_MAX];
    size_t count = 0;
    for (; count < LEASE_CLIENTS_MAX && list_visible(view, count) != NULL; count++)
        ids[count] = ((const struct lease *)list_visible(view, count)->item)->id;
    lease_clients_want(&leases->clients, app_model(view->app), ids, count);
}

static bool next_request(struct view *view, struct key_request *request)
{
    struct leases *leases = leases_of(view);
    const struct lease *selected = list_item(view);
    leases->table.chosen = selected != NULL ? selected->id : 0;
    want_clients(leases);
    want_locks(leases);

    for (size_t nth = 0; list_visible(view, nth) != NULL; nth++)
        if (lease_table_ask(&leases->table, ((const struct lease *)list_visible(view, nth)->item)->id,
                            request))
            return true;
    if (lease_clients_next(&leases->clients, request) || lock_table_next(&leases->locks, request))
        return true;
    return view->matcher != NULL && lease_table_search(&leases->table, request);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    struct leases *leases = leases_of(view);
    if (answer->kind == KEY_REQUEST_LEASE)
        lease_table_answer(&leases->table, answer);
    else if (answer->kind == KEY_REQUEST_CALL)
        lease_clients_answer(&leases->clients, answer);
    else
        lock_table_answer(&leases->locks, answer);
}

static void tick(struct view *view, struct app *app)
{
    struct leases *leases = leases_of(view);
    lease_table_refresh(&leases->table, app_model(app));
    lease_clients_refresh(&leases->clients, app_model(app));
    want_locks(leases);
    lock_table_refresh(&leases->locks);
}

static void reload(struct view *view, struct app *app)
{
    (void)app;
    lease_table_reload(&leases_of(view)->table);
}

static void deinit(struct view *view)
{
    struct leases *leases = leases_of(view);
    lease_table_deinit(&leases->table);
    lease_clients_deinit(&leases->clients);
    lock_table_deinit(&leases->locks);
    buf_deinit(&leases->key);
}

/* ---- The list ---- */

enum { PURPOSE, LEFT, TTL, KEYS, LEASE };

static const struct column columns[] = {
    [PURPOSE] = {"KEY OR HOLDER", COLUMN_KEY,
                 .help = "its first key or, if it has none, the client that was granted it"},
    [LEFT] = {"LEFT", COLUMN_GAUGE,
              .help = "the time until it ends unless it is renewed; the bar is that share of its TTL"},
    [TTL] = {"TTL", COLUMN_NUMBER, .help = "the time that it was granted, and gets again with each renewal"},
    [KEYS] = {"KEYS", COLUMN_NUMBER, .help = "the keys that are deleted when it ends"},
    [LEASE] = {"LEASE", COLUMN_TEXT, .help = "its id, which y copies"},
};

static struct completeness completeness(const struct leases *leases, const struct model *model)
{
    if (!leases->is_filtered) return lease_table_completeness(&leases->table, model);
    struct completeness state = lease_table_search_completeness(&leases->table, model);
    for (size_t i = 0; state.state == COMPLETENESS_COMPLETE && i < leases->table.count; i++)
        if (leases->table.leases[i].key_count > LEASE_KEYS_KEPT)
            return completeness_stopped(NULL, "only %d keys of each lease are searched", LEASE_KEYS_KEPT);
    return state;
}

/* The model's list is fetched seldom, and may be refused. So the lease that a reference names gets a row of its own,
 * until the list has it or the user selects another. */
static void follow_model(struct leases *leases, const struct model *model)
{
    int64_t selected = (int64_t)strtoull(buf_string(&leases->list.selected), NULL, 16);
    if (leases->list.is_awaited) leases->sought = selected;
    if (leases->sought != selected || model->is_playback) leases->sought = 0;
    lease_table_follow(&leases->table, model, leases->sought);

    bool is_refused = fetch_status_of_leases(model).state == COMPLETENESS_REFUSED;
    if (leases->sought != 0 && !is_refused && lease_table_find(&leases->table, leases->sought)->is_listed)
        leases->sought = 0;
}

static void add_row(struct leases *leases, int64_t id)
{
    const struct lease *lease = lease_table_find(&leases->table, id);
    list_add(&leases->list,
             (struct row){place_of_lease(id, leases->list.arena).id, lease, .more = lease->searched});
}

static struct completeness fill(struct list *list, const struct model *model)
{
    struct leases *leases = leases_of(&list->view);
    follow_model(leases, model);
    if (list->view.matcher != NULL && !leases->is_filtered) lease_table_reload(&leases->table);
    leases->is_filtered = list->view.matcher != NULL;
    if (leases->sought != 0) add_row(leases, leases->sought);
    if (fetch_status_of_leases(model).state == COMPLETENESS_REFUSED) return completeness(leases, model);

    /* The rows are in the order of their ids. A follower of the original etcd lists them in a new order each time. */
    for (size_t i = 0; i < leases->table.count; i++)
        if (leases->table.leases[i].is_listed) add_row(leases, leases->table.leases[i].id);
    if (model->lease_list.answered != 0)
        list_remark(list, "%s in total, fetched %s ago", units_count(model->leases).text,
                    units_age(model_age(model, &model->lease_list)).text);
    else
        list_remark(list, "%s in total", units_count(model->leases).text);
    return completeness(leases, model);
}

static void cell_purpose(const struct leases *leases, const struct lease *lease, struct cell *cell)
{
    const Cetcdpb__Client *client = lease_clients_find(&leases->clients, lease->id);
    if (lease->key_count > 0) {
        cell_key(cell, lease->keys[0]);
        cell->style = STYLE_ACCENT;
    } else if (client != NULL) {
        cell_text(cell, STYLE_NORMAL, "%s", client_short_name(client->caller, leases->list.arena));
    } else {
        cell_text(cell, STYLE_DIM, "no keys");
    }
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct lease *lease = item;
    int64_t left;
    bool has_time = lease_time_left(lease, list->model->now, &left);
    if (column == LEASE) {
        cell_text(cell, STYLE_NORMAL, "%016" PRIx64, (uint64_t)lease->id);
    } else if (lease->is_refused) {
        cell_refused(cell);
    } else if (!lease->answered || (column == LEFT && !has_time && !lease_has_ended(lease))) {
        cell_unknown(cell);
    } else if (lease_has_ended(lease)) {
        if (column == LEFT) cell_text(cell, STYLE_WARNING, "has ended");
    } else if (column == LEFT) {
        cell_number(cell, (double)left, units_age(left * SECOND));
        cell->fraction = (double)left / (double)MAX(lease->granted, 1);
    } else if (column == TTL) {
        cell_number(cell, (double)lease->granted, units_age(lease->granted * SECOND));
    } else if (column == KEYS) {
        cell_number(cell, (double)lease->key_count, units_grouped((int64_t)lease->key_count));
    } else {
        cell_purpose((const struct leases *)list, lease, cell);
    }
}

/* ---- The details ---- */

static void describe_renewals(const struct leases *leases, const struct lease *lease, struct pane *pane)
{
    const struct lease_start *start = &lease->start;
    if (start->at == 0 || !app_accepts_commands(pane->app)) return;
    struct unit_text ago = units_age(MAX(leases->list.model->now - start->at, 0));
    if (start->renewed_before != 0)
        pane_say(pane, "renewed", STYLE_NORMAL, "%s ago, and %s before that", ago.text,
                 units_age(start->at - start->renewed_before + SECOND / 2).text);
    else if (start->is_renewal)
        pane_say(pane, "renewed", STYLE_NORMAL, "%s ago", ago.text);
    else if (lease_clients_is_never_renewed(&leases->clients, lease->id))
        pane_say(pane, "renewed", STYLE_NORMAL, "never; granted %s ago", ago.text);
    else
        pane_say(pane, "renewed", STYLE_NORMAL, "not seen; its time began %s ago", ago.text);
}

static void describe_keys(const struct lease *lease, const struct model *model, size_t first, size_t end,
                          struct pane *pane)
{
    for (size_t i = first; i < end; i++)
        pane_key(pane,
                 i > first               ? ""
                 : first > 0             ? "more keys"
                 : lease->key_count == 1 ? "key"
                                         : "keys",
                 lease->keys[i]);
    if (lease->key_count > 0 || first > 0) return;

    struct completeness keys = lease_completeness(lease, model);
    struct buf why = {0};
    completeness_write_empty(&keys, "none", &why);
    pane_say(pane, "keys", STYLE_DIM, "%s", arena_take_text(pane->arena, &why));
}

static void describe_lock(const struct lock_queue *lock, struct bytes key, struct pane *pane)
{
    const struct place place = {&view_locks, .id = lock->name};
    const char *kind = lock_is_election(lock) ? "election" : "lock";
    struct buf text = {0};
    size_t ahead = 0;
    value_format_line(lock->name, &text);
    const char *name = arena_take_text(pane->arena, &text);
    while (ahead < lock->count && !bytes_equal(lock->keys[ahead].key, key)) ahead++;

    if (ahead == lock->count)
        pane_link(pane, "lock", place, "%s; its place in the queue is not known", name);
    else if (ahead > 0)
        pane_link(pane, "waits for", place, "the %s %s; %zu %s ahead", kind, name, ahead,
                  ahead == 1 ? "is" : "are");
    else if (lock->count == 1)
        pane_link(pane, lock_is_election(lock) ? "leads" : "holds", place, "the %s %s; nobody is waiting",
                  kind, name);
    else
        pane_link(pane, lock_is_election(lock) ? "leads" : "holds", place, "the %s %s; %zu %s waiting", kind,
                  name, lock->count - 1, lock->count == 2 ? "is" : "are");
}

/* The first keys come before the other references, so that Enter leads to a key. */
static void describe(const struct list *list, const void *item, struct pane *pane)
{
    enum { KEYS_FIRST = 3 };
    const struct leases *leases = (const struct leases *)list;
    const struct lease *lease = item;
    const Cetcdpb__Client *client = lease_clients_find(&leases->clients, lease->id);
    size_t first_keys = MIN(lease->key_count, KEYS_FIRST);
    pane_title(pane, "lease %016" PRIx64, (uint64_t)lease->id);
    if (lease_has_ended(lease)) {
        pane_say(pane, NULL, STYLE_WARNING, "It has expired or was revoked, and its keys are deleted.");
        return;
    }

    describe_renewals(leases, lease, pane);
    describe_keys(lease, list->model, 0, first_keys, pane);
    if (client != NULL)
        pane_client(pane, "client", client->id, client->caller);
    else
        pane_say(pane, "client", STYLE_DIM, "%s", lease_clients_why_unknown(&leases->clients, list->model));
    for (size_t i = 0; i < lease_keys_kept(lease); i++) {
        struct bytes name;
        const struct lock_queue *lock =
            lock_name_of(lease->keys[i], lease->id, &name) ? lock_table_find(&leases->locks, name) : NULL;
        if (lock != NULL) describe_lock(lock, lease->keys[i], pane);
    }

    if (lease->key_count > first_keys)
        describe_keys(lease, list->model, first_keys, lease_keys_kept(lease), pane);
    if (lease->key_count > LEASE_KEYS_KEPT)
        pane_say(pane, "", STYLE_DIM, "and %s more",
                 units_grouped((int64_t)lease->key_count - LEASE_KEYS_KEPT).text);
}

static const enum panel_chart charts[] = {CHART_LEASES, CHART_GRANTS, CHARTS};

static int measure_charts(const struct list *list, int width)
{
    return list->model->begun != 0 ? panel_charts_height(width, list->model, charts, 0) : 0;
}

static void draw_charts(const struct list *list, struct canvas *canvas, struct panel area)
{
    panel_draw_charts(canvas, area, list->model, charts, 0);
}

static const struct list_type leases_list = {
    .none = "no leases: none were granted, or all have expired or been revoked",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
    .draw_figure = draw_charts,
    .measure_figure = measure_charts,
};

const struct view_type view_leases = {
    .name = "leases",
    .help = "the leases and their keys",
    .legend = "renewed\tas the time left tells, to within a second\n"
              "not seen\tits time began with its grant, with a renewal, or with a new leader\n"
              "client\tthe one that was granted the lease; another may renew it\n",
    .size = sizeof(struct leases),
    VIEW_BINDINGS(leases_bindings),
    LIST(leases_list),
    .deinit = deinit,
    .tick = tick,
    .reload = reload,
    .next_request = next_request,
    .answer = answer,
};
