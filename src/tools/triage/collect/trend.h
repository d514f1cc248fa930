/* trend: detects whether a value in a member's metrics keeps rising. Every finding that something grows or
 * piles up uses this test, so that a single jump, noise or a restart is not mistaken for growth. */
#ifndef TOOLS_TRIAGE_COLLECT_TREND_H
#define TOOLS_TRIAGE_COLLECT_TREND_H

#include "tools/triage/collect/model.h"

/* The recent rise of a value. All fields are zero if the value is not rising. */
struct trend {
    size_t steps;   /* the number of scrapes in which the value rose */
    int64_t span;   /* time from the scrape before the first rise to the newest scrape */
    size_t scrapes; /* the number of scrapes within `span` */
    double rate;    /* the value's increase per second over `span` */
};

/* Returns the trend of a field of struct scrape. An increase of at most `least` per second does not count as
 * a rise. */
#define TREND(member, field, least) trend_of(member, offsetof(struct scrape, field), least)
struct trend trend_of(const struct model_member *member, size_t offset, double least);

#endif
