#include "tui/lab/frame/condition.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/text.h"
#include "tui/lab/frame/entry_text.h"
#include "tui/lab/frame/figure2.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/frame/state_analysis.h"
#include "tui/screen/candidates.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { CONDITION_MAX = 400 };

/* ---- members ---- */

static bool is_awake(const struct lab_member *member)
{
    return member->life == LAB_UP;
}

static bool reaches_majority(const struct lab_frame *frame, size_t center)
{
    size_t near = 0;
    for (size_t i = 0; i < frame->members; i++)
        near += is_awake(&frame->member[i]) && frame->member[i].is_voter && lab_are_linked(frame, center, i);
    return near > lab_voter_count(frame) / 2;
}

static int find_leader(const struct lab_frame *frame, bool needs_majority)
{
    int leader = LAB_NOBODY;
    for (size_t i = 0; i < frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        if (!is_awake(member) || member->role != RAFT_LEADER) continue;
        if (needs_majority && !reaches_majority(frame, i)) continue;
        if (leader == LAB_NOBODY || member->term > frame->member[leader].term) leader = (int)i;
    }
    return leader;
}

int condition_leader(const struct lab_frame *frame)
{
    return find_leader(frame, true);
}

int condition_newest_leader(const struct lab_frame *frame)
{
    return find_leader(frame, false);
}

static int numbered_member(const char *name)
{
    if (*name == 'S' || *name == 's') name++;
    return name[0] < '1' || name[0] > '0' + LAB_MEMBERS_MAX || name[1] != 0 ? LAB_NOBODY : name[0] - '1';
}

/* Returns the first member in this state that is not the leader. A removed member is the last resort. */
static int first_member(const struct lab_frame *frame, enum lab_life life)
{
    int leader = condition_newest_leader(frame), outsider = LAB_NOBODY;
    for (int i = 0; i < (int)frame->members; i++) {
        if (frame->member[i].life != life || i == leader) continue;
        if (!frame->member[i].is_outside || lab_has(frame->quirks, LAB_QUIRK_OUTSIDERS_FIRST)) return i;
        if (outsider == LAB_NOBODY) outsider = i;
    }
    return outsider;
}

int condition_member(const char *name, const struct lab_frame *frame)
{
    if (strcmp(name, "leader") == 0) return condition_newest_leader(frame);
    if (strcmp(name, "follower") == 0) return first_member(frame, LAB_UP);
    if (strcmp(name, "down") == 0) return first_member(frame, LAB_DOWN);
    int member = numbered_member(name);
    return member < (int)frame->members ? member : LAB_NOBODY;
}

bool condition_is_member_name(const char *name)
{
    return strcmp(name, "leader") == 0 || strcmp(name, "follower") == 0 || strcmp(name, "down") == 0 ||
           numbered_member(name) != LAB_NOBODY;
}

/* ---- the conditions ---- */

/* The arguments of a condition. */
struct query {
    const struct lab_frame *frame;
    int member, other;                     /* the members that the condition names, or LAB_NOBODY */
    bool any_follower, any_other_follower; /* "follower" was given instead of an optional member */
    const char *text;
};

/* Whether the condition's optional member argument covers this member. */
static bool concerns(const struct query *query, size_t member)
{
    if (query->any_follower) return (int)member != condition_newest_leader(query->frame);
    return query->member == LAB_NOBODY || query->member == (int)member;
}

static bool has_checksums(const char *wanted, struct lab_checksums checksums)
{
    struct lab_checksums own = lab_checksums_of(wanted);
    bool takes_any_value = strcspn(wanted, "=") + 1 == strlen(wanted);
    return own.key == checksums.key && (takes_any_value || own.value == checksums.value);
}

/* Whether `text` matches the condition's argument. "x=" matches every value of x. A frame truncates long texts, so
 * those are compared by checksum. */
static bool matches_text_argument(const struct query *query, const char *text, struct lab_checksums checksums)
{
    const char *wanted = query->text;
    size_t size = strlen(wanted);
    if (lab_is_shortened(text, wanted))
        return lab_has(query->frame->quirks, LAB_QUIRK_SHORT_SIGHT) || has_checksums(wanted, checksums);
    return size > 0 && wanted[size - 1] == '=' ? strncmp(text, wanted, size) == 0 : strcmp(text, wanted) == 0;
}

static bool leads(const struct query *query)
{
    int leader = condition_leader(query->frame);
    return leader != LAB_NOBODY && (query->member == LAB_NOBODY || query->member == leader);
}

static bool has_majority(const struct query *query)
{
    for (size_t i = 0; i < query->frame->members; i++)
        if (is_awake(&query->frame->member[i]) && reaches_majority(query->frame, i)) return true;
    return false;
}

/* Whether the leader has nothing left to replicate. Under the Raft paper's rules, logs may differ even then:
 * until a leader has an entry of its own, it neither commits old entries nor removes a follower's extra
 * ones. */
