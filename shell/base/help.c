#include "shell/base/help.h"

#include "api/release.h"
#include "base/cstring.h"
#include "base/roff.h"
#include "base/wrap.h"

#include <assert.h>
#include <config.h>
#include <ctype.h>
#include <stdlib.h>

enum { TAB = 8, TWO_COLUMNS_MAX = 200 };

/* Two columns. Tabs align the second one after the longest cell of the first. */
struct two_columns {
    const char *left[TWO_COLUMNS_MAX];
    const char *right[TWO_COLUMNS_MAX];
    size_t count;
};

static void columns_add(struct two_columns *columns, const char *left, const char *right)
{
    assert(columns->count < TWO_COLUMNS_MAX);
    columns->left[columns->count] = left;
    columns->right[columns->count++] = right;
}

static void columns_write(struct buf *out, const struct two_columns *columns, const char *indent)
{
    size_t width = 0;
    for (size_t i = 0; i < columns->count; i++)
        if (strlen(columns->left[i]) + 1 > width) width = strlen(columns->left[i]) + 1;
    width = (width + TAB - 1) / TAB * TAB;
    for (size_t i = 0; i < columns->count; i++) {
        buf_printf(out, "%s%s", indent, columns->left[i]);
        for (size_t at = strlen(columns->left[i]); at < width; at = (at / TAB + 1) * TAB)
            buf_append_byte(out, '\t');
        buf_printf(out, "%s\n", columns->right[i]);
    }
}

static int by_name(const void *a, const void *b)
{
    const struct flag_value *left = a, *right = b;
    return strcmp(left->flag->name, right->flag->name);
}

static const char *flag_text(const struct flag_value *value, struct arena *arena)
{
    const struct flag *flag = value->flag;
    const char *start = flag->shorthand != 0 ? arena_printf(arena, "  -%c, --%s", flag->shorthand, flag->name)
                                             : arena_printf(arena, "      --%s", flag->name);
    switch (flag->type) {
    case FLAG_BOOL:
        return arena_printf(arena, "%s[=%s]", start, flag->initial);
    case FLAG_STRING:
        return arena_printf(arena, "%s=\"%s\"", start, flag->initial);
    case FLAG_STRINGS:
        return arena_printf(arena, "%s=[%s]", start, flag->initial);
    case FLAG_INT:
    case FLAG_INT32:
    case FLAG_UINT:
    case FLAG_DURATION:
        break;
    }
    return arena_printf(arena, "%s=%s", start, flag->initial);
}

/* The options of the command itself, or those inherited from its parents. */
static void write_options(struct buf *out, const struct flag_set *flags, bool inherited, struct arena *arena)
{
    struct flag_value *sorted = arena_alloc(arena, flags->count * sizeof(*sorted));
    memcpy(sorted, flags->values, flags->count * sizeof(*sorted));
    qsort(sorted, flags->count, sizeof(*sorted), by_name);
    struct two_columns columns = {.count = 0};
    for (size_t i = 0; i < flags->count; i++)
        if (sorted[i].inherited == inherited)
            columns_add(&columns, flag_text(&sorted[i], arena), sorted[i].flag->help);
    columns_write(out, &columns, "");
}

struct listing {
    struct arena *arena;
    struct two_columns columns;
};

static void list_command(void *context, const struct command_path *path)
{
    struct listing *listing = context;
    columns_add(&listing->columns, command_path_text(path, listing->arena), command_of(path)->summary);
}

/* The commands below this one, sorted. At the root they have their group's name in front. */
static void write_commands(struct buf *out, const struct command *command, struct arena *arena)
{
    struct listing listing = {.arena = arena};
    command_visit(command, list_command, &listing);
    struct two_columns *columns = &listing.columns;
    const char *(*rows)[2] = arena_alloc(arena, columns->count * sizeof(*rows));
    for (size_t i = 0; i < columns->count; i++) {
        rows[i][0] = columns->left[i];
        rows[i][1] = columns->right[i];
    }
    qsort(rows, columns->count, sizeof(*rows), compare_strings);
    for (size_t i = 0; i < columns->count; i++) {
        columns->left[i] = rows[i][0];
        columns->right[i] = rows[i][1];
    }
    columns_write(out, columns, "\t");
}

