/* condition: a small language of predicates on the cluster's state (frame.h), for `until` and for the checks of lessons.
 *
 *     leader                     a leader exists that a majority can reach
 *     not majority and down S2   `not` negates one condition; `and` binds more tightly than `or`
 *     count logged x=1 >= 2      for how many members it holds; the other quantities are in the help
 *
 * The table in condition.c lists all of them. */
#ifndef TUI_LAB_FRAME_CONDITION_H
#define TUI_LAB_FRAME_CONDITION_H

#include "base/buf.h"
#include "base/error.h"
#include "tui/lab/frame/frame.h"

/* Whether the condition `text` holds. Fails with the reason if the text is not a condition. */
struct error *condition_test(const char *text, const struct lab_frame *frame, bool *holds)
    __attribute__((warn_unused_result));

/* Evaluates a condition that is known to be valid. */
bool condition_holds(const struct lab_frame *frame, const char *text);
/* Validates a condition. Also fails if a part can never change, because it names a member beyond the first `most`
 * or a text that cannot occur. Calls `check_action` to validate the name of each action that the condition
 * counts. */
struct error *condition_check(const char *text, size_t most, struct error *(*check_action)(const char *name))
    __attribute__((warn_unused_result));

/* Appends, in plain words, the parts of the condition that do not hold. */
void condition_say_missing(const char *text, const struct lab_frame *frame, struct buf *out);
/* Appends the condition in words: the first alternative that holds, or else all of it. */
void condition_say(const char *text, const struct lab_frame *frame, struct buf *out);

/* Resolves "S1" to "S7", "1" to "7", "leader", "follower" or "down". The last two mean the first such member,
 * preferably one that was not removed. Returns LAB_NOBODY if there is none at present. */
int condition_member(const char *name, const struct lab_frame *frame);
/* Whether the text is a valid way to name a member, even if no such member exists now. */
bool condition_is_member_name(const char *name);
/* The leader that a majority can reach, with the highest term; LAB_NOBODY: there is none. */
int condition_leader(const struct lab_frame *frame);
/* Like condition_leader, but includes leaders that nobody can reach. */
int condition_newest_leader(const struct lab_frame *frame);

struct candidates;
/* Offers the names of all conditions for tab completion. */
void condition_offer(struct candidates *candidates);
/* Writes a line of help for each condition. */
void condition_help(struct buf *out);

#endif
