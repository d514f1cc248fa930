#include "tools/triage/past/attribution.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "tools/triage/each.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { NAME_MAX_SIZE = 63, URL_MAX_SIZE = 255 };

#define LINE_DISORDER_MAX (2 * SECOND) /* threads write their lines at most this far out of order */

/* ---- Identifying writers while the lines are read ---- */

void attribution_add(struct writers *writers, struct writer writer)
{
    writers->is_full |= writers->count == WRITERS_MAX;
    if (writers->count == WRITERS_MAX) return;
    writer.file = arena_strdup(writers->arena, writer.file);
    writer.origin = arena_strdup(writers->arena, writer.origin);
    writer.name = arena_strdup(writers->arena, writer.name);
    writers->items[writers->count++] = writer;
}

static struct writer *begin_writer(struct writers *writers, const struct log_line *line)
{
    attribution_add(writers, (struct writer){.file = line->file, .origin = line->origin, .name = ""});
    return writers->is_full ? NULL : &writers->items[writers->count - 1];
}

static bool is_from(const struct writer *writer, const struct log_line *line)
{
    return strcmp(writer->origin, line->origin) == 0 && strcmp(writer->file, line->file) == 0;
}

/* Finds or adds the line's writer; an `id` of 0 matches any. Files are read one after another, so only the writers
 * at the end of the list can match. */
static struct writer *find_writer(struct writers *writers, const struct log_line *line, uint64_t id)
{
    for (size_t i = writers->count; i-- > 0 && strcmp(writers->items[i].file, line->file) == 0;)
        if ((id == 0 || writers->items[i].id == id) && is_from(&writers->items[i], line))
            return &writers->items[i];
    return begin_writer(writers, line);
}

/* Finds or adds the peer URL at the start of `text`. Returns NULL if it is invalid or the table is full. */
static struct peer_url *find_url(struct writers *writers, const char *text)
{
    struct bytes url = bytes_of(text, strcspn(text, "\", ]"));
    for (size_t i = 0; i < writers->url_count; i++)
        if (bytes_equal(url, bytes_from_string(writers->urls[i].url))) return &writers->urls[i];
    if (writers->url_count == WRITERS_URLS_MAX || url.size > URL_MAX_SIZE ||
        bytes_find(url, BYTES_LITERAL("://")) == NULL || bytes_find_byte(url, '@') != NULL)
        return NULL;
    writers->urls[writers->url_count] =
        (struct peer_url){.url = arena_string(writers->arena, url), .name = ""};
    return &writers->urls[writers->url_count++];
}

/* Returns the text after the first label that occurs in `text`, up to any character of `ends`. */
static struct bytes text_after(const char *text, const char *const *labels, const char *ends)
{
    for (; *labels != NULL; labels++) {
        const char *at = strstr(text, *labels);
        if (at == NULL) continue;
        at += strlen(*labels);
        at += strspn(at, " \"");
        if (*at != ',') return bytes_of(at, strcspn(at, ends));
    }
    return BYTES_EMPTY;
}

#define AFTER(text, ends, ...) text_after(text, (const char *const[]){__VA_ARGS__, NULL}, ends)

static const char *whole_line(struct writers *writers, const struct log_line *line)
{
    buf_clear(&writers->field);
    buf_printf(&writers->field, " %s ", line->message);
    buf_append_bytes(&writers->field, line->fields);
    return buf_string(&writers->field);
}

static void learn_names(struct writers *writers, struct bytes initial_cluster)
{
    const char *text = (const char *)initial_cluster.data;
    for (size_t at = 0; at < initial_cluster.size; at += strcspn(text + at, ",") + 1) {
        size_t size = strcspn(text + at, "=,");
        struct peer_url *url =
            text[at + size] == '=' && size <= NAME_MAX_SIZE ? find_url(writers, text + at + size + 1) : NULL;
        if (url != NULL && url->name[0] == 0)
            url->name = arena_string(writers->arena, bytes_of(text + at, size));
    }
}

static struct writer *learn_settings(struct writers *writers, struct writer *writer,
                                     const struct log_line *line)
{
    const char *text = whole_line(writers, line);
    learn_names(writers,
                AFTER(text, "\" ", "--initial-cluster=", "\"initial-cluster\":", "initial cluster = "));

    struct bytes name = AFTER(text, "\" ", "\"--name=", "\"name\":", "{Name:", " name = ");
    if (name.size == 0 || name.size > NAME_MAX_SIZE || bytes_equal(name, bytes_from_string(writer->name)))
        return writer;
    if (writer->is_mixed) return writer;
    if (writer->name[0] != 0) writer = begin_writer(writers, line);
    if (writer != NULL) writer->name = arena_string(writers->arena, name);
    return writer;
}

