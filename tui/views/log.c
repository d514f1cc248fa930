/* The log view shows the last lines that a member on this host has logged, with repeats folded and the selected line in
 * full. It follows the end for as long as the last line is selected. */
#include "base/duration.h"
#include "tui/app/list.h"
#include "tui/data/host_reader.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define HEX_DIGITS "0123456789abcdef"

/* One row of the list. Its texts are formatted once and cached, not rebuilt for each frame. */
struct log_row {
    struct member_log_line line; /* its strings are owned by log_view.source */
    struct bytes id, whole;      /* `whole` is the message followed by its details */
};

struct log_view {
    struct list list;
    enum { LOG_UNAVAILABLE, LOG_AWAITED, LOG_LOADED } state;
    size_t wanted;
    struct local_log source;
    bool is_unfolded, only_warnings;

    /* The cached rows, and the filter for which they were built. */
    struct arena *arena;
    struct log_row *rows;
    size_t count;
    const char *filter; /* NULL: the rows must be rebuilt */
};

static struct log_view *log_of(struct view *view)
{
    return (struct log_view *)view;
}

/* Whether the user has scrolled up, so that new lines are not shown. */
static bool is_paused(const struct log_view *own)
{
    return own->filter != NULL && own->list.window.selected + 1 < own->list.window.count;
}

void view_log_await(struct view *view)
{
    log_of(view)->state = LOG_AWAITED;
}

size_t view_log_wanted(const struct view *view)
{
    return ((const struct log_view *)view)->wanted;
}

void view_log_take(struct view *view, struct local_log *log)
{
    struct log_view *own = log_of(view);
    if (is_paused(own)) return;
    member_log_deinit(&own->source.log);
    own->source = *log;
    log->log = (struct member_log){0};
    own->state = LOG_LOADED;
    own->filter = NULL;
}

/* ---- Cells ---- */

static enum model_severity severity_of(const struct member_log_line *line)
{
    return line->level >= LOG_ERROR ? MODEL_ALERT : line->level == LOG_WARN ? MODEL_WARNING : MODEL_NOTE;
}

/* Formats a line's time as the time of day or, after 24 hours, as its age. */
static struct unit_text time_of(const struct model *model, int64_t wall)
{
    struct unit_text text = {""};
    if (wall != 0 && model->wall - wall < 24 * HOUR) return units_clock(wall);
    if (wall != 0) snprintf(text.text, sizeof(text.text), "%.8s ago", units_age(model->wall - wall).text);
    return text;
}

/* The member whose id begins the text, or NULL. Sets *size to the length of the hexadecimal number there. */
static const struct model_member *member_at(const struct model *model, const char *text, size_t *size)
{
    enum { ID_DIGITS_MIN = 12, ID_DIGITS_MAX = 16 };
    *size = strspn(text, HEX_DIGITS);
    if (*size < ID_DIGITS_MIN || *size > ID_DIGITS_MAX) return NULL;
    const struct model_member *member = model_member_by_id(model, strtoull(text, NULL, 16));
    return member != NULL && member->name[0] != 0 ? member : NULL;
}

/* Appends the text with the names of members in place of their ids. */
static void write_with_names(const struct model *model, const char *text, struct buf *out)
{
    const char *unwritten = text;
    for (size_t size; *(text += strcspn(text, HEX_DIGITS)) != 0; text += size) {
        const struct model_member *member = member_at(model, text, &size);
        if (member == NULL) continue;
        buf_append(out, unwritten, (size_t)(text - unwritten));
        buf_append_string(out, member->name);
        unwritten = text + size;
    }
    buf_append_string(out, unwritten);
}

enum { TIME, LEVEL, REPEATS, MESSAGE, COLUMNS };

