#include "tools/triage/past/event.h"

#include "api/method.h"
#include "base/array.h"
#include "base/crc32c.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/secret.h"
#include "base/text.h"
#include "tools/triage/collect/probes.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    CACHE_SIZE = 8192,
    QUOTE_MAX = 260,
    ID_DIGITS_MIN = 12, /* IDs are written without leading zeros; one in a million is shorter */
    ID_DIGITS_MAX = 16,
    LARGE_READ_BYTES = 10 << 20,
    LARGE_READ_KEYS = 10000,
};

#define MILD_SECONDS      1.0   /* shorter delays are mild; equals the default election timeout */
#define DELAY_MAX_SECONDS 86400 /* cap, in seconds, on a delay read from a log line */
/* etcd logs that a peer does not answer only after it has waited for about this long. */
#define STREAM_TIMEOUT  (4 * SECOND)
#define REQUEST_TIMEOUT (7 * SECOND)

static const struct message {
    enum log_code code;
    enum event_kind kind;
    enum event_clue clue;
    const char *patterns;
    enum sign patterns_of, sign;
} messages[] = {
#define OF_SIGN(name)                  NULL, .patterns_of = SIGN_##name
#define MESSAGE(code, kind, clue, ...) {LOG_CODE_##code, EVENT_##kind, CLUE_##clue, .patterns = __VA_ARGS__},
#include "tools/triage/past/messages.def"
#undef MESSAGE
};
enum { MESSAGES = ARRAY_COUNT(messages) };

/* A large log has the same few messages and errors millions of times, so the results of matching them are cached. */
struct classifier {
    struct cached {
        uint64_t key;
        unsigned result;
    } cache[CACHE_SIZE];
    struct buf error, field;
    struct buf learners; /* the learners' IDs from the last logged raft configuration, in decimal */
};

struct classifier *classifier_new(void)
{
    return mem_zalloc(1, sizeof(struct classifier));
}

void classifier_free(struct classifier *classifier)
{
    buf_deinit(&classifier->error);
    buf_deinit(&classifier->field);
    buf_deinit(&classifier->learners);
    free(classifier);
}

/* ---- Matching messages against patterns ---- */

static bool matches_any(const char *text, const char *patterns)
{
    size_t length = strlen(text);
    for (const char *at = patterns; *at != 0;) {
        size_t size = strcspn(at, "|");
        if (*at == '^' ? strncmp(text, at + 1, size - 1) == 0 : memmem(text, length, at, size) != NULL)
            return true;
        at += size + (at[size] != 0);
    }
    return false;
}

/* Hashes the text with FNV-1a. Skips numbers of more than three digits, such as ports and revisions, since no
 * pattern contains them. */
static uint64_t cache_key_of(const char *text, unsigned salt)
{
    uint64_t key = UINT64_C(0xcbf29ce484222325) + ((uint64_t)salt << 32), before_number = key;
    for (size_t digits = 0; *text != 0; text++) {
        digits = *text >= '0' && *text <= '9' ? digits + 1 : 0;
        if (digits == 1) before_number = key;
        key = digits > 3 ? before_number : (key ^ (uint8_t)*text) * UINT64_C(0x100000001b3);
    }
    return key;
}

/* Hashes the words of a text, except for those with digits or slashes, such as IDs, addresses and keys. */
static uint32_t topic_of(uint32_t topic, const char *text)
{
    for (size_t size; *text != 0; text += size + (text[size] != 0)) {
        size = strcspn(text, " ");
        if (strcspn(text, " /0123456789") == size) topic = crc32c(topic, text, size);
    }
    return topic;
}

