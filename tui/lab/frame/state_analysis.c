/* Computes who can win an election, and which entries are safe, undecided or doomed. */
#include "tui/lab/frame/state_analysis.h"

#include "base/array.h"
#include "base/memory.h"
#include "tui/lab/frame/log_compare.h"
#include "tui/lab/words/words.h"

#include <stdlib.h>
#include <sys/param.h>

enum { FUTURES_MAX = 4096 };

/* ---- elections ---- */

static unsigned voters_of(const struct lab_frame *frame, int member)
{
    unsigned own = frame->member[member].quorums[0] | frame->member[member].quorums[1], all = 0;
    for (size_t i = 0; i < frame->members; i++) all |= (unsigned)frame->member[i].is_voter << i;
    return own != 0 ? own : all;
}

/* Whether `servers` are a majority in the configuration that `member` uses. */
static bool is_majority(const struct lab_frame *frame, int member, unsigned servers)
{
    const unsigned *own = frame->member[member].quorums, others[2] = {voters_of(frame, member), 0};
    return lab_is_majority(own[0] != 0 ? own : others, servers);
}

static bool is_gone(const struct lab_member *member)
{
    return member->life == LAB_REMOVED || member->is_fenced;
}

static bool may_campaign(const struct lab_frame *frame, int member)
{
    bool is_needed =
        frame->behaviour == LAB_PAPER && frame->member[member].is_voter && !frame->settings.steps_down_early;
    return !is_gone(&frame->member[member]) && (is_needed || lab_has(voters_of(frame, member), member));
}

static struct log_end end_of(const struct lab_frame *frame, int member)
{
    return log_end_at(frame, member, frame->member[member].last);
}

static bool is_free_to_vote(const struct lab_member *voter, int candidate, uint64_t term)
{
    return voter->term < term ||
           (voter->term == term && (voter->vote == LAB_NOBODY || voter->vote == candidate));
}

static struct lab_electability chance_in_new_election(const struct lab_frame *frame, size_t candidate)
{
    int own = (int)candidate;
    unsigned voters = 0, near = 0, unbound = 0;
    if (!may_campaign(frame, own)) return (struct lab_electability){.can_win = false};

    for (int i = 0; i < (int)frame->members; i++) {
        const struct lab_member *voter = &frame->member[i];
        if (!is_gone(voter) && !log_is_ahead(end_of(frame, i), end_of(frame, own))) voters |= 1u << i;
        if (voter->life == LAB_UP && !frame->cut[i][own] && !frame->cut[own][i]) near |= 1u << i;
        if (is_free_to_vote(voter, own, frame->member[own].term + 1)) unbound |= 1u << i;
    }
    if (!lab_has(near, own)) near = 0;

    return (struct lab_electability){.voters = voters & voters_of(frame, own),
                                     .reachable = voters & voters_of(frame, own) & near,
                                     .can_win = is_majority(frame, own, voters),
                                     .can_win_now = is_majority(frame, own, voters & near),
                                     .wins_at_once = is_majority(frame, own, voters & near & unbound)};
}

/* Returns a bit for each member whose vote the candidate has received, has in flight, or can still get. */
static unsigned votes_in_present_election(const struct lab_frame *frame, int number)
{
    const struct lab_member *member = &frame->member[number];
    if (member->life > LAB_FROZEN || member->role != RAFT_CANDIDATE) return 0;

    unsigned votes = 0, willing = chance_in_new_election(frame, (size_t)number).voters;
    for (int i = 0; i < (int)frame->members; i++)
        if (member->votes[i] == RAFT_VOTE_YES ||
            (lab_has(willing, i) && is_free_to_vote(&frame->member[i], number, member->term)))
            votes |= 1u << i;

    for (size_t i = 0; i < lab_messages_shown(frame); i++) {
        const struct lab_message *vote = &frame->messages[i];
        if (vote->type == RAFT_VOTE_RESP && !vote->reject && vote->to == number && vote->term == member->term)
            votes |= 1u << vote->from;
    }
    return votes;
}

struct lab_electability lab_electability_of(const struct lab_frame *frame, size_t candidate)
{
    struct lab_electability chance = chance_in_new_election(frame, candidate);
    unsigned votes = votes_in_present_election(frame, (int)candidate);
    if (chance.can_win || !is_majority(frame, (int)candidate, votes)) return chance;
    return (struct lab_electability){
        .voters = votes, .reachable = votes, .can_win = true, .can_win_now = true, .needs_cast_votes = true};
}

