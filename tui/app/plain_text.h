/* plain_text: reads the files that people write in an editor: settings, sessions and lessons. */
#ifndef TUI_APP_PLAIN_TEXT_H
#define TUI_APP_PLAIN_TEXT_H

#include "base/buf.h"
#include "base/error.h"

/* Appends the file to `text` as UTF-8, without a byte order mark. Converts line endings to LF, turns tabs and
 * no-break spaces into spaces, and strips trailing spaces. Fails if the file is not plain text or exceeds 1 MiB. */
struct error *plain_text_read(const char *path, struct buf *text) __attribute__((warn_unused_result));

#endif
