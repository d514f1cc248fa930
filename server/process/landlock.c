#include "server/process/landlock.h"

#include "base/array.h"
#include "base/buf.h"
#include "base/memory.h"
#include "base/optional_call.h"
#include "base/thread.h"
#include "fs/fs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

/* Landlock's constants, repeated here because releases are built with kernel headers that lack them. */
enum { ASK_VERSION = 1, RULE_PATH_BENEATH = 1, VERSION_WITH_REFER = 2, VERSION_WITH_TRUNCATE = 3 };
enum {
    EXECUTE = 1 << 0,
    WRITE_FILE = 1 << 1,
    READ_FILE = 1 << 2,
    REMOVE_FOLDER = 1 << 4,
    REMOVE_FILE = 1 << 5,
    MAKE_CHARACTER_DEVICE = 1 << 6,
    MAKE_FOLDER = 1 << 7,
    MAKE_FILE = 1 << 8,
    MAKE_SOCKET = 1 << 9,
    MAKE_PIPE = 1 << 10,
    MAKE_BLOCK_DEVICE = 1 << 11,
    MAKE_LINK = 1 << 12,
    REFER = 1 << 13,
    TRUNCATE = 1 << 14,

    FILE_RIGHTS = READ_FILE | WRITE_FILE | TRUNCATE,
    WRITING = FILE_RIGHTS | REMOVE_FOLDER | REMOVE_FILE | MAKE_FOLDER | MAKE_FILE | MAKE_LINK | REFER,
    NEVER_GRANTED = EXECUTE | MAKE_CHARACTER_DEVICE | MAKE_BLOCK_DEVICE | MAKE_SOCKET | MAKE_PIPE,
};
struct __attribute__((packed)) path_beneath {
    uint64_t allowed;
    int32_t folder;
};

/* A file that landlock_try opens to test that the rules allow it. */
struct sample {
    char *path;
    bool is_created; /* true: test creating the file; false: test reading it */
    bool is_refused;
};

struct landlock {
    int set;
    uint64_t handled;
    struct buf writable;
    struct sample *samples;
    size_t sample_count;
};

struct error *landlock_new(struct landlock **rules)
{
    if (!optional_call_is_allowed(OPTIONAL_LANDLOCK))
        return error_new(ERROR_INVALID,
                         "the kernel has no Landlock, or the service's system call filter blocks it");
    long version = syscall(SYSCALL_LANDLOCK_CREATE_RULESET, NULL, 0L, (long)ASK_VERSION);
    if (version < 0) return error_system(errno, "Landlock");
    if (version < VERSION_WITH_REFER)
        return error_new(ERROR_INVALID, "Landlock is too old: Linux 5.19 or later is required");
    uint64_t handled =
        (WRITING | NEVER_GRANTED) & ~(version < VERSION_WITH_TRUNCATE ? (uint64_t)TRUNCATE : 0);
    int set = (int)syscall(SYSCALL_LANDLOCK_CREATE_RULESET, &handled, sizeof(handled), 0L);
    if (set < 0) return error_system(errno, "Landlock");
    *rules = mem_zalloc(1, sizeof(**rules));
    **rules = (struct landlock){.set = set, .handled = handled};
    return NULL;
}

void landlock_free(struct landlock *rules)
{
    close(rules->set);
    buf_deinit(&rules->writable);
    for (size_t i = 0; i < rules->sample_count; i++) free(rules->samples[i].path);
    free(rules->samples);
    free(rules);
}

const char *landlock_writable(struct landlock *rules)
{
    return buf_string(&rules->writable);
}

struct error *landlock_enforce(struct landlock *rules)
{
    if (prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0 &&
        syscall(SYSCALL_LANDLOCK_RESTRICT_SELF, (long)rules->set, 0L) == 0)
        return NULL;
    return error_system(errno, "Landlock");
}

/* ---- testing the rules before enforcing them ---- */

/* Adds a file for landlock_try to read. Only regular files are added: opening a pipe or a device could have
 * side effects. */
