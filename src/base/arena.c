#include "base/arena.h"

#include "base/memory.h"

#include <stdalign.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { ARENA_FIRST_CHUNK = 2048 - 64, ARENA_LARGEST_CHUNK = 1 << 20 };

struct chunk {
    struct chunk *next;
};

/* A small arena is one block of memory. */
struct arena {
    struct chunk self;    /* its link, once it has been adopted */
    struct chunk *chunks; /* all others */
    uint8_t *unused;      /* in the chunk that is being filled */
    size_t left, capacity;
    size_t first_capacity;
    size_t footprint;
    alignas(max_align_t) uint8_t first[];
};

struct arena *arena_new(void)
{
    return arena_new_sized(ARENA_FIRST_CHUNK);
}

struct arena *arena_new_sized(size_t capacity)
{
    struct arena *arena = mem_alloc(sizeof(*arena) + capacity);
    arena->first_capacity = capacity;
    arena->chunks = NULL;
    arena_reset(arena);
    return arena;
}

void arena_free(struct arena *arena)
{
    if (arena == NULL) return;
    arena_reset(arena);
    free(arena);
}

void arena_reset(struct arena *arena)
{
    while (arena->chunks != NULL) {
        struct chunk *chunk = arena->chunks;
        arena->chunks = chunk->next;
        free(chunk);
    }
    arena->unused = arena->first;
    arena->left = arena->capacity = arena->first_capacity;
    arena->footprint = sizeof(*arena) + arena->first_capacity;
}

void arena_adopt(struct arena *arena, struct arena *child)
{
    if (child == NULL) return;
    struct chunk *last = &child->self;
    last->next = child->chunks;
    while (last->next != NULL) last = last->next;
    last->next = arena->chunks;
    arena->chunks = &child->self;
    arena->footprint += child->footprint;
}

static uint8_t *add_chunk(struct arena *arena, size_t capacity)
{
    const size_t head = alignof(max_align_t);
    struct chunk *chunk = mem_alloc(head + capacity);
    chunk->next = arena->chunks;
    arena->chunks = chunk;
    arena->footprint += head + capacity;
    return (uint8_t *)chunk + head;
}

void *arena_alloc(struct arena *arena, size_t size)
{
    const size_t mask = alignof(max_align_t) - 1;
    size_t rounded = (size + mask) & ~mask;
    if (rounded > arena->left) {
        /* A large block gets a chunk of its own, so that the next small one does not cause a still larger chunk. */
        size_t capacity =
            arena->capacity < ARENA_LARGEST_CHUNK / 2 ? arena->capacity * 2 : ARENA_LARGEST_CHUNK;
        if (rounded > capacity) return add_chunk(arena, rounded);
        arena->unused = add_chunk(arena, capacity);
        arena->left = arena->capacity = capacity;
    }
    void *memory = arena->unused;
    arena->unused += rounded;
    arena->left -= rounded;
    return memory;
}

void *arena_zalloc(struct arena *arena, size_t size)
{
    return memset(arena_alloc(arena, size), 0, size);
}

struct bytes arena_copy(struct arena *arena, struct bytes bytes)
{
    if (bytes.size == 0) return BYTES_EMPTY;
    uint8_t *copy = arena_alloc(arena, bytes.size);
    bytes_copy(copy, bytes);
    return bytes_of(copy, bytes.size);
}

char *arena_string(struct arena *arena, struct bytes bytes)
{
    char *text = arena_alloc(arena, bytes.size + 1);
    bytes_copy(text, bytes);
    text[bytes.size] = 0;
    return text;
}

char *arena_printf(struct arena *arena, const char *format, ...)
{
    va_list arguments, again;
    va_start(arguments, format);
    va_copy(again, arguments);
    int length = vsnprintf(NULL, 0, format, arguments);
    va_end(arguments);
    size_t size = length < 0 ? 1 : (size_t)length + 1;
    char *text = arena_alloc(arena, size);
    vsnprintf(text, size, format, again);
    va_end(again);
    return text;
}

size_t arena_footprint(const struct arena *arena)
{
    return arena->footprint;
}
