/* model: the correct state of a cluster, found in the simplest way: by applying the committed
 * entries one by one.
 *
 * It knows every change ever made and the result of every entry, so any answer of a member, at any revision,
 * can be checked. It shares no code with mvcc, lease or node, except for decoding requests.
 *
 * Ranges are supported in key order and without filters. Memory grows with the length of the run.
 */
#ifndef TESTS_SIM_MODEL_H
#define TESTS_SIM_MODEL_H

#include "api/errors.h"
#include "base/buf.h"
#include "raft/raft.h"

#include "rpc.pb-c.h"

/* A change of a key. Changes are in order of revision. */
struct sim_change {
    int64_t revision;
    size_t key; /* number of the key: see sim_model_key */
    bool deleted;
    int64_t create_revision; /* 0 if deleted, like version and lease */
    int64_t version;
    int64_t lease;
    struct bytes value;
    size_t previous; /* position of the key's previous change + 1; 0: none */
};

/* The result of a committed entry. */
struct sim_entry {
    uint64_t term;
    uint32_t crc;     /* CRC of its data */
    uint64_t id;      /* id of the proposal; 0: none */
    int64_t revision; /* revision of the store afterwards */
    enum api_error status;
    int64_t compacted;   /* the revision, if it was a successful compaction */
    int64_t revoked;     /* the lease, if it was a successful LeaseRevoke */
    struct bytes answer; /* the correct answer (sim/answer.h); empty for other kinds */
};

struct sim_model;

struct sim_model *sim_model_new(void) __attribute__((returns_nonnull, warn_unused_result));
void sim_model_free(struct sim_model *model); /* accepts NULL */

/* Applies the next entry. Returns NULL, or what is wrong with it (a static string). */
const char *sim_model_apply(struct sim_model *model, const struct raft_entry *entry);

uint64_t sim_model_last_index(const struct sim_model *model);
/* 1 <= index <= sim_model_last_index. */
const struct sim_entry *sim_model_entry(const struct sim_model *model, uint64_t index);
/* The index of the entry with this proposal id; 0: not committed. */
uint64_t sim_model_find(const struct sim_model *model, uint64_t id);

int64_t sim_model_revision(const struct sim_model *model);
int64_t sim_model_compact_revision(const struct sim_model *model);

size_t sim_model_change_count(const struct sim_model *model);
const struct sim_change *sim_model_change(const struct sim_model *model, size_t position);
/* The position of the first change whose revision is >= `revision`. */
size_t sim_model_position(const struct sim_model *model, int64_t revision);

size_t sim_model_key_count(const struct sim_model *model);
struct bytes sim_model_key(const struct sim_model *model, size_t key);
/* The current state of the key with this name; NULL: it does not exist. */
const struct sim_change *sim_model_find_key(const struct sim_model *model, struct bytes name);
/* The state of the key at `revision`; NULL: it did not exist. */
const struct sim_change *sim_model_get(const struct sim_model *model, size_t key, int64_t revision);

/* The result of a range at this revision; 0: the current one. */
enum api_error sim_model_check_range(const struct sim_model *model, int64_t revision);
/* Appends the answer (sim/answer.h) to a range. If the request has no revision, it reads at `current`.
 * `header` is the revision in the answer's header; 0: no header. */
void sim_model_range(const struct sim_model *model, const Etcdserverpb__RangeRequest *request,
                     int64_t current, int64_t header, struct buf *out);

size_t sim_model_lease_count(const struct sim_model *model); /* number of existing leases */
bool sim_model_has_lease(const struct sim_model *model, int64_t id);

/* Whether [key, range_end) contains `candidate`. An empty range_end means a single key, one zero byte means
 * no upper bound. */
bool sim_key_in_range(struct bytes candidate, struct bytes key, struct bytes range_end);

#endif
