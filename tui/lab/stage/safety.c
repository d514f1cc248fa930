#include "tui/lab/stage/safety.h"

#include "base/array.h"
#include "base/crc32c.h"
#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

struct entry {
    uint64_t term;
    uint32_t content; /* a checksum of the entry's data */
    uint32_t chain;   /* a checksum of the log up to here */
    int member;       /* in the cluster-wide lists: the first member to commit or apply the entry */
    uint64_t in_term; /* the term that `member` was in when it committed the entry */
};

/* A copy of a log. The entry with index i is items[i - 1]. */
struct entries {
    struct entry *items;
    size_t count;
};

struct member {
    struct entries log;
    uint64_t leader_term; /* the term in which the member is leader; 0: it is no leader */
    uint64_t commit, applied;
    uint64_t typed_term; /* the member's term in the state that the user typed in */
};

/* An entry together with its index. */
struct placed_entry {
    uint64_t index;
    struct entry entry;
};

/* An election, and the winner's log at that time: the first `shared` entries of safety.committed, and then `rest`. */
struct leader {
    int member; /* LAB_NOBODY: an unknown leader, inferred from its entries in a typed-in log */
    uint64_t term;
    size_t shared;
    struct entries rest;
};

/* How far the leader of one term has replicated its own entries. */
struct replication {
    uint64_t term;
    int leader;     /* LAB_NOBODY: unknown, because the term began before the user typed a state in */
    uint64_t first; /* the index of the term's first entry */
    uint32_t chain; /* the checksum of the leader's log up to `first` */
    unsigned quorums[2];
    uint64_t stored[LAB_MEMBERS_MAX];
};

struct safety {
    struct replication *replications;
    size_t replication_count;
    struct member members[LAB_MEMBERS_MAX];
    struct entries committed, applied;
    /* entries committed at an index where `committed` already has a different one */
    struct placed_entry *rivals;
    size_t rival_count;
    struct leader *leaders;
    size_t leader_count;
    /* the entries of a typed-in state that every future leader must have (lab_safe_entries) */
    struct entries typed_safe;
    struct placed_entry *typed_writes; /* the writes from typed-in logs that a member has applied */
    size_t typed_write_count;
    struct call_history calls;
    struct lab_violation violations[LAB_PROPERTIES];
};

struct safety *safety_new(void)
{
    return mem_zalloc(1, sizeof(struct safety));
}

/* Frees everything but the calls. */
static void free_logs(struct safety *safety)
{
    for (size_t i = 0; i < LAB_MEMBERS_MAX; i++) free(safety->members[i].log.items);
    for (size_t i = 0; i < safety->leader_count; i++) free(safety->leaders[i].rest.items);
    free(safety->committed.items);
    free(safety->applied.items);
    free(safety->rivals);
    free(safety->leaders);
    free(safety->typed_safe.items);
    free(safety->typed_writes);
    free(safety->replications);
}

void safety_free(struct safety *safety)
{
    if (safety == NULL) return;
    free_logs(safety);
    call_history_deinit(&safety->calls);
    free(safety);
}

const struct lab_violation *safety_violations(const struct safety *safety)
{
    return safety->violations;
}

static void report(struct safety *safety, enum lab_property property, struct lab_violation violation)
{
    violation.is_broken = true;
    if (!safety->violations[property].is_broken) safety->violations[property] = violation;
}

/* Records why a property cannot be judged, unless a violation or an earlier doubt is known. A later violation
 * replaces the doubt. */
static void doubt(struct safety *safety, enum lab_property property, struct lab_violation reason)
{
    struct lab_violation *known = &safety->violations[property];
    if (!known->is_broken && known->doubt == LAB_NO_DOUBT) *known = reason;
}

/* ---- logs ---- */

static void append(struct entries *entries, struct entry entry)
{
    const uint64_t link[] = {entries->count == 0 ? 0 : entries->items[entries->count - 1].chain, entry.term,
                             entry.content};
    entry.chain = crc32c(0, link, sizeof(link));
    ARRAY_ADD(entries->items, entries->count, entry);
}

