/* manual: prints the catalogue of findings (judge/catalogue.h) as documentation, for `diagnose --explain`. */
#ifndef TOOLS_TRIAGE_REPORT_MANUAL_H
#define TOOLS_TRIAGE_REPORT_MANUAL_H

#include "base/buf.h"

/* Appends the row with this code, or all rows with this id. Returns false if there is none. */
bool manual_explain(const char *code, struct buf *out);
/* Appends a Markdown table with one line per id. */
void manual_table(struct buf *out);

#endif
