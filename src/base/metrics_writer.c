#include "base/metrics_writer.h"

#include "base/digits.h"
#include "base/duration.h"
#include "base/text.h"
#include "base/wire.h"

#include <assert.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* Appends a number that needs no sign, no exponent and at most 15 digits, or returns false. Both sides of the division
 * are exact, so it rounds as a parser of that text does. */
static bool append_if_short(struct buf *out, double value)
{
    bool is_plain = value == 0 || (value >= 1e-4 && value < 1e6);
    double scale = 1;
    for (unsigned places = 0; is_plain && value * scale < 1e15; places++) {
        uint64_t digits =
            (uint64_t)(value * scale + 0.5); /* NOLINT(bugprone-incorrect-roundings): checked below */
        if ((double)digits / scale == value) {
            digits_fixed(out, digits, places);
            return true;
        }
        scale *= 10;
    }
    return false;
}

void metrics_number(struct buf *out, double value)
{
    char text[40];
    int digits = 0;
    if (append_if_short(out, value)) return;
    if (isinf(value) || isnan(value)) {
        buf_append_string(out, isnan(value) ? "NaN" : value > 0 ? "+Inf" : "-Inf");
        return;
    }

    for (; digits < 17; digits++) {
        snprintf(text, sizeof(text), "%.*e", digits, value);
        if (strtod(text, NULL) == value) break;
    }
    int exponent = atoi(strchr(text, 'e') + 1);
    if (exponent < -4 || exponent >= 6)
        buf_append_string(out, text);
    else
        buf_printf(out, "%.*f", digits > exponent ? digits - exponent : 0, value);
}

/* ---- protobuf: metrics.proto of Prometheus' client_model. It is proto2, so zeros are written too. ---- */

enum {
    FAMILY_NAME_TAG = 1,
    FAMILY_HELP_TAG = 2,
    FAMILY_TYPE_TAG = 3,
    FAMILY_METRIC_TAG = 4,
    METRIC_LABEL_TAG = 1,
    METRIC_SUMMARY_TAG = 4,
    METRIC_HISTOGRAM_TAG = 7,
    VALUE_TAG = 1,
    COUNTER_CREATED_TAG = 3,
    DISTRIBUTION_COUNT_TAG = 1,
    DISTRIBUTION_SUM_TAG = 2,
    DISTRIBUTION_BUCKET_TAG = 3,
    HISTOGRAM_CREATED_TAG = 15,
};

/* A type's number in metrics.proto, and the field of Metric that contains its value. */
static const struct {
    const char *name;
    uint32_t number, field;
} types[] = {{"counter", 0, 3},
             {"gauge", 1, 2},
             {"summary", 2, METRIC_SUMMARY_TAG},
             {"histogram", 4, METRIC_HISTOGRAM_TAG}};

static size_t type_of(const char *name)
{
    size_t i = 0;
    while (strcmp(types[i].name, name) != 0) {
        i++;
        assert(i < sizeof(types) / sizeof(types[0]));
    }
    return i;
}

static void put_double(struct buf *out, uint32_t field, double value)
{
    uint64_t bits;
    memcpy(&bits, &value, sizeof(bits));
    wire_tag(out, field, WIRE_FIXED64);
    le64_put(buf_reserve(out, sizeof(bits)), bits);
    out->size += sizeof(bits);
}

static void put_created(struct metrics_writer *writer, uint32_t field)
{
    if (writer->created == 0) return;
    size_t mark = wire_message_begin(&writer->text, field);
    wire_uint_field(&writer->text, 1, (uint64_t)(writer->created / SECOND));
    wire_uint_field(&writer->text, 2, (uint64_t)(writer->created % SECOND));
    wire_message_end(&writer->text, mark);
}

/* Writes a label's value, without its escapes, and returns the text after the closing quote. */
static const char *put_label_value(struct buf *out, const char *at)
{
    size_t mark = wire_message_begin(out, 2);
    for (;;) {
        size_t plain = strcspn(at, "\"\\");
        buf_append(out, at, plain);
        at += plain;
        if (*at != '\\') break;
        buf_append_byte(out, (uint8_t)(at[1] == 'n' ? '\n' : at[1]));
        at += 2;
    }
    wire_message_end(out, mark);
    return at + 1;
}

