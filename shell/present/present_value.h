/* present_value: prints decoded values (tools/value/value.h) for get, watch and other commands, and masks Kubernetes
 * Secrets. */
#ifndef SHELL_PRESENT_PRESENT_VALUE_H
#define SHELL_PRESENT_PRESENT_VALUE_H

#include "base/arena.h"
#include "shell/present/printer.h"

/* Whether values are decoded, rather than printed as stored. */
static inline bool present_decodes(const struct output_style *style)
{
    return style->on_terminal || style->decodes;
}

/* Prints the decoded value, on several lines if necessary. */
void present_value(struct print_target *target, const Mvccpb__KeyValue *kv);
/* Adds the key, its revisions and its decoded value as a JSON object. `name` is as in base/json_writer.h. */
void present_value_json(struct print_target *target, const char *name, const Mvccpb__KeyValue *kv);
/* Summarises an encoded value by its label, or by its changes since `before` (may be NULL). Returns false if the
 * value is readable as stored. */
bool present_value_summary(struct buf *out, const Mvccpb__KeyValue *kv, const Mvccpb__KeyValue *before,
                           const struct value_options *options, const char *arrow);

/* Returns the stored value, or a placeholder if it is a Secret that must be masked. */
ProtobufCBinaryData present_masked_value(const struct print_target *target, const Mvccpb__KeyValue *kv);
/* Masks all Secrets in a message. Returns the message itself, or a copy in `arena`. */
const void *present_masked(const struct print_target *target, const void *message, struct arena *arena);

#endif
