#include "shell/offline/etcdutl_archive.h"

#include "archive/format/named_point.h"
#include "archive/format/rows.h"
#include "archive/restore/restore_checked.h"
#include "archive/restore/verify.h"
#include "base/arena_text.h"
#include "base/duration.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/moment.h"
#include "base/temporary.h"
#include "base/text.h"
#include "net/loop.h"
#include "shell/base/progress.h"
#include "shell/base/time_choice.h"
#include "shell/base/time_flag.h"
#include "shell/offline/etcdutl.h"
#include "shell/offline/remote_copy.h"
#include "shell/offline/restore_auth.h"
#include "shell/offline/restore_rules.h"

#include <inttypes.h>
#include <stdlib.h>

/* The longest that a live archive should lag. A member archives a change within a second or two. */
#define CATCH_UP_MAX (5 * SECOND)

enum { EXIT_TOO_OLD = 2 };

/* The warnings about an archive (archive_doubt) that do not make a snapshot command fail. In these cases the
 * keys are still exactly the intended ones, so scripts expect success. */
enum { ACCEPTED_FOR_SCRIPTS = ARCHIVE_DOUBT_NON_KEY_DATA | ARCHIVE_DOUBT_GIVEN_UP | ARCHIVE_DOUBT_STRAY };

/* The flag parser has split --from at every comma. The parts are joined again, since a directory's name may have commas. */
struct archive_place etcdutl_source_directories(struct shell *shell, const struct invocation *line,
                                                size_t first_word)
{
    const struct flag_value *from = flag_find(&line->flags, "from");
    const char *list = arena_join(shell->arena, (const char *const *)from->list, from->list_size, ",");
    struct archive_place place = archive_place_of(fs_real(), list, shell->arena);
    const char **directories =
        arena_alloc(shell->arena, (place.count + line->words.count + 1) * sizeof(char *));
    memcpy(directories, place.directories, place.count * sizeof(char *));
    for (size_t i = first_word; i < line->words.count; i++)
        directories[place.count++] = word_string(&line->words, i);
    place.directories = directories;
    return place;
}

int etcdutl_open(struct stored_input *input, const struct invocation *line, const char *wal)
{
    const struct archive_place names = etcdutl_source_directories(input->shell, line, 0);
    if (names.count == 0) return shell_fail(input->shell, SHELL_BAD_ARGUMENTS, "--from needs a directory");
    struct error *error = stored_input_open(input, names.directories, names.count, wal);
    return error == NULL ? SHELL_OK : etcdutl_fail(input->shell, SHELL_FAILED, error);
}

/* ---- progress ---- */

/* Shows one progress line for each step of a restore. */
struct steps {
    struct shell *shell;
    const struct invocation *line;
    struct progress progress;
    enum archive_step step;
    bool has_begun;
};

static void end_steps(struct steps *steps)
{
    if (steps->has_begun) progress_end(&steps->progress);
    steps->has_begun = false;
}

static bool show_step(void *context, enum archive_step step, uint64_t done, uint64_t total)
{
    static const char *const names[] = {
        [ARCHIVE_COPYING] = "copying the base",
        [ARCHIVE_REPLAYING] = "replaying changes",
        [ARCHIVE_COMPACTING] = "checking and compacting",
        [ARCHIVE_VERIFYING] = "verifying",
    };
    struct steps *steps = context;
    if (!steps->has_begun || steps->step != step) {
        end_steps(steps);
        progress_begin(&steps->progress, steps->shell, steps->line, names[step], PROGRESS_BYTES);
    }
    steps->has_begun = true;
    steps->step = step;
    progress_set(&steps->progress, done, total);
    return !steps->shell->interrupted;
}

/* ---- restore ---- */

struct restoring {
    struct archive_restore restore;
    struct archive_restored restored;
    struct steps steps;
    unsigned accepted;   /* the kinds of archive_doubt that do not stop the restore */
    int64_t began;       /* the wall time at which the restore began */
    size_t first_word;   /* the index of the first argument that names a source */
    const char *scratch; /* a temporary folder, or NULL */
    /* `input` and `options` are set only for `snapshot restore`. */
    struct stored_input *input;
    struct restore_options *options;
    int64_t continues_at;         /* the revision at which the restored cluster starts */
    struct stored_members former; /* the members in the backup, unless that is a snapshot file */
};

/* Initializes `restoring`, and turns the progress line on unless --progress was given. That is safe because
 * etcd lacks these commands, so no script expects etcd's output from them. */
static void restoring_init(struct restoring *restoring, struct shell *shell, const struct invocation *line,
                           struct archive_place place, unsigned accepted)
{
    struct flag_value *flag = flag_find(&line->flags, "progress");
    if (!flag->changed) flag->boolean = true;

    *restoring = (struct restoring){.restore = {place, .progress = {show_step, &restoring->steps}},
                                    .steps = {.shell = shell, .line = line},
                                    .accepted = accepted};
}

/* Parses a restore point. It may be followed by ".REVISION", at which the other members of the restored cluster have
 * started; *continues_at is 0 without that. */
static bool parse_point(const char *text, struct arena *arena, struct archive_point *point,
                        int64_t *continues_at)
{
    const char *dot = strchrnul(text, '.');
    uint64_t revision = 0;
    *continues_at = 0;
    if (*dot == '.' && (!text_parse_uint64(dot + 1, 10, &revision, NULL) || revision > INT64_MAX))
        return false;
    if (!point_parse(arena_printf(arena, "%.*s", (int)(dot - text), text), point)) return false;
    *continues_at = (int64_t)revision;
    return true;
}

