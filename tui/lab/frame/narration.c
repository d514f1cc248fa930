#include "tui/lab/frame/narration.h"

#include "base/array.h"
#include "base/duration.h"

#include <string.h>

/* A removed member that still leads or campaigns is shown in that role, because that is how it disturbs the others. */
bool lab_is_called_outside(const struct lab_member *member)
{
    bool is_quiet = member->role == RAFT_FOLLOWER || member->role == RAFT_PRE_CANDIDATE;
    return member->is_outside && (member->life == LAB_DOWN || (member->life == LAB_UP && is_quiet));
}

const char *lab_role_name(const struct lab_member *member)
{
    static const enum lab_text lives[] = {
        [LAB_FROZEN] = SAY_FROZEN, [LAB_DOWN] = SAY_DOWN, [LAB_REMOVED] = SAY_REMOVED};
    static const enum lab_text roles[] = {[RAFT_FOLLOWER] = SAY_FOLLOWER,
                                          [RAFT_CANDIDATE] = SAY_CANDIDATE,
                                          [RAFT_LEADER] = SAY_LEADER,
                                          [RAFT_PRE_CANDIDATE] = SAY_PRE_CANDIDATE};
    if (lab_is_called_outside(member)) return lab_text(SAY_OUTSIDE);
    if (member->life != LAB_UP) return lab_text(member->is_fenced ? SAY_FENCED : lives[member->life]);
    if (member->is_timing_out && member->role == RAFT_FOLLOWER) return lab_text(SAY_TIMED_OUT);
    return lab_text(member->is_learner && member->role == RAFT_FOLLOWER ? SAY_LEARNER : roles[member->role]);
}

/* ---- rules and properties ---- */

/* Switching these rules off changes no message's outcome, so they have no text for that. */
#define SAY_WITHOUT_VOTE_ON_DISK   SAY_NOTHING
#define SAY_WITHOUT_ONE_CHANGE     SAY_NOTHING
#define SAY_WITHOUT_RETRY_ELECTION SAY_NOTHING

static const struct {
    const char *name;
    enum lab_text text, missed; /* texts: the rule itself, and what becomes of a message if the rule is off */
    /* text: what a member does if the rule is off, and what a correct member would do */
    enum lab_text mistake;
} rules[LAB_RULES] = {
#define RULE(id, name) {name, SAY_RULE_##id, SAY_WITHOUT_##id, SAY_MISTAKE_##id},
#include "tui/lab/frame/rules.def"
#undef RULE
};

const struct lab_property_words lab_properties[LAB_PROPERTIES] = {
    [LAB_ELECTION_SAFETY] = {"election", SAY_ELECTION_SAFETY, SAY_ELECTION_SAFETY_SHORT,
                             SAY_ELECTION_SAFETY_IS, SAY_TWO_LEADERS},
    [LAB_APPEND_ONLY] = {"append-only", SAY_APPEND_ONLY, SAY_APPEND_ONLY_SHORT, SAY_APPEND_ONLY_IS,
                         SAY_LEADER_OVERWRITES},
    [LAB_LOG_MATCHING] = {"log-matching", SAY_LOG_MATCHING, SAY_LOG_MATCHING_SHORT, SAY_LOG_MATCHING_IS,
                          SAY_LOGS_DIFFER},
    [LAB_COMPLETENESS] = {"completeness", SAY_COMPLETENESS, SAY_COMPLETENESS_SHORT, SAY_COMPLETENESS_IS,
                          SAY_LEADER_LACKS},
    [LAB_STATE_MACHINE] = {"state-machine", SAY_STATE_MACHINE, SAY_STATE_MACHINE_SHORT, SAY_STATE_MACHINE_IS,
                           SAY_APPLIED_OTHER},
    [LAB_LINEARIZABILITY] = {"linearizability", SAY_LINEARIZABILITY, SAY_LINEARIZABILITY_SHORT,
                             SAY_LINEARIZABILITY_IS, SAY_STALE_READ},
    [LAB_PROGRESS] = {"progress", SAY_PROGRESS, SAY_PROGRESS, SAY_PROGRESS_IS, SAY_NO_PROGRESS},
};

const char *lab_rule_name(enum lab_rule rule)
{
    return rules[rule].name;
}

