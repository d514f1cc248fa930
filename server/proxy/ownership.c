#include "server/proxy/ownership.h"

#include "api/message.h"
#include "base/list.h"

#include <assert.h>

enum key_state { ACQUIRING, OWNED, RESTING };

struct owned_key {
    UT_hash_handle by_name;
    TAILQ_ENTRY(owned_key) used; /* most recently used first */
    struct buf name;
    enum key_state state;
    int64_t tenure;      /* OWNED: the revision at which the key was acquired */
    int64_t ended;       /* ACQUIRING: any ownership that began before this revision has ended */
    int64_t rests_until; /* RESTING: when the key may be acquired again */
    size_t writes;       /* this proxy's writes in flight */
    int64_t revision;    /* the revision at which the key had the value below */
    bool exists;
    Mvccpb__KeyValue kv; /* refers to `name` and `value` */
    struct buf value;
};

struct ownership {
    struct owned_key *by_name;
    TAILQ_HEAD(owned_key_list, owned_key) used;
    size_t bytes;
    struct ownership_metrics metrics;
};

struct ownership *ownership_new(void)
{
    struct ownership *ownership = mem_zalloc(1, sizeof(*ownership));
    TAILQ_INIT(&ownership->used);
    return ownership;
}

struct ownership_metrics *ownership_metrics(struct ownership *ownership)
{
    return &ownership->metrics;
}

/* ---- the table ---- */

static struct owned_key *find(const struct ownership *ownership, struct bytes name)
{
    struct owned_key *key;
    HASH_FIND(by_name, ownership->by_name, name.data, name.size, key);
    return key;
}

static void set_state(struct ownership *ownership, struct owned_key *key, enum key_state state)
{
    metric_gauge_add(&ownership->metrics.owned, (state == OWNED) - (key->state == OWNED));
    key->state = state;
}

static struct owned_key *add(struct ownership *ownership, struct bytes name)
{
    struct owned_key *key = mem_zalloc(1, sizeof(*key));
    buf_append_bytes(&key->name, name);
    HASH_ADD_KEYPTR(by_name, ownership->by_name, key->name.data, key->name.size, key);
    TAILQ_INSERT_HEAD(&ownership->used, key, used);
    ownership->bytes += name.size;
    return key;
}

static void drop(struct ownership *ownership, struct owned_key *key)
{
    set_state(ownership, key, RESTING);
    HASH_DELETE(by_name, ownership->by_name, key);
    TAILQ_REMOVE(&ownership->used, key, used);
    ownership->bytes -= key->name.size + key->value.size;
    buf_deinit(&key->name);
    buf_deinit(&key->value);
    free(key);
}

static void set_value(struct ownership *ownership, struct owned_key *key, int64_t revision,
                      const Mvccpb__KeyValue *kv)
{
    if (revision < key->revision) return; /* the responses to two writes arrived out of order */
    ownership->bytes -= key->value.size;
    buf_deinit(&key->value);
    key->revision = revision;
    key->exists = kv != NULL;
    if (kv == NULL) return;
    buf_append_bytes(&key->value, message_bytes(kv->value));
    ownership->bytes += key->value.size;
    key->kv = (Mvccpb__KeyValue)MVCCPB__KEY_VALUE__INIT;
    key->kv.key = message_binary(buf_bytes(&key->name));
    key->kv.value = message_binary(buf_bytes(&key->value));
    key->kv.create_revision = kv->create_revision;
    key->kv.mod_revision = kv->mod_revision;
    key->kv.version = kv->version;
    key->kv.lease = kv->lease;
}

static void rest(struct ownership *ownership, struct owned_key *key, int64_t until)
{
    set_state(ownership, key, RESTING);
    key->rests_until = until;
    key->revision = 0;
    ownership->bytes -= key->value.size;
    buf_deinit(&key->value);
}

void ownership_end_all(struct ownership *ownership)
{
    while (!TAILQ_EMPTY(&ownership->used)) drop(ownership, TAILQ_FIRST(&ownership->used));
}

void ownership_free(struct ownership *ownership)
{
    ownership_end_all(ownership);
    free(ownership);
}

