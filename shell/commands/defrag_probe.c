#include "shell/commands/defrag_probe.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/thread.h"
#include "shell/commands/load.h"

#include <stdlib.h>
#include <string.h>

#define FIRST_PATIENCE (5 * SECOND) /* for the first answer of an added endpoint, whose distance is unknown */
#define BASE_PATIENCE  (2 * SECOND) /* for other answers, in addition to ROUND_TRIPS */
#define LOST_PATIENCE  (20 * SECOND)
enum { ROUND_TRIPS = 4, SLOW_BYTES_PER_SECOND = 20 * 1000 * 1000, SLOW_SECONDS_MAX = 400 };

/* During a round of probes, each of these belongs to a thread of its own. */
struct watched {
    struct defrag_probe_member member;
    const struct defrag_probe *defrag_probe;
    struct arena *arena;                          /* holds its answers */
    const Etcdserverpb__MemberListResponse *list; /* the first one that it gave */
    const Etcdserverpb__ResponseHeader *lister;   /* of the list that it comes from; NULL: it was added */
    int64_t round_trip;                           /* of its first answer; 0: none yet */
    bool is_probed;

    const Etcdserverpb__StatusResponse
        *before;           /* of the member that answered here before the last call; or NULL */
    int64_t blocked_until; /* see presume_blocked */
    uint64_t backlog_end;  /* the log index that it must apply before it serves again; 0: not known yet */

    pthread_t thread;
    bool has_thread;
};

struct defrag_probe {
    struct shell *shell;
    struct watched **all;
    size_t count;
    int64_t round_trip; /* the longest one */
};

struct defrag_probe *defrag_probe_new(struct shell *shell)
{
    struct defrag_probe *defrag_probe = mem_alloc(sizeof(*defrag_probe));
    *defrag_probe = (struct defrag_probe){.shell = shell};
    return defrag_probe;
}

void defrag_probe_free(struct defrag_probe *defrag_probe)
{
    for (size_t i = 0; i < defrag_probe->count; i++) {
        arena_free(defrag_probe->all[i]->arena);
        free(defrag_probe->all[i]);
    }
    free(defrag_probe->all);
    free(defrag_probe);
}

/* Finds or makes the endpoint's entry. `lister` is for a new one. */
static struct watched *watch(struct defrag_probe *defrag_probe, const char *endpoint,
                             const Etcdserverpb__ResponseHeader *lister)
{
    for (size_t i = 0; i < defrag_probe->count; i++)
        if (strcmp(defrag_probe->all[i]->member.endpoint, endpoint) == 0) return defrag_probe->all[i];

    struct watched *watched = mem_alloc(sizeof(*watched));
    *watched = (struct watched){.member = {.endpoint = endpoint},
                                .defrag_probe = defrag_probe,
                                .arena = arena_new(),
                                .lister = lister};
    ARRAY_ADD(defrag_probe->all, defrag_probe->count, watched);
    return watched;
}

const struct defrag_probe_member *defrag_probe_add(struct defrag_probe *defrag_probe, const char *endpoint)
{
    struct watched *watched = watch(defrag_probe, endpoint, NULL);
    watched->lister = NULL;
    return &watched->member;
}

bool defrag_probe_is_same_member(const Etcdserverpb__StatusResponse *a, const Etcdserverpb__StatusResponse *b)
{
    return a != NULL && b != NULL && a->header != NULL && b->header != NULL &&
           a->header->member_id == b->header->member_id && a->header->cluster_id == b->header->cluster_id;
}

/* ---- Questions to one endpoint ---- */

static int64_t patience_with(const struct watched *watched)
{
    int64_t patience =
        BASE_PATIENCE + ROUND_TRIPS * max_int64(watched->round_trip, watched->defrag_probe->round_trip);
    if (watched->lister == NULL && !watched->is_probed && watched->round_trip == 0) patience = FIRST_PATIENCE;
    return min_int64(patience, watched->defrag_probe->shell->command_timeout);
}

/* A refusal by the member counts as an answer. A timeout does not, nor an error that a proxy has made up. */
static bool is_answer(const struct client_error *error)
{
    if (error == NULL || client_error_is_refusal(error) || error->code == GRPC_UNIMPLEMENTED) return true;
    return error->known != API_OK && error->known != API_ERROR_DEADLINE_EXCEEDED &&
           error->known != API_ERROR_CONTEXT_CANCELED && error->known != API_ERROR_CANCELED;
}

/* `token` is as in client_call_options. */
static bool answers(struct watched *watched, const char *token, enum client_rpc rpc, void *response)
{
    const struct client_call_options options = {.endpoint = watched->member.endpoint,
                                                .token = token,
                                                .deadline = client_deadline_after(patience_with(watched)),
                                                .fails_fast = true};
    int64_t start = client_now();
    struct client_error *error = blocking_call(watched->defrag_probe->shell->client, rpc, EMPTY_REQUEST,
                                               &options, watched->arena, response);
    bool has_answered = is_answer(error);
    client_error_free(error);
    if (has_answered && watched->round_trip == 0) watched->round_trip = client_now() - start;
    return has_answered;
}

/* Returns what the member's metrics say, or `otherwise` if they cannot be read. */
static bool is_defragmenting(const struct watched *watched, bool otherwise)
{
    const struct shell *shell = watched->defrag_probe->shell;
    if (shell->source != NULL) return otherwise;

    struct client_options options = shell->options;
    const char *endpoint = watched->member.endpoint;
    double running = 0;
    options.endpoints = &endpoint;
    struct error *error =
        load_read_metric(&options, "etcd_disk_defrag_inflight", patience_with(watched), &running);
    bool is_running = error == NULL ? running > 0 : otherwise;
    error_free(error);
    return is_running;
}

