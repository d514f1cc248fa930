#include "server/log/logging.h"

#include "base/buf.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/escape.h"
#include "base/iso_time.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/optional_call.h"
#include "base/path_call.h"
#include "base/permission.h"
#include "base/text.h"
#include "fs/output_file.h"
#include "net/loop.h"
#include "server/log/log_rotation.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define JOURNAL_SOCKET "/run/systemd/journal/socket"

enum { OUTPUTS_MAX = 16, SAMPLES = 512, SAMPLE_FIRST = 100, SAMPLE_THEREAFTER = 100 };

enum {
    READER_WAIT_MS = 250, /* how long a line waits for a slow reader; well below an election timeout */
    FATAL_WAIT_MS = 5000, /* the same wait for a fatal line, which says why the process ends */
};

struct output {
    int file;
    bool has_reader; /* not a regular file, so a write may block on another process */
    bool is_stalled; /* the reader took nothing at the last try */
    bool is_torn;    /* the last line was written only in part */
};

/* Where lines go. */
struct outputs {
    struct output files[OUTPUTS_MAX];
    size_t count;
    bool is_journal; /* files[0] is a datagram socket to the journal, files[1] is stderr */
    struct sockaddr_un journal;
    struct log_rotation *rotation; /* the rotated log file, in addition to `files`; may be NULL */
};

static struct {
    pthread_mutex_t mutex;
    struct logger logger;
    _Atomic(enum log_level) level;
    struct outputs outputs;
    enum logging_format format;
    struct buf line, shown;
    bool has_ended;   /* a fatal line was written, so nothing more is logged */
    uint64_t dropped; /* lines that an output has lost since the last report */
    /* For logging_loss, which must not wait for the mutex. */
    _Atomic uint64_t lost;
    atomic_int loss_errno;
    atomic_bool is_stalled;
    /* Number of messages per level and text in the current second, indexed by hash. A collision only drops a
     * few more lines. */
    struct {
        int64_t second;
        unsigned count;
    } samples[SAMPLES];
} state = {.mutex = PTHREAD_MUTEX_INITIALIZER};

bool logging_parse_level(const char *name, enum log_level *level)
{
    static const struct {
        const char *name;
        enum log_level level;
    } levels[] = {{"debug", LOG_DEBUG}, {"info", LOG_INFO},    {"warn", LOG_WARN},   {"error", LOG_ERROR},
                  {"fatal", LOG_FATAL}, {"dpanic", LOG_ERROR}, {"panic", LOG_ERROR}, {"", LOG_INFO}};
    for (size_t i = 0; i < sizeof(levels) / sizeof(levels[0]); i++) {
        if (strcasecmp(levels[i].name, name) != 0) continue;
        *level = levels[i].level;
        return true;
    }
    return false;
}

/* ---- formatting a line ---- */

static void append_json(struct buf *line, const struct log_record *record, int64_t wall)
{
    json_open(line, NULL, '{');
    json_add_string(line, "level", log_level_name(record->level));
    json_add_string(line, "ts", iso_time(wall, ISO_ETCD_LOG).text);
    if (record->name != NULL) json_add_string(line, "logger", record->name);
    json_add_format(line, "caller", "%s:%d", log_record_file(record), record->line);
    json_add_string(line, "msg", record->message);
    for (size_t i = 0; i < record->field_count; i++) {
        const struct log_field *field = &record->fields[i];
        if (field->kind != LOG_FIELD_ABSENT) log_field_write(json_key(line, field->key), field, ",");
    }
    json_close_line(line, '}');
}

static void append_console(struct buf *line, const struct log_record *record, int64_t wall)
{
    text_local_time(line, wall);
    buf_printf(line, "\t%s\t", log_level_name(record->level));
    if (record->name != NULL) buf_printf(line, "%s\t", record->name);
    buf_printf(line, "%s:%d\t%s", log_record_file(record), record->line, record->message);

    /* The fields follow as JSON, with a blank after each colon and comma. */
    size_t written = 0;
    for (size_t i = 0; i < record->field_count; i++) {
        if (record->fields[i].kind == LOG_FIELD_ABSENT) continue;
        buf_append_string(line, written++ == 0 ? "\t{" : ", ");
        buf_append_byte(json_key(line, record->fields[i].key), ' ');
        log_field_write(line, &record->fields[i], ", ");
    }
    buf_append_string(line, written > 0 ? "}\n" : "\n");
}

