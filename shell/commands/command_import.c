/* import: writes the keys of a file to the cluster. It builds and applies a plan (transfer/plan.h). */
#include "api/keys.h"
#include "shell/base/progress.h"
#include "shell/commands/commands.h"
#include "shell/present/value_text.h"
#include "shell/transfer/dry_run.h"
#include "shell/transfer/record_file.h"

static const struct flag import_flags[] = {
    DRY_RUN_FLAG,
    {"keep-existing", 0, FLAG_BOOL, "false", "skip existing keys that have a different value", NULL},
    {"prefix", 0, FLAG_STRING, "", "import only the keys with this prefix", NULL},
    {"prune", 0, FLAG_BOOL, "false", "delete the keys with that prefix that are not in the file", NULL},
    {"force", 0, FLAG_BOOL, "false",
     "prune even if the file is incomplete, or the prefix covers more than it", NULL},
    {"without-leases", 0, FLAG_BOOL, "false", "put the keys without their leases, so that they never expire",
     NULL},
    RECORD_ENCODING_FLAG,
    {"max-txn-ops", 0, FLAG_UINT, "128",
     "maximum keys per transaction; reduced if the server rejects that many", NULL},
    PROGRESS_FLAG,
    {0},
};

struct import {
    struct plan plan;
    struct record_file file;
    struct bytes prefix;
    bool keeps_existing, prunes, is_forced;
    size_t same, skipped, outside;
};

static struct error *read_file(struct import *import, const struct invocation *line)
{
    struct shell *shell = import->plan.shell;
    const char *path = shell_input_path(shell, word_string(&line->words, 0));
    enum record_encoding encoding;
    record_encoding_parse(flag_string(&line->flags, "encoding"), &encoding);
    TRY(record_file_read(path, encoding, shell->arena, &import->file));
    if (import->file.overridden > 0)
        shell_print_error(
            shell, "Warning: the file has duplicate keys; the last record of each wins, and %zu %s skipped\n",
            import->file.overridden, import->file.overridden == 1 ? "is" : "are");

    bool drops_leases = flag_bool(&line->flags, "without-leases");
    for (size_t i = 0; i < import->file.records.count; i++) {
        struct record *record = &import->file.records.items[i];
        if (drops_leases) record->lease = 0;
        if (bytes_starts_with(record->key, import->prefix))
            plan_add(&import->plan, record->key, NULL, record);
        else
            import->outside++;
    }

    const char *incomplete = import->file.incomplete_reason;
    if (incomplete != NULL && import->prunes && !import->is_forced)
        return error_new(ERROR_INVALID,
                         "%s. Nothing was changed, because --prune would delete the keys that are missing; "
                         "if that is intended, add --force",
                         incomplete);
    if (incomplete != NULL) shell_print_error(shell, "Warning: %s\n", incomplete);
    if (import->prunes && import->plan.count == 0)
        return error_new(ERROR_INVALID, "the file has no key with this prefix, so --prune would delete them "
                                        "all; if that is intended, use del --prefix");
    return NULL;
}

/* Whether the key merely begins like the prefix, as /apple does for /app, rather than being that key or lying in that
 * directory. */
static bool is_beside_prefix(const struct import *import, struct bytes key)
{
    return key.size > import->prefix.size && key.data[import->prefix.size] != '/';
}

/* Fails if the file holds only the directory /app/, and --prefix=/app would also prune /apple. The first `in_file`
 * changes of the plan are the file's keys, and the rest are deletions. */
static struct error *check_prefix_fits_file(const struct import *import, size_t in_file)
{
    const struct plan *plan = &import->plan;
    if (import->prefix.size == 0 || bytes_ends_with(import->prefix, BYTES_LITERAL("/"))) return NULL;
    if (plan->changes[in_file - 1].key.size == import->prefix.size)
        return NULL; /* the file has only that key */
    size_t at = 0;
    while (at < plan->count && !is_beside_prefix(import, plan->changes[at].key)) at++;
    if (at < in_file || at == plan->count) return NULL;
    return error_new(
        ERROR_INVALID,
        "the prefix has no final slash, so --prune would also delete %s. Add the slash; if that is "
        "intended, add --force",
        value_line_text(plan->changes[at].key, plan->shell->arena));
}

