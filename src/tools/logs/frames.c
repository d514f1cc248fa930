/* Finds the log record in a line, and parses its frames. A frame is the prefix or JSON wrapper that the
 * journal, Docker or another log collector puts around the line that a program wrote. */
#include "tools/logs/log_entry.h"

#include "base/array.h"
#include "tools/logs/scan.h"

enum {
    FAILURES_MAX = 16,
    LABEL_WORDS_MAX = 4,
    NESTING_MAX = 3,
    RECORD_MIN_SIZE = 20,
    DOCKER_PIECE_SIZE = 16 * 1024,
};

static void parse(struct log_parser *parser, const char *text);

static void set_name(char name[LOG_NAME_SIZE], struct bytes text)
{
    if (text.size >= LOG_NAME_SIZE) text.size = LOG_NAME_SIZE - 1;
    bytes_copy(name, text);
    name[text.size] = 0;
}

/* Prefers the time of an inner frame, which is closer to the event, unless only the outer one has a zone. */
static void set_frame_time(struct log_entry *entry, const struct log_stamp *stamp)
{
    if (stamp->form != LOG_STAMP_NONE && (stamp->has_zone || !entry->frame.has_zone)) entry->frame = *stamp;
}

/* ---- Labels: prefixes that only name the pod, host or file that a line came from ---- */

static const char *skip_name(const char *at)
{
    while (scan_is_in_word(*at) || *at == '-' || *at == '.' || *at == '_' || *at == '/' || *at == '@') at++;
    return at;
}

static bool is_address(const char *at, const char *end)
{
    size_t dots = 0;
    for (; at < end && (scan_is_digit(*at) || *at == '.'); at++) dots += *at == '.';
    return at == end && dots == 3;
}

/* Whether a word looks like a host name or address, and not like prose, a counter or a random id. */
static bool is_like_host(const char *at, const char *end)
{
    if (scan_is_digit(*at)) return is_address(at, end);
    if (strspn(at, "0123456789abcdef-") >= 8 || !scan_is_in_word(end[-1])) return false;
    while (at < end && scan_is_letter(*at)) at++;
    return at < end && (*at & 0x80) == 0;
}

/* Guesses the line's origin (its pod or host) from an unknown prefix of a few words, such as stern's
 * "kube-system etcd-node1 etcd ". Returns whether it set parser->origin. */
static bool guess_origin(struct log_parser *parser, const char *at, const char *end)
{
    struct bytes best = BYTES_EMPTY;
    for (size_t words = 0; at < end; at++) {
        const char *word = at;
        at = skip_name(word) < end ? skip_name(word) : end;
        if (at == word) continue;
        if (!scan_is_digit(*word) && ++words > LABEL_WORDS_MAX) return false;

        bool is_better = best.size == 0 ||
                         (!bytes_contains(best, "etcd") && bytes_contains(bytes_between(word, at), "etcd"));
        bool is_caller = bytes_contains(bytes_between(word, at), ".go") && *at == ':';
        if (*at != '=' && !is_caller && is_better && is_like_host(word, at)) best = bytes_between(word, at);
    }
    if (best.size > 0) set_name(parser->origin, best);
    return best.size > 0;
}

/* Remembers an unknown prefix before a record, so that it can be removed from unstructured lines, too. */
static void learn_label(struct log_parser *parser, const char *start, const char *end)
{
    start = scan_blanks(start);
    if (parser->program[0] != 0 || !guess_origin(parser, start, end)) return;
    if (scan_is_blank(end[-1]) && end - start < LOG_NAME_SIZE &&
        bytes_find_byte(bytes_between(start, end), ':') == NULL)
        set_name(parser->labels[parser->label_count++ % LOG_LABELS_MAX], bytes_between(start, end));
}

