#include "shell/offline/cert_setup.h"

#include "base/arena_text.h"
#include "base/array.h"
#include "base/command_line.h"
#include "base/cstring.h"
#include "base/error_combine.h"
#include "base/text.h"
#include "fs/fs.h"
#include "fs/output_file.h"
#include "tls/pem.h"
#include "tls/tls.h"
#include "tls/tls_names.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#define TLS_FOLDER      "/etc/etcd/tls"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

enum { COMMON_NAME_MAX = 64, DNS_NAME_MAX = 253, HOSTS_MAX = 100, CLIENT_PORT = 2379, PEER_PORT = 2380 };

/* ---- parsing and checking holders (members and clients) ---- */

static bool has_only(const char *text, const char *letters)
{
    return text[strspn(text, letters)] == '\0';
}

/* check_name and check_host return an error message, or NULL. */
static const char *check_name(const char *name, bool is_member, struct arena *arena)
{
    if (*name == '\0' || strlen(name) > COMMON_NAME_MAX) return "a name has 1 to 64 bytes";
    if (*name == '.' || strchr(name, '/') != NULL || string_ends_with(name, ".key") ||
        string_ends_with(name, ".crt"))
        return "the name becomes a directory, so it cannot have a slash, begin with a dot, or end in .key or "
               ".crt";
    if (is_member)
        return has_only(name, NAME_CHARACTERS) ? NULL : "a member's name has only letters, digits and - _ .";

    if (strcmp(name, CERT_MEMBER_NAME) == 0)
        return "members know each other by this name, so no client may have it";
    if (tls_names_is_ip(name)) return "write a member as NAME=HOST";
    bool is_text = text_is_utf8(bytes_from_string(name)) && strcmp(arena_escape_line(arena, name), name) == 0;
    return is_text ? NULL : "a client's name must be printable UTF-8";
}

static const char *check_host(const char *host, size_t index)
{
    if (index >= HOSTS_MAX) return "a member has at most 100 hosts";
    if (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0)
        return "give the address at which others reach the member";
    if (*host != '[' && tls_names_is_ip(host)) return NULL;
    if (strchr(host, ':') != NULL)
        return "give only names and addresses, without a scheme, a port, IP: or DNS:";

    bool is_wildcard = string_starts_with(host, "*.");
    if (is_wildcard && index == 0) return "the first host is used in URLs, so it cannot be a wildcard";
    const char *name = is_wildcard ? host + 2 : host;
    bool is_name =
        has_only(name, NAME_CHARACTERS) && !has_only(name, "0123456789.") && strlen(host) <= DNS_NAME_MAX;
    bool has_empty_label = *name == '.' || strstr(name, "..") != NULL || string_ends_with(name, ".");
    return is_name && !has_empty_label ? NULL
                                       : "each host must be an IP address, or a DNS name without a final dot";
}

bool cert_host_equal(const char *one, const char *other)
{
    struct in6_addr a, b;
    if (inet_pton(AF_INET6, one, &a) == 1 && inet_pton(AF_INET6, other, &b) == 1)
        return IN6_ARE_ADDR_EQUAL(&a, &b);
    return strcasecmp(one, other) == 0;
}

bool cert_holder_has_host(const struct cert_holder *holder, const char *host)
{
    for (size_t i = 0; i < holder->host_count; i++)
        if (cert_host_equal(holder->hosts[i], host)) return true;
    return false;
}

void cert_holder_add_host(struct cert_holder *holder, const char *host, struct arena *arena)
{
    if (cert_holder_has_host(holder, host)) return;
    ARRAY_ADD_IN(arena, holder->hosts, holder->host_count, arena_strdup(arena, host));
}

struct error *cert_holder_parse(const char *word, struct arena *arena, struct cert_holder *holder)
{
    char *rest = arena_strdup(arena, word);
    *holder = (struct cert_holder){.name = strsep(&rest, "=")};
    const char *mistake = check_name(holder->name, rest != NULL, arena);
    while (mistake == NULL && rest != NULL) {
        rest += strspn(rest, " ");
        const char *host = strsep(&rest, ",");
        if (*host == '[' && string_ends_with(host, "]"))
            host = arena_string(arena, bytes_of(host + 1, strlen(host) - 2));
        mistake = check_host(host, holder->host_count);
        cert_holder_add_host(holder, host, arena);
    }
    if (mistake != NULL)
        return error_new(ERROR_INVALID, "\"%s\": %s", arena_escape_line(arena, word), mistake);

