#include "tools/host/postmortem.h"

#include "base/cstring.h"
#include "base/duration.h"
#include "base/escape.h"
#include "net/loop.h"
#include "tools/host/host_internal.h"
#include "tools/host/installer.h"
#include "tools/host/log_finder.h"
#include "tools/host/run_end.h"
#include "tools/host/survey.h"
#include "tools/triage/collect/failure.h"
#include "tools/triage/facts/facts.h"
#include "tools/triage/units.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum {
    KERNEL_LOG_MAX = 4 * 1024 * 1024,
    DISK_FULL_BYTES = 64 * 1000 * 1000, /* with less space, the next WAL segment does not fit */
};

/* How far the clocks of the kernel and of the journal may differ. */
#define CLOCK_SLACK (5 * SECOND)

/* A failure of the previous run is reported only if it is at most this old. */
#define PREVIOUS_RUN_AGE_MAX (10 * MINUTE)
#define STOP_TIME_MAX        (10 * SECOND) /* a shutdown that takes longer is reported as hanging */
#define PEER_LINE_AGE_MAX    (MINUTE / 2)  /* older lines about peers are ignored */

#define ADD_FACT(name, ...) facts_add(check->facts, (struct fact){.kind = F_##name, __VA_ARGS__})
#define TEXT(...)           arena_printf(check->arena, __VA_ARGS__)

struct check {
    const struct host *host;
    const struct host_member *member; /* NULL if no local member matches */
    struct arena *arena;
    struct facts *facts;
    struct member_log log;
    size_t run; /* the first line of the last run */
};

static const char *ago(struct arena *arena, int64_t wall)
{
    return wall == 0 ? "" : arena_printf(arena, " %s ago", units_age(clock_wall() - wall).text);
}

/* ---- OOM kills in the kernel's log ---- */

/* The most recent OOM kill of the member. */
struct kill {
    const char *text; /* NULL if no kill was found */
    int64_t wall;
};

static void parse_kill(const struct check *check, const char *line, int64_t wall, struct kill *kill)
{
    const char *at = strstr(line, "Killed process ");
    if (at == NULL || wall < kill->wall) return;
    char *end;
    long pid = strtol(at + strlen("Killed process "), &end, 10);
    const struct host_member *member = check->member;
    if (!string_starts_with(end, TEXT(" (%s)", member->program))) return;
    if (member->last_pid != 0 && pid != member->last_pid && check->host->count > 1) return;

    const char *resident = strstr(at, "anon-rss:");
    double bytes = resident == NULL ? -1 : strtod(resident + strlen("anon-rss:"), NULL) * 1024;
    kill->wall = wall;
    kill->text = TEXT("the kernel killed process %ld (%s)%s at %s: %s", pid, member->program,
                      ago(check->arena, wall), units_bytes(bytes).text,
                      strstr(line, "cgroup") != NULL ? "the memory limit of its container or unit"
                                                     : "the host had no memory left");
}

/* Returns when this host was booted, or 0 if that is not known. */
static int64_t boot_time(const struct check *check)
{
    const char *status = host_read_text(check->arena, host_path(check->host, check->arena, "/proc/stat"));
    const char *boot = strstr(status, "btime ");
    return boot == NULL ? 0 : (uint32_t)strtoul(boot + strlen("btime "), NULL, 10) * SECOND;
}

