/* The commands `etcdutl doctor` and `etcdutl rescue`. Both rebuild a database (rescue/rescue.h), but doctor only reports
 * on it. */
#include "base/arena_text.h"
#include "base/escape.h"
#include "base/shell_word.h"
#include "base/temporary.h"
#include "fs/output_file.h"
#include "member/marker_files.h"
#include "member/restore.h"
#include "rescue/device_check.h"
#include "shell/base/operand.h"
#include "shell/base/progress.h"
#include "shell/offline/etcdutl.h"
#include "shell/offline/rescue_report.h"
#include "shell/offline/stored_input.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    EXIT_DAMAGED = 2,
    KEYS_SHOWN_MAX = 10, /* how many keys of each kind the terminal shows */
    JSON_VERSION = 1,    /* the format version of both commands' JSON */
};

#define REPORT_NAME "member/rescue-report.txt"
#define REPORT_HEAD "rescue report 1\n"

#define WAL_FLAG                                                                                             \
    {                                                                                                        \
        "wal-dir", 0, FLAG_STRINGS, "",                                                                      \
            "The --wal-dir of each member that has one, in the same order as the directories", NULL          \
    }

#define PROGRESS_BY_DEFAULT_FLAG                                                                             \
    {                                                                                                        \
        "progress", 0, FLAG_BOOL, "true", "On a terminal, show progress", NULL                               \
    }

/* ---- opening the sources: data directories, snapshots and archives ---- */

struct sources {
    struct shell *shell;
    const struct invocation *line;
    struct rescue_source **items;
    struct stored_input input;
    bool has_separate_log; /* the first source keeps its WAL in a separate directory */
    size_t count;
    const char *folder;  /* a temporary folder; NULL if it could not be made, which rarely matters */
    const char *scratch; /* the path of a database in that folder */
};

static const char *wal_of(const struct sources *sources, size_t position)
{
    const struct flag_value *flag = flag_find(&sources->line->flags, "wal-dir");
    return position < flag->list_size ? flag->list[position] : "";
}

static struct error *open_source(struct sources *sources, size_t position)
{
    const char *word = word_string(&sources->line->words, position);
    const struct opened *opened = &sources->input.opened;
    struct rescue_source **source = &sources->items[sources->count++];
    TRY(stored_input_open(&sources->input, &word, 1, wal_of(sources, position)));
    if (position == 0) sources->has_separate_log = opened->wal[0] != 0;

    const struct rescue_backups backups = {opened->place, sources->scratch};
    struct etcdutl_lock_wait lock_wait = etcdutl_lock_wait_of(sources->shell, sources->line, word);
    struct error *error;
    lock_wait.advice = " For a running member, use `etcdctl diagnose` instead.";
    do
        error = rescue_source_open(opened->fs, opened->path, opened->wal,
                                   opened->kind == OPENED_BACKUPS && opened->member == NULL ? &backups : NULL,
                                   source);
    while (etcdutl_wait_for_lock(&lock_wait, &error));
    if (error != NULL) return error;

    if (opened->kind == OPENED_BACKUPS && opened->member != NULL)
        archive_describe_passed_over(&(*source)->passed,
                                     arena_printf(sources->shell->arena, "the backups in %s", word),
                                     "they lie in a data directory; name them to have them read");
    (*source)->path = word; /* keep the path as typed, so that suggested commands find the same files */
    shell_print_error(sources->shell, "%s", buf_string(&(*source)->passed));
    return NULL;
}

/* Opens all sources on the command line. Call close_sources afterwards, even after an error. */
static struct error *open_sources(struct sources *sources, struct shell *shell, const struct invocation *line)
{
    size_t count = line->words.count;
    *sources = (struct sources){.shell = shell,
                                .line = line,
                                .items = arena_zalloc(shell->arena, count * sizeof(struct rescue_source *))};
    stored_input_init(&sources->input, shell, NULL);
    sources->scratch = call_succeeds(temporary_make_scratch(shell->arena, &sources->folder))
                           ? arena_printf(shell->arena, "%s/db", sources->folder)
                           : arena_printf(shell->arena, "%s/etcd-scratch-not-made/db", temporary_folder());
    for (size_t i = 0; i < count; i++) TRY(open_source(sources, i));
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < count; k++) rescue_source_note_removal(sources->items[i], sources->items[k]);
    return NULL;
}

static void close_sources(struct sources *sources)
{
    for (size_t i = 0; i < sources->count; i++) rescue_source_free(sources->items[i]);
    stored_input_deinit(&sources->input);
    if (sources->folder != NULL) error_free(fs_remove_tree(fs_real(), sources->folder));
}

/* Returns the source with the most up-to-date log, or NULL if none has a log. */
static const struct rescue_source *most_up_to_date_source(const struct sources *sources)
{
    const struct rescue_source *furthest = NULL;
    for (size_t i = 0; i < sources->count; i++)
        if (sources->items[i]->log.entries.count > 0 &&
            (furthest == NULL || rescue_source_is_further(sources->items[i], furthest)))
            furthest = sources->items[i];
    return furthest;
}