static const struct column columns[COLUMNS] = {
    [TIME] = {"TIME", COLUMN_NAME, .help = "when it was logged"},
    [LEVEL] = {"LEVEL", COLUMN_NAME, .help = "how grave it is; warnings and errors are coloured"},
    [REPEATS] = {"N", COLUMN_NUMBER,
                 .help = "so many lines that differ only in their numbers are folded into this last one"},
    [MESSAGE] = {"MESSAGE", COLUMN_TEXT, .help = "with its fields, and with members' names for their ids"},
};

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct member_log_line *line = &((const struct log_row *)item)->line;
    enum style style = view_severity_style(severity_of(line));
    if (column == TIME) {
        cell_text(cell, STYLE_DIM, "%s", time_of(list->model, line->wall).text);
        cell->number = (double)line->wall;
    } else if (column == LEVEL) {
        cell_text(cell, line->level < LOG_WARN ? STYLE_DIM : style, "%s", log_level_name(line->level));
        cell->number = line->level;
    } else if (column == MESSAGE) {
        write_with_names(list->model, line->message, &cell->text);
        if (line->details[0] != 0) buf_append_string(&cell->text, "  ");
        write_with_names(list->model, line->details, &cell->text);
        cell->style = style;
    } else if (line->count > 1) {
        cell_text(cell, STYLE_ACCENT, "%zux", line->count);
        cell->number = (double)line->count;
    }
}

/* ---- Rows ---- */

static struct log_row row_of(const struct member_log_line *line, size_t number, struct arena *arena)
{
    return (struct log_row){*line,
                            bytes_from_string(arena_printf(arena, "%" PRId64 ".%zu", line->wall, number)),
                            bytes_from_string(arena_printf(arena, "%s  %s", line->message, line->details))};
}

static bool matches_filter(const struct log_view *own, const struct log_row *row)
{
    const struct filter *filter = own->list.view.matcher;
    return filter == NULL || list_passes(&own->list, &(struct row){.item = row, .more = row->whole}, filter);
}

static void collect_lines(struct log_view *own, bool filters, struct member_log *shown)
{
    const struct member_log *log = &own->source.log;
    for (size_t i = 0; i < log->count; i++) {
        if (own->only_warnings && log->lines[i].level < LOG_WARN) continue;
        if (filters) {
            const struct log_row row = row_of(&log->lines[i], i, own->list.arena);
            if (!matches_filter(own, &row)) continue;
        }
        shown->lines[shown->count++] = log->lines[i];
    }
}

/* Rebuilds the rows. Lines are filtered before repeats are folded, so that folding hides no match. If no
 * single line matches, the filter is applied to the folded rows instead, because it may refer to their repeat
 * count. */
static void choose_rows(struct log_view *own)
{
    arena_free(own->arena);
    own->arena = arena_new();
    own->filter = arena_strdup(own->arena, own->list.view.filter);

    struct member_log shown = {.lines =
                                   arena_alloc(own->arena, own->source.log.count * sizeof(*shown.lines))};
    collect_lines(own, own->list.view.matcher != NULL, &shown);
    bool has_matches = shown.count > 0;
    if (!has_matches) collect_lines(own, false, &shown);
    if (!own->is_unfolded) member_log_fold(&shown);

    own->count = 0;
    own->rows = arena_alloc(own->arena, shown.count * sizeof(*own->rows));
    for (size_t i = 0; i < shown.count; i++) {
        const struct log_row row = row_of(&shown.lines[i], i, own->arena);
        if (has_matches || matches_filter(own, &row)) own->rows[own->count++] = row;
    }
}

static struct completeness completeness(const struct log_view *own, const struct model *model)
{
    const struct member_log *log = &own->source.log;
    if (own->state == LOG_UNAVAILABLE) return completeness_stopped(NULL, "a recording has no logs");
    if (own->state == LOG_AWAITED) return completeness_reading(0, "the log");
    if (own->source.members == 0)
        return completeness_stopped(NULL, "no member of this cluster was found on this host");
    if (log->count == 0) return completeness_stopped(NULL, "no line was read");
    if (log->lines[0].wall == 0) return completeness_within("the last %zu lines", log->count);
    return completeness_within("the last %zu lines, since %s", log->count,
                               time_of(model, log->lines[0].wall).text);
}

