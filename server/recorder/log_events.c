#include "server/recorder/log_events.h"

#include "api/message.h"
#include "base/crc32c.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/log_code.h"

#include <inttypes.h>

enum { TEXT_MAX = 600, TEXTS_MAX = 4 };

/* A message of level info is recorded if it contains one of these texts. */
static const char *const milestones[] = {
    /* start and stop */
    "starting an etcd server", "starting etcd server", "starting local member", "forcing restart member",
    "db file is flocked", "now serving peer", "published local member", "ready to serve client",
    "received signal", "closing etcd server", "closed etcd server", "the clock has stepped",
    /* elections */
    "raft.node: ", " became ", "is starting a new election", "starts to transfer leadership",
    "leadership transfer", "MsgTimeoutNow",
    /* members */
    "added member", "added remote peer", "removed member", "updated member", "promote member",
    "permanently removed", "cluster version is updated", "has been downgraded", "this member ",
    /* data */
    "alarm", "finished scheduled compaction", "defragment", "database snapshot", "applying snapshot",
    "applied snapshot", "repairing", "renewed the WAL", "abled authentication",
    /* the operator's actions */
    "a rule ", "a setting is ",
    /* troubles that have ended */
    " again", "has resumed", NULL};

static const char *const safe_text_fields[] = {
    /* descriptions of what happened; "response" holds only counts */
    LOG_CODE_KEY, "error", "reason", "cause", "signal", "alarm", "prefix", "response", "response type",
    "too-many", "system-call",
    /* files */
    "path", "data-dir", "wal-dir", "cert-file", "disk", "kept-data-dir", "kept-wal-dir",
    /* clients */
    "address", "remote", "remote-addr", "server-name", "client",
    /* members */
    "name", "peer-id", "remote-peer-id", "remote-peer-name", "remote-peer-urls", "added-peer-peer-urls",
    "updated-remote-peer-urls", "initial-advertise-peer-urls", "advertise-client-urls",
    "local-member-attributes",
    /* versions */
    "etcd-version", "local-server-version", "cluster-version", "new-cluster-version", NULL};

bool log_events_wants(const struct log_record *record)
{
    if (record->level == LOG_INFO) return string_contains_any(record->message, milestones);
    return record->level >= LOG_WARN;
}

uint32_t log_events_topic(const struct log_record *record)
{
    uint32_t topic = 0;
    for (size_t i = 0; i < record->field_count; i++)
        topic |= record->fields[i].kind == LOG_FIELD_DURATION && record->fields[i].integer >= SECOND;
    for (const struct log_field *field = record->fields; field < record->fields + record->field_count;
         field++)
        if (field->kind == LOG_FIELD_STRING && strcmp(field->key, "name") == 0 &&
            field->string != NULL) /* each traffic rule is its own topic */
            topic = crc32c(topic, field->string, strlen(field->string));

    for (const char *word = record->message; *word != 0; word += strspn(word, " ")) {
        size_t size = strcspn(word, " ");
        if (strcspn(word, " 0123456789") == size) topic = crc32c(topic, word, size);
        word += size;
    }
    return topic;
}

static bool is_kept(const struct log_field *field)
{
    /* The member's id is already in the header of each recorded chunk. */
    if (field->kind == LOG_FIELD_ABSENT || strcmp(field->key, "local-member-id") == 0) return false;
    if (field->kind == LOG_FIELD_JSON) return false;
    if (field->kind != LOG_FIELD_STRING && field->kind != LOG_FIELD_BYTES && field->kind != LOG_FIELD_STRINGS)
        return true;

    for (const char *const *key = safe_text_fields; *key != NULL; key++)
        if (strcmp(field->key, *key) == 0) return true;
    return false;
}

static struct log_field shorten(struct log_field field)
{
    if (field.kind == LOG_FIELD_STRING && field.string != NULL)
        field = LOG_BYTES(field.key, bytes_from_string(field.string));
    if (field.kind == LOG_FIELD_BYTES && field.bytes.size > TEXT_MAX) field.bytes.size = TEXT_MAX;
    if (field.count > TEXTS_MAX) field.count = TEXTS_MAX;
    return field;
}

Cetcdpb__FlightEvent *log_events_convert(const struct log_record *record, uint64_t repeated,
                                         struct arena *arena)
{
    struct buf fields = {0};
    for (size_t i = 0; i < record->field_count; i++) {
        if (!is_kept(&record->fields[i])) continue;
        const struct log_field field = shorten(record->fields[i]);
        buf_printf(&fields, ",\"%s\":", field.key);
        log_field_write(&fields, &field, ",");
    }
    if (repeated > 0) buf_printf(&fields, ",\"repeated\":%" PRIu64, repeated);

    Cetcdpb__FlightEvent *event = (void *)message_new(&cetcdpb__flight_event__descriptor, arena);
    event->level = record->level;
    event->message = arena_printf(arena, "%.*s", TEXT_MAX, record->message);
    event->fields = arena_take_text(arena, &fields);
    return event;
}
