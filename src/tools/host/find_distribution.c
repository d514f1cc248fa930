/* Finds the members of Kubernetes distributions that start etcd in their own way. A table describes each member as
 * if it had a unit, so that it is found even while it is down. A running process overrides the table. */
#include "base/array.h"
#include "base/cstring.h"
#include "tools/host/host_internal.h"

#include <unistd.h>

#define CERTIFICATES(folder)                                                                                 \
    " --client-cert-auth --trusted-ca-file=" folder "/ca.crt --cert-file=" folder                            \
    "/server.crt --key-file=" folder "/server.key --peer-cert-file=" folder                                  \
    "/peer.crt --peer-key-file=" folder "/peer.key"

/* In all strings, ${DIR} is the distribution's data directory. Fields that do not apply are NULL. */
static const struct distribution {
    const char *etc_folder; /* the distribution counts as installed if this path or `folder` exists */
    /* the name of the distribution's process, and that process's first argument */
    const char *program, *role;
    const char *unit;            /* the prefix of its systemd unit */
    const char *variables;       /* the prefix of its environment variables */
    const char *settings;        /* its YAML configuration; drop-ins are in the same path plus ".d" */
    const char *folder;          /* the default of ${DIR} */
    const char *manifests;       /* the folder of its static pods */
    const char *marker;          /* a path that exists once a member has run */
    const char *command, *flags; /* the command with which it starts the member, and a file with more flags */
    const char *log;             /* its log file on hosts without systemd */
    const char *embedded;        /* the process name, if etcd is embedded in that process */
    bool has_shared_log;
    enum host_installer installer;
} distributions[] = {
    {.etc_folder = "/etc/rancher",
     .program = "k3s",
     .installer = HOST_BY_K3S,
     .role = "server",
     .unit = "k3s",
     .variables = "K3S",
     .settings = "/etc/rancher/k3s/config.yaml",
     .folder = "/var/lib/rancher/k3s",
     .marker = "${DIR}/server/db/etcd/config",
     .command = "etcd --config-file=${DIR}/server/db/etcd/config",
     .log = "/var/log/k3s.log",
     .embedded = "k3s-server",
     .has_shared_log = true},
    {.etc_folder = "/etc/rancher",
     .program = "rke2",
     .installer = HOST_BY_RKE2,
     .role = "server",
     .unit = "rke2",
     .variables = "RKE2",
     .settings = "/etc/rancher/rke2/config.yaml",
     .folder = "/var/lib/rancher/rke2",
     .manifests = "${DIR}/agent/pod-manifests",
     .marker = "${DIR}/server/db/etcd/config",
     .command = "etcd --config-file=${DIR}/server/db/etcd/config"},
    {.etc_folder = "/etc/k0s",
     .program = "k0s",
     .role = "controller",
     .unit = "k0scontroller",
     .folder = "/var/lib/k0s",
     .marker = "${DIR}/pki/etcd/server.crt",
     .command = "etcd --name=${HOST} --data-dir=${DIR}/etcd "
                "--listen-client-urls=https://127.0.0.1:2379" CERTIFICATES("${DIR}/pki/etcd"),
     .has_shared_log = true},
    /* Talos */
    {.folder = "/system/secrets/etcd",
     .marker = "${DIR}/server.crt",
     .command = "ETCDCTL_CERT=${DIR}/admin.crt ETCDCTL_KEY=${DIR}/admin.key etcd --name=${HOST} "
                "--data-dir=/var/lib/etcd --listen-client-urls=https://0.0.0.0:2379" CERTIFICATES("${DIR}"),
     .log = "/var/log/etcd.log"},
    /* MicroK8s. The marker is etcd's data directory, because the flags file exists even if dqlite is used. */
    {.unit = "snap.microk8s.daemon-etcd",
     .folder = "/var/snap/microk8s",
     .marker = "${SNAP_COMMON}/var/run/etcd/member",
     .command = "etcd",
     .flags = "${SNAP_DATA}/args/etcd"},
};

/* A distribution as it is set up on this host. */
struct setup {
    struct host *host;
    struct arena *arena;
    const struct distribution *distribution;
    struct launch service;  /* the unit's command, followed by the running process's arguments */
    struct words variables; /* DIR and the other variables that the table uses */
};

static bool exists(const struct setup *setup, const char *path)
{
    return path != NULL && access(host_path(setup->host, setup->arena, path), F_OK) == 0;
}

/* Returns the flag's last value on the distribution's command line, or NULL. */
static const char *flag_of(const struct setup *setup, const char *name)
{
    const struct words *words = &setup->service.arguments;
    const char *value = NULL, *long_form = arena_printf(setup->arena, "--%s", name),
               short_form[] = {'-', name[0], 0};
    for (size_t i = 0; i < words->count; i++) {
        const char *word = word_string(words, i), *equals = strchr(word, '=');
        const char *flag = arena_string(setup->arena, bytes_of(word, strcspn(word, "=")));
        if (strcmp(flag, long_form) != 0 && strcmp(flag, short_form) != 0) continue;
        value = equals != NULL ? equals + 1 : i + 1 < words->count ? word_string(words, i + 1) : value;
    }
    return value;
}

static const char *variable_of(const struct setup *setup, const char *name)
{
    const char *start = setup->distribution->variables;
    if (start == NULL) return NULL;
    return command_line_variable(&setup->service.variables, arena_printf(setup->arena, "%s_%s", start, name));
}

