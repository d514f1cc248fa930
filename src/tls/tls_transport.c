/* A secure connection: a transport on top of another one, with OpenSSL between them.
 *
 *     inner on_read ──▶ input ──▶ SSL_read ──▶ second scratch ──▶ user's on_read
 *     user's output ──▶ records of up to 16 KiB ──▶ SSL_write ──▶ inner output ──▶ one system call
 *
 * OpenSSL reads from `input`, which refers to the bytes that have just arrived or to `held`, the rest that a
 * paused user left over. It writes directly to the inner transport's output chain. Small pieces of output are
 * joined, so that all frames of one turn of the loop form one record.
 */
#include "tls/tls_internal.h"

#include "base/buf.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/fair_queue.h"
#include "base/list.h"
#include "base/memory.h"
#include "net/connection_slots.h"
#include "tls/certificate.h"
#include "tls/tls_chain.h"
#include "tls/tls_names.h"
#include "tls/trust.h"

#include <assert.h>
#include <openssl/err.h>
#include <pthread.h>
#include <stdlib.h>
#include <time.h>

enum {
    RECORD_SIZE = SSL3_RT_MAX_PLAIN_LENGTH,
    /* Maximum encrypted output to queue; enough for one large system call. */
    BATCH_SIZE = 256 * 1024,
    RECORD_HANDSHAKE = 22,
    RECORD_ALERT = 21,
    VECTORS = 64,
    HANDSHAKE_STEPS_PER_TURN = 4,
    HANDSHAKES_MANY = 16, /* behind so many, a client may have given up */
};

struct secure {
    struct transport transport;
    struct tls *tls;
    struct transport *inner; /* NULL: closed */
    SSL *ssl;                /* NULL: no data has arrived yet */
    struct tls_handshake handshake;
    struct bytes input; /* input for OpenSSL; valid during a call */
    struct buf held;    /* input that waits for its turn in a handshake, or for a paused user */
    struct loop_deferred work;
    struct fair_item turn;   /* a server's handshake waits for its next step */
    struct loop_timer timer; /* limits the handshake */
    struct tls_address_check *check;
    char *common_name;
    LIST_ENTRY(secure) link; /* in `struct admitted`, if is_admitted */
    bool is_admitted;
    size_t ticket; /* of dependents.h */
    bool opened;
    bool looked_at; /* the first byte has been checked */
    bool says_why;  /* an alert was sent, so the inner transport must flush it before it closes */
    bool notified;  /* close_notify has been sent */
};

static struct secure *secure_of(struct transport *transport)
{
    return (struct secure *)transport;
}

/* ---- the BIO, through which OpenSSL reads `input` and writes to the inner transport's output ---- */

static int bio_read(BIO *bio, char *out, int size)
{
    struct secure *secure = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    size_t part = secure->input.size < (size_t)size ? secure->input.size : (size_t)size;
    if (part == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(out, secure->input.data, part);
    secure->input = bytes_of(secure->input.data + part, secure->input.size - part);
    return (int)part;
}

static int bio_write(BIO *bio, const char *data, int size)
{
    struct secure *secure = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (secure->inner == NULL) return -1;
    chain_append(transport_output(secure->inner), bytes_of(data, (size_t)size));
    return size;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH ? 1 : 0;
}

static BIO_METHOD *bio_method;

static void bio_method_make(void)
{
    bio_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "transport");
    assert(bio_method != NULL);
    BIO_meth_set_read(bio_method, bio_read);
    BIO_meth_set_write(bio_method, bio_write);
    BIO_meth_set_ctrl(bio_method, bio_control);
}

static bool make_ssl(struct secure *secure)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, bio_method_make);
    SSL *ssl = tls_connection_new(secure->tls, &secure->handshake);
    BIO *bio = ssl == NULL ? NULL : BIO_new(bio_method);
    if (bio == NULL) {
        SSL_free(ssl);
        return false;
    }
    BIO_set_data(bio, secure);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl, bio, bio);
    secure->ssl = ssl;
    return true;
}

/* ---- refused connections ---- */

