#include "bolt/tree.h"

#include "base/crc32c.h"
#include "bolt/db.h"

#include <assert.h>
#include <inttypes.h>

/* A node that uses less than 1/SMALL_FRACTION of a page is merged with a neighbour if both fit into one
 * page. */
enum { SMALL_FRACTION = 4 };

static uint64_t item_bytes(const struct tree_item *item)
{
    return (uint64_t)PAGE_ELEMENT_SIZE + item->key_size + item->value_size;
}

/* ---- Arrays ---- */

static struct tree_node *tree_node_new(struct bolt_tree *tree, bool leaf, uint32_t capacity)
{
    struct tree_node *node = arena_zalloc(tree->tx->arena, sizeof(*node));
    node->leaf = leaf;
    node->capacity = capacity;
    node->bytes = PAGE_HEADER_SIZE;
    node->items = arena_alloc(tree->tx->arena, capacity * sizeof(*node->items));
    return node;
}

static void reserve(struct bolt_tree *tree, struct tree_node *node, uint32_t more)
{
    if (node->capacity - node->count >= more) return;
    uint32_t capacity = node->capacity + node->capacity / 2 + more;
    struct tree_item *items = arena_alloc(tree->tx->arena, capacity * sizeof(*items));
    memcpy(items, node->items, node->count * sizeof(*items));
    node->items = items;
    node->capacity = capacity;
}

static void insert_item(struct bolt_tree *tree, struct tree_node *node, uint32_t index, struct tree_item item)
{
    assert(index <= node->count);
    reserve(tree, node, 1);
    memmove(&node->items[index + 1], &node->items[index], (node->count - index) * sizeof(item));
    node->items[index] = item;
    node->count++;
    node->bytes += item_bytes(&item);
}

static void remove_item(struct tree_node *node, uint32_t index)
{
    assert(index < node->count);
    node->bytes -= item_bytes(&node->items[index]);
    node->count--;
    memmove(&node->items[index], &node->items[index + 1], (node->count - index) * sizeof(node->items[0]));
    node->shrunk = true;
}

uint32_t tree_node_search(const struct tree_node *node, struct bytes key, bool *exact)
{
    uint32_t low = 0, high = node->count;
    *exact = false;
    if (high > 0 && page_compare_keys(tree_node_key(node, high - 1), key) < 0)
        low = high; /* as for a new revision */
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        int order = page_compare_keys(tree_node_key(node, middle), key);
        if (order == 0) {
            *exact = true;
            return middle;
        }
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return node->leaf || low == 0 ? low : low - 1;
}

/* ---- Reading pages into nodes ---- */

/* Checks every element and their order, because the node will be written again. */
static struct error *tree_node_read(struct bolt_tree *tree, const struct page *page,
                                    struct tree_node **result)
{
    struct tree_node *node = tree_node_new(tree, page->leaf, page->count + page->count / 4 + 4);
    for (uint32_t i = 0; i < page->count; i++) {
        struct element element = {0};
        if (!page_locate(page, i, &element)) return page_element_error(page, i);
        if (i > 0 && bytes_compare(tree_node_key(node, i - 1), element.key) >= 0)
            return error_new(ERROR_CORRUPT,
                             "page %" PRIu64 ": key %" PRIu32 " is not greater than the previous key",
                             page->id, i);
        node->items[i] = (struct tree_item){
            .key = element.key.data,
            .key_size = (uint32_t)element.key.size,
            .value = element.value.data,
            .value_size = (uint32_t)element.value.size,
            .is_bucket = element.is_bucket,
            .page = element.child,
        };
        node->bytes += item_bytes(&node->items[i]);
        node->count++;
    }
    if (node->bytes > page->size)
        return error_new(ERROR_CORRUPT, "page %" PRIu64 ": its elements overlap", page->id);
    *result = node;
    return NULL;
}

