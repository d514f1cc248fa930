#include "client/key_pager.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/number.h"

enum { PAGE_BYTES = 4 * 1024 * 1024, OVERHEAD_PER_KEY = 64, GROWTH_MAX = 4 };

struct key_pager key_pager_start(struct bytes key, struct bytes range_end, int64_t revision, int64_t limit)
{
    struct key_pager pager = {.request = ETCDSERVERPB__RANGE_REQUEST__INIT};
    pager.request.revision = revision;
    pager.request.limit = limit;
    key_pager_seek(&pager, key, range_end);
    return pager;
}

void key_pager_deinit(struct key_pager *pager)
{
    buf_deinit(&pager->key);
}

void key_pager_seek(struct key_pager *pager, struct bytes key, struct bytes range_end)
{
    buf_clear(&pager->key);
    buf_append_bytes(&pager->key, key.size > 0 ? key : KEY_OPEN_END);
    pager->request.key = message_binary(buf_bytes(&pager->key));
    pager->request.range_end = message_binary(range_end);
    pager->has_more = true;
}

void key_pager_advance(struct key_pager *pager, const Etcdserverpb__RangeResponse *page)
{
    if (pager->request.revision == 0 && page->header != NULL)
        pager->request.revision = page->header->revision;
    pager->has_more = page->more && page->n_kvs > 0;
    if (!pager->has_more) return;

    /* The smallest key after another one is that key with a zero byte appended. */
    buf_clear(&pager->key);
    buf_append_bytes(&pager->key, message_bytes(page->kvs[page->n_kvs - 1]->key));
    buf_append_byte(&pager->key, 0);
    pager->request.key = message_binary(buf_bytes(&pager->key));
}

void key_pager_fit_limit(struct key_pager *pager, const Etcdserverpb__RangeResponse *page, int64_t limit_max)
{
    size_t bytes = 1;
    for (size_t i = 0; i < page->n_kvs; i++)
        bytes += page->kvs[i]->key.len + page->kvs[i]->value.len + OVERHEAD_PER_KEY;

    int64_t fitting = (int64_t)((uint64_t)PAGE_BYTES * page->n_kvs / bytes);
    pager->request.limit = clamp_int64(min_int64(fitting, GROWTH_MAX * pager->request.limit), 1, limit_max);
}