static bool has_caught_up(const struct lab_frame *frame, bool needs_equal_logs)
{
    int number = condition_leader(frame);
    if (number == LAB_NOBODY) return false;

    const struct lab_member *leader = &frame->member[number];
    for (size_t i = 0; i < frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        if (!is_awake(member) || !lab_are_linked(frame, i, (size_t)number)) continue;
        if (member->leader != number || member->term != leader->term || member->applied < leader->commit ||
            member->last < leader->last || leader->progress[i].match != leader->last ||
            leader->progress[i].next != leader->last + 1 ||
            (needs_equal_logs && member->last != leader->last))
            return false;
    }
    return true;
}

/* Whether no message is in flight. Heartbeats are ignored if a round trip may take longer than the heartbeat
 * interval, because then some are always in flight. */
static bool is_quiet(const struct lab_frame *frame)
{
    for (size_t i = 0; i < lab_messages_shown(frame); i++)
        if (!frame->messages[i].is_routine) return false;
    return frame->message_count == 0 || frame->has_slow_link ||
           3 * frame->settings.latency >= frame->settings.heartbeat;
}

static bool are_same(const struct query *query)
{
    const struct lab_frame *frame = query->frame;
    int leader = condition_leader(frame);
    if (leader == LAB_NOBODY) return false;
    if (frame->behaviour == LAB_PAPER) return has_caught_up(frame, true);
    for (size_t i = 0; i < frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        if (!is_awake(member) || !lab_are_linked(frame, i, (size_t)leader)) continue;
        if (member->leader != leader || member->last != frame->member[leader].last ||
            member->applied != member->last || member->key_count != frame->member[leader].key_count)
            return false;
    }
    return true;
}

static bool is_settled(const struct query *query)
{
    const struct lab_frame *frame = query->frame;
    for (size_t i = 0; i < frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        if (is_awake(member) && member->is_prompted && (member->is_voter || member->is_learner)) return false;
    }
    if (frame->behaviour == LAB_PAPER)
        return is_quiet(frame) && (frame->settings.is_without_raft || has_caught_up(frame, false));
    return frame->message_count == 0 && are_same(query);
}

static bool has_role(const struct query *query, enum raft_role role)
{
    for (size_t i = 0; i < query->frame->members; i++) {
        const struct lab_member *member = &query->frame->member[i];
        if (concerns(query, i) && is_awake(member) && member->role == role) return true;
    }
    return false;
}

static bool believes_to_lead(const struct query *query)
{
    return has_role(query, RAFT_LEADER);
}

static bool is_candidate(const struct query *query)
{
    return has_role(query, RAFT_CANDIDATE);
}

static bool follows(const struct query *query)
{
    return query->frame->member[query->member].leader == query->other;
}

static bool is_up(const struct query *query)
{
    return is_awake(&query->frame->member[query->member]);
}

static bool is_down(const struct query *query)
{
    int member = query->member != LAB_NOBODY ? query->member : first_member(query->frame, LAB_DOWN);
    return member != LAB_NOBODY && query->frame->member[member].life == LAB_DOWN;
}

static bool is_frozen(const struct query *query)
{
    return query->frame->member[query->member].life == LAB_FROZEN;
}

static bool is_cut(const struct query *query)
{
    const struct lab_frame *frame = query->frame;
    bool means_first = lab_has(frame->quirks, LAB_QUIRK_FIRST_FOLLOWER);
    const struct query other = {.frame = frame,
                                .member = query->other,
                                .any_follower = query->any_other_follower && !means_first};
    for (size_t i = 0; i < frame->members; i++)
        for (size_t k = 0; k < frame->members; k++) {
            if (!concerns(query, i)) continue;
            if (!concerns(&other, k)) continue;
            if (frame->cut[i][k] || frame->cut[k][i]) return true;
        }
    return false;
}

static bool reaches(const struct query *query)
{
    return query->member != query->other && !query->frame->cut[query->member][query->other];
}

static bool is_alone(const struct query *query)
{
    bool means_first = query->any_follower && lab_has(query->frame->quirks, LAB_QUIRK_FIRST_FOLLOWER);
    for (size_t i = 0; i < query->frame->members; i++) {
        if (means_first && (int)i != query->member) continue;
        if (lab_is_alone(query->frame, i) && concerns(query, i)) return true;
    }
    return false;
}

/* Whether the member's key space has the pair, such as "x=1". */
static bool has_applied(const struct query *query)
{
    const struct lab_member *member = &query->frame->member[query->member];
    for (size_t i = 0; i < LAB_KEYS_MAX; i++) {
        const struct lab_key *key = &member->keys[i];
        char pair[2 * LAB_TEXT];
        if (key->key[0] == 0) break;
        snprintf(pair, sizeof(pair), "%s=%s", key->key, key->value);
        if (lab_is_shortened(key->key, query->text) ? has_checksums(query->text, key->checksums)
                                                    : matches_text_argument(query, pair, key->checksums))
            return true;
    }
    return false;
}

static bool has_logged(const struct query *query)
{
    for (size_t i = 0; i < query->frame->members; i++) {
        const struct lab_member *member = &query->frame->member[i];
        if (!concerns(query, i)) continue;
        for (size_t k = 0; k < LAB_ENTRIES_MAX; k++)
            if (member->entries[k].term != 0 &&
                matches_text_argument(query, member->entries[k].text, member->entries[k].checksums))
                return true;
    }
    return false;
}

