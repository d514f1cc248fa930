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
    /* Reads and lists change nothing, so their response may be dropped and requested again. */
    ANSWER_OF_READ, /* ranges, and transactions that have nothing else */
    ANSWER_OF_LIST, /* leases, the keys of a lease, users, roles, permissions */
    ANSWER_OF_WRITE /* a write of keys. It may return previous values and the results of ranges */
};

/* Whether the functions below need the request for this method. If not, `request` may be NULL. */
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
/* Returns an upper bound on the bytes that a transaction puts and then reads back with its own ranges. */
uint64_t answer_read_back(enum api_method_id method, const void *request);
/* Estimates the memory to reserve for a write's response before applying it; 0 if the response has no keys. */
size_t answer_reserve(enum api_method_id method, const void *request);
/* Builds a read-only transaction for the keys that the write would return, to run before the write. It
 * includes the ranges of both branches of nested transactions, and points into `request`. */
const Etcdserverpb__TxnRequest *answer_trial(enum api_method_id method, const void *request,
                                             struct arena *arena);

#endif
