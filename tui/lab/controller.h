/* controller: the laboratory's user interface, for terminal and browser: keys, selection, and progress of the lesson.
 *
 * Keys, clicks and `:` lines are all turned into commands (command.h). Those for the cluster are passed to
 * the session; the others are handled here. Time passes only in controller_advance. */
#ifndef TUI_LAB_CONTROLLER_H
#define TUI_LAB_CONTROLLER_H

#include "tui/lab/lesson.h"
#include "tui/lab/picture/draw.h"
#include "tui/lab/session/session.h"
#include "tui/screen/input.h"

struct controller;

/* The session is borrowed. */
struct controller *controller_new(struct session *session, const struct glyphs *glyphs)
    __attribute__((returns_nonnull, warn_unused_result));
void controller_free(struct controller *controller); /* Accepts NULL. */
/* Sets the callback that redraws the screen before a slow command, to show a notice. NULL: there is no screen. */
void controller_set_screen(struct controller *controller, void (*draw)(void *context), void *context);

/* Turns on strict mode: a lesson's actions must pass the same checks as a user's (grammar.h). */
void controller_set_strict(struct controller *controller);

/* Runs one line as if the user had entered it. An error is shown on the screen, too. */
struct error *controller_do(struct controller *controller, const char *line)
    __attribute__((warn_unused_result));
/* Opens a lesson (lesson_open) at its first page. */
struct error *controller_open_lesson(struct controller *controller, const char *name)
    __attribute__((warn_unused_result));
/* Continues the lesson `name` at the bookmark of a saved run that was just read. If `name` is empty, uses the
 * installed lesson that the bookmark names, if any. In that case homework is only shown, not continued. */
struct error *controller_resume(struct controller *controller, const char *name,
                                const struct bookmark *bookmark) __attribute__((warn_unused_result));
/* Appends a bookmark line for the current page, which controller_resume uses. Does nothing without a lesson. */
void controller_write_bookmark(const struct controller *controller, struct buf *out);
void controller_handle(struct controller *controller, const struct input *input);
/* Tells the controller how much real time has passed. */
void controller_advance(struct controller *controller, int64_t nanoseconds);
/* Shows an error as if the last key had caused it. */
void controller_warn(struct controller *controller, const char *text);
/* The error of the last key; NULL: none. */
const char *controller_error(const struct controller *controller);

bool controller_is_playing(const struct controller *controller);
/* Writes the text of the current page, line by line. Writes nothing if no page is open. */
void controller_page_text(struct controller *controller, struct buf *out);
/* Appends a text of the lesson, with {leader} and {candidate} replaced by the names of those members. */
void controller_phrase(const struct controller *controller, const struct lab_phrase *phrase, struct buf *out);
bool controller_has_quit(const struct controller *controller);
/* Fills `picture` with the screen's content, except the bottom line. It is valid until the next controller call. */
void controller_picture(struct controller *controller, struct lab_picture *picture);
void controller_draw(struct controller *controller, struct canvas *canvas, int width, int height);

enum controller_lesson {
    CONTROLLER_NO_LESSON,
    CONTROLLER_WAITS_FOR_ENTER,
    CONTROLLER_WAITS_FOR_TASK,
    CONTROLLER_PLAYS_SCENE,
    CONTROLLER_OFF_TRACK, /* the page's preconditions fail, or its task can no longer be done */
    CONTROLLER_LESSON_OVER,
};
enum controller_lesson controller_lesson(const struct controller *controller);
/* Returns the open lesson, or NULL. */
const struct lesson *controller_lesson_open(const struct controller *controller);
/* Whether the lesson has separate editions for the Raft paper and for etcd, which `behaviour` switches between. */
bool controller_has_editions(const struct controller *controller);
/* Returns the current page, or NULL if there is no lesson or it has ended. */
const struct lesson_page *controller_page_open(const struct controller *controller);
/* Returns the cluster state that the page's text describes. This is the current state, unless the mere passing of
 * time has made the text untrue. */
const struct lab_frame *controller_page_frame(const struct controller *controller);
/* Returns the condition that has put the lesson off track; NULL if there is none, or a command has failed. */
const char *controller_unmet_condition(const struct controller *controller);
/* Returns the lesson's line, or the part of it, that has put the lesson off track; NULL: none. */
const char *controller_failed_line(const struct controller *controller);
/* Writes why the lesson's own commands have put the lesson off track, for its author. */
void controller_deviation_text(const struct controller *controller, struct buf *out);
/* Whether a text may be shown: the lesson's preconditions and `premises` hold, and the members that it names exist. */
bool controller_may_say(const struct controller *controller, const struct lab_phrase *phrase,
                        const struct lesson_lines *premises);
/* Whether the page is asking a multiple-choice question, which the digit keys answer. */
bool controller_offers_choices(const struct controller *controller);
/* Answers the page's question; `choice` counts from 1. Call this only if controller_offers_choices is true. */
void controller_choose(struct controller *controller, size_t choice);
/* Whether the page's first paragraph says if the prediction was right. */
bool controller_shows_verdict(const struct controller *controller);
/* Returns the number of the current page, from 1. */
size_t controller_page(const struct controller *controller);
/* Returns what the last controller_draw has drawn, and what it had no room for. */
const struct lab_places *controller_places(const struct controller *controller);

#endif
