#include "host/ending.h"

#include "base/duration.h"
#include "host/host_internal.h"

/* Lines that are further apart than this are not about the same event. */
#define SAME_EVENT (2 * SECOND)

#define CRASHED "it crashed"
#define AFTER_CRASH                                                                                          \
    "keep its log, and what coredumpctl has, for a report. If it ends so at each start, check its data "     \
    "with "                                                                                                  \
    "etcdutl doctor first"
#define WHO_STOPPED "make sure that nobody is working on it"
#define STOP_SIGNS  "received signal| signal, shutting down"
#define NOT_STARTED                                                                                          \
    "Failed to load environment files|Dependency failed for|unmet condition|Condition check resulted|"       \
    "Failed to run 'start|Failed to spawn 'start"

/* In each table, the first row of which a sign occurs counts. */
struct reason {
    const char *signs; /* NULL ends a table */
    enum ending_kind kind;
    const char *text, *advice;
    bool wants_start;
};

/* What systemd has done to the run, whatever the member says. */
static const struct reason interventions[] = {
    {"Dependency failed for", ENDING_ERROR, "a unit that it needs has failed, such as a mount",
     "find that with systemctl --failed and put it right", true},
    {"Failed at step|" NOT_STARTED, ENDING_ERROR, "systemd cannot start it",
     "put right what the log names (systemctl cat shows the unit), and run systemctl daemon-reload", true},
    {"oom-kill|OOM killer|systemd-oomd killed", ENDING_MEMORY, "it ran out of memory", ENDING_MORE_MEMORY,
     true},
    {"start operation timed out", ENDING_ERROR, "systemd stopped it because it was not ready in time",
     "it is ready when it has read its data and reaches a majority of the members, so start the others or "
     "raise TimeoutStartSec",
     true},
    {"Watchdog timeout", ENDING_ERROR, "systemd's watchdog has ended it",
     "take WatchdogSec out of its unit, and run systemctl daemon-reload", true},
    {0},
};

