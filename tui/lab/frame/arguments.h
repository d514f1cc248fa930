/* arguments: parses the arguments of commands.
 *
 * The cluster may be simulated or consist of real processes. A frame shows who leads and which messages are
 * in flight. */
#ifndef TUI_LAB_FRAME_ARGUMENTS_H
#define TUI_LAB_FRAME_ARGUMENTS_H

#include "base/error.h"
#include "tui/lab/frame/frame.h"

enum { LAB_LINE_MAX = 512, LAB_WORDS_MAX = LAB_LINE_MAX / 2 };

struct lab_words {
    size_t count;
    char *items[LAB_WORDS_MAX];
    char rest[LAB_LINE_MAX]; /* the whole text as it was typed */
    char memory[LAB_LINE_MAX];
};

/* Splits off the first word; the others become the arguments. */
void lab_words_split(const char *line, struct lab_words *words);
/* "" if there are fewer words. */
const char *lab_word(const struct lab_words *words, size_t position);

#define LAB_PARSER __attribute__((warn_unused_result))

/* Parses S1, leader, follower or down (condition.h). */
LAB_PARSER struct error *lab_parse_member(const struct lab_frame *frame, const char *name, size_t *member);
/* Parses "S1,S2 S3", beginning with that word. Without a second group, it contains all other members. Both
 * arrays have LAB_MEMBERS_MAX elements. */
LAB_PARSER struct error *lab_parse_groups(const struct lab_frame *frame, const struct lab_words *words,
                                          size_t position, bool *one, bool *other);
LAB_PARSER struct error *lab_parse_rule(const struct lab_words *words, size_t position, enum lab_rule *rule);
/* Finds the word in a list that ends with NULL. */
LAB_PARSER struct error *lab_parse_choice(const char *text, const char *const *choices, size_t *choice);
/* Parses a number, "next" for the message that arrives first, or "S1>S2" for the first one between these
 * two. */
LAB_PARSER struct error *lab_parse_message(const struct lab_frame *frame, const char *name, uint64_t *number);
/* An empty text has a default value here. */
LAB_PARSER struct error *lab_parse_number(const char *text, uint64_t otherwise, uint64_t *number);
LAB_PARSER struct error *lab_parse_time(const char *text, int64_t otherwise, int64_t *time); /* up to 60 s */
LAB_PARSER struct error *lab_parse_switch(const char *text, bool now, bool *on);

/* Writes an action as the story tells it: with what its words mean in this frame, before it is carried out. For
 * example "crash leader (S2)" and "rule majority (off)". */
void lab_action_text(const struct lab_frame *frame, const char *line, char text[LAB_ANSWER]);
/* Whether the line may have such words. If not, it can be told as it is, without the cost of a frame. */
bool lab_action_needs_frame(const char *line);

/* The request of a client. The strings are part of the words. */
struct lab_request {
    const char *key, *value; /* value NULL: none was given */
    const char *member;
    bool serializable;
};
/* "[KEY=VALUE] [MEMBER]" and "[KEY] [MEMBER] [serializable]". */
LAB_PARSER struct error *lab_parse_put(struct lab_words *words, struct lab_request *request);
LAB_PARSER struct error *lab_parse_get(struct lab_words *words, struct lab_request *request);

#endif
