/* lock and elect. */
#include "api/message.h"
#include "base/duration.h"
#include "client/tenure.h"
#include "shell/base/job.h"
#include "shell/base/progress.h"
#include "shell/commands/commands.h"
#include "shell/present/present_kv.h"

#include <poll.h>

enum { ELECT_TTL = 60 };

/* Prints the key of the lock or election in the format of get. */
static int show_hold(struct shell *shell, const struct recipe_hold *hold, int64_t deadline)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = message_binary(buf_bytes(&hold->key));
    const struct client_call_options options = {.deadline = deadline};
    const ProtobufCMessage *response;
    struct client_error *error =
        blocking_call(shell->client, CLIENT_RANGE, &request.base, &options, shell->arena, &response);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    const Etcdserverpb__RangeResponse *range = (const Etcdserverpb__RangeResponse *)response;
    if (range->n_kvs == 0) return shell_fail(shell, SHELL_FAILED, "lock lost on init");
    return shell_show(shell, &present_get, response, NULL);
}

/* As in etcd, a signal simply ends the process until the cluster has answered. */
static int open_session(struct shell *shell, const struct invocation *line, int64_t ttl,
                        struct recipe_session **session)
{
    shell->is_connecting = true;
    int status = shell_open(shell, line);
    struct client_error *error = status == SHELL_OK ? recipe_session_new(shell->client, ttl, session) : NULL;
    shell->is_connecting = false;
    return error != NULL ? shell_fail_call(shell, SHELL_FAILED, error) : status;
}

/* ---- Holding a lock or a leadership ---- */

struct holder {
    struct shell *shell;
    struct recipe_hold hold;
    struct tenure *tenure;
    enum tenure_state state;
};

/* Why each final state of a tenure has ended it. */
static const char *const losses[] = {
    [TENURE_KEY_DELETED] = "its key was deleted, or its lease has ended",
    [TENURE_LEASE_ENDED] = "its lease was revoked or has expired",
    [TENURE_UNCONFIRMED] = "its lease could not be renewed in time",
};

static bool has_lost(const struct holder *holder)
{
    return losses[holder->state] != NULL;
}

/* Returns early after an interrupt. */
static void wait_while(struct holder *holder, enum tenure_state state)
{
    while (holder->state == state && !blocking_is_interrupted(holder->shell->client))
        holder->state = tenure_update(holder->tenure, true);
}

static void begin_tenure(struct holder *holder)
{
    holder->tenure = tenure_new(holder->shell->client, &holder->hold);
    holder->state = TENURE_STARTING;
    wait_while(holder, TENURE_STARTING);
}

/* Shows the key, and waits for a signal or the loss. `lost` is etcd's text for that. Scripts act when they see the key,
 * so it is shown only after a renewal has told for how long it is held. */
static int hold_on(struct holder *holder, const char *lost)
{
    int status = SHELL_OK;
    begin_tenure(holder);
    if (holder->state == TENURE_HELD)
        status = show_hold(holder->shell, &holder->hold, tenure_deadline(holder->tenure));
    if (status == SHELL_OK) wait_while(holder, TENURE_HELD);
    tenure_free(holder->tenure);
    return has_lost(holder) ? shell_fail(holder->shell, SHELL_FAILED, "%s: %s", lost, losses[holder->state])
                            : status;
}

/* Returns the status of a command that has released its key with this result. */
static int status_after_release(struct shell *shell, int status, struct client_error *error)
{
    /* An outage after the work is done must not make that work look as if it had failed. */
    if (error != NULL && error->code == GRPC_DEADLINE_EXCEEDED)
        shell_print_error(shell,
                          "Warning: the cluster did not answer, so the key stays until its lease expires\n");
    else if (status == SHELL_OK && error != NULL)
        return shell_fail_call(shell, SHELL_FAILED, error);
    client_error_free(error);
    return status;
}

/* ---- lock ---- */

static const struct flag lock_flags[] = {
    {"ttl", 0, FLAG_INT32, "10", "seconds until the lock is released if its holder dies or is cut off", NULL},
    {0},
};

static int report_loss(const struct holder *holder, const char *consequence)
{
    return shell_fail(holder->shell, SHELL_INTERRUPTED, "the lock is lost: %s. %s%s", losses[holder->state],
                      consequence,
                      holder->state == TENURE_UNCONFIRMED ? "; a longer --ttl outlasts a longer outage" : "");
}