/* What the member's own error means. What the system has refused comes first, because it is the most exact. */
static const struct reason errors[] = {
    {"no free inodes", ENDING_ERROR, "its disk had no inodes left",
     "remove files from its disk, however small, but none in the data directory; df -i counts them", true},
    {"disk quota exceeded", ENDING_ERROR, "its user's disk quota was used up", "raise that quota", true},
    {"no space left on device|the disk is full", ENDING_DISK_FULL, "its disk was full", ENDING_FREE_SPACE,
     true},
    {"permanently removed", ENDING_ERROR, "it was removed from the cluster",
     "if that was not intended, run member add at another member unless that is done, and start it with a "
     "new data directory",
     false},
    {"address already in use", ENDING_PORT_TAKEN, "its port was taken",
     "find the process that has it with sudo ss -ltnp and stop that", true},
    {"bind: permission denied", ENDING_ERROR, "it is not allowed to listen on its port",
     "choose a port above 1023, or give it CAP_NET_BIND_SERVICE", true},
    {"cannot assign requested address", ENDING_ERROR, "this host lacked an address that it is to listen on",
     "compare ip address with its --listen-...-urls. Bring up that address, or correct them; a new peer "
     "address also needs member update",
     true},
    {"file too large", ENDING_ERROR, "its files are not allowed to grow", "raise LimitFSIZE or ulimit -f",
     true},
    {"read-only file system", ENDING_ERROR, "a file system that it writes to was read-only",
     "read dmesg for errors of the disk. If there are none, look at its mounts, and at ProtectSystem and "
     "ReadWritePaths in a unit",
     true},
    {"input/output error|structure needs cleaning", ENDING_ERROR, "its disk or file system fails",
     "read dmesg, and repair the file system", true},
    {"permission denied|operation not permitted", ENDING_ERROR, "it is not allowed to use one of its files",
     "let the member's user use the file that the log names; if it may already, look at its folders, at "
     "lsattr, and at SELinux or AppArmor",
     true},
    {"too many open files|file descriptor limit", ENDING_ERROR, "it had too few file descriptors",
     "raise LimitNOFILE or ulimit -n", true},
    {"start thread|create new OS thread|pthread_create|newosproc", ENDING_ERROR,
     "it could not start a thread",
     "raise its limit of tasks (TasksMax, ulimit -u) or of address space (LimitAS, ulimit -v)", true},
    {"out of memory|cannot allocate memory|failed to reserve", ENDING_MEMORY, "it ran out of memory",
     ENDING_MORE_MEMORY, true},
    {"file already locked|is locked|is flocked|in use by another", ENDING_ERROR,
     "another process used its data directory", "stop that process: fuser -v on member/snap/db names it",
     true},
    {"error while loading shared libraries|exec format error|GLIBC_", ENDING_ERROR,
     "its program does not run on this host",
     "install a build for this host, with the libraries that it needs", true},
    {"cluster ID mismatch|do not belong to its cluster|already been bootstrapped|tocommit(", ENDING_ERROR,
     "its data do not fit its cluster",
     "check that --data-dir is the right one and is mounted. If the data are lost and the others have a "
     "quorum, replace the member",
     false},
    {"cannot be downgraded|invalid downgrade|incompatible with current running cluster", ENDING_ERROR,
     "its version does not fit its cluster", "install the version that the other members run", true},
    {"member count is unequal|unmatched member|error validating peerURLs", ENDING_ERROR,
     "its --initial-cluster does not fit the member list",
     "give it all members that member list shows, itself included, with exactly their peer URLs", true},
    {"cannot fetch cluster info", ENDING_ERROR, "it cannot reach the cluster that it is to join",
     "check that the other members in --initial-cluster run, and the way to their peer ports", true},
    {"lookup |failed to resolve", ENDING_ERROR, "a name in its settings did not resolve",
     "correct the name, or this host's DNS", true},
    {"flag provided but not defined|flag needs an argument|bad flag syntax|invalid value|invalid boolean|"
     "verify flags|verifying flags|conflicting environment|URLs are not set|--initial-|initial cluster",
     ENDING_ERROR, "its settings are wrong", "correct the setting that the log names", true},
    {"crc mismatch|corrupt|checksum|invalid database|freepages|failed to recover|walpb|wal: file not found|"
     "snapshot not found|snapshot file doesn't exist|max entry size|damaged",
     ENDING_ERROR, "its data are damaged",
     "change nothing yet: etcdutl doctor on its data directory names the way out", false},
    {"x509|tls: |.crt|.pem|.key|cert file|key file|-cert-file|-key-file", ENDING_ERROR,
     "one of its certificates or keys cannot be used",
     "put right the file that the log names. If it names none, check that --cert-file and --peer-cert-file "
     "each have their own key, as PEM without a passphrase",
     true},
    {"no such file or directory", ENDING_ERROR, "a file that it needs is missing",
     "bring back or mount the file that the log names, or correct its path", true},
    {"SIGQUIT: ", ENDING_ERROR, "it was told to quit, with SIGQUIT", WHO_STOPPED, true},
    {"SIGSEGV: |SIGBUS: |SIGABRT: |SIGILL: |fatal error: |runtime error|: Assertion ", ENDING_ERROR, CRASHED,
     AFTER_CRASH, true},
    {"panic: ", ENDING_ERROR, "it stopped with an error",
     "put right what the log names. If that is no setting, check its data with etcdutl doctor first", true},
    {0},
};

static const struct reason other_error = {"", ENDING_ERROR, "it stopped with an error",
                                          "put right what the log names", true},
                           other_output = {"", ENDING_ABRUPT, "it ended after it had printed a message",
                                           "put right what the message names", true},
                           told_to_stop = {"", ENDING_STOP, "it was told to stop", WHO_STOPPED, true};

/* How systemd has seen the process end. */
static const struct reason exits[] = {
    {"Main process exited, code=dumped|status=11/SEGV|status=6/ABRT|status=7/BUS|status=4/ILL", ENDING_ERROR,
     CRASHED, AFTER_CRASH, true},
    {"Stopping ", ENDING_STOP, "it was told to stop", WHO_STOPPED, true},
    {"Main process exited, code=killed", ENDING_ABRUPT, "a signal has killed it",
     "find out who sent that: a person, a script, or the kernel (dmesg)", true},
    {"Control process exited", ENDING_ERROR, "another command of its unit has failed",
     "put right the command that systemctl status marks as failed", true},
    {"Main process exited, code=exited", ENDING_ABRUPT, "it exited with a failure",
     "read the end of its log, or run its command by hand as its user", true},
    {"Deactivated successfully|: Succeeded.", ENDING_STOP, "it ended without an error", WHO_STOPPED, true},
    {0},
};

