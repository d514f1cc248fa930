#include "tools/source/state_cache.h"

#include "api/time_message.h"
#include "archive/format/rows.h"
#include "archive/restore/restore_checked.h"
#include "base/arena_text.h"
#include "base/moment.h"
#include "base/temporary.h"
#include "net/loop.h"

#include <inttypes.h>
#include <stdlib.h>

enum { TIMES_FILE_MAX = 64 << 20 };

/* ---- opening and caching states ---- */

/* Restores the archive at `revision` into a temporary database, and opens that. The file is unlinked once it is
 * open, so nothing stays behind however the process ends. */
static struct error *restore_state(struct state_cache *cache, int64_t revision, struct offline_member *stored)
{
    struct arena *arena = arena_new();
    const char *folder;
    struct error *error = temporary_make_scratch(arena, &folder);
    struct archive_restored restored = {0};

    if (error == NULL) {
        const struct archive_restore restore = {.place = cache->opened.place,
                                                .target = {.revision = revision},
                                                .output = arena_printf(arena, "%s/db", folder),
                                                .purpose = ARCHIVE_FOR_READING};
        error = archive_restore_to_read(restore, arena, &restored);
        const struct opened file = {fs_real(), OPENED_SNAPSHOT, .path = restore.output};
        if (error == NULL) error = offline_member_open(&file, stored);
        error_free(fs_remove_tree(fs_real(), folder));
    }

    if (revision == 0 && restored.passed != NULL) buf_append_string(&cache->passed, restored.passed);
    for (size_t i = 0; error == NULL && i < restored.notes.count; i++)
        buf_printf(&stored->warning, "%s%s", i == 0 ? "" : "; ", restored.notes.texts[i]);
    arena_free(arena);
    return temporary_explain(error);
}

static struct error *open_state(struct state_cache *cache, int64_t revision, struct cached_state *state)
{
    struct node_status status;
    TRY(cache->is_archive ? restore_state(cache, revision, &state->stored)
                          : offline_member_open(&cache->opened, &state->stored));
    node_status(state->stored.node, &status);
    state->oldest = status.compact_revision > 0 ? status.compact_revision : 1;
    state->newest = status.revision;
    return NULL;
}

struct error *state_cache_open(struct state_cache *cache, const char *path, const char *wal)
{
    *cache = (struct state_cache){.arena = arena_new()};
    const struct archive_place names =
        archive_place_of(unpacked_fs_new((struct unpacked_options){0}), path, cache->arena);
    TRY(opener_open(&names, wal, OPENER_QUICK, cache->arena, &cache->opened));
    opener_describe_passed(&cache->opened, &cache->passed);
    cache->is_archive = cache->opened.kind == OPENED_BACKUPS;
    return open_state(cache, 0, &cache->states[0]);
}

void state_cache_close(struct state_cache *cache)
{
    for (size_t i = 0; i < STATE_CACHE_MAX; i++) offline_member_close(&cache->states[i].stored);
    unpacked_fs_free(cache->opened.fs);
    buf_deinit(&cache->passed);
    arena_free(cache->arena);
    cache->arena = NULL;
}

struct error *state_cache_find(struct state_cache *cache, int64_t revision, struct cached_state **state)
{
    struct cached_state *spare = NULL;
    *state = &cache->states[0];
    if (!cache->is_archive || revision <= 0 || revision >= (*state)->oldest) return NULL;

    for (size_t i = 1; i < STATE_CACHE_MAX; i++) {
        *state = &cache->states[i];
        if ((*state)->stored.node != NULL && (*state)->oldest <= revision && revision <= (*state)->newest) {
            (*state)->used_at = ++cache->uses;
            return NULL;
        }
        if ((*state)->requests == 0 && (spare == NULL || (*state)->used_at < spare->used_at)) spare = *state;
    }

    if (spare == NULL) return error_new(ERROR_LIMIT, "too many old revisions are being read at once");
    offline_member_close(&spare->stored);
    spare->used_at = ++cache->uses;
    *state = spare;
    return open_state(cache, revision, spare);
}

/* ---- mapping between times and revisions ---- */

/* Whether the archive has this revision number in more than one history, as happens when a restore makes the
 * cluster reuse revision numbers. */
static bool is_ambiguous(const struct state_cache *cache, int64_t revision)
{
    struct arena *arena = arena_new();
    struct archive_restored found;
    struct error *error =
        archive_locate(&cache->opened.place, (struct archive_target){.revision = revision}, arena, &found);
    bool has_several = error_is(error, ERROR_INVALID);
    error_free(error);
    arena_free(arena);
    return has_several;
}

/* Checks whether a read at the revision of `moment` returns the keys of that moment. A client asks for the revision
 * of a time and then reads it, but after a restore the same revision may stand for other keys. */