int etcdutl_read_target(struct shell *shell, const struct invocation *line, const struct opened *opened,
                        struct archive_target *target)
{
    const char *point = flag_string(&line->flags, "point");
    bool names_state = flag_changed(&line->flags, "at") || flag_changed(&line->flags, "rev") ||
                       flag_changed(&line->flags, "point");
    if (names_state && opened != NULL && opened->kind != OPENED_BACKUPS) {
        if (unpacked_fs_stat(opened->fs, opened->path, &(struct stat){0}) != 0)
            return etcdutl_fail(shell, SHELL_BAD_ARGUMENTS, etcdutl_stat(opened->path));
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "a snapshot holds only one point in time: --at, --rev and --point need an archive, "
                          "as in --from DIRECTORY");
    }
    int status = time_flag_read(shell, line, "at", "rev", &target->time, &target->revision);
    if (status != SHELL_OK) return status;
    if (target->revision < 0) return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--rev cannot be negative");
    if (!flag_changed(&line->flags, "point")) return SHELL_OK;
    if (target->time != 0 || target->revision != 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "choose one of --at, --rev and --point");
    if (!parse_point(point, shell->arena, &target->point, &(int64_t){0})) target->name = point;
    return SHELL_OK;
}

/* Appends the user's own command line with --point set to `point`, if the command has that flag. */
static void offer_point(void *context, struct archive_point point, struct buf *text)
{
    const struct restoring *restoring = context;
    const struct invocation *line = restoring->steps.line;
    if (flag_find(&line->flags, "point") == NULL) return;
    time_choice_write_command(restoring->steps.shell, line, flag_changed(&line->flags, "at") ? "at" : "rev",
                              (struct time_option){"point", arena_strdup(restoring->steps.shell->arena,
                                                                         point_text(point).text)},
                              text);
}

/* Waits briefly for a running writer to reach `time`, if that is about now. Returns whether it has seen that happen. */
static bool wait_for_writer(struct shell *shell, const struct archive_place *place, int64_t time)
{
    int64_t start = clock_wall(), until = clock_monotonic() + CATCH_UP_MAX;
    if (time <= start - CATCH_UP_MAX || time > start + TIME_TOLERANCE) return false;
    for (;;) {
        int64_t newest = archive_measure(place).time;
        if (newest >= time) return true;
        bool seems_running = newest > start - CATCH_UP_MAX && clock_monotonic() < until;
        if (!seems_running || !shell_sleep(shell, SECOND / 5)) return false;
    }
}

static struct error *make_database(struct restoring *restoring, const char *path)
{
    wait_for_writer(restoring->steps.shell, &restoring->restore.place, restoring->restore.target.time);
    const struct flag_value *skip = flag_find(&restoring->steps.line->flags, "skip-hash-check");
    if (skip != NULL && skip->boolean) restoring->accepted |= ARCHIVE_DOUBT_HASH;
    restoring->restore.target.accepts_unhashed = skip != NULL && skip->boolean;
    restoring->restore.output = path;
    const struct archive_advisor advisor = {offer_point, restoring};
    struct error *error = archive_restore_checked(&restoring->restore, restoring->accepted, &advisor,
                                                  restoring->steps.shell->arena, &restoring->restored);
    end_steps(&restoring->steps);
    if (restoring->restored.passed != NULL)
        shell_print_error(restoring->steps.shell, "%s", restoring->restored.passed);
    if (error == NULL || restoring->restore.target.time == 0) return error;

    const struct steps *steps = &restoring->steps;
    const struct archive_place names =
        etcdutl_source_directories(steps->shell, steps->line, restoring->first_word);
    return stored_input_refuse_time(steps->shell, steps->line, &names, &restoring->restore.place,
                                    &restoring->restored.bounds, error);
}

static struct error *copy_snapshot(struct restoring *restoring, const struct stored_input *input,
                                   const char *path)
{
    struct shell *shell = restoring->steps.shell;
    const struct invocation *line = restoring->steps.line;
    const struct archive_point *wanted = &restoring->restore.target.point;
    show_step(&restoring->steps, ARCHIVE_COPYING, 0, 0);
    struct error *error = stored_input_to_database(input, path, flag_bool(&line->flags, "skip-hash-check"));

    show_step(&restoring->steps, ARCHIVE_COMPACTING, 0, 0);
    if (error == NULL)
        error = archive_finish_copied_database(fs_real(), path, shell->arena, &restoring->restored);
    end_steps(&restoring->steps);
    if (error_is(error, ERROR_CORRUPT))
        return error_wrap(error, "%s is no intact snapshot (`etcdutl doctor` shows what can be recovered)",
                          input->opened.path);
    if (error != NULL || !wanted->has_check) return error;

    if (wanted->check == restoring->restored.point.check &&
        wanted->position.revision == restoring->restored.revision)
        return NULL;
    return error_new(
        ERROR_INVALID,
        "%s does not have the state that the first host has restored: copy that host's backup here",
        input->opened.path);
}

struct error *etcdutl_make_database(const struct stored_input *input, const struct invocation *line,
                                    struct archive_target target, const char *path,
                                    struct archive_restored *restored)
{
    struct restoring restoring;
    restoring_init(&restoring, input->shell, line, input->opened.place, 0);
    restoring.restore.target = target;

