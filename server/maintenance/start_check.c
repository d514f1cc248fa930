#include "server/maintenance/start_check.h"

#include "archive/format/rows.h"
#include "base/container.h"
#include "base/cstring.h"
#include "base/detached_thread.h"
#include "base/duration.h"
#include "base/memory.h"
#include "fs/output_file.h"
#include "member/image.h"
#include "member/marker_files.h"
#include "net/loop.h"
#include "server/maintenance/earlier_data.h"
#include "server/peer/bootstrap.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define INTERVAL (500 * MILLISECOND)
/* How long the start waits for --backup-dir, and how long the clients do. */
#define SEARCH_WAIT (2 * SECOND)
#define SEARCH_HOLD (10 * SECOND)

enum { NOTE_SIZE_MAX = 128 };

/* A search of --backup-dir. The directory may hang, so the search has its own thread and its own copy of the
 * inputs. */
struct search {
    char *directory, *name;
    struct cluster_urls peer_urls;
    struct earlier_data_owner self;
    struct earlier_data found;
    struct detached_thread detached;
};

struct start_check {
    struct start_check_config config;
    struct loop_timer timer;
    struct cluster_initial initial;

    bool may_be_apart, is_apart;
    bool is_contested;
    uint64_t saved_founding;
    struct inquiry {
        uv_work_t work;
        bool is_pending; /* until it has shown that no other cluster answers */
        bool is_running;
        struct cluster_urls urls;
        const char *answered; /* one of them, or NULL */
    } inquiry;

    enum { FORMER_NONE, FORMER_SEARCHING, FORMER_FOUND, FORMER_LOST } state;
    struct search *search;
    struct earlier_data former;
    char *note_path;
    int64_t hold_search_until;
    bool holds; /* no client has been served since the empty start */
    bool has_note, was_current, has_logged_loss;
    bool was_note_deleted; /* at the previous step */
};

/* ---- detecting a restored cluster that lacks members of --initial-cluster ---- */

struct member_scan {
    const struct start_check *check;
    bool *is_present; /* for each member of --initial-cluster: whether the database lists it */
    bool has_self, has_removed;
};

/* Marks a stored member as present. Its name or its address must match, because either may have changed. */
static void mark_present(void *context, struct bytes key, struct bytes value)
{
    struct member_scan *scan = context;
    const struct cluster_initial *initial = &scan->check->initial;
    struct cluster_member member = {0};
    (void)key;

    if (!call_succeeds(cluster_member_parse(value, &member))) return;

    bool is_self = member.id == scan->check->config.member->id;
    const char *name = is_self ? scan->check->config.options->name : member.name;
    scan->has_self |= is_self;
    for (size_t i = 0; i < initial->count; i++)
        scan->is_present[i] |= strcmp(initial->items[i].name, name) == 0 ||
                               cluster_urls_equal(&initial->items[i].peer_urls, &member.peer_urls);
    cluster_member_deinit(&member);
}

static void note_removed(void *context, struct bytes key, struct bytes value)
{
    (void)key, (void)value;
    ((struct member_scan *)context)->has_removed = true;
}

/* Lists the members of --initial-cluster that the database lacks. Lists none if this member is missing too,
 * since it is still joining, or if the operator has ever removed a member. */
static struct error *list_missing(const struct start_check *check, const struct backend_reader *reader,
                                  struct buf *names)
{
    struct member_scan scan = {check, .is_present = mem_zalloc(check->initial.count, sizeof(bool))};
    struct error *error = buckets_visit(reader, BUCKET_MEMBERS, mark_present, &scan);
    if (error == NULL) error = buckets_visit(reader, BUCKET_MEMBERS_REMOVED, note_removed, &scan);

    for (size_t i = 0; error == NULL && scan.has_self && !scan.has_removed && i < check->initial.count; i++)
        if (!scan.is_present[i])
            buf_printf(names, "%s%s", names->size == 0 ? "its member list lacks " : ", ",
                       check->initial.items[i].name);
    free(scan.is_present);
    return error;
}

static struct error *check_members(struct start_check *check, const struct backend_reader *reader)
{
    struct buf missing = {0};
    TRY(list_missing(check, reader, &missing));

    if (missing.size > 0)
        log_error(check->is_apart ? check->config.reminder : check->config.logger,
                  "this member was restored into a cluster that lacks members of its --initial-cluster",
                  LOG_STRING("error", buf_string(&missing)),
                  LOG_STRING("advice", "each host may now keep its own writes: save a snapshot of each, then "
                                       "run `etcdutl restore BACKUP` (restore.md). If this is intended, add "
                                       "the missing members, or take them out of --initial-cluster"));
    else if (check->is_apart)
        log_info(check->config.logger, "the restored cluster no longer contradicts --initial-cluster");

