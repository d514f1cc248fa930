#include "shell/base/lease_offers.h"

#include "api/message.h"
#include "base/id.h"
#include "shell/present/present_lease.h"

/* Each lease's keys cost a call. With more leases than this, it is quicker to search all keys. */
enum { LEASES_SEARCHED_MAX = 256 };
/* After this many leases could not be read, the others are offered without a description: the member does not answer,
 * or the user may not see their keys. */
enum { FAILURES_MAX = 8 };

bool lease_offers_next_read(struct lease_offers *offers, const struct access *access, struct shell_read *read)
{
    if (offers->step == OFFERS_LIST) {
        *read =
            (struct shell_read){API_METHOD_LEASE_LEASES, .leases = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT};
        return true;
    }
    if (offers->step == OFFERS_SEARCH_KEYS) {
        read->method = API_METHOD_RANGE;
        return completions_want_keys(offers->found, access, &read->range);
    }
    if (offers->next == offers->count || offers->failures == FAILURES_MAX) return false;

    *read = (struct shell_read){API_METHOD_LEASE_TIME_TO_LIVE,
                                .lease = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT};
    read->lease.id = offers->ids[offers->next];
    read->lease.keys = true;
    return true;
}

static void add_ids(struct lease_offers *offers, const Etcdserverpb__LeaseLeasesResponse *list)
{
    struct completions *found = offers->found;
    offers->step = OFFERS_DESCRIBE_IDS;
    if (list == NULL) {
        if (found->gap == NULL) found->gap = "the leases could not be read";
        return;
    }
    if (list->n_leases == 0) found->gap = "there are no leases";

    offers->ids = arena_alloc(found->arena, (list->n_leases + 1) * sizeof(*offers->ids));
    for (size_t i = 0; i < list->n_leases; i++) {
        int64_t id = list->leases[i]->id;
        if (completions_add(found, bytes_from_string(present_lease_id(id).text)) != NULL)
            offers->ids[offers->count++] = id;
    }
    if (found->count > 0) return;

    for (size_t i = 0; i < list->n_leases; i++) offers->ids[offers->count++] = list->leases[i]->id;
    offers->step = list->n_leases > LEASES_SEARCHED_MAX ? OFFERS_SEARCH_KEYS : OFFERS_SEARCH_LEASES;
}

static void add_keys(struct lease_offers *offers, const Etcdserverpb__LeaseTimeToLiveResponse *lease)
{
    struct completions *found = offers->found;
    if (lease == NULL) {
        /* The keys of this lease are unknown, but they are among all keys. */
        completions_init(found, found->arena, found->typed);
        offers->step = OFFERS_SEARCH_KEYS;
        return;
    }

    for (size_t i = 0; i < lease->n_keys; i++) {
        struct bytes key = message_bytes(lease->keys[i]);
        bool reads_as_id = id_parse_lease(arena_string(found->arena, key), &(int64_t){0}, NULL);
        struct completion_extras *extras = reads_as_id ? NULL : completions_add(found, key);
        if (extras != NULL) extras->note = present_lease_left(lease->ttl, found->arena);
    }
    offers->next++;
}

void lease_offers_add(struct lease_offers *offers, const ProtobufCMessage *response)
{
    struct completions *found = offers->found;
    switch (offers->step) {
    case OFFERS_LIST:
        add_ids(offers, (const void *)response);
        break;
    case OFFERS_DESCRIBE_IDS:
        if (response != NULL)
            found->extras[offers->next].note = present_lease_summary((const void *)response, found->arena);
        else
            offers->failures++;
        offers->next++;
        break;
    case OFFERS_SEARCH_LEASES:
        add_keys(offers, (const void *)response);
        break;
    case OFFERS_SEARCH_KEYS:
        completions_add_page(found, (const void *)response);
        break;
    }
}