/* Returns the row of messages.def for the line, or NULL. */
static const struct message *find_message(struct classifier *classifier, const struct log_line *line)
{
    enum log_code code = log_code_named(log_line_field(line, LOG_CODE_KEY, &classifier->field));
    for (size_t i = 0; code != LOG_CODE_NONE && i < MESSAGES; i++)
        if (messages[i].code == code) return &messages[i];

    const char *text = line->message;
    uint64_t key = cache_key_of(text, 0);
    struct cached *cached = &classifier->cache[(key >> 32) % CACHE_SIZE];
    if (cached->key != key) {
        const struct message *row = messages;
        while (row < messages + MESSAGES &&
               !matches_any(text,
                            row->patterns != NULL ? row->patterns : sign_entry(row->patterns_of)->patterns))
            row++;
        *cached = (struct cached){key, (unsigned)(row - messages)};
    }
    return cached->result < MESSAGES ? &messages[cached->result] : NULL;
}

static enum sign find_sign(struct classifier *classifier, unsigned places, const char *text)
{
    uint64_t key = cache_key_of(text, places);
    struct cached *cached = &classifier->cache[(key >> 32) % CACHE_SIZE];
    if (cached->key != key) *cached = (struct cached){key, sign_of(places, text)};
    return (enum sign)cached->result;
}

/* ---- The fields of a line. Before 3.5, etcd embeds them in the message. ---- */

uint64_t event_next_id(const char **text)
{
    for (const char *at = *text; *at != 0;) {
        size_t digits = strspn(at, "0123456789abcdef"), size = digits;
        while (isalnum((uint8_t)at[size])) size++;
        if (size == digits && size >= ID_DIGITS_MIN && size <= ID_DIGITS_MAX) {
            *text = at + size;
            return strtoull(at, NULL, 16);
        }
        at += size > 0 ? size : 1;
    }
    return 0;
}

/* The first of these fields that the line has; otherwise `fallback`. */
static const char *field_of(const struct log_line *line, const char *const *names, struct buf *value,
                            const char *fallback)
{
    for (; *names != NULL && line->fields.size > 0; names++)
        if (log_line_field(line, *names, value)[0] != 0) return buf_string(value);
    return fallback;
}

#define FIELD(fallback, ...)                                                                                 \
    field_of(line, (const char *const[]){__VA_ARGS__, NULL}, &classifier->field, fallback)

static uint64_t peer_of(struct classifier *classifier, const struct log_line *line)
{
    const char *text = FIELD(line->message, "remote-peer-id", "peer-id", "remote-member-id", "added-peer-id",
                             "removed-remote-peer-id", "recovered-remote-peer-id", "updated-remote-peer-id",
                             "promoted-member-id", "remote-peer-server-name", "to");
    return event_next_id(&text);
}

/* Returns the part of the message after the quoted request, or the whole message if it quotes none. */
static const char *after_request(const char *message)
{
    const char *result = strstr(message, "\" with res");
    return result != NULL ? result : message;
}

/* The longest duration in the text, in seconds. */
static double longest_duration(const char *text)
{
    int64_t longest = 0, duration;
    char word[32];
    for (const char *at = text; *at != 0; at += *at != 0) {
        size_t size = strcspn(at, " ,()[]\"");
        if (isdigit((uint8_t)*at) && size < sizeof(word) && at[size - 1] == 's') {
            memcpy(word, at, size);
            word[size] = 0;
            if (text_parse_go_duration(word, &duration, NULL) && duration > longest) longest = duration;
        }
        at += size;
    }
    return (double)longest / 1e9;
}

static void read_delay(struct classifier *classifier, const struct log_line *line, struct event *event)
{
    event->value = longest_duration(FIELD(after_request(line->message), "took", "time spent",
                                          "exceeded-duration", "retry-timeout", "timeout"));
    event->begin -= (int64_t)(fmin(event->value, DELAY_MAX_SECONDS) * 1e9);
    event->is_mild = event->value < MILD_SECONDS;
}

static double number_after(const char *text, const char *label)
{
    const char *at = strstr(text, label);
    return at == NULL ? 0 : (double)strtoull(at + strlen(label), NULL, 10);
}

