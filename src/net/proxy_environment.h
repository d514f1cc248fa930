/* proxy_environment: finds the proxy for connections to members in the environment variables HTTP_PROXY,
 * HTTPS_PROXY and NO_PROXY, or their lower-case names. The rules are those of Go's http.ProxyFromEnvironment,
 * which etcd uses: for example, there is never a proxy for addresses of this host.
 *
 * Any thread may call these functions. The environment must not change.
 */
#ifndef NET_PROXY_ENVIRONMENT_H
#define NET_PROXY_ENVIRONMENT_H

#include "net/tunnel.h"

#include <stdbool.h>

/* Returns the proxy for a member at "host:port". Free it with tunnel_proxy_deinit. */
struct tunnel_proxy proxy_for(const char *address, bool is_secure);
/* Parses the URL of a proxy, which may lack its scheme. The result has the kind TUNNEL_NONE if the scheme is
 * unknown. */
struct tunnel_proxy proxy_of_url(const char *url);
/* Returns the name of a variable whose proxy is ignored because its URL is of an unknown kind, or NULL. */
const char *proxy_ignored_variable(void);

#endif
