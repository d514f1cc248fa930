#include "tui/lab/session/grammar.h"

#include "base/text.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/session/command.h"

#include <ctype.h>
#include <stdio.h>

enum { WIDE_SPACE = 0x3000, FIRST_WIDE = 0xff01, LAST_WIDE = 0xff5e };

uint32_t grammar_full_width_key_to_ascii(uint32_t key)
{
    if (key == WIDE_SPACE) return ' ';
    return key >= FIRST_WIDE && key <= LAST_WIDE ? key - FIRST_WIDE + '!' : key;
}

static bool is_file_command_prefix(struct bytes start)
{
    return bytes_equal(start, BYTES_LITERAL("save ")) || bytes_equal(start, BYTES_LITERAL("lesson ")) ||
           bytes_equal(start, BYTES_LITERAL("task "));
}

void grammar_full_width_to_ascii(char *line)
{
    const char *at = line, *end = line + strlen(line);
    size_t size = 0;
    bool is_value = false, is_text = false;
    while (at < end && !is_file_command_prefix(bytes_of(line, size))) {
        uint32_t code = 0;
        size_t taken = text_utf8_decode(bytes_of(at, (size_t)(end - at)), &code);
        if (taken == 0) break;
        uint32_t narrow = grammar_full_width_key_to_ascii(code);
        if (code == ' ' || (narrow == ' ' && !is_value)) is_value = is_text = false;
        is_value |= code == '=';
        is_text |= is_value || narrow > '~';
        if (is_text) {
            memmove(line + size, at, taken);
            size += taken;
        } else if (narrow != ' ' || size > 0) {
            line[size++] = (char)narrow;
        }
        at += taken;
    }
    memmove(line + size, at, (size_t)(end - at) + 1);
}

void grammar_strip_comment(char *line)
{
    char *word = line + strspn(line, " "), *end = line;
    const struct lab_command *command = lab_command_of_line(line);
    bool may_have_text = command == NULL || strstr(command->arguments, "KEY") != NULL;
    for (size_t number = 1; *word != 0; number++) {
        size_t size = strcspn(word, " ");
        if (*word == '#' && (number != 2 || size == 1 || !may_have_text)) break;
        end = word + size;
        word = end + strspn(end, " ");
    }
    *end = 0;
}

/* ---- conditions ---- */

static struct error *check_action_name(const char *name)
{
    const struct lab_command *command = NULL;
    TRY(lab_command_find(name, &command));
    return command->kind == LAB_CHANGE ? NULL : lab_error(ERROR_INVALID, SAY_NO_ACTION, name);
}

struct error *grammar_check_condition(const char *text, size_t members)
{
    return condition_check(text, members, check_action_name);
}

/* ---- the words of a command ---- */

struct word_count {
    size_t least, most;
};

/* Derives a command's minimum and maximum number of arguments from its usage text. Brackets mark optional ones. */
static struct word_count count_words(const struct lab_command *command)
{
    size_t least = 0, most = 0;
    for (const char *at = command->arguments; *at != 0; at += strspn(at, " ")) {
        least += least == most && *at != '[';
        most++;
        at += strcspn(at, " ");
    }
    if (string_contains_any(command->arguments, LAB_LIST("CONDITION", "FILE", "NAME", "...")))
        most = SIZE_MAX;
    return (struct word_count){least, most};
}

static struct error *check_count(const struct lab_command *command, const struct lab_words *words)
{
    struct word_count count = count_words(command);
    if (words->count < count.least)
        return lab_error(ERROR_INVALID, SAY_WORD_MISSING, command->name, command->arguments);
    if (words->count <= count.most) return NULL;
    return lab_error(ERROR_INVALID, SAY_WORD_TOO_MANY, words->items[count.most], command->name,
                     command->arguments);
}

void grammar_strip_ignored(char *line)
{
    struct lab_words words;
    const struct lab_command *command = lab_command_of_line(line);
    if (command == NULL) return;
    lab_words_split(line, &words);
    /* Without KEY=VALUE, `put` takes only one argument, the member. */
    bool has_only_member = lab_command_is(command, "put") && strchr(lab_word(&words, 0), '=') == NULL;
    size_t most = has_only_member ? 1 : count_words(command).most;
    if (words.count <= most) return;
    for (size_t i = 0; i <= most; i++) {
        line += strspn(line, " ");
        line += strcspn(line, " ");
    }
    *line = 0;
}

static struct error *check_words(const struct lab_command *command, struct lab_words *words)
{
    if (lab_command_is(command, "state")) return NULL; /* `state` has its own parser (state_parser.h) */
    if (lab_command_is(command, "put")) {
        struct lab_request request;
        TRY(lab_parse_request(words, &request));
        if (request.value == NULL && (words->count > 1 || !condition_is_member_name(request.member)))
            return lab_error(ERROR_INVALID, SAY_PUT_NEEDS);
    }
    if (lab_command_is(command, "get") && strchr(lab_word(words, 0), '=') != NULL)
        return lab_error(ERROR_INVALID, SAY_GET_WITH_VALUE);
    if (lab_command_is(command, "rule") && words->count > 0) {
        enum lab_rule rule;
        TRY(lab_parse_rule(words, 0, &rule));
    }
    if (lab_command_is(command, "cut,heal,slow,joint") && strstr(words->rest, ", ") != NULL)
        return lab_error(ERROR_INVALID, SAY_SPACE_IN_GROUP);
    if (lab_command_is(command, "cut,heal,slow") && strstr(words->rest, "> ") != NULL)
        return lab_error(ERROR_INVALID, SAY_ONE_WAY_FORM);
    return check_count(command, words);
}

