/* installer: recognizes what installed a local member (systemd, a static pod, kubeadm, k3s or RKE2), so that advice
 * can give the exact commands to stop, start and maintain it. The commands come from a table of templates, and are
 * only printed, never run. */
#ifndef TOOLS_HOST_INSTALLER_H
#define TOOLS_HOST_INSTALLER_H

#include "tools/host/host.h"

/* The texts that installer_step returns. Except where noted, each is a shell command for root on the host. */
enum installer_step {
    INSTALLER_NAME, /* the installer's name, for display */
    INSTALLER_STOP,
    INSTALLER_START, /* undoes INSTALLER_STOP */
    INSTALLER_RESTART,
    INSTALLER_READ_LOG,
    INSTALLER_CHANGE_FLAG,     /* a sentence on how to change a flag */
    INSTALLER_SETTINGS,        /* where the member's flags are set, as a phrase that can follow "in" */
    INSTALLER_RENEW,           /* renews all certificates of this host, but no CA */
    INSTALLER_RESTART_CLIENTS, /* restarts the clients that must read the renewed files */
    INSTALLER_ROTATE_CA,       /* the name of a procedure in the installer's manual */
    INSTALLER_RESTORE, /* the installer's restore command, to which the snapshot's path must be appended */
    INSTALLER_STEPS
};

enum host_installer installer_of(const struct host_member *member);
/* Whether the member's manifest has been moved to HOST_PARKED_MANIFESTS, as INSTALLER_STOP does. */
bool installer_is_parked(const struct host *host, const struct host_member *member);
/* Returns a command that moves a stopped member's data aside without deleting it, or "" if there is no data. */
const char *installer_set_aside(const struct host *host, const struct host_member *member,
                                struct arena *arena);
/* Returns the step's text in the arena, with names quoted for a shell, or "" if the installer has no such step. */
const char *installer_step(const struct host *host, const struct host_member *member,
                           enum installer_step step, struct arena *arena);
/* Returns the path without the prefix host->root, quoted for a shell. */
const char *installer_path(const struct host *host, const char *path, struct arena *arena);

#endif