    check->may_be_apart = check->is_apart = missing.size > 0;
    buf_deinit(&missing);
    return NULL;
}

static bool names_other_members(const struct options *options)
{
    struct cluster_initial initial = {0};
    bool lists_others =
        call_succeeds(cluster_initial_parse(options->initial_cluster, &initial)) && initial.count > 1;
    cluster_initial_deinit(&initial);
    return lists_others || *options->discovery_url != '\0' || *options->discovery_srv != '\0' ||
           *options->discovery_endpoints != '\0';
}

static void count_row(void *context, struct bytes key, struct bytes value)
{
    (void)key, (void)value;
    ++*(size_t *)context;
}

static bool has_had_other_members(const struct member *member)
{
    struct backend_reader reader;
    size_t count = 0;
    if (!call_succeeds(backend_read_begin(member->backend, &reader)))
        return true; /* an unreadable database waits for a copy from other members */
    error_free(buckets_visit(&reader, BUCKET_MEMBERS, count_row, &count));
    error_free(buckets_visit(&reader, BUCKET_MEMBERS_REMOVED, count_row, &count));
    backend_read_end(&reader);
    return count != 1;
}

struct error *start_check_refuse_split(const struct member *member, const struct options *options)
{
    struct error *error = NULL;
    char *marker = mem_printf("%s/" MARKER_ALONE, member->directory.member);
    if (access(marker, F_OK) == 0 && !options->force_new_cluster && names_other_members(options) &&
        !has_had_other_members(member))
        error = error_new(
            ERROR_INVALID,
            "%s was restored as a cluster of one, but this member's options name others, so each host "
            "would keep its own writes. `etcdutl restore BACKUP` restores all members (restore.md). To "
            "go on alone, delete %s",
            member->directory.root, marker);
    free(marker);
    return error;
}

/* ---- asking the peers of a member that was restored without them ---- */

static void list_peers(const struct start_check *check, struct cluster_urls *urls)
{
    const struct options *options = check->config.options;
    for (size_t i = 0; i < check->initial.count; i++) {
        const struct cluster_initial_member *member = &check->initial.items[i];
        if (strcmp(member->name, options->name) == 0) continue;
        for (size_t k = 0; k < member->peer_urls.count; k++)
            if (!comma_list_has(options->initial_advertise_peer_urls, member->peer_urls.items[k]))
                cluster_urls_append(urls, bytes_from_string(member->peer_urls.items[k]));
    }
}

static void update_hold(struct start_check *check)
{
    bool is_held =
        check->inquiry.is_pending || check->is_contested || (check->state != FORMER_NONE && check->holds);
    bool was_held = metric_gauge_read(check->config.is_held) != 0;
    metric_set(check->config.is_held, is_held);
    if (was_held && !is_held) check->config.on_release(check->config.context);
}

static void run_inquiry(uv_work_t *work)
{
    struct start_check *check = CONTAINER(work, struct start_check, inquiry.work);
    check->inquiry.answered = bootstrap_find_cluster(check->config.bootstrap, &check->inquiry.urls);
}

static void on_inquiry_done(uv_work_t *work, int status)
{
    (void)status;
    CONTAINER(work, struct inquiry, work)->is_running = false;
}

struct error *start_check_ask_peers(struct start_check *check)
{
    struct inquiry *inquiry = &check->inquiry;
    struct loop *loop = check->config.loop;
    if (inquiry->urls.count == 0) return NULL;

    inquiry->is_running = uv_queue_work(loop_uv(loop), &inquiry->work, run_inquiry, on_inquiry_done) == 0;
    while (inquiry->is_running) loop_run_once(loop, 10 * MILLISECOND);
    if (inquiry->answered != NULL)
        return error_new(
            ERROR_INVALID,
            "%s was restored as a cluster of one, but another cluster answers at %s, which --initial-cluster "
            "names as a peer, so each would keep its own writes. Stop all members, and restore them together "
            "with `etcdutl restore BACKUP` (restore.md). To run this member alone, take the others out of "
            "--initial-cluster",
            check->config.member->directory.root, inquiry->answered);

    inquiry->is_pending = false;
    update_hold(check);
    return NULL;
}

/* ---- other clusters that claim this member ---- */

bool start_check_may_be_stray(const struct member *member, const struct options *options)
{
    int64_t revision = 0;
    if (!options->is_initial_cluster_implied && !names_other_members(options)) return false;
    return call_succeeds(member_newest_revision(member->backend, &revision)) && revision <= 1;
}

void start_check_set_contested(struct start_check *check, bool is_contested)
{
    check->is_contested = is_contested;
    update_hold(check);
}

