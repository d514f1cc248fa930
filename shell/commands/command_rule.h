/* What the rule commands show (command_rule_output.c). `members` holds a RulesResponse of each member that answered. */
#ifndef SHELL_COMMANDS_COMMAND_RULE_H
#define SHELL_COMMANDS_COMMAND_RULE_H

#include "rules/rule.h"
#include "shell/base/broadcast.h"
#include "shell/base/shell.h"

/* Escaped for a terminal. */
const char *rule_member_name(const struct broadcast *members, size_t member);
/* The operator's rule of this name, or else the built-in one, or NULL. */
const Cetcdpb__RuleStatus *rule_find_status(const Cetcdpb__RulesResponse *response, const char *name);
bool rule_is_same(const Cetcdpb__Rule *one, const Cetcdpb__Rule *other);
/* Whether the output format is for people. */
bool rule_prints_text(const struct shell *shell);

/* Prints the rules of all members, or with a `name` only that one. */
int rule_show_list(struct shell *shell, const struct broadcast *members, const char *name);
/* Prints whom the rule would hit, and sums that up in a sentence. Formats for programs get it only in a dry run. */
int rule_preview(struct shell *shell, const struct broadcast *members, const Cetcdpb__Rule *rule, bool is_dry,
                 const char **summary);

#endif
