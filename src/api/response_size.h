/* response_size: which requests can have a large response, and how large. Members and the proxy limit these calls.
 *
 * `request` is the decoded request of the method. All functions are pure.
 */
#ifndef API_RESPONSE_SIZE_H
#define API_RESPONSE_SIZE_H

#include "api/method.h"
#include "base/bytes.h"

#include "rpc.pb-c.h"

struct arena;

enum response_kind {
    RESPONSE_SMALL,
    /* Reads and lists change nothing, so their response may be dropped and requested again. */
    RESPONSE_OF_READ, /* a Range, or a transaction with only ranges */
    RESPONSE_OF_LIST, /* a list of leases, a lease's keys, users, roles or permissions */
    RESPONSE_OF_WRITE /* a write of keys. It may return previous values and the results of ranges */
};

/* Whether the functions below need the request for this method. If not, `request` may be NULL. */
bool response_depends_on_request(enum api_method_id method);
/* Classifies the response that a unary request will get. */
enum response_kind response_kind_of(enum api_method_id method, const void *request);
static inline bool response_is_repeatable(enum response_kind kind)
{
    return kind == RESPONSE_OF_READ || kind == RESPONSE_OF_LIST;
}

/* The number of items in an encoded response of kind RESPONSE_OF_LIST. */
uint64_t response_list_length(enum api_method_id method, struct bytes response);

/* ---- bounding the response of a write (RESPONSE_OF_WRITE) ---- */

/* The most keys that the response can contain; at least UINT32_MAX if the request does not limit them. */
uint64_t response_max_keys(enum api_method_id method, const void *request);
/* The most operations that can return keys. */
uint64_t response_read_count(enum api_method_id method, const void *request);
/* Returns an upper bound on the bytes that a transaction puts and then reads back with its own ranges. */
uint64_t response_read_back_bytes(enum api_method_id method, const void *request);
/* Estimates the memory to reserve for a write's response before applying it; 0 if the response has no keys. */
size_t response_bytes_to_reserve(enum api_method_id method, const void *request);
/* Builds a read-only transaction that reads the keys which the write would return, so that the response can
 * be measured before the write runs. It includes the ranges of both branches of nested transactions, and
 * points into `request`. */
const Etcdserverpb__TxnRequest *response_trial_txn(enum api_method_id method, const void *request,
                                                   struct arena *arena);

#endif