/* The package name is the first folder in the path of the source file. */
static void append_capnslog(struct buf *line, const struct log_record *record, int64_t wall)
{
    static const char letters[] = "DIWEC";
    const char *caller = log_record_file(record);
    buf_printf(line, "%s %c | %.*s: %s", iso_time(wall, ISO_LOCAL | ISO_READABLE | ISO_MICROSECONDS).text,
               letters[record->level > LOG_FATAL ? LOG_FATAL : record->level], (int)strcspn(caller, "/"),
               caller, record->message);
    for (size_t i = 0; i < record->field_count; i++) {
        if (record->fields[i].kind == LOG_FIELD_ABSENT) continue;
        buf_printf(line, " %s=", record->fields[i].key);
        log_field_write(line, &record->fields[i], ",");
    }
    buf_append_byte(line, '\n');
}

void logging_format_line(struct buf *line, enum logging_format format, const struct log_record *record,
                         int64_t wall_nanoseconds)
{
    if (format == LOGGING_CAPNSLOG)
        append_capnslog(line, record, wall_nanoseconds);
    else if (format == LOGGING_CONSOLE)
        append_console(line, record, wall_nanoseconds);
    else
        append_json(line, record, wall_nanoseconds);
}

/* ---- the log of the process ---- */

/* Whether to omit this record because its message has been repeated too often in this second. Messages that
 * differ only in numbers ("trace[77] put") count as the same. */
static bool is_sampled_out(const struct log_record *record, int64_t wall)
{
    uint32_t hash = 2166136261u ^ (uint32_t)record->level;
    for (const char *at = record->message; *at != '\0'; at++)
        if (*at < '0' || *at > '9') hash = (hash ^ (uint8_t)*at) * 16777619u;
    int64_t second = wall / SECOND;
    unsigned slot = hash % SAMPLES;
    if (state.samples[slot].second != second) {
        state.samples[slot].second = second;
        state.samples[slot].count = 0;
    }
    unsigned count = ++state.samples[slot].count;
    return count > SAMPLE_FIRST && (count - SAMPLE_FIRST) % SAMPLE_THEREAFTER != 0;
}

/* Returns how many milliseconds a line of this level may wait for the output's reader. */
static int reader_wait_ms(const struct output *output, enum log_level level)
{
    if (level >= LOG_FATAL) return FATAL_WAIT_MS;
    return output->is_stalled ? 0 : READER_WAIT_MS;
}

/* Waits up to `wait_ms` for the output to become writable. This uses poll, because the descriptor may be
 * shared with other processes, and so cannot be made non-blocking. */
static bool has_room(const struct output *output, int wait_ms)
{
    struct pollfd wanted = {.fd = output->file, .events = POLLOUT};
    int ready = 0;
    if (!output->has_reader) return true;
    do ready = poll(&wanted, 1, wait_ms);
    while (ready < 0 && errno == EINTR);
    return ready != 0;
}

static void note_loss(int system)
{
    atomic_store(&state.loss_errno, system);
    atomic_fetch_add(&state.lost, 1);
}

/* Returns false if the reader has stalled. */
static bool write_text(struct output *output, struct bytes text, int wait_ms)
{
    while (text.size > 0 && has_room(output, wait_ms)) {
        size_t size = output->has_reader && text.size > PIPE_BUF ? PIPE_BUF : text.size;
        ssize_t written = write(output->file, text.data, size);
        if (written < 0 && errno == EINTR) continue;
        /* a terminal has too little room, or another process is writing to it */
        if (written < 0 && errno == EAGAIN) {
            if (wait_ms-- == 0) break;
            poll(NULL, 0, 1);
            continue;
        }
        if (written <= 0) {
            note_loss(written < 0 ? errno : EIO);
            return true;
        }
        text = bytes_of(text.data + written, text.size - (size_t)written);
        output->is_torn = text.size > 0;
    }
    return text.size == 0;
}

static bool write_line(struct output *output, struct bytes line, enum log_level level)
{
    int wait_ms = reader_wait_ms(output, level);
    output->is_stalled = (output->is_torn && !write_text(output, BYTES_LITERAL("\n"), wait_ms)) ||
                         !write_text(output, line, wait_ms);
    return !output->is_stalled;
}

/* The journal's protocol requires a message that is too long for a datagram to be passed as a sealed file. */
static bool send_as_file(int journal, struct bytes message)
{
    int file = OPTIONAL_CALL(OPTIONAL_MEMFD_CREATE,
                             memfd_create("journal-message", MFD_ALLOW_SEALING | MFD_CLOEXEC));
    if (file < 0) return false;
    bool ok = write(file, message.data, message.size) == (ssize_t)message.size &&
              fcntl(file, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE | F_SEAL_SEAL) == 0;
    union {
        struct cmsghdr align;
        char bytes[CMSG_SPACE(sizeof(int))];
    } control = {.bytes = {0}};
    struct msghdr header = {.msg_control = control.bytes, .msg_controllen = sizeof(control.bytes)};
    struct cmsghdr *rights = CMSG_FIRSTHDR(&header);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(sizeof(int));
    memcpy(CMSG_DATA(rights), &file, sizeof(int));
    ok = ok && sendmsg(journal, &header, MSG_NOSIGNAL) >= 0;
    close(file);
    return ok;
}

