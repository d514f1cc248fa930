#include "base/crc32c.h"

#include <stdbool.h>
#include <string.h>

#define CASTAGNOLI_REFLECTED 0x82F63B78u

static uint32_t table[8][256];

static uint32_t shift_bit(uint32_t crc)
{
    return crc >> 1 ^ ((crc & 1) != 0 ? CASTAGNOLI_REFLECTED : 0);
}

/* Tables for slicing-by-8: table[k][b] is the checksum of byte b followed by k zero bytes. */
static void slicing_table_fill(void)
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
enum {
    LANE = 256,
    THREE_LANES = 3 * LANE,
    CACHE_LINE = 64,
    LONG_SIZE = 4096,        /* data of this size tends to come from memory, and to be followed by more */
    AHEAD = 2 * THREE_LANES, /* bytes between those being summed and those being prefetched */
};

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

/* The processor does not foresee the lanes' order of reading. A prefetch never faults, so it may pass the end. */
static inline __attribute__((always_inline)) void prefetch_lanes(uintptr_t at)
{
#pragma GCC unroll 12
    for (size_t offset = 0; offset < THREE_LANES; offset += CACHE_LINE)
        __builtin_prefetch((void *)(at + offset));
}

__attribute__((target(CRC_TARGET))) static uint32_t update_native(uint32_t crc, const uint8_t *at,
                                                                  size_t size)
{
    const bool is_long = size >= LONG_SIZE;
    for (; size >= THREE_LANES; at += THREE_LANES, size -= THREE_LANES) {
        if (is_long) prefetch_lanes((uintptr_t)at + AHEAD);
        crc = update_lanes(crc, at);
    }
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

/* ---- Combining. A checksum is a polynomial whose highest bit stands for x^0. ---- */

/* Multiplies without carries. Each integer product uses only every fourth bit of its factors, so its carries fall into
 * bits that are masked out. */
static uint64_t multiply_carryless(uint32_t a, uint32_t b)
{
    const uint64_t every_fourth = UINT64_C(0x1111111111111111);
    uint64_t product = 0;
#pragma GCC unroll 4
    for (unsigned bit = 0; bit < 4; bit++) {
        uint64_t sum = 0;
#pragma GCC unroll 4
        for (unsigned i = 0; i < 4; i++) sum ^= (a & every_fourth << i) * (b & every_fourth << (bit - i) % 4);
        product |= sum & every_fourth << bit;
    }
    return product;
}

/* Multiplies modulo Castagnoli's polynomial. */
static uint32_t multiply(uint32_t a, uint32_t b)
{
    uint64_t product = multiply_carryless(a, b) << 1;
    uint32_t excess = (uint32_t)product; /* the terms from x^32 on */
    return (uint32_t)(product >> 32) ^ table[3][excess & 255] ^ table[2][excess >> 8 & 255] ^
           table[1][excess >> 16 & 255] ^ table[0][excess >> 24];
}

/* Each further byte multiplies the previous checksum by x^8. after_bytes[i] is the factor for i bytes, and
 * after_power[i] for 2^i bytes. So most rows need a single multiplication. */
enum { SHORT_SIZES = 4096 };
static uint32_t after_bytes[SHORT_SIZES], after_power[64];

static void __attribute__((constructor)) tables_fill(void)
{
    slicing_table_fill();
    after_bytes[0] = UINT32_C(1) << 31;
    for (size_t i = 1; i < SHORT_SIZES; i++)
        after_bytes[i] = update_portable(after_bytes[i - 1], &(uint8_t){0}, 1);
    after_power[0] = after_bytes[1];
    for (size_t i = 1; i < 64; i++) after_power[i] = multiply(after_power[i - 1], after_power[i - 1]);
}

uint32_t crc32c_combine(uint32_t previous, uint32_t of_data, size_t size)
{
    previous = multiply(previous, after_bytes[size % SHORT_SIZES]);
    for (size -= size % SHORT_SIZES; size != 0; size &= size - 1)
        previous = multiply(previous, after_power[__builtin_ctzll(size)]);
    return previous ^ of_data;
}
