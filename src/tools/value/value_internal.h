/* value_internal: the fields of a decoded value, which value.c fills in for value_write.c and value_compare.c. */
#ifndef TOOLS_VALUE_VALUE_INTERNAL_H
#define TOOLS_VALUE_VALUE_INTERNAL_H

#include "tools/value/tree.h"
#include "tools/value/value.h"

struct value {
    enum value_form form;
    struct bytes content; /* the stored bytes, or `unpacked` */
    struct buf unpacked;
    struct buf layers;  /* the label's prefix, such as "gzip, "; for VALUE_ENCRYPTED, the whole label */
    const char *remark; /* why the value is not decoded further, or NULL */
    bool is_damaged;
    bool has_packed_secret; /* a Secret was seen in compressed data that could only be read in part */
    /* The decoded fields; NULL for text and binary. `shown` is `tree` itself, or a copy with masked Secrets. */
    json_t *tree, *shown;
    json_t *folded; /* metadata.managedFields, which was removed from `tree` and `shown` */
};

#endif