static bool is_committed(const struct query *query)
{
    const struct lab_frame *frame = query->frame;
    for (size_t i = 0; i < frame->members; i++)
        for (size_t k = 0; k < LAB_ENTRIES_MAX; k++) {
            const struct lab_entry *entry = &frame->member[i].entries[k];
            /* In the paper's model, a crash resets the commit index, so use the entry's own flag instead. */
            bool is_known = frame->behaviour == LAB_PAPER ? entry->is_known_committed
                                                          : frame->first_entry + k <= frame->member[i].commit;
            if (entry->term == 0 || !is_known) continue;
            if (matches_text_argument(query, entry->text, entry->checksums)) return true;
        }
    for (size_t i = 0; i < frame->older_count; i++)
        if (matches_text_argument(query, frame->older[i].text, frame->older[i].checksums)) return true;
    return false;
}

static bool is_answered(const struct query *query)
{
    const struct lab_note *note = &query->frame->last_answer;
    return note->kind == LAB_NOTE_ANSWER && concerns(query, (size_t)note->member) &&
           strstr(note->text, query->text) != NULL;
}

static bool waits(const struct query *query)
{
    for (size_t i = 0; i < query->frame->call_count; i++) {
        const struct lab_call *call = &query->frame->calls[i];
        if (call->state == LAB_CALL_WAITS && concerns(query, (size_t)call->member)) return true;
    }
    return false;
}

static bool has_acknowledged_put(const struct query *query)
{
    for (size_t i = 0; i < query->frame->call_count; i++) {
        const struct lab_call *call = &query->frame->calls[i];
        if (call->state == LAB_CALL_OK && strncmp(call->asked, "put ", 4) == 0 &&
            matches_text_argument(query, call->asked + 4, call->checksums))
            return true;
    }
    return false;
}

/* Whether the member's log has the given entry. The argument "2 3" means index 2 and term 3. */
static bool has_entry(const struct query *query)
{
    char *rest;
    const struct lab_frame *frame = query->frame;
    uint64_t index = strtoull(query->text, &rest, 10), term = strtoull(rest, NULL, 10);
    if (index < frame->first_entry || index - frame->first_entry >= LAB_ENTRIES_MAX) return false;
    uint64_t own = frame->member[query->member].entries[index - frame->first_entry].term;
    return own != 0 && (term == 0 || own == term);
}

static bool is_sending(const struct query *query)
{
    for (size_t i = 0; i < lab_messages_shown(query->frame); i++) {
        const struct lab_message *message = &query->frame->messages[i];
        if (message->is_routine || !concerns(query, (size_t)message->from)) continue;
        if (query->other == LAB_NOBODY || query->other == message->to) return true;
    }
    return false;
}

static bool is_broken(const struct query *query)
{
    for (enum lab_property i = 0; i < LAB_PROPERTIES; i++)
        if (query->frame->violations[i].is_broken &&
            (*query->text == 0 || strcmp(query->text, lab_properties[i].name) == 0))
            return true;
    return false;
}

static bool is_off(const struct query *query)
{
    for (enum lab_rule i = 0; i < LAB_RULES; i++)
        if ((query->frame->rules_off >> i & 1) != 0 &&
            (*query->text == 0 || strcmp(query->text, lab_rule_name(i)) == 0))
            return true;
    return false;
}

static bool is_joint(const struct query *query)
{
    return query->frame->is_joint;
}

static bool is_fenced(const struct query *query)
{
    return query->frame->member[query->member].is_fenced;
}

static bool has_begun(const struct query *query)
{
    return query->frame->tally.has_begun;
}

static bool has_uncommitted(const struct query *query)
{
    for (size_t i = 0; i < query->frame->members; i++)
        if (concerns(query, i) && query->frame->member[i].last > query->frame->member[i].commit) return true;
    return false;
}

/* Returns the member's term, or the highest term if the condition names no member. */
static uint64_t term_of(const struct query *query)
{
    uint64_t term = 0;
    for (size_t i = 0; i < query->frame->members; i++)
        if (concerns(query, i) && query->frame->member[i].term > term) term = query->frame->member[i].term;
    return term;
}

/* Whether the candidates of one term share all votes, and none of them has a majority. */
static bool is_split(const struct query *query)
{
    const struct lab_frame *frame = query->frame;
    uint64_t term = term_of(query);
    size_t candidates = 0, votes = 0, most = 0;
    for (size_t i = 0; i < frame->members; i++) {
        size_t own = 0;
        for (size_t k = 0; k < frame->members; k++)
            own += frame->member[k].term == term && frame->member[k].vote == (int)i;
        candidates += own > 0;
        votes += own;
        if (own > most) most = own;
    }
    return candidates > 1 && votes == lab_voter_count(frame) && most <= lab_voter_count(frame) / 2;
}

static bool has_term(const struct query *query)
{
    return term_of(query) >= strtoull(query->text, NULL, 10);
}

static bool has_voters(const struct query *query)
{
    int leader = condition_leader(query->frame);
    return leader != LAB_NOBODY && lab_voter_count(query->frame) == strtoull(query->text, NULL, 10);
}

static bool is_a_learner(const struct query *query)
{
    return query->frame->member[query->member].is_learner;
}

static bool is_removed(const struct query *query)
{
    return query->frame->member[query->member].life == LAB_REMOVED;
}

