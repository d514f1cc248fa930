/* The help and the manual page, both made from the table of options. */
#include "server/options/options_internal.h"

#include "base/array.h"
#include "base/roff.h"

enum { TEXT_INDENT = 4 };

void options_usage(struct buf *out)
{
    static const char *const forms[][2] = {
        {"[flags]", "Run one member of a cluster. Each flag is also a variable, such as ETCD_DATA_DIR."},
        {"--version", "Print the version."},
        {"-h | --help", "List all options."},
        {"--config-file FILE",
         "Read options only from a YAML file, ignoring flags and environment variables."},
        {"gateway", "Run a TCP proxy that forwards connections to the members of a cluster."},
        {"grpc-proxy", "Run a gRPC proxy that combines the calls of many clients."},
        {"--check-config [--env-file FILE] [flags]",
         "Check the options, certificates and data directory without starting."},
    };
    buf_append_string(out, "Usage:\n");
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++) {
        buf_printf(out, "\n  etcd %s\n", forms[i][0]);
        help_text_lines(help_text_for(out, 0), TEXT_INDENT, forms[i][1]);
    }
}

/* Returns the group that begins with this option, or NULL. */
static const struct help_text_group *group_at(const struct option *option)
{
    for (const struct help_text_group *group = option_groups; group->first != NULL; group++)
        if (strcmp(group->first, option->name) == 0) return group;
    return NULL;
}

static const char *not_in_etcd_note(const struct option *option)
{
    return option->is_ours ? " Not in etcd." : "";
}

void options_help(struct buf *out)
{
    const struct help_text help = help_text_for(out, 0);
    struct arena *arena = arena_new();
    for (const struct option *option = option_table; option < option_table + option_count; option++) {
        const struct help_text_group *group = group_at(option);
        if (group != NULL) buf_printf(out, "\n%s:\n", group->title);
        if (group != NULL && group->example != NULL) {
            help_text_example(help, "etcd ", group->example);
            buf_append_byte(out, '\n');
        }
        if (option->help == NULL) continue;
        help_text_lines(help, 2, arena_printf(arena, "--%s '%s'", option->name, option->initial));
        help_text_lines(help, TEXT_INDENT,
                        arena_printf(arena, "%s%s", option->help, not_in_etcd_note(option)));
    }
    arena_free(arena);
}

/* ---- The manual page ---- */

/* Appends the option's key in the configuration file, unless it equals the flag's name. */
static void append_file_key(struct buf *out, const struct option *option)
{
    if (option->file == NULL) return;
    if (*option->file == '\0') {
        if (strcmp(option->name, "version") != 0 && strcmp(option->name, "config-file") != 0)
            buf_append_string(out, "Not available in the configuration file.\n");
        return;
    }
    buf_append_string(out, "In the configuration file");
    for (struct bytes rest = bytes_from_string(option->file); rest.size > 0;) {
        struct bytes part = bytes_split(&rest, '/');
        roff_printf(out, ": %.*s", (int)part.size, (const char *)part.data);
    }
    buf_append_string(out, ".\n");
}

static bool is_renamed_or_removed(const struct option *option)
{
    return option->help == NULL && strcmp(option->name, "help") != 0 && strcmp(option->name, "h") != 0;
}

static bool is_silently_ignored(const struct option *option)
{
    return option->use == OPTION_WITHOUT_EFFECT && option->text == NULL;
}

/* Explains in one sentence what a renamed or removed option does. */
static void append_replacement(struct buf *out, const struct option *option)
{
    roff_printf(out, ".TP\n.B --%s\n", option->name);
    if (option->use == OPTION_RENAMED)
        roff_printf(out, "Renamed to --%s.\n", option->other);
    else if (option->use == OPTION_GATE)
        roff_printf(out, "Sets the feature gate %s.\n", option->other);
    else if (option->use == OPTION_IMPLIES)
        roff_printf(out, "If true, the same as --%s=%s.\n", option->other, option->text);
    else if (option->use == OPTION_REFUSED)
        roff_printf(out, "Any value other than \"%s\" prevents startup: %s.\n", option->initial,
                    option->text);
    else
        roff_printf(out, "%s.\n", option->text);
}

static void append_earlier_names(struct buf *out)
{
    struct buf ignored = {0};
    buf_append_string(
        out, ".SH RENAMED AND REMOVED OPTIONS\nOptions of etcd 3.2 to 3.6 that were renamed or removed. "
             "Using one logs a warning.\n");
    for (const struct option *option = option_table; option < option_table + option_count; option++) {
        if (!is_renamed_or_removed(option)) continue;
        if (is_silently_ignored(option))
            buf_printf(&ignored, "%s--%s", ignored.size > 0 ? ", " : "", option->name);
        else
            append_replacement(out, option);
    }
    roff_printf(out, ".PP\nAccepted and silently ignored: %s.\n", buf_string(&ignored));
    buf_deinit(&ignored);
}

void options_manual(struct buf *out)
{
    for (const struct option *option = option_table; option < option_table + option_count; option++) {
        const struct help_text_group *group = group_at(option);
        if (group != NULL) roff_printf(out, ".SS %s\n", group->title);
        if (option->help == NULL) continue;
        roff_printf(out, ".TP\n.BI --%s =%s\n%s%s\n", option->name,
                    option->type == OPTION_BOOL ? "BOOL" : "VALUE", option->help, not_in_etcd_note(option));
        if (*option->initial != '\0') roff_printf(out, "Default: %s.\n", option->initial);
        append_file_key(out, option);
    }
    append_earlier_names(out);
}