    struct error *error = input->opened.kind == OPENED_BACKUPS ? make_database(&restoring, path)
                                                               : copy_snapshot(&restoring, input, path);
    *restored = restoring.restored;
    return error;
}

/* Restores into a new temporary folder. Call remove_scratch afterwards, even after an error. */
static struct error *restore_into_scratch(struct restoring *restoring, enum archive_purpose purpose)
{
    struct arena *arena = restoring->steps.shell->arena;
    restoring->restore.purpose = purpose;
    TRY(temporary_make_scratch(arena, &restoring->scratch));
    return temporary_explain(make_database(restoring, arena_printf(arena, "%s/db", restoring->scratch)));
}

static void remove_scratch(const struct restoring *restoring)
{
    if (restoring->scratch != NULL) error_free(fs_remove_tree(fs_real(), restoring->scratch));
}

static void print_restored(struct shell *shell, const char *verb, const struct archive_restored *restored)
{
    shell_print(shell, "%s revision %" PRId64 ", the state at %s, from %s and %" PRIu64 " change%s\n", verb,
                restored->revision, moment_text(restored->time).text,
                restored->base != NULL ? restored->base : "the cluster's creation", restored->entries,
                restored->entries == 1 ? "" : "s");
    for (size_t i = 0; i < restored->notes.count; i++)
        shell_print_error(shell, "Note: %s\n", restored->notes.texts[i]);
}

/* ---- the revision at which a member of `snapshot restore` continues ---- */

struct error *etcdutl_revision_above(int64_t seen, int64_t *revision)
{
    if (seen > INT64_MAX / 2)
        return error_new(ERROR_INVALID, "revision %" PRId64 " is too high to continue above", seen);
    *revision = (seen / ETCDUTL_REVISION_STEP + 2) * ETCDUTL_REVISION_STEP;
    return NULL;
}

static bool restores_several_members(const struct restoring *restoring)
{
    return strchr(flag_string(&restoring->steps.line->flags, "initial-cluster"), ',') != NULL;
}

/* Whether the other members have been restored alike and run already. The archive's higher revisions then come from the
 * restored cluster itself. */
static bool joins_running_members(const struct restoring *restoring)
{
    const struct archive_extent *extent = &restoring->restored.extent;
    bool is_being_written = extent->time > restoring->began - CATCH_UP_MAX;
    bool has_same_start = extent->origin < 0 || extent->origin == restoring->continues_at;
    return flag_changed(&restoring->steps.line->flags, "point") && restores_several_members(restoring) &&
           is_being_written && has_same_start;
}

/* Refuses a raise so small that revisions in the archive would be used again. Whoever wants no raise at all
 * has said so with --bump-revision=0. */
static struct error *check_raise_is_enough(const struct restoring *restoring)
{
    const struct archive_restored *restored = &restoring->restored;
    int64_t seen = restored->extent.revision;
    if (restoring->continues_at == restored->revision || restoring->continues_at > seen ||
        joins_running_members(restoring))
        return NULL;

    uint64_t bump = flag_uint(&restoring->steps.line->flags, "bump-revision");
    struct arena *arena = restoring->steps.shell->arena;
    const char *remedy = bump != 0
                             ? arena_printf(arena, "use --bump-revision %" PRIu64 " for all members",
                                            (uint64_t)(seen - restored->revision) + bump)
                             : arena_printf(arena, "restore all members again, the first with --point %s",
                                            point_text(restored->point).text);
    return error_new(ERROR_INVALID,
                     "clients have seen revisions up to %" PRId64
                     ", which this restore would repeat: %s, or use `etcdutl restore`",
                     seen, remedy);
}

/* Refuses a raise of our own choice if the other members may have been restored already, and write to the archive.
 * This member would then go above their revisions, and so differ from them. */
static struct error *check_is_not_late(const struct restoring *restoring)
{
    const struct archive_restored *restored = &restoring->restored;
    int64_t origin = restored->extent.origin;
    bool has_later_restore = origin > restored->revision && origin % ETCDUTL_REVISION_STEP == 0;
    if (!restores_several_members(restoring) || !has_later_restore) return NULL;
    if (!wait_for_writer(restoring->steps.shell, &restoring->restore.place, clock_wall())) return NULL;

    const struct point_text point = point_text(restored->point);
    return error_new(
        ERROR_INVALID,
        "a restored cluster is writing to this archive. If it was restored to this state, join it "
        "with --point %s.%" PRId64 " instead. To replace it, restore all members with --point %s.%" PRId64,
        point.text, origin, point.text, restoring->continues_at);
}

/* Sets restoring->continues_at: as --bump-revision or --point says, or else above all revisions in the files. */
static struct error *choose_revision(struct restoring *restoring)
{
    const struct flag_set *flags = &restoring->steps.line->flags;
    const struct archive_restored *restored = &restoring->restored;
    int64_t agreed;
    parse_point(flag_string(flags, "point"), restoring->steps.shell->arena, &(struct archive_point){0},
                &agreed);
    if (agreed == 0 && !flag_changed(flags, "bump-revision")) {
        TRY(etcdutl_revision_above(restored->extent.revision, &restoring->continues_at));
        return check_is_not_late(restoring);
    }