static void log_rejected(const struct secure *secure, const struct error *error)
{
    const struct tls *tls = secure->tls;
    const char *server_name = secure->handshake.server_name;
    X509 *certificate = secure->handshake.certificate;
    if (certificate == NULL && secure->ssl != NULL) certificate = SSL_get0_peer_certificate(secure->ssl);
    struct tls_names names = {0};
    struct log_field fields[6];
    size_t count = 0;
    fields[count++] = LOG_STRING("remote-addr", transport_peer_address(&secure->transport));
    fields[count++] = LOG_STRING("server-name", server_name == NULL ? "" : server_name);
    if (certificate != NULL) {
        tls_names_read(certificate, &names);
        fields[count++] = LOG_STRINGS("ip-addresses", (const char *const *)names.ip, names.ip_count);
        fields[count++] = LOG_STRINGS("dns-names", (const char *const *)names.dns, names.dns_count);
    }
    fields[count++] = LOG_STRING("error", error->text);
    fields[count++] = log_code_field(tls->code);
    /* Port scans and health checks connect without sending anything. */
    enum log_level level = strcmp(error->text, "EOF") == 0 ? LOG_DEBUG : LOG_WARN;
    if (log_wants(tls->logger, level))
        log_emit(tls->logger, level, __FILE__, __LINE__, tls->message, fields, count);
    tls_names_deinit(&names);
}

static void break_off(struct secure *secure, struct error *error)
{
    secure->says_why = true;
    if (secure->opened && secure->tls->role == TLS_SERVER)
        log_warn(secure->tls->logger, "closing a connection that violates TLS",
                 LOG_STRING("remote-addr", transport_peer_address(&secure->transport)),
                 LOG_STRING("error", error->text));
    transport_failed(&secure->transport, error);
}

/* OpenSSL has detected an error and sent an alert. */
static void fail(struct secure *secure)
{
    break_off(secure, tls_error_take(&secure->handshake));
}

/* ---- reading ---- */

static void secure_flush(struct transport *transport);

/* The other side will send no more but still reads, so flush the output before closing. */
static void close_after_flush(struct secure *secure)
{
    struct transport *transport = &secure->transport;
    secure_flush(transport);
    if (transport->state != TRANSPORT_OPEN) return;
    (void)SSL_shutdown(secure->ssl);
    ERR_clear_error();
    transport_flush(secure->inner);
    transport_failed(transport, NULL);
}

/* OpenSSL has no more data. Everything read before has been delivered. */
static void reading_over(struct secure *secure, int status)
{
    if (secure->handshake.renegotiates)
        break_off(secure, error_new(ERROR_INVALID, "local error: tls: no renegotiation"));
    else if (status == SSL_ERROR_ZERO_RETURN)
        close_after_flush(secure);
    else if (status != SSL_ERROR_WANT_READ)
        fail(secure);
}

/* Decrypts as many records as fit into the scratch memory. */
static size_t read_records(struct secure *secure, uint8_t *plain, int *status)
{
    size_t used = 0;
    *status = SSL_ERROR_NONE;
    while (LOOP_SCRATCH_SIZE - used >= RECORD_SIZE) {
        size_t size = 0;
        ERR_clear_error();
        if (SSL_read_ex(secure->ssl, plain + used, LOOP_SCRATCH_SIZE - used, &size) != 1) {
            *status = SSL_get_error(secure->ssl, 0);
            break;
        }
        used += size;
    }
    return used;
}

static void read_on(struct secure *secure)
{
    struct transport *transport = &secure->transport;
    uint8_t *plain = loop_second_scratch(transport->loop);
    int status = SSL_ERROR_NONE;
    while (transport->state == TRANSPORT_OPEN && transport->reading && status == SSL_ERROR_NONE) {
        size_t size = read_records(secure, plain, &status);
        if (size > 0) transport_read_bytes(transport, bytes_of(plain, size));
    }
    if (transport->state == TRANSPORT_OPEN && status != SSL_ERROR_NONE) reading_over(secure, status);
    /* Reading can make OpenSSL write alerts and key updates. */
    if (transport->state == TRANSPORT_OPEN && transport_pending(secure->inner) > 0)
        transport_flush_later(secure->inner);
}

