/* fs_sim: a disk in memory, with the faults of real disks.
 *
 * It records which data and names were synced. After a power failure, everything else can be lost,
 * kept or torn:
 * - Content is tracked in sectors of FS_SIM_SECTOR bytes. Each unsynced write reaches the disk
 *   completely, not at all, or in part, with each sector decided separately. A sector contains one of its
 *   versions, never a mixture. An unsynced file size is the old one, the new one or, if the file grew,
 *   something in between.
 * - Changes of names (create, rename, remove, make directory) become durable only by sync_directory of their
 *   folder, not by syncing the file. In each folder, the first few of the unsynced changes survive, in order.
 *   A rename is atomic.
 *
 * The seed determines all random decisions, so the same calls lead to the same disk. A mutex guards the disk,
 * so it can be used on any thread. With several threads, a run can be repeated only if the order of their
 * calls is the same.
 *
 * To simulate a power failure inside a program, call fs_sim_power_off() or fs_sim_cut_power_after(), or
 * return false from a hook. The current operation and all later ones fail, so the code under test handles
 * errors and closes its files. fs_sim_crash() then decides what was lost and turns the power on again.
 * Handles from before a crash or kill are invalid: every call on them except close fails.
 *
 * A map points directly to the simulated disk. It stays valid until its handle is closed and shows every
 * write at once. Accessing it beyond the end of the file (rounded up to a page) is a segmentation fault; on a
 * real disk it is a bus error.
 */
#ifndef FS_FS_SIM_H
#define FS_FS_SIM_H

#include "base/bytes.h"
#include "fs/fs.h"

struct fs_sim;

enum { FS_SIM_SECTOR = 512 };

struct fs_sim_options {
    uint64_t seed;
    uint64_t capacity;  /* total size of all files, rounded up to pages; 0: unlimited */
    uint64_t file_size; /* largest file and map; 0: 1 GiB. Uses address space, not memory */
    /* use malloc instead of mmap: a file takes memory for its whole size, and access beyond its end does not
     * fault */
    bool is_on_heap;
    bool locks_block_reads; /* as on SMB, only the holder of an exclusive lock can read the file */
};

struct fs_sim *fs_sim_new(const struct fs_sim_options *options)
    __attribute__((returns_nonnull, warn_unused_result));
/* All files must be closed. Accepts NULL. */
void fs_sim_free(struct fs_sim *sim);
/* The interface for the code under test. Valid as long as the disk. */
struct fs *fs_sim_fs(struct fs_sim *sim);
/* Copies the disk: synced and unsynced content, random state and limits, but no open files, locks, faults or
 * hook. May be called from a hook. */
struct fs_sim *fs_sim_clone(struct fs_sim *sim) __attribute__((returns_nonnull, warn_unused_result));
/* Starts a new random sequence, so that clones of one disk can crash differently. */
void fs_sim_reseed(struct fs_sim *sim, uint64_t seed);

/* --- crashes --- */

enum fs_sim_crash_mode {
    FS_SIM_KEEP_ALL, /* keep everything, as if it had just been synced */
    FS_SIM_LOSE_ALL, /* keep only what was synced */
    FS_SIM_RANDOM,   /* decide at random, as described above */
};

/* A power failure, after which the power is on again. */
void fs_sim_crash(struct fs_sim *sim, enum fs_sim_crash_mode mode);
/* The process is killed: the page cache survives, open files and locks do not. */
void fs_sim_kill(struct fs_sim *sim);
/* Makes every operation fail until fs_sim_crash() or fs_sim_kill(). */
void fs_sim_power_off(struct fs_sim *sim);
/* Turns the power off when `operations` more changing operations have been made; 0: at the next one. */
void fs_sim_cut_power_after(struct fs_sim *sim, uint64_t operations);
/* The number of changing operations (FS_SIM_CHANGES) so far, including failed ones. */
uint64_t fs_sim_operations(struct fs_sim *sim);