    uint64_t bump = flag_uint(flags, "bump-revision");
    if (bump > (uint64_t)(INT64_MAX - restored->revision))
        return error_new(ERROR_INVALID, "revision %" PRId64 " cannot be raised by %" PRIu64,
                         restored->revision, bump);
    restoring->continues_at =
        flag_changed(flags, "bump-revision") ? restored->revision + (int64_t)bump : agreed;
    if (agreed != 0 && agreed != restoring->continues_at)
        return error_new(ERROR_INVALID,
                         "--point says that the other members continue at revision %" PRId64
                         ": leave out --bump-revision",
                         agreed);
    return check_raise_is_enough(restoring);
}

/* Returns the value of --point that gives the same state. For the other members of a cluster, it also has the revision.
 * The option that this state may need follows. */
static const char *point_to_repeat(const struct restoring *restoring)
{
    struct arena *arena = restoring->steps.shell->arena;
    const struct point_text point = point_text(restoring->restored.point);
    const char *option = restore_auth_option(restoring->steps.line);
    if (!restores_several_members(restoring)) return arena_printf(arena, "%s%s", point.text, option);
    return arena_printf(arena, "%s.%" PRId64 "%s", point.text, restoring->continues_at, option);
}

static void print_raise(const struct restoring *restoring)
{
    if (restoring->continues_at > restoring->restored.revision)
        shell_print(restoring->steps.shell,
                    "The cluster continues at %" PRId64 ", and all earlier revisions count as compacted\n",
                    restoring->continues_at);
}

/* A snapshot does not show which revisions were used after it, and scripts expect its own. The line is logged, because
 * etcd prints nothing on standard output. */
static void warn_of_kept_revision(const struct invocation *line, const struct restore_options *options)
{
    if (flag_changed(&line->flags, "bump-revision")) return;
    log_warn(
        options->logger,
        "revisions after the snapshot's will be used again, so former watchers can miss changes",
        LOG_STRING("advice",
                   "to avoid that, restore every member with --bump-revision 1000000000 --mark-compacted"));
}

/* ---- snapshot restore ---- */

static struct error *check_auth(const struct restoring *restoring, const char *database)
{
    const struct restore_present present = {.backups = restoring->restore.place};
    return restore_auth_check(restoring->steps.shell, restoring->steps.line, database, &restoring->restored,
                              &present);
}

static int try_restore(struct shell *shell, struct restoring *restoring)
{
    const struct archive_restored *restored = &restoring->restored;
    if (restoring->restore.place.count + restoring->restore.place.loose_count == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "--dry-run needs an archive; `etcdutl snapshot verify` checks a snapshot file and "
                          "shows what it holds");
    restoring->began = clock_wall();
    struct error *error = restore_into_scratch(restoring, ARCHIVE_FOR_TRIAL);
    if (error == NULL) error = check_auth(restoring, restoring->restore.output);
    remove_scratch(restoring);
    if (error == NULL) error = choose_revision(restoring);
    if (error != NULL) return etcdutl_fail(shell, SHELL_FAILED, error);

    print_restored(shell, "Would restore", restored);
    print_raise(restoring);
    shell_print(shell,
                "Keys: %" PRIu64 ", leases: %" PRIu64 ", users: %" PRIu64
                "\nRestore exactly this with --point %s\n",
                restored->keys, restored->leases, restored->users, point_to_repeat(restoring));
    return SHELL_OK;
}

/* A snapshot file or a data directory shows no revision beyond its own. */
static struct error *read_own_revision(const char *database, struct archive_restored *restored)
{
    struct changes_mark mark;
    TRY(rows_read_file_mark(fs_real(), database, &mark));
    restored->revision = restored->extent.revision = mark.position.revision;
    return NULL;
}

/* The make_database callback of member_restore. Opens the input here, if it is not open yet: by now the new
 * directory is marked as unfinished, so no member can start in it while a slow pipe is read. */
static struct error *make_members_database(void *context, const char *path)
{
    struct restoring *restoring = context;
    struct stored_input *input = restoring->input;
    struct restore_options *options = restoring->options;
    const struct invocation *line = restoring->steps.line;
    if (input->opened.path == NULL) TRY(stored_input_open(input, &options->snapshot, 1, ""));
    options->is_alone_by_default =
        input->opened.kind != OPENED_SNAPSHOT && !flag_changed(&line->flags, "initial-cluster");
    if (input->opened.kind == OPENED_BACKUPS) {
        restoring->restore.place = input->opened.place;
        restoring->began = clock_wall();
        TRY(make_database(restoring, path));
        TRY(check_auth(restoring, path));
    } else {
        TRY(stored_input_to_database(input, path, options->skip_hash_check));
    }
    if (input->opened.kind != OPENED_SNAPSHOT)
        TRY(restore_members_read(path, input->shell->arena, &restoring->former));

    /* etcd's form of the command raises the revision only on request. */
    if (input->opened.kind != OPENED_BACKUPS && !flag_changed(&line->flags, "from")) return NULL;
    if (input->opened.kind != OPENED_BACKUPS) TRY(read_own_revision(path, &restoring->restored));
    TRY(choose_revision(restoring));
    options->bump_revision = 0;
    if (restoring->continues_at > restoring->restored.revision)
        options->first_revision = restoring->continues_at;
    return NULL;
}