static void say_assumption(const struct lab_frame *frame, struct buf *out)
{
    if (frame->rules_off == 0 && !frame->was_corrupted && !frame->settings.is_without_raft) return;
    lab_say(out, frame->rules_off != 0 || frame->settings.is_without_raft ? SAY_ASSUMES_RULES
                                                                          : SAY_ASSUMES_NO_DAMAGE);
    buf_append_byte(out, '\n');
}

static struct lab_string names_of(unsigned members)
{
    struct buf list = {0};
    for (int i = 0; i < LAB_MEMBERS_MAX; i++)
        if (lab_has(members, i)) buf_printf(&list, "%s%s", list.size > 0 ? " " : "", lab_name(i));
    return lab_string_take(&list);
}

void lab_say_winners(const struct lab_frame *frame, struct buf *out)
{
    say_assumption(frame, out);
    for (int i = 0; i < (int)frame->members; i++) {
        struct lab_electability chance = lab_electability_of(frame, (size_t)i);
        enum lab_text text = !may_campaign(frame, i)   ? SAY_CANNOT_CAMPAIGN
                             : !chance.can_win         ? SAY_CANNOT_WIN
                             : chance.needs_cast_votes ? SAY_CAN_WIN_BY_CAST_VOTES
                             : !chance.can_win_now     ? SAY_CAN_WIN_LATER
                             : !chance.wins_at_once    ? SAY_CAN_WIN_IN_LATER_TERM
                                                       : SAY_CAN_WIN;
        unsigned named = chance.can_win_now ? chance.reachable : chance.voters;
        lab_say(out, text, lab_name(i),
                names_of(chance.can_win ? named : voters_of(frame, i) & ~chance.voters).text);
        buf_append_byte(out, '\n');
    }
}

/* ---- safe entries ----
 *
 * It is not enough to ask who can win now. A winner may replace the end of a voter's log by older entries, and then
 * crash; that voter will vote for logs that it has refused before. So the search follows such futures. In them, every
 * log is the beginning of a log of the present.
 *
 * A winner can commit its whole log. So an entry is safe if all winners in all futures have it, and doomed if none
 * has. */

struct prefix {
    uint32_t source, length; /* the first `length` entries of the log of the member `source` */
};

struct future {
    struct prefix logs[LAB_MEMBERS_MAX];
};

struct search {
    const struct lab_frame *frame;
    int members;
    uint64_t shared[LAB_MEMBERS_MAX][LAB_MEMBERS_MAX];
    unsigned leaders; /* a bit for each member that can add an entry without a new election */
    struct future *futures;
    size_t count;
    bool is_cut_short;
    struct lab_safe safe;
    uint64_t viable[LAB_MEMBERS_MAX]; /* as in struct lab_fates */
};

static struct prefix whole_log(const struct search *search, int member)
{
    return (struct prefix){(uint32_t)member, (uint32_t)search->frame->member[member].last};
}

/* Returns the member's log, plus one new entry if it is a leader. */
static struct prefix longest_log(const struct search *search, int member)
{
    struct prefix log = whole_log(search, member);
    log.length += lab_has(search->leaders, member);
    return log;
}

static struct log_end end_of_prefix(const struct search *search, struct prefix log)
{
    const struct lab_member *source = &search->frame->member[log.source];
    if (log.length > source->last) return (struct log_end){source->term, log.length};
    return log_end_at(search->frame, (int)log.source, log.length);
}

static uint64_t shared_by(const struct search *search, struct prefix one, struct prefix other)
{
    uint64_t length = MIN(one.length, other.length);
    return one.source == other.source ? length : MIN(length, search->shared[one.source][other.source]);
}

static bool leads_or_may_win_election(const struct lab_frame *frame, int number)
{
    const struct lab_member *member = &frame->member[number];
    if (member->life > LAB_FROZEN) return false;
    return member->role == RAFT_LEADER ||
           is_majority(frame, number, votes_in_present_election(frame, number));
}

static bool can_win_in(const struct search *search, const struct future *future, int member)
{
    struct log_end own = end_of_prefix(search, future->logs[member]);
    unsigned votes = 0;
    for (int i = 0; i < search->members; i++)
        if (!is_gone(&search->frame->member[i]) && !log_is_ahead(end_of_prefix(search, future->logs[i]), own))
            votes |= 1u << i;
    return may_campaign(search->frame, member) &&
           is_majority(search->frame, (int)future->logs[member].source, votes);
}

