/* tree: the pages that a write transaction changes, as arrays in memory.
 *
 * At first, a bucket's tree is only a page number. A change reads all pages from the root to the affected
 * leaf into nodes and frees these pages. All of them will be written again, because each refers to its
 * child by page number. Keys and values that do not change still point into the map.
 *
 *      tree ─▶ node (branch) ─┬─ item: key, page 17
 *                             ├─ item: key, node (leaf) ─┬─ item: key, value   in the map
 *                             └─ item: key, page 44      └─ item: key, value   in the arena
 *
 * If an insertion makes a node larger than a page, the node is split at once, so insertions stay cheap in
 * large transactions. Deletions only shrink nodes; tree_settle merges small ones before the commit. All
 * memory comes from the transaction's arena and is released with it.
 */
#ifndef BOLT_TREE_H
#define BOLT_TREE_H

#include "base/bytes.h"
#include "base/error.h"

struct bolt_tx;
struct tree_node;

struct tree_item {
    const uint8_t *key;
    const uint8_t *value;    /* leaf only */
    struct tree_node *child; /* branch only; NULL if the child was not read */
    uint64_t page;           /* branch only: the child's page */
    uint32_t key_size;
    uint32_t value_size;
    uint32_t value_crc; /* the checksum of the value; 0: unknown */
    bool is_bucket;
};

struct tree_node {
    bool leaf;
    bool shrunk; /* it has lost rows or children since it was read */
    uint32_t count;
    uint32_t capacity;
    uint64_t bytes; /* size on the page, including the header */
    uint64_t page;  /* the page to which the commit writes the node */
    struct tree_item *items;
};

struct bolt_tree {
    struct bolt_tree *next;
    struct bolt_tx *tx;
    struct bytes name; /* empty for the root bucket */
    uint64_t page;     /* page of the root if `root` is NULL; 0: see inline_page */
    struct bytes inline_page;
    uint64_t sequence;
    struct tree_node *root; /* the root node in memory; NULL if the tree is unchanged */
    struct tree_node *last; /* the last leaf, if known, where ascending keys are appended */
    uint64_t changes;       /* counts changes, so that cursors can notice them */
};

/* Inserts or replaces a row. Key and value must stay valid until the transaction ends. Returns ERROR_INVALID
 * if the key names a bucket and `is_bucket` is false, or the reverse. Any other error leaves the transaction
 * unusable. */
struct error *tree_put(struct bolt_tree *tree, struct bytes key, struct bytes value, uint32_t value_crc,
                       bool is_bucket) __attribute__((warn_unused_result));
/* Deletes the row with this key, which must exist. */
struct error *tree_remove(struct bolt_tree *tree, struct bytes key) __attribute__((warn_unused_result));
/* Gives up all pages of the tree, including those of its nested buckets. */
struct error *tree_free_pages(struct bolt_tree *tree) __attribute__((warn_unused_result));
/* Merges nodes that became small through deletions. Afterwards `root` is what must be written, or NULL. */
struct error *tree_settle(struct bolt_tree *tree) __attribute__((warn_unused_result));

/* Searches the node's items for `key`, as page_search does in a page. */
uint32_t tree_node_search(const struct tree_node *node, struct bytes key, bool *exact);
uint64_t tree_node_pages(const struct tree_node *node, uint32_t page_size);
/* Writes the node as page `page` to `at`, which must have room for node->bytes. Use page 0 for an
 * inline bucket. */
void tree_node_encode(const struct tree_node *node, uint64_t page, uint32_t overflow, uint8_t *at);
/* Writes only the header and the elements, and returns their size. Each item's key and value must follow. */
size_t tree_node_encode_head(const struct tree_node *node, uint64_t page, uint32_t overflow, uint8_t *at);

static inline struct bytes tree_node_key(const struct tree_node *node, uint32_t index)
{
    return bytes_of(node->items[index].key, node->items[index].key_size);
}

#endif
