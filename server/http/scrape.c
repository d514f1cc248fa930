#include "server/http/scrape.h"

#include "grpc/grpc_frame.h"

#include <stdlib.h>
#include <strings.h>

/* Removes the text up to the separator from *text and returns it without surrounding blanks. */
static struct bytes next_item(struct bytes *text, char separator)
{
    struct bytes part = bytes_split(text, separator);
    while (part.size > 0 && part.data[0] <= ' ') part = bytes_skip(part, 1);
    while (part.size > 0 && part.data[part.size - 1] <= ' ') part.size--;
    return part;
}

static bool equals_ignoring_case(struct bytes text, const char *word)
{
    return text.size == strlen(word) && strncasecmp((const char *)text.data, word, text.size) == 0;
}

/* Returns a parameter of an item such as "text/plain; version=0.0.4; q=0.5", or no bytes if it is missing. */
static struct bytes parameter(struct bytes item, const char *name)
{
    next_item(&item, ';');
    while (item.size > 0) {
        struct bytes value = next_item(&item, ';'), found = next_item(&value, '=');
        if (equals_ignoring_case(found, name)) return next_item(&value, ';');
    }
    return BYTES_EMPTY;
}

static double weight(struct bytes item)
{
    char text[16] = {0};
    struct bytes value = parameter(item, "q");
    if (value.size == 0 || value.size >= sizeof(text)) return 1;
    bytes_copy(text, value);
    return strtod(text, NULL);
}

static bool is_protobuf(struct bytes item)
{
    struct bytes type = item;
    return equals_ignoring_case(next_item(&type, ';'), "application/vnd.google.protobuf") &&
           equals_ignoring_case(parameter(item, "proto"), "io.prometheus.client.MetricFamily") &&
           equals_ignoring_case(parameter(item, "encoding"), "delimited");
}

static bool is_text(struct bytes item)
{
    struct bytes type = item, version = parameter(item, "version");
    return equals_ignoring_case(next_item(&type, ';'), "text/plain") &&
           (version.size == 0 || equals_ignoring_case(version, "0.0.4"));
}

static bool wants_protobuf(const struct http_exchange *exchange)
{
    struct bytes list;
    double best = 0;
    bool wants = false;
    if (!http_request_header(exchange, "accept", &list)) return false;
    while (list.size > 0) {
        struct bytes item = next_item(&list, ',');
        if (weight(item) <= best || (!is_protobuf(item) && !is_text(item))) continue;
        best = weight(item);
        wants = is_protobuf(item);
    }
    return wants;
}

static bool accepts_gzip(const struct http_exchange *exchange)
{
    struct bytes list;
    if (!http_request_header(exchange, "accept-encoding", &list)) return false;
    while (list.size > 0) {
        struct bytes item = next_item(&list, ','), coding = item;
        if (equals_ignoring_case(next_item(&coding, ';'), "gzip") && weight(item) > 0) return true;
    }
    return false;
}

void scrape_serve(struct http_exchange *exchange, struct metrics_sources *sources)
{
    struct buf body = {0}, packed = {0};
    bool protobuf = wants_protobuf(exchange);
    metrics_write(&body, sources, protobuf);
    if (accepts_gzip(exchange)) {
        grpc_gzip_compress_fast(buf_bytes(&body), &packed);
        http_add_header(exchange, "Content-Encoding", "gzip");
    }
    http_respond(exchange, 200,
                 protobuf ? "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; "
                            "encoding=delimited; escaping=underscores"
                          : "text/plain; version=0.0.4; charset=utf-8; escaping=underscores",
                 buf_bytes(packed.size > 0 ? &packed : &body));
    buf_deinit(&body);
    buf_deinit(&packed);
}
