/* journal: a session as plain data: the options, and each action with the event that it followed.
 *
 * Every action is a line of text (command.h), so a session file is also a list of commands:
 *
 *     members 3
 *     seed 42
 *     format 5
 *     to 118
 *     crash S1
 *     to 240
 */
#ifndef TUI_LAB_SESSION_JOURNAL_H
#define TUI_LAB_SESSION_JOURNAL_H

#include "base/buf.h"
#include "tui/lab/stage/stage.h"

enum {
    JOURNAL_FORMAT = 9,         /* the newest file format; a file that names none has format 1 */
    JOURNAL_LOOSE_DELAYS = 8,   /* the last format with journal.has_loose_delays */
    JOURNAL_ONE_WAY = 7,        /* the last format without snapshots and `progress` in the paper's model */
    JOURNAL_TWO_WAY = 6,        /* the last format without one-way links and the rule keep-entries */
    JOURNAL_ONLY_ETCD = 5,      /* the last format without the paper's model; etcd's runs still use it */
    JOURNAL_OLD_COMMANDS = 2,   /* the last format with stage_options.has_old_commands */
    JOURNAL_OLD_CONDITIONS = 3, /* the last format with has_old_conditions */
    JOURNAL_OLD_GRADING = 4,    /* the last format with has_old_grading */
    JOURNAL_ACTIONS_MAX = 2000,
    JOURNAL_LINE_MAX = 160,
    JOURNAL_BRANCHES_MAX = 9,
    JOURNAL_PAGES_MAX = 64,
};

/* One timeline: the options and actions from which a run can be replayed. */
struct journal {
    struct stage_options options; /* the options' callback and `outcomes` are not set in this copy */
    uint64_t end;                 /* the furthest event that this timeline has reached */
    /* `slow` and `latency` add a random time to their delay, as old runs and lessons expect */
    bool has_loose_delays;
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
    bool wants_loose_delays; /* the current command is from an old run or lesson; see history_choose_delays */
    bool has_outcomes;
    struct stage_outcomes outcomes; /* what became of the messages in the current timeline */
};

/* Returns the options that apply if a session file sets none. */
struct stage_options journal_defaults(void);
/* The format in which a run with these options is saved, unless one of its actions needs a newer one. */
int journal_format(const struct stage_options *options);
/* The values of the command `log`, in the order of enum lab_log, and NULL. */
extern const char *const journal_logs[];
/* The values of the command `behaviour`, in the order of enum lab_behaviour, and NULL. */
extern const char *const journal_behaviours[];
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
/* Sets journal.has_loose_delays; call this before recording an action. The first `slow` or `latency` of a
 * timeline decides whether all its delays get a random addition or are exact, because a saved run has only
 * one format. */
void history_choose_delays(struct history *history);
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
/* Whether `text` is a saved run in format 1, which has no `format` line. */
bool history_has_first_format(const char *text);
/* Returns the line at which a second saved run begins in the text, or NULL. */
const char *history_find_second_run(const char *text);

/* Where in a lesson a run was saved. It is a comment at the end of the file, so earlier releases skip it. */
struct bookmark {
    unsigned page;     /* counted from 1; 0: there is no bookmark */
    unsigned part;     /* how far the student has got within the page */
    unsigned checksum; /* the lesson's checksum, to detect that it was edited */
    char lesson[JOURNAL_LINE_MAX];
};
void bookmark_write(const struct bookmark *bookmark, struct buf *out);
/* Parses the bookmark of a saved run. Returns its line, or NULL if there is none. */
const char *bookmark_read(const char *text, struct bookmark *bookmark);

#endif
