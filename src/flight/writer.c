#include "flight/writer.h"

#include "api/message.h"
#include "base/array.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/memory.h"
#include "flight/delta.h"
#include "flight/sample.h"
#include "flight/tier.h"
#include "flight/token_bucket.h"

#include <assert.h>
#include <stdlib.h>

enum { SECONDS, MINUTES, EVENTS, TIERS };

enum {
    SECONDS_SIZE = 4200000,
    MINUTES_SIZE = 9400000,
    EVENTS_SIZE = 2000000,
    CHUNK_ROTATE_SIZE = 64000,
    /* the minutes tier's burst allowance in bytes: every sample for about 15 minutes */
    MINUTES_BURST = 400000,
    RECORD_OVERHEAD = 16,
    EVENTS_BURST = 100,    /* the most events of one topic in a burst */
    SPACE_LOW = 128 << 20, /* free bytes below which the files stop growing: two WAL segments */
    SPACE_EXHAUSTED = 2 << 20,
    BACKLOG_SIZE = 256000,   /* the backlog's limit in encoded bytes; beyond half, only samples are kept */
    BACKLOG_STRIDE = 30,     /* a half-full backlog takes one sample in this many */
    CHECK_ENTRIES = 10,      /* entries between two checks of the free space */
    SIGN_SAMPLES = 5,        /* samples for which a sign of trouble persists, to smooth flapping */
    TRANSITION_SAMPLES = 12, /* samples kept after a change; the diagnosis looks back ten seconds */
};
static_assert(SECONDS_SIZE + MINUTES_SIZE + EVENTS_SIZE + 400000 <= FLIGHT_SIZE_MAX,
              "files end in partial blocks");

#define MINUTES_BYTE_REFILL_PERIOD (7 * DAY / (MINUTES_SIZE - 2 * MINUTES_BURST))
#define EVENT_REFILL_PERIOD        (10 * MINUTE)

/* A tier with the chunk that is being written. */
struct stream {
    struct tier tier;
    size_t chunk_size; /* 0: the next record begins a chunk */
    int64_t wall;      /* the time of the last record */
    /* The last sample as a reader would decode it: the base of the next delta. It is kept when the chunk ends. */
    struct arena *arena;
    Cetcdpb__FlightSample *sample;
    struct chunk_record sampled; /* the record of `sample`, without its body */
    bool is_in_chunk;
};

struct flight_writer {
    struct arena *arena;
    Cetcdpb__FlightHead *head;
    struct stream streams[TIERS];
    bool is_open, was_open, is_full;
    unsigned entries;
    struct error *problem;
    struct buf body, records;
    struct backlog {
        struct arena *arena; /* NULL while the backlog is empty */
        struct flight_entry *entries;
        size_t count, size;
    } backlog;

    struct token_bucket minutes;
    struct topic_buckets topics;
    uint32_t signs[SIGN_SAMPLES], all_signs;
    unsigned transition_samples; /* how many more samples are marked CHUNK_TRANSITION */
    /* The sample with the longest wait since the last write to the minutes tier. */
    struct peak {
        struct arena *arena; /* NULL: there is no such sample */
        const Cetcdpb__FlightSample *sample;
        struct chunk_record record;
        uint32_t wait;
    } peak;
};

static void set_problem(struct flight_writer *writer, struct error *problem)
{
    error_free(writer->problem);
    writer->problem = problem;
}

const struct error *flight_writer_problem(const struct flight_writer *writer)
{
    return writer->problem;
}

/* ---- Records ---- */

static void end_chunk(struct stream *stream)
{
    stream->chunk_size = 0;
    stream->is_in_chunk = false;
}

/* Writes a record whose body is in writer->body, and begins a chunk first if necessary. */
static void write_record(struct flight_writer *writer, struct stream *stream, struct chunk_record record)
{
    bool is_thinned = stream == &writer->streams[MINUTES];
    buf_clear(&writer->records);
    if (stream->chunk_size == 0) {
        struct buf head = {0};
        writer->head->is_thinned = is_thinned;
        message_pack(&head, &writer->head->base);
        chunk_append(&writer->records, &(struct chunk_record){CHUNK_HEAD, record.wall, 0, buf_bytes(&head)},
                     0);
        stream->wall = record.wall;
        buf_deinit(&head);
    }
    record.body = buf_bytes(&writer->body);
    chunk_append(&writer->records, &record, stream->wall);

    set_problem(writer, tier_append(&stream->tier, buf_bytes(&writer->records)));
    stream->wall = record.wall;
    stream->chunk_size += writer->records.size;
    if (is_thinned && writer->problem == NULL) writer->minutes.spent += (double)writer->records.size;
    if (writer->problem != NULL || stream->chunk_size >= CHUNK_ROTATE_SIZE) end_chunk(stream);
}