/* --- faults --- */

enum fs_sim_operation {
    FS_SIM_OPEN = 1 << 0,   /* open an existing file */
    FS_SIM_CREATE = 1 << 1, /* open creates the file */
    FS_SIM_READ = 1 << 2,
    FS_SIM_WRITE = 1 << 3,
    FS_SIM_SYNC = 1 << 4, /* sync and sync_data */
    FS_SIM_TRUNCATE = 1 << 5,
    FS_SIM_ALLOCATE = 1 << 6,
    FS_SIM_LOCK = 1 << 7,
    FS_SIM_MAP = 1 << 8,
    FS_SIM_MAKE_DIRECTORY = 1 << 9,
    FS_SIM_LIST = 1 << 10,
    FS_SIM_RENAME = 1 << 11,
    FS_SIM_REMOVE = 1 << 12, /* remove; also remove_tree, for each file and folder */
    FS_SIM_SYNC_DIRECTORY = 1 << 13,
    FS_SIM_CHANGES = FS_SIM_CREATE | FS_SIM_WRITE | FS_SIM_SYNC | FS_SIM_TRUNCATE | FS_SIM_ALLOCATE |
                     FS_SIM_MAKE_DIRECTORY | FS_SIM_RENAME | FS_SIM_REMOVE | FS_SIM_SYNC_DIRECTORY,
    FS_SIM_ANY = (1 << 14) - 1,
};

/* Makes operations fail. If a sync fails, each unsynced sector has either reached the disk or is lost.
 * The loss shows only after the next crash, and a later successful sync does not prevent it. If a write
 * fails and `partial` is set, it is written up to the end of some sector. All other failed operations
 * change nothing. */
struct fs_sim_fault {
    unsigned operations; /* a combination of enum fs_sim_operation */
    /* Matched against the whole path with fnmatch(), for example "*.wal"; NULL matches all. Copied. For a
     * rename this is the new path. */
    const char *pattern;
    uint64_t skip;   /* number of matching operations that succeed first */
    uint64_t times;  /* number of failures after that; 0: unlimited */
    uint64_t one_in; /* fail only one in this many, at random; 0 and 1: each */
    int system;      /* errno of the failure: EIO, ENOSPC, ... */
    bool partial;
};

/* At most FS_SIM_FAULTS_MAX faults can be set. The first one that matches is used. */
enum { FS_SIM_FAULTS_MAX = 16 };
void fs_sim_add_fault(struct fs_sim *sim, const struct fs_sim_fault *fault);
void fs_sim_clear_faults(struct fs_sim *sim);
/* The number of operations that have failed because of a fault. */
uint64_t fs_sim_faults_struck(struct fs_sim *sim);

/* Called before every changing operation, with the disk's mutex held. It may call any fs_sim function on
 * this disk, but not use its fs interface. If it returns false, the power fails before the operation.
 * NULL: no hook. */
typedef bool fs_sim_hook(void *context, enum fs_sim_operation operation, const char *path);
void fs_sim_set_hook(struct fs_sim *sim, fs_sim_hook *hook, void *context);

/* Inverts bit `bit` (0 to 7) of the byte at `offset`, on disk and in the page cache. Returns false if the
 * file is missing or too short. */
bool fs_sim_flip_bit(struct fs_sim *sim, const char *path, uint64_t offset, unsigned bit);
/* Simulates eviction from the page cache: from now on, fs_file_is_cached returns false in one of `one_in`
 * calls, at random; 0: never. */
void fs_sim_evict(struct fs_sim *sim, uint64_t one_in);
/* Changes the capacity; 0: unlimited. Existing files are kept. */
void fs_sim_set_capacity(struct fs_sim *sim, uint64_t capacity);
/* The number of bytes that count against the capacity. */
uint64_t fs_sim_used(struct fs_sim *sim);
/* The number of sectors and names that a power failure could affect. */
uint64_t fs_sim_unsynced(struct fs_sim *sim);

#endif
