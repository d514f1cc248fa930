/* codec: encodes and decodes raftpb, the protobuf messages used in write-ahead logs, in snapshot
 * files and between members.
 *
 * Encoders write the same bytes as etcd up to 3.6: all scalars in the order of their field numbers, including
 * zeros; bytes and messages only if present. A Message follows 3.6: it has a `vote` field, and no snapshot
 * field if there is no snapshot. (etcd 3.7 omits zeros. All versions read both.)
 *
 * Decoders treat absent fields as zero, skip unknown fields, and accept packed and unpacked ids. They return
 * ERROR_INVALID for malformed bytes, unknown enum values, wrong wire types, more than RAFT_MEMBERS_MAX ids in
 * a list, more than RAFT_CODEC_CHANGES_MAX changes, and responses nested in responses. The destination must
 * be initialised (zero is fine). It is replaced on success and empty after an error. Blobs are copies; the
 * contexts of conf changes are borrowed from the input.
 */
#ifndef RAFT_CODEC_H
#define RAFT_CODEC_H

#include "base/buf.h"
#include "raft/raft.h"

enum { RAFT_CODEC_CHANGES_MAX = 1024 };
/* Added to the type of a RAFT_PROP or RAFT_READ_INDEX that carries a term (shortcuts.c). etcd ignores a type that it
 * does not know, but would panic when it forwards one of these two with a term. */
enum { RAFT_CODEC_BOUND = 1000 };

void raft_encode_entry(struct buf *out, const struct raft_entry *entry);
size_t raft_encoded_entry_size(const struct raft_entry *entry); /* the size that raft_encode_entry writes */
void raft_encode_hard_state(struct buf *out, struct raft_hard_state state);
void raft_encode_conf_state(struct buf *out, const struct raft_conf_state *state);
void raft_encode_snapshot(struct buf *out, const struct raft_snapshot *snapshot);
void raft_encode_message(struct buf *out, const struct raft_message *message);
void raft_encode_conf_change(struct buf *out, const struct raft_conf_change *change);
void raft_encode_conf_change_v2(struct buf *out, const struct raft_conf_change_v2 *change);

struct error *raft_decode_entry(struct raft_entry *entry, struct bytes input)
    __attribute__((warn_unused_result));
struct error *raft_decode_hard_state(struct raft_hard_state *state, struct bytes input)
    __attribute__((warn_unused_result));
struct error *raft_decode_conf_state(struct raft_conf_state *state, struct bytes input)
    __attribute__((warn_unused_result));
struct error *raft_decode_snapshot(struct raft_snapshot *snapshot, struct bytes input)
    __attribute__((warn_unused_result));
struct error *raft_decode_message(struct raft_message *message, struct bytes input)
    __attribute__((warn_unused_result));
struct error *raft_decode_conf_change(struct raft_conf_change *change, struct bytes input)
    __attribute__((warn_unused_result));
struct error *raft_decode_conf_change_v2(struct raft_conf_change_v2 *change, struct bytes input)
    __attribute__((warn_unused_result));

#endif
