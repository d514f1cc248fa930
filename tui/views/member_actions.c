/* The actions on members. The selection may move while a prompt is open, so an action saves its member's id
 * in list.subject. Before a yes/no question, it saves the whole command line there instead. Commands that
 * remove a member ask for confirmation themselves. */
#include "tui/views/member_actions.h"

#include "tui/views/field.h"
#include "tui/views/member_rows.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

/* ---- The member that an action is about ---- */

static const char *subject_of(struct view *view)
{
    return buf_string(&((struct list *)view)->subject);
}

static void set_subject(struct view *view, const char *text)
{
    struct buf *subject = &((struct list *)view)->subject;
    buf_clear(subject);
    buf_append_string(subject, text);
}

static void save_member_as_subject(struct view *view, const struct model_member *member)
{
    set_subject(view, app_format(view->app, "%" PRIx64, member->id));
}

/* Returns the member whose id is saved in list.subject. Shows a message and returns NULL if that member has
 * left the cluster since the action began. */
static const struct model_member *saved_member(struct view *view, struct app *app)
{
    const struct model_member *member =
        model_member_by_id(app_model(app), strtoull(subject_of(view), NULL, 16));
    if (member == NULL) app_message(app, MODEL_WARNING, "not done: that member has left the cluster");
    return member;
}

static size_t count_named(const struct model *model, const char *name)
{
    size_t count = 0;
    for (size_t i = 0; i < model->member_count; i++)
        count += model->members[i]->listed && strcmp(model->members[i]->name, name) == 0;
    return count;
}

/* Returns how to name the member in a command: by its name if that is unambiguous, and otherwise by its
 * id. */
static const char *member_argument(struct app *app, const struct model_member *member)
{
    bool is_cut = strlen(member->name) == sizeof(member->name) - 1;
    if (isalnum((unsigned char)member->name[0]) && !is_cut && count_named(app_model(app), member->name) == 1)
        return app_word(app, bytes_from_string(member->name));
    return app_format(app, "%" PRIx64, member->id);
}

static const struct model_member *find_first_member(const struct model *model,
                                                    bool (*is_wanted)(const struct model_member *member))
{
    for (size_t i = 0; i < model->member_count; i++)
        if (is_wanted(model->members[i])) return model->members[i];
    return NULL;
}

/* ---- input fields of the prompts ---- */

static const char *check_urls(struct bytes answer)
{
    if (answer.size > MODEL_TEXT) return "this is too long for a field; use :member instead";
    return bytes_find(answer, BYTES_LITERAL("://")) != NULL ? NULL
                                                            : "not a valid URL, such as http://10.0.0.4:2380";
}

static const char *url_option(struct app *app, const char *urls)
{
    return app_format(app, "--peer-urls %s", app_word(app, bytes_from_string(urls)));
}

static bool has_name(const struct model_member *member)
{
    return member->listed && member->name[0] != 0;
}

/* Returns the input field for a new member's name. If the names form a series such as etcd-1, etcd-2, the
 * field suggests the first free one. */
static struct app_field name_field(struct app *app)
{
    const struct model_member *first = find_first_member(app_model(app), has_name);
    struct app_field field = {.label = "name of the new member"};
    if (first == NULL) return field;

    struct bytes stem = bytes_trim_end(bytes_from_string(first->name), "0123456789");
    const char *digits = first->name + stem.size, *name = first->name;
    if (digits[0] == 0) return field;
    for (unsigned long number = strtoul(digits, NULL, 10); count_named(app_model(app), name) > 0;)
        name = app_format(app, "%.*s%0*lu", (int)stem.size, first->name, (int)strlen(digits), ++number);
    field.text = bytes_from_string(name);
    return field;
}

/* Returns the input field for a new peer URL. The URL cannot be guessed, so the hint shows an existing
 * member's as an example of the scheme and port. */
