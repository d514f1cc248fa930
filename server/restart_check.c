#include "server/restart_check.h"

#include "base/duration.h"
#include "base/memory.h"
#include "cluster/url.h"
#include "net/loop.h"
#include "server/conditions/conditions.h"
#include "server/security.h"
#include "tls/trust.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* How long to wait before warning of a removed CA that is still trusted. In this time the other members show
 * whether they still need that CA (server/peer/peer_trust.c). */
#define KEPT_CA_WARNING_DELAY (2500 * MILLISECOND)

/* ---- whether files have changed ---- */

static void stamp_file(void *stamp, const char *path, struct validity validity)
{
    struct stat status;
    uint64_t *sum = stamp;
    (void)validity;
    if (stat(path, &status) != 0) status = (struct stat){0};
    *sum = *sum * 31 + status.st_ino + (uint64_t)(status.st_ctim.tv_sec * SECOND + status.st_ctim.tv_nsec);
}

/* Returns a hash that changes when a TLS file or the configuration file changes. As a side effect, reloads
 * changed certificates and warns of unusable ones. */
static uint64_t stamp_files(const struct options *options, const struct security *security)
{
    const struct tls *const all[] = {security->client, security->metrics, security->peer};
    uint64_t stamp = 0;
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        if (all[i] != NULL) tls_visit_files(all[i], stamp_file, &stamp);
    if (security->peer != NULL)
        tls_visit_files(security->dial, stamp_file, &stamp);
    else
        tls_refresh(security->dial);
    stamp_file(&stamp, options->config_file, (struct validity){0});
    return stamp;
}

/* ---- the handshake between members ---- */

static struct error *shake_hands(const struct security *security, const char *text)
{
    struct cluster_url url;
    TRY(cluster_url_parse(bytes_from_string(text), &url));
    char *host = mem_printf("%.*s", (int)url.host.size, (const char *)url.host.data);
    struct error *error = tls_test_handshake(security->dial, security->peer, host);
    free(host);
    return error;
}

static void check_peers(struct restart_check *restart_check, const struct options *options,
                        const struct security *security, const struct logger *logger)
{
    struct cluster_urls urls = {0};
    bool has_refusal = false;
    error_free(cluster_urls_parse(options->initial_advertise_peer_urls, &urls));
    for (size_t i = 0; i < urls.count && i < 64 && !has_refusal; i++) {
        if (!security_is_asked(urls.items[i])) continue;
        struct error *error = shake_hands(security, urls.items[i]);
        if (error == NULL) restart_check->worked |= UINT64_C(1) << i;
        has_refusal = error != NULL && (restart_check->worked >> i & 1) != 0;
        if (has_refusal)
            log_warn(logger,
                     "new connections between this member and the others will be refused; fix its peer "
                     "certificate before any member restarts",
                     LOG_STRING("address", urls.items[i]), LOG_STRING("error", error->text));
        error_free(error);
    }

    if (restart_check->has_refusal && !has_refusal)
        log_info(logger, "the peer certificate is accepted again");
    restart_check->has_refusal = has_refusal;
    cluster_urls_deinit(&urls);
}

/* ---- CAs that are trusted, but not in their file ---- */

/* Describes in `text` which ports still trust a CA that was removed from its file, and which clients depend
 * on that CA. Returns whether one of this member's own certificates needs such a CA. */
static bool describe_kept_cas(const struct security *security, struct buf *text)
{
    /* limits for the list of clients, so that it fits in one line of a diagnosis */
    enum { CLIENTS_SIZE = 110, WITH_METRICS_SIZE = 140 };
    struct buf client = {0}, peer = {0}, clients = {0};
    enum trust_reason of_client =
        trust_describe_kept(security->client != NULL ? security->client : security->metrics, &client);
    enum trust_reason of_peer = trust_describe_kept(security->peer, &peer);
    if (of_peer == TRUST_RETIRED) of_peer = trust_describe_kept(security->dial, &peer);
    trust_list_dependents(security->client, CLIENTS_SIZE, &clients);
    trust_list_dependents(security->metrics, WITH_METRICS_SIZE, &clients);

    bool is_alike = bytes_equal(buf_bytes(&client), buf_bytes(&peer));
    if (client.size > 0)
        buf_printf(text, "%s: %s; clients that depend on it: %s",
                   is_alike ? "client and peer port" : "client port", buf_string(&client),
                   clients.size > 0 ? buf_string(&clients) : "none seen");
    if (peer.size > 0 && !is_alike)
        buf_printf(text, "%speer port: %s", text->size > 0 ? "; " : "", buf_string(&peer));

    buf_deinit(&client);
    buf_deinit(&peer);
    buf_deinit(&clients);
    return of_client == TRUST_FOR_OWN || of_peer == TRUST_FOR_OWN;
}