struct error *lab_unknown_rule_error(const char *word, const char *phrase)
{
    static const char *const settings[] = {"pre-vote", "check-quorum", "timers", "extensions"};
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++)
        if (lab_begins_with_name(phrase, settings[i]))
            return lab_error(ERROR_INVALID, SAY_IS_SETTING, settings[i]);
    struct lab_guess guess = {.word = word, .phrase = phrase};
    for (enum lab_rule i = 0; i < LAB_RULES; i++) lab_guess_offer(&guess, rules[i].name);
    /* The list of rules (key X) numbers them, so the user may have typed a number. */
    if (word[0] >= '1' && word[0] < '1' + LAB_COMMON_RULES && word[1] == 0)
        guess.nearest = rules[word[0] - '1'].name;
    return lab_guess_error(&guess, SAY_NO_RULE);
}

const char *lab_rule_text(enum lab_rule rule)
{
    return lab_text(rules[rule].text);
}

struct error *lab_unknown_property_error(const char *phrase)
{
    struct lab_guess guess = {.word = phrase, .phrase = phrase};
    for (enum lab_property i = 0; i < LAB_PROPERTIES; i++) lab_guess_offer(&guess, lab_properties[i].name);
    for (enum lab_property i = 0; i < LAB_PROPERTIES; i++)
        if (lab_begins_with_name(phrase, lab_text(lab_properties[i].title)))
            guess.nearest = lab_properties[i].name;
    return lab_guess_error(&guess, SAY_NO_PROPERTY);
}

static enum lab_text how_broken(const struct lab_violation *violation, enum lab_property property)
{
    enum lab_text text = lab_properties[property].violation;
    if (violation->member == LAB_NOBODY && text == SAY_LEADER_LACKS) return SAY_PAST_LEADER_LACKS;
    if (violation->member == violation->other && text == SAY_APPLIED_OTHER) return SAY_APPLIED_ANEW;
    if (violation->member == violation->other && text == SAY_LEADER_LACKS) return SAY_LEADER_LACKS_OWN;
    if (violation->other == LAB_NOBODY && text == SAY_LEADER_LACKS) return SAY_LEADER_LACKS_TYPED;
    if (violation->other == LAB_NOBODY && text == SAY_TWO_LEADERS) return SAY_TWO_LEADERS_TYPED;
    return text == SAY_STALE_READ && violation->index != 0 ? SAY_APPLIED_TWICE : text;
}

struct lab_string lab_violation_text(const struct lab_frame *frame, enum lab_property property)
{
    static const enum lab_text doubts[] = {
        SAY_NOTHING,
#define DOUBT(name) SAY_DOUBT_##name,
#include "tui/lab/frame/doubts.def"
#undef DOUBT
    };
    const struct lab_violation *violation = &frame->violations[property];
    const struct lab_value values[] = {{"member", lab_name(violation->member)},
                                       {"other", lab_name(violation->other)},
                                       {"term", LAB_NUMBER(violation->term)},
                                       {"index", LAB_NUMBER(violation->index)},
                                       {"key", violation->key}};
    enum lab_text text = violation->is_broken ? how_broken(violation, property) : doubts[violation->doubt];
    if (text == SAY_NOTHING) return (struct lab_string){""};

    struct buf out = {0};
    lab_say(&out, violation->is_broken ? SAY_BROKEN : SAY_NOT_JUDGED,
            lab_text(lab_properties[property].title));
    lab_fill(&out, lab_text(text), values, ARRAY_COUNT(values));
    return lab_string_take(&out);
}

/* ---- messages ---- */

