/* controller_internal: declarations shared by controller.c (commands), controller_keys.c, controller_lesson.c,
 * controller_remote.c and controller_draw.c. */
#ifndef TUI_LAB_CONTROLLER_INTERNAL_H
#define TUI_LAB_CONTROLLER_INTERNAL_H

#include "tui/lab/controller.h"
#include "tui/lab/session/command.h"
#include "tui/screen/prompt.h"

#include <limits.h>

enum { MESSAGE_SIZE = 512, BUTTONS_MAX = 32 };

/* The phases of a lesson's page, in order. A page without a question or a task skips those phases. */
enum page_state { PAGE_READ, PAGE_ANSWERED, PAGE_TASK, PAGE_DONE };

/* Why the lesson is off track, so that its page cannot be shown. */
struct deviation {
    enum lab_text reason;  /* SAY_NOTHING: the lesson is on track */
    const char *condition; /* the condition that the reason is about; NULL: a command has failed */
};

/* One action of the student, remembered to explain how the lesson got off track. */
struct student_action {
    char line[JOURNAL_LINE_MAX];
    size_t number;               /* the position in the journal, from 1; 0: not in the journal */
    struct journal_action entry; /* a copy of the journal's entry, to notice when it is replaced */
    uint32_t deviation_checksum; /* controller_deviation_checksum before the action */
    const char *broken_limit;    /* the homework's limit that was broken right after the action, or NULL */
};

/* A text that covers the whole screen. In the lists of lessons and rules, digits choose an item. */
enum overlay {
    OVERLAY_NONE,
    OVERLAY_HELP,
    OVERLAY_LESSONS,
    OVERLAY_RULES,
    OVERLAY_SUMMARY,
    OVERLAY_QUESTIONS
};

struct button {
    int x, width;
    const char *typed; /* the command line that a click enters; NULL: it opens the prompt */
};

struct controller {
    struct session *session;
    const struct glyphs *glyphs;
    bool has_quit, is_strict;
    bool keeps_welcome;          /* show the greeting while time runs, too; the browser has room for it */
    bool asks_before_showing;    /* confirm before showing a solution, which forfeits the homework */
    void (*draw)(void *context); /* redraws the screen before a slow command; may be NULL */
    void *draw_context;

    int member;
    uint64_t message; /* the number of the selected message; 0: the next one to arrive */
    bool is_plain, shows_heartbeats, is_large, shows_variables;
    bool is_projected, shows_properties; /* unlike the display flags above, a lesson never changes these */
    unsigned scrolled;                   /* how many of the newest entries are scrolled off the screen */
    bool plays;
    /* playback pauses at the mistake that the user's `find` has marked; an export does not pause */
    bool pauses_at_mistake;
    double speed;
    int64_t clock;

    struct lesson *lesson;
    size_t page; /* the index of the open page; page_count: the lesson has ended */
    enum page_state state;
    const char *play_until; /* end condition of the scene that is being played; NULL: none */
    bool shows;             /* the page's own solution is being shown */
    size_t shown;           /* how many commands of the solution have run */
    uint64_t opened;        /* the event at which the page's text has appeared */
    size_t hints;           /* how many hints the student has asked for */
    bool is_hint_asked;     /* the last key has asked for a hint */
    size_t choice;          /* the student's answer to the question, from 1; 0: none */
    bool was_asked_to_choose;
    struct {
        bool is_set;
        uint64_t event;
        size_t branch;
    } solved; /* the moment at which the task was solved */
    /* The anchor: a copy of the cluster state that the page's text describes. An action replaces it, but the
     * passing of time does not. */
    struct {
        bool is_set;
        struct lab_frame frame;
    } anchor;
    bool has_acted;         /* the student has changed the cluster on this page */
    bool is_out_of_actions; /* the limits allow no further action, and the task will not be done by waiting */
    struct deviation dead_end; /* a deviation that lasts until the page is reset */
    const char *failed_command;
    char failure[MESSAGE_SIZE]; /* the error text of failed_command */
    /* for each page, the latest run that led to it, as saved text; empty: none */
    struct buf page_runs[LESSON_PAGES_MAX];
    bool follows_solutions;         /* since the lesson began, only the lesson has moved the cluster */
    struct student_action *actions; /* the student's actions on all branches, newest last */
    size_t action_count;
    bool has_unsaved_run; /* the cluster was changed by hand since it was started or saved */
    bool has_unsaved_work;
    bool has_unsaved_solution;         /* the task was solved on some branch, and not saved since */
    const struct lab_command *command; /* the command that is running */
    const struct lab_command *warned;  /* the command that must be repeated to confirm a loss of work */
    struct buf title, texts[LAB_PARAGRAPHS_MAX];

    bool has_prompt;
    struct prompt prompt;
    struct prompt_history history;
    enum overlay overlay;
    enum lab_text overlay_title;
    struct buf overlay_text;
    struct view *pager; /* shows overlay_text in a terminal; created on first use */
    char status[MESSAGE_SIZE];
    bool status_is_error;
    bool is_searching;
    char refused_path[PATH_MAX]; /* the file that `save` has just refused to overwrite */

    struct lab_places places;
    struct button buttons[BUTTONS_MAX];
    size_t button_count;
};

/* Shows a text in the bottom line until the next key. */
void controller_set_status(struct controller *controller, const char *text, bool is_error);
/* Shows a text of the catalogue as the status. It takes the arguments of lab_format. */
#define controller_tell(controller, ...)                                                                     \
    controller_set_status(controller, lab_format(__VA_ARGS__).text, false)