/* Records that a leader can be elected with this log: entries that it lacks are not safe, and those that it has are
 * not doomed. */
static void note_winner(struct search *search, struct prefix log)
{
    for (int i = 0; i < search->members; i++) {
        uint64_t shared = shared_by(search, whole_log(search, i), log);
        search->viable[i] = MAX(search->viable[i], shared);
        if (shared >= search->safe.up_to[i]) continue;
        search->safe.up_to[i] = shared;
        search->safe.rival[i] = (int)log.source;
    }
}

/* Whether an entry that counts as safe so far might still be overwritten. That takes a log which lacks the entry
 * but is more up to date, because only such a log can get the vote of a member that has the entry. */
static bool is_any_threatened(const struct search *search)
{
    for (int i = 0; i < search->members; i++)
        for (int k = 0; k < search->members; k++) {
            uint64_t last = search->safe.up_to[i];
            if (search->shared[i][k] < last &&
                log_is_ahead(end_of_prefix(search, longest_log(search, k)),
                             log_end_at(search->frame, i, search->shared[i][k] + 1)))
                return true;
        }
    return false;
}

/* Whether an entry that no winner has had so far might still be committed. It cannot if it contradicts a safe one.
 * This is meaningful only once no safe entry is threatened. */
static bool is_any_still_committable(const struct search *search)
{
    for (int i = 0; i < search->members; i++) {
        bool is_open = search->viable[i] < search->frame->member[i].last;
        for (int k = 0; k < search->members; k++)
            if (search->shared[i][k] <= search->viable[i] && search->shared[i][k] < search->safe.up_to[k])
                is_open = false;
        if (is_open) return true;
    }
    return false;
}

static void add_future(struct search *search, struct future future, int member, struct prefix log)
{
    /* Equal logs get the same source, so that equal futures are recognised. */
    uint32_t first = 0;
    while (first < log.source && search->shared[first][log.source] < log.length) first++;
    future.logs[member] = (struct prefix){first, log.length};

    for (size_t i = 0; i < search->count; i++)
        if (memcmp(&search->futures[i], &future, sizeof(future)) == 0) return;
    if (search->count == FUTURES_MAX)
        search->is_cut_short = true;
    else
        search->futures[search->count++] = future;
}

/* Adds a future for each member whose log conflicts with `log`: the leader of `term` overwrites the first
 * conflicting entry, and sends no more. */
static void add_repairs(struct search *search, const struct future *future, struct prefix log, uint64_t term)
{
    for (int i = 0; i < search->members; i++) {
        uint64_t shared = shared_by(search, log, future->logs[i]);
        if (shared < log.length && shared < future->logs[i].length && search->frame->member[i].term <= term)
            add_future(search, *future, i, (struct prefix){log.source, (uint32_t)shared + 1});
    }
}

/* Whether the message has entries that can still be accepted, although its sender no longer leads that term. */
static bool is_late_append(const struct lab_frame *frame, const struct lab_message *message)
{
    const struct lab_member *sender = &frame->member[message->from];
    return message->type == RAFT_APP && message->entries > 0 &&
           frame->member[message->to].term <= message->term &&
           (sender->life > LAB_FROZEN || sender->role != RAFT_LEADER || sender->term != message->term);
}

/* Returns a member whose log has the message's entries, or LAB_NOBODY. */
static int source_of(const struct lab_frame *frame, const struct lab_message *message)
{
    for (int i = 0; i < (int)frame->members && message->entries <= LAB_BATCH_MAX; i++) {
        uint64_t term = log_term(frame, i, message->index + message->entries);
        if (term != 0 && term == message->terms[message->entries - 1]) return i;
    }
    return LAB_NOBODY;
}

static void add_late_appends(struct search *search, const struct future *future)
{
    for (size_t i = 0; i < lab_messages_shown(search->frame); i++) {
        const struct lab_message *message = &search->frame->messages[i];
        int source = is_late_append(search->frame, message) ? source_of(search->frame, message) : LAB_NOBODY;
        if (source == LAB_NOBODY) continue;

        struct prefix log = {(uint32_t)source, (uint32_t)(message->index + message->entries)};
        uint64_t shared = shared_by(search, log, future->logs[message->to]);
        if (shared >= message->index && shared < log.length) add_future(search, *future, message->to, log);
    }
}

