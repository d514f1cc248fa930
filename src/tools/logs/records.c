/* Parses the record formats of logging libraries: zap, capnslog, klog, logrus, and those of raft and gRPC. */
#include "tools/logs/log_entry.h"

#include "base/array.h"
#include "base/json_writer.h"
#include "tools/logs/scan.h"

#include <strings.h>

#define EQUALS_LITERAL(bytes, literal) bytes_equal(bytes, BYTES_LITERAL(literal))

/* Recognizes a level by the first letters of its name. */
static enum log_level level_of(const char *word)
{
    switch (word[0] | ' ') {
    case 'd':
        return (word[1] | ' ') == 'p' ? LOG_FATAL : LOG_DEBUG;
    case 't':
        return LOG_DEBUG;
    case 'w':
        return LOG_WARN;
    case 'e':
        return LOG_ERROR;
    case 'c':
    case 'f':
    case 'p':
        return LOG_FATAL;
    default:
        return LOG_INFO;
    }
}

/* Returns the end of the level name that the text begins with, or NULL. */
static const char *skip_level(const char *text)
{
    static const char *const names[] = {"info",  "warning", "warn",  "error",
                                        "debug", "fatal",   "panic", "dpanic"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if ((*text | ' ') == names[i][0] && strncasecmp(text, names[i], strlen(names[i])) == 0)
            return text + strlen(names[i]);
    return NULL;
}

static bool set_record(struct log_entry *entry, const struct log_stamp *stamp, const char *level,
                       enum log_author author, struct bytes message)
{
    entry->kind = LOG_ENTRY_RECORD;
    entry->own = *stamp;
    entry->level = level_of(level);
    entry->author = author;
    entry->message = (struct loose_value){.text = message};
    return true;
}

/* ---- zap's JSON and console formats ---- */

/* Tells a member's records from those of etcd's client library, which uses the same formats inside API servers and
 * etcdctl. */
static enum log_author author_of(struct bytes logger, struct bytes caller)
{
    bool is_client = bytes_starts_with(logger, BYTES_LITERAL("etcd-client")) ||
                     EQUALS_LITERAL(logger, "client") ||
                     bytes_starts_with(caller, BYTES_LITERAL("clientv3/")) ||
                     bytes_contains(caller, "/retry_interceptor.go");
    return is_client ? LOG_AUTHOR_OTHER : LOG_AUTHOR_MEMBER;
}

bool log_read_zap(struct log_entry *entry, struct loose_json *json)
{
    const char *start = (const char *)json->at - 1, *level = NULL, *other_time = NULL;
    struct loose_value message = {0};
    struct bytes logger = BYTES_EMPTY, caller = BYTES_EMPTY;
    struct log_stamp stamp = {0};

    while (loose_json_next(json)) {
        const char *value = (const char *)json->value.text.data;
        if (EQUALS_LITERAL(json->key, "msg") && !message.is_string) message = json->value;
        if (json->value.is_cut) continue;
        if (EQUALS_LITERAL(json->key, "level") && level == NULL) level = scan_blanks(value);
        if (EQUALS_LITERAL(json->key, "ts") && stamp.form == LOG_STAMP_NONE)
            (void)log_stamp_read(value, &stamp);
        if (EQUALS_LITERAL(json->key, "time") || EQUALS_LITERAL(json->key, "@timestamp") ||
            EQUALS_LITERAL(json->key, "timestamp"))
            other_time = value;
        if (EQUALS_LITERAL(json->key, "kubernetes") || EQUALS_LITERAL(json->key, "pod") ||
            EQUALS_LITERAL(json->key, "pod_name"))
            entry->names_pod = true;
        if (EQUALS_LITERAL(json->key, "logger")) logger = json->value.text;
        if (EQUALS_LITERAL(json->key, "caller")) caller = json->value.text;
    }
    if (!message.is_string) return false;

    /* Recognize other programs' JSON: logrus and slog write "time" and no caller, and Kubernetes writes no
     * level. */
    bool has_other_time =
        stamp.form == LOG_STAMP_NONE && other_time != NULL && log_stamp_read(other_time, &stamp) != NULL;
    bool is_other = (has_other_time && caller.size == 0) || (level == NULL && stamp.form == LOG_STAMP_EPOCH);
    set_record(entry, &stamp, level != NULL ? level : "info",
               is_other ? LOG_AUTHOR_OTHER : author_of(logger, caller), BYTES_EMPTY);
    entry->message = message;
    entry->rest = (const char *)json->at;
    entry->fields = bytes_between(start, entry->rest);
    return true;
}

/* Whether the word is a source location, such as "etcdserver/util.go:170". */
static bool is_caller(const char *word)
{
    const char *end = scan_to_blank(word), *number = end;
    while (number > word && scan_is_digit(number[-1])) number--;
    return number < end && number - word > 4 &&
           (scan_over(number - 4, ".go:") != NULL || scan_over(number - 3, ".c:") != NULL);
}

/* Splits the JSON fields off a console message. The fields follow a tab or have a space after each colon, which
 * distinguishes them from JSON inside the message. */
static void split_console(struct log_entry *entry, const char *message)
{
    for (const char *at = message; (at = strstr(at, "{\"")) != NULL; at++) {
        const char *key_end = strchr(at + 2, '"');
        if (at[-1] != '\t' && (at[-1] != ' ' || (key_end != NULL && scan_over(key_end, "\": ") == NULL)))
            continue;

        struct loose_json json = loose_json_open(bytes_from_string(at));
        while (loose_json_next(&json)) continue;
        entry->is_open |= json.state == LOOSE_CUT;
        entry->rest = (const char *)json.at;
        entry->fields = bytes_between(at, entry->rest);
        entry->message.text = bytes_between(message, at);
        while (at > message && scan_is_blank(*--at)) entry->message.text.size--;
        return;
    }
}

/* Reads zap's console format: TIME LEVEL [LOGGER] [CALLER] MESSAGE [{FIELDS}], separated by tabs. If the tabs have
 * become spaces, the caller is required. */
static bool read_console(struct log_entry *entry, const struct log_stamp *stamp, const char *level)
{
    const char *gap = skip_level(level);
    if (gap == NULL || !scan_is_blank(*gap)) return false;

    struct log_stamp inner;
    const char *first = scan_blanks(gap), *second = scan_blanks(scan_to_blank(first));
    const char *caller = is_caller(first) ? first : is_caller(second) ? second : NULL;
    if (caller == NULL && (*gap != '\t' || *first == '{' || log_stamp_read(first, &inner) != NULL))
        return false;

    const char *message = caller != NULL                         ? scan_blanks(scan_to_blank(caller))
                          : second[-1] == '\t' && *second != '{' ? second
                                                                 : first;
    enum log_author author =
        author_of(bytes_between(first, scan_to_blank(first)), bytes_between(first, message));
    set_record(entry, stamp, level, author, bytes_from_string(message));
    split_console(entry, message);
    return true;
}

/* ---- Formats of other logging libraries ---- */

/* Reads "TIME W | PACKAGE: MESSAGE". */
static bool read_capnslog(struct log_entry *entry, const struct log_stamp *stamp, const char *level)
{
    static const char next[] = " ####-##-## ##:##:##.###### ";
    if (*level == 0 || scan_over(level + 1, " |") == NULL || strchr("CEWNIDT", *level) == NULL) return false;
    const char *message = scan_blanks(level + 3);

    /* Look for another record in this line, since pasted text may have lost its line breaks. */
    for (const char *bar = message; entry->rest == NULL && (bar = strstr(bar, " | ")) != NULL; bar++)
        if ((size_t)(bar - message) >= sizeof(next) && scan_over(bar - sizeof(next), next) != NULL)
            entry->rest = bar - sizeof(next);
    return set_record(entry, stamp, level, LOG_AUTHOR_MEMBER,
                      entry->rest != NULL ? bytes_between(message, entry->rest) : bytes_from_string(message));
}

/* Reads "TIME INFO: MESSAGE", the format of raft and of newer releases of gRPC. */
static bool read_go(struct log_entry *entry, const struct log_stamp *stamp, const char *level,
                    enum log_author author)
{
    const char *end = stamp->form == LOG_STAMP_GO ? skip_level(level) : NULL;
    return end != NULL && *end == ':' &&
           set_record(entry, stamp, level, author, bytes_from_string(scan_blanks(end + 1)));
}

bool log_read_timed(struct log_entry *entry, const struct log_stamp *stamp, const char *text)
{
    const char *level = scan_blanks(text);
    return level > text && (read_capnslog(entry, stamp, level) || read_console(entry, stamp, level) ||
                            read_go(entry, stamp, level, LOG_AUTHOR_OTHER));
}

/* Reads "raft2020/01/02 03:04:05 INFO: MESSAGE". A line without a level is a panic. */
static bool read_raft(struct log_entry *entry, const char *text)
{
    struct log_stamp stamp;
    const char *at =
        scan_over(text, "raft####/") != NULL ? log_stamp_read(text + strlen("raft"), &stamp) : NULL;
    if (at == NULL) return false;
    at = scan_blanks(at);
    return read_go(entry, &stamp, at, LOG_AUTHOR_MEMBER) ||
           set_record(entry, &stamp, "panic", LOG_AUTHOR_MEMBER, bytes_from_string(at));
}

/* Reads "WARNING: 2020/01/02 03:04:05 MESSAGE". */
static bool read_grpc(struct log_entry *entry, const char *text)
{
    struct log_stamp stamp;
    const char *at = SCAN_OVER_ANY(text, "INFO: ", "WARNING: ", "ERROR: ", "FATAL: ");
    at = at == NULL ? NULL : log_stamp_read(at, &stamp);
    return at != NULL && stamp.form == LOG_STAMP_GO &&
           set_record(entry, &stamp, text, LOG_AUTHOR_OTHER, bytes_from_string(scan_blanks(at)));
}

/* Reads "W0102 03:04:05.678901    12 file.go:34] MESSAGE". */
static bool read_klog(struct log_entry *entry, const char *text)
{
    struct log_stamp stamp;
    if (scan_over(text + 1, "#### ") == NULL || strchr("IWEF", *text) == NULL) return false;
    const char *at = log_stamp_read(text + 1, &stamp);
    if (at == NULL) return false;

    at = scan_to_blank(scan_blanks(scan_digits(scan_blanks(at))));
    return at[-1] == ']' &&
           set_record(entry, &stamp, text, LOG_AUTHOR_OTHER, bytes_from_string(scan_blanks(at)));
}

/* Reads "WARN[0012] MESSAGE", as logrus writes to a terminal. The brackets may also hold a timestamp. */
static bool read_logrus_terminal(struct log_entry *entry, const char *text)
{
    struct log_stamp stamp = {0};
    const char *at = SCAN_OVER_ANY(text, "INFO[", "WARN[", "ERRO[", "FATA[", "DEBU[", "PANI[");
    if (at == NULL) return false;

    const char *end = log_stamp_read(at, &stamp);
    if (end == NULL) end = scan_digits(at);
    return *end == ']' &&
           set_record(entry, &stamp, text, LOG_AUTHOR_OTHER, bytes_from_string(scan_blanks(end + 1)));
}

/* Reads the value of NAME=VALUE, and returns its end. */
static const char *read_logrus_value(const char *at, const char *end, struct loose_value *value)
{
    bool is_quoted = *at == '"';
    const char *stop =
        is_quoted ? (const char *)loose_json_find_quote((const uint8_t *)at + 1, (const uint8_t *)end)
                  : scan_to_blank(at);
    *value = (struct loose_value){bytes_between(at + is_quoted, stop), .is_string = is_quoted};
    return stop + (*stop == '"');
}

/* Reads `time="TIME" level=fatal msg="MESSAGE" NAME=VALUE...`, and converts the fields to JSON. */
static bool read_logrus(struct log_parser *parser, const char *text)
{
    struct log_stamp stamp;
    const char *at = SCAN_OVER_ANY(text, "time=\"", "time=");
    at = at == NULL ? NULL : log_stamp_read(at, &stamp);
    const char *level = at == NULL ? NULL : SCAN_OVER_ANY(at, "\" level=", " level=");
    at = level == NULL ? NULL : scan_over(scan_to_blank(level), " msg=");
    if (at == NULL) return false;

    const char *end = strchr(at, 0);
    set_record(&parser->entry, &stamp, level, LOG_AUTHOR_OTHER, BYTES_EMPTY);
    at = read_logrus_value(at, end, &parser->entry.message);

    struct buf *fields = &parser->fields;
    buf_clear(fields);
    for (const char *equals; *at == ' ' && (equals = strchr(at, '=')) != NULL;) {
        struct loose_value value;
        if (fields->size == 0) json_open(fields, NULL, '{');
        json_add_text(fields, NULL, bytes_between(at + 1, equals));
        buf_append_byte(fields, ':');

        at = read_logrus_value(equals + 1, end, &value);
        buf_clear(&parser->value);
        loose_json_append(&parser->value, value);
        json_add_text(fields, NULL, buf_bytes(&parser->value));
    }
    if (fields->size > 0) json_close(fields, '}');
    parser->entry.fields = buf_bytes(fields);
    return true;
}

bool log_read_lettered(struct log_parser *parser, const char *text)
{
    struct log_entry *entry = &parser->entry;
    if (*text >= 'a') return read_raft(entry, text) || read_logrus(parser, text);

    /* Accept a capnslog line whose time somebody has removed or rewritten. */
    if (scan_over(text + 1, " | ") != NULL && scan_to_blank(text + 4)[-1] == ':')
        return read_capnslog(entry, &(struct log_stamp){0}, text);
    return read_klog(entry, text) || read_grpc(entry, text) || read_logrus_terminal(entry, text);
}
