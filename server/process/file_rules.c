#include "server/process/file_rules.h"

#include "base/buf.h"
#include "base/memory.h"
#include "fs/fs.h"
#include "server/process/call_filter.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* The kernel's interface. A release is built with the headers of a kernel that is older than Landlock. */
#ifndef SYS_landlock_create_ruleset
#define SYS_landlock_create_ruleset 444
#define SYS_landlock_add_rule       445
#define SYS_landlock_restrict_self  446
#endif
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

    OF_FILES = READ_FILE | WRITE_FILE | TRUNCATE,
    WRITING = OF_FILES | REMOVE_FOLDER | REMOVE_FILE | MAKE_FOLDER | MAKE_FILE | MAKE_LINK | REFER,
    NEVER = EXECUTE | MAKE_CHARACTER_DEVICE | MAKE_BLOCK_DEVICE | MAKE_SOCKET | MAKE_PIPE,
};
struct __attribute__((packed)) path_beneath {
    uint64_t allowed;
    int32_t folder;
};

enum { LINKS_MAX = 40, VOLUME_SECONDS = 3 };

struct file_rules {
    int set;
    uint64_t handled;
    struct buf writable;
};

struct error *file_rules_new(struct file_rules **rules)
{
    TRY(call_filter_try(SYS_landlock_create_ruleset, "landlock_create_ruleset"));
    TRY(call_filter_try(SYS_landlock_add_rule, "landlock_add_rule"));
    TRY(call_filter_try(SYS_landlock_restrict_self, "landlock_restrict_self"));
    long version = syscall(SYS_landlock_create_ruleset, NULL, 0L, (long)ASK_VERSION);
    if (version < 0) return error_system(errno, "Landlock");
    if (version < VERSION_WITH_REFER)
        return error_new(ERROR_INVALID, "Landlock is too old before Linux 5.19");
    uint64_t handled = (WRITING | NEVER) & ~(version < VERSION_WITH_TRUNCATE ? (uint64_t)TRUNCATE : 0);
    int set = (int)syscall(SYS_landlock_create_ruleset, &handled, sizeof(handled), 0L);
    if (set < 0) return error_system(errno, "Landlock");
    *rules = mem_zalloc(1, sizeof(**rules));
    **rules = (struct file_rules){.set = set, .handled = handled};
    return NULL;
}

void file_rules_free(struct file_rules *rules)
{
    close(rules->set);
    buf_deinit(&rules->writable);
    free(rules);
}

const char *file_rules_writable(struct file_rules *rules)
{
    return buf_string(&rules->writable);
}

struct error *file_rules_enforce(struct file_rules *rules)
{
    if (prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0 &&
        syscall(SYS_landlock_restrict_self, (long)rules->set, 0L) == 0)
        return NULL;
    return error_system(errno, "Landlock");
}

/* ---- paths ---- */

/* Returns whether the path exists. */
static bool allow(struct file_rules *rules, const char *path, uint64_t rights)
{
    struct stat status;
    int place = open(path, O_PATH | O_CLOEXEC);
    if (place < 0) return false;
    bool is_folder = fstat(place, &status) == 0 && S_ISDIR(status.st_mode);
    const struct path_beneath rule = {rights & rules->handled & (is_folder ? UINT64_MAX : OF_FILES), place};
    (void)syscall(SYS_landlock_add_rule, (long)rules->set, (long)RULE_PATH_BENEATH, &rule, 0L);
    close(place);
    return true;
}

/* The path from the root, without links; what does not exist is kept as it is written. */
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

static void allow_nearest(struct file_rules *rules, const char *folder, uint64_t rights)
{
    char *path = resolve(folder);
    for (bool is_top = false; !is_top && !allow(rules, path, rights);) {
        char *parent = fs_parent(path);
        is_top = strcmp(parent, path) == 0;
        free(path);
        path = parent;
    }
    if (rights == WRITING) buf_printf(&rules->writable, "%s%s", rules->writable.size > 0 ? "," : "", path);
    free(path);
}

/* Nobody replaces these under a service, and the folders above them hold too much. */
static bool is_fixed(const char *folder)
{
    static const char *const fixed[] = {"/dev/shm",     "/etc",     "/run",     "/tmp",
                                        "/var/backups", "/var/lib", "/var/log", "/var/tmp"};
    for (size_t i = 0; i < sizeof(fixed) / sizeof(fixed[0]); i++)
        if (strcmp(folder, fixed[i]) == 0) return true;
    return false;
}

static void allow_above(struct file_rules *rules, const char *folder, uint64_t rights, bool even_root)
{
    char *real = resolve(folder), *parent = fs_parent(real);
    bool stays = is_fixed(real) || (!even_root && strcmp(parent, "/") == 0);
    allow_nearest(rules, stays ? real : parent, rights);
    free(real);
    free(parent);
}

/* ---- reading ---- */

void file_rules_read(struct file_rules *rules, const char *path)
{
    (void)allow(rules, path, READ_FILE);
}