/* Passes a command to the session, without regard to the lesson. */
struct error *controller_run(struct controller *controller, const char *line)
    __attribute__((warn_unused_result));
/* Asks for confirmation: fails with `warning` the first time, and succeeds if the user repeats the command. */
struct error *controller_confirm(struct controller *controller, enum lab_text warning)
    __attribute__((warn_unused_result));
/* Call this before discarding the run. If there is unsaved work, it fails once to ask for confirmation. */
struct error *controller_check_saved(struct controller *controller) __attribute__((warn_unused_result));
/* Records an action of the student. `after` is the cluster's state right after it. For the other arguments, see
 * struct student_action. */
void controller_remember_action(struct controller *controller, const char *line, size_t number,
                                uint32_t deviation_checksum, const struct lab_frame *after);
/* Whether the action lies in the past of the current branch, and so has not been undone. */
bool controller_is_in_effect(const struct controller *controller, const struct student_action *action);
/* Whether the simplified picture is shown: the members in a ring, with heartbeats hidden and time slowed down
 * for messages. */
bool controller_is_plain(const struct controller *controller);
/* Returns the message whose explanation is on the screen, or NULL. */
const struct lab_message *controller_explained_message(const struct controller *controller);

/* The questions that a user can ask about the cluster's state. */
enum question { QUESTION_POSSIBLE, QUESTION_SAFE, QUESTION_WINNERS, QUESTIONS };
/* Appends the answer line by line, or nothing if the question does not apply. Returns the question's text. */
const char *controller_answer(const struct controller *controller, enum question question, struct buf *out);

/* Returns the pager, filled with the overlay's text. */
struct view *controller_pager(struct controller *controller);
/* Handles a key while neither the prompt nor an overlay is open. */
void controller_press(struct controller *controller, uint32_t key);

/* ---- the lesson ---- */

/* Returns the label that says what Enter would do now. */
enum lab_text controller_enter_label(const struct controller *controller);
/* For homework: whether it is solved at the current moment. For a lecture: whether it has ended. */
bool controller_is_solved(const struct controller *controller);

/* Whether running this command line would stay within the limits of the open task. */
bool controller_allows(const struct controller *controller, const char *line);
/* Returns how many more actions the task's limits allow, counted up to `most`. */
unsigned controller_actions_left(const struct controller *controller, unsigned most);
/* Save and load the student's run up to each page, as comments below a saved run. A lesson without solutions
 * needs those runs to reach its later pages. */
void controller_write_page_runs(const struct controller *controller, struct buf *out);
void controller_read_page_runs(struct controller *controller, const char *text);

/* Checks whether the task is solved or the scene has ended. Call this after every command. With `may_derail`,
 * it also checks whether the scene or task can still succeed; pass false if the command has only let time
 * pass in a scene. */
void controller_update_lesson(struct controller *controller, bool may_derail);
/* Call this after time has jumped ahead from the event `from`. If the open task's goal held on the way, it rewinds to
 * that moment, which is the one that grading counts. */
void controller_return_to_goal(struct controller *controller, uint64_t from);
/* Like controller_return_to_goal, for homework whose goal held just before an action. No frame shows that moment,
 * because a replayed event is shown together with the actions after it. */
void controller_return_to_hidden_goal(struct controller *controller, uint64_t from);
/* Records that the student has changed the cluster. The page is then checked against the new state. */
void controller_note_action(struct controller *controller);
/* Keeps the mere passing of time from putting a lecture off track: rewinds an open task, or sets up again a
 * scene that has run too far. Call this after time has moved. `from` and `before` are the event number and
 * the lesson's state before the move. */
void controller_keep_on_lesson(struct controller *controller, enum controller_lesson before, uint64_t from);
struct deviation controller_deviation(const struct controller *controller);
/* Returns a checksum of the reason why the lesson is off track, to notice when it changes; 0: it is on track. */
uint32_t controller_deviation_checksum(const struct controller *controller);
/* The member for {candidate} in a text; LAB_NOBODY: there is none. */
int controller_candidate(const struct controller *controller);
/* Handles Enter: skips the scene, shows the answer, turns the page, or resets a page that is off track. */
struct error *controller_go_on(struct controller *controller) __attribute__((warn_unused_result));
/* Resets the current page, by replaying the lesson's own solutions up to it. */
struct error *controller_reset_page(struct controller *controller) __attribute__((warn_unused_result));
/* Jumps to a page, counted from 1, by replaying the lesson's own solutions up to it. */
struct error *controller_turn_to(struct controller *controller, uint64_t page)
    __attribute__((warn_unused_result));
/* Reopens the current page in the lesson's edition (paper or etcd) that matches the cluster. If the lesson has
 * ended, opens its first page. */
struct error *controller_change_edition(struct controller *controller) __attribute__((warn_unused_result));
/* Carries out the page's own solution. */
struct error *controller_show_task(struct controller *controller) __attribute__((warn_unused_result));
/* Shows the next hint. It never fails. */
struct error *controller_hint(struct controller *controller);

/* ---- a presentation remote ---- */

/* Whether PgDn and PgUp step through the run, instead of turning pages. */
bool controller_remote_steps(const struct controller *controller);
/* Handles PgDn in a lesson. It acts like Enter, except that at a task with a solution it plays the solution
 * instead of waiting. */
struct error *controller_go_onward(struct controller *controller) __attribute__((warn_unused_result));

#endif
