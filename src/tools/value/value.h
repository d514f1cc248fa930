/* value: decodes stored values into readable text, and compares them. Every tool that shows a value uses it.
 *
 *     stored bytes ─▶ decrypt (keyring.h), unpack ─▶ Kubernetes object, CBOR or protobuf ─▶ tree ─▶ YAML
 *                                                 └▶ JSON, indented; YAML and other text, as it is; hex
 *
 * Any input is safe. A value that is malformed, or exceeds the limits of tree.h, is shown as text or in hex. Secrets
 * are masked in all output unless shows_secrets is set. An undecodable Secret, or a value that contains Secrets, is
 * masked as a whole. The text may contain control characters, so escape it before writing it to a terminal.
 *
 * There is no global state. A decoded value borrows the stored bytes.
 */
#ifndef TOOLS_VALUE_VALUE_H
#define TOOLS_VALUE_VALUE_H

#include "base/buf.h"

enum {
    VALUE_HEX_MAX = 256 * 1024,            /* the most bytes of a value that a hex dump shows */
    VALUE_UNPACKED_MAX = 16 * 1024 * 1024, /* the most bytes that a value is decompressed to */
    VALUE_GZIP_LAYERS_MAX = 4,
};

enum value_form {
    VALUE_EMPTY,
    VALUE_TEXT,
    VALUE_JSON,
    VALUE_YAML,
    VALUE_BINARY,
    VALUE_KUBERNETES, /* a Kubernetes object, in any encoding */
    VALUE_CBOR,
    VALUE_PROTOBUF,
    VALUE_ENCRYPTED, /* encrypted, and no key decrypts it */
    VALUE_MASKED,    /* hidden as a whole: an undecodable Secret, or a value that contains one */
};

/* With all options zero, Secrets are masked, managedFields are folded, and nothing is decrypted. */
struct value_options {
    bool shows_secrets;
    bool shows_managed_fields;
    const struct keyring *keyring; /* the keys for encrypted values, or NULL */
};

struct value;

/* Decodes a value. `revision` is the key's mod_revision, which a Kubernetes object gets as its
 * resourceVersion; pass 0 to leave that unset. */
struct value *value_decode(struct bytes key, struct bytes stored, int64_t revision,
                           const struct value_options *options)
    __attribute__((returns_nonnull, warn_unused_result));
/* Frees a decoded value. Accepts NULL. */
void value_free(struct value *value);

/* A cheap check. If it returns true, the value holds no Secret and no object, and can be shown or truncated without
 * decoding it. */
bool value_is_plain(struct bytes key, struct bytes stored);
/* Whether the stored bytes reveal a Secret, and so must be masked. Encrypted bytes reveal none. */
bool value_holds_secret(struct bytes key, struct bytes stored);

enum value_form value_form(const struct value *value);
/* Whether the value was decrypted or decompressed. */
bool value_is_unpacked(const struct value *value);
/* Whether the value needs no decoding: it is empty, text, JSON, YAML or plain binary, and is neither unpacked
 * nor damaged. */
bool value_is_as_stored(const struct value *value);
/* Whether the value is a Kubernetes object that cannot be read in full. Its label and its content both say so. */
bool value_is_damaged(const struct value *value);
/* The same for stored bytes. */
bool value_holds_damage(struct bytes key, struct bytes stored, const struct keyring *keyring);
/* Whether any part of the value is masked. The stored bytes must then not be shown or copied. */
bool value_is_masked(const struct value *value);

/* Appends a one-line description of the value, such as "JSON", "gzip, text", "Deployment apps/v1 shop/web" or
 * "encrypted with aescbc, key key1". */
void value_write_label(const struct value *value, struct buf *out);
/* Appends the content. Each line ends with "\n". `columns` limits the width of a hex dump. */
void value_write(const struct value *value, int columns, struct buf *out);
/* Appends valid JSON, indented as value_write shows it. Only the blanks between its tokens change. */
void value_write_indented(struct bytes text, struct buf *out);
/* Appends a hex dump of any bytes. */
void value_write_hex(struct bytes bytes, int columns, struct buf *out);
/* Appends the content as JSON on one line. Text becomes a string, binary data a base64 string, and an encrypted or
 * wholly masked value null. */
void value_write_json(const struct value *value, struct buf *out);

/* ---- changes by field ---- */

/* One changed field, borrowed for the callback. `before` and `after` are one line each; their `data` is NULL if the
 * field was added or removed. */
struct value_change {
    struct bytes path; /* such as spec.containers[web].image */
    struct bytes before, after;
    struct bytes old_text, new_text; /* the full texts, if both sides are strings and one has several lines */
};
typedef void value_change_fn(void *context, const struct value_change *change);

/* Whether both values are undamaged objects with fields, as value_compare requires. */
bool value_can_compare(const struct value *before, const struct value *after);
/* Calls `visit` for each field that differs. A masked field shows that it has changed, but not how. */
void value_compare(const struct value *before, const struct value *after, value_change_fn *visit,
                   void *context);
/* Appends "spec.replicas 3 → 5", "+ metadata.labels.tier web" or "- spec.paused true". */
void value_write_change(const struct value_change *change, const char *arrow, struct buf *out);
/* Appends one line about a write; `before` may be NULL. The line lists the first few changed fields, or else the
 * value's label. Changes that every write of an object makes, such as metadata.generation, are left out if there are
 * others. */
void value_write_summary(const struct value *before, const struct value *after, const char *arrow,
                         struct buf *out);

#endif
