#include "host/postmortem.h"

#include "base/duration.h"
#include "host/ending.h"
#include "host/host_internal.h"
#include "host/member_log.h"
#include "net/loop.h"
#include "triage/error_signs.h"
#include "triage/units.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum {
    KERNEL_LOG_MAX = 4 * 1024 * 1024,
    KERNEL_RECORD_MAX = 8192,
    DISK_FULL_BYTES = 64 * 1000 * 1000, /* the next segment of the log does not fit */
};

/* Clocks of the kernel and of the journal may differ a little. */
#define CLOCK_SLACK (5 * SECOND)

/* A run that has failed longer ago says nothing about the present start. */
#define RESTART_REACH (10 * MINUTE)

/* Why a member that waits at its start does not get together with the others. The first row counts. */
static const struct hindrance {
    const char *signs; /* for ending_has_sign */
    const char *text, *advice;
} hindrances[] = {
    {"cluster ID mismatch", "it and other members take themselves for different clusters",
     "they were founded or restored with different --initial-cluster or --initial-cluster-token. Give all "
     "the same; "
     "a data directory keeps its first ones, so move it away if the cluster has never run"},
    {"Z is before ", "a peer certificate is not valid yet, or this host's clock is behind",
     "compare date on the members' hosts with openssl x509 -noout -dates -in FILE for each --peer-cert-file"},
    {"certificate has expired", "a peer certificate has expired",
     "renew --peer-cert-file on each member, and --cert-file and the authority if they are as old; "
     "openssl x509 -noout -enddate -in FILE tells. The data need no repair"},
    {ERROR_SIGN_TLS_VERSIONS, "no TLS version or cipher suite suits both it and other members",
     "compare --tls-min-version, --tls-max-version and --cipher-suites on all members"},
    {"x509|tls: |server gave HTTP response", "TLS fails between it and other members",
     "compare the schemes of the peer URLs, and check that each peer certificate is valid, has its member's "
     "address, "
     "allows serverAuth and clientAuth, and is signed by --peer-trusted-ca-file"},
    {"no such host|lookup ", "the name of another member does not resolve",
     "run getent hosts with the names in --initial-cluster"},
    {"connection refused", "nothing listens at the peer URL of another member",
     "start the others; if they run, compare their --listen-peer-urls with --initial-cluster"},
    {"i/o timeout|no route to host|network is unreachable", "the host of another member does not answer",
     "check that the other hosts are up, and that no firewall blocks their peer ports"},
};

struct inquest {
    const struct host *host;
    const struct host_member *member;
    struct arena *arena;
    struct member_log log;
    size_t run;           /* the first line of the last run */
    struct ending ending; /* of the last run */
    struct buf evidence;
    const char *state; /* of the member, in a word */
};

/* A text that is too long loses its middle, because an error ends with its cause. */
static void add_line(struct buf *out, const char *label, const char *text)
{
    size_t size = strlen(text), most = strcmp(label, "evidence") == 0 ? MODEL_TEXT - 8 : MODEL_TEXT * 2 - 8;
    size_t gap = size > most ? most * 2 / 3 : size, rest = size > most ? size - most / 3 : size;
    while (gap > 0 && ((uint8_t)text[gap] & 0xc0) == 0x80) gap--;
    while (((uint8_t)text[rest] & 0xc0) == 0x80) rest++;
    buf_printf(out, "%s: ", label);
    for (size_t i = 0; i < size; i++) {
        if (i == gap) buf_append_string(out, " ... ");
        if (i < gap || i >= rest)
            buf_append_byte(out, (uint8_t)text[i] < ' ' || text[i] == 0x7f ? ' ' : (uint8_t)text[i]);
    }
    buf_append_byte(out, '\n');
}

static const char *ago(struct arena *arena, int64_t wall)
{
    return wall == 0 ? "" : arena_printf(arena, " %s ago", units_age(clock_wall() - wall).text);
}

/* ---- The log ---- */

/* The newest line that shows the member waiting for its peers at its start; NULL: none of the last ones does. */
static const struct member_log_line *sign_of_waiting(const struct inquest *inquest)
{
    static const char *const signs[] = {"failed to publish local member", "publish error",
                                        "prober detected unhealthy", "health check for peer",
                                        "is starting a new election"};
    const struct member_log_line *found = NULL;
    if (ending_has_served(&inquest->log, inquest->run, inquest->log.count)) return NULL;
    for (size_t i = inquest->run; i < inquest->log.count; i++) {
        const struct member_log_line *line = &inquest->log.lines[i];
        for (size_t k = 0; k < sizeof(signs) / sizeof(signs[0]); k++)
            if (strstr(line->message, signs[k]) != NULL && clock_wall() - line->wall < MINUTE / 2)
                found = line;
    }
    return found;
}

