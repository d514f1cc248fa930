/* fuzz: the functions that a fuzz target provides to its driver.
 *
 * A target is one file fuzz_NAME.c with LLVMFuzzerTestOneInput(), as libFuzzer has it, which
 * driver.c calls. The function receives arbitrary bytes and must return. Any crash, failed assertion or
 * sanitizer report is a bug, and so is a failed FUZZ_CHECK. fuzz_seed() is optional. It provides valid inputs
 * to start from, as random bytes rarely get past the first checks.
 *
 * To add a target, write its file and add a line to FUZZ_TARGETS in tests/fuzz/module.am. */
#ifndef TESTS_FUZZ_FUZZ_H
#define TESTS_FUZZ_FUZZ_H

#include "base/buf.h"
#include "base/error.h"

#include <stdio.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Appends the valid input `number` to `out`. Returns false if there is none with that number. Numbers begin
 * at 0 and have no gaps. */
bool fuzz_seed(size_t number, struct buf *out) __attribute__((weak));

/* A target that keeps something from one input to the next sets this. It is called when the program ends. */
extern void (*fuzz_at_end)(void);

/* A property that must hold for every input. */
#define FUZZ_CHECK(condition)                                                                                \
    do {                                                                                                     \
        if (!(condition)) {                                                                                  \
            fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__, #condition);                                  \
            abort();                                                                                         \
        }                                                                                                    \
    } while (0)

/* The call must succeed. */
static inline void fuzz_must(struct error *error)
{
    if (error != NULL) fprintf(stderr, "%s\n", error->text);
    FUZZ_CHECK(error == NULL);
}

#endif
