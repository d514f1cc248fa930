#include "tools/logs/log_input.h"

#include "base/memory.h"
#include "tools/logs/libarchive.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>
#define ZLIB_CONST
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#define CUT_OFF        "it is cut off; the part before that was read"
#define DAMAGED        "its compressed data are damaged; the part before that was read"
#define BROKEN_ARCHIVE "the archive is cut off or damaged; the part before that was read"

struct log_input {
    void (*fill)(struct log_input *input); /* reads more input towards `window`, or sets has_ended */
    size_t start, end;                     /* the unconsumed part of `window` */
    bool has_ended;
    const char *problem;

    int file;
    bool (*on_read)(void *context, size_t size);
    void *context;

    struct log_input *outer;
    struct archive *archive;
    enum log_compression compression;
    z_stream zlib;
    ZSTD_DStream *zstd;

    uint8_t window[];
};

static struct log_input *input_new(struct log_input settings)
{
    struct log_input *input = mem_alloc(sizeof(*input) + LOG_INPUT_WINDOW);
    *input = settings;
    return input;
}

static void end_with(struct log_input *input, const char *problem)
{
    input->has_ended = true;
    input->problem = problem;
}

static void end_early(struct log_input *input)
{
    end_with(input, input->outer->problem != NULL ? input->outer->problem : CUT_OFF);
}

static void fill_from_file(struct log_input *input)
{
    ssize_t size = read(input->file, input->window + input->end, LOG_INPUT_WINDOW - input->end);
    if (size < 0 && errno == EAGAIN)
        (void)poll(&(struct pollfd){.fd = input->file, .events = POLLIN}, 1, -1);
    else if (size == 0 || (size < 0 && errno != EINTR))
        end_with(input, size == 0 ? NULL : strerror(errno));

    size_t added = size > 0 ? (size_t)size : 0;
    input->end += added;
    if (!input->has_ended && input->on_read != NULL && !input->on_read(input->context, added))
        end_with(input, "reading was stopped");
}

static void fill_from_archive(struct log_input *input)
{
    ssize_t size =
        libarchive()->read_data(input->archive, input->window + input->end, LOG_INPUT_WINDOW - input->end);
    if (size > 0)
        input->end += (size_t)size;
    else
        end_with(input, size == 0 ? NULL : BROKEN_ARCHIVE);
}

static void fill_from_zlib(struct log_input *input)
{
    struct bytes packed = log_input_peek(input->outer, 1);
    z_stream *zlib = &input->zlib;
    zlib->next_in = packed.data;
    zlib->avail_in = (uInt)packed.size;
    zlib->next_out = input->window + input->end;
    zlib->avail_out = (uInt)(LOG_INPUT_WINDOW - input->end);

    int status = inflate(zlib, Z_NO_FLUSH);
    input->outer->start += packed.size - zlib->avail_in;
    input->end = LOG_INPUT_WINDOW - zlib->avail_out;

    if (status == Z_STREAM_END)
        input->has_ended =
            log_input_compression(input->outer) != input->compression || inflateReset(zlib) != Z_OK;
    else if (status == Z_BUF_ERROR)
        end_early(input);
    else if (status != Z_OK)
        end_with(input, DAMAGED);
}

static void fill_from_zstd(struct log_input *input)
{
    struct bytes packed = log_input_peek(input->outer, 1);
    ZSTD_inBuffer from = {packed.data, packed.size, 0};
    ZSTD_outBuffer to = {input->window + input->end, LOG_INPUT_WINDOW - input->end, 0};

    size_t status = ZSTD_decompressStream(input->zstd, &to, &from);
    input->outer->start += from.pos;
    input->end += to.pos;

    if (ZSTD_getErrorCode(status) == ZSTD_error_memory_allocation)
        end_with(input, strerror(ENOMEM));
    else if (ZSTD_isError(status))
        end_with(input, DAMAGED);
    else if (status == 0)
        input->has_ended = log_input_compression(input->outer) != LOG_ZSTD;
    else if (packed.size == 0 && to.pos == 0)
        end_early(input);
}

struct log_input *log_input_of_file(int file, bool (*on_read)(void *context, size_t size), void *context)
{
    return input_new(
        (struct log_input){.fill = fill_from_file, .file = file, .on_read = on_read, .context = context});
}

static ssize_t feed_archive(struct archive *archive, void *context, const void **data)
{
    struct log_input *outer = context;
    struct bytes bytes = log_input_peek(outer, 1);
    (void)archive;
    outer->start += bytes.size;
    *data = bytes.data;
    return (ssize_t)bytes.size;
}

static struct log_input *open_archive(struct log_input *outer, struct archive *archive)
{
    struct log_input *input =
        input_new((struct log_input){.fill = fill_from_archive, .outer = outer, .archive = archive});
    if (libarchive()->read_open(archive, outer, NULL, feed_archive, NULL) != ARCHIVE_OK)
        end_with(input, BROKEN_ARCHIVE);
    return input;
}

static struct archive *new_archive_reader(void)
{
    struct archive *archive = libarchive()->read_new();
    libarchive()->read_support_format_tar(archive);
    libarchive()->read_support_format_zip_streamable(archive);
    libarchive()->read_set_format_option(archive, "tar", "read_concatenated_archives", "1");
    return archive;
}

