#include "tests/sim/sim_maintainer.h"

#include "backend/backend.h"
#include "base/duration.h"
#include "base/memory.h"
#include "bolt/bolt.h"
#include "node/node.h"

#include <stdlib.h>

#define RETRY      (100 * MILLISECOND) /* the delay before an undelivered message is sent again */
#define FIRST_TIME INT64_C(1700000000) /* seconds since 1970 at which the members' clocks start */

enum { MESSAGES_MAX = 256, IN_10000 = 10000 };

/* The leader's question to all members, while it waits for their answers. */
struct round {
    struct schedule_question question;
    struct schedule_answer answers[CLUSTER_MEMBERS_MAX];
    size_t count, waiting;
    int64_t until; /* on the leader's clock; INT64_MAX: no question is waiting for answers */
};

/* The maintenance state of one member's process, which a restart resets. */
struct process {
    uint64_t life; /* which start of the member this is (sim_member_lives); 0: it was never started */
    struct maintainer maintainer;
    int64_t next_step; /* this and `done` are times on the member's clock */
    int64_t done[SIM_TASKS];
    struct round round;
    enum { NOT_BACKING_UP, CATCHING_UP, CANCELING, ANSWERED, COPYING, HANGING } backup;
    struct node_request catch_up;
    int64_t hangs_since;
};

/* A message in flight: the leader's question about maintenance, or a member's answer. */
struct message {
    bool is_used, is_answer;
    size_t from, to;
    uint64_t life; /* which start of the receiver the message is meant for */
    int64_t arrives;
    struct schedule_question question;
    struct schedule_answer answer;
};

struct sim_maintainer {
    struct sim_cluster *cluster;
    struct sim_maintainer_options options;
    struct rng rng;
    struct process processes[SIM_CLUSTER_MEMBERS_MAX];
    struct message messages[MESSAGES_MAX];
};

struct sim_maintainer *sim_maintainer_new(struct sim_cluster *cluster,
                                          const struct sim_maintainer_options *options)
{
    struct sim_maintainer *maintainer = mem_zalloc(1, sizeof(*maintainer));
    maintainer->cluster = cluster;
    maintainer->options = *options;
    rng_init(&maintainer->rng, options->seed);
    return maintainer;
}

void sim_maintainer_free(struct sim_maintainer *maintainer)
{
    free(maintainer);
}

/* ---- members ---- */

static struct sim_member *member_at(const struct sim_maintainer *maintainer, size_t member)
{
    return sim_cluster_member(maintainer->cluster, member);
}

static uint64_t life_of(const struct sim_maintainer *maintainer, size_t member)
{
    return sim_cluster_is_up(maintainer->cluster, member) ? sim_member_lives(member_at(maintainer, member))
                                                          : 0;
}

static bool is_running(const struct sim_maintainer *maintainer, size_t member)
{
    return life_of(maintainer, member) != 0 &&
           life_of(maintainer, member) == maintainer->processes[member].life &&
           !sim_cluster_is_paused(maintainer->cluster, member);
}

static int64_t clock_of(const struct sim_maintainer *maintainer, size_t member)
{
    return sim_cluster_clock(maintainer->cluster, member);
}

static struct backup_place place_of(const struct sim_maintainer *maintainer, size_t member)
{
    return (struct backup_place){.fs = fs_sim_fs(sim_member_disk(member_at(maintainer, member))),
                                 .directory = SIM_MAINTAINER_DIRECTORY,
                                 .keep = maintainer->options.keep};
}

static struct maintainer_view view_of(const struct sim_maintainer *maintainer, size_t member)
{
    struct node *node = sim_member_node(member_at(maintainer, member));
    struct raft_status raft = raft_status(node_raft(node));
    const struct process *process = &maintainer->processes[member];
    struct node_status status;
    node_status(node, &status);
    return (struct maintainer_view){
        .clock = clock_of(maintainer, member),
        .time = FIRST_TIME + clock_of(maintainer, member) / SECOND,
        .leads = raft.soft_state.role == RAFT_LEADER ? raft.hard_state.term : 0,
        .size = status.backend_size,
        .in_use = status.backend_size_in_use,
        .is_behind = metric_gauge_read(&node_metrics(node)->published) == 0 ||
                     metric_gauge_read(&node_metrics(node)->applying_snapshot) != 0,
        .is_corrupt = status.alarm_corrupt,
        .backup_progressed_at =
            process->backup == COPYING ? clock_of(maintainer, member) : process->hangs_since,
    };
}