/* ---- Refining an event's kind by its error text ---- */

/* Classifies a call's error. Returns EVENT_NONE if the call has not failed in a way that matters. */
static enum event_kind kind_of_failure(struct classifier *classifier, const char *error, enum sign *sign)
{
    if (matches_any(error, "etcdserver: no space|database space exceeded")) return EVENT_QUOTA;
    if (matches_any(error, "corrupt cluster")) return EVENT_CORRUPT;
    if (matches_any(error, "deadline exceeded|context canceled|request timed out|leader changed|no leader"))
        return EVENT_FAILED_CALL;
    *sign = find_sign(classifier, AT_CALL, error);
    return *sign != SIGN_NONE ? EVENT_REFUSED_CALL : EVENT_NONE;
}

/* Whether a line about a call is about an alarm request, with which `diagnose` times a write. */
static bool is_of_probe(struct classifier *classifier, const struct log_line *line)
{
    if (strcmp(FIELD("", "response type"), api_method(API_METHOD_ALARM)->path) == 0) return true;
    /* etcd prints the request's header and then its one operation, so no user's key comes before that. */
    const char *quoted = strchr(line->message, '"');
    const char *request = FIELD(quoted != NULL ? quoted + 1 : "", "request");
    const char *header_end = matches_any(request, "^header:") ? strpbrk(request, ">}") : NULL;
    return header_end != NULL && matches_any(header_end + strspn(header_end, ">} "), "^alarm:");
}

static void read_slow_call(struct classifier *classifier, const struct log_line *line, const char *error,
                           struct event *event)
{
    read_delay(classifier, line, event);
    const char *result = FIELD(after_request(line->message), "response", "response type");
    bool has_failed = error != line->message || strstr(result, "error:") != NULL;
    enum event_kind failure =
        has_failed ? kind_of_failure(classifier, error != line->message ? error : result, &event->sign)
                   : EVENT_NONE;
    const struct api_method *method = api_method_in_text(result);
    bool names_keys = api_method_has(method, API_READS_KEYS | API_WRITES_KEYS);

    if (failure != EVENT_NONE)
        event->kind = failure;
    else if (api_method_has(method, API_MAY_TAKE_LONG))
        event->kind = EVENT_NONE;
    else if (number_after(result, "size:") >= LARGE_READ_BYTES ||
             number_after(result, "response_count:") >= LARGE_READ_KEYS)
        event->kind = EVENT_LARGE_READ;
    else if (!event->is_mild && names_keys && strcmp(FIELD("", "response size"), "0") == 0)
        event->kind = EVENT_FAILED_CALL; /* size 0 means failure, since even an empty response has a header */
    event->is_mild &= event->kind != EVENT_QUOTA && event->kind != EVENT_CORRUPT;
}

static void read_peer_failure(struct classifier *classifier, const char *error, struct event *event)
{
    event->sign = matches_any(error, "closed by the other") ? SIGN_PEER_HANGS_UP
                                                            : find_sign(classifier, AT_PEER, error);
    bool has_timed_out =
        matches_any(error, "timeout|Timeout|timed out|deadline exceeded") || event->sign == SIGN_PEER_SILENT;
    if (has_timed_out)
        event->begin -= matches_any(error, "Client.Timeout") ? REQUEST_TIMEOUT : STREAM_TIMEOUT;

    if (matches_any(error, "too many open files")) {
        event->kind = EVENT_ERROR;
        event->sign = SIGN_NO_DESCRIPTORS;
    } else if (matches_any(error, "proxyconnect")) {
        event->kind = EVENT_PROXY_FAILS;
    } else if (matches_any(error, "dial tcp|lookup |no route to host") && !matches_any(error, "canceled")) {
        event->kind = EVENT_DIAL_FAILS;
    } else if (has_timed_out) {
        event->kind = EVENT_PEER_SILENT;
        event->sign = SIGN_NONE;
    } else if (event->sign == SIGN_PEER_FOREIGN ||
               sign_entry(event->sign)->resource == CETCDPB__RESOURCE__CERTIFICATES) {
        event->kind = EVENT_PEER_REFUSES;
    } else if (event->sign != SIGN_PEER_HANGS_UP ||
               matches_any(error, "failed to write|failed to heartbeat")) {
        event->kind = EVENT_NONE; /* ignore it: a write notices a closed connection only seconds later */
    } else if (event->kind == EVENT_DIAL_FAILS) {
        event->kind = EVENT_PEER_SILENT;
    }
}

