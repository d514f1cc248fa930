#include "server/upkeep/keeper.h"

#include "api/message.h"
#include "base/container.h"
#include "base/duration.h"
#include "cluster/upkeep.h"
#include "server/engine/defragmentation.h"
#include "server/engine/rpc.h"
#include "server/upkeep/backup_thread.h"

#include <stdlib.h>
#include <time.h>

#include "rpc.pb-c.h"

/* Election timeouts per step. This is long enough that a member which hangs briefly neither delays the next
 * round nor has its backup canceled. */
#define STEP_ELECTIONS 5

/* How long the start and the end of the process wait for the directory of backups. */
#define DIRECTORY_WAIT (2 * SECOND)

enum { ROOM_PERCENT = 90 /* percentage of the quota below which the alarm is disarmed */ };

enum { FAILED, SUCCEEDED };
enum { NOSPACE, CORRUPT }; /* rows of node_metrics.alarm_members */

struct keeper {
    struct keeper_config config;
    const struct options *options;
    struct node_metrics *node;
    struct upkeep upkeep; /* decides what to do when */
    struct loop_timer timer;
    bool is_closed;
    void (*closed)(void *context);
    void *closed_context;
    struct turns_answer own_answer; /* to the last question of this member, if it leads */

    struct defragmentation defragmentation;
    bool is_defragmenting;
    metric_counter defragmentations[2];

    struct rpc catch_up; /* the first part of a backup */
    bool is_catching_up;
    struct backup_thread *thread; /* the second; NULL: none */
    struct loop_task thread_ended;
    bool is_looking;  /* the thread does not make a backup, but looks for the newest one */
    bool is_given_up; /* the failure of this work has been reported */
    _Atomic int64_t backs_up_until, backup_moved_at;
    metric_counter backups[2];
    metric_gauge last_backup, last_size, last_failed;

    /* The NOSPACE alarm. */
    struct rpc rpc;
    Etcdserverpb__AlarmRequest alarm;
    struct buf raw;
    bool is_disarming;
};

static void close_when_idle(struct keeper *keeper)
{
    if (!keeper->is_closed || keeper->is_defragmenting || keeper->is_catching_up || keeper->is_disarming)
        return;
    keeper->closed(keeper->closed_context);
}

/* ---- the state of the member ---- */

static bool has_alarm(struct keeper *keeper, size_t type, uint64_t member_id)
{
    int64_t count =
        metric_gauge_read(type == CORRUPT ? &keeper->node->alarm_corrupt : &keeper->node->alarm_nospace);
    for (int64_t i = 0; i < count && i < NODE_ALARMS_SHOWN; i++)
        if (metric_read(&keeper->node->alarm_members[type][i]) == member_id) return true;
    return false;
}

/* Any thread. */
static bool is_corrupt(struct keeper *keeper)
{
    return has_alarm(keeper, CORRUPT, keeper->config.member_id) || has_alarm(keeper, CORRUPT, 0);
}

static struct upkeep_view look(struct keeper *keeper)
{
    struct tm local;
    time_t seconds = time(NULL);
    localtime_r(&seconds, &local);
    bool is_leader = metric_gauge_read(&keeper->node->is_leader) != 0;
    return (struct upkeep_view){
        .clock = clock_monotonic(),
        .time = seconds,
        .minute = local.tm_hour * 60 + local.tm_min,
        .leads = is_leader ? (uint64_t)metric_gauge_read(&keeper->node->term) : 0,
        .size = (uint64_t)metric_gauge_read(&keeper->node->db_size),
        .in_use = (uint64_t)metric_gauge_read(&keeper->node->db_size_in_use),
        .is_full = has_alarm(keeper, NOSPACE, keeper->config.member_id),
        .is_occupied = metric_gauge_read(&backend_metrics(keeper->config.backend)->defragmenting) != 0,
        .is_behind = metric_gauge_read(&keeper->node->published) == 0 ||
                     metric_gauge_read(&keeper->node->applying_snapshot) != 0,
        .is_corrupt = is_corrupt(keeper),
        .backup_moved_at = atomic_load(&keeper->backup_moved_at),
    };
}

