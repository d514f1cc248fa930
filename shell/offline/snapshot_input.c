#include "shell/offline/snapshot_input.h"

#include "base/memory.h"
#include "base/temporary.h"
#include "fs/fs.h"
#include "member/snapshot_file.h"
#include "shell/offline/etcdutl.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

enum { HEAD_SIZE = 512, CHUNK_SIZE = 1 << 20, SILENCE_MILLISECONDS = 2000 };

#define GZIP_MAGIC BYTES_LITERAL("\x1f\x8b")

static struct error *refuse_other_packing(const struct snapshot_input *input, struct bytes head)
{
    static const struct {
        size_t offset;
        const char *magic, *what, *unpack;
    } packings[] = {
        {0, "\x28\xb5\x2f\xfd", "compressed with zstd", "zstd -dc FILE"},
        {0, "\3757zXZ", "compressed with xz", "xz -dc FILE"},
        {0, "BZh", "compressed with bzip2", "bzip2 -dc FILE"},
        {0, "\x04\x22\x4d\x18", "compressed with lz4", "lz4 -dc FILE"},
        {0, "\x1f\x8b", "compressed with gzip twice", "gzip -dc FILE"},
        {0, "PK\3\4", "a zip archive", "unzip -p FILE NAME"},
        {257, "ustar", "a tar archive", "tar -xOf FILE NAME"},
    };
    for (size_t i = 0; i < sizeof(packings) / sizeof(packings[0]); i++) {
        size_t offset = packings[i].offset, size = strlen(packings[i].magic);
        if (head.size < offset + size || memcmp(head.data + offset, packings[i].magic, size) != 0) continue;
        return error_new(ERROR_INVALID, "%s is %s: use - as the file, and pipe `%s` into this command",
                         input->name, packings[i].what, packings[i].unpack);
    }
    return NULL;
}

struct error *snapshot_input_open(struct snapshot_input *input, struct shell *shell, const char *word)
{
    bool is_standard = strcmp(word, "-") == 0;
    *input =
        (struct snapshot_input){.shell = shell, .name = is_standard ? "standard input" : word, .spool = -1};

    /* Without O_NONBLOCK, opening a named pipe would block silently until it has a writer. */
    input->descriptor = is_standard ? fcntl(shell->streams.in.descriptor, F_DUPFD_CLOEXEC, 0)
                                    : open(word, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    struct stat status;
    if (input->descriptor < 0 || fstat(input->descriptor, &status) != 0) {
        input->path = word;
        return is_standard ? error_new(ERROR_INVALID, "there is no standard input here: name a file") : NULL;
    }

    if (S_ISDIR(status.st_mode))
        return error_new(ERROR_INVALID,
                         "%s is a directory, not a snapshot. Name a file in it, or use `etcdutl rescue %s "
                         "--output NEW` to create a member from a data directory or from backups",
                         word, word);
    if (isatty(input->descriptor))
        return error_new(ERROR_INVALID, "%s is a terminal: name a file, or pipe a snapshot in", input->name);
    if (is_standard) return NULL;
    (void)fcntl(input->descriptor, F_SETFL, 0);
    if (!S_ISREG(status.st_mode)) return NULL;

    uint8_t first[HEAD_SIZE];
    ssize_t size = pread(input->descriptor, first, sizeof(first), 0);
    struct bytes head = bytes_of(first, size < 0 ? 0 : (size_t)size);
    if (bytes_starts_with(head, GZIP_MAGIC)) return NULL;
    input->path = word;
    return refuse_other_packing(input, head);
}

static struct error *wait_for_data(const struct snapshot_input *input)
{
    struct pollfd readable = {.fd = input->descriptor, .events = POLLIN};
    for (bool is_told = false; poll(&readable, 1, SILENCE_MILLISECONDS) <= 0; is_told = true) {
        if (input->shell->interrupted) return error_new(ERROR_CANCELED, "context canceled");
        if (!is_told) shell_print_error(input->shell, "waiting for the snapshot from %s\n", input->name);
    }
    return NULL;
}

static struct error *check_end(const struct snapshot_input *input, gzFile from, uint64_t size)
{
    int code = Z_OK;
    (void)gzerror(from, &code);
    if (code == Z_ERRNO) return error_system(errno, "read %s", input->name);
    if (code != Z_OK)
        return error_new(ERROR_CORRUPT, "%s is compressed with gzip, and %s", input->name,
                         code == Z_BUF_ERROR ? "is truncated" : "is damaged");
    if (size > 0) return NULL;
    return error_new(ERROR_INVALID, "%s is empty: did the command that writes it fail?", input->name);
}

/* zlib passes uncompressed input through unchanged. */
static struct error *copy_unpacked(const struct snapshot_input *input, gzFile from, struct fs_file *to)
{
    struct fs_output output = {.file = to};
    uint8_t *chunk = mem_alloc(CHUNK_SIZE);
    struct error *error = NULL;
    for (int size; error == NULL && (size = gzread(from, chunk, CHUNK_SIZE)) > 0;) {
        if (output.offset == 0) error = refuse_other_packing(input, bytes_of(chunk, (size_t)size));
        if (error == NULL) error = fs_output_write(&output, chunk, (size_t)size);
    }
    free(chunk);
    return error == NULL ? check_end(input, from, output.offset) : error;
}

struct error *snapshot_input_unpack(struct snapshot_input *input, const char *to)
{
    struct fs_file *file = NULL;
    TRY(wait_for_data(input));
    gzFile from = gzdopen(input->descriptor, "r");
    if (from == NULL) return error_system(errno, "read %s", input->name);
    input->descriptor = -1;
    struct error *error = fs_open(fs_real(), to, FS_WRITE | FS_CREATE | FS_TRUNCATE, &file);
    if (error == NULL) error = copy_unpacked(input, from, file);
    /* Ignore an error from close: the caller reads the file back, and would notice damage. */
    if (file != NULL) error_free(fs_file_close(file));
    (void)gzclose(from);
    return error;
}

struct error *snapshot_input_spool(struct snapshot_input *input)
{
    if (input->path != NULL) return NULL;
    char *name = arena_printf(input->shell->arena, "%s/etcdutl-XXXXXX", temporary_folder());
    input->spool = mkostemp(name, O_CLOEXEC);
    if (input->spool < 0) return error_system(errno, "create %s (set TMPDIR to choose the directory)", name);
    (void)unlink(name);
    const char *path = arena_printf(input->shell->arena, "/dev/fd/%d", input->spool);
    TRY(snapshot_input_unpack(input, path));
    input->path = path;
    return NULL;
}

struct error *snapshot_input_to_database(struct snapshot_input *input, const char *to, bool skip_digest)
{
    if (input->path != NULL) return snapshot_file_copy(fs_real(), input->path, to, skip_digest);
    TRY(snapshot_input_unpack(input, to));
    return snapshot_file_to_database(fs_real(), to, skip_digest);
}

void snapshot_input_close(struct snapshot_input *input)
{
    if (input->descriptor >= 0) close(input->descriptor);
    if (input->spool >= 0) close(input->spool);
}
