#include "net/tunnel.h"

#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/text.h"
#include "net/address.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#define TIME_LIMIT (10 * SECOND)

enum { ANSWER_MAX = 4096, TEXT_MAX = 255 /* bytes of a SOCKS5 user, password or host */ };

/* Which reply from the proxy the tunnel is waiting for. */
enum stage { CONNECTING, CHOOSING_LOGIN, LOGGING_IN };

struct tunnel {
    struct transport *transport;
    struct tunnel_proxy proxy;
    char *target;
    enum stage stage;
    struct buf answer;
    struct loop_timer timer;
    void (*done)(void *context, struct transport *transport, struct error *error);
    void *context;
};

/* ---- proxies ---- */

void tunnel_authorize(struct buf *head, const struct tunnel_proxy *proxy)
{
    struct buf login = {0};
    if (proxy->user == NULL) return;
    buf_printf(&login, "%s:%s", proxy->user, proxy->password);
    buf_append_string(head, "Proxy-Authorization: Basic ");
    text_base64(head, buf_bytes(&login));
    buf_append_string(head, "\r\n");
    buf_deinit(&login);
}

/* ---- success and failure ---- */

static void tunnel_free(struct tunnel *tunnel)
{
    loop_timer_clear(transport_loop(tunnel->transport), &tunnel->timer);
    tunnel_proxy_deinit(&tunnel->proxy);
    buf_deinit(&tunnel->answer);
    free(tunnel->target);
    free(tunnel);
}

struct error *tunnel_error(const struct tunnel_proxy *proxy, const char *target, const char *reason)
{
    return error_new(ERROR_PROXY, "the proxy %s failed to connect to %s: %s", proxy->address, target, reason);
}

struct error *tunnel_blame_proxy(struct error *error, const char *target)
{
    error->kind = ERROR_PROXY;
    return error_wrap(error, "the proxy for %s", target);
}

static void fail_with_bytes(struct tunnel *tunnel, const char *reason, size_t size)
{
    transport_close(tunnel->transport, error_new(ERROR_OTHER, "%.*s", (int)size, reason));
}

static void fail_with_text(struct tunnel *tunnel, const char *reason)
{
    fail_with_bytes(tunnel, reason, strlen(reason));
}

static void on_timeout(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    fail_with_text(CONTAINER(timer, struct tunnel, timer), "i/o timeout");
}

static void connected(struct tunnel *tunnel)
{
    void (*done)(void *context, struct transport *transport, struct error *error) = tunnel->done;
    struct transport *transport = tunnel->transport;
    void *context = tunnel->context;
    tunnel_free(tunnel);
    done(context, transport, NULL);
}

static void on_close(void *context, const struct error *error)
{
    struct tunnel *tunnel = context;
    void (*done)(void *context, struct transport *transport, struct error *error) = tunnel->done;
    void *user = tunnel->context;
    struct error *reason = tunnel_error(&tunnel->proxy, tunnel->target, error != NULL ? error->text : "EOF");
    tunnel_free(tunnel);
    if (done == NULL)
        error_free(reason); /* canceled */
    else
        done(user, NULL, reason);
}

void tunnel_cancel(struct tunnel *tunnel)
{
    tunnel->done = NULL;
    transport_close(tunnel->transport, NULL);
}

/* ---- HTTP ---- */

static void send_bytes(struct tunnel *tunnel, struct buf *request)
{
    chain_append(transport_output(tunnel->transport), buf_bytes(request));
    transport_flush_later(tunnel->transport);
    buf_deinit(request);
}

static void send_connect(struct tunnel *tunnel)
{
    struct buf head = {0};
    buf_printf(&head, "CONNECT %s HTTP/1.1\r\nHost: %s\r\n", tunnel->target, tunnel->target);
    tunnel_authorize(&head, &tunnel->proxy);
    buf_append_string(&head, "\r\n");
    send_bytes(tunnel, &head);
}

/* Checks that nothing follows the proxy's response: in both tunnelled protocols, the client speaks first. */
static bool check_no_trailing_data(struct tunnel *tunnel, size_t size)
{
    if (tunnel->answer.size == size) return true;
    fail_with_text(tunnel, "it sent unexpected data after its response");
    return false;
}

static void read_http(struct tunnel *tunnel)
{
    const char *text = buf_string(&tunnel->answer), *end = strstr(text, "\r\n\r\n");
    if (end == NULL) return;
    if (strncmp(text, "HTTP/1.", 7) != 0 || strncmp(text + 8, " 200", 4) != 0)
        fail_with_bytes(tunnel, text, strcspn(text, "\r\n"));
    else if (check_no_trailing_data(tunnel, (size_t)(end + 4 - text)))
        connected(tunnel);
}

/* ---- SOCKS5 ---- */

enum { SOCKS_VERSION = 5, LOGIN_VERSION = 1, WITHOUT_LOGIN = 0, WITH_LOGIN = 2, CONNECT = 1 };
enum { ADDRESS_V4 = 1, ADDRESS_NAME = 3, ADDRESS_V6 = 4 };

static void append_text(struct buf *out, const char *text)
{
    buf_append_byte(out, (uint8_t)strlen(text));
    buf_append_string(out, text);
}

static void offer_logins(struct tunnel *tunnel)
{
    struct buf request = {0};
    bool has_login = tunnel->proxy.user != NULL;
    buf_append_byte(&request, SOCKS_VERSION);
    buf_append_byte(&request, has_login ? 2 : 1);
    buf_append_byte(&request, WITHOUT_LOGIN);
    if (has_login) buf_append_byte(&request, WITH_LOGIN);
    tunnel->stage = CHOOSING_LOGIN;
    send_bytes(tunnel, &request);
}

