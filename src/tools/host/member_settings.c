/* Derives a member's settings from its command line, environment and configuration file. */
#include "tools/host/host_internal.h"

#include "base/cstring.h"

#include <ctype.h>
#include <errno.h>
#include <sys/un.h>

#define CLIENT_TLS "client-transport-security"
#define PEER_TLS   "peer-transport-security"

static const struct setting {
    const char *flag;
    enum { KIND_TEXT, KIND_PATH, KIND_BOOL } kind;
    const char *initial;
    const char *block, *key; /* the place in the YAML file, unless it is the flag's name at top level */
} settings[HOST_SETTINGS] = {
    [HOST_NAME] = {"name", KIND_TEXT, "default", NULL, NULL},
    [HOST_DATA_DIR] = {"data-dir", KIND_PATH, "", NULL, NULL},
    [HOST_WAL_DIR] = {"wal-dir", KIND_PATH, "", NULL, NULL},
    [HOST_BACKUP_DIR] = {"backup-dir", KIND_PATH, "", NULL, NULL},
    [HOST_LISTEN_URLS] = {"listen-client-urls", KIND_TEXT, "http://localhost:2379", NULL, NULL},
    [HOST_HTTP_URLS] = {"listen-client-http-urls", KIND_TEXT, "", NULL, NULL},
    [HOST_METRICS_URLS] = {"listen-metrics-urls", KIND_TEXT, "", NULL, NULL},
    [HOST_ADVERTISE_URLS] = {"advertise-client-urls", KIND_TEXT, "", NULL, NULL},
    [HOST_PEER_URLS] = {"listen-peer-urls", KIND_TEXT, "http://localhost:2380", NULL, NULL},
    [HOST_ADVERTISE_PEER_URLS] = {"initial-advertise-peer-urls", KIND_TEXT, "", NULL, NULL},
    [HOST_INITIAL_CLUSTER] = {"initial-cluster", KIND_TEXT, "", NULL, NULL},
    [HOST_FORCE_NEW_CLUSTER] = {"force-new-cluster", KIND_BOOL, "false", NULL, NULL},
    [HOST_CERT] = {"cert-file", KIND_PATH, "", CLIENT_TLS, "cert-file"},
    [HOST_KEY] = {"key-file", KIND_PATH, "", CLIENT_TLS, "key-file"},
    [HOST_CA] = {"trusted-ca-file", KIND_PATH, "", CLIENT_TLS, "trusted-ca-file"},
    [HOST_CERT_AUTH] = {"client-cert-auth", KIND_BOOL, "false", CLIENT_TLS, "client-cert-auth"},
    [HOST_AUTO_TLS] = {"auto-tls", KIND_BOOL, "false", CLIENT_TLS, "auto-tls"},
    [HOST_PEER_CERT] = {"peer-cert-file", KIND_PATH, "", PEER_TLS, "cert-file"},
    [HOST_PEER_KEY] = {"peer-key-file", KIND_PATH, "", PEER_TLS, "key-file"},
    [HOST_PEER_CA] = {"peer-trusted-ca-file", KIND_PATH, "", PEER_TLS, "trusted-ca-file"},
    [HOST_CLIENT_CERT] = {"client-cert-file", KIND_PATH, "", CLIENT_TLS, "client-cert-file"},
    [HOST_CLIENT_KEY] = {"client-key-file", KIND_PATH, "", CLIENT_TLS, "client-key-file"},
    [HOST_PEER_CLIENT_CERT] = {"peer-client-cert-file", KIND_PATH, "", PEER_TLS, "client-cert-file"},
    [HOST_PEER_CLIENT_KEY] = {"peer-client-key-file", KIND_PATH, "", PEER_TLS, "client-key-file"},
    [HOST_LOG_OUTPUTS] = {"log-outputs", KIND_TEXT, "", NULL, NULL},
    [HOST_CONFIG_FILE] = {"config-file", KIND_PATH, "", NULL, NULL},
};

const char *host_setting_name(enum host_setting setting)
{
    return settings[setting].flag;
}

bool host_setting_is_lost(const struct host_member *member, enum host_setting setting)
{
    return member->config_error[0] != 0 && strcmp(member->settings[setting], settings[setting].initial) == 0;
}

struct words host_setting_list(const struct host_member *member, enum host_setting setting,
                               struct arena *arena)
{
    return host_split(arena, bytes_from_string(member->settings[setting]), ',');
}

/* ---- Translating the member's paths into paths that this program can open ---- */

