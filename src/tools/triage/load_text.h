/* load_text: the loads of clients and slow requests (proto/clients.proto), in the units that the tools show. */
#ifndef TOOLS_TRIAGE_LOAD_TEXT_H
#define TOOLS_TRIAGE_LOAD_TEXT_H

#include "accounting/measure.h"
#include "base/buf.h"
#include "tools/triage/units.h"

/* At most 5 columns. */
struct unit_text load_text(const Cetcdpb__Load *load, enum measure_id id);
struct unit_text load_text_age(uint64_t seconds);
/* "1.2k calls, 3 errors, 20K in, 412M out, 1.2s of the node's time" */
void load_text_totals(struct buf *out, const Cetcdpb__Load *load);
/* "Range /a/…", with `ellipsis` after a prefix. */
void load_text_request(struct buf *out, const Cetcdpb__SlowRequest *request, const char *ellipsis);
/* "queue 12ms, read 1.2s" without the steps that hardly count, and the error if it has failed. */
void load_text_steps(struct buf *out, const Cetcdpb__SlowRequest *request);

#endif