/* Looks through the recent warnings about other members, and sets `*shown` to the one that tells. NULL: none does. */
static const struct hindrance *find_hindrance(const struct inquest *inquest,
                                              const struct member_log_line **shown)
{
    struct arena *arena = inquest->arena;
    for (size_t k = 0; k < sizeof(hindrances) / sizeof(hindrances[0]); k++)
        for (size_t i = inquest->log.count; i-- > inquest->run;) {
            const struct member_log_line *line = &inquest->log.lines[i];
            if (line->level < LOG_WARN || clock_wall() - line->wall >= MINUTE / 2 ||
                strstr(line->message, "on client endpoint") != NULL ||
                !ending_has_sign(ending_quote(arena, line), hindrances[k].signs))
                continue;
            *shown = line;
            return &hindrances[k];
        }
    return NULL;
}

/* The newest error on which another member has stopped since this one's start; NULL: none has told one. */
static const struct member_log_line *last_words_of_peer(const struct inquest *inquest)
{
    for (size_t i = inquest->log.count; i-- > inquest->run;)
        if (strcmp(inquest->log.lines[i].message, "another member has stopped on an error") == 0)
            return &inquest->log.lines[i];
    return NULL;
}

static void show_line(struct inquest *inquest, const char *label, const struct member_log_line *line)
{
    struct arena *arena = inquest->arena;
    add_line(&inquest->evidence, "evidence",
             arena_printf(arena, "%s%s: %s", label, ago(arena, line->wall), ending_quote(arena, line)));
}

/* ---- The kernel ---- */

/* The kernel's last word on having killed the member. */
struct kill {
    const char *text; /* NULL: none */
    int64_t wall;
};

static void take_kill(const struct inquest *inquest, const char *line, int64_t wall, struct kill *kill)
{
    const char *at = strstr(line, "Killed process ");
    if (at == NULL || wall < kill->wall) return;
    char *end;
    long pid = strtol(at + strlen("Killed process "), &end, 10);
    const struct host_member *member = inquest->member;
    if (!host_starts_with(end, arena_printf(inquest->arena, " (%s)", member->program))) return;
    if (member->last_pid != 0 && pid != member->last_pid && inquest->host->count > 1) return;
    const char *resident = strstr(at, "anon-rss:");
    double bytes = resident == NULL ? -1 : strtod(resident + strlen("anon-rss:"), NULL) * 1024;
    kill->wall = wall;
    kill->text = arena_printf(inquest->arena, "the kernel killed process %ld (%s)%s at %s: %s", pid,
                              member->program, ago(inquest->arena, wall), units_bytes(bytes).text,
                              strstr(line, "cgroup") != NULL ? "the memory limit of its container or unit"
                                                             : "the host had no memory left");
}

/* When this host was booted; 0: not known. */
static int64_t boot_time(const struct inquest *inquest)
{
    struct bytes status = host_read(inquest->arena, host_path(inquest->host, inquest->arena, "/proc/stat"));
    const char *boot = status.data == NULL ? NULL : strstr((const char *)status.data, "btime ");
    return boot == NULL ? 0 : (uint32_t)strtoul(boot + strlen("btime "), NULL, 10) * SECOND;
}