/* Keeps the unused input for later. */
static void keep_rest(struct secure *secure, bool from_held)
{
    struct bytes rest = secure->input;
    secure->input = BYTES_EMPTY;
    if (from_held)
        buf_consume(&secure->held, secure->held.size - rest.size);
    else if (rest.size > 0)
        buf_append_bytes(&secure->held, rest);
    if (secure->held.size == 0) buf_deinit(&secure->held);
}

static void read_held(struct secure *secure)
{
    secure->input = buf_bytes(&secure->held);
    read_on(secure);
    keep_rest(secure, true);
}

/* ---- writing ---- */

/* Returns the data for the next record as one contiguous run. If the first run fills a record or is all there
 * is, it is used in place; otherwise runs are joined in `room`. */
static struct bytes next_record(const struct chain *output, uint8_t room[RECORD_SIZE])
{
    struct bytes front = chain_front(output);
    if (front.size >= RECORD_SIZE) return bytes_of(front.data, RECORD_SIZE);
    if (front.size == output->size) return front;
    struct iovec vectors[VECTORS];
    size_t count = chain_vectors(output, vectors, VECTORS), size = 0;
    for (size_t i = 0; i < count && size < RECORD_SIZE; i++) {
        size_t part = vectors[i].iov_len < RECORD_SIZE - size ? vectors[i].iov_len : RECORD_SIZE - size;
        memcpy(room + size, vectors[i].iov_base, part);
        size += part;
    }
    return bytes_of(room, size);
}

static void encrypt(struct secure *secure)
{
    struct chain *output = &secure->transport.output;
    uint8_t room[RECORD_SIZE];
    while (output->size > 0 && transport_pending(secure->inner) < BATCH_SIZE) {
        struct bytes record = next_record(output, room);
        size_t written = 0;
        ERR_clear_error();
        if (SSL_write_ex(secure->ssl, record.data, record.size, &written) != 1) {
            fail(secure);
            return;
        }
        chain_consume(output, written);
        secure->transport.bytes_written += written;
    }
}

/* When everything is written, sends close_notify and lets the inner transport finish. */
static void finish_step(struct secure *secure)
{
    if (secure->transport.output.size == 0 && !secure->notified) {
        secure->notified = true;
        ERR_clear_error();
        (void)SSL_shutdown(secure->ssl);
        ERR_clear_error();
        transport_finish(secure->inner);
    }
}

static void secure_flush(struct transport *transport)
{
    struct secure *secure = secure_of(transport);
    if (secure->inner == NULL || secure->notified) return;
    do {
        encrypt(secure);
        if (transport->state >= TRANSPORT_CLOSING) return;
        transport_flush(secure->inner);
        if (transport->state >= TRANSPORT_CLOSING) return;
    } while (transport->output.size > 0 && transport_pending(secure->inner) == 0);
    transport_flushed(transport);
    if (transport->state == TRANSPORT_FINISHING) finish_step(secure);
}

/* ---- retired authorities and revoked certificates ---- */

/* A loop's connections that depend on a CA file. */
struct admitted {
    LIST_HEAD(, secure) list;
    struct loop_timer timer; /* set while the list is not empty */
    uint64_t retirements;    /* tls_authorities_retirements, when the list was last checked */
    size_t revocable;        /* the connections to which a revocation list applies */
};

static struct admitted *admitted_of(struct loop *loop)
{
    static const char key;
    return loop_local(loop, &key, sizeof(struct admitted));
}

static void close_if_retired(struct secure *secure)
{
    const struct tls *tls = secure->tls;
    const struct tls_handshake *handshake = &secure->handshake;
    if (secure->transport.state >= TRANSPORT_CLOSING) return;
    if (!tls_authorities_have_retired(tls->authorities, tls_handshake_anchor(handshake), handshake->shown))
        return;

    log_info(tls->logger, "closing a connection, because the CA of its certificate was retired",
             LOG_STRING("connections", tls->connections),
             LOG_STRING("remote-addr", transport_peer_address(&secure->transport)));
    transport_close(&secure->transport,
                    error_new(ERROR_UNAVAILABLE, "the CA that admitted the connection was retired"));
}

