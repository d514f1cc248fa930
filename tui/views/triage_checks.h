/* triage_checks: shows three checks that complement the findings: this host's certificates, the links between
 * the members, and the sources of load. The page `checks` shows all three, and the triage view adds the
 * relevant ones to a finding's details. */
#ifndef TUI_VIEWS_TRIAGE_CHECKS_H
#define TUI_VIEWS_TRIAGE_CHECKS_H

#include "tui/app/list.h"

/* Adds to the pane each of the three checks that is relevant, because of a finding or a visible fault. */
void triage_checks_describe(const struct model *model, struct pane *pane);
/* Adds a one-line note to the list for each check that the vital signs do not cover, which says whether it is worth a look. */
void triage_checks_note(struct list *list);

#endif
