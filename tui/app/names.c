#include "tui/app/names.h"

#include "shell/base/command.h"

#include <string.h>

/* The name of a view that is at most so many edits away from the word; or NULL. */
static const char *name_within(const struct view_type *type, struct bytes word, size_t edits)
{
    if (type->is_unlisted) return NULL;
    if (command_distance(type->name, word) <= edits) return type->name;
    return type->alias != NULL && command_distance(type->alias, word) <= edits ? type->alias : NULL;
}

const char *view_name_near(const char *text)
{
    enum { NEAR = 2 };
    /* The name of a view stands alone; a command may have arguments. */
    struct bytes word = bytes_of(text, strcspn(text, " "));
    if (text[word.size] != 0) return NULL;
    const char *name = NULL;
    for (size_t i = 0; i < VIEW_COUNT && name == NULL && word.size > NEAR; i++)
        name = name_within(view_types[i], word, NEAR);
    return name;
}

const struct view_type *view_by_name(const char *text)
{
    size_t start = strspn(text, " "), size = strcspn(text + start, " ");
    if (text[start + size + strspn(text + start + size, " ")] != 0) return NULL;
    struct bytes word = bytes_of(text + start, size);
    for (size_t i = 0; i < VIEW_COUNT; i++) {
        const struct view_type *type = view_types[i];
        bool is_alias = type->alias != NULL && bytes_equal(bytes_from_string(type->alias), word);
        if (!type->is_unlisted && (is_alias || bytes_equal(bytes_from_string(type->name), word))) return type;
    }
    return NULL;
}