static void close_if_revoked(struct secure *secure)
{
    const struct tls *tls = secure->tls;
    if (tls->crl == NULL || secure->transport.state >= TRANSPORT_CLOSING) return;
    if (!tls_crl_has_revoked(tls->crl, secure->handshake.shown)) return;

    log_info(tls->logger, "closing a connection, because its certificate was revoked",
             LOG_STRING("connections", tls->connections),
             LOG_STRING("remote-addr", transport_peer_address(&secure->transport)));
    transport_close(&secure->transport,
                    error_new(ERROR_UNAVAILABLE, "the connection's certificate was revoked"));
}

static void check_admitted(struct loop *loop, struct loop_timer *timer)
{
    struct admitted *admitted = CONTAINER(timer, struct admitted, timer);
    uint64_t retirements = tls_authorities_retirements();
    loop_timer_set(loop, timer, clock_next_multiple(SECOND));
    bool may_be_retired = admitted->retirements != retirements;
    admitted->retirements = retirements;
    if (!may_be_retired && admitted->revocable == 0) return;

    struct secure *secure;
    LIST_FOREACH (secure, &admitted->list, link) {
        if (may_be_retired) close_if_retired(secure);
        close_if_revoked(secure);
    }
}

static void admitted_add(struct secure *secure)
{
    struct admitted *admitted = admitted_of(secure->transport.loop);
    admitted->timer.run = check_admitted;
    if (LIST_EMPTY(&admitted->list))
        loop_timer_set(secure->transport.loop, &admitted->timer, clock_next_multiple(SECOND));
    LIST_INSERT_HEAD(&admitted->list, secure, link);
    admitted->revocable += secure->tls->crl != NULL;
    secure->is_admitted = true;
}

static void admitted_remove(struct secure *secure)
{
    struct admitted *admitted = admitted_of(secure->transport.loop);
    LIST_REMOVE(secure, link);
    admitted->revocable -= secure->tls->crl != NULL;
    if (LIST_EMPTY(&admitted->list)) loop_timer_clear(secure->transport.loop, &admitted->timer);
    tls_authorities_leave(secure->tls->authorities, secure->ticket);
}

/* ---- handshake ---- */

static void opened(struct secure *secure)
{
    struct transport *transport = &secure->transport;
    secure->opened = true;
    loop_timer_clear(transport->loop, &secure->timer);
    if (secure->tls->role == TLS_SERVER) {
        const X509 *certificate = SSL_get0_peer_certificate(secure->ssl);
        if (certificate != NULL) secure->common_name = tls_names_common(certificate);
        if (certificate != NULL && secure->is_admitted)
            secure->ticket =
                tls_authorities_arrive(secure->tls->authorities, tls_handshake_anchor(&secure->handshake),
                                       secure->common_name, transport_peer_address(transport));
    }
    transport_opened(transport);
    if (transport->state != TRANSPORT_OPEN) return;
    if (secure->held.size > 0) read_held(secure);
    if (transport->state == TRANSPORT_OPEN && transport->reading) transport_read_start(secure->inner);
}

static void on_address_checked(void *context, struct error *error)
{
    struct secure *secure = context;
    secure->check = NULL;
    if (error != NULL)
        transport_failed(&secure->transport, error);
    else
        opened(secure);
}

/* Makes the checks that etcd makes after the handshake. */
static struct error *check_agreed(struct secure *secure, bool *waits)
{
    const struct tls *tls = secure->tls;
    const X509 *certificate = SSL_get0_peer_certificate(secure->ssl);
    struct error *error = NULL;
    *waits = false;
    if (tls->role == TLS_CLIENT) {
        const unsigned char *protocol;
        unsigned size;
        SSL_get0_alpn_selected(secure->ssl, &protocol, &size);
        if (secure->handshake.alpn == TLS_ALPN_H2 && size == 0)
            return error_new(ERROR_TLS, "credentials: cannot check peer: missing selected ALPN property");
        return NULL;
    }
    if (certificate != NULL && tls->check_address)
        *waits = !tls_address_check(secure->transport.loop, certificate,
                                    transport_peer_address(&secure->transport), &error, on_address_checked,
                                    secure, &secure->check);
    return error;
}

