#include "base/help_text.h"

#include "base/roff.h"
#include "base/wrap.h"

#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { COLUMNS_MIN = 40, COLUMNS_DEFAULT = 80, COLUMNS_MAX = 120 };
enum { INDENT = 2, GAP = 2, INDENT_BELOW = 8, TEXT_WIDTH_MIN = 32, FLAG_WIDTH = 22 };

struct help_text help_text_for(struct buf *out, size_t columns)
{
    struct winsize size;
    const char *variable = getenv("COLUMNS");
    if (columns == 0 && ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0) columns = size.ws_col;
    if (columns == 0 && variable != NULL) columns = strtoul(variable, NULL, 10);
    if (columns == 0) columns = COLUMNS_DEFAULT;
    if (columns < COLUMNS_MIN) columns = COLUMNS_MIN;
    return (struct help_text){out, columns < COLUMNS_MAX ? (int)columns : COLUMNS_MAX};
}

/* Writes the text wrapped and indented. `used` columns of the first line are already filled. */
static void write_lines(struct help_text help, int used, int indent, const char *text)
{
    const struct wrap wrap = {help.columns - indent, .breaks_at_newline = true, .keeps_long_words = true};
    for (; *text != 0; used = 0) {
        struct bytes line = wrap_next(&text, wrap);
        buf_printf(help.out, "%*s%.*s\n", line.size > 0 ? indent - used : 0, "", (int)line.size,
                   (const char *)line.data);
    }
}

void help_text_lines(struct help_text help, int indent, const char *text)
{
    write_lines(help, 0, indent, text);
}

void help_text_row(struct help_text help, const char *name, int width, const char *text)
{
    int used = INDENT + (int)strlen(name), indent = INDENT + width + GAP;
    if (help.columns - indent < TEXT_WIDTH_MIN) indent = INDENT_BELOW;
    bool is_beside = used + GAP <= indent;
    buf_printf(help.out, "%*s%s%s", INDENT, "", name, is_beside ? "" : "\n");
    write_lines(help, is_beside ? used : 0, indent, text);
}

void help_text_example(struct help_text help, const char *program, const char *arguments)
{
    int used = INDENT + (int)strlen(program);
    buf_printf(help.out, "%*s%s", INDENT, "", program);
    for (; *arguments != 0; used = 2 * INDENT) {
        const struct wrap wrap = {help.columns - used - (int)strlen(" \\"), .keeps_long_words = true};
        buf_append_bytes(help.out, wrap_next(&arguments, wrap));
        if (*arguments != 0) buf_printf(help.out, " \\\n%*s", 2 * INDENT, "");
    }
    buf_append_byte(help.out, '\n');
}

/* Sets `name` to something like "-w, --write-out TEXT", and `text` to the flag's help with its default. */
static void describe_flag(const struct flag *flag, struct buf *name, struct buf *text)
{
    static const char *const values[] = {
        [FLAG_BOOL] = "",    [FLAG_STRING] = " TEXT", [FLAG_STRINGS] = " LIST",  [FLAG_INT] = " N",
        [FLAG_INT32] = " N", [FLAG_UINT] = " N",      [FLAG_DURATION] = " TIME",
    };
    buf_clear(name);
    if (flag->shorthand != 0) buf_printf(name, "-%c, ", flag->shorthand);
    buf_printf(name, "--%s%s", flag->name, values[flag->type]);

    buf_clear(text);
    buf_append_string(text, flag->help);
    if (flag->initial[0] != 0 && strcmp(flag->initial, flag->type == FLAG_BOOL ? "false" : "0") != 0)
        buf_printf(text, " (default %s)", flag->initial);
}

void help_text_flags(struct help_text help, const struct flag *flags, const char *end)
{
    struct buf name = {0}, text = {0};
    for (const struct flag *flag = flags; flag != NULL && flag->name != NULL; flag++) {
        if (end != NULL && strcmp(flag->name, end) == 0) break;
        describe_flag(flag, &name, &text);
        help_text_row(help, buf_string(&name), FLAG_WIDTH, buf_string(&text));
    }
    buf_deinit(&name);
    buf_deinit(&text);
}

void help_text_manual_flags(struct buf *out, const struct flag *flags)
{
    struct buf name = {0}, text = {0};
    for (const struct flag *flag = flags; flag != NULL && flag->name != NULL; flag++) {
        describe_flag(flag, &name, &text);
        roff_printf(out, ".TP\n.B %s\n%s\n", buf_string(&name), buf_string(&text));
    }
    buf_deinit(&name);
    buf_deinit(&text);
}