/* Classifies a fatal line. Tries the error first, since the message only says what the member was doing. */
static enum sign sign_of_end(struct classifier *classifier, const struct log_line *line, const char *error)
{
    enum sign sign = find_sign(classifier, AT_SYSTEM | AT_END, error);
    if (sign == SIGN_NONE) sign = find_sign(classifier, AT_SYSTEM | AT_END, line->message);
    return sign != SIGN_NONE ? sign : SIGN_FAILED;
}

static void read_leader(const struct log_line *line, struct event *event)
{
    const char *rest = line->message;
    for (uint64_t id; (id = event_next_id(&rest)) != 0;) event->peer_id = id;
    event->value = number_after(line->message, " at term ");
}

static bool is_learner(struct classifier *classifier, const struct log_line *line, uint64_t id)
{
    char decimal[24];
    snprintf(decimal, sizeof(decimal), "%" PRIu64, id);
    return matches_any(FIELD("", "added-peer-is-learner"), "true") ||
           matches_any(buf_string(&classifier->learners), decimal);
}

/* Whether a rejected connection was that of a diagnosis, which has only read the port's certificate. */
static bool is_own_handshake(const struct log_line *line)
{
    return bytes_contains(line->fields, PROBE_SERVER_NAME) ||
           strstr(line->message, PROBE_SERVER_NAME) != NULL;
}

static void read_rejection(struct classifier *classifier, const struct log_line *line, const char *error,
                           struct event *event)
{
    /* Ignore a caller that just hangs up, since it was not refused. A caller without a certificate is
     * only a mild event, since it may be a health check or a scanner. */
    event->sign = matches_any(error, "does not match any") ? SIGN_PEER_NAME_MISSING
                                                           : find_sign(classifier, AT_PEER, error);
    event->is_mild = event->sign == SIGN_PEER_SCHEME || matches_any(error, "didn't provide");
    if (sign_entry(event->sign)->resource != CETCDPB__RESOURCE__CERTIFICATES || matches_any(error, "EOF"))
        event->kind = EVENT_NONE;
    if (is_own_handshake(line)) event->kind = EVENT_NONE;
}

static void read_clock_drift(struct classifier *classifier, const struct log_line *line, struct event *event)
{
    event->value = longest_duration(FIELD(line->message, "clock-drift"));
    event->peer_id = peer_of(classifier, line);
    /* Ignore a drift that the round trip explains: a delayed probe looks like a clock offset. */
    if (event->value < 2 * longest_duration(FIELD("", "rtt"))) event->kind = EVENT_NONE;
}

static void read_foreign_peer(struct classifier *classifier, const struct log_line *line, struct event *event)
{
    event->sign = SIGN_PEER_FOREIGN;
    if (!matches_any(line->message, "got ")) /* a message with "got" has cluster IDs, not a peer's */
        event->peer_id = peer_of(classifier, line);
}

/* Raft's list of learners is no event, but tells about the members that are added next. */
static void remember_learners(struct classifier *classifier, const struct log_line *line, struct event *event)
{
    buf_clear(&classifier->learners);
    if (matches_any(line->message, "learners="))
        buf_append_string(&classifier->learners, strstr(line->message, "learners="));
    event->kind = EVENT_NONE;
}

