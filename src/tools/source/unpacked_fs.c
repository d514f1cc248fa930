#include "tools/source/unpacked_fs.h"

#include "archive/format/series.h"
#include "base/array.h"
#include "base/container.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/temporary.h"
#include "fs/nameless.h"
#include "fs/space.h"
#include "tools/logs/unpack.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

enum { ENTRIES_MAX = 100000, SILENCE_MILLISECONDS = 2000, FREE_SPACE_RESERVE = 1 << 20 };

#define UNPACKED_MAX (INT64_C(256) << 30) /* limit on the bytes unpacked from one packed file */

struct entry {
    const char *path;
    struct entry *parent, *root; /* the root is the packed file on the host */
    struct entry *original;      /* for a hard link, the entry that has the content */
    struct stat status;
    int descriptor;          /* the temporary file with the content; -1 if there is none, or it was dropped */
    bool is_pipe, is_broken; /* only in a root entry: its input is a pipe; unpacking it has failed */
    UT_hash_handle hh;
};

struct unpacked_fs {
    struct fs fs;
    struct fs_vtable vtable;
    struct unpacked_options options;
    struct arena *arena;
    const char *scratch;
    struct entry *entries;
    uint64_t held_bytes, held_files; /* bytes and files written since contents were last dropped */

    /* These describe the file that is being unpacked. */
    struct entry *root;
    int64_t size;
    struct error *error;
};

static struct unpacked_fs *self_of(struct fs *fs)
{
    return CONTAINER(fs, struct unpacked_fs, fs);
}

static struct entry *find(struct unpacked_fs *self, const char *path)
{
    struct entry *entry;
    HASH_FIND(hh, self->entries, path, strlen(path), entry);
    return entry != NULL && !entry->root->is_broken ? entry : NULL;
}

static void drop_content(struct entry *entry)
{
    if (entry->descriptor >= 0) close(entry->descriptor);
    entry->descriptor = -1;
}

/* ---- unpacking ---- */

static struct entry *find_or_add(struct unpacked_fs *self, struct entry *parent, const char *path)
{
    struct entry *entry = find(self, path);
    if (entry != NULL) return entry;
    entry = arena_alloc(self->arena, sizeof(*entry));
    *entry = (struct entry){arena_strdup(self->arena, path), parent, parent != NULL ? parent->root : entry,
                            .status.st_mode = S_IFDIR, .descriptor = -1};
    HASH_ADD_KEYPTR(hh, self->entries, entry->path, strlen(entry->path), entry);
    return entry;
}

/* Adds an entry for a file inside the archive being unpacked (self->root), and entries for its parent
 * folders. Returns NULL after an error. */
static struct entry *add_item(struct unpacked_fs *self, const char *name)
{
    if (self->error == NULL && (HASH_COUNT(self->entries) >= ENTRIES_MAX || strlen(name) >= PATH_MAX))
        self->error =
            error_new(ERROR_LIMIT, "it has too many files, or too long a path: unpack what you need");
    if (self->error != NULL) return NULL;

    struct entry *entry = self->root;
    for (struct bytes rest = bytes_from_string(name + strlen(entry->path)); rest.size > 0;) {
        struct bytes part = bytes_split(&rest, '/');
        if (bytes_starts_with(BYTES_LITERAL(".."), part)) continue; /* skip the components "", "." and ".." */
        char *path = mem_printf("%s/%.*s", entry->path, (int)part.size, (const char *)part.data);
        entry = find_or_add(self, entry, path);
        free(path);
    }
    return entry;
}

