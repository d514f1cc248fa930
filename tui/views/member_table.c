#include "tui/views/member_table.h"

#include "tools/triage/units.h"
#include "tui/screen/bar.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

enum { BAR_WIDTH = 3 };

struct cell {
    char text[MODEL_TEXT];
    enum style style;
    bool is_live;
};

#define SAY(cell, ...) snprintf((cell)->text, sizeof((cell)->text), __VA_ARGS__)

static void say_unknown(struct cell *cell)
{
    SAY(cell, "?");
    cell->style = STYLE_DIM;
}

static bool is_leader(const struct model *model, const struct model_member *member)
{
    return member->has_id && member->id == model->leader && model->leader != 0;
}

struct source {
    const struct model *model;
    const struct model_member *member;
    const struct glyphs *glyphs;
    bool is_report; /* scripts count its fields */
};

typedef void cell_fn(const struct source *from, struct cell *cell);

static void cell_name(const struct source *from, struct cell *cell)
{
    cell->style = panel_member_style(from->model, from->member);
    SAY(cell, "%s",
        from->member->name[0] != 0 || from->member->has_id ? model_member_label(from->member).text : "?");
}

static void cell_endpoint(const struct source *from, struct cell *cell)
{
    const char *scheme = strstr(from->member->endpoint, "://");
    SAY(cell, "%s", scheme == NULL ? from->member->endpoint : scheme + 3);
}

/* A silent member's row shows here, once, how old its last answer is. */
static void cell_role(const struct source *from, struct cell *cell)
{
    if (!from->member->is_up) {
        bool is_asked =
            !from->member->is_unseen && (from->member->status.asked || from->member->endpoint[0] == 0);
        int64_t age = from->is_report ? -1 : model_age(from->model, &from->member->status);
        SAY(cell, "%s %s%s%s", is_asked ? from->glyphs->bad : from->glyphs->unknown,
            model_member_state(from->model, from->member), age < 0 ? "" : " ",
            age < 0 ? "" : units_age(age).text);
        cell->style = is_asked ? STYLE_BAD : STYLE_DIM;
        return;
    }
    const char *state = model_member_state(from->model, from->member);
    if (from->member->leader == 0) {
        SAY(cell, "%s %s", from->glyphs->warning, state);
        cell->style = STYLE_BAD;
    } else if (from->member->leader == from->member->id) {
        SAY(cell, "%s %s", from->glyphs->leader, state);
        cell->style = STYLE_ACCENT;
    } else {
        SAY(cell, "  %s", state);
    }
}

static void cell_version(const struct source *from, struct cell *cell)
{
    if (!from->member->is_fresh)
        say_unknown(cell);
    else
        SAY(cell, "%s", from->member->version);
}

static void cell_lag(const struct source *from, struct cell *cell)
{
    cell->is_live = true;
    if (!from->member->is_fresh)
        say_unknown(cell);
    else if (is_leader(from->model, from->member))
        SAY(cell, "%s", from->glyphs->none);
    else
        SAY(cell, "%s", units_count(from->member->lag).text);
}

static void cell_round_trip(const struct source *from, struct cell *cell)
{
    cell->is_live = true;
    if (!from->member->is_fresh)
        say_unknown(cell);
    else
        SAY(cell, "%s", units_seconds((double)from->member->round_trip / 1e9).text);
}

/* Writes a number from /metrics: a dash if nothing was observed, "?" if the page was not read. */
static void say_metric(const struct source *from, struct cell *cell, double value, struct unit_text text)
{
    cell->is_live = true;
    if (!from->member->has_metrics)
        say_unknown(cell);
    else
        SAY(cell, "%s", isnan(value) ? from->glyphs->none : text.text);
}

static void cell_read(const struct source *from, struct cell *cell)
{
    const struct experience *experience = &from->member->experience;
    cell->is_live = true;
    if (!from->member->is_fresh) {
        say_unknown(cell);
    } else if (experience->cannot_read) {
        SAY(cell, "fails");
        cell->style = STYLE_BAD;
    } else {
        SAY(cell, "%s",
            isnan(experience->read_last) ? from->glyphs->none : units_seconds(experience->read_last).text);
        if (experience->reads_are_bad) cell->style = STYLE_WARNING;
    }
}

static void cell_write(const struct source *from, struct cell *cell)
{
    const struct experience *experience = &from->member->experience;
    say_metric(from, cell, experience->write_p99, units_seconds(experience->write_p99));
    if (experience->writes_are_slow) cell->style = STYLE_WARNING;
    if (!experience->writes_are_stuck) return;
    SAY(cell, "stuck");
    cell->style = STYLE_BAD;
}