static void read_name(struct classifier *classifier, const struct log_line *line, struct event *event)
{
    const char *name = FIELD("", "name");
    event->name = crc32c(0, name, strlen(name));
}

static void read_error(struct classifier *classifier, const struct log_line *line, struct event *event)
{
    if (event->sign != SIGN_NONE) return;
    event->sign = find_sign(classifier, AT_SYSTEM | AT_END | AT_MESSAGE | AT_PAST, line->message);
    if (event->sign == SIGN_NONE) event->kind = EVENT_NONE;
}

/* Reads the details of events about other members, and about connections. */
static void read_peer_details(struct classifier *classifier, const struct log_line *line, const char *error,
                              struct event *event)
{
    switch (event->kind) {
    case EVENT_DIAL_FAILS:
    case EVENT_PEER_CLOSES:
        read_peer_failure(classifier, error, event);
        if (event->kind != EVENT_ERROR) event->peer_id = peer_of(classifier, line);
        break;
    case EVENT_PEER_REFUSES:
        read_foreign_peer(classifier, line, event);
        break;
    case EVENT_REJECTS:
    case EVENT_REJECTS_PEER:
    case EVENT_REJECTS_CLIENT:
        read_rejection(classifier, line, error, event);
        break;
    case EVENT_CLOCK_DRIFT:
        read_clock_drift(classifier, line, event);
        break;
    case EVENT_LEARNERS:
        remember_learners(classifier, line, event);
        break;
    case EVENT_MEMBER_ADDED:
        event->value = is_learner(classifier, line, event->peer_id);
        break;
    case EVENT_PROMOTED:
    case EVENT_PEER_UP:
    case EVENT_MEMBER_REMOVED:
    case EVENT_DROPS:
    case EVENT_SNAPSHOT_FAILS:
        event->peer_id = peer_of(classifier, line);
        break;
    default:
        break;
    }
}

static void read_details(struct classifier *classifier, const struct log_line *line, const char *error,
                         struct event *event)
{
    switch (event->kind) {
    case EVENT_SLOW_CALL:
        read_slow_call(classifier, line, error, event);
        break;
    case EVENT_REFUSED_CALL:
        event->kind = kind_of_failure(classifier, after_request(error), &event->sign);
        break;
    case EVENT_LATE_HEARTBEAT:
    case EVENT_COMPACTS:
        read_delay(classifier, line, event);
        break;
    case EVENT_SLOW_SYNC:
    case EVENT_FAILED_CALL:
    case EVENT_DEFRAGMENTS:
        read_delay(classifier, line, event);
        event->is_mild = false;
        break;
    case EVENT_QUOTA:
    case EVENT_QUOTA_ENDS:
        if (matches_any(FIELD(line->message, "alarm"), "CORRUPT"))
            event->kind = event->kind == EVENT_QUOTA ? EVENT_CORRUPT : EVENT_CORRUPT_ENDS;
        break;
    case EVENT_UNFIT:
        event->sign = find_sign(classifier, AT_PAST, FIELD("", "cause"));
        break;
    case EVENT_FAILS:
        if (event->sign == SIGN_NONE) event->sign = sign_of_end(classifier, line, error);
        break;
    case EVENT_LEADER:
    case EVENT_NO_LEADER:
        read_leader(line, event);
        if (event->kind == EVENT_NO_LEADER) event->peer_id = 0;
        break;
    case EVENT_RULE_CHANGES:
    case EVENT_RULE_DELAYS:
    case EVENT_RULE_REFUSES:
    case EVENT_OVERRIDE:
        read_name(classifier, line, event);
        break;
    case EVENT_ERROR:
        read_error(classifier, line, event);
        break;
    default:
        read_peer_details(classifier, line, error, event);
        break;
    }
}

/* ---- Classifying lines from members, clients and the host ---- */

