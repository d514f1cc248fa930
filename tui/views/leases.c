/* The leases with their remaining time and their keys. A lease is requested now and then while it is visible,
 * and the selected one at every refresh. A filter needs the keys of all leases, so it has each requested once. */
#include "base/duration.h"
#include "base/memory.h"
#include "base/text.h"
#include "shell/commands/kv_request.h"
#include "tools/triage/units.h"
#include "tui/app/list.h"
#include "tui/data/fetch_status.h"
#include "tui/views/field.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

enum { KEYS_SHOWN = 200, ASKED_MAX = 64, REFUSAL_PAUSE_SECONDS = 3 };

struct lease {
    int64_t id;
    bool is_due;      /* as soon as it is visible */
    bool is_searched; /* it has been read since the filter was set */
    bool answered;    /* the last time; otherwise `failure` may say why not */
    bool is_refused;
    char *failure;
    int64_t left, granted, at; /* seconds; at: monotonic time of the answer */
    size_t key_count;
    struct arena *arena;          /* for the first KEYS_SHOWN keys */
    struct bytes *keys, searched; /* the latter has them as lines of text */
};

struct leases {
    struct list list;
    struct lease *known; /* those of the model, sorted by id */
    size_t known_count;
    int64_t listed_at;        /* when the model got that list */
    int64_t searched_at;      /* when the first answer for the filter came; 0: none has */
    int64_t asked[ASKED_MAX]; /* the lease of each request under way, by its id less one; 0: none */
    bool is_filtered;
    int64_t now, refused_at; /* of the last refresh, and of the last refusal; 0: there was none */
    uint64_t access_generation;
    struct buf key; /* that is being attached, quoted */
};

static struct leases *leases_of(struct view *view)
{
    return (struct leases *)view;
}

static int compare_ids(const void *a, const void *b)
{
    int64_t first = ((const struct lease *)a)->id, second = ((const struct lease *)b)->id;
    return (first > second) - (first < second);
}

/* NULL: it is not listed. */
static struct lease *find(const struct leases *leases, int64_t id)
{
    if (leases->known_count == 0) return NULL;
    return bsearch(&(struct lease){.id = id}, leases->known, leases->known_count, sizeof(struct lease),
                   compare_ids);
}

static const struct lease *selected(const struct leases *leases)
{
    return list_item(&leases->list.view);
}

static void free_known(struct leases *leases)
{
    for (size_t i = 0; i < leases->known_count; i++) {
        arena_free(leases->known[i].arena);
        free(leases->known[i].failure);
    }
    free(leases->known);
}

static void reload(struct view *view, struct app *app);

/* Keeps what is known about the leases that are still listed. */
static void follow_list(struct leases *leases, const struct model *model)
{
    leases->now = model->now;
    if (leases->access_generation != model->access.generation) reload(&leases->list.view, NULL);
    leases->access_generation = model->access.generation;
    if (leases->listed_at == model->lease_list.answered && leases->known_count == model->lease_id_count)
        return;
    struct lease *known = mem_zalloc(model->lease_id_count + 1, sizeof(*known));
    for (size_t i = 0; i < model->lease_id_count; i++) {
        struct lease *old = find(leases, model->lease_ids[i]),
                     blank = {.id = model->lease_ids[i], .is_due = true};
        known[i] = old != NULL ? *old : blank;
        if (old != NULL) *old = blank;
    }
    qsort(known, model->lease_id_count, sizeof(*known), compare_ids);

    free_known(leases);
    leases->known = known;
    leases->known_count = model->lease_id_count;
    leases->listed_at = model->lease_list.answered;
}

/* ---- asking ---- */

/* The place of the lease in `asked`; ASKED_MAX: it is not there. */
static size_t place_of(const struct leases *leases, int64_t id)
{
    size_t place = 0;
    while (place < ASKED_MAX && leases->asked[place] != id) place++;
    return place;
}

