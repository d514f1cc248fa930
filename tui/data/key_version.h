/* key_version: one version of a key, with its revisions, its lease and a copy of its value. */
#ifndef TUI_DATA_KEY_VERSION_H
#define TUI_DATA_KEY_VERSION_H

#include "api/time_record.h"
#include "base/buf.h"

#include "kv.pb-c.h"

struct key_version {
    int64_t create_revision, mod_revision, lease;
    int64_t version; /* 0: the key did not exist */
    int64_t held_at; /* the latest revision known to have this version; mod_revision may be compacted */
    struct time_period made; /* when the version was written */
    struct buf value;
};

/* Fills the version from a key-value pair, with at most `size_max` bytes of the value. */
static inline void key_version_set(struct key_version *version, const Mvccpb__KeyValue *kv, size_t size_max)
{
    buf_deinit(&version->value);
    *version = (struct key_version){.create_revision = kv->create_revision,
                                    .mod_revision = kv->mod_revision,
                                    .held_at = kv->mod_revision,
                                    .lease = kv->lease,
                                    .version = kv->version};
    buf_append(&version->value, kv->value.data, kv->value.len < size_max ? kv->value.len : size_max);
}

static inline void key_version_copy(struct key_version *to, const struct key_version *from)
{
    buf_deinit(&to->value);
    *to = *from;
    to->value = (struct buf){0};
    buf_append_bytes(&to->value, buf_bytes(&from->value));
}

#endif