static void explore(struct search *search, const struct future *future)
{
    add_late_appends(search, future);
    for (int i = 0; i < search->members; i++) {
        if (can_win_in(search, future, i)) {
            note_winner(search, future->logs[i]);
            add_repairs(search, future, future->logs[i], UINT64_MAX);
        }

        bool has_own_log =
            shared_by(search, future->logs[i], whole_log(search, i)) == whole_log(search, i).length;
        if (!lab_has(search->leaders, i) || !has_own_log) continue;
        add_future(search, *future, i, longest_log(search, i));
        add_repairs(search, future, future->logs[i], search->frame->member[i].term);
    }
}

/* Whether the frame has what the search needs: every message that may arrive, and the terms where logs diverge. */
static bool frame_suffices_for_search(const struct lab_frame *frame)
{
    for (size_t i = 0; i < lab_messages_shown(frame); i++)
        if (is_late_append(frame, &frame->messages[i]) && source_of(frame, &frame->messages[i]) == LAB_NOBODY)
            return false;

    for (int i = 0; i < (int)frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        if (member->life == LAB_FROZEN && (member->is_prompted || frame->behaviour == LAB_ETCD)) return false;
        for (int k = 0; k < (int)frame->members; k++) {
            uint64_t index = log_shared(frame, i, k);
            if (index == 0) index = 1;
            if (index <= member->last && log_term(frame, i, index) == 0) return false;
        }
    }
    return frame->message_count <= LAB_MESSAGES_MAX;
}

/* The fallback when a search is impossible: only committed entries count as safe. */
static struct lab_safe committed_entries(const struct lab_frame *frame)
{
    struct lab_safe safe = {.last = 0};
    for (int i = 0; i < (int)frame->members; i++) {
        uint64_t index = frame->member[i].last;
        for (; index > frame->member[i].commit; index--) {
            const struct lab_entry *entry = log_entry(frame, i, index);
            if (entry != NULL && entry->is_committed) break;
        }

        safe.up_to[i] = index;
        safe.rival[i] = LAB_NOBODY;
        safe.is_uncertain |= index < frame->member[i].last;
        if (index > safe.last) safe.last = index;
    }
    return safe;
}

/* Explores futures until the safe entries are known, and if `wants_doomed` until the doomed ones are, too. */
static struct lab_fates search_fates(const struct lab_frame *frame, bool wants_doomed)
{
    if (!frame_suffices_for_search(frame))
        return (struct lab_fates){.safe = committed_entries(frame), .is_uncertain = true};

    struct search search = {.frame = frame, .members = (int)frame->members, .count = 1};
    search.futures = mem_zalloc(FUTURES_MAX, sizeof(*search.futures));
    for (int i = 0; i < search.members; i++) {
        for (int k = 0; k < search.members; k++) search.shared[i][k] = log_shared(frame, i, k);
        search.leaders |= (unsigned)leads_or_may_win_election(frame, i) << i;
        search.futures[0].logs[i] = whole_log(&search, i);
        search.safe.up_to[i] = frame->member[i].last;
        search.safe.rival[i] = LAB_NOBODY;
    }

    size_t explored = 0;
    do explore(&search, &search.futures[explored++]);
    while (explored < search.count && !search.is_cut_short &&
           (is_any_threatened(&search) || (wants_doomed && is_any_still_committable(&search))));
    free(search.futures);

    /* After an incomplete search, entries that might still be overwritten do not count as safe. */
    search.safe.is_uncertain = search.is_cut_short && is_any_threatened(&search);
    while (search.safe.is_uncertain && is_any_threatened(&search))
        for (int i = 0; i < search.members; i++) search.safe.up_to[i] -= search.safe.up_to[i] > 0;

    for (int i = 0; i < search.members; i++)
        if (search.safe.up_to[i] > search.safe.last) search.safe.last = search.safe.up_to[i];

    struct lab_fates fates = {.safe = search.safe,
                              .is_uncertain = search.is_cut_short && is_any_still_committable(&search)};
    memcpy(fates.viable, search.viable, sizeof(fates.viable));
    return fates;
}

struct lab_safe lab_safe_entries(const struct lab_frame *frame)
{
    return search_fates(frame, false).safe;
}

struct lab_fates lab_entry_fates(const struct lab_frame *frame)
{
    return search_fates(frame, true);
}

