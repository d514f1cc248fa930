#include "accounting/kill_target.h"

#include "base/cstring.h"
#include "base/text.h"

#include <arpa/inet.h>
#include <strings.h>

/* Normalises the path of a unix socket. It may have Go's escapes, if it was copied from the tools' output. */
static struct bytes socket_address(const char *path, struct arena *arena)
{
    struct buf plain = {0};
    if (strncmp(path, "//", 2) == 0) path += 2;
    bool is_printed = text_go_unquote(bytes_from_string(arena_printf(arena, "\"%s\"", path)), &plain) > 0;
    const char *address = arena_printf(arena, "unix:%s", is_printed ? buf_string(&plain) : path);
    buf_deinit(&plain);
    return bytes_from_string(address);
}

/* Joins host and port, with an IPv6 address in its normal form. `port` is empty, or begins with a colon. */
static struct bytes network_address(const char *host, const char *port, struct arena *arena)
{
    struct in6_addr v6;
    char text[INET6_ADDRSTRLEN];
    if (inet_pton(AF_INET6, arena_string(arena, bytes_of(host, strcspn(host, "%"))), &v6) != 1)
        return bytes_from_string(arena_printf(arena, "%s%s", host, port));
    if (IN6_IS_ADDR_V4MAPPED(&v6))
        return network_address(inet_ntop(AF_INET, &v6.s6_addr[12], text, sizeof(text)), port, arena);
    return bytes_from_string(
        arena_printf(arena, "[%s]%s", inet_ntop(AF_INET6, &v6, text, sizeof(text)), port));
}

static void parse_network(struct kill_target *target, const char *text, struct arena *arena)
{
    char *host = arena_strdup(arena, url_without_scheme(text));
    char *slash = strchr(host, '/'), *bracket = strchr(host, ']'), *colon = strchr(host, ':');
    const char *port = "";

    /* drop only a final slash, so that 10.0.0.0/8 is not read as a host */
    if (slash != NULL && slash[1] == '\0') *slash = '\0';
    if (*host == '[' && bracket != NULL) {
        *bracket = '\0';
        host++;
        port = bracket + 1;
    } else if (colon != NULL && colon == strrchr(host, ':')) {
        port = arena_printf(arena, "%s", colon);
        *colon = '\0';
    }
    if (*port != '\0' && *port != ':') return;

    bool is_local = strcasecmp(host, "localhost") == 0;
    target->addresses[0] = network_address(is_local ? "127.0.0.1" : host, port, arena);
    if (is_local) target->addresses[1] = network_address("::1", port, arena);
}

struct kill_target kill_target_parse(const char *typed, struct arena *arena)
{
    const char *text = arena_string(arena, bytes_trim(bytes_from_string(typed), WHITE_SPACE));
    struct kill_target target = {.text = text};
    if (*text == '/')
        target.addresses[0] = socket_address(text, arena);
    else if (strncasecmp(text, "unix:", strlen("unix:")) == 0 ||
             strncasecmp(text, "unixs:", strlen("unixs:")) == 0)
        target.addresses[0] = socket_address(strchr(text, ':') + 1, arena);
    else
        parse_network(&target, text, arena);
    return target;
}

bool kill_target_matches(const struct kill_target *target, struct bytes address)
{
    return address.size > 0 &&
           (bytes_equal(address, target->addresses[0]) || bytes_equal(address, target->addresses[1]));
}