static struct error *free_page(struct bolt_tree *tree, const struct page *page)
{
    if (freelist_free_pages(&tree->tx->db->freelist, page->id, (uint64_t)page->overflow + 1)) return NULL;
    return error_new(ERROR_CORRUPT, "page %" PRIu64 ": used twice or marked as free", page->id);
}

static struct error *tree_node_take(struct bolt_tree *tree, uint64_t id, struct tree_node **node)
{
    struct page page;
    TRY(bolt_tx_page(tree->tx, id, &page));
    TRY(tree_node_read(tree, &page, node));
    return free_page(tree, &page);
}

static struct error *take_root(struct bolt_tree *tree)
{
    if (tree->root != NULL) return NULL;
    if (tree->page != 0) return tree_node_take(tree, tree->page, &tree->root);
    struct page page;
    TRY(page_open_inline(&page, tree->inline_page));
    return tree_node_read(tree, &page, &tree->root);
}

static struct error *take_child(struct bolt_tree *tree, struct tree_node *node, uint32_t index,
                                struct tree_node **child)
{
    struct tree_item *item = &node->items[index];
    if (item->child == NULL) TRY(tree_node_take(tree, item->page, &item->child));
    *child = item->child;
    return NULL;
}

/* ---- Splitting ---- */

static bool too_big(const struct bolt_tree *tree, const struct tree_node *node)
{
    /* A branch keeps at least two children. Otherwise large keys could make the tree grow forever. */
    return node->bytes > tree->tx->db->page_size && node->count >= (node->leaf ? 2 : 4);
}

/* Chooses where to split a node: in the middle of its bytes, or before the last row if that was just
 * appended, so that ascending keys leave full pages. */
static uint32_t split_point(const struct tree_node *node, bool appended)
{
    uint32_t least = node->leaf ? 1 : 2;
    if (appended) return node->count - least;
    uint64_t bytes = 0;
    uint32_t index = 0;
    while (index < node->count - least && bytes < node->bytes / 2) bytes += item_bytes(&node->items[index++]);
    return index < least ? least : index;
}

static void split_child(struct bolt_tree *tree, struct tree_node *parent, uint32_t index, bool appended)
{
    struct tree_node *left = parent->items[index].child;
    uint32_t cut = split_point(left, appended);
    uint32_t moved = left->count - cut;
    struct tree_node *right = tree_node_new(tree, left->leaf, moved + moved / 2 + 16);
    memcpy(right->items, &left->items[cut], moved * sizeof(right->items[0]));
    right->count = moved;
    right->shrunk = left->shrunk; /* tree_settle must look below it too */
    for (uint32_t i = 0; i < moved; i++) right->bytes += item_bytes(&right->items[i]);
    left->count = cut;
    left->bytes -= right->bytes - PAGE_HEADER_SIZE;
    insert_item(tree, parent, index + 1,
                (struct tree_item){.key = right->items[0].key,
                                   .key_size = right->items[0].key_size,
                                   .child = right});
    /* If rows have very different sizes, a half may still be too big. This ends because each call
     * has fewer rows. */
    if (too_big(tree, right)) split_child(tree, parent, index + 1, false);
    if (too_big(tree, left)) split_child(tree, parent, index, false);
}

/* ---- Changing ---- */

struct step {
    struct tree_node *node;
    uint32_t index;
};

static void grow_root(struct bolt_tree *tree)
{
    struct tree_node *node = tree->root, *root = tree_node_new(tree, false, 8);
    insert_item(tree, root, 0,
                (struct tree_item){.key = node->items[0].key,
                                   .key_size = node->items[0].key_size,
                                   .child = node});
    root->shrunk = node->shrunk;
    tree->root = root;
}

