#include "tools/triage/collect/listening.h"

#include "base/url.h"

/* Splits a URL. All parts are empty if it is not a network address. */
static struct url split_url(struct bytes text)
{
    const struct url url = url_split(text);
    return url.has_port && !url.is_socket ? url : (struct url){.port = BYTES_EMPTY};
}

static bool is_loopback(struct bytes host)
{
    return bytes_starts_with(host, BYTES_LITERAL("127.")) || bytes_equal(host, BYTES_LITERAL("localhost")) ||
           bytes_equal(host, BYTES_LITERAL("::1"));
}

static bool is_ipv4(struct bytes host)
{
    return bytes_trim_start(host, "0123456789.").size == 0;
}

static enum model_answer accepts(struct url listener, struct url called)
{
    if (listener.port.size == 0 || !bytes_equal(listener.port, called.port)) return MODEL_NO;
    if (called.scheme.size > 0 && !bytes_equal(listener.scheme, called.scheme)) return MODEL_NO;
    if (listener.host.size == 0 || bytes_equal(listener.host, BYTES_LITERAL("0.0.0.0")) ||
        bytes_equal(listener.host, BYTES_LITERAL("::")) || bytes_equal(listener.host, called.host))
        return MODEL_YES;
    if (is_ipv4(listener.host) && is_ipv4(called.host)) return MODEL_NO;
    return is_loopback(listener.host) && !is_loopback(called.host) ? MODEL_NO : MODEL_NOT_KNOWN;
}

enum model_answer listening_at(const char *listeners, const char *url)
{
    const struct url called = split_url(bytes_from_string(url));
    enum model_answer best = listeners[0] == 0 || called.port.size == 0 ? MODEL_NOT_KNOWN : MODEL_NO;
    for (struct bytes rest = bytes_from_string(listeners); rest.size > 0 && called.port.size > 0;) {
        enum model_answer answer = accepts(split_url(bytes_split(&rest, ',')), called);
        if (answer == MODEL_YES) return answer;
        if (answer == MODEL_NOT_KNOWN) best = answer;
    }
    return best;
}

bool listening_same_host(const char *a, const char *b)
{
    const struct url one = split_url(bytes_from_string(a)), other = split_url(bytes_from_string(b));
    return one.host.size > 0 && bytes_equal(one.host, other.host);
}

bool listening_is_loopback(const char *url)
{
    return is_loopback(split_url(bytes_from_string(url)).host);
}