static bool is_sending_snapshot(const struct query *query)
{
    for (size_t i = 0; i < lab_messages_shown(query->frame); i++)
        if (query->frame->messages[i].type == RAFT_SNAP) return true;
    return false;
}

static bool has_pre_vote(const struct query *query)
{
    return query->frame->pre_vote;
}

static bool has_check_quorum(const struct query *query)
{
    return query->frame->check_quorum;
}

static bool is_electable(const struct query *query)
{
    return lab_electability_of(query->frame, (size_t)query->member).can_win;
}

/* Whether some member has an entry with this fate at the query's index, and of its term if it names one. */
static bool has_fate(const struct query *query, enum lab_fate fate)
{
    struct lab_fates fates = lab_entry_fates(query->frame);
    struct query own = *query;
    uint64_t index = strtoull(query->text, NULL, 10);
    for (own.member = 0; own.member < (int)own.frame->members; own.member++) {
        bool has_it =
            strchr(own.text, ' ') != NULL ? has_entry(&own) : index <= own.frame->member[own.member].last;
        if (has_it && lab_fate_of(&fates, own.member, index) == fate) return true;
    }
    return false;
}

static bool is_safe(const struct query *query)
{
    return has_fate(query, LAB_FATE_SAFE);
}

static bool is_undecided(const struct query *query)
{
    return has_fate(query, LAB_FATE_UNDECIDED);
}

static bool is_doomed(const struct query *query)
{
    return has_fate(query, LAB_FATE_DOOMED);
}

static bool is_impossible(const struct query *query)
{
    return query->frame->flaw_count > 0;
}

/* Finds a rule of figure 2 by its name. Returns LAB_STEPS if there is none. */
static enum lab_step step_called(const char *name)
{
    enum lab_step step = 0;
    while (step < LAB_STEPS && strcmp(name, lab_steps[step].name) != 0) step++;
    return step;
}

static bool has_fired(const struct query *query)
{
    return (query->frame->fired >> step_called(query->text) & 1) != 0;
}

/* ---- quantities, which are compared with a number ---- */

static uint64_t last_of(const struct query *query)
{
    return query->frame->member[query->member].last;
}

static uint64_t next_of(const struct query *query)
{
    int leader = condition_newest_leader(query->frame);
    return leader == LAB_NOBODY ? 0 : query->frame->member[leader].progress[query->member].next;
}

static uint64_t match_of(const struct query *query)
{
    int leader = condition_newest_leader(query->frame);
    return leader == LAB_NOBODY ? 0 : query->frame->member[leader].progress[query->member].match;
}

static uint64_t members(const struct query *query)
{
    return query->frame->members;
}

static uint64_t commit_of(const struct query *query)
{
    return query->member == LAB_NOBODY ? query->frame->known_committed
                                       : query->frame->member[query->member].commit;
}

static uint64_t actions(const struct query *query)
{
    const struct lab_tally *tally = &query->frame->tally;
    uint64_t count = 0;
    for (size_t i = 0; i < tally->kinds; i++) {
        size_t size = strlen(tally->used[i].command);
        bool is_named = *query->text == 0;
        for (const char *name = query->text; *name != 0 && !is_named; name += strspn(name, ", ")) {
            is_named = strcspn(name, ", ") == size && strncmp(name, tally->used[i].command, size) == 0;
            name += strcspn(name, ", ");
        }
        if (is_named) count += tally->used[i].count;
    }
    return count;
}

static uint64_t other_actions(const struct query *query)
{
    return actions(&(const struct query){.frame = query->frame, .text = ""}) - actions(query);
}

static uint64_t seconds(const struct query *query)
{
    return (uint64_t)((query->frame->now - query->frame->tally.since) / SECOND);
}

/* ---- the table ---- */

#define CONDITION(name, arguments, test, text)                                                               \
    {                                                                                                        \
        name, arguments, test, NULL, SAY_IF_##text, SAY_IF_NOT_##text, SAY_ABOUT_##text, SAY_NOTHING         \
    }
#define COUNTABLE(name, arguments, test, text)                                                               \
    {                                                                                                        \
        name, arguments, test, NULL, SAY_IF_##text, SAY_IF_NOT_##text, SAY_ABOUT_##text, SAY_IF_MANY_##text  \
    }
#define QUANTITY(name, arguments, measure, text)                                                             \
    {                                                                                                        \
        name, arguments, NULL, measure, SAY_HOW_MANY_##text, SAY_NOTHING, SAY_ABOUT_##text, SAY_NOTHING      \
    }
/* A quantity that has a separate text for the value 0. */
#define TALLY(name, arguments, measure, text)                                                                \
    {                                                                                                        \
        name, arguments, NULL, measure, SAY_HOW_MANY_##text, SAY_IF_NO_##text, SAY_ABOUT_##text, SAY_NOTHING \
    }

/* The help text for each letter in a condition's `arguments`. M and O stand for the first and second member. The
 * other letters consume the rest of the text. A lower-case letter is an optional argument. */