/* Nothing tells beforehand whose keys a lease holds, and a series of refusals looks like a broken client. So after
 * the first one, only the selected lease is tried. */
static bool may_ask(const struct leases *leases, const struct lease *lease)
{
    if (place_of(leases, lease->id) != ASKED_MAX) return false;
    if (leases->refused_at == 0 || lease->answered) return true;
    return lease == selected(leases) && !lease->is_refused &&
           leases->now - leases->refused_at >= REFUSAL_PAUSE_SECONDS * SECOND;
}

static struct lease *next_due(const struct leases *leases)
{
    for (size_t nth = 0; list_visible(&leases->list.view, nth) != NULL; nth++) {
        const struct lease *lease = list_visible(&leases->list.view, nth)->item;
        if (lease->is_due && may_ask(leases, lease)) return find(leases, lease->id);
    }
    for (size_t i = 0; leases->list.view.matcher != NULL && i < leases->known_count; i++)
        if (!leases->known[i].is_searched && may_ask(leases, &leases->known[i])) return &leases->known[i];
    return NULL;
}

static bool next_request(struct view *view, struct key_request *request)
{
    struct leases *leases = leases_of(view);
    size_t place = place_of(leases, 0);
    struct lease *lease = place < ASKED_MAX ? next_due(leases) : NULL;
    if (lease == NULL) return false;

    lease->is_due = false;
    leases->asked[place] = lease->id;
    *request = (struct key_request){.id = place + 1, .kind = KEY_REQUEST_LEASE, .lease = lease->id};
    return true;
}

static void keep_keys(struct lease *lease, const struct key_answer *answer)
{
    struct buf lines = {0};
    arena_free(lease->arena);
    lease->arena = arena_new_sized(256);
    lease->key_count = answer->key_count;
    lease->keys = arena_alloc(lease->arena, MIN(answer->key_count, KEYS_SHOWN) * sizeof(*lease->keys));
    for (size_t i = 0; i < answer->key_count && i < KEYS_SHOWN; i++) {
        lease->keys[i] = arena_copy(lease->arena, bytes_of(answer->keys[i].data, answer->keys[i].len));
        value_format_line(lease->keys[i], &lines);
        buf_append_byte(&lines, '\n');
    }
    lease->searched = arena_take_bytes(lease->arena, &lines);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    struct leases *leases = leases_of(view);
    struct lease *lease = find(leases, leases->asked[answer->id - 1]);
    leases->asked[answer->id - 1] = 0;
    if (lease == NULL) return;
    if (leases->searched_at == 0) leases->searched_at = answer->now;

    free(lease->failure);
    lease->failure = answer->error != NULL ? mem_strdup(answer->error) : NULL;
    lease->is_refused = answer->is_refused;
    if (answer->is_refused) leases->refused_at = answer->now;
    lease->answered = answer->error == NULL;
    lease->is_searched = true;
    lease->left = answer->left;
    lease->granted = answer->granted;
    lease->at = answer->now;
    keep_keys(lease, answer);
}

static void tick(struct view *view, struct app *app)
{
    struct leases *leases = leases_of(view);
    /* Their clients may have renewed them. */
    for (size_t i = 0; i < leases->known_count; i++) {
        struct lease *lease = &leases->known[i];
        lease->is_due |=
            lease == selected(leases) || app_model(app)->now - lease->at > MODEL_LEASES_SECONDS * SECOND;
    }
}

static void read_again(struct leases *leases)
{
    leases->searched_at = 0;
    for (size_t i = 0; i < leases->known_count; i++) {
        leases->known[i].is_due = true;
        leases->known[i].is_searched = false;
    }
}

static void reload(struct view *view, struct app *app)
{
    (void)app;
    leases_of(view)->refused_at = 0;
    read_again(leases_of(view));
}

/* ---- how much is known ---- */

