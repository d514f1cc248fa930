/* inflight: the memory of the requests and responses that are under way on a client's connection.
 *
 *     a request    is claimed before it is read, and released when its call ends
 *     a response   is claimed by whoever builds it, and then counts here until the kernel has it
 *
 * Each direction has its own part of the budget (base/budget.h). Otherwise waiting requests could take the memory
 * that their own responses need. Small responses have a third part, so that they never wait for a long list.
 *
 * A connection is closed if it holds memory that another one waits for, and for five seconds has hardly read its
 * responses or sent the requests that it has announced.
 *
 * Loop thread only, unless a function says otherwise.
 */
#ifndef NET_INFLIGHT_H
#define NET_INFLIGHT_H

#include "base/budget.h"
#include "base/log.h"
#include "base/metrics.h"

struct inflight;
struct transport;

/* Shared by all loops. */
struct inflight_budget {
    struct budget requests, responses, small_responses;
    size_t for_events;          /* bytes for watch events, which the node counts itself (watch/watch.h) */
    atomic_size_t wide_windows; /* the bytes that inflight_widen has granted */
    metric_counter evictions;
    const struct logger *logger;
};

/* Divides `bytes` among the parts of `budget`, which must be zeroed. If `bytes` is 0, the size follows from
 * the memory that the process may use. Half of that memory is the largest response (responses.largest). */
void inflight_budget_init(struct inflight_budget *budget, uint64_t bytes, const struct logger *logger);

/* Returns a reference to the connection's state, which outlives the transport. The first call decides who its client
 * is: all connections with the same host, certificate name and user agent. */
struct inflight *inflight_of(struct transport *transport, struct inflight_budget *budget, struct bytes agent)
    __attribute__((returns_nonnull, warn_unused_result));
/* These two accept NULL. */
struct inflight *inflight_ref(struct inflight *inflight);
void inflight_unref(struct inflight *inflight);
/* Called by transport_closed: releases the connection's unsent responses and the transport's reference. */
void inflight_close(struct inflight *inflight);
/* Identifies the connection's client by a hash of its host, certificate name and user agent; never 0. */
uint32_t inflight_client(const struct inflight *inflight);

/* ---- requests ---- */

/* The memory claim of one request. Embed it, zeroed, in the state of a call. */
struct inflight_request {
    struct budget_claim claim;
    /* Called when a claim that had to wait is granted. It must only schedule the reading, because it may not
     * call the functions below. */
    void (*on_granted)(struct inflight_request *request);
    bool is_arriving;
};

/* Returns true if the request may be read now; otherwise on_granted follows. `kind` as for budget_claim. */
bool inflight_claim(struct inflight *inflight, struct inflight_request *request, size_t size, uint64_t kind)
    __attribute__((warn_unused_result));
/* Sets the claim to `size` bytes once the request has arrived; 0 releases it. Does nothing if the request was
 * never claimed. */
void inflight_settle(struct inflight_request *request, size_t size);

/* Asks whether the connection may have a flow-control window of `window` bytes; granted at most once per
 * connection. A client can send that much without a claim, so the sum of all granted windows is limited to
 * the budget for requests. */
bool inflight_widen(struct inflight *inflight, size_t window) __attribute__((warn_unused_result));

/* ---- responses ---- */

/* The account in which to claim the connection's responses. For the one thread that builds them. */
struct budget_account *inflight_responses(struct inflight *inflight) __attribute__((returns_nonnull));
/* Counts a response of `size` bytes that is being passed to the connection, until it has been sent. */
void inflight_send(struct inflight *inflight, size_t size);
/* A response that was counted by inflight_send, but is passed to the connection piece by piece, stays counted between
 * these two calls. */
void inflight_begin_pieces(struct inflight *inflight, size_t size);
void inflight_end_pieces(struct inflight *inflight, size_t size);

#endif