static const char *const argument_names[] = {
    ['m'] = "[MEMBER]", ['o'] = "[MEMBER]",     ['M'] = "MEMBER",     ['O'] = "MEMBER",    ['T'] = "TEXT",
    ['N'] = "N",        ['I'] = "INDEX [TERM]", ['E'] = "ENTRY",      ['K'] = "KEY=VALUE", ['a'] = "[KINDS]",
    ['A'] = "KINDS",    ['r'] = "[RULE]",       ['p'] = "[PROPERTY]", ['S'] = "STEP"};

static bool takes_rest(char argument)
{
    return argument != 0 && strchr("mMoO", argument) == NULL;
}

static const struct condition {
    const char *name, *arguments;
    bool (*test)(const struct query *query);
    uint64_t (*measure)(const struct query *query);
    enum lab_text is, is_not, help;
    enum lab_text are; /* the plural text; SAY_NOTHING: `count` does not accept the condition */
} conditions[] = {
    COUNTABLE("leader", "m", leads, LEADER),
    COUNTABLE("leading", "m", believes_to_lead, LEADING),
    CONDITION("majority", "", has_majority, MAJORITY),
    CONDITION("same", "", are_same, SAME),
    CONDITION("settled", "", is_settled, SETTLED),
    COUNTABLE("candidate", "m", is_candidate, CANDIDATE),
    CONDITION("split", "", is_split, SPLIT),
    COUNTABLE("follows", "MO", follows, FOLLOWS),
    COUNTABLE("up", "M", is_up, UP),
    COUNTABLE("down", "m", is_down, DOWN),
    COUNTABLE("frozen", "M", is_frozen, FROZEN),
    COUNTABLE("fenced", "M", is_fenced, FENCED),
    COUNTABLE("removed", "M", is_removed, REMOVED),
    COUNTABLE("learner", "M", is_a_learner, LEARNER),
    CONDITION("voters", "N", has_voters, VOTERS),
    CONDITION("joint", "", is_joint, JOINT),
    COUNTABLE("cut", "mo", is_cut, CUT),
    COUNTABLE("reaches", "MO", reaches, REACHES),
    COUNTABLE("alone", "m", is_alone, ALONE),
    COUNTABLE("sending", "mo", is_sending, SENDING),
    COUNTABLE("logged", "mE", has_logged, LOGGED),
    COUNTABLE("entry", "MI", has_entry, ENTRY),
    CONDITION("committed", "E", is_committed, COMMITTED),
    COUNTABLE("applied", "MK", has_applied, APPLIED),
    COUNTABLE("uncommitted", "m", has_uncommitted, UNCOMMITTED),
    COUNTABLE("waits", "m", waits, WAITS),
    COUNTABLE("answered", "mT", is_answered, ANSWERED),
    CONDITION("told", "K", has_acknowledged_put, TOLD),
    CONDITION("term", "N", has_term, TERM),
    CONDITION("snapshot", "", is_sending_snapshot, SNAPSHOT),
    CONDITION("pre-vote", "", has_pre_vote, PRE_VOTE),
    CONDITION("check-quorum", "", has_check_quorum, CHECK_QUORUM),
    CONDITION("off", "r", is_off, OFF),
    CONDITION("broken", "p", is_broken, BROKEN),
    CONDITION("begun", "", has_begun, BEGUN),
    COUNTABLE("electable", "M", is_electable, ELECTABLE),
    CONDITION("safe", "I", is_safe, SAFE),
    CONDITION("undecided", "I", is_undecided, UNDECIDED),
    CONDITION("doomed", "I", is_doomed, DOOMED),
    CONDITION("impossible", "", is_impossible, IMPOSSIBLE),
    CONDITION("fired", "S", has_fired, FIRED),
    QUANTITY("last-of", "M", last_of, LAST_OF),
    QUANTITY("next-of", "M", next_of, NEXT_OF),
    QUANTITY("match-of", "M", match_of, MATCH_OF),
    QUANTITY("members", "", members, MEMBERS),
    QUANTITY("term-of", "m", term_of, TERM_OF),
    QUANTITY("commit-of", "m", commit_of, COMMIT_OF),
    TALLY("actions", "a", actions, ACTIONS),
    TALLY("actions-except", "A", other_actions, OTHER_ACTIONS),
    QUANTITY("seconds", "", seconds, SECONDS),
};

enum { CONDITIONS = ARRAY_COUNT(conditions) };

static const struct comparison {
    const char *sign;
    bool if_less, if_equal, if_more;
    enum lab_text text;
} comparisons[] = {{"<", true, false, false, SAY_LESS},
                   {"<=", true, true, false, SAY_AT_MOST},
                   {"=", false, true, false, SAY_EXACTLY},
                   {">=", false, true, true, SAY_AT_LEAST},
                   {">", false, false, true, SAY_MORE}};

void condition_offer(struct candidates *candidates)
{
    for (size_t i = 0; i < CONDITIONS; i++) candidates_offer(candidates, conditions[i].name);
    candidates_offer(candidates, "count");
}

static struct lab_string usage_of(const struct condition *condition)
{
    struct buf out = {0};
    buf_append_string(&out, condition->name);
    for (const char *argument = condition->arguments; *argument != 0; argument++)
        buf_printf(&out, " %s", argument_names[(unsigned char)*argument]);
    if (condition->measure != NULL) buf_append_string(&out, " >= N");
    return lab_string_take(&out);
}

