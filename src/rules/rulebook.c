#include "rules/rulebook.h"

#include "api/message.h"

#include <assert.h>

/* In the field `note`: all changes in the message have final consent. Members accept no others. */
#define ALL_CHECKED "checked"

static bool is_basis(const struct rulebook *book, struct auth_state state)
{
    return book->basis.is_enabled == state.is_enabled && book->basis.revision == state.revision;
}

static void begin_provisional(struct rulebook *book, struct auth_state basis)
{
    assert(!book->has_provisional);
    /* Give each provisional copy a new writer id, or the edits of a dropped copy would be mistaken for later
     * ones. */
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

static bool has_changes_beyond(const struct registers *one, const struct registers *other)
{
    struct arena *arena = arena_new();
    bool would_change = registers_would_change(other, registers_to_message(one, 0, arena));
    arena_free(arena);
    return would_change;
}

void rulebook_init(struct rulebook *book, uint64_t cluster_id, uint64_t writer)
{
    *book = (struct rulebook){.shared = {.cluster_id = cluster_id, .writer = writer}};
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

/* ---- changes at this member ---- */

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

    registers_expire(&book->provisional, now);
    bool follows = merge(&book->provisional, &book->shared, now);
    if (!follows || !has_changes_beyond(&book->provisional, &book->shared)) end_provisional(book);
}

bool rulebook_settle(struct rulebook *book, struct auth_state current, int64_t now)
{
    if (!book->has_provisional) return true;
    bool is_kept = is_basis(book, current) && merge(&book->shared, &book->provisional, now);
    end_provisional(book);
    return is_kept;
}

/* ---- exchanging changes with other members ---- */

Cetcdpb__Registers *rulebook_tell(const struct rulebook *book, int64_t now, struct arena *arena)
{
    Cetcdpb__Registers *news = registers_to_message(&book->shared, now, arena);
    news->note = arena_strdup(arena, ALL_CHECKED);
    return news;
}

const Cetcdpb__Registers *rulebook_checked_part(const Cetcdpb__Registers *news)
{
    if (news == NULL) return NULL;
    return strcmp(news->note, ALL_CHECKED) == 0 ? news : news->checked;
}

struct error *rulebook_hear(struct rulebook *book, const Cetcdpb__Registers *news, int64_t now)
{
    if (news == NULL) return error_new(ERROR_INVALID, "the content is missing");
    const Cetcdpb__Registers *checked = rulebook_checked_part(news);
    return checked == NULL ? NULL : registers_merge(&book->shared, checked, now);
}

/* ---- the file: the shared copy, with a cetcdpb.Annex since 0.8.0 ---- */

static ProtobufCBinaryData file_of(const struct registers *registers, int64_t now, int64_t wall,
                                   struct arena *arena)
{
    struct buf file = {0};
    registers_encode_file(registers, now, wall, &file);
    return message_binary(arena_take_bytes(arena, &file));
}

void rulebook_encode_file(struct rulebook *book, int64_t now, int64_t wall, struct buf *out)
{
    struct arena *arena = arena_new();
    Cetcdpb__Annex annex = CETCDPB__ANNEX__INIT;
    buf_clear(&book->shared.annex);
    annex.checked = file_of(&book->shared, now, wall, arena); /* 0.8.0 vouches only for these changes */
    if (book->has_provisional) {
        annex.has_authentication = book->basis.is_enabled;
        annex.auth_revision = book->basis.revision;
        annex.provisional = file_of(&book->provisional, now, wall, arena);
    }

    message_pack(&book->shared.annex, &annex.base);
    registers_encode_file(&book->shared, now, wall, out);
    arena_free(arena);
}

/* 0.8.0 enforced changes that an earlier release had accepted without a quorum, but kept them to itself if it might
 * have missed `auth enable`. They must not spread now, either. So they become provisional, with a basis that no quorum
 * confirms. `checked_file` has the other changes. */
static void set_withheld_changes_aside(struct rulebook *book, struct bytes checked_file, int64_t now,
                                       int64_t wall)
{
    struct registers checked = {.cluster_id = book->shared.cluster_id, .writer = book->shared.writer};
    error_free(registers_merge_file(&checked, checked_file, now, wall));
    if (!has_changes_beyond(&book->shared, &checked)) {
        registers_deinit(&checked);
        return;
    }

    book->basis = (struct auth_state){.revision = UINT64_MAX};
    rulebook_provisional(book, book->basis, now);
    registers_set_note(&checked, buf_string(&book->shared.note));
    registers_deinit(&book->shared);
    book->shared = checked;
}

struct error *rulebook_read_file(struct rulebook *book, struct bytes file, int64_t now, int64_t wall)
{
    TRY(registers_merge_file(&book->shared, file, now, wall));

    struct arena *arena = arena_new();
    struct bytes encoded = arena_take_bytes(arena, &book->shared.annex);
    const Cetcdpb__Annex *annex = (void *)message_unpack(&cetcdpb__annex__descriptor, encoded, arena, NULL);
    if (annex != NULL && annex->provisional.len > 0) {
        begin_provisional(book, (struct auth_state){annex->has_authentication, annex->auth_revision});
        error_free(registers_merge_file(&book->provisional, message_bytes(annex->provisional), now, wall));
    }
    if (annex != NULL && annex->was_open)
        set_withheld_changes_aside(book, message_bytes(annex->checked), now, wall);
    rulebook_update(book, now);
    arena_free(arena);
    return NULL;
}