/* Reads records "LEVEL,NUMBER,MICROSECONDS,FLAGS;TEXT". Returns false if the device cannot be opened. */
static bool read_ring(const struct inquest *inquest, struct kill *kill)
{
    struct arena *arena = inquest->arena;
    int64_t boot = boot_time(inquest);
    int device = boot == 0
                     ? -1
                     : open(host_path(inquest->host, arena, "/dev/kmsg"), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (device < 0) return false;
    struct buf text = {0};
    for (ssize_t size = 1; size > 0 && text.size < KERNEL_LOG_MAX;) {
        size = read(device, buf_reserve(&text, KERNEL_RECORD_MAX), KERNEL_RECORD_MAX);
        if (size > 0) text.size += (size_t)size;
    }
    close(device);
    struct words lines = host_split(arena, buf_bytes(&text), '\n');
    buf_deinit(&text);
    for (size_t i = 0; i < lines.count; i++) {
        const char *line = word_string(&lines, i), *first = strchr(line, ',');
        const char *second = first == NULL ? NULL : strchr(first + 1, ',');
        double seconds = second == NULL ? -1 : (double)boot / 1e9 + strtod(second + 1, NULL) / 1e6;
        if (seconds >= 0 && seconds < UINT32_MAX) take_kill(inquest, line, (int64_t)(seconds * 1e9), kill);
    }
    return true;
}

/* A kill before the last run began is an old story. */
static struct kill find_kill(const struct inquest *inquest)
{
    struct kill kill = {NULL, 0};
    if (!read_ring(inquest, &kill)) {
        struct buf text = {0};
        struct member_log log = {0};
        (void)host_read_tail(host_open(host_path(inquest->host, inquest->arena, "/var/log/kern.log")),
                             KERNEL_LOG_MAX, &text);
        host_journal(inquest->host, (const char *const[]){"--dmesg", "--lines=1000", NULL}, &text);
        member_log_parse(&log, buf_bytes(&text));
        for (size_t i = 0; i < log.count; i++)
            take_kill(inquest, log.lines[i].message, log.lines[i].wall, &kill);
        member_log_deinit(&log);
        buf_deinit(&text);
    }
    int64_t alive = 0; /* when the member itself has last written a line */
    for (size_t i = inquest->run; i < inquest->log.count; i++)
        if (i == inquest->run || inquest->log.lines[i].details[0] != 0) alive = inquest->log.lines[i].wall;
    if (alive == 0) alive = clock_wall() - HOUR;
    return kill.wall + CLOCK_SLACK >= alive ? kill : (struct kill){NULL, 0};
}

/* ---- The ports ---- */

/* The process that listens at one of these addresses of the member, which does not run; NULL: none does. */
static const char *find_intruder(struct inquest *inquest, const char *addresses)
{
    struct arena *arena = inquest->arena;
    struct words urls = host_split(arena, bytes_from_string(addresses), ',');
    for (size_t i = 0; i < urls.count && !inquest->member->has_own_network; i++) {
        const struct host_url url = host_url_parse(arena, word_string(&urls, i));
        const char *listener = host_find_listener(inquest->host, arena, &url);
        if (listener == NULL) continue;
        add_line(&inquest->evidence, "evidence",
                 arena_printf(arena, "%s listens at port %s", listener, url.port));
        return listener;
    }
    return NULL;
}

/* The address in "listen tcp 127.0.0.1:2381: bind: ..."; NULL: the error has none. */
static const char *refused_address(struct arena *arena, const char *error)
{
    const char *start = strstr(error, "listen tcp "), *end = start == NULL ? NULL : strstr(start, ": ");
    if (end == NULL) return NULL;
    start += strlen("listen tcp ");
    return end > start ? arena_string(arena, bytes_of(start, (size_t)(end - start))) : NULL;
}

/* ---- The disk ---- */

/* Returns whether the disk is full. A directory that does not exist yet would be on that of its parent. */
static bool describe_disk(struct arena *arena, const char *directory, const char *label, struct buf *out)
{
    struct statvfs disk;
    char *path = arena_printf(arena, "%s", directory);
    while (statvfs(path, &disk) != 0) {
        char *slash = strrchr(path, '/');
        if (slash == NULL || slash == path) return false;
        *slash = 0;
    }
    double left = (double)disk.f_bavail * (double)disk.f_frsize;
    bool lacks_inodes = disk.f_files > 0 && disk.f_favail == 0;
    add_line(out, label,
             arena_printf(arena, "disk of %s: %s free of %s%s%s", path, units_bytes(left).text,
                          units_bytes((double)disk.f_blocks * (double)disk.f_frsize).text,
                          lacks_inodes ? ", no inodes left" : "",
                          (disk.f_flag & ST_RDONLY) != 0 ? ", read-only" : ""));
    return left < DISK_FULL_BYTES || lacks_inodes;
}

/* Counts the segments of the log, and finds when one was last written. */
static size_t count_segments(struct arena *arena, const char *directory, int64_t *written)
{
    size_t count = 0;
    DIR *folder = opendir(directory);
    if (folder == NULL) return 0;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        const char *ending = strrchr(entry->d_name, '.');
        struct stat status;
        if (ending == NULL || strcmp(ending, ".wal") != 0) continue;
        count++;
        bool is_there = stat(arena_printf(arena, "%s/%s", directory, entry->d_name), &status) == 0;
        if (is_there && status.st_mtime * SECOND > *written) *written = status.st_mtime * SECOND;
    }
    closedir(folder);
    return count;
}

enum data { DATA_UNKNOWN, DATA_NONE, DATA_PARTIAL, DATA_WHOLE };

static enum data look_at_data(struct arena *arena, const struct host_member *member, const char *label,
                              struct buf *out)
{
    const char *directory = member->settings[HOST_DATA_DIR], *log = member->settings[HOST_WAL_DIR];
    struct stat database;
    int64_t written = 0;
    if (directory[0] == 0) return DATA_UNKNOWN;
    /* The way into a container has ended with its process. */
    if (member->pid == 0 &&
        strstr(directory, arena_printf(arena, "/proc/%d/root/", member->last_pid)) != NULL)
        return DATA_UNKNOWN;
    bool has_database = stat(arena_printf(arena, "%s/member/snap/db", directory), &database) == 0;
    if (!has_database && errno == EACCES) {
        add_line(out, label, arena_printf(arena, "data directory %s needs sudo", directory));
        return DATA_UNKNOWN;
    }
    size_t segments =
        count_segments(arena, log[0] != 0 ? log : arena_printf(arena, "%s/member/wal", directory), &written);
    if (!has_database && segments == 0) {
        add_line(out, label,
                 arena_printf(arena, "data directory %s %s", directory,
                              access(directory, F_OK) == 0 ? "has no data" : "does not exist"));
        return DATA_NONE;
    }
    add_line(out, label,
             arena_printf(arena, "data directory %s: database file %s, %zu WAL %s%s%s", directory,
                          has_database ? units_bytes((double)database.st_size).text : "MISSING", segments,
                          segments == 1 ? "file" : "files", written != 0 ? ", written" : "",
                          ago(arena, written)));
    return has_database && segments > 0 ? DATA_WHOLE : DATA_PARTIAL;
}

static enum data describe_data(struct arena *arena, const struct host_member *member, const char *label,
                               struct buf *out)
{
    struct host_loan loan = member->is_strangers ? host_borrow_rights(&member->user) : (struct host_loan){0};
    enum data data = look_at_data(arena, member, label, out);
    host_return_rights(&loan);
    return data;
}

