#include "tui/views/field.h"

#include "base/text.h"
#include "shell/commands/kv_request.h"

#include <stdio.h>
#include <stdlib.h>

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

int64_t field_seconds(struct bytes answer)
{
    char text[32];
    int64_t number;
    if (answer.size == 0 || answer.size >= sizeof(text)) return 0;
    snprintf(text, sizeof(text), "%.*s", (int)answer.size, (const char *)answer.data);
    return kv_parse_ttl(text, &number) ? number : 0;
}

const char *field_check_seconds(struct bytes answer)
{
    return answer.size == 0 || field_seconds(answer) > 0 ? NULL : "not a duration: use 60, 10m or 1h";
}

int64_t field_granted_lease(struct app *app, const struct app_outcome *outcome)
{
    const char *output = arena_string(app_scratch(app), outcome->output);
    const char *id = strchr(output, ' '); /* etcd's format: "lease ID granted ..." */
    return outcome->status == 0 && id != NULL ? (int64_t)strtoull(id, NULL, 16) : 0;
}