static void write_description(struct buf *out, const char *description)
{
    buf_append_string(out, "DESCRIPTION:\n");
    for (const char *line = description; *line != 0;) {
        size_t length = strcspn(line, "\n");
        buf_printf(out, "\t%.*s\n", (int)length, line);
        line += length + (line[length] == '\n');
    }
    buf_append_byte(out, '\n');
}

static const char *usage_line(const struct command_path *path, struct arena *arena)
{
    const struct command *command = command_of(path);
    const char *names = command_path_text(path, arena);
    return arena_printf(arena, "%s%s%s%s%s [flags]", path->steps[0]->name, names[0] != 0 ? " " : "", names,
                        command->usage[0] != 0 ? " " : "", command->usage);
}

void help_page(struct buf *out, const struct command_path *path, struct arena *arena)
{
    const struct command *command = command_of(path);
    struct flag_set flags;
    command_flags(path, arena, true, &flags);
    bool root = path->depth == 1;
    buf_printf(out, "NAME:\n\t%s - %s\n\n", root ? command->name : command_path_text(path, arena),
               command->summary);
    buf_printf(out, "USAGE:\n\t%s\n\n", usage_line(path, arena));
    if (root) buf_printf(out, "VERSION:\n\t%s\n\n", release_from_environment()->version);
    if (command->children != NULL) {
        buf_printf(out, "API VERSION:\n\t%s\n\n\nCOMMANDS:\n", release_from_environment()->api_level);
        write_commands(out, command, arena);
        buf_append_byte(out, '\n');
    }
    if (command->description != NULL) write_description(out, command->description);
    buf_append_string(out, "OPTIONS:\n");
    write_options(out, &flags, false, arena);
    /* The root's own options are the global options. */
    if (!root) buf_append_string(out, "\nGLOBAL OPTIONS:\n");
    write_options(out, &flags, true, arena);
    buf_append_byte(out, '\n');
}

void help_global_options(struct buf *out, struct arena *arena)
{
    struct flag_set flags = command_root_flags(&command_root, arena);
    buf_append_string(out, "Every command takes these options:\n\n");
    write_options(out, &flags, true, arena);
}

static const char *type_word(enum flag_type type)
{
    static const char *const words[] = {
        [FLAG_BOOL] = "",      [FLAG_STRING] = " string", [FLAG_STRINGS] = " strings",   [FLAG_INT] = " int",
        [FLAG_INT32] = " int", [FLAG_UINT] = " uint",     [FLAG_DURATION] = " duration",
    };
    return words[type];
}

/* Indented lines "--name type help (default ...)", for the inherited flags or for the others. */
static void write_flag_lines(struct buf *out, struct flag_set *flags, bool inherited, bool defaults,
                             struct arena *arena)
{
    size_t width = 0;
    const char **cells = arena_alloc(arena, flags->count * sizeof(*cells));
    qsort(flags->values, flags->count, sizeof(*flags->values), by_name);
    for (size_t i = 0; i < flags->count; i++) {
        const struct flag *flag = flags->values[i].flag;
        const char *start = flag->shorthand != 0 ? arena_printf(arena, "-%c, ", flag->shorthand) : "    ";
        cells[i] = arena_printf(arena, "  %s--%s%s", start, flag->name, type_word(flag->type));
        if (flags->values[i].inherited == inherited && strlen(cells[i]) > width) width = strlen(cells[i]);
    }
    for (size_t i = 0; i < flags->count; i++) {
        const struct flag *flag = flags->values[i].flag;
        if (flags->values[i].inherited != inherited) continue;
        buf_printf(out, "%-*s   %s", (int)width, cells[i], flag->help);
        bool is_text = flag->type == FLAG_STRING, is_shown = flag->initial != NULL && flag->initial[0] != 0;
        if (defaults && is_shown && flag->type != FLAG_BOOL && strcmp(flag->initial, "0") != 0)
            buf_printf(out, is_text ? " (default \"%s\")" : " (default %s)", flag->initial);
        buf_append_byte(out, '\n');
    }
}