static void finish_handshake(struct secure *secure)
{
    bool waits;
    struct error *error = check_agreed(secure, &waits);
    if (error != NULL)
        transport_failed(&secure->transport, error);
    else if (!waits)
        opened(secure);
}

static void handshake_step(struct secure *secure)
{
    if (secure->ssl == NULL && !make_ssl(secure)) {
        transport_failed(&secure->transport, error_new(ERROR_LIMIT, "tls: out of memory"));
        return;
    }
    secure->input = buf_bytes(&secure->held);
    ERR_clear_error();
    int result = SSL_do_handshake(secure->ssl);
    int status = result == 1 ? SSL_ERROR_NONE : SSL_get_error(secure->ssl, result);
    keep_rest(secure, true);
    bool needs_file = secure->handshake.chain != NULL && secure->tls->authorities != NULL;
    if (needs_file && !secure->is_admitted) admitted_add(secure);
    transport_flush(secure->inner);
    if (secure->transport.state != TRANSPORT_HANDSHAKE) return;
    if (status == SSL_ERROR_NONE)
        finish_handshake(secure);
    else if (status == SSL_ERROR_WANT_READ)
        transport_read_start(secure->inner);
    else
        fail(secure);
}

static void on_work(struct loop *loop, struct loop_deferred *deferred)
{
    (void)loop;
    struct secure *secure = CONTAINER(deferred, struct secure, work);
    if (secure->transport.state == TRANSPORT_HANDSHAKE && !secure->opened && secure->check == NULL)
        handshake_step(secure);
    else if (secure->transport.state == TRANSPORT_OPEN && secure->held.size > 0)
        read_held(secure);
}

/* The handshakes of a loop's servers that have input to process. */
struct turns {
    struct fair_queue queue;
    struct loop_deferred work;
};

static struct turns *turns_of(struct loop *loop)
{
    static const char key;
    return loop_local(loop, &key, sizeof(struct turns));
}