/* Gives the new member the rules and overrides that the source has, and lists them. A snapshot file has none. */
static struct error *carry_rules_over(const struct restoring *restoring)
{
    struct shell *shell = restoring->steps.shell;
    const struct restore_options *options = restoring->options;
    const struct restored_member member = {options->data_directory, options->initial_cluster,
                                           options->initial_cluster_token, .in_backup = restoring->former};
    struct restore_rules rules = {0};
    struct buf lines = {0};
    restore_rules_find(&rules, "", &restoring->input->opened, restoring->restored.series, shell->arena);
    restore_rules_describe(&rules, shell->arena, &lines);
    shell_print(shell, "%s", arena_take_text(shell->arena, &lines));

    struct error *error = restore_rules_save(&rules, &member, shell->arena);
    restore_rules_deinit(&rules);
    return error;
}

/* Whether the command uses only what etcd's `snapshot restore` has: one file or pipe, and no flag that
 * selects a state. */
static bool is_plain_restore(const struct invocation *line)
{
    static const char *const cetcd_flags[] = {"from", "at", "rev", "point", "dry-run"};
    struct stat status;
    for (size_t i = 0; i < sizeof(cetcd_flags) / sizeof(cetcd_flags[0]); i++)
        if (flag_changed(&line->flags, cetcd_flags[i])) return false;
    return stat(word_string(&line->words, 0), &status) != 0 || !S_ISDIR(status.st_mode);
}

int etcdutl_restore_input(struct stored_input *input, const struct invocation *line,
                          struct restore_options *options)
{
    struct shell *shell = input->shell;
    struct restoring restoring;
    struct progress progress;
    bool is_plain = is_plain_restore(line);
    int status = is_plain ? SHELL_OK : etcdutl_open(input, line, "");
    if (status != SHELL_OK) return status;
    options->snapshot = is_plain ? word_string(&line->words, 0) : input->opened.path;
    if (is_plain)
        progress_begin(&progress, shell, line, arena_printf(shell->arena, "restoring %s", options->snapshot),
                       PROGRESS_BYTES);

    restoring_init(&restoring, shell, line, input->opened.place, ACCEPTED_FOR_SCRIPTS);
    status =
        is_plain ? SHELL_OK : etcdutl_read_target(shell, line, &input->opened, &restoring.restore.target);
    if (status != SHELL_OK) return status;
    if (flag_bool(&line->flags, "dry-run")) return try_restore(shell, &restoring);

    if (is_plain) restoring.restore.progress.goes_on = NULL;
    restoring.input = input;
    restoring.options = options;
    options->make_database = make_members_database;
    options->context = &restoring;
    struct error *error = member_restore(options);
    options->context = NULL;
    if (is_plain) progress_end(&progress);
    if (error != NULL) return stored_input_fail(input, error);
    if (input->opened.kind == OPENED_BACKUPS) print_restored(shell, "Restored", &restoring.restored);
    print_raise(&restoring);
    if (is_plain) warn_of_kept_revision(line, options);
    error = is_plain ? NULL : carry_rules_over(&restoring);
    if (error != NULL) return etcdutl_fail(shell, SHELL_FAILED, error);
    if (input->opened.kind != OPENED_BACKUPS) return SHELL_OK;

    /* Print the exact point, because "10m" or "the last state" would select another state a moment later. */
    shell_print(shell, "%s --point %s\n",
                restores_several_members(&restoring)
                    ? "All members must get the same state: restore the others from the same files, with"
                    : "The same state can be restored again with",
                point_to_repeat(&restoring));
    return SHELL_OK;
}

/* ---- named points ---- */

static int run_keep(struct shell *shell, const struct invocation *line)
{
    struct restoring restoring;
    if (line->words.count != 1)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "snapshot keep takes one name, and --from DIRECTORY");
    restoring_init(&restoring, shell, line, etcdutl_source_directories(shell, line, 1), ACCEPTED_FOR_SCRIPTS);
    if (restoring.restore.place.count == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--from needs a directory");
    int status = etcdutl_read_target(shell, line, NULL, &restoring.restore.target);
    if (status != SHELL_OK) return status;
    restoring.first_word = 1;
    /* accept competing histories: keeping one state discards no other */
    restoring.accepted |= ARCHIVE_DOUBT_RIVAL;

    const char *directory = restoring.restore.place.directories[0];
    struct named_point point = {.name = word_string(&line->words, 0)};
    struct error *error = named_point_check_name(fs_real(), directory, point.name);
    /* The point is to include what was written just before the command. */
    if (error == NULL) wait_for_writer(shell, &restoring.restore.place, clock_wall());
    if (error == NULL) error = restore_into_scratch(&restoring, ARCHIVE_FOR_MEMBER);
    point.revision = restoring.restored.revision;
    point.time = restoring.restored.time;
    if (error == NULL)
        error = named_point_add(fs_real(), directory, restoring.restore.output, shell->arena, &point);
    if (error == NULL)
        error =
            etcdutl_chown_like(arena_printf(shell->arena, "%s/" NAMED_POINT_FOLDER, directory), directory);
    remove_scratch(&restoring);
    if (error != NULL) return etcdutl_fail(shell, SHELL_FAILED, error);

    print_restored(shell, "Kept", &restoring.restored);
    shell_print(shell, "It is kept in %s until you release it. Restore it with --point %s\n", point.path,
                point.name);
    return SHELL_OK;
}