static void read_around(struct file_rules *rules, const char *path)
{
    char *folder = fs_parent(path), *real = resolve(folder);
    if (strcmp(real, "/") != 0) allow_above(rules, real, READ_FILE, false);
    free(real);
    free(folder);
}

/* Returns the path with its first link replaced by the target, or NULL. A link's next target is likely near this one. */
static char *follow_first_link(struct file_rules *rules, char *path)
{
    char target[PATH_MAX] = "";
    for (size_t end = 1, size = strlen(path); end <= size; end++) {
        char next = path[end];
        if (next != '/' && next != 0) continue;
        path[end] = 0;
        bool is_link = readlink(path, target, sizeof(target) - 1) > 0;
        char *folder = fs_parent(path);
        path[end] = next;
        char *reached = !is_link           ? NULL
                        : target[0] == '/' ? mem_strdup(target)
                                           : mem_printf("%s/%s", folder, target);
        free(folder);
        if (reached == NULL) continue;
        read_around(rules, reached);
        char *whole = mem_printf("%s%s", reached, path + end);
        free(reached);
        return whole;
    }
    return NULL;
}

void file_rules_read_renewed(struct file_rules *rules, const char *path)
{
    char *way = path[0] == 0 ? NULL : mem_strdup(path);
    for (int links = 0; way != NULL && links < LINKS_MAX; links++) {
        char *folder = fs_parent(way), *next = follow_first_link(rules, way);
        allow_above(rules, folder, READ_FILE, false);
        free(folder);
        free(way);
        way = next;
    }
    free(way);
}

/* ---- writing ---- */

void file_rules_write(struct file_rules *rules, const char *folder)
{
    allow_nearest(rules, folder, WRITING);
}

/* A file is replaced by a copy beside it. */
void file_rules_write_linked(struct file_rules *rules, const char *folder)
{
    DIR *listing = opendir(folder);
    if (listing == NULL) return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        struct stat status;
        char *path = mem_printf("%s/%s", folder, entry->d_name);
        if (lstat(path, &status) == 0 && S_ISLNK(status.st_mode)) {
            char *target = resolve(path), *parent = fs_parent(target);
            file_rules_write(rules, stat(target, &status) == 0 && S_ISDIR(status.st_mode) ? target : parent);
            free(parent);
            free(target);
        }
        free(path);
    }
    closedir(listing);
}

void file_rules_write_log(struct file_rules *rules, const char *path)
{
    struct stat status;
    if (stat(path, &status) != 0 || !S_ISREG(status.st_mode)) return; /* it is never opened again */
    char *target = resolve(path), *folders[] = {fs_parent(path), fs_parent(target)};
    char *real = resolve(folders[0]);
    /* /dev/stdout and /proc/self/fd/1 are links, too. */
    if (strcmp(real, "/dev") != 0 && strncmp(real, "/proc/", strlen("/proc/")) != 0)
        allow_above(rules, real, WRITING, false);
    if (strcmp(real, folders[1]) != 0) allow_above(rules, folders[1], WRITING, false);
    free(real);
    free(folders[0]);
    free(folders[1]);
    free(target);
}

void file_rules_remove(struct file_rules *rules, const char *path)
{
    char *folder = fs_parent(path);
    (void)allow(rules, folder, REMOVE_FILE);
    free(folder);
}

void file_rules_remove_folder(struct file_rules *rules, const char *path)
{
    char *folder = fs_parent(path);
    (void)allow(rules, folder, REMOVE_FOLDER);
    free(folder);
}

/* It has a descriptor of its own for the set, because it may outlast the rules. */
struct scout {
    struct file_rules rules;
    char folder[];
};

static void *find_volume(void *context)
{
    struct scout *scout = context;
    char *parent = fs_parent(scout->folder), *real = resolve(scout->folder), *holder = resolve(parent);
    char *above = fs_parent(real);
    allow_above(&scout->rules, real, WRITING, true);
    if (strcmp(holder, above) != 0) file_rules_write(&scout->rules, holder); /* the link may be replaced */
    free(above);
    free(holder);
    free(real);
    free(parent);
    return NULL;
}

void file_rules_write_volume(struct file_rules *rules, const char *folder)
{
    struct scout *scout = mem_zalloc(1, sizeof(*scout) + strlen(folder) + 1);
    scout->rules =
        (struct file_rules){.set = fcntl(rules->set, F_DUPFD_CLOEXEC, 0), .handled = rules->handled};
    memcpy(scout->folder, folder, strlen(folder));
    pthread_t thread;
    bool runs = pthread_create(&thread, NULL, find_volume, scout) == 0;
    if (!runs) (void)find_volume(scout);
    if (runs &&
        pthread_timedjoin_np(thread, NULL, &(struct timespec){.tv_sec = time(NULL) + VOLUME_SECONDS}) != 0) {
        pthread_detach(thread); /* it keeps the memory */
        file_rules_write(rules, "/");
        return;
    }
    buf_printf(&rules->writable, "%s%s", rules->writable.size > 0 ? "," : "",
               file_rules_writable(&scout->rules));
    close(scout->rules.set);
    buf_deinit(&scout->rules.writable);
    free(scout);
}