/* Splits the nodes that an insertion has made too big, from the leaf upward. */
static void split_path(struct bolt_tree *tree, const struct step *path, uint32_t depth)
{
    for (uint32_t level = depth; level-- > 0;) {
        struct tree_node *node = path[level].node;
        if (!too_big(tree, node)) return;
        /* Whether the last element is new: the inserted row in a leaf, or in a branch the child created by a
         * split on this path. */
        bool appended = path[level].index + (node->leaf ? 1 : 2) >= node->count;
        if (level > 0) {
            split_child(tree, path[level - 1].node, path[level - 1].index, appended);
            continue;
        }
        grow_root(tree);
        split_child(tree, tree->root, 0, appended);
    }
    /* A root that got many children at once may itself be too big. */
    while (too_big(tree, tree->root)) {
        grow_root(tree);
        split_child(tree, tree->root, 0, false);
    }
}

/* The item's contribution to the checksum of all rows. */
static uint32_t checksum_of(const struct tree_item *item)
{
    if (item->value_crc != 0)
        return row_checksum_from(bytes_of(item->key, item->key_size), item->value_size, item->value_crc);
    return row_checksum(bytes_of(item->key, item->key_size), bytes_of(item->value, item->value_size),
                        item->is_bucket);
}

static void changed(struct bolt_tree *tree)
{
    tree->changes++;
    tree->tx->changed = true;
}

static struct error *descend(struct bolt_tree *tree, struct bytes key, bool inserting, struct step *path,
                             uint32_t *depth, bool *exact, bool *rightmost)
{
    TRY(take_root(tree));
    struct tree_node *node = tree->root;
    *rightmost = true;
    for (*depth = 0;;) {
        if (*depth == BOLT_DEPTH_MAX)
            return error_new(ERROR_CORRUPT, "bucket %.*s: its tree is deeper than %d pages",
                             (int)tree->name.size, (const char *)tree->name.data, BOLT_DEPTH_MAX);
        uint32_t index = tree_node_search(node, key, exact);
        path[(*depth)++] = (struct step){node, index};
        if (node->leaf) return NULL;
        if (index + 1 < node->count) *rightmost = false;
        struct tree_item *item = &node->items[index];
        if (inserting && index == 0 && bytes_compare(key, tree_node_key(node, 0)) < 0) {
            /* The new key is the smallest one, so the keys in the branches above must not be greater. */
            node->bytes += key.size;
            node->bytes -= item->key_size;
            item->key = key.data;
            item->key_size = (uint32_t)key.size;
        }
        TRY(take_child(tree, node, index, &node));
    }
}

/* Appends an ascending key without a search, as long as the last leaf has room. */
static bool append_to_last(struct bolt_tree *tree, const struct tree_item *item)
{
    struct tree_node *leaf = tree->last;
    if (leaf == NULL || leaf->count == 0 || leaf->bytes + item_bytes(item) > tree->tx->db->page_size)
        return false;
    if (bytes_compare(tree_node_key(leaf, leaf->count - 1), bytes_of(item->key, item->key_size)) >= 0)
        return false;
    insert_item(tree, leaf, leaf->count, *item);
    tree->tx->rows += checksum_of(item);
    changed(tree);
    return true;
}

static struct error *put_item(struct bolt_tree *tree, const struct tree_item *item)
{
    struct bytes key = bytes_of(item->key, item->key_size);
    struct step path[BOLT_DEPTH_MAX];
    uint32_t depth;
    bool exact, rightmost;
    TRY(descend(tree, key, true, path, &depth, &exact, &rightmost));
    struct tree_node *leaf = path[depth - 1].node;
    uint32_t index = path[depth - 1].index;
    if (exact && leaf->items[index].is_bucket != item->is_bucket)
        return error_new(ERROR_INVALID, "%s",
                         item->is_bucket ? "a key of that name exists and is not a bucket"
                                         : "that name belongs to a nested bucket");
    if (exact) tree->tx->rows -= checksum_of(&leaf->items[index]);
    tree->tx->rows += checksum_of(item);
    if (exact) {
        leaf->bytes += item->value_size;
        leaf->bytes -= leaf->items[index].value_size;
        leaf->items[index].value = item->value;
        leaf->items[index].value_size = item->value_size;
        leaf->items[index].value_crc = item->value_crc;
    } else {
        insert_item(tree, leaf, index, *item);
    }
    bool splits = too_big(tree, leaf);
    if (rightmost) tree->last = splits ? NULL : leaf;
    changed(tree);
    if (splits) split_path(tree, path, depth);
    return NULL;
}

