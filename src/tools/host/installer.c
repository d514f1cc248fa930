#include "tools/host/installer.h"

#include "base/arena_text.h"
#include "base/array.h"
#include "base/cstring.h"
#include "base/shell_word.h"
#include "tools/host/host_internal.h"

#include <unistd.h>

/* The kubelet may look at its manifests only every 20 seconds. */
#define AWAIT_KUBELET " && sleep 30 && "
#define PARK          "mv " HOST_MANIFESTS "/%m " HOST_PARKED_MANIFESTS "/%m"
#define UNPARK        "mv " HOST_PARKED_MANIFESTS "/%m " HOST_MANIFESTS "/%m"
/* --no-block, because systemd would wait until a majority of the members runs. */
#define START_UNIT "systemctl start --no-block %u"

/* clang-format off */
#define POD_STEPS \
    [INSTALLER_STOP] = PARK, \
    [INSTALLER_START] = UNPARK, \
    [INSTALLER_RESTART] = PARK AWAIT_KUBELET UNPARK, \
    [INSTALLER_READ_LOG] = "tail -n 100 %l", \
    [INSTALLER_SETTINGS] = "%s", \
    [INSTALLER_CHANGE_FLAG] = "edit %o, and the kubelet restarts it"
#define UNIT_STEPS \
    [INSTALLER_START] = START_UNIT, \
    [INSTALLER_RESTART] = "systemctl restart %u"
#define RANCHER_STEPS(program) \
    UNIT_STEPS, \
    [INSTALLER_CHANGE_FLAG] = ("set it under etcd-arg in /etc/rancher/" program "/config.yaml, and run `systemctl restart %u`"), \
    [INSTALLER_SETTINGS] = ("/etc/rancher/" program "/config.yaml, under etcd-arg"), \
    [INSTALLER_RENEW] = ("systemctl stop %u && " program " certificate rotate%d && " START_UNIT), \
    [INSTALLER_RESTORE] = (program " server%d --cluster-reset --cluster-reset-restore-path="), \
    [INSTALLER_ROTATE_CA] = (program " certificate rotate-ca")

/* The templates of the steps. %u is the unit, %s the manifest, %m its name, %o the files to edit, and %l the files of
 * a pod's log. %c and %d are options that name the installer's folder, unless that is the usual one. */
static const char *const steps[HOST_INSTALLERS][INSTALLER_STEPS] = {
    [HOST_BY_SYSTEMD] = {"systemd", UNIT_STEPS,
        [INSTALLER_STOP] = "systemctl stop %u",
        [INSTALLER_READ_LOG] = "journalctl -e -u %u",
        [INSTALLER_SETTINGS] = "the files that `systemctl cat %u` shows (then run `systemctl daemon-reload`)",
        [INSTALLER_CHANGE_FLAG] = "`systemctl cat %u` shows where its flags are set; afterwards run `systemctl daemon-reload && systemctl restart %u`"},
    [HOST_BY_MANIFEST] = {"a static pod", POD_STEPS},
    [HOST_BY_KUBEADM] = {"kubeadm", POD_STEPS,
        [INSTALLER_RENEW] = "kubeadm certs renew all%c",
        /* The pattern matches the API server, the controller manager and the scheduler, but not kube-vip. */
        [INSTALLER_RESTART_CLIENTS] = "cd " HOST_MANIFESTS " && mkdir ../off && mv kube-[acs]* ../off" AWAIT_KUBELET "mv ../off/* . && rmdir ../off"},
    [HOST_BY_K3S] = {"k3s", RANCHER_STEPS("k3s"),
        [INSTALLER_STOP] = "systemctl stop %u",
        [INSTALLER_READ_LOG] = "journalctl -e -u %u"},
    [HOST_BY_RKE2] = {"RKE2", RANCHER_STEPS("rke2"),
        [INSTALLER_STOP] = "rke2-killall.sh", /* RKE2's pods outlive its unit */
        [INSTALLER_READ_LOG] = "tail -n 100 %l"},
};
/* clang-format on */

#define KUBEADM_FOLDER "/etc/kubernetes/pki"
#define KUBEADM_SERVER "/etcd/server.crt"

/* Returns the length of the certificate folder's path, or 0 if the member does not have kubeadm's layout. */
static size_t kubeadm_folder_size(const struct host_member *member)
{
    const char *path = member->settings[HOST_CERT], *end = strstr(path, KUBEADM_SERVER);
    return end != NULL && strcmp(end, KUBEADM_SERVER) == 0 ? (size_t)(end - path) : 0;
}

