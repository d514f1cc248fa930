/* load_text: formats the load of clients and the slow requests that members report (proto/clients.proto), so that
 * etcdctl and etcdtop show them alike. */
#ifndef TOOLS_TRIAGE_LOAD_TEXT_H
#define TOOLS_TRIAGE_LOAD_TEXT_H

#include "accounting/measure.h"
#include "base/buf.h"
#include "tools/triage/units.h"

/* Formats one measure of a load in at most 5 columns. */
struct unit_text load_text(const Cetcdpb__Load *load, enum measure_id id);
struct unit_text load_text_age(uint64_t seconds);
/* Appends "1.2k calls, 3 failed, 20K in, 412M out, 1.2s of the node's time". */
void load_text_totals(struct buf *out, const Cetcdpb__Load *load);
/* Appends "Range /a/…", with `ellipsis` after a prefix. */
void load_text_request(struct buf *out, const Cetcdpb__SlowRequest *request, const char *ellipsis);
/* Appends "queue 12ms, read 1.2s" without the negligible steps, and the error if the request failed. */
void load_text_steps(struct buf *out, const Cetcdpb__SlowRequest *request);

#endif
