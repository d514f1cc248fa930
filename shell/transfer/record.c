#include "shell/transfer/record.h"

#include "api/message.h"
#include "base/array.h"
#include "base/json_writer.h"
#include "base/number.h"
#include "base/text.h"
#include "shell/present/difference.h"

#include <stdlib.h>

/* ---- Writing ---- */

/* Whether the text is UTF-8 without characters that YAML forbids. JSON has no such forbidden characters. */
static bool is_yaml_text(struct bytes text)
{
    while (text.size > 0) {
        uint32_t code_point = 0;
        size_t size = text_utf8_decode(text, &code_point);
        bool control = (code_point >= 0x7f && code_point < 0xa0) || code_point == 0xfeff ||
                       code_point == 0xfffe || code_point == 0xffff;
        if (size == 0 || control) return false;
        text = bytes_skip(text, size);
    }
    return true;
}

/* Whether the text contains U+2028 or U+2029. YAML treats these as line breaks, and drops the blanks around
 * them even inside quotes. */
static bool has_unicode_break(struct bytes text)
{
    return bytes_find(text, BYTES_LITERAL("\xe2\x80\xa8")) != NULL ||
           bytes_find(text, BYTES_LITERAL("\xe2\x80\xa9")) != NULL;
}

/* Whether the text can be written as an indented block: several lines, separated by "\n" only, without
 * characters that need an escape. */
static bool is_yaml_block(struct bytes text)
{
    if (bytes_find_byte(text, '\n') == NULL || text.data[0] == '\n') return false;
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < ' ' && text.data[i] != '\n') return false;
    return !has_unicode_break(text);
}

static void write_yaml_block(struct buf *out, struct bytes text)
{
    bool ends = text.data[text.size - 1] == '\n',
         ends_twice = ends && text.size > 1 && text.data[text.size - 2] == '\n';
    buf_printf(out, "|2%s\n", ends_twice ? "+" : ends ? "" : "-");
    while (text.size > 0) {
        struct bytes line = bytes_split(&text, '\n');
        if (line.size > 0) buf_append_string(out, "    ");
        buf_append_bytes(out, line);
        buf_append_byte(out, '\n');
    }
}

/* Writes the separator and the name of a field other than the key. Returns `out`, for the value. */
static struct buf *begin_field(struct buf *out, const char *name, enum record_form form)
{
    if (form == RECORD_JSON) return json_key(out, name);
    buf_printf(out, "\n  %s: ", name);
    return out;
}

/* Writes a field as text if possible, and otherwise in base64 under the name NAME_base64. */
static void write_bytes(struct buf *out, const char *name, struct bytes value, enum record_form form)
{
    if (form == RECORD_JSON) {
        json_add_bytes(out, name, value);
        return;
    }

    bool is_text = is_yaml_text(value);
    buf_printf(out, "%s%s: ", name, is_text ? "" : "_base64");
    if (!is_text) {
        json_add_base64(out, NULL, value);
    } else if (is_yaml_block(value)) {
        write_yaml_block(out, value);
        /* Drop the block's final newline, because the caller ends the line. */
        out->size--;
    } else {
        /* Turn on Go-style HTML escaping if the value has U+2028 or U+2029, because it escapes these too. */
        text_json_quote(out, value, has_unicode_break(value));
    }
}

static void write_decoded(struct buf *out, const struct value *value, enum record_form form)
{
    struct buf text = {0};
    value_write_label(value, &text);
    write_bytes(out, "form", buf_bytes(&text), form);
    buf_append_string(out, form == RECORD_JSON ? ",\"decoded\":" : "\n  decoded:");
    if (form == RECORD_YAML && value_can_compare(value, value)) {
        buf_clear(&text);
        value_write(value, 0, &text);
        buf_append_byte(out, '\n');
        difference_indent(out, buf_bytes(&text), 4);
        out->size--; /* drop the final newline, because the caller ends the line */
    } else {
        if (form == RECORD_YAML) buf_append_byte(out, ' ');
        value_write_json(value, out);
    }
    buf_deinit(&text);
}

static void write_fields(struct buf *out, const struct record *record, enum record_form form, bool revisions)
{
    buf_append_string(out, form == RECORD_JSON ? "{" : "- ");
    write_bytes(out, "key", record->key, form);
    buf_append_string(out, form == RECORD_JSON ? "," : "\n  ");
    if (record->decoded != NULL)
        write_decoded(out, record->decoded, form);
    else
        write_bytes(out, "value", record->value, form);
    if (record->lease != 0)
        buf_printf(begin_field(out, "lease", form), "\"%016llx\"", (unsigned long long)record->lease);
    if (record->ttl != 0) buf_printf(begin_field(out, "ttl", form), "%lld", (long long)record->ttl);
    if (revisions) {
        buf_printf(begin_field(out, "version", form), "%lld", (long long)record->version);
        buf_printf(begin_field(out, "create_revision", form), "%lld", (long long)record->create_revision);
        buf_printf(begin_field(out, "mod_revision", form), "%lld", (long long)record->mod_revision);
    }
}