/* Moves the job's deadline on with each renewal, until the lock is lost. Returns true if the job has ended. */
static bool follow_job(struct holder *holder, struct job *job)
{
    struct pollfd ready[] = {{.fd = job->socket, .events = POLLIN},
                             {.fd = tenure_descriptor(holder->tenure), .events = POLLIN}};
    /* As in etcd, a signal leaves it to the job whether to end, and the lock is held until then. */
    blocking_hold_interrupts(holder->shell->client);
    while (holder->state == TENURE_HELD && ready[0].revents == 0) {
        job_set_deadline(job, tenure_deadline(holder->tenure));
        int64_t left = tenure_next_update(holder->tenure) - client_now();
        if (left > 0) (void)ppoll(ready, 2, &(struct timespec){left / SECOND, left % SECOND}, NULL);
        holder->state = tenure_update(holder->tenure, false);
    }
    blocking_release_interrupts(holder->shell->client);
    return ready[0].revents != 0;
}

static int run_job(struct holder *holder, const struct program_call *call, struct buf *reason)
{
    struct job job;
    if (!job_start(&job, call, tenure_deadline(holder->tenure), tenure_grace(holder->tenure), reason))
        return SHELL_FAILED;
    if (!follow_job(holder, &job)) {
        job_cancel(&job);
        /* The wait may be long, if a process of the job belongs to another user. */
        shell_print_error(holder->shell, "Warning: the lock is lost, so the command is being ended\n");
    }

    bool was_cut_short;
    int status = job_wait(&job, &was_cut_short, reason);
    /* The guard may have reached its deadline just before a renewal was answered. */
    if (was_cut_short && !has_lost(holder)) holder->state = TENURE_UNCONFIRMED;
    /* A job that has ended by itself was in time, even if this process was too slow to see it. */
    if (!was_cut_short && holder->state == TENURE_UNCONFIRMED) holder->state = TENURE_HELD;
    return status;
}

static int run_program(struct holder *holder, const struct words *program)
{
    struct shell *shell = holder->shell;
    if (has_lost(holder)) return report_loss(holder, "The command was not started");
    if (holder->state == TENURE_STARTING) return shell_fail(shell, SHELL_FAILED, "context canceled");
    const char *variables[] = {
        arena_printf(shell->arena, "ETCD_LOCK_KEY=%s", buf_string(&holder->hold.key)),
        arena_printf(shell->arena, "ETCD_LOCK_REV=%lld", (long long)holder->hold.header_revision),
        NULL,
    };

    struct program_call call;
    struct buf reason = {0};
    int status = SHELL_FAILED;
    if (program_call_init(&call, program, shell->environment, variables, &reason)) {
        status = run_job(holder, &call, &reason);
        program_call_deinit(&call);
    }
    const char *text = arena_take_text(shell->arena, &reason);
    if (has_lost(holder)) return report_loss(holder, "The command may not have finished");
    return status == SHELL_OK ? SHELL_OK : shell_fail(shell, status, "%s", text);
}

static int run_and_unlock(struct holder *holder, struct recipe_session *session, const struct words *program)
{
    begin_tenure(holder);
    int status = run_program(holder, program);
    int64_t deadline = tenure_deadline(holder->tenure);
    tenure_free(holder->tenure);
    if (has_lost(holder)) return status;

    status = status_after_release(holder->shell, status, recipe_unlock(session, &holder->hold));
    /* After the deadline, a missing key may merely have expired while the cluster was unreachable. */
    if (status != SHELL_OK || !holder->hold.was_deleted || client_now() >= deadline) return status;
    holder->state = TENURE_KEY_DELETED;
    return report_loss(holder, "The command may have finished without it");
}

/* A holder that has lost its lock leaves the key to its lease, because the cluster may be unreachable. */
static int lock_and_hold(struct shell *shell, const struct invocation *line, struct recipe_session *session)
{
    struct holder holder = {.shell = shell};
    struct progress progress;
    progress_begin(&progress, shell, line, "waiting for the lock", PROGRESS_COUNT);
    struct client_error *error = recipe_lock(session, word_string(&line->words, 0), &holder.hold);
    progress_end(&progress);

    const struct words program = {line->words.items + 1, line->words.count - 1};
    int status;
    if (error != NULL) {
        status = shell_fail_call(shell, SHELL_FAILED, error);
    } else if (program.count > 0) {
        status = run_and_unlock(&holder, session, &program);
    } else {
        status = hold_on(&holder, "session expired");
        if (!has_lost(&holder))
            status = status_after_release(shell, status, recipe_unlock(session, &holder.hold));
    }
    recipe_hold_deinit(&holder.hold);
    return status;
}

static int run_lock(struct shell *shell, const struct invocation *line)
{
    if (line->words.count == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "lock takes a lock name argument and an optional command to execute");
    struct recipe_session *session = NULL;
    int status = open_session(shell, line, flag_int(&line->flags, "ttl"), &session);
    if (status != SHELL_OK) return status;
    status = lock_and_hold(shell, line, session);
    recipe_session_free(session);
    return status;
}