static struct error *print_text(struct shell *shell, struct buf *text)
{
    struct buf visible = {0};
    escape_text(&visible, buf_bytes(text));
    struct error *error = shell_print_checked(shell, buf_bytes(&visible));
    buf_deinit(&visible);
    buf_deinit(text);
    return error;
}

/* Prints the object as one line, and releases it. */
static struct error *print_json(struct shell *shell, json_t *object)
{
    char *text = json_dumps(object, JSON_COMPACT | JSON_PRESERVE_ORDER);
    struct error *error =
        shell_print_checked(shell, bytes_from_string(arena_printf(shell->arena, "%s\n", text)));
    free(text);
    json_decref(object);
    return error;
}

static void say_result(struct buf *out, const char *subject, const struct rescue_outcome *outcome)
{
    rescue_report_paragraph(out, "", "%s %" PRIu64 " key%s at revision %" PRId64 ". %s", subject,
                            outcome->key_count, outcome->key_count == 1 ? "" : "s", outcome->revision,
                            !outcome->is_exact ? "Some data is uncertain:"
                            : outcome->is_latest
                                ? "Nothing is lost."
                                : "That is exactly what the cluster had then. Later writes, if "
                                  "there were any, are missing from it.");
}

/* ---- doctor ---- */

struct finding {
    struct rescue_outcome outcome;
    const char *failure; /* why the trial rescue gave no outcome, or NULL */
    enum rescue_verdict verdict;
    /* the files are intact only in the page cache, not on disk; see rescue_check_device */
    bool depends_on_cache;
    bool needs_donor; /* the member can start, but must get a database from its leader before it serves */
    const struct rescue_source *better_copy; /* a better directory of the same member, or NULL */
};

struct examination {
    struct sources sources;
    struct finding *findings; /* one for each source, and one for all together */
    const struct finding *overall;
};

static struct error *try_rescue(const struct examination *examination, struct rescue_source *const *sources,
                                size_t count, struct finding *finding)
{
    struct arena *arena = examination->sources.shell->arena;
    const struct rescue_options options = {.fs = examination->sources.input.opened.fs,
                                           .node = etcdutl_node_config(),
                                           .is_trial = true};
    struct error *error =
        rescue_build(&options, sources, count, examination->sources.scratch, &finding->outcome);
    if (error != NULL && error->system != 0)
        return error_wrap(error, "the trial rescue failed (set TMPDIR to choose its directory)");
    if (error != NULL && !error_is(error, ERROR_NOT_FOUND)) return error;
    if (error != NULL) finding->failure = arena_strdup(arena, error->text);
    error_free(error);
    /* A member that is waiting to be healed by its leader needs no data of its own to start, so a failed
     * trial rescue does not count against it. */
    bool needs_data = count > 1 || !sources[0]->must_heal;
    finding->verdict =
        finding->failure != NULL && needs_data ? RESCUE_NEEDED : rescue_judge(sources[0], &finding->outcome);
    return NULL;
}

static bool can_start(const struct finding *finding)
{
    return finding->better_copy == NULL &&
           (finding->verdict == RESCUE_USABLE || finding->verdict == RESCUE_REPAIRABLE);
}

/* Whether two directories belong to one member. A directory without a log has no member id, so its peer URLs
 * are compared. */
static bool are_same_member(const struct rescue_source *a, const struct rescue_source *b)
{
    if (!a->is_directory || !b->is_directory || a->is_removed || b->is_removed) return false;
    if (a->log.member_id != 0 && b->log.member_id != 0) return a->log.member_id == b->log.member_id;
    return a->peer_urls != NULL && b->peer_urls != NULL && strcmp(a->peer_urls, b->peer_urls) == 0;
}

/* Whether directory `a` is a better copy of the same member than `b`. The newer copy wins even if it is
 * damaged: on the older one, the member would forget entries that it has acknowledged. */
static bool is_better_copy(const struct examination *examination, size_t a, size_t b)
{
    struct rescue_source *const *sources = examination->sources.items;
    const struct finding *first = &examination->findings[a], *second = &examination->findings[b];
    if (!are_same_member(sources[a], sources[b]) || first->better_copy != NULL) return false;
    if (first->outcome.revision != second->outcome.revision)
        return first->outcome.revision > second->outcome.revision;
    if (can_start(first) != can_start(second)) return can_start(first);
    return rescue_source_is_further(sources[a], sources[b]) ||
           (a < b && !rescue_source_is_further(sources[b], sources[a]));
}

static bool has_other_voters(const struct rescue_source *source)
{
    return source->voters > 1 || (source->voters == 1 && source->voter_ids[0] != source->log.member_id);
}

/* Whether the member would start unfit, and ask its leader for a database (member/repair.h). */
static bool asks_for_database(const struct rescue_source *source)
{
    if (!source->is_directory || !has_other_voters(source)) return false;
    if (source->log_refusal != NULL || source->fence != NULL || source->lacks_volume) return false;
    return source->has_diverged || (!source->has_usable_database && !source->hides_damage);
}

