#include "shell/repl/offers.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/duration.h"

/* The longest time that Tab may take. */
#define PATIENCE (500 * MILLISECOND)

static size_t shared_size(struct bytes a, struct bytes b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && a.data[size] == b.data[size]) size++;
    return size;
}

void offers_init(struct offers *offers, struct repl *repl, struct arena *arena, struct bytes typed)
{
    offers->repl = repl;
    offers->arena = arena;
    offers->typed = typed;
    offers->count = 0;
    offers->patience = PATIENCE;
    offers->failure = NULL;
    offers->is_cut = false;
    offers->common = BYTES_EMPTY;
}

void offers_add(struct offers *offers, struct bytes word)
{
    if (!bytes_starts_with(word, offers->typed)) return;
    if (offers->count == OFFERS_MAX) {
        offers->is_cut = true;
        return;
    }
    struct bytes copy = bytes_of(arena_string(offers->arena, word), word.size);
    offers->words[offers->count++] = copy;
    offers->common = offers->count == 1 ? copy : bytes_of(copy.data, shared_size(offers->common, copy));
}

/* ---- Keys ---- */

static const Etcdserverpb__RangeResponse *keys_from(struct offers *offers, struct bytes from,
                                                    struct bytes end, int64_t limit)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = message_binary(from.size > 0 ? from : KEY_OPEN_END);
    request.range_end = message_binary(end);
    request.keys_only = true;
    request.serializable = true;
    request.limit = limit;
    const Etcdserverpb__RangeResponse *response = NULL;
    struct client_error *error =
        repl_call(offers->repl, CLIENT_RANGE, &request.base, offers->patience, offers->arena, &response);
    if (error == NULL) return response;
    struct buf text = {0};
    client_error_format(&text, error);
    offers->failure = arena_string(offers->arena, buf_bytes(&text));
    buf_deinit(&text);
    client_error_free(error);
    return NULL;
}

/* The key up to the first slash after the typed text, or all of it. */
static struct bytes segment_of(const struct offers *offers, struct bytes key)
{
    size_t typed = offers->typed.size;
    const uint8_t *slash = key.size <= typed ? NULL : memchr(key.data + typed, '/', key.size - typed);
    /* A leading slash does not end a segment. */
    while (slash != NULL && slash == key.data && key.size > 1) slash = memchr(slash + 1, '/', key.size - 1);
    return slash == NULL ? key : bytes_of(key.data, (size_t)(slash - key.data) + 1);
}

static bool ends_in_slash(struct bytes word)
{
    return word.size > 0 && word.data[word.size - 1] == '/';
}

/* Where the search continues: after everything below the segment, or after this one key. */
static struct bytes behind(struct offers *offers, struct bytes segment)
{
    if (ends_in_slash(segment)) return key_prefix_end(segment, offers->arena);
    /* The next possible key is this one followed by a zero byte. */
    return bytes_of(arena_string(offers->arena, segment), segment.size + 1);
}

/* Not all candidates were read. Shortens the common text until it holds for the rest, too. */
static void share_with_rest(struct offers *offers, struct bytes end)
{
    while (offers->common.size > offers->typed.size) {
        const Etcdserverpb__RangeResponse *rest =
            keys_from(offers, key_prefix_end(offers->common, offers->arena), end, 1);
        if (rest == NULL) offers->common = offers->typed;
        if (rest == NULL || rest->n_kvs == 0) return;
        offers->common.size = shared_size(offers->common, message_bytes(rest->kvs[0]->key));
    }
}

static void add_keys(struct offers *offers)
{
    enum { PAGE = 64 };
    struct bytes from = offers->typed, end = key_prefix_end(offers->typed, offers->arena);
    int64_t deadline = client_now() + offers->patience;
    struct bytes last = BYTES_EMPTY;
    for (bool more = true; more && offers->count < OFFERS_MAX;) {
        const Etcdserverpb__RangeResponse *page = keys_from(offers, from, end, PAGE);
        if (page == NULL || (offers->count > 0 && client_now() > deadline)) {
            offers->is_cut = offers->count > 0;
            break;
        }
        for (size_t i = 0; i < page->n_kvs && offers->count < OFFERS_MAX; i++) {
            struct bytes segment = segment_of(offers, message_bytes(page->kvs[i]->key));
            if (last.size > 0 && bytes_equal(segment, last)) continue;
            offers_add(offers, segment);
            last = segment;
        }
        more = page->more && page->n_kvs > 0;
        if (more) from = behind(offers, last);
        if (offers->count == OFFERS_MAX) offers->is_cut = true;
    }
    if (offers->is_cut) share_with_rest(offers, end);
}

/* ---- Names ---- */

static void add_members(struct offers *offers)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    Etcdserverpb__MemberListResponse *response = NULL;
    struct client_error *error =
        repl_call(offers->repl, CLIENT_MEMBER_LIST, &request.base, PATIENCE, offers->arena, &response);
    for (size_t i = 0; error == NULL && i < response->n_members; i++) {
        const Etcdserverpb__Member *member = response->members[i];
        if (member->name[0] != 0)
            offers_add_string(offers, member->name);
        else
            offers_add_string(offers, arena_printf(offers->arena, "%llx", (unsigned long long)member->id));
    }
    client_error_free(error);
}

static void add_leases(struct offers *offers)
{
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    Etcdserverpb__LeaseLeasesResponse *response = NULL;
    struct client_error *error =
        repl_call(offers->repl, CLIENT_LEASE_LEASES, &request.base, PATIENCE, offers->arena, &response);
    for (size_t i = 0; error == NULL && i < response->n_leases; i++)
        offers_add_string(offers, arena_printf(offers->arena, "%016llx",
                                               (unsigned long long)response->leases[i]->id));
    client_error_free(error);
}

static void add_users(struct offers *offers)
{
    Etcdserverpb__AuthUserListRequest request = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    Etcdserverpb__AuthUserListResponse *response = NULL;
    struct client_error *error =
        repl_call(offers->repl, CLIENT_USER_LIST, &request.base, PATIENCE, offers->arena, &response);
    for (size_t i = 0; error == NULL && i < response->n_users; i++)
        offers_add_string(offers, response->users[i]);
    client_error_free(error);
}

static void add_roles(struct offers *offers)
{
    Etcdserverpb__AuthRoleListRequest request = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;
    Etcdserverpb__AuthRoleListResponse *response = NULL;
    struct client_error *error =
        repl_call(offers->repl, CLIENT_ROLE_LIST, &request.base, PATIENCE, offers->arena, &response);
    for (size_t i = 0; error == NULL && i < response->n_roles; i++)
        offers_add_string(offers, response->roles[i]);
    client_error_free(error);
}

static void add_permissions(struct offers *offers)
{
    offers_add_string(offers, "read");
    offers_add_string(offers, "write");
    offers_add_string(offers, "readwrite");
}

void offers_add_kind(struct offers *offers, enum word_kind kind)
{
    static void (*const by_kind[])(struct offers *) = {
        [WORD_KEY] = add_keys,   [WORD_MEMBER] = add_members, [WORD_LEASE] = add_leases,
        [WORD_USER] = add_users, [WORD_ROLE] = add_roles,     [WORD_PERMISSION] = add_permissions,
    };
    if ((size_t)kind < sizeof(by_kind) / sizeof(by_kind[0]) && by_kind[kind] != NULL) by_kind[kind](offers);
}
