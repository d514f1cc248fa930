/* plain_text: reads the files that people write in an editor: settings, sessions and lessons. */
#ifndef TUI_APP_PLAIN_TEXT_H
#define TUI_APP_PLAIN_TEXT_H

#include "base/buf.h"
#include "base/error.h"

/* Appends the file as UTF-8 without a byte order mark. Lines end in LF with no blank before it, and tabs and
 * no-break spaces become blanks. Fails if the file is no plain text or has more than a MiB. */
struct error *plain_text_read(const char *path, struct buf *text) __attribute__((warn_unused_result));

#endif
