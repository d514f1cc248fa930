#include "tools/triage/report/vitals_table.h"

#include "base/arena_text.h"
#include "tools/triage/collect/links.h"
#include "tools/triage/facts/facts.h"
#include "tools/triage/report/json_fields.h"
#include "tools/triage/units.h"

#include <math.h>
#include <string.h>
#include <sys/param.h>

#define DAY_SECONDS 86400.0
#define MARK        " <"

enum { REPORT_WIDTH = 80, REPORT_INDENT = 2, COLUMN_GAP = 2 };

static const struct {
    const char *words;     /* in a sentence */
    const char *json_name; /* with the unit */
    const char *failure;   /* the cell of a bad sign that has no value */
} kinds[VITAL_KINDS] = {
    [VITAL_ANSWER] = {"answer", "answer_seconds", NULL},
    [VITAL_WRITE] = {"write time", "write_seconds", "fails"},
    [VITAL_SYNC] = {"disk sync", "disk_sync_seconds", "hangs"},
    [VITAL_LAG] = {"lag", "lag_entries", "stuck"},
    [VITAL_LINKS] = {"links", "link_seconds", "fail"},
    [VITAL_SPACE] = {"space", "space_used", "full"},
    [VITAL_CLIENT_CERTIFICATE] = {"server certificate", "client_certificate_seconds", "expired"},
    [VITAL_PEER_CERTIFICATE] = {"peer certificate", "peer_certificate_seconds", "overdue"},
};

/* ---- The text of a cell ---- */

/* Each sign up to the certificates has a column, and the two certificates share the last one. */
enum { COLUMN_CERTIFICATES = VITAL_CLIENT_CERTIFICATE, COLUMNS };

static const char *const headings[COLUMNS] = {
    [VITAL_ANSWER] = "ROLE",
    [VITAL_WRITE] = "WRITE",
    [VITAL_SYNC] = "DISK SYNC",
    [VITAL_LAG] = "LAG",
    [VITAL_LINKS] = "LINKS",
    [VITAL_SPACE] = "SPACE",
    [COLUMN_CERTIFICATES] = "CERTIFICATES",
};

static const char *duration_text(const struct vital *vital, struct arena *arena)
{
    if (vital->low == vital->high) return arena_strdup(arena, units_seconds(vital->low).text);
    if (isinf(vital->high)) return arena_printf(arena, "over %s", units_seconds(vital->low).text);
    if (vital->high < 0.9995) return arena_printf(arena, "%.3g-%.3gms", vital->low * 1e3, vital->high * 1e3);
    return arena_printf(arena, "%.1f-%.1fs", vital->low, vital->high);
}

static const char *count_text(const struct vital *vital, struct arena *arena)
{
    if (vital->low == vital->high) return arena_strdup(arena, units_whole(vital->low).text);
    return arena_printf(arena, "%s-%s", units_whole(floor(vital->low)).text,
                        units_whole(ceil(vital->high)).text);
}

static const char *time_left_text(double seconds, struct arena *arena)
{
    if (seconds <= 0) return "expired";
    if (seconds < 2 * DAY_SECONDS) return arena_strdup(arena, units_seconds(seconds).text);
    if (seconds < 1000 * DAY_SECONDS) return arena_printf(arena, "%.0f days", floor(seconds / DAY_SECONDS));
    return arena_printf(arena, "%.0f years", floor(seconds / DAY_SECONDS / 365));
}

static const char *value_text(const struct model_member *member, enum vital_kind kind, struct arena *arena)
{
    const struct vital *vital = &member->vitals[kind];
    if (vital->state == VITAL_UNKNOWN) return "?";
    if (vital->is_refused) return "refused";
    if (vital->valid_in > 0) return "not yet valid";
    if (isnan(vital->low) && vital->state == VITAL_BAD) return kinds[kind].failure;
    if (isnan(vital->low)) return vital->source == VITAL_NO_SOURCE ? "-" : "ok";

    switch (kind) {
    case VITAL_LAG:
        return count_text(vital, arena);
    case VITAL_SPACE:
        return arena_strdup(arena, units_percent(vital->high).text);
    case VITAL_CLIENT_CERTIFICATE:
    case VITAL_PEER_CERTIFICATE:
        return time_left_text(vital->low, arena);
    default:
        return duration_text(vital, arena);
    }
}

/* The round trip of the links that work says nothing about those that do not, so these are counted instead. */
static const char *links_text(const struct model *model, const struct model_member *member,
                              struct arena *arena)
{
    int counts[LINK_CUT + 1] = {0};
    EACH_ROW (other, model)
        if (other != member && model_member_is_voter(model, other))
            counts[link_of(model, member, other).state]++;

    enum link_state worst = LINK_CUT;
    while (worst > LINK_SLOW && counts[worst] == 0) worst--;
    bool is_broken = member->vitals[VITAL_LINKS].state == VITAL_BAD && worst > LINK_SLOW;
    return is_broken ? arena_printf(arena, "%d %s", counts[worst], link_state_name(worst))
                     : value_text(member, VITAL_LINKS, arena);
}