static struct completeness completeness_of_keys(const struct lease *lease, const struct model *model)
{
    if (lease->is_refused) return completeness_refused("this user may not read its keys");
    if (lease->failure != NULL) return completeness_stopped(COMPLETENESS_RETRY, "%s", lease->failure);
    return lease->answered ? completeness_complete()
                           : fetch_status_of(model, &(struct model_fetch){0}, "the keys");
}

static struct completeness completeness(const struct view *view, const struct model *model)
{
    const struct leases *leases = (const struct leases *)view;
    struct completeness list = fetch_status_of_leases(model);
    if (list.state == COMPLETENESS_COMPLETE && leases->refused_at != 0 && leases->known_count > 0)
        return completeness_refused("some leases hold the keys of others; select one to try it");
    if (view->matcher == NULL || list.state != COMPLETENESS_COMPLETE || leases->known_count == 0) return list;
    if (model->is_replayed) return completeness_stopped(NULL, "the recording lacks the keys");

    size_t searched = 0, failed = 0, cut = 0;
    for (size_t i = 0; i < leases->known_count; i++) {
        searched += leases->known[i].is_searched;
        failed += leases->known[i].failure != NULL;
        cut += leases->known[i].key_count > KEYS_SHOWN;
    }
    if (searched < leases->known_count)
        return completeness_reading((double)searched / (double)leases->known_count, "the keys of the leases");
    if (failed > 0)
        return completeness_stopped(COMPLETENESS_RETRY, "the keys of %zu of the leases cannot be read",
                                    failed);
    if (cut > 0) return completeness_stopped(NULL, "only %d keys of each lease are searched", KEYS_SHOWN);

    int64_t age = model->now - leases->searched_at;
    if (age <= MODEL_LEASES_SECONDS * SECOND) return list;
    return completeness_within("their keys as of %s ago; F5 reloads", units_age(age).text);
}

/* ---- the list ---- */

enum { LEASE, LEFT, TTL, KEYS, FIRST_KEY };

static const struct column columns[] = {
    [LEASE] = {"LEASE", COLUMN_NAME, .help = "its id"},
    [LEFT] = {"LEFT", COLUMN_GAUGE,
              .help = "the time until it ends unless it is renewed; the bar is that share of its TTL"},
    [TTL] = {"TTL", COLUMN_NUMBER, .help = "the time that it was granted, and gets again with each renewal",
             .former_title = "GRANTED"},
    [KEYS] = {"KEYS", COLUMN_NUMBER, .help = "the keys that are deleted when it ends"},
    [FIRST_KEY] = {"FIRST KEY", COLUMN_KEY, .help = "one of these keys"},
};

static struct completeness fill(struct list *list, const struct model *model)
{
    struct leases *leases = leases_of(&list->view);
    follow_list(leases, model);
    if (list->view.matcher != NULL && !leases->is_filtered) read_again(leases);
    leases->is_filtered = list->view.matcher != NULL;
    if (fetch_status_of_leases(model).state == COMPLETENESS_REFUSED) return completeness(&list->view, model);

    for (size_t i = 0; i < model->lease_id_count; i++) {
        const struct lease *lease = find(leases, model->lease_ids[i]);
        list_add(list,
                 (struct row){place_of_lease(lease->id, list->arena).id, lease, .more = lease->searched});
    }
    if (model->lease_list.answered != 0)
        list_remark(list, "%s in total, fetched %s ago", units_count(model->leases).text,
                    units_age(model_age(model, &model->lease_list)).text);
    else
        list_remark(list, "%s in total", units_count(model->leases).text);
    return completeness(&list->view, model);
}