static bool is_same(const struct entry *a, const struct entry *b)
{
    return a->term == b->term && a->content == b->content;
}

/* Brings the copy of a log up to date. Returns the first index that was replaced or removed; 0: none. */
static uint64_t copy_log(struct safety *safety, int number, const struct stage_member *state,
                         const struct safety_source *source)
{
    struct member *member = &safety->members[number];
    struct entries *log = &member->log;
    size_t before = log->count;
    size_t kept = member->commit < state->commit ? member->commit : state->commit;
    if (!source->keeps_committed) kept = 0;
    while (kept < before && kept < state->last &&
           source->term_at(source->stage, (size_t)number, kept + 1) == log->items[kept].term)
        kept++;
    log->count = kept;
    /* Entries that a snapshot has replaced are taken from the list of committed entries. */
    while (log->count + 1 < state->first)
        append(log, log->count < safety->committed.count ? safety->committed.items[log->count]
                                                         : (struct entry){0});
    for (uint64_t index = log->count + 1; index <= state->last; index++)
        append(log, (struct entry){.term = source->term_at(source->stage, (size_t)number, index),
                                   .content = source->checksum_at(source->stage, (size_t)number, index)});
    return kept < before && kept + 1 >= state->first ? kept + 1 : 0;
}

static void check_log_matching(struct safety *safety, int one, int other)
{
    const struct entries *a = &safety->members[one].log, *b = &safety->members[other].log;
    size_t index = a->count < b->count ? a->count : b->count;
    while (index > 0 && a->items[index - 1].term != b->items[index - 1].term) index--;
    if (index > 0 && a->items[index - 1].chain != b->items[index - 1].chain)
        report(safety, LAB_LOG_MATCHING,
               (struct lab_violation){
                   .member = one, .other = other, .index = index, .term = a->items[index - 1].term});
}

/* ---- checking Election Safety and Leader Completeness ---- */

static bool had_entry(const struct safety *safety, const struct leader *leader, uint64_t index,
                      const struct entry *entry)
{
    if (index <= leader->shared) return is_same(entry, &safety->committed.items[index - 1]);
    return index - leader->shared <= leader->rest.count &&
           is_same(entry, &leader->rest.items[index - leader->shared - 1]);
}

/* Checks Leader Completeness for one committed entry: a leader of a later term than the commit must have had
 * the entry. */
static void check_leader_completeness(struct safety *safety, const struct leader *leader, uint64_t index,
                                      const struct entry *entry)
{
    if (entry->in_term >= leader->term || had_entry(safety, leader, index, entry)) return;
    report(safety, LAB_COMPLETENESS,
           (struct lab_violation){
               .member = leader->member, .other = entry->member, .index = index, .term = leader->term});
}

/* Records that `member` has won `term`, and checks that it had all committed entries. Its log at the election
 * was the first `count` entries of `log`. */
static const struct leader *add_leader(struct safety *safety, int member, uint64_t term,
                                       const struct entry *log, size_t count)
{
    struct leader leader = {.member = member, .term = term};
    while (leader.shared < MIN(count, safety->committed.count) &&
           is_same(&log[leader.shared], &safety->committed.items[leader.shared]))
        leader.shared++;
    for (size_t i = leader.shared; i < count; i++) append(&leader.rest, log[i]);

    for (size_t i = 0; i < safety->committed.count; i++)
        check_leader_completeness(safety, &leader, i + 1, &safety->committed.items[i]);
    for (size_t i = 0; i < safety->rival_count; i++)
        check_leader_completeness(safety, &leader, safety->rivals[i].index, &safety->rivals[i].entry);

    ARRAY_ADD(safety->leaders, safety->leader_count, leader);
    return &safety->leaders[safety->leader_count - 1];
}

/* Returns the first leader of the term, or NULL. */
static const struct leader *leader_of(const struct safety *safety, uint64_t term)
{
    for (size_t i = 0; i < safety->leader_count; i++)
        if (safety->leaders[i].term == term) return &safety->leaders[i];
    return NULL;
}

