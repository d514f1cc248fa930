/* kv_dry_run: looks up the rows that a write would read, and changes nothing.
 *
 * A write cannot stop halfway to wait for the disk. A dry run under backend_set_residency tells in advance,
 * and all at once, which pages the write would not find in the page cache. If the dry run misses no page, the
 * write on the same state reads only cached pages. If it misses a row that a transaction compares, the branch
 * is still unknown, so the dry run must be repeated after the fetch.
 *
 * A dry run may look up more rows than the write reads. It reports no errors, because the write will meet
 * them too. */
#ifndef MVCC_KV_DRY_RUN_H
#define MVCC_KV_DRY_RUN_H

#include "mvcc/kv.h"

struct key_set;

struct kv_dry_run {
    struct kv *kv;
    bool answers; /* the write will have a response */
    /* Whether the caller reads this key's previous value once it has changed. NULL: never. */
    bool (*wants_previous)(void *context, struct bytes key);
    void *context;
    uint64_t changes;        /* private: how many keys the operations so far would have changed */
    struct key_set *deleted; /* private: the ranges that a transaction would have deleted so far */
};

void kv_dry_run_put(struct kv_dry_run *dry_run, const Etcdserverpb__PutRequest *request);
void kv_dry_run_delete(struct kv_dry_run *dry_run, const Etcdserverpb__DeleteRangeRequest *request);
void kv_dry_run_txn(struct kv_dry_run *dry_run, const Etcdserverpb__TxnRequest *request);
void kv_dry_run_revoke(struct kv_dry_run *dry_run, const struct bytes *keys, size_t count);

#endif
