#include "tui/app/short_names.h"

#include "shell/present/value_text.h"

#include <assert.h>
#include <sys/param.h>

enum { PARTS_MAX = 8 };

/* The pieces of a shortened name that stay visible, in order. The first is a prefix of the name, the last a suffix. */
struct parts {
    struct part {
        size_t start, end;
    } items[PARTS_MAX];
    size_t count;
};

void short_names_deinit(struct short_names *names)
{
    buf_deinit(&names->text);
}

void short_names_add(struct short_names *names, struct bytes key)
{
    assert(names->count < CANVAS_SIZE_MAX);
    buf_reserve(&names->text, 1);
    value_format_line(key, &names->text);
    names->ends[names->count++] = names->text.size;
}

void short_names_add_text(struct short_names *names, struct bytes text)
{
    assert(names->count < CANVAS_SIZE_MAX);
    buf_reserve(&names->text, 1);
    buf_append_bytes(&names->text, text);
    names->ends[names->count++] = names->text.size;
}

static struct bytes name_at(const struct short_names *names, size_t index)
{
    size_t start = index == 0 ? 0 : names->ends[index - 1];
    return bytes_of(names->text.data + start, names->ends[index] - start);
}

static size_t character_start(struct bytes name, size_t at)
{
    while (at > 0 && at < name.size && (name.data[at] & 0xc0) == 0x80) at--;
    return at;
}

static size_t character_end(struct bytes name, size_t at)
{
    if (at < name.size) at++;
    while (at < name.size && (name.data[at] & 0xc0) == 0x80) at++;
    return at;
}

int short_names_width(const struct short_names *names)
{
    int most = 0;
    for (size_t i = 0; i < names->count; i++) most = MAX(most, canvas_measure(name_at(names, i)));
    return most;
}

/* Where a key's own name begins, with the slash before it. A slash at the end belongs to the name. */
static size_t own_name_start(struct bytes key)
{
    size_t at = key.size > 1 ? key.size - 2 : 0;
    while (at > 0 && key.data[at] != '/') at--;
    return at;
}

/* The directories that all keys share, without the last slash. */
static struct bytes shared_directories(const struct short_names *names)
{
    if (!names->are_keys || names->count == 0) return BYTES_EMPTY;
    struct bytes first = name_at(names, 0);
    size_t size = first.size;
    for (size_t i = 0; i < names->count; i++) {
        struct bytes key = name_at(names, i);
        if (key.size > 0) size = MIN(size, MIN(bytes_common_prefix(first, key), own_name_start(key) + 1));
    }
    while (size > 0 && first.data[size - 1] != '/') size--;
    return bytes_of(first.data, size > 0 ? size - 1 : 0);
}

int short_names_least_width(const struct short_names *names)
{
    return short_names_width(names) - MAX(canvas_measure(shared_directories(names)) - 1, 0);
}

void short_names_fit(struct short_names *names, const struct glyphs *glyphs, int width)
{
    struct bytes shared = shared_directories(names);
    int excess = short_names_width(names) - width;
    if (excess <= 0 || shared.size == 0) return;

    size_t dropped = 0;
    while (dropped < shared.size && canvas_measure(bytes_of(shared.data, dropped)) <= excess)
        dropped = character_end(shared, dropped);

    struct short_names rest = {.are_keys = true};
    for (size_t i = 0; i < names->count; i++) {
        struct bytes key = name_at(names, i);
        if (key.size > 0) buf_append_string(&rest.text, glyphs->ellipsis);
        short_names_add_text(&rest, bytes_skip(key, MIN(dropped, key.size)));
    }
    short_names_deinit(names);
    *names = rest;
}

static void write_parts(struct bytes name, const struct parts *parts, const struct glyphs *glyphs,
                        struct buf *out)
{
    size_t at = 0;
    buf_clear(out);
    for (const struct part *part = parts->items; part < parts->items + parts->count; part++) {
        if (part->start > character_end(name, at)) {
            buf_append_string(out, glyphs->ellipsis);
            at = part->start;
        }
        if (part->end <= at) continue;
        buf_append(out, name.data + at, part->end - at);
        at = part->end;
    }
}

/* Widens the parts in turn for as long as they fit. The end of the name grows twice as fast as its beginning, or
 * with `cuts_end` not at all. */
static void grow(struct bytes name, struct parts *parts, bool cuts_end, const struct canvas *canvas,
                 int width, struct buf *out)
{
    for (int round = 0; round < width; round++)
        for (size_t step = 2 * (parts->count - cuts_end); step-- > 0;) {
            struct part *part = &parts->items[step / 2], before = *part;
            if (step % 2 == 1 && step / 2 + 1 < parts->count)
                part->end = character_end(name, part->end);
            else if (step > 0 && part->start > part[-1].start)
                part->start = character_start(name, part->start - 1);

            write_parts(name, parts, canvas->glyphs, out);
            if (canvas_text_width(canvas, buf_bytes(out)) <= width) continue;
            *part = before;
            write_parts(name, parts, canvas->glyphs, out);
            return;
        }
}

/* The offset of a hidden character that would tell the name from another one, or SIZE_MAX if there is none. */
static size_t hidden_difference(const struct short_names *names, struct bytes name, const struct parts *parts)
{
    for (size_t i = 0; i < names->count; i++) {
        struct bytes other = name_at(names, i);
        size_t at = bytes_common_prefix(name, other);

        /* Two names can already be told apart if their visible endings differ. */
        size_t tail = name.size - parts->items[parts->count - 1].start;
        bool is_shown = at == name.size || other.size < tail ||
                        memcmp(name.data + name.size - tail, other.data + other.size - tail, tail) != 0;
        for (size_t k = 0; k < parts->count; k++)
            is_shown |= parts->items[k].start <= at && at < parts->items[k].end;
        if (!is_shown) return character_start(name, at);
    }
    return SIZE_MAX;
}

void short_names_draw(const struct short_names *names, size_t index, struct canvas *canvas, int x, int y,
                      int width, enum style style)
{
    struct bytes name = name_at(names, index);
    if (width <= 0 || canvas_text_width(canvas, name) <= width) {
        canvas_put(canvas, x, y, width, style, name);
        return;
    }

    size_t own = own_name_start(name);
    bool keeps_own_name = names->are_keys && canvas_text_width(canvas, bytes_skip(name, own)) < width;
    struct parts seeds = {{{0, 0}, {keeps_own_name ? own : name.size, name.size}}, 2};
    struct buf shown = {0};
    for (;;) {
        struct parts parts = seeds;
        grow(name, &parts, names->cuts_ends, canvas, width, &shown);
        size_t at = hidden_difference(names, name, &parts), place = seeds.count;
        if (at == SIZE_MAX || seeds.count == PARTS_MAX) break;
        for (; seeds.items[place - 1].start > at; place--) seeds.items[place] = seeds.items[place - 1];
        seeds.items[place] = (struct part){at, character_end(name, at)};
        seeds.count++;

        struct buf least = {0};
        write_parts(name, &seeds, canvas->glyphs, &least);
        bool fits = canvas_text_width(canvas, buf_bytes(&least)) <= width;
        buf_deinit(&least);
        if (!fits) break;
    }
    canvas_put(canvas, x, y, width, style, buf_bytes(&shown));
    buf_deinit(&shown);
}
