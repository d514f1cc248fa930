#include "tools/playback/flights.h"

#include "api/message.h"
#include "base/array.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/visible.h"
#include "flight/writer.h"
#include "fs/fs.h"
#include "tools/logs/log_line.h"
#include "tools/playback/track.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { TRACKS_MAX = 64 };

struct flights {
    struct arena *arena; /* holds the decoded heads of the chunks */
    struct track tracks[TRACKS_MAX];
    size_t count;
};

struct flights *flights_new(void)
{
    struct flights *flights = mem_zalloc(1, sizeof(*flights));
    flights->arena = arena_new();
    return flights;
}

void flights_free(struct flights *flights)
{
    if (flights == NULL) return;
    for (size_t i = 0; i < flights->count; i++) track_deinit(&flights->tracks[i]);
    arena_free(flights->arena);
    free(flights);
}

/* ---- Adding ---- */

bool flight_is_file(struct bytes head)
{
    return chunk_begins(head);
}

/* Decodes the first record of a chunk, which names the member. Returns NULL if it is malformed. */
static const Cetcdpb__FlightHead *read_head(const struct chunk *chunk, struct arena *arena)
{
    struct chunk_reader reader = chunk_reader_of(chunk->data);
    struct chunk_record record;
    if (!chunk_read(&reader, &record)) return NULL;
    Cetcdpb__FlightHead *head =
        (void *)message_unpack(&cetcdpb__flight_head__descriptor, record.body, arena, NULL);
    if (head == NULL) return NULL;

    struct buf name = {0};
    visible_line(&name, bytes_from_string(head->name));
    head->name = arena_take_text(arena, &name);
    return head;
}

static struct error *add_chunk(struct flights *flights, const char *name, const struct chunk *chunk)
{
    const Cetcdpb__FlightHead *head = read_head(chunk, flights->arena);
    if (head == NULL) return error_new(ERROR_CORRUPT, "%s has a chunk that names no member", name);

    struct track *track = flights->tracks, *end = track + flights->count;
    while (track < end &&
           (track->member.id != head->member_id || track->member.cluster_id != head->cluster_id))
        track++;
    if (track == flights->tracks + TRACKS_MAX)
        return error_new(ERROR_LIMIT, "%s is left out: give the recorders of at most %d members", name,
                         TRACKS_MAX);

    flights->count += track == end;
    track->member.id = head->member_id;
    track->member.cluster_id = head->cluster_id;
    track_add(track, chunk, head);
    return NULL;
}

static void keep_first(struct error **first, struct error *error)
{
    *first = error_first(*first, error);
}

struct error *flights_add_file(struct flights *flights, const char *name, struct bytes content)
{
    struct chunk_scan scan = {.name = name, .file = content};
    for (struct chunk chunk; chunk_next(&scan, &chunk);)
        keep_first(&scan.error, add_chunk(flights, name, &chunk));
    return scan.error;
}

static struct error *add_path(struct flights *flights, const char *path)
{
    struct buf content = {0};
    struct error *error = fs_read_file(fs_real(), path, FLIGHT_SIZE_MAX, &content);
    if (error == NULL) error = flights_add_file(flights, path, buf_bytes(&content));
    buf_deinit(&content);
    if (!error_is(error, ERROR_NOT_FOUND)) return error;

    error_free(error); /* the running member has just deleted the file */
    return NULL;
}

struct error *flights_add_directory(struct flights *flights, const char *data_directory)
{
    const char *folder = arena_printf(flights->arena, "%s/member/" FLIGHT_FOLDER, data_directory);
    char **names;
    size_t count;
    TRY(fs_list(fs_real(), folder, &names, &count));

    struct error *error = count > 0 ? NULL : error_new(ERROR_NOT_FOUND, "%s is empty", folder);
    for (size_t i = 0; i < count; i++)
        keep_first(&error, add_path(flights, arena_printf(flights->arena, "%s/%s", folder, names[i])));
    fs_names_free(names, count);
    return error;
}

/* ---- Members ---- */

size_t flights_count(const struct flights *flights)
{
    return flights->count;
}

struct track *flights_track(struct flights *flights, size_t index)
{
    assert(index < flights->count);
    track_index(&flights->tracks[index]);
    return &flights->tracks[index];
}

const struct flight_member *flights_member(struct flights *flights, size_t index)
{
    return &flights_track(flights, index)->member;
}

struct flight_span flights_span(struct flights *flights)
{
    struct flight_span all = {0};
    for (size_t i = 0; i < flights->count; i++) {
        const struct flight_member *member = flights_member(flights, i);
        if (member->span_count == 0) continue;
        int64_t since = member->spans[0].since, until = member->spans[member->span_count - 1].until;
        if (all.until == 0 || since < all.since) all.since = since;
        if (until > all.until) all.until = until;
    }
    return all;
}

void flights_export(struct flights *flights, size_t index, struct buf *out)
{
    const struct track *track = flights_track(flights, index);
    for (size_t i = 0; i < track->chunk_count; i++) buf_append_bytes(out, track->chunks[i].chunk.data);
}

/* ---- Events ---- */

/* Sorts events by time. Those within one microsecond keep their order in the chunk. */
static int compare_events(const void *one, const void *other)
{
    const struct chunk_record *a = one, *b = other;
    if (a->wall != b->wall) return a->wall < b->wall ? -1 : 1;
    return (uintptr_t)a->body.data < (uintptr_t)b->body.data ? -1 : a->body.data != b->body.data;
}

static void emit_event(const struct flight_member *member, const struct chunk_record *record,
                       const struct log_sink *sink, struct arena *arena)
{
    const Cetcdpb__FlightEvent *event =
        (const void *)message_unpack(&cetcdpb__flight_event__descriptor, record->body, arena, NULL);
    if (event == NULL) return;

    const char *fields =
        arena_printf(arena, "{\"local-member-id\":\"%" PRIx64 "\"%s}", member->id, event->fields);
    sink->on_line(sink->context,
                  &(struct log_line){
                      .file = arena_printf(arena, "recorder of %s", member->name),
                      .origin = "",
                      .wall = record->wall,
                      .level = event->level < LOG_FATAL ? (enum log_level)event->level : LOG_FATAL,
                      .author = LOG_AUTHOR_MEMBER,
                      .message = event->message,
                      .fields = bytes_from_string(fields),
                  });
}

static void emit_events_of(const struct track *track, struct flight_span span, const struct log_sink *sink)
{
    struct chunk_record *events = NULL;
    size_t count = 0;
    for (size_t i = 0; i < track->chunk_count; i++) {
        struct chunk_reader reader = chunk_reader_of(track->chunks[i].chunk.data);
        for (struct chunk_record record; chunk_read(&reader, &record);)
            if (record.kind == CHUNK_EVENT && record.wall >= span.since && record.wall <= span.until)
                ARRAY_ADD(events, count, record);
    }

    struct arena *arena = arena_new();
    if (count > 1) qsort(events, count, sizeof(*events), compare_events);
    for (size_t i = 0; i < count; i++) {
        emit_event(&track->member, &events[i], sink, arena);
        arena_reset(arena);
    }
    arena_free(arena);
    free(events);
}

void flights_emit_events(struct flights *flights, int64_t since, int64_t until, const struct log_sink *sink)
{
    for (size_t i = 0; i < flights->count; i++)
        emit_events_of(flights_track(flights, i), (struct flight_span){since, until}, sink);
}
