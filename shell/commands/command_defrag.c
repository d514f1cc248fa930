/* defrag: defragments members one at a time, and the leader last. Before each one, it waits until no member of the
 * cluster is blocked (defrag_probe.h). */
#include "base/arena_text.h"
#include "base/number.h"
#include "base/text.h"
#include "shell/base/endpoints.h"
#include "shell/base/long_call.h"
#include "shell/base/progress.h"
#include "shell/commands/commands.h"
#include "shell/commands/defrag_probe.h"

#include <inttypes.h>

#define PROBE_PAUSE (250 * MILLISECOND)
#define QUIET_WAIT  SECOND /* a shorter wait for a blocked member is not reported */

struct target {
    const struct defrag_probe_member *at;
    uint64_t member_id; /* the member expected at this endpoint; 0 accepts any */

    /* the status of the member that was defragmented at this endpoint; NULL until then */
    const Etcdserverpb__StatusResponse *done;
    int64_t took;
};

struct defrag {
    struct shell *shell;
    const struct invocation *line;
    struct defrag_probe *defrag_probe;
    struct target *targets; /* those before `current` are done */
    const char **titles;    /* for each target, its title in the list of steps */
    size_t count, current;
};

/* ---- Waiting for blocked members, and defragmenting one target ---- */

static void show_steps(const struct defrag *defrag, const char *detail)
{
    shell_show_steps(defrag->shell,
                     &(struct shell_steps){defrag->titles, defrag->count, defrag->current, .detail = detail});
}

/* Waits while `awaited` is the first blocked member, at most until `end`. Returns the member that is blocked
 * afterwards, or NULL. */
static const struct defrag_probe_member *
wait_while_blocked(struct defrag *defrag, const struct defrag_probe_member *awaited, int64_t end)
{
    const struct defrag_probe_member *blocked = awaited;
    while (blocked == awaited && client_now() < end && shell_sleep(defrag->shell, PROBE_PAUSE))
        blocked = defrag_probe_find_blocked(defrag->defrag_probe);
    return blocked;
}

/* Waits until no member is blocked, at most for long_call_limit. Returns NULL on success, or else a message
 * that says why the wait was given up. */
static const char *wait_until_none_blocked(struct defrag *defrag)
{
    struct shell *shell = defrag->shell;
    int64_t quiet_end = client_now() + QUIET_WAIT;
    show_steps(defrag, "checking that no member is blocked");
    const struct defrag_probe_member *blocked = defrag_probe_find_blocked(defrag->defrag_probe);

    /* Start the time limit only after the first probe, which a member that is down could have used up
     * entirely. */
    int64_t end = client_now() + long_call_limit(shell, defrag->line);
    if (blocked != NULL) blocked = wait_while_blocked(defrag, blocked, min_int64(end, quiet_end));
    while (blocked != NULL && client_now() < end && !shell->interrupted) {
        const char *detail = arena_printf(shell->arena, "waiting until %s has finished", blocked->endpoint);
        struct progress progress;
        shell_print_error(shell, "Waiting for etcd member[%s], which is defragmenting or blocked\n",
                          blocked->endpoint);
        show_steps(defrag, detail);
        progress_begin(&progress, shell, defrag->line, detail, PROGRESS_BYTES);
        blocked = wait_while_blocked(defrag, blocked, end);
        progress_end(&progress);
    }

    if (shell->interrupted) return client_error_take_text(client_error_canceled(), shell->arena);
    return blocked == NULL ? NULL
                           : arena_printf(shell->arena,
                                          "not started, because %s is still blocked; give a longer "
                                          "--command-timeout, or try etcdctl diagnose",
                                          blocked->endpoint);
}

/* Moves the remaining target that should go first, judged by its latest state, to position `current`. This is
 * decided anew at each step, because the leader may have changed. */
static void choose_next(struct defrag *defrag)
{
    struct target *targets = defrag->targets;
    size_t best = defrag->current;
    for (size_t i = best + 1; i < defrag->count; i++)
        if (targets[i].at->state < targets[best].at->state) best = i;

    const struct target chosen = targets[best];
    const char *title = defrag->titles[best];
    for (size_t i = best; i > defrag->current; i--) {
        targets[i] = targets[i - 1];
        defrag->titles[i] = defrag->titles[i - 1];
    }
    targets[defrag->current] = chosen;
    defrag->titles[defrag->current] = title;
}

/* Defragments the current target, unless the same member was already defragmented through another endpoint.
 * Returns NULL, or an error message. */