static void check_kept_authorities(struct restart_check *restart_check, const struct security *security,
                                   const struct logger *logger, int64_t now)
{
    struct buf text = {0};
    bool is_for_own = describe_kept_cas(security, &text);
    if (text.size == 0)
        restart_check->kept_since = 0;
    else if (restart_check->kept_since == 0)
        restart_check->kept_since = now;
    bool is_kept = text.size > 0 && (is_for_own || restart_check->has_kept_ca ||
                                     now - restart_check->kept_since >= KEPT_CA_WARNING_DELAY);

    if (is_kept)
        log_warn(restart_check->has_kept_ca ? &conditions_unlogged : logger,
                 "a CA that has left the CA file is still trusted", LOG_STRING("error", buf_string(&text)));
    else if (restart_check->has_kept_ca)
        log_info(logger, "no CA is trusted any more that has left the CA file");
    restart_check->has_kept_ca = is_kept;
    buf_deinit(&text);
}

/* Keeps the warning about an unusable CA file in the member's report. The log has that warning only once a
 * minute, and the renewal of any other CA file would clear it from the report. */
static void check_unusable_authorities(const struct security *security)
{
    const struct tls *const all[] = {security->client, security->metrics, security->dial};
    struct buf text = {0};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]) && text.size == 0; i++)
        if (trust_describe_failure(all[i], &text))
            log_warn(&conditions_unlogged,
                     "cannot use the new trusted authorities; keeping the previous ones",
                     LOG_STRING("error", buf_string(&text)));
    buf_deinit(&text);
}

/* ---- the configuration file ---- */

/* Whether the configuration file is a readable regular file. If not, it is skipped without a warning: it may
 * be generated for each start, be a pipe, or lie outside the sandbox. */
static bool can_be_read_again(const char *path)
{
    struct stat status;
    int file = stat(path, &status) == 0 && S_ISREG(status.st_mode) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    return file >= 0 && close(file) == 0;
}

static struct error *parse_file(const char *path)
{
    struct options_parsed parsed;
    char program[] = "etcd", *flag = mem_printf("--config-file=%s", path);
    struct error *error = options_parse(2, (char *[]){program, flag, NULL}, (char *[]){NULL}, &parsed);
    if (error == NULL) error = options_complete(&parsed);
    options_deinit(&parsed);
    free(flag);
    return error;
}

static void check_file(struct restart_check *restart_check, const char *path, const struct logger *logger)
{
    struct error *error = can_be_read_again(path) ? parse_file(path) : NULL;
    if (error != NULL)
        log_warn(logger, "this member would not start with its configuration file as it is now",
                 LOG_STRING("path", path), LOG_STRING("error", error->text));
    else if (restart_check->has_bad_file)
        log_info(logger, "the configuration file is valid again");
    restart_check->has_bad_file = error != NULL;
    error_free(error);
}

void restart_check_when_due(struct restart_check *restart_check, const struct options *options,
                            const struct security *security, const struct logger *logger)
{
    uint64_t stamp = stamp_files(options, security);
    int64_t now = clock_monotonic();
    check_kept_authorities(restart_check, security, logger, now);
    check_unusable_authorities(security);

    if (restart_check->at != 0 && stamp == restart_check->stamp && now - restart_check->at < MINUTE) return;
    restart_check->stamp = stamp;
    restart_check->at = now;
    if (security->peer != NULL) check_peers(restart_check, options, security, logger);
    check_file(restart_check, options->config_file, logger);
}
