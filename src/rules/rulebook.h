/* rulebook: a member's traffic rules and overrides. They are kept in three copies of the registers (registers.h), by how
 * certain it is that the author of each change had the permission.
 *
 *     checked ──▶ shared ──▶ provisional        each copy also has the changes of the one before
 *
 * `checked` has the changes with final consent (consent.h). Every member accepts them from every other.
 *
 * `shared` adds the *inherited* changes: those in the file or the messages ("news") of releases 0.6.0 and 0.7.0, which
 * asked no quorum and recorded no author. No member deletes them, and passing them on does not make them checked. They
 * become checked when a quorum confirms that authentication is off, because anybody may then make them. Otherwise their
 * fate depends on whether the member *was open*: whether it has ever had authentication off, from its upgrade on.
 *
 *   - If so, it or another member may have missed `auth enable`. It neither accepts nor offers inherited changes.
 *   - If not, it has no sign of that, and exchanges them as the earlier releases do.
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
    struct registers checked, shared, provisional;
    bool was_open;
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
bool rulebook_has_inherited(const struct rulebook *book);
/* Whether this member enforces inherited changes that it does not offer to other members. */
bool rulebook_withholds(const struct rulebook *book);
/* Call it when this member's own users say that authentication is off. */
void rulebook_note_open(struct rulebook *book);

/* Copies a change with final consent into `checked`. First make the change in `shared`, then call this with
 * the state of `shared` from before the change. */
void rulebook_confirm(struct rulebook *book, const Cetcdpb__Registers *before, int64_t now);
/* Returns the copy in which to make a provisional change that `basis` allows. Earlier provisional changes with another
 * basis are dropped. Call rulebook_update afterwards. */
struct registers *rulebook_provisional(struct rulebook *book, struct auth_state basis, int64_t now);
/* Call it after a change to any copy, and from time to time: it also removes the values that have expired. */
void rulebook_update(struct rulebook *book, int64_t now);
/* Decides on the provisional changes, once `current` is the confirmed state of the users and roles. If that
 * is their basis, they become checked; otherwise they are dropped. Returns false if any were dropped. */
bool rulebook_settle(struct rulebook *book, struct auth_state current, int64_t now);

/* Returns the message ("news") to send to another member, directly or through etcdctl. */
Cetcdpb__Registers *rulebook_tell(const struct rulebook *book, int64_t now, struct arena *arena);
/* Returns the checked changes in another member's message. NULL if the message is missing, or comes from
 * release 0.6.0 or 0.7.0. */
const Cetcdpb__Registers *rulebook_checked_part(const Cetcdpb__Registers *news);
/* Merges another member's message. `is_open` means that, after the message arrived, a quorum has confirmed
 * that authentication is off. */
struct error *rulebook_hear(struct rulebook *book, const Cetcdpb__Registers *news, bool is_open, int64_t now)
    __attribute__((warn_unused_result));
/* Whether another member's message has inherited changes that rulebook_hear accepts only with `is_open`. */
bool rulebook_doubts(const struct rulebook *book, const Cetcdpb__Registers *news);

/* Like registers_encode_file and registers_merge_file, for all three copies. Releases 0.6.0 and 0.7.0 read
 * only the shared copy from the file. */
void rulebook_encode_file(struct rulebook *book, int64_t now, int64_t wall, struct buf *out);
struct error *rulebook_read_file(struct rulebook *book, struct bytes file, int64_t now, int64_t wall)
    __attribute__((warn_unused_result));

#endif
