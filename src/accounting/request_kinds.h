/* request_kinds: a table of request costs by kind, in bounded memory. A kind is a method with a key prefix.
 *
 * A prefix has up to three levels: /registry/pods/default/. As the table fills up, it first refuses new prefixes of
 * three levels, then those of two and one. Their requests count under the next shorter prefix. After a refusal, at most
 * once a second, the table merges its lighter rows into shorter prefixes, to make room for a new heavy row. So the sum
 * for each method is always exact, and /jobs/ gets a row even if each job has a prefix of its own. */
#ifndef ACCOUNTING_REQUEST_KINDS_H
#define ACCOUNTING_REQUEST_KINDS_H

#include "accounting/meter.h"
#include "api/method.h"
#include "base/list.h"

enum { KIND_PREFIX_MAX = 96 };

/* Limits on the number of rows in the tables of request kinds. One client, such as an API server, may have
 * KIND_ROWS_PER_CLIENT rows. Once all clients together have KIND_ROWS_TOTAL, that limit drops to
 * KIND_ROWS_PER_CLIENT_WHEN_FULL. */
enum { KIND_ROWS_TOTAL = 8192, KIND_ROWS_PER_CLIENT = 1024, KIND_ROWS_PER_CLIENT_WHEN_FULL = 12 };

static inline size_t kinds_limit(size_t rows_of_all)
{
    return rows_of_all < KIND_ROWS_TOTAL ? KIND_ROWS_PER_CLIENT : KIND_ROWS_PER_CLIENT_WHEN_FULL;
}

struct kind {
    enum api_method_id method;
    bool has_keys;
    struct bytes prefix;
    /* These flags are not part of a row's identity. A row keeps a flag as long as all its requests had it. */
    bool has_single_keys; /* the request names a key, not a range */
    bool has_exact_key;   /* the request names a single key, which equals `prefix` */
};

/* Returns the kind of a request for this key range (api/keys.h). The prefix points into `key`. If the key has
 * no slash-terminated level, the prefix ends before its first digit. */
struct kind kind_of_keys(enum api_method_id method, struct bytes key, struct bytes range_end);
/* Returns the narrowest kind that covers the keys of both. Its prefix points into that of `first`. */
struct kind kind_covering_both(const struct kind *first, const struct kind *second);
/* Returns the kind with the last level of its prefix removed. The prefix must not be empty. */
struct kind kind_parent(struct kind kind);
/* Whether a table with `count` of at most `limit` rows accepts a new row for `kind`. Prefixes with more
 * levels are refused sooner. */
bool kind_has_room(const struct kind *kind, size_t count, size_t limit);

/* Like load_weight, but ignores the leases that are held, so that kinds are ranked by their current activity. */
double kind_weight(const struct load *part, const struct load *all);

struct kind_row {
    struct kind kind;
    struct meter meter;
    UT_hash_handle hh;
    uint8_t name[]; /* the kind, as the key of the table */
};

/* Zero-initialised means empty. */
struct kinds {
    struct kind_row *rows;
    uint64_t generation; /* changes when rows are freed */
    int64_t merged_at;   /* the second in which light rows were last merged */
    bool has_refused;    /* a new prefix was refused for lack of room since `merged_at` */
    bool is_approximate; /* a prefix was refused at some time, so its requests count under a shorter one */
};

void kinds_deinit(struct kinds *kinds);
static inline size_t kinds_count(const struct kinds *kinds)
{
    return HASH_COUNT(kinds->rows);
}
/* Whether a request of this kind can be counted in the row without changing the row's flags. */
static inline bool kind_row_fits(const struct kind_row *row, const struct kind *kind)
{
    const struct kind *own = &row->kind;
    return own->method == kind->method && own->has_keys == kind->has_keys &&
           own->has_single_keys <= kind->has_single_keys && own->has_exact_key <= kind->has_exact_key &&
           bytes_equal(own->prefix, kind->prefix);
}

/* Returns the row that counts requests of this kind, valid until kinds->generation changes. Once there are
 * `limit` rows, a new row is added only for a method's empty prefix. `now` is in nanoseconds. */
struct kind_row *kinds_row(struct kinds *kinds, const struct kind *kind, size_t limit, int64_t now)
    __attribute__((returns_nonnull));
/* Adds all rows of `kinds` to `sum`. */
void kinds_merge(struct kinds *sum, const struct kinds *kinds, size_t limit, int64_t now);
/* Returns the `limit` heaviest rows as protobuf messages. */
Cetcdpb__RequestKind **kinds_to_messages(const struct kinds *kinds, size_t limit, int64_t now,
                                         struct arena *arena, size_t *count);

#endif
