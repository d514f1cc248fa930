#include "tui/views/short_names.h"

#include "shell/present/value_text.h"

#include <assert.h>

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

    struct parts seeds = {{{0, 0}, {name.size, name.size}}, 2};
    struct buf shown = {0};
    for (;;) {
        struct parts parts = seeds;
        grow(name, &parts, names->cuts_ends, canvas, width, &shown);
        size_t at = hidden_difference(names, name, &parts), place = seeds.count;
        if (at == SIZE_MAX || seeds.count == PARTS_MAX) break;
        for (; seeds.items[place - 1].start > at; place--) seeds.items[place] = seeds.items[place - 1];
        seeds.items[place] = (struct part){at, character_end(name, at)};
        seeds.count++;
    }
    canvas_put(canvas, x, y, width, style, buf_bytes(&shown));
    buf_deinit(&shown);
}
