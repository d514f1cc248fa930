/* The watchers view shows which client watches which keys, and how far it is behind.
 *
 * A member lists a client's watchers only when it is asked for that client. So the view polls the list of clients, and
 * asks for a few of those that watch in each refresh. Where the clients are not told (the original etcd, a limited
 * user, the past), it shows each member's numbers from /metrics instead. */
#include "tui/views/watchers.h"

#include "base/array.h"
#include "base/memory.h"
#include "tools/triage/units.h"
#include "tui/views/client_lists.h"
#include "tui/views/panels.h"

#include <stdlib.h>
#include <sys/param.h>

enum {
    CLIENTS_PER_REFRESH = 8,
    WATCHERS_PER_CLIENT = 200, /* from each member, which lists those that are behind first */
};

#define WHY_BEHIND "the client reads too slowly, or watches an old revision"

/* A client that has watchers, and what the members have said about it. */
struct watching_client {
    char *id;
    struct member_poll poll;
    uint64_t asked_in; /* the number of the refresh; 0: never */
    bool is_listed, is_behind;
};

struct watchers_view {
    struct client_list clients;
    struct watching_client *watching[CLIENT_LIST_MAX];
    size_t watching_count;
    uint64_t refreshes, serials;
    Cetcdpb__ClientListRequest request;
    bool is_by_member; /* the rows are members, and not struct watched_range */
};

static struct watchers_view *watchers_of(struct view *view)
{
    return (struct watchers_view *)view;
}

static enum style write_behind(double slow, struct buf *out)
{
    if (slow > 0)
        buf_printf(out, "%s %s behind", units_whole(slow).text, slow == 1 ? "is" : "are");
    else
        buf_append_string(out, "none is behind");
    return slow > 0 ? STYLE_WARNING : STYLE_DIM;
}

enum style watchers_summarize(const struct model *model, bool is_watching, struct buf *out)
{
    double slow = 0;
    bool is_known = model->member_count > 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->has_metrics && model_scrape(member, 0)->slow_watchers > 0)
            slow += model_scrape(member, 0)->slow_watchers;
        is_known &= member->has_metrics;
    }

    if (is_known)
        buf_printf(out, "%s watcher%s%s; ", units_whole(model->watchers).text,
                   model->watchers == 1 ? "" : "s",
                   is_watching && model->watchers > 0 ? ", yours included" : "");
    else
        buf_printf(out, "Not all members report their watchers%s", slow > 0 ? "; " : "");
    return slow > 0 || is_known ? write_behind(slow, out) : STYLE_DIM;
}

/* ---- The rows by member ---- */

enum { MEMBER, WATCHERS, STREAMS, SLOW, PENDING, RATE };

static const struct column member_columns[] = {
    [MEMBER] = {"MEMBER", COLUMN_NAME, 0, "the member that serves the watchers"},
    [WATCHERS] = {"WATCHERS", COLUMN_NUMBER, 1, "watches of all programs, this one included"},
    [STREAMS] = {"STREAMS", COLUMN_NUMBER, 2, "gRPC streams, each of which may carry many watches"},
    [SLOW] = {"SLOW", COLUMN_NUMBER, 3, "watchers that are behind"},
    [PENDING] = {"PENDING", COLUMN_NUMBER, 4, "events that have not been sent to watchers yet"},
    [RATE] = {"EVENTS/s", COLUMN_NUMBER, 5, "events that are sent to watchers"},
};

static struct completeness fill_members(struct list *list, const struct model *model)
{
    list->columns = member_columns;
    list->column_count = ARRAY_COUNT(member_columns);
    list->none = "no members";
    for (size_t i = 0; i < model->member_count; i++)
        list_add(list,
                 (struct row){place_of_member(model->members[i]->serial, list->arena).scope,
                              model->members[i],
                              .name =
                                  arena_copy(list->arena,
                                             bytes_from_string(model_member_label(model->members[i]).text))});
    return view_members_completeness(&list->view, model);
}

