/* installer: what has set a member up, and so with which commands it is stopped, started and looked after. */
#ifndef TOOLS_HOST_INSTALLER_H
#define TOOLS_HOST_INSTALLER_H

#include "tools/host/host.h"

/* All are commands for root's shell on the host itself, except where noted. */
enum installer_step {
    INSTALLER_NAME, /* for people */
    INSTALLER_STOP,
    INSTALLER_START, /* after INSTALLER_STOP */
    INSTALLER_RESTART,
    INSTALLER_READ_LOG,
    INSTALLER_CHANGE_FLAG,     /* a sentence */
    INSTALLER_SETTINGS,        /* where its flags are, in words that can follow "in" */
    INSTALLER_RENEW,           /* all certificates of this host, but no CA */
    INSTALLER_RESTART_CLIENTS, /* those that must read the renewed files */
    INSTALLER_ROTATE_CA,       /* the name of a procedure in the installer's manual */
    INSTALLER_STEPS
};

enum host_installer installer_of(const struct host_member *member);
/* Whether its manifest lies where INSTALLER_STOP puts it. */
bool installer_is_parked(const struct host *host, const struct host_member *member);
/* The command that leaves a stopped member without data, and deletes nothing. "": it has none. */
const char *installer_set_aside(const struct host *host, const struct host_member *member,
                                struct arena *arena);
/* The text is in the arena, with its names quoted. "": this installer has no such step. */
const char *installer_step(const struct host *host, const struct host_member *member,
                           enum installer_step step, struct arena *arena);
/* A path of the member as the host itself calls it, quoted for a shell. */
const char *installer_path(const struct host *host, const char *path, struct arena *arena);

#endif
