#include "client/endpoint.h"

#include "base/memory.h"
#include "base/url_host.h"

#include <stdlib.h>
#include <strings.h>

static const struct scheme {
    const char *prefix; /* if one prefix contains another, the longer one comes first */
    bool is_unix;
    enum endpoint_tls tls;
} schemes[] = {
    {"http://", false, ENDPOINT_TLS_NEVER},        {"https://", false, ENDPOINT_TLS_ALWAYS},
    {"unix://", true, ENDPOINT_TLS_IF_CONFIGURED}, {"unix:", true, ENDPOINT_TLS_IF_CONFIGURED},
    {"unixs://", true, ENDPOINT_TLS_ALWAYS},       {"unixs:", true, ENDPOINT_TLS_ALWAYS},
};

static struct bytes trim(struct bytes text)
{
    static const char blanks[] = " \t\n\v\f\r";
    while (text.size > 0 && memchr(blanks, text.data[0], sizeof(blanks) - 1) != NULL)
        text = bytes_of(text.data + 1, text.size - 1);
    while (text.size > 0 && memchr(blanks, text.data[text.size - 1], sizeof(blanks) - 1) != NULL) text.size--;
    return text;
}

/* Returns the text before the first character that is in `stops`. */
static struct bytes up_to(struct bytes text, const char *stops)
{
    size_t size = 0;
    while (size < text.size && strchr(stops, text.data[size]) == NULL) size++;
    return bytes_of(text.data, size);
}

static char *string_of(struct bytes text)
{
    return mem_printf("%.*s", (int)text.size, (const char *)text.data);
}

/* Returns the host in "host:port" or "[v6%zone]:port", without the zone. */
static struct bytes host_of(struct bytes address)
{
    if (address.size > 0 && address.data[0] == '[')
        return up_to(bytes_of(address.data + 1, address.size - 1), "]%");
    return up_to(address, ":");
}

static struct bytes last_element(struct bytes path)
{
    size_t at = path.size;
    while (at > 0 && path.data[at - 1] != '/') at--;
    return bytes_of(path.data + at, path.size - at);
}

/* Returns "host:port" from the part of a URL after "http://". Drops a user name before it and a path after
 * it. */
static struct bytes authority_of(struct bytes rest)
{
    rest = up_to(rest, "/?#");
    const uint8_t *at = rest.size == 0 ? NULL : memrchr(rest.data, '@', rest.size);
    return at == NULL ? rest : bytes_of(at + 1, rest.size - (size_t)(at + 1 - rest.data));
}

/* Returns the name of the file from the part of a URL after "unix:" or "unix://". */
static struct bytes socket_of(struct bytes rest)
{
    while (bytes_starts_with(rest, BYTES_LITERAL("//"))) rest = bytes_of(rest.data + 1, rest.size - 1);
    return up_to(rest, "?#");
}

const char *endpoint_file(const char *text)
{
    size_t size = strlen(ENDPOINT_FILE);
    return strncasecmp(text, ENDPOINT_FILE, size) == 0 ? text + size : NULL;
}

bool endpoint_parse(const char *text, struct endpoint *endpoint)
{
    struct bytes whole = trim(bytes_from_string(text));
    if (whole.size == 0) return false;
    struct bytes rest = whole;
    struct scheme found = {"", false, ENDPOINT_TLS_IF_CONFIGURED};
    for (size_t i = 0; i < sizeof(schemes) / sizeof(schemes[0]); i++) {
        struct bytes prefix = bytes_from_string(schemes[i].prefix);
        if (whole.size < prefix.size ||
            strncasecmp((const char *)whole.data, schemes[i].prefix, prefix.size) != 0)
            continue;
        found = schemes[i];
        rest = bytes_of(whole.data + prefix.size, whole.size - prefix.size);
        break;
    }
    if (found.is_unix)
        rest = socket_of(rest);
    else if (found.tls != ENDPOINT_TLS_IF_CONFIGURED)
        rest = authority_of(rest);
    *endpoint = (struct endpoint){.text = string_of(whole), .tls = found.tls};
    endpoint->address = found.is_unix ? mem_printf("unix:%.*s", (int)rest.size, (const char *)rest.data)
                                      : url_host_unescape(rest);
    endpoint->server_name = string_of(host_of(found.is_unix ? last_element(rest) : rest));
    return true;
}

void endpoint_deinit(struct endpoint *endpoint)
{
    free(endpoint->text);
    free(endpoint->address);
    free(endpoint->server_name);
    *endpoint = (struct endpoint){0};
}