void help_operation_usage(struct buf *out, const struct command_path *path, struct arena *arena)
{
    const struct command *command = command_of(path);
    struct flag_set flags;
    command_flags(path, arena, false, &flags);
    buf_printf(out, "Usage:\n   %s %s [flags]\n\nFlags:\n", command->name, command->usage);
    write_flag_lines(out, &flags, false, false, arena);
    buf_append_byte(out, '\n');
}

static void write_children(struct buf *out, const struct command *command)
{
    enum { NAME_WIDTH = 11 };
    buf_append_string(out, "Available Commands:\n");
    for (size_t i = 0; command->children[i] != NULL; i++)
        buf_printf(out, "  %-*s %s\n", NAME_WIDTH, command->children[i]->name, command->children[i]->summary);
    buf_append_byte(out, '\n');
}

void help_usage(struct buf *out, const struct command_path *path, struct arena *arena)
{
    const struct command *command = command_of(path);
    const char *root = path->steps[0]->name, *names = command_path_text(path, arena);
    const char *program = arena_printf(arena, "%s%s%s", root, names[0] != 0 ? " " : "", names);
    struct flag_set flags;
    command_flags(path, arena, true, &flags);
    if (command->children != NULL)
        buf_printf(out, "Usage:\n  %s [command]\n\n", program);
    else
        buf_printf(out, "Usage:\n  %s%s%s [flags]\n\n", program, command->usage[0] != 0 ? " " : "",
                   command->usage);
    if (command->children != NULL) write_children(out, command);
    buf_append_string(out, "Flags:\n");
    write_flag_lines(out, &flags, false, true, arena);
    if (path->depth > 1) buf_append_string(out, "\nGlobal Flags:\n");
    write_flag_lines(out, &flags, true, true, arena);
    if (command->children != NULL)
        buf_printf(out, "\n\"%s [command] --help\" explains one of them.\n", program);
}

const char *help_version(const struct command *root, bool with_release, struct arena *arena)
{
    const struct release *release = release_from_environment();
    return arena_printf(arena, "%s version: %s\nAPI version: %s\n%s", root->name, release->version,
                        release->api_level,
                        with_release ? PACKAGE_NAME " release: " PACKAGE_VERSION "\n" : "");
}

/* The commands by topic, on a few lines. */
static void write_overview(struct buf *out, const struct command *root)
{
    enum { NAME = 11, WIDTH = 78 };
    static const char *const names[COMMAND_TOPICS] = {
        [TOPIC_KEYS] = "keys",   [TOPIC_LEASES] = "leases", [TOPIC_CLUSTER] = "cluster",
        [TOPIC_USERS] = "users", [TOPIC_SHELL] = "others",
    };
    static const enum command_topic order[] = {TOPIC_KEYS, TOPIC_LEASES, TOPIC_CLUSTER, TOPIC_USERS,
                                               TOPIC_SHELL};
    for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++) {
        struct buf commands = {0};
        for (const struct command *const *child = root->children; *child != NULL; child++)
            if ((*child)->topic == order[i]) buf_printf(&commands, "%s  ", (*child)->name);
        for (const char *rest = buf_string(&commands), *title = names[order[i]]; *rest != 0; title = "") {
            struct bytes line = bytes_trim_end(wrap_next(&rest, (struct wrap){.columns = WIDTH - NAME}), " ");
            buf_printf(out, "%-*s%.*s\n", NAME, title, (int)line.size, (const char *)line.data);
        }
        buf_deinit(&commands);
    }
    buf_append_string(out, "\nhelp COMMAND explains a command, options lists the global options,\n"
                           "\\? lists the shell's own commands.\n");
}