/* Searches /dev/kmsg ("LEVEL,NUMBER,MICROSECONDS,FLAGS;TEXT") for kills. Returns false if it cannot be opened. */
static bool read_kmsg(const struct check *check, struct kill *kill)
{
    struct arena *arena = check->arena;
    int64_t boot = boot_time(check);
    int device =
        boot == 0 ? -1 : open(host_path(check->host, arena, "/dev/kmsg"), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (device < 0) return false;

    struct buf text = {0};
    (void)host_read_rest(device, KERNEL_LOG_MAX, &text); /* fails with EAGAIN after the last record */
    struct words lines = host_split(arena, buf_bytes(&text), '\n');
    buf_deinit(&text);
    for (size_t i = 0; i < lines.count; i++) {
        const char *line = word_string(&lines, i), *first = strchr(line, ',');
        const char *second = first == NULL ? NULL : strchr(first + 1, ',');
        double seconds = second == NULL ? -1 : (double)boot / 1e9 + strtod(second + 1, NULL) / 1e6;
        if (seconds >= 0 && seconds < UINT32_MAX) parse_kill(check, line, (int64_t)(seconds * 1e9), kill);
    }
    return true;
}

static void parse_kernel_log(void *log, struct bytes text)
{
    member_log_parse(log, text);
}

/* Describes the OOM kill that ended the last run, or returns NULL. Earlier kills are ignored. */
static const char *find_kill(const struct check *check)
{
    struct kill kill = {NULL, 0};
    struct member_log log = {0};
    struct log_finder finder = {check->host,
                                check->member,
                                check->arena,
                                .limit = KERNEL_LOG_MAX,
                                .wants_tail = true,
                                .tail_timeout = HOST_JOURNAL_TIMEOUT,
                                .on_end = parse_kernel_log,
                                .context = &log};
    if (!read_kmsg(check, &kill)) log_finder_read(&finder, SOURCE_KERNEL);
    for (size_t i = 0; i < log.count; i++) parse_kill(check, log.lines[i].message, log.lines[i].wall, &kill);
    member_log_deinit(&log);

    int64_t last_alive_at = 0; /* when the member itself has last written a line */
    for (size_t i = check->run; i < check->log.count; i++)
        if (i == check->run || check->log.lines[i].details[0] != 0) last_alive_at = check->log.lines[i].wall;
    if (last_alive_at == 0) last_alive_at = clock_wall() - HOUR;
    return kill.wall + CLOCK_SLACK >= last_alive_at ? kill.text : NULL;
}

/* ---- Processes that hold the member's ports ---- */

/* Describes the process that holds one of the stopped member's addresses. Returns NULL if all are free. */
static const char *find_listener(const struct check *check, const char *addresses)
{
    struct words urls = host_split(check->arena, bytes_from_string(addresses), ',');
    for (size_t i = 0; i < urls.count && !check->member->has_own_network; i++) {
        const struct host_url url = host_url_parse(check->arena, word_string(&urls, i));
        const char *listener = host_find_listener(check->host, check->arena, &url);
        if (listener != NULL) return listener;
    }
    return NULL;
}

/* Returns the address in an error like "listen tcp 127.0.0.1:2381: bind: ...", or NULL. */
static const char *refused_address(struct arena *arena, const char *error)
{
    const char *start = strstr(error, "listen tcp "), *end = start == NULL ? NULL : strstr(start, ": ");
    if (end == NULL) return NULL;
    start += strlen("listen tcp ");
    return end > start ? arena_string(arena, bytes_between(start, end)) : NULL;
}

/* ---- The disk and the data directory ---- */

/* Reports the free space on the directory's disk. If the directory does not exist, its nearest ancestor is used. */
static struct fact inspect_disk(struct arena *arena, const char *directory)
{
    struct statvfs disk;
    char *path = arena_strdup(arena, directory);
    while (statvfs(path, &disk) != 0) {
        char *slash = strrchr(path, '/');
        if (slash == NULL || slash == path) return (struct fact){.kind = F_NONE};
        *slash = 0;
    }

    double left = (double)disk.f_bavail * (double)disk.f_frsize;
    double total = (double)disk.f_blocks * (double)disk.f_frsize;
    bool lacks_inodes = disk.f_files > 0 && disk.f_favail == 0, is_read_only = (disk.f_flag & ST_RDONLY) != 0;
    const char *text = arena_printf(arena, "disk of %s: %s free of %s%s%s", path, units_bytes(left).text,
                                    units_bytes(total).text, lacks_inodes ? ", no inodes left" : "",
                                    is_read_only ? ", read-only" : "");
    bool is_full = left < DISK_FULL_BYTES || lacks_inodes;
    return (struct fact){.kind = is_full ? F_HOST_DISK_FULL : F_HOST_DISK, .text = text};
}

/* Counts the WAL segments, and finds when one was last written. */
static size_t count_segments(struct arena *arena, const char *directory, int64_t *written)
{
    size_t count = 0;
    DIR *folder = opendir(directory);
    if (folder == NULL) return 0;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        struct stat status;
        if (!string_ends_with(entry->d_name, ".wal")) continue;
        count++;
        bool is_there = stat(arena_printf(arena, "%s/%s", directory, entry->d_name), &status) == 0;
        if (is_there && status.st_mtime * SECOND > *written) *written = status.st_mtime * SECOND;
    }
    closedir(folder);
    return count;
}