/* Whether another database may be available for `source`: some voter of its cluster has sound files, or was
 * not examined. */
static bool may_have_donor(const struct examination *examination, const struct rescue_source *source)
{
    for (size_t k = 0; k < source->voters; k++) {
        bool is_damaged = false;
        for (size_t i = 0; i < examination->sources.count; i++) {
            const struct rescue_source *other = examination->sources.items[i];
            const struct finding *finding = &examination->findings[i];
            if (other->log.member_id == source->voter_ids[k] && finding->better_copy == NULL)
                is_damaged = finding->verdict != RESCUE_USABLE || asks_for_database(other);
        }
        if (!is_damaged) return true;
    }
    return false;
}

static struct error *examine(struct examination *examination)
{
    const struct sources *sources = &examination->sources;
    struct finding *findings = examination->findings;
    for (size_t i = 0; i < sources->count; i++)
        TRY(try_rescue(examination, &sources->items[i], 1, &findings[i]));
    for (size_t i = 0; i < sources->count; i++)
        for (size_t k = 0; k < sources->count; k++)
            if (is_better_copy(examination, k, i)) findings[i].better_copy = sources->items[k];
    for (size_t i = 0; i < sources->count; i++) {
        if (!asks_for_database(sources->items[i])) continue;
        findings[i].needs_donor = may_have_donor(examination, sources->items[i]);
        findings[i].verdict = findings[i].needs_donor ? RESCUE_REPAIRABLE : RESCUE_NEEDED;
    }
    struct finding *overall = &findings[sources->count > 1 ? sources->count : 0];
    examination->overall = overall;
    if (sources->count > 1) TRY(try_rescue(examination, sources->items, sources->count, overall));
    for (size_t i = 0; i < sources->count; i++)
        findings[i].depends_on_cache = rescue_check_device(sources->items[i]);
    return NULL;
}

/* Warns of files that the directory's owner cannot write, as after a copy with sudo. The member runs as that owner,
 * unless it is root. */
static void warn_of_unwritable_files(struct buf *out, const struct rescue_source *source)
{
    struct stat root, file;
    if (!source->is_directory || stat(source->root, &root) != 0 || root.st_uid == 0) return;
    for (size_t i = 0; i < source->parts.count; i++) {
        const char *path = source->parts.items[i].path;
        if (stat(path, &file) != 0 || file.st_uid == root.st_uid || (file.st_mode & (S_IWGRP | S_IWOTH)) != 0)
            continue;
        rescue_report_paragraph(
            out, "  ", "The owner of the directory cannot write %s. Before starting the member, run:", path);
        buf_printf(out, "    chown -R %u:%u ", (unsigned)root.st_uid, (unsigned)root.st_gid);
        shell_word_append(out, source->parts.items[i].kind == RESCUE_LOG &&
                                       strncmp(path, source->root, strlen(source->root)) != 0
                                   ? path
                                   : source->root);
        buf_append_byte(out, '\n');
        return;
    }
}

static void say_verdict(struct buf *out, const struct rescue_source *source, const struct finding *finding)
{
    static const char *const of_members[] = {
        [RESCUE_USABLE] = "The member can start.",
        [RESCUE_REPAIRABLE] =
            "The member can start, and will rebuild its database from its log with no data loss.",
        [RESCUE_NEEDED] = "The member cannot continue with these files.",
        [RESCUE_FENCED] = "The files are usable, but the member must not rejoin its cluster.",
    };
    if (source->is_directory && source->has_diverged)
        rescue_report_paragraph(out, "  ", "Its data has diverged from that of a majority of the members.");
    if (finding->depends_on_cache)
        rescue_report_paragraph(
            out, "  ",
            "Do not reboot or unmount: only this host's memory has the right content. Copy the files to "
            "another disk now, with \"cp -a\", and go on with the copy.");
    else if (finding->needs_donor)
        rescue_report_paragraph(out, "  ",
                                "The member can start, and will take its leader's database. That needs "
                                "another voter with sound data, and --self-heal, which is the default. If it "
                                "has exited for lack of one, name the data directories of all members here.");
    else if (source->is_directory)
        rescue_report_paragraph(out, "  ", "%s", of_members[finding->verdict]);
    else if (finding->verdict == RESCUE_USABLE)
        rescue_report_paragraph(out, "  ", "It can be restored.");
    if (finding->verdict != RESCUE_NEEDED) warn_of_unwritable_files(out, source);
    if (source->is_directory && access(source->member_folder, X_OK) != 0)
        rescue_report_paragraph(out, "  ", "To start the member, unpack these files first.");
    if (source->is_renamed && finding->verdict != RESCUE_NEEDED)
        rescue_report_paragraph(
            out, "  ",
            "To start the member, this directory must be named \"member\" and be inside its --data-dir.");
    if (source->fence != NULL) rescue_report_paragraph(out, "  ", "Reason: %s.", source->fence);
    if (source->must_heal)
        rescue_report_paragraph(out, "  ",
                                "It has lost part of its log, and will not vote until it has caught up.");
}

