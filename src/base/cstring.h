/* cstring: helpers for searching zero-terminated strings, which <string.h> lacks. Returned pointers point
 * into the argument. */
#ifndef BASE_CSTRING_H
#define BASE_CSTRING_H

#include "base/bytes.h"

static inline bool string_is_set(const char *text)
{
    return text != NULL && text[0] != 0;
}

static inline bool string_starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static inline bool string_ends_with(const char *text, const char *suffix)
{
    return bytes_ends_with(bytes_from_string(text), bytes_from_string(suffix));
}

/* Whether `text` contains any string of the NULL-terminated array `parts`. */
static inline bool string_contains_any(const char *text, const char *const *parts)
{
    while (*parts != NULL && strstr(text, *parts) == NULL) parts++;
    return *parts != NULL;
}

/* Whether a list such as "a,b,c" has this item. NULL is an empty list. */
static inline bool comma_list_has(const char *list, const char *item)
{
    for (struct bytes rest = list == NULL ? BYTES_EMPTY : bytes_from_string(list); rest.size > 0;)
        if (bytes_equal(bytes_split(&rest, ','), bytes_from_string(item))) return true;
    return false;
}

static inline const char *path_base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash == NULL ? path : slash + 1;
}

static inline const char *url_without_scheme(const char *url)
{
    const char *scheme_end = strstr(url, "://");
    return scheme_end == NULL ? url : scheme_end + 3;
}

/* A qsort comparator for an array of `char *`, or of structs whose first field is a `char *`. */
static inline int compare_strings(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

#endif
