#include "rules/rulebook.h"

#include "api/message.h"

#include <assert.h>

static bool is_basis(const struct rulebook *book, struct auth_state state)
{
    return book->basis.is_enabled == state.is_enabled && book->basis.revision == state.revision;
}

static void begin_provisional(struct rulebook *book, struct auth_state basis)
{
    assert(!book->has_provisional);
    /* Each copy is a writer of its own, or the edits of a dropped one would be mistaken for later ones. */
    book->provisional = (struct registers){.cluster_id = book->shared.cluster_id,
                                           .writer = book->shared.writer + 1 + book->ended_versions};
    book->basis = basis;
    book->has_provisional = true;
}

static void end_provisional(struct rulebook *book)
{
    if (!book->has_provisional) return;
    book->ended_versions += book->provisional.version + 1;
    registers_deinit(&book->provisional);
    book->provisional = (struct registers){0};
    book->has_provisional = false;
}

/* Fails only if there would be too many values. */
static bool merge(struct registers *into, const struct registers *from, int64_t now)
{
    struct arena *arena = arena_new();
    bool is_merged = call_succeeds(registers_merge(into, registers_to_message(from, now, arena), now));
    arena_free(arena);
    return is_merged;
}

void rulebook_deinit(struct rulebook *book)
{
    end_provisional(book);
    registers_deinit(&book->shared);
}

const struct registers *rulebook_in_force(const struct rulebook *book)
{
    return book->has_provisional ? &book->provisional : &book->shared;
}

uint64_t rulebook_version(const struct rulebook *book)
{
    return book->shared.version + book->provisional.version + book->ended_versions;
}

struct registers *rulebook_provisional(struct rulebook *book, struct auth_state basis, int64_t now)
{
    if (!is_basis(book, basis)) end_provisional(book);
    if (!book->has_provisional) begin_provisional(book, basis);
    merge(&book->provisional, &book->shared, now);
    return &book->provisional;
}

void rulebook_update(struct rulebook *book, int64_t now)
{
    registers_expire(&book->shared, now);
    if (!book->has_provisional) return;

    struct arena *arena = arena_new();
    registers_expire(&book->provisional, now);
    bool follows = merge(&book->provisional, &book->shared, now);
    if (!follows ||
        !registers_would_change(&book->shared, registers_to_message(&book->provisional, now, arena)))
        end_provisional(book);
    arena_free(arena);
}

bool rulebook_settle(struct rulebook *book, struct auth_state current, int64_t now)
{
    if (!book->has_provisional) return true;
    bool is_kept = is_basis(book, current) && merge(&book->shared, &book->provisional, now);
    end_provisional(book);
    return is_kept;
}

/* ---- the file: that of the shared copy, with a cetcdpb.Provisional as its annex ---- */

void rulebook_encode_file(struct rulebook *book, int64_t now, int64_t wall, struct buf *out)
{
    buf_clear(&book->shared.annex);
    if (book->has_provisional) {
        Cetcdpb__Provisional annex = CETCDPB__PROVISIONAL__INIT;
        registers_encode_file(&book->provisional, now, wall, out);
        annex.has_authentication = book->basis.is_enabled;
        annex.auth_revision = book->basis.revision;
        annex.file = message_binary(buf_bytes(out));
        message_pack(&book->shared.annex, &annex.base);
    }
    registers_encode_file(&book->shared, now, wall, out);
}

struct error *rulebook_read_file(struct rulebook *book, struct bytes file, int64_t now, int64_t wall)
{
    TRY(registers_merge_file(&book->shared, file, now, wall));
    if (book->shared.annex.size == 0) return NULL;

    struct arena *arena = arena_new();
    const Cetcdpb__Provisional *annex = (void *)message_unpack(&cetcdpb__provisional__descriptor,
                                                               buf_bytes(&book->shared.annex), arena, NULL);
    if (annex != NULL) {
        begin_provisional(book, (struct auth_state){annex->has_authentication, annex->auth_revision});
        error_free(registers_merge_file(&book->provisional, message_bytes(annex->file), now, wall));
        rulebook_update(book, now);
    }
    arena_free(arena);
    return NULL;
}