/* Suggests an unused path for --output: next to the data directory if its parent is writable, otherwise in
 * the working directory. */
static const char *suggest_output(const struct rescue_source *first, struct arena *arena)
{
    char *root = first->is_directory ? realpath(first->root, NULL) : NULL;
    bool is_beside = root != NULL && access(arena_printf(arena, "%s/..", root), W_OK) == 0;
    const char *stem = is_beside ? arena_printf(arena, "%s.rescued", root) : "rescued.etcd", *name = stem;
    for (int number = 2; access(name, F_OK) == 0; number++) name = arena_printf(arena, "%s.%d", stem, number);
    free(root);
    return name;
}

static void say_rescue_command(struct buf *out, const struct sources *sources)
{
    const struct flag_value *wals = flag_find(&sources->line->flags, "wal-dir");
    struct arena *arena = sources->shell->arena;
    buf_append_string(out, "    etcdutl rescue");
    for (size_t i = 0; i < sources->count; i++)
        buf_printf(out, " %s", arena_shell_word(arena, sources->items[i]->path));
    for (size_t i = 0; i < wals->list_size; i++)
        buf_printf(out, " --wal-dir %s",
                   arena_shell_word(arena, wals->list[i][0] == 0 ? "\"\"" : wals->list[i]));
    buf_printf(out, " --output %s\n", arena_shell_word(arena, suggest_output(sources->items[0], arena)));
}

static void say_replace_command(struct buf *out, const struct rescue_source *source)
{
    buf_append_string(out, "    etcdctl member replace ");
    if (source->name != NULL)
        shell_word_append(out, source->name);
    else if (source->log.member_id != 0)
        buf_printf(out, "%" PRIx64, source->log.member_id);
    else
        buf_append_string(out, "NAME");
    buf_append_string(out, "    # with --local on another member's host\n");
}

/* Counts of voters, taken from the member list of the most up-to-date directory. Learners, former members and
 * duplicate directories of a member are left out. */
struct votes {
    size_t all; /* the number of voters; 0 if unknown */
    size_t starting, broken;
    size_t healing; /* voters that can start, but must catch up before they vote */
    size_t unfit;   /* voters that can start, but need a database from their leader */
};

static struct votes count_votes(const struct examination *examination)
{
    const struct sources *sources = &examination->sources;
    const struct rescue_source *voters_source = most_up_to_date_source(sources);
    struct votes votes = {0};
    size_t without_log = 0; /* directories without a log, whose member id is unknown */

    for (size_t i = 0; i < sources->count; i++) {
        if (!sources->items[i]->is_directory) continue;
        if (voters_source == NULL || voters_source->voters == 0) voters_source = sources->items[i];
        without_log += sources->items[i]->log.member_id == 0 && examination->findings[i].better_copy == NULL;
    }

    for (; voters_source != NULL && votes.all < voters_source->voters; votes.all++) {
        bool is_there = false, starts = false;
        for (size_t i = 0; i < sources->count; i++) {
            if (sources->items[i]->log.member_id != voters_source->voter_ids[votes.all] ||
                examination->findings[i].better_copy != NULL)
                continue;
            is_there = true;
            starts = starts || can_start(&examination->findings[i]);
            votes.unfit += examination->findings[i].needs_donor;
            votes.healing += can_start(&examination->findings[i]) && sources->items[i]->must_heal;
        }
        votes.starting += starts;
        votes.broken += is_there && !starts;
    }
    votes.broken += without_log;
    return votes;
}

static void advise_on_upstream_etcd(struct buf *out, const struct examination *examination, bool has_others)
{
    const struct sources *sources = &examination->sources;
    rescue_report_paragraph(out, "",
                            "Upstream etcd does not rebuild a database. If the member runs upstream etcd, %s",
                            has_others ? "replace it while its cluster has a quorum:"
                                       : "create a new cluster from these files:");
    for (size_t i = 0; has_others && i < sources->count; i++)
        if (examination->findings[i].verdict == RESCUE_REPAIRABLE)
            say_replace_command(out, sources->items[i]);
    if (has_others)
        rescue_report_paragraph(out, "", "Without a quorum, create a new cluster from these files:");
    say_rescue_command(out, sources);
}

/* Whether to advise replacing this member. Never for a removed member, whose name may now belong to its
 * successor. */
static bool needs_replacing(const struct examination *examination, size_t position)
{
    const struct rescue_source *source = examination->sources.items[position];
    const struct finding *finding = &examination->findings[position];
    return source->is_directory && !source->is_removed && finding->better_copy == NULL && !can_start(finding);
}