static bool describe_disks(struct arena *arena, const struct host_member *member, const char *label,
                           struct buf *out)
{
    bool is_full = describe_disk(arena, member->settings[HOST_DATA_DIR], label, out);
    return describe_disk(arena, member->settings[HOST_WAL_DIR], label, out) || is_full;
}

void postmortem_write_facts(const struct host_member *member, struct buf *out)
{
    struct arena *arena = arena_new();
    add_line(out, "found in", member->origin);
    add_line(out, "process", member->pid == 0 ? "none" : arena_printf(arena, "%d", member->pid));
    for (size_t i = 0; i < HOST_SETTINGS; i++)
        if (member->settings[i][0] != 0)
            add_line(out, host_setting_name((enum host_setting)i), member->settings[i]);
    (void)describe_disks(arena, member, "disk", out);
    (void)describe_data(arena, member, "data", out);
    arena_free(arena);
}

/* ---- The whole ---- */

struct verdict {
    const char *text, *cause, *advice;
    bool wants_start;
};

/* What the host shows now. */
struct scene {
    const char *address; /* that the member could not listen on; or NULL */
    const char *intruder;
    bool is_full;
    enum data data;
};

static struct scene survey(struct inquest *inquest)
{
    struct arena *arena = inquest->arena;
    const struct member_log *log = &inquest->log;
    const struct ending *ending = &inquest->ending;
    const char *const *settings = inquest->member->settings;
    struct scene scene = {0};
    if (ending->line != NULL)
        show_line(inquest, ending->line->voice == MEMBER_LOG_SYSTEMD ? "systemd logged" : "it logged",
                  ending->line);
    else if (log->count > 0)
        show_line(inquest, "last line", &log->lines[log->count - 1]);
    if (ending->prelude != NULL) show_line(inquest, "earlier line", ending->prelude);
    if (ending->kind == ENDING_PORT_TAKEN) scene.address = refused_address(arena, ending->cause);
    scene.intruder = find_intruder(inquest, scene.address != NULL
                                                ? scene.address
                                                : arena_printf(arena, "%s,%s", settings[HOST_LISTEN_URLS],
                                                               settings[HOST_PEER_URLS]));
    add_line(&inquest->evidence, "evidence",
             arena_printf(arena, "log: %s", log->count > 0 ? log->source : log->problem));
    scene.is_full = describe_disks(arena, inquest->member, "evidence", &inquest->evidence);
    scene.data = describe_data(arena, inquest->member, "evidence", &inquest->evidence);
    return scene;
}

/* The log tells what was; the advice must fit what is. */
static struct verdict judge_error(const struct inquest *inquest, const struct scene *scene)
{
    const struct ending *ending = &inquest->ending;
    struct verdict verdict = {ending->text, ending->cause, ending->advice, ending->wants_start};
    if (ending->kind == ENDING_DISK_FULL && !scene->is_full && scene->data != DATA_UNKNOWN)
        verdict.advice = "its disk has some room now. Unless that has been freed since, " ENDING_FREE_SPACE;
    if (ending->kind == ENDING_PORT_TAKEN && scene->intruder != NULL) {
        verdict.text = arena_printf(inquest->arena, "%s has its port", scene->intruder);
        if (strcmp(scene->intruder, HOST_HIDDEN_PROCESS) != 0)
            verdict.advice = "stop that process, or give one of the two another port";
    } else if (scene->address != NULL && !inquest->member->has_own_network) {
        verdict.advice =
            "no process has that port now. Check that its --listen-...-urls do not name it twice";
    }
    return verdict;
}

/* What keeps a member from starting, however its last run has ended. The text is NULL if nothing is seen to. */
static struct verdict judge_scene(const struct inquest *inquest, const struct scene *scene)
{
    if (scene->intruder != NULL)
        return (struct verdict){arena_printf(inquest->arena, "%s has its port", scene->intruder),
                                "it cannot start while another process has its port",
                                "stop that process, or give one of the two another port", true};
    if (scene->data == DATA_PARTIAL)
        return (struct verdict){
            "a part of its data directory is missing", "files were deleted, or a disk is not mounted",
            "check the mounts. Then etcdutl doctor on its data directory names the way out", false};
    if (scene->data == DATA_NONE && inquest->log.count == 0 && !inquest->member->is_pod)
        return (struct verdict){
            "it is set up, but has no data and no log",
            "it has never run, as after the installation of a package, or its disk is not mounted",
            "if you mean another member, give --endpoints; one that was started by hand leaves no trace. If "
            "this one has had data, check the mounts before you start it",
            false};
    if (scene->data == DATA_NONE)
        return (struct verdict){"it has no data",
                                "it has never run, its disk is not mounted, or its data were deleted",
                                "check the mounts. A member that has lost its data must be replaced; only a "
                                "new one may simply be started",
                                false};
    if (scene->is_full)
        return (struct verdict){"its disk is full",
                                "it needs room for its log; that need not be why its last run has ended",
                                ENDING_FREE_SPACE, true};
    return (struct verdict){.text = NULL};
}

