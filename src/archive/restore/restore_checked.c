#include "archive/restore/restore_checked.h"

#include "base/moment.h"

#include <inttypes.h>

static void list_state(struct buf *text, const struct archive_restored *state,
                       const struct archive_advisor *advisor)
{
    buf_printf(text, "\n  --point %s  %" PRIu64 " key%s, revision %" PRId64 ", as of %s",
               point_text(state->point).text, state->keys, state->keys == 1 ? "" : "s", state->revision,
               moment_text(state->time).text);
    if (state->series == NULL) buf_printf(text, ", in %s", state->base);
    advisor->advise(advisor->context, state->point, text);
}

static void list_rivals(struct buf *text, const struct archive_restore *restore,
                        const struct archive_rivals *rivals, const struct archive_advisor *advisor,
                        struct arena *arena)
{
    for (size_t i = 0; i < rivals->count; i++) {
        struct archive_restore trial = *restore;
        struct archive_restored state;
        trial.target = (struct archive_target){.point = rivals->points[i],
                                               .accepts_unhashed = restore->target.accepts_unhashed};
        trial.purpose = ARCHIVE_FOR_TRIAL;

        struct error *error = archive_restore(&trial, arena, &state);
        if (error == NULL)
            list_state(text, &state, advisor);
        else
            buf_printf(text, "\n  (revision %" PRId64 " cannot be restored: %s)",
                       rivals->points[i].position.revision,
                       error_is(error, ERROR_NOT_FOUND) ? "files are missing" : error->text);
        error_free(error);
    }
}

/* Builds the error that asks the operator to choose a point. Takes ownership of `failure`, which is NULL if
 * the restore succeeded. */
static struct error *ask_for_choice(const struct archive_restore *restore,
                                    const struct archive_restored *restored, struct error *failure,
                                    const struct archive_advisor *advisor, struct arena *arena)
{
    struct buf text = {0};
    buf_append_string(&text, failure != NULL ? failure->text : "this may not be the state that you mean:");
    for (size_t i = 0; failure == NULL && i < restored->notes.count; i++)
        if ((restored->notes.kinds[i] & ARCHIVE_DOUBT_CHOICE) != 0)
            buf_printf(&text, "\n  %s", restored->notes.texts[i]);

    if (error_is(failure, ERROR_CORRUPT))
        buf_append_string(
            &text, "\nThe other members' backup directories may have what is missing: give them, too.");
    buf_printf(&text, "\nTo go on, name the state that you want%s:",
               restore->target.time != 0       ? " instead of the time"
               : restore->target.revision != 0 ? " instead of the revision"
                                               : "");
    if (failure == NULL) list_state(&text, restored, advisor);
    list_rivals(&text, restore, &restored->rivals, advisor, arena);

    struct error *error = error_new(failure != NULL ? failure->kind : ERROR_INVALID, "%s", buf_string(&text));
    error_free(failure);
    buf_deinit(&text);
    return error;
}

static bool needs_operator_choice(const struct archive_notes *notes, unsigned accepted)
{
    for (size_t i = 0; i < notes->count; i++)
        if ((notes->kinds[i] & ARCHIVE_DOUBT_CHOICE) != 0 && (notes->kinds[i] & accepted) == 0) return true;
    return false;
}

struct error *archive_restore_checked(const struct archive_restore *restore, unsigned accepted,
                                      const struct archive_advisor *advisor, struct arena *arena,
                                      struct archive_restored *restored)
{
    struct error *error = archive_restore(restore, arena, restored);
    if (error != NULL) {
        bool offers_choice =
            restored->rivals.count > 0 && (error_is(error, ERROR_INVALID) || error_is(error, ERROR_CORRUPT));
        if (offers_choice) error = ask_for_choice(restore, restored, error, advisor, arena);
    } else if ((accepted & ARCHIVE_DOUBT_HASH) == 0 &&
               archive_find_note(&restored->notes, ARCHIVE_DOUBT_HASH) != NULL) {
        error = error_new(
            ERROR_CORRUPT,
            "%s. Restore another member's archive, a full backup or an earlier moment; --skip-hash-check "
            "takes this data as it is",
            archive_find_note(&restored->notes, ARCHIVE_DOUBT_HASH));
    } else if (restore->target.point.position.revision == 0 &&
               needs_operator_choice(&restored->notes, accepted)) {
        error = ask_for_choice(restore, restored, NULL, advisor, arena);
    }

    if (error != NULL) error_free(fs_remove(restore->place.fs, restore->output));
    return error;
}

struct error *archive_restore_to_read(struct archive_restore restore, struct arena *arena,
                                      struct archive_restored *restored)
{
    restore.target.stops_at_damage = restore.target.accepts_unhashed = true;
    TRY(archive_restore(&restore, arena, restored));
    const char *doubt = archive_find_note(&restored->notes, ARCHIVE_DOUBT_PASSED_OVER);
    if (doubt == NULL) return NULL;
    return error_new(ERROR_INVALID,
                     "this may not be the state that you mean:\n  %s\nFor revision %" PRId64 ", name %s",
                     doubt, restored->revision, restored->series != NULL ? restored->series : restored->base);
}
