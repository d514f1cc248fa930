/* A filter and two values, separated by zero bytes. The values are coloured, compared, searched and drawn. */
#include "tests/fuzz/fuzz.h"
#include "tui/app/short_names.h"
#include "tui/data/filter.h"
#include "tui/data/value_paint.h"
#include "tui/views/text_box.h"

enum { TYPED_MAX = 24, WIDTH = 20, HEIGHT = 5 };

bool fuzz_seed(size_t number, struct buf *out)
{
    const struct bytes seeds[] = {
        BYTES_LITERAL("^a.*\\d+$ !x\0a: 1\nb: [x, 'ü'] # c\n\0a: 2 \nb: |\n  text\r\n"),
        BYTES_LITERAL("\"a b\" (x|y){2}\0{\"a b\":[1,\"xy\"]}\0{\"a b\": [1, \"xy\"]}\n")};
    if (number < 2) buf_append_bytes(out, seeds[number]);
    return number < 2;
}

static struct bytes next_part(struct bytes *rest)
{
    const uint8_t *end = bytes_find_byte(*rest, 0);
    struct bytes part = end == NULL ? *rest : bytes_of(rest->data, (size_t)(end - rest->data));
    *rest = end == NULL ? BYTES_EMPTY : bytes_of(end + 1, rest->size - part.size - 1);
    return part;
}

static void search_and_draw(struct text_box *box, struct bytes typed, struct canvas *canvas)
{
    char text[TYPED_MAX + 1] = {0};
    bytes_copy(text, bytes_of(typed.data, typed.size < TYPED_MAX ? typed.size : TYPED_MAX));
    struct filter *filter = filter_new(text);
    struct filter_match match = {0, 0};
    for (size_t from = 0; filter_find(filter, buf_bytes(&box->text.text), from, &match); from = match.end) {
        FUZZ_CHECK(from <= match.start && match.start < match.end && match.end <= box->text.text.size);
        if (from == 0) text_box_reveal(box, match.start, canvas->glyphs, WIDTH);
    }
    text_box_draw(box, canvas, 0, 0, WIDTH);
    filter_free(filter);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes after = bytes_of(data, size), typed = next_part(&after), before = next_part(&after);
    const struct value_look look = {.columns = WIDTH, .glyphs = glyphs_get(false)};
    struct canvas canvas = {.width = 0};
    struct text_box box = {.height = HEIGHT};
    canvas_resize(&canvas, WIDTH, HEIGHT, look.glyphs);

    struct value *value = value_decode(typed, after, 0, &look.options);
    value_paint(&box.text, value, WIDTH);
    value_free(value);
    value_paint_diff(&box.text, typed, before, after, &look);
    size_t size_before = box.text.text.size;
    value_paint_change(&box.text, typed, before, after, 1, &look);
    FUZZ_CHECK(box.text.text.size > size_before && box.text.text.size == box.text.colours.size);
    text_box_split(&box, look.glyphs, size % 2 == 0 ? WIDTH : 0);
    search_and_draw(&box, typed, &canvas);

    struct short_names names = {.count = 0};
    short_names_add(&names, before);
    short_names_add(&names, after);
    short_names_draw(&names, 0, &canvas, 0, 0, (int)(size % WIDTH), STYLE_NORMAL);
    short_names_deinit(&names);
    text_box_deinit(&box);
    canvas_deinit(&canvas);
    return 0;
}
