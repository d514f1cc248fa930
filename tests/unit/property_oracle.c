#include "tests/unit/property_oracle.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* ---- linearizability ---- */

static bool can_go_on(const struct oracle_call *calls, size_t count, unsigned done, int value)
{
    int first_end = ORACLE_NEVER;
    for (size_t i = 0; i < count; i++)
        if (!lab_has(done, (int)i) && calls[i].ended < first_end) first_end = calls[i].ended;
    if (first_end == ORACLE_NEVER) return true;

    for (size_t i = 0; i < count; i++) {
        const struct oracle_call *call = &calls[i];
        if (lab_has(done, (int)i) || call->began > first_end) continue;
        if (call->kind == ORACLE_GET && (call->ended == ORACLE_NEVER || call->value != value)) continue;

        int sum = value == ORACLE_NO_KEY ? 1 : value + 1;
        if (can_go_on(calls, count, done | 1u << i, call->kind == ORACLE_INCREMENT ? sum : call->value))
            return true;
    }
    return false;
}

bool oracle_is_linearizable(const struct oracle_call *calls, size_t count)
{
    return can_go_on(calls, count, 0, ORACLE_NO_KEY);
}

/* `text` is a request or an entry: "put x=1", "x=1", "incr x" or "get x". */
static struct oracle_call *begin_call(struct property_oracle *oracle, const char *text)
{
    assert(oracle->call_count < ORACLE_CALLS_MAX);
    struct oracle_call *call = &oracle->calls[oracle->call_count++];
    *call = (struct oracle_call){text[0] == 'g' ? ORACLE_GET : ORACLE_INCREMENT, 0, ++oracle->clock,
                                 ORACLE_NEVER};
    if (strchr(text, '=') != NULL) {
        call->kind = ORACLE_PUT;
        call->value = (int)strtol(strchr(text, '=') + 1, NULL, 10);
    }
    return call;
}

static void watch_clients(struct property_oracle *oracle, const struct lab_frame *frame)
{
    bool has_answer = false;
    for (size_t i = 0; i < frame->call_count; i++) {
        const struct lab_call *shown = &frame->calls[frame->call_count - 1 - i];
        if (i == oracle->asked)
            oracle->places[oracle->asked++] = (size_t)(begin_call(oracle, shown->asked) - oracle->calls);

        struct oracle_call *call = &oracle->calls[oracle->places[i]];
        bool has_succeeded =
            shown->state == LAB_CALL_OK || shown->state == LAB_CALL_VALUE || shown->state == LAB_CALL_NO_KEY;
        if (!has_succeeded || call->ended != ORACLE_NEVER) continue;

        has_answer = true;
        call->ended = ++oracle->clock;
        if (shown->state == LAB_CALL_VALUE) call->value = (int)strtol(shown->value, NULL, 10);
        if (shown->state == LAB_CALL_NO_KEY) call->value = ORACLE_NO_KEY;
    }
    if (has_answer && !oracle->is_broken[LAB_LINEARIZABILITY])
        oracle->is_broken[LAB_LINEARIZABILITY] = !oracle_is_linearizable(oracle->calls, oracle->call_count);
}

/* ---- entries ---- */

static bool are_equal(const struct lab_entry *one, const struct lab_entry *other)
{
    return one->term == other->term && strcmp(one->text, other->text) == 0;
}

static bool is_in_log(const struct oracle_entry *entry, const struct lab_entry *log)
{
    return log[entry->index - 1].term == entry->term && strcmp(log[entry->index - 1].text, entry->text) == 0;
}

static struct oracle_entry *entry_of(struct property_oracle *oracle, const struct lab_member *member,
                                     uint64_t index)
{
    for (size_t i = 0; i < oracle->entry_count; i++)
        if (oracle->entries[i].index == index && is_in_log(&oracle->entries[i], member->entries))
            return &oracle->entries[i];

    assert(oracle->entry_count < ORACLE_FACTS_MAX);
    struct oracle_entry *entry = &oracle->entries[oracle->entry_count++];
    *entry = (struct oracle_entry){.index = index, .term = member->entries[index - 1].term};
    memcpy(entry->text, member->entries[index - 1].text, LAB_TEXT);
    return entry;
}

static void commit(struct property_oracle *oracle, const struct lab_member *member, uint64_t last,
                   uint64_t term)
{
    for (uint64_t index = 1; index <= last && index <= member->last; index++) {
        struct oracle_entry *entry = entry_of(oracle, member, index);
        uint64_t when = term > entry->term ? term : entry->term;
        if (entry->committed_in == 0 || when < entry->committed_in) entry->committed_in = when;
    }
}

/* §5.3: an entry is committed once its creator has put it on a majority. */
static void count_copy(struct property_oracle *oracle, const struct lab_frame *frame, int holder,
                       struct oracle_entry *entry)
{
    entry->holders |= 1u << holder;
    if (2 * lab_count(entry->holders) <= frame->members) return;

    for (size_t i = 0; i < oracle->leader_count; i++) {
        const struct oracle_leader *leader = &oracle->leaders[i];
        if (leader->term == entry->term && is_in_log(entry, leader->log))
            commit(oracle, &frame->member[holder], entry->index, entry->term);
    }
}

