#include "client/access.h"

#include "api/keys.h"
#include "base/array.h"
#include "base/escape.h"

#include <assert.h>
#include <stdlib.h>

enum { RANGES_DESCRIBED_MAX = 4 };

/* Replaces the empty key, which Range refuses, by the smallest valid key. */
static struct bytes nonempty_key(struct bytes key)
{
    return key.size == 0 ? KEY_OPEN_END : key;
}

static int compare_with_end(struct bytes key, struct bytes end)
{
    return key_is_open_end(end) ? -1 : bytes_compare(key, end);
}

static bool ends_earlier(struct bytes end, struct bytes other)
{
    return !key_is_open_end(end) && compare_with_end(end, other) < 0;
}

/* ---- Building ---- */

void access_deinit(struct access *access)
{
    if (access->writes != NULL) access_deinit(access->writes);
    arena_free(access->arena);
    free(access->ranges);
    *access = (struct access){.generation = access->generation + 1};
}

void access_reset(struct access *access, enum access_kind kind, const char *user)
{
    access_deinit(access);
    access->arena = arena_new();
    access->is_known = true;
    access->is_limited = kind != ACCESS_UNDETERMINED && kind != ACCESS_ALL;
    access->kind = kind;
    if (user != NULL) access->user = arena_strdup(access->arena, user);
}

/* Merges ranges that overlap or adjoin. etcd does so too, even for the permissions of different roles. */
void access_allow(struct access *access, struct bytes key, struct bytes end)
{
    assert(access->kind == ACCESS_BY_ROLES);
    if (key.size == 0 && end.size == 0) return;
    key = nonempty_key(key);
    uint8_t *copy = arena_zalloc(access->arena, key.size + 1);
    bytes_copy(copy, key);
    struct access_range added = {bytes_of(copy, key.size), end.size == 0 ? bytes_of(copy, key.size + 1)
                                                                         : arena_copy(access->arena, end)};
    if (compare_with_end(added.key, added.end) >= 0) return;

    size_t count = access->range_count, first = 0;
    struct access_range *ranges = array_grow(NULL, access->ranges, count, sizeof(*ranges));
    while (first < count && compare_with_end(added.key, ranges[first].end) > 0) first++;
    size_t after = first;
    for (; after < count && compare_with_end(ranges[after].key, added.end) <= 0; after++) {
        if (bytes_compare(ranges[after].key, added.key) < 0) added.key = ranges[after].key;
        if (ends_earlier(added.end, ranges[after].end)) added.end = ranges[after].end;
    }

    memmove(&ranges[first + 1], &ranges[after], (count - after) * sizeof(*ranges));
    ranges[first] = added;
    access->ranges = ranges;
    access->range_count = first + 1 + count - after;
    access->generation++;
}

void access_limit_writes(struct access *access)
{
    assert(access->writes == NULL);
    access->writes = arena_zalloc(access->arena, sizeof(*access->writes));
    access_reset(access->writes, ACCESS_BY_ROLES, access->user);
}

static const char *user_name(const struct access *access)
{
    return access->user != NULL ? access->user : "this user";
}

static bool is_same(const struct access *a, const struct access *b)
{
    if (a == NULL || b == NULL) return a == b;
    if (a->kind != b->kind || a->range_count != b->range_count || strcmp(user_name(a), user_name(b)) != 0)
        return false;
    for (size_t i = 0; i < a->range_count; i++)
        if (!bytes_equal(a->ranges[i].key, b->ranges[i].key) ||
            !bytes_equal(a->ranges[i].end, b->ranges[i].end))
            return false;
    return grants_are_equal(&a->grants, &b->grants) && is_same(a->writes, b->writes);
}

bool access_update(struct access *access, const struct access *learnt)
{
    if (access->is_known && (learnt->kind == ACCESS_UNDETERMINED || is_same(access, learnt))) return false;
    access_reset(access, learnt->kind, learnt->user);
    access->grants = grants_copy(&learnt->grants, access->arena);
    for (size_t i = 0; i < learnt->range_count; i++)
        access_allow(access, learnt->ranges[i].key, learnt->ranges[i].end);
    if (learnt->writes != NULL) {
        access_limit_writes(access);
        (void)access_update(access->writes, learnt->writes);
    }
    return true;
}

/* ---- Clipping a range to its readable parts ---- */

