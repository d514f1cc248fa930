/* facts: what is known about a cluster at one moment, such as "the disk of m1 is slow". Facts are the input
 * of the judge (judge/judge.h), which turns them into findings.
 *
 * A fact has a subject, which is a member or the whole cluster, and a kind from facts.def. A subject has at
 * most one fact of a kind. Thresholds are applied where facts are gathered (gather.h), so the judge asks only
 * whether a fact exists.
 *
 * Each kind declares how strong it is as evidence (enum standing), and which other kinds contradict it. The
 * diagnosis of the present and the timeline of the past both use these declarations.
 *
 * Judging needs no model, clock or network. Facts can be written as text and read again, which is how
 * evidence from the local host is recorded and how tests replay a fault. Any thread may call these
 * functions. */
#ifndef TOOLS_TRIAGE_FACTS_FACTS_H
#define TOOLS_TRIAGE_FACTS_FACTS_H

#include "base/arena.h"
#include "base/buf.h"
#include "tools/triage/finding.h"

/* A subject is the index of a member, or FACTS_CLUSTER. Sets of members are masks, in which bit i stands for index
 * i. */
enum { FACTS_CLUSTER = MODEL_MEMBERS_MAX, FACTS_SUBJECTS };

static inline uint64_t facts_bit(size_t subject)
{
    return subject < FACTS_CLUSTER ? UINT64_C(1) << subject : 0;
}

static inline int mask_count(uint64_t members)
{
    return __builtin_popcountll(members);
}

/* Returns the lowest index in a set of members, which must not be empty. */
static inline size_t mask_first(uint64_t members)
{
    return (size_t)__builtin_ctzll(members);
}

/* How far a fact is from the root cause. A cause explains only facts of later layers, so that no two findings can
 * explain each other. */
enum layer {
    LAYER_ROOT,
    LAYER_TLS,       /* our own handshake fails */
    LAYER_RUNS,      /* a member's process restarts */
    LAYER_PROCESSOR, /* the process stands still */
    LAYER_DISK,
    LAYER_STORAGE, /* a member's complaints about its files, descriptors or memory */
    LAYER_PEERS,   /* members refuse each other */
    LAYER_LINK,
    LAYER_HOST, /* local evidence about a member that does not answer */
    LAYER_JOINING,
    LAYER_QUORUM,
    LAYER_PATH,    /* a member runs, but not for clients */
    LAYER_DOWN,    /* a member does not serve clients */
    LAYER_SILENCE, /* a member does not answer, for no known reason */
    LAYER_SPACE,
    LAYER_LOAD,
    LAYER_FLOOD, /* very many calls of any kind */
    LAYER_BUSY,  /* a resource is used up, but it is not known by whom */
    LAYER_ELECTIONS,
    LAYER_LAG,
    LAYER_VICTIMS, /* the calls of individual clients fail */
    LAYER_LOGGED,
    LAYER_SHARED, /* clients suffer at most members */
    LAYER_FAILS,  /* calls fail */
    LAYER_WAITS,  /* calls wait */
    LAYER_PAST,
    LAYER_PROBE, /* one of triage's own requests fails */
    LAYER_HINT,
    LAYER_CONTEXT, /* background that is no problem by itself */
    LAYER_DOUBT,   /* no problem yet: asks to keep watching for as many rounds as the fact's value */
};

enum fact_unit { UNIT_NONE, UNIT_COUNT, UNIT_EXACT, UNIT_BYTES, UNIT_SECONDS, UNIT_AGE, UNIT_SHARE };

enum fact_trait {
    OF_CLUSTER = 1 << 3, /* the fact's subject is always the cluster */
    UNSOUND = 1 << 0,    /* a member with this fact cannot be counted on if others fail */
    CONFIRMS = 1 << 1,   /* the fact shows where calls spend their time, so its cause ranks first */
    IN_TRANSIT = 1 << 2, /* the fact is about the link to `others`, so either end can explain it */
    FALLS = 1 << 4,      /* a lower value is worse */
    /* RECORDED, INFERRED and FORECAST set the enum standing; without them it is STANDING_MEASURED */
    RECORDED = 1 << 5,
    INFERRED = 1 << 6,
    FORECAST = 1 << 7,
    CALLS_FAIL = 1 << 8,  /* the subject's clients fail while the fact holds */
    MEMBER_DOWN = 1 << 9, /* the fact's subject is not running */
    BY_LINES = 1 << 10,   /* each log line counts as a separate occurrence of the fact */
    /* the text names a rule or setting, and each one gets its own episode in the timeline */
    BY_OPERATOR = 1 << 11,
};

