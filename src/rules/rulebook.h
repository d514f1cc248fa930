/* rulebook: a member's traffic rules and overrides. They are kept in two copies of the registers (registers.h), by how
 * certain it is that the author of each change had the permission.
 *
 * `shared` has the changes with final consent (consent.h). Every member accepts them from every other.
 *
 * `provisional` adds the changes with provisional consent, and never leaves this member. So dropping that copy undoes
 * them, including removals, without a trace.
 *
 * `now` is as in registers.h. One thread at a time may use a rulebook.
 */
#ifndef RULES_RULEBOOK_H
#define RULES_RULEBOOK_H

#include "rules/consent.h"
#include "rules/registers.h"

/* Callers may read all fields. */
struct rulebook {
    struct registers shared, provisional;
    bool has_provisional;
    struct auth_state basis; /* the users and roles that have allowed the provisional changes */
    /* sum of the versions of dropped provisional copies, so that rulebook_version keeps growing */
    uint64_t ended_versions;
};

void rulebook_init(struct rulebook *book, uint64_t cluster_id, uint64_t writer);
void rulebook_deinit(struct rulebook *book);

/* Returns the copy that this member enforces: `provisional` if there is one, otherwise `shared`. */
const struct registers *rulebook_in_force(const struct rulebook *book);
/* Grows whenever anything changes. */
uint64_t rulebook_version(const struct rulebook *book);

/* Returns the copy in which to make a provisional change that `basis` allows. Earlier provisional changes with another
 * basis are dropped. Call rulebook_update afterwards. */
struct registers *rulebook_provisional(struct rulebook *book, struct auth_state basis, int64_t now);
/* Call it after a change to any copy, and from time to time: it also removes the values that have expired. */
void rulebook_update(struct rulebook *book, int64_t now);
/* Decides on the provisional changes, once `current` is the confirmed state of the users and roles. If that
 * is their basis, they become final; otherwise they are dropped. Returns false if any were dropped. */
bool rulebook_settle(struct rulebook *book, struct auth_state current, int64_t now);

/* Returns the message ("news") to send to another member, directly or through etcdctl. */
Cetcdpb__Registers *rulebook_tell(const struct rulebook *book, int64_t now, struct arena *arena);
/* Returns the final changes in another member's message. NULL if the message is missing or vouches for none. */
const Cetcdpb__Registers *rulebook_checked_part(const Cetcdpb__Registers *news);
/* Merges the final changes in another member's message. */
struct error *rulebook_hear(struct rulebook *book, const Cetcdpb__Registers *news, int64_t now)
    __attribute__((warn_unused_result));

/* Like registers_encode_file and registers_merge_file, for both copies. The reader takes the file of any release. */
void rulebook_encode_file(struct rulebook *book, int64_t now, int64_t wall, struct buf *out);
struct error *rulebook_read_file(struct rulebook *book, struct bytes file, int64_t now, int64_t wall)
    __attribute__((warn_unused_result));

#endif