static void cell_errors(const struct source *from, struct cell *cell)
{
    const struct experience *experience = &from->member->experience;
    say_metric(from, cell, experience->failed_share, units_percent(experience->failed_share));
    if (experience->calls_fail) cell->style = STYLE_BAD;
}

static void cell_fsync(const struct source *from, struct cell *cell)
{
    say_metric(from, cell, from->member->fsync, units_seconds(from->member->fsync));
    if (!from->member->has_metrics || !(from->member->fsync_typical > MODEL_FSYNC_SLOW)) return;
    cell->style = STYLE_WARNING;
    strncat(cell->text, "!", sizeof(cell->text) - strlen(cell->text) - 1);
}

static void cell_db(const struct source *from, struct cell *cell)
{
    cell->is_live = true;
    if (!from->member->is_fresh)
        say_unknown(cell);
    else
        SAY(cell, "%s", units_bytes((double)from->member->db_size).text);
}

/* The bar before the number is drawn separately. */
static void cell_use(const struct source *from, struct cell *cell)
{
    cell->is_live = true;
    if (!from->member->is_fresh)
        say_unknown(cell);
    else
        SAY(cell, "%s", units_percent(from->member->quota_used).text);
    if (from->member->quota_used >= MODEL_QUOTA_HIGH) cell->style = STYLE_WARNING;
}

static void cell_id(const struct source *from, struct cell *cell)
{
    if (from->member->has_id)
        SAY(cell, "%" PRIx64, from->member->id);
    else
        SAY(cell, "?");
}

static void cell_peer(const struct source *from, struct cell *cell)
{
    const char *scheme = strstr(from->member->peer_url, "://");
    SAY(cell, "%s",
        from->member->peer_url[0] == 0 ? "?"
        : scheme == NULL               ? from->member->peer_url
                                       : scheme + 3);
}

static void say_grouped(const struct source *from, struct cell *cell, uint64_t value)
{
    cell->is_live = true;
    if (!from->member->is_fresh)
        say_unknown(cell);
    else
        SAY(cell, "%s", units_grouped((int64_t)value).text);
}

static void cell_term(const struct source *from, struct cell *cell)
{
    say_grouped(from, cell, from->member->term);
}

static void cell_applied(const struct source *from, struct cell *cell)
{
    say_grouped(from, cell, from->member->applied);
}

static void cell_index(const struct source *from, struct cell *cell)
{
    say_grouped(from, cell, from->member->index);
}

static void cell_in_use(const struct source *from, struct cell *cell)
{
    cell->is_live = true;
    if (!from->member->is_fresh)
        say_unknown(cell);
    else
        SAY(cell, "%s", units_bytes((double)from->member->db_in_use).text);
}

static void cell_files(const struct source *from, struct cell *cell)
{
    double value = model_scrape(from->member, 0)->open_files;
    say_metric(from, cell, value, units_count(value));
}

static void cell_slow(const struct source *from, struct cell *cell)
{
    double value = model_scrape(from->member, 0)->slow_applies;
    say_metric(from, cell, value, units_count(value));
}

static void say_rate(const struct source *from, struct cell *cell, double rate)
{
    say_metric(from, cell, rate, from->is_report ? units_count(rate) : units_whole(rate));
}

static void cell_puts(const struct source *from, struct cell *cell)
{
    say_rate(from, cell, from->member->put_rate);
}

static void cell_ranges(const struct source *from, struct cell *cell)
{
    say_rate(from, cell, from->member->range_rate);
}

static void cell_commit(const struct source *from, struct cell *cell)
{
    say_metric(from, cell, from->member->commit, units_seconds(from->member->commit));
}

static void cell_memory(const struct source *from, struct cell *cell)
{
    double value = model_scrape(from->member, 0)->resident;
    say_metric(from, cell, value, units_bytes(value));
}

static void cell_cpu(const struct source *from, struct cell *cell)
{
    say_metric(from, cell, from->member->cpu, units_percent(from->member->cpu));
}

static void cell_watchers(const struct source *from, struct cell *cell)
{
    double value = model_scrape(from->member, 0)->watchers;
    say_metric(from, cell, value, units_count(value));
}