/* An advertised URL, such as one with localhost, may lead to another cluster from here. */
static bool is_stranger(const struct watched *watched)
{
    return watched->lister != NULL && watched->list != NULL && watched->list->header != NULL &&
           watched->list->header->cluster_id != watched->lister->cluster_id;
}

/* Returns the state that the endpoint shows at this moment, and sets its status. */
static enum defrag_probe_state observe(struct watched *watched)
{
    watched->member.status = NULL;
    if (!answers(watched, NULL, CLIENT_MEMBER_LIST, watched->list == NULL ? &watched->list : NULL)) {
        /* A token waits at a member that has not applied its login, because it is blocked or cut off from the others.
         * Without a token, the refusal comes at once. */
        bool lags = string_is_set(watched->defrag_probe->shell->options.user) &&
                    answers(watched, "", CLIENT_MEMBER_LIST, NULL);
        return lags && is_defragmenting(watched, true) ? DEFRAG_PROBE_BLOCKED : DEFRAG_PROBE_DOWN;
    }
    if (is_stranger(watched)) return DEFRAG_PROBE_DOWN;

    /* Our members serve while they defragment, but slowly if their disks are. Only the metrics tell. */
    if (!answers(watched, NULL, CLIENT_STATUS, &watched->member.status) || is_defragmenting(watched, false))
        return DEFRAG_PROBE_BLOCKED;

    const Etcdserverpb__StatusResponse *status = watched->member.status;
    bool leads = status != NULL && status->header != NULL && status->header->member_id == status->leader;
    return leads ? DEFRAG_PROBE_LEADS : DEFRAG_PROBE_SERVES;
}

/* ---- The state of one endpoint ---- */

/* Takes the member for blocked until its status shows otherwise. If it can no longer be reached, it may be down, or at
 * work behind a proxy that has given it up. So it keeps this state for as long as a slow disk would need. */
static void presume_blocked(struct watched *watched)
{
    int64_t seconds = watched->before == NULL ? 0 : watched->before->dbsizeinuse / SLOW_BYTES_PER_SECOND;
    watched->member.state = DEFRAG_PROBE_BLOCKED;
    watched->blocked_until =
        client_now() + LOST_PATIENCE + clamp_int64(seconds, 0, SLOW_SECONDS_MAX) * SECOND;
    watched->backlog_end = 0;
}

static void *probe(void *context)
{
    struct watched *watched = context;
    enum defrag_probe_state seen = observe(watched);
    watched->is_probed = true;
    if (seen == DEFRAG_PROBE_BLOCKED) {
        presume_blocked(watched);
        return NULL;
    }

    const Etcdserverpb__StatusResponse *status = watched->member.status;
    if (watched->member.state == DEFRAG_PROBE_BLOCKED && status != NULL &&
        (watched->before == NULL || defrag_probe_is_same_member(status, watched->before))) {
        /* It still has to apply what was written meanwhile. */
        if (watched->backlog_end == 0) watched->backlog_end = status->raftindex;
        if (status->raftappliedindex < watched->backlog_end) return NULL;
        watched->blocked_until = 0;
    }
    if (client_now() >= watched->blocked_until) watched->member.state = seen;
    return NULL;
}

void defrag_probe_note_call(struct defrag_probe *defrag_probe, const char *endpoint, bool has_succeeded)
{
    struct watched *watched = watch(defrag_probe, endpoint, NULL);
    watched->before = watched->member.status;
    if (watched->before != NULL) presume_blocked(watched);
    if (has_succeeded) watched->blocked_until = 0; /* only its backlog is left to wait for */
}

/* ---- All endpoints ---- */

/* Probes the entries from `first` on. A listed one that is out of reach would only delay each round, so it is left out. */
static void probe_from(struct defrag_probe *defrag_probe, size_t first)
{
    for (size_t i = first; i < defrag_probe->count; i++) {
        struct watched *watched = defrag_probe->all[i];
        if (watched->lister != NULL && watched->member.state == DEFRAG_PROBE_DOWN) continue;
        watched->has_thread = thread_start(&watched->thread, "probe", probe, watched) == 0;
        if (!watched->has_thread) probe(watched);
    }
    for (size_t i = first; i < defrag_probe->count; i++) {
        if (defrag_probe->all[i]->has_thread) pthread_join(defrag_probe->all[i]->thread, NULL);
        defrag_probe->all[i]->has_thread = false;
    }
    for (size_t i = first; i < defrag_probe->count; i++)
        defrag_probe->round_trip = max_int64(defrag_probe->round_trip, defrag_probe->all[i]->round_trip);
}

static void watch_listed(struct defrag_probe *defrag_probe, const Etcdserverpb__MemberListResponse *list)
{
    for (size_t i = 0; list != NULL && list->header != NULL && i < list->n_members; i++)
        for (size_t j = 0; j < list->members[i]->n_clienturls; j++)
            watch(defrag_probe, list->members[i]->clienturls[j], list->header);
}

const struct defrag_probe_member *defrag_probe_find_blocked(struct defrag_probe *defrag_probe)
{
    size_t known = defrag_probe->count;
    probe_from(defrag_probe, 0);
    for (size_t i = 0; i < known && defrag_probe->shell->source == NULL; i++)
        if (defrag_probe->all[i]->lister == NULL) watch_listed(defrag_probe, defrag_probe->all[i]->list);
    probe_from(defrag_probe, known);

    for (size_t i = 0; i < defrag_probe->count; i++)
        if (defrag_probe->all[i]->member.state == DEFRAG_PROBE_BLOCKED) return &defrag_probe->all[i]->member;
    return NULL;
}
