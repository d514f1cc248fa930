/* engine: the interface between the simulated cluster (stage.h) and the Raft implementation that its members run: the
 * server's own code (etcd_engine), or a model of the Raft paper (paper_engine).
 *
 * The stage handles what both have in common: links, notes, stepping and the safety checks. It validates an action
 * before it calls the engine, and looks for changes afterwards. */
#ifndef TUI_LAB_STAGE_ENGINE_H
#define TUI_LAB_STAGE_ENGINE_H

#include "sim/sim_network.h"
#include "tui/lab/stage/stage.h"

struct stage_engine {
    struct error *(*bootstrap)(struct stage *stage);

    int64_t (*now)(const struct stage *stage);
    uint64_t (*event)(const struct stage *stage);
    int64_t (*next)(const struct stage *stage);       /* the time of the next event */
    bool (*step)(struct stage *stage, int64_t until); /* runs one event; false: none is due */

    size_t (*members)(const struct stage *stage);
    enum lab_life (*life)(const struct stage *stage, size_t member);
    struct stage_member (*member)(const struct stage *stage, size_t member);
    /* These three read a log entry of a running member. They return zeros if the log lacks the entry. */
    uint64_t (*term_at)(const struct stage *stage, size_t member, uint64_t index);
    uint32_t (*checksum_at)(const struct stage *stage, size_t member, uint64_t index);
    struct lab_entry (*entry_at)(const struct stage *stage, size_t member, uint64_t index);
    /* Whether the message tells its receiver nothing but that the sender is still there. */
    bool (*is_routine)(const struct stage *stage, const struct sim_packet *packet);
    /* Fills in `shown` with the packet's content, for display. */
    void (*describe)(const struct stage *stage, const struct sim_packet *packet, struct lab_message *shown);
    /* Fills in the members, first_entry, is_joint, the settings and the trace. */
    void (*observe)(const struct stage *stage, struct lab_frame *frame);

    void (*crash)(struct stage *stage, size_t member);
    struct error *(*start)(struct stage *stage, size_t member);
    void (*wipe)(struct stage *stage, size_t member); /* erases the disk and leaves the member down */
    void (*freeze)(struct stage *stage, size_t member, bool is_frozen);
    struct error *(*time_out)(struct stage *stage, size_t member);
    bool (*drop)(struct stage *stage, uint64_t message);

    /* Sends a client's put or get to the member. `checked` is the request's number from safety_call; pass it
     * to safety_answer with the reply. */
    void (*request)(struct stage *stage, size_t member, const struct lab_request *request, size_t checked);
    struct error *(*add_learner)(struct stage *stage, size_t leader);
    struct error *(*promote)(struct stage *stage, size_t leader, size_t member);
    struct error *(*remove)(struct stage *stage, size_t leader, size_t member);
    struct error *(*joint)(struct stage *stage, size_t leader, unsigned voters);
};

extern const struct stage_engine etcd_engine, paper_engine;

#endif