    if (holder->host_count == 0) return NULL;
    cert_holder_add_host(holder, "localhost", arena);
    cert_holder_add_host(holder, "127.0.0.1", arena);
    return NULL;
}

/* ---- the environment files etcd.env and etcdctl.env ---- */

static const char *url_of(const char *host, int port, struct arena *arena)
{
    return arena_printf(arena, strchr(host, ':') != NULL ? "https://[%s]:%d" : "https://%s:%d", host, port);
}

/* Returns the members' URLs with this port, comma separated. Peer URLs are written as NAME=URL, for
 * --initial-cluster. */
static const char *urls_of(const struct cert_holder *holders, size_t count, int port, struct arena *arena)
{
    struct buf list = {0};
    for (size_t i = 0; i < count; i++) {
        if (holders[i].host_count == 0) continue;
        if (list.size > 0) buf_append_byte(&list, ',');
        if (port == PEER_PORT) buf_printf(&list, "%s=", holders[i].name);
        buf_append_string(&list, url_of(holders[i].hosts[0], port, arena));
    }
    return arena_take_text(arena, &list);
}

static void write_urls(struct buf *out, const char *host, struct arena *arena)
{
    const char *bound = tls_names_is_ip(host) ? host : "0.0.0.0";
    buf_printf(out, "ETCD_LISTEN_CLIENT_URLS=%s", url_of(bound, CLIENT_PORT, arena));
    if (bound == host && !string_starts_with(host, "127."))
        buf_printf(out, ",%s", url_of("127.0.0.1", CLIENT_PORT, arena));
    buf_printf(out, "\nETCD_ADVERTISE_CLIENT_URLS=%s\n", url_of(host, CLIENT_PORT, arena));
    buf_printf(out, "ETCD_LISTEN_PEER_URLS=%s\n", url_of(bound, PEER_PORT, arena));
    buf_printf(out, "ETCD_INITIAL_ADVERTISE_PEER_URLS=%s\n", url_of(host, PEER_PORT, arena));
}

static void write_member(struct buf *out, const struct cert_holder *member, const char *cluster,
                         struct arena *arena)
{
    /* Give the member its own data directory, because the systemd unit's default one may hold the
     * single-member cluster that the package started at installation. */
    buf_printf(out, "ETCD_NAME=%s\nETCD_DATA_DIR=/var/lib/etcd/%s.etcd\n", member->name, member->name);
    write_urls(out, member->hosts[0], arena);
    if (*cluster != '\0') buf_printf(out, "ETCD_INITIAL_CLUSTER=%s\n", cluster);
    buf_printf(out, "ETCD_INITIAL_CLUSTER_STATE=%s\n", *cluster != '\0' ? "new" : "existing");

    static const char *const settings[] = {"CERT_FILE=" TLS_FOLDER "/tls.crt",
                                           "KEY_FILE=" TLS_FOLDER "/tls.key",
                                           "TRUSTED_CA_FILE=" TLS_FOLDER "/ca.crt", "CLIENT_CERT_AUTH=true"};
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++)
        buf_printf(out, "ETCD_%s\nETCD_PEER_%s\n", settings[i], settings[i]);
    buf_append_string(out, "ETCD_PEER_CERT_ALLOWED_CN=" CERT_MEMBER_NAME "\n");
}

struct error *cert_setup_environment(const char *folder, const struct cert_holder *holder,
                                     const struct cert_holder *founders, size_t count, struct arena *arena)
{
    char absolute[PATH_MAX];
    if (realpath(folder, absolute) == NULL) return error_system(errno, "%s", folder);
    const char *own = arena_printf(arena, "%s/%s", absolute, holder->name);

    struct buf text = {0};
    if (holder->host_count > 0) {
        write_member(&text, holder, urls_of(founders, count, PEER_PORT, arena), arena);
    } else {
        const char *word = arena_shell_word(arena, own),
                   *endpoints = urls_of(founders, count, CLIENT_PORT, arena);
        buf_printf(&text,
                   "export ETCDCTL_CACERT=%s/ca.crt\nexport ETCDCTL_CERT=%s/tls.crt\nexport "
                   "ETCDCTL_KEY=%s/tls.key\n",
                   word, word, word);
        if (*endpoints != '\0')
            buf_printf(&text, "export ETCDCTL_ENDPOINTS=%s\n", arena_shell_word(arena, endpoints));
    }

    const char *path = arena_printf(arena, "%s/%s.env", own, holder->host_count > 0 ? "etcd" : "etcdctl");
    output_file_make_folders(path);
    return output_file_write(path, OUTPUT_FILE_PRIVATE, arena_take_bytes(arena, &text));
}

