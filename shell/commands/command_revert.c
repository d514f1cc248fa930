/* revert: restores keys to an earlier state, read from the cluster's history or from a backup. It builds and
 * applies a plan (transfer/plan.h), which transfer/kube_revert.h adapts to Kubernetes. */
#include "accounting/locks.h"
#include "api/keys.h"
#include "api/message.h"
#include "base/arena_text.h"
#include "base/array.h"
#include "base/duration.h"
#include "base/number.h"
#include "shell/base/time_flag.h"
#include "shell/commands/commands.h"
#include "shell/commands/inspection.h"
#include "shell/present/value_text.h"
#include "shell/transfer/dry_run.h"
#include "shell/transfer/key_reader.h"
#include "shell/transfer/kube_revert.h"
#include "tools/source/source.h"

#include "rpc.pb-c.h"

enum { SAMPLES_MAX = 16, SEARCHED_REVISIONS = 10000 };

static const struct flag revert_flags[] = {
    {"prefix", 0, FLAG_BOOL, "false", "all keys with the given prefix", NULL},
    {"namespace", 'n', FLAG_STRING, "", "restore this Kubernetes namespace as it was before its deletion",
     NULL},
    CLUSTER_AT_FLAG("at", "restore the keys as they were at this time"),
    {"rev", 0, FLAG_INT, "0", "restore the keys as they were at this revision", NULL},
    {"from", 0, FLAG_STRING, "", "read the keys from this backup, archive or stopped member's directory",
     NULL},
    {"overwrite", 0, FLAG_BOOL, "false", "also restore keys that now have a different value", NULL},
    {"prune", 0, FLAG_BOOL, "false", "also delete keys that did not exist then", NULL},
    {"without-leases", 0, FLAG_BOOL, "false",
     "also restore keys whose lease has ended; they will never expire", NULL},
    {"force", 0, FLAG_BOOL, "false", "restore Kubernetes objects in spite of warnings", NULL},
    {"settle", 0, FLAG_DURATION, "5s",
     "how long to wait before checking that Kubernetes has kept its objects", NULL},
    {"yes", 'y', FLAG_BOOL, "false", "do not ask for confirmation", NULL},
    DRY_RUN_FLAG,
    {0},
};

struct revert {
    struct plan plan;
    struct kube_revert kube;
    const struct invocation *line;
    struct bytes key, range_end;
    int64_t revision; /* the revision to restore; 0: the newest one in --from */
    struct records old;
    struct words missed; /* keys deleted shortly before the namespace, which are therefore not restored */
    int64_t missed_revision;
    /* counts of keys left alone, because they have another value, have another lease, or are new */
    size_t changed, moved, added;
    size_t expired, locks; /* counts of keys left out, because their lease has ended, or they are locks */
};

/* ---- Checking that --from shares the cluster's history ---- */

static bool is_same_write(const struct record *a, const struct record *b)
{
    return bytes_equal(a->key, b->key) && a->mod_revision == b->mod_revision && plan_is_same(a, b);
}

/* Samples the cluster's writes at or after revert->revision, and sets *agree if the backup has them too.
 * Diverged histories never rejoin, so a shared write shows that both agree up to that revision. */
static struct error *compare_samples(const struct revert *revert, struct bulk_client stored, bool *agree)
{
    struct shell *shell = revert->plan.shell;
    Etcdserverpb__RangeRequest one = ETCDSERVERPB__RANGE_REQUEST__INIT, all = one;
    Etcdserverpb__RangeResponse *samples = NULL, *found = NULL;
    one.key = all.key = all.range_end = message_binary(KEY_OPEN_END);
    TRY(bulk_error(bulk_range(stored, &one, shell->arena, &found)));
    all.min_mod_revision = revert->revision;
    all.max_mod_revision = found->header->revision;
    all.limit = SAMPLES_MAX;
    TRY(bulk_error(bulk_range(plan_client(shell), &all, shell->arena, &samples)));
    for (size_t i = 0; i < samples->n_kvs; i++) {
        one.key = samples->kvs[i]->key;
        TRY(bulk_error(bulk_range(stored, &one, shell->arena, &found)));
        if (found->n_kvs == 0) return NULL;
        const struct record live = record_of(samples->kvs[i]), saved = record_of(found->kvs[0]);
        if (!is_same_write(&live, &saved)) return NULL;
    }
    *agree = samples->n_kvs > 0;
    return NULL;
}