static int64_t left_now(const struct lease *lease, const struct model *model)
{
    return MAX(lease->left - MAX((model->now - lease->at) / SECOND, 0), 0);
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct lease *lease = item;
    int64_t left = left_now(lease, list->model);
    if (column == LEASE) {
        cell_text(cell, STYLE_ACCENT, "%016" PRIx64, (uint64_t)lease->id);
    } else if (lease->is_refused) {
        cell_refused(cell);
    } else if (!lease->answered) {
        cell_unknown(cell);
    } else if (lease->left < 0) {
        if (column == LEFT) cell_text(cell, STYLE_WARNING, "has ended");
    } else if (column == LEFT) {
        cell_number(cell, (double)left, units_age(left * SECOND));
        cell->fraction = (double)left / (double)MAX(lease->granted, 1);
    } else if (column == TTL) {
        cell_number(cell, (double)lease->granted, units_age(lease->granted * SECOND));
    } else if (column == KEYS) {
        cell_number(cell, (double)lease->key_count, units_grouped((int64_t)lease->key_count));
    } else if (lease->key_count > 0) {
        cell_key(cell, lease->keys[0]);
    }
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct lease *lease = item;
    pane_title(pane, "lease %016" PRIx64, (uint64_t)lease->id);
    for (size_t i = 0; i < lease->key_count && i < KEYS_SHOWN; i++)
        pane_key(pane, i > 0 ? "" : lease->key_count == 1 ? "key" : "keys", lease->keys[i]);
    if (lease->key_count > KEYS_SHOWN)
        pane_say(pane, "", STYLE_DIM, "and %s more",
                 units_grouped((int64_t)lease->key_count - KEYS_SHOWN).text);
    if (lease->key_count > 0) return;

    struct completeness keys = completeness_of_keys(lease, list->model);
    struct buf why = {0};
    completeness_write_empty(&keys, "none", &why);
    pane_say(pane, "keys", STYLE_DIM, "%s", buf_string(&why));
    buf_deinit(&why);
}

static void draw_charts(const struct list *list, struct canvas *canvas, struct panel area)
{
    static const enum panel_chart charts[] = {CHART_LEASES, CHART_GRANTS, CHARTS};
    if (list->model->begun != 0) panel_draw_charts(canvas, area, list->model, charts, 0);
}

static const struct list_type leases_list = {
    .none = "no leases: none were granted, or all have expired or been revoked",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
    .draw_figure = draw_charts,
};

/* ---- keys ---- */

/* The command asks for confirmation itself. */
static void run_revoke(struct view *view, struct app *app)
{
    (void)app;
    list_command(view, "lease revoke");
}

static void run_keep_alive(struct view *view, struct app *app)
{
    (void)app;
    list_command(view, "lease keep-alive --once");
}

static void select_granted(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    const char *output = arena_string(app_scratch(app), outcome->output);
    const char *id = strchr(output, ' '); /* etcd's format: "lease ID granted ..." */
    if (outcome->status == 0 && id != NULL)
        list_select(view, place_of_lease((int64_t)strtoull(id, NULL, 16), app_scratch(app)).id);
}

/* In whole seconds; 0 if it is neither a number nor a duration. */
static int64_t seconds_of(struct bytes answer)
{
    char text[32];
    int64_t number;
    if (answer.size >= sizeof(text)) return 0;
    snprintf(text, sizeof(text), "%.*s", (int)answer.size, (const char *)answer.data);
    return kv_parse_ttl(text, &number) ? number : 0;
}

static const char *check_time(struct bytes answer)
{
    return seconds_of(answer) > 0 ? NULL : "not a duration: use 60, 10m or 1h";
}

static void grant(struct view *view, struct app *app, const char *const *answers)
{
    (void)view;
    const char *line = app_format(app, "lease grant %" PRId64, seconds_of(bytes_from_string(answers[0])));
    app_run(app, &(struct app_job){.line = line, .is_for_programs = true, .then = select_granted});
}

static void run_grant(struct view *view, struct app *app)
{
    (void)view;
    app_prompt(app,
               &(struct app_field){.label = "TTL of the new lease",
                                   .hint = "Seconds, or 10m, 1h.",
                                   .text = BYTES_LITERAL("10m"),
                                   .check = check_time},
               1, grant);
}

