#include "tui/views/member_table.h"

#include "base/cstring.h"
#include "tools/triage/units.h"
#include "tui/screen/bar.h"
#include "tui/views/member_rows.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

enum { BAR_WIDTH = 3 };

struct source {
    const struct model *model;
    const struct model_member *member;
    const struct glyphs *glyphs;
};

/* Writes the member's role or, if it is down, its state and the age of its last answer. */
static void cell_role(const struct source *from, struct cell *cell)
{
    if (member_was_removed(from->member)) {
        cell_text(cell, STYLE_DIM, "  removed");
        return;
    }
    if (!from->member->is_up) {
        bool is_asked =
            !from->member->is_unseen && (from->member->status.asked || from->member->endpoint[0] == 0);
        int64_t age = model_age(from->model, &from->member->status);
        buf_printf(&cell->text, "%s %s%s%s", is_asked ? from->glyphs->bad : from->glyphs->unknown,
                   model_member_state(from->model, from->member), age < 0 ? "" : " ",
                   age < 0 ? "" : units_age(age).text);
        cell->style = is_asked ? STYLE_BAD : STYLE_DIM;
        return;
    }
    const char *state = model_member_state(from->model, from->member);
    if (from->member->leader == 0) {
        buf_printf(&cell->text, "%s %s", from->glyphs->warning, state);
        cell->style = STYLE_BAD;
    } else if (from->member->leader == from->member->id) {
        buf_printf(&cell->text, "%s %s", from->glyphs->leader, state);
        cell->style = STYLE_ACCENT;
    } else {
        buf_printf(&cell->text, "  %s", state);
    }
}

enum {
    COLUMN_MEMBER,
    COLUMN_ENDPOINT,
    COLUMN_ROLE,
    COLUMN_VERSION,
    COLUMN_TERM,
    COLUMN_INDEX,
    COLUMN_LAG,
    COLUMN_READ,
    COLUMN_WRITE,
    COLUMN_ERRORS,
    COLUMN_FSYNC,
    COLUMN_DB,
    COLUMN_USE,
    COLUMN_ID,
    COLUMN_PEER,
    COLUMN_RTT,
    COLUMN_APPLIED,
    COLUMN_IN_USE,
    COLUMN_FILES,
    COLUMN_SLOW,
    COLUMN_PUTS,
    COLUMN_RANGES,
    COLUMN_COMMIT,
    COLUMN_WATCH,
    COLUMN_RSS,
    COLUMN_CPU,
};

/* Each column's title, kind, rank and help. A narrow screen shows only the columns with the lowest ranks. */
const struct column member_table_columns[MEMBER_TABLE_COLUMNS] = {
    [COLUMN_MEMBER] = {"MEMBER", COLUMN_NAME, 0, "its name, in the colour that it has in the charts"},
    [COLUMN_ENDPOINT] = {"ENDPOINT", COLUMN_TEXT, 2, "the address at which etcdtop asks it"},
    [COLUMN_ROLE] = {"ROLE", COLUMN_TEXT, 1, "its role or, if it does not answer, why not and since when"},
    [COLUMN_VERSION] = {"VER", COLUMN_TEXT, 10, "the version of etcd that it reports"},
    [COLUMN_TERM] = {"TERM", COLUMN_NUMBER, 5, "its raft term, which each election raises"},
    [COLUMN_INDEX] = {"INDEX", COLUMN_NUMBER, 4, "the last entry of the log that it knows to be committed"},
    [COLUMN_LAG] = {"LAG", COLUMN_NUMBER, 9, "the entries by which it is behind the leader"},
    [COLUMN_READ] = {"READ", COLUMN_NUMBER, 7, "the time that etcdtop's last linearizable read took there"},
    [COLUMN_WRITE] = {"WRITE", COLUMN_NUMBER, 11, "the time that 99 of 100 writes stay below"},
    [COLUMN_ERRORS] = {"ERR", COLUMN_NUMBER, 12, "the share of its clients' calls that fail"},
    [COLUMN_FSYNC] = {"FSYNC", COLUMN_NUMBER, 8,
                      "the time that 99 of 100 syncs of its log stay below; ! marks a slow disk"},
    [COLUMN_DB] = {"DB", COLUMN_NUMBER, 3, "the size of its database file"},
    [COLUMN_USE] = {"USE", COLUMN_NUMBER, 6,
                    "that size as a share of the quota, also as a bar; yellow from 80%"},
    [COLUMN_ID] = {"ID", COLUMN_TEXT, 15, "its id"},
    [COLUMN_PEER] = {"PEER", COLUMN_TEXT, 16, "the address at which the other members reach it"},
    [COLUMN_RTT] = {"RTT", COLUMN_NUMBER, 18,
                    "the time that it took to answer etcdtop's last request for its status"},
    [COLUMN_APPLIED] = {"APPLIED", COLUMN_NUMBER, 17, "the last entry that it has applied to its database"},
    [COLUMN_IN_USE] = {"IN-USE", COLUMN_NUMBER, 19, "the part of its database file that holds data"},
    [COLUMN_FILES] = {"FILES", COLUMN_NUMBER, 22, "its open files and connections"},
    [COLUMN_SLOW] = {"SLOW", COLUMN_NUMBER, 24, "the entries that were slow to apply, since its start"},
    [COLUMN_PUTS] = {"PUT/s", COLUMN_NUMBER, 25, "keys written per second"},
    [COLUMN_RANGES] = {"RANGE/s", COLUMN_NUMBER, 20, "reads per second"},
    [COLUMN_COMMIT] = {"COMMIT", COLUMN_NUMBER, 23,
                       "the time that 99 of 100 commits to its database stay below"},
    [COLUMN_WATCH] = {"WATCH", COLUMN_NUMBER, 21, "its watchers"},
    [COLUMN_RSS] = {"RSS", COLUMN_NUMBER, 14, "the memory that its process occupies"},
    [COLUMN_CPU] = {"CPU", COLUMN_NUMBER, 13, "its processor time, as a share of one core"},
};

