/* trust_report: tells which CAs this member trusts, and which have signed its own and its clients' certificates. */
#ifndef SERVER_ACCOUNTING_TRUST_REPORT_H
#define SERVER_ACCOUNTING_TRUST_REPORT_H

#include "tls/trust.h"

#include "clients.pb-c.h"

struct accounting;
struct arena;

enum { TRUST_OF_CLIENTS, TRUST_OF_PEERS, TRUST_OF_DIALING, TRUST_USES };

struct trust_report {
    const struct tls *tls[TRUST_USES];
    struct trust trust[TRUST_USES]; /* the CAs of each entry in `tls`; guarded by accounting.users */
};

/* Sets the TLS settings that the report covers. They are borrowed, and may be NULL. Call it before clients
 * are served. */
void trust_report_init(struct accounting *accounting, const struct tls *client, const struct tls *peer,
                       const struct tls *dial);
/* Updates the report from the certificate files. The I/O loop does this when a call begins, because the node must not
 * wait for a disk. */
void trust_report_refresh(struct accounting *accounting);
/* Fills in response->client_trust and response->peer_trust. Node thread. */
void trust_report_write(struct accounting *accounting, struct arena *arena,
                        Cetcdpb__ClientListResponse *response);

#endif
