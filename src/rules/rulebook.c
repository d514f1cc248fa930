#include "rules/rulebook.h"

#include "api/message.h"

#include <assert.h>

/* Marks a message in which all changes are checked. The mark goes into the field `note`, because an older
 * etcdctl that relays the message drops fields that it does not know. */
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
    *book = (struct rulebook){.checked.cluster_id = cluster_id,
                              .shared = {.cluster_id = cluster_id, .writer = writer}};
}

void rulebook_deinit(struct rulebook *book)
{
    registers_deinit(&book->checked);
    end_provisional(book);
    registers_deinit(&book->shared);
}

const struct registers *rulebook_in_force(const struct rulebook *book)
{
    return book->has_provisional ? &book->provisional : &book->shared;
}

uint64_t rulebook_version(const struct rulebook *book)
{
    uint64_t of_copies = book->checked.version + book->shared.version + book->provisional.version;
    return of_copies + book->ended_versions + book->was_open;
}

bool rulebook_has_inherited(const struct rulebook *book)
{
    return has_changes_beyond(&book->shared, &book->checked);
}

bool rulebook_withholds(const struct rulebook *book)
{
    if (!book->was_open) return false;
    if (book->shared.count != book->checked.count) return true;
    for (size_t i = 0; i < book->shared.count; i++)
        if (!register_edit_equal(book->shared.values[i].edit, book->checked.values[i].edit)) return true;
    return false;
}

void rulebook_note_open(struct rulebook *book)
{
    book->was_open = true;
}

/* ---- changes at this member ---- */

void rulebook_confirm(struct rulebook *book, const Cetcdpb__Registers *before, int64_t now)
{
    struct arena *arena = arena_new();
    registers_merge_change(&book->checked, before, registers_to_message(&book->shared, now, arena), now);
    arena_free(arena);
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
    registers_expire(&book->checked, now);
    registers_expire(&book->shared, now);
    if (!book->has_provisional) return;

    registers_expire(&book->provisional, now);
    bool follows = merge(&book->provisional, &book->shared, now);
    if (!follows || !has_changes_beyond(&book->provisional, &book->shared)) end_provisional(book);
}

bool rulebook_settle(struct rulebook *book, struct auth_state current, int64_t now)
{
    bool is_kept = true;
    if (book->has_provisional) {
        struct arena *arena = arena_new();
        const Cetcdpb__Registers *before = registers_to_message(&book->shared, now, arena);
        is_kept = is_basis(book, current) && merge(&book->shared, &book->provisional, now);
        rulebook_confirm(book, before, now);
        end_provisional(book);
        arena_free(arena);
    }

    if (!current.is_enabled) {
        rulebook_note_open(book);
        merge(&book->checked, &book->shared, now);
    }
    return is_kept;
}

/* ---- exchanging changes with other members ---- */

Cetcdpb__Registers *rulebook_tell(const struct rulebook *book, int64_t now, struct arena *arena)
{
    Cetcdpb__Registers *checked = registers_to_message(&book->checked, now, arena);
    if (book->was_open || !rulebook_has_inherited(book)) {
        checked->note = arena_strdup(arena, ALL_CHECKED);
        return checked;
    }

    Cetcdpb__Registers *news = registers_to_message(&book->shared, now, arena);
    news->checked = checked;
    return news;
}

const Cetcdpb__Registers *rulebook_checked_part(const Cetcdpb__Registers *news)
{
    if (news == NULL) return NULL;
    return strcmp(news->note, ALL_CHECKED) == 0 ? news : news->checked;
}

struct error *rulebook_hear(struct rulebook *book, const Cetcdpb__Registers *news, bool is_open, int64_t now)
{
    if (news == NULL) return error_new(ERROR_INVALID, "the content is missing");
    if (is_open || !book->was_open) TRY(registers_merge(&book->shared, news, now));

    const Cetcdpb__Registers *checked = is_open ? news : rulebook_checked_part(news);
    if (checked == NULL) return NULL;
    TRY(registers_merge(&book->shared, checked, now));
    return registers_merge(&book->checked, checked, now);
}

bool rulebook_doubts(const struct rulebook *book, const Cetcdpb__Registers *news)
{
    if (!book->was_open || news == NULL || !registers_would_change(&book->shared, news)) return false;

    struct registers after = {.cluster_id = book->shared.cluster_id};
    merge(&after, &book->shared, 0);
    error_free(registers_merge(&after, rulebook_checked_part(news), 0));
    bool has_inherited = registers_would_change(&after, news);
    registers_deinit(&after);
    return has_inherited;
}

/* ---- the file: the shared copy, with the other two in a cetcdpb.Annex ---- */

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
    annex.was_open = book->was_open;
    annex.checked = file_of(&book->checked, now, wall, arena);
    if (book->has_provisional) {
        annex.has_authentication = book->basis.is_enabled;
        annex.auth_revision = book->basis.revision;
        annex.provisional = file_of(&book->provisional, now, wall, arena);
    }

    buf_clear(&book->shared.annex);
    message_pack(&book->shared.annex, &annex.base);
    registers_encode_file(&book->shared, now, wall, out);
    arena_free(arena);
}

struct error *rulebook_read_file(struct rulebook *book, struct bytes file, int64_t now, int64_t wall)
{
    TRY(registers_merge_file(&book->shared, file, now, wall));
    if (book->shared.annex.size == 0) return NULL;

    struct arena *arena = arena_new();
    const Cetcdpb__Annex *annex =
        (void *)message_unpack(&cetcdpb__annex__descriptor, buf_bytes(&book->shared.annex), arena, NULL);
    if (annex != NULL) {
        book->was_open = annex->was_open;
        error_free(registers_merge_file(&book->checked, message_bytes(annex->checked), now, wall));
    }
    if (annex != NULL && annex->provisional.len > 0) {
        begin_provisional(book, (struct auth_state){annex->has_authentication, annex->auth_revision});
        error_free(registers_merge_file(&book->provisional, message_bytes(annex->provisional), now, wall));
        rulebook_update(book, now);
    }
    arena_free(arena);
    return NULL;
}
