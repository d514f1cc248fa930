#include "server/maintenance/auto_maintenance.h"

#include "api/message.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/log_code.h"
#include "cluster/maintainer.h"
#include "server/engine/defragmentation.h"
#include "server/engine/rpc.h"
#include "server/maintenance/archiver.h"
#include "server/maintenance/backup_thread.h"
#include "server/settings/overrides.h"

#include <math.h>
#include <stdlib.h>
#include <time.h>

#include "rpc.pb-c.h"

/* The interval between two scheduling rounds ("steps"), in election timeouts. This is long enough that a
 * member which hangs briefly neither delays the next round nor has its backup canceled. */
#define STEP_ELECTIONS 5

/* How long startup and shutdown wait for --backup-dir to respond. */
#define DIRECTORY_WAIT (2 * SECOND)

enum { ROOM_PERCENT = 90 /* percentage of the quota below which the alarm is disarmed */ };

enum { FAILED, SUCCEEDED };
enum { NOSPACE }; /* index of the NOSPACE alarms in node_metrics.alarm_members */

struct auto_maintenance {
    struct auto_maintenance_config config;
    struct options options;
    struct node_metrics *node;
    struct maintainer maintainer; /* decides what to do when */
    struct loop_timer timer;
    bool is_closed;
    void (*closed)(void *context);
    void *closed_context;
    struct schedule_answer own_answer; /* this member's own answer in a scheduling round that it leads */

    struct defragmentation defragmentation;
    bool is_defragmenting;
    metric_counter defragmentations[2];

    struct rpc catch_up; /* before a backup, waits for the cluster's newest data */
    bool is_catching_up;
    struct backup_thread *thread; /* writes the backup; NULL: none is running */
    struct loop_task thread_ended;
    bool is_searching; /* `thread` is searching for the newest backup, not making one */
    bool is_given_up;  /* the current backup or search was already reported as failed */
    _Atomic int64_t backup_deadline, backup_progressed_at;
    int64_t started_at; /* monotonic time at which this struct was created */
    metric_counter backups[2], yields, unshipped_losses;
    metric_gauge last_backup, last_size, last_failed;

    /* The request that disarms the NOSPACE alarm. */
    struct rpc rpc;
    Etcdserverpb__AlarmRequest alarm;
    struct buf raw;
    bool is_disarming;
};

static void close_when_idle(struct auto_maintenance *maintenance)
{
    if (!maintenance->is_closed || maintenance->is_defragmenting || maintenance->is_catching_up ||
        maintenance->is_disarming)
        return;
    maintenance->closed(maintenance->closed_context);
}

/* ---- the state of the member ---- */

/* Returns the member id of a NOSPACE alarm that this member may disarm: its own or a former member's; 0:
 * none. An alarm without an id was raised by hand, and is left alone. */
static uint64_t find_nospace(struct auto_maintenance *maintenance)
{
    int64_t count = metric_gauge_read(&maintenance->node->alarm_nospace);
    for (int64_t i = 0; i < count && i < NODE_ALARMS_SHOWN; i++) {
        uint64_t id = metric_read(&maintenance->node->alarm_members[NOSPACE][i]);
        if (id == maintenance->config.member_id ||
            (id != 0 && peers_lack_member(maintenance->config.peers, id)))
            return id;
    }
    return 0;
}

static struct maintainer_view current_view(struct auto_maintenance *maintenance)
{
    struct tm local;
    time_t seconds = time(NULL);
    localtime_r(&seconds, &local);
    bool is_leader = metric_gauge_read(&maintenance->node->is_leader) != 0;
    return (struct maintainer_view){
        .clock = clock_monotonic(),
        .time = seconds,
        .minute = local.tm_hour * 60 + local.tm_min,
        .leads = is_leader ? (uint64_t)metric_gauge_read(&maintenance->node->term) : 0,
        .size = (uint64_t)metric_gauge_read(&maintenance->node->db_size),
        .in_use = (uint64_t)metric_gauge_read(&maintenance->node->db_size_in_use),
        .is_full = find_nospace(maintenance) != 0,
        .is_occupied = metric_gauge_read(&backend_metrics(maintenance->config.backend)->defragmenting) != 0,
        .is_behind = metric_gauge_read(&maintenance->node->published) == 0 ||
                     metric_gauge_read(maintenance->config.is_held) != 0 ||
                     metric_gauge_read(&maintenance->node->applying_snapshot) != 0,
        .is_corrupt = archiver_is_member_corrupt(maintenance->config.engine, maintenance->config.member_id),
        .backup_progressed_at = atomic_load(&maintenance->backup_progressed_at),
    };
}