static bool is_too_large(const struct ownership *ownership)
{
    return HASH_CNT(by_name, ownership->by_name) > OWNERSHIP_KEYS_MAX ||
           ownership->bytes > OWNERSHIP_BYTES_MAX;
}

/* Returns the least recently used key, for eviction. Skips keys that are being acquired: their entries are
 * needed to detect an outdated response. */
static struct owned_key *least_needed(struct ownership *ownership)
{
    struct owned_key *key = TAILQ_LAST(&ownership->used, owned_key_list);
    while (key != NULL && key->state == ACQUIRING) key = TAILQ_PREV(key, owned_key_list, used);
    return key;
}

int64_t ownership_evict(struct ownership *ownership, struct buf *name)
{
    struct owned_key *key;
    while (is_too_large(ownership) && (key = least_needed(ownership)) != NULL) {
        int64_t tenure = key->state == OWNED ? key->tenure : 0;
        buf_clear(name);
        buf_append_bytes(name, buf_bytes(&key->name));
        drop(ownership, key);
        if (tenure != 0) return tenure;
    }
    return 0;
}

/* ---- reads ---- */

enum ownership_answer ownership_read(struct ownership *ownership, struct bytes name, int64_t now,
                                     const Mvccpb__KeyValue **kv)
{
    struct owned_key *key = find(ownership, name);
    if (key != NULL && key->state == RESTING && now >= key->rests_until) {
        drop(ownership, key);
        key = NULL;
    }
    if (key == NULL) {
        if (is_too_large(ownership)) return OWNERSHIP_NONE;
        add(ownership, name)->state = ACQUIRING;
        return OWNERSHIP_WANTED;
    }

    if (key->state != OWNED || key->writes > 0) return OWNERSHIP_NONE;
    TAILQ_REMOVE(&ownership->used, key, used);
    TAILQ_INSERT_HEAD(&ownership->used, key, used);
    metric_add(&ownership->metrics.hits, 1);
    *kv = key->exists ? &key->kv : NULL;
    return OWNERSHIP_KNOWN;
}

/* ---- beginning and ending the ownership of a key ---- */

bool ownership_acquired(struct ownership *ownership, struct bytes name, int64_t revision,
                        const Mvccpb__KeyValue *kv, int64_t rests_until)
{
    struct owned_key *key = find(ownership, name);
    if (key == NULL || key->state != ACQUIRING) return false;
    if (key->ended > revision) {
        rest(ownership, key, rests_until);
        return false;
    }
    set_state(ownership, key, OWNED);
    key->tenure = revision;
    set_value(ownership, key, revision, kv);
    return true;
}

void ownership_refused(struct ownership *ownership, struct bytes name, int64_t rests_until)
{
    struct owned_key *key = find(ownership, name);
    if (key != NULL && key->state == ACQUIRING) rest(ownership, key, rests_until);
}

void ownership_end(struct ownership *ownership, struct bytes name, int64_t revision, int64_t rests_until)
{
    struct owned_key *key = find(ownership, name);
    if (key == NULL) return;
    if (key->state == ACQUIRING && key->ended < revision) key->ended = revision;
    if (key->state == OWNED && key->tenure < revision) rest(ownership, key, rests_until);
}

/* ---- writes of this proxy ---- */

int64_t ownership_write(struct ownership *ownership, struct bytes name)
{
    struct owned_key *key = find(ownership, name);
    if (key == NULL || key->state != OWNED) return 0;
    key->writes++;
    return key->tenure;
}

/* Counts a write as finished. Returns the key, or NULL if its ownership has changed since the write began. */
static struct owned_key *finish_write(struct ownership *ownership, struct bytes name, int64_t tenure)
{
    struct owned_key *key = find(ownership, name);
    if (key == NULL || key->state != OWNED || key->tenure != tenure) return NULL;
    assert(key->writes > 0);
    key->writes--;
    return key;
}

void ownership_unwritten(struct ownership *ownership, struct bytes name, int64_t tenure)
{
    (void)finish_write(ownership, name, tenure);
}

void ownership_written(struct ownership *ownership, struct bytes name, int64_t tenure, int64_t revision,
                       const Mvccpb__KeyValue *kv)
{
    struct owned_key *key = finish_write(ownership, name, tenure);
    if (key != NULL) set_value(ownership, key, revision, kv);
}
