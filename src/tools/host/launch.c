/* Derives a member's settings from its command line, environment and configuration file. */
#include "tools/host/host_internal.h"

#include "base/cstring.h"

#include <ctype.h>
#include <errno.h>
#include <sys/stat.h>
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

/* ---- Commands ---- */

static bool is_one_of(const char *word, const char *const *names)
{
    while (*names != NULL && strcmp(*names, word) != 0) names++;
    return *names != NULL;
}

/* Matches "etcd", also with a version behind it, or a short --program-prefix such as "c-" before it. */
bool host_is_server(const char *program)
{
    const char *name = path_base_name(program), *at = strstr(name, "etcd");
    if (at == NULL || at - name > 2) return false;
    at += strlen("etcd");
    at += strspn(at, "-_:");
    return at[0] == 0 || isdigit((unsigned char)at[at[0] == 'v']) || strcmp(at, "latest") == 0;
}

static struct words words_after(const struct words *words, size_t index)
{
    return (struct words){words->items + index + 1, words->count - index - 1};
}

static void add_volume(struct launch *launch, struct arena *arena, const char *volume)
{
    struct words parts = host_split(arena, bytes_from_string(volume), ':');
    if (parts.count < 2) return;
    words_add(&launch->mounts, arena, parts.items[1]);
    words_add(&launch->mounts, arena, parts.items[0].data[0] == '/' ? parts.items[0] : BYTES_EMPTY);
}

/* Handles "type=bind,source=/a,target=/b". */
static void add_mount(struct launch *launch, struct arena *arena, const char *mount)
{
    static const char *const sources[] = {"source", "src", NULL};
    static const char *const targets[] = {"target", "destination", "dst", NULL};
    const char *source = "", *target = "";
    struct words fields = host_split(arena, bytes_from_string(mount), ',');
    for (size_t i = 0; i < fields.count; i++) {
        struct words pair = host_split(arena, fields.items[i], '=');
        if (pair.count != 2) continue;
        if (is_one_of(word_string(&pair, 0), sources)) source = word_string(&pair, 1);
        if (is_one_of(word_string(&pair, 0), targets)) target = word_string(&pair, 1);
    }
    add_volume(launch, arena, arena_printf(arena, "%s:%s", source, target));
}

/* Handles `docker run [OPTIONS] IMAGE [PROGRAM] ARGUMENTS`. */
static bool take_container(struct launch *launch, struct arena *arena, const struct words *command)
{
    static const char *const switches[] = {"--rm", "-d",           "--detach",  "-i",     "-t",
                                           "-it",  "--privileged", "--replace", "--init", "--read-only",
                                           NULL};
    size_t at = 2;
    if (command->count < 3 || strcmp(word_string(command, 1), "run") != 0) return false;

    for (; at < command->count && word_string(command, at)[0] == '-'; at++) {
        const char *option = word_string(command, at), *value = strchr(option, '=');
        if (is_one_of(option, switches)) continue;
        /* An option followed by another option takes no value. A negative number is a value, though. */
        const char *next = at + 1 < command->count ? word_string(command, at + 1) : "";
        if (value == NULL && next[0] == '-' && !isdigit((unsigned char)next[1])) continue;
        if (value == NULL && ++at == command->count) return false;
        value = value != NULL ? value + 1 : word_string(command, at);
        if (string_starts_with(option, "-v") || string_starts_with(option, "--volume"))
            add_volume(launch, arena, value);
        else if (string_starts_with(option, "--mount"))
            add_mount(launch, arena, value);
        else if (string_starts_with(option, "--env-file"))
            words_add(&launch->variable_files, arena, bytes_from_string(value));
        else if (string_starts_with(option, "-e") || string_starts_with(option, "--env"))
            words_add(&launch->variables, arena, bytes_from_string(value));
    }

    if (at == command->count) return false;
    bool names_program = at + 1 < command->count && word_string(command, at + 1)[0] != '-';
    launch->is_contained = true;
    launch->arguments = words_after(command, at + names_program);
    return host_is_server(word_string(command, at + names_program));
}

