#include "tui/lab/session/mistake.h"

#include "base/array.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "tui/lab/frame/figure2.h"
#include "tui/lab/frame/narration.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- comparing members ---- */

static uint32_t add_text(uint32_t digest, const char *text)
{
    return crc32c(digest, text, strlen(text) + 1);
}

static uint32_t digest_of_state(const struct lab_member *member)
{
    const uint64_t variables[] = {member->life,
                                  member->role,
                                  member->term,
                                  (uint64_t)member->vote,
                                  member->commit,
                                  member->applied,
                                  (uint64_t)member->waits,
                                  (uint64_t)member->has_waited};
    uint32_t digest = crc32c(0, variables, sizeof(variables));
    digest = crc32c(digest, member->votes, sizeof(member->votes));
    digest = crc32c(digest, member->progress, sizeof(member->progress));

    for (size_t i = 0; i < LAB_ENTRIES_MAX; i++)
        digest =
            add_text(crc32c(digest, &member->entries[i].term, sizeof(uint64_t)), member->entries[i].text);
    for (size_t i = 0; i < member->key_count && i < LAB_KEYS_MAX; i++)
        digest = add_text(digest, member->keys[i].value);
    return digest;
}

/* Returns a checksum of the member's state, its messages in flight, and the state of the client calls made to
 * it. */
static uint32_t digest_of(const struct lab_frame *frame, int member)
{
    uint32_t digest = digest_of_state(&frame->member[member]);
    for (size_t i = 0; i < lab_messages_shown(frame); i++) {
        const struct lab_message *sent = &frame->messages[i];
        const uint64_t fields[] = {(uint64_t)sent->to, sent->type, sent->reject, sent->index, sent->entries};
        if (sent->from == member) digest = crc32c(digest, fields, sizeof(fields));
    }
    for (size_t i = 0; i < frame->call_count; i++)
        if (frame->calls[i].member == member)
            digest = crc32c(digest, &frame->calls[i].state, sizeof(frame->calls[i].state));
    return digest;
}

/* ---- replaying step by step ---- */

/* A replay of a journal, step by step. A step is one simulator event or one action of the user. */
struct replay {
    const struct journal *journal;
    struct history *history;
    struct player *player;
    unsigned rules_off;
    size_t actions; /* how many of the journal's actions have been replayed */
};

/* A checksum of each member after one step. */
struct moment {
    uint32_t digests[LAB_MEMBERS_MAX];
};

struct moments {
    struct moment *items;
    size_t count;
};

static void restart(struct replay *replay, unsigned rules_off)
{
    replay->rules_off = rules_off;
    replay->actions = 0;
    error_free(player_begin(replay->player, &replay->journal->options));
}

/* Replays the next action or event. Returns false at the end of the run. */
static bool replay_step(struct replay *replay)
{
    const struct journal *journal = replay->journal;
    struct stage *stage = player_stage(replay->player);
    if (replay->actions == journal->count || journal->actions[replay->actions].event > stage_event(stage))
        return stage_event(stage) < journal->end && stage_next(stage, INT64_MAX - 1, NULL);

    /* An action may fail because a correct member refuses it. */
    const char *line = journal->actions[replay->actions++].line;
    enum lab_rule rule = lab_rule_of_action(line);
    if (rule == LAB_RULES || lab_has(replay->rules_off, rule)) error_free(player_do(replay->player, line));
    return true;
}

static struct moment observe(struct replay *replay)
{
    const struct lab_frame *frame = player_frame(replay->player);
    struct moment moment = {{0}};
    for (int i = 0; i < (int)frame->members; i++) moment.digests[i] = digest_of(frame, i);
    return moment;
}

/* ---- finding the first step at which the two runs differ ---- */

struct difference {
    size_t steps; /* the number of steps up to and including the first that differs; SIZE_MAX: none differs */
    int member;
};

/* Plays the run with these rules off, and stops after the first step that differs from `faulty`. */
static struct difference find_difference(struct replay *replay, unsigned rules_off,
                                         const struct moments *faulty)
{
    restart(replay, rules_off);
    for (size_t step = 0; step < faulty->count && replay_step(replay); step++) {
        struct moment moment = observe(replay);
        for (int i = 0; i < LAB_MEMBERS_MAX; i++)
            if (moment.digests[i] != faulty->items[step].digests[i]) return (struct difference){step + 1, i};
    }
    return (struct difference){SIZE_MAX, LAB_NOBODY};
}