static void cell_of_member(const struct model_member *member, size_t column, struct cell *cell)
{
    const struct scrape *scrape = model_scrape(member, 0);
    if (column == MEMBER) {
        cell_text(cell, STYLE_ACCENT, "%s", model_member_label(member).text);
    } else if (!member->has_metrics) {
        cell_unknown(cell);
    } else {
        const double values[] = {[WATCHERS] = scrape->watchers,
                                 [STREAMS] = scrape->watch_streams,
                                 [SLOW] = scrape->slow_watchers,
                                 [PENDING] = scrape->pending_events,
                                 [RATE] = member->event_rate};
        cell_number(cell, values[column], units_whole(values[column]));
        if (column == SLOW && values[column] > 0) cell->style = STYLE_WARNING;
    }
}

static void describe_member(const struct model_member *member, struct pane *pane)
{
    pane_title(pane, "watchers of %s", model_member_label(member).text);
    pane_link(pane, "member", place_of_member(member->serial, pane->arena), "%s",
              model_member_label(member).text);
    pane_say(pane, "who", STYLE_DIM, "only root is told, about the present, and not by the original etcd");
    if (member->has_metrics && model_scrape(member, 0)->slow_watchers > 0)
        pane_say(pane, "behind", STYLE_WARNING, WHY_BEHIND);
}

/* ---- Asking for the clients' watchers ---- */

static struct watching_client *find_watching(const struct watchers_view *own, const char *id)
{
    for (size_t i = 0; i < own->watching_count; i++)
        if (strcmp(own->watching[i]->id, id) == 0) return own->watching[i];
    return NULL;
}

/* Remembers that the client has watchers now. */
static void note_watching(struct watchers_view *own, const Cetcdpb__Client *client)
{
    struct watching_client *watching = find_watching(own, client->id);
    if (watching == NULL && own->watching_count == CLIENT_LIST_MAX) return;
    if (watching == NULL) {
        watching = own->watching[own->watching_count++] = mem_zalloc(1, sizeof(*watching));
        watching->id = mem_strdup(client->id);
        /* A poll takes only the answers of its own generation, so no two polls may share one. */
        watching->poll.generation = ++own->serials << 32;
    }
    watching->is_listed = true;
    watching->is_behind = client->load->slow_watchers > 0;
}

/* Forgets the clients that were not noted since the last call. */
static void forget_unlisted(struct watchers_view *own)
{
    size_t kept = 0;
    for (size_t i = 0; i < own->watching_count; i++) {
        struct watching_client *watching = own->watching[i];
        if (watching->is_listed) {
            watching->is_listed = false;
            own->watching[kept++] = watching;
        } else {
            member_poll_clear(&watching->poll);
            free(watching->id);
            free(watching);
        }
    }
    own->watching_count = kept;
}

/* Returns the client that has waited longest to be asked for, or NULL. One that is behind counts its wait tenfold. */
static struct watching_client *most_overdue(const struct watchers_view *own)
{
    struct watching_client *found = NULL;
    uint64_t longest = 0;
    for (size_t i = 0; i < own->watching_count; i++) {
        uint64_t wait =
            (own->refreshes - own->watching[i]->asked_in) * (own->watching[i]->is_behind ? 10 : 1);
        if (wait > longest) found = own->watching[i];
        longest = MAX(longest, wait);
    }
    return found;
}

static bool are_clients_told(const struct model *model)
{
    return !model->is_playback && !model->access.is_limited && !view_lacks_our_server(model);
}

static void tick(struct view *view, struct app *app)
{
    struct watchers_view *own = watchers_of(view);
    if (!are_clients_told(app_model(app))) return;
    client_list_tick(view, app);

    void *responses[MODEL_MEMBERS_MAX];
    struct arena *arena = arena_new();
    size_t count = member_poll_responses(&own->clients.poll, responses);
    const Cetcdpb__ClientListResponse *sum = summary_of_clients((void *)responses, count, arena);
    for (size_t i = 0; i < sum->n_clients; i++)
        if (sum->clients[i]->load->watchers > 0) note_watching(own, sum->clients[i]);
    forget_unlisted(own);
    arena_free(arena);

    own->refreshes++;
    struct watching_client *due;
    for (size_t i = 0; i < CLIENTS_PER_REFRESH && (due = most_overdue(own)) != NULL; i++) {
        due->asked_in = own->refreshes;
        member_poll_refresh(&due->poll, app_model(app));
    }
}