/* Returns an option from the command line, else from the last configuration file that sets it, else NULL. */
static const char *option_of(const struct setup *setup, const char *name)
{
    struct arena *arena = setup->arena;
    const char *value = flag_of(setup, name), *settings = variable_of(setup, "CONFIG_FILE");
    if (value != NULL || setup->distribution->settings == NULL) return value;
    if (settings == NULL) settings = flag_of(setup, "config");
    if (settings == NULL) settings = setup->distribution->settings;

    struct words drop_ins = host_glob(setup->host, arena, arena_printf(arena, "%s.d/*.[yY]*[lL]", settings));
    for (size_t i = 0; i <= drop_ins.count; i++) {
        const char *path = i == 0 ? host_path(setup->host, arena, settings) : word_string(&drop_ins, i - 1);
        const char *text = host_yaml_text(host_read_yaml(arena, host_open(path)), name);
        if (text[0] != 0) value = text;
    }
    return value;
}

static void set_variables(struct setup *setup)
{
    const char *folder = option_of(setup, "data-dir");
    if (folder == NULL) folder = variable_of(setup, "DATA_DIR");
    if (folder == NULL || folder[0] != '/') folder = setup->distribution->folder;

    struct arena *arena = setup->arena;
    char *items[] = {arena_printf(arena, "DIR=%s", folder),
                     arena_printf(arena, "SNAP_DATA=%s/current", folder),
                     arena_printf(arena, "SNAP_COMMON=%s/common", folder),
                     arena_printf(arena, "HOST=%s", host_own_name(setup->host, arena))};
    setup->variables = words_from(arena, ARRAY_COUNT(items), items);
}

static const char *expanded(const struct setup *setup, const char *path)
{
    struct words words = {0};
    command_line_split(setup->arena, path, SYNTAX_SYSTEMD, &setup->variables, &words);
    return word_string(&words, 0);
}

/* Builds the member's command from the table; `member` already has its unit and process. Returns false if the
 * distribution has never run a member. */
static bool describe(const struct setup *setup, struct launch *launch, struct host_member *member)
{
    const struct distribution *row = setup->distribution;
    struct arena *arena = setup->arena;
    const char *marker = host_path(setup->host, arena, expanded(setup, row->marker));
    if (access(marker, R_OK) != 0) {
        host_note_denied(setup->host, marker);
        return false;
    }

    struct words command = {0};
    command_line_split(arena, row->command, SYNTAX_SYSTEMD, &setup->variables, &command);
    const char *file =
        row->flags == NULL ? marker : host_path(setup->host, arena, expanded(setup, row->flags));
    const char *flags = row->flags == NULL ? "" : host_read_text(arena, file);
    command_line_split(arena, flags, SYNTAX_SYSTEMD, &setup->variables, &command);

    const char *log = row->embedded != NULL ? option_of(setup, "log") : NULL;
    if (log == NULL && member->unit[0] == 0 && exists(setup, row->log)) log = row->log;
    if (log != NULL) member->output_file = member->unit_output = host_path(setup->host, member->arena, log);
    if (log == NULL && member->unit[0] == 0 && row->unit != NULL)
        member->unit = arena_printf(member->arena, "%s.service", row->unit);
    /* Treat the member as a pod even without a manifest, which rke2-killall.sh deletes. */
    if (row->manifests != NULL) {
        member->unit = "";
        member->log_pattern = "/var/log/pods/kube-system_etcd-*/etcd/*.log";
    }

    member->origin = arena_strdup(member->arena, file);
    if (row->embedded != NULL) member->program = row->embedded;
    member->has_shared_log = row->has_shared_log;
    return launch_parse_command(launch, arena, &command);
}

/* Assigns to this distribution the members that were found through a file in its data directory. */
static void claim_members(const struct setup *setup, const char *unit)
{
    const struct distribution *row = setup->distribution;
    const char *folder = expanded(setup, "${DIR}");
    struct host *host = setup->host;
    if (unit[0] == 0) unit = row->installer == HOST_BY_RKE2 ? "rke2-server.service" : "k3s.service";

    for (struct host_member *member = host->members; member < host->members + host->count; member++) {
        if (!string_starts_with(host_plain_path(host, member->origin), folder)) continue;
        member->distribution = row->installer;
        member->distribution_unit = arena_strdup(member->arena, unit);
        if (strcmp(folder, row->folder) != 0)
            member->distribution_folder = arena_strdup(member->arena, folder);
    }
}

static void find_in(struct host *host, struct arena *arena, const struct distribution *row)
{
    struct setup setup = {.host = host, .arena = arena, .distribution = row};
    struct host_member member = launch_new_member("");
    struct launch launch = {.directory = "/"};
    if (row->unit != NULL) host_find_service(host, arena, row->unit, row->role, &setup.service, &member);
    if (member.unit[0] == 0 && !exists(&setup, row->etc_folder) && !exists(&setup, row->folder)) {
        arena_free(member.arena);
        return;
    }

    /* Append the process's arguments to the unit's instead of replacing them, because k3s erases its own. */
    if (row->program != NULL)
        host_find_program(host, arena, row->program, row->role, &setup.service.arguments,
                          row->embedded != NULL ? &member : NULL);
    set_variables(&setup);

    const char *unit = arena_strdup(arena, member.unit);
    if (row->manifests != NULL) host_find_pods(host, arena, expanded(&setup, row->manifests));
    if (describe(&setup, &launch, &member))
        host_add(host, &launch, &member);
    else
        arena_free(member.arena);
    if (row->installer != HOST_BY_HAND) claim_members(&setup, unit);
}

void host_find_distributions(struct host *host, struct arena *arena)
{
    for (size_t i = 0; i < ARRAY_COUNT(distributions); i++) find_in(host, arena, &distributions[i]);
}