/* Reports whether the data directory has a database and WAL segments. */
static struct fact inspect_data(const struct check *check)
{
    const struct host_member *member = check->member;
    const char *directory = member->settings[HOST_DATA_DIR], *wal = member->settings[HOST_WAL_DIR];
    /* A path through /proc/PID/root is gone once the process has exited. */
    bool is_gone = member->pid == 0 && strstr(directory, TEXT("/proc/%d/root/", member->last_pid)) != NULL;
    if (directory[0] == 0 || is_gone) return (struct fact){.kind = F_NONE};

    struct stat database;
    bool has_database = stat(TEXT("%s/member/snap/db", directory), &database) == 0;
    if (!has_database && errno == EACCES)
        return (struct fact){.kind = F_HOST_DATA, .text = TEXT("data directory %s needs sudo", directory)};

    int64_t written = 0;
    if (wal[0] == 0) wal = TEXT("%s/member/wal", directory);
    size_t segments = count_segments(check->arena, wal, &written);
    if (!has_database && segments == 0) {
        const char *state = access(directory, F_OK) == 0 ? "has no data" : "does not exist";
        return (struct fact){.kind = F_HOST_DATA_NONE,
                             .text = TEXT("data directory %s %s", directory, state)};
    }

    const char *text =
        TEXT("data directory %s: database file %s, %zu WAL %s%s%s", directory,
             has_database ? units_bytes((double)database.st_size).text : "MISSING", segments,
             segments == 1 ? "file" : "files", written != 0 ? ", written" : "", ago(check->arena, written));
    return (struct fact){.kind = has_database && segments > 0 ? F_HOST_DATA : F_HOST_DATA_PART, .text = text};
}

enum { STORAGE_FACTS = 3 };

/* Checks the WAL's disk, the data disk and the data directory. A fact that cannot be determined is F_NONE. */
static void inspect_storage(const struct check *check, struct fact found[STORAGE_FACTS])
{
    const struct host_member *member = check->member;
    found[0] = inspect_disk(check->arena, member->settings[HOST_WAL_DIR]);
    found[1] = inspect_disk(check->arena, member->settings[HOST_DATA_DIR]);
    struct host_saved_user saved =
        member->is_untrusted ? host_drop_privileges(&member->user) : (struct host_saved_user){0};
    found[2] = inspect_data(check);
    host_restore_privileges(&saved);
}

static void add_line(struct buf *out, const char *label, const char *text)
{
    buf_printf(out, "%s: ", label);
    escape_line(out, bytes_from_string(text));
    buf_append_byte(out, '\n');
}

void postmortem_describe(const struct host_member *member, struct buf *out)
{
    struct arena *arena = arena_new();
    struct fact storage[STORAGE_FACTS];
    add_line(out, "found in", member->origin);
    add_line(out, "process", member->pid == 0 ? "none" : arena_printf(arena, "%d", member->pid));
    for (size_t i = 0; i < HOST_SETTINGS; i++)
        if (member->settings[i][0] != 0)
            add_line(out, host_setting_name((enum host_setting)i), member->settings[i]);

    inspect_storage(&(struct check){.member = member, .arena = arena}, storage);
    for (size_t i = 0; i < STORAGE_FACTS; i++)
        if (storage[i].kind != F_NONE)
            add_line(out, i + 1 < STORAGE_FACTS ? "disk" : "data", storage[i].text);
    arena_free(arena);
}

/* ---- A member without a process ---- */

static const char *how_to_start(const struct check *check)
{
    const struct host_member *member = check->member;
    const char *restart = installer_step(check->host, member, INSTALLER_RESTART, check->arena);
    if (!member->is_pod || installer_is_parked(check->host, member) || installer_of(member) == HOST_BY_RKE2)
        return restart[0] != 0 ? restart : "start it again";
    if (installer_of(member) != HOST_BY_HAND && !host_runs(check->host, check->arena, "kubelet"))
        return "systemctl start kubelet, as no kubelet runs";
    return "the kubelet starts it by itself";
}

/* Detects a member that has not run since the host booted, and whether its unit is disabled. */
static void inspect_boot(const struct check *check)
{
    const struct member_log *log = &check->log;
    const char *unit = check->member->unit;
    int64_t boot = boot_time(check), last = log->count == 0 ? 0 : log->lines[log->count - 1].wall;
    if (last == 0 || last + CLOCK_SLACK >= boot) return;
    ADD_FACT(HOST_BOOTED, .value = (double)(clock_wall() - boot) / 1e9);
    /* The pattern matches the folders *.wants and *.requires. */
    if (unit[0] != 0 &&
        host_glob(check->host, check->arena, TEXT("/etc/systemd/system/*.[wr][ae]*s/%s", unit)).count == 0)
        ADD_FACT(HOST_DISABLED, .text = unit);
}

