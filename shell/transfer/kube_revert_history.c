/* Finds the revision before a deletion began. Kubernetes first marks an object as terminating, then deletes what
 * depends on it, and removes its key last. */
#include "shell/transfer/kube_revert.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/array.h"
#include "base/duration.h"
#include "base/number.h"
#include "client/times.h"
#include "shell/present/value_text.h"
#include "shell/transfer/key_reader.h"

/* Reads a key at *revision; 0 means the newest, and is replaced by its number. A missing key is OBJECT_NONE. */
static struct error *read_item(const struct kube_revert *kube, struct bulk_client source, struct bytes key,
                               int64_t *revision, struct kube_revert_item *item)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *response = NULL;
    request.key = message_binary(key);
    request.revision = *revision;
    TRY(bulk_error(bulk_range(source, &request, kube->plan->shell->arena, &response)));
    if (*revision == 0) *revision = response->header->revision;
    const struct record record =
        response->n_kvs > 0 ? record_of(response->kvs[0]) : (struct record){.key = key};
    *item = kube_revert_item_of(kube, &record);
    return NULL;
}

struct error *kube_revert_rewind(const struct kube_revert *kube, struct bulk_client source,
                                 struct kube_revert_item *item, int64_t *revision)
{
    while (item->object.is_terminating && item->record.version > 1) {
        *revision = item->record.mod_revision - 1;
        TRY(read_item(kube, source, item->record.key, revision, item));
    }
    return NULL;
}

/* Searches backwards from revision `absent` for the last revision that has the key, and returns 0 if it finds
 * none. This is for archives, which can be read at revisions that no watch reaches. The steps grow slowly, so
 * that millions of revisions take a few thousand reads. After overshooting, it continues by bisection. */
static int64_t search_last_revision_with_key(const struct kube_revert *kube, struct bulk_client source,
                                             struct bytes key, int64_t absent)
{
    enum { DISTANCE_PER_STEP = 2000 };
    int64_t low = 0, found = 0;
    for (const int64_t start = absent; absent - low > 1;) {
        int64_t step = 1 + (start - absent) / DISTANCE_PER_STEP;
        struct kube_revert_item item;
        int64_t revision = absent - min_int64(step, (absent - low) / 2);
        bool is_read = call_succeeds(read_item(kube, source, key, &revision, &item));
        if (is_read && item.object.kind == OBJECT_NONE) {
            absent = revision;
        } else {
            low = revision;
            if (is_read) found = revision;
        }
    }
    return found;
}

/* Sets *revision to the last revision at which the deleted Namespace's key existed; 0 if there is none. */
static struct error *find_last_namespace_revision(const struct kube_revert *kube, struct bulk_client source,
                                                  struct bytes key, int64_t *revision)
{
    struct kube_revert_item live, newest;
    int64_t deleted = 0;
    TRY(read_item(kube, plan_client(kube->plan->shell), key, &(int64_t){0}, &live));
    TRY(read_item(kube, source, key, revision, &newest));
    bool exists = newest.object.kind != OBJECT_NONE;
    bool lives_on =
        newest.record.create_revision == live.record.create_revision && !live.object.is_terminating;
    if (exists && !lives_on) return NULL;

    TRY(keys_last_deletion(source, key, BYTES_EMPTY, 1, &deleted));
    if (deleted == 0 && source.client != kube->plan->shell->client)
        *revision = search_last_revision_with_key(kube, source, key,
                                                  exists ? newest.record.create_revision : *revision);
    else
        *revision = max_int64(deleted - 1, 0);
    return NULL;
}

struct error *kube_revert_find_revision(const struct kube_revert *kube, struct bulk_client source,
                                        int64_t *revision)
{
    struct arena *arena = kube->plan->shell->arena;
    struct bytes key =
        bytes_from_string(arena_printf(arena, "%snamespaces/%s", arena_string(arena, kube->prefix),
                                       arena_string(arena, kube->space)));
    const char *shown = value_line_text(key, arena);
    bool is_given = *revision != 0;
    if (!is_given) TRY(find_last_namespace_revision(kube, source, key, revision));
    if (*revision == 0)
        return error_new(
            ERROR_NOT_FOUND,
            "found no deletion of %s. Check the name, and add the API server's --etcd-prefix as an "
            "argument if it differs. After a compaction, use --from with a backup from before the "
            "deletion. If only objects in it were deleted, or an archive has gaps, give --at or --rev",
            shown);

    struct kube_revert_item item;
    TRY(read_item(kube, source, key, revision, &item));
    if (item.object.kind != OBJECT_NAMESPACE)
        return error_new(ERROR_NOT_FOUND, "there was no Namespace %s at revision %lld", shown,
                         (long long)*revision);
    if (item.object.is_unreadable && !is_given)
        return error_new(ERROR_INVALID,
                         "%s is encrypted or damaged, which hides when its deletion began: give "
                         "--encryption-config, --at or --rev",
                         shown);
    return kube_revert_rewind(kube, source, &item, revision);
}

/* ---- Objects that were deleted shortly before the namespace ---- */

/* A deletion counts as shortly before the namespace's if it is within both of these limits. With the original
 * etcd, which records no times, only the limit on revisions applies. */
enum { MISSED_REVISIONS = 10000 };
#define MISSED_TIME (10 * MINUTE)

struct deletions {
    const struct kube_revert *kube;
    int64_t until;
    struct record *items; /* only their keys, and the revisions of their deletion */
    size_t count;
};

static bool note_deletion(void *context, const Mvccpb__Event *event)
{
    struct deletions *found = context;
    struct arena *arena = found->kube->plan->shell->arena;
    struct record record = record_of(event->kv);
    if (record.mod_revision > found->until) return false;
    if (bytes_find(record.key, found->kube->space) == NULL ||
        kube_revert_at(&found->kube->past, record.key) != NULL)
        return true;
    ARRAY_ADD_IN(arena, found->items, found->count, *record_copy(&record, arena));
    return true;
}

int64_t kube_revert_find_missed(const struct kube_revert *kube, struct bulk_client source, int64_t revision,
                                struct words *keys)
{
    struct arena *arena = kube->plan->shell->arena;
    struct deletions found = {kube, .until = revision};
    const struct client_watch_options watch = {kube->prefix, key_prefix_end(kube->prefix, arena),
                                               .start_revision = max_int64(revision - MISSED_REVISIONS, 1)};
    error_free(keys_visit_deletions(source, watch, note_deletion, &found));

    int64_t common = 0, all_created = 0;
    while (found.count > 0) {
        const struct record *deletion = &found.items[--found.count];
        int64_t before = deletion->mod_revision - 1;
        struct time_period made[2];
        struct kube_revert_item item;
        if (before < all_created || !call_succeeds(read_item(kube, source, deletion->key, &before, &item)))
            break;
        if (!bytes_equal(item.object.space, kube->space) || item.record.lease != 0 ||
            item.object.owners.count > 0)
            continue;

        times_of_revisions(source.client, (int64_t[]){before + 1, revision + 1}, 2, source.timeout, made);
        if (made[0].latest != 0 && made[1].earliest - made[0].latest > MISSED_TIME) break;
        words_add(keys, arena, deletion->key);
        all_created = max_int64(all_created, item.record.create_revision);
        common = before;
    }
    return common;
}
