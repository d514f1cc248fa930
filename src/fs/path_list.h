/* path_list: a comma-separated list of paths, as given in a command-line option. */
#ifndef FS_PATH_LIST_H
#define FS_PATH_LIST_H

#include "base/arena.h"
#include "fs/fs.h"

struct path_list {
    const char **paths;
    size_t count;
};

/* Splits the text at its commas, except for commas that are part of an existing file's or folder's path. */
struct path_list path_list_split(struct fs *fs, const char *text, struct arena *arena);

#endif
