/* Compares two values field by field. */
#include "tools/value/value_internal.h"

#include "base/array.h"
#include "base/text.h"

#include <ctype.h>
#include <stdlib.h>

/* One side of a comparison. `real` is compared, and `shown`, which may be masked, is printed. Both are NULL if this
 * side lacks the field. */
struct side {
    json_t *real, *shown;
};

struct comparison {
    value_change_fn *visit;
    void *context;
    struct buf path;
    size_t count;
};

static bool is_word(struct bytes text, const char *others)
{
    for (size_t i = 0; i < text.size; i++)
        if (!isalnum(text.data[i]) && (text.data[i] == 0 || strchr(others, text.data[i]) == NULL))
            return false;
    return text.size > 0;
}

/* Writes one side of a change, and returns its text, whose data is NULL for an absent side. A string is quoted only
 * if it would be ambiguous. */
static struct bytes write_side(struct side side, const json_t *other, struct buf *out)
{
    if (side.shown == NULL) return BYTES_EMPTY;
    bool is_mask =
        side.shown != side.real && json_is_string(side.shown) && !json_equal(side.shown, side.real);
    bool is_bare = is_word(tree_text(side.shown), "-_./:@+=%") && (other == NULL || json_is_string(other));
    if (is_mask || is_bare)
        buf_append_bytes(out, tree_text(side.shown));
    else
        tree_write_json(out, side.shown);
    return buf_bytes(out);
}

static bool is_multiline(struct bytes text)
{
    return text.size > 1 && memchr(text.data, '\n', text.size - 1) != NULL;
}

static void report(struct comparison *comparison, struct side before, struct side after)
{
    struct buf old = {0}, new = {0};
    struct value_change change = {.path = buf_bytes(&comparison->path),
                                  .before = write_side(before, after.shown, &old),
                                  .after = write_side(after, before.shown, &new)};
    if (json_is_string(before.shown) && json_is_string(after.shown) &&
        (is_multiline(tree_text(before.shown)) || is_multiline(tree_text(after.shown)))) {
        change.old_text = tree_text(before.shown);
        change.new_text = tree_text(after.shown);
    }
    comparison->visit(comparison->context, &change);
    comparison->count++;
    buf_deinit(&old);
    buf_deinit(&new);
}

static void compare(struct comparison *comparison, struct side before, struct side after);

/* ---- objects ---- */

static struct side member_of(struct side side, struct bytes name)
{
    return (struct side){tree_get(side.real, name), tree_get(side.shown, name)};
}

static void compare_objects(struct comparison *comparison, struct side before, struct side after)
{
    json_t *all = json_object(), *member;
    const char *name;
    size_t size, path_size = comparison->path.size;
    json_object_keylen_foreach(before.real, name, size, member)
        tree_set(all, bytes_of(name, size), json_null());
    json_object_keylen_foreach(after.real, name, size, member)
        tree_set(all, bytes_of(name, size), json_null());

    struct tree_member *members = tree_sorted_members(all);
    for (size_t i = 0; i < json_object_size(all); i++) {
        if (path_size > 0) buf_append_byte(&comparison->path, '.');
        if (is_word(members[i].name, "-_./"))
            buf_append_bytes(&comparison->path, members[i].name);
        else
            text_json_quote(&comparison->path, members[i].name, false);
        compare(comparison, member_of(before, members[i].name), member_of(after, members[i].name));
        comparison->path.size = path_size;
    }

    free(members);
    json_decref(all);
}

/* ---- lists, whose elements are never masked ---- */

static struct side element_of(json_t *list, size_t index)
{
    return (struct side){json_array_get(list, index), json_array_get(list, index)};
}

/* Returns an object that maps each element's field `key` to the element, in list order. Returns NULL unless that
 * field is a unique name in every element. */
static json_t *index_by_field(json_t *list, const char *key)
{
    json_t *elements = json_object();
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct bytes name = tree_text(json_object_get(json_array_get(list, i), key));
        if (is_word(name, "-_./:")) tree_set(elements, name, json_incref(json_array_get(list, i)));
    }
    if (json_object_size(elements) == json_array_size(list)) return elements;
    json_decref(elements);
    return NULL;
}

static void compare_named(struct comparison *comparison, json_t *before, json_t *after)
{
    size_t path_size = comparison->path.size;
    json_t *all = json_copy(before), *element;
    const char *name;
    json_object_update_missing(all, after);
    json_object_foreach(all, name, element)
    {
        json_t *old = json_object_get(before, name), *new = json_object_get(after, name);
        buf_printf(&comparison->path, "[%s]", name);
        compare(comparison, (struct side){old, old}, (struct side){new, new});
        comparison->path.size = path_size;
    }
    json_decref(all);
}