static const char *defragment(struct defrag *defrag)
{
    struct shell *shell = defrag->shell;
    struct target *target = &defrag->targets[defrag->current];
    const Etcdserverpb__StatusResponse *status = target->at->status;
    const char *endpoint = target->at->endpoint;
    if (target->member_id != 0 && status != NULL && status->header != NULL &&
        status->header->member_id != target->member_id)
        return arena_printf(shell->arena,
                            "this URL of member %" PRIx64 " leads to member %" PRIx64
                            "; give the member's own address in --endpoints, without --cluster",
                            target->member_id, status->header->member_id);

    for (const struct target *earlier = defrag->targets; earlier < target; earlier++) {
        if (!defrag_probe_is_same_member(earlier->done, status)) continue;
        target->took = earlier->took;
        return NULL;
    }

    struct progress progress;
    const char *position =
        defrag->count == 1 ? ""
                           : arena_printf(shell->arena, " (%zu of %zu)", defrag->current + 1, defrag->count);
    show_steps(defrag, NULL);
    progress_begin(&progress, shell, defrag->line,
                   arena_printf(shell->arena, "defragmenting %s%s", endpoint, position), PROGRESS_BYTES);
    int64_t start = client_now();
    struct client_error *error =
        long_call(shell, defrag->line, CLIENT_DEFRAGMENT, EMPTY_REQUEST, endpoint, NULL);
    progress_end(&progress);

    target->took = client_now() - start;
    target->done = error == NULL ? status : NULL;
    defrag_probe_note_call(defrag->defrag_probe, endpoint, error == NULL);
    return error == NULL ? NULL : client_error_take_text(error, shell->arena);
}

static void report(struct defrag *defrag, const char *failure)
{
    struct shell *shell = defrag->shell;
    const struct target *target = &defrag->targets[defrag->current];
    const char **title = &defrag->titles[defrag->current];
    struct buf took = {0};
    text_go_duration(&took, target->took);
    if (failure == NULL) {
        shell_print(shell, "Finished defragmenting etcd member[%s]. took %s\n", target->at->endpoint,
                    buf_string(&took));
    } else {
        *title = arena_printf(shell->arena, "%s: FAILED", *title);
        shell_print_error(shell, "Failed to defragment etcd member[%s]. took %s. (%s)\n",
                          target->at->endpoint, buf_string(&took), failure);
    }
    buf_deinit(&took);
}

/* ---- The command ---- */

static void set_targets(struct defrag *defrag, struct endpoint_list endpoints)
{
    struct arena *arena = defrag->shell->arena;
    defrag->targets = arena_alloc(arena, endpoints.count * sizeof(*defrag->targets));
    defrag->titles = arena_alloc(arena, endpoints.count * sizeof(*defrag->titles));
    defrag->count = endpoints.count;
    for (size_t i = 0; i < endpoints.count; i++) {
        defrag->targets[i] =
            (struct target){.at = defrag_probe_add(defrag->defrag_probe, endpoints.items[i]),
                            .member_id = endpoints.member_ids == NULL ? 0 : endpoints.member_ids[i]};
        defrag->titles[i] = arena_printf(arena, "defragment %s", endpoints.items[i]);
    }
}

/* Waits until none of the endpoints that the user gave is blocked. This precedes reading the member list,
 * because that linearizable read times out at a member that an earlier defrag has left blocked. */
static int wait_for_given_endpoints(struct defrag *defrag)
{
    struct shell *shell = defrag->shell;
    int status = shell_open(shell, defrag->line);
    if (status != SHELL_OK) return status;

    set_targets(defrag,
                (struct endpoint_list){shell->options.endpoints, shell->options.endpoint_count, NULL});
    const char *obstacle = wait_until_none_blocked(defrag);
    return obstacle == NULL ? SHELL_OK : shell_fail(shell, SHELL_FAILED, "%s", obstacle);
}

static int defragment_all(struct defrag *defrag)
{
    struct shell *shell = defrag->shell;
    struct endpoint_list endpoints;
    int status = flag_bool(&defrag->line->flags, "cluster") ? wait_for_given_endpoints(defrag) : SHELL_OK;
    if (status == SHELL_OK) status = endpoints_read(shell, defrag->line, &endpoints);
    if (status != SHELL_OK) return status;
    const char *all = arena_join(shell->arena, endpoints.items, endpoints.count, ", ");
    if (!shell_confirm(shell, "Defragment %s? %s may pause while it runs.", all,
                       endpoints.count == 1 ? "It" : "Each"))
        return SHELL_FAILED;
    status = shell_open(shell, defrag->line);
    if (status != SHELL_OK) return status;

    set_targets(defrag, endpoints);
    for (const char *obstacle = NULL; defrag->current < defrag->count; defrag->current++) {
        if (obstacle == NULL) obstacle = wait_until_none_blocked(defrag);
        if (obstacle == NULL) choose_next(defrag);

        const char *failure = obstacle != NULL ? obstacle : defragment(defrag);
        report(defrag, failure);
        if (failure != NULL) status = SHELL_FAILED;
    }
    return status;
}

static int run_defrag(struct shell *shell, const struct invocation *line)
{
    struct defrag defrag = {.shell = shell, .line = line, .defrag_probe = defrag_probe_new(shell)};
    int status = defragment_all(&defrag);
    defrag_probe_free(defrag.defrag_probe);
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
    .summary = "Returns the database's free space to the disk",
    .examples = "defrag --cluster",
    .description = "It takes one member at a time, the leader last, and waits while any member of the "
                   "cluster is blocked. "
                   "Each member and each wait may take 15 minutes, or the --command-timeout that you give.",
    .flags = defrag_flags,
    .run = run_defrag,
    .properties = COMMAND_TAKES_LONG,
};
