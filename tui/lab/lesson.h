/* lesson: a text file that leads a class through a scene.
 *
 * Each line is `key: value`. A line that is indented further continues the previous value, and # begins a
 * comment. `text.zh:` is a text in another language, and `{press k|click it}` is worded for the terminal and for the
 * browser. The file begins with the lesson's title, and each
 * `page:` begins a page:
 *
 *     format: 6
 *     title: Leader election
 *     do: seed 4                        commands (command.h) before the first page, any number of them
 *
 *     page:
 *     play: leader                      time runs until this condition (condition.h) holds
 *     must: not down                    what the text relies on
 *     text: {leader} leads ...
 *     task: Cut the network so ...
 *     check: not majority               the condition that fulfils it
 *     show: cut S1,S2 S3                a solution, shown by the key w and used to test the lesson
 *
 * A line that begins with `[paper]` or `[etcd]` belongs to that edition of the lesson alone. The paper's opens first.
 *
 * The table in lesson.c has all keys, and doc/laboratory.md explains them. */
#ifndef TUI_LAB_LESSON_H
#define TUI_LAB_LESSON_H

#include "base/arena.h"
#include "tui/lab/frame/frame.h"
#include "tui/lab/words/words.h"

enum { LESSON_PAGES_MAX = 64, LESSON_LINES_MAX = 32, LESSON_PHRASES_MAX = 4 };

/* One text in all languages. */
struct lab_phrase {
    const char *text[LAB_LANGUAGES];
};

struct lesson_phrases {
    struct lab_phrase items[LESSON_PHRASES_MAX];
    size_t count;
    bool is_in_blocks; /* the file groups the phrases by language instead of alternating */
};

/* A list of commands, or a list of conditions that must all hold. */
struct lesson_lines {
    const char *lines[LESSON_LINES_MAX];
    size_t count;
};

struct journal;
struct session;

enum lesson_picture {
    LESSON_SAME_PICTURE,
    LESSON_DETAILED,
    LESSON_PLAIN,
    LESSON_HEARTBEATS,
    LESSON_LARGE,
    LESSON_VARIABLES
};

struct lesson_page {
    unsigned line;
    struct lab_phrase text, ask, answer, task, done;
    struct lesson_phrases hints, choices;
    size_t right;   /* the right choice, from 1 */
    size_t picture; /* enum lesson_picture */
    struct lesson_lines start, show;
    const char *play, *check, *lost; /* conditions; NULL: none */
    struct lesson_lines must, then, limits;
    size_t allowed; /* in homework: a bit for each rule that may be off */
};

struct lesson {
    struct arena *arena;
    bool is_installed;
    unsigned long number; /* the number in an installed lesson's file name */
    const char *text;     /* the content of the file */
    enum lab_behaviour edition;
    bool has_editions;
    bool has_next;         /* an installed lesson follows this one; never set for homework */
    struct error *warning; /* about the first line that is probably a mistake; NULL: none */
    const char *name;      /* the file name without number and extension */
    const char *path;      /* "": the lesson was parsed from a string */
    uint32_t checksum;     /* checksum of the lines that set the cluster up and judge a run */
    struct lesson_source {
        const char *value;
        unsigned line;
    } * sources; /* the line number of each value, for error messages */
    size_t source_count;
    struct buf handout; /* the text for students, without solutions and comments */
    struct lab_phrase title;
    size_t format; /* only for the parser, which turns each format into today's */
    size_t picture, is_homework;
    bool needs_etcd;          /* the texts rely on etcd's terms and entries, although no `do` selects them */
    bool tolerates_rules_off; /* in homework, for runs with LAB_QUIRK_LENIENT_RULES */
    struct lesson_lines start, must;
    const char
        *rule_limits[LAB_RULES]; /* homework's condition that keeps each rule on; NULL: it may be off */
    const char *command_limits[LAB_COMMANDS_MAX]; /* homework's implicit limits on commands */
    size_t command_limit_count;
    struct lesson_page pages[LESSON_PAGES_MAX];
    size_t page_count;
};

/* Parses the text of a lesson. Errors contain the line number. */
struct error *lesson_parse(const char *text, struct lesson **lesson) __attribute__((warn_unused_result));
/* Parses the lesson's text again, and returns its edition for the Raft paper or for etcd in *made. */
struct error *lesson_edition(const struct lesson *lesson, enum lab_behaviour edition, struct lesson **made)
    __attribute__((warn_unused_result));
void lesson_free(struct lesson *lesson); /* Accepts NULL. */
/* Prefixes the error with the file, line and page. If `text` points into one of the lesson's values, that value's
 * line is reported, otherwise the page's line. `page` and `text` may be NULL. */
struct error *lesson_error_at(const struct lesson *lesson, const struct lesson_page *page, const char *text,
                              struct error *error) __attribute__((returns_nonnull, warn_unused_result));
/* Whether the lesson starts a cluster of its own. Otherwise it continues with the current one. */
bool lesson_sets_up(const struct lesson *lesson);
/* Whether the page has a question with an answer or choices. An open question has neither. */
bool lesson_has_answer(const struct lesson_page *page);
/* Returns the first of the conditions that does not hold; NULL: all do. */
const char *lesson_unmet(const struct lesson_lines *conditions, const struct lab_frame *frame);
/* Returns the first limit of the homework that is broken in this frame, or NULL. A run must keep all limits after
 * each action. */
const char *lesson_broken_limit(const struct lesson *homework, const struct lab_frame *frame);
/* Returns the broken limit if the run has used a forbidden command, or else NULL. Homework forbids the actions that
 * exist only in the paper's model, unless one of its limits names them. */
const char *lesson_forbidden_command(const struct lesson *lesson, const struct lab_frame *frame);
/* The first rule that is off although the homework does not allow that; LAB_RULES: none. */
enum lab_rule lesson_forbidden_rule(const struct lesson *homework, const struct lab_frame *frame);
/* The page's `lost` condition if it holds now; otherwise NULL. */
const char *lesson_lost(const struct lesson_page *page, const struct lab_frame *frame);
/* Restarts the homework in the session, and fails unless a saved run has the same setup. `task`, `journal` and
 * `end` are that run's homework name, actions and last event. The name may differ for a teacher's own homework,
 * because the student's copy may have been renamed. */
struct error *lesson_begin_run(const struct lesson *homework, struct session *session, const char *task,
                               const struct journal *journal, uint64_t end)
    __attribute__((warn_unused_result));
/* Returns the text in the current language, or in English if it is missing; NULL if both are. */
const char *lesson_phrase_text(const struct lab_phrase *phrase);

/* ---- installed lessons ---- */

/* Opens a lesson by its name or number ("election", "1"), or by the path of a file. */
struct error *lesson_open(const char *name, struct lesson **lesson) __attribute__((warn_unused_result));
/* Like lesson_open, but refuses paths: a name from a saved run must not make the program open other files. */
struct error *lesson_open_installed(const char *name, struct lesson **lesson)
    __attribute__((warn_unused_result));
/* Writes "1 election Leader election" for each lesson, and then for each piece of homework. */
void lesson_list(struct buf *out);

#endif
