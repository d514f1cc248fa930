#include "shell/offline/stored_input.h"

#include "archive/restore/restore_checked.h"
#include "base/arena_text.h"
#include "base/temporary.h"
#include "member/snapshot_file.h"
#include "net/loop.h"
#include "shell/base/time_choice.h"
#include "shell/offline/etcdutl.h"
#include "tools/source/offline_member.h"
#include "tools/source/source.h"

#include <stdlib.h>

static bool announce_wait(void *context, const char *awaited)
{
    struct shell *shell = context;
    if (awaited != NULL) shell_print_error(shell, "waiting for the snapshot from %s\n", awaited);
    return !shell->interrupted;
}

void stored_input_init(struct stored_input *input, struct shell *shell, const char *output)
{
    const struct unpacked_options options = {output, shell->streams.in.descriptor, announce_wait, shell};
    *input = (struct stored_input){shell, .opened.fs = unpacked_fs_new(options)};
}

void stored_input_deinit(struct stored_input *input)
{
    unpacked_fs_free(input->opened.fs);
    if (input->scratch != NULL) error_free(fs_remove_tree(fs_real(), input->scratch));
}

struct error *stored_input_open(struct stored_input *input, const char *const *names, size_t count,
                                const char *wal)
{
    const struct archive_place place = {input->opened.fs, names, .count = count};
    struct error *error = opener_open(&place, wal, OPENER_THOROUGH, input->shell->arena, &input->opened);
    struct buf passed = {0};
    opener_describe_passed(&input->opened, &passed);
    if (passed.size > 0) shell_print_error(input->shell, "%s", buf_string(&passed));
    buf_deinit(&passed);
    return error;
}

struct error *stored_input_open_word(struct stored_input *input, const struct invocation *line)
{
    const char *word = word_string(&line->words, 0);
    return stored_input_open(input, &word, 1, flag_string(&line->flags, "wal-dir"));
}

/* Saves the state of the opened data directory as a database at `path`. Sets *warning to what may be missing
 * from it, or to "" if it has all that the cluster had. */
static struct error *save_member(const struct stored_input *input, const char *path, const char **warning)
{
    struct buf text = {0};
    struct error *error = offline_member_save(&input->opened, path, &text);
    *warning = arena_take_text(input->shell->arena, &text);
    return error;
}

struct error *stored_input_as_file(struct stored_input *input, struct archive_target target,
                                   const char **path)
{
    const struct opened *opened = &input->opened;
    struct shell *shell = input->shell;
    *path = opened->path;
    if (opened->kind == OPENED_SNAPSHOT && (opened->member == NULL || opened->wal[0] == '\0'))
        return unpacked_fs_stat(opened->fs, *path, &(struct stat){0}) == 0 ? NULL : etcdutl_stat(*path);

    TRY(temporary_make_scratch(shell->arena, &input->scratch));
    *path = arena_printf(shell->arena, "%s/db", input->scratch);

    const char *warning;
    if (opened->kind == OPENED_BACKUPS) {
        const struct archive_restore restore = {opened->place, target, *path, .purpose = ARCHIVE_FOR_TRIAL};
        struct archive_restored restored;
        struct error *error = archive_restore_to_read(restore, shell->arena, &restored);
        input->bounds = restored.bounds;
        TRY(error);
        shell_print_error(shell, "%sUsing %s\n", restored.passed,
                          restored.series != NULL ? restored.series : restored.base);
        if (restored.series == NULL) *path = restored.base;
        warning = arena_join(shell->arena, restored.notes.texts, restored.notes.count, "; ");
    } else {
        TRY(save_member(input, *path, &warning));
    }
    input->is_uncertain = warning[0] != '\0';
    if (input->is_uncertain) shell_print_error(shell, "Warning: %s: %s\n", opened->path, warning);
    return NULL;
}

/* Whether a member, with its log applied, has other keys or access control than its database file alone. */
static bool differs_from_file(const struct opened *opened, const struct offline_member *member)
{
    const struct opened file = {opened->fs, OPENED_SNAPSHOT, opened->path, .wal = ""};
    struct offline_member alone;
    struct node_status with_log, without_log;
    if (!call_succeeds(offline_member_open(&file, &alone))) return false;
    node_status(member->node, &with_log);
    node_status(alone.node, &without_log);
    offline_member_close(&alone);

    bool has_same_auth = with_log.auth_enabled == without_log.auth_enabled &&
                         with_log.auth_revision == without_log.auth_revision;
    return with_log.revision > without_log.revision || !has_same_auth;
}

/* Refuses the database file in a data directory if the log beside it has later committed changes. Applying them unasked
 * would make this member differ from those that get a copy of the file. A directory that cannot be read passes,
 * because the file is then the last resort. */
static struct error *check_log_is_applied(const struct stored_input *input)
{
    const struct opened *opened = &input->opened;
    struct offline_member member;
    if (opened->member == NULL || !call_succeeds(offline_member_open(opened, &member))) return NULL;

