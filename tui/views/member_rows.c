#include "tui/views/member_rows.h"

#include "tui/views/panels.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

/* ---- Rows ---- */

struct place member_rows_place(const struct view_type *list, const struct model_member *member,
                               struct arena *arena)
{
    return (struct place){list, .id = place_of_member(member->serial, arena).scope};
}

struct completeness member_rows_fill(struct list *list, const struct model *model)
{
    EACH_ROW (member, model) {
        const char *name =
            member->has_id ? arena_printf(list->arena, "%" PRIx64, member->id) : member->endpoint;
        const char *more = arena_printf(list->arena, "%s\n%s", name, member->endpoint);
        list_add(list, (struct row){.id = member_rows_place(list->view.type, member, list->arena).id,
                                    .item = member,
                                    .name = bytes_from_string(name),
                                    .more = bytes_from_string(more)});
    }
    return view_members_completeness(&list->view, model);
}

const struct model_member *member_rows_selected(const struct view *view)
{
    const struct list *list = (const struct list *)view;
    if (list->column_count > 0) return list_item(view);
    const char *serial = arena_string(list->arena, buf_bytes(&list->scope));
    return model_member_by_serial(list->model, strtoull(serial, NULL, 10));
}

const char *member_rows_why_not(const struct view *view)
{
    const struct model_member *member = member_rows_selected(view);
    if (!app_accepts_commands(view->app)) return "no command runs in the past";
    if (member == NULL) return "no member is selected";
    if (model_member_is_foreign(app_model(view->app), member))
        return "this member belongs to another cluster";
    return member->has_id ? NULL : "the id of this member is not known";
}

/* ---- What is known about a member ---- */

bool member_is_leader(const struct model *model, const struct model_member *member)
{
    return member->has_id && model->leader != 0 && member->id == model->leader;
}

bool member_is_unstarted(const struct model_member *member)
{
    return member->listed && member->name[0] == 0 && !member->is_up;
}

bool member_was_removed(const struct model_member *member)
{
    /* A peer URL comes only from the cluster's member list, so a member that has one was listed once. */
    return !member->listed && member->peer_url[0] != 0;
}

bool member_seems_lost(const struct model_member *member)
{
    return member->listed && member->name[0] != 0 && member->status.asked && !member->is_up &&
           !member->is_connected && !member->is_unseen;
}

bool member_may_change(const struct app *app)
{
    const struct model *model = app_model(app);
    return app_accepts_commands(app) && !model->access.is_limited && model->verdict.reads == MODEL_YES;
}

/* Returns the member's bit (facts_bit) in triage's facts, or 0 if the facts do not have it. The facts are
 * from the last refresh, and rows may have come, gone or moved since, so the member is matched by its peer
 * URL. */
static uint64_t subject_of(const struct facts *facts, const struct model_member *member)
{
    for (size_t i = 0; facts != NULL && member->listed && i < facts_member_count(facts); i++) {
        const struct fact *url = facts_own(facts, i, F_PEER_URL);
        if (url != NULL && strcmp(url->text, member->peer_url) == 0) return facts_bit(i);
    }
    return 0;
}

struct tolerance_answer member_may_stop(const struct model *model, const struct model_member *member,
                                        struct arena *arena)
{
    uint64_t subject = subject_of(model->facts, member);
    if (subject == 0) return (struct tolerance_answer){.may_stop = MODEL_NOT_KNOWN};
    double watched = (double)(model->now - model->watched_since) / 1e9;
    return tolerance_may_stop(model->facts, &model->verdict, subject, watched, arena);
}

/* ---- Cells ---- */

void member_cell_name(const struct model *model, const struct model_member *member, struct cell *cell)
{
    cell_text(cell, panel_member_style(model, member), "%s", model_member_label(member).text);
}

void member_cell_lag(const struct list *list, const struct model_member *member, struct cell *cell)
{
    double lag = member->is_fresh ? member->lag : NAN;
    if (member->is_fresh && member_is_leader(list->model, member))
        cell_text(cell, STYLE_NORMAL, "%s", app_glyphs(list->view.app)->none);
    else
        cell_number(cell, lag, units_count(lag));
}

void member_cell_size(const struct model_member *member, int64_t bytes, struct cell *cell)
{
    double size = member->is_fresh && bytes > 0 ? (double)bytes : NAN;
    cell_number(cell, size, units_bytes(size));
}