/* A typed put happens when it is first applied, at whatever index. */
static void apply_typed(struct property_oracle *oracle, const struct oracle_entry *applied)
{
    for (size_t i = 0; i < oracle->entry_count; i++) {
        struct oracle_entry *typed = &oracle->entries[i];
        if (!typed->awaits_apply || typed->term != applied->term || strcmp(typed->text, applied->text) != 0)
            continue;

        struct oracle_call *write = begin_call(oracle, typed->text);
        write->ended = ++oracle->clock;
        typed->awaits_apply = false;
    }
}

static void watch_log(struct property_oracle *oracle, const struct lab_frame *frame, int number)
{
    const struct lab_member *member = &frame->member[number];
    uint64_t applied_before = oracle->applied[number];
    oracle->applied[number] = member->applied;
    commit(oracle, member, member->commit, member->term);

    for (uint64_t index = 1; index <= member->last; index++) {
        struct oracle_entry *entry = entry_of(oracle, member, index);
        if (entry->term == member->term) count_copy(oracle, frame, number, entry);

        if (index <= applied_before || index > member->applied || entry->is_applied) continue;
        entry->is_applied = true;
        apply_typed(oracle, entry);
    }
}

static bool do_logs_match(const struct lab_member *one, const struct lab_member *other)
{
    bool has_differed = false;
    for (uint64_t i = 0; i < one->last && i < other->last; i++) {
        has_differed |= !are_equal(&one->entries[i], &other->entries[i]);
        if (has_differed && one->entries[i].term == other->entries[i].term) return false;
    }
    return true;
}

/* ---- leaders ---- */

static void watch_leader(struct property_oracle *oracle, const struct lab_member *member, int number)
{
    uint64_t led = oracle->leads[number];
    oracle->leads[number] = member->role == RAFT_LEADER ? member->term : 0;
    if (oracle->leads[number] == 0) return;

    struct oracle_leader *leader = NULL;
    for (size_t i = 0; i < oracle->leader_count; i++) {
        if (oracle->leaders[i].term != member->term) continue;
        if (oracle->leaders[i].member != number)
            oracle->is_broken[LAB_ELECTION_SAFETY] = true;
        else if (led == member->term)
            leader = &oracle->leaders[i];
    }
    if (leader == NULL) {
        assert(oracle->leader_count < ORACLE_FACTS_MAX);
        leader = &oracle->leaders[oracle->leader_count++];
        *leader = (struct oracle_leader){.member = number, .term = member->term};
    }

    for (uint64_t i = 0; i < leader->last; i++)
        if (!are_equal(&leader->log[i], &member->entries[i])) oracle->is_broken[LAB_APPEND_ONLY] = true;
    if (oracle->is_broken[LAB_APPEND_ONLY]) return;
    leader->last = member->last;
    memcpy(leader->log, member->entries, sizeof(leader->log));
}

static void judge_entry(struct property_oracle *oracle, const struct oracle_entry *entry)
{
    for (size_t i = 0; i < oracle->leader_count && entry->committed_in != 0; i++)
        if (oracle->leaders[i].term > entry->committed_in && !is_in_log(entry, oracle->leaders[i].log))
            oracle->is_broken[LAB_COMPLETENESS] = true;

    for (const struct oracle_entry *other = oracle->entries; other < entry && entry->is_applied; other++)
        if (other->is_applied && other->index == entry->index) oracle->is_broken[LAB_STATE_MACHINE] = true;
}

void oracle_watch(struct property_oracle *oracle, const struct lab_frame *frame)
{
    assert(frame->first_entry == 1);
    for (int i = 0; i < (int)frame->members; i++) {
        watch_leader(oracle, &frame->member[i], i);
        watch_log(oracle, frame, i);
        for (int k = 0; k < i; k++)
            if (!do_logs_match(&frame->member[i], &frame->member[k]))
                oracle->is_broken[LAB_LOG_MATCHING] = true;
    }
    for (size_t i = 0; i < oracle->entry_count; i++) judge_entry(oracle, &oracle->entries[i]);
    watch_clients(oracle, frame);
}

/* ---- typed states ---- */

static bool has_left_trace(const struct lab_frame *frame, uint64_t term)
{
    for (size_t i = 0; i < frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        if (member->role == RAFT_LEADER && member->term == term) return true;
        for (uint64_t k = 0; k < member->last; k++)
            if (member->entries[k].term == term) return true;
    }
    return false;
}

void oracle_retype(struct property_oracle *oracle, const struct lab_frame *frame)
{
    size_t kept = 0;
    for (size_t i = 0; i < oracle->leader_count; i++)
        if (has_left_trace(frame, oracle->leaders[i].term)) oracle->leaders[kept++] = oracle->leaders[i];
    oracle->leader_count = kept;

    oracle->call_count = oracle->asked = 0;
    memset(oracle->applied, 0, sizeof(oracle->applied));
    for (size_t i = 0; i < oracle->entry_count; i++) {
        oracle->entries[i].is_applied = false;
        oracle->entries[i].holders = 0;
    }

    /* If no later leader is known, only the newest one can have sent the copies of its entries. */
    uint64_t newest = 0;
    for (size_t i = 0; i < kept; i++)
        if (oracle->leaders[i].term > newest) newest = oracle->leaders[i].term;
    for (size_t i = 0; i < frame->members; i++)
        for (uint64_t index = 1; index <= frame->member[i].last; index++) {
            struct oracle_entry *entry = entry_of(oracle, &frame->member[i], index);
            entry->awaits_apply = true;
            if (entry->term == newest) count_copy(oracle, frame, (int)i, entry);
        }
    oracle_watch(oracle, frame);
}