enum lab_fate lab_fate_of(const struct lab_fates *fates, int member, uint64_t index)
{
    if (index <= fates->safe.up_to[member]) return LAB_FATE_SAFE;
    if (index <= fates->viable[member])
        return fates->safe.is_uncertain ? LAB_FATE_UNKNOWN : LAB_FATE_UNDECIDED;
    return fates->is_uncertain ? LAB_FATE_UNKNOWN : LAB_FATE_DOOMED;
}

/* ---- the fates in words ---- */

/* Returns a bit for each member that has all safe entries. */
static unsigned holders_of_safe(const struct lab_frame *frame, const struct lab_safe *safe)
{
    unsigned holders = 0;
    for (size_t i = 0; i < frame->members; i++) holders |= (unsigned)(safe->up_to[i] >= safe->last) << i;
    return holders;
}

/* Returns a bit for each member whose log matches that of `member` up to `index`. */
static unsigned holders_of(const struct lab_frame *frame, int member, uint64_t index)
{
    unsigned holders = 0;
    for (int i = 0; i < (int)frame->members; i++)
        holders |= (unsigned)(log_shared(frame, member, i) >= index) << i;
    return holders;
}

/* Returns the end of the series of the member's entries that have the same term, holders and fate as entry `first`. */
static uint64_t end_of_series(const struct lab_frame *frame, const struct lab_fates *fates, int member,
                              uint64_t first)
{
    uint64_t last = first, limit = frame->member[member].last;
    for (int i = 0; i < (int)frame->members; i++)
        if (log_shared(frame, member, i) >= first) limit = MIN(limit, log_shared(frame, member, i));

    while (last < limit && log_term(frame, member, last + 1) == log_term(frame, member, first) &&
           lab_fate_of(fates, member, last + 1) == lab_fate_of(fates, member, first))
        last++;
    return last;
}

/* Writes a line about a series of entries that are not safe. */
static void say_series(const struct lab_frame *frame, const struct lab_fates *fates, int member,
                       uint64_t first, uint64_t last, struct buf *out)
{
    enum lab_fate fate = lab_fate_of(fates, member, first);
    unsigned holders = holders_of(frame, member, first);
    int rival = fates->safe.rival[member];
    enum lab_text text = fate == LAB_FATE_DOOMED ? SAY_FATE_DOOMED : SAY_FATE_UNKNOWN;
    if (fate == LAB_FATE_UNDECIDED) {
        /* Prefer a rival that can win at once. */
        text = SAY_FATE_UNDECIDED_LATER;
        for (int i = 0; i < (int)frame->members && text != SAY_FATE_UNDECIDED; i++) {
            if (lab_has(holders, i) || !chance_in_new_election(frame, (size_t)i).can_win) continue;
            text = SAY_FATE_UNDECIDED;
            rival = i;
        }
    }

    const struct lab_string names = names_of(holders);
    const struct lab_value values[] = {{"index", LAB_NUMBER(first)},
                                       {"last", LAB_NUMBER(last)},
                                       {"term", LAB_NUMBER(log_term(frame, member, first))},
                                       {"holders", names.text},
                                       {"rival", lab_name(rival)}};
    lab_fill(out, lab_text(last > first ? SAY_SEVERAL_ENTRIES : SAY_ONE_ENTRY), values, ARRAY_COUNT(values));
    lab_fill(out, lab_text(text), values, ARRAY_COUNT(values));
    buf_append_byte(out, '\n');
}

void lab_say_safe(const struct lab_frame *frame, struct buf *out)
{
    struct lab_fates fates = lab_entry_fates(frame);
    const struct lab_safe *safe = &fates.safe;
    say_assumption(frame, out);
    lab_say(out,
            safe->last == 0   ? SAY_NONE_IS_SAFE
            : safe->last == 1 ? SAY_FIRST_IS_SAFE
                              : SAY_ARE_SAFE,
            LAB_NUMBER(safe->last), names_of(holders_of_safe(frame, safe)).text);
    if (safe->is_uncertain) lab_say(out, SAY_MORE_MAY_BE_SAFE);
    buf_append_byte(out, '\n');

    /* Each entry is listed with the first member that has it. */
    for (int i = 0; i < (int)frame->members && !safe->is_uncertain; i++) {
        uint64_t listed = safe->up_to[i];
        for (int k = 0; k < i; k++) listed = MAX(listed, log_shared(frame, i, k));
        while (listed < frame->member[i].last) {
            uint64_t first = listed + 1;
            listed = end_of_series(frame, &fates, i, first);
            say_series(frame, &fates, i, first, listed, out);
        }
    }
}
