#include "accounting/caller.h"

#include "api/message.h"
#include "base/memory.h"
#include "base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Writes a length byte and the text at *at, and returns the copy. The length keeps different lists of names
 * from having the same encoding. */
static struct bytes put_text(uint8_t **at, struct bytes text)
{
    *(*at)++ = (uint8_t)text.size;
    bytes_copy(*at, text);
    *at += text.size;
    return bytes_of(*at - text.size, text.size);
}

struct caller *caller_new(const struct caller_names *names)
{
    struct caller_names own = *names;
    struct bytes *const texts[] = {&own.user, &own.certificate, &own.agent, &own.host, &own.address};
    enum { TEXTS = sizeof(texts) / sizeof(texts[0]) };
    size_t size = TEXTS;
    for (size_t i = 0; i < TEXTS; i++) size += caller_truncate_name(*texts[i]).size;
    struct caller *caller = mem_alloc(sizeof(*caller) + size);
    uint8_t *at = caller->memory;
    for (size_t i = 0; i < TEXTS; i++) *texts[i] = put_text(&at, caller_truncate_name(*texts[i]));
    caller->references = 1;
    caller->names = own;
    caller->client = bytes_of(caller->memory, size - own.address.size - 1);
    return caller;
}

struct caller *caller_ref(struct caller *caller)
{
    if (caller != NULL) caller->references++;
    return caller;
}

void caller_unref(struct caller *caller)
{
    if (caller != NULL && --caller->references == 0) free(caller);
}

/* Hashes with FNV-1a, folded to 48 bits. Do not change the hash: all members and releases must compute the
 * same id. */
void caller_id(const struct caller *caller, char id[CALLER_ID_SIZE])
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (size_t i = 0; i < caller->client.size; i++)
        hash = (hash ^ caller->client.data[i]) * UINT64_C(0x100000001b3);
    snprintf(id, CALLER_ID_SIZE, "%012" PRIx64, (hash ^ hash >> 48) & UINT64_C(0xffffffffffff));
}

char *caller_printable(struct bytes text, struct arena *arena)
{
    struct buf quoted = {0};
    text_go_quote(&quoted, text);
    char *printable = arena_string(arena, bytes_of(quoted.data + 1, quoted.size - 2));
    buf_deinit(&quoted);
    return printable;
}

Cetcdpb__Caller *caller_to_message(const struct caller *caller, struct arena *arena)
{
    Cetcdpb__Caller *message = (void *)message_new(&cetcdpb__caller__descriptor, arena);
    message->user = caller_printable(caller->names.user, arena);
    message->certificate = caller_printable(caller->names.certificate, arena);
    message->address = caller_printable(caller->names.address, arena);
    message->agent = caller_printable(caller->names.agent, arena);
    return message;
}
