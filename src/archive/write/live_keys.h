/* live_keys: a hash of the keys that exist at a revision. Unlike HashKV, it does not depend on compactions.
 *
 * client_archive.h uses it to check that a cluster still matches the archive when the shared history has been compacted.
 */
#ifndef ARCHIVE_WRITE_LIVE_KEYS_H
#define ARCHIVE_WRITE_LIVE_KEYS_H

#include "archive/format/series.h"
#include "mvcc/store.h"

/* Hashes one key. The hash of a state is the sum over its keys. */
uint32_t live_keys_hash(const struct mvcc_key_value *key);

/* These hash the keys at `revision`, which must not be compacted. They hold all keys in memory, without the
 * values. */
struct error *live_keys_of_database(const struct backend_reader *reader, int64_t revision, uint32_t *hash)
    __attribute__((warn_unused_result));
struct error *live_keys_of_series(struct fs *fs, const struct archive_series *series, int64_t revision,
                                  uint32_t *hash) __attribute__((warn_unused_result));

#endif
