/* Arbitrary bytes as a flight recorder's file: once as they are, and once as the bodies of records with good checksums,
 * which then reach the decoder, the playback and every rule of triage. Nothing may crash, time goes forward, and what
 * is exported is intact. */
#include "base/wire.h"
#include "flight/chunk.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/flight_fixture.h"
#include "tools/logs/log_line.h"
#include "tools/playback/playback.h"

enum { REFRESHES_MAX = 8 };

struct progress {
    int64_t wall;
    size_t refreshes;
};

static bool on_refresh(void *context, const struct model *model, int64_t step)
{
    struct progress *progress = context;
    FUZZ_CHECK(step > 0 && model->wall > progress->wall);
    progress->wall = model->wall;
    return ++progress->refreshes < REFRESHES_MAX;
}

static void on_line(void *context, const struct log_line *line)
{
    (void)context;
    FUZZ_CHECK(line->level <= LOG_FATAL && line->fields.data[0] == '{');
}

static void play(struct bytes file)
{
    struct recorder_data *recorders = recorder_data_new();
    struct buf exported = {0};
    error_free(recorder_data_add_file(recorders, "file", file));
    for (size_t i = 0; i < recorder_data_count(recorders); i++) recorder_data_export(recorders, i, &exported);
    fuzz_must(recorder_data_add_file(recorders, "exported", buf_bytes(&exported)));

    recorder_data_emit_events(recorders, &(struct log_sink){.on_line = on_line});
    playback_run(recorders, (struct span){0, INT64_MAX}, NULL, on_refresh, &(struct progress){0});
    buf_deinit(&exported);
    recorder_data_free(recorders);
}

/* The input is protobuf fields: bytes are a record of the kind before their number, and a number moves the clock. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(bytes_of(data, size));
    struct chunk_record record = {.wall = MADE_START};
    struct buf file = {0};
    int64_t previous = 0;
    for (struct wire_field field; wire_next(&reader, &field);) {
        record.wall += field.type == WIRE_LENGTH ? SECOND : (int16_t)field.value * SECOND;
        if (field.type != WIRE_LENGTH || field.bytes.size > CHUNK_BODY_MAX) continue;
        record = (struct chunk_record){(enum chunk_kind)((field.number - 1) % 6), record.wall,
                                       record.number + 1, field.bytes};
        chunk_append(&file, &record, previous);
        previous = record.wall;
    }

    play(bytes_of(data, size));
    play(buf_bytes(&file));
    buf_deinit(&file);
    return 0;
}

bool fuzz_seed(size_t number, struct buf *out)
{
    struct made_member made;
    struct buf file = {0};
    if (number > 2) return false;
    made_init(&made, 1);
    if (number < 2) made.sample->lists->clients = NULL;
    made_run(&made, 3, 1);
    made_event(&made, "event");
    made_read(&made, 0, number == 0 ? out : &file);

    struct chunk_scan scan = {.name = "seed", .file = buf_bytes(&file)};
    for (struct chunk chunk; chunk_next(&scan, &chunk);) {
        struct chunk_reader reader = chunk_reader_of(chunk.data);
        for (struct chunk_record record; chunk_read(&reader, &record);)
            wire_bytes_field(out, record.kind + 1, record.body);
    }
    buf_deinit(&file);
    made_deinit(&made);
    return true;
}
