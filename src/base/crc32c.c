#include "base/crc32c.h"

#include <string.h>

#define CASTAGNOLI_REFLECTED 0x82F63B78u

static uint32_t table[8][256];

static uint32_t shift_bit(uint32_t crc)
{
    return crc >> 1 ^ ((crc & 1) != 0 ? CASTAGNOLI_REFLECTED : 0);
}

/* Tables for slicing-by-8: table[k][b] is the checksum of byte b followed by k zero bytes. */
static void __attribute__((constructor)) table_fill(void)
{
    for (uint32_t byte = 0; byte < 256; byte++) {
        uint32_t crc = byte;
        for (int bit = 0; bit < 8; bit++) crc = shift_bit(crc);
        table[0][byte] = crc;
    }
    for (int k = 1; k < 8; k++)
        for (int byte = 0; byte < 256; byte++)
            table[k][byte] = table[k - 1][byte] >> 8 ^ table[0][table[k - 1][byte] & 255];
}

static uint32_t update_portable(uint32_t crc, const uint8_t *at, size_t size)
{
    for (; size >= 8; at += 8, size -= 8) {
        uint64_t word = 0;
        for (int i = 7; i >= 0; i--) word = word << 8 | at[i];
        word ^= crc;
        crc = 0;
        for (int i = 0; i < 8; i++) crc ^= table[7 - i][word >> (8 * i) & 255];
    }
    for (; size > 0; at++, size--) crc = table[0][(crc ^ *at) & 255] ^ crc >> 8;
    return crc;
}

/* The processor's own instructions, which not every model has. */
#if defined(__x86_64__)
#include <nmmintrin.h>
#define CRC_TARGET         "sse4.2"
#define CRC_IS_SUPPORTED() __builtin_cpu_supports("sse4.2")
#define CRC_WORD           _mm_crc32_u64
#define CRC_BYTE           _mm_crc32_u8
#elif defined(__aarch64__) && defined(__AARCH64EL__)
#include <sys/auxv.h>
#define CRC_IS_SUPPORTED() ((getauxval(AT_HWCAP) & HWCAP_CRC32) != 0)
#ifdef __clang__
#define CRC_TARGET "crc"
#define CRC_WORD   __builtin_arm_crc32cd
#define CRC_BYTE   __builtin_arm_crc32cb
#else
#include <arm_acle.h>
#define CRC_TARGET "+crc"
#define CRC_WORD   __crc32cd
#define CRC_BYTE   __crc32cb
#endif
#endif

#ifdef CRC_TARGET
enum { LANE = 256, THREE_LANES = 3 * LANE };

/* after_lane[k][b]: what a checksum with b as its byte k becomes after LANE zero bytes. */
static uint32_t after_lane[4][256];

static void __attribute__((constructor)) after_lane_fill(void)
{
    uint32_t crc = UINT32_C(1) << 31;
    for (int step = 0; step < 8 * LANE; step++) crc = shift_bit(crc);
    for (int bit = 31; bit >= 0; bit--, crc = shift_bit(crc))
        for (int byte = 0; byte < 256; byte++)
            if ((byte >> bit % 8 & 1) != 0) after_lane[bit / 8][byte] ^= crc;
}

static uint32_t skip_lane(uint32_t crc)
{
    return after_lane[0][crc & 255] ^ after_lane[1][crc >> 8 & 255] ^ after_lane[2][crc >> 16 & 255] ^
           after_lane[3][crc >> 24];
}

/* The instruction takes three cycles, but a new one can begin in each. So three parts are summed side by side. */
__attribute__((target(CRC_TARGET))) static uint32_t update_lanes(uint32_t crc, const uint8_t *at)
{
    __typeof__(CRC_WORD(0, 0)) lanes[3] = {crc, 0, 0};
#pragma GCC unroll 4
    for (size_t offset = 0; offset < LANE; offset += 8) {
#pragma GCC unroll 3
        for (size_t i = 0; i < 3; i++) {
            uint64_t word;
            memcpy(&word, at + i * LANE + offset, 8);
            lanes[i] = CRC_WORD(lanes[i], word);
        }
    }
    return skip_lane(skip_lane((uint32_t)lanes[0]) ^ (uint32_t)lanes[1]) ^ (uint32_t)lanes[2];
}

__attribute__((target(CRC_TARGET))) static uint32_t update_native(uint32_t crc, const uint8_t *at,
                                                                  size_t size)
{
    for (; size >= THREE_LANES; at += THREE_LANES, size -= THREE_LANES) crc = update_lanes(crc, at);
    __typeof__(CRC_WORD(0, 0)) wide = crc;
#pragma GCC unroll 8
    for (size_t words = size / 8; words > 0; words--, at += 8) {
        uint64_t word;
        memcpy(&word, at, 8);
        wide = CRC_WORD(wide, word);
    }
    crc = (uint32_t)wide;
    for (size %= 8; size > 0; at++, size--) crc = CRC_BYTE(crc, *at);
    return crc;
}
#endif

uint32_t crc32c(uint32_t previous, const void *data, size_t size)
{
#ifdef CRC_TARGET
    if (CRC_IS_SUPPORTED()) return ~update_native(~previous, data, size);
#endif
    return ~update_portable(~previous, data, size);
}

/* Multiplies two polynomials modulo Castagnoli's. The highest bit stands for x^0. */
static uint32_t multiply(uint32_t a, uint32_t b)
{
    uint32_t product = 0;
    for (; a != 0; a <<= 1, b = shift_bit(b)) product ^= b & -(a >> 31);
    return product;
}

/* Each further byte multiplies the previous checksum by x^8. after_bytes[i] is the factor for 2^i bytes. */
static uint32_t after_bytes[64];

static void __attribute__((constructor)) after_bytes_fill(void)
{
    after_bytes[0] = UINT32_C(1) << (31 - 8);
    for (size_t i = 1; i < 64; i++) after_bytes[i] = multiply(after_bytes[i - 1], after_bytes[i - 1]);
}

uint32_t crc32c_combine(uint32_t previous, uint32_t of_data, size_t size)
{
    for (; size != 0; size &= size - 1) previous = multiply(previous, after_bytes[__builtin_ctzll(size)]);
    return previous ^ of_data;
}
