#include "shell/base/denial.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/arena_text.h"
#include "base/escape.h"
#include "shell/base/grant_text.h"

#include "rpc.pb-c.h"

struct search {
    const struct access *access;
    struct arena *arena;
    struct denial found;
};

/* Finds a grant for a single key such as "/app/" that would allow the access if it had been given with --prefix. Of
 * several, returns the narrowest. */
static const struct grant *grant_lacking_prefix(const struct grants *grants, enum grant_rights right,
                                                struct bytes key, struct bytes end)
{
    const struct grant *found = NULL;
    if (end.size > 0 && !key_is_prefix_range(key, end)) return NULL;
    for (size_t i = 0; i < grants->count; i++) {
        const struct grant *grant = &grants->items[i];
        bool is_folder = grant->end.size == 0 && bytes_ends_with(grant->key, BYTES_LITERAL("/"));
        if (!is_folder || (grant->rights & right) == 0 || !bytes_starts_with(key, grant->key)) continue;
        if (found == NULL || grant->key.size > found->key.size) found = grant;
    }
    return found;
}

/* Adds the remedy to a denial, and the cause if that is a forgotten --prefix. */
static void find_remedy(struct search *search, enum grant_rights right, struct bytes key, struct bytes end)
{
    struct arena *arena = search->arena;
    struct grants grants = search->access->grants;
    const struct grant *folder = grant_lacking_prefix(&grants, right, key, end);
    if (folder != NULL) {
        search->found.reason = arena_printf(arena, "%s: the role %s has the single key %s, without --prefix",
                                            search->found.reason, arena_escape_line(arena, folder->role),
                                            grant_text_keys(folder->key, folder->end, arena));
        grants.first_role = folder->role; /* which makes it the role of the missing grant */
        key = folder->key;
        end = key_prefix_end(key, arena);
    }

    struct grant missing = grants_check(&grants, right, key, end, arena).missing;
    if (folder != NULL) missing.rights |= folder->rights;
    search->found.remedy = grant_text_remedy(search->access->user, missing, arena);
}

/* Records a denial if the user lacks `right` on the range, unless one is already recorded. `note` is appended
 * to the denial's reason. */
static void require_right(struct search *search, enum grant_rights right, ProtobufCBinaryData first,
                          ProtobufCBinaryData range_end, const char *note)
{
    const struct access *access = search->access;
    const struct access *allowed = right == GRANT_WRITE ? access->writes : access;
    struct bytes key = message_bytes(first), end = message_bytes(range_end);
    if (search->found.reason != NULL || allowed == NULL || access_covers(allowed, key, end)) return;

    struct buf text = {0};
    escape_line(&text, bytes_from_string(access->user != NULL ? access->user : "this user"));
    buf_printf(&text, " may not %s %s", grant_rights_name(right),
               end.size > 0 ? "the whole range from " : "");
    escape_line(&text, key);
    buf_append_string(&text, note);
    search->found.reason = arena_take_text(search->arena, &text);
    if (access->user != NULL) find_remedy(search, right, key, end);
}

static void require_write(struct search *search, ProtobufCBinaryData key, ProtobufCBinaryData end,
                          bool has_prev_kv)
{
    require_right(search, GRANT_WRITE, key, end, "");
    if (has_prev_kv) require_right(search, GRANT_READ, key, end, ", as --prev-kv does");
}

static void check(struct search *search, const void *request)
{
    const ProtobufCMessageDescriptor *kind = ((const ProtobufCMessage *)request)->descriptor;
    if (kind == &etcdserverpb__range_request__descriptor) {
        const Etcdserverpb__RangeRequest *range = request;
        require_right(search, GRANT_READ, range->key, range->range_end, "");
    } else if (kind == &etcdserverpb__compare__descriptor) {
        const Etcdserverpb__Compare *compare = request;
        require_right(search, GRANT_READ, compare->key, compare->range_end, "");
    } else if (kind == &etcdserverpb__put_request__descriptor) {
        const Etcdserverpb__PutRequest *put = request;
        require_write(search, put->key, (ProtobufCBinaryData){0}, put->prev_kv);
    } else if (kind == &etcdserverpb__delete_range_request__descriptor) {
        const Etcdserverpb__DeleteRangeRequest *deletion = request;
        require_write(search, deletion->key, deletion->range_end, deletion->prev_kv);
    } else if (kind == &etcdserverpb__request_op__descriptor) {
        /* The kinds of operation are pointers in one union, so request_range stands for any of them. */
        const Etcdserverpb__RequestOp *operation = request;
        if (operation->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET)
            check(search, operation->request_range);
    } else if (kind == &etcdserverpb__txn_request__descriptor) {
        const Etcdserverpb__TxnRequest *txn = request;
        for (size_t i = 0; i < txn->n_compare; i++) check(search, txn->compare[i]);
        for (size_t i = 0; i < txn->n_success; i++) check(search, txn->success[i]);
        for (size_t i = 0; i < txn->n_failure; i++) check(search, txn->failure[i]);
    }
}

struct denial denial_of(const struct access *access, const ProtobufCMessage *request, struct arena *arena)
{
    struct search search = {access, .arena = arena};
    if (access != NULL && access_needs_login(access))
        search.found.reason = access_text(access, arena);
    else if (access != NULL)
        check(&search, request);
    return search.found;
}

struct denial denial_of_watch(const struct access *access, struct bytes key, struct bytes end,
                              struct arena *arena)
{
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = message_binary(key);
    range.range_end = message_binary(end);
    return denial_of(access, &range.base, arena);
}

const char *denial_text(struct denial denial, struct arena *arena)
{
    if (denial.remedy == NULL) return denial.reason;
    return arena_printf(arena, "%s; root can allow it: %s", denial.reason, denial.remedy);
}