/* ---- the alarm ---- */

static void on_disarmed(struct rpc *rpc)
{
    struct auto_maintenance *maintenance = rpc->context;
    if (rpc->request.error == API_OK)
        log_info(maintenance->config.logger,
                 maintenance->alarm.memberid == maintenance->config.member_id
                     ? "disarmed the NOSPACE alarm of this member because there is space again"
                     : "disarmed the NOSPACE alarm of a former member because there is space",
                 LOG_HEX("member-id", maintenance->alarm.memberid));
    else
        log_warn(maintenance->config.logger, "failed to disarm the NOSPACE alarm",
                 LOG_STRING("error", rpc_text(&rpc->request)));
    blob_unref(rpc->request.response);
    maintenance->is_disarming = false;
    close_when_idle(maintenance);
}

static void disarm_when_there_is_room(struct auto_maintenance *maintenance,
                                      const struct maintainer_view *view)
{
    uint64_t quota = options_quota(&maintenance->options), id = find_nospace(maintenance);
    if (!maintenance->options.auto_disarm_nospace || maintenance->is_disarming || id == 0) return;
    if (quota != 0 && view->size >= quota / 100 * ROOM_PERCENT) return;
    etcdserverpb__alarm_request__init(&maintenance->alarm);
    maintenance->alarm.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
    maintenance->alarm.alarm = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
    maintenance->alarm.memberid = id;
    buf_clear(&maintenance->raw);
    message_pack(&maintenance->raw, &maintenance->alarm.base);
    maintenance->rpc = (struct rpc){
        .request = {.operation = NODE_ALARM, .message = &maintenance->alarm, .internal = true},
        .loop = maintenance->config.loop,
        .done = on_disarmed,
        .context = maintenance,
    };
    maintenance->rpc.request.raw = buf_bytes(&maintenance->raw);
    maintenance->is_disarming = true;
    rpc_start(&maintenance->rpc, maintenance->config.engine);
}

/* ---- defragmenting ---- */

static void on_defragmented(struct defragmentation *defragmentation, struct error *error)
{
    struct auto_maintenance *maintenance =
        CONTAINER(defragmentation, struct auto_maintenance, defragmentation);
    maintenance->is_defragmenting = false;
    maintainer_defragmented(&maintenance->maintainer, clock_monotonic());
    metric_add(&maintenance->defragmentations[error == NULL ? SUCCEEDED : FAILED], 1);
    error_free(error); /* already logged */
    close_when_idle(maintenance);
}

static void defragment(struct auto_maintenance *maintenance, const struct maintainer_view *view)
{
    log_info(maintenance->config.logger, "defragmenting, because much of the database is free",
             LOG_UINT("free-bytes", view->size - view->in_use), LOG_SIZE("free", view->size - view->in_use),
             LOG_CODE(DEFRAGMENTS));
    maintenance->is_defragmenting = true;
    maintenance->defragmentation = (struct defragmentation){
        .engine = maintenance->config.engine,
        .backend = maintenance->config.backend,
        .loop = maintenance->config.loop,
        .logger = maintenance->config.logger,
        .done = on_defragmented,
    };
    defragmentation_begin(&maintenance->defragmentation);
}

/* ---- backups ---- */

static void report_failure(struct auto_maintenance *maintenance, const char *why)
{
    if (maintenance->is_given_up) return;
    maintenance->is_given_up = true;
    metric_set(&maintenance->last_failed, 1);
    metric_add(&maintenance->backups[FAILED], 1);
    log_error(maintenance->config.logger, "failed to make a backup",
              LOG_STRING("backup-dir", maintenance->options.backup_dir), LOG_STRING("error", why));
}

