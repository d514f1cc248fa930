#include "shell/base/help.h"

#include "api/release.h"
#include "base/array.h"
#include "base/roff.h"
#include "base/wrap.h"

#include <config.h>
#include <ctype.h>

enum { INDENT = 2, TAB = 8, NAME_WIDTH = 19 };

#define NEEDS_CETCD_NOTE "Needs " PACKAGE_NAME " members; the original etcd does not offer it."

static const struct topic {
    const char *title;
    struct {
        const char *command, *summary;
    } elsewhere[3]; /* related commands of other programs or the shell, also listed under this topic */
} topics[COMMAND_TOPICS] = {
    [TOPIC_KEYS] = {"Read and write keys", {{"ls", "In the shell: lists keys like a directory"}}},
    [TOPIC_TROUBLE] = {"Find out what is wrong", {{"etcdtop", "Shows the cluster live, on a full screen"}}},
    [TOPIC_PAST] = {"See and undo changes",
                    {{"\\history KEY", "In the shell: earlier values, and who changed them (*)"}}},
    [TOPIC_BACKUP] = {"Back up and transfer data",
                      {{"etcd --backup-dir *", "Makes the members back up by themselves"},
                       {"etcdutl restore", "Restores a whole cluster from a backup"},
                       {"etcdutl doctor", "Checks a backup, or a member that does not start"}}},
    [TOPIC_SPACE] = {.title = "Free space, in this order"},
    [TOPIC_CLIENTS] = {.title = "Find and stop a client"},
    [TOPIC_MEMBERS] = {.title = "Change members and settings"},
    [TOPIC_ACCESS] = {"Control access",
                      {{"etcdutl cert", "Makes, renews and rotates certificates"},
                       {"etcdutl auth", "Resets a forgotten root password"}}},
    [TOPIC_LEASES] = {.title = "Coordinate programs"},
    [TOPIC_RESTORE] = {"Check and restore backups",
                       {{"etcdctl snapshot", "Makes a backup"},
                        {"etcdctl revert", "Restores some keys, while the cluster runs"}}},
    [TOPIC_REPAIR] = {.title = "Repair a stopped member"},
    [TOPIC_CERTIFICATES] = {.title = "Make and rotate certificates"},
    [TOPIC_FILES] = {"Inspect and maintain files",
                     {{"etcdctl get --from", "Reads the keys in a backup or data directory"}}},
    [TOPIC_OTHER] = {.title = "Other"},
};

struct page {
    struct help_text help;
    struct arena *arena;
    const char *program; /* what is typed before a command: "etcdctl ", or nothing in the shell */
    bool needs_footnote;
};

static const char *synopsis(const struct command_path *path, struct arena *arena)
{
    const char *names = command_path_text(path, arena), *usage = command_of(path)->usage;
    return arena_printf(arena, "%s%s%s", names, names[0] != 0 && usage[0] != 0 ? " " : "", usage);
}

/* Whether the command, or the group that contains it, needs cetcd members and does not work with etcd. */
static bool needs_cetcd_members(const struct command_path *path)
{
    unsigned properties = 0;
    for (size_t i = 0; i < path->depth; i++) properties |= path->steps[i]->properties;
    return (properties & COMMAND_NEEDS_OURS) != 0;
}

/* The flags that the command has from its group, or NULL. */
static const struct flag *group_flags(const struct command_path *path)
{
    return path->depth > 1 ? path->steps[1]->inherited : NULL;
}

/* ---- Lists of commands ---- */

static void write_row(struct page *page, const struct command_path *path, const char *more,
                      const char *summary)
{
    const char *name = arena_printf(page->arena, "%s%s%s", command_path_text(path, page->arena), more,
                                    needs_cetcd_members(path) ? " *" : "");
    help_text_row(page->help, name, NAME_WIDTH, summary);
    page->needs_footnote |= needs_cetcd_members(path);
}

/* Writes the rows that a top-level command and its subcommands have under `topic`. Subcommands without a
 * topic of their own share one row. */
static void write_topic_rows(struct page *page, const struct command_path *path, enum command_topic topic)
{
    const struct command *command = command_of(path);
    const char *names = NULL, *before = command->summary;
    for (const struct command *const *child = command->children; child != NULL && *child != NULL; child++) {
        if ((*child)->topic == TOPIC_NONE)
            names =
                names == NULL ? (*child)->name : arena_printf(page->arena, "%s, %s", names, (*child)->name);
        if ((*child)->topic != topic) continue;
        write_row(page, &(struct command_path){{path->steps[0], command, *child}, 3}, "", (*child)->summary);
        before = "Also";
    }

    if (command->topic != topic) return;
    if (command->children == NULL) write_row(page, path, "", command->summary);
    if (names != NULL) write_row(page, path, " ...", arena_printf(page->arena, "%s: %s", before, names));
}

