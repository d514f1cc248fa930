/* arguments: parses the arguments of the laboratory's commands: members, groups, messages, times and switches.
 *
 * Words such as "leader" and "next" are resolved against a frame (frame.h), so the parsers serve both simulated
 * clusters and real processes. */
#ifndef TUI_LAB_FRAME_ARGUMENTS_H
#define TUI_LAB_FRAME_ARGUMENTS_H

#include "base/error.h"
#include "tui/lab/frame/frame.h"
#include "tui/lab/words/words.h"

enum { LAB_LINE_MAX = 512, LAB_WORDS_MAX = LAB_LINE_MAX / 2 };

struct lab_words {
    char command[LAB_TEXT]; /* the first word of the line */
    size_t count;
    char *items[LAB_WORDS_MAX];
    char rest[LAB_LINE_MAX]; /* all arguments as they were typed */
    char memory[LAB_LINE_MAX];
};

/* Splits a line into its command and arguments. */
void lab_words_split(const char *line, struct lab_words *words);
/* Returns the argument at this position, or "" if there are fewer. */
const char *lab_word(const struct lab_words *words, size_t position);

/* Two groups of members, as bit sets. They select the links between a member of one group and a member of the other. */
struct lab_groups {
    unsigned one, other;
    bool is_one_way; /* only the direction from `one` to `other` */
};

#define LAB_ALL_LINKS ((struct lab_groups){.one = ~0u, .other = ~0u})

static inline bool lab_groups_have_link(struct lab_groups groups, size_t from, size_t to)
{
    bool is_forward = lab_has(groups.one, (int)from) && lab_has(groups.other, (int)to);
    bool is_backward = lab_has(groups.one, (int)to) && lab_has(groups.other, (int)from);
    return from != to && (is_forward || (is_backward && !groups.is_one_way));
}

#define LAB_PARSER __attribute__((warn_unused_result))

/* Parses S1, leader, follower or down (condition.h). */
LAB_PARSER struct error *lab_parse_member(const struct lab_frame *frame, const char *name, size_t *member);
/* Parses two groups such as "S1,S2 S3" from the argument at `position` on. The second group defaults to all other
 * members. "S1>S2" selects one direction, and either of its sides defaults to all other members. */
LAB_PARSER struct error *lab_parse_groups(const struct lab_frame *frame, const struct lab_words *words,
                                          size_t position, struct lab_groups *groups);
LAB_PARSER struct error *lab_parse_rule(const struct lab_words *words, size_t position, enum lab_rule *rule);
/* Finds the word in a list that ends with NULL. */
LAB_PARSER struct error *lab_parse_choice(const char *text, const char *const *choices, size_t *choice);
/* Parses a message: its number, "next" for the first to arrive, or "S1>S2" for the first from S1 to S2. */
LAB_PARSER struct error *lab_parse_message(const struct lab_frame *frame, const char *name, uint64_t *number);
/* Parse a number, a duration, or "on" or "off". If `text` is empty, a number or a time defaults to
 * `otherwise`, and a switch to the opposite of `now`. */
LAB_PARSER struct error *lab_parse_number(const char *text, uint64_t otherwise, uint64_t *number);
LAB_PARSER struct error *lab_parse_time(const char *text, int64_t otherwise, int64_t *time); /* up to 60 s */
LAB_PARSER struct error *lab_parse_switch(const char *text, bool now, bool *on);

/* Writes an action for the list of events, and adds what it refers to: "crash leader (S2)", "rule majority (off)".
 * `frame` is the state before the action. */
void lab_action_text(const struct lab_frame *frame, const char *line, char text[LAB_ANSWER]);
/* Whether lab_action_text may add anything to the line. If not, the caller can skip building a frame. */
bool lab_action_needs_frame(const char *line);

/* A parsed put or get. Its strings point into the struct lab_words. */
struct lab_request {
    const char *key, *value; /* value NULL: none was given */
    const char *member;
    bool is_put, serializable;
};
/* Parses "put [KEY=VALUE] [MEMBER]" or "get [KEY] [MEMBER] [serializable]". */
LAB_PARSER struct error *lab_parse_request(struct lab_words *words, struct lab_request *request);
/* Returns the request as the list of events shows it: "put x=1", "get --serializable x". A put needs a value. */
struct lab_string lab_request_text(const struct lab_request *request);
/* Returns the rule that a line with the command `rule` switches; otherwise LAB_RULES. */
enum lab_rule lab_rule_of_action(const char *line);

#endif