/* Writes a sample as a delta. If `sample` shares memory with stream->sample, do not use it after this
 * call. */
static void write_sample(struct flight_writer *writer, struct stream *stream,
                         const Cetcdpb__FlightSample *sample, struct chunk_record record)
{
    buf_clear(&writer->body);
    delta_encode(&writer->body, stream->is_in_chunk ? &stream->sample->base : NULL, &sample->base);
    if (writer->body.size > CHUNK_BODY_MAX) {
        set_problem(writer, error_new(ERROR_LIMIT, "a sample of %zu bytes is too large", writer->body.size));
        return;
    }

    if (!stream->is_in_chunk) {
        arena_reset(stream->arena);
        stream->sample = (void *)message_new(&cetcdpb__flight_sample__descriptor, stream->arena);
    }
    stream->is_in_chunk = delta_apply(&stream->sample->base, buf_bytes(&writer->body), stream->arena);
    assert(stream->is_in_chunk);
    stream->sampled = record;
    write_record(writer, stream, record);
}

/* ---- Samples ---- */

/* Writes a sample to the minutes tier, with fewer clients. Calm samples drop their clients sooner, to save space for
 * times of trouble. */
static void write_thinned(struct flight_writer *writer, const Cetcdpb__FlightSample *sample,
                          struct chunk_record record)
{
    struct arena *arena = arena_new();
    Cetcdpb__FlightSample lean = *sample;
    if (lean.lists != NULL && lean.lists->clients != NULL) {
        lean.lists = (void *)message_copy(&lean.lists->base, arena);
        sample_trim_clients(lean.lists->clients, 3, 1);
        if (writer->minutes.spent > MINUTES_BURST * (record.kind == CHUNK_TRANSITION ? 0.75 : 0.25))
            lean.lists->clients = NULL;
    }
    write_sample(writer, &writer->streams[MINUTES], &lean, record);
    arena_free(arena);
}

static void write_peak(struct flight_writer *writer)
{
    if (writer->peak.arena != NULL) write_thinned(writer, writer->peak.sample, writer->peak.record);
    arena_free(writer->peak.arena);
    writer->peak = (struct peak){0};
}

static void select_for_minutes_tier(struct flight_writer *writer, const Cetcdpb__FlightSample *sample,
                                    struct chunk_record record, uint32_t wait)
{
    const struct stream *seconds = &writer->streams[SECONDS], *minutes = &writer->streams[MINUTES];
    double spent = token_bucket_spent(&writer->minutes, record.wall, MINUTES_BYTE_REFILL_PERIOD);
    bool is_grave = wait >= 1000 || sample->status->leader == 0 || sample->n_others > 0;
    bool is_detail = record.kind == CHUNK_TRANSITION && spent < MINUTES_BURST * (is_grave ? 1 : 0.5);
    bool is_new_minute = seconds->sample != NULL && record.wall / MINUTE != seconds->sampled.wall / MINUTE;
    /* Skip the first sample after a start while the byte budget is used up. It is stored in full, and is as
     * large as ten deltas. */
    if (minutes->sample == NULL && spent >= MINUTES_BURST) return;

    if (is_detail || is_new_minute) {
        write_peak(writer);
        /* Readers need the previous sample to compute rates. */
        if (is_detail && seconds->sample != NULL && minutes->sampled.wall != seconds->sampled.wall)
            write_thinned(writer, seconds->sample, seconds->sampled);
        write_thinned(writer, sample, record);
    } else if (record.kind != CHUNK_NORMAL && wait >= 200 && wait > writer->peak.wait) {
        struct arena *arena = arena_new();
        arena_free(writer->peak.arena);
        record.kind = CHUNK_TRANSITION;
        writer->peak = (struct peak){arena, (const void *)message_copy(&sample->base, arena), record, wait};
    }
}

static enum chunk_kind classify(struct flight_writer *writer, uint32_t number, uint32_t signs)
{
    writer->signs[number % SIGN_SAMPLES] = signs;
    for (size_t i = 0; i < SIGN_SAMPLES; i++) signs |= writer->signs[i];
    if (signs != writer->all_signs) writer->transition_samples = TRANSITION_SAMPLES;
    writer->all_signs = signs;

    if (writer->transition_samples == 0) return signs != 0 ? CHUNK_TROUBLED : CHUNK_NORMAL;
    writer->transition_samples--;
    return CHUNK_TRANSITION;
}

