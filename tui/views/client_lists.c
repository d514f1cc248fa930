#include "tui/views/client_lists.h"

#include "api/message.h"
#include "base/array.h"
#include "tools/triage/load_text.h"
#include "tools/triage/suspect.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <sys/param.h>

#define NODE_SHARE_LEAST      0.005 /* the smallest share of node time to mention; less would print as 0% */
#define THROTTLED_BYTES_LEAST 1e5   /* bytes per second; a lighter load is throttled by calls instead */

enum { DETAILS_MAX = 50 }; /* the most entries to request for each list on one client's page */

/* ---- Polling ---- */

void client_list_deinit(struct view *view)
{
    member_poll_clear(&client_list_of(view)->poll);
}

void client_list_tick(struct view *view, struct app *app)
{
    member_poll_refresh(&client_list_of(view)->poll, app_model(app));
}

void client_list_enter(struct view *view, struct app *app)
{
    member_poll_clear(&client_list_of(view)->poll);
    client_list_tick(view, app);
}

void client_list_answer(struct view *view, const struct key_answer *answer)
{
    member_poll_answer(&client_list_of(view)->poll, answer);
}

bool client_list_next_request(struct view *view, struct key_request *request)
{
    struct client_list *own = client_list_of(view);
    cetcdpb__client_list_request__init(&own->list_request);
    own->list_request.limit = own->list.scope.size > 0 ? DETAILS_MAX : CLIENT_LIST_MAX;
    own->list_request.id = (char *)(uintptr_t)buf_string(&own->list.scope);
    return member_poll_next(&own->poll, API_METHOD_CLIENT_LIST, &own->list_request.base, request);
}

/* ---- merging the members' responses ---- */

struct completeness client_list_completeness(struct client_list *own, const char *what)
{
    if (!member_poll_is_unsupported(&own->poll))
        return member_poll_completeness(&own->poll, own->list.model, what);
    list_note(
        &own->list, STYLE_DIM,
        "The watch tab (4) shows what is written, the metrics view the calls by method, and the members' "
        "logs have the address of each slow request (\"request stats\").");
    return completeness_stopped(NULL, VIEW_NEEDS_OURS);
}

struct completeness client_list_merge(struct client_list *own)
{
    const struct model *model = own->list.model;
    void *responses[MODEL_MEMBERS_MAX] = {0};
    size_t count = model->is_playback ? 0 : member_poll_responses(&own->poll, responses);
    own->sum = summary_of_clients((void *)responses, count, own->list.arena);
    if (own->list.scope.size > 0) return client_list_completeness(own, "the clients");

    /* Before the first response, and in a recording, show the few busiest clients that the model has. */
    if (count == 0 && model->clients.now != NULL) own->sum = model->clients.now;
    if (!model->is_playback) return client_list_completeness(own, "the clients");
    return completeness_stopped(NULL, model->clients.now != NULL ? "a recording has only the busiest clients"
                                                                 : "the recording lacks the clients");
}

/* The load of all clients, without the polling of dashboards. */
static struct cost cost_of_all(const Cetcdpb__ClientListResponse *sum)
{
    struct cost all = load_of_message(sum->load).per_minute;
    for (size_t i = 0; i < sum->n_clients; i++) {
        if (!panel_client_only_polls(sum->clients[i], sum)) continue;
        struct cost polling = load_of_message(sum->clients[i]->load).per_minute;
        for (size_t k = 0; k < COST_MEASURES; k++) all.of[k] -= MIN(polling.of[k], all.of[k]);
    }
    return all;
}

void client_list_remark(struct client_list *own)
{
    struct list *list = &own->list;
    if (own->sum != NULL && own->sum->n_clients > 0) {
        struct cost all = cost_of_all(own->sum);
        list_remark(list, "%s calls/s, %s/s out", units_whole((double)all.of[COST_CALLS] / 60).text,
                    units_bytes(round((double)all.of[COST_BYTES_OUT] / 60)).text);
    }
    if (list->model->clients.rule_count > 0)
        list_remark(list, "%s%sactive rules: %zu", list->remark, list->remark[0] != 0 ? "; " : "",
                    list->model->clients.rule_count);
}