static const struct {
    enum lab_text name, label, word; /* for a reply, these are the texts of an acceptance */
    enum lab_text no_label, no_word;
} kinds[RAFT_MESSAGE_TYPES] = {
    [RAFT_PROP] = {SAY_PROPOSAL, SAY_LABEL_REQUEST, SAY_LABEL_REQUEST},
    [RAFT_APP] = {SAY_APPEND, SAY_LABEL_APPEND, SAY_WORD_ENTRY},
    [RAFT_APP_RESP] = {SAY_APPEND_REPLY, SAY_LABEL_HAS, SAY_LABEL_HAS, SAY_LABEL_HAS_NOT, SAY_LABEL_HAS_NOT},
    [RAFT_VOTE] = {SAY_VOTE, SAY_LABEL_VOTE, SAY_WORD_VOTE},
    [RAFT_VOTE_RESP] = {SAY_VOTE_REPLY, SAY_LABEL_YES, SAY_LABEL_YES, SAY_LABEL_NO, SAY_LABEL_NO},
    [RAFT_SNAP] = {SAY_SNAPSHOT, SAY_LABEL_SNAPSHOT, SAY_WORD_SNAPSHOT},
    [RAFT_HEARTBEAT] = {SAY_HEARTBEAT, SAY_LABEL_HEARTBEAT, SAY_WORD_HEARTBEAT},
    [RAFT_HEARTBEAT_RESP] = {SAY_HEARTBEAT_REPLY, SAY_LABEL_ALIVE, SAY_LABEL_ALIVE},
    [RAFT_TRANSFER_LEADER] = {SAY_TRANSFER, SAY_TRANSFER, SAY_LABEL_REQUEST},
    [RAFT_TIMEOUT_NOW] = {SAY_TIMEOUT_NOW, SAY_TIMEOUT_NOW, SAY_WORD_TAKE_OVER},
    [RAFT_READ_INDEX] = {SAY_READ_INDEX, SAY_READ_INDEX, SAY_WORD_READ},
    [RAFT_READ_INDEX_RESP] = {SAY_READ_INDEX_REPLY, SAY_READ_INDEX_REPLY, SAY_WORD_READ_AT},
    [RAFT_PRE_VOTE] = {SAY_PRE_VOTE, SAY_LABEL_PRE_VOTE, SAY_WORD_PRE_VOTE},
    [RAFT_PRE_VOTE_RESP] = {SAY_PRE_VOTE_REPLY, SAY_LABEL_YES, SAY_LABEL_YES, SAY_LABEL_NO, SAY_LABEL_NO},
};

static void fill_message(struct buf *out, enum lab_text text, const struct lab_message *message)
{
    const struct lab_outcome *outcome = &message->outcome;
    const struct lab_value values[] = {
        {"from", lab_name(message->from)},
        {"to", lab_name(message->to)},
        {"term", LAB_NUMBER(message->term)},
        {"index", LAB_NUMBER(message->index)},
        {"logterm", LAB_NUMBER(message->log_term)},
        {"commit", LAB_NUMBER(message->commit)},
        {"first", LAB_NUMBER(message->index + 1)},
        {"last", LAB_NUMBER(message->index + message->entries)},
        {"conflictterm", LAB_NUMBER(message->conflict_term)},
        {"text", message->text},
        {"own", LAB_NUMBER(outcome->term)},
        {"other", lab_name(outcome->other)},
        {"entry", LAB_NUMBER(outcome->index)},
        {"entryterm", LAB_NUMBER(outcome->index_term)},
        {"count", LAB_NUMBER(outcome->count)},
        {"voters", LAB_NUMBER(outcome->voters)},
        {"members", lab_text(outcome->has_learners ? SAY_COUNTED_VOTERS : SAY_COUNTED_MEMBERS)},
    };
    lab_fill(out, lab_text(text), values, ARRAY_COUNT(values));
}

static bool is_paper_heartbeat(const struct lab_message *message)
{
    return message->behaviour == LAB_PAPER && message->type == RAFT_APP && message->entries == 0;
}

/* Whether the message is a write that members pass on directly while Raft is switched off. */
static bool is_copy(const struct lab_message *message)
{
    return message->behaviour == LAB_PAPER && message->type == RAFT_PROP;
}

struct lab_string lab_message_label(const struct lab_message *message)
{
    enum lab_text text = message->reject ? kinds[message->type].no_label : kinds[message->type].label;
    if (message->type == RAFT_APP && message->entries != 1)
        text = message->entries == 0 ? SAY_LABEL_COMMIT : SAY_LABEL_APPEND_SEVERAL;
    if (is_paper_heartbeat(message)) text = SAY_LABEL_HEARTBEAT;
    if (is_copy(message)) text = SAY_WORD_ENTRY;

    struct buf out = {0};
    fill_message(&out, text, message);
    return lab_string_take(&out);
}

struct lab_string lab_message_word(const struct lab_message *message)
{
    enum lab_text text = message->reject ? kinds[message->type].no_word : kinds[message->type].word;
    if (message->type == RAFT_APP && message->entries == 0) text = SAY_LABEL_COMMIT;
    if (message->type == RAFT_APP && message->entries > 0 && message->text[0] == 0)
        text = message->entries == 1 ? SAY_LABEL_APPEND : SAY_LABEL_APPEND_SEVERAL;
    if (is_paper_heartbeat(message)) text = SAY_WORD_HEARTBEAT;
    if (is_copy(message)) text = SAY_WORD_ENTRY;

