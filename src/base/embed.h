/* embed: puts a file into the program when it is compiled. */
#ifndef BASE_EMBED_H
#define BASE_EMBED_H

#include "base/bytes.h"

/*
 * Defines `name` as the content of the file, followed by a zero byte and aligned for any type. List the file as a
 * prerequisite of the object in the makefile: dependency tracking misses files that the assembler reads.
 * So does ccache in its depend mode. It reuses no object whose source mentions __TIME__, as this comment does.
 */
#define EMBED(name, path)                                                                                    \
    extern const char name[] __attribute__((visibility("hidden")));                                          \
    extern const size_t name##_size __attribute__((visibility("hidden")));                                   \
    __asm__(".pushsection .rodata\n.balign 16\n" #name ":\n.incbin \"" path "\"\n1: .byte 0\n"               \
            ".balign 8\n" #name "_size:\n.dc.a 1b - " #name "\n.popsection")

/* The content, without the zero byte. */
#define EMBEDDED(name) bytes_of(name, name##_size)

#endif
