#include "node/lost_files.h"

#include "base/duration.h"
#include "node/gossip.h"

#include <stdatomic.h>

/* How long a member still stores the leader's changes. It is longer than the members of a cluster take to notice
 * the loss one after the other. */
#define STORING_TIME (700 * MILLISECOND)

struct node_lost_files {
    int64_t stores_until;
    atomic_bool is_left_behind;
};

void node_lost_files_init(struct node *node)
{
    node->lost_files = arena_zalloc(node->parts, sizeof(*node->lost_files));
}

void node_set_files_gone(struct node *node, bool are_gone)
{
    if (are_gone == node_is(node, FITNESS_FILES_GONE)) return;
    fitness_enter(&node->fitness, are_gone ? FITNESS_FILES_GONE : FITNESS_FILES_SOUND);
    node->lost_files->stores_until = node->now + STORING_TIME;
    node->lost_files->is_left_behind = false;
    node_hurry_reports(node);
}

bool node_is_left_behind(const struct node *node)
{
    return node->lost_files->is_left_behind;
}

static bool changes_nothing(uint32_t field)
{
    switch (field) {
    case NODE_FIELD_AUTHENTICATE:
    case NODE_FIELD_AUTH_STATUS:
    case NODE_FIELD_AUTH_USER_GET:
    case NODE_FIELD_AUTH_USER_LIST:
    case NODE_FIELD_AUTH_ROLE_GET:
    case NODE_FIELD_AUTH_ROLE_LIST:
        return true;
    default:
        return false;
    }
}

bool node_lost_files_refuse(const struct node *node, uint32_t field)
{
    return node_is(node, FITNESS_FILES_GONE) && (node_is_left_behind(node) || !changes_nothing(field));
}

bool node_lost_files_refuse_entry(const struct node *node, struct bytes entry)
{
    struct node_entry_view view;
    if (!node_is(node, FITNESS_FILES_GONE) || entry.size == 0) return false;
    return !node_view_entry(entry, &view) || !changes_nothing(view.field);
}

static bool carries_change(const struct node *node, const struct raft_message *message)
{
    for (size_t i = 0; i < message->entries.count; i++) {
        const struct raft_entry *entry = &message->entries.items[i];
        if (entry->type != RAFT_ENTRY_NORMAL || node_lost_files_refuse_entry(node, blob_bytes(entry->data)))
            return true;
    }
    return false;
}

bool node_lost_files_refuse_message(struct node *node, const struct raft_message *message)
{
    if (!node_is(node, FITNESS_FILES_GONE)) return false;
    if (message->type == RAFT_PROP) return carries_change(node, message);

    bool is_late_change = message->type == RAFT_APP && node->now >= node->lost_files->stores_until &&
                          carries_change(node, message);
    if (is_late_change) node->lost_files->is_left_behind = true;
    return is_late_change;
}
