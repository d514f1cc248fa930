/* cp and mv: copy or rename a key, or all keys with a prefix. Both build and apply a plan
 * (transfer/plan.h). */
#include "api/keys.h"
#include "shell/base/progress.h"
#include "shell/commands/commands.h"
#include "shell/present/value_text.h"
#include "shell/transfer/dry_run.h"

#include <ctype.h>

static const struct flag copy_flags[] = {
    {"prefix", 0, FLAG_BOOL, "false", "treat both as prefixes: the first is replaced by the second", NULL},
    {"overwrite", 0, FLAG_BOOL, "false", "overwrite existing keys that have a different value", NULL},
    {"atomic", 0, FLAG_BOOL, "false", "change nothing unless everything fits in one transaction", NULL},
    DRY_RUN_FLAG,
    PROGRESS_FLAG,
    {0},
};

/* The state of a cp or mv. The plan has two changes for each key: the first writes the target, and the second
 * deletes the source (mv) or only checks that it is unchanged (cp). */
struct copy {
    struct plan plan;
    struct bytes from, to;
    bool moves, is_prefix;
};

static struct error *read_sources(struct copy *copy, struct records *sources)
{
    struct shell *shell = copy->plan.shell;
    TRY(plan_read(shell, copy->from, copy->is_prefix ? key_prefix_end(copy->from, shell->arena) : BYTES_EMPTY,
                  sources));
    if (sources->count > 0) return NULL;
    if (copy->is_prefix)
        return error_new(ERROR_NOT_FOUND, "no key starts with %s", value_line_text(copy->from, shell->arena));
    return error_new(ERROR_NOT_FOUND, "there is no key %s; --prefix selects all keys with that prefix",
                     value_line_text(copy->from, shell->arena));
}

static struct record *target_of(const struct copy *copy, const struct record *source)
{
    struct arena *arena = copy->plan.shell->arena;
    size_t rest = source->key.size - copy->from.size;
    uint8_t *key = arena_alloc(arena, copy->to.size + rest + 1);
    bytes_copy(key, copy->to);
    memcpy(key + copy->to.size, source->key.data + copy->from.size, rest);
    struct record *target = arena_alloc(arena, sizeof(*target));
    *target = *source;
    target->key = bytes_of(key, copy->to.size + rest);
    return target;
}

static struct error *make_plan(struct copy *copy)
{
    struct shell *shell = copy->plan.shell;
    struct records sources;
    TRY(read_sources(copy, &sources));

    struct plan targets = plan_of(shell);
    for (size_t i = 0; i < sources.count; i++) {
        const struct record *source = &sources.items[i], *target = target_of(copy, source);
        bool is_below_target = copy->to.size > copy->from.size && bytes_starts_with(source->key, copy->to);
        if (is_below_target || records_find(&sources, target->key) != NULL)
            return error_new(ERROR_INVALID, "%s is in both the source and the target",
                             value_line_text(is_below_target ? source->key : target->key, shell->arena));
        if (target->key.size == 0)
            return error_new(ERROR_INVALID, "the new name of %s would be empty",
                             value_line_text(source->key, shell->arena));
        plan_add(&targets, target->key, NULL, target);
    }

    TRY(plan_look_up(&targets));
    for (size_t i = 0; i < sources.count; i++) {
        const struct plan_change *target = &targets.changes[i];
        const struct record *source = &sources.items[i];
        bool is_there = plan_is_same(target->before, target->after);
        plan_add(&copy->plan, target->key, target->before, is_there ? target->before : target->after)
            ->with_next = true;
        plan_add(&copy->plan, source->key, source, copy->moves ? NULL : source);
    }
    return NULL;
}

static int confirm_copy(struct copy *copy, const struct invocation *line)
{
    struct shell *shell = copy->plan.shell;
    size_t replaced =
        flag_bool(&line->flags, "overwrite") ? 0 : plan_count(&copy->plan, PLAN_PENDING).changed;
    size_t count = copy->plan.count / 2;
    const char *existing =
        arena_printf(shell->arena, "%zu existing key%s", replaced, replaced == 1 ? "" : "s");
    if (shell->streams.confirm == NULL && replaced > 0)
        return shell_fail(shell, SHELL_FAILED,
                          "this would replace %s; --dry-run shows which, --overwrite does it", existing);
    bool is_large = copy->plan.count > PLAN_OPERATIONS && copy->plan.extent != PLAN_ATOMIC;
    if (shell->streams.confirm == NULL || (replaced == 0 && !is_large)) return SHELL_OK;
    plan_show(&copy->plan, PLAN_SHOWN_TO_ASK);
    if (is_large)
        shell_print(shell, "This many keys may need several transactions; other clients would see the "
                           "intermediate states.\n");
    bool agrees = shell_confirm(shell, "%s %zu key%s to %s%s%s?", copy->moves ? "Move" : "Copy", count,
                                count == 1 ? "" : "s", value_line_text(copy->to, shell->arena),
                                replaced > 0 ? ", and replace " : "", replaced > 0 ? existing : "");
    return agrees ? SHELL_OK : SHELL_FAILED;
}

