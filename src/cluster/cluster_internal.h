/* cluster_internal: definitions shared by the files of this module.
 *
 *     cluster.c   members and versions, in memory and in rows
 *     change.c    conf changes: parsing, checking, applying
 *     document.c  JSON
 *     legacy.c    data from 3.4 and 3.5 in logs and snapshots
 *     replay.c    members according to the .snap file and the log
 *     initial.c   ids, --initial-cluster, the first start
 */
#ifndef CLUSTER_CLUSTER_INTERNAL_H
#define CLUSTER_CLUSTER_INTERNAL_H

#include "cluster/cluster.h"
#include "cluster/json_reader.h"

enum { CLUSTER_HEX_ID_SIZE = 17 };

struct cluster {
    struct cluster_options options;
    struct cluster_member *members; /* sorted by id */
    size_t count;
    size_t capacity;
    struct raft_ids removed;
    bool has_version;
    struct version version;
    struct cluster_downgrade downgrade;
};

/* ---- cluster.c ---- */

/* Formats an id in lower-case hexadecimal without leading zeros. */
void cluster_hex_id(char text[CLUSTER_HEX_ID_SIZE], uint64_t id);

struct cluster_member *cluster_find(const struct cluster *cluster, uint64_t id);
/* The member with this id, which is added if necessary. Returns NULL if there are too many. */
struct cluster_member *cluster_find_or_add(struct cluster *cluster, uint64_t id);
void cluster_drop(struct cluster *cluster, uint64_t id);
/* Removes all members, removed ids and versions. */
void cluster_forget(struct cluster *cluster);
/* Writes the member's row. */
void cluster_store_member(struct backend *backend, const struct cluster_member *member);
void cluster_store_removed(struct backend *backend, uint64_t id);

/* ---- change.c ---- */

/* The two steps of cluster_change_parse. */
struct error *cluster_change_read(const struct raft_conf_change *conf_change, struct cluster_change *change)
    __attribute__((warn_unused_result));
bool cluster_change_has_good_urls(const struct cluster_change *change);

/* ---- document.c ---- */

/* Appends {"peerURLs":[..],"isLearner":true} or {"name":"..","clientURLs":[..]}. */
void cluster_write_raft_attributes(struct buf *out, const struct cluster_member *member);
void cluster_write_attributes(struct buf *out, const struct cluster_member *member);
/* Parses an object with any of these fields and "id" into an initialised member. If `is_promote` is not NULL,
 * it receives the field "isPromote". */
struct error *cluster_parse_member_fields(struct bytes json, struct cluster_member *member, bool *is_promote)
    __attribute__((warn_unused_result));
void cluster_write_downgrade(struct buf *out, struct cluster_downgrade downgrade);
struct error *cluster_parse_downgrade(struct bytes json, struct cluster_downgrade *downgrade)
    __attribute__((warn_unused_result));

#endif