static struct error *is_readable(struct state_cache *cache, const struct archive_restored *moment,
                                 bool *readable)
{
    struct cached_state *state;
    struct backend_reader reader;
    uint32_t digest = 0;
    struct error *error = state_cache_find(cache, moment->revision, &state);
    *readable = error == NULL && moment->revision <= state->newest;
    if (error != NULL && !error_is(error, ERROR_INVALID)) return error;
    error_free(error);
    if (!*readable) return NULL;

    /* The digest cannot be compared at the compaction revision, since the compaction may have removed that
     * revision's last row. */
    if (moment->revision == state->oldest) {
        *readable = !is_ambiguous(cache, moment->revision);
        return NULL;
    }

    TRY(backend_read_begin(state->stored.backend, &reader));
    error = rows_read_digest(&reader, moment->revision, &digest);
    backend_read_end(&reader);
    *readable = !changes_digests_differ(digest, moment->digest);
    return error;
}

static struct error *check_history(struct state_cache *cache, const struct archive_restored *moment,
                                   struct arena *arena)
{
    bool is_right = false;
    if (moment->series == NULL) return NULL;
    TRY(is_readable(cache, moment, &is_right));
    if (is_right) return NULL;

    bool may_be_new = moment->revision > cache->states[0].newest;
    return error_new(ERROR_INVALID,
                     "%s is not in the history that was opened: for that time, specify %s instead%s",
                     moment_text(moment->time).text, arena_shell_word(arena, moment->series),
                     may_be_new ? ". If it has only just been archived, try again with that exact time" : "");
}

/* Finds the times of the requested revisions in the archive. After a restore, several histories may share a
 * revision number, so digests from the latest state select the right history. */
static struct error *find_times_in_archive(struct state_cache *cache,
                                           const Cetcdpb__RevisionTimesRequest *request, struct arena *arena,
                                           struct time_period *periods)
{
    uint32_t *digests = arena_zalloc(arena, request->n_revisions * sizeof(*digests));
    struct backend_reader reader;
    TRY(backend_read_begin(cache->states[0].stored.backend, &reader));
    for (size_t i = 0; i < request->n_revisions; i++)
        if (request->revisions[i] > cache->states[0].oldest)
            error_free(rows_read_digest(&reader, request->revisions[i], &digests[i]));
    backend_read_end(&reader);
    archive_date_revisions(&cache->opened.place, request->revisions, digests, request->n_revisions, periods);
    return NULL;
}

static struct error *find_revision_in_archive(struct state_cache *cache, struct arena *arena,
                                              struct time_answer *answer)
{
    struct archive_restored found;
    struct error *error =
        archive_locate(&cache->opened.place, (struct archive_target){.time = answer->time}, arena, &found);
    if (error == NULL) {
        *answer = (struct time_answer){answer->time, TIME_EXACT, .lower.revision = found.revision};
        return check_history(cache, &found, arena);
    }
    if (found.bounds.answer.doubt == 0) return error;
    error_free(error);
    *answer = found.bounds.answer;
    return NULL;
}

static struct error *times_of_archive(struct state_cache *cache, const Cetcdpb__RevisionTimesRequest *request,
                                      struct arena *arena, Cetcdpb__RevisionTimesResponse **response)
{
    int64_t now = clock_wall();
    struct time_answer answer = {.time = time_message_requested_time(request, now)};
    struct time_period *periods = arena_zalloc(arena, (request->n_revisions + 1) * sizeof(*periods));
    TRY(request->n_revisions > 0 ? find_times_in_archive(cache, request, arena, periods)
                                 : find_revision_in_archive(cache, arena, &answer));
    *response = time_message_new(&answer, periods, request->n_revisions, now, arena);
    return NULL;
}

static struct error *read_times(const struct state_cache *cache, struct arena *arena,
                                struct revision_times *times)
{
    const char *member = cache->states[0].stored.member_folder;
    if (member == NULL)
        return error_new(ERROR_NOT_FOUND,
                         "a snapshot does not know the times of its revisions: give a revision instead");

    struct buf file = {0};
    const char *path = arena_printf(arena, "%s/" REVISION_TIMES_FILE, member);
    struct error *error = fs_read_file(cache->opened.fs, path, TIMES_FILE_MAX, &file);
    if (error == NULL) revision_times_read(times, 0, buf_bytes(&file));
    buf_deinit(&file);
    return error == NULL ? NULL
                         : error_wrap(error, "the times of revisions are not known, so give a revision");
}

struct error *state_cache_times(struct state_cache *cache, const Cetcdpb__RevisionTimesRequest *request,
                                struct arena *arena, Cetcdpb__RevisionTimesResponse **response)
{
    struct revision_times times = {0};
    if (cache->is_archive) return times_of_archive(cache, request, arena, response);
    TRY(read_times(cache, arena, &times));
    *response = revision_times_answer(&times, request, clock_wall(), arena);
    revision_times_deinit(&times);
    return NULL;
}