/* ---- Signs ---- */

/* Leaves of each absolute path only the ending of its name. */
static void append_without_paths(struct buf *out, const char *text)
{
    for (const char *at = text; *at != 0;) {
        bool is_path = *at == '/' && (at == text || strchr(" \"'`=(", at[-1]) != NULL);
        size_t size = is_path ? strcspn(at, " \"'`:,)") : 1;
        const char *kept = is_path ? memrchr(at, '.', size) : at;
        if (kept != NULL && (!is_path || memchr(kept, '/', (size_t)(at + size - kept)) == NULL))
            buf_append(out, kept, (size_t)(at + size - kept));
        at += size;
    }
}

bool ending_has_sign(const char *text, const char *signs)
{
    struct buf plain = {0}, sign = {0};
    bool is_found = false;
    append_without_paths(&plain, text);
    for (const char *at = signs; *at != 0 && !is_found;) {
        size_t size = strcspn(at, "|");
        buf_clear(&sign);
        buf_append(&sign, at, size);
        is_found = strcasestr(buf_string(&plain), buf_string(&sign)) != NULL;
        at += size + (at[size] != 0);
    }
    buf_deinit(&plain);
    buf_deinit(&sign);
    return is_found;
}

const char *ending_quote(struct arena *arena, const struct member_log_line *line)
{
    if (line->error[0] == 0) return line->message;
    /* etcd calls every failure of its start so. */
    if (strcmp(line->message, "discovery failed") == 0) return line->error;
    return arena_printf(arena, "%s: %s", line->message, line->error);
}

/* ---- Runs ---- */

static bool systemd_says(const struct member_log_line *line, const char *signs)
{
    return line->voice == MEMBER_LOG_SYSTEMD && ending_has_sign(line->message, signs);
}

static bool begins_run(const struct member_log *log, size_t index)
{
    const struct member_log_line *line = &log->lines[index];
    if (line->begins_container) return true;
    if (line->voice != MEMBER_LOG_SYSTEMD)
        return host_starts_with(line->message, "Running: ") ||
               strstr(line->message, "etcd Version: ") != NULL ||
               strcmp(line->message, "starting an etcd server") == 0;
    /* A unit that reports its readiness is "Starting" first, and "Started" in the middle of its run. */
    if (host_starts_with(line->message, "Started "))
        return line[-1].voice == MEMBER_LOG_SYSTEMD && !host_starts_with(line[-1].message, "Starting ");
    return host_starts_with(line->message, "Starting ") || systemd_says(line, NOT_STARTED);
}

size_t ending_run_start(const struct member_log *log, size_t end)
{
    while (end > 1 && !begins_run(log, end - 1)) end--;
    return end > 0 ? end - 1 : 0;
}

bool ending_has_served(const struct member_log *log, size_t start, size_t end)
{
    while (start < end && strstr(log->lines[start].message, "ready to serve client requests") == NULL)
        start++;
    return start < end;
}

/* ---- Witnesses ---- */

struct run {
    const struct member_log_line *lines;
    size_t count;
    struct arena *arena;
};

static struct ending told_by(const struct run *run, const struct reason *reason,
                             const struct member_log_line *line)
{
    /* Without an error, the other fields may name what the message is about. */
    bool needs_details = reason->kind != ENDING_STOP && line->error[0] == 0 && line->details[0] != 0;
    return (struct ending){.kind = reason->kind,
                           .text = reason->text,
                           .advice = reason->advice,
                           .wants_start = reason->wants_start,
                           .cause = needs_details
                                        ? arena_printf(run->arena, "%s (%s)", line->message, line->details)
                                        : ending_quote(run->arena, line),
                           .line = line};
}

static struct ending ask_systemd(const struct run *run, const struct reason *table)
{
    for (; table->signs != NULL; table++)
        for (size_t i = 0; i < run->count; i++)
            if (systemd_says(&run->lines[i], table->signs)) return told_by(run, table, &run->lines[i]);
    return (struct ending){0};
}

/* Warnings and errors are many in a member that goes on, so only these can be its last words. */
static bool is_deadly(const struct member_log_line *line)
{
    return line->level == LOG_FATAL || strstr(line->error, "permanently removed") != NULL ||
           ending_has_sign(line->message,
                           "permanently removed|verify flags|verifying flags|URLs are not set");
}