static int apply(struct copy *copy, const struct invocation *line)
{
    struct plan *plan = &copy->plan;
    struct shell *shell = plan->shell;
    progress_begin(&plan->progress, shell, line, copy->moves ? "moving" : "copying", PROGRESS_KEYS);
    struct error *error = plan_apply(plan);
    progress_end(&plan->progress);

    size_t done = 0, count = plan->count / 2;
    for (size_t i = 0; i < plan->count; i += 2) done += plan->changes[i + copy->moves].state == PLAN_APPLIED;
    const char *verb = copy->moves ? "moved" : "copied";
    if (plan_show_conflicts(plan) > 0 && error == NULL)
        error = error_new(ERROR_OTHER, "keys were changed concurrently");
    if (error != NULL && done > 0)
        error = error_wrap(error, "only %zu of %zu keys were %s", done, count, verb);
    if (error != NULL) return shell_fail_error(shell, SHELL_FAILED, error);

    shell_print(shell, "%zu key%s %s", count, count == 1 ? "" : "s", verb);
    if (plan->transactions > 1)
        shell_print(shell, " in %zu transactions, so not atomically\n", plan->transactions);
    else
        shell_print(shell, " in one transaction\n");
    return SHELL_OK;
}

static int last_byte(struct bytes word)
{
    return word.size > 0 ? word.data[word.size - 1] : 0;
}

static const char *check_copy(const struct invocation *line)
{
    if (line->words.count != 2)
        return arena_printf(line->flags.arena, "%s takes two keys, or two prefixes with --prefix",
                            line->path);
    struct bytes from = line->words.items[0], to = line->words.items[1];
    if (bytes_equal(from, to)) return "the source and the target are the same";
    if (!flag_bool(&line->flags, "prefix")) {
        if (from.size == 0 || to.size == 0) return "a key cannot be empty";
        if (last_byte(to) == '/' && last_byte(from) != '/')
            return "the target is not a directory: give its full name";
        return NULL;
    }
    if ((last_byte(from) == '/' && isalnum(last_byte(to))) ||
        (last_byte(to) == '/' && isalnum(last_byte(from))))
        return "only one of the prefixes ends in a slash, so the new names would have a missing or extra "
               "slash";
    return NULL;
}

static int run_copy(struct shell *shell, const struct invocation *line)
{
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    struct copy copy = {.plan = plan_of(shell),
                        .from = line->words.items[0],
                        .to = line->words.items[1],
                        .moves = line->command == &command_mv,
                        .is_prefix = flag_bool(&line->flags, "prefix")};
    copy.plan.conflicts = PLAN_STOP;
    copy.plan.extent = flag_bool(&line->flags, "atomic") ? PLAN_ATOMIC : PLAN_ATOMIC_IF_IT_FITS;
    struct error *error = make_plan(&copy);
    if (error != NULL) return shell_fail_error(shell, SHELL_FAILED, error);
    if (flag_bool(&line->flags, "dry-run")) {
        plan_show(&copy.plan, SIZE_MAX);
        shell_print(shell, "%s\n", plan_summary(&copy.plan, PLAN_PENDING));
        return SHELL_OK;
    }
    status = confirm_copy(&copy, line);
    return status == SHELL_OK ? apply(&copy, line) : status;
}

#define COPY_DESCRIPTION                                                                                     \
    "Keys keep their values and leases. Whatever fits in one transaction (64 keys, unless the server's "     \
    "--max-txn-ops is raised) is done atomically; the result says whether it was. If someone changes "       \
    "one of the keys in the meantime, the command stops there."

const struct command command_cp = {
    .name = "cp",
    .topic = TOPIC_KEYS,
    .usage = "[options] <source> <target>",
    .summary = "Copies a key, or all keys with a prefix",
    .examples = "cp --prefix /app/ /staging/app/",
    .description = COPY_DESCRIPTION,
    .flags = copy_flags,
    .check = check_copy,
    .operand = OPERAND_PREFIX_WORD,
    .run = run_copy,
    .properties = COMMAND_SUPPORTS_DRY_RUN,
    .takes = {WORD_KEY, WORD_KEY},
};

const struct command command_mv = {
    .name = "mv",
    .topic = TOPIC_KEYS,
    .usage = "[options] <source> <target>",
    .summary = "Renames a key, or all keys with a prefix",
    .examples = "mv --prefix /app/ /shop/ --dry-run",
    .description = COPY_DESCRIPTION,
    .flags = copy_flags,
    .check = check_copy,
    .operand = OPERAND_PREFIX_WORD,
    .run = run_copy,
    .properties = COMMAND_SUPPORTS_DRY_RUN,
    .takes = {WORD_KEY, WORD_KEY},
};