/* Skips grep's prefix: "FILE:", "FILE:12:" or "12:". Context lines have dashes instead of colons. */
static const char *skip_grep(struct log_parser *parser, const char *text, const char *name_end)
{
    if (scan_digits(text) == name_end)
        return *name_end == ':' && scan_over(name_end, ":##:") == NULL ? name_end + 1 : NULL;

    const char *suffix = (const char *)bytes_find(bytes_between(text, name_end), BYTES_LITERAL(".log-"));
    const char *end =
        suffix != NULL && scan_over(suffix, ".log-########") == NULL ? suffix + strlen(".log") : name_end;
    struct bytes name = bytes_between(text, end);
    if ((*end != ':' && *end != '-') || end[1] == ' ' ||
        !(bytes_contains(name, ".log") || bytes_contains(name, ".txt")))
        return NULL;

    set_name(parser->origin, name);
    const char *number_end = scan_digits(end + 1);
    return *number_end == *end && scan_over(end + 1, "####-##-##") == NULL ? number_end + 1 : end + 1;
}

/* Returns the end of the label that the text begins with, or NULL. */
static const char *skip_label(struct log_parser *parser, const char *text)
{
    const char *pod = scan_over(text, "[pod/"), *name_end = skip_name(pod != NULL ? pod : text);
    if (pod != NULL && *name_end == ']') {
        set_name(parser->origin, bytes_of(pod, strcspn(pod, "/]")));
        return name_end + 1 + (name_end[1] == ' ');
    }

    /* compose writes "NAME  | ", and talosctl "ADDRESS: ". */
    const char *mark = scan_blanks(name_end);
    bool is_compose = *mark == '|' && mark > name_end && name_end - text > 1 && !scan_is_digit(*text);
    if (is_compose || (*mark == ':' && !scan_is_digit(mark[1]) && is_address(text, name_end))) {
        set_name(parser->origin, bytes_between(text, name_end));
        return mark + 1 + (mark[1] == ' ');
    }

    for (size_t i = 0; i < parser->label_count && i < LOG_LABELS_MAX; i++) {
        const char *end = scan_over(text, parser->labels[i]);
        if (end != NULL && guess_origin(parser, text, end)) return end;
    }
    return name_end > text ? skip_grep(parser, text, name_end) : NULL;
}

/* ---- Frames that hold the original line as a quoted JSON or CSV string ---- */

/* Returns an empty buffer for the line that a frame quotes, or NULL if frames are nested too deeply. */
static struct buf *inner_buffer(struct log_parser *parser)
{
    if (parser->depth == LOG_QUOTING_MAX) return NULL;
    buf_clear(&parser->unquoted[parser->depth]);
    return &parser->unquoted[parser->depth];
}

/* Parses the line in inner_buffer. `rest` is the text after the frame. */
static void parse_inner(struct log_parser *parser, const char *rest)
{
    struct buf *inner = &parser->unquoted[parser->depth];
    bool is_open = parser->entry.is_open;
    inner->size = bytes_trim_end(buf_bytes(inner), "\r\n").size;
    log_clean(inner);

    parser->depth++;
    parse(parser, buf_string(inner));
    parser->depth--;
    parser->entry.is_open = is_open;
    parser->entry.rest = rest;
}

/* Like parse_inner, but restores the entry and returns false if the text is not a log line. */
static bool try_inner(struct log_parser *parser, const char *rest)
{
    struct log_entry before = parser->entry;
    char origin[LOG_NAME_SIZE];
    memcpy(origin, parser->origin, sizeof(origin));

    parser->entry.is_framed = false;
    parse_inner(parser, rest);
    if (parser->entry.kind == LOG_ENTRY_RECORD || parser->entry.is_framed) return true;

    parser->entry = before;
    memcpy(parser->origin, origin, sizeof(origin));
    return false;
}

/* Appends a string of CSV, in which quotes are doubled, and returns its end. */
static const char *unquote_csv(struct buf *out, const char *at)
{
    for (;;) {
        const char *quote = strchrnul(at, '"');
        bool is_doubled = scan_over(quote, "\"\"") != NULL;
        buf_append_bytes(out, bytes_between(at, quote + is_doubled));
        if (!is_doubled) return quote;
        at = quote + 2;
    }
}