static bool take_simple_command(struct launch *launch, struct arena *arena, const struct words *command)
{
    static const char *const wrappers[] = {"exec",    "env",     "nice",  "ionice", "chrt",
                                           "taskset", "numactl", "nohup", NULL};
    static const char *const runtimes[] = {"docker", "podman", "nerdctl", NULL};
    bool is_wrapped = false;

    for (size_t i = 0; i < command->count; i++) {
        const char *word = word_string(command, i);
        struct words rest = {command->items + i, command->count - i};
        if (word[0] != '-' && strchr(word, '=') != NULL) {
            words_add(&launch->variables, arena, command->items[i]);
        } else if (i == 0 && rest.count > 1 && (strcmp(word, ".") == 0 || strcmp(word, "source") == 0)) {
            words_add(&launch->variable_files, arena, rest.items[1]);
            return false;
        } else if (host_is_server(word)) {
            launch->arguments = words_after(command, i);
            return true;
        } else if (is_one_of(path_base_name(word), runtimes)) {
            return take_container(launch, arena, &rest);
        } else if (is_one_of(path_base_name(word), wrappers) || strcmp(word, "export") == 0) {
            is_wrapped = true;
        } else if (!is_wrapped) {
            return false;
        }
    }
    return false;
}

bool launch_take_command(struct launch *launch, struct arena *arena, const struct words *command)
{
    static const char *const shells[] = {"sh", "bash", "dash", "ash", NULL};
    if (command->count < 3 || !is_one_of(path_base_name(word_string(command, 0)), shells))
        return take_simple_command(launch, arena, command);
    struct words script = {0};
    host_split_command(arena, word_string(command, command->count - 1), SYNTAX_SHELL, &launch->variables,
                       &script);
    for (size_t start = 0, end = 0; end < script.count; start = ++end) {
        while (end < script.count && strcmp(word_string(&script, end), ";") != 0) end++;
        if (take_simple_command(launch, arena, &(struct words){script.items + start, end - start}))
            return true;
    }
    return false;
}

/* ---- Paths ---- */

/* Translates a container's path to the host's through its mounts. Returns NULL if the host cannot reach it. */
static const char *follow_mounts(const struct launch *launch, struct arena *arena, const char *path)
{
    const char *outside = "";
    size_t longest = 0;
    for (size_t i = 0; i + 1 < launch->mounts.count; i += 2) {
        struct bytes inside = launch->mounts.items[i];
        while (inside.size > 0 && inside.data[inside.size - 1] == '/') inside.size--;
        if (inside.size < longest || !bytes_starts_with(bytes_from_string(path), inside)) continue;
        if (path[inside.size] != 0 && path[inside.size] != '/') continue;
        longest = inside.size;
        outside = word_string(&launch->mounts, i + 1);
    }
    if (outside[0] == 0) return NULL;
    size_t size = strlen(outside);
    return arena_printf(arena, "%.*s%s", (int)(size - (outside[size - 1] == '/')), outside, path + longest);
}

static bool is_file(const char *path, const struct stat *wanted)
{
    struct stat status;
    return path != NULL && stat(path, &status) == 0 && status.st_dev == wanted->st_dev &&
           status.st_ino == wanted->st_ino;
}

/* Returns the path under which this program can open the member's `path`, or "". /proc/PID/root is the last resort,
 * because it disappears with the process. */
static const char *translate(const struct launch *launch, const struct host *host,
                             const struct host_member *member, const char *path)
{
    struct arena *arena = member->arena;
    if (path[0] == 0 || (path[0] != '/' && launch->directory == NULL)) return "";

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
    const char *found = stat(through, &seen) != 0 ? (mounted == NULL ? through : mounted)
                        : is_file(direct, &seen)  ? direct
                        : is_file(mounted, &seen) ? mounted
                                                  : through;
    host_restore_privileges(&saved);
    return found;
}

/* ---- Settings ---- */