/* ---- the alarm ---- */

static void is_disarmed(struct rpc *rpc)
{
    struct keeper *keeper = rpc->context;
    if (rpc->request.error == API_OK)
        log_info(keeper->config.logger,
                 "disarmed the NOSPACE alarm of this member because there is space again");
    else
        log_warn(keeper->config.logger, "failed to disarm the NOSPACE alarm",
                 LOG_STRING("error", rpc_text(&rpc->request)));
    blob_unref(rpc->request.response);
    keeper->is_disarming = false;
    close_when_idle(keeper);
}

static void disarm_when_there_is_room(struct keeper *keeper, const struct upkeep_view *view)
{
    uint64_t quota = options_quota(keeper->options);
    if (!keeper->options->auto_disarm_nospace || keeper->is_disarming || !view->is_full) return;
    if (quota != 0 && view->size >= quota / 100 * ROOM_PERCENT) return;
    etcdserverpb__alarm_request__init(&keeper->alarm);
    keeper->alarm.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
    keeper->alarm.alarm = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
    keeper->alarm.memberid = keeper->config.member_id;
    buf_clear(&keeper->raw);
    message_pack(&keeper->raw, &keeper->alarm.base);
    keeper->rpc = (struct rpc){
        .request = {.operation = NODE_ALARM, .message = &keeper->alarm, .internal = true},
        .loop = keeper->config.loop,
        .done = is_disarmed,
        .context = keeper,
    };
    keeper->rpc.request.raw = buf_bytes(&keeper->raw);
    keeper->is_disarming = true;
    rpc_start(&keeper->rpc, keeper->config.engine);
}

/* ---- defragmenting ---- */

static void is_defragmented(struct defragmentation *defragmentation, struct error *error)
{
    struct keeper *keeper = CONTAINER(defragmentation, struct keeper, defragmentation);
    keeper->is_defragmenting = false;
    upkeep_defragmented(&keeper->upkeep, clock_monotonic());
    metric_add(&keeper->defragmentations[error == NULL ? SUCCEEDED : FAILED], 1);
    error_free(error); /* already logged */
    close_when_idle(keeper);
}

static void defragment(struct keeper *keeper, const struct upkeep_view *view)
{
    log_info(keeper->config.logger, "defragmenting, because much of the database is free",
             LOG_UINT("free-bytes", view->size - view->in_use), LOG_SIZE("free", view->size - view->in_use));
    keeper->is_defragmenting = true;
    keeper->defragmentation = (struct defragmentation){
        .engine = keeper->config.engine,
        .backend = keeper->config.backend,
        .loop = keeper->config.loop,
        .logger = keeper->config.logger,
        .done = is_defragmented,
    };
    defragmentation_begin(&keeper->defragmentation);
}

/* ---- backups ---- */

static void report_failure(struct keeper *keeper, const char *why)
{
    if (keeper->is_given_up) return;
    keeper->is_given_up = true;
    metric_set(&keeper->last_failed, 1);
    metric_add(&keeper->backups[FAILED], 1);
    log_error(keeper->config.logger, "failed to make a backup",
              LOG_STRING("backup-dir", keeper->options->backup_dir), LOG_STRING("error", why));
}

static void report_backup(struct keeper *keeper, const struct backup_made *made)
{
    metric_set(&keeper->last_failed, 0);
    metric_add(&keeper->backups[SUCCEEDED], 1);
    metric_set(&keeper->last_size, (int64_t)made->size);
    log_info(keeper->config.logger, "made a backup", LOG_STRING("backup-dir", keeper->options->backup_dir),
             LOG_STRING("file", made->name), LOG_SIZE("size", made->size));
}