void condition_help(struct buf *out)
{
    for (size_t i = 0; i < CONDITIONS; i++)
        buf_printf(out, "  %-24s %s\n", usage_of(&conditions[i]).text, lab_text(conditions[i].help));
    buf_printf(out, "  %-24s %s\n", "count CONDITION >= N", lab_text(SAY_ABOUT_COUNT));
}

/* ---- parsing ---- */

/* One operand of `and` or `or`. Its strings point into the parsed text. */
struct part {
    const struct condition *condition;
    bool is_negated, counts;
    const struct comparison *comparison; /* NULL: the part compares no number */
    uint64_t number;
    struct query query;
    const char *member, *other; /* the members' names as typed; NULL: not given */
    bool is_about_nobody;       /* the part names a member that does not exist at present */
    bool holds;
    unsigned alternative; /* the operand of `or` to which the part belongs, from 1 */
};

/* A whole condition, parsed and evaluated. */
struct expression {
    char text[CONDITION_MAX];
    struct part parts[CONDITION_MAX / 4]; /* enough, because each " or " takes four characters */
    size_t count;
    unsigned satisfied; /* the first alternative that holds; 0: none */
};

static char *next_word(char **rest)
{
    char *word = *rest + strspn(*rest, " ");
    *rest = word + strcspn(word, " ");
    if (**rest == ' ') *(*rest)++ = 0;
    *rest += strspn(*rest, " ");
    return word;
}

static bool begins_with_member(const char *text)
{
    return condition_is_member_name(lab_printf("%.*s", (int)strcspn(text, " "), text).text);
}

/* Parses and removes a trailing comparison such as "<= 3". */
static struct error *read_comparison(struct part *part, char *rest, const char *name)
{
    char *sign = rest + strlen(rest);
    while (sign > rest && strchr("<=>", sign[-1]) == NULL) sign--;
    const char *number = sign + strspn(sign, " ");
    size_t size = 0;
    for (; sign > rest && strchr("<=>", sign[-1]) != NULL; sign--) size++;
    for (size_t i = 0; i < ARRAY_COUNT(comparisons); i++)
        if (strlen(comparisons[i].sign) == size && strncmp(comparisons[i].sign, sign, size) == 0)
            part->comparison = &comparisons[i];
    if (part->comparison == NULL || !text_parse_uint64(number, 10, &part->number, NULL))
        return lab_error(ERROR_INVALID, SAY_NEEDS_COMPARISON, name);
    while (sign > rest && sign[-1] == ' ') sign--;
    *sign = 0;
    return NULL;
}

static struct error *read_text(struct part *part, char kind, const char *text)
{
    bool is_known = *text == 0 || (kind != 'r' && kind != 'p');
    for (enum lab_rule i = 0; i < LAB_RULES; i++)
        is_known = is_known || (kind == 'r' && strcmp(text, lab_rule_name(i)) == 0);
    for (enum lab_property i = 0; i < LAB_PROPERTIES; i++)
        is_known = is_known || (kind == 'p' && strcmp(text, lab_properties[i].name) == 0);
    part->query.text = text;
    if (!is_known) return kind == 'r' ? lab_unknown_rule_error(text, text) : lab_unknown_property_error(text);
    return isupper((unsigned char)kind) && *text == 0
               ? lab_error(ERROR_INVALID, SAY_NEEDS_TEXT, part->condition->name)
               : NULL;
}

static struct error *read_arguments(struct part *part, char *rest)
{
    const struct condition *condition = part->condition;
    struct query *query = &part->query;
    for (const char *argument = condition->arguments + part->counts; *argument != 0; argument++) {
        if (takes_rest(*argument)) return read_text(part, *argument, rest);
        /* Skip an optional member argument before a text, unless the next word names a member. */
        if (argument[0] == 'm' && takes_rest(argument[1]) && !begins_with_member(rest)) continue;
        const char *word = next_word(&rest);
        bool is_first = *argument == 'm' || *argument == 'M';
        if (*word == 0 && islower((unsigned char)*argument)) return NULL;
        if (!condition_is_member_name(word))
            return lab_error(ERROR_INVALID, SAY_NEEDS_MEMBER, condition->name, word);
        int member = condition_member(word, query->frame);
        part->is_about_nobody = part->is_about_nobody || member == LAB_NOBODY;
        *(is_first ? &query->member : &query->other) = member;
        *(is_first ? &part->member : &part->other) = word;
        if (*argument == 'm') query->any_follower = strcmp(word, "follower") == 0;
        if (*argument == 'o') query->any_other_follower = strcmp(word, "follower") == 0;
    }
    return *rest == 0 ? NULL : lab_error(ERROR_INVALID, SAY_TAKES_NO, condition->name, rest);
}

static struct error *read_part(char *text, const struct lab_frame *frame, struct part *part)
{
    *part = (struct part){.query = {.frame = frame, .member = LAB_NOBODY, .other = LAB_NOBODY, .text = ""}};
    for (size_t size = strlen(text); size > 0 && text[size - 1] == ' '; size--) text[size - 1] = 0;
    const char *name = next_word(&text);
    part->is_negated = strcmp(name, "not") == 0;
    if (part->is_negated) name = next_word(&text);
    part->counts = strcmp(name, "count") == 0;
    if (part->counts) name = next_word(&text);