static void write_topic(struct page *page, const struct command *root, enum command_topic number)
{
    const struct topic *topic = &topics[number];
    struct buf *out = page->help.out;
    size_t start = out->size;
    buf_printf(out, "\n%s:\n", topic->title);
    size_t without_rows = out->size;
    for (const struct command *const *child = root->children; *child != NULL; child++)
        write_topic_rows(page, &(struct command_path){{root, *child}, 2}, number);

    if (out->size == without_rows) { /* drop the heading: this program has no commands on the topic */
        out->size = start;
        return;
    }
    for (size_t i = 0; i < ARRAY_COUNT(topic->elsewhere) && topic->elsewhere[i].command != NULL; i++)
        help_text_row(page->help, topic->elsewhere[i].command, NAME_WIDTH, topic->elsewhere[i].summary);
}

static void list_command(void *page, const struct command_path *path)
{
    write_row(page, path, "", command_of(path)->summary);
}

/* ---- Pages ---- */

static void write_section(const struct page *page, const char *title, const char *text)
{
    buf_printf(page->help.out, "\n%s:\n", title);
    help_text_lines(page->help, INDENT, text);
}

/* The first sections are indented by a tab, as in etcd, because scripts look for them. */
static void write_head(struct help_text help, const char *title, const char *text)
{
    buf_printf(help.out, "%s:\n\t", title);
    wrap_append(help.out, text, TAB, (struct wrap){help.columns - TAB, .keeps_long_words = true});
    buf_append_byte(help.out, '\n');
}

static void write_examples(void *context, const struct command_path *path)
{
    const struct page *page = context;
    for (struct bytes rest = bytes_from_string(command_of(path)->examples); rest.size > 0;) {
        const char *line = arena_string(page->arena, bytes_split(&rest, '\n'));
        if (line[0] == '#')
            help_text_lines(page->help, INDENT, line);
        else
            help_text_example(page->help, page->program, line);
    }
}

static void write_overview(struct page *page, const struct command *root)
{
    for (enum command_topic topic = TOPIC_NONE + 1; topic < COMMAND_TOPICS; topic++)
        write_topic(page, root, topic);
    if (page->program[0] == 0) return;
    write_section(page, "OPTIONS", "");
    help_text_flags(page->help, root->inherited,
                    root == &command_root ? command_global_groups[1].first : NULL);
    help_text_flags(page->help, root->flags, NULL);
}

static void write_details(struct page *page, const struct command_path *path)
{
    const struct command *command = command_of(path), *root = path->steps[0];
    if (command->children != NULL) {
        write_section(page, "COMMANDS", "");
        command_visit_below(path, list_command, page);
    }
    write_section(page, "EXAMPLES", "");
    command_visit_below(path, write_examples, page);
    if (command->description != NULL) write_section(page, "DESCRIPTION", command->description);

    /* etcdctl has too many global options to repeat them on each page. */
    const struct flag *globals = root != &command_root ? root->inherited : NULL;
    if (command->flags != NULL || group_flags(path) != NULL || globals != NULL)
        write_section(page, "OPTIONS", "");
    help_text_flags(page->help, command->flags, NULL);
    help_text_flags(page->help, group_flags(path), NULL);
    help_text_flags(page->help, globals, NULL);
}

static void write_footer(const struct page *page, const struct command_path *path)
{
    struct buf text = {0};
    if (page->needs_footnote) buf_append_string(&text, "\n* " NEEDS_CETCD_NOTE);
    if (command_of(path)->children != NULL)
        buf_printf(&text, "\n`%shelp COMMAND` shows a command's examples and options.", page->program);
    if (path->steps[0] == &command_root)
        buf_printf(&text, "\n`%soptions` lists all global options, such as --endpoints and -w json.",
                   page->program);
    if (path->depth == 1 && page->program[0] == 0)
        buf_append_string(&text, "\n\\? lists the shell's own commands.");
    help_text_lines(page->help, 0, buf_string(&text));
    buf_deinit(&text);
}