/* Checks that the backup and the cluster have the same keys at revert->revision. The keys differ if the
 * backup is from another cluster, or from before a restore. */
static struct error *check_history(const struct revert *revert, struct bulk_client stored)
{
    struct shell *shell = revert->plan.shell;
    struct records live = {0};
    struct error *unread = keys_read_range(plan_client(shell), revert->key, revert->range_end,
                                           revert->revision, SIZE_MAX, shell->arena, &live);
    bool agree = unread == NULL && live.count == revert->old.count;
    for (size_t i = 0; agree && i < live.count; i++)
        agree = is_same_write(&live.items[i], &revert->old.items[i]);
    if (unread != NULL) error_free(compare_samples(revert, stored, &agree));
    const char *advice = unread == NULL ? "but with different keys: this is from another cluster, or from "
                                          "before a restore. Leave out --from, or use --rev"
                                        : "but no key shows that this has the same history. Use that --rev, "
                                          "unless this is from another cluster "
                                          "or from before a restore";
    error_free(unread);
    if (agree) return NULL;
    return error_new(ERROR_NOT_FOUND, "it has no record of that time. The cluster had revision %lld then, %s",
                     (long long)revert->revision, advice);
}

/* ---- Reading the keys' earlier state ---- */

static struct time_flags time_flags_of(const struct revert *revert)
{
    return (struct time_flags){"at", "rev", .keys = {revert->key, revert->range_end}};
}

/* Resolves --at to revert->revision. The files of --from may not know the time (a snapshot never does), so
 * the cluster is asked next. *asks_cluster is set if that was necessary. */
static struct error *find_revision(struct revert *revert, struct bulk_client bulk, bool *asks_cluster)
{
    struct shell *shell = revert->plan.shell;
    const struct times_source sources[] = {{bulk.client, bulk.timeout},
                                           {shell->client, shell->command_timeout}};
    struct times_found found;
    TRY(time_flag_resolve(shell, revert->line, sources, ARRAY_COUNT(sources), time_flags_of(revert), &found));
    revert->revision = found.answer.lower.revision;
    *asks_cluster = found.asked > 1;
    return NULL;
}

/* Improves `error` when the cluster resolved --at to a revision that the files of --from lack. If the files
 * have a gap at that time, returns an error that offers their nearest states instead. */
static struct error *offer_nearest_stored_states(const struct revert *revert, struct bulk_client bulk,
                                                 struct error *error)
{
    const struct times_source files = {bulk.client, bulk.timeout};
    struct times_found found;
    struct error *choice =
        time_flag_resolve(revert->plan.shell, revert->line, &files, 1, time_flags_of(revert), &found);
    if (found.answer.doubt == TIME_NOT_RECORDED) {
        error_free(error);
        error = error_new(ERROR_NOT_FOUND, "%s\nThe cluster had revision %lld then, which the files lack.",
                          choice->text, (long long)revert->revision);
    }
    error_free(choice);
    return error;
}

static struct error *read_old_keys(struct revert *revert, struct bulk_client bulk, bool asks_cluster)
{
    struct shell *shell = revert->plan.shell;
    struct error *error = NULL;
    bool chooses_revision = revert->kube.space.size > 0 && revert->revision == 0;
    if (revert->kube.space.size > 0)
        error = kube_revert_find_revision(&revert->kube, bulk, &revert->revision);
    if (error == NULL)
        error = keys_read_range(bulk, revert->key, revert->range_end, revert->revision, SIZE_MAX,
                                shell->arena, &revert->old);
    if (error == NULL) kube_revert_read_past(&revert->kube, bulk, &revert->old);
    if (error == NULL && chooses_revision)
        revert->missed_revision =
            kube_revert_find_missed(&revert->kube, bulk, revert->revision, &revert->missed);
    if (error == NULL) return asks_cluster ? check_history(revert, bulk) : NULL;
    if (asks_cluster) error = offer_nearest_stored_states(revert, bulk, error);