enum {
    COLUMN_NAME,
    COLUMN_ENDPOINT,
    COLUMN_ROLE,
    COLUMN_VERSION,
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
    COLUMN_INDEX,
    COLUMN_IN_USE,
    COLUMN_FILES,
    COLUMN_SLOW,
    COLUMN_TERM,
    COLUMN_PUTS,
    COLUMN_RANGES,
    COLUMN_COMMIT,
    COLUMN_WATCH,
    COLUMN_RSS,
    COLUMN_CPU,
};

/* Title, width, maximum width, alignment, rank. */
const struct table_column member_table_columns[MEMBER_TABLE_COLUMNS] = {
    {"MEMBER", 7, 24, TABLE_LEFT, 0},
    {"ENDPOINT", 18, 32, TABLE_LEFT, 2},
    {"  ROLE", 10, 0, TABLE_LEFT, 1},
    {"VER", 6, 0, TABLE_LEFT, 8},
    {"LAG", 4, 0, TABLE_RIGHT, 7},
    {"READ", 5, 0, TABLE_RIGHT, 5},
    {"WRITE", 5, 0, TABLE_RIGHT, 9},
    {"ERR", 4, 0, TABLE_RIGHT, 10},
    {"FSYNC", 6, 0, TABLE_RIGHT, 6},
    {"DB", 5, 0, TABLE_RIGHT, 3},
    {"USE", BAR_WIDTH + 5, 0, TABLE_RIGHT, 4},
    {"ID", 16, 0, TABLE_LEFT, 13},
    {"PEER", 18, 32, TABLE_LEFT, 14},
    {"RTT", 5, 0, TABLE_RIGHT, 16},
    {"APPLIED", 11, 0, TABLE_RIGHT, 15},
    {"INDEX", 11, 0, TABLE_RIGHT, 23},
    {"IN-USE", 6, 0, TABLE_RIGHT, 17},
    {"FILES", 5, 0, TABLE_RIGHT, 20},
    {"SLOW", 5, 0, TABLE_RIGHT, 22},
    {"TERM", 6, 0, TABLE_RIGHT, 24},
    {"PUT/s", 5, 0, TABLE_RIGHT, 25},
    {"RANGE/s", 7, 0, TABLE_RIGHT, 18},
    {"COMMIT", 6, 0, TABLE_RIGHT, 21},
    {"WATCH", 5, 0, TABLE_RIGHT, 19},
    {"RSS", 5, 0, TABLE_RIGHT, 12},
    {"CPU", 4, 0, TABLE_RIGHT, 11},
};

static cell_fn *const cells[MEMBER_TABLE_COLUMNS] = {
    cell_name,    cell_endpoint, cell_role,     cell_version, cell_lag,  cell_read, cell_write,
    cell_errors,  cell_fsync,    cell_db,       cell_use,     cell_id,   cell_peer, cell_round_trip,
    cell_applied, cell_index,    cell_in_use,   cell_files,   cell_slow, cell_term, cell_puts,
    cell_ranges,  cell_commit,   cell_watchers, cell_memory,  cell_cpu,
};

static int widest(const struct model *model, const struct canvas *canvas, size_t column, int least)
{
    for (size_t i = 0; i < model->member_count; i++) {
        struct cell cell = {.style = STYLE_NORMAL};
        cells[column](&(struct source){model, model->members[i], canvas->glyphs, false}, &cell);
        int own = canvas_text_width(canvas, bytes_from_string(cell.text));
        if (own > least) least = own;
    }
    return least;
}

/* Names and addresses take only the width that they need. On a wide terminal they get it before other columns
 * are added, and so does a second blank after each column. */
void member_table_layout(struct table_layout *layout, const struct model *model, const struct canvas *canvas,
                         uint32_t hidden, int x, int width)
{
    enum { WIDE = 100 };
    static const size_t fitted[] = {COLUMN_NAME, COLUMN_ENDPOINT, COLUMN_PEER};
    struct table_column columns[MEMBER_TABLE_COLUMNS];
    memcpy(columns, member_table_columns, sizeof(columns));
    for (size_t i = 0; i < sizeof(fitted) / sizeof(fitted[0]); i++) {
        struct table_column *column = &columns[fitted[i]];
        int needed = widest(model, canvas, fitted[i], (int)strlen(column->title) + 1);
        if (needed < column->width_max) column->width_max = needed;
        if (needed < column->width || width >= WIDE) column->width = column->width_max;
    }
    columns[COLUMN_ROLE].width = widest(model, canvas, COLUMN_ROLE, columns[COLUMN_ROLE].width);
    int air = width >= WIDE;
    for (size_t i = 0; i < MEMBER_TABLE_COLUMNS; i++) columns[i].width += air;
    table_layout_without(layout, columns, MEMBER_TABLE_COLUMNS, hidden, x, width);
    for (size_t i = 0; i < layout->count; i++) layout->shown[i].width -= air;
    /* What is left over goes between the columns. */
    int gaps = (int)layout->count - 1,
        spare = x + width - 1 - layout->shown[gaps].x - layout->shown[gaps].width;
    if (spare > 2 * gaps) spare = 2 * gaps;
    for (int i = 1; i <= gaps && spare > 0; i++) layout->shown[i].x += spare * i / gaps;
}

