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
void lab_message_label(const struct lab_message *message, struct buf *out);
/* The shortest label for a message, without indexes: "x=1", "vote?". */
void lab_message_word(const struct lab_message *message, struct buf *out);
/* Writes the message's name in the Raft paper, its sender and receiver, and what it carries. */
void lab_message_heading(const struct lab_message *message, const char *arrow, struct buf *out);
/* Writes only the message's name, sender and receiver. */
void lab_message_name(const struct lab_message *message, const char *arrow, struct buf *out);
/* Explains what happens when the message arrives, and why. */
void lab_explain(const struct lab_message *message, struct buf *out);

/* Writes one line about an event. */
void lab_note_text(const struct lab_frame *frame, const struct lab_note *note, struct buf *out);
/* Writes a client's request, with its verb translated into the current language. */
void lab_call_request(const struct lab_call *call, struct buf *out);
/* Writes the state of a client's call in a word or two. */
void lab_call_answer(const struct lab_call *call, struct buf *out);
/* Summarises who leads, who is down, and which links are cut. */
void lab_situation(const struct lab_frame *frame, struct buf *out);
/* Writes the network's partitions ("S1 S2 | S3"), or else the cut links ("S1-S3"). Writes nothing without a cut. */
void lab_cuts(const struct lab_frame *frame, struct buf *out);

/* Returns the name of a rule in commands and conditions, such as "one-vote". */
const char *lab_rule_name(enum lab_rule rule);
/* Returns the error for an unknown rule `word`. `phrase` is that word and the rest of the line, for a suggestion. */
struct error *lab_no_rule(const char *word, const char *phrase) __attribute__((warn_unused_result));
const char *lab_rule_text(enum lab_rule rule);
const char *lab_property_name(enum lab_property property);
struct error *lab_no_property(const char *phrase) __attribute__((warn_unused_result));
const char *lab_property_title(enum lab_property property);
const char *lab_property_label(enum lab_property property); /* a short form of the title */
const char *lab_property_text(enum lab_property property);
void lab_violation_text(const struct lab_frame *frame, enum lab_property property, struct buf *out);

#endif
