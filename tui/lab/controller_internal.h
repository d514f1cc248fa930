/* controller_internal: declarations shared by controller.c (commands and keys), controller_lesson.c and
 * controller_draw.c. */
#ifndef TUI_LAB_CONTROLLER_INTERNAL_H
#define TUI_LAB_CONTROLLER_INTERNAL_H

#include "tui/lab/command.h"
#include "tui/lab/controller.h"
#include "tui/lab/lesson.h"
#include "tui/screen/prompt.h"

enum { TEXTS = 2, MESSAGE_SIZE = 512, BUTTONS_MAX = 32 };

enum page_state { PAGE_OPENING, PAGE_READ, PAGE_ANSWERED, PAGE_DONE };

struct button {
    int x, width;
    const struct lab_command *command;
};

struct controller {
    struct session *session;
    enum lab_language language;
    const struct glyphs *glyphs;
    bool has_quit;

    int member;
    uint64_t message; /* 0: the next one to arrive */
    bool plays;
    double speed;
    int64_t clock;

    struct lesson *lesson;
    size_t page; /* page_count: the lesson has ended */
    enum page_state state;
    const char *play_until; /* end condition of the scene that is being played; NULL: none */
    bool shows;             /* the page's own solution is being shown */
    size_t shown;           /* number of its commands that were run */
    struct buf texts[TEXTS];

    bool has_prompt;
    struct prompt prompt;
    struct prompt_history history;
    struct view *help;  /* if not NULL, it covers the screen */
    bool lists_lessons; /* it is the list of lessons */
    char said[MESSAGE_SIZE];
    bool said_is_bad;

    struct lab_places places;
    struct button buttons[BUTTONS_MAX];
    size_t button_count;
};

static inline const char *controller_say(const struct controller *controller, const char *english,
                                         const char *chinese)
{
    return controller->language == LAB_CHINESE ? chinese : english;
}

/* Shows a text in the bottom line until the next key. */
void controller_tell(struct controller *controller, bool is_bad, const char *text);

/* ---- the lesson ---- */

/* NULL: there is no lesson, or it has ended. */
const struct lesson_page *controller_page_open(const struct controller *controller);
/* Starts the lesson and takes ownership of it. */
struct error *controller_begin_lesson(struct controller *controller, struct lesson *lesson)
    __attribute__((warn_unused_result));
/* Called after every command: checks whether the task is fulfilled or the scene has ended. */
struct error *controller_look_at_lesson(struct controller *controller) __attribute__((warn_unused_result));
/* Enter: skips the scene, shows the answer, or turns the page. */
struct error *controller_go_on(struct controller *controller) __attribute__((warn_unused_result));
/* Carries out the page's own solution. */
struct error *controller_show_task(struct controller *controller) __attribute__((warn_unused_result));

#endif