static void close_json_record(const struct record_writer *writer, bool has_more, struct buf *out)
{
    if (writer->count == 1) buf_printf(out, ",\"count\":%llu", (unsigned long long)writer->total);
    buf_printf(out, ",\"more\":%s}\n", has_more ? "true" : "false");
}

void record_writer_add(struct record_writer *writer, const struct record *record, struct buf *out)
{
    if (writer->form == RECORD_YAML && writer->count == 0) buf_append_string(out, RECORD_YAML_FIRST "\n");
    if (writer->form == RECORD_JSON && writer->count > 0) close_json_record(writer, true, out);
    write_fields(out, record, writer->form, writer->has_revisions);
    if (writer->form == RECORD_YAML) buf_append_byte(out, '\n');
    writer->count++;
}

void record_writer_finish(const struct record_writer *writer, struct buf *out)
{
    if (writer->count == 0) return;
    if (writer->form == RECORD_JSON)
        close_json_record(writer, false, out);
    else
        buf_append_string(out, RECORD_YAML_LAST "\n");
}

/* ---- Converting, comparing and sorting records ---- */

struct record record_of(const Mvccpb__KeyValue *kv)
{
    return (struct record){
        .key = kv->key.data != NULL ? message_bytes(kv->key) : BYTES_LITERAL(""),
        .value = message_bytes(kv->value),
        .lease = kv->lease,
        .version = kv->version,
        .create_revision = kv->create_revision,
        .mod_revision = kv->mod_revision,
    };
}

int64_t record_number(const struct record *record, Etcdserverpb__Compare__CompareTarget target)
{
    if (record == NULL) return 0;
    if (target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION) return record->version;
    if (target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE) return record->create_revision;
    return target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE ? record->lease : record->mod_revision;
}

bool record_satisfies(const struct record *state, const Etcdserverpb__Compare *compare)
{
    bool is_value = compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
    if (is_value && state == NULL) return false;
    /* compare->version serves for every numeric target, because they share a union. */
    int order = is_value ? bytes_compare(state->value, message_bytes(compare->value))
                         : compare_int64(record_number(state, compare->target), compare->version);
    return record_order_satisfies(order, compare);
}

bool record_order_satisfies(int order, const Etcdserverpb__Compare *compare)
{
    const bool results[] = {
        [ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL] = order == 0,
        [ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER] = order > 0,
        [ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS] = order < 0,
        [ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL] = order != 0,
    };
    return results[compare->result];
}

struct record *record_copy(const struct record *record, struct arena *arena)
{
    if (record == NULL) return NULL;
    struct record *copy = arena_alloc(arena, sizeof(*copy));
    *copy = *record;
    copy->key = arena_copy(arena, record->key);
    copy->value = arena_copy(arena, record->value);
    return copy;
}

void records_add(struct records *records, struct arena *arena, const struct record *record)
{
    ARRAY_ADD_IN(arena, records->items, records->count, *record);
}

int compare_keys(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static int by_key_and_position(const void *a, const void *b)
{
    const struct record *left = *(const struct record *const *)a, *right = *(const struct record *const *)b;
    int order = compare_keys(left, right);
    return order != 0 ? order : (left > right) - (left < right);
}

void records_sort(struct records *records)
{
    size_t count = records->count, sorted = 1;
    while (sorted < count && compare_keys(&records->items[sorted - 1], &records->items[sorted]) < 0) sorted++;
    if (sorted >= count) return;

    struct record *unsorted =
        memcpy(mem_alloc(count * sizeof(*unsorted)), records->items, count * sizeof(*unsorted));
    const struct record **order = mem_alloc(count * sizeof(*order));
    for (size_t i = 0; i < count; i++) order[i] = &unsorted[i];
    qsort(order, count, sizeof(*order), by_key_and_position);
    records->count = 0;
    for (size_t i = 0; i < count; i++)
        if (i + 1 == count || compare_keys(order[i], order[i + 1]) != 0)
            records->items[records->count++] = *order[i];
    free(order);
    free(unsorted);
}

const struct record *records_find(const struct records *records, struct bytes key)
{
    if (records->count == 0) return NULL;
    return bsearch(&key, records->items, records->count, sizeof(*records->items), compare_keys);
}
