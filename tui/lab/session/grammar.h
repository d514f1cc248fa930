/* grammar: checks a command line before it runs, for missing or ignored words and for actions without effect.
 *
 * The `:` prompt refuses a line that fails these checks. Saved runs and lessons only get a warning, because files of
 * earlier releases must still open. */
#ifndef TUI_LAB_SESSION_GRAMMAR_H
#define TUI_LAB_SESSION_GRAMMAR_H

#include "base/error.h"
#include "tui/lab/session/journal.h"

/* Converts a full-width character from a Chinese input method, such as ： or １, to ASCII. Returns other characters
 * unchanged. */
uint32_t grammar_full_width_key_to_ascii(uint32_t key);
/* Converts full-width characters in a command or condition to ASCII, and removes leading spaces. File names are not
 * converted, nor is the rest of a word after "=" or a Chinese character. */
void grammar_full_width_to_ascii(char *line);
/* Cuts off a comment, which starts at a word that begins with #. The second word does not start a comment if
 * it may be the name of a key in the store, as in "get #a". */
void grammar_strip_comment(char *line);
/* Truncates the line after the last argument that its command uses. */
void grammar_strip_ignored(char *line);
/* Fails if an argument is missing or would be ignored, or if the command makes no sense in this frame. The error is
 * ERROR_EXISTS if the network is already in the requested state. `frame` may be NULL. */
struct error *grammar_check_command(const char *line, const struct lab_frame *frame)
    __attribute__((warn_unused_result));
/* Fails if the line was meant to let time pass, but the cluster is still at the event `before`. This catches a
 * `run` too short to reach the next event, and an `until` that holds at once while a request or `timeout` is
 * pending. */
struct error *grammar_check_time(const char *line, uint64_t before, const struct lab_frame *frame)
    __attribute__((warn_unused_result));
/* Fails if a finished run changes a setting that members read at startup, but starts no member afterwards. */
struct error *grammar_check_settings(const struct journal *journal) __attribute__((warn_unused_result));
/* Fails if a part of the condition is always true or always false in a cluster of this size. */
struct error *grammar_check_condition(const char *text, size_t members) __attribute__((warn_unused_result));

#endif