static bool connect_journal(int journal, const struct sockaddr_un *address)
{
    return connect(journal, (const struct sockaddr *)address, sizeof(*address)) == 0;
}

static bool send_to_journal(int journal, struct bytes message)
{
    if (send(journal, message.data, message.size, MSG_NOSIGNAL) >= 0) return true;
    return (errno == EMSGSIZE || errno == ENOBUFS) && send_as_file(journal, message);
}

/* The journal expects fields as NAME=value lines. Only values that contain newlines need its binary format; a
 * log line has none except at its end. */
static bool write_journal(const struct outputs *outputs, struct bytes line, const struct log_record *record)
{
    static const char *const priorities[] = {"7", "6", "4", "3", "2"};
    const char *caller = log_record_file(record);
    struct buf message = {0};
    buf_printf(&message, "PRIORITY=%s\nPACKAGE=%.*s\nSYSLOG_IDENTIFIER=%s\nMESSAGE=",
               priorities[record->level > LOG_FATAL ? LOG_FATAL : record->level], (int)strcspn(caller, "/"),
               caller, program_invocation_short_name);
    buf_append_bytes(&message, line);
    int journal = outputs->files[0].file;
    /* A journal that was restarted may have a new socket under the same name. */
    bool sent =
        send_to_journal(journal, buf_bytes(&message)) ||
        (connect_journal(journal, &outputs->journal) && send_to_journal(journal, buf_bytes(&message)));
    buf_deinit(&message);
    return sent;
}

/* Returns false if an output has lost the line. */
static bool write_record(const struct log_record *record, int64_t wall)
{
    struct outputs *outputs = &state.outputs;
    bool is_written = true;
    buf_clear(&state.line);
    buf_clear(&state.shown);
    logging_format_line(&state.line, state.format, record, wall);
    /* escape control characters, because logs are read on terminals */
    escape_json(&state.shown, buf_bytes(&state.line));
    struct bytes line = buf_bytes(&state.shown);
    if (outputs->is_journal) {
        struct output *journal = &outputs->files[0];
        journal->is_stalled = !has_room(journal, reader_wait_ms(journal, record->level));
        return !journal->is_stalled &&
               (write_journal(outputs, line, record) || write_line(&outputs->files[1], line, record->level));
    }
    for (size_t i = 0; i < outputs->count; i++)
        is_written = write_line(&outputs->files[i], line, record->level) && is_written;
    if (outputs->rotation != NULL) log_rotation_write(outputs->rotation, line, wall);
    return is_written;
}

static void report_dropped(int64_t wall)
{
    const struct log_field count = LOG_UINT("dropped-lines", state.dropped);
    const struct log_record record = {.level = LOG_WARN,
                                      .file = __FILE__,
                                      .line = __LINE__,
                                      .message = "dropped log lines because nothing was reading them",
                                      .fields = &count,
                                      .field_count = 1};
    if (write_record(&record, wall)) state.dropped = 0;
}

static void emit(void *context, const struct log_record *record)
{
    (void)context;
    int64_t wall = clock_wall();
    pthread_mutex_lock(&state.mutex);
    if (!state.has_ended && !is_sampled_out(record, wall)) {
        state.has_ended = record->level >= LOG_FATAL;
        if (!write_record(record, wall)) {
            state.dropped++;
            note_loss(0);
        } else if (state.dropped > 0 && !state.has_ended) {
            report_dropped(wall);
        }
        atomic_store(&state.is_stalled, state.dropped > 0);
    }
    pthread_mutex_unlock(&state.mutex);
}

struct logging_loss logging_loss(void)
{
    return (struct logging_loss){atomic_load(&state.lost), atomic_load(&state.loss_errno),
                                 atomic_load(&state.is_stalled)};
}

/* ---- outputs ---- */

/* Reopens a terminal in non-blocking mode, which then affects only this process. Otherwise a terminal with
 * little room would poll as writable, and block in the middle of a line. Takes ownership of `file`, and
 * returns it unchanged if it is not a terminal or cannot be reopened. */
