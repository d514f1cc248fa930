#include "tui/views/field.h"

#include "base/text.h"

struct bytes field_text(struct app *app, struct bytes value)
{
    return bytes_from_string(value_line_text(value, app_scratch(app)));
}

struct bytes field_bytes(struct app *app, const char *answer)
{
    struct buf text = {0};
    value_parse_line(bytes_from_string(answer), &text);
    return arena_take_bytes(app_scratch(app), &text);
}

const char *field_quoted(struct app *app, struct bytes text)
{
    struct buf out = {0};
    text_go_quote(&out, text);
    return arena_take_text(app_scratch(app), &out);
}

const char *field_word(struct app *app, const char *name)
{
    return field_quoted(app, bytes_from_string(name));
}