/* Takes over the error. */
static void end_backup(struct keeper *keeper, struct error *error, int64_t at)
{
    if (error != NULL) report_failure(keeper, error->text);
    if (at != 0) metric_set(&keeper->last_backup, at);
    upkeep_backed_up(&keeper->upkeep, clock_monotonic(), at);
    keeper->is_given_up = false;
    error_free(error);
}

/* The directory has answered after all. If it cannot be used, the first backup says why. */
static void end_look(struct keeper *keeper, struct error *error, int64_t newest)
{
    metric_set(&keeper->last_failed, error != NULL);
    metric_set(&keeper->last_backup, newest);
    upkeep_directory_answers(&keeper->upkeep, newest);
    keeper->is_given_up = keeper->is_looking = false;
    error_free(error);
}

/* Returns true if the backup is given up. */
static bool give_up_if_hindered(struct keeper *keeper, const struct upkeep_view *view)
{
    const char *obstacle = upkeep_backup_obstacle(&keeper->upkeep, view);
    if (obstacle == NULL || keeper->is_given_up) return keeper->is_given_up;
    char *why = mem_printf("gave up while waiting for %s, because %s",
                           keeper->thread != NULL ? "the directory" : "the cluster's newest data", obstacle);
    report_failure(keeper, why);
    free(why);
    if (keeper->is_catching_up) rpc_cancel(&keeper->catch_up);
    if (keeper->thread != NULL) backup_thread_cancel(keeper->thread);
    return true;
}

/* Runs on the backup's thread. */
static bool backup_goes_on(void *context)
{
    struct keeper *keeper = context;
    int64_t now = clock_monotonic();
    atomic_store(&keeper->backup_moved_at, now);
    return now < atomic_load(&keeper->backs_up_until) && !is_corrupt(keeper);
}

/* Runs on the backup's thread. */
static void post_end(void *context)
{
    struct keeper *keeper = context;
    loop_post(keeper->config.loop, &keeper->thread_ended);
}

static void take_result(struct loop *loop, struct loop_task *task)
{
    struct keeper *keeper = CONTAINER(task, struct keeper, thread_ended);
    struct backup_made made;
    (void)loop;
    if (keeper->thread == NULL) return;
    struct error *error = backup_thread_finish(keeper->thread, &made);
    keeper->thread = NULL;
    if (made.untidy != NULL)
        log_warn(keeper->config.logger, "failed to remove an old backup",
                 LOG_STRING("error", made.untidy->text));
    error_free(made.untidy);
    if (keeper->is_looking) {
        end_look(keeper, error, made.at);
        return;
    }
    if (error == NULL) report_backup(keeper, &made);
    end_backup(keeper, error, made.at);
}

static struct backup_thread_config thread_config(struct keeper *keeper)
{
    const struct options *options = keeper->options;
    /* An alarm says that members differ, and not always rightly which of them is wrong. */
    bool is_in_doubt = metric_gauge_read(&keeper->node->alarm_corrupt) != 0;
    return (struct backup_thread_config){
        .directory = options->backup_dir,
        .data_directory = options->data_dir,
        .wal_directory = options->wal_dir,
        .keep = is_in_doubt ? 0 : options->backup_keep,
        .reserve = WAL_SEGMENT_SIZE,
        .backend = keeper->config.backend,
        .goes_on = backup_goes_on,
        .ended = post_end,
        .context = keeper,
    };
}

static void has_caught_up(struct rpc *rpc)
{
    struct keeper *keeper = rpc->context;
    struct upkeep_view view = look(keeper);
    struct backup_thread_config config = thread_config(keeper);
    struct error *error = NULL;
    blob_unref(rpc->request.response);
    keeper->is_catching_up = false;
    if (keeper->is_closed) {
        close_when_idle(keeper);
        return;
    }
    if (rpc->request.error != API_OK)
        error = error_new(ERROR_UNAVAILABLE, "this member may lack the cluster's newest data: %s",
                          rpc_text(&rpc->request));
    else if (!give_up_if_hindered(keeper, &view))
        error = backup_thread_make(&config, &keeper->thread);
    if (keeper->thread == NULL) end_backup(keeper, error, 0);
}

