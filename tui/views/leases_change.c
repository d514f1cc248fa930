/* The actions of the list of leases. Each runs an etcdctl command. */
#include "tui/views/field.h"
#include "tui/views/leases.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const char *why_not_alive(const struct view *view)
{
    return lease_has_ended(list_item(view)) ? "this lease has ended" : NULL;
}

static const char *why_not_command(const struct view *view)
{
    return app_accepts_commands(view->app) ? NULL : "commands need a running cluster";
}

static const char *why_not_time_to_live(const struct view *view)
{
    return why_not_alive(view) != NULL ? why_not_alive(view) : why_not_command(view);
}

/* Revokes the lease. No prompt is needed here, because `lease revoke` asks for confirmation. */
static void run_revoke(struct view *view, struct app *app)
{
    (void)app;
    list_command(view, "lease revoke");
}

static void run_renew(struct view *view, struct app *app)
{
    (void)app;
    list_command(view, "lease keep-alive --once");
}

static void run_keep_alive(struct view *view, struct app *app)
{
    app_command(app, app_format(app, "lease keep-alive %s", buf_string(&leases_of(view)->list.subject)));
}

static void run_time_to_live(struct view *view, struct app *app)
{
    app_command(app,
                app_format(app, "lease timetolive --keys %s", buf_string(&leases_of(view)->list.subject)));
}

static void run_list(struct view *view, struct app *app)
{
    (void)view;
    app_command(app, "lease list");
}

/* ---- Granting ---- */

static void select_granted(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    int64_t id = field_granted_lease(app, outcome);
    if (id != 0) list_select(view, place_of_lease(id, app_scratch(app)).id);
}

static void grant(struct view *view, struct app *app, const char *const *answers)
{
    (void)view;
    const char *line = app_format(app, "lease grant %" PRId64, field_seconds(bytes_from_string(answers[0])));
    app_run(app, &(struct app_job){.line = line, .is_for_programs = true, .then = select_granted});
}

static void run_grant(struct view *view, struct app *app)
{
    (void)view;
    app_prompt(app,
               &(struct app_field){.label = "TTL of the new lease",
                                   .hint = "Seconds, or 10m, 1h.",
                                   .text = BYTES_LITERAL("10m"),
                                   .check = field_check_seconds},
               1, grant);
}

/* ---- Attaching and detaching ---- */

static void attach_existing(struct view *view, struct app *app)
{
    struct leases *leases = leases_of(view);
    const char *line = app_format(app, "put --ignore-value --lease=%016" PRIx64 " -- %s", leases->attaches_to,
                                  buf_string(&leases->key));
    app_run(app, &(struct app_job){.line = line, .done = "the key now expires with this lease"});
}

static void attach_new(struct view *view, struct app *app, const char *const *answers)
{
    struct leases *leases = leases_of(view);
    const char *key = buf_string(&leases->key);
    const char *text = app_format(app, "create(%s) = \"0\"\n\nput --lease=%016" PRIx64 " -- %s %s\n\n\n", key,
                                  leases->attaches_to, key, field_quoted(app, field_bytes(app, answers[0])));
    app_run(app, &(struct app_job){.line = "txn",
                                   .title = app_format(app, "add %s", key),
                                   .input = bytes_from_string(text),
                                   .is_for_programs = true,
                                   .done = app_format(app, "added %s, which expires with this lease", key),
                                   .conflict = "the key was created in the meantime"});
}