/* Tries to parse a JSON or CSV string as a log line. `at` points just past the opening quote. */
static bool read_quoted(struct log_parser *parser, const char *at, const char *end)
{
    struct buf *inner = inner_buffer(parser);
    if (inner == NULL) return false;

    const char *quote = (const char *)loose_json_find_quote((const uint8_t *)at, (const uint8_t *)end);
    if (quote > at && scan_over(quote, "\"\"") != NULL)
        quote = unquote_csv(inner, at);
    else if (quote - at >= RECORD_MIN_SIZE && (*quote == 0 || !scan_is_in_word(quote[1])))
        loose_json_append(inner, (struct loose_value){bytes_between(at, quote), .is_string = true});
    return inner->size >= RECORD_MIN_SIZE && try_inner(parser, quote + (*quote != 0));
}

/* Handles the text inside a container runtime's frame. Runtimes split long lines into pieces: the last piece
 * is joined to the earlier ones and parsed, and any other piece becomes a LOG_ENTRY_PIECE. */
static bool read_piece(struct log_parser *parser, struct loose_value text, bool is_last, const char *rest)
{
    struct buf *inner = inner_buffer(parser);
    if (inner == NULL) return false;
    parser->entry.is_framed = true;
    if (!is_last) {
        parser->entry.kind = LOG_ENTRY_PIECE;
        parser->entry.message = text;
        return true;
    }

    if (!parser->entry.ends_pieces) buf_append_bytes(inner, buf_bytes(&parser->pieces));
    parser->entry.ends_pieces = true;
    loose_json_append(inner, text);
    parse_inner(parser, rest);
    return true;
}

enum part { PART_DOCKER_LINE, PART_LINE, PART_TIME, PART_POD, PART_HOST, PART_PROGRAM, PART_PRIORITY, PARTS };

/* Fills `parts` from a JSON object of Docker, journalctl or a log store. From nested objects, only the pod
 * and host names are used. */
static void find_parts(struct bytes object, size_t depth, struct loose_value parts[PARTS])
{
    static const struct {
        const char *key;
        enum part part;
    } keys[] = {{"log", PART_DOCKER_LINE},
                {"time", PART_TIME},
                {"MESSAGE", PART_LINE},
                {"message", PART_LINE},
                {"line", PART_LINE},
                {"textPayload", PART_LINE},
                {"timestamp", PART_TIME},
                {"@timestamp", PART_TIME},
                {"__REALTIME_TIMESTAMP", PART_TIME},
                {"pod", PART_POD},
                {"pod_name", PART_POD},
                {"_HOSTNAME", PART_HOST},
                {"hostname", PART_HOST},
                {"host", PART_HOST},
                {"instance", PART_HOST},
                {"node", PART_HOST},
                {"SYSLOG_IDENTIFIER", PART_PROGRAM},
                {"PRIORITY", PART_PRIORITY}};

    for (struct loose_json json = loose_json_open(object); loose_json_next(&json);) {
        if (!json.value.is_string && bytes_starts_with(json.value.text, BYTES_LITERAL("{"))) {
            if (depth < NESTING_MAX) find_parts(json.value.text, depth + 1, parts);
            continue;
        }
        for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
            enum part part = keys[i].part;
            if (json.key.data[0] != (uint8_t)keys[i].key[0] ||
                !bytes_equal(json.key, bytes_from_string(keys[i].key)))
                continue;
            if ((depth == 0 || part == PART_POD || part == PART_HOST) &&
                (part <= PART_LINE || !json.value.is_cut))
                parts[part] = json.value;
        }
    }
}

static enum log_level level_of_priority(uint8_t digit)
{
    return digit <= '2'   ? LOG_FATAL
           : digit == '3' ? LOG_ERROR
           : digit == '4' ? LOG_WARN
           : digit == '7' ? LOG_DEBUG
                          : LOG_INFO;
}

