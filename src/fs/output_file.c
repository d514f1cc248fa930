#include "fs/output_file.h"

#include "base/cstring.h"
#include "base/memory.h"
#include "base/optional_call.h"
#include "base/permission.h"
#include "base/private_mode.h"
#include "fs/fs.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define PART_FORMAT  ".tmp-%08x.part"
#define PART_PATTERN ".tmp-????????.part"

enum {
    STEM_MAX = 230, /* the most bytes of the file name that are reused in the temporary name */
    NAME_ATTEMPTS_MAX = 100,
};

/* ---- temporary files ---- */

/* Returns the length of the path with its last name truncated to STEM_MAX. */
static int stem_size(const char *path)
{
    const char *name = path_base_name(path);
    return (int)((size_t)(name - path) + strnlen(name, STEM_MAX));
}

/* Removes a temporary file unless a writer has locked it. On a file system without locks, this may remove the
 * file of a running writer. That writer's rename then fails, and no file is damaged. */
static void remove_unless_locked(int folder, const char *name)
{
    int descriptor = openat(folder, name, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (descriptor < 0) return;
    if (flock(descriptor, LOCK_EX | LOCK_NB) == 0) (void)unlinkat(folder, name, 0);
    close(descriptor);
}

/* Removes the temporary files of killed writers. That includes PATH.part, the name used by etcd and by our
 * earlier versions. */
static void remove_leftovers(const struct destination *place)
{
    size_t size = strnlen(place->name, STEM_MAX), count;
    char *folder = fs_parent(place->path), **names;
    error_free(fs_list(fs_real(), folder, &names, &count));
    for (size_t i = 0; i < count; i++) {
        if (strncmp(names[i], place->name, size) != 0) continue;
        const char *ending = names[i] + size;
        if (fnmatch(PART_PATTERN, ending, 0) == 0 || strcmp(ending, ".part") == 0)
            remove_unless_locked(place->folder, names[i]);
    }
    fs_names_free(names, count);
    free(folder);
}

/* Creates and locks a temporary file with a random name. Returns its descriptor, or -1 with errno. */
static int create_part(struct output_file *file, mode_t mode)
{
    const struct destination *place = &file->destination;
    for (unsigned tries = 0; tries < NAME_ATTEMPTS_MAX; tries++) {
        struct stat status;
        unsigned number = (unsigned)getpid() + tries;
        (void)!getrandom(&number, sizeof(number), GRND_NONBLOCK);
        free(file->part);
        file->part = mem_printf("%.*s" PART_FORMAT, stem_size(place->path), place->path, number);
        int descriptor =
            openat(place->folder, path_base_name(file->part), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
        if (descriptor < 0 && errno == EEXIST) continue;
        if (descriptor < 0) return -1;
        /* Lock the file, then check that it still exists: another writer may have removed it as a
         * leftover. */
        bool is_taken = flock(descriptor, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
        if (!is_taken &&
            fstatat(place->folder, path_base_name(file->part), &status, AT_SYMLINK_NOFOLLOW) == 0)
            return descriptor;
        close(descriptor);
    }
    errno = EEXIST;
    return -1;
}

static bool copy_owner(int descriptor, const struct stat *earlier)
{
    struct stat own;
    if (fstat(descriptor, &own) == 0 && own.st_uid == earlier->st_uid && own.st_gid == earlier->st_gid)
        return true;
    return OPTIONAL_CALL(OPTIONAL_FCHOWN, fchown(descriptor, earlier->st_uid, earlier->st_gid)) == 0;
}

/* Opens the temporary file. With `inherits`, it gets the owner and permissions of the file that it will replace. */
static int open_part(struct output_file *file, bool inherits)
{
    const struct destination *place = &file->destination;
    const struct stat *earlier = &place->status;
    bool is_public = (file->flags & OUTPUT_FILE_PUBLIC) != 0;
    /* Use the raw system call: glibc's faccessat calls faccessat2, which older seccomp filters refuse. */
    if (inherits && syscall(SYS_faccessat, (long)place->folder, place->name, (long)W_OK) != 0) return -1;
    remove_leftovers(place);
    int descriptor = create_part(file, is_public && !inherits ? DEFFILEMODE : S_IRUSR | S_IWUSR);
    mode_t inherited = is_public ? earlier->st_mode & ACCESSPERMS : private_mode_of(earlier->st_mode);
    /* Copy the old permissions only if the old owner and group could be set. Otherwise the file stays
     * private. */
    if (descriptor >= 0 && inherits && copy_owner(descriptor, earlier))
        (void)OPTIONAL_CALL(OPTIONAL_FCHMOD, fchmod(descriptor, inherited));
    return descriptor;
}

/* ---- opening ---- */

static int open_occupant(const struct destination *place, int flags)
{
    return openat(place->folder, place->name,
                  O_WRONLY | O_CLOEXEC | flags | (place->is_descriptor ? 0 : O_NOFOLLOW), S_IRUSR | S_IWUSR);
}

/* Opens a device or pipe. If that is standard output, duplicates the descriptor instead: reopening would
 * truncate a file redirected with >>. */
static int open_directly(struct output_file *file)
{
    const struct destination *place = &file->destination;
    struct stat found, output;
    file->is_output = fstatat(place->folder, place->name, &found, 0) == 0 &&
                      fstat(STDOUT_FILENO, &output) == 0 && found.st_dev == output.st_dev &&
                      found.st_ino == output.st_ino;
    return file->is_output ? fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0) : open_occupant(place, O_TRUNC);
}

static bool is_written_directly(const struct destination *place)
{
    return place->occupant == OCCUPANT_TRUSTED && !S_ISREG(place->status.st_mode);
}

/* Wraps the descriptor in a stream, or closes it on failure. For a descriptor of -1, returns the error in
 * errno. */
static struct error *open_stream(int descriptor, const char *path, const char *mode, FILE **stream)
{
    *stream = descriptor < 0 ? NULL : fdopen(descriptor, mode);
    if (*stream != NULL) return NULL;
    struct error *error = fs_real_creation_error(errno, "open", path);
    error = permission_explain(error, path, access(path, W_OK) == 0 ? PERMISSION_RENAME : PERMISSION_WRITE);
    if (descriptor >= 0) close(descriptor);
    return error;
}

static struct error *open_file(struct output_file *file, const char *path)
{
    struct destination *place = &file->destination, named;
    TRY(destination_find(place, path, false));
    if ((file->flags & OUTPUT_FILE_FIRST) != 0 && place->occupant != OCCUPANT_NONE)
        return error_system(EEXIST, "open %s", path);

    named = *place;
    struct error *error = destination_find(place, path, true);
    bool is_of_name = (file->flags & OUTPUT_FILE_OF_NAME) != 0 && !is_written_directly(place);
    destination_deinit(is_of_name ? place : &named);
    if (is_of_name) {
        *place = named;
        error_free(error);
    } else if (error != NULL) {
        return error;
    } else if (is_written_directly(place)) {
        return open_stream(open_directly(file), path, "w", &file->stream);
    }
    return open_stream(open_part(file, !is_of_name && place->occupant == OCCUPANT_TRUSTED), path, "w",
                       &file->stream);
}

static void deinit(struct output_file *file)
{
    destination_deinit(&file->destination);
    free(file->part);
    *file = (struct output_file){0};
}

struct error *output_file_open(struct output_file *file, const char *path, unsigned flags)
{
    *file = (struct output_file){.flags = flags};
    struct error *error = open_file(file, path);
    if (error != NULL) deinit(file);
    return error;
}

void output_file_restrict(const char *path, int descriptor)
{
    struct destination place;
    bool is_found = call_succeeds(destination_find(&place, path, true));
    if (!is_found || !place.is_descriptor) private_mode_restrict(descriptor);
    if (is_found) destination_deinit(&place);
}

struct error *output_file_open_growing(const char *path, bool appends, FILE **stream)
{
    struct destination place;
    *stream = NULL;
    TRY(destination_find(&place, path, true));
    int flags = (appends ? O_APPEND : O_TRUNC) | (place.occupant == OCCUPANT_TRUSTED ? 0 : O_CREAT | O_EXCL);
    struct error *error = open_stream(open_occupant(&place, flags), path, appends ? "a" : "w", stream);
    if (error == NULL && !place.is_descriptor) private_mode_restrict(fileno(*stream));
    destination_deinit(&place);
    return error;
}

/* ---- writing ---- */

struct error *output_file_put(struct output_file *file, struct bytes data)
{
    if (data.size > 0 && fwrite(data.data, 1, data.size, file->stream) != data.size)
        return error_system(errno, "write %s", file->destination.path);
    file->unsynced += data.size;
    if (file->part == NULL || file->unsynced < FS_PORTION) return NULL;
    file->unsynced = 0;
    if (fflush(file->stream) != 0 || fdatasync(fileno(file->stream)) != 0)
        return error_system(errno, "write %s", file->destination.path);
    (void)OPTIONAL_CALL(OPTIONAL_FADVISE, posix_fadvise(fileno(file->stream), 0, 0, POSIX_FADV_DONTNEED));
    return NULL;
}

/* ---- ending ---- */

static struct error *sync_content(FILE *stream, const char *name, bool *is_file)
{
    struct stat status;
    if (fflush(stream) != 0) return error_system(errno, "write %s", name);
    if (ferror(stream)) return error_new(ERROR_IO, "write %s: a part could not be written", name);
    *is_file = fstat(fileno(stream), &status) == 0 && S_ISREG(status.st_mode);
    if (!*is_file || fsync(fileno(stream)) == 0 || errno == EINVAL) return NULL;
    return error_system(errno, "sync %s", name);
}

static struct error *sync_folder(const char *path)
{
    char *folder = fs_parent(path);
    struct error *error = fs_sync_directory(fs_real(), folder);
    free(folder);
    return error;
}

static const char *name_in_errors(const char *path)
{
    return path != NULL ? path : "the output";
}

struct error *output_file_sync(FILE *stream, const char *path)
{
    bool is_file = false;
    TRY(sync_content(stream, name_in_errors(path), &is_file));
    char *real = is_file && path != NULL ? realpath(path, NULL) : NULL;
    struct error *error = real != NULL ? sync_folder(real) : NULL;
    free(real);
    return error;
}

struct error *output_file_sync_and_close(FILE *stream, const char *path)
{
    struct error *error = output_file_sync(stream, path);
    if (fclose(stream) != 0 && error == NULL) error = error_system(errno, "close %s", name_in_errors(path));
    return error;
}

static struct error *put_in_place(const struct output_file *file)
{
    const struct destination *place = &file->destination;
    const char *part = path_base_name(file->part);
    bool is_file, is_first = (file->flags & OUTPUT_FILE_FIRST) != 0;
    TRY(sync_content(file->stream, place->path, &is_file));
    int result = is_first ? OPTIONAL_CALL(OPTIONAL_RENAMEAT2, renameat2(place->folder, part, place->folder,
                                                                        place->name, RENAME_NOREPLACE))
                          : -1;
    /* Fall back on a plain rename: not every file system supports RENAME_NOREPLACE. */
    if (result != 0 && (!is_first || errno != EEXIST))
        result = renameat(place->folder, part, place->folder, place->name);
    if (result != 0) return error_system(errno, "rename %s to %s", file->part, place->path);
    return sync_folder(place->path);
}

/* The file is closed last, because that releases its lock. */
struct error *output_file_close(struct output_file *file, struct error *error)
{
    if (error == NULL)
        error =
            file->part != NULL ? put_in_place(file) : output_file_sync(file->stream, file->destination.path);
    if (file->part != NULL && error != NULL)
        (void)unlinkat(file->destination.folder, path_base_name(file->part), 0);
    if (fclose(file->stream) != 0 && error == NULL)
        error = error_system(errno, "close %s", file->destination.path);
    deinit(file);
    return error;
}

struct error *output_file_write(const char *path, unsigned flags, struct bytes content)
{
    struct output_file file;
    TRY(output_file_open(&file, path, flags));
    return output_file_close(&file, output_file_put(&file, content));
}

void output_file_make_folders(const char *path)
{
    char *folder = mem_strdup(path);
    for (char *slash = strchr(folder + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = 0;
        (void)mkdir(folder, 0700);
        *slash = '/';
    }
    free(folder);
}