static void learn_url(struct writers *writers, const struct log_line *line, uint64_t id)
{
    struct bytes text = AFTER(whole_line(writers, line), "", "urls\":[", "urls\": [", " [");
    struct peer_url *url = text.size > 0 && id != 0 ? find_url(writers, (const char *)text.data) : NULL;
    if (url != NULL) url->id = id;
}

static struct writer *learn_id(struct writers *writers, struct writer *writer, const struct log_line *line,
                               enum event_clue clue, struct event *event)
{
    const char *text = log_line_field(line, "local-member-id", &writers->field);
    if (text[0] == 0 && clue == CLUE_OWN_ID) text = line->message;
    uint64_t id = event_next_id(&text);
    event->names_writer = id != 0;
    if (id == 0) return writer;

    /* A new ID gets a new writer, which inherits the name: a member that starts with a new ID was wiped or
     * replaced, but its operator sees it as the same member. */
    struct writer *former = writer;
    if (writer->id != 0 && writer->id != id) writer = find_writer(writers, line, id);
    if (writer == NULL) return NULL;
    bool alternates = writer != former && writer->id == id && !former->is_starting &&
                      llabs(line->wall - former->last) < LINE_DISORDER_MAX;
    writer->is_mixed |= alternates;
    if (former->is_starting && writer->name[0] == 0) writer->name = former->name;
    former->is_starting = false;
    writer->id = id;
    return writer;
}

/* Learns from a start, or from a first line that our server wrote, whether alarms are logged. */
static void learn_release(struct writers *writers, struct writer *writer, const struct log_line *line)
{
    enum { FIRST_SILENT_MINOR = 6 };
    bool is_ours = strstr(log_line_field(line, "caller", &writers->field), ".c:") != NULL;
    const char *version = log_line_field(line, "etcd-version", &writers->field);
    bool has_version = string_starts_with(version, "3.");
    if (has_version && !is_ours && strtol(version + strlen("3."), NULL, 10) >= FIRST_SILENT_MINOR)
        writer->alarms = ALARMS_NOT_LOGGED;
    else if ((has_version || is_ours) && writer->alarms == ALARMS_MAYBE_LOGGED)
        writer->alarms = ALARMS_LOGGED;
}

static void note_time(struct writer *writer, const struct log_line *line)
{
    writer->has_lines = true;
    writer->has_information |= line->level < LOG_WARN;
    if (line->wall == 0) return;
    writer->lacks_zone = line->lacks_zone;
    if (line->wall >= writer->last + SECOND) writer->before_pause = writer->last;
    if (writer->first == 0 || line->wall < writer->first) writer->first = line->wall;
    if (line->wall > writer->last) writer->last = line->wall;
}

/* Whether the line proves that etcd wrote it. Errors do not, since any program has them. */
static bool shows_etcd(struct writers *writers, const struct log_line *line, enum event_clue clue,
                       const struct event *event)
{
    static const char *const packages[] = {"etcd", "embed/", "wal/",        "mvcc/", "backend/",
                                           "raft", "snap/",  "membership/", "bbolt"};
    const char *caller = log_line_field(line, "caller", &writers->field);
    for (size_t i = 0; i < ARRAY_COUNT(packages); i++)
        if (string_starts_with(caller, packages[i])) return true;

    bool is_error =
        event->kind == EVENT_FAILS || event->kind == EVENT_ERROR || event->kind == EVENT_OTHER_ERROR;
    return line->fields.size == 0 || clue != CLUE_NONE || event->names_writer ||
           (event->kind != EVENT_NONE && !is_error);
}

struct writer *attribution_read(struct writers *writers, const struct log_line *line, enum event_clue clue,
                                struct event *event)
{
    struct writer *writer = &writers->items[writers->current];
    if (writers->count == 0 || !is_from(writer, line)) writer = find_writer(writers, line, 0);
    if (writer == NULL || line->author != LOG_AUTHOR_MEMBER) return writer;

    /* If time goes back, another log was appended. A log in reverse order is exempt: it has no before_pause. */
    if (line->wall != 0 && line->wall < writer->last - LINE_DISORDER_MAX && writer->before_pause != 0)
        writer = begin_writer(writers, line);
    if (writer != NULL && clue == CLUE_SETTINGS) writer = learn_settings(writers, writer, line);
    if (writer != NULL) writer = learn_id(writers, writer, line, clue, event);
    if (writer == NULL) return NULL;

