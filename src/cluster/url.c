#include "cluster/url.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/url_host.h"

#include <assert.h>
#include <stdlib.h>
#include <strings.h>

/* ---- lists ---- */

void cluster_urls_deinit(struct cluster_urls *urls)
{
    for (size_t i = 0; i < urls->count; i++) free(urls->items[i]);
    free(urls->items);
    *urls = (struct cluster_urls){0};
}

void cluster_urls_append(struct cluster_urls *urls, struct bytes url)
{
    char *copy = mem_alloc(url.size + 1);
    bytes_copy(copy, url);
    copy[url.size] = '\0';
    ARRAY_ADD(urls->items, urls->count, copy);
}

void cluster_urls_copy(struct cluster_urls *to, const struct cluster_urls *from)
{
    struct cluster_urls copy = {0};
    for (size_t i = 0; i < from->count; i++) cluster_urls_append(&copy, bytes_from_string(from->items[i]));
    cluster_urls_deinit(to);
    *to = copy;
}

void cluster_urls_sort(struct cluster_urls *urls)
{
    if (urls->count > 1) qsort(urls->items, urls->count, sizeof(urls->items[0]), compare_strings);
}

bool cluster_urls_equal(const struct cluster_urls *a, const struct cluster_urls *b)
{
    if (a->count != b->count) return false;
    for (size_t i = 0; i < a->count; i++)
        if (strcmp(a->items[i], b->items[i]) != 0) return false;
    return true;
}

bool cluster_urls_contain(const struct cluster_urls *urls, const char *url)
{
    for (size_t i = 0; i < urls->count; i++)
        if (strcmp(urls->items[i], url) == 0) return true;
    return false;
}

void cluster_urls_join(struct buf *out, const struct cluster_urls *urls)
{
    for (size_t i = 0; i < urls->count; i++) {
        if (i > 0) buf_append_byte(out, ',');
        buf_append_string(out, urls->items[i]);
    }
}

/* ---- one address ---- */

static struct error *refuse_parse(struct bytes text, const char *why)
{
    struct buf quoted = {0};
    text_go_quote(&quoted, text);
    struct error *error = error_new(ERROR_INVALID, "parse %s: %s", buf_string(&quoted), why);
    buf_deinit(&quoted);
    return error;
}

static struct error *refuse_part(struct bytes text, const char *what, struct bytes part, const char *where)
{
    struct buf why = {0};
    buf_append_string(&why, what);
    text_go_quote(&why, part);
    buf_append_string(&why, where);
    struct error *error = refuse_parse(text, buf_string(&why));
    buf_deinit(&why);
    return error;
}

static bool is_letter(uint8_t c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

/* Splits off the scheme before the first colon. It is empty if there is none. */
static struct error *split_scheme(struct bytes text, struct bytes *scheme, struct bytes *rest)
{
    *scheme = BYTES_EMPTY;
    *rest = text;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (is_letter(c)) continue;
        if (c == ':') {
            if (i == 0) return refuse_parse(text, "missing protocol scheme");
            *scheme = bytes_of(text.data, i);
            *rest = bytes_skip(text, i + 1);
            return NULL;
        }
        bool may_follow = (c >= '0' && c <= '9') || c == '+' || c == '-' || c == '.';
        if (!may_follow || i == 0) break;
    }
    struct bytes segment = bytes_of(text.data, bytes_before(text, '/').size);
    if (bytes_before(segment, ':').size < segment.size)
        return refuse_parse(text, "first path segment in URL cannot contain colon");
    return NULL;
}

static bool is_hex(uint8_t c)
{
    return (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'f');
}

static struct error *check_escapes(struct bytes text, struct bytes part)
{
    for (size_t i = 0; i < part.size; i++) {
        if (part.data[i] == ' ' || part.data[i] == '<' || part.data[i] == '>' || part.data[i] == '"')
            return refuse_part(text, "invalid character ", bytes_of(part.data + i, 1), " in host name");
        if (part.data[i] != '%') continue;
        if (i + 2 < part.size && is_hex(part.data[i + 1]) && is_hex(part.data[i + 2])) continue;
        struct bytes escape = bytes_of(part.data + i, part.size - i < 3 ? part.size - i : 3);
        return refuse_part(text, "invalid URL escape ", escape, "");
    }
    return NULL;
}

