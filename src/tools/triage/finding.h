/* finding: the result of a diagnosis, which is a verdict and one finding for each cause. judge/ makes them, the model
 * keeps them, and report/ and etcdtop show them. */
#ifndef TOOLS_TRIAGE_FINDING_H
#define TOOLS_TRIAGE_FINDING_H

#include "base/buf.h"
#include "tools/triage/error_signatures.h"

#include <stddef.h>
#include <stdint.h>

enum {
    MODEL_MEMBERS_MAX = 64, /* a set of members must fit into the bits of a uint64_t */
    MODEL_FINDINGS_MAX = 64,
    MODEL_EVIDENCE_MAX = 8,
    MODEL_TEXT = 160,
};

enum model_health {
    MODEL_UNKNOWN,  /* no member could be asked, or no fault was seen but a vital sign is missing */
    MODEL_HEALTHY,  /* every vital sign is measured and good, and nothing needs attention */
    MODEL_DEGRADED, /* works, but something is wrong */
    MODEL_CRITICAL, /* writes are refused or blocked, or go into separate copies of the data */
};

enum model_answer { MODEL_NOT_KNOWN, MODEL_YES, MODEL_NO };

/* The summary that every view shows first. */
struct model_verdict {
    enum model_health health;
    enum model_answer writes, reads; /* whether clients can write, and make linearizable reads */
    int spare;                       /* how many more voters may fail in the worst case; negative: unknown */
    /* why the health is MODEL_UNKNOWN, in a few words; otherwise "". It lives as long as the facts. */
    const char *why;
    bool lacks_only_vitals; /* the health is MODEL_UNKNOWN only because a vital sign is missing */
};

/* Whether the cluster is healthy as far as it could be measured. */
static inline bool model_sees_no_fault(const struct model_verdict *verdict)
{
    return verdict->health == MODEL_HEALTHY || verdict->lacks_only_vitals;
}

enum model_severity { MODEL_NOTE, MODEL_WARNING, MODEL_ALERT };

struct row;

/* One cause of trouble. All pointers lead to static data. */
struct model_finding {
    const struct row *row; /* the situation in the catalogue (judge/catalogue.h) */
    const char *code;      /* names the repair, such as "member-down.memory" */
    char id[32];           /* the code up to the dot */
    enum sign sign;        /* the class of the underlying error */
    enum model_severity severity;
    Cetcdpb__Resource resource; /* what is at fault; unspecified if the facts do not decide */
    uint64_t member;            /* the serial of the member at fault; 0: none or several */
    uint64_t subject;           /* distinguishes findings with the same code */
    char client[16];            /* the id of the client at fault; "": none, or not known */
    bool hurts;                 /* clients are affected */
    bool is_guess;              /* `cause` only lists candidates */
    bool is_intermittent;       /* the problem comes and goes, and may be absent at the moment */
    int64_t since;              /* wall time at which the problem began */
    char text[MODEL_TEXT];      /* what is wrong, in one line */
    char evidence[MODEL_EVIDENCE_MAX][MODEL_TEXT * 2]; /* the most informative line first */
    size_t evidence_count;
    char cause[MODEL_TEXT * 5];
    char advice[MODEL_TEXT * 7];  /* the one step to take now */
    char more[MODEL_TEXT * 10];   /* later steps and alternatives, one on each line */
    char command[MODEL_TEXT * 6]; /* the next command, as arguments of etcdctl; "": none */
    char check[MODEL_TEXT * 2];   /* how to verify that the advice has worked */
    unsigned advice_effects;      /* what following the advice entails: a set of enum effect */
    unsigned command_effects;
    /* Short texts that keep the rest of a report consistent with the finding; NULL leaves the default. */
    const char *brief; /* for the top line, while the health is unknown */
    const char *state; /* for the faulty member's row, while the member does not answer */
};

/* Returns the first line of `*steps`, which has one step of advice per line, and advances `*steps` to the
 * next line. */
struct bytes finding_next_step(const char **steps);
/* Appends `before` and the steps, separated by semicolons. Without steps, it appends nothing. */
void finding_join_steps(struct buf *out, const char *before, const char *steps);

/* Returns the name for display, such as "HEALTHY". */
const char *model_health_name(enum model_health health);
/* Returns "note", "warning" or "critical". */
const char *finding_severity_name(enum model_severity severity);
/* Returns the resource's name, such as "link" or "disk"; "" if it is unspecified. */
const char *finding_resource_name(Cetcdpb__Resource resource);

#endif
