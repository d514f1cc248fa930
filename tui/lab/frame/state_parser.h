/* state_parser: parses the state of a member, in the various notations in which users copy it from an exam.
 *
 *     S1 1 1 2 term 3 vote S2 commit 2 leader
 *     S1: [1, 1, 2], currentTerm=3, votedFor=null
 *     log S1 112                 a log of one word has a digit for each entry, unless it is in brackets
 *     S1 1:x=3 1(y<-1) _ 2       with commands, and a gap
 *     S1 entry 4 2               also: append 2, keep 3, empty
 */
#ifndef TUI_LAB_FRAME_STATE_PARSER_H
#define TUI_LAB_FRAME_STATE_PARSER_H

#include "base/buf.h"
#include "base/error.h"
#include "tui/lab/frame/frame.h"

enum { TYPED_NUMBER_MAX = 9999 };

struct typed_state {
    size_t member;
    uint64_t keep;  /* how many of the member's present entries are retained */
    uint64_t first; /* the index of entries[0] */
    struct lab_entry entries[LAB_ENTRIES_MAX];
    size_t count;
    size_t digits_at; /* offset in the text of a log written with one digit per entry; 0: there is none */
    bool has_term, has_vote, has_commit, has_role, has_life; /* which variables the text has set */
    uint64_t term, commit;
    int vote;
    enum raft_role role;
    enum lab_life life;
};

struct error *state_parser_parse(const struct lab_frame *frame, const char *text, struct typed_state *state)
    __attribute__((warn_unused_result));
/* Rewrites `text` so that a log such as "11" means one entry of term 11. `state` must be the parsed `text`. */
void state_parser_join_digits(const char *text, const struct typed_state *state, struct buf *out);
/* Whether the line is a member's state typed without the command's name, so that it begins like "S1" or "term
 * S1". */
bool state_parser_is_state_line(const char *line);

#endif