/* The minimum width of each column, and the maximum if it may stretch; 0 if it may not. */
static const struct {
    int least, most;
} widths[MEMBER_TABLE_COLUMNS] = {
    [COLUMN_MEMBER] = {7, 24},
    [COLUMN_ENDPOINT] = {18, 32},
    [COLUMN_ROLE] = {10, 0},
    [COLUMN_VERSION] = {6, 0},
    [COLUMN_TERM] = {6, 0},
    [COLUMN_INDEX] = {11, 0},
    [COLUMN_LAG] = {4, 0},
    [COLUMN_READ] = {5, 0},
    [COLUMN_WRITE] = {5, 0},
    [COLUMN_ERRORS] = {4, 0},
    [COLUMN_FSYNC] = {6, 0},
    [COLUMN_DB] = {5, 0},
    [COLUMN_USE] = {BAR_WIDTH + 5, 0},
    [COLUMN_ID] = {16, 0},
    [COLUMN_PEER] = {18, 32},
    [COLUMN_RTT] = {5, 0},
    [COLUMN_APPLIED] = {11, 0},
    [COLUMN_IN_USE] = {6, 0},
    [COLUMN_FILES] = {5, 0},
    [COLUMN_SLOW] = {5, 0},
    [COLUMN_PUTS] = {5, 0},
    [COLUMN_RANGES] = {7, 0},
    [COLUMN_COMMIT] = {6, 0},
    [COLUMN_WATCH] = {5, 0},
    [COLUMN_RSS] = {5, 0},
    [COLUMN_CPU] = {4, 0},
};

static bool is_number(size_t column)
{
    return member_table_columns[column].kind == COLUMN_NUMBER;
}

static struct table_column table_column_of(size_t column)
{
    /* Indent the title of ROLE to match its cells, which start with a status glyph. */
    const char *title = column == COLUMN_ROLE ? "  ROLE" : member_table_columns[column].title;
    return (struct table_column){title, widths[column].least, widths[column].most,
                                 is_number(column) ? TABLE_RIGHT : TABLE_LEFT,
                                 member_table_columns[column].rank};
}

/* Returns the value of a numeric column, for sorting and display; NAN if it was not measured. */
static double number_in(const struct model_member *member, size_t column)
{
    const struct scrape *scrape = model_scrape(member, 0);
    const double numbers[] = {[COLUMN_LAG] = member->lag,
                              [COLUMN_READ] = member->experience.read_last,
                              [COLUMN_WRITE] = member->experience.write_p99,
                              [COLUMN_ERRORS] = member->experience.failed_share,
                              [COLUMN_RTT] = (double)member->round_trip / 1e9,
                              [COLUMN_FSYNC] = member->fsync,
                              [COLUMN_DB] = (double)member->db_size,
                              [COLUMN_USE] = member->quota_used,
                              [COLUMN_APPLIED] = (double)member->applied,
                              [COLUMN_INDEX] = (double)member->index,
                              [COLUMN_IN_USE] = (double)member->db_in_use,
                              [COLUMN_FILES] = scrape->open_files,
                              [COLUMN_SLOW] = scrape->slow_applies,
                              [COLUMN_TERM] = (double)member->term,
                              [COLUMN_PUTS] = member->put_rate,
                              [COLUMN_RANGES] = member->range_rate,
                              [COLUMN_COMMIT] = member->commit,
                              [COLUMN_WATCH] = scrape->watchers,
                              [COLUMN_RSS] = scrape->resident,
                              [COLUMN_CPU] = member->cpu};
    _Static_assert(sizeof(numbers) / sizeof(numbers[0]) == MEMBER_TABLE_COLUMNS, "one number per column");
    return numbers[column];
}