/* libarchive takes zeros for an empty tar archive, but a log that was truncated while it was open begins like that. */
static bool is_archive(struct log_input *input)
{
    enum { TAR_HEADER_SIZE = 512 };
    struct bytes head = log_input_peek(input, TAR_HEADER_SIZE);
    if (head.size == 0 || head.data[0] == 0) return false;
    if (libarchive() == NULL) {
        end_with(input, LIBARCHIVE_MISSING);
        return false;
    }

    struct archive *archive = new_archive_reader();
    bool is_known = libarchive()->read_open_memory(archive, head.data, head.size) == ARCHIVE_OK;
    libarchive()->read_free(archive);
    return is_known;
}

bool log_input_is_packed(struct log_input *input)
{
    return log_input_compression(input) != LOG_UNCOMPRESSED || is_archive(input);
}

struct log_input *log_input_of_archive(struct log_input *outer)
{
    return is_archive(outer) ? open_archive(outer, new_archive_reader()) : NULL;
}

struct archive_entry *log_input_next_entry(struct log_input *input)
{
    struct archive_entry *entry = NULL;
    if (input->problem != NULL) return NULL;
    input->start = input->end = 0;
    input->has_ended = false;

    int status = libarchive()->read_next_header(input->archive, &entry);
    if (status == ARCHIVE_EOF)
        end_with(input, input->outer->problem);
    else if (status != ARCHIVE_OK && status != ARCHIVE_WARN)
        end_with(input, BROKEN_ARCHIVE);
    else if (libarchive()->entry_is_encrypted(entry))
        end_with(input, "this zip archive is encrypted: unpack it with `unzip FILE`");
    return input->has_ended ? NULL : entry;
}

/* Decompresses xz, bzip2 or lz4 with libarchive, which presents compressed data as an archive with one
 * entry. */
static struct log_input *unpack_other(struct log_input *outer)
{
    if (libarchive() == NULL)
        return input_new((struct log_input){.has_ended = true, .problem = LIBARCHIVE_MISSING});

    struct archive *archive = libarchive()->read_new();
    libarchive()->read_support_filter_xz(archive);
    libarchive()->read_support_filter_bzip2(archive);
    libarchive()->read_support_filter_lz4(archive);
    libarchive()->read_support_format_raw(archive);
    libarchive()->read_support_format_empty(archive);
    struct log_input *input = open_archive(outer, archive);
    (void)log_input_next_entry(input);
    return input;
}

struct log_input *log_input_unpack(struct log_input *outer, enum log_compression compression)
{
    enum { WITH_GZIP_HEADER = 16 };
    if (compression == LOG_OTHER_COMPRESSION) return unpack_other(outer);
    bool is_zstd = compression == LOG_ZSTD;
    struct log_input *input = input_new((struct log_input){.fill = is_zstd ? fill_from_zstd : fill_from_zlib,
                                                           .outer = outer,
                                                           .compression = compression});

    if (is_zstd) input->zstd = ZSTD_createDStream();
    if (is_zstd ? input->zstd == NULL : inflateInit2(&input->zlib, MAX_WBITS + WITH_GZIP_HEADER) != Z_OK)
        end_with(input, strerror(ENOMEM));
    else if (is_zstd) /* allow the large windows of `zstd --long` */
        (void)ZSTD_DCtx_setParameter(input->zstd, ZSTD_d_windowLogMax,
                                     ZSTD_dParam_getBounds(ZSTD_d_windowLogMax).upperBound);
    return input;
}

void log_input_free(struct log_input *input)
{
    if (input->fill == fill_from_zlib) inflateEnd(&input->zlib);
    ZSTD_freeDStream(input->zstd);
    if (input->archive != NULL) libarchive()->read_free(input->archive);
    free(input);
}

struct bytes log_input_peek(struct log_input *input, size_t least)
{
    if (least > LOG_INPUT_WINDOW) least = LOG_INPUT_WINDOW;
    if (input->end - input->start < least) {
        memmove(input->window, input->window + input->start, input->end - input->start);
        input->end -= input->start;
        input->start = 0;
        while (input->end < least && !input->has_ended) input->fill(input);
    }
    return bytes_of(input->window + input->start, input->end - input->start);
}

void log_input_skip(struct log_input *input, size_t size)
{
    input->start += size;
}

enum log_compression log_input_compression(struct log_input *input)
{
    struct bytes head = log_input_peek(input, 10);
    if (bytes_starts_with(head, BYTES_LITERAL("\x1f\x8b"))) return LOG_GZIP;
    bool is_bzip2 =
        head.size >= 10 && memcmp(head.data, "BZh", 3) == 0 && memcmp(head.data + 4, "1AY&SY", 6) == 0;
    if (is_bzip2 || bytes_starts_with(head, BYTES_LITERAL("\3757zXZ")) ||
        bytes_starts_with(head, BYTES_LITERAL("\x04\x22\x4d\x18")))
        return LOG_OTHER_COMPRESSION;

    /* The second magic number is that of a skippable frame, with which pzstd begins its output. */
    bool is_zstd = bytes_starts_with(head, BYTES_LITERAL("\x28\xb5\x2f\xfd")) ||
                   bytes_starts_with(head, BYTES_LITERAL("\x50\x2a\x4d\x18"));
    return is_zstd ? LOG_ZSTD : LOG_UNCOMPRESSED;
}

const char *log_input_problem(const struct log_input *input)
{
    return input->problem;
}