static void add_sample(struct flight_writer *writer, const struct flight_entry *entry)
{
    struct stream *seconds = &writer->streams[SECONDS];
    if (entry->clock_steps != writer->head->clock_steps) {
        write_peak(writer);
        for (size_t i = 0; i < TIERS; i++) end_chunk(&writer->streams[i]);
        writer->head->clock_steps = entry->clock_steps;
        writer->streams[MINUTES].sampled = seconds->sampled; /* skip the sample from before the clock step */
    }

    Cetcdpb__FlightSample sample = *entry->sample;
    const Cetcdpb__FlightSample *before = seconds->sample != NULL ? seconds->sample : &sample;
    if (sample.lists == NULL) sample.lists = before->lists;
    const struct sample_trouble trouble = sample_trouble(before, &sample);
    const struct chunk_record record = {.kind = classify(writer, entry->number, trouble.signs),
                                        .wall = entry->wall,
                                        .number = entry->number};
    select_for_minutes_tier(writer, &sample, record, trouble.wait);
    write_sample(writer, seconds, &sample, record);
}

/* ---- Events ---- */

static bool spend_token(struct flight_writer *writer, const struct chunk_record *event)
{
    struct token_bucket *bucket =
        &token_bucket_of_topic(&writer->topics, event->number, event->wall, EVENT_REFILL_PERIOD)->bucket;
    if (bucket->spent >= EVENTS_BURST) return false;
    bucket->spent++;
    return true;
}

static void add_event(struct flight_writer *writer, const struct flight_entry *entry)
{
    const struct chunk_record record = {.kind = CHUNK_EVENT, .wall = entry->wall, .number = entry->number};
    buf_clear(&writer->body);
    message_pack(&writer->body, &entry->event->base);
    if (writer->body.size <= CHUNK_BODY_MAX)
        write_record(writer, &writer->streams[spend_token(writer, &record) ? EVENTS : SECONDS], record);
}

/* ---- While the volume is full ---- */

static void add_to_backlog(struct backlog *backlog, struct flight_entry entry)
{
    const ProtobufCMessage *message = entry.sample != NULL ? &entry.sample->base : &entry.event->base;
    bool is_preferred = entry.sample != NULL && entry.number % BACKLOG_STRIDE == 0;
    if (backlog->size >= (is_preferred ? BACKLOG_SIZE : BACKLOG_SIZE / 2)) return;

    if (backlog->arena == NULL) backlog->arena = arena_new();
    const void *copy = message_copy(message, backlog->arena);
    if (entry.sample != NULL)
        entry.sample = copy;
    else
        entry.event = copy;
    ARRAY_ADD_IN(backlog->arena, backlog->entries, backlog->count, entry);
    backlog->size += sizeof(entry) + protobuf_c_message_get_packed_size(message);
}

static void clear_backlog(struct backlog *backlog)
{
    arena_free(backlog->arena);
    *backlog = (struct backlog){0};
}

static void add_entry(struct flight_writer *writer, const struct flight_entry *entry)
{
    if (entry->sample != NULL) add_sample(writer, entry);
    if (entry->event != NULL) add_event(writer, entry);
}

static void write_backlog(struct flight_writer *writer)
{
    for (size_t i = 0; i < writer->backlog.count; i++) add_entry(writer, &writer->backlog.entries[i]);
    clear_backlog(&writer->backlog);
}

/* ---- The folder ---- */

static void charge_earlier_record(void *context, const struct chunk_record *record)
{
    struct flight_writer *writer = context;
    if (record->kind == CHUNK_EVENT) spend_token(writer, record);
    if (!chunk_is_sample(record->kind)) return;
    token_bucket_spent(&writer->minutes, record->wall, MINUTES_BYTE_REFILL_PERIOD);
    writer->minutes.spent += (double)(record->body.size + RECORD_OVERHEAD);
}

/* Once the writer has run, a missing parent means that the data directory was moved or deleted. A new one in its
 * place would keep the operator from moving it back. */
static struct error *make_folder(const struct flight_writer *writer, const struct tier *any)
{
    char *parent = fs_parent(any->folder);
    bool may_make = true;
    struct error *error = writer->was_open ? fs_exists(any->fs, parent, &may_make) : NULL;
    if (error == NULL)
        error = may_make ? fs_make_directory(any->fs, any->folder)
                         : error_new(ERROR_NOT_FOUND, "%s is missing", parent);
    free(parent);
    return error;
}

static struct error *open_folder(struct flight_writer *writer)
{
    const struct tier *any = &writer->streams[0].tier;
    bool exists;
    TRY(fs_exists(any->fs, any->folder, &exists));
    if (!exists) TRY(make_folder(writer, any));