static struct app_field new_url_field(struct app *app, const char *label)
{
    const struct model_member *example = find_first_member(app_model(app), has_name);
    struct app_field field = {.label = label, .check = check_urls};
    if (example != NULL)
        field.hint =
            app_format(app, "Where the others reach it; %s has %s", example->name, example->peer_url);
    return field;
}

/* ---- adding a member ---- */

static const char *why_no_quorum(const struct view *view)
{
    const struct model *model = app_model(view->app);
    if (model->verdict.health == MODEL_CRITICAL && model->verdict.reads != MODEL_YES)
        return "the cluster has no quorum; 2 tells what to do";
    return model->members_up == 0 ? "no member answers" : NULL;
}

static const char *name_argument(struct app *app, const char *name)
{
    return app_format(app, "%s%s", name[0] == '-' ? "-- " : "", app_word(app, bytes_from_string(name)));
}

static void grow(struct view *view, struct app *app, const char *const *answers)
{
    (void)view;
    app_command(app, app_format(app, "member grow %s %s", url_option(app, answers[1]),
                                name_argument(app, answers[0])));
}

static bool is_unstarted_learner(const struct model_member *member)
{
    return member->is_learner && member_is_unstarted(member);
}

/* Prompts for `member grow`. If a learner has not started yet, suggests its URL, with which the command
 * resumes an interrupted earlier run. */
static void run_add(struct view *view, struct app *app)
{
    const struct model_member *awaited = member_rows_selected(view);
    struct app_field fields[] = {name_field(app), new_url_field(app, "its peer URL")};
    if (awaited == NULL || !is_unstarted_learner(awaited))
        awaited = find_first_member(app_model(app), is_unstarted_learner);
    if (awaited != NULL) {
        fields[1].text = bytes_from_string(awaited->peer_url);
        fields[1].hint = "A learner at this URL has not started yet.";
    }
    app_prompt(app, fields, 2, grow);
}

/* ---- Replacing a member ---- */

static const char *why_not_replace(const struct view *view)
{
    const struct model_member *member = member_rows_selected(view);
    if (why_no_quorum(view) != NULL) return why_no_quorum(view);
    if (member != NULL && member_seems_lost(member)) return NULL;
    if (member_rows_why_not(view) != NULL) return member_rows_why_not(view);
    if (is_unstarted_learner(member)) return "it has not started yet; a goes on with it";
    if (member_is_unstarted(member)) return "it has never started; remove it, and add it again";
    if (find_first_member(app_model(view->app), member_seems_lost) != NULL)
        return "this member is still running; select the one that does not answer";
    return "this member is still running; stop it first, or use :member move";
}

static void replace(struct view *view, struct app *app, const char *const *answers)
{
    const struct model_member *member = saved_member(view, app);
    if (member == NULL) return;
    /* Pass --peer-urls only if the user has changed the URL. Without that option, the new member gets all
     * URLs of the old one. */
    const char *line = app_format(app, "member replace %s", member_argument(app, member));
    if (strcmp(answers[0], member->peer_url) != 0)
        line = app_format(app, "%s %s", line, url_option(app, answers[0]));
    app_command(app, line);
}

static void run_replace(struct view *view, struct app *app)
{
    const struct model_member *member = member_rows_selected(view);
    save_member_as_subject(view, member);
    app_prompt(app,
               &(struct app_field){.label = app_format(app, "peer URL of the new %s", member->name),
                                   .hint = "Enter keeps the old one.",
                                   .text = bytes_from_string(member->peer_url),
                                   .check = check_urls},
               1, replace);
}

static const char *why_not_change(const struct view *view)
{
    if (member_rows_why_not(view) != NULL) return member_rows_why_not(view);
    return member_rows_selected(view)->listed ? why_no_quorum(view) : "it is not in the list of members";
}

/* ---- Changing one member ---- */

static void run_saved_command(struct view *view, struct app *app)
{
    app_command(app, subject_of(view));
}

static const char *why_not_remove(const struct view *view)
{
    if (why_not_change(view) != NULL) return why_not_change(view);
    bool is_last = !member_rows_selected(view)->is_learner && app_model(view->app)->voters == 1;
    return is_last ? "this is the only voter" : NULL;
}

