/* lease_table: what is known about each lease of the model: its time, its renewals and its keys.
 *
 * The model has only the ids, and each lease costs a request. So the view chooses which leases are asked for, and the
 * table says when they are due. It does no I/O (key_request.h). A zero-initialised table is empty. */
#ifndef TUI_DATA_LEASE_TABLE_H
#define TUI_DATA_LEASE_TABLE_H

#include "base/arena.h"
#include "tools/triage/collect/model.h"
#include "tui/data/key_request.h"

enum { LEASE_KEYS_KEPT = 200, LEASE_REQUESTS_MAX = 64 };

/* When a lease last got its whole TTL: by its grant, by a renewal, or from a new leader. */
struct lease_start {
    int64_t at;             /* estimated time of the start, to within a second; 0: not known */
    int64_t latest;         /* upper bound for the time of the start */
    uint64_t term;          /* the Raft term in which the start was observed */
    bool is_renewal;        /* the start is known to be a renewal */
    int64_t renewed_before; /* time of the previous renewal; 0: not known */
};

struct lease {
    int64_t id;
    bool is_listed;   /* the lease is in the model's list of leases */
    bool is_due;      /* lease_table_ask should request it again */
    bool is_searched; /* the lease has been read since lease_table_reload */
    bool answered;    /* the last request succeeded; otherwise `failure` may say why not */
    bool is_refused;
    char *failure;
    int64_t left, granted; /* seconds; `left` is negative if it has ended */
    int64_t at;            /* time of the last answer; all times are monotonic */
    struct lease_start start;
    size_t key_count;
    struct arena *arena;          /* holds the first LEASE_KEYS_KEPT keys, in ascending order */
    struct bytes *keys, searched; /* `searched` has the same keys as lines of text, for the filter */
};

struct lease_table {
    struct lease *leases; /* sorted by id; valid until lease_table_follow */
    size_t count;
    int64_t chosen; /* the lease that the user has selected, or 0; the view sets it */

    /* Private. */
    size_t listed_count;
    int64_t listed_at, unlisted;
    /* the lease of each request in flight, indexed by request id - 1; 0: free */
    int64_t asked[LEASE_REQUESTS_MAX];
    int64_t now, refused_at; /* times of the last refresh and the last refusal; 0: there was none */
    uint64_t access_generation;
};

void lease_table_deinit(struct lease_table *table);
/* Updates the table to the model's leases, and keeps what is known about them. `unlisted` is a further lease, which the
 * model may not have yet; or 0. */
void lease_table_follow(struct lease_table *table, const struct model *model, int64_t unlisted);
/* Returns the lease with this id, or NULL if it is not in the table. */
struct lease *lease_table_find(const struct lease_table *table, int64_t id);
/* Call this at each refresh. Marks the chosen lease as due, and each other lease well before its time runs
 * out. */
void lease_table_refresh(struct lease_table *table, const struct model *model);
/* Makes all leases due and not searched. */
void lease_table_reload(struct lease_table *table);

/* Makes a request for this lease, if it is due. */
bool lease_table_ask(struct lease_table *table, int64_t id, struct key_request *request);
/* Makes a request for the next lease that has not been searched. */
bool lease_table_search(struct lease_table *table, struct key_request *request);
void lease_table_answer(struct lease_table *table, const struct key_answer *answer);

/* How complete the list of lease ids is; and how far lease_table_search has got with the keys of all
 * leases. */
struct completeness lease_table_completeness(const struct lease_table *table, const struct model *model);
struct completeness lease_table_search_completeness(const struct lease_table *table,
                                                    const struct model *model);
/* Sets *left to the seconds left, counted down from the last answer. Returns false if there is no answer, or
 * if the seconds have run out, so that only a new answer can tell whether the lease still exists. */
bool lease_time_left(const struct lease *lease, int64_t now, int64_t *left);
/* The state of one lease's keys. */
struct completeness lease_completeness(const struct lease *lease, const struct model *model);

static inline bool lease_has_ended(const struct lease *lease)
{
    return lease->answered && lease->left < 0;
}

static inline size_t lease_keys_kept(const struct lease *lease)
{
    return lease->key_count < LEASE_KEYS_KEPT ? lease->key_count : LEASE_KEYS_KEPT;
}

#endif
