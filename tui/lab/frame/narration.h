/* narration: puts roles, messages, events and violations into words, in the user's language. It contains no Raft logic:
 * it explains a message from the outcome that was recorded for it (outcome.h). */
#ifndef TUI_LAB_FRAME_NARRATION_H
#define TUI_LAB_FRAME_NARRATION_H

#include "tui/lab/frame/frame.h"
#include "tui/lab/words/words.h"

/* Whether lab_role_name labels the member as outside the cluster, instead of naming its role. */
bool lab_is_called_outside(const struct lab_member *member);
const char *lab_role_name(const struct lab_member *member);
/* A short label for an arrow: "append 5", "vote? t2". */
struct lab_string lab_message_label(const struct lab_message *message);
/* The shortest label for a message, without indexes: "x=1", "vote S1?". */
struct lab_string lab_message_word(const struct lab_message *message);
/* Returns the message's name in the Raft paper, its sender and receiver, and what it carries. */
struct lab_string lab_message_heading(const struct lab_message *message, const char *arrow);
/* Returns only the message's name, sender and receiver. */
struct lab_string lab_message_name(const struct lab_message *message, const char *arrow);
/* Explains what happens when the message arrives, and why. */
struct lab_string lab_explain(const struct lab_message *message);

/* Why a request with this verdict got no vote; SAY_NOTHING if it was not refused. */
enum lab_text lab_refusal_reason(enum lab_verdict verdict);
/* Returns one line about an event. */
struct lab_string lab_note_text(const struct lab_frame *frame, const struct lab_note *note);
/* Returns a client's request, with its verb translated into the current language. */
struct lab_string lab_call_request(const struct lab_call *call);
/* Returns the state of a client's call in a word or two. */
struct lab_string lab_call_answer(const struct lab_call *call);
/* Summarises who leads, who is down, and which links are cut. */
struct lab_string lab_situation(const struct lab_frame *frame);
/* Returns the network's partitions ("S1 S2 | S3"), or else the cut links ("S1-S3 S2>S1"). Empty without a cut. */
struct lab_string lab_cuts(const struct lab_frame *frame);

/* Returns the name of a rule in commands and conditions, such as "one-vote". */
const char *lab_rule_name(enum lab_rule rule);
/* Returns the error for an unknown rule `word`. `phrase` is that word and the rest of the line, for a suggestion. */
struct error *lab_unknown_rule_error(const char *word, const char *phrase)
    __attribute__((warn_unused_result));
const char *lab_rule_text(enum lab_rule rule);

struct lab_property_words {
    const char *name; /* the name that the condition `broken` takes */
    enum lab_text title, short_title, definition, violation;
};
extern const struct lab_property_words lab_properties[LAB_PROPERTIES];
/* Returns the error for an unknown property, with a suggestion. */
struct error *lab_unknown_property_error(const char *phrase) __attribute__((warn_unused_result));
/* Says how the property is broken, or why it cannot be judged. Empty if it holds. */
struct lab_string lab_violation_text(const struct lab_frame *frame, enum lab_property property);

#endif