    for (size_t i = 0; i < CONDITIONS; i++)
        if (strcmp(conditions[i].name, name) == 0) part->condition = &conditions[i];
    const struct condition *condition = part->condition;
    if (*name == '(') return lab_error(ERROR_INVALID, SAY_NO_BRACKETS);
    if (condition == NULL) {
        struct lab_guess guess = {.word = name};
        for (size_t i = 0; i < CONDITIONS; i++) lab_guess_offer(&guess, conditions[i].name);
        return lab_guess_error(&guess, SAY_NO_CONDITION);
    }

    if (part->counts && condition->are == SAY_NOTHING)
        return lab_error(ERROR_INVALID, SAY_CANNOT_COUNT, name);
    if (part->counts || condition->measure != NULL)
        TRY(read_comparison(part, text, part->counts ? "count" : name));
    return read_arguments(part, text);
}

static bool part_holds(const struct part *part)
{
    struct query query = part->query;
    if (part->is_about_nobody) return false;
    if (part->comparison == NULL) return part->condition->test(&query) != part->is_negated;
    uint64_t value = part->counts ? 0 : part->condition->measure(&query);
    for (query.member = 0; part->counts && query.member < (int)query.frame->members; query.member++)
        value += part->condition->test(&query);
    const struct comparison *comparison = part->comparison;
    return (value < part->number    ? comparison->if_less
            : value == part->number ? comparison->if_equal
                                    : comparison->if_more) != part->is_negated;
}

static const char *member_in_words(const char *name, enum lab_text otherwise)
{
    if (name == NULL) return lab_text(otherwise);
    if (numbered_member(name) != LAB_NOBODY) return lab_name(numbered_member(name));
    return lab_text(name[0] == 'l' ? SAY_THE_LEADER : name[0] == 'f' ? SAY_A_FOLLOWER : SAY_THE_ONE_DOWN);
}

/* Puts a condition's text argument into words: "x=" becomes any value of x, and an optional text gets brackets. */
static void say_text(const struct part *part, struct buf *out)
{
    const char *text = part->query.text;
    size_t size = strlen(text);
    if (strpbrk(part->condition->arguments, "arp") != NULL) {
        if (size > 0) lab_say(out, SAY_IN_BRACKETS, text);
    } else if (strchr(part->condition->arguments, 'I') != NULL) {
        char *rest;
        uint64_t index = strtoull(text, &rest, 10), term = strtoull(rest, NULL, 10);
        buf_append_string(out, LAB_NUMBER(index));
        if (term != 0) lab_say(out, SAY_OF_TERM, LAB_NUMBER(term));
    } else if (size > 1 && text[size - 1] == '=') {
        lab_say(out, SAY_ANY_VALUE, lab_printf("%.*s", (int)size - 1, text).text);
    } else {
        buf_append_string(out, text);
    }
}

static void say_part(const struct part *part, struct buf *out)
{
    const struct condition *condition = part->condition;
    bool is_about_any = condition->arguments[0] == 'm' && part->member == NULL;
    bool is_zero =
        part->comparison != NULL && part->number == 0 && !part->is_negated && !part->comparison->if_more;
    bool is_none = part->counts && is_zero;
    bool is_denied = part->comparison == NULL ? part->is_negated
                                              : is_zero && !part->counts && condition->is_not != SAY_NOTHING;
    bool are_many = part->counts && part->number != 1 && !is_none;

    struct buf amount = {0}, who = {0}, text = {0};
    if (part->comparison != NULL) {
        if (part->is_negated) lab_say(&amount, SAY_NOT);
        lab_say(&amount, part->comparison->text, LAB_NUMBER(part->number));
    }
    if (part->counts && !is_none)
        lab_say(&who, are_many ? SAY_SO_MANY_MEMBERS : SAY_ONE_MEMBER, buf_string(&amount));
    else
        buf_append_string(&who, member_in_words(part->member,
                                                is_denied || is_none ? SAY_NO_MEMBER_AT_ALL : SAY_A_MEMBER));
    say_text(part, &text);

    const struct lab_value values[] = {{"member", buf_string(&who)},
                                       {"other", member_in_words(part->other, SAY_ANOTHER)},
                                       {"text", buf_string(&text)},
                                       {"amount", buf_string(&amount)}};
    lab_fill(out,
             lab_text(are_many                     ? condition->are
                      : is_denied && !is_about_any ? condition->is_not
                                                   : condition->is),
             values, ARRAY_COUNT(values));
    buf_deinit(&amount);
    buf_deinit(&who);
    buf_deinit(&text);
}

/* Cuts `text` off at the first `word`, and returns the text after that word. Returns NULL if it is not found. */
static char *split_at(char *text, const char *word)
{
    char *next = strstr(text, word);
    if (next == NULL) return NULL;
    *next = 0;
    return next + strlen(word);
}

/* Parses the condition `text`, and evaluates all its parts. */
static struct error *evaluate(const char *text, const struct lab_frame *frame, struct expression *whole)
{
    whole->count = whole->satisfied = 0;
    if (snprintf(whole->text, CONDITION_MAX, "%s", text) >= CONDITION_MAX)
        return lab_error(ERROR_LIMIT, SAY_CONDITION_TOO_LONG, LAB_NUMBER(CONDITION_MAX - 1));

