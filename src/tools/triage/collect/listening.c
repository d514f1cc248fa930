#include "tools/triage/collect/listening.h"

#include <string.h>

struct place {
    struct bytes scheme, host, port;
};

/* Splits a URL. All parts are empty if it is not a network address. */
static struct place place_of(struct bytes url)
{
    const uint8_t *sign = bytes_find(url, BYTES_LITERAL("://")), *end = url.data + url.size;
    const uint8_t *host = sign == NULL ? url.data : sign + 3,
                  *colon = memrchr(host, ':', (size_t)(end - host));
    if (colon == NULL || bytes_starts_with(url, BYTES_LITERAL("unix")))
        return (struct place){.port = BYTES_EMPTY};
    if (end[-1] == '/') end--;
    return (struct place){bytes_of(url.data, (size_t)(host - url.data)),
                          bytes_of(host, (size_t)(colon - host)),
                          bytes_of(colon + 1, (size_t)(end - colon - 1))};
}

static bool is_loopback(struct bytes host)
{
    return bytes_starts_with(host, BYTES_LITERAL("127.")) || bytes_equal(host, BYTES_LITERAL("localhost")) ||
           bytes_equal(host, BYTES_LITERAL("[::1]"));
}

static bool is_ipv4(struct bytes host)
{
    for (size_t i = 0; i < host.size; i++)
        if (host.data[i] != '.' && (host.data[i] < '0' || host.data[i] > '9')) return false;
    return true;
}

static enum model_answer takes(struct place listener, struct place called)
{
    if (listener.port.size == 0 || !bytes_equal(listener.port, called.port)) return MODEL_NO;
    if (called.scheme.size > 0 && !bytes_equal(listener.scheme, called.scheme)) return MODEL_NO;
    if (listener.host.size == 0 || bytes_equal(listener.host, BYTES_LITERAL("0.0.0.0")) ||
        bytes_equal(listener.host, BYTES_LITERAL("[::]")) || bytes_equal(listener.host, called.host))
        return MODEL_YES;
    if (is_ipv4(listener.host) && is_ipv4(called.host)) return MODEL_NO;
    return is_loopback(listener.host) && !is_loopback(called.host) ? MODEL_NO : MODEL_NOT_KNOWN;
}

enum model_answer listening_at(const char *listeners, const char *url)
{
    const struct place called = place_of(bytes_from_string(url));
    enum model_answer best = listeners[0] == 0 || called.port.size == 0 ? MODEL_NOT_KNOWN : MODEL_NO;
    for (size_t size; *listeners != 0 && called.port.size > 0; listeners += size + (listeners[size] != 0)) {
        size = strcspn(listeners, ",");
        enum model_answer answer = takes(place_of(bytes_of(listeners, size)), called);
        if (answer == MODEL_YES) return answer;
        if (answer == MODEL_NOT_KNOWN) best = answer;
    }
    return best;
}

bool listening_same_host(const char *a, const char *b)
{
    const struct place one = place_of(bytes_from_string(a)), other = place_of(bytes_from_string(b));
    return one.host.size > 0 && bytes_equal(one.host, other.host);
}

bool listening_is_loopback(const char *url)
{
    return is_loopback(place_of(bytes_from_string(url)).host);
}
