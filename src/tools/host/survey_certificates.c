/* Checks each certificate of an installation the way the other end of a TLS connection would, and advises how
 * to renew the bad ones. */
#include "tools/host/survey_internal.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "tls/certificate.h"
#include "tls/tls_chain.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { FILES_MAX = 32, UNUSED_LISTED_MAX = 4 };

struct file {
    const char *path;
    enum certificate_role role;
    enum certificate_state state; /* the result of all checks except that of the validity dates */
    STACK_OF(X509) * chain;
    int64_t written;
    bool is_leftover; /* neither a setting nor the installer uses this file */
};

struct inventory {
    struct survey *survey;
    struct file files[FILES_MAX];
    size_t count;
    STACK_OF(X509) * relied_on; /* the certificates in verified chains; borrowed from `files` */
    /* the usage and host name required of the last certificate found to lack one of them */
    struct tls_purpose unmet;
};

/* ---- Reading and checking the certificate files ---- */

/* Reads a certificate file into the inventory, and returns its entry; NULL if the file is skipped, as when
 * there is no path. A file that is added again keeps its first role. */
static struct file *add_file(struct inventory *inventory, const char *path, enum certificate_role role)
{
    const struct survey *survey = inventory->survey;
    if (!string_is_set(path) || inventory->count == FILES_MAX) return NULL;
    /* A path through /proc/PID/root is gone once the process has exited. */
    if (survey->member->pid == 0 && string_starts_with(host_plain_path(survey->host, path), "/proc/"))
        return NULL;
    for (size_t i = 0; i < inventory->count; i++)
        if (strcmp(inventory->files[i].path, path) == 0) return &inventory->files[i];

    struct file *file = &inventory->files[inventory->count++];
    struct stat status;
    int opened = path == survey->api_server.cert || path == survey->api_server.ca
                     ? host_open(path)
                     : host_member_open(survey->member, path);
    *file = (struct file){.path = path, .role = role};
    if (opened < 0)
        file->state = errno == ENOENT ? CERTIFICATE_MISSING : CERTIFICATE_UNREADABLE;
    else if (fstat(opened, &status) == 0)
        file->written = status.st_ctime * SECOND + status.st_ctim.tv_nsec;

    file->chain = host_read_chain(opened);
    if (opened >= 0 && sk_X509_num(file->chain) == 0) file->state = CERTIFICATE_DAMAGED;
    return file;
}

/* Whether the file verifies against the CAs in `authorities`; true if there are no CAs. The validity dates
 * are checked later, by certificate_row. */
static bool verify_chain(struct inventory *inventory, const struct file *file, const struct file *authorities)
{
    if (authorities == NULL || sk_X509_num(authorities->chain) == 0) return true;
    STACK_OF(X509) *chain = tls_chain_in_use(file->chain, authorities->chain);
    bool is_good = chain != NULL;
    for (int i = 0; !file->is_leftover && i < sk_X509_num(chain); i++)
        sk_X509_push(inventory->relied_on, sk_X509_value(chain, i));
    sk_X509_free(chain);
    return is_good;
}

/* Reports a CA file against which the member's certificate does not verify. Reports nothing if the CA file
 * may be meant only for verifying clients. */
static void report_mismatched_ca(const struct survey *survey, const struct file *file,
                                 enum certificate_role role, const struct file *authorities)
{
    const X509_NAME *issuer = X509_get_issuer_name(sk_X509_value(file->chain, sk_X509_num(file->chain) - 1));
    if (role == CERTIFICATE_OF_PEER ||
        (role == CERTIFICATE_OF_SERVER && X509_find_by_subject(authorities->chain, issuer) != NULL))
        ADD_FACT(HOST_CA_UNFIT, .value = (double)authorities->written / SECOND,
                 .text = host_plain_path(survey->host, authorities->path));
}

static enum certificate_state check_key(const struct survey *survey, const struct file *file,
                                        const char *path)
{
    if (path[0] == 0) return CERTIFICATE_GOOD;
    int opened = path == survey->api_server.key ? host_open(path) : host_member_open(survey->member, path);
    if (opened < 0) return errno == ENOENT ? CERTIFICATE_WRONG_KEY : CERTIFICATE_NOT_CHECKED;

    return host_check_key(opened, sk_X509_value(file->chain, 0));
}