/* Resets the state for a member that has just started. If it cannot read its backups, it begins without any. */
static void start(struct sim_maintainer *maintainer, size_t member)
{
    struct process *process = &maintainer->processes[member];
    struct backup_place place = place_of(maintainer, member);
    struct backup_origin origin = {0};
    struct backend_reader reader;
    int64_t newest = 0;

    struct error *error = backend_read_begin(sim_member_backend(member_at(maintainer, member)), &reader);
    if (error == NULL) error = backup_origin_read(&reader, &origin);
    backend_read_end(&reader);
    error_free(error != NULL ? error : backup_find_newest(&place, &origin, &newest));
    backup_origin_deinit(&origin);

    *process = (struct process){
        .life = life_of(maintainer, member),
        .next_step = clock_of(maintainer, member) + maintainer->options.policy.step,
        .done = {INT64_MAX, INT64_MAX},
        .round.until = INT64_MAX,
    };
    maintainer_init(&process->maintainer, sim_member_id(member_at(maintainer, member)),
                    &maintainer->options.policy, newest);
}

/* ---- connections ---- */

static bool is_connected(const struct sim_maintainer *maintainer, size_t a, size_t b)
{
    struct sim_network *network = sim_cluster_network(maintainer->cluster);
    return !sim_network_link(network, a, b)->cut && !sim_network_link(network, b, a)->cut;
}

/* Queues a message. As with TCP, packet loss delays it but does not drop it. */
static void send(struct sim_maintainer *maintainer, struct message message)
{
    const struct sim_link *link =
        sim_network_link(sim_cluster_network(maintainer->cluster), message.from, message.to);
    message.is_used = true;
    message.life = life_of(maintainer, message.to);
    message.arrives = sim_cluster_now(maintainer->cluster) + link->delay + 1 +
                      (int64_t)rng_below(&maintainer->rng, (uint64_t)link->jitter + 1);
    while (rng_chance(&maintainer->rng, link->loss, IN_10000)) message.arrives += RETRY;

    for (size_t i = 0; i < MESSAGES_MAX; i++) {
        if (maintainer->messages[i].is_used) continue;
        maintainer->messages[i] = message;
        return;
    }
}

/* Returns the message that arrives next, or NULL. Messages for a paused member wait. */
static struct message *next_message(const struct sim_maintainer *maintainer)
{
    const struct message *first = NULL;
    for (size_t i = 0; i < MESSAGES_MAX; i++) {
        const struct message *message = &maintainer->messages[i];
        if (!message->is_used || sim_cluster_is_paused(maintainer->cluster, message->to)) continue;
        if (first == NULL || message->arrives < first->arrives) first = message;
    }
    return (struct message *)(uintptr_t)first;
}

/* ---- work ---- */

static void schedule_end(struct sim_maintainer *maintainer, size_t member, enum sim_task task)
{
    maintainer->processes[member].done[task] =
        clock_of(maintainer, member) + 1 +
        (int64_t)rng_below(&maintainer->rng, (uint64_t)maintainer->options.longest[task]);
}

static void begin(struct sim_maintainer *maintainer, size_t member, enum sim_task task)
{
    struct process *process = &maintainer->processes[member];
    if (task == SIM_BACK_UP) {
        process->backup = CATCHING_UP;
        process->catch_up = (struct node_request){.operation = NODE_BACK_UP, .internal = true};
        sim_cluster_submit(maintainer->cluster, member, &process->catch_up);
    } else {
        schedule_end(maintainer, member, task);
    }
    maintainer->options.on_begin(maintainer->options.context, member, task);
}

bool sim_maintainer_reply(struct sim_maintainer *maintainer, size_t member, struct node_request *request)
{
    struct process *process = &maintainer->processes[member];
    if (request != &process->catch_up) return false;
    blob_unref(request->response);
    process->backup = ANSWERED;
    process->done[SIM_BACK_UP] = clock_of(maintainer, member);
    return true;
}

static const char *obstacle(struct sim_maintainer *maintainer, size_t member)
{
    struct maintainer_view view = view_of(maintainer, member);
    return maintainer_backup_abandon_reason(&maintainer->processes[member].maintainer, &view);
}

/* Starts the copying stage of a backup. Returns false if the backup must be given up. */
static bool begin_copy(struct sim_maintainer *maintainer, size_t member)
{
    struct process *process = &maintainer->processes[member];
    struct backend_reader reader;
    uint64_t index = 0;
    if (process->catch_up.error != API_OK || obstacle(maintainer, member) != NULL) return false;

    struct error *error = backend_read_begin(sim_member_backend(member_at(maintainer, member)), &reader);
    if (error == NULL) error = backend_reader_index(&reader, &index);
    backend_read_end(&reader);
    error_free(error); /* back_up will get the same error, and report it */

    int64_t hangs = maintainer->options.on_copy(maintainer->options.context, member, index);
    schedule_end(maintainer, member, SIM_BACK_UP);
    process->done[SIM_BACK_UP] += hangs;
    process->backup = hangs > 0 ? HANGING : COPYING;
    process->hangs_since = clock_of(maintainer, member);
    return true;
}

