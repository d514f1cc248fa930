#include "tools/triage/error_signatures.h"

#include "base/buf.h"

#include <assert.h>
#include <ctype.h>
#include <string.h>

static const struct sign_entry entries[SIGNS] = {
    {"", 0, CETCDPB__RESOURCE__UNSPECIFIED, 0, "", "", ""},
#define SIGN(name, places, resource, ...) {#name, places, CETCDPB__RESOURCE__##resource, __VA_ARGS__},
#include "tools/triage/error_signatures.def"
#undef SIGN
};

const struct sign_entry *sign_entry(enum sign sign)
{
    assert(sign < SIGNS);
    return &entries[sign];
}

/* Reduces each absolute path to its extension, so that a name chosen by the user cannot match a pattern. */
static void append_without_paths(struct buf *out, const char *text)
{
    for (const char *at = text; *at != 0;) {
        bool is_path = *at == '/' && (at == text || strchr(" \"'`=(", at[-1]) != NULL);
        size_t size = is_path ? strcspn(at, " \"'`:,)") : 1;
        const char *kept = is_path ? memrchr(at, '.', size) : at;
        if (kept != NULL && (!is_path || memchr(kept, '/', (size_t)(at + size - kept)) == NULL))
            buf_append(out, kept, (size_t)(at + size - kept));
        at += size;
    }
}

static bool contains(const char *text, const char *pattern)
{
    for (const char *at = text; (at = strcasestr(at, pattern)) != NULL; at++)
        if (pattern[0] != '.' || !isalnum((uint8_t)at[strlen(pattern)])) return true;
    return false;
}

static bool has_pattern(const char *text, const char *patterns)
{
    for (const char *at = patterns; *at != 0;) {
        char pattern[80] = "";
        size_t size = strcspn(at, "|"), is_anchored = *at == '^';
        assert(size < sizeof(pattern));
        memcpy(pattern, at + is_anchored, size - is_anchored);
        if (is_anchored ? strncmp(text, pattern, size - 1) == 0 : contains(text, pattern)) return true;
        at += size + (at[size] != 0);
    }
    return false;
}

enum sign sign_of(unsigned places, const char *text)
{
    if (text[0] == 0) return SIGN_NONE;
    struct buf plain = {0};
    enum sign found = SIGN_NONE;
    append_without_paths(&plain, text);
    for (enum sign sign = SIGN_NONE + 1; sign < SIGNS && found == SIGN_NONE; sign++)
        if ((entries[sign].places & places) != 0 && has_pattern(buf_string(&plain), entries[sign].patterns))
            found = sign;
    buf_deinit(&plain);
    return found;
}

enum sign sign_named(const char *name)
{
    for (enum sign sign = SIGN_NONE + 1; sign < SIGNS; sign++)
        if (strcmp(sign_entry(sign)->name, name) == 0) return sign;
    return SIGN_NONE;
}