    struct buf out = {0};
    fill_message(&out, text, message);
    return lab_string_take(&out);
}

struct lab_string lab_message_name(const struct lab_message *message, const char *arrow)
{
    return lab_printf("%s %s %s %s", lab_text(is_copy(message) ? SAY_COPY : kinds[message->type].name),
                      lab_name(message->from), arrow, lab_name(message->to));
}

struct lab_string lab_message_heading(const struct lab_message *message, const char *arrow)
{
    struct buf out = {0};
    buf_append_string(&out, lab_message_name(message, arrow).text);
    if (message->term != 0) fill_message(&out, SAY_CARRIES_TERM, message);
    if (message->type == RAFT_APP) fill_message(&out, SAY_CARRIES_ENTRIES, message);
    if (message->type == RAFT_VOTE || message->type == RAFT_PRE_VOTE)
        fill_message(&out, message->index == 0 ? SAY_CARRIES_EMPTY_LOG : SAY_CARRIES_LAST_ENTRY, message);
    return lab_string_take(&out);
}

/* Returns a remark on how the Raft paper handles this message differently; SAY_NOTHING if there is no difference. */
static enum lab_text paper_difference_remark(const struct lab_message *message)
{
    static const enum lab_text of_etcd[LAB_VERDICTS] = {
        [LAB_NOT_VERIFIED] = SAY_PAPER_HAS_NO_CHECK,
        [LAB_FENCES] = SAY_PAPER_HAS_NO_CHECK,
        [LAB_CONTRADICTS] = SAY_PAPER_HAS_NO_CHECK,
        [LAB_HAS_LEADER] = SAY_PAPER_HAS_NO_CHECK,
        [LAB_IS_AHEAD] = SAY_PAPER_HAS_NO_CHECK,
        [LAB_LOSES] = SAY_PAPER_WAITS,
        [LAB_SENDS_MISSING] = SAY_PAPER_CHECKS_HEARTBEATS,
        [LAB_TAKES_REQUEST] = SAY_PAPER_REDIRECTS,
        [LAB_FORWARDS] = SAY_PAPER_REDIRECTS,
    };
    enum lab_verdict verdict = message->outcome.verdict;
    if (message->behaviour == LAB_PAPER)
        return message->type == RAFT_VOTE && (verdict == LAB_DROPPED || verdict == LAB_FINDS_NOBODY)
                   ? SAY_PAPER_ASKS_AGAIN
                   : SAY_NOTHING;

    if (verdict == LAB_STALE && !raft_message_type_is_response(message->type)) return SAY_PAPER_ANSWERS;
    if (message->type == RAFT_HEARTBEAT && (verdict == LAB_WAITS_ANEW || verdict == LAB_LEARNS_COMMIT))
        return SAY_PAPER_CHECKS_HEARTBEATS;
    return of_etcd[verdict];
}

struct lab_string lab_explain(const struct lab_message *message)
{
    static const struct {
        enum lab_text text;
        const char *source;
    } verdicts[LAB_VERDICTS] = {
#define VERDICT(name, source) {SAY_WHY_##name, source},
#include "tui/lab/frame/verdicts.def"
#undef VERDICT
    };

    struct buf out = {0};
    const struct lab_outcome *outcome = &message->outcome;
    /* Tell the user if the receiver's term will have risen by the time the message arrives. */
    if (outcome->term > message->receiver_term && !outcome->raises_term) lab_say(&out, SAY_WHEN_IT_ARRIVES);
    if (outcome->raises_term)
        fill_message(&out,
                     outcome->was == RAFT_LEADER     ? SAY_STEPS_DOWN
                     : outcome->was == RAFT_FOLLOWER ? SAY_TAKES_TERM
                                                     : SAY_GIVES_UP,
                     message);

    /* If a rule that is off has changed the outcome, explain that instead of the verdict. */
    for (unsigned rule = 0; rule < LAB_RULES; rule++) {
        if ((outcome->rules_missed >> rule & 1) == 0) continue;
        fill_message(&out, rules[rule].missed, message);
        return lab_string_take(&out);
    }

