#include "tui/views/field.h"

#include "base/text.h"
#include "shell/present/value_text.h"

const char *field_check_bytes(struct bytes answer)
{
    return value_check_line(answer);
}

struct bytes field_bytes(struct arena *arena, const char *answer)
{
    struct buf text = {0};
    value_parse_line(bytes_from_string(answer), &text);
    return arena_take_bytes(arena, &text);
}

const char *field_quoted(struct arena *arena, struct bytes text)
{
    struct buf out = {0};
    text_go_quote(&out, text);
    return arena_take_text(arena, &out);
}

const char *field_word(struct arena *arena, const char *name)
{
    return field_quoted(arena, bytes_from_string(name));
}