static void add_sample_to_read(struct landlock *rules, const char *path)
{
    struct stat status;
    if (stat(path, &status) == 0 && S_ISREG(status.st_mode))
        ARRAY_ADD(rules->samples, rules->sample_count, (struct sample){.path = mem_strdup(path)});
}

static bool is_refused(const struct sample *sample)
{
    int flags = sample->is_created ? O_RDWR | O_CREAT | O_NOFOLLOW : O_RDONLY;
    int file = open(sample->path, flags | O_NONBLOCK | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (file < 0) return errno == EACCES;

    close(file);
    return sample->is_created && unlink(sample->path) != 0 && errno == EACCES;
}

/* Runs on a temporary thread: enforces the rules on that thread only, and tries each sample file. Returns a
 * struct error, or NULL. */
static void *run_trial(void *context)
{
    struct landlock *rules = context;
    TRY(landlock_enforce(rules));
    for (size_t i = 0; i < rules->sample_count; i++)
        rules->samples[i].is_refused = is_refused(&rules->samples[i]);
    return NULL;
}

struct error *landlock_try(struct landlock *rules)
{
    pthread_t thread;
    void *error = NULL;
    int failure = thread_start(&thread, NULL, run_trial, rules);
    if (failure != 0) return error_system(failure, "start a thread to try Landlock");
    pthread_join(thread, &error);

    for (size_t i = 0; i < rules->sample_count && error == NULL; i++) {
        const struct sample *sample = &rules->samples[i];
        if (sample->is_refused && !is_refused(sample))
            error =
                error_new(ERROR_IO, "Landlock's rules do not work on the file system of %s", sample->path);
    }
    return error;
}

/* ---- paths ---- */

/* Whether the path is on a file system that may create a new inode at each lookup, so that a rule stops matching. */
static bool has_unstable_inodes(const char *path)
{
    static const uint32_t types[] = {
        0x01021997, /* 9p */
        0x65735546, /* FUSE and virtiofs */
        0xff534d42, /* CIFS */
        0xfe534d42, /* SMB 2 */
        0x786f4256, /* VirtualBox */
    };
    struct statfs system;
    if (OPTIONAL_CALL(OPTIONAL_STATFS, statfs(path, &system)) != 0) return false;

    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
        if ((uint32_t)system.f_type == types[i]) return true;
    return false;
}

/* Returns the path to attach a rule to, as a new string. This is `path` itself, or its mount point if the
 * file system has unstable inodes. */
static char *find_anchor(const char *path)
{
    char *anchor = has_unstable_inodes(path) ? realpath(path, NULL) : NULL;
    if (anchor == NULL) return mem_strdup(path);

    for (bool is_root = false; !is_root;) {
        struct stat own, above;
        char *parent = fs_parent(anchor);
        is_root = strcmp(parent, anchor) == 0 || stat(anchor, &own) != 0 || stat(parent, &above) != 0 ||
                  own.st_dev != above.st_dev;
        free(is_root ? parent : anchor);
        if (!is_root) anchor = parent;
    }
    return anchor;
}

/* Adds a rule. Returns false if the path does not exist. */
static bool allow(struct landlock *rules, const char *path, uint64_t rights)
{
    struct stat status;
    char *anchor = find_anchor(path);
    int place = open(anchor, O_PATH | O_CLOEXEC);
    if (place >= 0 && rights == WRITING)
        buf_printf(&rules->writable, "%s%s", rules->writable.size > 0 ? "," : "", anchor);
    free(anchor);
    if (place < 0) return false;

    bool is_folder = fstat(place, &status) == 0 && S_ISDIR(status.st_mode);
    const struct path_beneath rule = {rights & rules->handled & (is_folder ? UINT64_MAX : FILE_RIGHTS),
                                      place};
    (void)syscall(SYSCALL_LANDLOCK_ADD_RULE, (long)rules->set, (long)RULE_PATH_BENEATH, &rule, 0L);
    close(place);
    return true;
}

/* Returns the absolute path with symbolic links resolved. Parts that do not exist stay as written. */
static char *resolve(const char *path)
{
    char *target = fs_follow_links(fs_real(), path), *real = realpath(target, NULL),
         *parent = fs_parent(target);
    if (real == NULL && strcmp(parent, target) != 0) {
        char *above = realpath(parent, NULL);
        const char *slash = strrchr(target, '/');
        real = above == NULL ? NULL
                             : mem_printf("%s/%s", strcmp(above, "/") == 0 ? "" : above,
                                          slash == NULL ? target : slash + 1);
        free(above);
    }
    free(parent);
    if (real == NULL) return target;
    free(target);
    return real;
}

static void allow_nearest(struct landlock *rules, const char *folder, uint64_t rights)
{
    char *path = resolve(folder);
    for (bool is_top = false; !is_top && !allow(rules, path, rights);) {
        char *parent = fs_parent(path);
        is_top = strcmp(parent, path) == 0;
        free(path);
        path = parent;
    }
    free(path);
}

/* ---- allowing reads ---- */

void landlock_allow_read(struct landlock *rules, const char *path)
{
    if (allow(rules, path, READ_FILE)) add_sample_to_read(rules, path);
}

void landlock_allow_read_linked(struct landlock *rules, const char *path)
{
    char *target = resolve(path), *folder = fs_parent(target);
    if (strcmp(folder, "/") != 0) allow_nearest(rules, folder, READ_FILE);
    landlock_allow_read(rules, path);
    free(folder);
    free(target);
}

/* Allows reading the top-level folder that contains `folder`, such as /opt, /var/lib or /home/USER. The rule
 * then survives the replacement of any folder below that one. */
static void read_top_folder(struct landlock *rules, const char *folder)
{
    char *top = resolve(folder), *end = strchrnul(top + 1, '/');
    static const char *const divided[] = {"/dev/", "/home/", "/var/"};
    for (size_t i = 0; i < sizeof(divided) / sizeof(divided[0]); i++)
        if (strncmp(top, divided[i], strlen(divided[i])) == 0) end = strchrnul(end + 1, '/');
    *end = 0;
    allow_nearest(rules, top, READ_FILE);
    free(top);
}

void landlock_allow_read_renewed(struct landlock *rules, const char *path)
{
    if (path[0] == 0) return;
    add_sample_to_read(rules, path);
    char *target = resolve(path), *folders[] = {fs_parent(path), fs_parent(target)};
    for (size_t i = 0; i < 2; i++) {
        read_top_folder(rules, folders[i]);
        free(folders[i]);
    }
    free(target);
}

/* ---- allowing writes ---- */

void landlock_allow_write(struct landlock *rules, const char *folder)
{
    allow_nearest(rules, folder, WRITING);
}

/* The test file is named .touch, like the file that etcd creates to check that a folder is writable. */
void landlock_expect_writing(struct landlock *rules, const char *folder)
{
    ARRAY_ADD(rules->samples, rules->sample_count,
              (struct sample){.path = mem_printf("%s/.touch", folder), .is_created = true});
}

/* For a link to a file, the file's whole folder is allowed, because files are replaced by renaming a copy. */
void landlock_allow_write_linked(struct landlock *rules, const char *folder)
{
    DIR *listing = opendir(folder);
    if (listing == NULL) return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        struct stat status;
        char *path = mem_printf("%s/%s", folder, entry->d_name);
        if (lstat(path, &status) == 0 && S_ISLNK(status.st_mode)) {
            char *target = resolve(path), *parent = fs_parent(target);
            landlock_allow_write(rules,
                                 stat(target, &status) == 0 && S_ISDIR(status.st_mode) ? target : parent);
            free(parent);
            free(target);
        }
        free(path);
    }
    closedir(listing);
}

void landlock_allow_rmdir(struct landlock *rules, const char *path)
{
    char *folder = fs_parent(path);
    (void)allow(rules, folder, REMOVE_FOLDER);
    free(folder);
}