struct member_environment {
    const char *path, *text, *peer_urls;
    bool exists;
};

static struct error *read_member(const char *folder, const char *member, struct arena *arena,
                                 struct member_environment *file)
{
    struct buf text = {0};
    struct words variables = {0};
    file->path = arena_printf(arena, "%s/%s/etcd.env", folder, member);
    struct error *error = fs_read_file(fs_real(), file->path, CERT_FILE_MAX, &text);
    file->text = arena_take_text(arena, &text);
    command_line_read_variables(arena, file->text, &variables);
    const char *urls = command_line_variable(&variables, "ETCD_INITIAL_ADVERTISE_PEER_URLS");
    file->peer_urls = urls != NULL ? urls : "";
    file->exists = error == NULL;
    return error_ignore(ERROR_NOT_FOUND, error);
}

struct error *cert_setup_move(const char *folder, const struct cert_holder *member, struct arena *arena)
{
    struct member_environment file;
    TRY(read_member(folder, member->name, arena, &file));
    const char *url = url_of(member->hosts[0], PEER_PORT, arena);
    size_t before_port = (size_t)(strrchr(url, ':') + 1 - url);
    if (!file.exists || strncmp(file.peer_urls, url, before_port) == 0) return NULL;

    struct buf text = {0};
    struct words urls = {0};
    write_urls(&text, member->hosts[0], arena);
    command_line_read_variables(arena, buf_string(&text), &urls);
    for (struct bytes rest = bytes_from_string(file.text); rest.size > 0;) {
        struct bytes line = bytes_split(&rest, '\n'), value = line;
        if (command_line_variable(&urls, arena_string(arena, bytes_split(&value, '='))) == NULL)
            buf_printf(&text, "%s\n", arena_string(arena, line));
    }
    return output_file_write(file.path, OUTPUT_FILE_OF_NAME, arena_take_bytes(arena, &text));
}

struct error *cert_setup_check_joiner(const char *folder, const char *member, const char *peer_urls,
                                      struct arena *arena)
{
    struct member_environment file;
    const char *mistake = check_name(member, true, arena), *word = arena_shell_word(arena, folder);
    if (mistake != NULL) return error_new(ERROR_INVALID, "%s", mistake);
    TRY(read_member(folder, member, arena, &file));
    if (!file.exists)
        return error_new(ERROR_NOT_FOUND, "there is no %s; `etcdutl cert add %s %s=HOST` makes it", file.path,
                         word, member);
    if (strcmp(file.peer_urls, peer_urls) == 0) return NULL;
    return error_new(ERROR_INVALID,
                     "%s is for %s, not %s; correct --peer-urls, or run `etcdutl cert renew %s %s=HOST`",
                     file.path, arena_shell_word(arena, file.peer_urls), arena_shell_word(arena, peer_urls),
                     word, member);
}

/* ---- the installer ---- */

