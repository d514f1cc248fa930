/* journal: a session as plain data: the options, and each action with the event that it followed.
 *
 * Every action is a line of text (command.h), so a session file is also a list of commands:
 *
 *     members 3
 *     seed 42
 *     format 10
 *     behaviour paper
 *     to 118
 *     crash S1
 *     to 240
 */
#ifndef TUI_LAB_SESSION_JOURNAL_H
#define TUI_LAB_SESSION_JOURNAL_H

#include "base/buf.h"
#include "tui/lab/stage/stage.h"
#include "tui/lab/words/words.h"

enum {
    JOURNAL_ACTIONS_MAX = 2000,
    JOURNAL_LINE_MAX = 160,
    JOURNAL_BRANCHES_MAX = 9,
    JOURNAL_PAGES_MAX = 64,
};

/* One timeline: the options and actions from which a run can be replayed. */
struct journal {
    struct stage_options options; /* the options' callback and `outcomes` are not set in this copy */
    uint64_t end;                 /* the furthest event that this timeline has reached */
    size_t count;
    struct journal_action {
        uint64_t event;
        char line[JOURNAL_LINE_MAX];
    } actions[JOURNAL_ACTIONS_MAX];
};

/* The progress of a search for a safety violation (search.h). */
struct search_progress {
    bool (*is_stopped)(void *context); /* polled twenty times a second; NULL: never stop */
    void *context;
    bool has_found, was_stopped;
    enum lab_behaviour behaviour;
    unsigned rules_off, runs, moves;
    unsigned random_runs;        /* how many of `runs` were randomized */
    struct search_state *states; /* the states found so far, for resuming; the history owns them */
    size_t count;
    size_t followed; /* how many of the states have had all their moves tried */
};

/* All timelines (branches) of a session, and the student's homework answers. The history outlives the
 * simulated cluster that plays it. */
struct history {
    struct journal journal;
    /* All timelines, oldest first. branches[branch] is stale, because the current timeline is in `journal`. */
    struct journal branches[JOURNAL_BRANCHES_MAX];
    size_t branch, branch_count;
    unsigned starts;             /* counts the calls of history_begin */
    char task[JOURNAL_LINE_MAX]; /* the name of the student's current homework; "": none */
    /* the choice that the student made on each lesson page, from 1; 0: none */
    uint8_t predictions[JOURNAL_PAGES_MAX];
    uint64_t reached;   /* the last event of the current run */
    bool wants_process; /* an external run must be rewound to `reached`, which takes a new process */
    struct search_progress search; /* the most recent search for a violation */
    bool is_replay;                /* the run is never rewound, so it needs no checkpoints */
    bool has_outcomes;
    struct stage_outcomes outcomes; /* what became of the messages in the current timeline */
};

/* Returns the options that apply if a session file sets none. */
struct stage_options journal_defaults(void);
/* The values of the command `log`, in the order of enum lab_log, and NULL. */
extern const char *const journal_logs[];
/* The values of the command `behaviour`, in the order of enum lab_behaviour, and NULL. */
extern const char *const journal_behaviours[];
/* The values of the command `quirks`, in the order of enum lab_quirk, and NULL. */
extern const char *const journal_quirks[];
/* Returns the command that sets exactly these quirks. */
struct lab_string journal_quirks_line(unsigned quirks);
/* Returns the command line with or without the ~ in "slow ~15ms" and "latency ~15", which adds a random time to the
 * delay. Other commands are returned unchanged. */
struct lab_string journal_set_jitter(const char *line, bool has_jitter);
/* Selects etcd's code or the paper's model, and adjusts the options that depend on that choice. */
void journal_set_behaviour(struct stage_options *options, enum lab_behaviour behaviour);
/* Returns the event after which two timelines differ. */
uint64_t journal_fork_point(const struct journal *one, const struct journal *other);

/* Whether the timeline has the same options as `start`, and begins with all its actions. */
bool journal_begins_with(const struct journal *journal, const struct journal *start);

/* The history must be zero-initialised. */
void history_init(struct history *history);
void history_deinit(struct history *history);
/* Begins a timeline without actions, and forgets all others. */
void history_begin(struct history *history, const struct stage_options *options);
/* Forks the current timeline. At JOURNAL_BRANCHES_MAX, drops the oldest branch other than the original. */
void history_branch(struct history *history);
void history_switch(struct history *history, size_t branch);
/* Writes the present timeline up to `event` as text. */
void history_write(const struct history *history, uint64_t event, struct buf *out);
/* Whether the current timeline up to `event` continues the saved run `text`. */
bool history_continues(const struct history *history, uint64_t event, const char *text);
/* Returns the line at which the last saved run (see history_write) begins in `text`, or NULL for a
 * hand-written script. */
const char *history_find_last_run(const char *text);
/* Returns the line at which a second saved run begins in the text, or NULL. */
const char *history_find_second_run(const char *text);

/* Where in a lesson a run was saved. It is a comment at the end of the file. */
struct bookmark {
    unsigned page;       /* counted from 1; 0: there is no bookmark */
    unsigned part;       /* how far the student has got within the page */
    unsigned checksum;   /* the lesson's checksum, to detect that it was edited */
    bool fits_installed; /* the installed lesson has the same pages, whatever its checksum */
    char lesson[JOURNAL_LINE_MAX];
};
void bookmark_write(const struct bookmark *bookmark, struct buf *out);
/* Parses the bookmark of a saved run. Returns its line, or NULL if there is none. */
const char *bookmark_read(const char *text, struct bookmark *bookmark);

#endif
