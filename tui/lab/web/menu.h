/* menu: the menus and buttons of the browser version. An item is [label, key, line, allowed by the task]: a click runs
 * the line, or leaves it on the command line if it ends in a space. */
#ifndef TUI_LAB_WEB_MENU_H
#define TUI_LAB_WEB_MENU_H

#include "tui/lab/controller.h"

/* Appends the JSON fields "heading", "details" and "items". `target` is a member (S1), a message number,
 * "behaviour", or "" for the cluster. Only commands that make sense in the current state are offered. */
void menu_write(struct controller *controller, const char *target, struct buf *out);
/* Appends "buttons", the items below the lesson's text. The first is what Enter does. */
void menu_write_lesson_buttons(const struct controller *controller, struct buf *out);
/* Appends "actionsLeft" if a task is open: a sentence on how many actions remain, or "" if there are plenty. */
void menu_write_actions_left(const struct controller *controller, struct buf *out);
/* Rewrites a command line as "LABEL (line)" with its translated menu label, if it has one and the result fits. */
void menu_translate_action(char *line, size_t size);

#endif