static void continue_attaching(struct view *view, struct app *app, const struct app_outcome *outcome)
{
    static const struct app_field value = {.label = "value",
                                           .hint = FIELD_QUOTES_HINT,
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

/* First step of attaching a key: finds out whether the key exists, with a transaction that has only a
 * comparison. */
static void check_key_exists(struct view *view, struct app *app, const char *const *answers)
{
    const char *key = field_quoted(app, field_bytes(app, answers[0]));
    const struct app_job job = {.line = "txn",
                                .input =
                                    bytes_from_string(app_format(app, "create(%s) = \"0\"\n\n\n\n", key)),
                                .is_for_programs = true,
                                .then = continue_attaching};
    struct leases *leases = leases_of(view);
    if (!app_run(app, &job)) return;

    buf_clear(&leases->key);
    buf_append_string(&leases->key, key);
    leases->attaches_to = strtoull(buf_string(&leases->list.subject), NULL, 16);
}

static void run_attach(struct view *view, struct app *app)
{
    static const struct app_field key = {.label = "key",
                                         .hint = "New or existing, it will expire with this lease.",
                                         .takes = WORD_KEY,
                                         .check = value_check_line};
    (void)view;
    app_prompt(app, &key, 1, check_key_exists);
}

static void detach(struct view *view, struct app *app, const char *const *answers)
{
    const char *key = field_quoted(app, field_bytes(app, answers[0]));
    const char *text = app_format(app, "lease(%s) = \"%s\"\n\nput --ignore-value -- %s\n\n\n", key,
                                  buf_string(&leases_of(view)->list.subject), key);
    app_run(app, &(struct app_job){.line = "txn",
                                   .title = app_format(app, "detach %s", key),
                                   .input = bytes_from_string(text),
                                   .is_for_programs = true,
                                   .done = app_format(app, "detached %s, which no longer expires", key),
                                   .conflict = "that key is not attached to this lease"});
}

static const char *why_not_detach(const struct view *view)
{
    const struct lease *lease = list_item(view);
    if (!lease->answered) return "its keys are not known";
    return lease->key_count > 0 || lease_has_ended(lease) ? why_not_alive(view) : "this lease has no keys";
}

/* Asks which key to detach. Suggests the key that is selected in the pane, or else the lease's first key. */
static void run_detach(struct view *view, struct app *app)
{
    const struct pane_line *line = pane_current(view->pane);
    bool is_key = line != NULL && line->target.view == &view_keys;
    struct bytes key = is_key ? line->target.id : ((const struct lease *)list_item(view))->keys[0];
    app_prompt(app,
               &(struct app_field){.label = "key to detach",
                                   .hint = "It keeps its value, and no longer expires.",
                                   .text = field_text(app, key),
                                   .takes = WORD_KEY,
                                   .check = value_check_line},
               1, detach);
}

enum { CHANGES_LEASE = BINDING_CHANGES | BINDING_ROW, EDITS_LEASE = CHANGES_LEASE | BINDING_EDITS };

const struct binding leases_bindings[] = {
    {{'a'},
     "a",
     "grant",
     "grant (add) a new lease with a TTL",
     BINDING_BOTTOM | BINDING_ANYWHERE | BINDING_CHANGES,
     .run = run_grant},
    LIST_DELETE("revoke", "revoke the selected lease, which deletes its keys", CHANGES_LEASE | BINDING_MARKS,
                run_revoke, .why_not = why_not_alive),
    {{'R'},
     "R",
     "renew",
     "renew the selected lease once",
     BINDING_BOTTOM | EDITS_LEASE | BINDING_MARKS,
     run_renew,
     .why_not = why_not_alive},
    {{'&'},
     "&",
     "keep alive",
     "keep the lease alive: renew it in the background until you stop the keep-alive",
     BINDING_BOTTOM | EDITS_LEASE,
     run_keep_alive,
     .why_not = why_not_alive},
    {{'+'},
     "+",
     "attach",
     "attach a new or an existing key to the lease",
     BINDING_BOTTOM | EDITS_LEASE,
     run_attach,
     .why_not = why_not_alive},
    {{'-'},
     "-",
     "detach",
     "detach a key from the lease, so that it does not expire",
     BINDING_BOTTOM | EDITS_LEASE,
     run_detach,
     .why_not = why_not_detach},
    LIST_EDIT("attach or detach a key, renew the lease, or keep it alive", CHANGES_LEASE, app_offer_edits,
              .why_not = why_not_alive),
    {.label = "timetolive",
     .help = "show the lease's time to live and all of its keys as text",
     .flags = BINDING_ROW,
     .run = run_time_to_live,
     .why_not = why_not_time_to_live},
    {.label = "list all",
     .help = "list the ids of all leases as text",
     .run = run_list,
     .why_not = why_not_command},
};
