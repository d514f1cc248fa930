/* overrides: the settings that `etcdctl config set` has changed for the whole cluster (doc/settings.md).
 *
 * An override is a register (rules/registers.h), so it is replicated and saved with the rules. Wherever it comes from,
 * it passes options/changeable.h before it counts.
 *
 * An edit of a member's own configuration wins over every override that was made without knowing of it. The member keeps
 * its configured values as the registers' note. When it starts with another one, it sets a mark: the register
 * "edited/SETTING/MEMBER". While that exists, it follows no override of this setting. A new override removes the marks
 * that have reached its writer. So neither clocks nor the order in which updates arrive matter.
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

/* Call it once, with the registers as the member's file has them. They change only if its configuration has. */
void overrides_mark_edits(struct overrides *overrides, struct registers *registers, uint64_t member_id);
/* Reads changed registers. Then call overrides_apply, without the lock: it logs. */
void overrides_read(struct overrides *overrides, const struct registers *registers);
/* Call it after overrides_read if there are provisional changes (rules/rulebook.h). Only harmless ones count. */
void overrides_read_provisional(struct overrides *overrides, const struct registers *provisional);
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