/* Compares lists by position. Their common suffix is skipped, so that one inserted or removed element is one change. */
static void compare_in_order(struct comparison *comparison, json_t *before, json_t *after)
{
    size_t old = json_array_size(before), new = json_array_size(after), path_size = comparison->path.size;
    while (old > 0 && new > 0 &&
           json_equal(json_array_get(before, old - 1), json_array_get(after, new - 1))) {
        old--;
        new --;
    }

    for (size_t i = 0; i < old || i < new; i++) {
        buf_printf(&comparison->path, "[%zu]", i);
        compare(comparison, element_of(i < old ? before : NULL, i), element_of(i < new ? after : NULL, i));
        comparison->path.size = path_size;
    }
}

static void compare_lists(struct comparison *comparison, json_t *before, json_t *after)
{
    static const char *const keys[] = {"name", "type", "ip"};
    size_t count = comparison->count;
    for (size_t i = 0; i < ARRAY_COUNT(keys) && comparison->count == count; i++) {
        json_t *old = index_by_field(before, keys[i]), *new = index_by_field(after, keys[i]);
        if (old != NULL && new != NULL) compare_named(comparison, old, new);
        json_decref(old);
        json_decref(new);
    }
    /* Fall back on comparing by position if the elements have no names, or only their order has changed. */
    if (comparison->count == count) compare_in_order(comparison, before, after);
}

static void compare(struct comparison *comparison, struct side before, struct side after)
{
    if (json_equal(before.real, after.real)) return;
    if (json_is_object(before.shown) && json_is_object(after.shown))
        compare_objects(comparison, before, after);
    else if (json_is_array(before.shown) && json_is_array(after.shown))
        compare_lists(comparison, before.shown, after.shown);
    else if (before.real != NULL || after.real != NULL)
        report(comparison, before, after);
}

/* ---- values ---- */

bool value_can_compare(const struct value *before, const struct value *after)
{
    if (before->is_damaged || after->is_damaged) return false;
    return json_is_object(before->shown) && json_is_object(after->shown);
}

void value_compare(const struct value *before, const struct value *after, value_change_fn *visit,
                   void *context)
{
    struct comparison comparison = {.visit = visit, .context = context};
    compare(&comparison, (struct side){before->tree, before->shown},
            (struct side){after->tree, after->shown});
    bool has_folded = before->folded != NULL || after->folded != NULL;
    if (comparison.count == 0 && has_folded && !json_equal(before->folded, after->folded))
        visit(context, &(struct value_change){.path = BYTES_LITERAL("metadata.managedFields"),
                                              .before = BYTES_LITERAL("(folded)"),
                                              .after = BYTES_LITERAL("(folded)")});
    buf_deinit(&comparison.path);
}

void value_write_change(const struct value_change *change, const char *arrow, struct buf *out)
{
    if (change->before.data == NULL) buf_append_string(out, "+ ");
    if (change->after.data == NULL) buf_append_string(out, "- ");
    buf_append_bytes(out, change->path);
    buf_append_byte(out, ' ');
    buf_append_bytes(out, change->before);
    if (change->before.data != NULL && change->after.data != NULL) buf_printf(out, " %s ", arrow);
    buf_append_bytes(out, change->after);
}

struct summary {
    const char *arrow;
    struct buf significant, routine;
};

static void summarize(void *context, const struct value_change *change)
{
    enum { LINE_BYTES = 1024 };
    struct summary *summary = context;
    bool is_routine =
        bytes_equal(change->path, BYTES_LITERAL("metadata.generation")) ||
        bytes_starts_with(change->path, BYTES_LITERAL("metadata.managedFields")) ||
        bytes_starts_with(change->path, BYTES_LITERAL("metadata.annotations.kubectl.kubernetes.io/last-"));
    struct buf *line = is_routine ? &summary->routine : &summary->significant;
    if (line->size >= LINE_BYTES) return;
    if (line->size > 0) buf_append_string(line, "; ");
    value_write_change(change, summary->arrow, line);
}

void value_write_summary(const struct value *before, const struct value *after, const char *arrow,
                         struct buf *out)
{
    if (before == NULL || !value_can_compare(before, after)) {
        value_write_label(after, out);
        return;
    }
    struct summary summary = {.arrow = arrow};
    value_compare(before, after, summarize, &summary);
    buf_append_bytes(out, buf_bytes(summary.significant.size > 0 ? &summary.significant : &summary.routine));
    if (summary.significant.size + summary.routine.size == 0) buf_append_string(out, "no field has changed");
    buf_deinit(&summary.significant);
    buf_deinit(&summary.routine);
}
