/* rescue: builds the newest database that can be made from damaged sources, and accounts for what is not certain.
 *
 *     sources ─▶ states of databases (state.h) ─┬─▶ a whole state, and the entries after it, applied by a node
 *             └▶ entries of logs (salvaged_log.h) ───┘         │ does that reach the newest state?
 *                                                         ├─ yes: the result is exact
 *                                                         └─ no: that state is mended with rows from elsewhere
 *                                                                (mend.h). Its checksum says whether it is exact
 *
 * Nothing else counts as proof of an exact result. In a result that is not exact, every key is listed as uncertain
 * unless a later entry has settled its value.
 *
 * The same work serves `etcdutl rescue`, the dry run behind `etcdutl doctor`, and a member that repairs itself.
 * It needs memory for the index of the keys, for the entries that it cannot simply apply, and 16 bytes a row.
 */
#ifndef RESCUE_RESCUE_H
#define RESCUE_RESCUE_H

#include "member/offline.h"
#include "rescue/source.h"

/* Why a key is uncertain, from the most to the least alarming. */
enum rescue_doubt {
    RESCUE_KEY_MISSING, /* the result lacks the key, but it may have existed */
    /* the value is from an old page or from the log, and the key may never have kept it */
    RESCUE_KEY_GUESSED,
    RESCUE_KEY_REPLAYED,   /* the entry that wrote the key was applied to data with losses */
    RESCUE_KEY_OUTDATED,   /* a lost change may have replaced or deleted the key */
    RESCUE_KEY_UNVERIFIED, /* the key looks right, but is from a damaged file, and no checksum confirms it */
    RESCUE_DOUBTS,
};

struct rescue_key {
    struct bytes key;
    enum rescue_doubt doubt;
};

enum rescue_loss_kind {
    RESCUE_LOST_REVISIONS,     /* keys that only these revisions wrote are missing, and unknown */
    RESCUE_REFILLED_REVISIONS, /* lost revisions were found elsewhere, but cannot be verified */
    RESCUE_LOST_ENTRIES,
};

struct rescue_loss {
    enum rescue_loss_kind kind;
    uint64_t first, last; /* the range of revisions or indexes; `last` 0 means up to the newest */
};

struct rescue_outcome {
    uint64_t index; /* the index of the last entry in the result */
    int64_t revision;
    uint64_t key_count;
    bool is_exact; /* the cluster had exactly this data at that index */
    /* The sources show that the cluster has acknowledged nothing after `index`. Otherwise clients may have
     * seen higher revisions. */
    bool is_latest;
    const char *base;      /* the file that the result starts from; NULL: the log alone */
    uint64_t replayed;     /* the number of entries applied to `base` */
    const char *disproved; /* a file that seems intact but contradicts the log, or NULL */
    struct {
        struct rescue_loss *items;
        size_t count;
    } losses;
    struct {
        struct rescue_key *items; /* the uncertain keys, sorted by doubt, then by key */
        size_t count;
    } keys;
    struct {
        const char **items; /* sentences about anything else that the user has to know */
        size_t count;
    } notes;
    /* The rescue has chosen between histories or lost the users, so the operator must agree. A note says which. */
    bool needs_consent;
    struct arena *arena; /* private */
};
void rescue_outcome_deinit(struct rescue_outcome *outcome);

struct rescue_options {
    struct fs *fs;
    struct node_config node; /* the member's configuration, or member_offline_config() */
    uint64_t map_size;       /* address space for a database; 0: the backend's default */
    bool is_trial;           /* a dry run: report the outcome, but keep no database */
    /* The member will keep its log. So only committed entries are applied, alarms are kept, and the rescue
     * stops early if the result is not exact. */
    bool is_repair;
};

/* Writes the database to `path`, durably unless it is a trial; a trial may also write nothing. Sources that do
 * not belong to the furthest log are left out, with a note. Returns ERROR_INVALID for logs of different clusters.
 * Call rescue_outcome_deinit after an error, too. The outcome borrows from the sources. */
struct error *rescue_build(const struct rescue_options *options, struct rescue_source *const *sources,
                           size_t count, const char *path, struct rescue_outcome *outcome)
    __attribute__((warn_unused_result));

enum rescue_verdict {
    RESCUE_USABLE,     /* the member starts, or the snapshot can be restored */
    RESCUE_REPAIRABLE, /* the member repairs its database when it starts (startup_repair.h) */
    RESCUE_NEEDED,
    RESCUE_FENCED, /* the member's files are usable, but it must not join its cluster again */
};
/* Decides what a source needs. `outcome` must come from a rescue of this source alone. */
enum rescue_verdict rescue_judge(const struct rescue_source *source, const struct rescue_outcome *outcome);

#endif
