/* answer: the result of a request as a line of text. The checker compares the answer that a client received
 * with the one that it should have received, and prints both if they differ.
 *
 *     put r12 (k01@9c9v1 "c3.4")      revision in the header; previous state, if requested
 *     delete r12 2                    number of deleted keys, then their previous states, if requested
 *     range r12 3 more k01@12c9v2 "c4.7" ...
 *     txn yes {put r12; range r12 1 k01@12c9v2 "c4.7"; txn no {}}
 *
 * A key is shown as name@mod revision, c(reate revision), v(ersion), l(ease) if it has one, and its value
 * if requested. Headers are included only inside transactions: otherwise the checker compares their
 * revisions separately.
 */
#ifndef TESTS_SIM_ANSWER_H
#define TESTS_SIM_ANSWER_H

#include "base/buf.h"

#include "rpc.pb-c.h"

/* A key in an answer. */
struct sim_shown {
    struct bytes key;
    int64_t modified, created, version, lease;
    struct bytes value;
    bool without_value; /* keys_only */
};

void sim_answer_key(struct buf *out, const struct sim_shown *shown);

/* Omits `revision` if it is 0, and the previous state if `previous` is NULL. */
void sim_answer_put(struct buf *out, int64_t revision, const struct sim_shown *previous);
void sim_answer_delete(struct buf *out, int64_t revision, int64_t deleted);
void sim_answer_range(struct buf *out, int64_t revision, int64_t count, bool more);

/* The same for responses. Inside transactions, these include the revisions in the headers. */
void sim_answer_of_put(struct buf *out, const Etcdserverpb__PutResponse *response);
void sim_answer_of_delete(struct buf *out, const Etcdserverpb__DeleteRangeResponse *response);
void sim_answer_of_range(struct buf *out, const Etcdserverpb__RangeResponse *response, bool keys_only);
/* Whether the transaction is just one range. It is shown as that range, because entries nest some of a request's
 * ranges (node/propose.c). */
bool sim_answer_is_one_range(const Etcdserverpb__TxnRequest *request);
/* The request tells which ranges were for keys only. */
void sim_answer_of_txn(struct buf *out, const Etcdserverpb__TxnRequest *request,
                       const Etcdserverpb__TxnResponse *response);

#endif
