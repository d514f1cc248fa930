/* metrics_text: reads Prometheus' text format sample by sample. Safe with any input. */
#ifndef TOOLS_TRIAGE_COLLECT_METRICS_TEXT_H
#define TOOLS_TRIAGE_COLLECT_METRICS_TEXT_H

#include "base/bytes.h"

enum { METRICS_TEXT_LABELS_MAX = 16 };

struct metrics_label {
    struct bytes name;
    struct bytes value; /* as written between the quotes, still escaped */
};

/* Borrows from the text. */
struct metrics_line {
    struct bytes name;
    struct metrics_label labels[METRICS_TEXT_LABELS_MAX]; /* further labels are dropped */
    size_t label_count;
    double value;
};

/* Reads the next sample and moves *text past it. Skips comments and malformed lines. Returns false at the
 * end. */
bool metrics_text_next(struct bytes *text, struct metrics_line *line);
/* The label's value; empty if there is no such label. */
struct bytes metrics_label(const struct metrics_line *line, const char *name);

#endif
