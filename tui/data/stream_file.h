/* stream_file: saves a stream to a file, one JSON object per line. */
#ifndef TUI_DATA_STREAM_FILE_H
#define TUI_DATA_STREAM_FILE_H

#include "base/error.h"
#include "tui/data/stream.h"

/* Appends the stream's recent and future events to the file. NULL stops saving. */
struct error *stream_file_save(struct stream *stream, const char *path) __attribute__((warn_unused_result));

/* ---- For the stream ---- */

/* Writes one event to the open file. `value` is its uncut value, if that is still available. */
void stream_file_write(struct stream *stream, const struct stream_event *event, struct bytes value);
/* Flushes the open file, and returns 0. If a write has failed, closes the file and returns an errno. */
int stream_file_flush(struct stream *stream);
/* Closes the file, if there is one. Returns an errno, or 0. */
int stream_file_close(struct stream *stream);

#endif