    if (bulk.client != shell->client &&
        strstr(error->text, api_error_text(API_ERROR_FUTURE_REVISION)) != NULL) {
        error_free(error);
        return error_new(ERROR_NOT_FOUND,
                         "it ends before revision %lld; without --at and --rev you get its newest state",
                         (long long)revert->revision);
    }
    if (strstr(error->text, api_error_text(API_ERROR_COMPACTED)) == NULL) return error;
    error_free(error);
    return error_new(ERROR_NOT_FOUND, "revision %lld has been compacted%s", (long long)revert->revision,
                     bulk.client == shell->client ? "; --from PATH takes the keys from a backup or an archive"
                                                  : " there, too; use an older backup");
}

static struct error *read_stored(struct revert *revert, const char *path)
{
    struct source *source = NULL;
    struct client_options options;
    struct blocking_client *client = NULL;
    struct client_error *no_login = NULL;
    TRY(shell_open_stored(revert->plan.shell, path, &source, &options));
    struct error *error = blocking_new(&options, &client, &no_login);

    const struct bulk_client bulk = {.client = client, .timeout = HOUR};
    bool asks_cluster = false;
    if (error == NULL && flag_changed(&revert->line->flags, "at"))
        error = find_revision(revert, bulk, &asks_cluster);
    if (error == NULL) error = read_old_keys(revert, bulk, asks_cluster);
    blocking_free(client);
    source_close(source);
    return error == NULL ? NULL : error_wrap(error, "%s", path);
}

/* Reads the cluster's history, or its backup archive if the revision is compacted. */
static struct error *read_history(struct revert *revert)
{
    struct shell *shell = revert->plan.shell;
    const struct times_source cluster = {shell->client, shell->command_timeout};
    const struct time_flags flags = time_flags_of(revert);
    struct found_archive archive = {0};
    struct error *error =
        flag_changed(&revert->line->flags, "at")
            ? time_flag_find_past(shell, revert->line, cluster, flags, &revert->revision, &archive)
            : time_flag_open_archive(shell, cluster, flags.keys, revert->revision, &archive);

    const struct bulk_client archived = {.client = archive.client, .timeout = HOUR};
    if (error == NULL)
        error = read_old_keys(revert, archive.client != NULL ? archived : plan_client(shell), false);
    found_archive_close(&archive);
    return error;
}

/* Called when the keys did not exist at the requested time. If they were deleted recently, suggests the
 * revision just before their last deletion. */
static struct error *suggest_revision(const struct revert *revert)
{
    struct shell *shell = revert->plan.shell;
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *response = NULL;
    request.key = message_binary(revert->key.size > 0 ? revert->key : KEY_OPEN_END);
    request.count_only = true;
    TRY(bulk_error(bulk_range(plan_client(shell), &request, shell->arena, &response)));

    int64_t from = max_int64(1, response->header->revision - SEARCHED_REVISIONS), deleted = 0;
    TRY(keys_last_deletion(plan_client(shell), revert->key, revert->range_end, from, &deleted));
    if (deleted == 0) return NULL;
    request.revision = deleted - 1; /* the read below checks that this revision has not been compacted */
    TRY(bulk_error(bulk_range(plan_client(shell), &request, shell->arena, &response)));
    shell_print_error(shell, "To undo the last deletion there, use --rev=%lld\n",
                      (long long)request.revision);
    return NULL;
}

/* ---- Building and applying the plan ---- */

static bool changes_only_lease(const struct plan_change *change)
{
    return change->before != NULL && change->after != NULL &&
           bytes_equal(change->before->value, change->after->value);
}