static struct error *create_content(struct unpacked_fs *self, struct entry *entry)
{
    drop_content(entry);
    self->held_files++;
    entry->descriptor = open(self->scratch, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (entry->descriptor >= 0) return NULL;

    char *name = arena_printf(self->arena, "%s/etcd-unpacked-XXXXXX", self->scratch);
    entry->descriptor = mkostemp(name, O_CLOEXEC);
    return entry->descriptor >= 0 && unlink(name) == 0 ? NULL : error_system(errno, "create %s", name);
}

/* Copies `input` to a new temporary file for the entry. Blocks of zeros become holes, because WAL segments
 * consist mostly of zeros. */
static struct error *write_content(struct unpacked_fs *self, struct entry *entry, struct log_input *input)
{
    TRY(create_content(self, entry));
    for (struct bytes data; (data = log_input_peek(input, LOG_INPUT_WINDOW)).size > 0;) {
        ssize_t size = (ssize_t)data.size;
        if (data.data[0] != 0 || memcmp(data.data, data.data + 1, data.size - 1) != 0) {
            TRY(space_require(fs_real(), self->scratch, data.size, FREE_SPACE_RESERVE));
            size = pwrite(entry->descriptor, data.data, data.size, entry->status.st_size);
            self->held_bytes += data.size;
        }
        if (size < 0) return error_system(errno, "write in %s", self->scratch);

        (void)log_input_skip(input, (uint64_t)size);
        entry->status.st_size += size;
        self->size += size;
        if (self->size > UNPACKED_MAX) return error_new(ERROR_LIMIT, "it holds more than 256 GiB");
    }
    return ftruncate(entry->descriptor, entry->status.st_size) == 0
               ? NULL
               : error_system(errno, "write in %s", self->scratch);
}

static const char *on_file(void *context, struct unpack_item item, struct log_input *input)
{
    struct unpacked_fs *self = context;
    struct entry *entry = add_item(self, item.name);
    if (entry == NULL || item.is_trailer) return NULL;
    entry->original = NULL;
    entry->status = (struct stat){.st_mode = S_IFREG, .st_mtime = item.modified / SECOND};

    self->error = write_content(self, entry, input);
    if (self->error != NULL && !error_is(self->error, ERROR_LIMIT) && self->options.near == NULL)
        self->error = error_wrap(self->error, "set TMPDIR to a directory with room for its content");
    return log_input_problem(input);
}

static void on_problem(void *context, const char *name, const char *problem)
{
    struct unpacked_fs *self = context;
    if (self->error != NULL) return;
    self->error = error_new(ERROR_CORRUPT, "%s", problem);
    if (strcmp(name, self->root->path) != 0) self->error = error_wrap(self->error, "%s", name);
}

static void on_special(void *context, const char *name, const char *original)
{
    struct entry *entry = add_item(context, name),
                 *first = original != NULL ? add_item(context, original) : NULL;
    if (entry == NULL || S_ISREG(entry->status.st_mode)) return;
    entry->status.st_mode = S_IFLNK;
    if (first == NULL || first->descriptor < 0) return;
    entry->original = first;
    entry->status = first->status;
}

static bool goes_on(struct unpacked_fs *self, const char *awaited)
{
    if (self->error == NULL && self->options.goes_on != NULL &&
        !self->options.goes_on(self->options.context, awaited))
        self->error = error_new(ERROR_CANCELED, "context canceled");
    return self->error == NULL;
}

static bool on_read(void *context, size_t size)
{
    (void)size;
    return goes_on(context, NULL);
}

static void make_room(struct unpacked_fs *self)
{
    struct rlimit limit = {0}; /* raise the limit, since each unpacked file holds a descriptor */
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
        (void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max});

    if (self->held_files < limit.rlim_max / 2 &&
        call_succeeds(space_require(fs_real(), self->scratch, self->held_bytes, FREE_SPACE_RESERVE)))
        return;
    for (struct entry *entry = self->entries; entry != NULL; entry = entry->hh.next)
        if (!entry->root->is_pipe) drop_content(entry);
    self->held_bytes = self->held_files = 0;
}

static struct error *unpack_open_file(struct unpacked_fs *self, const char *path, int file,
                                      const struct stat *status)
{
    const struct unpack_visitor visitor = {self,    '/',        SERIES_FINISHED_SUFFIX,
                                           on_file, on_problem, on_special};
    const char *name = strcmp(path, "-") == 0 ? "standard input" : path;
    bool is_pipe = name != path || !S_ISREG(status->st_mode);
    if (isatty(file))
        return error_new(ERROR_INVALID, "%s is a terminal: name a file, or pipe a snapshot in", name);

    self->error = NULL;
    struct pollfd readable = {.fd = file, .events = POLLIN};
    for (const char *awaited = name; poll(&readable, 1, SILENCE_MILLISECONDS) <= 0; awaited = NULL)
        if (!goes_on(self, awaited)) return self->error;

    struct log_input *input = log_input_of_file(file, on_read, self);
    if (is_pipe || log_input_is_packed(input)) {
        make_room(self);
        self->root = find_or_add(self, NULL, path);
        self->root->is_pipe = is_pipe;
        self->size = 0;
        unpack_visit(&visitor, (struct unpack_item){path, .modified = unpack_time(status->st_mtime)}, input);
        if (self->error == NULL && self->size == 0) {
            self->error = error_new(ERROR_INVALID, "it is empty: did the command that writes it fail?");
            self->error->system = ENODATA;
        }
        self->root->is_broken = self->error != NULL;
        for (struct entry *entry = self->root; self->error != NULL && entry != NULL; entry = entry->hh.next)
            if (entry->root == self->root) drop_content(entry);
    }
    log_input_free(input);
    return self->error == NULL ? NULL : error_wrap(self->error, "%s cannot be used", name);
}