/* Compares a port conflict in the log with who holds the member's ports now. */
static void inspect_ports(const struct check *check, const struct run_end *ending)
{
    const char *const *settings = check->member->settings;
    const char *address =
        ending->sign == SIGN_PORT_TAKEN ? refused_address(check->arena, ending->cause) : NULL;
    const char *all = TEXT("%s,%s", settings[HOST_LISTEN_URLS], settings[HOST_PEER_URLS]);
    const char *listener = find_listener(check, address != NULL ? address : all);

    if (ending->sign == SIGN_PORT_TAKEN) ADD_FACT(HOST_PORT_WANTED, .text = ending->cause);
    if (listener != NULL)
        ADD_FACT(HOST_LISTENER, .text = listener);
    else if (address != NULL && !check->member->has_own_network)
        ADD_FACT(HOST_PORT_FREE, .text = address);
}

/* Detects a disk that stalled shortly before the last run ended. */
static void inspect_stalls(const struct check *check, const struct run_end *ending)
{
    const struct member_log *log = &check->log;
    if (log->count == 0) return;
    int64_t ended = ending->line != NULL ? ending->line->wall : log->lines[log->count - 1].wall;
    size_t count = 0;
    double total = 0, longest = 0;
    for (size_t i = check->run; i < log->count; i++) {
        const struct member_log_line *line = &log->lines[i];
        if (line->event.kind != EVENT_SLOW_SYNC || line->wall < ended - END_STALLS_WINDOW * SECOND) continue;
        count++;
        total += line->event.value;
        longest = fmax(longest, line->event.value);
    }
    if (total >= END_STALLS_MIN)
        ADD_FACT(STALLED_AT_END, .value = longest,
                 .text = count == 1 ? "one fsync" : TEXT("%zu fsyncs", count));
}

/* Adds the facts about a member without a process, and returns whether it is really gone. If something listens at
 * its port, that may be the member under another name, unless its log says otherwise. */
static bool inspect_end(const struct check *check, const struct postmortem_subject *subject)
{
    const struct member_log *log = &check->log;
    const struct run_end ending = run_end_of(log, check->run, log->count, check->arena);
    struct fact storage[STORAGE_FACTS];
    if (!subject->is_refused && !(subject->is_unstarted && ending.line != NULL) &&
        ending.sign != SIGN_PORT_TAKEN)
        return false;

    ADD_FACT(HOST_GONE);
    if (ending.kind == RUN_END_ERROR)
        ADD_FACT(HOST_ERROR, .text = ending.cause, .sign = ending.sign);
    else if (log->count > 0)
        ADD_FACT(HOST_END, .text = ending.cause, .sign = ending.sign);
    if (ending.prelude != NULL && ending.prelude != ending.line)
        ADD_FACT(HOST_PRELUDE, .text = run_end_quote(check->arena, ending.prelude));
    if ((sign_entry(ending.sign)->effects & NO_START) == 0) ADD_FACT(START_HINT, .text = how_to_start(check));

    bool is_unexplained = ending.kind == RUN_END_UNKNOWN || ending.kind == RUN_END_ABRUPT;
    const char *kill = is_unexplained || ending.sign == SIGN_NO_MEMORY ? find_kill(check) : NULL;
    if (kill != NULL) ADD_FACT(HOST_KILL, .text = kill, .sign = SIGN_NO_MEMORY);

    if (check->member->config_error[0] != 0) ADD_FACT(HOST_MISTAKE, .text = check->member->config_error);
    if (ending.sign == SIGN_WRONG_FLAGS || ending.sign == SIGN_FLAGS_REFUSED ||
        ending.sign == SIGN_WRONG_PEERS || ending.sign == SIGN_PORT_TWICE)
        ADD_FACT(HOST_WRONG_IN,
                 .text = installer_step(check->host, check->member, INSTALLER_SETTINGS, check->arena));
    if (installer_is_parked(check->host, check->member))
        ADD_FACT(HOST_PARKED, .text = host_plain_path(check->host, check->member->origin));
    if (log->count == 0 && geteuid() != 0) ADD_FACT(HOST_DENIED);

    inspect_ports(check, &ending);
    inspect_stalls(check, &ending);
    inspect_boot(check);
    inspect_storage(check, storage);
    for (size_t i = 0; i < STORAGE_FACTS; i++)
        if (storage[i].kind != F_NONE) facts_add(check->facts, storage[i]);
    return true;
}