/* For a member whose log ends before the boot. */
static struct verdict judge_boot(const struct inquest *inquest, int64_t boot)
{
    struct arena *arena = inquest->arena;
    const char *unit = inquest->member->unit;
    const char *text =
        arena_printf(arena, "it has logged nothing since this host was booted%s", ago(arena, boot));
    const char *links =
        arena_printf(arena, "/etc/systemd/system/*.[wr][ae]*s/%s", unit); /* wants, requires */
    if (unit[0] != 0 && host_glob(inquest->host, arena, links).count == 0)
        return (struct verdict){text, arena_printf(arena, "%s is not enabled", unit),
                                arena_printf(arena, "if it is to run: systemctl enable --now %s", unit),
                                false};
    return (struct verdict){text, "nothing has started it since, or its start fails before it can log",
                            "see that its disks are mounted", true};
}

static struct verdict judge(struct inquest *inquest)
{
    const struct member_log *log = &inquest->log;
    const struct ending *ending = &inquest->ending;
    bool may_be_killed =
        ending->kind == ENDING_UNKNOWN || ending->kind == ENDING_ABRUPT || ending->kind == ENDING_MEMORY;
    struct kill kill = may_be_killed ? find_kill(inquest) : (struct kill){0};
    if (kill.text != NULL) add_line(&inquest->evidence, "evidence", kill.text);
    const struct scene scene = survey(inquest);
    if (kill.text != NULL)
        return (struct verdict){"the kernel killed it when it was out of memory", kill.text,
                                ENDING_MORE_MEMORY, true};
    if (ending->kind >= ENDING_ERROR) return judge_error(inquest, &scene);
    if (inquest->member->mistake[0] != 0)
        return (struct verdict){inquest->member->mistake, "it cannot start without its settings",
                                "restore or correct that file", true};
    if (log->count == 0 && strstr(log->problem, "sudo") != NULL)
        return (struct verdict){"no process runs", "not known without its log", "run this again with sudo",
                                false};
    struct verdict verdict = judge_scene(inquest, &scene);
    if (verdict.text != NULL) return verdict;
    if (log->count == 0)
        return (struct verdict){"no process runs", "not known, because no log of it is found",
                                "make sure that nobody is working on it", true};
    int64_t boot = boot_time(inquest), last = log->lines[log->count - 1].wall;
    if (last != 0 && last + CLOCK_SLACK < boot) return judge_boot(inquest, boot);
    return (struct verdict){ending->text, ending->cause, ending->advice, ending->wants_start};
}

static const char *how_to_start(const struct inquest *inquest)
{
    struct arena *arena = inquest->arena;
    const struct host_member *member = inquest->member;
    /* That of RKE2 and k3s is a part of their own unit. */
    if (member->is_pod && strstr(member->origin, "/etc/kubernetes/") != NULL &&
        !host_runs(inquest->host, arena, "kubelet"))
        return "; no kubelet runs that would start it: journalctl -u kubelet tells why";
    if (member->is_pod) return "; the kubelet starts it again by itself (if not: journalctl -u kubelet)";
    if (member->unit[0] != 0)
        return arena_printf(arena, ", then start it: systemctl restart %s", member->unit);
    return ", then start it again";
}

/* For a member that does not serve yet, and whose run before has just failed. The text is NULL otherwise. */
static struct verdict judge_restarted(struct inquest *inquest)
{
    const struct member_log *log = &inquest->log;
    struct ending before = ending_before(log, inquest->run, inquest->arena);
    if (before.kind < ENDING_ABRUPT || clock_wall() - before.line->wall > RESTART_REACH ||
        ending_has_served(log, inquest->run, log->count))
        return (struct verdict){.text = NULL};
    show_line(inquest, "its run before ended", before.line);
    return (struct verdict){
        arena_printf(inquest->arena, "is starting again on this host; in its run before, %s", before.text),
        before.cause, arena_printf(inquest->arena, "if it ends so again: %s", before.advice), false};
}

static struct verdict judge_waiting(const struct inquest *inquest, const struct hindrance *hindrance)
{
    static const char text[] = MODEL_LOCAL_WAITS;
    struct arena *arena = inquest->arena;
    const struct member_log_line *told = last_words_of_peer(inquest);
    if (told != NULL)
        return (struct verdict){
            text, arena_printf(arena, "one of them stopped%s. %s", ago(arena, told->wall), told->error),
            arena_printf(arena, "put that right on its host, unless that is done. Then %s",
                         hindrance != NULL ? hindrance->advice : "start the others"),
            false};
    if (hindrance != NULL) return (struct verdict){text, hindrance->text, hindrance->advice, false};
    return (struct verdict){text, "after its start it serves no client until it reaches a majority of them",
                            "start the others, or mend the way to their peer ports", false};
}

/* The line in which the member says that it waits for a lock, if only further attempts follow; otherwise NULL. */
static const struct member_log_line *last_lock(const struct member_log *log)
{
    size_t end = log->count;
    while (end > 0 && strstr(log->lines[end - 1].message, "opened backend db") != NULL) end--;
    return end > 0 && strstr(log->lines[end - 1].message, "is flocked") != NULL ? &log->lines[end - 1] : NULL;
}

