/* Shared by the rule and config commands. `members` holds a RulesResponse of each member that answered. */
#ifndef SHELL_COMMANDS_COMMAND_RULE_H
#define SHELL_COMMANDS_COMMAND_RULE_H

#include "rules/rule.h"
#include "shell/base/broadcast.h"
#include "shell/base/shell.h"

/* ---- command_rule.c ---- */

extern const struct flag rule_flags[];

/* Connects, and asks all members for their rules or settings with `rpc`. For settings, it is not an error if
 * members do not implement the call. */
int rule_ask_members(struct shell *shell, const struct invocation *line, enum client_rpc rpc,
                     struct broadcast *members);
struct client_error *rule_ask_one(struct shell *shell, struct broadcast *members, size_t member,
                                  enum client_rpc rpc, const ProtobufCMessage *request);
/* Returns the index of the member at which to make a change: if possible, one that has a quorum and whose
 * changes all other members accept. */
size_t rule_choose_origin(const struct broadcast *members);
void rule_wait_until_saved(struct shell *shell, struct broadcast *members);
void rule_warn(struct shell *shell, const char *member, const char *what, const char *why);
const char *rule_name_at(const struct broadcast *members, const char *endpoint);

/* ---- command_rule_output.c ---- */

/* Returns the name of the member with this index, escaped for a terminal. */
const char *rule_member_name(const struct broadcast *members, size_t member);
/* The operator's rule of this name, or else the built-in one, or NULL. */
const Cetcdpb__RuleStatus *rule_find_status(const Cetcdpb__RulesResponse *response, const char *name);
bool rule_is_same(const Cetcdpb__Rule *one, const Cetcdpb__Rule *other);
/* Whether the output format is for people. */
bool rule_prints_text(const struct shell *shell);

/* Prints the rules of all members, or with a `name` only that one. */
int rule_show_list(struct shell *shell, const struct broadcast *members, const char *name);
/* Prints which clients the rule would affect, and sets *summary to a sentence that sums this up. In output
 * formats for programs, it prints only if `is_dry` (a dry run). */
int rule_preview(struct shell *shell, const struct broadcast *members, const Cetcdpb__Rule *rule, bool is_dry,
                 const char **summary);

#endif