    const char *source = verdicts[outcome->verdict].source;
    if (source != NULL && (message->type == RAFT_PRE_VOTE || message->type == RAFT_PRE_VOTE_RESP))
        source = "9.6";
    /* Joint consensus gets its own text, because its two majorities need not be a majority of all voters. */
    if (outcome->is_joint && (outcome->verdict == LAB_WINS || outcome->verdict == LAB_COMMITS)) {
        fill_message(&out, outcome->verdict == LAB_WINS ? SAY_WINS_JOINT : SAY_COMMITS_JOINT, message);
        source = "§6";
    } else {
        bool only_checks = outcome->verdict == LAB_LACKS_PREVIOUS && message->entries == 0;
        fill_message(&out, only_checks ? SAY_LACKS_CHECKED_ENTRY : verdicts[outcome->verdict].text, message);
        if (outcome->is_joint && outcome->voters > 0) lab_say(&out, SAY_TWO_MAJORITIES);
    }

    if (paper_difference_remark(message) != SAY_NOTHING)
        lab_say(&out, paper_difference_remark(message));
    else if (source != NULL)
        lab_say(&out, strncmp(source, "§", strlen("§")) == 0 ? SAY_IN_PAPER : SAY_IN_THESIS, source);
    return lab_string_take(&out);
}

/* ---- clients and events ---- */

struct lab_string lab_call_request(const struct lab_call *call)
{
    static const struct {
        const char *command;
        enum lab_text text;
    } verbs[] = {{"put ", SAY_KEY_PUT},       {"get -s ", SAY_ASKED_SERIALIZABLE},
                 {"get ", SAY_KEY_GET},       {"incr ", SAY_ASKED_INCREMENT},
                 {"add ", SAY_ASKED_ADD},     {"promote ", SAY_MENU_PROMOTE},
                 {"remove ", SAY_MENU_REMOVE}};

    for (size_t i = 0; i < ARRAY_COUNT(verbs); i++) {
        size_t size = strlen(verbs[i].command);
        if (strncmp(call->asked, verbs[i].command, size) == 0)
            return lab_printf("%s %s", lab_text(verbs[i].text), call->asked + size);
    }
    return lab_printf("%s", call->asked);
}

struct lab_string lab_call_answer(const struct lab_call *call)
{
    static const enum lab_text texts[] = {
        [LAB_CALL_WAITS] = SAY_CALL_WAITS,     [LAB_CALL_OK] = SAY_CALL_OK,
        [LAB_CALL_VALUE] = SAY_CALL_VALUE,     [LAB_CALL_NO_KEY] = SAY_CALL_NO_KEY,
        [LAB_CALL_TIMEOUT] = SAY_CALL_TIMEOUT, [LAB_CALL_STOPPED] = SAY_CALL_STOPPED,
        [LAB_CALL_FAILED] = SAY_CALL_FAILED,   [LAB_CALL_NO_LEADER] = SAY_CALL_NO_LEADER};
    return lab_format(texts[call->state], call->value);
}

enum lab_text lab_refusal_reason(enum lab_verdict verdict)
{
    static const enum lab_text reasons[LAB_VERDICTS] = {
        [LAB_HAS_VOTED] = SAY_BECAUSE_VOTED,   [LAB_HAS_NEWER_LOG] = SAY_BECAUSE_LOG,
        [LAB_HAS_LEADER] = SAY_BECAUSE_LEADER, [LAB_HEARS_LEADER] = SAY_BECAUSE_LEADER,
        [LAB_STALE] = SAY_BECAUSE_TERM,        [LAB_STALE_ANSWERED] = SAY_BECAUSE_TERM,
    };
    return reasons[verdict];
}

static struct lab_string mistake_text(const struct lab_note *note)
{
    struct buf out = {0};
    lab_say(&out, SAY_MISTAKE);
    lab_say(&out, rules[note->rule].mistake, lab_name(note->member));
    if (note->text[0] != 0) lab_say(&out, SAY_CORRECT_VARIABLE, note->text);
    return lab_string_take(&out);
}

struct lab_string lab_note_text(const struct lab_frame *frame, const struct lab_note *note)
{
    static const enum lab_text texts[] = {
#define NOTE(name) SAY_NOTE_##name,
#include "tui/lab/frame/notes.def"
#undef NOTE
    };
    if (note->kind == LAB_NOTE_BROKEN) return lab_violation_text(frame, note->property);
    if (note->kind == LAB_NOTE_MISTAKE) return mistake_text(note);