/* ---- A member with a process ---- */

/* Returns the newest line of the last run with this code, or NULL. */
static const struct member_log_line *find_last_line_with(const struct check *check, enum log_code code)
{
    for (size_t i = check->log.count; i-- > check->run;)
        if (check->log.lines[i].event.code == code) return &check->log.lines[i];
    return NULL;
}

/* Finds out why a starting member cannot reach its peers. Of the recent warnings, the most specific wins;
 * "peer unreachable" is the least specific. */
static void inspect_peers(const struct check *check)
{
    const struct member_log_line *waits = NULL, *told = find_last_line_with(check, LOG_CODE_PEER_ENDED);
    for (size_t i = check->run; i < check->log.count; i++) {
        const struct event *event = &check->log.lines[i].event;
        if (event->kind == EVENT_CANNOT_JOIN || event->kind == EVENT_NO_LEADER ||
            event->code == LOG_CODE_PEER_FAILS)
            waits = &check->log.lines[i];
    }
    int best = 0;
    if (waits == NULL || clock_wall() - waits->wall >= PEER_LINE_AGE_MAX) return;

    ADD_FACT(HOST_WAITS, .text = run_end_quote(check->arena, waits));
    if (told != NULL) ADD_FACT(HOST_PEER_ENDED, .text = told->error);

    for (size_t i = check->log.count; i-- > check->run;) {
        const struct member_log_line *line = &check->log.lines[i];
        if (line->level < LOG_WARN || clock_wall() - line->wall >= PEER_LINE_AGE_MAX ||
            line->event.code == LOG_CODE_REJECTS_CLIENT)
            continue;

        enum sign sign = sign_of(AT_PEER, line->error[0] != 0 ? line->error : line->message);
        Cetcdpb__Resource resource = sign_entry(sign)->resource;
        int weight = resource == CETCDPB__RESOURCE__UNSPECIFIED ? 0
                     : resource == CETCDPB__RESOURCE__LINK      ? 1
                     : sign == SIGN_PEER_ALERT                  ? 2
                                                                : 3;

        if (weight <= best) continue;
        best = weight;
        ADD_FACT(HOST_HINDRANCE, .text = run_end_quote(check->arena, line), .sign = sign);
    }
}

/* Detects a database that another process has locked. A logged conflict counts if only retries follow it. */
static void inspect_locks(const struct check *check)
{
    const struct member_log *log = &check->log;
    const char *rival = host_find_locker(check->host, check->arena,
                                         TEXT("%s/member/snap/db", check->member->settings[HOST_DATA_DIR]),
                                         check->member->pid);
    size_t end = log->count;
    while (end > 0 && sign_of(AT_LINE, log->lines[end - 1].message) == SIGN_RUN_OPENS) end--;
    if (rival != NULL)
        ADD_FACT(HOST_LOCKED_OUT, .text = TEXT("%s has locked its database", rival));
    else if (end > 0 && log->lines[end - 1].event.code == LOG_CODE_LOCKED_OUT)
        ADD_FACT(HOST_LOCKED_OUT, .text = run_end_quote(check->arena, &log->lines[end - 1]));
}