static void deinit(struct view *view)
{
    forget_unlisted(watchers_of(view));
    client_list_deinit(view);
}

static void enter(struct view *view, struct app *app)
{
    deinit(view);
    tick(view, app);
}

static bool next_request(struct view *view, struct key_request *request)
{
    struct watchers_view *own = watchers_of(view);
    if (client_list_next_request(view, request)) return true;

    cetcdpb__client_list_request__init(&own->request);
    own->request.limit = WATCHERS_PER_CLIENT;
    for (size_t i = 0; i < own->watching_count; i++) {
        own->request.id = own->watching[i]->id;
        if (member_poll_next(&own->watching[i]->poll, API_METHOD_CLIENT_LIST, &own->request.base, request))
            return true;
    }
    return false;
}

static void answer(struct view *view, const struct key_answer *answer)
{
    struct watchers_view *own = watchers_of(view);
    client_list_answer(view, answer);
    for (size_t i = 0; i < own->watching_count; i++) member_poll_answer(&own->watching[i]->poll, answer);
}

/* ---- The rows by client ---- */

enum { CLIENT, PREFIX, COUNT, BEHIND, BACKLOG };

static const struct column columns[] = {
    [CLIENT] = {"CLIENT", COLUMN_NAME, 0, "its user, its host, and what it calls itself"},
    [PREFIX] = {"PREFIX", COLUMN_NAME, 0,
                "the prefix, key or range that it watches; ? until the members have told"},
    [COUNT] = {"WATCHERS", COLUMN_NUMBER, 1, "its watchers of these keys, at all members"},
    [BEHIND] = {"BEHIND", COLUMN_NUMBER, 0, "the revisions by which the slowest of them is behind"},
    [BACKLOG] = {"BACKLOG", COLUMN_NUMBER, 0,
                 "bytes of events that wait for the client, from all its watchers"},
};

/* A row: one client's watchers of the same keys. */
struct watched_range {
    const Cetcdpb__Client *client;
    const char *name;                /* of the client */
    const Cetcdpb__Watcher *watcher; /* one of them; NULL for those whose keys the members have not told */
    const char *keys;
    uint64_t count, behind;
};

struct watched_ranges {
    struct watched_range *items;
    size_t count;
};

/* Returns the client with its watchers, or NULL if no member has listed them yet. */
static const Cetcdpb__Client *details_of(const struct watchers_view *own, const char *id)
{
    const struct watching_client *watching = find_watching(own, id);
    void *responses[MODEL_MEMBERS_MAX];
    size_t count = watching != NULL ? member_poll_responses(&watching->poll, responses) : 0;
    const Cetcdpb__ClientListResponse *sum =
        summary_of_clients((void *)responses, count, own->clients.list.arena);
    return sum->n_clients > 0 ? sum->clients[0] : NULL;
}

/* Adds an item for each watcher that is known, and one for all the others. */
static void collect_ranges(const struct watchers_view *own, const Cetcdpb__Client *client,
                           struct watched_ranges *ranges)
{
    const struct list *list = &own->clients.list;
    const Cetcdpb__Client *details = details_of(own, client->id);
    size_t known = details != NULL ? details->n_watchers : 0;
    const char *name = client_short_name(client->caller, list->arena);
    struct buf text = {0};

    for (size_t i = 0; i < known; i++) {
        const Cetcdpb__Watcher *watcher = details->watchers[i];
        summary_write_keys(&text, watcher->key, watcher->range_end, app_glyphs(list->view.app)->ellipsis);
        struct watched_range range = {client,  name,
                                      watcher, arena_take_text(list->arena, &text),
                                      1,       watcher->backlog_revisions};
        ARRAY_ADD_IN(list->arena, ranges->items, ranges->count, range);
    }
    if (client->load->watchers <= known) return;