enum host_installer installer_of(const struct host_member *member)
{
    if (member->distribution != HOST_BY_HAND) return member->distribution;
    if (!member->is_pod) return member->unit[0] != 0 ? HOST_BY_SYSTEMD : HOST_BY_HAND;
    if (strstr(member->origin, HOST_PARKED_MANIFESTS "/") == NULL) return HOST_BY_HAND;
    return kubeadm_folder_size(member) > 0 ? HOST_BY_KUBEADM : HOST_BY_MANIFEST;
}

const char *installer_path(const struct host *host, const char *path, struct arena *arena)
{
    return arena_shell_word(arena, host_plain_path(host, path));
}

bool installer_is_parked(const struct host *host, const struct host_member *member)
{
    return strcmp(host_plain_path(host, member->origin), HOST_PARKED_MANIFESTS "/etcd.yaml") == 0;
}

/* Moves member/ and the WAL directory, but not the data directory itself, which may be a mount point. */
const char *installer_set_aside(const struct host *host, const struct host_member *member,
                                struct arena *arena)
{
    const char *const folders[] = {member->settings[HOST_WAL_DIR],
                                   arena_printf(arena, "%s/member", member->settings[HOST_DATA_DIR])};
    const char *command = "";
    for (size_t i = 0; i < ARRAY_COUNT(folders); i++) {
        if (access(folders[i], F_OK) != 0) continue;

        const char *aside = arena_printf(arena, "%s.old", folders[i]);
        for (int number = 2; access(aside, F_OK) == 0; number++)
            aside = arena_printf(arena, "%s.old%d", folders[i], number);
        command = arena_printf(arena, "%s%smv %s %s", command, command[0] != 0 ? " && " : "",
                               installer_path(host, folders[i], arena), installer_path(host, aside, arena));
    }
    return command;
}

/* Quotes a glob pattern for a shell, leaving the asterisks outside the quotes. */
static void append_pattern(struct buf *out, const char *pattern, struct arena *arena)
{
    for (char *rest = arena_strdup(arena, pattern); rest != NULL;) {
        shell_word_append(out, strsep(&rest, "*"));
        if (rest != NULL) buf_append_byte(out, '*');
    }
}

static void append_value(struct buf *out, const struct host *host, const struct host_member *member,
                         char letter, struct arena *arena)
{
    const char *folder =
        arena_string(arena, bytes_of(member->settings[HOST_CERT], kubeadm_folder_size(member)));
    const char *file = member->settings[HOST_CONFIG_FILE];

    if (letter == 'u')
        shell_word_append(out,
                          member->distribution != HOST_BY_HAND ? member->distribution_unit : member->unit);
    if (letter == 'm') shell_word_append(out, path_base_name(member->origin));
    if (letter == 'o' && file[0] != 0)
        buf_printf(out, "%s, then any field of ", installer_path(host, file, arena));
    if (letter == 'o' || letter == 's') buf_append_string(out, installer_path(host, member->origin, arena));
    if (letter == 'l') append_pattern(out, member->log_pattern, arena);
    if (letter == 'c' && strcmp(host_plain_path(host, folder), KUBEADM_FOLDER) != 0)
        buf_printf(out, " --cert-dir %s", installer_path(host, folder, arena));
    if (letter == 'd' && member->distribution_folder[0] != 0)
        buf_printf(out, " --data-dir %s", installer_path(host, member->distribution_folder, arena));
}

const char *installer_step(const struct host *host, const struct host_member *member,
                           enum installer_step step, struct arena *arena)
{
    const char *log = member->log_file[0] != 0 ? member->log_file : member->output_file;
    if (step == INSTALLER_READ_LOG && log[0] != 0)
        return arena_printf(arena, "tail -n 100 %s", installer_path(host, log, arena));
    if (step == INSTALLER_SETTINGS && member->distribution == HOST_BY_HAND &&
        member->settings[HOST_CONFIG_FILE][0] != 0)
        return installer_path(host, member->settings[HOST_CONFIG_FILE], arena);
    if (step == INSTALLER_RESTART && installer_is_parked(host, member)) step = INSTALLER_START;

    struct buf text = {0};
    for (const char *at = steps[installer_of(member)][step]; at != NULL && *at != 0; at++) {
        if (*at == '%')
            append_value(&text, host, member, *++at, arena);
        else
            buf_append(&text, at, 1);
    }

    return arena_take_text(arena, &text);
}