static void report_backup(struct auto_maintenance *maintenance, const struct backup_made *made)
{
    metric_set(&maintenance->last_failed, 0);
    metric_add(&maintenance->backups[SUCCEEDED], 1);
    metric_set(&maintenance->last_size, (int64_t)made->size);
    log_info(maintenance->config.logger, "made a backup",
             LOG_STRING("backup-dir", maintenance->options.backup_dir), LOG_STRING("file", made->name),
             LOG_SIZE("size", made->size));
}

/* Records the result of a backup, and frees the error. */
static void end_backup(struct auto_maintenance *maintenance, struct error *error, int64_t at)
{
    if (error != NULL) report_failure(maintenance, error->text);
    if (at != 0) metric_set(&maintenance->last_backup, at);
    maintainer_backed_up(&maintenance->maintainer, clock_monotonic(), at);
    maintenance->is_given_up = false;
    error_free(error);
}

/* Records the result of the startup search for backups, if that ended only after DIRECTORY_WAIT. If the
 * directory is unusable, the first backup logs why. */
static void end_backup_search(struct auto_maintenance *maintenance, struct error *error, int64_t newest)
{
    metric_set(&maintenance->last_failed, error != NULL);
    metric_set(&maintenance->last_backup, newest);
    maintainer_directory_answers(&maintenance->maintainer, newest);
    maintenance->is_given_up = maintenance->is_searching = false;
    error_free(error);
}

/* Cancels the backup if maintainer_backup_abandon_reason finds a reason to. Returns whether the backup has been
 * given up, now or earlier. */
static bool give_up_if_hindered(struct auto_maintenance *maintenance, const struct maintainer_view *view)
{
    const char *obstacle = maintainer_backup_abandon_reason(&maintenance->maintainer, view);
    if (obstacle == NULL || maintenance->is_given_up) return maintenance->is_given_up;
    char *why =
        mem_printf("gave up while waiting for %s, because %s",
                   maintenance->thread != NULL ? "the directory" : "the cluster's newest data", obstacle);
    report_failure(maintenance, why);
    free(why);
    if (maintenance->is_catching_up) rpc_cancel(&maintenance->catch_up);
    if (maintenance->thread != NULL) backup_thread_cancel(maintenance->thread);
    return true;
}

/* Records the backup's progress. Returns false to cancel the backup if its deadline has passed or the member
 * is corrupt. Runs on the backup's thread. */
static bool backup_goes_on(void *context)
{
    struct auto_maintenance *maintenance = context;
    int64_t now = clock_monotonic();
    atomic_store(&maintenance->backup_progressed_at, now);
    return now < atomic_load(&maintenance->backup_deadline) &&
           !archiver_is_member_corrupt(maintenance->config.engine, maintenance->config.member_id);
}

/* Tells the loop that the backup thread has finished. Runs on the backup's thread. */
static void post_end(void *context)
{
    struct auto_maintenance *maintenance = context;
    loop_post(maintenance->config.loop, &maintenance->thread_ended);
}

static void report_loss(struct auto_maintenance *maintenance, const struct retention_loss *loss)
{
    struct buf text = {0};
    if (loss->backups > 0)
        archiver_log_event(maintenance->config.logger, maintenance->options.backup_dir,
                           ARCHIVE_BACKUPS_REMOVED, NULL);
    if (loss->from == 0 && loss->unshipped == 0) return;
    metric_add(&maintenance->yields, loss->from != 0);
    metric_add(&maintenance->unshipped_losses, loss->unshipped);
    buf_append_string(&text, "to make room for a full backup, ");
    if (loss->from != 0)
        retention_describe_loss(loss, &text);
    else
        buf_printf(&text, "%zu older ones were removed", loss->unshipped);
    archiver_log_event(maintenance->config.logger, maintenance->options.backup_dir,
                       loss->unshipped > 0 ? ARCHIVE_LOST_UNSHIPPED : ARCHIVE_POINTS_REMOVED,
                       buf_string(&text));
    buf_deinit(&text);
}