/* Advises keeping the directories of fenced members, which may have unique writes. Returns whether there are any. */
static bool warn_of_other_histories(struct buf *out, const struct examination *examination)
{
    bool found = false;
    for (size_t i = 0; i < examination->sources.count; i++) {
        const struct rescue_source *source = examination->sources.items[i];
        if (source->fence == NULL || !needs_replacing(examination, i)) continue;
        found = true;
        rescue_report_paragraph(out, "",
                                "Keep %s: it may have writes that the others lack. This prints its keys:",
                                source->path);
        buf_append_string(out, "    etcdctl export --from ");
        shell_word_append(out, source->path);
        buf_append_byte(out, '\n');
    }
    return found;
}

/* Advises which members to start or replace. Returns whether those that can start form a quorum. */
static bool advise_on_members(struct buf *out, const struct examination *examination)
{
    const struct sources *sources = &examination->sources;
    const struct votes votes = count_votes(examination);
    size_t directories = 0, starting = 0, broken = 0, repairing = 0;
    for (size_t i = 0; i < sources->count; i++) {
        if (!sources->items[i]->is_directory) continue;
        directories++;
        starting += can_start(&examination->findings[i]);
        broken += needs_replacing(examination, i);
        if (examination->findings[i].better_copy != NULL)
            rescue_report_paragraph(
                out, "",
                "Do not start the member on %s: %s belongs to the same member and is at least as up to date.",
                sources->items[i]->path, examination->findings[i].better_copy->path);
        if (sources->items[i]->is_removed)
            rescue_report_paragraph(out, "",
                                    "Do not start the member of %s: it was removed. To rejoin, a member "
                                    "needs an empty directory and `etcdctl member add`.",
                                    sources->items[i]->path);
        repairing +=
            can_start(&examination->findings[i]) && examination->findings[i].verdict == RESCUE_REPAIRABLE;
    }

    /* Members that must heal do not count toward the quorum, unless all voters can start. */
    size_t voting = votes.starting == votes.all ? votes.all : votes.starting - votes.healing;
    bool has_quorum = votes.all == 0 ? starting > 0 : voting > votes.all / 2 && votes.starting > votes.unfit;
    bool may_live = votes.all == 0 || votes.all > votes.broken + votes.all / 2;
    if (broken == 0 && starting > 0)
        rescue_report_paragraph(out, "", "Start the %s%s.", starting < directories ? "other " : "",
                                starting > 1 ? "members" : "member");
    if (repairing > 0) advise_on_upstream_etcd(out, examination, votes.all != 1);
    if (broken == 0 || !may_live) return has_quorum;

    bool loses_nothing = !warn_of_other_histories(out, examination);
    rescue_report_paragraph(out, "", "%s%s Run this against one of them:",
                            has_quorum
                                ? "Start the members that can start, and replace the others."
                                : "If the cluster's other members still have a quorum, replace this one.",
                            loses_nothing ? " That loses nothing." : "");

    for (size_t i = 0; i < sources->count; i++)
        if (needs_replacing(examination, i)) say_replace_command(out, sources->items[i]);
    if (loses_nothing)
        rescue_report_paragraph(out, "",
                                "Unless it runs upstream etcd, first try to start it: a member whose log is "
                                "damaged starts over by itself while the others have a quorum.");
    return has_quorum;
}

static void advise(struct buf *out, const struct examination *examination)
{
    const struct sources *sources = &examination->sources;
    const struct rescue_source *furthest = most_up_to_date_source(sources);
    const struct finding *overall = examination->overall, *best = NULL;
    size_t directories = 0;
    int64_t reached = 0; /* the highest revision that one directory gives alone */

    for (size_t i = 0; i < sources->count; i++) {
        if (sources->items[i] == furthest && !examination->findings[i].needs_donor)
            best = &examination->findings[i];
        if (sources->items[i]->is_directory && examination->findings[i].outcome.revision > reached)
            reached = examination->findings[i].outcome.revision;
        directories += sources->items[i]->is_directory;
    }

    if (furthest != NULL && directories > 1)
        rescue_report_paragraph(out, "",
                                "%s is the most up to date: its log reaches entry %" PRIu64
                                " of term %" PRIu64 ".",
                                furthest->path, salvaged_last_index(&furthest->log.entries),
                                salvaged_last_term(&furthest->log.entries));
    size_t before = out->size;
    bool has_quorum = advise_on_members(out, examination);
    if (has_quorum && overall->outcome.revision <= reached) return;

    if (has_quorum) {
        rescue_report_paragraph(out, "",
                                "But that gives only revision %" PRId64
                                ", and all sources together reach %" PRId64
                                ". To get that, create a new cluster from them instead:",
                                reached, overall->outcome.revision);
        say_rescue_command(out, sources);
    } else if (best != NULL && can_start(best) && best->outcome.revision >= overall->outcome.revision) {
        rescue_report_paragraph(out, "",
                                "If its cluster has permanently lost quorum, start the member of %s once "
                                "with --force-new-cluster, and add the others again.",
                                furthest->path);
        const char *wal = wal_of(sources, (size_t)(best - examination->findings));
        if (member_would_ignore_force(fs_real(), furthest->root, wal))
            rescue_report_paragraph(out, "",
                                    "It last ran with that flag, so first delete member/" MARKER_FORCED
                                    " in its data directory.");
    } else if (overall->failure != NULL) {
        rescue_report_paragraph(out, "", "%s%s.", out->size > before ? "Otherwise: " : "", overall->failure);
    } else {
        rescue_report_paragraph(out, "", "%s a new cluster from these files:",
                                out->size > before ? "If the cluster cannot be brought back, create"
                                                   : "Make");
        say_rescue_command(out, sources);
        say_result(out, "It will have", &overall->outcome);
        rescue_report_losses(out, &overall->outcome, KEYS_SHOWN_MAX);
        if (!overall->outcome.is_exact)
            rescue_report_paragraph(
                out, "", "Backups and the directories of other members may fill the gaps: name them too.");
    }
}

