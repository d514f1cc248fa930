#include "triage/remedies.h"

#include <string.h>

/* The first row that matches counts. */
static const struct remedy remedies[] = {
    {"refuses its settings", "it refuses its settings",
     "correct the flag or the file that the error names; its data need no change"},
    {"out of memory", "it has run out of memory",
     "raise its limit (LimitAS=, LimitDATA=, ulimit -v and -d) or free memory on its host; large values, "
     "large ranges and many watchers need most"},
    {"crashed: Bus error", "it could not read its database",
     "look at dmesg on its host, and check that nothing has cut or replaced the file; a start checks its "
     "data"},
    {"it has crashed", "it has crashed",
     "keep the end of its log and the core dump (coredumpctl) for a bug report"},
    {"CPU time limit", "it has used up its limit of CPU time", "remove that limit (LimitCPU=, ulimit -t)"},
    {"it: Hangup", "SIGHUP has ended it",
     "run it as a service or with nohup, and send it no SIGHUP from a reload or logrotate: etcd reloads "
     "nothing on it"},
    {"a signal has ended", "a signal has ended it", "find who has sent it, such as a watchdog"},
    {"it waits for a lock", "another process has locked one of its files",
     "fuser -v on that file names the process. If it is another member, give this one a --data-dir and "
     "--wal-dir of its own; otherwise stop it"},
    {"no free inodes", "its disk has no inodes left",
     "look at df -i on its host; remove files there that are not etcd's, however small"},
    {"disk quota exceeded", "its user's quota on the file system is used up",
     "raise that quota, or remove other files of that user or project (repquota -a); --quota-backend-bytes "
     "has no part in this"},
    {"no space", "its disk is full",
     "look at df on its host; free space or enlarge the disk, or the thin pool below it if df shows room"},
    {"input/output error", "its disk fails",
     "look at dmesg on its host for the reason; mend the disk or the way to it"},
    {"stale file", "its files on a network file system have gone stale",
     "mount the volume again, and check that the data directory is there"},
    {"not permitted", "the system forbids it an operation",
     "look at lsattr -d for the file that the error names and its directory, and at the audit log for "
     "SELinux, AppArmor and "
     "seccomp"},
    {"open files in system", "its host has no file descriptors left",
     "compare sysctl fs.file-nr with fs.file-max on its host; raise that, or end the program that holds so "
     "many (lsof)"},
    {"too many open files", "it has no file descriptors left", "raise its limit (LimitNOFILE=, ulimit -n)"},
    {"no buffer space", "its host has no memory for connections", "look at dmesg and ss -s on its host"},
    {"listens there itself", "two of its flags name one port",
     "give --listen-peer-urls, --listen-client-urls and --listen-metrics-urls different ports"},
    {"already in use", "another process has its port",
     "find that process with ss -ltnp on its host, and stop it"},
    {"assign requested address", "its host lacks the address that it listens on",
     "compare ip address on its host with --listen-peer-urls and --listen-client-urls"},
    {"bind: permission denied", "it is not allowed to listen at its address",
     "use a port above 1023, or give it CAP_NET_BIND_SERVICE; for a unix socket, let it write to the "
     "directory"},
    {"permission denied", "it is not allowed to use a file",
     "give the file that the error names to the user that runs etcd (chown)"},
    {"read-only file", "its disk is read-only",
     "look at dmesg on its host for the reason; mend the disk, and mount it for writing"},
    {"start thread", "it cannot start its threads",
     "raise its limit on threads (TasksMax=, ulimit -u, the pod's limit of PIDs) or on memory"},
    {"file too large", "its files are not allowed to grow",
     "raise its limit on the size of files (LimitFSIZE=, ulimit -f)"},
};

const struct remedy *remedy_of(const char *error)
{
    for (size_t i = 0; i < sizeof(remedies) / sizeof(remedies[0]); i++)
        if (strcasestr(error, remedies[i].part) != NULL) return &remedies[i];
    return NULL;
}
