/* run_format: turns saved runs of all formats into today's, line by line. Nothing else knows their numbers.
 *
 * A run counts events, so it plays the same only under the rules that it was saved with. Today's format names those:
 *
 *     up to format    today
 *     2               quirks soft-timeouts outsiders-first
 *     3               quirks short-sight first-follower
 *     4               quirks lenient-rules
 *     5               behaviour etcd
 *     8               slow ~TIME, latency ~TIME
 */
#ifndef TUI_LAB_SESSION_RUN_FORMAT_H
#define TUI_LAB_SESSION_RUN_FORMAT_H

#include "tui/lab/frame/arguments.h"
#include "tui/lab/words/words.h"

struct player;

enum { RUN_FORMAT = 10 };

/* Returns the format in which a text begins. Runs of format 1 have no `format` line, and neither have scripts. */
uint64_t run_format_at_start(const char *text);
/* Runs the command `format`: sets the behaviour and the quirks that the number implies, unless the run has begun. */
struct error *run_format_apply(struct player *player, struct lab_words *words)
    __attribute__((warn_unused_result));
/* Returns a line of the format *format as today's. A `format` line sets *format for the lines after it. */
struct lab_string run_format_upgrade_line(uint64_t *format, const char *line);
/* Whether a bookmark's checksum is that of an installed lesson as an earlier release had it, with the same pages. */
bool run_format_is_former_lesson(uint32_t checksum);

#endif