struct error *tree_put(struct bolt_tree *tree, struct bytes key, struct bytes value, uint32_t value_crc,
                       bool is_bucket)
{
    struct tree_item item = {
        .key = key.data,
        .key_size = (uint32_t)key.size,
        .value = value.data,
        .value_size = (uint32_t)value.size,
        .value_crc = value_crc,
        .is_bucket = is_bucket,
    };
    if (append_to_last(tree, &item)) return NULL;
    struct error *error = put_item(tree, &item);
    if (error_is(error, ERROR_CORRUPT)) tree->tx->damaged = true;
    return error;
}

struct error *tree_remove(struct bolt_tree *tree, struct bytes key)
{
    struct step path[BOLT_DEPTH_MAX];
    uint32_t depth;
    bool exact, rightmost;
    struct error *error = descend(tree, key, false, path, &depth, &exact, &rightmost);
    if (error == NULL && !exact)
        error = error_new(ERROR_CORRUPT, "bucket %.*s: a row disappeared during the lookup",
                          (int)tree->name.size, (const char *)tree->name.data);
    if (error != NULL) {
        tree->tx->damaged = true;
        return error;
    }
    const struct step *last = &path[depth - 1];
    tree->tx->rows -= checksum_of(&last->node->items[last->index]);
    remove_item(last->node, last->index);
    for (uint32_t level = 0; level + 1 < depth; level++)
        path[level].node->shrunk = true; /* tree_settle must look below it */
    changed(tree);
    return NULL;
}

/* ---- Settling ---- */

/* The size of child `index`. That of a page on disk is derived from its last element, which is exact if the
 * page is packed in the usual way. */
static struct error *child_bytes(struct bolt_tree *tree, const struct tree_node *node, uint32_t index,
                                 bool *leaf, uint64_t *bytes)
{
    const struct tree_item *item = &node->items[index];
    if (item->child != NULL) {
        *leaf = item->child->leaf;
        *bytes = item->child->bytes;
        return NULL;
    }
    struct page page;
    TRY(bolt_tx_page(tree->tx, item->page, &page));
    *leaf = page.leaf;
    *bytes = PAGE_HEADER_SIZE;
    if (page.count == 0) return NULL;
    struct element last = {0};
    if (!page_locate(&page, page.count - 1, &last)) return page_element_error(&page, page.count - 1);
    *bytes = (uint64_t)(last.key.data + last.key.size + last.value.size - page.data);
    return NULL;
}

/* Moves the rows of child `index + 1` to child `index` if both fit into one page. */
static struct error *merge_with_next(struct bolt_tree *tree, struct tree_node *node, uint32_t index,
                                     bool *merged)
{
    *merged = false;
    if (index + 1 >= node->count) return NULL;
    bool left_leaf, right_leaf;
    uint64_t left_bytes, right_bytes;
    TRY(child_bytes(tree, node, index, &left_leaf, &left_bytes));
    TRY(child_bytes(tree, node, index + 1, &right_leaf, &right_bytes));
    if (left_leaf != right_leaf) return NULL;
    if (left_bytes + right_bytes - PAGE_HEADER_SIZE > tree->tx->db->page_size) return NULL;
    struct tree_node *left, *right;
    TRY(take_child(tree, node, index, &left));
    TRY(take_child(tree, node, index + 1, &right));
    if (left->count > 0 && right->count > 0 &&
        bytes_compare(tree_node_key(left, left->count - 1), tree_node_key(right, 0)) >= 0)
        return error_new(ERROR_CORRUPT, "bucket %.*s: keys of neighbouring pages overlap",
                         (int)tree->name.size, (const char *)tree->name.data);
    reserve(tree, left, right->count);
    memcpy(&left->items[left->count], right->items, right->count * sizeof(right->items[0]));
    left->count += right->count;
    left->bytes += right->bytes - PAGE_HEADER_SIZE;
    remove_item(node, index + 1);
    *merged = true;
    return NULL;
}

