/* The description of a proxy. Unlike the tunnels themselves, it needs no event loop. */
#include "net/tunnel.h"

#include "base/memory.h"

#include <stdlib.h>

struct tunnel_proxy tunnel_proxy_copy(const struct tunnel_proxy *proxy)
{
    return (struct tunnel_proxy){
        .kind = proxy->kind,
        .address = proxy->address == NULL ? NULL : mem_strdup(proxy->address),
        .user = proxy->user == NULL ? NULL : mem_strdup(proxy->user),
        .password = proxy->password == NULL ? NULL : mem_strdup(proxy->password),
        .is_for_tunnels_only = proxy->is_for_tunnels_only,
    };
}

void tunnel_proxy_deinit(struct tunnel_proxy *proxy)
{
    free(proxy->address);
    free(proxy->user);
    free(proxy->password);
    *proxy = (struct tunnel_proxy){0};
}
