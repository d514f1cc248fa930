/* overrides: the settings that `etcdctl config set` has changed for the whole cluster (doc/settings.md).
 *
 * An override is a register (rules/registers.h), so it travels and lasts with the rules. Wherever it comes from, it
 * passes options/changeable.h before it counts. When a member first sees one, it notes its own value as the register's
 * baseline. Once it starts with another value, that edit is the later word, and the override no longer counts here.
 *
 * Only overrides_current is for any thread. The others are for the node's, which holds the lock of any registers that
 * it passes. */
#ifndef SERVER_SETTINGS_OVERRIDES_H
#define SERVER_SETTINGS_OVERRIDES_H

#include "rules/registers.h"
#include "server/options/options.h"

struct overrides;

/* Borrows both. `own` is what the member was started with. */
struct overrides *overrides_new(const struct options *own, const struct logger *logger)
    __attribute__((returns_nonnull, warn_unused_result));
void overrides_free(struct overrides *overrides);

/* The options in force. Only numbers and booleans follow the overrides; all strings are the member's own. */
struct options overrides_current(struct overrides *overrides);

/* Reads changed registers, and notes baselines in them. Then call overrides_apply, without the lock: it logs. */
void overrides_read(struct overrides *overrides, struct registers *registers);
/* Updates overrides_current and the log's level. */
void overrides_apply(struct overrides *overrides);

/* These two answer SettingSet and SettingList. `size` is that of the database. An error changes nothing. */
struct error *overrides_set(const struct overrides *overrides, const Cetcdpb__SettingSetRequest *request,
                            uint64_t size, struct registers *registers, struct arena *arena)
    __attribute__((warn_unused_result));
struct error *overrides_list(const struct overrides *overrides, const Cetcdpb__SettingListRequest *request,
                             uint64_t size, Cetcdpb__RulesResponse *list, struct arena *arena)
    __attribute__((warn_unused_result));

#endif