static const struct flag keep_flags[] = {
    AT_FLAG("at", "The point in time to keep"),
    ETCDUTL_ARCHIVE_FLAG,
    ETCDUTL_POINT_FLAG,
    PROGRESS_FLAG,
    {"rev", 0, FLAG_INT, "0", "The revision to keep (0: the latest)", NULL},
    {0},
};

const struct command etcdutl_snapshot_keep = {
    .name = "keep",
    .topic = TOPIC_RESTORE,
    .usage = "<name> --from DIR [options]",
    .summary = "Names a restore point, and keeps it until its release",
    .examples = "snapshot keep before-upgrade --from backups",
    .description = "By default it is the newest point. It becomes a snapshot file in the \"kept\" "
                   "subdirectory of the first directory.",
    .flags = keep_flags,
    .operand = OPERAND_SOURCE_FROM,
    .run = run_keep,
};

static struct error *release_in(struct shell *shell, const char *directory, const char *name, bool *is_found)
{
    struct named_point *all;
    size_t count;
    TRY(named_point_list(fs_real(), directory, shell->arena, &all, &count));
    for (size_t i = 0; i < count; i++) {
        if (strcmp(all[i].name, name) != 0) continue;
        TRY(fs_remove(fs_real(), all[i].path));
        shell_print(shell, "Removed %s\n", all[i].path);
        *is_found = true;
    }
    return NULL;
}

static int run_release(struct shell *shell, const struct invocation *line)
{
    const struct archive_place place = etcdutl_source_directories(shell, line, line->words.count);
    struct error *error = NULL;
    bool is_found = false;
    if (line->words.count != 1 || place.count == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "snapshot release takes one name, and --from DIRECTORY");
    for (size_t i = 0; i < place.count && error == NULL; i++)
        error = release_in(shell, place.directories[i], word_string(&line->words, 0), &is_found);
    if (error == NULL && !is_found)
        error = error_new(ERROR_NOT_FOUND, "no point has this name; `etcdutl snapshot verify` lists them");
    return error == NULL ? SHELL_OK : etcdutl_fail(shell, SHELL_FAILED, error);
}

static const struct flag release_flags[] = {ETCDUTL_ARCHIVE_FLAG, {0}};

const struct command etcdutl_snapshot_release = {
    .name = "release",
    .usage = "<name> --from DIR",
    .summary = "Removes a named restore point",
    .examples = "snapshot release before-upgrade --from backups",
    .flags = release_flags,
    .operand = OPERAND_SOURCE_FROM,
    .run = run_release,
};

/* ---- verify ---- */

/* The result of the trial restore that --max-age asks for. */
struct verdict {
    const struct archive_restored *restored; /* NULL: nothing could be restored */
    int64_t age;
    bool is_file_age;      /* `age` comes from the file's date, because no member has recorded a time */
    const char *complaint; /* why the verification fails; NULL if it succeeds */
    int status;
};

static void verdict_simple(struct buf *out, const struct verdict *verdict)
{
    const struct archive_restored *restored = verdict->restored;
    if (restored != NULL) {
        buf_printf(out, "Test restore: revision %" PRId64 ", the state at %s, --point %s\n",
                   restored->revision, moment_text(restored->time).text, point_text(restored->point).text);
        if (restored->agreed != 0)
            buf_printf(out, "  at revision %" PRId64 ", its hash matches the cluster's\n", restored->agreed);
        else if (archive_find_note(&restored->notes, ARCHIVE_DOUBT_DAMAGE) == NULL)
            buf_append_string(out, restored->series == NULL
                                       ? "  its SHA-256 matches the member's database\n"
                                       : "  the archive has no hash of the cluster to compare it with\n");
        for (size_t i = 0; i < restored->notes.count; i++)
            buf_printf(out, "  note: %s\n", restored->notes.texts[i]);
    }
    if (verdict->complaint != NULL) {
        buf_printf(out, "FAILED: %s\n", verdict->complaint);
        return;
    }
    if (verdict->is_file_age)
        buf_append_string(
            out, "  note: a snapshot records no time, so its age is only the file's date, which a copy "
                 "resets. The data may be older\n");
    buf_append_string(out, "OK: the newest point can be restored, and is ");
    text_go_duration(out, verdict->age / SECOND * SECOND);
    buf_append_string(out, verdict->is_file_age ? " old by its file's date\n" : " old\n");
}

static void verdict_json(struct buf *out, const struct verdict *verdict)
{
    const struct archive_restored *restored = verdict->restored;
    json_open(out, "trial", '{');
    json_add_bool(out, "ok", verdict->complaint == NULL);
    if (restored != NULL) {
        json_add_string(out, "point", point_text(restored->point).text);
        json_add_int(out, "revision", restored->revision);
        json_add_string(out, "time", moment_text(restored->time).text);
        json_add_int(out, "ageSeconds", verdict->age / SECOND);
        json_add_bool(out, "ageIsFileDate", verdict->is_file_age);
        json_add_int(out, "hashAgreesAtRevision", restored->agreed);
    }
    if (verdict->complaint != NULL) json_add_go_string(out, "error", verdict->complaint);
    json_close(out, '}');
}