static struct completeness fill(struct list *list, const struct model *model)
{
    struct log_view *own = log_of(&list->view);
    const struct local_log *source = &own->source;
    if (own->filter != NULL && strcmp(own->filter, list->view.filter) != 0) own->filter = NULL;
    list->selects_last = !is_paused(own);
    list->is_filtered = true;
    if (own->filter == NULL) choose_rows(own);
    for (const struct log_row *row = own->rows; row < own->rows + own->count; row++)
        list_add(list, (struct row){row->id, row, row->whole, .more = row->whole});

    if (source->name[0] != 0) list->title = arena_printf(list->arena, "log of %s", source->name);
    if (source->log.count > 0)
        list_remark(list, "%s%s", own->only_warnings ? "only warnings, " : "",
                    list->selects_last ? "following" : "paused: End follows");
    if (own->state == LOG_LOADED && source->members == 0)
        list_note(list, STYLE_DIM, "Run etcdtop on a member's host to see its log.");
    if (source->log.count == 0 && source->log.problem != NULL)
        list_note(list, STYLE_WARNING, "%s", source->log.problem);
    return completeness(own, model);
}

static void describe_members(const struct model *model, const char *text, struct pane *pane)
{
    uint64_t last = 0;
    for (size_t size; *(text += strcspn(text, HEX_DIGITS)) != 0; text += size) {
        const struct model_member *member = member_at(model, text, &size);
        if (member == NULL || member->serial == last) continue;
        pane_link(pane, "member", place_of_member(member->serial, pane->arena), "%s", member->name);
        last = member->serial;
    }
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct log_row *row = item;
    const struct member_log_line *line = &row->line;
    pane_title(pane, "%s", ((const struct log_view *)list)->source.log.source);
    if (line->count > 1)
        pane_remark(pane, "the last of %zu since %s", line->count,
                    time_of(list->model, line->first_wall).text);
    pane_say(pane, NULL, view_severity_style(severity_of(line)), "%s", line->message);
    pane_say(pane, NULL, STYLE_NORMAL, "%s", line->details);
    describe_members(list->model, arena_string(pane->arena, row->whole), pane);
}

static const struct list_type log_list = {
    .none = "there are no warnings or errors; I shows all lines",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

/* ---- key bindings ---- */

static void run_warnings(struct view *view, struct app *app)
{
    (void)app;
    log_of(view)->only_warnings = !log_of(view)->only_warnings;
    log_of(view)->filter = NULL;
}

static const char *warnings_label(const struct view *view)
{
    return ((const struct log_view *)view)->only_warnings ? "all" : "warnings";
}

static void run_fold(struct view *view, struct app *app)
{
    (void)app;
    log_of(view)->is_unfolded = !log_of(view)->is_unfolded;
    log_of(view)->filter = NULL;
}

static const char *fold_label(const struct view *view)
{
    return ((const struct log_view *)view)->is_unfolded ? "fold" : "unfold";
}

static const char *why_no_lines(const struct view *view)
{
    return ((const struct log_view *)view)->source.log.count == 0 ? "the log has no lines" : NULL;
}

static void run_next(struct view *view, struct app *app)
{
    (void)app;
    log_of(view)->wanted++;
    log_of(view)->filter = NULL;
}

static const char *why_no_next(const struct view *view)
{
    return ((const struct log_view *)view)->source.members > 1 ? NULL : "no other member is on this host";
}

static const struct binding bindings[] = {
    {{'I'},
     "I",
     "warnings",
     "toggle between all lines and only warnings and errors",
     BINDING_BOTTOM,
     run_warnings,
     why_no_lines,
     warnings_label},
    {{'F'}, "F", "fold", "fold or unfold repeated lines", BINDING_BOTTOM, run_fold, why_no_lines, fold_label},
    {{INPUT_TAB},
     "Tab",
     "next",
     "the log of the next member on this host",
     BINDING_BOTTOM,
     run_next,
     .why_not = why_no_next},
};

static void deinit(struct view *view)
{
    member_log_deinit(&log_of(view)->source.log);
    arena_free(log_of(view)->arena);
}

const struct view_type view_log = {
    .name = "log",
    .aliases = {"logs", "journal"},
    .help = "the log or journal of the member on this host",
    .size = sizeof(struct log_view),
    VIEW_BINDINGS(bindings),
    LIST(log_list),
    .deinit = deinit,
};