    struct watched_range rest = {client,
                                 name,
                                 NULL,
                                 "",
                                 client->load->watchers - known,
                                 known == 0 ? client->load->backlog_revisions : 0};
    ARRAY_ADD_IN(list->arena, ranges->items, ranges->count, rest);
}

static int compare_ranges(const void *a, const void *b)
{
    const struct watched_range *first = a, *second = b;
    int order = strcmp(first->name, second->name);
    if (order == 0) order = strcmp(first->client->id, second->client->id);
    return order != 0 ? order : strcmp(first->keys, second->keys);
}

/* Sorts the items, and merges those of one client for the same keys. */
static void merge_ranges(struct watched_ranges *ranges)
{
    if (ranges->count == 0) return;
    qsort(ranges->items, ranges->count, sizeof(*ranges->items), compare_ranges);
    struct watched_range *last = ranges->items;
    for (const struct watched_range *next = last + 1; next < ranges->items + ranges->count; next++) {
        if (compare_ranges(last, next) == 0) {
            last->count += next->count;
            last->behind = MAX(last->behind, next->behind);
        } else {
            *++last = *next;
        }
    }
    ranges->count = (size_t)(last - ranges->items) + 1;
}

static void add_rows(struct list *list, const struct watched_ranges *ranges, bool are_behind)
{
    for (size_t i = 0; i < ranges->count; i++) {
        const struct watched_range *range = &ranges->items[i];
        if ((range->behind > 0) != are_behind) continue;
        const char *id = arena_printf(list->arena, "%s %s", range->client->id, range->keys);
        list_add(list,
                 (struct row){bytes_from_string(id), range, .name = bytes_from_string(range->client->id)});
    }
}

static struct completeness fill_clients(struct watchers_view *own)
{
    struct completeness state = client_list_merge(&own->clients);
    const Cetcdpb__ClientListResponse *sum = own->clients.sum;
    struct watched_ranges ranges = {0};
    for (size_t i = 0; i < sum->n_clients; i++)
        if (sum->clients[i]->load->watchers > 0) collect_ranges(own, sum->clients[i], &ranges);
    merge_ranges(&ranges);
    add_rows(&own->clients.list, &ranges, true);
    add_rows(&own->clients.list, &ranges, false);

    if (state.state == COMPLETENESS_COMPLETE && sum->clients_left_out > 0)
        return completeness_stopped(NULL, "only the %d busiest clients of a member are shown",
                                    CLIENT_LIST_MAX);
    return state;
}

/* Counts from the same answers as the rows, because the members' metrics are of another moment. */
static enum style summarize_rows(const struct watchers_view *own, struct buf *out)
{
    const struct list *list = &own->clients.list;
    const Cetcdpb__ClientListResponse *sum = own->clients.sum;
    double watchers = 0, slow = 0;
    for (size_t i = 0; i < list->row_count; i++)
        watchers += (double)((const struct watched_range *)list->rows[i].item)->count;
    for (size_t i = 0; i < sum->n_clients; i++) slow += (double)sum->clients[i]->load->slow_watchers;
    buf_printf(out, "%s watcher%s in all; ", units_whole(watchers).text, watchers == 1 ? "" : "s");
    return write_behind(slow, out);
}

static void cell_of_range(const struct watched_range *range, size_t column, struct cell *cell)
{
    if (column == CLIENT) {
        cell_text(cell, STYLE_ACCENT, "%s", range->name);
    } else if (column == PREFIX && range->watcher == NULL) {
        cell_unknown(cell);
    } else if (column == PREFIX) {
        cell_text(cell, STYLE_NORMAL, "%s", range->keys);
    } else if (column == COUNT) {
        cell_number(cell, (double)range->count, units_count((double)range->count));
    } else if (column == BEHIND) {
        cell_number(cell, (double)range->behind, units_count((double)range->behind));
        cell->style = range->behind > 0 ? STYLE_WARNING : STYLE_DIM;
    } else {
        cell_load(cell, range->client->load, MEASURE_BACKLOG);
    }
}