static const char installer_commands[] =
    "settings=/etc/default/etcd\n"
    "fail() { echo \"$name is not installed: $1\" >&2; exit 1; }\n"
    "put() { rm -f \"$1.new\"; printf %s \"$3\" >\"$1.new\"; chown \"$2\" \"$1.new\"; sync \"$1.new\"; mv "
    "\"$1.new\" \"$1\"; }\n"
    "id etcd >/dev/null || fail 'there is no user etcd; install the server first'\n"
    "setting() { { printf '%s\\n' \"$environment\"; grep -s = $settings; } |\n"
    "    sed -n \"s/[[:space:]]*\\$//; s/^ *$1= *//p\" | tail -n 1 | tr -d \"\\\"'\"; }\n"
    "here=$(setting ETCD_NAME)\n"
    "[ \"${here:-$name}\" = \"$name\" ] || fail \"$settings says that this host is $here\"\n"
    "data=$(setting ETCD_DATA_DIR)\n"
    "[ -z \"$cluster\" ] || [ ! -e \"$data/member\" ] ||\n"
    "    fail \"$data holds a member; if that is the one you have replaced, move the directory aside\"\n"
    "umask 022\n"
    "mkdir -p /etc/default " TLS_FOLDER "\n"
    "cd " TLS_FOLDER "\n"
    "if [ -n \"$environment\" ] && [ ! -e tls.crt ] && ! grep -qs " TLS_FOLDER " $settings; then\n"
    "    ! grep -qs '^ *[A-Z]' $settings || fail \"$settings has settings; move it away, or merge etcd.env "
    "into it\"\n"
    "    put $settings root \"$environment\"\n"
    "fi\n"
    "if [ -n \"$cluster\" ]; then\n"
    "    sed -E -i '/^ *ETCD_INITIAL_CLUSTER(_STATE)?=/d' $settings\n"
    "    printf '\\nETCD_INITIAL_CLUSTER_STATE=existing\\nETCD_INITIAL_CLUSTER=%s\\n' \"$cluster\" "
    ">>$settings\n"
    "fi\n"
    "put ca.crt etcd \"$authorities\"\n"
    "(umask 077; put tls.key etcd \"$key\")\n"
    "put tls.crt etcd \"$certificate\"\n"
    "}\n";

/* Appends the shell assignment name='value'. It uses plain single quotes, because dash has no $'...'. */
static void write_variable(struct buf *script, const char *name, struct bytes value)
{
    buf_printf(script, "%s='", name);
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] == '\'') buf_append_string(script, "'\\'");
        buf_append_byte(script, value.data[i]);
    }
    buf_append_string(script, "'\n");
}

static struct error *write_script(const char *target, const char *folder, const char *member,
                                  const char *cluster, struct arena *arena)
{
    static const struct {
        const char *variable, *file;
        bool is_optional;
    } parts[] = {{"environment", "etcd.env", true},
                 {"authorities", "ca.crt", false},
                 {"certificate", "tls.crt", false},
                 {"key", "tls.key", false}};
    struct buf script = {0};
    struct error *error = NULL;
    /* Wrap the script in braces, so that it does nothing if it is truncated in transit. */
    buf_append_string(&script, "# Made by etcdutl cert. Run it as root on the member's host. It contains the "
                               "member's key.\n{\nset -eu\n");
    write_variable(&script, "name", bytes_from_string(member));
    write_variable(&script, "cluster", bytes_from_string(cluster));

    for (size_t i = 0; error == NULL && i < ARRAY_COUNT(parts); i++) {
        const char *path = arena_printf(arena, "%s/%s/%s", folder, member, parts[i].file);
        struct buf text = {0};
        if (!parts[i].is_optional || access(path, F_OK) == 0)
            error = fs_read_file(fs_real(), path, CERT_FILE_MAX, &text);
        write_variable(&script, parts[i].variable, buf_bytes(&text));
        pem_forget(&text);
    }

    buf_append_string(&script, installer_commands);
    if (error == NULL) error = output_file_write(target, OUTPUT_FILE_OF_NAME, buf_bytes(&script));
    pem_forget(&script);
    return error;
}

struct error *cert_setup_installer(const char *folder, const char *member, struct arena *arena)
{
    return write_script(arena_printf(arena, "%s/%s/install.sh", folder, member), folder, member, "", arena);
}

struct error *cert_setup_read_trust(const char *folder, const char *member, struct arena *arena,
                                    struct trust *trust)
{
    struct tls *tls = NULL;
    const struct tls_config files = {.role = TLS_SERVER,
                                     .certificate_file = arena_printf(arena, "%s/%s/tls.crt", folder, member),
                                     .key_file = arena_printf(arena, "%s/%s/tls.key", folder, member),
                                     .authorities_file = arena_printf(arena, "%s/%s/ca.crt", folder, member)};
    TRY(tls_new(&files, &tls));
    *trust = trust_of(tls);
    trust->connections = "peer";
    tls_free(tls);
    return NULL;
}

const char *cert_setup_joiner_path(const char *folder, const char *member, struct arena *arena)
{
    return arena_printf(arena, "%s/%s/join.sh", folder, member);
}

struct error *cert_setup_joiner(const char *folder, const char *member, const char *cluster,
                                struct arena *arena)
{
    return write_script(cert_setup_joiner_path(folder, member, arena), folder, member,
                        arena_shell_word(arena, cluster), arena);
}
