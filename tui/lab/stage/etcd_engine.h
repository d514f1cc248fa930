/* etcd_engine: runs the laboratory's members with the server's own code, inside the simulator (sim/sim_cluster.h). This
 * header is private to etcd_engine.c (life cycle), etcd_clients.c (requests) and etcd_observe.c (state). */
#ifndef TUI_LAB_STAGE_ETCD_ENGINE_H
#define TUI_LAB_STAGE_ETCD_ENGINE_H

#include "tui/lab/stage/stage_internal.h"

/* Returns the member with this raft id, or LAB_NOBODY. */
int stage_member_of(const struct stage *stage, uint64_t id);
/* Returns the member's raft instance, or NULL if the member is down. */
struct raft *stage_raft(const struct stage *stage, size_t member);
/* Saves a member's term, vote and stored log for display. Call this before the member goes down. */
void stage_save_disk_state(struct stage *stage, size_t member);

/* Applies the options pre-vote and check-quorum to members that start from now on. Before the first event, it
 * also restarts the running members, so that the options apply to all. */
void stage_apply_safeguards(struct stage *stage);
/* Called by the cluster for each answer to a client. */
void stage_on_reply(void *context, size_t member, struct node_request *request);
bool stage_awaits_read(const struct stage *stage);
bool stage_awaits_removal(const struct stage *stage, size_t member);

/* These implement struct stage_engine (engine.h). */
uint64_t etcd_term_at(const struct stage *stage, size_t member, uint64_t index);
uint32_t etcd_checksum_at(const struct stage *stage, size_t member, uint64_t index);
struct lab_entry etcd_entry_at(const struct stage *stage, size_t member, uint64_t index);
bool etcd_is_routine(const struct stage *stage, const struct sim_packet *packet);
void etcd_describe(const struct stage *stage, const struct sim_packet *packet, struct lab_message *shown);
enum lab_life etcd_life(const struct stage *stage, size_t member);
struct stage_member etcd_member(const struct stage *stage, size_t member);
void etcd_observe(const struct stage *stage, struct lab_frame *frame);
void etcd_request(struct stage *stage, size_t member, const struct lab_request *request, size_t checked);
struct error *etcd_promote(struct stage *stage, size_t leader, size_t member);
struct error *etcd_remove(struct stage *stage, size_t leader, size_t member);
struct error *etcd_add_learner(struct stage *stage, size_t leader);
struct error *etcd_joint(struct stage *stage, size_t leader, unsigned voters);

#endif