/* The newest deadly line; NULL: none. Go repeats a logged panic on stderr, without its fields. */
static const struct member_log_line *find_error(const struct run *run)
{
    const struct member_log_line *found = NULL;
    for (size_t i = run->count; i-- > 0;) {
        const struct member_log_line *line = &run->lines[i];
        if (line->voice == MEMBER_LOG_SYSTEMD || (found != NULL && line->voice != MEMBER_LOG_LOGGED))
            continue;
        if (found != NULL)
            return is_deadly(line) && strstr(found->message, line->message) != NULL ? line : found;
        if (is_deadly(line)) found = line;
        if (found != NULL && found->voice == MEMBER_LOG_LOGGED) break;
    }
    return found;
}

/* The last line of the process itself; NULL: it has none. */
static const struct member_log_line *find_last(const struct run *run)
{
    size_t end = run->count;
    while (end > 0 && run->lines[end - 1].voice == MEMBER_LOG_SYSTEMD) end--;
    return end > 0 ? &run->lines[end - 1] : NULL;
}

static const struct member_log_line *find_stop(const struct run *run)
{
    for (size_t i = run->count; i-- > 0;)
        if (run->lines[i].voice == MEMBER_LOG_LOGGED && ending_has_sign(run->lines[i].message, STOP_SIGNS))
            return &run->lines[i];
    return NULL;
}

static const struct member_log_line *find_prelude(const struct run *run, const struct member_log_line *last)
{
    for (const struct member_log_line *line = last;
         line-- > run->lines && last->wall - line->wall <= SAME_EVENT;)
        if (line->level >= LOG_WARN && line->error[0] != 0 && strstr(last->error, line->error) == NULL)
            return line;
    return NULL;
}

static struct ending read_words(const struct run *run, const struct member_log_line *line,
                                const struct reason *otherwise)
{
    const char *text = ending_quote(run->arena, line);
    const struct reason *reason = errors;
    while (reason->signs != NULL && !ending_has_sign(text, reason->signs)) reason++;
    struct ending ending = told_by(run, reason->signs != NULL ? reason : otherwise, line);
    if (reason->signs == NULL) ending.prelude = find_prelude(run, line);
    return ending;
}

struct ending ending_of(const struct member_log *log, size_t start, size_t end, struct arena *arena)
{
    const struct run run = {start < end ? log->lines + start : NULL, end - start, arena};
    struct ending imposed = ask_systemd(&run, interventions), seen = ask_systemd(&run, exits);
    if (imposed.line != NULL) return imposed;
    const struct member_log_line *error = find_error(&run), *last = find_last(&run), *stop = find_stop(&run);
    bool is_printed = last != NULL && last->voice == MEMBER_LOG_PRINTED;
    /* What follows an error at once is its stack trace, or the usage. */
    if (error != NULL && (!is_printed || last->wall - error->wall <= SAME_EVENT))
        return read_words(&run, error, &other_error);
    bool has_failed = seen.line != NULL && strstr(seen.line->message, "code=exited") != NULL;
    /* A member that serves has warnings of all kinds. */
    bool is_refusal = last != NULL && last->level >= LOG_WARN && !ending_has_served(log, start, end);
    if (has_failed && (is_printed || is_refusal)) return read_words(&run, last, &other_error);
    if (is_printed && seen.line == NULL) return read_words(&run, last, &other_output);
    if (stop != NULL && seen.kind != ENDING_ERROR) return told_by(&run, &told_to_stop, stop);
    seen.prelude = last;
    if (seen.line != NULL) return seen;
    return (struct ending){.text = "it ended without a word",
                           .cause = "its log does not tell; SIGKILL and some crashes leave no line",
                           .advice = "look at dmesg",
                           .wants_start = true};
}

struct ending ending_before(const struct member_log *log, size_t start, struct arena *arena)
{
    /* A start has several lines that can begin a run, and nothing ends between them. */
    for (size_t end = start;; end = start) {
        start = ending_run_start(log, end);
        struct ending ending = ending_of(log, start, end, arena);
        if (ending.line != NULL || start == 0 || ending_has_served(log, start, end)) return ending;
    }
}