/* ---- checks against the current state ---- */

static struct error *check_links(const struct lab_command *command, const struct lab_words *words,
                                 const struct lab_frame *frame)
{
    struct lab_groups groups;
    bool has_link = false, has_whole_link = false, has_cut_link = false;
    TRY(lab_parse_groups(frame, words, lab_command_is(command, "slow"), &groups));
    for (size_t a = 0; a < frame->members; a++)
        for (size_t b = 0; b < frame->members; b++) {
            if (!lab_groups_have_link(groups, a, b)) continue;
            has_link = true;
            has_whole_link |= !frame->cut[a][b];
            has_cut_link |= frame->cut[a][b];
        }
    if (!has_link) return lab_error(ERROR_INVALID, SAY_NO_LINK);
    if (lab_command_is(command, "heal") && !has_cut_link) return lab_error(ERROR_EXISTS, SAY_NOT_CUT);
    return lab_command_is(command, "cut") && !has_whole_link ? lab_error(ERROR_EXISTS, SAY_CUT_ALREADY)
                                                             : NULL;
}

static struct error *check_something_to_heal(const struct lab_frame *frame)
{
    bool is_changed = condition_holds(frame, "cut") || frame->has_slow_link || frame->has_fast_link;
    return is_changed || frame->is_live ? NULL : lab_error(ERROR_EXISTS, SAY_NOTHING_TO_HEAL);
}

/* Whether the key may exist in the store. The answer is a guess, because a frame holds only each member's
 * first keys and the latest requests. */
static bool may_have_key(const struct lab_frame *frame, const char *key)
{
    char put[LAB_LINE_MAX + sizeof("put =")];
    snprintf(put, sizeof(put), "put %s=", key);
    for (size_t i = 0; i < frame->call_count; i++)
        if (strncmp(frame->calls[i].asked, put, strlen(put)) == 0) return true;
    for (size_t i = 0; i < frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        if (member->key_count > LAB_KEYS_MAX) return true;
        for (size_t k = 0; k < member->key_count; k++)
            if (strcmp(member->keys[k].key, key) == 0) return true;
    }
    return false;
}

/* Rejects "get S2", which was probably meant as "get x S2", unless a key of that name may exist. */
static struct error *check_key(const char *key, const struct lab_frame *frame)
{
    if (isdigit((unsigned char)*key) || !condition_is_member_name(key) || may_have_key(frame, key))
        return NULL;
    return lab_error(ERROR_INVALID, SAY_GET_NEEDS, key);
}

/* Whether all other voters are being removed. Always false with the rule `one-change` on, because then only the
 * first removal takes effect. */
static bool do_other_voters_leave(const struct lab_frame *frame, size_t member)
{
    for (size_t i = 0; i < frame->members; i++)
        if (i != member && frame->member[i].is_voter && !frame->member[i].is_leaving) return false;
    return (frame->rules_off >> LAB_RULE_ONE_CHANGE & 1) != 0;
}

/* Explains why "restart leader" or "restart follower" fails, and names the frozen member that was probably meant. */
static struct error *refuse_to_restart(const char *role, const struct lab_frame *frame)
{
    int meant = LAB_NOBODY;
    bool is_any_down = condition_member("down", frame) != LAB_NOBODY;
    for (int i = 0; i < (int)frame->members; i++) {
        if (frame->member[i].life != LAB_FROZEN) continue;
        bool has_role = (frame->member[i].role == RAFT_LEADER) == (strcmp(role, "leader") == 0);
        if (has_role || (meant == LAB_NOBODY && !is_any_down)) meant = i;
    }
    if (meant == LAB_NOBODY) return lab_error(ERROR_INVALID, SAY_RESTART_ROLE, role);
    return lab_error(ERROR_INVALID, SAY_RESTART_FROZEN, role, lab_name(meant));
}

