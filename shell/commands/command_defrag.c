/* defrag: defragments members one at a time, and the leader last.
 *
 * The original etcd serves nobody while it defragments, and it goes on when the call has ended early: by a timeout, a
 * proxy or Ctrl-C. So the end of a call proves nothing. Instead, all endpoints are probed before each call. A member
 * that is blocked still gives its member list, but not its status, which needs the database. */
#include "base/arena_text.h"
#include "base/cstring.h"
#include "base/number.h"
#include "base/text.h"
#include "shell/base/endpoints.h"
#include "shell/base/long_call.h"
#include "shell/base/progress.h"
#include "shell/commands/commands.h"
#include "shell/commands/load.h"

#define PROBE_TIMEOUT (2 * SECOND)
#define PROBE_PAUSE   (250 * MILLISECOND)
#define LOST_PATIENCE (20 * SECOND)
enum { SLOW_BYTES_PER_SECOND = 20 * 1000 * 1000, SLOW_SECONDS_MAX = 400 };

/* In the order in which they are defragmented. Those that are down come last, so that they hold up nobody. */
enum target_state { TARGET_SERVES, TARGET_LEADS, TARGET_DOWN, TARGET_BLOCKED };

struct target {
    const char *endpoint;
    enum target_state state;
    const Etcdserverpb__StatusResponse *status; /* of the last probe; NULL: it gave none */
    int64_t blocked_until;                      /* see presume_blocked */
    uint64_t
        backlog_end; /* the log index that it must apply before it counts as serving again; 0: not known yet */

    /* The defragmentation, once it has been asked for. */
    const Etcdserverpb__StatusResponse *before; /* of the member that answered here at that time; or NULL */
    bool has_succeeded;
    int64_t took;
};

struct defrag {
    struct shell *shell;
    const struct invocation *line;
    struct target *targets; /* those before `current` are done */
    const char **titles;    /* of the steps, one for each target */
    size_t count, current;
};

/* ---- Probes ---- */

static bool is_same_member(const Etcdserverpb__StatusResponse *a, const Etcdserverpb__StatusResponse *b)
{
    return a != NULL && b != NULL && a->header != NULL && b->header != NULL &&
           a->header->member_id == b->header->member_id && a->header->cluster_id == b->header->cluster_id;
}

/* A refusal by the member counts as an answer. A timeout does not, nor an error that a proxy has made up. */
static bool is_answer(const struct client_error *error)
{
    if (error == NULL || client_error_is_refusal(error) || error->code == GRPC_UNIMPLEMENTED) return true;
    return error->known != API_OK && error->known != API_ERROR_DEADLINE_EXCEEDED &&
           error->known != API_ERROR_CONTEXT_CANCELED && error->known != API_ERROR_CANCELED;
}

/* `token` is as in client_call_options. */
static bool answers(struct shell *shell, const char *endpoint, const char *token, enum client_rpc rpc,
                    void *response)
{
    const struct client_call_options options = {.endpoint = endpoint,
                                                .token = token,
                                                .deadline = client_deadline_after(PROBE_TIMEOUT),
                                                .fails_fast = true};
    struct client_error *error =
        blocking_call(shell->client, rpc, EMPTY_REQUEST, &options, shell->arena, response);
    bool has_answered = is_answer(error);
    client_error_free(error);
    return has_answered;
}

/* A blocked member has not applied a recent login, so its token waits, too. Without one, the refusal comes at once. */
static bool is_running(struct shell *shell, const char *endpoint)
{
    return answers(shell, endpoint, NULL, CLIENT_MEMBER_LIST, NULL) ||
           (string_is_set(shell->options.user) && answers(shell, endpoint, "", CLIENT_MEMBER_LIST, NULL));
}

/* Our members serve while they defragment, but slowly if their disks are. Only the metrics tell, if they can be read. */
static bool is_defragmenting(const struct shell *shell, const char *endpoint)
{
    struct client_options options = shell->options;
    double running = 0;
    options.endpoints = &endpoint;
    if (shell->source == NULL)
        error_free(load_read_metric(&options, "etcd_disk_defrag_inflight", PROBE_TIMEOUT, &running));
    return running > 0;
}

/* Takes the member for blocked until its status shows otherwise. If it can no longer be reached, it may be down, or at
 * work behind a proxy that has given it up. So it keeps this state for as long as a slow disk would need. */
