/* log_compare: reads and compares the members' logs in a frame, for the analysis of states (state_analysis.h). */
#ifndef TUI_LAB_FRAME_LOG_COMPARE_H
#define TUI_LAB_FRAME_LOG_COMPARE_H

#include "tui/lab/frame/frame.h"

#include <string.h>

/* A wildcard for a vote that state_inference.h has not chosen yet. */
enum { LAB_ANYBODY = -2 };

static inline bool may_have_voted_for(const struct lab_member *voter, int candidate)
{
    return voter->vote == candidate || voter->vote == LAB_ANYBODY;
}

/* The last entry of a log, by which a voter decides which log is more up to date (§5.4.1). */
struct log_end {
    uint64_t term, index;
};

static inline bool log_is_ahead(struct log_end one, struct log_end other)
{
    return one.term != other.term ? one.term > other.term : one.index > other.index;
}

/* Returns the member's entry at `index`; NULL if the member lacks it, or the frame does not include it. */
static inline const struct lab_entry *log_entry(const struct lab_frame *frame, int member, uint64_t index)
{
    const struct lab_member *shown = &frame->member[member];
    if (index < frame->first_entry || index < shown->first || index > shown->last) return NULL;
    return index - frame->first_entry < LAB_ENTRIES_MAX ? &shown->entries[index - frame->first_entry] : NULL;
}

/* Returns the term of the member's entry at `index`; 0 if the member lacks the entry, or its term is not
 * known. */
static inline uint64_t log_term(const struct lab_frame *frame, int member, uint64_t index)
{
    const struct lab_entry *entry = log_entry(frame, member, index);
    const struct lab_member *shown = &frame->member[member];
    if (index == 0 || index > shown->last) return 0;
    if (entry != NULL) return entry->term;
    if (index == shown->last) return shown->last_term;

    for (size_t i = 0; i < LAB_EARLIER_MAX && index < frame->first_entry; i++)
        if (shown->earlier[i].first <= index) return shown->earlier[i].term;
    return 0;
}

static inline struct log_end log_end_at(const struct lab_frame *frame, int member, uint64_t index)
{
    return (struct log_end){log_term(frame, member, index), index};
}

/* Returns where the member's log would end without its entries of `term` and later terms. */
static inline struct log_end log_end_before(const struct lab_frame *frame, int member, uint64_t term)
{
    uint64_t index = frame->member[member].last;
    while (index > 0 && log_term(frame, member, index) >= term) index--;
    return log_end_at(frame, member, index);
}

/* Returns the length of the common prefix of two members' logs. Unknown entries count as equal. */
static inline uint64_t log_shared(const struct lab_frame *frame, int one, int other)
{
    uint64_t a = frame->member[one].last, b = frame->member[other].last, last = a < b ? a : b;
    for (uint64_t index = 1; index <= last; index++) {
        uint64_t term = log_term(frame, one, index), other_term = log_term(frame, other, index);
        if (term != 0 && other_term != 0 && term != other_term) return index - 1;

        const struct lab_entry *left = log_entry(frame, one, index), *right = log_entry(frame, other, index);
        if (left != NULL && right != NULL &&
            (left->term != right->term || strcmp(left->text, right->text) != 0))
            return index - 1;
    }
    return last;
}

#endif