/* A failure must not stop the member: the next start finds the founding in the log, or learns it from the leader. */
void start_check_save_founding(struct start_check *check)
{
    const struct member *member = check->config.member;
    uint64_t founding = (uint64_t)metric_gauge_read(&engine_node_metrics(check->config.engine)->founding);
    if (!node_founding_is_known(founding) || founding == check->saved_founding) return;
    if (member_is_in_place(member) && call_succeeds(marker_save_founding(member, founding)))
        check->saved_founding = founding;
}

/* ---- detecting an empty start while backups hold earlier data ---- */

static void free_search(void *context)
{
    struct search *search = context;
    cluster_urls_deinit(&search->peer_urls);
    free(search->directory);
    free(search->name);
    free(search);
}

static void run_search(void *context)
{
    struct search *search = context;
    search->found = earlier_data_find(fs_real(), search->directory, &search->self);
}

static void begin_search(struct start_check *check)
{
    const struct start_check_config *config = &check->config;
    struct search *search = check->search = mem_zalloc(1, sizeof(*search));
    search->directory = mem_strdup(config->options->backup_dir);
    search->name = mem_strdup(config->options->name);
    error_free(cluster_urls_parse(config->options->initial_advertise_peer_urls, &search->peer_urls));
    search->self = (struct earlier_data_owner){config->member->id, config->member->cluster_id, search->name,
                                               &search->peer_urls};
    detached_init(&search->detached, free_search, search);
    check->state = FORMER_SEARCHING;

    if (!call_succeeds(detached_start(&search->detached, "etcd-search", run_search))) run_search(search);

    check->hold_search_until = clock_monotonic() + SEARCH_HOLD;
    (void)detached_wait(&search->detached, SEARCH_WAIT);
}

static void write_note(struct start_check *check)
{
    char *text = mem_printf("1 %" PRId64 " %" PRIu32 " %" PRId64 " %d %d\n", check->former.revision,
                            check->former.digest, check->former.last_backup, check->state == FORMER_LOST,
                            check->holds);
    check->has_note =
        member_is_in_place(check->config.member) &&
        call_succeeds(output_file_write(check->note_path, OUTPUT_FILE_PRIVATE, bytes_from_string(text)));
    free(text);
}

static void remove_note(const struct start_check *check)
{
    if (member_is_in_place(check->config.member)) error_free(fs_remove(fs_real(), check->note_path));
}

static void read_note(struct start_check *check)
{
    struct buf text = {0};
    error_free(fs_read_file(fs_real(), check->note_path, NOTE_SIZE_MAX, &text));
    check->has_note = bytes_starts_with(buf_bytes(&text), BYTES_LITERAL("1 "));

    if (check->has_note) {
        char *at;
        check->former.revision = strtoll(buf_string(&text) + 2, &at, 10);
        check->former.digest = (uint32_t)strtoul(at, &at, 10);
        check->former.last_backup = strtoll(at, &at, 10);
        check->state = strtol(at, &at, 10) != 0 ? FORMER_LOST : FORMER_FOUND;
        check->holds = strtol(at, NULL, 10) != 0;
    }
    buf_deinit(&text);
}

/* Decides whether the data found in the backups is lost. Waits until this member has caught up, because the
 * other members may still have that data. */
static struct error *compare_with_cluster(struct start_check *check, const struct backend_reader *reader)
{
    bool was_current = check->was_current;
    check->was_current = revision_clock_is_current(check->config.clock);
    if (!was_current || !check->was_current) return NULL;

    struct changes_mark stored;
    int64_t compacted, revision = check->former.revision;
    uint32_t digest = 0;
    TRY(rows_read_mark(reader, &stored, &compacted));
    if (compacted < revision) TRY(rows_read_digest(reader, revision, &digest));

    if (metric_gauge_read(&engine_node_metrics(check->config.engine)->revision) < revision ||
        changes_digests_differ(digest, check->former.digest)) {
        check->state = FORMER_LOST;
        write_note(check);
    } else if (stored.position.revision >= revision) {
        check->state = FORMER_NONE;
        remove_note(check);
    }
    return NULL;
}

static void follow_search(struct start_check *check)
{
    if (detached_wait(&check->search->detached, 0)) {
        check->former = check->search->found;
        check->state = check->former.revision > 1 ? FORMER_FOUND : FORMER_NONE;
        if (check->state == FORMER_FOUND) write_note(check);
        if (check->state == FORMER_NONE && check->has_note) remove_note(check);
    } else if (check->holds && clock_monotonic() >= check->hold_search_until) {
        log_warn(check->config.logger,
                 "--backup-dir does not respond; serving without knowing whether it has earlier data",
                 LOG_STRING("path", check->search->directory));
        check->holds = false;
        write_note(check);
    }
}