/* Whether the change would bring back the key of a lock or an election. Its owner has probably released it, and would
 * block all others for as long as it renews the lease for other purposes. */
static bool revives_lock(const struct plan_change *change)
{
    return change->before == NULL && change->after->lease != 0 &&
           locks_key_matches_lease(change->key, change->after->lease);
}

/* Decides whether a change stays in the plan, as far as leases matter, and counts those that do not. */
static bool admit_change(struct revert *revert, struct plan_change *change)
{
    const struct flag_set *flags = &revert->line->flags;
    bool has_ended = change->state == PLAN_LEASE_ENDED;
    if (changes_only_lease(change)) {
        /* If the old lease has ended, the key's owner has probably taken a new one. */
        if (has_ended) return false;
        revert->moved += !flag_bool(flags, "overwrite");
        return flag_bool(flags, "overwrite");
    }
    if (revert->range_end.size > 0 && revives_lock(change)) {
        revert->locks++;
        return false;
    }
    if (has_ended && flag_bool(flags, "without-leases")) {
        struct record *permanent = record_copy(change->after, revert->plan.shell->arena);
        permanent->lease = 0;
        change->after = permanent;
        change->state = PLAN_PENDING;
    }
    return true;
}

static struct error *filter_by_leases(struct revert *revert)
{
    struct plan *plan = &revert->plan, expired = plan_of(plan->shell);
    TRY(plan_check_leases(plan));
    size_t count = 0;
    for (size_t i = 0; i < plan->count; i++) {
        struct plan_change change = plan->changes[i];
        if (!admit_change(revert, &change)) continue;
        if (change.state == PLAN_LEASE_ENDED)
            *plan_add(&expired, change.key, NULL, NULL) = change;
        else
            plan->changes[count++] = change;
    }
    plan->count = count;

    revert->expired = plan_show_ended_leases(&expired);
    if (revert->expired == 0 || revert->range_end.size > 0) return NULL;
    return error_new(
        ERROR_OTHER,
        "without its lease, the key would never expire; if that is intended, add --without-leases");
}

static struct error *plan_kubernetes(struct revert *revert, const struct records *now)
{
    const struct flag_set *flags = &revert->line->flags;
    kube_revert_plan(&revert->kube, now);
    if (!revert->kube.must_stop || flag_bool(flags, "force") || flag_bool(flags, "dry-run")) return NULL;
    return error_new(ERROR_OTHER,
                     "nothing was changed. Do what the warnings say; if one remains after that, add --force");
}

static struct error *make_plan(struct revert *revert)
{
    struct plan *plan = &revert->plan;
    bool overwrites = flag_bool(&revert->line->flags, "overwrite"),
         prunes = flag_bool(&revert->line->flags, "prune");
    if (revert->old.count == 0 && (!prunes || revert->range_end.size > 0))
        return error_new(ERROR_NOT_FOUND, "%s; try another time",
                         revert->range_end.size > 0
                             ? "no key had this prefix then"
                             : "this key did not exist then (--prefix selects all keys with that prefix)");

    struct records now;
    TRY(plan_read(plan->shell, revert->key, revert->range_end, &now));
    for (size_t i = 0; i < revert->old.count; i++) {
        const struct record *old = &revert->old.items[i], *present = records_find(&now, old->key);
        if (present != NULL && plan_is_same(present, old)) continue;
        if (present == NULL || overwrites || bytes_equal(present->value, old->value))
            plan_add(plan, old->key, present, old);
        else
            revert->changed++;
    }
    for (size_t i = 0; i < now.count; i++) {
        if (records_find(&revert->old, now.items[i].key) != NULL) continue;
        if (prunes)
            plan_add(plan, now.items[i].key, &now.items[i], NULL);
        else
            revert->added++;
    }

    TRY(filter_by_leases(revert));
    return plan_kubernetes(revert, &now);
}

