/* present_value: prints decoded values (tools/value/value.h) in the places where the shell has values. */
#ifndef SHELL_PRESENT_PRESENT_VALUE_H
#define SHELL_PRESENT_PRESENT_VALUE_H

#include "base/arena.h"
#include "shell/present/printer.h"

/* Whether the style shows what values say, instead of their bytes. */
static inline bool present_decodes(const struct output_style *style)
{
    return style->on_terminal || style->decodes;
}

/* The value over as many lines as it takes. */
void present_value(struct print_target *target, const Mvccpb__KeyValue *kv);
/* The key, its revisions and its decoded value as a JSON object. */
void present_value_json(struct print_target *target, const char *name, const Mvccpb__KeyValue *kv);
/* If the value's bytes are not for people, appends its label, or with `before` (may be NULL) its changes, and
 * returns true. */
bool present_value_summary(struct buf *out, const Mvccpb__KeyValue *kv, const Mvccpb__KeyValue *before,
                           const struct value_options *options, const char *arrow);

/* For formats that print the bytes of a value: these, or a note if the style masks them. */
ProtobufCBinaryData present_masked_value(const struct print_target *target, const Mvccpb__KeyValue *kv);
/* The same for all values in a message. Returns the message itself, or a copy in `arena`. */
const void *present_masked(const struct print_target *target, const void *message, struct arena *arena);

#endif