/* Returns the value of the setting's flag, or else of its ETCD_ variable. Returns NULL if neither is set. */
static const char *given_value(const struct launch *launch, struct arena *arena,
                               const struct setting *setting)
{
    char *variable = arena_printf(arena, "ETCD_%s", setting->flag);
    for (char *at = variable; *at != 0; at++) *at = *at == '-' ? '_' : (char)toupper((unsigned char)*at);
    const char *value = host_variable(&launch->variables, variable);
    for (size_t i = 0; i < launch->arguments.count; i++) {
        const char *word = word_string(&launch->arguments, i);
        if (word[0] != '-' || !string_starts_with(word + 1 + (word[1] == '-'), setting->flag)) continue;
        const char *end = word + 1 + (word[1] == '-') + strlen(setting->flag);
        if (*end == '=')
            value = end + 1;
        else if (*end == 0 && setting->kind == KIND_BOOL)
            value = "true";
        else if (*end == 0 && i + 1 < launch->arguments.count)
            value = word_string(&launch->arguments, ++i);
    }
    return value;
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
    static const char *const streams[] = {"default", "stderr", "stdout", "systemd/journal", NULL};
    struct words outputs =
        host_split(member->arena, bytes_from_string(member->settings[HOST_LOG_OUTPUTS]), ',');
    for (size_t i = 0; i < outputs.count; i++) {
        const char *output = word_string(&outputs, i);
        if (is_one_of(output, streams) || string_starts_with(output, "/dev/")) continue;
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
    struct words urls = host_split(arena, bytes_from_string(member->settings[HOST_LISTEN_URLS]), ',');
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

static const char *variable_path(const struct launch *launch, const struct host *host,
                                 const struct host_member *member, const char *name)
{
    const char *path = host_variable(&launch->variables, name);
    return path == NULL ? "" : translate(launch, host, member, path);
}

bool launch_describe(const struct launch *launch, const struct host *host, struct host_member *member)
{
    static const char *const others[] = {"--version", "-version", "--help", "-h", NULL};
    struct arena *arena = member->arena;
    const char *first = launch->arguments.count > 0 ? word_string(&launch->arguments, 0) : "-";
    if ((first[0] != '-' && strchr(first, '>') == NULL) || is_one_of(first, others)) return false;

    /* With --config-file, etcd ignores all flags and variables. */
    const char *named = given_value(launch, arena, &settings[HOST_CONFIG_FILE]);
    bool has_file = named != NULL && named[0] != 0;
    const char *path = has_file ? translate(launch, host, member, named) : "";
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
        const char *value = has_file ? file_value(file, arena, setting) : given_value(launch, arena, setting);
        if (value == NULL || value[0] == 0) value = setting->initial;
        if (i == HOST_DATA_DIR && value[0] == 0 && (!has_file || file != NULL))
            value = arena_printf(arena, "%s.etcd", member->settings[HOST_NAME]);
        member->settings[i] =
            setting->kind == KIND_PATH ? translate(launch, host, member, value) : arena_strdup(arena, value);
    }

    member->settings[HOST_CONFIG_FILE] = path;
    member->settings[HOST_LISTEN_URLS] = translate_sockets(launch, host, member);
    member->client_cert = variable_path(launch, host, member, "ETCDCTL_CERT");
    member->client_key = variable_path(launch, host, member, "ETCDCTL_KEY");
    find_log_file(launch, host, member);
    return true;
}

static const char *flag_text(const struct launch *launch, struct arena *arena, const char *flag)
{
    const char *value = given_value(launch, arena, &(struct setting){.flag = flag});
    return value == NULL ? "" : value;
}

struct host_api_server launch_describe_api_server(const struct launch *launch, const struct host *host,
                                                  const struct host_member *service)
{
    struct arena *arena = service->arena;
    return (struct host_api_server){
        .endpoints = host_split(arena, bytes_from_string(flag_text(launch, arena, "etcd-servers")), ','),
        .ca = translate(launch, host, service, flag_text(launch, arena, "etcd-cafile")),
        .cert = translate(launch, host, service, flag_text(launch, arena, "etcd-certfile")),
        .key = translate(launch, host, service, flag_text(launch, arena, "etcd-keyfile")),
        .unit = service->unit};
}