static void attach_existing(struct view *view, struct app *app)
{
    struct leases *leases = leases_of(view);
    const char *line = app_format(app, "put --ignore-value --lease=%s -- %s",
                                  buf_string(&leases->list.subject), buf_string(&leases->key));
    app_run(app, &(struct app_job){.line = line, .done = "the key now expires with this lease"});
}

static void attach_new(struct view *view, struct app *app, const char *const *answers)
{
    struct leases *leases = leases_of(view);
    const char *key = buf_string(&leases->key);
    const char *text =
        app_format(app, "create(%s) = \"0\"\n\nput --lease=%s -- %s %s\n\n\n", key,
                   buf_string(&leases->list.subject), key, field_quoted(app, field_bytes(app, answers[0])));
    app_run(app, &(struct app_job){.line = "txn",
                                   .title = app_format(app, "add %s", key),
                                   .input = bytes_from_string(text),
                                   .is_for_programs = true,
                                   .done = app_format(app, "added %s, which expires with this lease", key),
                                   .conflict = "the key was created in the meantime"});
}

static void go_on_attaching(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    static const struct app_field value = {.label = "value",
                                           .hint = FIELD_QUOTES,
                                           .may_be_empty = true,
                                           .check = value_check_line};
    if (outcome->status != 0) return;
    if (!app_may_ask(app, view))
        app_message(app, MODEL_NOTE, "no key was attached");
    else if (outcome->comparisons_failed)
        app_ask(app, attach_existing, "%.200s exists and keeps its value. Delete it when this lease expires?",
                buf_string(&leases_of(view)->key));
    else
        app_prompt(app, &value, 1, attach_new);
}

/* A transaction without operations tells whether the key is new. */
static void look_for_key(struct view *view, struct app *app, const char *const *answers)
{
    const char *key = field_quoted(app, field_bytes(app, answers[0]));
    buf_clear(&leases_of(view)->key);
    buf_append_string(&leases_of(view)->key, key);
    app_run(app,
            &(struct app_job){.line = "txn",
                              .input = bytes_from_string(app_format(app, "create(%s) = \"0\"\n\n\n\n", key)),
                              .is_for_programs = true,
                              .then = go_on_attaching});
}

static void run_attach(struct view *view, struct app *app)
{
    static const struct app_field key = {.label = "key",
                                         .hint = "New or existing, it will expire with this lease.",
                                         .takes = WORD_KEY,
                                         .check = value_check_line};
    (void)view;
    app_prompt(app, &key, 1, look_for_key);
}

static const struct binding bindings[] = {
    LIST_ADD("grant a new lease with a TTL", BINDING_CHANGES, run_grant),
    LIST_EDIT("attach a key to the lease, or renew it", BINDING_CHANGES | BINDING_ROW, app_offer_edits),
    LIST_DELETE("revoke", "revoke the selected lease, which deletes its keys", BINDING_CHANGES | BINDING_ROW,
                run_revoke),
    {{'+'},
     "+",
     "attach",
     "attach a new or an existing key to the lease",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_EDITS | BINDING_ROW,
     .run = run_attach},
    {{'R'},
     "R",
     "renew",
     "renew the selected lease once (keep alive)",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_EDITS | BINDING_ROW,
     .run = run_keep_alive},
};

static void deinit(struct view *view)
{
    struct leases *leases = leases_of(view);
    free_known(leases);
    buf_deinit(&leases->key);
}

const struct view_type view_leases = {
    .name = "leases",
    .keys = {'l'},
    .shown = "l",
    .help = "the leases and their keys",
    .size = sizeof(struct leases),
    VIEW_BINDINGS(bindings),
    LIST(leases_list),
    .deinit = deinit,
    .tick = tick,
    .reload = reload,
    .next_request = next_request,
    .answer = answer,
};