/* How each numeric column is written, and whether it comes from /metrics or from the member's status. */
static const struct {
    struct unit_text (*format)(double value);
    bool is_metric;
} number_formats[MEMBER_TABLE_COLUMNS] = {
    [COLUMN_LAG] = {units_count, false},    [COLUMN_READ] = {units_seconds, false},
    [COLUMN_WRITE] = {units_seconds, true}, [COLUMN_ERRORS] = {units_percent, true},
    [COLUMN_FSYNC] = {units_seconds, true}, [COLUMN_DB] = {units_bytes, false},
    [COLUMN_USE] = {units_percent, false},  [COLUMN_RTT] = {units_seconds, false},
    [COLUMN_IN_USE] = {units_bytes, false}, [COLUMN_FILES] = {units_count, true},
    [COLUMN_SLOW] = {units_count, true},    [COLUMN_PUTS] = {units_whole, true},
    [COLUMN_RANGES] = {units_whole, true},  [COLUMN_COMMIT] = {units_seconds, true},
    [COLUMN_WATCH] = {units_count, true},   [COLUMN_RSS] = {units_bytes, true},
    [COLUMN_CPU] = {units_percent, true},
};

static struct unit_text number_text(const struct source *from, size_t column)
{
    /* Format terms and indexes from their integers, because a double could lose digits. */
    if (column == COLUMN_TERM) return units_grouped((int64_t)from->member->term);
    if (column == COLUMN_APPLIED) return units_grouped((int64_t)from->member->applied);
    if (column == COLUMN_INDEX) return units_grouped((int64_t)from->member->index);

    return number_formats[column].format(number_in(from->member, column));
}

/* Writes a number, a dash if there is nothing to measure, or "?" if the member has not answered. */
static void cell_measure(const struct source *from, size_t column, struct cell *cell)
{
    bool is_metric = number_formats[column].is_metric;
    bool is_known = is_metric ? from->member->has_metrics : from->member->is_fresh;
    bool is_absent = column == COLUMN_LAG
                         ? member_is_leader(from->model, from->member)
                         : (is_metric || column == COLUMN_READ) && isnan(number_in(from->member, column));
    buf_printf(&cell->text, "%s",
               !is_known   ? "?"
               : is_absent ? from->glyphs->none
                           : number_text(from, column).text);
    cell->style = is_known ? STYLE_NORMAL : STYLE_DIM;
    cell->state = is_known ? CELL_VALUE : CELL_UNKNOWN;
    cell->number = number_in(from->member, column);
}

static void replace_by_word(struct cell *cell, const char *word)
{
    buf_clear(&cell->text);
    cell_text(cell, STYLE_BAD, "%s", word);
}

/* Colours a number that shows a problem, or replaces it with a word. */
static void mark_problem(const struct model_member *member, size_t column, struct cell *cell)
{
    const struct experience *experience = &member->experience;
    if (column == COLUMN_READ && member->is_fresh) {
        if (experience->reads_are_bad) cell->style = STYLE_WARNING;
        if (experience->cannot_read) replace_by_word(cell, "fails");
    } else if (column == COLUMN_WRITE) {
        if (experience->writes_are_slow) cell->style = STYLE_WARNING;
        if (experience->writes_are_stuck) replace_by_word(cell, "stuck");
    } else if (column == COLUMN_ERRORS && experience->calls_fail) {
        cell->style = STYLE_BAD;
    } else if (column == COLUMN_FSYNC && member->has_metrics && member->fsync_typical > MODEL_FSYNC_SLOW) {
        cell->style = STYLE_WARNING;
        buf_append_byte(&cell->text, '!');
    } else if (column == COLUMN_USE && member->quota_used >= MODEL_QUOTA_HIGH) {
        cell->style = STYLE_WARNING;
    }
}

/* Writes a member's value for one column into `cell`, which must be empty. The bar in the column USE is drawn
 * separately. */