static struct error *show_findings(struct shell *shell, const struct examination *examination)
{
    const struct sources *sources = &examination->sources;
    struct buf out = {0};
    for (size_t i = 0; i < sources->count; i++) {
        const struct finding *finding = &examination->findings[i];
        rescue_report_source(&out, sources->items[i], finding->failure == NULL ? &finding->outcome : NULL);
        say_verdict(&out, sources->items[i], finding);
        buf_append_byte(&out, '\n');
    }
    advise(&out, examination);
    return print_text(shell, &out);
}

static json_t *finding_json(const struct finding *finding)
{
    return finding->failure != NULL ? json_null() : rescue_report_outcome_json(&finding->outcome);
}

static struct error *show_findings_json(struct shell *shell, const struct examination *examination)
{
    static const char *const verdicts[] = {[RESCUE_USABLE] = "usable",
                                           [RESCUE_REPAIRABLE] = "repairs-itself",
                                           [RESCUE_NEEDED] = "needs-rescue",
                                           [RESCUE_FENCED] = "fenced"};
    const struct sources *sources = &examination->sources;
    const struct rescue_source *furthest = most_up_to_date_source(sources);
    json_t *list = json_array();
    for (size_t i = 0; i < sources->count; i++) {
        json_t *source = rescue_report_source_json(sources->items[i]);
        json_object_set_new(source, "verdict", json_string(verdicts[examination->findings[i].verdict]));
        json_array_append_new(list, source);
    }
    return print_json(shell,
                      json_pack("{s:i,s:o,s:o,s:o}", "version", JSON_VERSION, "sources", list, "furthest",
                                rescue_report_string(furthest == NULL ? NULL : furthest->path), "rescue",
                                finding_json(examination->overall)));
}

static int check_line(struct shell *shell, const struct invocation *line)
{
    if (line->words.count == 0) return etcdutl_misuse(shell, line, "name a data directory or a snapshot");
    if (flag_find(&line->flags, "wal-dir")->list_size > line->words.count)
        return etcdutl_misuse(shell, line, "there are more --wal-dir values than directories");
    return etcdutl_set_text_format(shell, line);
}

static int run_doctor(struct shell *shell, const struct invocation *line)
{
    int status = check_line(shell, line);
    if (status != SHELL_OK) return status;
    struct examination examination = {
        .findings = arena_zalloc(shell->arena, (line->words.count + 1) * sizeof(struct finding)),
    };
    struct progress progress;
    progress_begin(&progress, shell, line, "examining", PROGRESS_BYTES);
    struct error *error = open_sources(&examination.sources, shell, line);
    if (error == NULL) error = examine(&examination);
    progress_end(&progress);
    if (error == NULL)
        error =
            (shell->style.format == OUTPUT_JSON ? show_findings_json : show_findings)(shell, &examination);
    for (size_t i = 0; i <= line->words.count; i++) {
        if (i < line->words.count && examination.findings[i].verdict != RESCUE_USABLE) status = EXIT_DAMAGED;
        if (examination.findings[i].depends_on_cache) status = EXIT_DAMAGED;
        rescue_outcome_deinit(&examination.findings[i].outcome);
    }
    close_sources(&examination.sources);
    return error == NULL ? status : etcdutl_fail(shell, SHELL_FAILED, error);
}

static const struct flag doctor_flags[] = {
    PROGRESS_BY_DEFAULT_FLAG, WAL_FLAG, SOURCE_FLAG("from"), SOURCE_FLAG("data-dir"), {0}};

const struct command etcdutl_doctor = {
    .name = "doctor",
    .topic = TOPIC_REPAIR,
    .usage = "<directory or snapshot>... [options]",
    .summary = "Shows what is damaged, and the best way to recover",
    .examples = "doctor m1.etcd",
    .description = "It changes nothing. Given the directories of several members, it shows which is the most "
                   "up to date. The exit status is 2 if one of them cannot be used as it is.",
    .flags = doctor_flags,
    .operand = OPERAND_SOURCE_WORD,
    .run = run_doctor,
};

/* ---- rescue ---- */