/* Finds the rule to blame for the difference after `steps` steps: switches the rules in `rules_off` back on
 * one by one, and returns the first after which the run differs from `faulty` at that step. */
static enum lab_rule find_responsible_rule(struct replay *replay, unsigned rules_off,
                                           const struct moments *faulty, size_t steps)
{
    enum lab_rule rule = 0;
    for (;; rule++) {
        if (!lab_has(rules_off, rule)) continue;
        rules_off &= ~(1u << rule);
        if (rules_off == 0 || find_difference(replay, rules_off, faulty).steps == steps) return rule;
    }
}

static size_t variables_at(struct replay *replay, unsigned rules_off, struct difference difference,
                           struct lab_field fields[LAB_FIELDS_MAX])
{
    restart(replay, rules_off);
    for (size_t i = 0; i < difference.steps; i++) replay_step(replay);
    return lab_member_fields(player_frame(replay->player), (size_t)difference.member, fields);
}

/* Inserts the `mistake` action into the journal. The action lists the correct values of the variables (figure
 * 2 of the Raft paper) that differ. It lists none if the member leads in only one of the two runs, because a
 * leader has additional variables. */
static void insert_mark(struct journal *journal, struct replay *replay, unsigned rules_off,
                        struct difference difference, enum lab_rule rule)
{
    struct lab_field correct[LAB_FIELDS_MAX], faulty[LAB_FIELDS_MAX];
    size_t count = variables_at(replay, 0, difference, correct);
    bool has_same_variables = variables_at(replay, rules_off, difference, faulty) == count;

    struct buf line = {0};
    const char *separator = " ";
    buf_printf(&line, "mistake %s %s", lab_name(difference.member), lab_rule_name(rule));
    for (size_t i = 0; i < count && has_same_variables; i++) {
        if (strcmp(correct[i].value, faulty[i].value) == 0) continue;
        bool is_list = strchr(correct[i].value, ' ') != NULL;
        buf_printf(&line, is_list ? "%s%s=[%s]" : "%s%s=%s", separator, correct[i].name, correct[i].value);
        separator = ", ";
    }

    struct journal_action mark = {.event = stage_event(player_stage(replay->player))};
    snprintf(mark.line, sizeof(mark.line), "%.*s", (int)sizeof(mark.line) - 1, buf_string(&line));
    buf_deinit(&line);

    struct journal_action *place = &journal->actions[replay->actions];
    memmove(place + 1, place, (journal->count++ - replay->actions) * sizeof(*place));
    *place = mark;
}

struct error *mistake_mark(struct history *history, unsigned rules_off)
{
    struct replay replay = {.journal = &history->journal, .history = mem_zalloc(1, sizeof(*history))};
    struct moments faulty = {.count = 0};
    history_init(replay.history);
    replay.history->is_replay = true;

    struct error *error = player_new(replay.history, &replay.player);
    if (error == NULL) {
        restart(&replay, rules_off);
        while (replay_step(&replay)) ARRAY_ADD(faulty.items, faulty.count, observe(&replay));

        struct difference difference = find_difference(&replay, 0, &faulty);
        if (difference.member != LAB_NOBODY)
            insert_mark(&history->journal, &replay, rules_off, difference,
                        find_responsible_rule(&replay, rules_off, &faulty, difference.steps));
    }

    player_free(replay.player);
    free(replay.history);
    free(faulty.items);
    return error;
}

/* ---- the `mistake` action in a timeline ---- */

bool mistake_is_mark(const char *line)
{
    return lab_begins_with_name(line, "mistake");
}

const struct journal_action *mistake_of(const struct journal *journal)
{
    for (size_t i = 0; i < journal->count; i++)
        if (mistake_is_mark(journal->actions[i].line)) return &journal->actions[i];
    return NULL;
}

struct error *mistake_run(struct player *player, struct lab_words *words)
{
    size_t member;
    enum lab_rule rule;
    TRY(lab_parse_member(player_frame(player), lab_word(words, 0), &member));
    TRY(lab_parse_rule(words, 1, &rule));

    const char *variables = words->count > 2 ? words->rest + (words->items[2] - words->items[0]) : "";
    stage_note_mistake(player_stage(player), member, rule, variables);
    return NULL;
}
