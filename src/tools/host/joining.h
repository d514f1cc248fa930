/* joining: checks the address of a member that is to join a cluster, and writes its settings. */
#ifndef TOOLS_HOST_JOINING_H
#define TOOLS_HOST_JOINING_H

#include "client/client.h"
#include "tools/host/host.h"

#include "rpc.pb-c.h"

/* Returns why this new peer URL looks wrong from this host, or NULL. `leaving`, which may be NULL, gives up its URLs
 * first. Blocks: it looks up names, and asks the URL and a member's for /version. */
const char *joining_check_url(const char *url, const Etcdserverpb__MemberListResponse *list,
                              const Etcdserverpb__Member *leaving, const struct client_tls_options *tls,
                              struct arena *arena);

enum joining_form { JOINING_FLAGS, JOINING_ENVIRONMENT, JOINING_YAML, JOINING_MANIFEST, JOINING_FORMS };

/* Returns the form in which this host configures one of the members; JOINING_FLAGS if it has none. Sets *place to where
 * those settings are, in words that can follow "in", or to "". `root` is as in host_init. */
enum joining_form joining_find_form(const char *root, const Etcdserverpb__MemberListResponse *list,
                                    struct arena *arena, const char **place);

struct joining_settings {
    const char *name, *peer_urls, *cluster;
    const char *client_urls; /* "": unknown */
};

/* Returns lines that can be pasted. */
const char *joining_write(const struct joining_settings *settings, enum joining_form form,
                          struct arena *arena);

#endif