/* Updates the keys of children that may have lost their first row. When bbolt changes a page, it looks for
 * the page's first key in the parent, so the two must be equal. A longer key may make the branch slightly too
 * big for its page; the next insertion splits it. */
static void name_children(struct tree_node *node)
{
    for (uint32_t i = 0; i < node->count; i++) {
        struct tree_item *item = &node->items[i];
        if (item->child == NULL || item->child->count == 0) continue;
        const struct tree_item *first = &item->child->items[0];
        node->bytes += first->key_size;
        node->bytes -= item->key_size;
        item->key = first->key;
        item->key_size = first->key_size;
    }
}

static struct error *settle_branch(struct bolt_tree *tree, struct tree_node *node)
{
    for (uint32_t i = 0; i < node->count; i++) {
        struct tree_node *child = node->items[i].child;
        if (child != NULL && !child->leaf && child->shrunk) TRY(settle_branch(tree, child));
    }
    uint64_t small = tree->tx->db->page_size / SMALL_FRACTION;
    for (uint32_t i = 0; i < node->count;) {
        struct tree_node *child = node->items[i].child;
        if (child == NULL || !child->shrunk || (child->count > 1 && child->bytes >= small)) {
            i++;
            continue;
        }
        if (child->count == 0) {
            remove_item(node, i);
            continue;
        }
        /* Merge with the previous node first, so that a run of small nodes is combined into a few full
         * ones. */
        bool merged = false;
        if (i > 0) TRY(merge_with_next(tree, node, i - 1, &merged));
        if (merged) continue;
        TRY(merge_with_next(tree, node, i, &merged));
        if (!merged) i++;
    }
    name_children(node);
    return NULL;
}

struct error *tree_settle(struct bolt_tree *tree)
{
    tree->last = NULL;
    struct tree_node *root = tree->root;
    if (root == NULL || root->leaf || !root->shrunk) return NULL;
    TRY(settle_branch(tree, root));
    while (tree->root != NULL && !tree->root->leaf && tree->root->count == 1) {
        tree->page = tree->root->items[0].page;
        tree->root = tree->root->items[0].child;
    }
    if (tree->root != NULL && tree->root->count == 0 && !tree->root->leaf)
        tree->root = tree_node_new(tree, true, 4);
    return NULL;
}

/* ---- Giving up a whole tree ---- */

static struct error *free_bucket(struct bolt_tree *tree, struct bytes name, struct bytes value,
                                 unsigned nesting);
static struct error *free_row(struct bolt_tree *tree, const struct element *row, unsigned nesting);

static struct error *free_subtree(struct bolt_tree *tree, uint64_t id, unsigned depth, unsigned nesting)
{
    if (depth == BOLT_DEPTH_MAX)
        return error_new(ERROR_CORRUPT, "page %" PRIu64 ": deeper than %d pages", id, BOLT_DEPTH_MAX);
    struct page page;
    TRY(bolt_tx_page(tree->tx, id, &page));
    TRY(free_page(tree, &page)); /* first, so that a cycle ends here */
    for (uint32_t i = 0; i < page.count; i++) {
        struct element element = {0};
        if (!page_locate(&page, i, &element)) return page_element_error(&page, i);
        if (!page.leaf)
            TRY(free_subtree(tree, element.child, depth + 1, nesting));
        else
            TRY(free_row(tree, &element, nesting));
    }
    return NULL;
}

static struct error *free_row(struct bolt_tree *tree, const struct element *row, unsigned nesting)
{
    tree->tx->rows -= row_checksum(row->key, row->value, row->is_bucket);
    return row->is_bucket ? free_bucket(tree, row->key, row->value, nesting + 1) : NULL;
}

