/* key_pager: reads a range of keys in pages, all at the revision of the first page.
 *
 * The pager only prepares requests, so it suits blocking and asynchronous callers alike:
 *
 *     struct key_pager pager = key_pager_start(key, range_end, 0, 1000);
 *     while (pager.has_more) key_pager_advance(&pager, send(&pager.request));
 *     key_pager_deinit(&pager);
 */
#ifndef CLIENT_KEY_PAGER_H
#define CLIENT_KEY_PAGER_H

#include "base/buf.h"

#include "rpc.pb-c.h"

struct key_pager {
    Etcdserverpb__RangeRequest request; /* asks for the next page; the caller may change all but the key */
    bool has_more;
    struct buf key; /* owns request.key */
};

/* An empty key starts at the first key, and revision 0 is the current one. `range_end` must outlive the pager. */
struct key_pager key_pager_start(struct bytes key, struct bytes range_end, int64_t revision, int64_t limit);
void key_pager_deinit(struct key_pager *pager);
/* Moves past a page that has arrived. */
void key_pager_advance(struct key_pager *pager, const Etcdserverpb__RangeResponse *page);
/* Continues in another range, at the same revision. */
void key_pager_seek(struct key_pager *pager, struct bytes key, struct bytes range_end);
/* Sets the limit so that the next page has about 4 MiB, assuming values as large as those in `page`. The
 * limit grows at most fourfold, and not beyond `limit_max`. */
void key_pager_fit_limit(struct key_pager *pager, const Etcdserverpb__RangeResponse *page, int64_t limit_max);

#endif
