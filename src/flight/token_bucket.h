/* token_bucket: rate limits for the flight recorder, so that a flood of events or samples cannot use up its disk space.
 *
 * A bucket counts the tokens that are spent, and refills with time. The caller adds to `spent` and compares it with its
 * own burst size. */
#ifndef FLIGHT_TOKEN_BUCKET_H
#define FLIGHT_TOKEN_BUCKET_H

#include <stdint.h>

enum { TOPIC_BUCKETS_MAX = 128 };

/* All zeros is a full bucket. */
struct token_bucket {
    double spent;
    int64_t at; /* the time of the last refill, in nanoseconds */
};

/* Refills one token for each `period` that has passed, and returns how many are still spent. Tolerates jumps
 * of the clock. */
double token_bucket_spent(struct token_bucket *bucket, int64_t now, int64_t period);

/* A bucket for each topic. A topic is a number that all repetitions of an event share. Zero-initialised means empty. */
struct topic_buckets {
    struct topic_bucket {
        uint32_t topic;
        struct token_bucket bucket;
        uint64_t refused; /* the caller may count dropped events here */
    } rows[TOPIC_BUCKETS_MAX];
};

/* Returns the topic's row, with its bucket refilled. A new topic replaces the row with the fewest spent
 * tokens and inherits that count, so a flood of distinct topics is limited too. */
struct topic_bucket *token_bucket_of_topic(struct topic_buckets *topics, uint32_t topic, int64_t now,
                                           int64_t period) __attribute__((returns_nonnull));

#endif