static void run_remove(struct view *view, struct app *app)
{
    app_command(app, app_format(app, "member remove %" PRIx64, member_rows_selected(view)->id));
}

static const char *why_not_lead(const struct view *view)
{
    const struct model_member *member = member_rows_selected(view);
    if (why_not_change(view) != NULL) return why_not_change(view);
    if (member_is_leader(app_model(view->app), member))
        return "this is already the leader; select the member that should take over";
    if (member->is_learner) return "a learner cannot lead";
    return member->is_up || member->is_connected ? NULL : "this member does not answer";
}

static void run_lead(struct view *view, struct app *app)
{
    const struct model_member *member = member_rows_selected(view);
    set_subject(view, app_format(app, "move-leader %" PRIx64, member->id));
    app_ask(app, run_saved_command, "transfer leadership to %s?", model_member_label(member).text);
}

/* ---- Actions on several members ---- */

/* Fills in the marked members or, if there is none, the selected one. Returns their number. */
static size_t chosen_members(const struct view *view, const struct model_member *members[MODEL_MEMBERS_MAX])
{
    members[0] = member_rows_selected(view);
    if (view_count_marked(view) == 0) return 1;

    const struct row **rows;
    size_t count = list_chosen(view, &rows);
    assert(count <= MODEL_MEMBERS_MAX);
    for (size_t i = 0; i < count; i++) members[i] = rows[i]->item;
    return count;
}

static void run_ok_to_stop(struct view *view, struct app *app)
{
    const struct model_member *members[MODEL_MEMBERS_MAX];
    const char *line = "member ok-to-stop --reserve=false";
    for (size_t i = 0, count = chosen_members(view, members); i < count; i++)
        line = app_format(app, "%s %s", line, member_argument(app, members[i]));
    app_command(app, line);
}

const char *member_why_no_answer(const struct view *view)
{
    if (member_rows_why_not(view) != NULL) return member_rows_why_not(view);
    return member_rows_selected(view)->is_up ? NULL : "this member does not answer";
}

/* `defrag` asks for confirmation itself. */
void member_defragment(struct view *view, struct app *app)
{
    const struct model_member *members[MODEL_MEMBERS_MAX];
    const char *endpoints = "";
    for (size_t i = 0, count = chosen_members(view, members); i < count; i++)
        endpoints = app_format(app, "%s%s%s", endpoints, i > 0 ? "," : "", members[i]->endpoint);
    app_command(app, app_format(app, "--endpoints=%s defrag", endpoints));
    list_unmark(view);
}

#define CHANGES (BINDING_CHANGES | BINDING_ROOT)

const struct binding member_actions[MEMBER_ACTIONS] = {
    LIST_ADD("add a member safely (grow), step by step: it votes once it has caught up", CHANGES, run_add,
             why_no_quorum),
    LIST_EDIT("replace or defragment the member, make it the leader, or ask whether it may stop", CHANGES,
              app_offer_edits, why_not_change),
    LIST_DELETE("remove", "remove (delete) the selected member from the cluster; asks first", CHANGES,
                run_remove, why_not_remove),
    {{'L'},
     "L",
     "lead",
     "transfer leadership to the selected member (move-leader)",
     CHANGES | BINDING_BOTTOM | BINDING_EDITS,
     run_lead,
     .why_not = why_not_lead},
    {{'%'},
     "%",
     "replace",
     "replace a member that is dead or has lost its data, step by step",
     CHANGES | BINDING_BOTTOM | BINDING_EDITS | BINDING_ANYWHERE,
     run_replace,
     .why_not = why_not_replace},
    MEMBER_DEFRAGMENT(BINDING_EDITS),
    {.label = "ok-to-stop",
     .help = "ask whether the selected member, or the marked ones together, may be stopped or restarted",
     .flags = BINDING_EDITS | BINDING_MARKS,
     .run = run_ok_to_stop,
     .why_not = member_rows_why_not},
};