void help_page(struct help_text help, const struct command_path *path, bool is_in_shell, struct arena *arena)
{
    const struct command *command = command_of(path), *root = path->steps[0];
    struct page page = {help, arena, is_in_shell ? "" : arena_printf(arena, "%s ", root->name), false};
    const char *name = command == root ? root->name : command_path_text(path, arena);
    if (command != root || !is_in_shell) {
        write_head(help, "NAME", arena_printf(arena, "%s - %s", name, command->summary));
        if (needs_cetcd_members(path) && command->children == NULL)
            help_text_lines(help, TAB, NEEDS_CETCD_NOTE);
        write_head(help, "\nUSAGE", arena_printf(arena, "%s%s", page.program, synopsis(path, arena)));
    }
    if (command == &command_root && !is_in_shell) {
        write_head(help, "\nVERSION", release_from_environment()->version);
        write_head(help, "\nAPI VERSION", release_from_environment()->api_level);
    }

    if (command == root)
        write_overview(&page, root);
    else
        write_details(&page, path);
    write_footer(&page, path);
}

void help_global_options(struct buf *out, struct arena *arena)
{
    const struct flag_set flags = command_root_flags(&command_root, arena);
    buf_append_string(out, "Every command takes these options:\n");
    for (const struct help_text_group *group = command_global_groups; group->first != NULL; group++) {
        buf_printf(out, "\n%s:\n", group->title);
        help_text_flags(help_text_for(out, 0), flag_find(&flags, group->first)->flag, group[1].first);
    }
}

void help_usage(struct buf *out, const struct command_path *path, struct arena *arena)
{
    const struct help_text help = help_text_for(out, 0);
    buf_printf(out, "Usage:\n  %s %s [flags]\n\nFlags:\n", path->steps[0]->name, synopsis(path, arena));
    help_text_flags(help, command_of(path)->flags, NULL);
    help_text_flags(help, group_flags(path), NULL);
    help_text_flags(help, path->steps[0]->inherited, NULL);
    buf_append_byte(out, '\n');
}

const char *help_version(const struct command *root, bool with_release, struct arena *arena)
{
    const struct release *release = release_from_environment();
    return arena_printf(arena, "%s version: %s\nAPI version: %s\n%s", root->name, release->version,
                        release->api_level,
                        with_release ? PACKAGE_NAME " release: " PACKAGE_VERSION "\n" : "");
}

/* ---- The manual page ---- */

static void man_command(void *context, const struct command_path *path)
{
    const struct page *page = context;
    const struct command *command = command_of(path);
    struct buf *out = page->help.out, examples = {0};
    roff_printf(out, ".SS %s\n%s.\n%s", synopsis(path, page->arena), command->summary,
                needs_cetcd_members(path) ? NEEDS_CETCD_NOTE "\n" : "");
    if (command->description != NULL) roff_printf(out, ".PP\n%s\n", command->description);

    write_examples(&(struct page){{&examples, page->help.columns}, page->arena, page->program, false}, path);
    roff_printf(out, ".PP\n.nf\n%s.fi\n", buf_string(&examples));
    buf_deinit(&examples);
    help_text_manual_flags(out, command->flags);
    help_text_manual_flags(out, group_flags(path));
}

const char *help_man_page(const struct help_manual *manual, struct arena *arena)
{
    enum { EXAMPLE_COLUMNS = 70 };
    const char *name = manual->root->name;
    struct buf out = {0};
    buf_printf(&out, ".\\\" Made from %s's command table; do not edit.\n.TH ", name);
    for (const char *at = name; *at != 0; at++) buf_append_byte(&out, (uint8_t)toupper((unsigned char)*at));
    buf_append_string(&out, " 1 \"\" \"" PACKAGE_NAME "\" \"User Commands\"\n");
    buf_printf(&out, ".SH NAME\n%s \\- %s\n", name, manual->title);
    buf_printf(&out, ".SH SYNOPSIS\n.B %s\n%s\n", name, manual->synopsis);
    buf_printf(&out, ".SH DESCRIPTION\n.B %s\n%s", name, manual->description);

    buf_append_string(&out, ".SH OPTIONS\n");
    help_text_manual_flags(&out, manual->root->inherited);
    buf_append_string(&out, ".SH COMMANDS\n");
    struct page page = {{&out, EXAMPLE_COLUMNS}, arena, arena_printf(arena, "%s ", name), false};
    command_visit(manual->root, man_command, &page);
    for (const struct help_section *section = manual->sections; section->title != NULL; section++)
        buf_printf(&out, ".SH %s\n%s", section->title, section->text);
    return arena_take_text(arena, &out);
}
