/* keys: reads the keys below a prefix in order: through a client at one revision, or from an exported file.
 *
 *     struct keys *keys;
 *     struct record record;
 *     error = keys_open(&origin, &keys);
 *     while (error == NULL && (error = keys_next(keys, &record)) == NULL && record.key.data != NULL) ...
 *     keys_close(keys); */
#ifndef SHELL_TRANSFER_KEYS_H
#define SHELL_TRANSFER_KEYS_H

#include "base/flag.h"
#include "shell/transfer/paced.h"

struct keys;

struct keys_origin {
    struct bytes prefix;
    const struct bytes *range_end; /* if set, read the range from `prefix` to this key; not for files */
    const char *file;              /* an exported file; NULL: read through the client */
    struct paced paced;            /* reads a cluster, a snapshot or an archive */
    int64_t revision;              /* 0: the current revision */
    bool leases;                   /* also read the granted TTL of each key's lease */
};

struct error *keys_open(const struct keys_origin *origin, struct keys **keys)
    __attribute__((warn_unused_result));
/* Accepts NULL. */
void keys_close(struct keys *keys);
/* Reads the next record, which is valid until the next call. After the last one, record->key.data is NULL. */
struct error *keys_next(struct keys *keys, struct record *record) __attribute__((warn_unused_result));
/* Returns the total number of keys, or 0 if unknown. Valid after the first keys_next. */
uint64_t keys_count(const struct keys *keys);
/* Returns the revision that is being read, or 0 for a file. Valid after the first keys_next. */
int64_t keys_revision(const struct keys *keys);

/* Appends the keys of a range at a revision (0: now). Fails with ERROR_LIMIT if the arena grows beyond `bytes_max`. */
struct error *keys_read_range(struct paced paced, struct bytes key, struct bytes range_end, int64_t revision,
                              size_t bytes_max, struct arena *arena, struct records *records)
    __attribute__((warn_unused_result));
/* Appends the names of a lease's keys. `keys` and `exists` may be NULL. */
struct error *keys_of_lease(struct paced paced, int64_t lease, struct arena *arena, struct words *keys,
                            bool *exists) __attribute__((warn_unused_result));

#endif