static bool is_given_up(const struct sim_maintainer *maintainer, size_t member)
{
    return clock_of(maintainer, member) >=
           maintainer_backup_deadline(&maintainer->processes[member].maintainer);
}

static struct error *read_image(void *tx, uint64_t offset, void *data, size_t size)
{
    size_t read;
    return bolt_image_read(tx, offset, data, size, &read);
}

static bool backup_goes_on(void *context)
{
    (void)context;
    return true;
}

static struct error *back_up(struct sim_maintainer *maintainer, size_t member, struct backup_made *made)
{
    struct backup_place place = place_of(maintainer, member);
    struct backend_reader reader;
    int64_t time = view_of(maintainer, member).time;
    if (maintainer->processes[member].backup == ANSWERED || obstacle(maintainer, member) != NULL)
        return error_new(ERROR_CANCELED, "canceled");
    TRY(backend_read_begin(sim_member_backend(member_at(maintainer, member)), &reader));
    const struct snapshot_source source = {bolt_size(reader.tx), read_image, backup_goes_on, reader.tx};
    struct error *error = backup_make(&place, &source, time, made);
    error_free(made->cleanup_error);
    made->cleanup_error = NULL;
    backend_read_end(&reader);
    return error;
}

/* Carries out a defragmentation or backup at the end of its simulated duration. */
static void end(struct sim_maintainer *maintainer, size_t member, enum sim_task task)
{
    struct process *process = &maintainer->processes[member];
    struct backup_made made = {0};
    if (task == SIM_BACK_UP && process->backup == ANSWERED && begin_copy(maintainer, member)) return;
    struct error *error = task == SIM_BACK_UP ? back_up(maintainer, member, &made)
                                              : sim_member_defragment(member_at(maintainer, member));

    process->done[task] = INT64_MAX;
    if (task == SIM_BACK_UP) {
        process->backup = NOT_BACKING_UP;
        maintainer_backed_up(&process->maintainer, clock_of(maintainer, member), made.at);
    } else {
        maintainer_defragmented(&process->maintainer, clock_of(maintainer, member));
    }
    maintainer->options.on_end(maintainer->options.context, member, task, error, made.at != 0 ? &made : NULL);
    error_free(error);
}

/* ---- questions and answers ---- */

static bool hear(struct sim_maintainer *maintainer, size_t member, const struct schedule_question *question,
                 struct schedule_answer *answer)
{
    struct maintainer_view view = view_of(maintainer, member);
    struct maintainer_work work;
    if (!maintainer_handle_question(&maintainer->processes[member].maintainer, &view, question, answer,
                                    &work))
        return false;
    if (work.defragment) begin(maintainer, member, SIM_DEFRAGMENT);
    if (work.back_up) begin(maintainer, member, SIM_BACK_UP);
    return true;
}

/* Sends the leader's question to a member. Returns false if the member cannot be reached. */
static bool ask(struct sim_maintainer *maintainer, size_t leader, size_t member,
                const struct schedule_question *question)
{
    if (member == sim_cluster_members(maintainer->cluster)) return false;
    if (life_of(maintainer, member) == 0 || !is_connected(maintainer, leader, member)) return false;
    send(maintainer, (struct message){.from = leader, .to = member, .question = *question});
    return true;
}

static void ask_everybody(struct sim_maintainer *maintainer, size_t leader,
                          const struct schedule_question *question, struct round *round)
{
    const struct cluster *cluster = node_cluster(sim_member_node(member_at(maintainer, leader)));
    *round = (struct round){.question = *question,
                            .until = clock_of(maintainer, leader) + maintainer->options.policy.step / 2};
    for (size_t i = 0; i < cluster_member_count(cluster); i++) {
        uint64_t id = cluster_member_at(cluster, i)->id;
        struct schedule_answer *answer = &round->answers[round->count++];
        *answer = (struct schedule_answer){.member_id = id, .reply = SCHEDULE_SILENT};
        size_t member = sim_cluster_find(maintainer->cluster, id);
        if (member != leader)
            round->waiting += ask(maintainer, leader, member, question);
        else if (!hear(maintainer, leader, question, answer))
            answer->reply = SCHEDULE_SILENT;
    }
    maintainer->options.on_ask(maintainer->options.context, leader, question);
}

static void end_round(struct sim_maintainer *maintainer, size_t leader)
{
    struct process *process = &maintainer->processes[leader];
    struct maintainer_view view = view_of(maintainer, leader);
    struct schedule_question question;
    struct round order;
    process->round.until = INT64_MAX;
    if (maintainer_choose(&process->maintainer, &view, process->round.answers, process->round.count,
                          &question))
        ask_everybody(maintainer, leader, &question, &order);
}

