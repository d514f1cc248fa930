/* versions: the cluster version and the version of the database schema. Private to src/node. */
#ifndef NODE_VERSIONS_H
#define NODE_VERSIONS_H

#include "node/node_internal.h"

void node_format_version(char text[NODE_VERSION_SIZE], struct version version);
/* The storage version in the bucket meta, as snapshots report it; "" up to 3.5, which does not store one. */
char *node_stored_version(struct node *node, char text[NODE_VERSION_SIZE]);
/* Like node_stored_version, but if no version is stored, derives one from the rest of the database. */
char *node_storage_version(struct node *node, char text[NODE_VERSION_SIZE]);
void node_follow_cluster_version(struct node *node);
/* Remembers an entry with a request of the v2 API, which etcd 3.7 cannot read. */
void node_note_v2_entry(struct node *node, const struct raft_entry *entry);
/* Remembers any other entry, if some etcd cannot apply it. */
void node_note_entry(struct node *node, const struct node_entry_view *view, uint64_t index);
/* Like node_note_entry, for a change of members: etcd 3.4 and 3.5 would refuse a second learner when they
 * replay it. */
void node_note_member_change(struct node *node, uint64_t index);
/* For an entry that another release might apply differently: has a snapshot cover it, so that it is never
 * replayed, and sends a snapshot to any member that lacks it. */
void node_cover_entry(struct node *node, uint64_t index);
/* The cluster version. Returns false until the leader has heard from all members of a new cluster. */
bool node_settled_version(const struct node *node, struct version *version);
/* Whether the leader, or a member that has just connected, is about to report a release that may change what
 * version_gate.h admits. */
bool node_awaits_releases(const struct node *node);
/* Returns why the members could not finish a downgrade to this version, or API_OK. */
enum api_error node_check_downgrade_members(struct node *node, struct version target);
/* Whether this member presents itself as the given release or a later one. */
bool node_is_release(const struct node *node, struct version release);
/* Whether this member supports clusters and data of this version. */
bool node_accepts_version(const struct node *node, struct version version);
/* Returns an error unless node_accepts_version accepts the version. */
struct error *node_check_cluster_version(const struct node *node, struct version version)
    __attribute__((warn_unused_result));
/* Applies the entry at `index`, which sets the cluster version. */
struct error *node_set_cluster_version(struct node *node, struct version version, uint64_t index)
    __attribute__((warn_unused_result));
/* Notes an entry that sets the cluster version but was applied before the restart, and requests a snapshot if
 * it lowered the version. */
void node_note_version_entry(struct node *node, struct version version, uint64_t index);
/* At startup: logs why the cluster version is lower than this release, and how to raise it. */
void node_log_version(struct node *node);
/* These schedule the leader's check of the cluster version, and track downgrades for it. */
void node_check_version_soon(struct node *node); /* a downgrade began or ended: check sooner */
/* call before a downgrade's start or end is stored */
void node_downgrade_changes(struct node *node, bool enabled);
/* The log index up to which an etcd that may join the cluster could not read the entries. */
uint64_t node_unreadable_index(const struct node *node);
void node_check_version_now(struct node *node);
/* Whether an etcd of the cluster's version might fail to replay the log. */
bool node_must_snapshot(const struct node *node);
/* Forgets the cached schema version. Call it when the database was replaced. */
void node_forget_schema(struct node *node);
/* The last known schema version of the database; zero: unknown. */
struct version node_schema(const struct node *node);

#endif
