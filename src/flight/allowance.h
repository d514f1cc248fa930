/* token_bucket: rate limits for the flight recorder, so that a flood of events or samples cannot use up its disk space.
 *
 * A bucket counts the tokens that are spent, and refills with time. The caller adds to `spent` and compares it with its
 * own burst size. */
#ifndef FLIGHT_ALLOWANCE_H
#define FLIGHT_ALLOWANCE_H

#include <stdint.h>

enum { ALLOWANCE_TOPICS = 128 };

/* All zeros is a full bucket. */
struct allowance {
    double spent;
    int64_t at; /* the time of the last refill, in nanoseconds */
};

/* Gives back one token for each `period` that has passed, and returns how many are still spent. The clock may step. */
double allowance_spent(struct allowance *allowance, int64_t now, int64_t period);

/* A bucket for each topic. A topic is a number that all repetitions of an event share. Zero-initialised means empty. */
struct allowance_topics {
    struct allowance_topic {
        uint32_t topic;
        struct allowance allowance;
        uint64_t refused; /* the caller may count dropped events here */
    } rows[ALLOWANCE_TOPICS];
};

/* Returns the topic's row, brought up to date. A new topic takes over the row that has spent least, with its debt, so
 * that a flood of ever new topics has a limit, too. */
struct allowance_topic *allowance_of_topic(struct allowance_topics *topics, uint32_t topic, int64_t now,
                                           int64_t period) __attribute__((returns_nonnull));

#endif