void help_short_page(struct buf *out, const struct command_path *path, struct arena *arena)
{
    const struct command *command = command_of(path);
    if (path->depth == 1) {
        write_overview(out, command);
        return;
    }
    struct flag_set flags;
    command_flags(path, arena, false, &flags);
    const char *names = command_path_text(path, arena);
    buf_printf(out, "%s%s%s\n    %s\n\n", names, command->usage[0] != 0 ? " " : "", command->usage,
               command->summary);
    for (size_t i = 0; command->children != NULL && command->children[i] != NULL; i++)
        buf_printf(out, "  %s %s %s\n      %s\n", names, command->children[i]->name,
                   command->children[i]->usage, command->children[i]->summary);
    if (command->description != NULL) buf_printf(out, "%s\n", command->description);
    if (command->children == NULL) write_flag_lines(out, &flags, false, true, arena);
}

/* ---- man page */

static void man_flags(struct buf *out, const struct flag_set *flags, bool inherited, struct arena *arena)
{
    for (size_t i = 0; i < flags->count; i++) {
        const struct flag_value *value = &flags->values[i];
        if (value->inherited != inherited || strcmp(value->flag->name, "help") == 0) continue;
        const char *text = flag_text(value, arena);
        buf_append_string(out, ".TP\n.B ");
        roff_text(out, text + strspn(text, " "));
        buf_append_byte(out, '\n');
        roff_text(out, value->flag->help);
        buf_append_byte(out, '\n');
    }
}

struct man {
    struct buf *out;
    struct arena *arena;
};

static void man_command(void *context, const struct command_path *path)
{
    struct man *man = context;
    const struct command *command = command_of(path);
    buf_append_string(man->out, ".SS ");
    roff_text(man->out, command_path_text(path, man->arena));
    buf_append_byte(man->out, ' ');
    roff_text(man->out, command->usage);
    buf_append_byte(man->out, '\n');
    roff_text(man->out, command->summary);
    buf_append_string(man->out, ".\n");
    if (command->description != NULL) {
        buf_append_string(man->out, ".PP\n");
        roff_text(man->out, command->description);
        buf_append_byte(man->out, '\n');
    }
    struct flag_set flags;
    command_flags(path, man->arena, false, &flags);
    man_flags(man->out, &flags, false, man->arena);
    man_flags(man->out, &flags, true, man->arena);
}

static void upper_case(struct buf *out, const char *text)
{
    for (; *text != 0; text++) buf_append_byte(out, (uint8_t)toupper((unsigned char)*text));
}

void help_man_page(struct buf *out, const struct help_manual *manual, struct arena *arena)
{
    const char *name = manual->root->name;
    struct flag_set flags = command_root_flags(manual->root, arena);
    buf_printf(out, ".\\\" Made from %s's command table; do not edit.\n.TH ", name);
    upper_case(out, name);
    buf_append_string(out, " 1 \"\" \"" PACKAGE_NAME "\" \"User Commands\"\n");
    buf_printf(out, ".SH NAME\n%s \\- %s\n", name, manual->title);
    buf_printf(out, ".SH SYNOPSIS\n.B %s\n%s\n", name, manual->synopsis);
    buf_printf(out, ".SH DESCRIPTION\n.B %s\n%s", name, manual->description);
    buf_append_string(out, ".SH OPTIONS\n");
    man_flags(out, &flags, true, arena);
    buf_append_string(out, ".SH COMMANDS\n");
    struct man man = {out, arena};
    command_visit(manual->root, man_command, &man);
    for (const struct help_section *section = manual->sections; section->title != NULL; section++)
        buf_printf(out, ".SH %s\n%s", section->title, section->text);
}