void member_cell_quota(const struct model_member *member, struct cell *cell)
{
    cell_number(cell, member->quota_used, units_percent(member->quota_used));
    cell->fraction = member->quota_used;
    if (member->quota_used >= MODEL_QUOTA_HIGH) cell->style = STYLE_WARNING;
}

/* ---- lines of the details pane ---- */

void member_describe(const struct model_member *member, struct pane *pane)
{
    pane_title(pane, "%s", model_member_label(member).text);
    pane_link(pane, "page", place_of_member(member->serial, pane->arena), "status, metrics and charts of %s",
              model_member_label(member).text);
}

void member_describe_identity(const struct model_member *member, struct pane *pane)
{
    const char *no_url = member->listed ? "none" : "?";
    pane_say(pane, "id", STYLE_NORMAL, "%s",
             member->has_id ? arena_printf(pane->arena, "%" PRIx64, member->id) : "?");
    pane_say(pane, "version", STYLE_NORMAL, "%s", member->is_fresh ? member->version : "?");
    pane_say(pane, "peer URL", STYLE_NORMAL, "%s", member->peer_url[0] != 0 ? member->peer_url : no_url);
    pane_say(pane, "client URL", STYLE_NORMAL, "%s",
             member->client_url[0] != 0 ? member->client_url : no_url);
}

void member_describe_replacing(const struct model_member *member, struct pane *pane)
{
    if (member_may_change(pane->app) && member_seems_lost(member))
        pane_say(pane, "if it is lost", STYLE_WARNING, "press %% to replace it, step by step");
}

void member_describe_trouble(const struct model *model, const struct model_member *member, struct pane *pane)
{
    if (member_was_removed(member))
        pane_say(pane, "removed", STYLE_NORMAL,
                 "it is no longer a member, and is shown because you have named %s", member->endpoint);
    for (const struct model_finding *finding = model->findings;
         finding < model->findings + model->finding_count; finding++)
        if (finding->member == member->serial)
            pane_link(pane, "finding", place_of_finding(finding, pane->arena), "%s", finding->text);

    member_describe_replacing(member, pane);
    if (member_may_change(pane->app) && member_is_unstarted(member) && member->is_learner)
        pane_say(pane, "to go on", STYLE_WARNING, "a shows its settings, waits for it, and makes it a voter");
}

void member_describe_stopping(const struct model *model, const struct model_member *member, struct pane *pane)
{
    static const char *const answers[] = {
        [MODEL_NOT_KNOWN] = "not known", [MODEL_YES] = "yes", [MODEL_NO] = "no"};
    if (member_is_unstarted(member)) {
        pane_say(pane, "may stop", STYLE_NORMAL, "it has not started, so there is nothing to stop");
        return;
    }

    struct tolerance_answer answer = member_may_stop(model, member, pane->arena);
    enum style style = answer.may_stop == MODEL_NO ? STYLE_WARNING : STYLE_NORMAL;
    int left = mask_count(answer.remaining);
    if (answer.may_stop == MODEL_NOT_KNOWN && answer.awaits_links) {
        pane_say(pane, "may stop", style, "not known yet: the links between the members are being tested");
        return;
    }

    if (answer.may_stop == MODEL_NOT_KNOWN && answer.awaits_disks) {
        pane_say(pane, "may stop", style, "not known yet: the disks of the other members are being tested");
        return;
    }

    if (answer.quorum == 0)
        pane_say(pane, "may stop", style, "%s", answers[answer.may_stop]);
    else
        pane_say(pane, "may stop", style, "%s: %d voter%s left to count on; quorum %d",
                 answers[answer.may_stop], left, left == 1 ? "" : "s", answer.quorum);
    for (size_t i = 0; i < answer.reasons.count; i++)
        pane_say(pane, "", STYLE_NORMAL, "%s", word_string(&answer.reasons, i));

    /* Show only the first unchecked item. With the original etcd there is one for each member, which would
     * crowd out the rest. */
    if (answer.unchecked.count > 0)
        pane_say(pane, "not checked", STYLE_DIM, "%s%s", word_string(&answer.unchecked, 0),
                 answer.unchecked.count > 1 ? "; :ok-to-stop lists more" : "");
}