static void on_thread_ended(struct loop *loop, struct loop_task *task)
{
    struct auto_maintenance *maintenance = CONTAINER(task, struct auto_maintenance, thread_ended);
    struct backup_made made;
    struct retention_loss loss;
    (void)loop;
    if (maintenance->thread == NULL) return;
    struct error *error = backup_thread_finish(maintenance->thread, &made, &loss);
    maintenance->thread = NULL;
    report_loss(maintenance, &loss);
    if (made.cleanup_error != NULL)
        log_warn(maintenance->config.logger, "failed to remove an old backup",
                 LOG_STRING("error", made.cleanup_error->text));
    error_free(made.cleanup_error);
    if (maintenance->is_searching) {
        end_backup_search(maintenance, error, made.at);
        return;
    }
    if (error == NULL) report_backup(maintenance, &made);
    end_backup(maintenance, error, made.at);
}

static struct backup_thread_config thread_config(struct auto_maintenance *maintenance)
{
    const struct options *options = &maintenance->options;
    /* Keep all backups during any CORRUPT alarm. The alarm shows that members differ, but may blame the wrong
     * one. */
    bool is_in_doubt = metric_gauge_read(&maintenance->node->alarm_corrupt) != 0;
    const struct backup_place place = {
        .fs = fs_real(),
        .directory = options->backup_dir,
        .keep = is_in_doubt ? 0 : options->backup_keep,
        .reserve = WAL_SEGMENT_SIZE,
        .daily = options->backup_keep_daily,
        .weekly = options->backup_keep_weekly,
        .spares_former_history = clock_monotonic() - maintenance->started_at < RETENTION_GRACE_PERIOD,
        .former_until = metric_gauge_read(maintenance->config.former_until),
    };
    return (struct backup_thread_config){
        .backup = {place, maintenance->config.cluster_id, *options->backup_ship_command != '\0',
                   .member = maintenance->config.member_id},
        .member_directory = maintenance->config.member_directory,
        .data_directory = options->data_dir,
        .wal_directory = options->wal_dir,
        .backend = maintenance->config.backend,
        .goes_on = backup_goes_on,
        .ended = post_end,
        .context = maintenance,
    };
}

static void on_caught_up(struct rpc *rpc)
{
    struct auto_maintenance *maintenance = rpc->context;
    struct maintainer_view view = current_view(maintenance);
    struct backup_thread_config config = thread_config(maintenance);
    struct error *error = NULL;
    blob_unref(rpc->request.response);
    maintenance->is_catching_up = false;
    if (maintenance->is_closed) {
        close_when_idle(maintenance);
        return;
    }
    if (rpc->request.error != API_OK)
        error = error_new(ERROR_UNAVAILABLE, "this member may lack the cluster's newest data: %s",
                          rpc_text(&rpc->request));
    else if (!give_up_if_hindered(maintenance, &view))
        error = backup_thread_make(&config, &maintenance->thread);
    if (maintenance->thread == NULL) end_backup(maintenance, error, 0);
}

static void back_up(struct auto_maintenance *maintenance)
{
    maintenance->catch_up = (struct rpc){
        .request = {.operation = NODE_BACK_UP, .internal = true},
        .loop = maintenance->config.loop,
        .done = on_caught_up,
        .context = maintenance,
    };
    maintenance->is_catching_up = true;
    rpc_start(&maintenance->catch_up, maintenance->config.engine);
}

/* Finds the time of the newest backup at startup. An unusable directory is an error. A hanging one is not,
 * but this member makes no backups until it responds. */
static struct error *find_newest_backup(struct auto_maintenance *maintenance, int64_t *newest)
{
    struct backup_thread_config config = thread_config(maintenance);
    struct backup_made made;
    TRY(backup_thread_find_newest(&config, &maintenance->thread));
    maintenance->is_searching = !backup_thread_wait(maintenance->thread, DIRECTORY_WAIT);
    if (maintenance->is_searching) {
        report_failure(maintenance, "the directory is not responding");
        return NULL;
    }
    struct error *error = backup_thread_finish(maintenance->thread, &made, NULL);
    maintenance->thread = NULL;
    *newest = made.at;
    return error;
}