    writer->minutes = (struct token_bucket){0};
    memset(&writer->topics, 0, sizeof(writer->topics));
    for (size_t i = 0; i < TIERS; i++) {
        end_chunk(&writer->streams[i]);
        TRY(tier_open(&writer->streams[i].tier, i == SECONDS ? NULL : charge_earlier_record, writer));
    }
    writer->is_open = writer->was_open = true;
    return NULL;
}

/* Checks the free space, and reopens the folder if somebody has removed it or its files to make room. */
static struct error *check_volume(struct flight_writer *writer)
{
    struct tier *seconds = &writer->streams[SECONDS].tier;
    uint64_t space = UINT64_MAX;
    for (size_t i = 0; i < TIERS && writer->is_open; i++)
        writer->is_open = !tier_has_lost_files(&writer->streams[i].tier);
    if (!writer->is_open) TRY(open_folder(writer));

    struct error *error = fs_space(seconds->fs, seconds->folder, &space);
    writer->is_open = !error_is(error, ERROR_NOT_FOUND);
    if (error != NULL) return error;

    for (size_t i = 0; i < TIERS; i++) writer->streams[i].tier.must_not_grow = space < SPACE_LOW;
    writer->is_full = space < SPACE_EXHAUSTED;
    if (!writer->is_full) return NULL;
    tier_shrink(seconds, 2);
    return error_new(ERROR_NO_SPACE, "the volume of %s is full", seconds->folder);
}

void flight_writer_add(struct flight_writer *writer, const struct flight_entry *entry)
{
    if (writer->entries++ % CHECK_ENTRIES == 0 || error_is(writer->problem, ERROR_NO_SPACE))
        set_problem(writer, check_volume(writer));
    if (!writer->is_open) return;

    if (!writer->is_full) write_backlog(writer);
    if (writer->is_full && (entry->sample != NULL || entry->event->level < LOG_FATAL))
        add_to_backlog(&writer->backlog, *entry);
    else
        add_entry(writer, entry);
}

/* A read position has the tier in its upper 32 bits, and a file number in the lower ones. */
Cetcdpb__FlightReadResponse *flight_writer_read(struct flight_writer *writer,
                                                const Cetcdpb__FlightReadRequest *request,
                                                struct arena *arena)
{
    Cetcdpb__FlightReadResponse *response =
        (void *)message_new(&cetcdpb__flight_read_response__descriptor, arena);
    uint64_t tier = request->position >> 32;
    uint32_t number = (uint32_t)request->position;
    if (tier >= TIERS) return response;

    struct buf chunks = {0};
    struct error *error = tier_read(&writer->streams[tier].tier, request, &number, &chunks);
    tier += number == 0;
    response->chunks = message_binary(arena_copy(arena, buf_bytes(&chunks)));
    response->next = tier == TIERS ? 0 : tier << 32 | number;
    if (error != NULL)
        response->problem = arena_printf(arena, "%s", error->text);
    else if (writer->problem != NULL)
        response->problem = arena_printf(arena, "its recorder cannot write: %s", writer->problem->text);
    error_free(error);
    buf_deinit(&chunks);
    return response;
}

struct flight_writer *flight_writer_new(struct fs *fs, const char *folder, const Cetcdpb__FlightHead *head)
{
    static const char *const names[TIERS] = {"seconds", "minutes", "events"};
    static const uint64_t limits[TIERS] = {SECONDS_SIZE, MINUTES_SIZE, EVENTS_SIZE};
    struct flight_writer *writer = mem_zalloc(1, sizeof(*writer));
    writer->arena = arena_new();
    writer->head = (void *)message_copy(&head->base, writer->arena);
    writer->head->name = arena_printf(writer->arena, "%.200s", head->name);
    writer->transition_samples = TRANSITION_SAMPLES;

    folder = arena_printf(writer->arena, "%s", folder);
    for (size_t i = 0; i < TIERS; i++) {
        writer->streams[i].tier =
            (struct tier){.fs = fs, .folder = folder, .name = names[i], .limit = limits[i]};
        writer->streams[i].arena = arena_new();
    }
    return writer;
}

void flight_writer_free(struct flight_writer *writer)
{
    if (writer->is_open && !writer->is_full) write_peak(writer);
    for (size_t i = 0; i < TIERS; i++) {
        tier_close(&writer->streams[i].tier);
        arena_free(writer->streams[i].arena);
    }

    error_free(writer->problem);
    clear_backlog(&writer->backlog);
    buf_deinit(&writer->body);
    buf_deinit(&writer->records);
    arena_free(writer->peak.arena);
    arena_free(writer->arena);
    free(writer);
}