/* An inline bucket has no pages of its own and no nested buckets. */
static struct error *free_inline(struct bolt_tree *tree, struct bytes inline_page)
{
    struct page page;
    TRY(page_open_inline(&page, inline_page));
    for (uint32_t i = 0; i < page.count; i++) {
        struct element element = {0};
        if (!page_locate(&page, i, &element)) return page_element_error(&page, i);
        tree->tx->rows -= row_checksum(element.key, element.value, element.is_bucket);
    }
    return NULL;
}

static struct error *free_bucket(struct bolt_tree *tree, struct bytes name, struct bytes value,
                                 unsigned nesting)
{
    if (nesting > BOLT_NESTING_MAX)
        return error_new(ERROR_CORRUPT, "bucket %.*s: buckets are nested more than %d deep",
                         (int)tree->name.size, (const char *)tree->name.data, BOLT_NESTING_MAX);
    struct bucket_header header;
    TRY(bucket_header_decode(value, name, &header));
    if (header.root == 0) return free_inline(tree, header.inline_page);
    return free_subtree(tree, header.root, 0, nesting);
}

static struct error *free_node(struct bolt_tree *tree, const struct tree_node *node)
{
    for (uint32_t i = 0; i < node->count; i++) {
        const struct tree_item *item = &node->items[i];
        if (node->leaf) {
            const struct element row = {.key = tree_node_key(node, i),
                                        .value = bytes_of(item->value, item->value_size),
                                        .is_bucket = item->is_bucket};
            TRY(free_row(tree, &row, 1));
        } else if (item->child != NULL) {
            TRY(free_node(tree, item->child));
        } else {
            TRY(free_subtree(tree, item->page, 0, 1));
        }
    }
    return NULL;
}

struct error *tree_free_pages(struct bolt_tree *tree)
{
    struct error *error = NULL;
    if (tree->root != NULL)
        error = free_node(tree, tree->root);
    else if (tree->page != 0)
        error = free_subtree(tree, tree->page, 0, 1);
    else
        error = free_inline(tree, tree->inline_page);
    if (error != NULL) tree->tx->damaged = true;
    return error;
}

/* ---- Writing ---- */

uint64_t tree_node_pages(const struct tree_node *node, uint32_t page_size)
{
    return (node->bytes + page_size - 1) / page_size;
}

size_t tree_node_encode_head(const struct tree_node *node, uint64_t page, uint32_t overflow, uint8_t *at)
{
    assert(node->count < FREELIST_COUNT_ELSEWHERE);
    page_header_encode(at, page, node->leaf ? PAGE_LEAF : PAGE_BRANCH, node->count, overflow);
    size_t element = PAGE_HEADER_SIZE, data = element + (size_t)node->count * PAGE_ELEMENT_SIZE;
    for (uint32_t i = 0; i < node->count; i++, element += PAGE_ELEMENT_SIZE) {
        const struct tree_item *item = &node->items[i];
        uint32_t pos = (uint32_t)(data - element);
        if (node->leaf) {
            store32(at + element, item->is_bucket ? ELEMENT_IS_BUCKET : 0);
            store32(at + element + 4, pos);
            store32(at + element + 8, item->key_size);
            store32(at + element + 12, item->value_size);
        } else {
            store32(at + element, pos);
            store32(at + element + 4, item->key_size);
            store64(at + element + 8, item->child != NULL ? item->child->page : item->page);
        }
        data += (size_t)item->key_size + item->value_size;
    }
    assert(data == node->bytes);
    return element;
}

void tree_node_encode(const struct tree_node *node, uint64_t page, uint32_t overflow, uint8_t *at)
{
    at += tree_node_encode_head(node, page, overflow, at);
    for (uint32_t i = 0; i < node->count; i++) {
        const struct tree_item *item = &node->items[i];
        at = mempcpy(at, item->key, item->key_size);
        if (item->value_size > 0) at = mempcpy(at, item->value, item->value_size);
    }
}
