/* joining: checks the address of a member that is to join a cluster, and writes its settings. */
#ifndef TOOLS_HOST_JOINING_H
#define TOOLS_HOST_JOINING_H

#include "client/client.h"
#include "tools/host/host.h"

#include "rpc.pb-c.h"

/* Returns why this new peer URL looks wrong from this host, or NULL. `leaving`, which may be NULL, is a
 * member whose URLs may be reused. Blocks: it looks up names, and requests /version from the URL and from the
 * members' peer URLs. */
const char *joining_check_url(const char *url, const Etcdserverpb__MemberListResponse *list,
                              const Etcdserverpb__Member *leaving, const struct client_tls_options *tls,
                              struct arena *arena);

enum joining_form { JOINING_FLAGS, JOINING_ENVIRONMENT, JOINING_YAML, JOINING_MANIFEST, JOINING_FORMS };

/* Returns the form (flags, variables, YAML or manifest) in which this host configures one of the listed
 * members; JOINING_FLAGS if none is on this host. Sets *place to where those settings are, as a phrase that
 * can follow "in", or to "". `root` is as in host_init. */
enum joining_form joining_find_form(const char *root, const Etcdserverpb__MemberListResponse *list,
                                    struct arena *arena, const char **place);

struct joining_settings {
    const char *name, *peer_urls, *cluster;
    const char *client_urls; /* "": unknown */
};

/* Returns the new member's settings in this form, as lines that the operator can paste. */
const char *joining_write(const struct joining_settings *settings, enum joining_form form,
                          struct arena *arena);

#endif