static bool is_worse(const struct vital *a, const struct vital *b)
{
    static const int ranks[] = {[VITAL_GOOD] = 0, [VITAL_UNKNOWN] = 1, [VITAL_BAD] = 2};
    if (a->state != b->state) return ranks[a->state] > ranks[b->state];
    if (a->is_refused || a->valid_in > 0) return true;
    return isnan(b->low) || a->low < b->low;
}

/* Shows the worse of the two certificates, and says which one it is if their states differ. */
static struct vitals_cell certificates_cell(const struct model_member *member, struct arena *arena)
{
    const struct vital *client = &member->vitals[VITAL_CLIENT_CERTIFICATE];
    const struct vital *peer = &member->vitals[VITAL_PEER_CERTIFICATE];
    bool shows_peer = is_worse(peer, client);
    const char *text =
        value_text(member, shows_peer ? VITAL_PEER_CERTIFICATE : VITAL_CLIENT_CERTIFICATE, arena);

    if (client->state != peer->state || peer->is_refused || peer->valid_in > 0)
        text = arena_printf(arena, "%s %s", shows_peer ? "peer" : "server", text);
    return (struct vitals_cell){.text = text, .state = shows_peer ? peer->state : client->state};
}

static struct vitals_cell cell_of(const struct model *model, const struct model_member *member, size_t column,
                                  struct arena *arena)
{
    if (column == COLUMN_CERTIFICATES) return certificates_cell(member, arena);
    const char *text = column == VITAL_ANSWER  ? model_member_state(model, member)
                       : column == VITAL_LINKS ? links_text(model, member, arena)
                                               : value_text(member, (enum vital_kind)column, arena);
    return (struct vitals_cell){.text = text, .state = member->vitals[column].state};
}

/* ---- The layout ---- */

struct table_row {
    const char *name;
    struct vitals_cell cells[COLUMNS];
};

struct layout {
    int name_width;
    int widths[COLUMNS];
    bool has_mark[COLUMNS];
};

static int width_of(const char *text)
{
    int characters = 0;
    for (; *text != 0; text++) characters += ((uint8_t)*text & 0xc0) != 0x80;
    return characters;
}

/* The room that a column takes, up to the start of the next one. */
static int room_of(const struct layout *layout, size_t column)
{
    int mark = layout->has_mark[column] ? width_of(MARK) : 0;
    int gap = column + 1 == COLUMNS ? 0 : COLUMN_GAP;
    return layout->widths[column] + MAX(gap, mark + gap / 2);
}

static struct layout layout_of(const struct table_row *rows, size_t count, int width)
{
    struct layout layout = {0};
    EACH_OF (row, rows, count)
        for (size_t column = 0; column < COLUMNS; column++) {
            layout.widths[column] = MAX(layout.widths[column], width_of(row->cells[column].text));
            layout.has_mark[column] |= row->cells[column].state == VITAL_BAD;
        }

    int room_for_names = width - COLUMN_GAP;
    for (size_t column = 0; column < COLUMNS; column++) room_for_names -= room_of(&layout, column);
    EACH_OF (row, rows, count)
        if (width_of(row->name) <= room_for_names)
            layout.name_width = MAX(layout.name_width, width_of(row->name));
    return layout;
}

static void place_row(struct vitals_table *table, const struct layout *layout, const struct table_row *row,
                      struct arena *arena)
{
    table->cells[table->cell_count++] =
        (struct vitals_cell){.line = table->line_count, .text = row->name, .state = VITAL_GOOD};
    if (width_of(row->name) > layout->name_width) table->line_count++;

    int start = layout->name_width == 0 ? 0 : layout->name_width + COLUMN_GAP;
    for (size_t column = 0; column < COLUMNS; start += room_of(layout, column), column++) {
        struct vitals_cell cell = row->cells[column];
        bool is_number = column != VITAL_ANSWER;
        cell.line = table->line_count;
        cell.column = is_number ? start + layout->widths[column] - width_of(cell.text) : start;
        if (cell.state == VITAL_BAD) cell.text = arena_printf(arena, "%s" MARK, cell.text);
        table->cells[table->cell_count++] = cell;
    }
    table->line_count++;
}

struct vitals_table vitals_table_of(const struct model *model, int width, struct arena *arena)
{
    size_t count = 1 + model->member_count;
    struct table_row *rows = arena_alloc(arena, count * sizeof(*rows)), *next = rows + 1;
    rows[0].name = "";
    for (size_t column = 0; column < COLUMNS; column++)
        rows[0].cells[column] = (struct vitals_cell){.text = headings[column], .state = VITAL_GOOD};
    EACH_ROW (member, model) {
        next->name = arena_escape_line(arena, model_member_label(member).text);
        for (size_t column = 0; column < COLUMNS; column++)
            next->cells[column] = cell_of(model, member, column, arena);
        next++;
    }

    const struct layout layout = layout_of(rows, count, width);
    struct vitals_table table = {.cells = arena_alloc(arena, count * (1 + COLUMNS) * sizeof(*table.cells))};
    EACH_OF (row, rows, count) place_row(&table, &layout, row, arena);
    return table;
}

