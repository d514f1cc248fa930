#include "flight/token_bucket.h"

double token_bucket_spent(struct token_bucket *bucket, int64_t now, int64_t period)
{
    if (now > bucket->at) bucket->spent -= (double)(now - bucket->at) / (double)period;
    if (bucket->spent < 0) bucket->spent = 0;
    bucket->at = now;
    return bucket->spent;
}

struct topic_bucket *token_bucket_of_topic(struct topic_buckets *topics, uint32_t topic, int64_t now,
                                           int64_t period)
{
    struct topic_bucket *lightest = topics->rows;
    for (struct topic_bucket *row = topics->rows; row < topics->rows + TOPIC_BUCKETS_MAX; row++) {
        double spent = token_bucket_spent(&row->bucket, now, period);
        if (row->topic == topic) return row;
        if (spent < lightest->bucket.spent) lightest = row;
    }

    lightest->topic = topic;
    lightest->refused = 0;
    return lightest;
}
