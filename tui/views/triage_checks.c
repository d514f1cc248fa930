#include "tui/views/triage_checks.h"

#include "base/array.h"
#include "shell/present/value_text.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/collect/links.h"
#include "tools/triage/report/report.h"

enum { TRAFFIC_SHOWN = 3 };

static bool has_finding_about(const struct model *model, Cetcdpb__Resource resource)
{
    for (size_t i = 0; i < model->finding_count; i++)
        if (model->findings[i].resource == resource) return true;
    return false;
}

/* ---- Certificates ---- */

static bool certificates_matter(const struct model *model)
{
    for (size_t i = 0; model->host != NULL && i < model->host->certificate_count; i++)
        if (model->host->certificates[i].is_needed &&
            model->host->certificates[i].state > CERTIFICATE_NOT_CHECKED)
            return true;
    return has_finding_about(model, CETCDPB__RESOURCE__CERTIFICATES);
}

static bool has_certificates(const struct model *model)
{
    return model->host != NULL && model->host->certificate_count > 0;
}

static void describe_certificates(const struct model *model, struct pane *pane)
{
    if (!has_certificates(model)) return;
    pane_heading(pane, REPORT_CERTIFICATES);
    for (size_t i = 0; i < model->host->certificate_count; i++) {
        const struct model_certificate *row = &model->host->certificates[i];
        enum style style = !row->is_needed                         ? STYLE_DIM
                           : row->state > CERTIFICATE_ENDS_SOON    ? STYLE_BAD
                           : row->state <= CERTIFICATE_NOT_CHECKED ? STYLE_NORMAL
                                                                   : STYLE_WARNING;
        struct buf line = {0};
        report_certificate(row, &line);
        pane_say(pane, NULL, style, "%s", arena_take_text(pane->arena, &line));
    }
}

/* ---- links between the members ---- */

/* Appends the state of the member's link to each peer, as that member sees it. */
static void write_peer_links(const struct model *model, const struct model_member *member, struct buf *out)
{
    if (member->report == NULL && !member->has_metrics) {
        buf_append_string(out, "?");
        return;
    }
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *other = model->members[i];
        if (other == member || !other->listed) continue;
        enum link_state state = link_of(model, member, other).state;
        buf_printf(out, "%s%s %s", out->size > 0 ? "  " : "", model_member_label(other).text,
                   state == LINK_CUT     ? "LOST"
                   : state == LINK_WHOLE ? "ok"
                                         : link_state_name(state));
    }
    if (out->size == 0) buf_append_string(out, model->member_list.answered != 0 ? "none" : "?");
}

/* Whether the links are worth showing: a member is down or foreign, a link is not known to work, or a finding
 * is about a link. */
static bool links_matter(const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up || member->is_foreign) return true;
        for (size_t k = 0; k < model->member_count; k++)
            if (k != i && link_of(model, member, model->members[k]).state != LINK_WHOLE) return true;
    }
    return model->member_count == 0 || has_finding_about(model, CETCDPB__RESOURCE__LINK);
}

static void describe_links(const struct model *model, struct pane *pane)
{
    pane_heading(pane, "who reaches whom");
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const char *here = member->is_foreign ? "other cluster" : model_member_state(model, member);
        struct buf peers = {0};
        if (member->is_up && !member->is_foreign)
            here = arena_printf(pane->arena, "ok %s", units_seconds((double)member->round_trip / 1e9).text);
        write_peer_links(model, member, &peers);
        pane_link(pane, NULL, place_of_member(member->serial, pane->arena), "%s  from here %s; its peers: %s",
                  model_member_label(member).text, here, arena_take_text(pane->arena, &peers));
    }
}

/* ---- Sources of load ---- */

/* Lists the keys or prefixes with the most bytes, largest first. */
static void describe_writes(const struct traffic *traffic, bool of_keys, struct pane *pane)
{
    const struct traffic_row *top[TRAFFIC_SHOWN];
    double seconds = traffic_seconds(traffic);
    size_t count = of_keys ? traffic_top(traffic->keys, traffic->key_count, top, TRAFFIC_SHOWN)
                           : traffic_top(traffic->prefixes, traffic->prefix_count, top, TRAFFIC_SHOWN);
    for (size_t i = 0; i < count; i++) {
        struct bytes key = traffic_row_key(top[i]);
        struct buf name = {0};
        value_format_line(key, &name);
        pane_link(pane, NULL, of_keys ? place_of_key(key) : place_of_prefix(key), "%s %s  %s/s, %s writes/s",
                  of_keys ? "key" : "prefix", arena_take_text(pane->arena, &name),
                  units_bytes(top[i]->bytes / seconds).text, units_whole(top[i]->writes / seconds).text);
    }
}