void member_table_layout_report(struct table_layout *layout, int x, int width)
{
    enum { RANKED = 9 }; /* the others are added from left to right */
    static const size_t order[MEMBER_TABLE_COLUMNS] = {
        COLUMN_NAME,   COLUMN_ENDPOINT, COLUMN_ROLE,  COLUMN_VERSION, COLUMN_LAG,  COLUMN_RTT,
        COLUMN_FSYNC,  COLUMN_DB,       COLUMN_USE,   COLUMN_ID,      COLUMN_PEER, COLUMN_APPLIED,
        COLUMN_INDEX,  COLUMN_IN_USE,   COLUMN_FILES, COLUMN_SLOW,    COLUMN_TERM, COLUMN_PUTS,
        COLUMN_RANGES, COLUMN_COMMIT,   COLUMN_WATCH, COLUMN_RSS,     COLUMN_CPU,  COLUMN_READ,
        COLUMN_WRITE,  COLUMN_ERRORS};
    struct table_column columns[MEMBER_TABLE_COLUMNS];
    for (int i = 0; i < MEMBER_TABLE_COLUMNS; i++) {
        columns[i] = member_table_columns[order[i]];
        if (order[i] == COLUMN_RTT) columns[i].rank = member_table_columns[COLUMN_READ].rank;
        if (i >= RANKED) columns[i].rank = i;
    }
    table_layout(layout, columns, MEMBER_TABLE_COLUMNS, x, width);
    for (size_t i = 0; i < layout->count; i++) layout->shown[i].column = order[layout->shown[i].column];
}

struct sheet_value member_table_value(const void *context, size_t item, size_t column)
{
    const struct model *model = context;
    const struct model_member *member = model->members[item];
    const struct scrape *scrape = model_scrape(member, 0);
    struct sheet_value value = {.number = NAN};
    const double numbers[] = {[COLUMN_LAG] = member->lag,
                              [COLUMN_READ] = member->experience.read_last,
                              [COLUMN_WRITE] = member->experience.write_p99,
                              [COLUMN_ERRORS] = member->experience.failed_share,
                              [COLUMN_RTT] = (double)member->round_trip,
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
    if (member_table_columns[column].align == TABLE_RIGHT) {
        value.number = member->is_fresh ? numbers[column] : NAN;
    } else {
        struct cell cell = {.style = STYLE_NORMAL};
        cells[column](&(struct source){model, member, glyphs_get(true), true}, &cell);
        snprintf(value.text, sizeof(value.text), "%.63s", cell.text);
    }
    return value;
}

void member_table_draw(const struct model *model, const struct model_member *member,
                       const struct table_layout *layout, struct canvas *canvas, int y, bool is_report)
{
    const struct source source = {model, member, canvas->glyphs, is_report};
    for (size_t place = 0; place < layout->count; place++) {
        size_t column = layout->shown[place].column;
        struct cell cell = {.style = STYLE_NORMAL};
        cells[column](&source, &cell);
        int x = layout->shown[place].x, width = layout->shown[place].width;
        if (column == COLUMN_NAME) /* the names of hosts differ at their end */
            canvas_middle(canvas, x, y, width, cell.style, bytes_from_string(cell.text));
        else
            table_draw_cell(canvas, layout, member_table_columns, place, y, cell.style, cell.text);
        /* In a report, a track would be one more field for scripts. */
        if (column == COLUMN_USE && member->is_fresh)
            (is_report ? bar_draw : bar_draw_gauge)(canvas, x, y, BAR_WIDTH,
                                                    cell.style == STYLE_NORMAL ? STYLE_GRAPH : cell.style,
                                                    member->quota_used);
        if (cell.is_live) canvas_live(canvas, x, y, width);
    }
}
