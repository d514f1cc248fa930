#include "shell/base/leases.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/id.h"
#include "base/text.h"
#include "shell/base/advice.h"
#include "shell/present/present_lease.h"
#include "shell/present/value_text.h"

bool leases_is_key(struct bytes word)
{
    return word.size > 0 && !id_parse_lease((const char *)word.data, &(int64_t){0}, NULL);
}

const Etcdserverpb__LeaseTimeToLiveResponse *leases_try_read(struct shell *shell, int64_t id)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    const Etcdserverpb__LeaseTimeToLiveResponse *lease;
    request.id = id;
    request.keys = true;
    struct client_error *error =
        shell_call(shell, CLIENT_LEASE_TIME_TO_LIVE, &request.base, SHELL_BOUNDED, NULL, &lease);
    if (error == NULL) return lease;
    client_error_free(error);
    return NULL;
}

bool leases_is_missing(const Etcdserverpb__LeaseTimeToLiveResponse *lease)
{
    return lease != NULL && lease->ttl < 0 && lease->grantedttl == 0;
}

/* ---- Explaining a word that names no lease ---- */

/* An id may be typed with or without its leading zeros. */
static bool has_near_id(int64_t lease, struct bytes word)
{
    const struct id_text id = present_lease_id(lease);
    return advice_is_near(id.text, word) || advice_is_near(id.text + strspn(id.text, "0"), word);
}

static bool has_near_key(struct shell *shell, const Etcdserverpb__LeaseTimeToLiveResponse *lease,
                         struct bytes word)
{
    for (size_t i = 0; i < lease->n_keys; i++)
        if (advice_is_near(arena_string(shell->arena, message_bytes(lease->keys[i])), word)) return true;
    return false;
}

void leases_hint_near(struct shell *shell, struct bytes word)
{
    enum { HINTS_MAX = 3, LEASES_SEARCHED_MIN = 4 };
    const Etcdserverpb__LeaseLeasesResponse *list;
    if (shell->streams.manner != SHELL_INTERACTIVE) return;
    struct client_error *error =
        shell_call(shell, CLIENT_LEASE_LEASES, EMPTY_REQUEST, SHELL_BOUNDED, NULL, &list);
    if (error != NULL) {
        client_error_free(error);
        return;
    }

    /* Each lease's keys cost a call, so beyond the first few leases, the search ends after a second. */
    int64_t deadline = client_now() + SECOND;
    size_t hints = 0;
    for (size_t i = 0; i < list->n_leases && hints < HINTS_MAX; i++) {
        int64_t id = list->leases[i]->id;
        bool is_near = has_near_id(id, word);
        bool is_late = i >= LEASES_SEARCHED_MIN && client_now() > deadline;
        if (!is_near && is_late) continue;
        const Etcdserverpb__LeaseTimeToLiveResponse *lease = leases_try_read(shell, id);
        if (lease == NULL || !(is_near || has_near_key(shell, lease, word))) continue;
        shell_hint(shell, arena_printf(shell->arena, "a similar lease is %s (%s)", present_lease_id(id).text,
                                       present_lease_summary(lease, shell->arena)));
        hints++;
    }
    if (hints == 0)
        shell_hint(shell, list->n_leases > 0 ? "`lease list` shows the leases" : "there are no leases");
}

/* ---- Finding a lease ---- */

int leases_find_by_key(struct shell *shell, struct bytes key, int64_t *id)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeResponse *found;
    request.key = message_binary(key);
    struct client_error *error = shell_call(shell, CLIENT_RANGE, &request.base, SHELL_BOUNDED, NULL, &found);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);

    *id = found->n_kvs > 0 ? found->kvs[0]->lease : 0;
    if (*id != 0) return SHELL_OK;
    shell_fail(shell, SHELL_FAILED, found->n_kvs > 0 ? "key %s has no lease" : "there is no lease or key %s",
               value_line_text(key, shell->arena));
    leases_hint_near(shell, key);
    return SHELL_FAILED;
}

static int refuse_as_etcd(struct shell *shell, const char *word, const char *etcd_error)
{
    struct buf reason = {0};
    (void)text_parse_int64(word, 16, &(int64_t){0}, &reason);
    return shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s (%s), expecting ID in Hex", etcd_error,
                      arena_take_text(shell->arena, &reason));
}

int leases_find(struct shell *shell, const struct invocation *line, struct bytes word, const char *etcd_error,
                int64_t *id)
{
    const char *text = (const char *)word.data;
    bool is_one_shot = shell->streams.manner == SHELL_ONE_SHOT;
    bool is_key = !is_one_shot && leases_is_key(word);
    if (!is_key && !id_parse_lease(text, id, NULL)) return refuse_as_etcd(shell, text, etcd_error);

    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    if (is_key) return leases_find_by_key(shell, word, id);

    /* To etcd, an id in two's complement is out of range. It keeps that error unless such a lease exists. */
    bool is_complement = *id < 0 && text[0] != '-';
    if (is_one_shot && is_complement && leases_is_missing(leases_try_read(shell, *id)))
        return refuse_as_etcd(shell, text, etcd_error);
    return SHELL_OK;
}
