/* vitals: the fixed set of measurements on which HEALTHY rests.
 *
 * Each voter has every sign. A sign is a value with its source, or it is unknown with the reason. A cluster is
 * HEALTHY only if every sign of every voter is good, so a measurement that is missing never passes for a good one.
 * Reports show the signs as one table, and ok-to-stop reads them too.
 *
 * Nothing waits for traffic. The collector sends harmless entries through the log, which time a write and make each
 * disk sync, and a TLS handshake shows a certificate. cetcd's members also report the signs of each other.
 *
 * Like the model, this does no I/O and reads no clock. */
#ifndef TOOLS_TRIAGE_COLLECT_VITALS_H
#define TOOLS_TRIAGE_COLLECT_VITALS_H

#include <stdbool.h>

struct model;

/* Each comment gives the unit of the value. */
enum vital_kind {
    VITAL_ANSWER,             /* it answers; seconds of a round trip */
    VITAL_WRITE,              /* seconds that a write through this member takes */
    VITAL_SYNC,               /* seconds that its disk takes to sync the log */
    VITAL_LAG,                /* entries behind the leader */
    VITAL_LINKS,              /* seconds of the slowest round trip to another voter */
    VITAL_SPACE,              /* the share of its quota that is used */
    VITAL_CLIENT_CERTIFICATE, /* seconds until it expires; negative once it has */
    VITAL_PEER_CERTIFICATE,   /* the same */
    VITAL_KINDS
};

enum vital_state {
    VITAL_UNKNOWN,
    VITAL_GOOD, /* also a sign that does not apply, such as a certificate without TLS */
    VITAL_BAD,
};

enum vital_source {
    VITAL_NO_SOURCE,      /* the sign is unknown, or does not apply */
    VITAL_FROM_PROBE,     /* a request of our own */
    VITAL_FROM_HANDSHAKE, /* the certificate that a port shows */
    VITAL_FROM_STATUS,
    VITAL_FROM_METRICS,
    VITAL_FROM_REPORT, /* the member's own report, received directly or through another member */
    VITAL_FROM_HOST,   /* its files on this host */
};

/* Why a sign is unknown. Each reason has its own way to get the sign. */
enum vital_gap {
    VITAL_NO_GAP,
    VITAL_GAP_PENDING,     /* the measurement has not ended yet */
    VITAL_GAP_CLIENT_PORT, /* the member's client port cannot be reached from here */
    VITAL_GAP_PEER_PORT,   /* nor can its peer port */
    VITAL_GAP_PROXY,       /* this program's proxy gives no connection to one of these ports */
    VITAL_GAP_METRICS,     /* it does not give us its metrics */
    VITAL_GAP_LOGIN,       /* this user may not ask */
    VITAL_GAP_NO_PROBE,    /* nothing was written, and this program may not probe */
};

struct vital {
    enum vital_state state;
    enum vital_source source;
    enum vital_gap gap;
    /* The value lies between these. They are equal unless only bounds are known, as from a histogram. They are
     * NAN if there is no value, which a good or bad sign may lack, too. */
    double low, high;
    double valid_in; /* of a bad certificate: seconds until it becomes valid; 0 if it has */
    bool is_urgent;  /* of a bad certificate: it has expired, or is about to */
    bool is_refused; /* of a bad certificate: the peers do not accept it, whatever its dates */
};

/* Sets `vitals` of each row of the model. model_derive calls it last. Only the signs of voters bear on the verdict. */
void vitals_derive(struct model *model);
/* Whether a sign of some voter is still being measured. */
bool vitals_are_pending(const struct model *model);
/* Whether some disk looks slow, but has synced too few times to tell. This is settled within a few seconds. */
bool vitals_doubt_a_disk(const struct model *model);

#endif
