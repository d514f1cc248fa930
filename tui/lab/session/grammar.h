/* grammar: checks a command line before it runs, for missing or ignored words and for actions without effect.
 *
 * The `:` prompt refuses a line that fails these checks. Saved runs and lessons only get a warning, because files of
 * earlier releases must still open. */
#ifndef TUI_LAB_SESSION_GRAMMAR_H
#define TUI_LAB_SESSION_GRAMMAR_H

#include "base/error.h"
#include "tui/lab/session/journal.h"

/* A Chinese input method types wide forms of ASCII, such as ： and １. Returns the ASCII character for these, and
 * any other as it is. */
uint32_t grammar_narrow_key(uint32_t key);
/* Converts the wide characters in a command or a condition, and removes spaces before it. Names of files stay as they
 * are, and so does the rest of a word after a = or a Chinese character. */
void grammar_narrow(char *line);
/* Cuts off a comment, which starts at a word that begins with #. The second word is exempt if it may be a key. */
void grammar_strip_comment(char *line);
/* Ends the line after the last word that its command reads. */
void grammar_strip_ignored(char *line);
/* Fails if a word of the command is missing or would be ignored, or if the command makes no sense in this frame.
 * That is ERROR_EXISTS if the network is as the command would leave it. `frame` may be NULL. */
struct error *grammar_check_command(const char *line, const struct lab_frame *frame)
    __attribute__((warn_unused_result));
/* After a line that began at the event `before`: fails if it was meant to let time pass, and none has. That is a `run`
 * that is too short for the next event, or an `until` that holds at once while a request or a `timeout` is pending. */
struct error *grammar_check_time(const char *line, uint64_t before, const struct lab_frame *frame)
    __attribute__((warn_unused_result));
/* For a run that is complete: fails if it changes a setting for members that start later, and none does. */
struct error *grammar_check_settings(const struct journal *journal) __attribute__((warn_unused_result));
/* Fails if a part of the condition can never change in a cluster of so many members. */
struct error *grammar_check_condition(const char *text, size_t members) __attribute__((warn_unused_result));

#endif
