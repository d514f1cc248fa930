/* state_analysis: answers typical exam questions about a cluster's state (frame.h): who can win an election, which
 * entries are safe or doomed, and whether the state can occur at all. It assumes that all rules of Raft hold from now
 * on, and that each message in flight may arrive or be lost. */
#ifndef TUI_LAB_FRAME_STATE_ANALYSIS_H
#define TUI_LAB_FRAME_STATE_ANALYSIS_H

#include "base/buf.h"
#include "tui/lab/frame/frame.h"

/* ---- who can win an election? ---- */

struct lab_electability {
    unsigned voters;    /* a bit for each voter whose log is not ahead of the candidate's, itself included */
    unsigned reachable; /* the subset of `voters` that is up and connected to the candidate */
    bool can_win;       /* `voters` is a majority */
    bool can_win_now;   /* `reachable` is a majority */
    bool wins_at_once;  /* a reachable majority is free to vote in the candidate's next term */
    bool needs_cast_votes; /* only the ongoing election can be won; `voters` are its votes */
};

struct lab_electability lab_electability_of(const struct lab_frame *frame, size_t candidate);
/* Writes a line for each member that says whether it can win, and with whose votes. */
void lab_say_winners(const struct lab_frame *frame, struct buf *out);

/* ---- which entries are safe, undecided or doomed? ---- */

/* An entry is safe if every future leader will have it, whatever fails. */
struct lab_safe {
    uint64_t last;                   /* the index of the last safe entry */
    uint64_t up_to[LAB_MEMBERS_MAX]; /* how many safe entries each member has */
    int rival[LAB_MEMBERS_MAX];      /* who can win without the member's first unsafe entry, or LAB_NOBODY */
    bool is_uncertain;               /* the search was incomplete, so more entries may be safe */
};

struct lab_safe lab_safe_entries(const struct lab_frame *frame);

enum lab_fate {
    LAB_FATE_SAFE,
    LAB_FATE_UNDECIDED, /* one future commits the entry, and another loses it */
    LAB_FATE_DOOMED,    /* no future commits it */
    LAB_FATE_UNKNOWN,   /* the search was incomplete */
};

/* In each log, the safe entries come first, then the undecided ones, and then the doomed ones. */
struct lab_fates {
    struct lab_safe safe;
    uint64_t viable[LAB_MEMBERS_MAX]; /* how many of each member's entries some future commits */
    bool is_uncertain;                /* the search was incomplete, so more entries may be viable */
};

/* Searches further than lab_safe_entries, and so takes longer. */
struct lab_fates lab_entry_fates(const struct lab_frame *frame);
/* The fate of an entry that the member has. */
enum lab_fate lab_fate_of(const struct lab_fates *fates, int member, uint64_t index);
/* Writes a line about the safe entries, and one for each series of other entries that share term, holders and fate. */
void lab_say_safe(const struct lab_frame *frame, struct buf *out);

/* ---- can this state occur? ---- */

/* Finds reasons why Raft cannot reach this state, at most one of each kind for a member, and returns their number.
 * Finding none does not prove that the state is reachable. */
size_t lab_find_flaws(const struct lab_frame *frame, struct lab_flaw flaws[LAB_FLAWS_MAX]);
/* Whether some leader can have committed as far as the member's commitIndex. */
bool lab_has_committer(const struct lab_frame *frame, int member);
void lab_flaw_text(const struct lab_flaw *flaw, struct buf *out);

#endif
