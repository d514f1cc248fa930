#include "tui/data/stream_file.h"

#include "api/time_resolver.h"
#include "base/iso_time.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "fs/output_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static void write_masked(struct buf *out, struct bytes key, struct bytes stored, int64_t revision)
{
    struct value *value = value_decode(key, stored, revision, &(const struct value_options){0});
    value_write_json(value, json_key(out, "value_masked"));
    value_free(value);
}

static void write_change(struct buf *line, const struct stream_event *event, struct bytes value,
                         bool shows_secrets)
{
    int64_t time = time_period_moment(event->after.made);
    if (time != 0) json_add_string(line, "time", iso_time(time, ISO_ETCD_LOG).text);
    struct bytes key = buf_bytes(&event->key);
    json_add_bytes(line, "key", key);
    if (!stream_event_is_put(event)) return;

    bool is_cut = value.size < event->after_size;
    if (!shows_secrets && value_holds_secret(key, value))
        write_masked(line, key, value, event->after.mod_revision);
    else
        json_add_bytes(line, is_cut ? "value_start" : "value", value);
    if (is_cut) json_add_uint(line, "value_size", event->after_size);
}

void stream_file_write(struct stream *stream, const struct stream_event *event, struct bytes value)
{
    const char *type = event->kind == STREAM_GAP ? "GAP" : stream_event_is_put(event) ? "PUT" : "DELETE";
    struct buf line = {0};
    json_open(&line, NULL, '{');
    json_add_int(&line, "revision", event->after.mod_revision);
    json_add_string(&line, "type", type);
    if (event->kind != STREAM_GAP) write_change(&line, event, value, stream->values.shows_secrets);
    json_close_line(&line, '}');

    /* Stop writing after the first error, so that no events are missing from the middle of the file. */
    if (!ferror(stream->file)) fwrite(line.data, 1, line.size, stream->file);
    buf_deinit(&line);
}

int stream_file_flush(struct stream *stream)
{
    if (fflush(stream->file) == 0 && !ferror(stream->file)) return 0;
    int reason = errno != 0 ? errno : EIO;
    stream_file_close(stream);
    return reason;
}

int stream_file_close(struct stream *stream)
{
    if (stream->file == NULL) return 0;
    struct error *error = output_file_sync_and_close(stream->file, stream->file_name);
    int reason = error == NULL ? 0 : error->system != 0 ? error->system : EIO;
    error_free(error);
    free(stream->file_name);
    stream->file_name = NULL;
    stream->file = NULL;
    return reason;
}

struct error *stream_file_save(struct stream *stream, const char *path)
{
    int reason = stream_file_close(stream);
    if (reason != 0) return error_system(reason, "the file is incomplete");
    if (path == NULL) return NULL;

    TRY(output_file_open_growing(path, true, &stream->file));
    stream->file_name = mem_strdup(path);
    stream->file_error = 0;

    for (size_t i = 0; i < stream->recent.count; i++) {
        const struct stream_event *event = event_queue_at(&stream->recent, i);
        stream_file_write(stream, event, buf_bytes(&event->after.value));
    }
    reason = stream_file_flush(stream);
    return reason == 0 ? NULL : error_new(ERROR_IO, "%s cannot be written: %s", path, strerror(reason));
}