static void report_simple(struct print_target *target, const void *response)
{
    const struct archive_report *report = response;
    for (size_t i = 0; i < report->span_count; i++) {
        const struct archive_span *span = &report->spans[i];
        if (i == 0 || span->cluster != span[-1].cluster)
            buf_printf(target->out, "cluster %" PRIx64 "\n", span->cluster);
        if (span->gap_after_time != 0)
            buf_printf(target->out, "  GAP after revision %" PRId64 ", from %s to %s\n",
                       span->gap_after_revision, moment_text(span->gap_after_time).text,
                       moment_text(span->first_time).text);
        buf_printf(target->out,
                   "  revisions %" PRId64 " to %" PRId64 " can be restored, from %s to %s\n    in %s\n",
                   span->first_revision, span->last_revision, moment_text(span->first_time).text,
                   moment_text(span->last_time).text, span->folder);
        for (size_t k = 0; k < span->partial_count; k++)
            buf_printf(target->out,
                       "    KEYS ONLY at revisions %" PRId64 " to %" PRId64
                       ": leases, users and the compaction are from an earlier time\n",
                       span->partial[k].first, span->partial[k].last);
    }
    for (size_t i = 0; i < report->undated_count; i++) {
        const struct time_answer *bounds = &report->undated[i].bounds;
        buf_printf(target->out,
                   "BY REVISION ONLY from %s to %s: revisions %" PRId64 " to %" PRId64 "%s\n    in %s\n",
                   moment_text(bounds->lower.time).text, moment_text(bounds->upper.time).text,
                   bounds->lower.revision, bounds->upper.revision,
                   bounds->doubt == TIME_WRONG_CLOCK ? ", because a clock was wrong" : "",
                   report->undated[i].folder);
    }

    for (size_t i = 0; i < report->loose_count; i++)
        buf_printf(target->out, "snapshot %s: revision %" PRId64 "\n", report->loose[i].file.path,
                   report->loose[i].file.position.revision);
    for (size_t i = 0; i < report->named_count; i++)
        buf_printf(target->out, "named point %s: revision %" PRId64 ", the state at %s\n",
                   report->named[i].name, report->named[i].revision, moment_text(report->named[i].time).text);
    for (size_t i = 0; i < report->problem_count; i++)
        buf_printf(target->out, "DAMAGED: %s\n", report->problems[i]);
    buf_printf(target->out,
               "%s (full backups: %zu, bases: %zu, files of changes: %zu, changes: %" PRIu64 ")\n",
               report->problem_count == 0 ? "All files are intact" : "Not all files are intact",
               report->backups, report->bases, report->change_files, report->entries);
    if (target->detail != NULL) verdict_simple(target->out, target->detail);
}

static void span_json(struct buf *out, const struct archive_span *span)
{
    json_open(out, NULL, '{');
    json_add_hex(out, "cluster", span->cluster);
    json_add_int(out, "firstRevision", span->first_revision);
    json_add_int(out, "lastRevision", span->last_revision);
    json_add_string(out, "firstTime", moment_text(span->first_time).text);
    json_add_string(out, "lastTime", moment_text(span->last_time).text);
    if (span->gap_after_time != 0) {
        json_add_int(out, "gapAfterRevision", span->gap_after_revision);
        json_add_string(out, "gapAfterTime", moment_text(span->gap_after_time).text);
    }
    json_add_go_string(out, "folder", span->folder);
    json_open(out, "keysOnly", '[');
    for (size_t i = 0; i < span->partial_count; i++) {
        json_open(out, NULL, '{');
        json_add_int(out, "firstRevision", span->partial[i].first);
        json_add_int(out, "lastRevision", span->partial[i].last);
        json_close(out, '}');
    }
    json_close(out, ']');
    json_close(out, '}');
}

static void undated_json(struct buf *out, const struct archive_undated *undated)
{
    const struct time_answer *bounds = &undated->bounds;
    json_open(out, NULL, '{');
    json_add_int(out, "firstRevision", bounds->lower.revision);
    json_add_int(out, "lastRevision", bounds->upper.revision);
    json_add_string(out, "firstTime", moment_text(bounds->lower.time).text);
    json_add_string(out, "lastTime", moment_text(bounds->upper.time).text);
    json_add_bool(out, "wrongClock", bounds->doubt == TIME_WRONG_CLOCK);
    json_add_go_string(out, "folder", undated->folder);
    json_close(out, '}');
}

static void report_json(struct print_target *target, const void *response)
{
    const struct archive_report *report = response;
    struct buf *out = target->out;
    json_open(out, NULL, '{');
    json_open(out, "spans", '[');
    for (size_t i = 0; i < report->span_count; i++) span_json(out, &report->spans[i]);
    json_close(out, ']');

    json_open(out, "byRevisionOnly", '[');
    for (size_t i = 0; i < report->undated_count; i++) undated_json(out, &report->undated[i]);
    json_close(out, ']');

    json_open(out, "namedPoints", '[');
    for (size_t i = 0; i < report->named_count; i++) {
        json_open(out, NULL, '{');
        json_add_string(out, "name", report->named[i].name);
        json_add_int(out, "revision", report->named[i].revision);
        json_add_string(out, "time", moment_text(report->named[i].time).text);
        json_close(out, '}');
    }
    json_close(out, ']');

    json_open(out, "snapshots", '[');
    for (size_t i = 0; i < report->loose_count; i++) {
        json_open(out, NULL, '{');
        json_add_go_string(out, "path", report->loose[i].file.path);
        json_add_int(out, "revision", report->loose[i].file.position.revision);
        json_close(out, '}');
    }
    json_close(out, ']');

    json_open(out, "problems", '[');
    for (size_t i = 0; i < report->problem_count; i++) json_add_go_string(out, NULL, report->problems[i]);
    json_close(out, ']');

    json_add_uint(out, "backups", report->backups);
    json_add_uint(out, "bases", report->bases);
    json_add_uint(out, "changeFiles", report->change_files);
    json_add_uint(out, "changes", report->entries);
    if (target->detail != NULL) verdict_json(out, target->detail);
    json_close_line(out, '}');
}

