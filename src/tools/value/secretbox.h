/* secretbox: opens NaCl's crypto_secretbox. OpenSSL has its Poly1305, but not its XSalsa20, which is too short
 * to link another library for. Private to src/tools/value. */
#ifndef TOOLS_VALUE_SECRETBOX_H
#define TOOLS_VALUE_SECRETBOX_H

#include "base/buf.h"

enum { SECRETBOX_KEY = 32 };

/* `box` is the nonce, the tag and the encrypted text. Appends the plain text if the tag is right. */
bool secretbox_open(const uint8_t key[SECRETBOX_KEY], struct bytes box, struct buf *plain);

#endif