static const struct flag rescue_flags[] = {
    {"output", 'o', FLAG_STRING, "", "Data directory to create (required)", NULL},
    {"name", 0, FLAG_STRING, "", "Name of the new member (empty: same as the old one)", NULL},
    {"initial-advertise-peer-urls", 0, FLAG_STRING, "",
     "Peer URLs of the new member (empty: same as the old one)", NULL},
    {"accept-doubts", 0, FLAG_BOOL, "false",
     "Go on although a source is from another history, or the users are lost", NULL},
    {"bump-revision", 0, FLAG_UINT, "1000000000",
     "Add this to the revision and mark all earlier ones as compacted; by default, done only if clients may "
     "have seen later revisions",
     NULL},
    {"output-wal-dir", 0, FLAG_STRING, "", "Separate directory for the new member's log", NULL},
    PROGRESS_BY_DEFAULT_FLAG,
    WAL_FLAG,
    SOURCE_FLAG("from"),
    {0},
};

struct rescuing {
    struct sources sources;
    struct restore_options restore;
    struct rescue_outcome outcome;
};

static struct error *refuse_doubts(const struct rescue_outcome *outcome, struct arena *arena)
{
    const char *notes = "";
    for (size_t i = 0; i < outcome->notes.count; i++)
        notes = arena_printf(arena, "%s\n  %s", notes, outcome->notes.items[i]);
    return error_new(ERROR_INVALID,
                     "the result, revision %" PRId64 " with %" PRIu64 " keys, may not be what you mean:%s\n"
                     "Name only the sources that you want, or add --accept-doubts",
                     outcome->revision, outcome->key_count, notes);
}

/* Returns how many revisions the furthest intact file is ahead of the result, including files that were left
 * out. */
static uint64_t revisions_ahead_in_sources(const struct rescuing *rescuing)
{
    int64_t highest = rescuing->outcome.revision;
    for (size_t i = 0; i < rescuing->sources.count; i++) {
        const struct rescue_source *source = rescuing->sources.items[i];
        for (const struct rescue_part *part = source->parts.items;
             part < source->parts.items + source->parts.count; part++)
            if (part->condition == RESCUE_INTACT && part->revision > highest) highest = part->revision;
    }
    return (uint64_t)(highest - rescuing->outcome.revision);
}

static struct error *make_database(void *context, const char *path)
{
    struct rescuing *rescuing = context;
    const struct flag_set *flags = &rescuing->sources.line->flags;
    const struct rescue_options options = {.fs = rescuing->sources.input.opened.fs,
                                           .node = etcdutl_node_config()};
    TRY(rescue_build(&options, rescuing->sources.items, rescuing->sources.count, path, &rescuing->outcome));
    if (rescuing->outcome.needs_consent && !flag_bool(flags, "accept-doubts"))
        return refuse_doubts(&rescuing->outcome, rescuing->sources.shell->arena);
    bool went_back = !rescuing->outcome.is_exact || !rescuing->outcome.is_latest;
    if (went_back || flag_changed(flags, "bump-revision"))
        rescuing->restore.bump_revision = flag_uint(flags, "bump-revision");
    if (went_back && !flag_changed(flags, "bump-revision"))
        rescuing->restore.bump_revision += revisions_ahead_in_sources(rescuing);
    return NULL;
}

static const char *chosen_or_fallback(const char *chosen, const char *former, const char *usual)
{
    return chosen[0] != 0 ? chosen : former != NULL ? former : usual;
}

/* Fills in the restore options for the new member. It gets a new cluster token, so that no former member
 * mistakes the new cluster for its own. */
static void plan_member(struct rescuing *rescuing, struct arena *arena)
{
    const struct flag_set *flags = &rescuing->sources.line->flags;
    const struct rescue_source *first = rescuing->sources.items[0];
    const char *name = chosen_or_fallback(flag_string(flags, "name"), first->name, "default");
    const char *urls = chosen_or_fallback(flag_string(flags, "initial-advertise-peer-urls"), first->peer_urls,
                                          "http://localhost:2380");
    struct buf members = {0};

    for (const char *url = urls; *url != 0; url += strcspn(url, ","), url += *url == ',')
        buf_printf(&members, "%s%s=%.*s", members.size > 0 ? "," : "", name, (int)strcspn(url, ","), url);
    rescuing->restore = (struct restore_options){
        .snapshot = first->path,
        .make_database = make_database,
        .context = rescuing,
        .name = name,
        .data_directory = flag_string(flags, "output"),
        .wal_directory = flag_string(flags, "output-wal-dir"),
        .initial_cluster = arena_take_text(arena, &members),
        .initial_cluster_token =
            arena_printf(arena, "rescued-%" PRIx64 "-%" PRId64, first->log.cluster_id, client_now()),
        .initial_advertise_peer_urls = urls,
        .fs = fs_real(),
        .logger = &log_discard,
        .sha1 = etcdutl_sha1,
    };
}