static void refine_lock(const struct invocation *line, struct command_traits *traits)
{
    if (line->words.count > 1) traits->properties |= COMMAND_NEEDS_TERMINAL;
}

const struct command command_lock = {
    .name = "lock",
    .topic = TOPIC_LEASES,
    .usage = "<lockname> [command [argument ...]]",
    .summary = "Waits for a lock and holds it",
    .examples = "lock /locks/deploy -- ./deploy.sh",
    .description =
        "With a command: holds the lock while it runs, with ETCD_LOCK_KEY and ETCD_LOCK_REV in "
        "its environment, and exits with its status. Without: holds the lock until interrupted.\n\n"
        "The lock is lost when its key is deleted, or when no renewal has succeeded for most of the TTL. "
        "The command and its children then get SIGTERM, and SIGKILL within a second, and the exit status "
        "is 5 (without a command, 1). They are also ended if etcdctl is killed.",
    .flags = lock_flags,
    .run = run_lock,
    .refine = refine_lock,
    .properties = COMMAND_ENDLESS | COMMAND_HANDLES_SIGNALS,
    .takes = {WORD_TEXT, WORD_PROGRAM},
};

/* ---- elect ---- */

static const struct flag elect_flags[] = {
    {"listen", 'l', FLAG_BOOL, "false", "only observe: print the leader, and every change of leader", NULL},
    {0},
};

struct observation {
    struct shell *shell;
    int status;
};

static bool show_leader(void *context, const Etcdserverpb__RangeResponse *response)
{
    struct observation *observation = context;
    observation->status = shell_show(observation->shell, &present_get, response, NULL);
    return observation->status == SHELL_OK;
}

/* An observer needs no session, but a signal ends it in the same way. */
static int observe(struct shell *shell, const struct invocation *line)
{
    shell->is_connecting = true;
    int status = shell_open(shell, line);
    if (status == SHELL_OK)
        client_error_free(shell_call(shell, CLIENT_MEMBER_LIST, EMPTY_REQUEST, SHELL_PATIENT, NULL, NULL));
    shell->is_connecting = false;
    if (status != SHELL_OK) return status;
    const char *election = word_string(&line->words, 0);
    struct observation observation = {.shell = shell};
    struct client_error *error = recipe_observe(shell->client, election, show_leader, &observation);
    bool interrupted = blocking_is_interrupted(shell->client);
    client_error_free(error);
    if (interrupted) return SHELL_OK;
    if (observation.status != SHELL_OK) return observation.status;
    return shell_fail(shell, SHELL_FAILED, "elect: observer lost");
}

static int campaign(struct shell *shell, const struct invocation *line)
{
    struct recipe_session *session = NULL;
    int status = open_session(shell, line, ELECT_TTL, &session);
    if (status != SHELL_OK) return status;
    struct holder holder = {.shell = shell};
    struct progress progress;
    progress_begin(&progress, shell, line, "waiting to be elected", PROGRESS_COUNT);
    struct client_error *error =
        recipe_campaign(session, word_string(&line->words, 0), line->words.items[1], &holder.hold);
    progress_end(&progress);
    if (error != NULL) {
        status = shell_fail_call(shell, SHELL_FAILED, error);
    } else {
        status = hold_on(&holder, "elect: session expired");
        if (!has_lost(&holder))
            status = status_after_release(shell, status, recipe_resign(session, &holder.hold));
    }
    recipe_hold_deinit(&holder.hold);
    recipe_session_free(session);
    return status;
}

static int run_elect(struct shell *shell, const struct invocation *line)
{
    size_t count = line->words.count;
    bool listens = flag_bool(&line->flags, "listen");
    if (count == 1 && !listens)
        return shell_fail(
            shell, SHELL_BAD_ARGUMENTS,
            shell->streams.manner == SHELL_ONE_SHOT
                ? "no proposal argument but -l not set"
                : "elect needs a value to propose: elect NAME VALUE; elect -l NAME shows the leader");
    if (count == 2 && listens) return shell_fail(shell, SHELL_BAD_ARGUMENTS, "proposal given but -l is set");
    return listens ? observe(shell, line) : campaign(shell, line);
}

const struct command command_elect = {
    .name = "elect",
    .topic = TOPIC_LEASES,
    .usage = "<election-name> [proposal]",
    .wrong_count = "elect takes one election name argument and an optional proposal argument",
    .summary = "Campaigns in an election among clients, or observes it",
    .examples = "elect scheduler host-1\n"
                "elect scheduler --listen",
    .description = "A leader exits with 1 when its key is deleted, and before its lease can expire.",
    .flags = elect_flags,
    .run = run_elect,
    .properties = COMMAND_ENDLESS | COMMAND_HANDLES_SIGNALS,
    .takes = {WORD_TEXT, WORD_VALUE},
};