void vitals_table_write(const struct model *model, struct buf *out)
{
    struct arena *arena = arena_new();
    const struct vitals_table table = vitals_table_of(model, REPORT_WIDTH - REPORT_INDENT, arena);
    int line = 0, written = 0;
    EACH_OF (cell, table.cells, table.cell_count) {
        if (cell->line != line) {
            buf_append_byte(out, '\n');
            line = cell->line;
            written = 0;
        }
        buf_printf(out, "%*s%s", REPORT_INDENT + cell->column - written, "", cell->text);
        written = REPORT_INDENT + cell->column + width_of(cell->text);
    }
    buf_append_byte(out, '\n');
    arena_free(arena);
}

/* ---- What is missing ---- */

static const struct gap_words {
    const char *json_name, *reason, *remedy;
} gaps[] = {
    [VITAL_NO_GAP] = {NULL, NULL, NULL},
    [VITAL_GAP_PENDING] = {"pending", "the measurement has not ended", "look again in a few seconds"},
    [VITAL_GAP_CLIENT_PORT] = {"client_port", "the client port cannot be reached from here",
                               "run this where every client port can be reached, as on a member's host"},
    [VITAL_GAP_PEER_PORT] = {"peer_port", "the peer port cannot be reached from here",
                             "run this on a member's host"},
    [VITAL_GAP_PROXY] = {"proxy", "the proxy in HTTPS_PROXY gives no connection to the port",
                         "add the members' hosts to NO_PROXY, or open the port in the proxy"},
    [VITAL_GAP_METRICS] =
        {"metrics", "the metrics cannot be read from here",
         "list the members' own client URLs and any --listen-client-http-urls in --endpoints, "
         "or run this on a follower's host"},
    [VITAL_GAP_LOGIN] = {"login", "this user may not ask", "run this with --user=root"},
    [VITAL_GAP_NO_PROBE] = {"no_probe", "nothing is being written, and --read-only forbids a test entry",
                            "run `etcdctl diagnose`"},
};

static const struct gap_words gap_in_playback = {NULL, "the recording does not have it",
                                                 "only a running cluster can be measured in full"};

/* Returns the member's signs that are unknown for this reason, with bit i for kind i. */
static uint64_t lacking(const struct model *model, const struct model_member *member, enum vital_gap gap)
{
    uint64_t signs = 0;
    for (size_t kind = 0; kind < VITAL_KINDS && model_member_is_voter(model, member); kind++)
        if (member->vitals[kind].state == VITAL_UNKNOWN && member->vitals[kind].gap == gap)
            signs |= UINT64_C(1) << kind;
    return signs;
}

void vitals_table_explain_gap(const struct model *model, struct buf *out)
{
    const struct fact *missing = facts_own(model->facts, FACTS_CLUSTER, F_VITALS_MISSING);
    enum vital_gap gap = missing == NULL ? VITAL_NO_GAP : (enum vital_gap)missing->value;
    if (gap == VITAL_NO_GAP) return;

    struct buf names = {0};
    uint64_t signs = 0;
    EACH_ROW (member, model) {
        if (lacking(model, member, gap) == 0) continue;
        signs |= lacking(model, member, gap);
        buf_printf(&names, "%s%s", names.size > 0 ? ", " : "", model_member_label(member).text);
    }

    const struct gap_words *words = model->is_playback ? &gap_in_playback : &gaps[gap];
    const char *separator = "";
    buf_printf(out, "not measured at %s: ", buf_string(&names));
    EACH_BIT (kind, signs) {
        buf_printf(out, "%s%s", separator, kinds[kind].words);
        separator = ", ";
    }
    buf_printf(out, ", because %s; %s", words->reason, words->remedy);
    buf_deinit(&names);
}

/* ---- JSON ---- */

static json_t *bound_json(double value)
{
    return isfinite(value) ? json_real(value) : json_null();
}

json_t *vitals_table_json(const struct model_member *member)
{
    static const char *const states[] = {
        [VITAL_UNKNOWN] = "unknown", [VITAL_GOOD] = "good", [VITAL_BAD] = "bad"};
    static const char *const sources[] = {[VITAL_NO_SOURCE] = NULL,
                                          [VITAL_FROM_PROBE] = "probe",
                                          [VITAL_FROM_HANDSHAKE] = "handshake",
                                          [VITAL_FROM_STATUS] = "status",
                                          [VITAL_FROM_METRICS] = "metrics",
                                          [VITAL_FROM_REPORT] = "report",
                                          [VITAL_FROM_HOST] = "host"};
    json_t *all = json_object();
    for (size_t kind = 0; kind < VITAL_KINDS; kind++) {
        const struct vital *vital = &member->vitals[kind];
        const struct json_field fields[] = {
            {"state", json_string(states[vital->state])},
            {"low", bound_json(vital->low)},
            {"high", bound_json(vital->high)},
            {"source", json_pack("s?", sources[vital->source])},
            {"missing", json_pack("s?", gaps[vital->gap].json_name)},
        };
        json_object_set_new(all, kinds[kind].json_name, JSON_WITH_FIELDS(json_object(), fields));
    }
    return all;
}
