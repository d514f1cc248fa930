/* The only function of text.h that needs OpenSSL. It has its own file, because the browser's build leaves it out. */
#include "base/text.h"

#include <assert.h>
#include <limits.h>
#include <openssl/evp.h>

void text_base64(struct buf *out, struct bytes bytes)
{
    size_t size = (bytes.size + 2) / 3 * 4;
    assert(size < INT_MAX);
    EVP_EncodeBlock(buf_reserve(out, size + 1), bytes.data, (int)bytes.size); /* it adds a zero byte */
    out->size += size;
}