enum pair_trait {
    KNOWN_CA = 1 << 0, /* the other side is known to trust the same CAs as this host */
    LEFTOVER = 1 << 1,
};

static const struct tls_purpose client_purpose = {.dials = true};

/* Returns the usage and host name that a certificate needs to be served at `urls`. A client needs only one
 * working URL, so a host name that the certificate covers is preferred. URLs of other machines impose no
 * name, because they may lead to a proxy with its own certificate. */
static struct tls_purpose purpose_for_urls(const struct survey *survey, const struct file *file,
                                           struct words urls)
{
    struct tls_purpose purpose = {.accepts = true};
    for (size_t i = 0; i < urls.count && file != NULL; i++) {
        const struct host_url url = host_url_parse(survey->arena, word_string(&urls, i));
        if (!url.is_secure || url.is_socket || host_is_wildcard(url.name)) continue;
        if (tls_chain_fit(file->chain, NULL, (struct tls_purpose){.host = url.name}) == TLS_FITS)
            return (struct tls_purpose){.accepts = true, .host = url.name};
        if (purpose.host == NULL && host_has_url(word_string(&urls, i))) purpose.host = url.name;
    }
    return purpose;
}

/* Returns the usage and host name that the other members require of the --peer-cert-file. They dial the URL
 * in the member list, which may differ from --initial-advertise-peer-urls by now. Without a CA file, no name
 * is required here: the members then request no client certificate, and may expect the name used in DNS
 * discovery. */
static struct tls_purpose purpose_for_peers(const struct survey *survey, const struct file *file)
{
    const char *const *settings = survey->member->settings;
    if (survey_is_alone(survey) || settings[HOST_PEER_CA][0] == 0)
        return (struct tls_purpose){.accepts = true};

    struct words urls = host_setting_list(survey->member, HOST_ADVERTISE_PEER_URLS, survey->arena);
    const char *listed = survey->subject->peer_url;
    if (strstr(settings[HOST_ADVERTISE_PEER_URLS], listed) == NULL) {
        urls = (struct words){0};
        words_add(&urls, survey->arena, bytes_from_string(listed));
    }
    struct tls_purpose purpose = purpose_for_urls(survey, file, urls);
    purpose.dials = settings[HOST_PEER_CLIENT_CERT][0] == 0 && urls.count > 0 &&
                    host_url_parse(survey->arena, word_string(&urls, 0)).is_secure;
    return purpose;
}

static void add_pair(struct inventory *inventory, struct host_pair pair, enum certificate_role role,
                     struct tls_purpose purpose, const struct file *authorities, unsigned traits)
{
    size_t known = inventory->count;
    struct file *file = add_file(inventory, pair.cert, role);
    if (file == NULL || ((traits & LEFTOVER) != 0 && inventory->count == known)) return;
    file->is_leftover = (traits & LEFTOVER) != 0;
    /* the file was added as a CA first, so it is self-signed */
    if (file->role == CERTIFICATE_OF_CA) file->role = role;
    if (file->state > CERTIFICATE_NOT_CHECKED) return;

    enum tls_fit fit = tls_chain_fit(file->chain, authorities == NULL ? NULL : authorities->chain, purpose);
    if (fit != TLS_FITS && !file->is_leftover) inventory->unmet = purpose;
    bool is_verified = verify_chain(inventory, file, authorities);
    if (!is_verified && authorities->written > file->written)
        report_mismatched_ca(inventory->survey, file, role, authorities);
    if (!is_verified && (traits & KNOWN_CA) != 0)
        file->state = CERTIFICATE_WRONG_ISSUER;
    else if (fit != TLS_FITS)
        file->state = fit == TLS_LACKS_USAGE ? CERTIFICATE_WRONG_USE : CERTIFICATE_WRONG_NAME;
    else
        file->state = check_key(inventory->survey, file, pair.key);
    if (!is_verified && file->state == CERTIFICATE_GOOD) file->state = CERTIFICATE_NOT_CHECKED;
}