/* When the run at the end of the log was told to stop; 0: it was not. */
static int64_t stopping_since(const struct member_log *log)
{
    for (size_t i = log->count; i-- > 0 && strstr(log->lines[i].message, "starting an etcd server") == NULL;)
        if (strstr(log->lines[i].message, "received signal; shutting down") != NULL)
            return log->lines[i].wall;
    return 0;
}

#define STOP_USUAL (10 * SECOND)

/* For a process that is stopped or frozen. */
static struct verdict judge_held(struct arena *arena, const struct host_member *member)
{
    int pid = member->pid;
    if (member->is_stopped && member->tracer > 0)
        return (
            struct verdict){arena_printf(arena, "hangs: its process %d is stopped", pid),
                            arena_printf(arena, "a debugger or tracer holds it: process %d", member->tracer),
                            arena_printf(arena, "let that detach, or end it: ps -f -p %d shows whose it is",
                                         member->tracer),
                            false};
    if (member->is_frozen)
        return (struct verdict){
            arena_printf(arena, "hangs: its process %d is frozen", pid), "its container or unit was paused",
            "unless somebody is working on it, let it go on: docker unpause, or systemctl thaw", false};
    return (struct verdict){
        arena_printf(arena, "hangs: its process %d is stopped", pid), "SIGSTOP or Control-Z",
        arena_printf(arena, "unless somebody is working on it, let it go on: kill -CONT %d", pid), false};
}

/* For a member whose process is there. The text is NULL if the host tells nothing. */
static struct verdict judge_running(struct inquest *inquest, const struct postmortem_subject *subject)
{
    struct arena *arena = inquest->arena;
    int pid = inquest->member->pid;
    const struct member_log_line *waits = subject->may_wait ? sign_of_waiting(inquest) : NULL;
    const struct hindrance *hindrance = waits == NULL ? NULL : find_hindrance(inquest, &waits);
    bool is_held = inquest->member->is_stopped || inquest->member->is_frozen;
    inquest->state = is_held               ? "stopped"
                     : waits != NULL       ? "waits"
                     : subject->is_refused ? "closed"
                                           : "silent";
    if (inquest->log.count > 0)
        show_line(inquest, waits != NULL ? "it logged" : "last line",
                  waits != NULL ? waits : &inquest->log.lines[inquest->log.count - 1]);
    if (is_held) return judge_held(arena, inquest->member);
    const struct member_log *log = &inquest->log;
    const char *database = arena_printf(arena, "%s/member/snap/db", inquest->member->settings[HOST_DATA_DIR]);
    const char *rival = host_find_locker(inquest->host, arena, database, pid);
    const struct member_log_line *lock = last_lock(log);
    bool is_locked_out = rival != NULL || lock != NULL;
    if (waits == NULL && subject->is_mute && subject->is_late && is_locked_out) {
        inquest->state = "waits";
        if (rival == NULL && strstr(lock->error, ".wal") != NULL)
            return (struct verdict){"runs on this host, but waits for its log", lock->error,
                                    "fuser -v on that file names the process. If it is another member, give "
                                    "this one a --wal-dir of its own",
                                    false};
        return (struct verdict){
            "runs on this host, but waits for its data directory",
            rival != NULL ? arena_printf(arena, "%s has locked its database", rival)
                          : "another process has locked its database, or opening that takes long",
            "stop one of the two, or give each its own --data-dir; fuser -v on member/snap/db names them",
            false};
    }
    if (waits != NULL) return judge_waiting(inquest, hindrance);
    if (subject->is_refused || (subject->is_mute && subject->is_late)) {
        struct verdict restarted = judge_restarted(inquest);
        if (restarted.text != NULL) return restarted;
    }
    if (subject->lacks_witness && subject->is_mute && subject->is_unreachable) {
        inquest->state = "away";
        return (struct verdict){
            arena_printf(arena, "is unreachable, though its process %d runs on this host", pid),
            "one of: its address or interface is gone, a route is missing, a firewall drops the packets, its "
            "queue of connections is full",
            arena_printf(
                arena,
                "look at ip address, ip route, nft list ruleset and ss -ltn in its network: nsenter -t %d -n",
                pid),
            false};
    }
    if (subject->lacks_witness && subject->is_mute && subject->is_late)
        return (struct verdict){
            arena_printf(arena, "hangs or waits: its process %d runs on this host, but does not answer", pid),
            "one of: it is still starting, it waits for a majority of the members, its data directory is "
            "locked, its disk hangs, or it has no file descriptors left",
            log->count > 0
                ? arena_printf(arena, "read the end of its log: %s", log->source)
                : arena_printf(arena, "see that the other members run, and read its log (%s)", log->problem),
            false};
    if (!subject->is_refused) return (struct verdict){.text = NULL};
    int64_t stopping = stopping_since(log);
    if (stopping != 0 && clock_wall() - stopping > STOP_USUAL)
        return (struct verdict){arena_printf(arena, "was told to stop%s, but its process %d has not ended",
                                             ago(arena, stopping), pid),
                                "a stop waits for the last writes, so its disk probably hangs",
                                "look at dmesg and iostat -x 1. kill -KILL loses nothing that was "
                                "acknowledged, but a start needs a disk that works",
                                false};
    const struct host_url url = host_url_parse(arena, subject->endpoint);
    if (host_is_listened_at(inquest->host, arena, pid, &url)) {
        inquest->state = "away";
        return (struct verdict){
            arena_printf(arena, "listens as process %d, but connections from here are refused", pid),
            "a firewall rejects them, or the member has a network of its own; unless it has started just now",
            arena_printf(arena, "look at nft list ruleset, and at nsenter -n -t %d nft list ruleset", pid),
            false};
    }
    return (struct verdict){arena_printf(arena, "does not listen, though its process %d runs", pid),
                            "it is starting or stopping, or its settings have changed since its start",
                            "wait for it, and follow its log", false};
}

