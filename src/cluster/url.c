#include "cluster/url.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/url.h"

#include <arpa/inet.h>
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

/* Finds the scheme before the first colon, which is empty if there is none. Unlike url_split, Go does not require "//"
 * after it. */
static struct error *check_scheme(struct bytes text, struct bytes *scheme)
{
    *scheme = BYTES_EMPTY;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (is_letter(c)) continue;
        if (c == ':') {
            if (i == 0) return refuse_parse(text, "missing protocol scheme");
            *scheme = bytes_of(text.data, i);
            return NULL;
        }
        bool may_follow = (c >= '0' && c <= '9') || c == '+' || c == '-' || c == '.';
        if (!may_follow || i == 0) break;
    }
    if (bytes_contains_byte(bytes_before(text, '/'), ':'))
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

/* Whether an IPv6 address lacks its brackets, so that the port is in doubt. */
static bool has_bare_colons(const struct url *parts)
{
    return !bytes_starts_with(parts->authority, BYTES_LITERAL("[")) && bytes_contains_byte(parts->host, ':');
}

static struct error *check_authority(struct bytes text, const struct url *parts)
{
    bool has_brackets = bytes_starts_with(parts->authority, BYTES_LITERAL("["));
    if (has_brackets && !bytes_contains_byte(parts->authority, ']'))
        return refuse_parse(text, "missing ']' in host");

    struct bytes after_host =
        bytes_skip(parts->authority, parts->host.size + (has_brackets ? strlen("[]") : 0));
    bool is_port =
        after_host.size == 0 ||
        (after_host.data[0] == ':' && bytes_trim_start(bytes_skip(after_host, 1), "0123456789").size == 0);
    if (!is_port && !has_bare_colons(parts))
        return refuse_part(text, "invalid port ", after_host, " after host");
    return check_escapes(text, parts->authority);
}

static struct bytes trim(struct bytes text)
{
    return bytes_trim(text, WHITE_SPACE);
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
    struct bytes text = trim(given);
    *url = (struct cluster_url){.scheme = BYTES_EMPTY};
    if (text.size > CLUSTER_URL_MAX)
        return error_new(ERROR_INVALID, "URL of %zu bytes is too long (more than %d)", text.size,
                         (int)CLUSTER_URL_MAX);
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < 0x20 || text.data[i] == 0x7f)
            return refuse_parse(text, "net/url: invalid control character in URL");
    TRY(check_scheme(text, &url->scheme));

    const struct url parts = url_split(text);
    bool has_authority = bytes_starts_with(bytes_skip(text, url->scheme.size), BYTES_LITERAL("://"));
    url->socket = url->path = parts.socket;
    if (has_authority) {
        TRY(check_authority(text, &parts));
        url->host = parts.host;
        url->port = parts.port;
        url->path = parts.path;
        url->socket = bytes_of(parts.authority.data, parts.authority.size + parts.path.size);
    }

    bool has_port = has_authority && parts.has_port && !has_bare_colons(&parts);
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

/* An IPv6 address may have a zone. */
static bool is_ip_address(struct bytes host)
{
    struct in6_addr address;
    char *text = mem_printf("%.*s", (int)host.size, (const char *)host.data);
    bool is_ipv4 = inet_pton(AF_INET, text, &address) == 1;
    text[strcspn(text, "%")] = '\0';
    bool is_ipv6 = inet_pton(AF_INET6, text, &address) == 1;
    free(text);
    return is_ipv4 || is_ipv6;
}

struct error *cluster_url_check_bind(const char *text)
{
    struct cluster_url url;
    TRY(cluster_url_parse(bytes_from_string(text), &url));
    if (cluster_url_is_socket(&url)) return NULL;
    if (bytes_equal(url.host, BYTES_LITERAL("localhost")) || is_ip_address(url.host)) return NULL;
    return error_new(ERROR_INVALID, "expected IP in URL for binding (%s)", text);
}
