/* overrides: the settings that `etcdctl config set` has changed for the whole cluster (doc/settings.md).
 *
 * An override is a register (rules/registers.h), so it is replicated and saved with the rules. Wherever it
 * comes from, it must pass the checks of options/changeable.h before it takes effect.
 *
 * An edit of a member's own configuration wins over every override that was made without knowing of that
 * edit. The member saves its configured values in the registers' note. When it starts with a different value,
 * it sets a mark: the register "edited/SETTING/MEMBER". While that mark exists, the member follows no
 * override of this setting. A new override removes the marks that have reached its writer. So neither clocks
 * nor the order in which updates arrive matter.
 *
 * Any thread may call overrides_current. The other functions are for the node's thread, which must hold the
 * lock of any registers that it passes. */
#ifndef SERVER_SETTINGS_OVERRIDES_H
#define SERVER_SETTINGS_OVERRIDES_H

#include "rules/registers.h"
#include "server/options/options.h"

struct overrides;

/* Creates the overrides. `own` holds the options that the member was started with. Both arguments are
 * borrowed. */
struct overrides *overrides_new(const struct options *own, const struct logger *logger)
    __attribute__((returns_nonnull, warn_unused_result));
void overrides_free(struct overrides *overrides);

/* The options in force. Only numbers and booleans follow the overrides; all strings are the member's own. */
struct options overrides_current(struct overrides *overrides);

/* Sets a mark for each setting whose configured value has changed since the last start. Call it once, with
 * the registers from the member's file. The registers change only if the configuration has. */
void overrides_mark_edits(struct overrides *overrides, struct registers *registers, uint64_t member_id);
/* Reads the overrides from the registers, after these have changed. Then release the lock and call
 * overrides_apply, which logs. */
void overrides_read(struct overrides *overrides, const struct registers *registers);
/* Reads provisional changes (rules/rulebook.h), if there are any; call it after overrides_read. They take
 * effect only for settings with changeable.is_harmless. */
void overrides_read_provisional(struct overrides *overrides, const struct registers *provisional);
/* Updates overrides_current and the log's level. */
void overrides_apply(struct overrides *overrides);

/* These two answer SettingSet and SettingList. `size` is the database's size in bytes. An error changes
 * nothing. */
struct error *overrides_set(const struct overrides *overrides, const Cetcdpb__SettingSetRequest *request,
                            uint64_t size, struct registers *registers, struct arena *arena)
    __attribute__((warn_unused_result));
struct error *overrides_list(const struct overrides *overrides, const Cetcdpb__SettingListRequest *request,
                             uint64_t size, Cetcdpb__RulesResponse *list, struct arena *arena)
    __attribute__((warn_unused_result));

#endif