    unsigned alternative = 1;
    for (char *choice = whole->text, *choices; choice != NULL; choice = choices, alternative++) {
        bool all_hold = true;
        choices = split_at(choice, " or ");
        for (char *one = choice, *others; one != NULL; one = others) {
            struct part *part = &whole->parts[whole->count++];
            others = split_at(one, " and ");
            TRY(read_part(one, frame, part));
            part->alternative = alternative;
            part->holds = part_holds(part);
            all_hold = all_hold && part->holds;
        }
        if (all_hold && whole->satisfied == 0) whole->satisfied = alternative;
    }
    return NULL;
}

struct error *condition_test(const char *text, const struct lab_frame *frame, bool *holds)
{
    struct expression whole;
    TRY(evaluate(text, frame, &whole));
    *holds = whole.satisfied != 0;
    return NULL;
}

bool condition_holds(const struct lab_frame *frame, const char *text)
{
    struct expression whole;
    return call_succeeds(evaluate(text, frame, &whole)) && whole.satisfied != 0;
}

/* ---- rejecting conditions whose result can never change ---- */

static bool is_numbers(const char *text, size_t most)
{
    for (size_t count = 0; count < most && isdigit((unsigned char)*text); count++) {
        text += strspn(text, "0123456789");
        text += strspn(text, " ");
    }
    return *text == 0;
}

static bool is_pair(const char *text)
{
    return *text != '=' && strchr(text, '=') != NULL && strchr(text, ' ') == NULL;
}

/* Whether an argument of this kind (see argument_names) could ever match with this text. */
static bool is_possible(char kind, const char *text)
{
    if (kind == 'N' || kind == 'I') return is_numbers(text, kind == 'I' ? 2 : 1);
    if (kind == 'S') return step_called(text) < LAB_STEPS;
    if (kind == 'E') return is_pair(text) || lab_is_other_entry_text(text);
    return kind != 'K' || is_pair(text);
}

/* Detects a contradiction such as "down leader": "leader" and "follower" name only running members. */
static bool is_about_stopped_role(const struct part *part)
{
    bool (*test)(const struct query *query) = part->condition->test;
    bool is_stopped = part->is_negated
                          ? test == is_up
                          : test == is_down || test == is_frozen || test == is_fenced || test == is_removed;
    return is_stopped && part->member != NULL &&
           (strcmp(part->member, "leader") == 0 || strcmp(part->member, "follower") == 0);
}

static struct error *check_part(const struct part *part, size_t most,
                                struct error *(*check_action)(const char *name))
{
    const char *arguments = part->condition->arguments, *text = part->query.text;
    const char *const named[] = {part->member, part->other},
                      *last = arguments + strlen(arguments) - (*arguments != 0);
    for (size_t i = 0; i < 2; i++)
        if (named[i] != NULL && numbered_member(named[i]) >= (int)most)
            return lab_error(ERROR_INVALID, SAY_NO_MEMBER, named[i], lab_name((int)most - 1));

    if (is_about_stopped_role(part))
        return lab_error(ERROR_INVALID, SAY_ROLE_RUNS, part->member,
                         part->is_negated ? "down" : part->condition->name);
    if (part->counts && !part->comparison->if_less && part->number > most - !part->comparison->if_equal)
        return lab_error(ERROR_INVALID, SAY_COUNT_TOO_HIGH, LAB_NUMBER(most));

    for (const char *at = text; tolower((unsigned char)*last) == 'a' && *at != 0; at += strspn(at, ", ")) {
        char name[CONDITION_MAX];
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(at, ", "), at);
        TRY(check_action(name));
        at += strlen(name);
    }

    if (is_possible(*last, text)) return NULL;
    return lab_error(ERROR_INVALID, *last == 'E' ? SAY_NO_ENTRY : SAY_DOES_NOT_FIT, text,
                     usage_of(part->condition).text);
}

struct error *condition_check(const char *text, size_t most, struct error *(*check_action)(const char *name))
{
    static const struct lab_frame empty;
    struct expression whole;
    TRY(evaluate(text, &empty, &whole));
    for (size_t i = 0; i < whole.count; i++) TRY(check_part(&whole.parts[i], most, check_action));
    return NULL;
}

/* ---- describing a condition in words ---- */

static void say_parts(const char *text, const struct lab_frame *frame, bool only_missing, struct buf *out)
{
    struct expression whole;
    if (!call_succeeds(evaluate(text, frame, &whole))) return;

    unsigned previous = 0; /* the alternative of the last part that was written */
    for (const struct part *part = whole.parts; part < whole.parts + whole.count; part++) {
        if (only_missing ? part->holds : whole.satisfied != 0 && part->alternative != whole.satisfied)
            continue;
        if (previous != 0) lab_say(out, part->alternative == previous ? SAY_AND : SAY_OR);
        say_part(part, out);
        previous = part->alternative;
    }
}

void condition_say_missing(const char *text, const struct lab_frame *frame, struct buf *out)
{
    say_parts(text, frame, true, out);
}

void condition_say(const char *text, const struct lab_frame *frame, struct buf *out)
{
    say_parts(text, frame, false, out);
}
