#include "tools/playback/recorder_data.h"

#include "api/message.h"
#include "base/arena_text.h"
#include "base/array.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "tools/logs/log_line.h"
#include "tools/playback/track.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { TRACKS_MAX = 64 };

struct recorder_data {
    struct arena *arena; /* holds the decoded heads of the chunks */
    struct track tracks[TRACKS_MAX];
    size_t count;
};

struct recorder_data *recorder_data_new(void)
{
    struct recorder_data *recorders = mem_zalloc(1, sizeof(*recorders));
    recorders->arena = arena_new();
    return recorders;
}

void recorder_data_free(struct recorder_data *recorders)
{
    if (recorders == NULL) return;
    for (size_t i = 0; i < recorders->count; i++) track_deinit(&recorders->tracks[i]);
    arena_free(recorders->arena);
    free(recorders);
}

/* ---- Adding recorder files ---- */

/* Decodes the first record of a chunk, which names the member. Returns NULL if it is malformed. */
static const Cetcdpb__FlightHead *read_head(const struct chunk *chunk, struct arena *arena)
{
    struct chunk_reader reader = chunk_reader_of(chunk->data);
    struct chunk_record record;
    if (!chunk_read(&reader, &record)) return NULL;
    Cetcdpb__FlightHead *head =
        (void *)message_unpack(&cetcdpb__flight_head__descriptor, record.body, arena, NULL);
    if (head != NULL) head->name = arena_escape_line(arena, head->name);
    return head;
}

static struct error *add_chunk(struct recorder_data *recorders, const char *name, const struct chunk *chunk)
{
    const Cetcdpb__FlightHead *head = read_head(chunk, recorders->arena);
    if (head == NULL) return error_new(ERROR_CORRUPT, "%s has a chunk that names no member", name);

    struct track *track = recorders->tracks, *end = track + recorders->count;
    while (track < end &&
           (track->member.id != head->member_id || track->member.cluster_id != head->cluster_id))
        track++;
    if (track == recorders->tracks + TRACKS_MAX)
        return error_new(ERROR_LIMIT, "%s is left out: give the recorders of at most %d members", name,
                         TRACKS_MAX);

    recorders->count += track == end;
    track->member.id = head->member_id;
    track->member.cluster_id = head->cluster_id;
    track_add(track, chunk, head);
    return NULL;
}

struct error *recorder_data_add_file(struct recorder_data *recorders, const char *name, struct bytes content)
{
    struct chunk_scan scan = {.name = name, .file = content};
    for (struct chunk chunk; chunk_next(&scan, &chunk);)
        scan.error = error_first(scan.error, add_chunk(recorders, name, &chunk));
    return scan.error;
}

/* ---- Accessing the members' recordings ---- */

size_t recorder_data_count(const struct recorder_data *recorders)
{
    return recorders->count;
}

struct track *recorder_data_track(struct recorder_data *recorders, size_t index)
{
    assert(index < recorders->count);
    track_index(&recorders->tracks[index]);
    return &recorders->tracks[index];
}

const struct flight_member *recorder_data_member(struct recorder_data *recorders, size_t index)
{
    return &recorder_data_track(recorders, index)->member;
}

struct span recorder_data_span(struct recorder_data *recorders)
{
    struct span all = {0};
    for (size_t i = 0; i < recorders->count; i++) {
        const struct flight_member *member = recorder_data_member(recorders, i);
        if (member->span_count == 0) continue;
        const struct span own = {member->spans[0].begin, member->spans[member->span_count - 1].end};
        all = all.end == 0 ? own : span_join(all, own);
    }
    return all;
}

void recorder_data_export(struct recorder_data *recorders, size_t index, struct buf *out)
{
    const struct track *track = recorder_data_track(recorders, index);
    for (size_t i = 0; i < track->chunk_count; i++) buf_append_bytes(out, track->chunks[i].chunk.data);
}

/* ---- Emitting recorded events as log lines ---- */

/* Sorts events by time. Events within one microsecond keep their order in the chunk. */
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

static void emit_events_of(const struct track *track, const struct log_sink *sink)
{
    struct chunk_record *events = NULL;
    size_t count = 0;
    for (size_t i = 0; i < track->chunk_count; i++) {
        struct chunk_reader reader = chunk_reader_of(track->chunks[i].chunk.data);
        for (struct chunk_record record; chunk_read(&reader, &record);)
            if (record.kind == CHUNK_EVENT) ARRAY_ADD(events, count, record);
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

void recorder_data_emit_events(struct recorder_data *recorders, const struct log_sink *sink)
{
    for (size_t i = 0; i < recorders->count; i++) emit_events_of(recorder_data_track(recorders, i), sink);
}