static const struct presentation present_report = {
    .by_format = {[OUTPUT_SIMPLE] = report_simple, [OUTPUT_JSON] = report_json}};

/* Whether the archive has competing histories. Then intact files do not prove that a restore would succeed,
 * so verify runs a trial restore, whose error lists the choices. */
static bool has_competing_histories(const struct restoring *restoring)
{
    struct archive_restored newest;
    error_free(archive_locate(&restoring->restore.place, (struct archive_target){0},
                              restoring->steps.shell->arena, &newest));
    return archive_find_note(&newest.notes, ARCHIVE_DOUBT_RIVAL & ~restoring->accepted) != NULL;
}

/* Runs the trial restore. It may take long, so the newest point's age is measured at its start. */
static struct verdict run_trial_restore(struct restoring *restoring, int64_t age_max)
{
    struct arena *arena = restoring->steps.shell->arena;
    int64_t start = clock_wall();
    struct error *error = restore_into_scratch(restoring, ARCHIVE_FOR_TRIAL);
    remove_scratch(restoring);
    if (error != NULL) {
        const char *advice =
            archive_find_note(&restoring->restored.notes, ARCHIVE_DOUBT_RIVAL & ~restoring->accepted) == NULL
                ? ""
                : "\nThose are options of `etcdutl restore`. If the newest state is right, verify with "
                  "--accept-doubts.";
        const struct verdict failure = {.complaint =
                                            arena_printf(arena, "the newest point cannot be restored: %s%s",
                                                         error->text, advice),
                                        .status = SHELL_FAILED};
        error_free(error);
        return failure;
    }

    const struct archive_restored *restored = &restoring->restored;
    int64_t recorded = restored->is_loose ? archive_recorded_time(&restoring->restore.place) : restored->time;
    int64_t time = recorded != 0 ? recorded : restored->time;
    struct verdict verdict = {restored, start > time ? start - time : 0, recorded == 0,
                              archive_find_note(&restored->notes, ARCHIVE_DOUBT_DAMAGE), SHELL_FAILED};
    if (verdict.complaint != NULL) return verdict;
    struct buf text = {0};
    if (time > clock_wall() + MINUTE) {
        buf_append_string(&text,
                          "the newest point lies in the future, so a clock is wrong and its age is unknown");
    } else if (verdict.age > age_max) {
        buf_append_string(&text, "the newest point is ");
        text_go_duration(&text, verdict.age / SECOND * SECOND);
        buf_append_string(
            &text, " old, which is more than --max-age: see whether it is still written, and copied here");
        if (time != restored->time)
            buf_printf(&text, ". %s has later changes, but does not record their time", restored->base);
    }

    verdict.complaint = text.size == 0 ? NULL : arena_string(arena, buf_bytes(&text));
    verdict.status = text.size == 0 ? SHELL_OK : EXIT_TOO_OLD;
    buf_deinit(&text);
    return verdict;
}

static int verify_place(struct shell *shell, const struct invocation *line, const struct archive_place *place)
{
    struct restoring restoring;
    restoring_init(&restoring, shell, line, *place, ACCEPTED_FOR_SCRIPTS);
    if (flag_bool(&line->flags, "accept-doubts")) restoring.accepted |= ARCHIVE_DOUBT_RIVAL;
    struct archive_report report;
    struct verdict verdict = {0};

    bool has_age = flag_changed(&line->flags, "max-age");
    bool has_trial =
        has_age || flag_changed(&line->flags, "fetch-command") || has_competing_histories(&restoring);
    if (has_trial)
        verdict = run_trial_restore(&restoring, has_age ? flag_int(&line->flags, "max-age") : INT64_MAX);
    struct error *error =
        archive_verify(&restoring.restore.place, &restoring.restore.progress, shell->arena, &report);
    end_steps(&restoring.steps);
    if (error != NULL) return etcdutl_fail(shell, SHELL_FAILED, error);
    shell_print_error(shell, "%s", report.passed);
    if (has_trial && verdict.complaint == NULL && report.problem_count > 0)
        verdict.complaint = "the newest point can be restored, but other files are damaged";
    int status = shell_show(shell, &present_report, &report, has_trial ? &verdict : NULL);
    return status != SHELL_OK ? status : report.problem_count > 0 ? SHELL_FAILED : verdict.status;
}

int etcdutl_verify_archive(struct shell *shell, const struct invocation *line,
                           const struct archive_place *place)
{
    if (flag_changed(&line->flags, "max-age") && flag_int(&line->flags, "max-age") <= 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--max-age takes a duration above 0, such as 1h");
    int status = shell_set_format(shell, &line->flags);
    if (status != SHELL_OK) return status;

    if (flag_changed(&line->flags, "fetch-command"))
        return remote_copy_verify(shell, line, place, verify_place);

    status = verify_place(shell, line, place);
    remote_copy_print_status(shell, place);
    return status;
}
