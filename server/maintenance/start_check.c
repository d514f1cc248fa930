#include "server/maintenance/start_check.h"

#include "archive/format/rows.h"
#include "base/container.h"
#include "base/detached_thread.h"
#include "base/duration.h"
#include "base/memory.h"
#include "fs/output_file.h"
#include "member/marker_files.h"
#include "net/loop.h"
#include "server/maintenance/earlier_data.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define INTERVAL (500 * MILLISECOND)
/* How long the start waits for --backup-dir. */
#define SEARCH_WAIT (2 * SECOND)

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

    enum { FORMER_NONE, FORMER_SEARCHING, FORMER_FOUND, FORMER_LOST } state;
    struct search *search;
    struct earlier_data former;
    char *note_path;
    bool is_alone; /* the member has founded a cluster of one */
    bool has_note, was_current, has_logged_loss;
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

    /* Rely on the search alone only if it has ended in time. Later, it may find backups that this run has
     * written. */
    check->is_alone =
        detached_wait(&search->detached, SEARCH_WAIT) && config->member->is_new && check->initial.count == 1;
}

static void write_note(struct start_check *check)
{
    char *text = mem_printf("1 %" PRId64 " %" PRIu32 " %" PRId64 " %d\n", check->former.revision,
                            check->former.digest, check->former.last_backup, check->state == FORMER_LOST);
    check->has_note =
        call_succeeds(output_file_write(check->note_path, OUTPUT_FILE_PRIVATE, bytes_from_string(text)));
    free(text);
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
        check->state = strtol(at, NULL, 10) != 0 ? FORMER_LOST : FORMER_FOUND;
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
        error_free(fs_remove(fs_real(), check->note_path));
    }
    return NULL;
}

static void report_loss(struct start_check *check)
{
    if (check->has_note && access(check->note_path, F_OK) != 0 && errno == ENOENT) {
        log_info(check->config.logger, "the empty start was accepted, so the earlier backups can expire");
        check->state = FORMER_NONE;
        return;
    }

    const char *directory = check->config.options->backup_dir;
    char *found =
        mem_printf("%s has its earlier data, up to revision %" PRId64, directory, check->former.revision);
    char *advice =
        mem_printf("if its volume is not mounted, mount it; otherwise run `etcdutl restore %s` (restore.md). "
                   "If this is intended, delete %s; until then, the earlier backups are kept",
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
    if (check->state == FORMER_SEARCHING && detached_wait(&check->search->detached, 0)) {
        check->former = check->search->found;
        check->state = check->former.revision <= 1 ? FORMER_NONE
                       : check->is_alone           ? FORMER_LOST
                                                   : FORMER_FOUND;
    }
    if (check->state >= FORMER_FOUND && !check->has_note) write_note(check);
    error_free(check_database(check));
    if (check->state == FORMER_LOST) report_loss(check);

    int64_t until = check->former.last_backup > 0 ? check->former.last_backup : 1;
    metric_set(check->config.former_until, check->state == FORMER_NONE        ? 0
                                           : check->state == FORMER_SEARCHING ? INT64_MAX
                                                                              : until);
    if (check->may_be_apart || check->state != FORMER_NONE)
        loop_timer_set(loop, timer, clock_monotonic() + INTERVAL);
}

struct start_check *start_check_new(const struct start_check_config *config)
{
    const struct member *member = config->member;
    struct start_check *check = mem_zalloc(1, sizeof(*check));
    check->config = *config;
    check->timer.run = step;
    check->note_path = mem_printf("%s/former", member->directory.member);

    /* After the first start, a member runs even with a malformed --initial-cluster. */
    struct error *error = cluster_initial_parse(config->options->initial_cluster, &check->initial);
    check->may_be_apart = error == NULL && check->initial.count > 1 && member->recovery.origin > 1 &&
                          !config->options->force_new_cluster;
    error_free(error);

    if (*config->options->backup_dir != '\0') {
        bool is_founding = member->unsaved.has_origin && member->recovery.snapshot_index == 0;
        read_note(check);
        if (is_founding && !check->has_note) begin_search(check);
    }

    step(config->loop, &check->timer);
    return check;
}

void start_check_free(struct start_check *check)
{
    loop_timer_clear(check->config.loop, &check->timer);
    if (check->search != NULL) detached_release(&check->search->detached);
    cluster_initial_deinit(&check->initial);
    free(check->note_path);
    free(check);
}
