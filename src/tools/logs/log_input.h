/* log_input: a byte stream with lookahead. It reads a file, decompresses another stream, or reads the entries
 * of an archive in another stream. It never seeks, so pipes and nested archives work like files.
 *
 * libarchive reads all formats but gzip and zstd. For these two, libarchive would drop any bytes after the
 * compressed data, lose the last block before damage, and ignore gzip's checksum. */
#ifndef TOOLS_LOGS_LOG_INPUT_H
#define TOOLS_LOGS_LOG_INPUT_H

#include "base/buf.h"

enum { LOG_INPUT_WINDOW = 128 * 1024 };

enum log_compression {
    LOG_UNCOMPRESSED,
    LOG_GZIP,
    LOG_ZSTD,
    LOG_OTHER_COMPRESSION, /* xz, bzip2 or lz4 */
};

struct archive_entry;
struct log_input;

/* Reads from the descriptor's position, and does not close it. `on_read` may be NULL; it returns false to stop. */
struct log_input *log_input_of_file(int file, bool (*on_read)(void *context, size_t size), void *context);
/* Reads the tar or zip archive in `outer`, which it borrows. Returns NULL if `outer` begins like neither. */
struct log_input *log_input_of_archive(struct log_input *outer);
/* Advances to the archive's next entry; the stream then yields that entry's content. Returns NULL at the end,
 * or after a problem. */
struct archive_entry *log_input_next_entry(struct log_input *input);
/* Decompresses `outer`, which it borrows. Bytes after gzip or zstd data stay in `outer`. */
struct log_input *log_input_unpack(struct log_input *outer, enum log_compression compression);
void log_input_free(struct log_input *input);

/* Returns the next bytes without consuming them: at least `least` (up to LOG_INPUT_WINDOW), unless the stream ends.
 * They are valid until the next peek or skip. */
struct bytes log_input_peek(struct log_input *input, size_t least);
/* Consumes `size` of the bytes that the last peek has returned. */
void log_input_skip(struct log_input *input, size_t size);
/* Detects the compression format from the next bytes. */
enum log_compression log_input_compression(struct log_input *input);
/* Whether the next bytes are compressed, or begin an archive. */
bool log_input_is_packed(struct log_input *input);
/* Why the stream has ended early; or NULL. */
const char *log_input_problem(const struct log_input *input);

#endif