static struct error *unpack(struct unpacked_fs *self, const char *path)
{
    /* Without O_NONBLOCK, opening a named pipe would block silently until it has a writer. */
    bool is_stdin = strcmp(path, "-") == 0;
    int file = is_stdin ? fcntl(self->options.standard_input, F_DUPFD_CLOEXEC, 0)
                        : open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (file < 0 && is_stdin) return error_new(ERROR_INVALID, "there is no standard input here: name a file");
    if (file < 0) return errno == ENOENT ? NULL : error_system(errno, "open %s", path);

    struct stat status;
    bool is_file = fstat(file, &status) == 0 && !S_ISDIR(status.st_mode);
    struct error *error = is_file ? unpack_open_file(self, path, file, &status) : NULL;
    close(file);
    return error;
}

struct error *unpacked_fs_add(struct fs *fs, const char *path)
{
    struct unpacked_fs *self = self_of(fs);
    char *outer = arena_strdup(self->arena, path);
    for (char *slash; access(outer, F_OK) != 0 && errno == ENOTDIR && (slash = strrchr(outer, '/')) != NULL;)
        *slash = '\0';
    return find(self, outer) != NULL ? NULL : unpack(self, outer);
}

/* ---- the fs operations ---- */

/* Reclassifies ENOTDIR as ERROR_NOT_FOUND. The kernel returns ENOTDIR for a path that is missing inside an
 * archive, because it sees the archive as a regular file. */
static struct error *as_missing(struct error *error)
{
    if (error != NULL && error->system == ENOTDIR) error->kind = ERROR_NOT_FOUND;
    return error;
}

static struct error *open_file(struct fs *fs, const char *path, unsigned flags, struct fs_file **file)
{
    struct unpacked_fs *self = self_of(fs);
    const struct entry *entry = find(self, path);
    if (entry == NULL) return as_missing(fs_open(fs_real(), path, flags, file));
    if (flags != FS_READ) return error_system(EROFS, "open %s", path);
    if (!S_ISREG(entry->status.st_mode))
        return error_new(ERROR_INVALID, "%s was packed as a link or a directory, without content", path);
    if (entry->original != NULL) entry = entry->original;
    if (entry->descriptor < 0) TRY(unpack(self, entry->root->path));
    return fs_real_open_nameless(entry->descriptor, path, file);
}

static struct error *list(struct fs *fs, const char *path, char ***names, size_t *count)
{
    const struct entry *folder = find(self_of(fs), path);
    if (folder == NULL) return as_missing(fs_list(fs_real(), path, names, count));
    if (S_ISREG(folder->status.st_mode)) return error_system(ENOTDIR, "open %s", path);
    for (const struct entry *entry = folder; entry != NULL; entry = entry->hh.next)
        if (entry->parent == folder) ARRAY_ADD(*names, *count, mem_strdup(path_base_name(entry->path)));
    fs_names_sort(*names, *count);
    return NULL;
}

static struct error *exists(struct fs *fs, const char *path, bool *is_there)
{
    if (find(self_of(fs), path) == NULL) return fs_exists(fs_real(), path, is_there);
    *is_there = true;
    return NULL;
}

int unpacked_fs_stat(struct fs *fs, const char *path, struct stat *status)
{
    const struct entry *entry = find(self_of(fs), path);
    if (entry == NULL) return stat(path, status);
    *status = entry->status;
    return 0;
}

bool unpacked_fs_link(struct fs *fs, const char *path, const char *to)
{
    const struct entry *entry = find(self_of(fs), path);
    if (entry == NULL) return false;
    const char *from = arena_printf(self_of(fs)->arena, "/proc/self/fd/%d", entry->descriptor);
    return linkat(AT_FDCWD, from, AT_FDCWD, to, AT_SYMLINK_FOLLOW) == 0;
}

static const char *nearest_folder(const char *path, struct arena *arena)
{
    char *folder = arena_strdup(arena, path);
    while (access(folder, F_OK) != 0 && strcmp(folder, ".") != 0) folder = dirname(folder);
    return folder;
}

struct fs *unpacked_fs_new(struct unpacked_options options)
{
    struct unpacked_fs *self = mem_alloc(sizeof(*self));
    *self = (struct unpacked_fs){{&self->vtable}, *fs_real()->vtable, options, .arena = arena_new()};
    self->vtable.open = open_file;
    self->vtable.list = list;
    self->vtable.exists = exists;
    self->scratch = options.near != NULL ? nearest_folder(options.near, self->arena) : temporary_folder();
    return &self->fs;
}

void unpacked_fs_free(struct fs *fs)
{
    if (fs == NULL) return;
    struct unpacked_fs *self = self_of(fs);
    for (struct entry *entry = self->entries; entry != NULL; entry = entry->hh.next) drop_content(entry);
    HASH_CLEAR(hh, self->entries);
    arena_free(self->arena);
    free(self);
}