static void check_only_leader(struct safety *safety, int member, uint64_t term)
{
    const struct leader *first = leader_of(safety, term);
    if (first == NULL || first->member == member) return;

    /* An unknown leader may have been this member, unless the member had not reached that term in the typed state. */
    struct lab_violation finding = {.member = member, .other = first->member, .term = term};
    if (first->member == LAB_NOBODY && safety->members[member].typed_term >= term) {
        finding.doubt = LAB_DOUBT_UNKNOWN_LEADER;
        doubt(safety, LAB_ELECTION_SAFETY, finding);
    } else {
        report(safety, LAB_ELECTION_SAFETY, finding);
    }
}

static void check_election(struct safety *safety, int member, uint64_t term)
{
    const struct entries *log = &safety->members[member].log;
    check_only_leader(safety, member, term);
    const struct leader *leader = add_leader(safety, member, term, log->items, log->count);

    for (size_t i = 0; i < safety->typed_safe.count; i++) {
        const struct entry *entry = &safety->typed_safe.items[i];
        if (entry->term >= term || had_entry(safety, leader, i + 1, entry)) continue;
        doubt(safety, LAB_COMPLETENESS,
              (struct lab_violation){
                  .doubt = LAB_DOUBT_MAYBE_COMMITTED, .member = member, .index = i + 1, .term = term});
    }
}

/* ---- tracking which entries are committed ---- */

/* Returns the record of the entry's commit, or NULL. */
static struct entry *find_commit(struct safety *safety, uint64_t index, const struct entry *entry)
{
    if (index > safety->committed.count) return NULL;
    if (is_same(entry, &safety->committed.items[index - 1])) return &safety->committed.items[index - 1];

    for (size_t i = 0; i < safety->rival_count; i++)
        if (safety->rivals[i].index == index && is_same(entry, &safety->rivals[i].entry))
            return &safety->rivals[i].entry;
    return NULL;
}

/* Records a commit. An old leader can commit after newer ones have come and gone, so all leaders are checked. */
static void commit_entry(struct safety *safety, uint64_t index, struct entry entry)
{
    struct entry *known = find_commit(safety, index, &entry);
    if (known != NULL && known->in_term <= entry.in_term) return;

    if (known != NULL)
        known->in_term = entry.in_term;
    else if (index > safety->committed.count)
        append(&safety->committed, entry);
    else
        ARRAY_ADD(safety->rivals, safety->rival_count, (struct placed_entry){index, entry});
    for (size_t i = 0; i < safety->leader_count; i++)
        check_leader_completeness(safety, &safety->leaders[i], index, &entry);
}

/* Records that `member` has committed the log up to index `last`, in `term`. */
static void commit_log(struct safety *safety, const struct entries *log, uint64_t last, int member,
                       uint64_t term)
{
    const struct entry *committed = safety->committed.items;
    size_t end = MIN(last, log->count), known = MIN(end, safety->committed.count);
    while (known > 0 &&
           (committed[known - 1].chain != log->items[known - 1].chain || committed[known - 1].in_term > term))
        known--;

    for (size_t i = known; i < end; i++) {
        struct entry entry = log->items[i];
        entry.member = member;
        entry.in_term = MAX(term, entry.term); /* `term` can be too low after the `spoil` command */
        commit_entry(safety, i + 1, entry);
    }
}

/* Returns the replication record for the term of the entry at `index`, and creates it if needed. The first
 * log seen with an entry of a term is taken to be the log of that term's leader. */
static struct replication *replication_of(struct safety *safety, const struct entries *log, uint64_t index)
{
    uint64_t term = log->items[index - 1].term;
    for (size_t i = safety->replication_count; i > 0; i--)
        if (safety->replications[i - 1].term == term) return &safety->replications[i - 1];

    while (index > 1 && log->items[index - 2].term == term) index--;
    ARRAY_ADD(safety->replications, safety->replication_count,
              (struct replication){term, .leader = LAB_NOBODY, .first = index,
                                   .chain = log->items[index - 1].chain});
    return &safety->replications[safety->replication_count - 1];
}