static void back_up(struct keeper *keeper)
{
    keeper->catch_up = (struct rpc){
        .request = {.operation = NODE_BACK_UP, .internal = true},
        .loop = keeper->config.loop,
        .done = has_caught_up,
        .context = keeper,
    };
    keeper->is_catching_up = true;
    rpc_start(&keeper->catch_up, keeper->config.engine);
}

/* A directory that cannot be used is an error, but one that does not answer only keeps this member from
 * making backups until it does. */
static struct error *look_at_backups(struct keeper *keeper, int64_t *newest)
{
    struct backup_thread_config config = thread_config(keeper);
    struct backup_made made;
    TRY(backup_thread_look(&config, &keeper->thread));
    keeper->is_looking = !backup_thread_wait(keeper->thread, DIRECTORY_WAIT);
    if (keeper->is_looking) {
        report_failure(keeper, "the directory does not answer");
        return NULL;
    }
    struct error *error = backup_thread_finish(keeper->thread, &made);
    keeper->thread = NULL;
    *newest = made.at;
    return error;
}

/* The thread gets a moment to remove its unfinished file. */
static void leave_thread(struct keeper *keeper)
{
    backup_thread_cancel(keeper->thread);
    if (!keeper->is_given_up) backup_thread_wait(keeper->thread, DIRECTORY_WAIT);
    backup_thread_abandon(keeper->thread);
    keeper->thread = NULL;
}

/* ---- turns ---- */

static bool answer_leader(void *context, const struct turns_question *question, struct turns_answer *answer)
{
    struct keeper *keeper = context;
    struct upkeep_view view = look(keeper);
    struct upkeep_work work;
    if (keeper->is_closed || !upkeep_hear(&keeper->upkeep, &view, question, answer, &work)) return false;
    atomic_store(&keeper->backs_up_until, upkeep_backup_deadline(&keeper->upkeep));
    if (work.defragment) defragment(keeper, &view);
    if (work.back_up) back_up(keeper);
    return true;
}

/* Asks all members, including this one. */
static void ask_everybody(struct keeper *keeper, const struct turns_question *question,
                          peers_turns_done *done)
{
    if (!answer_leader(keeper, question, &keeper->own_answer))
        keeper->own_answer =
            (struct turns_answer){.member_id = keeper->config.member_id, .reply = TURNS_SILENT};
    peers_ask_turns(keeper->config.peers, question, clock_monotonic() + keeper->upkeep.policy.step / 2, done,
                    keeper);
}

static void everybody_knows(void *context, const struct turns_answer *answers, size_t count)
{
    (void)context;
    (void)answers;
    (void)count;
}

static void have_answers(void *context, const struct turns_answer *others, size_t count)
{
    struct keeper *keeper = context;
    struct upkeep_view view = look(keeper);
    struct turns_answer answers[CLUSTER_MEMBERS_MAX] = {keeper->own_answer};
    struct turns_question question;
    if (count > CLUSTER_MEMBERS_MAX - 1) count = CLUSTER_MEMBERS_MAX - 1;
    for (size_t i = 0; i < count; i++) answers[1 + i] = others[i];
    if (upkeep_choose(&keeper->upkeep, &view, answers, 1 + count, &question) && !keeper->is_closed)
        ask_everybody(keeper, &question, everybody_knows);
}

static void step(struct loop *loop, struct loop_timer *timer)
{
    struct keeper *keeper = CONTAINER(timer, struct keeper, timer);
    struct upkeep_view view = look(keeper);
    struct turns_question question;
    loop_timer_set(loop, timer, view.clock + keeper->upkeep.policy.step);
    disarm_when_there_is_room(keeper, &view);
    give_up_if_hindered(keeper, &view);
    if (upkeep_step(&keeper->upkeep, &view, &question)) ask_everybody(keeper, &question, have_answers);
}

/* ---- start and end ---- */

