/* accounts: the cluster's users and roles, and whether authentication is on.
 *
 * Each user and each role takes a request through the raft log, so they are read only every few refreshes. A user who
 * may not list them gets their own entry and roles. There is no I/O here (key_request.h). Zero-initialised, nothing is
 * known and everything is due. */
#ifndef TUI_DATA_ACCOUNTS_H
#define TUI_DATA_ACCOUNTS_H

#include "client/grants.h"
#include "tui/data/fetch_status.h"

#include "rpc.pb-c.h"

enum { ACCOUNTS_MAX = 256 }; /* the most users, and the most roles, that are kept */

enum account_kind { ACCOUNT_USER, ACCOUNT_ROLE, ACCOUNT_KINDS };

/* A user or a role. accounts_answer may move or free it. */
struct account {
    char *name;
    bool is_asked;
    struct model_fetch fetch; /* `user` or `role` is set only if this fetch succeeded */
    struct arena *arena;
    const Etcdserverpb__AuthUserGetResponse *user;
    const Etcdserverpb__AuthRoleGetResponse *role;
};

struct account_list {
    bool is_asked;
    struct model_fetch fetch;
    struct account *items;
    size_t count, total; /* `total` includes the accounts beyond ACCOUNTS_MAX */
};

enum accounts_state { ACCOUNTS_NOT_KNOWN, ACCOUNTS_OFF, ACCOUNTS_ON };

struct accounts {
    struct account_list lists[ACCOUNT_KINDS];
    enum accounts_state state; /* whether authentication is on; etcd 3.4 does not report it */
    bool is_state_asked;
    bool only_own;              /* the lists have just the present user and their roles */
    size_t awaited;             /* requests that have not been answered yet */
    size_t ticks;               /* refreshes since the last reload */
    uint64_t access_generation; /* the model's access.generation at the last reload */
};

void accounts_deinit(struct accounts *accounts);
/* Makes everything due again. What is known stays until the new answers have come. */
void accounts_reload(struct accounts *accounts, const struct model *model);
/* Call this at each refresh while users or roles are shown. */
void accounts_tick(struct accounts *accounts, const struct model *model);
bool accounts_next(struct accounts *accounts, struct key_request *request);
void accounts_answer(struct accounts *accounts, const struct access *access, const struct key_answer *answer);
/* Whether every request since the last reload has been answered, or has failed. */
bool accounts_are_settled(const struct accounts *accounts);
/* How complete the list of this kind is. The other kind counts too, because users' rows show roles and the
 * reverse. */
struct completeness accounts_completeness(const struct accounts *accounts, const struct model *model,
                                          enum account_kind kind);

/* Returns the user or role with this name, or NULL if it is not listed. */
const struct account *accounts_find(const struct accounts *accounts, enum account_kind kind,
                                    const char *name);
bool account_has_role(const struct account *user, const char *role);
/* Collects the grants of a role, or of all roles of a user. Returns false if some are not known. */
bool accounts_grants(const struct accounts *accounts, const struct account *account, struct grants *grants,
                     struct arena *arena);

#endif