/* ---- formatting a client's load ---- */

void cell_load(struct cell *cell, const Cetcdpb__Load *load, enum measure_id id)
{
    cell_number(cell, measure_of(load, id), load_text(load, id));
    if (cell->number <= 0)
        cell->style = STYLE_DIM;
    else if (id == MEASURE_ERRORS || id == MEASURE_BEHIND ||
             (id == MEASURE_BACKLOG && load->slow_watchers > 0))
        cell->style = STYLE_WARNING;
}

const char *client_load_text(const Cetcdpb__Load *load, struct arena *arena)
{
    static const struct {
        const char *one, *many;
    } units[MEASURES_IN_TABLES] = {
        [MEASURE_CALLS] = {" call/s", " calls/s"},
        [MEASURE_IN] = {"/s in", "/s in"},
        [MEASURE_OUT] = {"/s out", "/s out"},
        [MEASURE_TIME] = {" node", " node"},
        [MEASURE_ERRORS] = {" error/s", " errors/s"},
        [MEASURE_WATCHERS] = {" watcher", " watchers"},
        [MEASURE_BACKLOG] = {" backlog", " backlog"},
        [MEASURE_BEHIND] = {" revision behind", " revisions behind"},
        [MEASURE_LEASES] = {" lease", " leases"},
        [MEASURE_GRANTS] = {" grant/s", " grants/s"},
    };
    struct buf text = {0};
    for (enum measure_id id = 0; id < MEASURES_IN_TABLES; id++)
        if (measure_of(load, id) > (id == MEASURE_TIME ? NODE_SHARE_LEAST : 0))
            buf_printf(&text, "%s%s%s", text.size > 0 ? ", " : "", load_text(load, id).text,
                       measure_of(load, id) == 1 ? units[id].one : units[id].many);
    return text.size > 0 ? arena_take_text(arena, &text) : "idle";
}

/* ---- names of members, and links to other views ---- */

const char *client_short_name(const Cetcdpb__Caller *caller, struct arena *arena)
{
    Cetcdpb__Caller shortened = *caller;
    struct buf name = {0};
    shortened.agent = arena_printf(arena, "%.*s", (int)strcspn(caller->agent, " "), caller->agent);
    summary_write_caller(&name, &shortened);
    return arena_take_text(arena, &name);
}

struct model_label client_member_label(const struct model *model, uint64_t id)
{
    const struct model_member *member = model_member_by_id(model, id);
    struct model_label label;
    if (member != NULL) return model_member_label(member);
    snprintf(label.text, sizeof(label.text), "%" PRIx64, id);
    return label;
}

struct place client_place_of_member(const struct model *model, uint64_t id, struct arena *arena)
{
    const struct model_member *member = model_member_by_id(model, id);
    return member != NULL ? place_of_member(member->serial, arena) : (struct place){0};
}

/* Whether a name that a member has reported is the real name. Members escape unprintable bytes, so a text
 * with a backslash is not. */
static bool is_literal(const char *text)
{
    return text[0] != 0 && strchr(text, '\\') == NULL;
}

struct place client_place_of_keys(const char *key, const char *range_end, struct arena *arena)
{
    if (!is_literal(key)) return (struct place){0};
    if (range_end[0] == 0) return place_of_key(bytes_from_string(key));

    struct buf end = {0};
    key_request_prefix_end(bytes_from_string(key), &end);
    bool is_prefix = bytes_equal(arena_take_bytes(arena, &end), bytes_from_string(range_end));
    return is_prefix ? place_of_prefix(bytes_from_string(key)) : (struct place){0};
}

