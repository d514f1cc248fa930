#include "shell/repl/completions.h"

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

void completions_init(struct completions *completions, struct repl *repl, struct arena *arena,
                      struct bytes typed)
{
    completions->repl = repl;
    completions->arena = arena;
    completions->typed = completions->from = typed;
    completions->count = 0;
    completions->patience = PATIENCE;
    completions->failure = NULL;
    completions->is_cut = false;
    completions->common = BYTES_EMPTY;
}

void completions_add(struct completions *completions, struct bytes word)
{
    if (!bytes_starts_with(word, completions->typed)) return;
    if (completions->count == COMPLETIONS_MAX) {
        completions->is_cut = true;
        return;
    }
    struct bytes copy = bytes_of(arena_string(completions->arena, word), word.size);
    completions->words[completions->count++] = copy;
    completions->common =
        completions->count == 1 ? copy : bytes_of(copy.data, shared_size(completions->common, copy));
}

/* ---- Keys ---- */

static const Etcdserverpb__RangeResponse *keys_from(struct completions *completions, struct bytes from,
                                                    struct bytes end, int64_t limit)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = message_binary(from.size > 0 ? from : KEY_OPEN_END);
    request.range_end = message_binary(end);
    request.keys_only = true;
    request.serializable = true;
    request.limit = limit;
    const Etcdserverpb__RangeResponse *response = NULL;
    struct client_error *error = repl_call(completions->repl, CLIENT_RANGE, &request.base,
                                           completions->patience, completions->arena, &response);
    if (error == NULL) return response;
    struct buf text = {0};
    client_error_format(&text, error);
    completions->failure = arena_string(completions->arena, buf_bytes(&text));
    buf_deinit(&text);
    client_error_free(error);
    return NULL;
}

/* The key up to the first slash after the typed text, or all of it. */
static struct bytes segment_of(const struct completions *completions, struct bytes key)
{
    size_t typed = completions->typed.size;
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
static struct bytes behind(struct completions *completions, struct bytes segment)
{
    if (ends_in_slash(segment)) return key_prefix_end(segment, completions->arena);
    /* The next possible key is this one followed by a zero byte. */
    return bytes_of(arena_string(completions->arena, segment), segment.size + 1);
}

/* Not all candidates were read. Shortens the common text until it holds for the rest, too. */
static void share_with_rest(struct completions *completions, struct bytes end)
{
    while (completions->common.size > completions->typed.size) {
        const Etcdserverpb__RangeResponse *rest =
            keys_from(completions, key_prefix_end(completions->common, completions->arena), end, 1);
        if (rest == NULL) completions->common = completions->typed;
        if (rest == NULL || rest->n_kvs == 0) return;
        completions->common.size = shared_size(completions->common, message_bytes(rest->kvs[0]->key));
    }
}

static void add_keys(struct completions *completions)
{
    enum { PAGE = 64 };
    struct bytes end = key_prefix_end(completions->typed, completions->arena);
    int64_t deadline = client_now() + completions->patience;
    struct bytes last = BYTES_EMPTY;
    for (bool more = true; more && completions->count < COMPLETIONS_MAX;) {
        const Etcdserverpb__RangeResponse *page = keys_from(completions, completions->from, end, PAGE);
        if (page == NULL || (completions->count > 0 && client_now() > deadline)) {
            completions->is_cut = completions->count > 0;
            break;
        }
        for (size_t i = 0; i < page->n_kvs && completions->count < COMPLETIONS_MAX; i++) {
            struct bytes segment = segment_of(completions, message_bytes(page->kvs[i]->key));
            if (last.size > 0 && bytes_equal(segment, last)) continue;
            completions_add(completions, segment);
            last = segment;
        }
        more = page->more && page->n_kvs > 0;
        if (last.size > 0) completions->from = behind(completions, last);
        if (completions->count == COMPLETIONS_MAX) completions->is_cut = true;
    }
    if (completions->is_cut) share_with_rest(completions, end);
}

/* ---- Names ---- */

static void add_members(struct completions *completions)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    Etcdserverpb__MemberListResponse *response = NULL;
    struct client_error *error = repl_call(completions->repl, CLIENT_MEMBER_LIST, &request.base, PATIENCE,
                                           completions->arena, &response);
    for (size_t i = 0; error == NULL && i < response->n_members; i++) {
        const Etcdserverpb__Member *member = response->members[i];
        if (member->name[0] != 0)
            completions_add_string(completions, member->name);
        else
            completions_add_string(completions,
                                   arena_printf(completions->arena, "%llx", (unsigned long long)member->id));
    }
    client_error_free(error);
}

static void add_leases(struct completions *completions)
{
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    Etcdserverpb__LeaseLeasesResponse *response = NULL;
    struct client_error *error = repl_call(completions->repl, CLIENT_LEASE_LEASES, &request.base, PATIENCE,
                                           completions->arena, &response);
    for (size_t i = 0; error == NULL && i < response->n_leases; i++)
        completions_add_string(completions, arena_printf(completions->arena, "%016llx",
                                                         (unsigned long long)response->leases[i]->id));
    client_error_free(error);
}

static void add_users(struct completions *completions)
{
    Etcdserverpb__AuthUserListRequest request = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    Etcdserverpb__AuthUserListResponse *response = NULL;
    struct client_error *error = repl_call(completions->repl, CLIENT_USER_LIST, &request.base, PATIENCE,
                                           completions->arena, &response);
    for (size_t i = 0; error == NULL && i < response->n_users; i++)
        completions_add_string(completions, response->users[i]);
    client_error_free(error);
}

static void add_roles(struct completions *completions)
{
    Etcdserverpb__AuthRoleListRequest request = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;
    Etcdserverpb__AuthRoleListResponse *response = NULL;
    struct client_error *error = repl_call(completions->repl, CLIENT_ROLE_LIST, &request.base, PATIENCE,
                                           completions->arena, &response);
    for (size_t i = 0; error == NULL && i < response->n_roles; i++)
        completions_add_string(completions, response->roles[i]);
    client_error_free(error);
}

static void add_permissions(struct completions *completions)
{
    completions_add_string(completions, "read");
    completions_add_string(completions, "write");
    completions_add_string(completions, "readwrite");
}

void completions_add_kind(struct completions *completions, enum word_kind kind)
{
    static void (*const by_kind[])(struct completions *) = {
        [WORD_KEY] = add_keys,   [WORD_MEMBER] = add_members, [WORD_LEASE] = add_leases,
        [WORD_USER] = add_users, [WORD_ROLE] = add_roles,     [WORD_PERMISSION] = add_permissions,
    };
    if ((size_t)kind < sizeof(by_kind) / sizeof(by_kind[0]) && by_kind[kind] != NULL)
        by_kind[kind](completions);
}