static void inspect_process(const struct check *check, const struct postmortem_subject *subject)
{
    const struct host_member *member = check->member;
    const struct member_log *log = &check->log;
    const struct member_log_line *stop =
        subject->is_refused ? find_last_line_with(check, LOG_CODE_STOPS) : NULL;
    const struct host_url url = host_url_parse(check->arena, subject->endpoint);

    ADD_FACT(HOST_PROCESS, .text = TEXT("%d", member->pid));
    if (log->count > 0)
        ADD_FACT(HOST_LAST_LINE, .text = run_end_quote(check->arena, &log->lines[log->count - 1]));
    if (member->is_stopped) ADD_FACT(HOST_STOPPED);
    if (member->tracer > 0) ADD_FACT(HOST_TRACED, .text = TEXT("%d", member->tracer));
    if (member->is_frozen) ADD_FACT(HOST_FROZEN);

    if (stop != NULL && stop->wall != 0 && clock_wall() - stop->wall > STOP_TIME_MAX)
        ADD_FACT(HOST_STOP_HANGS, .value = (double)(clock_wall() - stop->wall) / 1e9);
    if (subject->is_refused && host_is_listened_at(check->host, check->arena, member->pid, &url))
        ADD_FACT(HOST_LISTENS);

    const struct member_log_line *unfit = find_last_line_with(check, LOG_CODE_UNFIT),
                                 *fit = find_last_line_with(check, LOG_CODE_FIT);
    if (unfit != NULL && (fit == NULL || fit < unfit))
        ADD_FACT(UNFIT, .text = unfit->error, .sign = SIGN_UNFIT);

    if (run_has_served(log, check->run, log->count) || !(subject->is_late || subject->is_refused)) return;
    if (subject->is_late) {
        inspect_peers(check);
        inspect_locks(check);
    }

    const struct run_end before = run_end_before(log, check->run, check->arena);
    if (before.kind >= RUN_END_ABRUPT && clock_wall() - before.line->wall <= PREVIOUS_RUN_AGE_MAX)
        ADD_FACT(HOST_RUN_BEFORE, .text = before.cause, .sign = before.sign);
}

/* ---- Running the checks ---- */

/* Reads the member's log and adds the facts about it. Returns whether the member is gone. */
static bool inspect_member(struct check *check, const struct postmortem_subject *subject)
{
    const struct host_member *member = check->member;
    struct member_log *log = &check->log;
    member_log_read(log, check->host, member);
    check->run = run_first_line(log, log->count);
    ADD_FACT(HOST_NAME,
             .text = host_setting_is_lost(member, HOST_NAME) ? "the member" : member->settings[HOST_NAME]);
    facts_add(check->facts, (struct fact){.kind = log->count > 0 ? F_HOST_LOG : F_HOST_NO_LOG,
                                          .text = log->count > 0 ? log->source : log->problem});
    if (member->pid == 0) return inspect_end(check, subject);
    inspect_process(check, subject);
    return false;
}

/* Whether the local member now needs another endpoint or other TLS settings than those found earlier. */
static bool has_changed(const struct check *check, const char *endpoint, bool was_complete)
{
    struct arena *arena = check->arena;
    struct host_access now;
    if (!host_choose(check->host, endpoint, true, arena, &now) || !now.is_complete) return false;
    if (model_same_endpoint(now.endpoint, endpoint) && (was_complete || now.cert[0] == 0) &&
        host_url_parse(arena, now.endpoint).is_secure == host_url_parse(arena, endpoint).is_secure)
        return false;
    ADD_FACT(HOST_CHANGED, .text = now.note);
    return true;
}

static void inspect_obstacle(const struct check *check, const char *obstacle)
{
    const struct host *host = check->host;
    bool none_runs = host->count == 0 || host->members[0].pid == 0;
    ADD_FACT(HOST_OBSTACLE, .text = obstacle);
    if (none_runs && host->config_error != NULL) ADD_FACT(HOST_MANIFEST);
    if (geteuid() != 0 && (host->denied != NULL || host->count == 1)) ADD_FACT(HOST_DENIED);
}

/* Reports a program other than etcd that listens at this local endpoint. */
static void find_other_listener(const struct check *check, const char *endpoint)
{
    const struct host_url url = host_url_parse(check->arena, endpoint);
    const char *listener =
        !url.is_socket && host_is_own(url.name) ? host_find_listener(check->host, check->arena, &url) : NULL;
    if (listener != NULL && strstr(listener, "etcd") == NULL && strcmp(listener, HOST_HIDDEN_PROCESS) != 0)
        ADD_FACT(HOST_STRANGER, .text = listener);
}

static void run_checks(struct check *check, const struct postmortem_subject *subject, const char *obstacle)
{
    const struct host *host = check->host;
    const struct host_member *member =
        host_member_at(host, subject->endpoint, subject->name, subject->peer_url);
    if (subject->is_guess && subject->is_found && (member == NULL || member->pid != 0) &&
        has_changed(check, subject->endpoint, obstacle == NULL))
        return;

    /* If no usable endpoint was found, examine the first member if it is stopped. A missing address may be the very
     * reason why it is down. */
    if (obstacle != NULL && host->count > 0 && host->members[0].pid == 0) member = &host->members[0];

    /* Do not blame a stopped member if another one runs or may be hidden in an unreadable file. The stopped one may
     * be just an unused unit from a package. */
    bool has_others =
        host->denied != NULL || host->config_error != NULL || (host->count > 0 && host->members[0].pid != 0);
    bool is_known = member != NULL && member->denied[0] == 0 && (member->pid != 0 || !has_others);
    check->member = member;
    if (member != NULL && (is_known || obstacle == NULL) && inspect_member(check, subject)) return;

    if (obstacle != NULL)
        inspect_obstacle(check, obstacle);
    else if (subject->is_guess && subject->is_mute && (member == NULL || member->pid == 0))
        find_other_listener(check, subject->endpoint);
}