bool access_first_readable(const struct access *access, struct bytes key, struct bytes end,
                           struct access_range *part)
{
    struct access_range found = {nonempty_key(key), end};
    if (access->is_limited) {
        size_t i = 0;
        while (i < access->range_count && compare_with_end(found.key, access->ranges[i].end) >= 0) i++;
        if (i == access->range_count) return false;

        const struct access_range *range = &access->ranges[i];
        if (bytes_compare(found.key, range->key) < 0) {
            if (end.size == 0) return false;
            found.key = range->key;
        }
        if (end.size > 0 && ends_earlier(range->end, end)) found.end = range->end;
    }

    if (end.size > 0 && compare_with_end(found.key, found.end) >= 0) return false;
    *part = found;
    return true;
}

bool access_next_readable(const struct access *access, struct bytes end, struct access_range *part)
{
    return end.size > 0 && !key_is_open_end(part->end) && access_first_readable(access, part->end, end, part);
}

bool access_covers(const struct access *access, struct bytes key, struct bytes end)
{
    struct access_range part;
    return !access->is_limited || (access_first_readable(access, key, end, &part) &&
                                   bytes_equal(part.key, nonempty_key(key)) && bytes_equal(part.end, end));
}

enum access_share access_to_prefix(const struct access *access, struct bytes prefix)
{
    struct arena *arena = arena_new();
    struct bytes end = key_prefix_end(prefix, arena);
    struct access_range part;
    enum access_share share = access_covers(access, prefix, end)                  ? ACCESS_TO_ALL
                              : access_first_readable(access, prefix, end, &part) ? ACCESS_TO_SOME
                                                                                  : ACCESS_TO_NONE;
    arena_free(arena);
    return share;
}

bool access_needs_login(const struct access *access)
{
    return access->kind == ACCESS_NO_LOGIN || access->kind == ACCESS_LOGIN_REFUSED;
}

/* ---- Describing ---- */

void access_describe_range(struct access_range range, struct buf *out)
{
    bool is_one_key = range.end.size == range.key.size + 1 && bytes_starts_with(range.end, range.key) &&
                      range.end.data[range.key.size] == 0;
    if (key_is_open_end(range.key) && !key_is_open_end(range.end)) {
        buf_append_string(out, "the keys before ");
        escape_line(out, range.end);
        return;
    }

    bool ends_in_slash = range.key.data[range.key.size - 1] == '/';
    escape_line(out, range.key);
    if (is_one_key && ends_in_slash) buf_append_string(out, " (that key only)");
    if (is_one_key) return;
    if (key_is_open_end(range.end)) {
        buf_append_string(out, " onwards");
    } else if (!key_is_prefix_range(range.key, range.end)) {
        buf_append_string(out, " up to ");
        escape_line(out, range.end);
    } else if (!ends_in_slash) {
        buf_append_byte(out, '*');
    }
}

void access_describe(const struct access *access, struct buf *out)
{
    static const struct {
        const char *before_name, *after_name;
    } sentences[] = {
        [ACCESS_UNDETERMINED] = {"it is not known what ", " may read"},
        [ACCESS_ALL] = {"", " may read all keys"},
        [ACCESS_BY_ROLES] = {"", " may read "},
        [ACCESS_NO_LOGIN] = {"the cluster requires a login", NULL},
        [ACCESS_LOGIN_REFUSED] = {"the login of ", " was refused"},
    };
    buf_append_string(out, sentences[access->kind].before_name);
    if (sentences[access->kind].after_name == NULL) return;
    escape_line(out, bytes_from_string(user_name(access)));
    buf_append_string(out, sentences[access->kind].after_name);
    if (access->kind != ACCESS_BY_ROLES) return;

    size_t count = access->range_count,
           named = count > RANGES_DESCRIBED_MAX ? RANGES_DESCRIBED_MAX - 1 : count;
    if (count == 0) buf_append_string(out, "no keys");
    for (size_t i = 0; i < named; i++) {
        if (i > 0) buf_append_string(out, i + 1 == count ? " and " : ", ");
        access_describe_range(access->ranges[i], out);
    }
    if (named < count) buf_printf(out, " and %zu more ranges", count - named);
}

const char *access_text(const struct access *access, struct arena *arena)
{
    struct buf text = {0};
    access_describe(access, &text);
    return arena_take_text(arena, &text);
}
