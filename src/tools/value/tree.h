/* tree: the common form into which JSON, YAML, CBOR and protobuf values are decoded. A tree is a jansson value whose
 * strings and names may be any bytes. Decoders return a new reference, or NULL if the input is malformed or beyond
 * the limits.
 *
 * Private to src/tools/value. */
#ifndef TOOLS_VALUE_TREE_H
#define TOOLS_VALUE_TREE_H

#include "base/buf.h"
#include "base/error.h"

#include <jansson.h>
#include <string.h>

/* Before jansson 2.14, names are C strings. A zero byte in a name then becomes the symbol U+2400. */
#ifndef json_object_keylen_foreach
#define TREE_NAMES_ARE_STRINGS
#define json_object_keylen_foreach(object, name, size, value)                                                \
    json_object_foreach(object, name, value) if ((size) = strlen(name), true)
#endif

/* The limits of a tree: ten times the nodes and twice the depth of large custom resource definitions. */
enum { TREE_NODES_MAX = 500 * 1000, TREE_DEPTH_MAX = 128 };

/* Counts a decoder's nodes and depth against the limits. Initialize it with zeros. */
struct tree_budget {
    size_t nodes, depth;
    bool is_exceeded;
    bool has_malformed_part; /* the decoder has gone on after a part that it could not read */
};

/* Counts a node and descends one level. Returns false once any limit has been exceeded. If it returns true, call
 * tree_leave after the node's children. */
bool tree_enter(struct tree_budget *budget);
static inline void tree_leave(struct tree_budget *budget)
{
    budget->depth--;
}

json_t *tree_string(struct bytes text);
json_t *tree_base64(struct bytes bytes);
/* Returns a JSON number, or a string for NaN and the infinities. */
json_t *tree_real(double number);
/* Returns a JSON number, or a string above INT64_MAX. */
json_t *tree_unsigned(uint64_t number);
/* Returns the bytes of a string node; empty for any other node, and for NULL. */
struct bytes tree_text(const json_t *tree);
bool tree_is(const json_t *tree, const char *text);
/* Sets a member of an object, and takes over the reference to `member`. */
void tree_set(json_t *object, struct bytes name, json_t *member);
/* Returns a borrowed member of an object; NULL if there is none. */
json_t *tree_get(const json_t *object, struct bytes name);

struct tree_member {
    struct bytes name;
    json_t *value;
};
/* Returns the object's members in the order of kubectl's YAML, in which digits within names compare as numbers. The
 * array has json_object_size(object) elements, and the caller frees it. */
struct tree_member *tree_sorted_members(json_t *object);

/* Appends a number, true, false or null. */
void tree_write_literal(struct buf *out, const json_t *tree);

/* ---- formats ---- */

json_t *tree_from_json(struct bytes text, struct tree_budget *budget);
/* Appends the tree as JSON on one line, with sorted names. */
void tree_write_json(struct buf *out, json_t *tree);

/* Parses the first YAML document, which must have no aliases. *is_whole becomes false if the tree lacks a part of
 * the text, because another document follows or a name is repeated. */
struct error *tree_from_yaml(struct bytes text, json_t **tree, bool *is_whole)
    __attribute__((warn_unused_result));
/* tree_write_yaml uses the order, quotes and line breaks of `kubectl get -o yaml`. It stops after TREE_YAML_MAX
 * bytes, because the indentation of a deep tree can multiply its size by a hundred. */
enum { TREE_YAML_MAX = 32 * 1024 * 1024 };
void tree_write_yaml(struct buf *out, json_t *tree);

/* Reads CBOR (RFC 8949) that begins with the tag "self-described", as Kubernetes writes it. */
#define TREE_CBOR_MAGIC BYTES_LITERAL("\xd9\xd9\xf7")
json_t *tree_from_cbor(struct bytes bytes, struct tree_budget *budget);

/* Reads protobuf without a schema. Fields are named by their numbers. As almost any short byte string is valid
 * protobuf, it also returns NULL for input that an ordinary encoder would not write. */
json_t *tree_from_protobuf(struct bytes bytes, struct tree_budget *budget);
/* Adds a protobuf field to an object, named by its number. A repeated number makes a list. */
struct wire_field;
void tree_add_numbered(json_t *object, const struct wire_field *field, struct tree_budget *budget);

/* Whether the bytes are UTF-8 with no control characters except tabs and line breaks. */
bool tree_is_printable(struct bytes bytes);

#endif