static bool read_json_frame(struct log_parser *parser, const char *start, const char *end)
{
    struct loose_value parts[PARTS] = {0};
    struct log_stamp stamp = {0};
    find_parts(bytes_between(start, end), 0, parts);

    struct loose_value origin = parts[parts[PART_POD].is_string ? PART_POD : PART_HOST];
    if (origin.is_string) set_name(parser->origin, origin.text);
    if (parts[PART_TIME].text.size > 0)
        (void)log_stamp_read((const char *)parts[PART_TIME].text.data, &stamp);

    bool is_docker = parts[PART_DOCKER_LINE].is_string;
    struct loose_value line = parts[is_docker ? PART_DOCKER_LINE : PART_LINE];
    if (!line.is_string || (!is_docker && stamp.form == LOG_STAMP_NONE)) return false;

    set_frame_time(&parser->entry, &stamp);
    if (parts[PART_PROGRAM].is_string) set_name(parser->program, parts[PART_PROGRAM].text);
    if (parts[PART_PRIORITY].text.size == 1)
        parser->entry.level = level_of_priority(parts[PART_PRIORITY].text.data[0]);

    bool has_newline = bytes_ends_with(line.text, BYTES_LITERAL("\\n"));
    parser->keeps_newlines |= is_docker && has_newline;
    bool is_piece = is_docker && !has_newline && !line.is_cut &&
                    (parser->keeps_newlines || line.text.size >= DOCKER_PIECE_SIZE);
    return read_piece(parser, line, !is_piece, end);
}

static bool read_object(struct log_parser *parser, const char *at, const char *end)
{
    if (parser->failures >= FAILURES_MAX) return false;
    struct loose_json json = loose_json_open(bytes_between(at, end));
    bool is_record = log_read_zap(&parser->entry, &json);
    parser->entry.is_open |= json.state == LOOSE_CUT;
    if (is_record && parser->entry.names_pod && parser->entry.author == LOG_AUTHOR_MEMBER) {
        struct loose_value parts[PARTS] = {0};
        find_parts(parser->entry.fields, 0, parts);
        if (parts[PART_POD].is_string) set_name(parser->origin, parts[PART_POD].text);
    }
    if (is_record) return true;

    /* JSON that a program wrote to the journal is not a frame, unless it begins like Docker's. */
    bool may_be_frame = parser->program[0] == 0 || scan_over(at, "{\"log\":") != NULL;
    if (may_be_frame && read_json_frame(parser, at, (const char *)json.at)) return true;
    parser->failures++;
    return at[1] == '\\' && read_quoted(parser, at, end);
}

/* Unwraps an etcd line that k0s has quoted as the message of its own record. */
static void unquote_k0s(struct log_parser *parser)
{
    struct log_entry *entry = &parser->entry;
    struct buf *inner = bytes_contains(entry->fields, "\"component\":\"etcd\"") ? inner_buffer(parser) : NULL;
    if (inner == NULL) return;
    if (!bytes_starts_with(entry->message.text, BYTES_LITERAL("{")) &&
        !bytes_contains(entry->fields, "\"stream\":"))
        return;

    loose_json_append(inner, entry->message);
    set_frame_time(entry, &entry->own);
    *entry = (struct log_entry){.frame = entry->frame,
                                .level = LOG_INFO,
                                .is_framed = true,
                                .ends_pieces = entry->ends_pieces};
    parse_inner(parser, NULL);
}

/* Reads a zap record whose beginning was cut off. */
static bool read_headless(struct log_parser *parser, const char *text)
{
    const char *message = strstr(text, "\"msg\":\"");
    struct buf *inner = message == NULL ? NULL : inner_buffer(parser);
    if (inner == NULL) return false;

    const char *time = (const char *)bytes_find(bytes_between(text, message), BYTES_LITERAL("\"ts\":"));
    const char *level = (const char *)bytes_find(bytes_between(text, message), BYTES_LITERAL("level\":"));
    buf_printf(inner, "{\"%s", level != NULL ? level : time != NULL ? time + 1 : message + 1);
    struct loose_json json = loose_json_open(bytes_from_string(buf_string(inner)));
    parser->entry.is_headless = log_read_zap(&parser->entry, &json);
    parser->entry.rest = NULL;
    return parser->entry.is_headless;
}

/* ---- Frames that begin with a time ---- */

/* The position of the search for a record within one line. */
struct walk {
    const char *at, *end;
    const char *body;       /* what follows the known frames */
    struct log_stamp loose; /* a timestamp in the body; it counts as the frame's if a record follows */
    bool is_go_log;         /* the last frame was a timestamp of Go's log package */
};