    struct lab_string asked = lab_call_request(&note->call), answer = lab_call_answer(&note->call);
    const struct lab_value values[] = {{"member", lab_name(note->member)},
                                       {"peer", lab_name(note->peer)},
                                       {"term", LAB_NUMBER(note->term)},
                                       {"index", LAB_NUMBER(note->index)},
                                       {"text", note->text},
                                       {"asked", asked.text},
                                       {"answer", answer.text},
                                       {"message", lab_text(kinds[note->type].name)}};

    /* The server answers in English, so other languages get a short translated form where there is one. */
    bool is_quoted = lab_current_language() == LAB_ENGLISH || note->call.state == LAB_CALL_WAITS ||
                     note->call.state == LAB_CALL_FAILED;
    enum lab_text text = is_quoted ? texts[note->kind] : SAY_NOTE_ANSWER_SHORT;
    if (note->kind == LAB_NOTE_REMOVED && frame->behaviour == LAB_PAPER) text = SAY_NOTE_SHUT_DOWN;
    if (note->kind == LAB_NOTE_SETTING && note->event == 0) text = SAY_NOTE_FIRST_SETTING;
    if (note->kind == LAB_NOTE_NO_VOTE && note->type == RAFT_PRE_VOTE) text = SAY_NOTE_NO_PRE_VOTE;

    struct buf out = {0};
    lab_fill(&out, lab_text(text), values, ARRAY_COUNT(values));
    if (note->delay != 0) lab_say(&out, SAY_ARRIVES_LATER, LAB_NUMBER(note->delay / MILLISECOND));
    if (note->kind == LAB_NOTE_NO_VOTE)
        lab_say(&out, lab_refusal_reason(note->verdict), lab_name(note->other));
    return lab_string_take(&out);
}

/* ---- summary of the cluster ---- */

/* Identifies a member's network partition by the lowest member that it can reach. */
static size_t partition_of(const struct lab_frame *frame, size_t member)
{
    size_t first = 0;
    while (!lab_are_linked(frame, first, member)) first++;
    return first;
}

struct lab_string lab_cuts(const struct lab_frame *frame)
{
    struct buf text = {0};
    bool has_parts = true;
    for (size_t a = 0; a < frame->members; a++)
        for (size_t b = a + 1; b < frame->members; b++) {
            has_parts = has_parts &&
                        lab_are_linked(frame, a, b) == (partition_of(frame, a) == partition_of(frame, b));
            if (lab_are_linked(frame, a, b)) continue;

            bool is_one_way = !lab_is_cut_both_ways(frame, a, b);
            size_t from = frame->cut[a][b] ? a : b, to = frame->cut[a][b] ? b : a;
            buf_printf(&text, "%sS%zu%cS%zu", text.size > 0 ? " " : "", from + 1, is_one_way ? '>' : '-',
                       to + 1);
            if (is_one_way) has_parts = false;
        }
    if (!has_parts || text.size == 0) return lab_string_take(&text);

    buf_clear(&text);
    for (size_t part = 0; part < frame->members; part++)
        for (size_t i = 0; i < frame->members; i++)
            if (partition_of(frame, i) == part)
                buf_printf(&text, "%sS%zu", i == 0 ? "" : i == part ? " | " : " ", i + 1);
    return lab_string_take(&text);
}

static void add_fact(struct buf *out, enum lab_text text, const char *one, const char *other)
{
    if (out->size > 0) lab_say(out, SAY_NEXT_FACT);
    lab_say(out, text, one, other);
}

struct lab_string lab_situation(const struct lab_frame *frame)
{
    struct buf out = {0};
    struct lab_string cuts = lab_cuts(frame);
    for (int i = 0; i < (int)frame->members; i++)
        if (frame->member[i].life == LAB_UP && frame->member[i].role == RAFT_LEADER)
            add_fact(&out, SAY_FACT_LEADS, lab_name(i), LAB_NUMBER(frame->member[i].term));
    if (out.size == 0) lab_say(&out, SAY_FACT_NO_LEADER);
    for (int i = 0; i < (int)frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        if (member->life != LAB_UP || member->role == RAFT_CANDIDATE || lab_is_called_outside(member))
            add_fact(&out, SAY_FACT_ROLE, lab_name(i), lab_role_name(member));
    }
    if (cuts.text[0] != 0) add_fact(&out, SAY_FACT_CUT, cuts.text, NULL);
    return lab_string_take(&out);
}
