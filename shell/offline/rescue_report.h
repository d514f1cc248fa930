/* rescue_report: formats what doctor and rescue have found, as text for people and as JSON. Keys are quoted,
 * but paths and names are not escaped, so the text may contain any bytes. */
#ifndef SHELL_OFFLINE_RESCUE_REPORT_H
#define SHELL_OFFLINE_RESCUE_REPORT_H

#include "rescue/rescue.h"

#include <jansson.h>

/* Appends the source's identity, and a line for each of its files. `outcome` is from this source alone, or NULL. */
void rescue_report_source(struct buf *out, const struct rescue_source *source,
                          const struct rescue_outcome *outcome);
/* Appends what is lost or uncertain. `most` limits the number of losses, and of keys of each kind. */
void rescue_report_losses(struct buf *out, const struct rescue_outcome *outcome, size_t most);
/* Appends a wrapped paragraph. Each line begins with `indent`, which must consist of blanks. */
void rescue_report_paragraph(struct buf *out, const char *indent, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The two JSON functions return new references. */
json_t *rescue_report_source_json(const struct rescue_source *source);
json_t *rescue_report_outcome_json(const struct rescue_outcome *outcome);
/* Returns a JSON string, with invalid UTF-8 replaced by U+FFFD. Returns JSON null for NULL. */
json_t *rescue_report_string(const char *text);

#endif