/* Skips " HOST PROGRAM[PID]: ". A zone or a facility may stand before the host. */
static const char *skip_syslog(struct log_parser *parser, const char *at, bool needs_pid)
{
    struct bytes host = BYTES_EMPTY;
    for (size_t words = 0; words < 3 && *at == ' '; words++) {
        const char *word = scan_blanks(at), *name_end = skip_name(word + (*word == '('));
        name_end += *name_end == ')';
        bool has_pid = *name_end == '[';
        const char *end = has_pid ? scan_over(scan_digits(name_end + 1), "]:") : scan_over(name_end, ":");
        bool is_tag =
            has_pid ||
            (words == 1 && (!needs_pid || SCAN_OVER_ANY(word, "kernel:", "systemd:", "etcd:") != NULL));

        if (end != NULL && is_tag && name_end > word && (*end == ' ' || *end == 0) &&
            (words > 0 || !needs_pid)) {
            const char *slash = memrchr(word, '/', (size_t)(name_end - word));
            set_name(parser->program, bytes_between(slash != NULL ? slash + 1 : word, name_end));
            if (host.size > 0) set_name(parser->origin, host);
            return end + (*end == ' ');
        }
        host = bytes_between(word, name_end);
        at = name_end;
    }
    return NULL;
}

/* Skips "[  12.345678] ", of dmesg or of journalctl's short-monotonic. */
static const char *skip_uptime(struct log_parser *parser, const char *text)
{
    const char *end = *text == '[' ? scan_over(scan_digits(scan_blanks(text + 1)), ".######]") : NULL;
    if (end == NULL) return NULL;
    if (parser->program[0] != 0) return scan_blanks(end);

    const char *body = skip_syslog(parser, end, true);
    if (body == NULL) set_name(parser->program, BYTES_LITERAL("kernel"));
    return body != NULL ? body : scan_blanks(end);
}

/* Handles a timestamp that belongs to a frame, not to a record. Returns true if the entry is then complete. */
static bool handle_frame_time(struct log_parser *parser, struct walk *walk, const struct log_stamp *stamp,
                              const char *after)
{
    struct log_entry *entry = &parser->entry;
    const char *start = scan_blanks(walk->body);
    const char *tag = SCAN_OVER_ANY(after, " stderr F", " stdout F", " stderr P", " stdout P"), *body = NULL;
    if (tag != NULL && *tag != ' ' && *tag != 0) tag = NULL;

    if (tag != NULL) {
        body = tag + (*tag == ' ');
    } else if (stamp->form == LOG_STAMP_SYSLOG && *start == '[' && *after == ']' && parser->program[0] == 0) {
        set_name(parser->program, BYTES_LITERAL("kernel"));
        body = scan_blanks(after + 1);
    } else if (stamp->form != LOG_STAMP_GO) {
        body = skip_syslog(parser, after, stamp->form != LOG_STAMP_SYSLOG);
    }
    entry->is_framed |= body != NULL;

    /* kubectl --timestamps starts each line with a time. Accept a Unix time there only if it has a fraction, since
     * many raft lines begin with a member id, which may be all digits. */
    bool is_first = walk->at == start && (stamp->form != LOG_STAMP_EPOCH || walk->at[10] == '.');
    if (body == NULL && is_first && (scan_is_blank(*after) || *after == 0)) body = after + (*after != 0);
    if (body == NULL) {
        if (walk->loose.form == LOG_STAMP_NONE) walk->loose = *stamp;
        walk->at = after;
        return false;
    }

    learn_label(parser, walk->body, walk->at);
    set_frame_time(entry, stamp);
    *walk =
        (struct walk){.at = body, .end = walk->end, .body = body, .is_go_log = stamp->form == LOG_STAMP_GO};
    if (tag == NULL || (tag[-1] == 'F' && parser->pieces.size == 0)) return false;
    return read_piece(parser, (struct loose_value){.text = bytes_between(body, walk->end)}, tag[-1] == 'F',
                      NULL);
}

/* ---- Searching a line for its record ---- */

/* Skips the "[PID]: " of a journal whose time is missing or has an unknown form. */
static const char *skip_pid(struct log_parser *parser, const struct walk *walk)
{
    const char *end = scan_over(walk->at, "[#") != NULL ? scan_over(scan_digits(walk->at + 1), "]: ") : NULL,
               *name = walk->at;
    if (end == NULL || parser->program[0] != 0) return NULL;
    while (name > walk->body && (scan_is_in_word(name[-1]) || name[-1] == '-')) name--;
    if (name == walk->at || (name > walk->body && !scan_is_blank(name[-1]))) return NULL;

    (void)guess_origin(parser, walk->body, name);
    set_name(parser->program, bytes_between(name, walk->at));
    set_frame_time(&parser->entry, &walk->loose);
    return end;
}