/* A connection is not read while it waits, so its end would be noticed only after the expensive first step. */
static bool has_left_after_hello(struct secure *secure)
{
    char byte;
    return secure->ssl == NULL &&
           recv(transport_socket(secure->inner), &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0;
}

static void take_turns(struct loop *loop, struct loop_deferred *work)
{
    struct fair_queue *queue = &turns_of(loop)->queue;
    for (int i = 0; i < HANDSHAKE_STEPS_PER_TURN && queue->count > 0; i++) {
        struct secure *secure = CONTAINER(fair_queue_take(queue), struct secure, turn);
        if (queue->count >= HANDSHAKES_MANY && has_left_after_hello(secure))
            transport_close(&secure->transport, error_new(ERROR_CANCELED, "unexpected EOF"));
        else
            loop_defer(loop, &secure->work);
    }
    if (queue->count > 0) loop_defer_to_next_turn(loop, work);
}

static void wait_for_turn(struct secure *secure)
{
    if (fair_item_waits(&secure->turn)) return;
    struct turns *turns = turns_of(secure->transport.loop);
    fair_queue_put(&turns->queue, &secure->turn, connection_slot_path(&secure->transport), SLOT_PATH_DEPTH,
                   1);
    turns->work.run = take_turns;
    loop_defer_to_next_turn(secure->transport.loop, &turns->work);
}

/* The first byte reveals a peer that uses plain text. */
static bool looks_like_tls(struct secure *secure)
{
    secure->looked_at = true;
    return secure->held.data[0] == RECORD_HANDSHAKE || secure->held.data[0] == RECORD_ALERT;
}

static void read_for_handshake(struct secure *secure, struct bytes bytes)
{
    struct loop *loop = secure->transport.loop;
    buf_append_bytes(&secure->held, bytes);
    if (!secure->looked_at && !looks_like_tls(secure)) {
        transport_failed(&secure->transport,
                         error_new(ERROR_TLS, "tls: first record does not look like a TLS handshake"));
        return;
    }
    /* Stop reading until this data has been processed. */
    transport_read_stop(secure->inner);
    if (secure->check != NULL) return;
    if (secure->tls->role == TLS_SERVER)
        wait_for_turn(secure);
    else
        loop_defer(loop, &secure->work);
}

/* ---- callbacks of the inner transport ---- */

static void on_inner_open(void *context)
{
    struct secure *secure = context;
    if (secure->transport.state == TRANSPORT_HANDSHAKE && secure->tls->role == TLS_CLIENT)
        handshake_step(secure);
}

static void on_inner_read(void *context, struct bytes bytes)
{
    struct secure *secure = context;
    struct transport *transport = &secure->transport;
    if (transport->state == TRANSPORT_HANDSHAKE) {
        read_for_handshake(secure, bytes);
    } else if (transport->state == TRANSPORT_OPEN) {
        if (secure->held.size > 0 || !transport->reading) {
            buf_append_bytes(&secure->held, bytes);
            return;
        }
        if (transport_is_secure(secure->inner)) { /* its bytes, too, are in the second scratch memory */
            buf_append_bytes(&secure->held, bytes);
            read_held(secure);
            return;
        }
        secure->input = bytes;
        read_on(secure);
        keep_rest(secure, false);
    }
}

static void on_inner_drain(void *context)
{
    struct secure *secure = context;
    if (secure->transport.state == TRANSPORT_OPEN || secure->transport.state == TRANSPORT_FINISHING)
        secure_flush(&secure->transport);
}

static void on_inner_close(void *context, const struct error *error)
{
    struct secure *secure = context;
    struct transport *transport = &secure->transport;
    struct error *reason = NULL;
    if (error != NULL)
        reason = error_new(error->kind, "%s", error->text);
    else if (!secure->opened)
        reason =
            error_new(ERROR_UNAVAILABLE, "%s", secure->inner->bytes_read == 0 ? "EOF" : "unexpected EOF");
    secure->inner = NULL;
    if (transport->state < TRANSPORT_CLOSING)
        transport_close(transport, reason);
    else
        error_free(reason);
    transport_closed(transport);
}

static const struct transport_handler inner_handler = {
    .on_open = on_inner_open,
    .on_read = on_inner_read,
    .on_drain = on_inner_drain,
    .on_close = on_inner_close,
};

/* ---- operations of the outer transport ---- */

static void on_timeout(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct secure *secure = CONTAINER(timer, struct secure, timer);
    transport_close(&secure->transport, error_new(ERROR_TIMEOUT, "tls: handshake timed out"));
}

static void secure_start(struct transport *transport)
{
    struct secure *secure = secure_of(transport);
    loop_timer_set(transport->loop, &secure->timer, clock_monotonic() + secure->tls->handshake_timeout);
    if (secure->inner->state == TRANSPORT_NEW)
        transport_start(secure->inner);
    else
        on_inner_open(secure);
}

static void secure_read_enable(struct transport *transport, bool enable)
{
    struct secure *secure = secure_of(transport);
    /* During the handshake, reading continues even if the user has paused it. */
    if (secure->inner == NULL || transport->state != TRANSPORT_OPEN) return;
    if (!enable) {
        transport_read_stop(secure->inner);
        return;
    }
    if (secure->held.size > 0) loop_defer(transport->loop, &secure->work);
    transport_read_start(secure->inner);
}

static void secure_close(struct transport *transport)
{
    struct secure *secure = secure_of(transport);
    bool refused = !secure->opened && transport->error != NULL && transport->error->kind != ERROR_CANCELED;
    loop_timer_clear(transport->loop, &secure->timer);
    loop_defer_cancel(transport->loop, &secure->work);
    if (fair_item_waits(&secure->turn)) fair_queue_remove(&turns_of(transport->loop)->queue, &secure->turn);
    if (secure->check != NULL) tls_address_cancel(secure->check);
    secure->check = NULL;
    if (refused && secure->tls->role == TLS_SERVER) log_rejected(secure, transport->error);
    if (secure->inner == NULL) return;
    if (secure->says_why && secure->tls->role == TLS_SERVER) {
        transport_finish(secure->inner);
    } else {
        if (secure->says_why) transport_flush(secure->inner);
        transport_close(secure->inner, NULL);
    }
}

static void secure_free(struct transport *transport)
{
    struct secure *secure = secure_of(transport);
    SSL_free(secure->ssl);
    buf_deinit(&secure->held);
    if (secure->is_admitted) admitted_remove(secure);
    tls_handshake_deinit(&secure->handshake);
    free(secure->common_name);
    tls_free(secure->tls);
    free(secure);
}

static uint64_t secure_accepted(struct transport *transport)
{
    struct transport *inner = secure_of(transport)->inner;
    return inner == NULL ? transport->accepted : transport_accepted(inner);
}

static int secure_socket(struct transport *transport)
{
    struct transport *inner = secure_of(transport)->inner;
    return inner == NULL ? -1 : transport_socket(inner);
}

static struct bytes secure_alpn(struct transport *transport)
{
    const unsigned char *protocol = NULL;
    unsigned size = 0;
    const struct secure *secure = secure_of(transport);
    if (secure->ssl != NULL) SSL_get0_alpn_selected(secure->ssl, &protocol, &size);
    return bytes_of(protocol, size);
}

static const char *secure_peer_common_name(struct transport *transport)
{
    return secure_of(transport)->common_name;
}

static struct validity secure_peer_certificate_validity(struct transport *transport)
{
    const struct secure *secure = secure_of(transport);
    X509 *certificate = secure->ssl == NULL ? NULL : SSL_get0_peer_certificate(secure->ssl);
    if (certificate == NULL) return (struct validity){0};

    const STACK_OF(X509) *verified = secure->handshake.chain;
    return tls_chain_validity(certificate,
                              verified != NULL ? verified : SSL_get_peer_cert_chain(secure->ssl));
}

static const struct transport_operations operations = {
    .start = secure_start,
    .read_enable = secure_read_enable,
    .flush = secure_flush,
    .close = secure_close,
    .free = secure_free,
    .accepted = secure_accepted,
    .socket = secure_socket,
    .alpn = secure_alpn,
    .peer_common_name = secure_peer_common_name,
    .peer_certificate_validity = secure_peer_certificate_validity,
};

static const struct tls_handshake *handshake_of(struct transport *transport)
{
    static const struct tls_handshake none;
    return transport != NULL && transport->operations == &operations ? &secure_of(transport)->handshake
                                                                     : &none;
}

struct trust_path trust_path_of_peer(struct transport *transport)
{
    return trust_path_of(handshake_of(transport)->chain, handshake_of(transport)->shown);
}

void trust_peer_note(struct trust_peer *peer, struct transport *transport)
{
    STACK_OF(X509) *shown = handshake_of(transport)->shown;
    if (shown == NULL) return;
    sk_X509_pop_free(peer->shown, X509_free);
    peer->shown = X509_chain_up_ref(shown);
}

static struct transport *transport_new(struct tls *tls, enum tls_alpn alpn, struct transport *inner,
                                       const char *server_name)
{
    struct secure *secure = mem_zalloc(1, sizeof(*secure));
    transport_init(&secure->transport, &operations, inner->loop);
    secure->tls = tls;
    atomic_fetch_add(&tls->references, 1);
    secure->inner = inner;
    secure->transport.slot = inner->slot;
    secure->handshake.alpn = alpn;
    secure->work.run = on_work;
    secure->timer.run = on_timeout;
    if (tls->server_name != NULL) server_name = tls->server_name;
    if (tls->role == TLS_CLIENT)
        secure->handshake.server_name = mem_strdup(server_name == NULL ? "" : server_name);
    secure->transport.local_address = mem_strdup(transport_local_address(inner));
    secure->transport.peer_address = mem_strdup(transport_peer_address(inner));
    transport_set_handler(inner, &inner_handler, secure);
    return &secure->transport;
}

struct transport *tls_transport_new(void *tls, struct transport *inner, const char *server_name)
{
    return transport_new(tls, ((struct tls *)tls)->alpn, inner, server_name);
}

struct transport *tls_transport_new_http1(void *tls, struct transport *inner, const char *server_name)
{
    return transport_new(tls, TLS_ALPN_HTTP1, inner, server_name);
}