static struct error *plan_namespace(struct revert *revert)
{
    struct shell *shell = revert->plan.shell;
    struct records now;
    TRY(plan_read(shell, revert->key, revert->range_end, &now));
    shell_print(shell, "The namespace as it was at revision %lld:\n", (long long)revert->revision);
    TRY(plan_kubernetes(revert, &now));
    revert->changed = revert->kube.kept;
    return NULL;
}

static void show_missed(const struct revert *revert)
{
    static const char *const repeated[] = {"namespace", "from", "encryption-config"};
    enum { SHOWN = 20 };
    struct shell *shell = revert->plan.shell;
    shell_print(shell, "Deleted shortly before the namespace, and so NOT included: %zu\n",
                revert->missed.count);
    for (size_t i = 0; i < revert->missed.count && i < SHOWN; i++)
        shell_print(shell, "    %s\n", value_line_text(revert->missed.items[i], shell->arena));

    const struct report_program program = inspection_program(shell, revert->line);
    struct buf words = {0}, line = {0};
    buf_printf(&words, "revert %s --rev=%lld",
               arena_shell_word(shell->arena, arena_string(shell->arena, revert->key)),
               (long long)revert->missed_revision);
    for (size_t i = 0; i < ARRAY_COUNT(repeated); i++)
        if (flag_changed(&revert->line->flags, repeated[i]))
            buf_printf(&words, " --%s=%s", repeated[i],
                       arena_shell_word(shell->arena, flag_string(&revert->line->flags, repeated[i])));
    if (flag_bool(&revert->line->flags, "dry-run")) buf_append_string(&words, " --dry-run");
    report_command(arena_take_text(shell->arena, &words), &program, &line);
    shell_print(shell, "To include them: %s\n\n", arena_take_text(shell->arena, &line));
}

