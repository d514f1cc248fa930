/* etcdctl context list, set, use, unset and delete: they edit the file that base/context.h describes. */
#include "base/arena_text.h"
#include "base/escape.h"
#include "base/json_writer.h"
#include "base/text.h"
#include "shell/base/context.h"
#include "shell/base/shell.h"
#include "shell/commands/commands.h"

#include <errno.h>
#include <limits.h>
#include <unistd.h>

static void write_json(const struct contexts *contexts, struct buf *out)
{
    buf_append_byte(out, '[');
    for (size_t i = 0; i < contexts->count; i++) {
        const struct context *context = &contexts->items[i];
        json_open(out, NULL, '{');
        json_add_string(out, "name", context->name);
        json_add_bool(out, "current", strcmp(context->name, contexts->current) == 0);
        for (size_t k = 0; k < CONTEXT_OPTIONS; k++)
            if (context->values[k] != NULL) json_add_string(out, context_options[k], context->values[k]);
        json_close(out, '}');
    }
    buf_append_string(out, "]\n");
}

static void write_lines(const struct contexts *contexts, struct arena *arena, struct buf *out)
{
    int width = 0;
    for (size_t i = 0; i < contexts->count; i++)
        if ((int)strlen(contexts->items[i].name) > width) width = (int)strlen(contexts->items[i].name);
    for (size_t i = 0; i < contexts->count; i++) {
        const struct context *context = &contexts->items[i];
        const char *mark = strcmp(context->name, contexts->current) == 0 ? "*" : " ";
        escape_line(out, bytes_from_string(arena_printf(arena, "%s %-*s ", mark, width, context->name)));
        for (size_t k = 0; k < CONTEXT_OPTIONS; k++)
            if (context->values[k] != NULL)
                escape_line(out, bytes_from_string(arena_printf(arena, " --%s=%s", context_options[k],
                                                                context->values[k])));
        buf_append_byte(out, '\n');
    }
}

static int run_list(struct shell *shell, const struct invocation *line)
{
    struct contexts contexts;
    struct error *error = contexts_read(&contexts, shell->arena, shell->environment);
    if (error != NULL) return shell_status_of(shell, SHELL_FAILED, error);
    struct buf out = {0};
    if (strcmp(flag_string(&line->flags, "write-out"), "json") == 0)
        write_json(&contexts, &out);
    else
        write_lines(&contexts, shell->arena, &out);
    shell_print_bytes(shell, buf_bytes(&out));
    if (out.size == 0) shell_note(shell, "none");
    if (contexts.current[0] != 0 && contexts_find(&contexts, contexts.current) == NULL)
        shell_print_error(
            shell,
            "Warning: %s names %s as current, but has no such context; choose one with `context use`\n",
            contexts.path, arena_escape_line(shell->arena, contexts.current));
    buf_deinit(&out);
    return SHELL_OK;
}

/* Copies an option from the command line into the context. Paths are made absolute, because the context may
 * be used from any directory. */
static struct error *copy_option(struct arena *arena, const struct flag_value *value,
                                 enum context_option option, struct context *context)
{
    struct buf text = {0};
    for (size_t i = 0; value->flag->type == FLAG_STRINGS && i < value->list_size; i++)
        buf_printf(&text, "%s%s", i > 0 ? "," : "", value->list[i]);
    if (value->flag->type != FLAG_STRINGS) flag_value_text(&text, value);
    const char *taken = text.size == 0 ? NULL : arena_string(arena, buf_bytes(&text));
    bool is_text = text_is_utf8(buf_bytes(&text));
    buf_deinit(&text);
    if (!is_text) return error_new(ERROR_INVALID, "--%s is not UTF-8", value->flag->name);
    if (taken != NULL && (option == CONTEXT_CACERT || option == CONTEXT_CERT || option == CONTEXT_KEY)) {
        char folder[PATH_MAX];
        if (access(taken, F_OK) != 0 && errno == ENOENT)
            return error_system(errno, "--%s %s", value->flag->name, taken);
        if (taken[0] != '/' && getcwd(folder, sizeof(folder)) != NULL)
            taken = arena_printf(arena, "%s/%s", folder, taken);
    }
    context->values[option] = taken;
    return NULL;
}

static bool is_name(const char *name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.@:/";
    return name[0] != 0 && name[0] != '-' && name[strspn(name, allowed)] == 0;
}

static struct error *set_context(struct shell *shell, const struct invocation *line,
                                 struct contexts *contexts, const char *name)
{
    struct context *context = contexts_find(contexts, name);
    if (context == NULL && !is_name(name))
        return error_new(ERROR_INVALID, "a context name can contain only letters, digits and - _ . @ : /");
    if (context == NULL && contexts->count == CONTEXTS_MAX)
        return error_new(ERROR_LIMIT, "there are %d contexts already", CONTEXTS_MAX);
    if (context == NULL) *(context = &contexts->items[contexts->count++]) = (struct context){.name = name};
    for (enum context_option i = 0; i < CONTEXT_OPTIONS; i++)
        if (flag_changed(&line->flags, context_options[i]))
            TRY(copy_option(shell->arena, flag_find(&line->flags, context_options[i]), i, context));
    if (flag_changed(&line->flags, "password") || flag_changed(&line->flags, "auth-jwt-token") ||
        (context->values[CONTEXT_USER] != NULL && strchr(context->values[CONTEXT_USER], ':') != NULL))
        return error_new(
            ERROR_INVALID,
            "a context does not store a password: use --user=NAME alone, and you will be prompted for it");
    if (!context_names_cluster(context)) return error_new(ERROR_INVALID, "a context needs --endpoints");
    if ((context->values[CONTEXT_CERT] == NULL) != (context->values[CONTEXT_KEY] == NULL))
        return error_new(ERROR_INVALID, "--cert and --key must be used together");
    TRY(contexts_write(contexts));
    shell_print(shell, "Context %s is saved\n", name);
    return NULL;
}