/* Translates a container's path to the host's through its mounts. Returns NULL if the host cannot reach it. */
static const char *follow_mounts(const struct launch *launch, struct arena *arena, const char *path)
{
    const char *outside = "";
    size_t longest = 0;
    for (size_t i = 0; i + 1 < launch->mounts.count; i += 2) {
        struct bytes inside = bytes_trim_end(launch->mounts.items[i], "/");
        if (inside.size < longest || !bytes_starts_with(bytes_from_string(path), inside)) continue;
        if (path[inside.size] != 0 && path[inside.size] != '/') continue;
        longest = inside.size;
        outside = word_string(&launch->mounts, i + 1);
    }
    if (outside[0] == 0) return NULL;
    size_t size = strlen(outside);
    return arena_printf(arena, "%.*s%s", (int)(size - (outside[size - 1] == '/')), outside, path + longest);
}

/* Returns the path under which this program can open the member's `path`, or "". Accepts NULL. /proc/PID/root is the
 * last resort, because it disappears with the process. */
static const char *translate(const struct launch *launch, const struct host *host,
                             const struct host_member *member, const char *path)
{
    struct arena *arena = member->arena;
    if (!string_is_set(path) || (path[0] != '/' && launch->directory == NULL)) return "";

    while (string_starts_with(path, "./")) path += 2;
    if (path[0] != '/')
        path =
            arena_printf(arena, "%s/%s", strcmp(launch->directory, "/") == 0 ? "" : launch->directory, path);

    const char *direct = host_path(host, arena, path);
    const char *mounted = launch->is_contained ? follow_mounts(launch, arena, path) : path;
    if (mounted != NULL) mounted = host_path(host, arena, mounted);
    if (launch->process_root == NULL) return mounted == NULL ? "" : mounted;

    struct stat seen;
    const char *through = arena_printf(arena, "%s%s", launch->process_root, path);
    /* Check as the member's user, who may be able to reach a volume only through /proc/PID/root. */
    struct host_saved_user saved = host_drop_privileges(&member->user);
    const char *found = stat(through, &seen) != 0           ? (mounted == NULL ? through : mounted)
                        : host_is_same_file(direct, &seen)  ? direct
                        : host_is_same_file(mounted, &seen) ? mounted
                                                            : through;
    host_restore_privileges(&saved);
    return found;
}

/* ---- Settings ---- */

/* Returns the value of a flag, or else of its ETCD_ variable. Returns "" if neither is set. */
static const char *given_value(const struct launch *launch, struct arena *arena, const char *flag,
                               bool is_bool)
{
    char *variable = arena_printf(arena, "ETCD_%s", flag);
    for (char *at = variable; *at != 0; at++) *at = *at == '-' ? '_' : (char)toupper((unsigned char)*at);
    const char *value = command_line_variable(&launch->variables, variable);

    for (size_t i = 0; i < launch->arguments.count; i++) {
        const char *word = word_string(&launch->arguments, i);
        if (word[0] != '-' || !string_starts_with(word + 1 + (word[1] == '-'), flag)) continue;
        const char *end = word + 1 + (word[1] == '-') + strlen(flag);
        if (*end == '=')
            value = end + 1;
        else if (*end == 0 && is_bool)
            value = "true";
        else if (*end == 0 && i + 1 < launch->arguments.count)
            value = word_string(&launch->arguments, ++i);
    }
    return value == NULL ? "" : value;
}

static const char *file_value(const struct document_value *file, struct arena *arena,
                              const struct setting *setting)
{
    if (setting->block != NULL) return host_yaml_text(host_yaml_entry(file, setting->block), setting->key);
    const struct document_value *list = host_yaml_entry(file, setting->flag);
    if (list == NULL || list->kind != DOCUMENT_LIST) return host_yaml_text(file, setting->flag);
    struct buf joined = {0};
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i]->kind == DOCUMENT_TEXT)
            buf_printf(&joined, "%s%s", joined.size > 0 ? "," : "", list->items[i]->text);
    return arena_take_text(arena, &joined);
}

static void find_log_file(const struct launch *launch, const struct host *host, struct host_member *member)
{
    static const char streams[] = "default,stderr,stdout,systemd/journal";
    struct words outputs = host_setting_list(member, HOST_LOG_OUTPUTS, member->arena);
    for (size_t i = 0; i < outputs.count; i++) {
        const char *output = word_string(&outputs, i);
        if (comma_list_has(streams, output) || string_starts_with(output, "/dev/")) continue;
        const char *path = translate(launch, host, member, output);
        if (path[0] == 0) continue;
        member->log_file = path;
        return;
    }
}