/* Begins a metric and writes its labels, which are given as `name="value",...`. */
static size_t begin_metric(struct metrics_writer *writer, const char *labels)
{
    size_t metric = wire_message_begin(&writer->text, FAMILY_METRIC_TAG);
    while (labels != NULL && *labels != '\0') {
        size_t label = wire_message_begin(&writer->text, METRIC_LABEL_TAG), size = strcspn(labels, "=");
        wire_bytes_field(&writer->text, 1, bytes_of(labels, size));
        labels = put_label_value(&writer->text, labels + size + 2);
        wire_message_end(&writer->text, label);
        labels += *labels == ',';
    }
    return metric;
}

static void put_sample(struct metrics_writer *writer, const char *labels, double value)
{
    size_t type = type_of(writer->families[writer->count - 1].type), metric = begin_metric(writer, labels);
    size_t mark = wire_message_begin(&writer->text, types[type].field);
    put_double(&writer->text, VALUE_TAG, value);
    if (types[type].number == 0) put_created(writer, COUNTER_CREATED_TAG);
    wire_message_end(&writer->text, mark);
    wire_message_end(&writer->text, metric);
}

/* Writes a histogram or a summary. The bucket for values above all bounds is omitted, as in client_golang: it
 * can be derived from the count. */
static void put_distribution(struct metrics_writer *writer, uint32_t field, const char *labels,
                             const double *bounds, const uint64_t *counts, size_t bound_count, double sum)
{
    uint64_t total = 0, below = 0;
    size_t metric = begin_metric(writer, labels), mark = wire_message_begin(&writer->text, field);
    for (size_t i = 0; i <= bound_count; i++) total += counts[i];
    wire_uint_field(&writer->text, DISTRIBUTION_COUNT_TAG, total);
    put_double(&writer->text, DISTRIBUTION_SUM_TAG, sum);
    for (size_t i = 0; i < bound_count; i++) {
        size_t bucket = wire_message_begin(&writer->text, DISTRIBUTION_BUCKET_TAG);
        wire_uint_field(&writer->text, 1, below += counts[i]);
        put_double(&writer->text, 2, bounds[i]);
        wire_message_end(&writer->text, bucket);
    }
    if (field == METRIC_HISTOGRAM_TAG) put_created(writer, HISTOGRAM_CREATED_TAG);
    wire_message_end(&writer->text, mark);
    wire_message_end(&writer->text, metric);
}

static void put_family(struct metrics_writer *writer, const char *name, const char *type, const char *help)
{
    wire_bytes_field(&writer->text, FAMILY_NAME_TAG, bytes_from_string(name));
    wire_bytes_field(&writer->text, FAMILY_HELP_TAG, bytes_from_string(help));
    wire_uint_field(&writer->text, FAMILY_TYPE_TAG, types[type_of(type)].number);
}

/* ---- both formats ---- */

/* Completes the current family, or removes it if it has no samples. */
static void end_family(struct metrics_writer *writer)
{
    if (writer->count == 0) return;
    struct metrics_family *family = &writer->families[writer->count - 1];
    family->to = writer->text.size;
    if (family->to > family->samples) return;
    writer->text.size = family->from;
    writer->count--;
}

