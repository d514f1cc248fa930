#include "shell/commands/write_probe.h"

#include "base/duration.h"
#include "tools/triage/collect/probes.h"

#define PAUSE (100 * MILLISECOND)
/* How often a member takes its measurements and sends its report. Even a new report may hold figures of this
 * age. */
#define REPORT_INTERVAL SECOND
/* How long after its commit a member is assumed to have received an entry, if the log indexes are not
 * known. */
#define ARRIVAL_TIME SECOND

/* The test needs two entries. A member answers once it has applied an entry, which the original etcd may do
 * while it is still writing that entry. But it handles no later entry until that write has finished. */
enum { ENTRIES_NEEDED = 2 };

/* ---- Testing reachable members directly ---- */

struct trial {
    struct write_probe_member *member;
    struct client_call_options options; /* the endpoint, and the deadline for the current entry */
    int applied;
};

static void propose(struct blocking_inbox *inbox, struct trial *trial)
{
    blocking_post(inbox, CLIENT_ALARM, &probes_entry.base, &trial->options, trial);
}

static void count_answer(struct trial *trial, const Etcdserverpb__AlarmResponse *response, int64_t timeout)
{
    if (!probes_is_applied_by(response, trial->member->id)) return;
    trial->member->stores = ++trial->applied >= ENTRIES_NEEDED;
    trial->options.deadline = client_deadline_after(timeout);
}

/* Whether to propose another entry after a call has ended. `error` may be NULL. */
static bool should_propose_again(struct bulk_client bulk, const struct trial *trial,
                                 const struct client_error *error)
{
    if (trial->member->stores || client_now() >= trial->options.deadline) return false;
    if (error == NULL && trial->applied > 0) return true;
    /* A voter that has just been promoted answers as a learner until it has applied its promotion. */
    bool is_transient = error == NULL || error->code == GRPC_RESOURCE_EXHAUSTED ||
                        error->known == API_ERROR_NOT_SUPPORTED_FOR_LEARNER || bulk_is_uncertain(error);
    return is_transient && bulk_pause(bulk, PAUSE);
}

static void test_directly(struct bulk_client bulk, struct write_probe_member *members, size_t count,
                          struct arena *arena)
{
    struct blocking_inbox *inbox = blocking_inbox_new(bulk.client);
    size_t open = 0;
    for (size_t i = 0; i < count; i++) {
        if (!members[i].is_tested || members[i].endpoint == NULL) continue;
        struct trial *trial = arena_alloc(arena, sizeof(*trial));
        *trial = (struct trial){.member = &members[i],
                                .options = {.endpoint = members[i].endpoint,
                                            .deadline = client_deadline_after(bulk.timeout)}};
        propose(inbox, trial);
        open++;
    }

    struct blocking_event event;
    while (open > 0 && blocking_next(inbox, 0, &event) == BLOCKING_EVENT) {
        if (event.kind == CLIENT_EVENT_MESSAGE)
            count_answer(event.tag, (const Etcdserverpb__AlarmResponse *)event.response, bulk.timeout);
        else if (should_propose_again(bulk, event.tag, event.error))
            propose(inbox, event.tag);
        else
            open--;
        blocking_event_deinit(&event);
    }
    blocking_inbox_free(inbox);
}

/* ---- Testing unreachable members through their relayed reports ---- */

bool write_probe_is_confirmed(const Cetcdpb__Report *report, uint64_t index, int64_t elapsed)
{
    if (index != 0) return report->stored_index >= index;

    /* A hung log write would have been pending at least since the entry arrived. So a much shorter log_wait,
     * measured late enough, shows that the entry was stored. */
    int64_t measured_after = elapsed - report->age * MILLISECOND - REPORT_INTERVAL;
    return measured_after >= ARRIVAL_TIME && report->log_wait * MILLISECOND < measured_after / 2;
}

static bool awaits_report(const struct write_probe_member *member)
{
    return member->is_tested && member->endpoint == NULL && !member->stores;
}

static bool awaits_reports(const struct write_probe_member *members, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (awaits_report(&members[i])) return true;
    return false;
}

/* An entry that was committed after the test began. */
struct test_entry {
    uint64_t index; /* 0: unknown */
    int64_t committed_at;
};

/* Asks at `endpoint` for the last report of a member. */
static void read_report(struct bulk_client bulk, const char *endpoint, struct write_probe_member *member,
                        struct test_entry entry, struct arena *arena)
{
    const struct client_call_options options = {.endpoint = endpoint,
                                                .deadline = client_deadline_after(bulk.timeout)};
    Cetcdpb__ConditionsRequest request = CETCDPB__CONDITIONS_REQUEST__INIT;
    Cetcdpb__ConditionsResponse *response;
    request.n_others = 1;
    request.others = &member->id;
    int64_t elapsed = client_now() - entry.committed_at;
    client_error_free(
        blocking_call(bulk.client, CLIENT_CONDITIONS, &request.base, &options, arena, &response));
    for (size_t i = 0; response != NULL && i < response->n_others; i++)
        if (response->others[i]->member_id == member->id)
            member->stores = write_probe_is_confirmed(response->others[i], entry.index, elapsed);
}

/* Makes sure that an entry has been committed since the test began. */
static bool commit_entry(struct bulk_client bulk, const struct write_probe_member *members, size_t count,
                         struct arena *arena)
{
    for (size_t i = 0; i < count; i++)
        if (members[i].stores) return true;
    return call_succeeds(bulk_error(bulk_call(bulk, CLIENT_ALARM, &probes_entry.base, arena, NULL)));
}

/* Returns the commit index of a member that has applied a test entry, or 0 if none tells it. */
static uint64_t committed_index(struct bulk_client bulk, const struct write_probe_member *members,
                                size_t count, struct arena *arena)
{
    static const Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    for (size_t i = 0; i < count; i++) {
        if (!members[i].stores) continue;
        const struct client_call_options options = {.endpoint = members[i].endpoint,
                                                    .deadline = client_deadline_after(bulk.timeout)};
        Etcdserverpb__StatusResponse *status;
        client_error_free(blocking_call(bulk.client, CLIENT_STATUS, &request.base, &options, arena, &status));
        if (status != NULL && status->header != NULL && status->header->member_id == members[i].id)
            return status->raftindex;
    }
    return 0;
}

static void test_by_reports(struct bulk_client bulk, struct write_probe_member *members, size_t count,
                            struct arena *arena)
{
    if (!awaits_reports(members, count) || !commit_entry(bulk, members, count, arena)) return;
    struct test_entry entry = {.committed_at = client_now()};
    entry.index = committed_index(bulk, members, count, arena);
    int64_t end = client_now() + ARRIVAL_TIME + 2 * REPORT_INTERVAL + bulk.timeout;

    while (awaits_reports(members, count) && client_now() < end && bulk_pause(bulk, 2 * PAUSE))
        for (size_t i = 0; i < count; i++)
            for (size_t asked = 0; asked < count && awaits_report(&members[i]); asked++)
                if (members[asked].endpoint != NULL)
                    read_report(bulk, members[asked].endpoint, &members[i], entry, arena);
}

void write_probe_run(struct bulk_client bulk, struct write_probe_member *members, size_t count,
                     struct arena *arena)
{
    for (size_t i = 0; i < count; i++) members[i].stores = false;
    test_directly(bulk, members, count, arena);
    test_by_reports(bulk, members, count, arena);
}