/* Turns any warning into an EVENT_ERROR if its error shows that the host lacks a resource. */
static void read_shortage(struct classifier *classifier, const char *error, struct event *event)
{
    enum sign sign = find_sign(classifier, AT_SYSTEM, error);
    if (sign == SIGN_NONE || sign_entry(sign)->resource == CETCDPB__RESOURCE__SETTINGS) return;
    event->kind = EVENT_ERROR;
    event->sign = sign;
}

/* Classifies an unknown message. Its words can mark it as an error, because the level is unreliable: journal lines
 * and truncated lines lack it, and etcd 3.4 logs some fatal errors at info level. */
static void read_unknown(struct classifier *classifier, const struct log_line *line, const char *error,
                         struct event *event)
{
    static const char failure[] =
        "rror|ailed|panic|unsupported|cannot|ould not|couldn't|nable to|invalid|denied|must "
        "|conflicting|mismatch|no such|"
        "already been|already in use|out of range|not found|not defined|too many|no space|read-only file";
    if (error == line->message && line->level < LOG_ERROR && !matches_any(error, failure)) return;
    event->sign = sign_of_end(classifier, line, error);
    if (event->sign != SIGN_FAILED || line->level >= LOG_WARN || line->is_bare)
        event->kind = EVENT_OTHER_ERROR;
    if (event->sign == SIGN_REMOVED) event->kind = EVENT_FAILS;
    read_shortage(classifier, error, event);
}

static enum event_clue read_member(struct classifier *classifier, const struct log_line *line,
                                   struct event *event)
{
    const struct message *message = find_message(classifier, line);
    event->kind = line->level == LOG_FATAL ? EVENT_FAILS : message != NULL ? message->kind : EVENT_NONE;
    if (message != NULL) {
        event->code = message->code;
        if (message->clue == CLUE_PEER_URL || message->code == LOG_CODE_PEER_ENDED)
            event->peer_id = peer_of(classifier, line);
        if (event->kind == EVENT_NONE) return message->clue;
        if (event->kind == message->kind) event->sign = message->sign;
        event->is_state = message->code == LOG_CODE_ALARM_RAISED || message->code == LOG_CODE_PEER_DOWN;
    }
    if (event->kind == EVENT_NONE && line->level == LOG_DEBUG) return CLUE_NONE;
    bool is_of_call = event->kind == EVENT_SLOW_CALL || event->kind == EVENT_REFUSED_CALL;
    if (is_of_call && is_of_probe(classifier, line)) {
        event->kind = EVENT_NONE;
        return CLUE_NONE;
    }

    const char *error =
        field_of(line, (const char *const[]){"error", NULL}, &classifier->error, line->message);
    (event->kind == EVENT_NONE ? read_unknown : read_details)(classifier, line, error, event);
    if (event->kind == EVENT_SNAPSHOT_FAILS) read_shortage(classifier, error, event);
    bool is_unknown =
        event->kind == EVENT_NONE && event->sign == SIGN_NONE && (message == NULL || error != line->message);
    if (event->kind == EVENT_OTHER_ERROR || (is_unknown && line->level >= LOG_WARN))
        event->topic = topic_of(topic_of(1, line->message), error);
    /* Add the repetitions that a flight recorder has counted but not stored. */
    if (line->number == 0) event->count += (uint32_t)strtoul(FIELD("0", "repeated"), NULL, 10);
    return message != NULL ? message->clue : CLUE_NONE;
}

/* Classifies what an API server or another client has logged about its calls. */
static void read_client(struct classifier *classifier, const struct log_line *line, struct event *event)
{
    if (!matches_any(line->message, "etcdserver: |unary invoker failed")) return;
    const char *error =
        field_of(line, (const char *const[]){"error", NULL}, &classifier->error, line->message);
    event->kind = kind_of_failure(classifier, error, &event->sign);
    if (event->sign == SIGN_COMPACTED || matches_any(error, "context canceled"))
        event->kind = EVENT_NONE; /* compactions and cancellations are routine */
    if (!matches_any(error, "authentication handshake failed") || !matches_any(error, "x509|certificate"))
        return;
    event->kind = EVENT_REJECTS_CLIENT;
    event->sign = find_sign(classifier, AT_PEER, error);
}

