/* setting_table: the settings of several members side by side, for etcdctl and etcdtop. */
#ifndef RULES_SETTING_TABLE_H
#define RULES_SETTING_TABLE_H

#include "base/arena.h"

#include "rules.pb-c.h"

struct setting_row {
    const char *name;
    const Cetcdpb__SettingStatus **cells; /* one for each member; NULL: unknown */
    bool is_changeable, differs;
    bool is_notable; /* the members' values differ, or some member has a non-default or ignored value */
};

struct setting_table {
    struct setting_row *rows; /* the changeable ones first */
    size_t count;
};

/* Borrows from the members' RulesResponses. */
struct setting_table setting_table_of(void *const *responses, size_t count, struct arena *arena);
/* Returns the setting with this name, or NULL if the response does not list it. */
const Cetcdpb__SettingStatus *setting_find(const Cetcdpb__RulesResponse *response, const char *name);
const char *setting_source_name(const Cetcdpb__SettingStatus *status);
/* Returns a text such as "debug (override, 5m0s left)", or "?" if `status` is NULL. Escaped for a
 * terminal. */
const char *setting_cell_text(const Cetcdpb__SettingStatus *status, struct arena *arena);

#endif