    if (clue == CLUE_PEER_URL) learn_url(writers, line, event->peer_id);
    if (!writer->is_etcd) writer->is_etcd = shows_etcd(writers, line, clue, event);
    if (!writer->has_lines || event->kind == EVENT_STARTS) learn_release(writers, writer, line);
    writer->has_fields |= line->fields.size > 0;
    writer->is_starting |= event->kind == EVENT_STARTS;
    note_time(writer, line);
    writers->current = (size_t)(writer - writers->items);
    return writer;
}

/* Returns the host in "https://host:2380" or "host:2380". */
static struct bytes host_of(struct bytes address)
{
    const uint8_t *end = address.size == 0 ? NULL : memrchr(address.data, ':', address.size);
    if (end == NULL) return address;
    const uint8_t *slash = memrchr(address.data, '/', (size_t)(end - address.data));
    return bytes_between(slash != NULL ? slash + 1 : address.data, end);
}

uint64_t attribution_caller(struct writers *writers, const struct log_line *line)
{
    struct bytes host =
        host_of(AFTER(whole_line(writers, line), "\" ", "\"remote-addr\":", "connection from "));
    uint64_t found = 0;
    EACH_OF (url, writers->urls, writers->url_count) {
        if (url->id == 0 || url->id == found || !bytes_equal(host, host_of(bytes_from_string(url->url))))
            continue;
        if (found != 0) return 0;
        found = url->id;
    }
    return found;
}

/* ---- Matching writers with members ---- */

static size_t add_member(struct writers *writers, uint64_t id, const char *name)
{
    writers->is_full |= writers->member_count == MODEL_MEMBERS_MAX;
    if (writers->member_count == MODEL_MEMBERS_MAX) return FACTS_CLUSTER;
    writers->members[writers->member_count] = (struct timeline_member){.id = id, .name = name};
    return writers->member_count++;
}

/* Returns the name of the member with this ID, or "" if no line has given it. */
static const char *name_of(const struct writers *writers, uint64_t id)
{
    for (size_t i = writers->count; i-- > 0;)
        if (writers->items[i].id == id && writers->items[i].name[0] != 0) return writers->items[i].name;
    EACH_OF (url, writers->urls, writers->url_count)
        if (url->id == id && url->name[0] != 0) return url->name;
    return "";
}

static const char *label_of(struct writers *writers, uint64_t id)
{
    if (name_of(writers, id)[0] != 0) return name_of(writers, id);
    EACH_OF (url, writers->urls, writers->url_count) {
        struct bytes host = host_of(bytes_from_string(url->url));
        if (url->id == id)
            return arena_printf(writers->arena, "%" PRIx64 " (%.*s)", id, (int)host.size, host.data);
    }
    return arena_printf(writers->arena, "%" PRIx64, id);
}

size_t attribution_member(struct writers *writers, uint64_t id)
{
    if (id == 0) return FACTS_CLUSTER;
    for (size_t i = 0; i < writers->member_count; i++)
        if (writers->members[i].id == id) return i;
    EACH_IN (writer, *writers)
        if (writer->id == id) return writer->member;

    /* A member that fails early in its start has logged its name, but not its ID. */
    for (size_t i = 0; i < writers->member_count; i++)
        if (writers->members[i].id == 0 && strcmp(writers->members[i].name, name_of(writers, id)) == 0) {
            writers->members[i].id = id;
            return i;
        }
    return add_member(writers, id, writers->member_count < MODEL_MEMBERS_MAX ? label_of(writers, id) : "");
}

static bool has_word(const char *text, const char *word)
{
    for (const char *at = text; word[0] != 0 && (at = strstr(at, word)) != NULL; at++)
        if ((at == text || !isalnum((uint8_t)at[-1])) && !isalnum((uint8_t)at[strlen(word)])) return true;
    return false;
}

/* Returns the part of a path that log rotation does not change. Handles names like etcd.log.1,
 * etcd-2026-01-02T03.log and the kubelet's 7.log. */
static struct bytes stem_of(const char *path)
{
    const char *name = path_base_name(path), *suffix = strstr(name, ".log");
    size_t size = suffix != NULL ? (size_t)(suffix - name) : strcspn(name, ".");
    const char *date = memmem(name, size, "-20", 3);
    if (date != NULL && strspn(date + 1, "0123456789") >= 4) size = (size_t)(date - name);
    return bytes_of(path, (size_t)(name - path) + (strspn(name, "0123456789") >= size ? 0 : size));
}

/* Whether two logs overlap in time, and so are from different members. A small overlap may be a clock step. */
static bool are_simultaneous(const struct writer *a, const struct writer *b)
{
    const struct writer *earlier = a->first <= b->first ? a : b, *later = earlier == a ? b : a;
    int64_t overlap = earlier->last - later->first;
    return overlap > LINE_DISORDER_MAX && overlap > (earlier->last - earlier->first) / 10;
}

