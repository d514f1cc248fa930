#include "flight/allowance.h"

double allowance_spent(struct allowance *allowance, int64_t now, int64_t period)
{
    if (now > allowance->at) allowance->spent -= (double)(now - allowance->at) / (double)period;
    if (allowance->spent < 0) allowance->spent = 0;
    allowance->at = now;
    return allowance->spent;
}

struct allowance_topic *allowance_of_topic(struct allowance_topics *topics, uint32_t topic, int64_t now,
                                           int64_t period)
{
    struct allowance_topic *lightest = topics->rows;
    for (struct allowance_topic *row = topics->rows; row < topics->rows + ALLOWANCE_TOPICS; row++) {
        double spent = allowance_spent(&row->allowance, now, period);
        if (row->topic == topic) return row;
        if (spent < lightest->allowance.spent) lightest = row;
    }

    lightest->topic = topic;
    lightest->refused = 0;
    return lightest;
}