/* Whether a finding may be caused by load. That includes findings whose resource is not known, such as slow
 * calls. */
static bool load_matters(const struct model *model)
{
    static const Cetcdpb__Resource strained[] = {
        CETCDPB__RESOURCE__CLIENTS,    CETCDPB__RESOURCE__DISK, CETCDPB__RESOURCE__PROCESSOR,
        CETCDPB__RESOURCE__MEMORY,     CETCDPB__RESOURCE__DATA, CETCDPB__RESOURCE__DESCRIPTORS,
        CETCDPB__RESOURCE__UNSPECIFIED};
    for (size_t i = 0; i < ARRAY_COUNT(strained); i++)
        if (has_finding_about(model, strained[i])) return true;
    return false;
}

static void describe_load(const struct model *model, struct pane *pane)
{
    pane_heading(pane, "who causes the load");
    size_t first = pane->line_count;
    if (model->traffic.writes > 0) {
        describe_writes(&model->traffic, false, pane);
        describe_writes(&model->traffic, true, pane);
    }
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->is_up || !member->has_metrics) continue;
        const struct scrape *scrape = model_scrape(member, 0);
        pane_link(pane, NULL, place_of_member(member->serial, pane->arena),
                  "%s  %s/s sent, %s %s, %s behind, %s new leases/s", model_member_label(member).text,
                  units_bytes(ring_at(&member->sent_history, 0)).text, units_whole(scrape->watchers).text,
                  scrape->watchers == 1 ? "watcher" : "watchers", units_whole(scrape->slow_watchers).text,
                  units_whole(member->grant_rate).text);
    }
    if (pane->line_count == first)
        pane_say(pane, NULL, STYLE_DIM, "not known: no member has sent its metrics");
}

/* ---- For the triage view ---- */

void triage_checks_describe(const struct model *model, struct pane *pane)
{
    if (certificates_matter(model)) describe_certificates(model, pane);
    if (links_matter(model)) describe_links(model, pane);
    if (load_matters(model)) describe_load(model, pane);
}

static void note(struct list *list, const char *title, bool matters, const char *all_is_well)
{
    list_note(list, matters ? STYLE_WARNING : STYLE_DIM, "%s %s: %s", app_glyphs(list->view.app)->closed,
              title, matters ? "worth a look; F shows it" : all_is_well);
}

void triage_checks_note(struct list *list)
{
    const struct model *model = list->model;
    if (has_certificates(model))
        note(list, "certificates on this host", certificates_matter(model), "none in use ends soon");
    note(list, "who causes the load", load_matters(model), "no finding points to it");
}

/* ---- the page `checks` ---- */

static struct completeness fill(struct list *list, const struct model *model)
{
    return view_members_completeness(&list->view, model);
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct model *model = list->model;
    (void)item;
    pane_title(pane, "checks");
    describe_certificates(model, pane);
    describe_links(model, pane);
    describe_load(model, pane);
    if (model->event_count > 0) pane_heading(pane, "events");
    for (size_t i = 0; i < model->event_count; i++) {
        const struct model_event *event = model_event_at(model, i);
        pane_say(pane, units_clock(event->wall).text, view_severity_style(event->severity), "%s",
                 event->text);
    }
}

static const struct list_type checks_page = {.fill = fill, .describe = describe};

static const struct binding bindings[] = {
    {{'F'}, "F", "findings", "go back to the findings", BINDING_BOTTOM, .run = view_leave},
};

const struct view_type view_checks = {
    .name = "checks",
    .parent = &view_triage,
    .is_unlisted = true,
    .legend = "from here\twhether the member answers this program, and how fast\n"
              "its peers\tthe state of its link to each other member, as it sees it\n"
              "key, prefix\tthose to which the most bytes were written in the last sample\n",
    .size = sizeof(struct list),
    VIEW_BINDINGS(bindings),
    LIST(checks_page),
};