static void show_left_alone(const struct revert *revert)
{
    const struct {
        size_t count;
        const char *which, *fate;
    } groups[] = {
        {revert->changed, "Keys that now have a different value", "are kept unless you use --overwrite"},
        {revert->moved, "Keys that now have a different lease", "are kept unless you use --overwrite"},
        {revert->added, "Keys created since then", "are kept unless you use --prune"},
        {revert->expired, "Keys whose lease has ended",
         "are left out; with --without-leases they return, and never expire"},
        {revert->locks, "Keys of locks and elections", "are left out unless you revert each by its name"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(groups); i++)
        if (groups[i].count > 0)
            shell_print(revert->plan.shell, "%s: %zu. They %s.\n", groups[i].which, groups[i].count,
                        groups[i].fate);
}

static int confirm_and_apply(struct revert *revert)
{
    struct shell *shell = revert->plan.shell;
    struct shell_streams streams = shell->streams;
    if (streams.manner == SHELL_ONE_SHOT) shell_confirm_on_terminal(shell);
    if (flag_bool(&revert->line->flags, "yes")) shell->streams.confirm = NULL;
    int status = plan_confirm_and_apply(&revert->plan, "Restore these keys?");
    shell->streams = streams;
    struct error *error = kube_revert_verify(&revert->kube);
    return error != NULL ? shell_fail_error(shell, SHELL_FAILED, error) : status;
}

static const char *check_revert(const struct invocation *line)
{
    bool has_time = flag_changed(&line->flags, "at"), has_revision = flag_changed(&line->flags, "rev");
    if (has_time && has_revision) return "give either --at or --rev";
    if (has_revision && flag_int(&line->flags, "rev") <= 0) return "--rev takes a revision above 0";
    if (flag_int(&line->flags, "settle") < 0) return "--settle cannot be negative";
    if (flag_changed(&line->flags, "namespace")) {
        if (flag_string(&line->flags, "namespace")[0] == 0) return "--namespace needs a name";
        return flag_bool(&line->flags, "prune") ? "--namespace deletes nothing: leave out --prune" : NULL;
    }

    if (line->words.count != 1) return "revert takes one key, or one prefix with --prefix";
    if (line->words.items[0].size == 0 && !flag_bool(&line->flags, "prefix")) return "a key cannot be empty";
    if (has_time || has_revision || flag_string(&line->flags, "from")[0] != 0) return NULL;
    return "revert needs a point in time: --at=10m, --rev=N, or --from=BACKUP";
}

/* Returns the API server's --etcd-prefix, between slashes as in its keys. */
static struct bytes kubernetes_prefix(const struct invocation *line, struct arena *arena)
{
    struct bytes name =
        line->words.count > 0 ? bytes_trim(line->words.items[0], "/") : BYTES_LITERAL("registry");
    return bytes_from_string(name.size == 0 ? "/" : arena_printf(arena, "/%s/", arena_string(arena, name)));
}

static int run_revert(struct shell *shell, const struct invocation *line)
{
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;

    struct bytes space = bytes_from_string(flag_string(&line->flags, "namespace"));
    struct revert revert = {.plan = plan_of(shell), .line = line, .revision = flag_int(&line->flags, "rev")};
    revert.key = space.size > 0 ? kubernetes_prefix(line, shell->arena) : line->words.items[0];
    if (space.size > 0 || flag_bool(&line->flags, "prefix"))
        revert.range_end = key_prefix_end(revert.key, shell->arena);
    revert.kube = (struct kube_revert){.plan = &revert.plan,
                                       .prefix = revert.key,
                                       .space = space,
                                       .overwrites = flag_bool(&line->flags, "overwrite"),
                                       .settle = flag_int(&line->flags, "settle")};
    revert.plan.conflicts = PLAN_SKIP;
    revert.plan.extent = PLAN_ATOMIC_IF_IT_FITS;
    const char *from = flag_string(&line->flags, "from");
    struct error *error = from[0] != 0 ? read_stored(&revert, from) : read_history(&revert);
    if (error == NULL) error = space.size > 0 ? plan_namespace(&revert) : make_plan(&revert);
    if (error != NULL) {
        bool has_missed = error_is(error, ERROR_NOT_FOUND) && from[0] == 0 && space.size == 0;
        status = shell_fail_error(shell, SHELL_FAILED, error);
        if (has_missed) error_free(suggest_revision(&revert));
        return status;
    }

    if (revert.missed.count > 0) show_missed(&revert);
    show_left_alone(&revert);
    if (revert.plan.count == 0) {
        shell_print(shell, "nothing to restore\n");
        if (revert.revision == 0)
            shell_print_error(shell,
                              "That is the newest state of %s. Use --at or --rev for an earlier one.\n",
                              from);
        return SHELL_OK;
    }

    if (!flag_bool(&line->flags, "dry-run")) return confirm_and_apply(&revert);
    plan_show(&revert.plan, SIZE_MAX);
    shell_print(shell, "%s\n", plan_summary(&revert.plan, PLAN_PENDING));
    return SHELL_OK;
}

const struct command command_revert = {
    .name = "revert",
    .topic = TOPIC_PAST,
    .usage = "[options] <key>",
    .summary = "Undoes a delete or change, from history or a backup",
    .examples = "# Bring back deleted keys that existed ten minutes ago\n"
                "revert --prefix /app/ --at 10m\n"
                "revert --prefix /app/ --from backup.db\n"
                "# Undo a change\n"
                "revert /app/mode --rev 2 --overwrite",
    .description =
        "Reads keys from the cluster's history, from its backup archive on this host after a compaction, or "
        "from "
        "--from. Shows the differences "
        "first, and asks for confirmation on a terminal. By default it restores only missing keys. A key "
        "that someone changes after it was shown is left alone. Keys whose lease has ended are left out, as "
        "are the locks under a prefix. "
        "Kubernetes objects return after their owners, and it fails if they do not survive. --namespace "
        "needs no time and no key; a key is then the API server's --etcd-prefix, by default /registry.",
    .flags = revert_flags,
    .check = check_revert,
    .operand = OPERAND_PREFIX_WORD,
    .run = run_revert,
    .properties = COMMAND_SUPPORTS_DRY_RUN,
    .takes = {WORD_KEY},
};