static void presume_blocked(struct target *target)
{
    int64_t seconds = target->before == NULL ? 0 : target->before->dbsizeinuse / SLOW_BYTES_PER_SECOND;
    target->state = TARGET_BLOCKED;
    target->blocked_until = client_now() + LOST_PATIENCE + clamp_int64(seconds, 0, SLOW_SECONDS_MAX) * SECOND;
    target->backlog_end = 0;
}

static void probe(struct shell *shell, struct target *target)
{
    target->status = NULL;
    bool is_up = is_running(shell, target->endpoint);
    if (is_up && (!answers(shell, target->endpoint, NULL, CLIENT_STATUS, &target->status) ||
                  is_defragmenting(shell, target->endpoint))) {
        presume_blocked(target);
        return;
    }

    const Etcdserverpb__StatusResponse *status = target->status;
    if (target->state == TARGET_BLOCKED && status != NULL &&
        (target->before == NULL || is_same_member(status, target->before))) {
        /* It still has to apply what was written meanwhile. */
        if (target->backlog_end == 0) target->backlog_end = status->raftindex;
        if (status->raftappliedindex < target->backlog_end) return;
        target->blocked_until = 0;
    }
    if (client_now() < target->blocked_until) return;

    bool leads = status != NULL && status->header != NULL && status->header->member_id == status->leader;
    target->state = !is_up ? TARGET_DOWN : leads ? TARGET_LEADS : TARGET_SERVES;
}

/* Probes the targets, and returns the first one that is blocked, or NULL. */
static const struct target *find_blocked(struct defrag *defrag)
{
    for (size_t i = 0; i < defrag->count && !defrag->shell->interrupted; i++) {
        probe(defrag->shell, &defrag->targets[i]);
        if (defrag->targets[i].state == TARGET_BLOCKED) return &defrag->targets[i];
    }
    return NULL;
}

/* ---- Steps ---- */

static void show_steps(const struct defrag *defrag, const char *detail)
{
    shell_show_steps(defrag->shell,
                     &(struct shell_steps){defrag->titles, defrag->count, defrag->current, .detail = detail});
}

/* Waits until no target is blocked. Returns NULL then, or else why the wait has ended. */
static const char *wait_for_all(struct defrag *defrag)
{
    struct shell *shell = defrag->shell;
    int64_t end = client_now() + LONG_CALL_LIMIT;
    show_steps(defrag, "checking that no member is blocked");
    const struct target *blocked = find_blocked(defrag);
    while (blocked != NULL && client_now() < end && !shell->interrupted) {
        const struct target *awaited = blocked;
        const char *detail = arena_printf(shell->arena, "waiting until %s has finished", awaited->endpoint);
        struct progress progress;
        show_steps(defrag, detail);
        progress_begin(&progress, shell, defrag->line, detail, PROGRESS_BYTES);
        while (blocked == awaited && client_now() < end && shell_sleep(shell, PROBE_PAUSE))
            blocked = find_blocked(defrag);
        progress_end(&progress);
    }

    if (shell->interrupted) return client_error_take_text(client_error_canceled(), shell->arena);
    return blocked == NULL
               ? NULL
               : arena_printf(shell->arena, "not started, because %s is still blocked; try etcdctl diagnose",
                              blocked->endpoint);
}

/* Makes the best of the remaining targets the current one. The leader may have changed since the last step. */
static void choose_next(struct defrag *defrag)
{
    struct target *targets = defrag->targets;
    size_t best = defrag->current;
    for (size_t i = best + 1; i < defrag->count; i++)
        if (targets[i].state < targets[best].state) best = i;

    const struct target chosen = targets[best];
    const char *title = defrag->titles[best];
    for (size_t i = best; i > defrag->current; i--) {
        targets[i] = targets[i - 1];
        defrag->titles[i] = defrag->titles[i - 1];
    }
    targets[defrag->current] = chosen;
    defrag->titles[defrag->current] = title;
}

/* Defragments the current target, unless its member has been done at another endpoint. Returns NULL, or the error. */
static const char *defragment(struct defrag *defrag)
{
    struct shell *shell = defrag->shell;
    struct target *target = &defrag->targets[defrag->current];
    for (const struct target *done = defrag->targets; done < target; done++) {
        if (!done->has_succeeded || !is_same_member(done->before, target->status)) continue;
        target->took = done->took;
        return NULL;
    }

    struct progress progress;
    const char *position =
        defrag->count == 1 ? ""
                           : arena_printf(shell->arena, " (%zu of %zu)", defrag->current + 1, defrag->count);
    show_steps(defrag, NULL);
    progress_begin(&progress, shell, defrag->line,
                   arena_printf(shell->arena, "defragmenting %s%s", target->endpoint, position),
                   PROGRESS_BYTES);
    int64_t start = client_now();
    struct client_error *error =
        long_call(shell, defrag->line, CLIENT_DEFRAGMENT, EMPTY_REQUEST, target->endpoint, NULL);
    progress_end(&progress);

    target->took = client_now() - start;
    target->before = target->status;
    target->has_succeeded = error == NULL;
    if (target->before != NULL) presume_blocked(target);
    if (error != NULL) return client_error_take_text(error, shell->arena);

    target->blocked_until = 0; /* only its backlog is left to wait for */
    return NULL;
}

