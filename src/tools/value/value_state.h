/* A decoded value. Private to src/tools/value. */
#ifndef TOOLS_VALUE_VALUE_STATE_H
#define TOOLS_VALUE_VALUE_STATE_H

#include "tools/value/tree.h"
#include "tools/value/value.h"

struct value {
    enum value_form form;
    struct bytes content; /* the stored bytes, or `unpacked` */
    struct buf unpacked;
    struct buf
        layers; /* what was unpacked, each followed by ", "; for VALUE_ENCRYPTED, the rest of the label */
    const char *remark;     /* why it is not decoded further, or NULL */
    bool has_packed_secret; /* in gzip that could only be read in part */
    /* For the forms with fields. `shown` is `tree` itself, or a copy in which parts are replaced by a string. */
    json_t *tree, *shown;
    json_t *folded; /* the managed fields, which were taken out of both */
};

#endif