/* Cancels the backup thread and abandons it, after a short wait that lets it remove its unfinished file. */
static void abandon_thread(struct auto_maintenance *maintenance)
{
    backup_thread_cancel(maintenance->thread);
    if (!maintenance->is_given_up) backup_thread_wait(maintenance->thread, DIRECTORY_WAIT);
    backup_thread_abandon(maintenance->thread);
    maintenance->thread = NULL;
}

/* ---- the schedule ---- */

static struct maintainer_policy read_settings(struct auto_maintenance *maintenance)
{
    const struct options *options = &maintenance->options;
    maintenance->options = overrides_current(maintenance->config.overrides);
    return (struct maintainer_policy){
        .step = STEP_ELECTIONS * (int64_t)options->election_timeout * MILLISECOND,
        .free_percent = options->auto_defrag_threshold,
        .free_bytes = options->auto_defrag_min_bytes,
        .from = options->auto_defrag_from,
        .until = options->auto_defrag_until,
        .backup_interval = *options->backup_dir != '\0' ? options->backup_interval / SECOND : 0,
    };
}

static bool answer_leader(void *context, const struct schedule_question *question,
                          struct schedule_answer *answer)
{
    struct auto_maintenance *maintenance = context;
    struct maintainer_view view = current_view(maintenance);
    struct maintainer_work work;
    maintenance->maintainer.policy = read_settings(maintenance);
    if (maintenance->is_closed ||
        !maintainer_handle_question(&maintenance->maintainer, &view, question, answer, &work))
        return false;
    atomic_store(&maintenance->backup_deadline, maintainer_backup_deadline(&maintenance->maintainer));
    if (work.defragment) defragment(maintenance, &view);
    if (work.back_up) back_up(maintenance);
    return true;
}

/* Sends a scheduling question to all members, including this one. `done` receives the other members'
 * answers. */
static void ask_everybody(struct auto_maintenance *maintenance, const struct schedule_question *question,
                          peers_schedule_done *done)
{
    if (!answer_leader(maintenance, question, &maintenance->own_answer))
        maintenance->own_answer =
            (struct schedule_answer){.member_id = maintenance->config.member_id, .reply = SCHEDULE_SILENT};
    peers_ask_schedule(maintenance->config.peers, question,
                       clock_monotonic() + maintenance->maintainer.policy.step / 2, done, maintenance);
}

static void ignore_answers(void *context, const struct schedule_answer *answers, size_t count)
{
    (void)context;
    (void)answers;
    (void)count;
}

static void on_answers(void *context, const struct schedule_answer *others, size_t count)
{
    struct auto_maintenance *maintenance = context;
    struct maintainer_view view = current_view(maintenance);
    struct schedule_answer answers[CLUSTER_MEMBERS_MAX] = {maintenance->own_answer};
    struct schedule_question question;
    if (count > CLUSTER_MEMBERS_MAX - 1) count = CLUSTER_MEMBERS_MAX - 1;
    for (size_t i = 0; i < count; i++) answers[1 + i] = others[i];
    if (maintainer_choose(&maintenance->maintainer, &view, answers, 1 + count, &question) &&
        !maintenance->is_closed)
        ask_everybody(maintenance, &question, ignore_answers);
}

static void step(struct loop *loop, struct loop_timer *timer)
{
    struct auto_maintenance *maintenance = CONTAINER(timer, struct auto_maintenance, timer);
    struct maintainer_view view = current_view(maintenance);
    struct schedule_question question;
    maintenance->maintainer.policy = read_settings(maintenance);
    loop_timer_set(loop, timer, view.clock + maintenance->maintainer.policy.step);
    disarm_when_there_is_room(maintenance, &view);
    give_up_if_hindered(maintenance, &view);
    if (maintainer_step(&maintenance->maintainer, &view, &question))
        ask_everybody(maintenance, &question, on_answers);
}

/* ---- start and end ---- */

struct error *auto_maintenance_new(const struct auto_maintenance_config *config,
                                   struct auto_maintenance **out)
{
    struct auto_maintenance *maintenance = mem_zalloc(1, sizeof(*maintenance));
    int64_t newest = 0;