/* If something listens at its port, that may be the member under another name, unless its log says otherwise. */
static struct verdict judge_ended(struct inquest *inquest, const struct postmortem_subject *subject)
{
    inquest->ending = ending_of(&inquest->log, inquest->run, inquest->log.count, inquest->arena);
    bool has_failed = subject->is_unstarted && inquest->ending.line != NULL;
    if (!subject->is_refused && !has_failed && inquest->ending.kind != ENDING_PORT_TAKEN)
        return (struct verdict){.text = NULL};
    struct verdict verdict = judge(inquest);
    verdict.text = arena_printf(inquest->arena, "is down on this host: %s", verdict.text);
    return verdict;
}

static bool explain(const struct host *host, const struct host_member *member,
                    const struct postmortem_subject *subject, struct buf *out)
{
    struct inquest inquest = {.host = host, .member = member, .arena = arena_new(), .state = "down"};
    struct arena *arena = inquest.arena;
    member_log_read(&inquest.log, host, member);
    inquest.run = ending_run_start(&inquest.log, inquest.log.count);
    struct verdict verdict =
        member->pid == 0 ? judge_ended(&inquest, subject) : judge_running(&inquest, subject);
    if (verdict.text != NULL) {
        const char *name =
            host_setting_is_lost(member, HOST_NAME) ? "the member" : member->settings[HOST_NAME];
        add_line(out, "text", arena_printf(arena, "%s %s", name, verdict.text));
        buf_append_bytes(out, buf_bytes(&inquest.evidence));
        add_line(out, "state", inquest.state);
        add_line(out, "brief", arena_printf(arena, "local member %s", inquest.state));
        add_line(out, "cause", verdict.cause);
        add_line(out, "advice",
                 arena_printf(arena, "%s%s", verdict.advice,
                              verdict.wants_start ? how_to_start(&inquest) : ""));
    }
    buf_deinit(&inquest.evidence);
    member_log_deinit(&inquest.log);
    arena_free(arena);
    return verdict.text != NULL;
}

/* Names the program that is at an endpoint of this host in place of a member. */
static void explain_stranger(const struct host *host, const char *endpoint, struct buf *out)
{
    struct arena *arena = arena_new();
    const struct host_url url = host_url_parse(arena, endpoint);
    const char *listener =
        !url.is_socket && host_is_own(url.name) ? host_find_listener(host, arena, &url) : NULL;
    if (listener != NULL && strstr(listener, "etcd") == NULL && strcmp(listener, HOST_HIDDEN_PROCESS) != 0) {
        add_line(out, "text",
                 arena_printf(arena, "no member answers at %s: %s has that port", endpoint, listener));
        add_line(out, "brief", "no member there");
        add_line(out, "cause", "that is another program, or it forwards to a member that does not answer");
        add_line(out, "advice",
                 "if a member belongs at this port, stop that process and start the member; otherwise give "
                 "--endpoints");
    }
    arena_free(arena);
}

static void explain_obstacle(const struct host *host, const char *obstacle, struct buf *out)
{
    add_line(out, "text", obstacle);
    if (host->mistake != NULL && host_starts_with(obstacle, "the manifest")) {
        add_line(out, "brief", "wrong manifest");
        add_line(out, "cause", "the kubelet does not run a pod whose manifest it cannot read");
        add_line(out, "advice", "correct the file; the kubelet then starts the member by itself");
        return;
    }
    add_line(out, "check", "the report lists the members");
    if (host_starts_with(obstacle, "several")) {
        add_line(out, "brief", "choose a member");
        add_line(out, "state", "not chosen");
        add_line(out, "cause",
                 "they may belong to different clusters, and none has the default address; none was asked");
        add_line(out, "advice", "run this again with --endpoints and one of these URLs");
        return;
    }
    if (strstr(obstacle, HOST_NO_ADDRESS) != NULL) {
        add_line(out, "brief", "address gone");
        add_line(
            out, "cause",
            "this host has lost that address since the member's start, or it is a name that leads elsewhere");
        add_line(out, "advice",
                 "compare it with ip address. Bring it back, or correct the member's URLs and restart it");
        return;
    }
    add_line(out, "brief", strstr(obstacle, "sudo") != NULL ? "sudo needed" : "no access");
    add_line(out, "cause", "no endpoint was given, and this host does not tell all that a connection needs");
    add_line(out, "advice",
             strstr(obstacle, "sudo") != NULL
                 ? "run this again with sudo, or give --endpoints, --cacert, --cert and --key"
                 : "give --endpoints, and for TLS also --cacert, --cert and --key");
}