static int reopen_terminal(int file)
{
    char name[PATH_MAX];
    if (ttyname_r(file, name, sizeof(name)) != 0) return file;
    int own = open(name, O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (own < 0) return file;
    if (file > STDERR_FILENO) close(file);
    return own;
}

static void add_output(struct outputs *outputs, int file)
{
    struct stat status;
    bool is_regular = fstat(file, &status) == 0 && S_ISREG(status.st_mode);
    outputs->files[outputs->count++] =
        (struct output){.file = reopen_terminal(file), .has_reader = !is_regular};
}

static struct error *open_journal(const char *path, struct outputs *outputs)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (path == NULL) path = JOURNAL_SOCKET;
    if (strlen(path) >= sizeof(address.sun_path))
        return error_new(ERROR_INVALID, "can't find journal (%s): the path is too long", path);
    memcpy(address.sun_path, path, strlen(path));
    int journal = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (journal < 0 || !connect_journal(journal, &address)) {
        struct error *error = error_system(errno, "can't find journal (%s)", path);
        if (journal >= 0) close(journal);
        return error;
    }
    add_output(outputs, journal);
    add_output(outputs, STDERR_FILENO);
    outputs->is_journal = true;
    outputs->journal = address;
    return NULL;
}

static bool is_stream(const char *name)
{
    return strcmp(name, "default") == 0 || strcmp(name, "stderr") == 0 || strcmp(name, "stdout") == 0;
}

static struct error *open_output(const char *name, const struct logging_options *options,
                                 const struct log_rotation_options *rotation, struct outputs *outputs)
{
    if (outputs->count == OUTPUTS_MAX)
        return error_new(ERROR_LIMIT, "--log-outputs names more than %d outputs", OUTPUTS_MAX);
    if (strcmp(name, "systemd/journal") == 0) return open_journal(options->journal, outputs);
    if (rotation != NULL && !is_stream(name)) return log_rotation_open(name, rotation, &outputs->rotation);
    int output = strcmp(name, "stdout") == 0 ? STDOUT_FILENO : STDERR_FILENO;
    if (!is_stream(name)) {
        output = path_open(name, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
        if (output < 0)
            return permission_explain(error_system(errno, "open sink \"%s\": open %s", name, name), name,
                                      PERMISSION_WRITE);
        output_file_restrict(name, output);
    }
    add_output(outputs, output);
    return NULL;
}

static void close_outputs(struct outputs *outputs)
{
    for (size_t i = 0; i < outputs->count; i++)
        if (outputs->files[i].file > STDERR_FILENO) close(outputs->files[i].file);
    log_rotation_close(outputs->rotation);
    *outputs = (struct outputs){0};
}

/* Rotation requires exactly one file; stdout and stderr are allowed in addition. */
static struct error *check_rotation(const char *list, const struct logging_options *options,
                                    struct log_rotation_options *rotation)
{
    size_t files = 0;
    if (options->rotation == NULL) return NULL;
    for (; *list != '\0'; list += strcspn(list, ","), list += *list == ',') {
        char name[16];
        size_t size = strcspn(list, ",");
        snprintf(name, sizeof(name), "%.*s", size < sizeof(name) ? (int)size : 0, list);
        files += !is_stream(name);
    }
    if (files != 1 || comma_list_has(options->outputs, "systemd/journal"))
        return error_new(ERROR_INVALID, "--log-outputs requires a single file path when "
                                        "--log-rotate-config-json is defined");
    return log_rotation_parse(options->rotation, rotation);
}

static struct error *open_outputs(const struct logging_options *options, struct outputs *outputs)
{
    const char *list = options->outputs;
    bool several = strchr(list, ',') != NULL;
    struct log_rotation_options rotation = {0};
    if (several && comma_list_has(list, "default"))
        return error_new(ERROR_INVALID, "multi logoutput for \"default\" is not supported yet");
    if (several && comma_list_has(list, "systemd/journal"))
        return error_new(ERROR_INVALID, "the journal cannot be combined with other --log-outputs (%s)", list);
    TRY(check_rotation(list, options, &rotation));
    if (comma_list_has(list, "/dev/null")) return NULL;
    char *copy = mem_strdup(list), *rest = copy, *name;
    struct error *error = NULL;
    while (error == NULL && (name = strsep(&rest, ",")) != NULL)
        error = open_output(name, options, options->rotation == NULL ? NULL : &rotation, outputs);
    free(copy);
    return error;
}

struct error *logging_open(const struct logging_options *options, const struct logger **logger)
{
    struct outputs outputs = {0};
    struct error *error = open_outputs(options, &outputs);
    if (error != NULL) {
        close_outputs(&outputs);
        return error;
    }
    close_outputs(&state.outputs);
    state.outputs = outputs;
    state.format = options->format;
    state.has_ended = false;
    state.level = options->level;
    state.logger = (struct logger){.level = LOG_NONE, .changing_level = &state.level, .emit = emit};
    *logger = &state.logger;
    return NULL;
}

void logging_set_level(enum log_level level)
{
    state.level = level;
}

void logging_close(void)
{
    close_outputs(&state.outputs);
    buf_deinit(&state.line);
    buf_deinit(&state.shown);
}