/* Counts the member's stored log as a replica, and marks the entries as committed that are now on a majority.
 * The replica counts only if the leader that created its last entry has sent it. */
static void count_replica(struct safety *safety, int number, const struct stage_member *state,
                          uint64_t typed_term)
{
    const struct entries *log = &safety->members[number].log;
    uint64_t stored = MIN(state->stored, log->count), term = stored > 0 ? log->items[stored - 1].term : 0;
    if (term == 0 || (term != state->term && term != typed_term)) return;
    if (safety_violations(safety)[LAB_ELECTION_SAFETY].is_broken)
        return; /* a term may now have had two leaders */

    struct replication *replication = replication_of(safety, log, stored);
    /* Ignore a replica whose earlier entries differ from the leader's. A faulty follower may have appended
     * the entries to a log that does not match. */
    if (stored < replication->first || log->items[replication->first - 1].chain != replication->chain) return;

    bool is_creator = state->role == RAFT_LEADER && term == state->term;
    if (is_creator) replication->leader = number;
    if (is_creator || (typed_term != 0 && replication->leader == LAB_NOBODY))
        memcpy(replication->quorums, state->quorums, sizeof(state->quorums));
    replication->stored[number] = MAX(replication->stored[number], stored);

    for (int i = 0; i < LAB_MEMBERS_MAX; i++) {
        uint64_t index = MIN(replication->stored[i], stored);
        unsigned holders = 0;
        for (int k = 0; k < LAB_MEMBERS_MAX; k++) holders |= (unsigned)(replication->stored[k] >= index) << k;
        if (lab_is_majority(replication->quorums, holders))
            commit_log(safety, log, index, replication->leader, term);
    }
}

uint64_t safety_last_committed(const struct safety *safety)
{
    return safety->committed.count;
}

bool safety_is_committed(const struct safety *safety, uint64_t index, uint64_t term)
{
    return index - 1 < safety->committed.count && safety->committed.items[index - 1].term == term;
}

/* ---- checking a member after a change ---- */

/* Compares the entries that the member has newly applied with those that were first applied at their indexes. */
static void check_applied(struct safety *safety, int number, uint64_t applied)
{
    const struct member *member = &safety->members[number];
    for (size_t i = MIN(member->applied, safety->applied.count); i < MIN(applied, member->log.count); i++) {
        struct entry entry = member->log.items[i];
        entry.member = number;
        if (i == safety->applied.count) append(&safety->applied, entry);
        if (is_same(&entry, &safety->applied.items[i])) continue;
        report(safety, LAB_STATE_MACHINE,
               (struct lab_violation){.member = number,
                                      .other = safety->applied.items[i].member,
                                      .index = i + 1});
    }
}

void safety_check_member(struct safety *safety, int number, const struct stage_member *state,
                         const struct safety_source *source)
{
    struct member *member = &safety->members[number];
    uint64_t term = state->term, led = member->leader_term;
    uint64_t replaced = copy_log(safety, number, state, source);
    member->leader_term = state->role == RAFT_LEADER ? term : 0;
    if (replaced != 0 && led != 0 && led == member->leader_term)
        report(safety, LAB_APPEND_ONLY,
               (struct lab_violation){.member = number, .index = replaced, .term = term});
    if (member->leader_term != 0 && member->leader_term != led) check_election(safety, number, term);

    commit_log(safety, &member->log, state->commit, number, source->commit_term);
    count_replica(safety, number, state, source->typed_term);
    for (int other = 0; other < LAB_MEMBERS_MAX && source->has_terms; other++)
        check_log_matching(safety, number, other);
    check_applied(safety, number, state->applied);

    member->commit = state->commit;
    member->applied = state->applied;
}

void safety_member_down(struct safety *safety, int member)
{
    safety->members[member].leader_term = safety->members[member].commit = safety->members[member].applied =
        0;
}