struct place client_place_of_kind(const Cetcdpb__RequestKind *kind)
{
    if (!kind->has_keys || !is_literal(kind->prefix)) return (struct place){0};
    return (kind->exact_key ? place_of_key : place_of_prefix)(bytes_from_string(kind->prefix));
}

void pane_client(struct pane *pane, const char *label, const char *id, const Cetcdpb__Caller *caller)
{
    struct buf name = {0};
    summary_write_caller(&name, caller);
    pane_link(pane, label, id[0] != 0 ? place_of_client(id) : (struct place){0}, "%s", buf_string(&name));
    buf_deinit(&name);
}

void pane_user_of(struct pane *pane, const Cetcdpb__Caller *caller)
{
    if (caller->user[0] != 0)
        pane_link(pane, "user",
                  is_literal(caller->user) ? place_in(&view_users, caller->user) : (struct place){0}, "%s",
                  caller->user);
}

void pane_request_kind(struct pane *pane, const char *label, const Cetcdpb__RequestKind *kind)
{
    struct buf name = {0};
    summary_write_kind(&name, kind, app_glyphs(pane->app)->ellipsis);
    pane_link(pane, label, client_place_of_kind(kind), "%s  %s", buf_string(&name),
              client_load_text(kind->load, pane->arena));
    buf_deinit(&name);
}

/* ---- Actions ---- */

const char *client_why_no_rule(const struct view *view, const Cetcdpb__Client *client)
{
    if (!app_model(view->app)->clients.supports_rules) return "no member has said that it takes rules";
    return client != NULL && suspect_is_intermediary(client)
               ? "a rule would hit all who use this API server or proxy; select a prefix among the requests"
               : NULL;
}

/* Whether a client-chosen name can go into a rule as it is. A name with a quote or an escape (see
 * caller_printable) would match something else there. */
static bool is_safe_in_rule(const char *printable)
{
    return strpbrk(printable, "'\\") == NULL;
}

/* Writes the command for a throttle on the command line. As a starting point, the limit is a tenth of the
 * current load. */
static void begin_throttle(struct app *app, Cetcdpb__Rule *rule, const Cetcdpb__Load *load)
{
    double bytes = measure_of(load, MEASURE_IN) + measure_of(load, MEASURE_OUT);
    bool by_bytes = bytes >= THROTTLED_BYTES_LEAST;
    double tenth = fmax(1, (by_bytes ? bytes : measure_of(load, MEASURE_CALLS)) / 10);
    double unit = pow(10, floor(log10(tenth)));

    rule_add_amount(&rule->limits, &rule->n_limits, by_bytes ? RULE_BYTES : RULE_REQUESTS,
                    (uint64_t)(floor(tenth / unit) * unit), app_scratch(app));
    const char *line = app_format(app, "rule %s --for=1h", rule_text(rule, app_scratch(app)));
    app_begin_command(app, bytes_from_string(line));
}

void client_begin_rule(struct app *app, const Cetcdpb__Client *client)
{
    Cetcdpb__Rule *rule = rule_new(RULE_THROTTLE, app_scratch(app));
    if (is_safe_in_rule(client->caller->user)) rule->user = client->caller->user;
    if (is_safe_in_rule(client->caller->certificate)) rule->certificate = client->caller->certificate;
    if (is_safe_in_rule(client->caller->address)) rule->address = client->caller->address;
    begin_throttle(app, rule, client->load);
}

void client_begin_prefix_rule(struct app *app, const Cetcdpb__RequestKind *kind)
{
    Cetcdpb__Rule *rule = rule_new(RULE_THROTTLE, app_scratch(app));
    rule->prefix = message_binary(bytes_from_string(kind->prefix));
    begin_throttle(app, rule, kind->load);
}

const char *client_why_no_prefix_rule(const struct view *view, const Cetcdpb__RequestKind *kind)
{
    if (*kind->prefix == '\0' || !is_safe_in_rule(kind->prefix))
        return "these requests have no prefix that a rule could name";
    return client_why_no_rule(view, NULL);
}