    maintenance->config = *config;
    const struct maintainer_policy policy = read_settings(maintenance);
    maintenance->started_at = clock_monotonic();
    maintenance->node = engine_node_metrics(config->engine);
    maintenance->thread_ended.run = on_thread_ended;
    *out = maintenance;
    if (policy.backup_interval > 0) {
        struct error *error = find_newest_backup(maintenance, &newest);
        if (error != NULL) return error_wrap(error, "--backup-dir %s", maintenance->options.backup_dir);
    }

    metric_set(&maintenance->last_backup, newest);
    maintainer_init(&maintenance->maintainer, config->member_id, &policy, newest);
    if (maintenance->is_searching) maintainer_directory_hangs(&maintenance->maintainer);
    peers_set_schedule(config->peers, answer_leader, maintenance);
    maintenance->timer.run = step;
    loop_timer_set(config->loop, &maintenance->timer, clock_monotonic() + policy.step);
    return NULL;
}

void auto_maintenance_close(struct auto_maintenance *maintenance, void (*closed)(void *context),
                            void *context)
{
    loop_timer_clear(maintenance->config.loop, &maintenance->timer);
    maintenance->is_closed = true;
    maintenance->closed = closed;
    maintenance->closed_context = context;
    if (maintenance->is_disarming) rpc_cancel(&maintenance->rpc);
    if (maintenance->is_catching_up && !maintenance->is_given_up) rpc_cancel(&maintenance->catch_up);
    if (maintenance->thread != NULL) abandon_thread(maintenance);
    close_when_idle(maintenance);
}

void auto_maintenance_free(struct auto_maintenance *maintenance)
{
    if (maintenance == NULL) return;
    buf_deinit(&maintenance->raw);
    free(maintenance);
}

/* ---- metrics ---- */

/* A backup dated in the future was made while the clock was wrong, so its age is unknown. */
struct health_backups auto_maintenance_backups(struct auto_maintenance *maintenance)
{
    if (maintenance == NULL) return (struct health_backups){.age = INFINITY};
    int64_t newest = metric_gauge_read(&maintenance->last_backup), age = time(NULL) - newest;
    return (struct health_backups){newest == 0 || age < -MINUTE / SECOND ? INFINITY : fmax((double)age, 0),
                                   metric_read(&maintenance->yields),
                                   metric_read(&maintenance->unshipped_losses)};
}

static void write_results(struct metrics_writer *writer, const char *name, const char *help,
                          metric_counter results[2])
{
    metrics_begin(writer, name, "counter", help);
    metrics_sample(writer, "result=\"failure\"", (double)metric_read(&results[FAILED]));
    metrics_sample(writer, "result=\"success\"", (double)metric_read(&results[SUCCEEDED]));
}

void auto_maintenance_write_metrics(struct auto_maintenance *maintenance, struct metrics_writer *writer)
{
    const struct options current = overrides_current(maintenance->config.overrides), *options = &current;
    if (options->auto_defrag_threshold != 0)
        write_results(writer, "etcd_server_auto_defrag_total", "Automatic defragmentations of this member.",
                      maintenance->defragmentations);
    if (*options->backup_dir == '\0') return;
    write_results(writer, "etcd_server_backups_total", "Automatic backups of this member.",
                  maintenance->backups);
    metrics_single(writer, "etcd_server_backup_last_failed", "gauge",
                   "1 if the last automatic backup of this member failed.",
                   (double)metric_gauge_read(&maintenance->last_failed));
    metrics_single(writer, "etcd_server_backup_last_success_timestamp_seconds", "gauge",
                   "Time of this member's newest backup, in Unix seconds; 0 if it has none. For the newest "
                   "backup of the cluster, take the maximum over all members.",
                   (double)metric_gauge_read(&maintenance->last_backup));
    metrics_single(writer, "etcd_server_backup_last_size_bytes", "gauge",
                   "Size of the last backup of this member since it started.",
                   (double)metric_gauge_read(&maintenance->last_size));
    metrics_single(writer, "etcd_server_backup_interval_seconds", "gauge", "Value of --backup-interval.",
                   (double)options->backup_interval / SECOND);
}
