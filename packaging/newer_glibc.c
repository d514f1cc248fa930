/* Functions that Debian 13's static libraries expect of glibc, and that glibc 2.31 does not have: release.sh
 * links them in. */
#define _GNU_SOURCE
#include <stddef.h>
#include <stdlib.h>
#include <sys/random.h>

/* C23's versions also read binary numbers, which none of these libraries parses. */
long __isoc23_strtol(const char *text, char **end, int base)
{
    return strtol(text, end, base);
}

unsigned long __isoc23_strtoul(const char *text, char **end, int base)
{
    return strtoul(text, end, base);
}

long long __isoc23_strtoll(const char *text, char **end, int base)
{
    return strtoll(text, end, base);
}

void arc4random_buf(void *bytes, size_t size)
{
    char *next = bytes;
    while (size > 0) {
        ssize_t got = getrandom(next, size, 0);
        if (got < 0) continue; /* interrupted */
        next += got;
        size -= (size_t)got;
    }
}
