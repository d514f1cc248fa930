/* key_reader: reads the keys below a prefix in order: through a client at one revision, or from an exported file.
 *
 *     struct key_reader *reader;
 *     struct record record;
 *     error = key_reader_open(&origin, &reader);
 *     while (error == NULL && (error = key_reader_next(reader, &record)) == NULL && record.key.data != NULL) ...
 *     key_reader_close(reader); */
#ifndef SHELL_TRANSFER_KEY_READER_H
#define SHELL_TRANSFER_KEY_READER_H

#include "base/flag.h"
#include "shell/transfer/bulk.h"
#include "shell/transfer/record_file.h"

struct key_reader;

struct key_reader_origin {
    struct bytes prefix;
    const struct bytes *range_end; /* if set, read the range from `prefix` to this key; not for files */
    const char *file;              /* an exported file; NULL: read through the client */
    struct bulk_client bulk;       /* reads a cluster, a snapshot or an archive */
    int64_t revision;              /* 0: the current revision */
    bool leases;                   /* also read the granted TTL of each key's lease */
    enum record_encoding encoding; /* of the file */
    bool accepts_incomplete;       /* read the file even if it may lack keys */
};

struct error *key_reader_open(const struct key_reader_origin *origin, struct key_reader **reader)
    __attribute__((warn_unused_result));
/* Accepts NULL. */
void key_reader_close(struct key_reader *reader);
/* Reads the next record, which is valid until the next call. After the last one, record->key.data is NULL. */
struct error *key_reader_next(struct key_reader *reader, struct record *record)
    __attribute__((warn_unused_result));
/* Returns the total number of keys, or 0 if unknown. Valid after the first key_reader_next. */
uint64_t key_reader_count(const struct key_reader *reader);
/* Returns the revision that is being read, or 0 for a file. Valid after the first key_reader_next. */
int64_t key_reader_revision(const struct key_reader *reader);

/* Appends the keys of a range at a revision (0: now). Fails with ERROR_LIMIT if the arena grows beyond `bytes_max`. */
struct error *keys_read_range(struct bulk_client bulk, struct bytes key, struct bytes range_end,
                              int64_t revision, size_t bytes_max, struct arena *arena,
                              struct records *records) __attribute__((warn_unused_result));
/* Appends the names of a lease's keys. `keys` and `exists` may be NULL. */
struct error *keys_of_lease(struct bulk_client bulk, int64_t lease, struct arena *arena, struct words *keys,
                            bool *exists) __attribute__((warn_unused_result));
/* Reads the seconds for which a lease was granted; 0 if it has ended. */
struct error *keys_granted_ttl(struct bulk_client bulk, int64_t lease, int64_t *ttl)
    __attribute__((warn_unused_result));
/* Calls `visit` for each past deletion that a watch with these options reports, until it returns false.
 * Starts at the last compaction if the start revision has been compacted. */
struct error *keys_visit_deletions(struct bulk_client bulk, struct client_watch_options options,
                                   bool (*visit)(void *context, const Mvccpb__Event *deletion), void *context)
    __attribute__((warn_unused_result));
/* Sets *deleted to the revision of the range's last deletion since `from`, if there is one. */
struct error *keys_last_deletion(struct bulk_client bulk, struct bytes key, struct bytes range_end,
                                 int64_t from, int64_t *deleted) __attribute__((warn_unused_result));

#endif