static void write_cell(const struct source *from, size_t column, struct cell *cell)
{
    const struct model_member *member = from->member;
    switch (column) {
    case COLUMN_MEMBER:
        if (member->name[0] != 0 || member->has_id)
            member_cell_name(from->model, member, cell);
        else
            cell_text(cell, panel_member_style(from->model, member), "?");
        break;
    case COLUMN_ENDPOINT:
        cell_text(cell, STYLE_NORMAL, "%s", url_without_scheme(member->endpoint));
        break;
    case COLUMN_PEER:
        cell_text(cell, STYLE_NORMAL, "%s",
                  member->peer_url[0] != 0 ? url_without_scheme(member->peer_url) : "?");
        break;
    case COLUMN_ROLE:
        cell_role(from, cell);
        break;
    case COLUMN_VERSION:
        if (member->is_fresh)
            cell_text(cell, STYLE_NORMAL, "%s", member->version);
        else
            cell_unknown(cell);
        break;
    case COLUMN_ID:
        if (member->has_id)
            cell_text(cell, STYLE_NORMAL, "%" PRIx64, member->id);
        else
            cell_text(cell, STYLE_NORMAL, "?");
        break;
    default:
        cell_measure(from, column, cell);
        mark_problem(member, column, cell);
    }
}

void member_table_cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    write_cell(&(struct source){list->model, item, app_glyphs(list->view.app)}, column, cell);
}

static int widest(const struct model *model, const struct canvas *canvas, size_t column, int least)
{
    for (size_t i = 0; i < model->member_count; i++) {
        struct cell cell = {.style = STYLE_NORMAL};
        write_cell(&(struct source){model, model->members[i], canvas->glyphs}, column, &cell);
        int own = canvas_text_width(canvas, buf_bytes(&cell.text));
        if (own > least) least = own;
        buf_deinit(&cell.text);
    }
    return least;
}

/* The name and address columns are no wider than their content. On a wide terminal, they get that full width and
 * every column gets an extra space, even if fewer columns then fit. */
void member_table_layout(struct table_layout *layout, const struct model *model, const struct canvas *canvas,
                         uint32_t hidden, int x, int width)
{
    enum { WIDE = 100 };
    static const size_t fitted[] = {COLUMN_MEMBER, COLUMN_ENDPOINT, COLUMN_PEER};
    struct table_column columns[MEMBER_TABLE_COLUMNS];
    for (size_t i = 0; i < MEMBER_TABLE_COLUMNS; i++) columns[i] = table_column_of(i);
    for (size_t i = 0; i < sizeof(fitted) / sizeof(fitted[0]); i++) {
        struct table_column *column = &columns[fitted[i]];
        int needed = widest(model, canvas, fitted[i], (int)strlen(column->title) + 1);
        if (needed < column->width_max) column->width_max = needed;
        if (needed < column->width || width >= WIDE) column->width = column->width_max;
    }
    columns[COLUMN_ROLE].width = widest(model, canvas, COLUMN_ROLE, columns[COLUMN_ROLE].width);
    columns[COLUMN_TERM].width = widest(model, canvas, COLUMN_TERM, (int)strlen("TERM"));
    columns[COLUMN_INDEX].width = widest(model, canvas, COLUMN_INDEX, (int)strlen("INDEX"));
    int padding = width >= WIDE;
    for (size_t i = 0; i < MEMBER_TABLE_COLUMNS; i++) columns[i].width += padding;
    table_layout_without(layout, columns, MEMBER_TABLE_COLUMNS, hidden, x, width);
    for (size_t i = 0; i < layout->count; i++) layout->shown[i].width -= padding;
    /* Spread the unused width over the gaps between the columns. */
    int gaps = (int)layout->count - 1,
        spare = x + width - 1 - layout->shown[gaps].x - layout->shown[gaps].width;
    if (spare > 2 * gaps) spare = 2 * gaps;
    for (int i = 1; i <= gaps && spare > 0; i++) layout->shown[i].x += spare * i / gaps;
}

void member_table_draw(const struct model *model, const struct model_member *member,
                       const struct table_layout *layout, struct canvas *canvas, int y)
{
    const struct source source = {model, member, canvas->glyphs};
    for (size_t place = 0; place < layout->count; place++) {
        size_t column = layout->shown[place].column;
        struct cell cell = {.style = STYLE_NORMAL};
        write_cell(&source, column, &cell);
        int x = layout->shown[place].x, width = layout->shown[place].width;
        if (column == COLUMN_MEMBER) /* cut the middle, because host names differ at their end */
            canvas_middle(canvas, x, y, width, cell.style, buf_bytes(&cell.text));
        else
            table_put(&(struct table_row){canvas, layout, y, is_number(column)}, column, cell.style,
                      buf_string(&cell.text));
        if (column == COLUMN_USE && member->is_fresh)
            bar_draw_gauge(canvas, x, y, BAR_WIDTH, cell.style == STYLE_NORMAL ? STYLE_GRAPH : cell.style,
                           member->quota_used);
        buf_deinit(&cell.text);
    }
}
