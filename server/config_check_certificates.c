/* Checks the certificates that the dry run of startup has loaded, as clients and other members would check
 * them. */
#include "server/config_check.h"

#include "base/iso_time.h"
#include "cluster/url.h"
#include "server/server_internal.h"
#include "tls/certificate.h"
#include "tls/tls_chain.h"
#include "tls/tls_files.h"

#include <time.h>

/* Checks the validity period, usage and host name of the certificate in `path`. The chain is not verified,
 * because clients may trust a CA that the member does not know. */
static struct error *check_server_certificate(const char *path, const char *host)
{
    STACK_OF(X509) *chain = NULL;
    TRY(tls_certificates_read(path, &chain));
    X509 *certificate = sk_X509_value(chain, 0);
    enum tls_fit fit = tls_chain_fit(chain, NULL, (struct tls_purpose){.accepts = true, .host = host});
    struct error *error = NULL;
    if (certificate_validity(certificate).ends <= time(NULL))
        error = error_new(ERROR_TLS, "%s has expired; renew it", path);
    else if (certificate_seconds(X509_get0_notBefore(certificate)) > time(NULL))
        error = error_new(ERROR_TLS, "%s is not valid yet; check the clocks", path);
    else if (fit == TLS_LACKS_USAGE)
        error = error_new(ERROR_TLS, "%s lacks the usage serverAuth; issue it again", path);
    else if (fit == TLS_LACKS_NAME)
        error = error_new(ERROR_TLS, "%s is not valid for %s; issue it with that name, or correct the URL",
                          path, host);
    sk_X509_pop_free(chain, X509_free);
    return error;
}

static void check_url(struct config_check *check, const struct security *security,
                      const struct options_tls *files, struct bytes text)
{
    struct cluster_url url;
    if (!bytes_starts_with(text, BYTES_LITERAL("https:")) || !call_succeeds(cluster_url_parse(text, &url)))
        return;
    const char *host = arena_string(check->arena, url.host);
    if (!config_check_expect(check, arena_string(check->arena, text),
                             check_server_certificate(files->cert_file, host)))
        return;

    if (files == &check->options->peer_tls)
        config_check_expect(check, "members with these --peer-* settings would refuse this one's certificate",
                            tls_test_handshake(security->dial, security->peer, host));
}

static void check_expiry(void *check, const char *path, struct validity validity)
{
    if (validity_urgency(validity, time(NULL)) != VALIDITY_FRESH)
        config_check_warn(check, path,
                          error_new(ERROR_TLS, "a certificate in it is valid only until %s; renew it",
                                    iso_time_of_seconds(validity.ends, 0, ISO_UTC).text));
}

/* Checks that the revocation list can be loaded. Otherwise the member would start, but refuse every
 * handshake. */
static struct error *check_revocations(const char *path)
{
    if (*path == '\0') return NULL;
    struct tls_crl_file *list = tls_crl_open(path, &log_discard);
    struct error *error = tls_crl_check(list, NULL);
    tls_crl_free(list);
    return error;
}

void config_check_certificates(struct config_check *check)
{
    const struct options *given = check->options;
    const struct security security = check->server->security;
    if (*given->client_tls.cert_file != '\0' && security.client != NULL) {
        for (struct bytes rest = bytes_from_string(given->advertise_client_urls); rest.size > 0;)
            check_url(check, &security, &given->client_tls, bytes_split(&rest, ','));
        tls_visit_files(security.client, check_expiry, check);
        config_check_expect(check, "--client-crl-file", check_revocations(given->client_tls.crl_file));
    }
    if (*given->peer_tls.cert_file != '\0' && security.peer != NULL) {
        for (struct bytes rest = bytes_from_string(given->initial_advertise_peer_urls); rest.size > 0;)
            check_url(check, &security, &given->peer_tls, bytes_split(&rest, ','));
        tls_visit_files(security.peer, check_expiry, check);
        config_check_expect(check, "--peer-crl-file", check_revocations(given->peer_tls.crl_file));
    }
}