/* The evidence that two writers are the same member, from none to the strongest. */
enum likeness { UNRELATED, NAME_IN_PATH, SAME_FILE, SAME_HOST, SAME_NAME, SAME_ID };

static enum likeness likeness_of(const struct writer *writer, const struct writer *known)
{
    bool is_same_file = strcmp(writer->origin, known->origin) == 0 &&
                        bytes_equal(stem_of(writer->file), stem_of(known->file));
    bool overlap = are_simultaneous(writer, known);
    bool have_ids = writer->id != 0 && known->id != 0;
    if (have_ids && writer->id == known->id) return SAME_ID;
    bool ran_side_by_side = have_ids && !is_same_file && overlap;
    if (writer->name[0] != 0 && known->name[0] != 0)
        return strcmp(writer->name, known->name) == 0 && !ran_side_by_side ? SAME_NAME : UNRELATED;
    if (have_ids) return UNRELATED;
    if (writer->origin[0] != 0 &&
        (strcmp(writer->origin, known->origin) == 0 || has_word(writer->origin, known->name)))
        return SAME_HOST;
    if (is_same_file && !overlap) return SAME_FILE;
    return has_word(writer->file, known->name) && !overlap ? NAME_IN_PATH : UNRELATED;
}

static const char *label_writer(struct writers *writers, const struct writer *writer, bool is_alone)
{
    const char *name = writer->name[0] != 0 || writer->id == 0 ? writer->name : name_of(writers, writer->id);
    if (name[0] == 0 && !writer->is_mixed) name = writer->origin;
    if (name[0] == 0 && writer->id != 0) return label_of(writers, writer->id);
    if (name[0] == 0)
        name = is_alone ? "the member" : arena_printf(writers->arena, "the member of %s", writer->file);

    for (size_t i = 0; i < writers->member_count; i++)
        if (strcmp(writers->members[i].name, name) == 0)
            return arena_printf(writers->arena, "%s (%" PRIx64 ")", name,
                                writer->id != 0 ? writer->id : writers->member_count + 1);
    return name;
}

static void match(struct writers *writers, struct writer *writer)
{
    enum likeness closest = UNRELATED;
    bool is_alone = true, has_etcd = false;
    for (const struct writer *known = writers->items;
         known < writers->items + writers->count && closest != SAME_ID; known++) {
        enum likeness likeness = known->member == FACTS_CLUSTER ? UNRELATED : likeness_of(writer, known);
        has_etcd |= known->is_etcd;
        is_alone &= strcmp(known->file, writer->file) == 0;
        if (likeness <= closest) continue;
        closest = likeness;
        writer->member = known->member;
    }
    if (closest != UNRELATED || (writer->is_mixed && writer->id == 0)) return;

    writer->is_left_out = has_etcd && writer->has_lines && !writer->is_etcd && writer->name[0] == 0;
    if (writer->is_left_out) return;

    /* A file with only kernel or client lines belongs to no member, unless there is only one member. */
    if (writer->has_lines || writer->id != 0 || writer->name[0] != 0 || writers->member_count == 0)
        writer->member = add_member(writers, writer->id, label_writer(writers, writer, is_alone));
    else if (writers->member_count == 1)
        writer->member = 0;
}

/* Returns the pass in which a writer is matched. The best identified writers go first. */
static int matching_pass(const struct writer *writer)
{
    return writer->id != 0 ? 0 : writer->name[0] != 0 ? 1 : writer->is_etcd ? 2 : 3;
}

/* Marks all writers of a file that mixes members, and drops their names, which may belong to another member's ID. */
static void spread_mixing(struct writers *writers)
{
    struct writer *end = writers->items + writers->count;
    for (const struct writer *mixed = writers->items; mixed < end; mixed++)
        for (struct writer *writer = writers->items; mixed->is_mixed && writer < end; writer++) {
            if (strcmp(writer->file, mixed->file) != 0 || strcmp(writer->origin, mixed->origin) != 0)
                continue;
            writer->is_mixed = true;
            writer->name = "";
        }
}

void attribution_match(struct writers *writers)
{
    spread_mixing(writers);
    EACH_IN (writer, *writers) writer->member = FACTS_CLUSTER;
    for (int turn = 0; turn <= 3; turn++)
        EACH_IN (writer, *writers)
            if (matching_pass(writer) == turn) match(writers, writer);

    EACH_IN (writer, *writers) {
        if (writer->member == FACTS_CLUSTER) continue;
        struct timeline_member *member = &writers->members[writer->member];
        member->has_lines |= writer->has_lines;
        member->is_complete |= writer->has_information && !writer->is_mixed;
    }
}
