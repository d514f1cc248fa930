/* grammar: decides whether a line will be understood as it is written, before it runs.
 *
 * The `:` line, sessions and lessons all use it. The `:` line refuses a line that fails here. Files report it and go
 * on, because those of earlier releases must still open. */
#ifndef TUI_LAB_SESSION_GRAMMAR_H
#define TUI_LAB_SESSION_GRAMMAR_H

#include "base/error.h"
#include "tui/lab/frame/frame.h"

/* Ends the line before a word that begins with #. A key or a text may begin so, as the second word. */
void grammar_strip_comment(char *line);
/* Fails if a word of the command is missing or would be ignored, or if the command makes no sense in this frame.
 * `frame` may be NULL. */
struct error *grammar_check_command(const char *line, const struct lab_frame *frame)
    __attribute__((warn_unused_result));
/* Fails if a part of the condition can never change in a cluster of so many members. */
struct error *grammar_check_condition(const char *text, size_t members) __attribute__((warn_unused_result));

#endif