/* How strong a fact is as evidence, strongest first. */
enum standing {
    STANDING_RECORDED, /* a member or its host has stated it: a stop, a freeze, an alarm, a new member */
    STANDING_MEASURED, /* a time or a count that is bad in itself: a slow sync, a call that failed */
    STANDING_INFERRED, /* concluded from rates or from silence, which may have other reasons */
    STANDING_FORECAST, /* harm that may come; it counts as an incident only once it has happened */
};

/* F_STALLED_AT_END holds if the slow syncs in the last END_STALLS_WINDOW of a run add up to END_STALLS_MIN, both
 * in seconds. A liveness probe then fails, and the signal that follows hides the cause. */
enum { END_STALLS_WINDOW = 120, END_STALLS_MIN = 3 };

enum { FACT_AGAINST_MAX = 4 };

enum fact_kind {
    F_NONE,
#define FACT(name, ...) F_##name,
#include "tools/triage/facts/facts.def"
#undef FACT
    FACT_KINDS
};

struct fact_type {
    const char *name;
    enum layer layer;
    const char *source; /* "probe", "metrics", "report", "accounts", "host", "log", "user" or "judge" */
    enum fact_unit unit;
    unsigned traits;
    const char *sentence; /* the evidence to show, as a template of judge/phrase.h; "" hides it */
    enum fact_kind against[FACT_AGAINST_MAX]; /* the kinds of fact that contradict this one */
};

struct fact {
    enum fact_kind kind;
    size_t subject;
    double value;     /* in the unit of its kind */
    const char *text; /* a name or a quoted error, only for display */
    enum sign sign;   /* the class of the error in `text` */
    uint64_t others;  /* the set of other members that the fact concerns */
    int degree;       /* adjusts the severity: -1 for mild, 1 for grave */
    double age;       /* seconds for which the fact is known to have held */
    /* The responsible client: its name, such as "alice at 10.0.0.7 (grpc-go)", its id, and its kinds of requests. */
    struct fact_client {
        const char *name, *id, *requests;
    } client;
};

struct facts;

const struct fact_type *fact_type(enum fact_kind kind) __attribute__((returns_nonnull));
/* Returns the kind with this name, or F_NONE. */
enum fact_kind fact_kind_named(struct bytes name);
enum standing fact_standing(enum fact_kind kind);
/* Whether the fact `seen` refutes the fact `claim`. That requires that the claim's type lists the kind of
 * `seen` in `against`, and that `seen` is about the same member, the cluster, or the only other end of the
 * claim's link. */
bool fact_contradicts(const struct fact *seen, const struct fact *claim);

/* Creates an empty set of facts. The set and its texts live as long as the arena. */
struct facts *facts_new(struct arena *arena) __attribute__((returns_nonnull));
/* Adds a fact, replacing the subject's fact of that kind. Texts may be NULL. Each is copied as one line; a long one
 * is cut in the middle, since an error ends with its cause. The caller may change the result's numbers and
 * `sign`. */
struct fact *facts_add(struct facts *facts, struct fact fact) __attribute__((returns_nonnull));
/* Removes each fact that another one contradicts. */
void facts_drop_contradicted(struct facts *facts);
/* Returns the subject's own fact, or NULL. No subject has a fact of the kind F_NONE. */
const struct fact *facts_own(const struct facts *facts, size_t subject, enum fact_kind kind);
/* Returns the subject's own fact, or else the cluster's, or else NULL. */
const struct fact *facts_get(const struct facts *facts, size_t subject, enum fact_kind kind);
/* Returns the set of members that have a fact of this kind. */
uint64_t facts_having(const struct facts *facts, enum fact_kind kind);
/* One more than the highest index of a member. */
size_t facts_member_count(const struct facts *facts);

/* Writes one line per fact, with tab-separated fields: subject ("*" for the cluster), kind, value, sign, others in
 * hexadecimal, degree, age, text, and the client's three fields. Kinds and signs are written by name. */
void facts_write(const struct facts *facts, struct buf *out);
/* Adds the facts in the output of facts_write, and skips other lines. Unless `subject` is FACTS_SUBJECTS, it
 * replaces the subject of every fact. Safe with any input. */
void facts_read(struct facts *facts, struct bytes text, size_t subject);

#endif