static void report(struct defrag *defrag, const char *failure)
{
    struct shell *shell = defrag->shell;
    const struct target *target = &defrag->targets[defrag->current];
    const char **title = &defrag->titles[defrag->current];
    struct buf took = {0};
    text_go_duration(&took, target->took);
    if (failure == NULL) {
        shell_print(shell, "Finished defragmenting etcd member[%s]. took %s\n", target->endpoint,
                    buf_string(&took));
    } else {
        *title = arena_printf(shell->arena, "%s: FAILED", *title);
        shell_print_error(shell, "Failed to defragment etcd member[%s]. took %s. (%s)\n", target->endpoint,
                          buf_string(&took), failure);
    }
    buf_deinit(&took);
}

/* ---- The command ---- */

static struct defrag defrag_of(struct shell *shell, const struct invocation *line,
                               struct endpoint_list endpoints)
{
    struct defrag defrag = {.shell = shell,
                            .line = line,
                            .targets = arena_alloc(shell->arena, endpoints.count * sizeof(*defrag.targets)),
                            .titles = arena_alloc(shell->arena, endpoints.count * sizeof(*defrag.titles)),
                            .count = endpoints.count};
    for (size_t i = 0; i < endpoints.count; i++) {
        defrag.targets[i] = (struct target){.endpoint = endpoints.items[i]};
        defrag.titles[i] = arena_printf(shell->arena, "defragment %s", endpoints.items[i]);
    }
    return defrag;
}

/* The member list is read through the quorum, which times out at a member that an earlier run has left blocked. */
static int wait_for_given(struct shell *shell, const struct invocation *line)
{
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;

    struct defrag given =
        defrag_of(shell, line,
                  (struct endpoint_list){shell->options.endpoints, shell->options.endpoint_count});
    const char *obstacle = wait_for_all(&given);
    return obstacle == NULL ? SHELL_OK : shell_fail(shell, SHELL_FAILED, "%s", obstacle);
}

static int run_defrag(struct shell *shell, const struct invocation *line)
{
    struct endpoint_list endpoints;
    int status = flag_bool(&line->flags, "cluster") ? wait_for_given(shell, line) : SHELL_OK;
    if (status == SHELL_OK) status = endpoints_read(shell, line, &endpoints);
    if (status != SHELL_OK) return status;
    const char *all = arena_join(shell->arena, endpoints.items, endpoints.count, ", ");
    if (!shell_confirm(shell, "Defragment %s? %s may pause while it runs.", all,
                       endpoints.count == 1 ? "It" : "Each"))
        return SHELL_FAILED;
    status = shell_open(shell, line);
    if (status != SHELL_OK) return status;

    struct defrag defrag = defrag_of(shell, line, endpoints);
    for (const char *obstacle = NULL; defrag.current < defrag.count; defrag.current++) {
        if (obstacle == NULL && defrag.count > 1) obstacle = wait_for_all(&defrag);
        if (obstacle == NULL) choose_next(&defrag);

        const char *failure = obstacle != NULL ? obstacle : defragment(&defrag);
        report(&defrag, failure);
        if (failure != NULL) status = SHELL_FAILED;
    }
    return status;
}

static const struct flag defrag_flags[] = {
    {"progress", 0, FLAG_BOOL, "true", "on a terminal, show progress", NULL},
    {"cluster", 0, FLAG_BOOL, "false", "use all endpoints from the cluster's member list", NULL},
    {0},
};

const struct command command_defrag = {
    .name = "defrag",
    .topic = TOPIC_SPACE,
    .usage = "",
    .surplus = SURPLUS_WARNS,
    .summary = "Returns the database's free space to the disk",
    .examples = "defrag --cluster",
    .description = "It takes one member at a time, the leader last, and waits while any of them is blocked. "
                   "Each may take 15 minutes, or the --command-timeout that you give.",
    .flags = defrag_flags,
    .run = run_defrag,
    .properties = COMMAND_TAKES_LONG,
};