static void log_in(struct tunnel *tunnel)
{
    struct buf request = {0};
    if (strlen(tunnel->proxy.user) > TEXT_MAX || strlen(tunnel->proxy.password) > TEXT_MAX) {
        fail_with_text(tunnel, "the user or the password is too long");
        return;
    }
    buf_append_byte(&request, LOGIN_VERSION);
    append_text(&request, tunnel->proxy.user);
    append_text(&request, tunnel->proxy.password);
    tunnel->stage = LOGGING_IN;
    send_bytes(tunnel, &request);
}

static void append_host(struct buf *out, const char *host)
{
    uint8_t address[16];
    if (inet_pton(AF_INET, host, address) == 1) {
        buf_append_byte(out, ADDRESS_V4);
        buf_append(out, address, 4);
    } else if (inet_pton(AF_INET6, host, address) == 1) {
        buf_append_byte(out, ADDRESS_V6);
        buf_append(out, address, 16);
    } else {
        buf_append_byte(out, ADDRESS_NAME);
        append_text(out, host);
    }
}

static void ask_to_connect(struct tunnel *tunnel)
{
    struct buf request = {0};
    char *host = NULL, *port = NULL;
    struct error *error = address_split(tunnel->target, &host, &port);
    unsigned long number = error == NULL ? strtoul(port, NULL, 10) : 0;

    if (number == 0 || number > UINT16_MAX || strlen(host) > TEXT_MAX) {
        fail_with_text(tunnel, "this is not an address");
    } else {
        buf_append(&request, (const uint8_t[]){SOCKS_VERSION, CONNECT, 0}, 3);
        append_host(&request, host);
        buf_append_byte(&request, (uint8_t)(number >> 8));
        buf_append_byte(&request, (uint8_t)number);
        tunnel->stage = CONNECTING;
        send_bytes(tunnel, &request);
    }

    error_free(error);
    free(host);
    free(port);
}

/* Handles the two-byte SOCKS5 reply to the greeting or to the login. The second byte is the chosen
 * authentication method, or the login's status. */
static void read_login(struct tunnel *tunnel)
{
    uint8_t found = tunnel->answer.data[1];
    buf_consume(&tunnel->answer, 2);
    if (tunnel->stage == LOGGING_IN && found != 0)
        fail_with_text(tunnel, "the login failed");
    else if (tunnel->stage == LOGGING_IN || found == WITHOUT_LOGIN)
        ask_to_connect(tunnel);
    else if (found == WITH_LOGIN && tunnel->proxy.user != NULL)
        log_in(tunnel);
    else
        fail_with_text(tunnel, "it wants another login");
}

/* Returns the size of the SOCKS5 reply to CONNECT, which depends on its address type; 0 if too little has
 * arrived to tell. */
static size_t result_size(const struct buf *answer)
{
    if (answer->size < 5) return 0;
    size_t size = answer->data[3] == ADDRESS_V4   ? 4
                  : answer->data[3] == ADDRESS_V6 ? 16
                                                  : (size_t)answer->data[4] + 1;
    return 4 + size + 2;
}

static void read_result(struct tunnel *tunnel)
{
    static const char *const results[] = {
        "",
        "general SOCKS server failure",
        "connection not allowed by ruleset",
        "network unreachable",
        "host unreachable",
        "connection refused",
        "TTL expired",
        "command not supported",
        "address type not supported",
    };

    uint8_t result = tunnel->answer.data[1];
    size_t size = result_size(&tunnel->answer);
    if (result != 0)
        fail_with_text(tunnel,
                       result < sizeof(results) / sizeof(results[0]) ? results[result] : "unknown error");
    else if (size > 0 && tunnel->answer.size >= size && check_no_trailing_data(tunnel, size))
        connected(tunnel);
}

static void read_socks(struct tunnel *tunnel)
{
    if (tunnel->answer.size < 2) return;
    uint8_t version = tunnel->stage == LOGGING_IN ? LOGIN_VERSION : SOCKS_VERSION;
    if (tunnel->answer.data[0] != version)
        fail_with_text(tunnel, "it does not speak SOCKS5");
    else if (tunnel->stage == CONNECTING)
        read_result(tunnel);
    else
        read_login(tunnel);
}

/* ---- callbacks of the transport ---- */

static void on_open(void *context)
{
    struct tunnel *tunnel = context;
    if (tunnel->proxy.kind == TUNNEL_SOCKS5)
        offer_logins(tunnel);
    else
        send_connect(tunnel);
}

static void on_read(void *context, struct bytes bytes)
{
    struct tunnel *tunnel = context;
    if (tunnel->answer.size + bytes.size > ANSWER_MAX) {
        fail_with_text(tunnel, "its answer is too long");
        return;
    }
    buf_append_bytes(&tunnel->answer, bytes);
    if (tunnel->proxy.kind == TUNNEL_SOCKS5)
        read_socks(tunnel);
    else
        read_http(tunnel);
}

struct tunnel *tunnel_open(struct transport *transport, const struct tunnel_proxy *proxy, const char *target,
                           void (*done)(void *context, struct transport *transport, struct error *error),
                           void *context)
{
    static const struct transport_handler handler = {.on_open = on_open,
                                                     .on_read = on_read,
                                                     .on_close = on_close};
    struct tunnel *tunnel = mem_zalloc(1, sizeof(*tunnel));
    tunnel->transport = transport;
    tunnel->proxy = tunnel_proxy_copy(proxy);
    tunnel->target = mem_strdup(target);
    tunnel->done = done;
    tunnel->context = context;
    tunnel->timer.run = on_timeout;
    loop_timer_set(transport_loop(transport), &tunnel->timer, clock_monotonic() + TIME_LIMIT);
    transport_set_handler(transport, &handler, tunnel);
    transport_start(transport);
    return tunnel;
}