/* Splits host:port. An IPv6 address must be in brackets. *has_port is false if there is no colon. */
static struct error *split_port(struct bytes text, struct bytes host_port, struct cluster_url *url,
                                bool *has_port)
{
    size_t colon;
    if (host_port.size > 0 && host_port.data[0] == '[') {
        size_t bracket = bytes_before(host_port, ']').size;
        if (bracket == host_port.size) return refuse_parse(text, "missing ']' in host");
        url->host = bytes_of(host_port.data + 1, bracket - 1);
        colon = bracket + 1;
        if (colon < host_port.size && host_port.data[colon] != ':')
            return refuse_part(text, "invalid port ", bytes_skip(host_port, colon), " after host");
    } else {
        colon = bytes_before(host_port, ':').size;
        url->host = bytes_of(host_port.data, colon);
        /* For Go, the port begins after the last colon. */
        for (size_t i = colon; i + 1 < host_port.size; i++)
            if (host_port.data[i + 1] == ':') colon = i + 1;
        if (colon != url->host.size) {
            *has_port = false;
            return NULL;
        }
    }
    *has_port = colon < host_port.size;
    if (!*has_port) return NULL;
    url->port = bytes_skip(host_port, colon + 1);
    for (size_t i = 0; i < url->port.size; i++)
        if (url->port.data[i] < '0' || url->port.data[i] > '9')
            return refuse_part(text, "invalid port ", bytes_skip(host_port, colon), " after host");
    return NULL;
}

static struct bytes trim(struct bytes text)
{
    while (text.size > 0 && strchr(" \t\n\v\f\r", text.data[0]) != NULL && text.data[0] != 0)
        text = bytes_skip(text, 1);
    while (text.size > 0 && text.data[text.size - 1] != 0 &&
           strchr(" \t\n\v\f\r", text.data[text.size - 1]) != NULL)
        text.size--;
    return text;
}

/* Converts the scheme to lower case. Returns false if etcd does not support it. */
static bool normalize_scheme(struct bytes *scheme)
{
    static const char *const names[] = {"http", "https", "unix", "unixs"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strlen(names[i]) != scheme->size ||
            strncasecmp(names[i], (const char *)scheme->data, scheme->size) != 0)
            continue;
        *scheme = bytes_from_string(names[i]);
        return true;
    }
    return false;
}

bool cluster_url_is_socket(const struct cluster_url *url)
{
    return bytes_starts_with(url->scheme, BYTES_LITERAL("unix"));
}

static struct error *refuse(struct bytes text, const char *why)
{
    return error_new(ERROR_INVALID, "%s: %.*s", why, (int)text.size, (const char *)text.data);
}

struct error *cluster_url_parse(struct bytes given, struct cluster_url *url)
{
    struct bytes text = trim(given), rest;
    *url = (struct cluster_url){.scheme = BYTES_EMPTY};
    if (text.size > CLUSTER_URL_MAX)
        return error_new(ERROR_INVALID, "URL of %zu bytes is too long (more than %d)", text.size,
                         (int)CLUSTER_URL_MAX);
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < 0x20 || text.data[i] == 0x7f)
            return refuse_parse(text, "net/url: invalid control character in URL");
    TRY(split_scheme(text, &url->scheme, &rest));

    bool has_port = false;
    size_t end = bytes_before(rest, '#').size;
    if (bytes_before(rest, '?').size < end) end = bytes_before(rest, '?').size;
    rest.size = end;
    url->socket = rest;
    if (bytes_starts_with(rest, BYTES_LITERAL("//"))) {
        rest = bytes_skip(rest, 2);
        struct bytes authority = bytes_of(rest.data, bytes_before(rest, '/').size);
        rest = bytes_skip(rest, authority.size);
        size_t at = bytes_before(authority, '@').size;
        if (at < authority.size) authority = bytes_skip(authority, at + 1);
        url->socket = bytes_of(authority.data, authority.size + rest.size);
        TRY(split_port(text, authority, url, &has_port));
        TRY(check_escapes(text, authority));
    }
    url->path = rest;
    if (!normalize_scheme(&url->scheme))
        return refuse(text, "URL scheme must be http, https, unix, or unixs");
    if (cluster_url_is_socket(url)) return NULL;
    if (!has_port) return refuse(text, "URL address does not have the form \"host:port\"");
    if (url->path.size > 0) return refuse(text, "URL must not contain a path");
    return NULL;
}

static char *socket_address(struct bytes name)
{
    /* Templates put an absolute path behind "unix:///". In an address, two slashes would belong to "unix:". */
    while (bytes_starts_with(name, BYTES_LITERAL("//"))) name = bytes_skip(name, 1);
    return mem_printf("unix:%.*s", (int)name.size, (const char *)name.data);
}

