/* vitals_table: the members' vital signs (collect/vitals.h) as one small table, for the text report and for etcdtop.
 *
 *         ROLE      WRITE  DISK SYNC   LAG  LINKS  SPACE  CERTIFICATES
 *     m1  leader    4.1ms      1-2ms     0  0.3ms    12%      211 days
 *     m2  follower  4.3ms  128-256ms <   0  0.3ms    12%        peer ?
 *
 * `<` marks a bad sign, and `?` an unknown one. A value from a histogram is shown as its bounds. */
#ifndef TOOLS_TRIAGE_REPORT_VITALS_TABLE_H
#define TOOLS_TRIAGE_REPORT_VITALS_TABLE_H

#include "tools/triage/collect/model.h"

/* A text with its place in the table. Line 0 has the headings. */
struct vitals_cell {
    int line, column;
    const char *text; /* has no control characters */
    enum vital_state state;
};

struct vitals_table {
    struct vitals_cell *cells; /* in the order of reading */
    size_t cell_count;
    int line_count;
};

/* Lays out the table in the arena. A name that would make it wider than `width` gets a line of its own. */
struct vitals_table vitals_table_of(const struct model *model, int width, struct arena *arena);
/* Appends the table as lines of at most 80 columns. */
void vitals_table_write(const struct model *model, struct buf *out);
/* Returns a member's signs with their sources, as a JSON object. */
struct json_t *vitals_table_json(const struct model_member *member)
    __attribute__((returns_nonnull, warn_unused_result));

/* Appends one sentence on which signs of the voters are unknown, and how to get them. If there are several reasons, it
 * gives the one to deal with first. Appends nothing if all signs are known. The model must have been refreshed. */
void vitals_table_explain_gap(const struct model *model, struct buf *out);

#endif
