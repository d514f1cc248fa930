#include "tools/source/file_head.h"

#include "base/cstring.h"
#include "member/snapshot_file.h"
#include "tools/logs/unpack.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PAGE = 4096, MAGIC_AT = 16, TXID_OFFSET = 64, META_END = 72 };
enum { HEAD_SIZE = PAGE + META_END, DATABASE_MIN = 4 * PAGE, READ_MAX = 2 << 20 };

/* Each of a database's first two pages has bolt's magic number. Returns the first that has it, or NULL. */
static const uint8_t *find_meta_page(struct bytes head)
{
    for (size_t at = 0; at + META_END <= head.size && at < HEAD_SIZE; at += PAGE)
        if (memcmp(head.data + at + MAGIC_AT, "\xed\xda\x0c\xed", 4) == 0) return head.data + at;
    return NULL;
}

/* Checks the file's size and name first, since they identify a snapshot even if both magic numbers are
 * damaged. */
bool file_head_is_snapshot(struct fs *fs, const char *path, int64_t size)
{
    uint8_t head[HEAD_SIZE];
    struct fs_file *file;
    size_t read = 0;
    if (size >= DATABASE_MIN &&
        (size % PAGE == SNAPSHOT_DIGEST_SIZE || (size % PAGE == 0 && string_ends_with(path, ".db"))))
        return true;
    if (!call_succeeds(fs_open(fs, path, FS_READ, &file))) return false;
    error_free(fs_file_pread(file, head, sizeof(head), 0, &read));
    error_free(fs_file_close(file));
    return find_meta_page(bytes_of(head, read)) != NULL;
}

struct reading {
    const char *path;
    struct file_head head;
    size_t size; /* bytes read from the file so far */
    bool is_done;
};

static const char *on_file(void *context, struct unpack_item item, struct log_input *input)
{
    struct reading *reading = context;
    if (reading->is_done) return NULL;
    struct bytes start = log_input_peek(input, HEAD_SIZE);
    const uint8_t *meta = find_meta_page(start);
    bool is_alone = item.name == reading->path;
    reading->is_done = is_alone || meta != NULL;
    if (is_alone) reading->head.modified = item.modified;

    /* Without a magic number, the file may still be a damaged database if it begins with page number 0, or
     * has ".db" in its name. */
    bool may_be_database =
        start.size == 0 || start.data[0] == 0 || strstr(path_base_name(item.name), ".db") != NULL;
    if (meta != NULL) {
        reading->head.content = FILE_DATABASE;
        reading->head.commits = le64_get(meta + TXID_OFFSET);
    } else if (is_alone && !may_be_database) {
        reading->head.content = FILE_OTHER;
    }
    return NULL;
}

static bool on_read(void *context, size_t size)
{
    struct reading *reading = context;
    reading->size += size;
    return !reading->is_done && reading->size < READ_MAX;
}

struct file_head file_head_read(const char *path)
{
    struct reading reading = {.path = path};
    struct stat status;
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) return reading.head;

    struct log_input *input = log_input_of_file(file, on_read, &reading);
    reading.head.is_packed = log_input_is_packed(input);
    reading.head.modified = fstat(file, &status) == 0 ? unpack_time(status.st_mtime) : 0;
    unpack_visit(&(const struct unpack_visitor){&reading, '/', .on_file = on_file},
                 (struct unpack_item){path, .modified = reading.head.modified}, input);
    log_input_free(input);
    close(file);
    return reading.head;
}