/* Returns whether this host's member is now reached in another way than the one that was found. */
static bool explain_change(const struct host *host, const char *endpoint, bool was_complete, struct buf *out)
{
    struct arena *arena = arena_new();
    struct host_access now;
    bool has_changed =
        host_choose(host, endpoint, true, arena, &now) && now.is_complete &&
        (!model_same_endpoint(now.endpoint, endpoint) || (!was_complete && now.cert[0] != 0) ||
         host_url_parse(arena, now.endpoint).is_secure != host_url_parse(arena, endpoint).is_secure);
    if (has_changed) {
        add_line(out, "text", "this host's member is now reached in another way");
        add_line(out, "brief", "settings changed");
        add_line(out, "state", "changed");
        add_line(out, "cause", arena_printf(arena, "the host now has the %s", now.note));
        add_line(out, "advice",
                 "quit, and start etcdtop again: it takes the address and certificates at its start");
        add_line(out, "check", "the report lists the members");
    }
    arena_free(arena);
    return has_changed;
}

struct postmortem_subject postmortem_subject_of(const struct model *model, const struct model_member *member)
{
    bool is_silent = member->status.asked && !member->status.good;
    bool refuses = member->status.trouble == MODEL_REFUSED ||
                   (!member->metrics.good && member->metrics.trouble == MODEL_REFUSED);
    enum model_trouble trouble = member->status.trouble;
    /* A socket that is not there gives an error of its own. */
    refuses |= strncasecmp(member->endpoint, "unix", 4) == 0 &&
               strcasestr(member->status.why, "no such file") != NULL;
    bool lacks_tls = strstr(member->status.why, "does not look like a TLS handshake") != NULL;
    struct postmortem_subject subject = {
        .serial = member->serial,
        .is_silent = is_silent,
        .is_mute = is_silent && !refuses && member->status.answered == 0 &&
                   (lacks_tls || trouble == MODEL_HANGS || trouble == MODEL_UNREACHABLE ||
                    trouble == MODEL_OTHER_TROUBLE),
        .is_late =
            is_silent && (trouble == MODEL_HANGS || trouble == MODEL_UNREACHABLE) && !member->metrics.good,
        .is_unreachable = is_silent && trouble == MODEL_UNREACHABLE,
        .is_refused = is_silent && refuses,
        .is_guess = is_silent && member->from_user && model->members_up == 0};
    subject.may_wait = model->members_up == 0 && subject.is_late;
    subject.lacks_witness = subject.is_guess && error_sign_of(member)->text == NULL;
    for (size_t i = 0; i < model->member_count; i++) subject.lacks_witness &= !model->members[i]->status.good;
    subject.is_unstarted = member->listed && member->endpoint[0] == 0;
    subject.is_silent |= subject.is_unstarted;
    memcpy(subject.endpoint, member->endpoint, sizeof(subject.endpoint));
    memcpy(subject.peer_url, member->peer_url, sizeof(subject.peer_url));
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i] != member && member->endpoint[0] != 0 &&
            model_same_endpoint(model->members[i]->client_url, member->endpoint))
            memcpy(subject.name, member->name, sizeof(member->name));
    return subject;
}

void postmortem_write(const struct host *host, const struct postmortem_subject *subject, const char *obstacle,
                      struct buf *out)
{
    if (!subject->is_guess) obstacle = NULL;
    if (!subject->is_silent) return;
    const struct host_member *member =
        host_member_at(host, subject->endpoint, subject->name, subject->peer_url);
    if (subject->is_guess && subject->is_found && (member == NULL || member->pid != 0) &&
        explain_change(host, subject->endpoint, obstacle == NULL, out))
        return;
    /* The member that is meant may be down just because it has no address to connect to. */
    if (obstacle != NULL && host->count > 0 && host->members[0].pid == 0) member = &host->members[0];
    /* A package may have left a unit that nobody uses, while the member that is meant runs or is hidden. */
    bool has_others =
        host->denied != NULL || host->mistake != NULL || (host->count > 0 && host->members[0].pid != 0);
    bool is_known = member != NULL && member->denied[0] == 0 && (member->pid != 0 || !has_others);
    if (member != NULL && (is_known || obstacle == NULL) && explain(host, member, subject, out)) return;
    if (obstacle != NULL)
        explain_obstacle(host, obstacle, out);
    else if (subject->is_guess && subject->is_mute && (member == NULL || member->pid == 0))
        explain_stranger(host, subject->endpoint, out);
}

void postmortem_explain(void *context, struct model *model)
{
    struct postmortem *postmortem = context;
    for (size_t i = 0; i < model->member_count; i++) {
        struct postmortem_subject subject = postmortem_subject_of(model, model->members[i]);
        if (!subject.is_silent) continue;
        if (!postmortem->is_scanned) host_scan(&postmortem->host);
        postmortem->is_scanned = true;
        struct buf account = {0};
        if (model->members[i]->local[0] == 0)
            postmortem_write(&postmortem->host, &subject, postmortem->obstacle, &account);
        if (account.size > 0) model_apply_local(model, subject.serial, buf_string(&account));
        buf_deinit(&account);
    }
}
