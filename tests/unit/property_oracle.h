/* property_oracle: judges the laboratory's six properties by their definitions, from the frames of a run.
 *
 * It shares no code with the laboratory's checker, remembers everything, and tries every order of the clients' calls.
 * The frames must show whole logs, the voters must not change, and clients must use one key and never retry. The
 * entries of a typed state must be puts of different values. */
#ifndef TESTS_UNIT_PROPERTY_ORACLE_H
#define TESTS_UNIT_PROPERTY_ORACLE_H

#include "tui/lab/frame/frame.h"

enum { ORACLE_FACTS_MAX = 512, ORACLE_CALLS_MAX = 32, ORACLE_NO_KEY = -1, ORACLE_NEVER = INT32_MAX };

struct oracle_call {
    enum { ORACLE_PUT, ORACLE_INCREMENT, ORACLE_GET } kind;
    int value; /* written or read */
    int began, ended;
};

/* What is known about one entry at one index. */
struct oracle_entry {
    uint64_t index, term;
    char text[LAB_TEXT];
    unsigned holders;      /* the members that have had it in its own term */
    uint64_t committed_in; /* the earliest term in which it was committed; 0: none */
    bool is_applied;
    bool awaits_apply; /* it was typed, and no member has applied it since */
};

struct oracle_leader {
    int member;
    uint64_t term, last;
    struct lab_entry log[LAB_ENTRIES_MAX]; /* as last seen */
};

/* Zero-initialised for each run. */
struct property_oracle {
    bool is_broken[LAB_SAFETY_PROPERTIES];
    struct oracle_entry entries[ORACLE_FACTS_MAX];
    struct oracle_leader leaders[ORACLE_FACTS_MAX];
    struct oracle_call calls[ORACLE_CALLS_MAX];
    size_t entry_count, leader_count, call_count;
    uint64_t leads[LAB_MEMBERS_MAX];        /* the term that each member led in the last frame; 0: none */
    uint64_t applied[LAB_MEMBERS_MAX];      /* lastApplied in the last frame */
    size_t asked, places[ORACLE_CALLS_MAX]; /* where the clients' calls are in `calls` */
    int clock;
};

/* Call this after each event and each action. */
void oracle_watch(struct property_oracle *oracle, const struct lab_frame *frame);
/* Call this when the watched state has been typed into a new run. The oracle forgets the clients, and the leaders that
 * have left no trace. It remembers the rest of the past, although the typed state may not tell it. */
void oracle_retype(struct property_oracle *oracle, const struct lab_frame *frame);

bool oracle_is_linearizable(const struct oracle_call *calls, size_t count);

#endif