/* Returns the client URLs with their socket paths translated for this program. Each must fit into sun_path. */
static const char *translate_sockets(const struct launch *launch, const struct host *host,
                                     const struct host_member *member)
{
    struct arena *arena = member->arena;
    struct words urls = host_setting_list(member, HOST_LISTEN_URLS, arena);
    struct buf all = {0};
    for (size_t i = 0; i < urls.count; i++) {
        struct host_url url = host_url_parse(arena, word_string(&urls, i));
        const char *path = url.is_socket ? translate(launch, host, member, url.name) : "";
        if (strlen(path) >= sizeof((struct sockaddr_un){0}.sun_path) && url.name[0] != '/' &&
            member->pid != 0)
            path = arena_printf(arena, "%s/proc/%d/cwd/%s", host->root, member->pid, url.name);
        url.name = path;
        buf_printf(&all, "%s%s", i > 0 ? "," : "",
                   path[0] != 0 ? host_url_text(arena, &url) : word_string(&urls, i));
    }
    return arena_take_text(arena, &all);
}

struct host_member launch_new_member(const char *origin)
{
    struct arena *arena = arena_new();
    struct host_member member = {.arena = arena,
                                 .origin = arena_strdup(arena, origin),
                                 .client_cert = "",
                                 .client_key = "",
                                 .denied = "",
                                 .config_error = "",
                                 .unit = "",
                                 .run_as = "",
                                 .distribution_unit = "",
                                 .distribution_folder = "",
                                 .log_file = "",
                                 .output_file = "",
                                 .unit_output = "",
                                 .log_pattern = "",
                                 .program = "etcd"};
    for (size_t i = 0; i < HOST_SETTINGS; i++) member.settings[i] = "";
    return member;
}

bool launch_describe(const struct launch *launch, const struct host *host, struct host_member *member)
{
    static const char help_flags[] = "--version,-version,--help,-h";
    struct arena *arena = member->arena;
    const char *first = launch->arguments.count > 0 ? word_string(&launch->arguments, 0) : "-";
    if ((first[0] != '-' && strchr(first, '>') == NULL) || comma_list_has(help_flags, first)) return false;

    /* With --config-file, etcd ignores all flags and variables. */
    const char *named = given_value(launch, arena, settings[HOST_CONFIG_FILE].flag, false);
    bool has_file = named[0] != 0;
    const char *path = translate(launch, host, member, named);
    const struct document_value *file =
        has_file ? host_read_yaml(arena, host_member_open(member, path)) : NULL;
    if (has_file && file == NULL && errno == EPERM) return false;
    if (has_file && file == NULL && errno == EACCES) member->denied = path;
    if (member->pid != 0)
        member->config_error = "";
    else if (member->config_error[0] == 0 && path[0] != 0)
        member->config_error = host_config_error(arena, path, host_member_open(member, path));

    for (size_t i = 0; i < HOST_CONFIG_FILE; i++) {
        const struct setting *setting = &settings[i];
        const char *value = has_file ? file_value(file, arena, setting)
                                     : given_value(launch, arena, setting->flag, setting->kind == KIND_BOOL);
        if (value[0] == 0) value = setting->initial;
        if (i == HOST_DATA_DIR && value[0] == 0 && (!has_file || file != NULL))
            value = arena_printf(arena, "%s.etcd", member->settings[HOST_NAME]);
        member->settings[i] =
            setting->kind == KIND_PATH ? translate(launch, host, member, value) : arena_strdup(arena, value);
    }

    member->settings[HOST_CONFIG_FILE] = path;
    member->uses_variables = command_line_variable(&launch->variables, "ETCD_NAME") != NULL ||
                             command_line_variable(&launch->variables, "ETCD_INITIAL_CLUSTER") != NULL;
    member->settings[HOST_LISTEN_URLS] = translate_sockets(launch, host, member);
    member->client_cert =
        translate(launch, host, member, command_line_variable(&launch->variables, "ETCDCTL_CERT"));
    member->client_key =
        translate(launch, host, member, command_line_variable(&launch->variables, "ETCDCTL_KEY"));
    find_log_file(launch, host, member);
    return true;
}

struct host_api_server launch_describe_api_server(const struct launch *launch, const struct host *host,
                                                  const struct host_member *service)
{
    struct arena *arena = service->arena;
    return (struct host_api_server){
        .endpoints =
            host_split(arena, bytes_from_string(given_value(launch, arena, "etcd-servers", false)), ','),
        .ca = translate(launch, host, service, given_value(launch, arena, "etcd-cafile", false)),
        .cert = translate(launch, host, service, given_value(launch, arena, "etcd-certfile", false)),
        .key = translate(launch, host, service, given_value(launch, arena, "etcd-keyfile", false)),
        .unit = service->unit};
}
