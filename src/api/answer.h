/* answer: which requests can have a large answer, and how large. Members and the proxy limit these calls.
 *
 * `request` is the decoded request of the method. All functions are pure.
 */
#ifndef API_ANSWER_H
#define API_ANSWER_H

#include "api/method.h"
#include "base/bytes.h"

#include "rpc.pb-c.h"

struct arena;

enum answer_kind {
    ANSWER_SMALL,
    /* The next two change nothing, so an answer may be dropped and asked for again. */
    ANSWER_OF_READ, /* ranges, and transactions that have nothing else */
    ANSWER_OF_LIST, /* leases, the keys of a lease, users, roles, permissions */
    ANSWER_OF_WRITE /* a write of keys. It may return previous values and the results of ranges */
};

/* Whether the functions below look at the request of this method; otherwise it may be NULL. */
bool answer_depends_on_request(enum api_method_id method);
/* Classifies the response that a unary request will get. */
enum answer_kind answer_kind_of(enum api_method_id method, const void *request);
static inline bool answer_is_repeatable(enum answer_kind kind)
{
    return kind == ANSWER_OF_READ || kind == ANSWER_OF_LIST;
}

/* The number of items in an encoded answer of kind ANSWER_OF_LIST. */
uint64_t answer_list_length(enum api_method_id method, struct bytes answer);

/* ---- ANSWER_OF_WRITE ---- */

/* The most keys that the answer can contain; at least UINT32_MAX if the request does not limit them. */
uint64_t answer_most_keys(enum api_method_id method, const void *request);
/* An upper bound of the bytes that the ranges of a transaction return of its own puts. */
uint64_t answer_read_back(enum api_method_id method, const void *request);
/* Estimates the memory to reserve for a write's response before applying it; 0 if the response has no keys. */
size_t answer_reserve(enum api_method_id method, const void *request);
/* A transaction that only reads the keys that the write would return, from the data before the write. It has
 * the ranges of both branches of nested transactions, and borrows from the request. */
const Etcdserverpb__TxnRequest *answer_trial(enum api_method_id method, const void *request,
                                             struct arena *arena);

#endif