/* Returns the role in which the installer uses a file that no setting names, or CERTIFICATE_ROLES if it is unused. */
static enum certificate_role installed_role(const struct survey *survey, const char *path)
{
    static const struct {
        enum host_installer installer;
        enum certificate_role role;
        const char *name;
    } files[] = {{HOST_BY_KUBEADM, CERTIFICATE_OF_CLIENT, "healthcheck-client.crt"},
                 {HOST_BY_KUBEADM, CERTIFICATE_OF_API_SERVER, "apiserver-etcd-client.crt"},
                 {HOST_BY_K3S, CERTIFICATE_OF_API_SERVER, "client.crt"},
                 {HOST_BY_RKE2, CERTIFICATE_OF_API_SERVER, "client.crt"}};
    for (size_t i = 0; i < ARRAY_COUNT(files); i++)
        if (files[i].installer == installer_of(survey->member) &&
            strcmp(files[i].name, path_base_name(path)) == 0 &&
            (files[i].role != CERTIFICATE_OF_API_SERVER || survey->api_server.cert == NULL))
            return files[i].role;
    return CERTIFICATE_ROLES;
}

/* Adds the client certificates that are in the usual places. */
static void add_clients(struct inventory *inventory, const struct file *ca)
{
    const struct survey *survey = inventory->survey;
    const struct host_member *member = survey->member;
    struct host_pair pairs[HOST_PAIRS_MAX];
    size_t count = host_list_pairs(member, survey->arena, pairs);

    for (const struct host_pair *pair = pairs; pair < pairs + count; pair++) {
        bool is_own = strcmp(pair->cert, member->settings[HOST_CERT]) == 0 ||
                      strcmp(pair->cert, member->settings[HOST_PEER_CERT]) == 0;
        if (is_own || access(pair->cert, F_OK) != 0) continue;

        enum certificate_role role = installed_role(survey, pair->cert);
        if (role != CERTIFICATE_ROLES)
            add_pair(inventory, *pair, role, client_purpose, ca, KNOWN_CA);
        else if (access(pair->key, F_OK) == 0)
            add_pair(inventory, *pair, CERTIFICATE_OF_CLIENT, client_purpose, ca,
                     pair->cert == member->client_cert ? 0 : LEFTOVER);
    }
}

static void fill_inventory(struct inventory *inventory)
{
    const struct survey *survey = inventory->survey;
    const struct host_api_server *api = &survey->api_server;
    const char *const *settings = survey->member->settings;
    /* installers that can renew certificates give all hosts the same CAs */
    unsigned shared = STEP(RENEW)[0] != 0 ? KNOWN_CA : 0;

    const struct file *ca = add_file(inventory, settings[HOST_CA], CERTIFICATE_OF_CA);
    const struct file *peer_ca = add_file(inventory, settings[HOST_PEER_CA], CERTIFICATE_OF_CA);
    const struct file *api_ca = add_file(inventory, api->ca, CERTIFICATE_OF_CA);
    const struct file *server = add_file(inventory, settings[HOST_CERT], CERTIFICATE_OF_SERVER);
    const struct file *peer = add_file(inventory, settings[HOST_PEER_CERT], CERTIFICATE_OF_PEER);

    add_pair(inventory, (struct host_pair){settings[HOST_CERT], settings[HOST_KEY]}, CERTIFICATE_OF_SERVER,
             purpose_for_urls(survey, server,
                              host_setting_list(survey->member, HOST_ADVERTISE_URLS, survey->arena)),
             api_ca != NULL ? api_ca : ca, api_ca != NULL ? KNOWN_CA : shared);
    add_pair(inventory, (struct host_pair){settings[HOST_PEER_CERT], settings[HOST_PEER_KEY]},
             CERTIFICATE_OF_PEER, purpose_for_peers(survey, peer), peer_ca, shared);
    add_pair(inventory, (struct host_pair){settings[HOST_PEER_CLIENT_CERT], settings[HOST_PEER_CLIENT_KEY]},
             CERTIFICATE_OF_PEER, client_purpose, peer_ca, shared);
    add_pair(inventory, (struct host_pair){api->cert, api->key}, CERTIFICATE_OF_API_SERVER, client_purpose,
             ca, KNOWN_CA);
    add_pair(inventory, (struct host_pair){settings[HOST_CLIENT_CERT], settings[HOST_CLIENT_KEY]},
             CERTIFICATE_OF_CLIENT, client_purpose, ca, KNOWN_CA);
    if (host_wants_certificate(survey->member)) add_clients(inventory, ca);
}