void event_read_exit(const char *message, struct event *event)
{
    event->sign = sign_of(AT_UNIT, message);
    if (event->sign == SIGN_NONE) event->sign = sign_of(AT_EXIT, message);
    if (event->sign != SIGN_NONE) event->kind = EVENT_EXITS;
}

static void read_host(const struct log_line *line, struct event *event)
{
    const char *text = line->message;
    if (line->author == LOG_AUTHOR_SYSTEMD &&
        matches_any(text, "^etcd.service|^etcd@|^etcd-member.service|^k3s.service|^etcd3.service")) {
        event_read_exit(text, event);
        if (event->sign == SIGN_EXIT_SUCCESS) event->kind = EVENT_STOPS;
    } else if (line->author == LOG_AUTHOR_KERNEL && matches_any(text, "Killed process") &&
               matches_any(text, "(etcd)|(k3s")) {
        event->kind = EVENT_EXITS;
        event->sign = SIGN_NO_MEMORY;
    } else if (line->author == LOG_AUTHOR_KERNEL && matches_any(text, "task etcd:") &&
               matches_any(text, "blocked for more than")) {
        event->kind = EVENT_SLOW_SYNC;
        event->value = fmin(number_after(text, "more than "), DELAY_MAX_SECONDS);
        event->begin -= (int64_t)event->value * SECOND;
    }
}

enum event_clue classifier_read(struct classifier *classifier, const struct log_line *line,
                                struct event *event)
{
    *event = (struct event){.begin = line->wall, .end = line->wall, .count = 1, .line = line->number};
    event->is_printed = line->is_bare;
    if (line->author == LOG_AUTHOR_MEMBER) return read_member(classifier, line, event);

    if (line->author == LOG_AUTHOR_SYSTEMD || line->author == LOG_AUTHOR_KERNEL) {
        read_host(line, event);
    } else if (line->author == LOG_AUTHOR_OTHER) {
        read_client(classifier, line, event);
    } else if (line->level == LOG_FATAL || matches_any(line->message, "^out of memory: ")) {
        event->kind = EVENT_PANICS;
        event->sign = sign_of_end(classifier, line, line->message);
    }
    return CLUE_NONE;
}

char *event_quote(const struct log_line *line)
{
    static const char *const details[] = {
        "error",   "response type", "took",        "time spent",  "exceeded-duration",
        "alarm",   "signal",        "clock-drift", "remote-addr", "environment-variable",
        "request", "response",      "rule"};
    struct buf text = {0}, value = {0}, masked = {0};
    buf_append_string(&text, line->message);
    enum log_code code = log_code_named(log_line_field(line, LOG_CODE_KEY, &value));
    if (code >= LOG_CODE_RULE_CHANGES && code <= LOG_CODE_OVERRIDE)
        buf_printf(&text, " (%s)", log_line_field(line, "name", &value));
    for (size_t i = 0, shown = 0; i < ARRAY_COUNT(details) && text.size < QUOTE_MAX; i++)
        if (log_line_field(line, details[i], &value)[0] != 0)
            buf_printf(&text, "%s %s", shown++ == 0 ? ":" : ",", buf_string(&value));
    secret_mask_text(&masked, buf_bytes(&text));

    size_t size = masked.size < QUOTE_MAX ? masked.size : QUOTE_MAX;
    while (size > 0 && size < masked.size && (masked.data[size] & 0xc0) == 0x80) size--;
    char *quote = mem_printf("%.*s%s", (int)size, buf_string(&masked), size < masked.size ? "..." : "");
    buf_deinit(&text);
    buf_deinit(&value);
    buf_deinit(&masked);
    return quote;
}
