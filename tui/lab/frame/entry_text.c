#include "tui/lab/frame/entry_text.h"

#include "api/message.h"
#include "base/array.h"
#include "base/crc32c.h"
#include "cluster/cluster.h"

#include "raft_internal.pb-c.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#define DOTS "..."

enum { CHARACTER_MAX = 4 };

void lab_shorten(char *text, size_t size, struct bytes whole)
{
    bool fits = whole.size < size;
    size_t kept = fits ? whole.size : size - sizeof(DOTS);
    for (int i = 1; !fits && i < CHARACTER_MAX && (whole.data[kept] & 0xC0) == 0x80; i++) kept--;
    snprintf(text, size, "%.*s%s", (int)kept, kept > 0 ? (const char *)whole.data : "", fits ? "" : DOTS);
}

bool lab_is_shortened(const char *text, const char *whole)
{
    size_t size = strlen(text);
    if (size < LAB_TEXT - CHARACTER_MAX) return false;
    size_t kept = size - strlen(DOTS);
    return strcmp(text + kept, DOTS) == 0 && strncmp(text, whole, kept) == 0;
}

static struct lab_checksums checksums(struct bytes key, struct bytes value)
{
    return (struct lab_checksums){crc32c(0, key.data, key.size), crc32c(0, value.data, value.size)};
}

struct lab_checksums lab_checksums_of(const char *pair)
{
    size_t size = strcspn(pair, "=");
    return checksums(bytes_of(pair, size), bytes_from_string(pair + size + (pair[size] != 0)));
}

struct lab_key lab_key_of(struct bytes key, struct bytes value)
{
    struct lab_key shown = {.checksums = checksums(key, value)};
    lab_shorten(shown.key, sizeof(shown.key), key);
    lab_shorten(shown.value, sizeof(shown.value), value);
    return shown;
}

/* Whether the change promotes a learner. To raft that is just adding a voter, so this parses the change's context. */
static bool is_promotion(const struct raft_conf_change_single *single, struct bytes context)
{
    const struct raft_conf_change asked = {.type = single->type,
                                           .node_id = single->node_id,
                                           .context = context};
    struct cluster_change change = {0};
    bool promotes = call_succeeds(cluster_change_parse(&asked, &change)) && change.kind == CLUSTER_PROMOTE;
    cluster_change_deinit(&change);
    return promotes;
}

static void text_of_conf_change(const struct raft_entry *entry, const uint64_t *ids, size_t count,
                                char text[LAB_TEXT])
{
    struct raft_conf_change_v2 change = {0};
    struct error *error = raft_conf_change_from_entry(&change, entry);
    snprintf(text, LAB_TEXT, "%s", change.count > 0 ? "joint" : "leave");
    if (error == NULL && entry->type == RAFT_ENTRY_CONF_CHANGE) {
        static const char signs[] = {
            [RAFT_CONF_CHANGE_ADD_NODE] = '+',
            [RAFT_CONF_CHANGE_REMOVE_NODE] = '-',
            [RAFT_CONF_CHANGE_UPDATE_NODE] = '~',
            [RAFT_CONF_CHANGE_ADD_LEARNER_NODE] = '+',
        };
        const struct raft_conf_change_single *single = &change.changes[0];
        /* A member that was added but not started has no number yet. It will get the next one. */
        size_t place = 0;
        while (place < count && ids[place] != single->node_id) place++;
        snprintf(text, LAB_TEXT, "%cS%zu", is_promotion(single, change.context) ? '^' : signs[single->type],
                 place + 1);
    }
    error_free(error);
    raft_conf_change_v2_deinit(&change);
}

static void describe_put(const Etcdserverpb__PutRequest *put, struct lab_entry *shown)
{
    char pair[2 * LAB_TEXT];
    snprintf(pair, sizeof(pair), "%.*s=%.*s", (int)put->key.len, (char *)put->key.data, (int)put->value.len,
             (char *)put->value.data);
    lab_shorten(shown->text, LAB_TEXT, bytes_from_string(pair));
    shown->checksums = checksums(message_bytes(put->key), message_bytes(put->value));
}

static void text_of_request(const Etcdserverpb__InternalRaftRequest *request, char text[LAB_TEXT])
{
    if (request->compaction != NULL)
        snprintf(text, LAB_TEXT, "compact %lld", (long long)request->compaction->revision);
    else if (request->cluster_member_attr_set != NULL || request->cluster_version_set != NULL)
        snprintf(text, LAB_TEXT, "sys");
    else
        snprintf(text, LAB_TEXT, "other");
}

struct lab_entry lab_entry_of(const struct raft_entry *entry, const uint64_t *ids, size_t count)
{
    struct lab_entry shown = {.term = entry->term};
    if (entry->type != RAFT_ENTRY_NORMAL) {
        text_of_conf_change(entry, ids, count, shown.text);
        return shown;
    }
    if (blob_bytes(entry->data).size == 0) {
        snprintf(shown.text, LAB_TEXT, "new");
        return shown;
    }

    struct arena *arena = arena_new();
    const Etcdserverpb__InternalRaftRequest *request =
        (const void *)message_unpack(&etcdserverpb__internal_raft_request__descriptor,
                                     blob_bytes(entry->data), arena, NULL);
    if (request == NULL)
        snprintf(shown.text, LAB_TEXT, "?");
    else if (request->put != NULL)
        describe_put(request->put, &shown);
    else
        text_of_request(request, shown.text);
    arena_free(arena);
    return shown;
}

bool lab_is_other_entry_text(const char *text)
{
    static const char *const patterns[] = {"new",   "cfg",          "sys",  "joint",       "leave",
                                           "other", "[-+~^]S[1-7]", "?*+1", "?*+1#[1-9]*", "?*[?]"};
    for (size_t i = 0; i < ARRAY_COUNT(patterns); i++)
        if (fnmatch(patterns[i], text, 0) == 0) return true;
    return fnmatch("compact [0-9]*", text, 0) == 0 && fnmatch("compact *[!0-9]*", text, 0) != 0;
}
