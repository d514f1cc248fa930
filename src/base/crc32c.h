/* crc32c: the Castagnoli CRC used in WAL records, .snap files and HashKV.
 *
 * crc32c(0, "") is 0, and crc32c(crc32c(0, a), b) equals crc32c(0, ab). Uses the processor's instruction
 * if available.
 */
#ifndef BASE_CRC32C_H
#define BASE_CRC32C_H

#include <stddef.h>
#include <stdint.h>

uint32_t crc32c(uint32_t previous, const void *data, size_t size);

/* What crc32c(previous, data, size) returns, if `of_data` is crc32c(0, data, size). It takes about as long as reading
 * a hundred bytes. */
uint32_t crc32c_combine(uint32_t previous, uint32_t of_data, size_t size);

#endif