/* For --prune: looks up the file's keys, and plans to delete the other keys. Deletions come last, so an import that
 * fails halfway has deleted nothing. */
static struct error *compare_with_prefix(struct import *import)
{
    struct plan *plan = &import->plan;
    struct records stored;
    TRY(plan_read(plan->shell, import->prefix, key_prefix_end(import->prefix, plan->shell->arena), &stored));
    size_t in_file = plan->count;
    for (size_t i = 0, at = 0; i < stored.count; i++) {
        const struct record *record = &stored.items[i];
        while (at < in_file && bytes_compare(plan->changes[at].key, record->key) < 0) at++;
        if (at < in_file && bytes_equal(plan->changes[at].key, record->key))
            plan->changes[at].before = record;
        else
            plan_add(plan, record->key, record, NULL);
    }
    return import->is_forced ? NULL : check_prefix_fits_file(import, in_file);
}

/* Fails unless all leases exist. A missing lease cannot be recreated, because the output of get has no
 * TTLs. */
static struct error *require_leases(struct plan *plan)
{
    TRY(plan_check_leases(plan));
    for (size_t i = 0; i < plan->count; i++)
        if (plan->changes[i].state == PLAN_LEASE_ENDED)
            return error_new(ERROR_OTHER,
                             "lease %llx does not exist here, and the output of get does not include its "
                             "TTL; use export, or import --without-leases",
                             (unsigned long long)plan->changes[i].after->lease);
    return NULL;
}

static struct error *make_plan(struct import *import)
{
    struct plan *plan = &import->plan;
    TRY(import->prunes ? compare_with_prefix(import) : plan_look_up(plan));

    size_t count = 0;
    for (size_t i = 0; i < plan->count; i++) {
        const struct plan_change *change = &plan->changes[i];
        if (plan_is_same(change->before, change->after))
            import->same++;
        else if (import->keeps_existing && change->before != NULL && change->after != NULL)
            import->skipped++;
        else
            plan->changes[count++] = *change;
    }
    plan->count = count;

    plan->conflicts = import->keeps_existing ? PLAN_SKIP : PLAN_OVERWRITE;
    plan->grants_leases = !import->file.is_from_get;
    for (size_t i = 0; i < count && plan->grants_leases; i++) {
        const struct record *record = plan->changes[i].after;
        if (record == NULL || record->lease == 0 || record->ttl > 0) continue;
        shell_print_error(plan->shell,
                          "Warning: the file has no ttl for lease %llx. Unless the lease exists here, its "
                          "keys expire soon after the import; --without-leases keeps them\n",
                          (unsigned long long)record->lease);
        break;
    }
    return plan->grants_leases ? NULL : require_leases(plan);
}

/* Fails if a record without a value would erase an existing value: its line may have been lost from the
 * file. */
static int check_missing_values(const struct plan *plan)
{
    for (size_t i = 0; i < plan->count; i++) {
        const struct record *before = plan->changes[i].before, *after = plan->changes[i].after;
        if (after != NULL && after->line_without_value > 0 && before != NULL && before->value.size > 0)
            return shell_fail(
                plan->shell, SHELL_BAD_INPUT,
                "line %zu: the record has no value, but its key has one. Write \"\" for an empty value",
                after->line_without_value);
    }
    return SHELL_OK;
}

static void show_counts(const struct import *import, enum plan_state state)
{
    struct shell *shell = import->plan.shell;
    struct plan_counts counts = plan_count(&import->plan, state);
    const char *would = state == PLAN_PENDING ? "would be " : "";
    shell_print(shell, "%zu %screated, %zu %schanged, %zu the same", counts.created, would, counts.changed,
                would, import->same + plan_total(plan_count(&import->plan, PLAN_ALREADY_DONE)));
    if (import->prunes) shell_print(shell, ", %zu %sdeleted", counts.deleted, would);
    if (import->keeps_existing)
        shell_print(shell, ", %zu left as they are",
                    import->skipped + plan_count(&import->plan, PLAN_CONFLICT).created);
    if (import->outside > 0) shell_print(shell, ", %zu outside the prefix", import->outside);
    shell_print(shell, "\n");
}

/* Sends the largest value first. If it exceeds the server's unknown size limit, the import fails before it changes
 * any key. */
