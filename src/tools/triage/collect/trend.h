/* trend: whether a number in a member's metrics keeps rising. Every claim that something grows or piles up rests on
 * this, so that neither one jump, nor noise, nor a restart is taken for growth. */
#ifndef TOOLS_TRIAGE_COLLECT_TREND_H
#define TOOLS_TRIAGE_COLLECT_TREND_H

#include "tools/triage/collect/model.h"

/* All zeros: the number does not rise now. */
struct trend {
    size_t steps;   /* how many scrapes saw it rise */
    int64_t span;   /* from before the first of those until the newest scrape */
    size_t scrapes; /* how many were made in that span */
    double rate;    /* its gain per second over that span */
};

/* The trend of a field of struct scrape. A gain of at most `least` a second is a pause. */
#define TREND(member, field, least) trend_of(member, offsetof(struct scrape, field), least)
struct trend trend_of(const struct model_member *member, size_t offset, double least);

#endif
