/* digest: a checksum of a set that is kept up to date as the set changes.
 *
 * It is the sum of digest_of(element) over all elements, so their order does not matter, and an element is removed by
 * subtraction. Members compare digests, so the function must never change. It detects accidents, not forgeries. */
#ifndef BASE_DIGEST_H
#define BASE_DIGEST_H

#include <stdint.h>

/* Hashes one element by spreading its bits, as SplitMix64 does. The plain sums of similar numbers would be
 * equal too often. */
static inline uint64_t digest_of(uint64_t element)
{
    element = (element ^ element >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    element = (element ^ element >> 27) * UINT64_C(0x94d049bb133111eb);
    return element ^ element >> 31;
}

/* Like digest_of, for an element with two parts, of which the first may be a digest. */
static inline uint64_t digest_of_pair(uint64_t first, uint64_t second)
{
    return digest_of(digest_of(first + 1) + second);
}

#endif