char *cluster_url_address(const struct cluster_url *url)
{
    struct bytes host = url->host, port = url->port;
    if (cluster_url_is_socket(url)) return socket_address(url->socket);
    if (bytes_before(host, ':').size == host.size)
        return mem_printf("%.*s:%.*s", (int)host.size, host.data, (int)port.size, port.data);
    char *name = url_host_unescape(host), *address = mem_printf("[%s]:%.*s", name, (int)port.size, port.data);
    free(name);
    return address;
}

/* ---- checking lists ---- */

/* Appends the URL as Go formats it after parsing. */
static void append_canonical(struct cluster_urls *urls, struct bytes text, const struct cluster_url *url)
{
    cluster_urls_append(urls, text);
    char *copy = urls->items[urls->count - 1];
    bytes_copy(copy, url->scheme);
    if (text.size > 0 && copy[text.size - 1] == '#') copy[text.size - 1] = '\0';
}

struct error *cluster_urls_check(const char *const *texts, size_t count, struct cluster_urls *urls)
{
    if (count == 0) return error_new(ERROR_INVALID, "no valid URLs given");
    struct cluster_urls checked = {0};
    struct error *error = NULL;
    for (size_t i = 0; i < count && error == NULL; i++) {
        struct cluster_url url;
        struct bytes text = trim(bytes_from_string(texts[i]));
        error = cluster_url_parse(text, &url);
        if (error == NULL) append_canonical(&checked, text, &url);
    }
    if (error == NULL) {
        for (size_t i = 0; i < checked.count; i++)
            cluster_urls_append(urls, bytes_from_string(checked.items[i]));
        cluster_urls_sort(urls);
    }
    cluster_urls_deinit(&checked);
    return error;
}

struct error *cluster_urls_parse(const char *list, struct cluster_urls *urls)
{
    struct cluster_urls texts = {0};
    struct bytes rest = bytes_from_string(list);
    for (;;) {
        size_t comma = bytes_before(rest, ',').size;
        cluster_urls_append(&texts, bytes_of(rest.data, comma));
        if (comma == rest.size) break;
        rest = bytes_skip(rest, comma + 1);
    }
    struct error *error = cluster_urls_check((const char *const *)texts.items, texts.count, urls);
    cluster_urls_deinit(&texts);
    return error;
}

/* ---- listening ---- */

static bool is_ipv4(struct bytes host)
{
    unsigned parts = 0;
    for (size_t i = 0; i < host.size; parts++) {
        unsigned value = 0;
        size_t digits = 0;
        for (; i < host.size && host.data[i] >= '0' && host.data[i] <= '9' && digits < 4; i++, digits++)
            value = value * 10 + (unsigned)(host.data[i] - '0');
        if (digits == 0 || digits > 3 || value > 255) return false;
        /* Some programs would read it as octal. */
        if (digits > 1 && host.data[i - digits] == '0') return false;
        if (i == host.size) return parts == 3;
        if (host.data[i++] != '.') return false;
    }
    return false;
}

/* Groups of hexadecimal digits, in which one run of zeros may be omitted. An IPv4 address and a
 * zone may follow. */
static bool is_ipv6(struct bytes host)
{
    host.size = bytes_before(host, '%').size;
    unsigned groups = 0;
    bool left_out = false;
    size_t i = 0;
    while (i < host.size) {
        if (host.data[i] == ':') {
            bool twice = i + 1 < host.size && host.data[i + 1] == ':';
            if (twice && left_out) return false;
            if (!twice && (i == 0 || i + 1 == host.size)) return false;
            left_out = left_out || twice;
            i += twice ? 2 : 1;
            if (i < host.size && host.data[i] == ':') return false;
            continue;
        }
        if (is_ipv4(bytes_skip(host, i))) {
            groups += 2;
            break;
        }
        size_t digits = 0;
        while (i < host.size && is_hex(host.data[i])) i++, digits++;
        if (digits == 0 || digits > 4 || (i < host.size && host.data[i] != ':')) return false;
        groups++;
    }
    return left_out ? groups < 8 : groups == 8;
}

struct error *cluster_url_check_bind(const char *text)
{
    struct cluster_url url;
    TRY(cluster_url_parse(bytes_from_string(text), &url));
    if (cluster_url_is_socket(&url)) return NULL;
    if (bytes_equal(url.host, BYTES_LITERAL("localhost")) || is_ipv4(url.host) || is_ipv6(url.host))
        return NULL;
    return error_new(ERROR_INVALID, "expected IP in URL for binding (%s)", text);
}