/* ---- states that the user has typed in ---- */

void safety_restart(struct safety *safety)
{
    free_logs(safety);
    *safety = (struct safety){.calls = safety->calls};
    call_history_forget(&safety->calls);
}

void safety_accept_typed(struct safety *safety, int number, uint64_t term, uint64_t safe)
{
    struct member *member = &safety->members[number];
    member->typed_term = term;

    for (size_t i = 0; i < member->log.count; i++) {
        const struct entry *entry = &member->log.items[i];
        /* The entries before the first of a term are the log with which that term's leader was elected. */
        if (entry->term != 0 && leader_of(safety, entry->term) == NULL)
            add_leader(safety, LAB_NOBODY, entry->term, member->log.items, i);
        if (i < safe && i == safety->typed_safe.count) append(&safety->typed_safe, *entry);
    }
}

void safety_impossible_state(struct safety *safety)
{
    static const enum lab_property about_past[] = {LAB_ELECTION_SAFETY, LAB_APPEND_ONLY, LAB_COMPLETENESS};
    for (size_t i = 0; i < ARRAY_COUNT(about_past); i++)
        doubt(safety, about_past[i], (struct lab_violation){.doubt = LAB_DOUBT_IMPOSSIBLE_STATE});
}

/* ---- checking that clients' reads are linearizable ---- */

static struct lab_violation finding_about(int member, const char *key)
{
    struct lab_violation finding = {.member = member};
    snprintf(finding.key, sizeof(finding.key), "%s", key);
    return finding;
}

size_t safety_call(struct safety *safety, struct call_request request)
{
    return call_history_begin(&safety->calls, request);
}

static void check_read(struct safety *safety, const struct call_request *read)
{
    const struct lab_violation *known = &safety->violations[LAB_LINEARIZABILITY];
    struct lab_violation finding = finding_about(read->member, read->key);
    if (known->is_broken) return;

    /* Check with the serializable reads included first. Usually even that history is linearizable, and one
     * search is enough. */
    enum call_judgement strict = call_history_judge(&safety->calls, read->key, true);
    if (strict == CALLS_LINEARIZABLE) return;

    if (call_history_judge(&safety->calls, read->key, false) == CALLS_NOT_LINEARIZABLE) {
        report(safety, LAB_LINEARIZABILITY, finding);
    } else {
        finding.doubt =
            strict == CALLS_TOO_MANY_ORDERS ? LAB_DOUBT_TOO_MANY_ORDERS : LAB_DOUBT_SERIALIZABLE_READ;
        doubt(safety, LAB_LINEARIZABILITY, finding);
    }
}

void safety_answer(struct safety *safety, size_t number, const char *value)
{
    if (!call_history_has(&safety->calls, number)) return;
    call_history_end(&safety->calls, number, value);

    /* Only reads need a check. A completed write cannot break linearizability, because it fits at the end of
     * any valid order that lacks it. */
    const struct call_request *request = call_history_request(&safety->calls, number);
    if (request->operation == CALL_GET || request->operation == CALL_SERIALIZABLE_GET)
        check_read(safety, request);
}

void safety_applied_write(struct safety *safety, size_t call, struct call_request write, uint64_t index,
                          uint64_t term)
{
    if (call_history_has(&safety->calls, call)) return;
    for (size_t i = 0; i < safety->typed_write_count; i++)
        if (safety->typed_writes[i].index == index && safety->typed_writes[i].entry.term == term) return;

    ARRAY_ADD(safety->typed_writes, safety->typed_write_count, (struct placed_entry){index, {.term = term}});
    call_history_end(&safety->calls, call_history_begin(&safety->calls, write), NULL);
}

void safety_applied_twice(struct safety *safety, int member, uint64_t index, const char *key)
{
    struct lab_violation violation = finding_about(member, key);
    violation.index = index;
    report(safety, LAB_LINEARIZABILITY, violation);
}

void safety_no_progress(struct safety *safety)
{
    report(safety, LAB_PROGRESS, (struct lab_violation){0});
}
