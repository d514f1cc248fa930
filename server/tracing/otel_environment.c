#include "server/tracing/otel_environment.h"

#include "base/buf.h"
#include "base/duration.h"
#include "base/text.h"

#include <ctype.h>
#include <stdlib.h>

enum { QUEUE_DEFAULT = 2048, BATCH_DEFAULT = 512, OWN_ATTRIBUTES = 2 };

struct reading {
    struct arena *arena;
    const struct logger *logger;
};

/* Returns the trimmed value of an environment variable, or NULL if it is unset or empty. */
static char *variable(const struct reading *reading, const char *name)
{
    const char *set = getenv(name);
    struct bytes value = bytes_trim(bytes_from_string(set == NULL ? "" : set), WHITE_SPACE);
    return value.size == 0 ? NULL : arena_string(reading->arena, value);
}

/* Returns the name OTEL_EXPORTER_OTLP_TRACES_<setting> if that variable is set, otherwise
 * OTEL_EXPORTER_OTLP_<setting>. */
static const char *exporter_variable_name(const struct reading *reading, const char *setting)
{
    const char *name = arena_printf(reading->arena, "OTEL_EXPORTER_OTLP_TRACES_%s", setting);
    if (variable(reading, name) != NULL) return name;
    return arena_printf(reading->arena, "OTEL_EXPORTER_OTLP_%s", setting);
}

static void warn_of_malformed(const struct reading *reading, const char *name, const char *wanted)
{
    log_warn(reading->logger, "ignored a malformed setting for tracing",
             LOG_STRING("environment-variable", name), LOG_STRING("expected", wanted));
}

static int64_t number_variable(const struct reading *reading, const char *name, int64_t usual)
{
    const char *text = variable(reading, name);
    int64_t value = 0;
    if (text == NULL) return usual;
    if (text_parse_int64(text, 10, &value, NULL) && value > 0 && value <= INT32_MAX) return value;
    warn_of_malformed(reading, name, "a positive number");
    return usual;
}

/* Decodes the percent escapes in *text. If an escape is malformed, returns false and leaves *text
 * unchanged. */
static bool unescape(const struct reading *reading, struct bytes *text)
{
    for (size_t i = 0; i < text->size; i++)
        if (text->data[i] == '%' &&
            (text->size - i < 3 || !isxdigit(text->data[i + 1]) || !isxdigit(text->data[i + 2])))
            return false;
    struct buf decoded = {0};
    grpc_percent_decode(&decoded, *text);
    *text = arena_take_bytes(reading->arena, &decoded);
    return true;
}

/* Adds a pair, or replaces the value of its key. The array must have room for another item. */
static void set_pair(struct otel_pairs *pairs, struct bytes key, struct bytes value)
{
    size_t i = 0;
    while (i < pairs->count && !bytes_equal(pairs->items[i].key, key)) i++;
    if (i == pairs->count) pairs->count++;
    pairs->items[i] = (struct grpc_metadata){key, value};
}

/* Normalizes a pair as a gRPC header. Returns false if gRPC cannot send it. */
static bool make_header(const struct reading *reading, struct grpc_metadata *pair)
{
    char *key = arena_string(reading->arena, pair->key);
    size_t size = pair->key.size;
    for (size_t i = 0; i < size; i++) key[i] = (char)tolower((unsigned char)key[i]);
    if (strspn(key, "abcdefghijklmnopqrstuvwxyz0123456789-_.") < size || !unescape(reading, &pair->value))
        return false;
    *pair = (struct grpc_metadata){bytes_of(key, size), bytes_trim(pair->value, WHITE_SPACE)};
    if (size > 4 && strcmp(key + size - 4, "-bin") == 0) return true;
    for (size_t i = 0; i < pair->value.size; i++)
        if (pair->value.data[i] < ' ' || pair->value.data[i] > '~') return false;
    return true;
}

/* Decodes a resource attribute. Returns false unless it is UTF-8, because a collector would refuse the whole batch. */
static bool make_attribute(const struct reading *reading, struct grpc_metadata *pair)
{
    (void)unescape(reading, &pair->value);
    return text_is_utf8(pair->key) && text_is_utf8(pair->value);
}

/* Parses a variable of the form "key=value,key=value". The result has room for OWN_ATTRIBUTES more pairs. */
static struct otel_pairs read_pairs(const struct reading *reading, const char *name,
                                    bool (*make)(const struct reading *reading, struct grpc_metadata *pair))
{
    char *list = variable(reading, name);
    size_t most = OWN_ATTRIBUTES + 1;
    for (const char *at = list; at != NULL && *at != '\0'; at++) most += *at == ',';
    struct otel_pairs pairs = {.items = arena_alloc(reading->arena, most * sizeof(*pairs.items))};
    while (list != NULL) {
        char *value = strsep(&list, ",");
        struct grpc_metadata pair = {.key = bytes_trim(bytes_from_string(strsep(&value, "=")), WHITE_SPACE)};
        if (value != NULL) pair.value = bytes_trim(bytes_from_string(value), WHITE_SPACE);
        if (value != NULL && pair.key.size > 0 && make(reading, &pair))
            set_pair(&pairs, pair.key, pair.value);
        else
            warn_of_malformed(reading, name, "key=value,... with percent-encoded values");
    }
    return pairs;
}

static void set_attribute(const struct reading *reading, struct otel_pairs *pairs, const char *key,
                          const char *value)
{
    if (value != NULL && *value != '\0')
        set_pair(pairs, bytes_from_string(key), arena_copy(reading->arena, bytes_from_string(value)));
}

struct otel_environment otel_environment_read(struct arena *arena, const char *service, const char *instance,
                                              const struct logger *logger)
{
    const struct reading *reading = &(const struct reading){arena, logger};
    int64_t call_timeout = number_variable(reading, exporter_variable_name(reading, "TIMEOUT"), 10000);
    int64_t batch_timeout = number_variable(reading, "OTEL_BSP_EXPORT_TIMEOUT", 30000);
    struct otel_environment found = {
        .headers = read_pairs(reading, exporter_variable_name(reading, "HEADERS"), make_header),
        .resource = read_pairs(reading, "OTEL_RESOURCE_ATTRIBUTES", make_attribute),
        .authorities_file = variable(reading, exporter_variable_name(reading, "CERTIFICATE")),
        .certificate_file = variable(reading, exporter_variable_name(reading, "CLIENT_CERTIFICATE")),
        .key_file = variable(reading, exporter_variable_name(reading, "CLIENT_KEY")),
        .batch_time = number_variable(reading, "OTEL_BSP_SCHEDULE_DELAY", 5000) * MILLISECOND,
        .export_timeout = (call_timeout < batch_timeout ? call_timeout : batch_timeout) * MILLISECOND,
        .queue_max = (size_t)number_variable(reading, "OTEL_BSP_MAX_QUEUE_SIZE", QUEUE_DEFAULT),
        .batch_max = (size_t)number_variable(reading, "OTEL_BSP_MAX_EXPORT_BATCH_SIZE", BATCH_DEFAULT),
    };

    if (found.batch_max > found.queue_max) found.batch_max = found.queue_max;
    if (found.certificate_file == NULL || found.key_file == NULL)
        found.certificate_file = found.key_file = NULL;
    set_attribute(reading, &found.resource, "service.name",
                  *service != '\0' ? service : variable(reading, "OTEL_SERVICE_NAME"));
    set_attribute(reading, &found.resource, "service.instance.id", instance);
    return found;
}