static void take_answer(struct sim_maintainer *maintainer, const struct message *message)
{
    struct round *round = &maintainer->processes[message->to].round;
    if (round->until == INT64_MAX || round->question.term != message->question.term ||
        round->question.round != message->question.round)
        return;
    for (size_t i = 0; i < round->count; i++)
        if (round->answers[i].member_id == message->answer.member_id) round->answers[i] = message->answer;
    if (--round->waiting == 0) end_round(maintainer, message->to);
}

static void deliver(struct sim_maintainer *maintainer, struct message *message)
{
    if (message->life != life_of(maintainer, message->to) ||
        message->life != maintainer->processes[message->to].life) {
        message->is_used = false; /* the connection broke */
        return;
    }
    if (sim_network_link(sim_cluster_network(maintainer->cluster), message->from, message->to)->cut) {
        message->arrives = sim_cluster_now(maintainer->cluster) + RETRY;
        return;
    }

    message->is_used = false;
    struct message answer = {.is_answer = true,
                             .from = message->to,
                             .to = message->from,
                             .question = message->question};
    if (message->is_answer)
        take_answer(maintainer, message);
    else if (hear(maintainer, message->to, &message->question, &answer.answer))
        send(maintainer, answer);
}

/* ---- running ---- */

static void step(struct sim_maintainer *maintainer, size_t member)
{
    struct process *process = &maintainer->processes[member];
    struct maintainer_view view = view_of(maintainer, member);
    struct schedule_question question;
    process->next_step = view.clock + maintainer->options.policy.step;
    if (obstacle(maintainer, member) != NULL && process->backup == CATCHING_UP) {
        process->backup = CANCELING;
        node_cancel(sim_member_node(member_at(maintainer, member)), &process->catch_up);
        sim_member_wake(member_at(maintainer, member));
    }
    if (!maintainer_step(&process->maintainer, &view, &question)) return;
    ask_everybody(maintainer, member, &question, &process->round);
    if (process->round.waiting == 0) end_round(maintainer, member);
}

static void run_process(struct sim_maintainer *maintainer, size_t member)
{
    struct process *process = &maintainer->processes[member];
    if (process->round.until <= clock_of(maintainer, member)) end_round(maintainer, member);
    for (enum sim_task task = 0; task < SIM_TASKS; task++)
        if (is_running(maintainer, member) && process->done[task] <= clock_of(maintainer, member))
            end(maintainer, member, task);
    if (is_running(maintainer, member) && process->next_step <= clock_of(maintainer, member))
        step(maintainer, member);
}

void sim_maintainer_run(struct sim_maintainer *maintainer)
{
    size_t members = sim_cluster_members(maintainer->cluster);
    for (size_t i = 0; i < members; i++)
        if (life_of(maintainer, i) != 0 && life_of(maintainer, i) != maintainer->processes[i].life)
            start(maintainer, i);
    for (struct message *message = next_message(maintainer);
         message != NULL && message->arrives <= sim_cluster_now(maintainer->cluster);
         message = next_message(maintainer))
        deliver(maintainer, message);
    for (size_t i = 0; i < members; i++)
        if (is_running(maintainer, i)) run_process(maintainer, i);
}

int64_t sim_maintainer_next(const struct sim_maintainer *maintainer)
{
    const struct message *message = next_message(maintainer);
    int64_t next = message == NULL ? INT64_MAX : message->arrives;
    for (size_t i = 0; i < sim_cluster_members(maintainer->cluster); i++) {
        const struct process *process = &maintainer->processes[i];
        int64_t due = process->next_step;
        if (!is_running(maintainer, i)) continue;
        if (process->round.until < due) due = process->round.until;
        for (enum sim_task task = 0; task < SIM_TASKS; task++)
            if (process->done[task] < due) due = process->done[task];
        int64_t at = sim_cluster_clock_shows(maintainer->cluster, i, due);
        if (at < next) next = at;
    }
    return next;
}

bool sim_maintainer_is_busy(const struct sim_maintainer *maintainer, size_t member, enum sim_task task)
{
    const struct process *process = &maintainer->processes[member];
    if (process->life == 0 || life_of(maintainer, member) != process->life) return false;
    if (task == SIM_DEFRAGMENT) return process->done[task] != INT64_MAX;
    return process->backup != NOT_BACKING_UP && !is_given_up(maintainer, member);
}

bool sim_maintainer_is_hanging(const struct sim_maintainer *maintainer, size_t member)
{
    const struct process *process = &maintainer->processes[member];
    return life_of(maintainer, member) == process->life && process->backup == HANGING;
}