static struct error *check_member(const struct lab_command *command, const char *name,
                                  const struct lab_frame *frame)
{
    size_t number, voters = lab_voter_count(frame);
    if (lab_command_is(command, "restart") && (strcmp(name, "leader") == 0 || strcmp(name, "follower") == 0))
        return refuse_to_restart(name, frame);
    TRY(lab_parse_member(frame, name, &number));
    const struct lab_member *member = &frame->member[number];

    enum lab_text objection = SAY_NOTHING;
    if (member->life == LAB_REMOVED ||
        (member->is_outside && lab_command_is(command, "remove,promote,transfer")))
        objection = SAY_WAS_REMOVED;
    else if (member->life == LAB_FROZEN && lab_command_is(command, "freeze,timeout"))
        objection = SAY_IS_FROZEN;
    else if (lab_command_is(command, "crash") && member->life == LAB_DOWN)
        objection = SAY_IS_DOWN_ALREADY;
    else if (lab_command_is(command, "timeout") && member->is_learner && !member->voters[number])
        objection = SAY_IS_LEARNER;
    else if (lab_command_is(command, "remove") && member->is_voter && voters == 1)
        objection = SAY_IS_LAST_VOTER;
    else if (lab_command_is(command, "remove") && member->is_voter && do_other_voters_leave(frame, number))
        objection = SAY_WILL_BE_LAST_VOTER;
    else if (lab_command_is(command, "transfer") && (int)number == condition_newest_leader(frame))
        objection = SAY_IS_THE_LEADER;
    else if (lab_command_is(command, "promote") && member->is_voter)
        objection = SAY_IS_VOTER;
    return objection == SAY_NOTHING ? NULL : lab_error(ERROR_INVALID, objection, lab_name((int)number));
}

static bool is_setting(const struct lab_command *command)
{
    return lab_command_is(command, "pre-vote,check-quorum");
}

/* Fails if changing pre-vote or check-quorum would undo a pending freeze, request or timeout. That happens
 * before the first event, when such a change restarts all members. */
static struct error *check_setting(const struct lab_frame *frame)
{
    if (frame->event > 0 || frame->is_live || frame->behaviour == LAB_PAPER) return NULL;
    for (size_t i = 0; i < frame->members; i++)
        if (frame->member[i].life == LAB_FROZEN || frame->member[i].is_prompted)
            return lab_error(ERROR_INVALID, SAY_SETTING_UNDOES, lab_name((int)i));
    return NULL;
}

/* Counts the members that a condition may name, including those that are still being added. */
static size_t count_members(const struct lab_frame *frame)
{
    if (frame == NULL) return LAB_MEMBERS_MAX;
    for (size_t i = 0; i < frame->tally.kinds; i++)
        if (strcmp(frame->tally.used[i].command, "add") == 0)
            return frame->members + frame->tally.used[i].count;
    return frame->members;
}

struct error *grammar_check_command(const char *line, const struct lab_frame *frame)
{
    const struct lab_command *command = NULL;
    struct lab_words words;
    if (strlen(line) >= LAB_LINE_MAX)
        return lab_error(ERROR_LIMIT, SAY_LINE_SIZE, LAB_NUMBER(LAB_LINE_MAX - 1));
    TRY(lab_command_find(line, &command));
    lab_words_split(line, &words);
    TRY(check_words(command, &words));
    if (lab_command_is(command, "until")) return grammar_check_condition(words.rest, count_members(frame));
    if (frame == NULL) return NULL;
    if (is_setting(command)) return check_setting(frame);
    if (words.count == 0) return lab_command_is(command, "heal") ? check_something_to_heal(frame) : NULL;
    if (lab_command_is(command, "drop") && strcmp(words.rest, "reply") != 0 && frame->message_count == 0 &&
        !frame->is_live)
        return lab_error(ERROR_EXISTS, SAY_NO_MESSAGE_UNDER_WAY);
    if (strcmp(command->arguments, "MEMBER") == 0) return check_member(command, words.items[0], frame);
    if (lab_command_is(command, "get") && words.count == 1) return check_key(words.items[0], frame);
    return lab_command_is(command, "cut,heal,slow") ? check_links(command, &words, frame) : NULL;
}

/* ---- warnings about commands that had no effect ---- */

struct error *grammar_check_time(const char *line, uint64_t before, const struct lab_frame *frame)
{
    const struct lab_command *command = NULL;
    TRY(lab_command_find(line, &command));
    bool waits = lab_command_is(command, "until");
    if (frame->event != before || frame->is_live || (!waits && !lab_command_is(command, "run"))) return NULL;
    for (size_t i = 0; waits && i < frame->call_count; i++)
        if (frame->calls[i].state == LAB_CALL_WAITS)
            return lab_error(ERROR_INVALID, SAY_WAITS_FOR_NOTHING, frame->calls[i].asked);
    for (size_t i = 0; i < frame->members; i++) {
        if (frame->member[i].life != LAB_UP) continue;
        if (!waits) return lab_error(ERROR_INVALID, SAY_RUN_TOO_SHORT);
        if (frame->member[i].is_timing_out)
            return lab_error(ERROR_INVALID, SAY_TIMEOUT_PENDING, lab_name((int)i));
    }
    return NULL;
}

struct error *grammar_check_settings(const struct journal *journal)
{
    for (size_t i = journal->count; i-- > 0 && journal->actions[i].event > 0;) {
        const struct lab_command *command = NULL;
        TRY(lab_command_find(journal->actions[i].line, &command));
        if (lab_command_is(command, "restart,wipe,add")) break;
        if (is_setting(command))
            return lab_error(ERROR_INVALID, SAY_SETTING_UNUSED, journal->actions[i].line);
    }
    return NULL;
}