void postmortem_write(const struct host *host, const struct postmortem_subject *subject, const char *obstacle,
                      struct buf *out)
{
    if (!subject->is_silent) return;
    struct check check = {.host = host, .arena = arena_new()};
    check.facts = facts_new(check.arena);
    run_checks(&check, subject, subject->is_guess ? obstacle : NULL);
    facts_write(check.facts, out);
    member_log_deinit(&check.log);
    arena_free(check.arena);
}

struct postmortem_subject postmortem_subject_of(const struct model *model, const struct model_member *member)
{
    const struct model_fetch *status = &member->status;
    bool is_silent = status->asked && !status->good,
         is_unstarted = member->listed && member->endpoint[0] == 0;
    bool refuses = status->trouble == MODEL_REFUSED ||
                   (!member->metrics.good && member->metrics.trouble == MODEL_REFUSED) ||
                   status->sign == SIGN_NO_SOCKET;
    bool says_nothing = status->trouble == MODEL_HANGS || status->trouble == MODEL_UNREACHABLE;

    struct postmortem_subject subject = {.serial = member->serial,
                                         .cluster_id = member->cluster_id,
                                         .lacks_login = is_silent && failure_is_refusal(status->trouble),
                                         .is_silent = is_silent || is_unstarted,
                                         .is_refused = is_silent && refuses,
                                         .is_mute = is_silent && !refuses && status->answered == 0 &&
                                                    (says_nothing || status->trouble == MODEL_OTHER_TROUBLE ||
                                                     status->sign == SIGN_LACKS_TLS),
                                         .is_late = is_silent && says_nothing && !member->metrics.good,
                                         .is_unstarted = is_unstarted,
                                         .is_learner = member->is_learner,
                                         .is_guess =
                                             is_silent && member->from_user && model->members_up == 0};

    memcpy(subject.endpoint, member->endpoint, sizeof(subject.endpoint));
    memcpy(subject.peer_url, member->peer_url, sizeof(subject.peer_url));
    EACH_ROW (other, model)
        if (other != member && member->endpoint[0] != 0 &&
            model_same_endpoint(other->client_url, member->endpoint))
            memcpy(subject.name, member->name, sizeof(member->name));
    return subject;
}

static void update_survey(struct postmortem *postmortem, struct model *model)
{
    struct postmortem_subject subjects[MODEL_MEMBERS_MAX];
    struct buf report = {0};
    uint64_t fingerprint = survey_fingerprint(model);
    if (fingerprint == 0 || fingerprint == postmortem->fingerprint) return;

    size_t count = 0;
    EACH_ROW (member, model) subjects[count++] = postmortem_subject_of(model, member);

    struct survey_options options = survey_options_of(model);
    if (postmortem->log_budget > 0) options.log_budget = postmortem->log_budget - postmortem->log_spent;
    int64_t granted = options.log_budget;
    survey_write(&postmortem->host, subjects, count, &options, &report);
    postmortem->log_spent += granted - options.log_budget;

    model_apply_local(model, 0, buf_string(&report));
    postmortem->fingerprint = survey_fingerprint(model);
    buf_deinit(&report);
}

int64_t postmortem_explain(void *context, struct model *model)
{
    struct postmortem *postmortem = context;
    if (!postmortem->is_scanned) host_scan(&postmortem->host);
    postmortem->is_scanned = true;

    int64_t begun = clock_monotonic();
    update_survey(postmortem, model);

    EACH_ROW (member, model) {
        struct postmortem_subject subject = postmortem_subject_of(model, member);
        if (member->local[0] != 0) continue;
        struct buf report = {0};
        postmortem_write(&postmortem->host, &subject, postmortem->obstacle, &report);
        if (report.size > 0) model_apply_local(model, subject.serial, buf_string(&report));
        buf_deinit(&report);
    }
    return clock_monotonic() - begun;
}