struct error *keeper_new(const struct keeper_config *config, struct keeper **out)
{
    const struct options *options = config->options;
    bool makes_backups = *options->backup_dir != '\0';
    const struct upkeep_policy policy = {
        .step = STEP_ELECTIONS * (int64_t)options->election_timeout * MILLISECOND,
        .free_percent = options->auto_defrag_threshold,
        .free_bytes = options->auto_defrag_min_bytes,
        .from = options->auto_defrag_from,
        .until = options->auto_defrag_until,
        .backup_interval = makes_backups ? options->backup_interval / SECOND : 0,
    };
    struct keeper *keeper = mem_zalloc(1, sizeof(*keeper));
    int64_t newest = 0;
    keeper->config = *config;
    keeper->options = options;
    keeper->node = engine_node_metrics(config->engine);
    keeper->thread_ended.run = take_result;
    *out = keeper;
    if (makes_backups) {
        struct error *error = look_at_backups(keeper, &newest);
        if (error != NULL) return error_wrap(error, "--backup-dir %s", options->backup_dir);
    }
    metric_set(&keeper->last_backup, newest);
    upkeep_init(&keeper->upkeep, config->member_id, &policy, newest);
    if (keeper->is_looking) upkeep_directory_hangs(&keeper->upkeep);
    peers_set_turns(config->peers, answer_leader, keeper);
    keeper->timer.run = step;
    if (policy.free_percent != 0 || makes_backups || options->auto_disarm_nospace)
        loop_timer_set(config->loop, &keeper->timer, clock_monotonic() + policy.step);
    return NULL;
}

void keeper_close(struct keeper *keeper, void (*closed)(void *context), void *context)
{
    loop_timer_clear(keeper->config.loop, &keeper->timer);
    keeper->is_closed = true;
    keeper->closed = closed;
    keeper->closed_context = context;
    if (keeper->is_disarming) rpc_cancel(&keeper->rpc);
    if (keeper->is_catching_up && !keeper->is_given_up) rpc_cancel(&keeper->catch_up);
    if (keeper->thread != NULL) leave_thread(keeper);
    close_when_idle(keeper);
}

void keeper_free(struct keeper *keeper)
{
    if (keeper == NULL) return;
    buf_deinit(&keeper->raw);
    free(keeper);
}

/* ---- metrics ---- */

static void write_results(struct metrics_writer *writer, const char *name, const char *help,
                          metric_counter results[2])
{
    metrics_begin(writer, name, "counter", help);
    metrics_sample(writer, "result=\"failure\"", (double)metric_read(&results[FAILED]));
    metrics_sample(writer, "result=\"success\"", (double)metric_read(&results[SUCCEEDED]));
}

void keeper_write_metrics(struct keeper *keeper, struct metrics_writer *writer)
{
    const struct options *options = keeper->options;
    if (options->auto_defrag_threshold != 0)
        write_results(writer, "etcd_server_auto_defrag_total", "Automatic defragmentations of this member.",
                      keeper->defragmentations);
    if (*options->backup_dir == '\0') return;
    write_results(writer, "etcd_server_backups_total", "Automatic backups of this member.", keeper->backups);
    metrics_single(writer, "etcd_server_backup_last_failed", "gauge",
                   "1 if the last automatic backup of this member failed.",
                   (double)metric_gauge_read(&keeper->last_failed));
    metrics_single(writer, "etcd_server_backup_last_success_timestamp_seconds", "gauge",
                   "Time of this member's newest backup in seconds since 1970; 0 if it has none. "
                   "For the newest backup of the cluster, take the maximum over all members.",
                   (double)metric_gauge_read(&keeper->last_backup));
    metrics_single(writer, "etcd_server_backup_last_size_bytes", "gauge",
                   "Size of the last backup of this member since it started.",
                   (double)metric_gauge_read(&keeper->last_size));
    metrics_single(writer, "etcd_server_backup_interval_seconds", "gauge", "Value of --backup-interval.",
                   (double)options->backup_interval / SECOND);
}
