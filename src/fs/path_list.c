#include "fs/path_list.h"

#include <string.h>

struct path_list path_list_split(struct fs *fs, const char *text, struct arena *arena)
{
    struct path_list list = {(const char **)arena_alloc(arena, (strlen(text) + 1) * sizeof(char *)), 0};
    while (*text != '\0') {
        size_t size = strcspn(text, ",");
        for (size_t longer = size; text[longer] != '\0';) {
            bool exists = false;
            longer += 1 + strcspn(text + longer + 1, ",");
            error_free(fs_exists(fs, arena_string(arena, bytes_of(text, longer)), &exists));
            if (exists) size = longer;
        }
        if (size > 0) list.paths[list.count++] = arena_string(arena, bytes_of(text, size));
        text += size + (text[size] == ',');
    }
    return list;
}
