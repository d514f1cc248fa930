/* sim_names: the folders of fs_sim and the names in them, both the current and the durable ones.
 * Private to fs_sim.
 *
 * Every folder has two tables of names: the one that programs see, and the one on disk. A change is made in
 * the first table at once and added to a list of pending changes. Syncing a folder applies its pending
 * changes to the table on disk. A crash applies only the first few pending changes of each folder, and the
 * result becomes visible. Not thread-safe.
 */
#ifndef FS_SIM_NAMES_H
#define FS_SIM_NAMES_H

#include "base/list.h"
#include "fs/sim_content.h"

enum { SIM_NAME_MAX = 255 }; /* bytes */

struct sim_name;

/* A file or a folder. It exists as long as a name, a pending change or an open handle refers to it. */
struct sim_inode {
    unsigned references;
    bool is_directory;
    unsigned mode;
    bool stopped;           /* used during a crash: later changes of this folder are lost */
    struct sim_inode *copy; /* used by sim_names_copy */
    /* Folders only */
    struct sim_name *visible;
    struct sim_name *durable;
    /* Files only */
    struct sim_content content;
    unsigned shared_locks;
    bool exclusive_lock;
    bool segment_lock;
    LIST_ENTRY(sim_inode) link;
};

struct sim_names {
    struct sim_inode *root;
    LIST_HEAD(, sim_inode) inodes; /* all inodes; a crash draws its random numbers for them in this order */
    TAILQ_HEAD(, sim_change) changes;
    uint64_t file_size; /* address space reserved for each file */
    bool is_on_heap;
};

/* Creates an empty root folder. */
void sim_names_init(struct sim_names *names, uint64_t file_size);
/* There must be no other references to inodes. */
void sim_names_deinit(struct sim_names *names);
/* Initialises `to` as a copy, including pending changes. Inodes without a name, which only open handles refer
 * to, are not copied. `from` is modified temporarily. */
void sim_names_copy(struct sim_names *to, struct sim_names *from);

/* Creates an inode without a name and without references. */
struct sim_inode *sim_inode_new(struct sim_names *names, bool is_directory, unsigned mode);
struct sim_inode *sim_inode_ref(struct sim_inode *inode);
void sim_inode_unref(struct sim_inode *inode);
/* Whether a path leads to the inode. */
bool sim_inode_has_name(const struct sim_names *names, const struct sim_inode *inode);

/* The inode with this name in the folder; NULL: none. */
struct sim_inode *sim_names_get(const struct sim_inode *directory, const char *name);
/* The names in the folder, sorted. Free them with fs_names_free(). If there are none, neither
 * argument is changed. */
void sim_names_list(const struct sim_inode *directory, char ***names, size_t *count);
/* Whether `inner` is `outer` or somewhere below it. */
bool sim_names_contain(const struct sim_inode *outer, const struct sim_inode *inner);

/* Removes `from_name` from the folder `from`, unless that is NULL, and adds `inode` as `to_name` to the
 * folder `to`, unless that is NULL. A rename does both at once. */
void sim_names_change(struct sim_names *names, struct sim_inode *from, const char *from_name,
                      struct sim_inode *to, const char *to_name, struct sim_inode *inode);
/* Makes the changes of one folder durable. */
void sim_names_sync(struct sim_names *names, struct sim_inode *directory);
/* In mode FS_SIM_RANDOM, `rng` decides which pending changes survive. Does not affect the content of
 * files. */
void sim_names_crash(struct sim_names *names, enum fs_sim_crash_mode mode, struct rng *rng);
/* The number of changes that a power failure could undo. */
uint64_t sim_names_unsynced(const struct sim_names *names);

/* Reads the next component of *path and skips ".". Returns false at the end, or if the component is not a
 * valid name; then it also clears *valid. */
bool sim_path_next(const char **path, char part[SIM_NAME_MAX + 1], bool *valid);

struct sim_place {
    struct sim_inode *directory; /* NULL if the path is the root */
    char name[SIM_NAME_MAX + 1];
    struct sim_inode *inode; /* NULL: the name does not exist */
};

/* Finds the folder and the last component of a path. Returns an errno, or 0. */
int sim_names_find(const struct sim_names *names, const char *path, struct sim_place *place);
/* The inode at this path; NULL: none. */
struct sim_inode *sim_names_find_inode(const struct sim_names *names, const char *path);

#endif
