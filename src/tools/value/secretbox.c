/* As in Bernstein's "Salsa20 specification" and "Cryptography in NaCl". */
#include "tools/value/secretbox.h"

#include <endian.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>

enum { NONCE = 24, TAG = 16, INPUT = 16, WORDS = 16, BLOCK = 64, DOUBLE_ROUNDS = 10 };

static uint32_t word_at(const uint8_t *bytes, size_t index)
{
    uint32_t word;
    memcpy(&word, bytes + 4 * index, sizeof(word));
    return le32toh(word);
}

static void put_word(uint8_t *bytes, size_t index, uint32_t word)
{
    word = htole32(word);
    memcpy(bytes + 4 * index, &word, sizeof(word));
}

static void lay_out(uint32_t state[WORDS], const uint8_t key[SECRETBOX_KEY], const uint8_t input[INPUT])
{
    for (size_t i = 0; i < 4; i++) {
        state[5 * i] = word_at((const uint8_t *)"expand 32-byte k", i);
        state[1 + i] = word_at(key, i);
        state[6 + i] = word_at(input, i);
        state[11 + i] = word_at(key, 4 + i);
    }
}

static void mix(uint32_t state[WORDS])
{
    static const uint8_t quarters[8][4] = {{0, 4, 8, 12}, {5, 9, 13, 1}, {10, 14, 2, 6}, {15, 3, 7, 11},
                                           {0, 1, 2, 3},  {5, 6, 7, 4},  {10, 11, 8, 9}, {15, 12, 13, 14}};
    static const unsigned shifts[4] = {7, 9, 13, 18};
    for (size_t round = 0; round < 8 * (size_t)DOUBLE_ROUNDS; round++) {
        const uint8_t *at = quarters[round % 8];
        for (size_t i = 0; i < 4; i++) {
            uint32_t sum = state[at[i]] + state[at[(i + 3) % 4]];
            state[at[(i + 1) % 4]] ^= sum << shifts[i] | sum >> (32 - shifts[i]);
        }
    }
}

/* HSalsa20. */
static void derive_key(uint8_t derived[SECRETBOX_KEY], const uint8_t key[SECRETBOX_KEY],
                       const uint8_t nonce[NONCE])
{
    uint32_t state[WORDS];
    lay_out(state, key, nonce);
    mix(state);
    for (size_t i = 0; i < 4; i++) {
        put_word(derived, i, state[5 * i]);
        put_word(derived, 4 + i, state[6 + i]);
    }
}

static void stream_block(uint8_t block[BLOCK], const uint8_t key[SECRETBOX_KEY], const uint8_t nonce[NONCE],
                         uint64_t number)
{
    uint8_t input[INPUT];
    uint32_t start[WORDS], state[WORDS];
    memcpy(input, nonce + INPUT, NONCE - INPUT);
    le64_put(input + (NONCE - INPUT), number);
    lay_out(start, key, input);
    memcpy(state, start, sizeof(state));
    mix(state);
    for (size_t i = 0; i < WORDS; i++) put_word(block, i, state[i] + start[i]);
}

/* The stream begins with the key of the tag. The text is encrypted with what follows. */
bool secretbox_open(const uint8_t key[SECRETBOX_KEY], struct bytes box, struct buf *plain)
{
    if (box.size < NONCE + TAG) return false;
    struct bytes text = bytes_of(box.data + NONCE + TAG, box.size - NONCE - TAG);
    uint8_t derived[SECRETBOX_KEY], block[BLOCK], tag[TAG];
    derive_key(derived, key, box.data);
    stream_block(block, derived, box.data, 0);
    if (EVP_Q_mac(NULL, "POLY1305", NULL, NULL, NULL, block, SECRETBOX_KEY, text.data, text.size, tag, TAG,
                  NULL) == NULL ||
        CRYPTO_memcmp(tag, box.data + NONCE, TAG) != 0)
        return false;
    for (size_t i = 0, at = SECRETBOX_KEY; i < text.size; i++, at++) {
        if (at % BLOCK == 0) stream_block(block, derived, box.data, at / BLOCK);
        buf_append_byte(plain, text.data[i] ^ block[at % BLOCK]);
    }
    return true;
}
