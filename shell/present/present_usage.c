#include "shell/present/present_usage.h"

#include "api/message.h"
#include "api/response.h"
#include "api/usage.h"
#include "base/escape.h"
#include "base/json_writer.h"
#include "base/text.h"
#include "shell/present/value_text.h"

#include <inttypes.h>

/* The rows to print for a response. `others` sums up the prefixes that exceed the row limit. */
struct report {
    const Cetcdpb__UsageResponse *response;
    const struct usage_detail *detail;
    struct arena *arena;
    struct usage_share *shares;
    size_t count;
    struct usage total, others;
};

static struct report report_of(const Cetcdpb__UsageResponse *response, const struct usage_detail *detail)
{
    struct report report = {response, detail, arena_new(), .total = usage_of(response->total)};
    report.shares = usage_shares(response, detail->least, report.arena, &report.count);
    while (report.count > detail->rows) usage_add(&report.others, &report.shares[--report.count].usage);
    return report;
}

static struct bytes whole_path(const struct report *report, struct bytes path)
{
    struct buf whole = {0};
    buf_append_bytes(&whole, report->detail->prefix);
    buf_append_bytes(&whole, path);
    return arena_take_bytes(report->arena, &whole);
}

/* ---- the text format ---- */

enum { SIZE_COLUMN = 8 };

static void print_size(struct buf *out, const char *sign, uint64_t size, bool is_known)
{
    struct buf text = {0};
    buf_append_string(&text, is_known ? sign : "?");
    if (is_known) text_humanize_bytes(&text, size);
    buf_printf(out, "%*s ", SIZE_COLUMN, buf_string(&text));
    buf_deinit(&text);
}

/* Prints all columns of a row except its name. */
static void print_numbers(struct buf *out, const struct report *report, const struct usage *usage)
{
    int64_t growth = usage_growth(usage);
    uint64_t whole = usage_size(&report->total);
    print_size(out, "", usage->bytes, true);
    print_size(out, "", usage->history_bytes, report->detail->knows_history);
    print_size(out,
               growth > 0   ? "+"
               : growth < 0 ? "-"
                            : "",
               growth < 0 ? -(uint64_t)growth : (uint64_t)growth, report->detail->knows_growth);
    buf_printf(out, "%9" PRIu64 " %5.1f%%  ", usage->keys,
               whole == 0 ? 0 : 100 * (double)usage_size(usage) / (double)whole);
}

static void print_heading(struct buf *out, const char *name)
{
    buf_printf(out, "%*s %*s %*s %9s %6s  %s\n", SIZE_COLUMN, "NOW", SIZE_COLUMN, "HISTORY", SIZE_COLUMN,
               "GROWTH", "KEYS", "SHARE", name);
}

static void print_row(struct buf *out, const struct report *report, const struct usage *usage,
                      struct bytes path, const char *note)
{
    struct buf name = {0};
    value_format_line(path, &name);
    print_numbers(out, report, usage);
    escape_line(out, buf_bytes(&name));
    buf_printf(out, "%s%s\n", name.size > 0 && note[0] != 0 ? " " : "", note);
    buf_deinit(&name);
}

static void usage_simple(struct print_target *target, const void *response)
{
    struct report report = report_of(response, target->detail);
    struct buf *out = target->out;
    print_heading(out, "PREFIX");
    for (size_t i = 0; i < report.count; i++) {
        const struct usage_share *share = &report.shares[i];
        struct bytes path = whole_path(&report, share->path);
        print_row(out, &report, &share->usage, path,
                  share->is_rest   ? "(the rest)"
                  : path.size == 0 ? "(all keys)"
                                   : "");
    }
    if (usage_size(&report.others) + report.others.bytes_before > 0)
        print_row(out, &report, &report.others, BYTES_EMPTY, "(smaller ones)");

    print_numbers(out, &report, &report.total);
    buf_printf(out, "total at revision %" PRId64, response_header(response)->revision);
    if (report.detail->knows_growth) buf_printf(out, ", growth since %" PRId64, report.response->since);
    buf_append_string(out, report.response->n_keys > 0 ? "\n\n" : "\n");

    if (report.response->n_keys > 0) print_heading(out, "LARGEST KEYS");
    for (size_t i = 0; i < report.response->n_keys; i++) {
        struct usage usage = usage_of(report.response->keys[i]);
        print_row(out, &report, &usage, whole_path(&report, message_bytes(report.response->keys[i]->path)),
                  usage.keys == 0 ? "(deleted)" : "");
    }
    arena_free(report.arena);
}

/* ---- the JSON format ---- */

/* Adds the known numbers to the open JSON object, and closes it. */
static void print_numbers_json(struct buf *out, const struct report *report, const struct usage *usage)
{
    json_add_uint(out, "keys", usage->keys);
    json_add_uint(out, "bytes", usage->bytes);
    json_add_uint(out, "value_bytes", usage->value_bytes);
    if (report->detail->knows_history) {
        json_add_uint(out, "history_versions", usage->history);
        json_add_uint(out, "history_bytes", usage->history_bytes);
    }
    if (report->detail->knows_growth) json_add_int(out, "growth", usage_growth(usage));
    json_close(out, '}');
}

static void usage_json(struct print_target *target, const void *response)
{
    struct report report = report_of(response, target->detail);
    struct buf *out = target->out;
    json_open(out, NULL, '{');
    json_add_int(out, "revision", response_header(response)->revision);
    if (report.detail->knows_growth) json_add_int(out, "since", report.response->since);

    json_open(out, "prefixes", '[');
    for (size_t i = 0; i < report.count; i++) {
        json_open(out, NULL, '{');
        json_add_bytes(out, "prefix", whole_path(&report, report.shares[i].path));
        if (report.shares[i].is_rest) json_add_bool(out, "rest", true);
        print_numbers_json(out, &report, &report.shares[i].usage);
    }
    json_close(out, ']');

    json_open(out, "smaller", '{');
    print_numbers_json(out, &report, &report.others);
    json_open(out, "total", '{');
    print_numbers_json(out, &report, &report.total);
    json_open(out, "largest_keys", '[');
    for (size_t i = 0; i < report.response->n_keys; i++) {
        struct usage usage = usage_of(report.response->keys[i]);
        json_open(out, NULL, '{');
        json_add_bytes(out, "key", whole_path(&report, message_bytes(report.response->keys[i]->path)));
        print_numbers_json(out, &report, &usage);
    }
    buf_append_string(out, "]}\n");
    arena_free(report.arena);
}

const struct presentation present_usage = {
    {[OUTPUT_SIMPLE] = usage_simple, [OUTPUT_JSON] = usage_json, [OUTPUT_TABLE] = usage_simple},
};
