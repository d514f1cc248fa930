#include "client/endpoint.h"

#include "base/memory.h"
#include "base/url.h"

#include <stdlib.h>
#include <strings.h>

static char *string_of(struct bytes text)
{
    return mem_printf("%.*s", (int)text.size, (const char *)text.data);
}

static struct bytes last_element(struct bytes path)
{
    size_t at = path.size;
    while (at > 0 && path.data[at - 1] != '/') at--;
    return bytes_of(path.data + at, path.size - at);
}

static char *socket_address(struct bytes name)
{
    while (bytes_starts_with(name, BYTES_LITERAL("//"))) name = bytes_skip(name, 1);
    return mem_printf("unix:%.*s", (int)name.size, (const char *)name.data);
}

const char *endpoint_file(const char *text)
{
    size_t size = strlen(ENDPOINT_FILE);
    return strncasecmp(text, ENDPOINT_FILE, size) == 0 ? text + size : NULL;
}

bool endpoint_parse(const char *text, struct endpoint *endpoint)
{
    struct bytes whole = bytes_trim(bytes_from_string(text), WHITE_SPACE);
    if (whole.size == 0) return false;

    const struct url url = url_split(whole);
    bool is_plain = url_has_scheme(&url, "http"), is_web = is_plain || url_has_scheme(&url, "https");
    struct bytes host = url.is_socket ? url_split(last_element(url.socket)).host : url.host;
    *endpoint = (struct endpoint){
        .text = string_of(whole),
        .address =
            url.is_socket ? socket_address(url.socket) : url_host_unescape(is_web ? url.authority : whole),
        .server_name = string_of(bytes_before(host, '%')),
        .tls = url.is_secure ? ENDPOINT_TLS_ALWAYS
               : is_plain    ? ENDPOINT_TLS_NEVER
                             : ENDPOINT_TLS_IF_CONFIGURED,
    };
    return true;
}

void endpoint_deinit(struct endpoint *endpoint)
{
    free(endpoint->text);
    free(endpoint->address);
    free(endpoint->server_name);
    *endpoint = (struct endpoint){0};
}