static struct error *use_context(struct shell *shell, const struct invocation *line,
                                 struct contexts *contexts, const char *name)
{
    (void)line;
    if (name[0] != 0 && contexts_find(contexts, name) == NULL) return contexts_not_found(contexts, name);
    contexts->current = name;
    TRY(contexts_write(contexts));
    if (name[0] == 0)
        shell_print(shell, "No context is current%s\n",
                    shell->streams.follows_context ? "; this session stays on its cluster" : "");
    else if (shell->streams.follows_context)
        shell_print(shell, "Context %s is current, for this session too\n", name);
    else
        shell_print(
            shell,
            "etcdtop, diagnose, bundle and the interactive shell start with %s now. Other commands need "
            "--context=%s or ETCDCTL_CONTEXT=%s.\n",
            name, name, name);
    return NULL;
}

static struct error *delete_context(struct shell *shell, const struct invocation *line,
                                    struct contexts *contexts, const char *name)
{
    (void)line;
    struct context *context = contexts_find(contexts, name);
    if (context == NULL) return contexts_not_found(contexts, name);
    contexts->count--;
    memmove(context, context + 1, (size_t)(contexts->items + contexts->count - context) * sizeof(*context));
    if (strcmp(contexts->current, name) == 0) contexts->current = "";
    TRY(contexts_write(contexts));
    shell_print(shell, "Context %s is deleted\n", name);
    return NULL;
}

typedef struct error *change_fn(struct shell *shell, const struct invocation *line, struct contexts *contexts,
                                const char *name);

static int run_change(struct shell *shell, const struct invocation *line, change_fn *change, size_t names)
{
    struct contexts contexts;
    if (line->words.count != names)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s takes %s", line->path,
                          names == 1 ? "one name" : "no name");
    struct error *error = contexts_read(&contexts, shell->arena, shell->environment);
    if (error == NULL) error = change(shell, line, &contexts, names == 1 ? word_string(&line->words, 0) : "");
    return shell_status_of(shell, SHELL_FAILED, error);
}

static int run_set(struct shell *shell, const struct invocation *line)
{
    return run_change(shell, line, set_context, 1);
}

static int run_use(struct shell *shell, const struct invocation *line)
{
    return run_change(shell, line, use_context, 1);
}

static int run_unset(struct shell *shell, const struct invocation *line)
{
    return run_change(shell, line, use_context, 0);
}

static int run_delete(struct shell *shell, const struct invocation *line)
{
    return run_change(shell, line, delete_context, 1);
}

static const struct command context_list = {.name = "list",
                                            .usage = "",
                                            .summary = "Lists the contexts; * marks the current one",
                                            .examples = "context list",
                                            .run = run_list,
                                            .properties = COMMAND_ONLY_READS | COMMAND_IS_LOCAL};
static const struct command context_set = {
    .name = "set",
    .usage = "<name> [options]",
    .summary = "Creates or updates a context from --endpoints, --cacert, --cert, --key and --user",
    .examples = "context set staging --endpoints 10.0.0.1:2379 --user alice",
    .description = "It also stores --far-members and --standby-members, which are comma-separated lists. An "
                   "empty value removes the option. A password is never stored; you are prompted for it.",
    .run = run_set,
    .properties = COMMAND_IS_LOCAL};
static const struct command context_use = {
    .name = "use",
    .usage = "<name>",
    .summary = "Sets the context for etcdtop, diagnose, bundle and the interactive shell",
    .examples = "context use staging",
    .description = "In the interactive shell or a script, it also applies to the lines that follow. Other "
                   "commands use a context only with --context or ETCDCTL_CONTEXT.",
    .run = run_use,
    .properties = COMMAND_IS_LOCAL | COMMAND_CHANGES_CLUSTER};
static const struct command context_unset = {.name = "unset",
                                             .usage = "",
                                             .summary = "Unsets the current context",
                                             .examples = "context unset",
                                             .run = run_unset,
                                             .properties = COMMAND_IS_LOCAL};
static const struct command context_delete = {.name = "delete",
                                              .usage = "<name>",
                                              .summary = "Deletes a context",
                                              .examples = "context delete staging",
                                              .run = run_delete,
                                              .properties = COMMAND_IS_LOCAL};

static const struct command *const children[] = {&context_list,  &context_set,    &context_use,
                                                 &context_unset, &context_delete, NULL};

const struct command command_context = {
    .name = "context",
    .topic = TOPIC_OTHER,
    .usage = "<subcommand>",
    .summary = "Saves a cluster's endpoints and certificates under a name",
    .children = children,
};
