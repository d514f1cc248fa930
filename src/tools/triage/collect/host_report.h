/* host_report: writes and parses the result of the survey of local members (tools/host/survey.h).
 *
 * It travels and is recorded as lines with tabs between their fields. Unknown lines are skipped:
 *
 *     member SERIAL            the lines up to the next such one are about this row of the model
 *     certificate ROLE STATE NEEDED POSITION BEGINS ENDS PATH
 *     endpoint URL             where another member of its cluster can be asked
 *     duplicate SERIAL         another row, not from the member list, whose endpoint is this silent member's, too
 *     log TIME REPORT          what its log says (tools/host/log_report.h), in base64; TIME is in nanoseconds
 *     0 HOST_...               a fact (facts/facts.h) */
#ifndef TOOLS_TRIAGE_COLLECT_HOST_REPORT_H
#define TOOLS_TRIAGE_COLLECT_HOST_REPORT_H

#include "base/arena.h"
#include "base/buf.h"
#include "tools/triage/finding.h"

enum { HOST_REPORT_CERTIFICATES_MAX = 128 };

enum certificate_role {
    CERTIFICATE_OF_CA,
    CERTIFICATE_OF_SERVER,
    CERTIFICATE_OF_PEER,
    CERTIFICATE_OF_API_SERVER,
    CERTIFICATE_OF_CLIENT,
    CERTIFICATE_ROLES
};

/* The states are ordered from harmless to worst. */
enum certificate_state {
    CERTIFICATE_GOOD,
    CERTIFICATE_NOT_CHECKED, /* its dates are good, but its key or issuer cannot be checked here */
    CERTIFICATE_UNREADABLE,  /* this user may not read the file */
    CERTIFICATE_ENDS_SOON,
    CERTIFICATE_NOT_YET_VALID,
    CERTIFICATE_EXPIRED,
    CERTIFICATE_WRONG_KEY,
    CERTIFICATE_WRONG_ISSUER,
    CERTIFICATE_WRONG_USE,
    CERTIFICATE_WRONG_NAME,
    CERTIFICATE_DAMAGED,
    CERTIFICATE_MISSING,
    CERTIFICATE_STATES
};

struct model_certificate {
    uint64_t member; /* the serial of the member in the model */
    enum certificate_role role;
    enum certificate_state state;
    bool is_needed;       /* something on this host is known to use the certificate */
    unsigned position;    /* the position in its file, from 1 */
    int64_t begins, ends; /* seconds since 1970; 0: not known */
    const char *path;
};

struct model_host {
    struct arena *arena;
    struct host_report_member {
        uint64_t serial;
        uint64_t duplicate; /* the serial of a second row for this member; 0: none */
        struct bytes lines;
        /* a report built from the member's log (tools/host/log_report.h), or NULL */
        const Cetcdpb__Report *log;
        int64_t log_read; /* wall time at which the log was read; the ages in `log` are relative to it */
    } members[MODEL_MEMBERS_MAX];
    struct model_certificate certificates[HOST_REPORT_CERTIFICATES_MAX];
    const char *endpoints[MODEL_MEMBERS_MAX];
    size_t member_count, certificate_count, endpoint_count;
};

void host_report_write_member(struct buf *out, uint64_t serial);
void host_report_write_duplicate(struct buf *out, uint64_t serial);
void host_report_write_certificate(struct buf *out, const struct model_certificate *certificate);
void host_report_write_endpoint(struct buf *out, const char *url);
void host_report_write_log(struct buf *out, int64_t wall, const Cetcdpb__Report *report);

/* Parses a report. Safe with any text. */
struct model_host *host_report_read(const char *text) __attribute__((returns_nonnull, warn_unused_result));
/* Frees a parsed report, which may be NULL. */
void host_report_free(struct model_host *host);

/* Return the names used in reports and JSON, such as "api-server" and "wrong-issuer". They must not change. */
const char *certificate_role_name(enum certificate_role role);
const char *certificate_state_name(enum certificate_state state);

#endif
