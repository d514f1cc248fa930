/* kubernetes: decodes the objects that a Kubernetes API server stores in etcd into the form in which it would serve
 * them, and masks Secrets.
 *
 * Built-in kinds are protobuf after "k8s\0": a runtime.Unknown { 1 typeMeta { 1 apiVersion, 2 kind }, 2 raw }.
 * Custom resources and their definitions are JSON or CBOR. Private to src/tools/value. */
#ifndef TOOLS_VALUE_KUBERNETES_H
#define TOOLS_VALUE_KUBERNETES_H

#include "tools/value/tree.h"

#define KUBERNETES_MAGIC       BYTES_LITERAL("k8s\0")
#define KUBERNETES_FRAME_MAGIC BYTES_LITERAL("\0k8s")

/* Appends the object that a compression frame holds. Returns NULL, or why the frame cannot be read; `plain` then has
 * whatever could be recovered. */
const char *kubernetes_unframe(struct bytes frame, struct buf *plain);

/* Decodes a built-in object. Fields that the schema lacks are named by their numbers. Returns NULL if the envelope
 * is malformed. A malformed field is named by its number, too, and sets budget->has_malformed_part. */
json_t *kubernetes_from_protobuf(struct bytes value, struct tree_budget *budget);

/* Whether JSON or YAML text contains "apiVersion". Text without that word holds no object and need not be
 * parsed. */
bool kubernetes_mentions_api_version(struct bytes text);
/* Whether the tree has an apiVersion and a kind. Accepts NULL. */
bool kubernetes_is_object(const json_t *tree);
/* Makes the changes that the API server makes when it reads an object: sets resourceVersion, unless `revision` is 0,
 * and converts a CustomResourceDefinition from the stored v1beta1 to v1. */
void kubernetes_complete(json_t *object, int64_t revision);
/* Appends the object's kind, version and name, such as "Pod v1 default/web-0". */
void kubernetes_describe(struct buf *out, const json_t *object);
/* Removes metadata.managedFields and returns it; NULL if there is none. */
json_t *kubernetes_take_managed_fields(json_t *object);

bool kubernetes_is_secret(const json_t *object);
/* A callback that says whether a string contains a Secret in another encoding, such as base64. */
struct kubernetes_unpacker {
    bool (*finds)(void *context, struct bytes text);
    void *context;
};
/* Whether there is a Secret at any depth, as in a list, a template or the text of a ConfigMap. */
bool kubernetes_contains_secret(json_t *tree, const struct kubernetes_unpacker *unpacker);
/* Whether an API server keeps a Secret under this key. */
bool kubernetes_is_key_of_secret(struct bytes key);
/* Whether raw bytes look as if they contain a Secret. This is for values that do not decode into one object. */
bool kubernetes_may_be_secret(struct bytes value);
/* Returns a copy of a Secret in which each sensitive field is replaced by a text like "(masked, 12 bytes)". */
json_t *kubernetes_mask(json_t *secret);

#endif