static void describe_range(const struct watched_range *range, struct pane *pane)
{
    const Cetcdpb__Watcher *watcher = range->watcher;
    pane_title(pane, "%s", range->name);
    pane_client(pane, "client", range->client->id, range->client->caller);
    if (watcher != NULL)
        pane_link(pane, "watches", client_place_of_keys(watcher->key, watcher->range_end, pane->arena), "%s",
                  range->keys);
    if (range->behind > 0) pane_say(pane, "behind", STYLE_WARNING, WHY_BEHIND);
}

/* ---- The list ---- */

static struct completeness fill(struct list *list, const struct model *model)
{
    struct watchers_view *own = watchers_of(&list->view);
    own->is_by_member = !are_clients_told(model) || member_poll_is_unsupported(&own->clients.poll);
    struct completeness state = own->is_by_member ? fill_members(list, model) : fill_clients(own);
    if (list->row_count == 0) return state;

    struct buf summary = {0};
    enum style style =
        own->is_by_member ? watchers_summarize(model, false, &summary) : summarize_rows(own, &summary);
    list_note(list, style, "%s.", buf_string(&summary));
    buf_deinit(&summary);
    return state;
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    if (((const struct watchers_view *)list)->is_by_member)
        cell_of_member(item, column, cell);
    else
        cell_of_range(item, column, cell);
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    if (((const struct watchers_view *)list)->is_by_member)
        describe_member(item, pane);
    else
        describe_range(item, pane);
}

static const enum panel_chart charts[] = {CHART_WATCHERS, CHART_EVENTS, CHART_SENT, CHART_REQUESTS, CHARTS};

static int measure_charts(const struct list *list, int width)
{
    return list->model->begun != 0 ? panel_charts_height(width, list->model, charts, 0) : 0;
}

static void draw_charts(const struct list *list, struct canvas *canvas, struct panel area)
{
    panel_draw_charts(canvas, area, list->model, charts, 0);
}

static const struct list_type watchers_list = {
    .none = "nobody watches",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
    .draw_figure = draw_charts,
    .measure_figure = measure_charts,
};

static void run_add(struct view *view, struct app *app)
{
    (void)view;
    app_ask_for_stream(app, NULL);
}

static const char *why_not_watch(const struct view *view)
{
    if (((const struct watchers_view *)view)->is_by_member) return "the watchers' keys are not known";
    const Cetcdpb__Watcher *watcher = ((const struct watched_range *)list_item(view))->watcher;
    if (watcher == NULL) return "the members have not told these keys yet";
    struct place keys = client_place_of_keys(watcher->key, watcher->range_end, app_scratch(view->app));
    return keys.view == NULL ? "this is no plain key or prefix; 4 shows all changes" : NULL;
}

static void run_watch(struct view *view, struct app *app)
{
    const Cetcdpb__Watcher *watcher = ((const struct watched_range *)list_item(view))->watcher;
    app_watch(app, bytes_from_string(watcher->key), bytes_from_string(watcher->range_end));
}

static const struct binding bindings[] = {
    {{'w'},
     "w",
     "watch",
     "see the changes that this watcher gets",
     BINDING_BOTTOM | BINDING_ROW,
     run_watch,
     .why_not = why_not_watch},
    {{'a'},
     "a",
     "add watch",
     "watch a prefix yourself",
     BINDING_BOTTOM,
     run_add,
     .why_not = app_why_not_watch},
};

const struct view_type view_watchers = {
    .name = "watchers",
    .help = "who watches which keys, and who is behind",
    .size = sizeof(struct watchers_view),
    VIEW_BINDINGS(bindings),
    LIST(watchers_list),
    .deinit = deinit,
    .enter = enter,
    .tick = tick,
    .reload = tick,
    .next_request = next_request,
    .answer = answer,
};