/* One step of the search through a line: returns true if a record was read at walk->at, and otherwise
 * advances walk->at. */
static bool search_step(struct log_parser *parser, struct walk *walk)
{
    const char *at = walk->at;
    if (*at == '{' && read_object(parser, at, walk->end)) return true;
    if (*at == '"' && (at == walk->body || (at[-1] != '\\' && at[-1] != '"')) &&
        read_quoted(parser, at + 1, walk->end))
        return true;
    if (scan_is_letter(*at) && log_read_lettered(parser, at)) {
        unquote_k0s(parser);
        return true;
    }

    struct log_stamp stamp;
    const char *after = scan_is_in_word(*at) ? log_stamp_read(at, &stamp) : NULL;
    if (after != NULL)
        return log_read_timed(&parser->entry, &stamp, after) ||
               handle_frame_time(parser, walk, &stamp, after);

    if (at == walk->body) {
        after = skip_uptime(parser, at);
        bool may_have_label = parser->program[0] == 0 || strstr(parser->program, "compose") != NULL;
        if (after == NULL && may_have_label) after = skip_label(parser, scan_blanks(at));
    }
    if (after == NULL) after = skip_pid(parser, walk);
    if (after != NULL) {
        walk->at = walk->body = after;
        return false;
    }

    walk->at++;
    while (scan_is_in_word(*at) && scan_is_in_word(*walk->at)) walk->at++;
    return false;
}

static void parse(struct log_parser *parser, const char *text)
{
    struct log_entry *entry = &parser->entry;
    struct walk walk = {.at = text, .end = strchr(text, 0), .body = text};

    while (walk.at < walk.end) {
        if (!search_step(parser, &walk)) continue;
        if (entry->frame.form == LOG_STAMP_NONE) entry->frame = walk.loose;
        if (parser->failures == 0) learn_label(parser, walk.body, walk.at);

        /* In a table such as a CSV export, the pod or host name may be in a column after the record. */
        bool is_column = *walk.at == '"' && parser->failures == 0 && entry->rest != NULL;
        if (is_column && (walk.at == scan_blanks(walk.body) || parser->origin[0] == 0) &&
            walk.end - entry->rest < LOG_NAME_SIZE)
            (void)guess_origin(parser, entry->rest, walk.end);
        return;
    }
    if (read_headless(parser, walk.body)) return;

    log_read_bare(entry, parser->program, walk.body);
    if (walk.is_go_log) {
        entry->kind = LOG_ENTRY_RECORD;
        entry->author = LOG_AUTHOR_OTHER;
    }
}

static void parse_entry(struct log_parser *parser, const char *text)
{
    parser->entry = (struct log_entry){.level = LOG_INFO};
    parser->failures = 0;
    parse(parser, text);
    if (parser->entry.author == LOG_AUTHOR_MEMBER && scan_over(parser->program, "kube") != NULL)
        parser->entry.author = LOG_AUTHOR_OTHER;
}

void log_parse_line(struct log_parser *parser, const char *text)
{
    parser->origin[0] = parser->program[0] = 0;
    parse_entry(parser, text);
}

bool log_parse_rest(struct log_parser *parser)
{
    const char *rest = parser->entry.rest;
    if (rest == NULL || *rest == 0) return false;

    if (*rest == ',') parser->program[0] = 0; /* a comma starts the next frame of a JSON array */
    parse_entry(parser, scan_blanks(rest));
    return parser->entry.kind == LOG_ENTRY_RECORD || parser->entry.is_framed;
}

void log_parser_deinit(struct log_parser *parser)
{
    for (size_t i = 0; i < LOG_QUOTING_MAX; i++) buf_deinit(&parser->unquoted[i]);
    buf_deinit(&parser->pieces);
    buf_deinit(&parser->fields);
    buf_deinit(&parser->value);
}