/* ---- Reporting the certificates, with advice on renewal ---- */

/* Whether the certificate at index `at` of a file is in use. A CA bundle may also hold CAs that nothing
 * relies on any more. */
static bool is_needed(const struct inventory *inventory, const struct file *file, int at)
{
    if (file->is_leftover) return false;
    if (file->role == CERTIFICATE_OF_CA ? sk_X509_num(file->chain) <= 1 : at == 0) return true;
    for (int i = 0; i < sk_X509_num(inventory->relied_on); i++)
        if (sk_X509_value(inventory->relied_on, i) == sk_X509_value(file->chain, at)) return true;
    return false;
}

static struct model_certificate certificate_row(const struct inventory *inventory, const struct file *file,
                                                int at)
{
    const struct survey *survey = inventory->survey;
    const X509 *certificate = sk_X509_value(file->chain, at);
    struct model_certificate row = {.role = at == 0 ? file->role : CERTIFICATE_OF_CA,
                                    .state = at == 0 ? file->state : CERTIFICATE_GOOD,
                                    .is_needed = is_needed(inventory, file, at),
                                    .position = (unsigned)at + 1,
                                    .path = host_plain_path(survey->host, file->path)};
    if (certificate == NULL) return row;

    int64_t now = time(NULL);
    row.begins = certificate_seconds(X509_get0_notBefore(certificate));
    row.ends = certificate_seconds(X509_get0_notAfter(certificate));
    if (row.state <= CERTIFICATE_NOT_CHECKED)
        row.state = row.ends < now     ? CERTIFICATE_EXPIRED
                    : row.begins > now ? CERTIFICATE_NOT_YET_VALID
                    : validity_urgency(certificate_validity(certificate), now) != VALIDITY_FRESH
                        ? CERTIFICATE_ENDS_SOON
                        : row.state;
    return row;
}

/* Returns a command that extends a CA's validity by re-signing it with the same key, so that the certificates it has
 * issued stay valid. Returns "" if that is not possible on this host. */
static const char *extend_ca_command(const struct survey *survey, const struct file *file)
{
    const char *dot = strrchr(file->path, '.');
    if (dot == NULL || sk_X509_num(file->chain) != 1 ||
        (X509_get_extension_flags(sk_X509_value(file->chain, 0)) & EXFLAG_SS) == 0)
        return "";

    const char *stem = TEXT("%.*s", (int)(dot - file->path), file->path), *key = TEXT("%s.key", stem);
    if (access(key, F_OK) != 0) key = TEXT("%s-key.pem", stem);
    if (access(key, F_OK) != 0 || check_key(survey, file, key) != CERTIFICATE_GOOD) return "";

    const char *name = installer_path(survey->host, path_base_name(file->path), survey->arena);
    return TEXT("cd %s && cp %s %s.old && openssl x509 -in %s.old -signkey %s -days 3650 -out %s",
                installer_path(survey->host, host_beside(survey->arena, file->path, ""), survey->arena), name,
                name, name, installer_path(survey->host, path_base_name(key), survey->arena), name);
}

/* Returns advice on how to renew the `count` CAs that need it. `last` is the file that holds the last such
 * CA. */
static const char *authority_advice(const struct survey *survey, const struct file *last, size_t count)
{
    if (last->state != CERTIFICATE_GOOD && last->role == CERTIFICATE_OF_CA)
        return "copy the CA from another member or from a backup";
    if (STEP(ROTATE_CA)[0] != 0)
        return TEXT("replace the CA as the manual of %s describes under \"%s\"", STEP(NAME), STEP(ROTATE_CA));

    const char *command = count == 1 ? extend_ca_command(survey, last) : "";
    if (command[0] != 0) return TEXT("run `%s`", command);
    return "have each of these CAs signed again with the same key";
}