static void put_largest_first(struct plan *plan)
{
    enum { LARGE = 16 * 1024 };
    for (size_t i = 1; i < plan->count && plan->changes[i].after != NULL; i++) {
        struct plan_change change = plan->changes[i];
        if (change.after->value.size < LARGE ||
            change.after->value.size <= plan->changes[0].after->value.size)
            continue;
        plan->changes[i] = plan->changes[0];
        plan->changes[0] = change;
    }
}

static int apply(struct import *import, const struct invocation *line)
{
    struct plan *plan = &import->plan;
    struct shell *shell = plan->shell;
    size_t deletions = plan_count(plan, PLAN_PENDING).deleted;
    if (deletions > 0 && shell->streams.confirm != NULL) {
        plan_show(plan, PLAN_SHOWN_TO_ASK);
        if (!shell_confirm(shell, "Import, and delete %zu key%s not in the file?", deletions,
                           deletions == 1 ? "" : "s"))
            return SHELL_FAILED;
    }

    put_largest_first(plan);
    progress_begin(&plan->progress, shell, line, "importing", PROGRESS_KEYS);
    struct error *error = plan_apply(plan);
    progress_end(&plan->progress);

    plan_show_conflicts(plan);
    if (error == NULL || plan->transactions > 0) show_counts(import, PLAN_APPLIED);
    if (error != NULL) return shell_fail_error(shell, SHELL_FAILED, error);
    if (plan_count(plan, PLAN_CONFLICT).deleted == 0) return SHELL_OK;
    return shell_fail(shell, SHELL_FAILED, "keys that were changed during the import were not pruned");
}

static const char *check_import(const struct invocation *line)
{
    uint64_t limit = flag_uint(&line->flags, "max-txn-ops");
    enum record_encoding encoding;
    if (line->words.count != 1) return "import takes one file written by export (-: standard input)";
    if (limit == 0 || limit > 100000) return "--max-txn-ops must be between 1 and 100000";
    if (!record_encoding_parse(flag_string(&line->flags, "encoding"), &encoding))
        return "--encoding must be base64 or text";
    if (flag_bool(&line->flags, "prune") && !flag_changed(&line->flags, "prefix"))
        return "--prune needs to know where it may delete: add --prefix=/app/, or --prefix='' for all keys";
    return NULL;
}

static int run_import(struct shell *shell, const struct invocation *line)
{
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    struct import import = {
        .plan = plan_of(shell),
        .prefix = bytes_from_string(flag_string(&line->flags, "prefix")),
        .keeps_existing = flag_bool(&line->flags, "keep-existing"),
        .prunes = flag_bool(&line->flags, "prune"),
        .is_forced = flag_bool(&line->flags, "force"),
    };
    import.plan.operations_max = (size_t)flag_uint(&line->flags, "max-txn-ops");

    struct progress progress;
    progress_begin(&progress, shell, line, "checking", PROGRESS_KEYS);
    struct error *mistake = read_file(&import, line), *error = mistake == NULL ? make_plan(&import) : NULL;
    progress_end(&progress);
    if (mistake != NULL) return shell_fail_error(shell, SHELL_BAD_INPUT, mistake);
    if (error != NULL) return shell_fail_error(shell, SHELL_FAILED, error);
    status = check_missing_values(&import.plan);
    if (status != SHELL_OK) return status;

    if (!flag_bool(&line->flags, "dry-run")) return apply(&import, line);
    plan_show(&import.plan, SIZE_MAX);
    show_counts(&import, PLAN_PENDING);
    return SHELL_OK;
}

const struct command command_import = {
    .name = "import",
    .topic = TOPIC_BACKUP,
    .usage = "[options] <file>",
    .summary = "Imports the keys written by export",
    .examples = "import app.json --dry-run",
    .description =
        "Reads JSON, YAML or the output of get -w json, and checks all of it before writing. Existing keys "
        "get the value from the file, even if theirs is newer; --keep-existing skips them. Leases that no "
        "longer exist are granted again with their old ids, and kept alive until the import ends. "
        "--prune refuses an export that has broken off, and empty input.",
    .flags = import_flags,
    .check = check_import,
    .operand = OPERAND_SOURCE_WORD,
    .run = run_import,
    .properties = COMMAND_SUPPORTS_DRY_RUN,
    .takes = {WORD_FILE},
};