/* Whether only the note is gone. It also vanishes if the data directory is removed for a restore, or hidden by a mount. */
static bool is_note_deleted(const struct start_check *check)
{
    bool is_missing = check->has_note && access(check->note_path, F_OK) != 0 && errno == ENOENT;
    return is_missing && member_is_in_place(check->config.member);
}

/* Ends the check once the operator has deleted the note. That takes two steps in a row, because `rm -r` may remove
 * the note before the rest. */
static void look_for_decision(struct start_check *check)
{
    bool was_deleted = check->was_note_deleted;
    check->was_note_deleted = is_note_deleted(check);
    if (!was_deleted || !check->was_note_deleted) return;

    log_info(check->config.logger, "the empty start was accepted, so the earlier backups can expire");
    check->state = FORMER_NONE;
}

/* A held member that is alone gets no writes. If it has some, a program that ignores the note has served them. */
static bool has_served_alone(const struct start_check *check)
{
    int64_t revision = metric_gauge_read(&engine_node_metrics(check->config.engine)->revision);
    return revision > 1 && !has_had_other_members(check->config.member);
}

static void report_loss(struct start_check *check)
{
    if (check->holds && has_served_alone(check)) {
        check->holds = false;
        write_note(check);
    }

    const char *directory = check->config.options->backup_dir;
    char *found = mem_printf("%s has its earlier data, up to revision %" PRId64 "%s", directory,
                             check->former.revision, check->holds ? ", so it serves no clients" : "");
    char *advice =
        mem_printf("stop it, and either mount its volume or run `etcdutl restore %s` (restore.md). "
                   "To go on without that data, delete %s; the earlier backups can then expire",
                   directory, check->note_path);
    log_error(check->has_logged_loss ? check->config.reminder : check->config.logger,
              "this member started empty beside the backups and archive of its former data",
              LOG_STRING("error", found), LOG_STRING("advice", advice));
    check->has_logged_loss = true;
    free(advice);
    free(found);
}

/* ---- running both checks ---- */

static struct error *check_database(struct start_check *check)
{
    struct backend_reader reader;
    if (!check->may_be_apart && check->state != FORMER_FOUND) return NULL;

    TRY(backend_read_begin(check->config.member->backend, &reader));
    struct error *error = check->may_be_apart ? check_members(check, &reader) : NULL;
    if (error == NULL && check->state == FORMER_FOUND) error = compare_with_cluster(check, &reader);
    backend_read_end(&reader);
    return error;
}

/* Runs both checks from a timer. Failures are retried at the next step. */
static void step(struct loop *loop, struct loop_timer *timer)
{
    struct start_check *check = CONTAINER(timer, struct start_check, timer);
    if (check->state == FORMER_SEARCHING) follow_search(check);
    if (check->state != FORMER_NONE && !check->has_note) write_note(check);
    if (check->state != FORMER_NONE) look_for_decision(check);
    error_free(check_database(check));
    if (check->state == FORMER_LOST) report_loss(check);

    int64_t until = check->former.last_backup > 0 ? check->former.last_backup : 1;
    metric_set(check->config.former_until, check->state == FORMER_NONE        ? 0
                                           : check->state == FORMER_SEARCHING ? INT64_MAX
                                                                              : until);
    update_hold(check);
    if (check->may_be_apart || check->state != FORMER_NONE)
        loop_timer_set(loop, timer, clock_monotonic() + INTERVAL);
}

struct start_check *start_check_new(const struct start_check_config *config)
{
    const struct member *member = config->member;
    struct start_check *check = mem_zalloc(1, sizeof(*check));
    check->config = *config;
    check->timer.run = step;
    check->saved_founding = member->recovery.founding;
    check->note_path = mem_printf("%s/former", member->directory.member);

    /* After the first start, a member runs even with a malformed --initial-cluster. */
    struct error *error = cluster_initial_parse(config->options->initial_cluster, &check->initial);
    check->may_be_apart =
        error == NULL && check->initial.count > 1 && member->recovery.origin > 1 && !member->is_forced;
    if (error == NULL && member->is_unnamed && check->initial.count > 1)
        list_peers(check, &check->inquiry.urls);
    check->inquiry.is_pending = check->inquiry.urls.count > 0;
    error_free(error);

    if (*config->options->backup_dir != '\0') {
        bool is_founding = member->unsaved.has_origin && member->recovery.snapshot_index == 0;
        read_note(check);
        if (!check->has_note) check->holds = is_founding;
        if (check->has_note ? check->former.revision == 0 : is_founding) begin_search(check);
    }

    step(config->loop, &check->timer);
    return check;
}

void start_check_free(struct start_check *check)
{
    loop_timer_clear(check->config.loop, &check->timer);
    if (check->search != NULL) detached_release(&check->search->detached);
    cluster_urls_deinit(&check->inquiry.urls);
    cluster_initial_deinit(&check->initial);
    free(check->note_path);
    free(check);
}
