/* names: parses the hexadecimal file names of WAL segments and snapshots. Private to wal and member. */
#ifndef WAL_NAMES_H
#define WAL_NAMES_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

enum { NAMES_HEX_SIZE = 16 };

/* Parses exactly 16 lower-case digits at the start of `text`. */
static inline bool names_parse_hex(const char *text, uint64_t *value)
{
    *value = 0;
    for (int i = 0; i < NAMES_HEX_SIZE; i++) {
        char c = text[i];
        unsigned digit;
        if (c >= '0' && c <= '9')
            digit = (unsigned)(c - '0');
        else if (c >= 'a' && c <= 'f')
            digit = (unsigned)(c - 'a') + 10;
        else
            return false;
        *value = *value << 4 | digit;
    }
    return true;
}

/* Parses "%016x-%016x" followed by the suffix and nothing else. */
static inline bool names_parse_pair(const char *name, const char *suffix, uint64_t *first, uint64_t *second)
{
    return names_parse_hex(name, first) && name[NAMES_HEX_SIZE] == '-' &&
           names_parse_hex(name + NAMES_HEX_SIZE + 1, second) &&
           strcmp(name + 2 * NAMES_HEX_SIZE + 1, suffix) == 0;
}

#endif
