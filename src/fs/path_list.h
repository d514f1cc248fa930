/* path_list: several paths in one text, as an option takes them. */
#ifndef FS_PATH_LIST_H
#define FS_PATH_LIST_H

#include "base/arena.h"
#include "fs/fs.h"

struct path_list {
    const char **paths;
    size_t count;
};

/* Splits the text at its commas, except for those in the name of something that exists. */
struct path_list path_list_split(struct fs *fs, const char *text, struct arena *arena);

#endif
