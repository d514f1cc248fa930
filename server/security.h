/* security: creates the TLS settings from the server's options: for clients, for metrics, and for other
 * members in both directions.
 *
 * Settings are created only if a URL uses them (https, unixs); a warning tells about certificates that no URL
 * uses. Self-signed certificates (--auto-tls, --peer-auto-tls) are stored under fixtures/ in the data
 * directory. Main thread; the result may be used on any loop.
 */
#ifndef SERVER_SECURITY_H
#define SERVER_SECURITY_H

#include "server/options/options.h"
#include "tls/tls.h"

struct security {
    /* For listening; NULL: no URL uses it. */
    struct tls *client, *metrics, *peer;
    struct tls *dial; /* for connecting to other members */
};

/* `security` must be zeroed. Call security_deinit even after an error. Error texts match etcd's. */
struct error *security_init(struct security *security, const struct options *options,
                            const struct logger *logger) __attribute__((warn_unused_result));
void security_deinit(struct security *security);

/* Whether a URL uses TLS. */
bool security_is_asked(const char *url);

#endif