void metrics_begin(struct metrics_writer *writer, const char *name, const char *type, const char *help)
{
    end_family(writer);
    assert(writer->count < METRICS_FAMILIES_MAX);
    writer->families[writer->count++] =
        (struct metrics_family){.name = name, .type = type, .from = writer->text.size};
    if (writer->is_protobuf)
        put_family(writer, name, type, help);
    else
        buf_printf(&writer->text, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
    writer->families[writer->count - 1].samples = writer->text.size;
}

static const char *current_family_name(const struct metrics_writer *writer)
{
    assert(writer->count > 0);
    return writer->families[writer->count - 1].name;
}

/* Appends a line up to its value. `bound` is that of a histogram's bucket, or NULL. */
static void begin_line(struct metrics_writer *writer, const char *suffix, const char *labels,
                       const double *bound)
{
    struct buf *out = &writer->text;
    bool has_braces = labels != NULL || bound != NULL;
    buf_append_string(out, current_family_name(writer));
    buf_append_string(out, suffix);
    if (has_braces) buf_append_byte(out, '{');
    if (labels != NULL) buf_append_string(out, labels);
    if (bound != NULL) {
        buf_append_string(out, labels != NULL ? ",le=\"" : "le=\"");
        metrics_number(out, *bound);
        buf_append_byte(out, '"');
    }
    buf_append_string(out, has_braces ? "} " : " ");
}

static void append_sample(struct metrics_writer *writer, const char *suffix, const char *labels, double value)
{
    begin_line(writer, suffix, labels, NULL);
    metrics_number(&writer->text, value);
    buf_append_byte(&writer->text, '\n');
}

static void append_count(struct metrics_writer *writer, const char *suffix, const char *labels,
                         const double *bound, uint64_t count)
{
    begin_line(writer, suffix, labels, bound);
    digits_uint(&writer->text, count);
    buf_append_byte(&writer->text, '\n');
}

void metrics_append_label(struct buf *labels, const char *value)
{
    bool is_text = text_is_utf8(bytes_from_string(value));
    for (; *value != '\0'; value++) {
        if (*value == '\n')
            buf_append_string(labels, "\\n");
        else if (*value == '"' || *value == '\\')
            buf_printf(labels, "\\%c", *value);
        else
            buf_append_byte(labels, is_text || (uint8_t)*value < 0x80 ? (uint8_t)*value : '?');
    }
}

void metrics_sample(struct metrics_writer *writer, const char *labels, double value)
{
    if (writer->is_protobuf)
        put_sample(writer, labels, value);
    else
        append_sample(writer, "", labels, value);
}

void metrics_single(struct metrics_writer *writer, const char *name, const char *type, const char *help,
                    double value)
{
    metrics_begin(writer, name, type, help);
    metrics_sample(writer, NULL, value);
}

void metrics_buckets(struct metrics_writer *writer, const char *labels, const double *bounds,
                     const uint64_t *counts, size_t bound_count, double sum)
{
    uint64_t total = 0;
    if (writer->is_protobuf) {
        put_distribution(writer, METRIC_HISTOGRAM_TAG, labels, bounds, counts, bound_count, sum);
        return;
    }
    for (size_t i = 0; i <= bound_count; i++) {
        total += counts[i];
        double bound = i == bound_count ? (double)INFINITY : bounds[i];
        append_count(writer, "_bucket", labels, &bound, total);
    }
    append_sample(writer, "_sum", labels, sum);
    append_count(writer, "_count", labels, NULL, total);
}

void metrics_summary(struct metrics_writer *writer, uint64_t count, double sum)
{
    if (writer->is_protobuf) {
        put_distribution(writer, METRIC_SUMMARY_TAG, NULL, NULL, &count, 0, sum);
        return;
    }
    append_sample(writer, "_sum", NULL, sum);
    append_sample(writer, "_count", NULL, (double)count);
}

void metrics_histogram(struct metrics_writer *writer, const char *labels, struct metric_histogram *histogram,
                       double unit)
{
    double bounds[METRIC_BUCKETS_MAX];
    uint64_t counts[METRIC_BUCKETS_MAX + 1];
    for (unsigned i = 0; i <= histogram->count; i++) {
        if (i < histogram->count) bounds[i] = (double)(histogram->first << i) / unit;
        counts[i] = atomic_load_explicit(&histogram->buckets[i], memory_order_relaxed);
    }
    double sum = (double)atomic_load_explicit(&histogram->sum, memory_order_relaxed) / unit;
    metrics_buckets(writer, labels, bounds, counts, histogram->count, sum);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct metrics_family *)a)->name, ((const struct metrics_family *)b)->name);
}

void metrics_finish(struct metrics_writer *writer, struct buf *out)
{
    end_family(writer);
    qsort(writer->families, writer->count, sizeof(writer->families[0]), by_name);
    for (size_t i = 0; i < writer->count; i++) {
        size_t size = writer->families[i].to - writer->families[i].from;
        if (writer->is_protobuf) wire_varint(out, size);
        buf_append(out, writer->text.data + writer->families[i].from, size);
    }
    buf_deinit(&writer->text);
    writer->count = 0;
}