static void describe_rescue(struct buf *out, const struct rescuing *rescuing, size_t most)
{
    const struct restore_options *restore = &rescuing->restore;
    const struct rescue_outcome *outcome = &rescuing->outcome;
    for (size_t i = 0; i < rescuing->sources.count; i++) {
        rescue_report_source(out, rescuing->sources.items[i], outcome);
        buf_append_byte(out, '\n');
    }
    say_result(out, "Rescued", outcome);
    rescue_report_losses(out, outcome, most);
    if (restore->bump_revision > 0)
        rescue_report_paragraph(
            out, "",
            "The revision was raised by %" PRIu64
            ", and all earlier ones are marked as compacted, so that clients read everything again.",
            restore->bump_revision);
}

static void say_next_steps(struct buf *out, const struct rescuing *rescuing)
{
    const struct restore_options *restore = &rescuing->restore;
    rescue_report_paragraph(out, "", "The full report is in %s/" REPORT_NAME ".", restore->data_directory);
    rescue_report_paragraph(
        out, "",
        "This is a new single-member cluster, %s at %s. Stop all former members, start this one with its "
        "usual options and the following, then add the others with `etcdctl member add`:",
        restore->name, restore->initial_advertise_peer_urls);

    struct arena *arena = rescuing->sources.shell->arena;
    const char *wal = restore->wal_directory;
    /* override --wal-dir, or the usual options would name the old log */
    if (wal[0] == 0 && rescuing->sources.has_separate_log)
        wal = arena_printf(arena, "%s/member/wal", restore->data_directory);
    buf_printf(out, "    --data-dir %s", arena_shell_word(arena, restore->data_directory));
    if (wal[0] != 0) buf_printf(out, " --wal-dir %s", arena_shell_word(arena, wal));
    buf_append_byte(out, '\n');
}

/* Writes the report, and changes the owner of the new files to that of the old directory, because the new
 * member will run as that user. */
static struct error *finish_directory(const struct rescuing *rescuing, struct arena *arena)
{
    const struct restore_options *restore = &rescuing->restore;
    const struct rescue_source *first = rescuing->sources.items[0];
    const char *like = first->is_directory ? first->path : restore->data_directory;
    struct buf report = {0};
    buf_append_string(&report, REPORT_HEAD);
    describe_rescue(&report, rescuing, SIZE_MAX);
    struct error *error = output_file_write(arena_printf(arena, "%s/" REPORT_NAME, restore->data_directory),
                                            OUTPUT_FILE_PRIVATE, buf_bytes(&report));
    buf_deinit(&report);
    if (error == NULL) error = etcdutl_chown_like(restore->data_directory, restore->data_directory);
    if (error == NULL) error = etcdutl_chown_like(restore->data_directory, like);
    if (error == NULL && restore->wal_directory[0] != 0)
        error = etcdutl_chown_like(restore->wal_directory, restore->data_directory);
    return error;
}

static struct error *show_rescue(struct shell *shell, const struct rescuing *rescuing)
{
    struct buf out = {0};
    if (shell->style.format == OUTPUT_JSON)
        return print_json(shell, json_pack("{s:i,s:o,s:I,s:o}", "version", JSON_VERSION, "output",
                                           rescue_report_string(rescuing->restore.data_directory),
                                           "bumpRevision", (json_int_t)rescuing->restore.bump_revision,
                                           "rescue", rescue_report_outcome_json(&rescuing->outcome)));
    describe_rescue(&out, rescuing, KEYS_SHOWN_MAX);
    say_next_steps(&out, rescuing);
    return print_text(shell, &out);
}

static int run_rescue(struct shell *shell, const struct invocation *line)
{
    struct rescuing rescuing = {0};
    int status = check_line(shell, line);
    if (status == SHELL_OK) status = etcdutl_require(shell, line, (const char *const[]){"output", NULL});
    if (status != SHELL_OK) return status;
    if (flag_string(&line->flags, "output")[0] == 0) return etcdutl_misuse(shell, line, "--output is empty");
    struct progress progress;
    progress_begin(&progress, shell, line, "rescuing", PROGRESS_BYTES);
    struct error *error = open_sources(&rescuing.sources, shell, line);
    if (error == NULL) plan_member(&rescuing, shell->arena);
    if (error == NULL) error = member_restore(&rescuing.restore);
    if (error == NULL) error = finish_directory(&rescuing, shell->arena);
    progress_end(&progress);
    if (error == NULL) error = show_rescue(shell, &rescuing);
    rescue_outcome_deinit(&rescuing.outcome);
    close_sources(&rescuing.sources);
    return error == NULL ? SHELL_OK : etcdutl_fail(shell, SHELL_FAILED, error);
}

const struct command etcdutl_rescue = {
    .name = "rescue",
    .topic = TOPIC_REPAIR,
    .usage = "<directory or snapshot>... --output <directory> [options]",
    .summary = "Creates a new cluster from what is left of the old one",
    .examples = "rescue m1.etcd backup.db --output rescued.etcd",
    .description =
        "It reads data directories, snapshots, directories of backups and archives, and changes none of "
        "them. It lists what is lost or uncertain; the full list is in " REPORT_NAME " in the new directory.",
    .flags = rescue_flags,
    .operand = OPERAND_SOURCE_WORD,
    .run = run_rescue,
};