    struct error *error = NULL;
    if (member.member_folder != NULL && differs_from_file(opened, &member)) {
        const char *folder = arena_shell_word(input->shell->arena, member.member_folder);
        const char *way =
            member.warning.size == 0
                ? arena_printf(input->shell->arena, "give --from %s instead of the file", folder)
                : arena_printf(
                      input->shell->arena,
                      "run `etcdutl rescue %s --output DIR`, and give --from DIR instead of the file",
                      folder);
        error = error_new(
            ERROR_INVALID,
            "%s lacks committed changes that are in the log beside it.\nTo keep them, %s. Copy that whole "
            "directory to the other hosts, and restore from it there, too.\nTo drop them, copy the file "
            "elsewhere, and restore the copy",
            opened->path, way);
    }
    offline_member_close(&member);
    return error;
}

struct error *stored_input_to_database(const struct stored_input *input, const char *to, bool skip_digest)
{
    const struct opened *opened = &input->opened;
    if (opened->kind == OPENED_SNAPSHOT && skip_digest) TRY(check_log_is_applied(input));
    if (opened->kind == OPENED_SNAPSHOT)
        return unpacked_fs_link(opened->fs, opened->path, to)
                   ? snapshot_file_to_database(fs_real(), to, skip_digest)
                   : snapshot_file_copy(opened->fs, opened->path, to, skip_digest);
    for (size_t i = 0; i < opened->passed_count; i++)
        if (opened->passed[i].reason == OPENER_BESIDE_MEMBER)
            return error_new(ERROR_INVALID,
                             "%s may be newer than the member's data: name either that, or the "
                             "directory \"member\" beside it",
                             opened->passed[i].path);

    const char *warning;
    TRY(save_member(input, to, &warning));
    if (warning[0] == '\0') return NULL;
    return error_new(
        ERROR_INVALID,
        "%s: %s.\nFor a restore, name a separate log directory after the data directory. `etcdutl rescue` "
        "takes damaged directories, and those of several members",
        opened->path, warning);
}

int stored_input_fail(const struct stored_input *input, struct error *error)
{
    const struct opened *opened = &input->opened;
    bool is_damaged = error_is(error, ERROR_CORRUPT) && opened->kind == OPENED_SNAPSHOT;
    etcdutl_fail(input->shell, SHELL_FAILED, error);
    if (is_damaged)
        shell_print_error(input->shell,
                          "`etcdutl doctor %s` shows what is in this file and what can be recovered.\n",
                          arena_shell_word(input->shell->arena, opened->path));
    return SHELL_FAILED;
}

/* ---- the error for a time that matches no exact revision ---- */

/* Returns the option to suggest for one bound of the time: --rev, or --point if the revision alone is
 * ambiguous in the archive. */
static struct time_option option_for_bound(struct shell *shell, const struct invocation *line,
                                           const struct archive_place *place, struct archive_point point)
{
    const struct archive_target target = {.revision = point.position.revision};
    struct archive_restored found;
    bool needs_point = target.revision != 0 && place != NULL && flag_find(&line->flags, "point") != NULL &&
                       (!call_succeeds(archive_locate(place, target, shell->arena, &found)) ||
                        archive_find_note(&found.notes, ARCHIVE_DOUBT_CHOICE) != NULL);
    if (needs_point) return (struct time_option){"point", arena_strdup(shell->arena, point_text(point).text)};
    return (struct time_option){"rev", arena_printf(shell->arena, "%lld", (long long)target.revision)};
}

/* Opens the files as etcdctl does. Leaves *client alone if that fails, or if one of them is a pipe. */
static void open_client(struct shell *shell, const struct archive_place *names, struct source **source,
                        struct blocking_client **client)
{
    struct client_options options;
    struct client_error *no_login = NULL;
    for (size_t i = 0; i < names->count; i++)
        if (!opener_accepts(names->directories[i])) return;
    const char *path = arena_join(shell->arena, names->directories, names->count, ",");
    if (call_succeeds(shell_open_stored(shell, path, source, &options)))
        error_free(blocking_new(&options, client, &no_login));
}

struct error *stored_input_refuse_time(struct shell *shell, const struct invocation *line,
                                       const struct archive_place *names, const struct archive_place *place,
                                       const struct archive_bounds *bounds, struct error *error)
{
    const struct time_answer *answer = &bounds->answer;
    if (answer->doubt == 0) return error;
    struct times_source files = {.timeout = HOUR};
    struct time_choice choice = {*answer, clock_wall(), "at", .sources = &files};
    struct source *source = NULL;
    choice.options[0] = option_for_bound(shell, line, place, bounds->lower);
    choice.options[1] = option_for_bound(shell, line, place, bounds->upper);
    if (answer->lower.revision != 0 && answer->upper.revision != 0)
        open_client(shell, names, &source, &files.client);
    choice.source_count = files.client != NULL;
    struct error *refusal = time_choice_refuse(shell, line, &choice);
    blocking_free(files.client);
    source_close(source);

    /* If the backups do not cover the time at all, also keep the archive's own error, which lists what they
     * do have. */
    if (error == NULL || answer->doubt == TIME_NOT_DATED || answer->doubt == TIME_WRONG_CLOCK) {
        error_free(error);
        return refusal;
    }
    error = error_wrap(error, "%s\nNote", refusal->text);
    error_free(refusal);
    return error;
}
