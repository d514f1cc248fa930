#include "base/url.h"

#include "base/memory.h"

#include <strings.h>

#define SCHEME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+-."

bool url_has_scheme(const struct url *url, const char *scheme)
{
    if (url->scheme.size != strlen(scheme)) return false;
    return url->scheme.size == 0 ||
           strncasecmp((const char *)url->scheme.data, scheme, url->scheme.size) == 0;
}

/* Returns the text after the scheme and its "://". */
static struct bytes split_scheme(struct bytes text, struct url *url)
{
    struct bytes rest = bytes_trim_start(text, SCHEME_CHARACTERS);
    if (!bytes_starts_with(rest, BYTES_LITERAL(":"))) return text;

    url->scheme = bytes_between(text.data, rest.data);
    url->is_socket = url_has_scheme(url, "unix") || url_has_scheme(url, "unixs");
    url->is_secure = url_has_scheme(url, "https") || url_has_scheme(url, "unixs");
    if (bytes_starts_with(rest, BYTES_LITERAL("://"))) return bytes_skip(rest, strlen("://"));
    if (url->is_socket) return bytes_skip(rest, strlen(":"));

    *url = (struct url){.scheme = BYTES_EMPTY}; /* it was a host */
    return text;
}

/* Returns the size of the text up to and including its last `separator`; 0 if it has none. */
static size_t size_through_last(struct bytes text, uint8_t separator)
{
    while (text.size > 0 && text.data[text.size - 1] != separator) text.size--;
    return text.size;
}

static void split_authority(struct bytes text, struct url *url)
{
    size_t login_end = size_through_last(text, '@');
    if (login_end > 0) url->login = bytes_of(text.data, login_end - 1);
    url->authority = url->host = bytes_skip(text, login_end);

    size_t port_start = size_through_last(url->authority, ':');
    url->has_port = port_start > size_through_last(url->authority, ']');
    if (url->has_port) {
        url->port = bytes_skip(url->authority, port_start);
        url->host.size = port_start - 1;
    }
    if (bytes_starts_with(url->host, BYTES_LITERAL("[")))
        url->host = bytes_before(bytes_skip(url->host, 1), ']');
}

struct url url_split(struct bytes text)
{
    struct url url = {.scheme = BYTES_EMPTY};
    struct bytes rest = split_scheme(bytes_before(text, '#'), &url);
    struct bytes without_query = bytes_before(rest, '?'), first_segment = bytes_before(without_query, '/');

    split_authority(first_segment, &url);
    url.path = bytes_skip(without_query, first_segment.size);
    url.target = bytes_skip(rest, first_segment.size);
    if (url.is_socket) url.socket = without_query;
    return url;
}

char *url_host_unescape(struct bytes host)
{
    char *text = mem_printf("%.*s", (int)host.size, (const char *)host.data);
    char *zone = strchr(text, '%');
    if (zone != NULL && strncmp(zone, "%25", 3) == 0 && zone[3] != 0 && zone[3] != ']')
        memmove(zone + 1, zone + 3, strlen(zone + 3) + 1);
    return text;
}