/* Advises how to renew the leaf certificates. An installer derives the new certificate from the old one, so the old
 * one must exist and be of the right kind (`are_renewable`). */
static void advise_on_leaves(const struct survey *survey, bool are_renewable, struct tls_purpose unmet)
{
    const char *usages = !unmet.dials    ? "serverAuth"
                         : unmet.accepts ? "serverAuth and clientAuth"
                                         : "clientAuth";
    const char *how = !unmet.accepts && !unmet.dials ? "(certificates.md)"
                      : unmet.host == NULL           ? TEXT("with %s", usages)
                                                     : TEXT("for %s, with %s", unmet.host, usages);
    bool is_rancher = survey->member->distribution != HOST_BY_HAND;
    if (STEP(RENEW)[0] != 0 && (are_renewable || is_rancher))
        ADD_FACT(HOST_RENEW, .text = TEXT("run `%s`", STEP(RENEW)));
    else
        ADD_FACT(HOST_RENEW, .text = TEXT("restore each of these certificates with its key, or issue it "
                                          "again %s; that needs no restart",
                                          how));
    if (is_rancher) ADD_FACT(HOST_RENEW_STOPS);
}

static void advise_on_clients(const struct survey *survey)
{
    const char *unit = survey->api_server.unit;
    if (string_is_set(unit))
        ADD_FACT(HOST_RESTART_CLIENTS, .text = TEXT("the API server with `systemctl restart %s`",
                                                    installer_path(survey->host, unit, survey->arena)));
    else if (unit != NULL && STEP(RESTART_CLIENTS)[0] != 0)
        ADD_FACT(HOST_RESTART_CLIENTS, .text = TEXT("the control plane with `%s`", STEP(RESTART_CLIENTS)));
    else if (survey->member->distribution == HOST_BY_HAND)
        ADD_FACT(HOST_RESTART_CLIENTS, .text = "any client that uses these files, such as an API server");
}

void survey_certificates(struct survey *survey)
{
    struct inventory inventory = {.survey = survey, .relied_on = sk_X509_new_null()};
    const char *const *settings = survey->member->settings;
    const struct file *authority = NULL;
    size_t authorities = 0, leaves = 0;
    bool are_renewable = true;
    fill_inventory(&inventory);

    for (const struct file *file = inventory.files; file < inventory.files + inventory.count; file++)
        for (int at = 0, spares = 0; at < MAX(1, sk_X509_num(file->chain)); at++) {
            const struct model_certificate row = certificate_row(&inventory, file, at);
            if (row.is_needed || spares++ < UNUSED_LISTED_MAX)
                host_report_write_certificate(survey->out, &row);
            if (row.is_needed) survey->renewed = MAX(survey->renewed, file->written);
            if (!row.is_needed || row.state < CERTIFICATE_ENDS_SOON) continue;

            if (row.role == CERTIFICATE_OF_CA) authority = file;
            *(row.role == CERTIFICATE_OF_CA ? &authorities : &leaves) += 1;
            are_renewable &= row.role == CERTIFICATE_OF_CA || row.state < CERTIFICATE_WRONG_USE;
            /* No installer renews the files of --client-cert-file and --peer-client-cert-file. */
            are_renewable &=
                file->path != settings[HOST_CLIENT_CERT] && file->path != settings[HOST_PEER_CLIENT_CERT];
        }

    if (authority != NULL) ADD_FACT(HOST_RENEW_CA, .text = authority_advice(survey, authority, authorities));
    if (leaves > 0) advise_on_leaves(survey, are_renewable, inventory.unmet);
    advise_on_clients(survey);

    sk_X509_free(inventory.relied_on);
    for (size_t i = 0; i < inventory.count; i++) sk_X509_pop_free(inventory.files[i].chain, X509_free);
    ERR_clear_error();
}
