/* triage_checks: what is checked besides the findings: this host's certificates, the links between the members, and the
 * sources of load. The page `checks` shows it all, and the triage view adds to a finding those parts that matter. */
#ifndef TUI_VIEWS_TRIAGE_CHECKS_H
#define TUI_VIEWS_TRIAGE_CHECKS_H

#include "tui/app/list.h"

/* Adds the parts that a finding or a fault points to. */
void triage_checks_describe(const struct model *model, struct pane *pane);
/* Adds a note of one line for each part. */
void triage_checks_note(struct list *list);

#endif
