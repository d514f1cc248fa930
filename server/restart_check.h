/* restart_check: warns if changed certificates or a changed configuration file would break the next restart
 * of a member. A running member would not notice, because its connections and settings outlive those files.
 *
 * The check loads all certificates, makes a peer TLS handshake with itself, and parses the configuration
 * file. It assumes that the other members have the same TLS settings. To avoid false alarms, it reports a
 * failed handshake only if that handshake has worked before.
 *
 * It also keeps a warning in the member's report while a port still trusts a CA that was removed from its CA
 * file, because a restart would end that trust. */
#ifndef SERVER_RESTART_CHECK_H
#define SERVER_RESTART_CHECK_H

#include "base/log.h"

struct options;
struct security;

/* The result of the last check. All zeros means that none has run. */
struct restart_check {
    uint64_t stamp; /* a hash of the files' inodes and change times */
    int64_t at;
    uint64_t worked; /* a bit for each advertised peer URL whose handshake has ever worked */
    bool has_refusal, has_bad_file, has_kept_ca;
    /* since when a CA that was removed from its file is still trusted; 0: there is none */
    int64_t kept_since;
};

/* Call it once a second. Runs the check if a file has changed or a minute has passed. It reads files, so it may block. One thread at a
 * time. */
void restart_check_when_due(struct restart_check *restart_check, const struct options *options,
                            const struct security *security, const struct logger *logger);

#endif
