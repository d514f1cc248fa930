#include "tools/triage/collect/trend.h"

#include <math.h>
#include <sys/param.h>

static double value_at(const struct scrape *scrape, size_t offset)
{
    return *(const double *)(const void *)((const char *)scrape + offset);
}

/* Walks back through the scrapes as long as at least every third one shows a rise. A rise counts only if it
 * starts below all later values. The newest scrape need not show a rise, since a database's size changes only
 * with a commit. */
struct trend trend_of(const struct model_member *member, size_t offset, double least)
{
    const struct scrape *now = model_scrape(member, 0);
    struct trend trend = {.steps = 0};
    double lowest = value_at(now, offset);

    for (size_t age = 1;
         member->has_metrics && age < member->scrape_count && age <= MAX(2, 3 * trend.steps + 1); age++) {
        const struct scrape *then = model_scrape(member, age);
        double value = value_at(then, offset),
               seconds = (double)(model_scrape(member, age - 1)->at - then->at) / 1e9;
        if (fabs(then->started - now->started) > 1 || seconds <= 0) break;
        if (lowest - value > least * seconds) {
            trend.steps++;
            trend.scrapes = age;
            trend.span = now->at - then->at;
            trend.rate = scrape_rate(value, value_at(now, offset), trend.span);
        }
        lowest = fmin(lowest, value);
    }
    return trend;
}
