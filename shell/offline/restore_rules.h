/* restore_rules: carries the traffic rules and the overrides of settings over into a restored member.
 *
 * They are the ones that were in force last, not those of the restored moment: an operator often blocks a client just
 * because of the damage that the restore undoes. Each host carries over what it has. The edits keep their identity
 * (rules/registers.h), so the restored members merge them as the former ones would have. */
#ifndef SHELL_OFFLINE_RESTORE_RULES_H
#define SHELL_OFFLINE_RESTORE_RULES_H

#include "rules/registers.h"
#include "shell/offline/restore_members.h"
#include "tools/source/opener.h"

/* Zero it to initialize it. */
struct restore_rules {
    struct registers registers;
    const char *origin;  /* where they were found; NULL: nowhere */
    const char *problem; /* why a file could not be read, or NULL */
};

void restore_rules_deinit(struct restore_rules *rules);

/* Takes the rules in `own_data`, the data directory that is being replaced, which may be "". If it never had any, takes
 * those of `source`: a data directory, or backups. `series` is the folder of the series that is restored, or NULL. */
void restore_rules_find(struct restore_rules *rules, const char *own_data, const struct opened *source,
                        const char *series, struct arena *arena);
/* Appends the lines for the plan. */
void restore_rules_describe(const struct restore_rules *rules, struct arena *arena, struct buf *out);

/* The member that a restore has created. */
struct restored_member {
    const char *data_directory;
    const char *initial_cluster, *token;
    /* The former members, as the backup and the replaced data directory list them. Either may be zeroed. */
    struct stored_members in_backup, on_host;
};

/* Writes the rules into the new data directory, durably. */
struct error *restore_rules_save(const struct restore_rules *rules, const struct restored_member *restored,
                                 struct arena *arena) __attribute__((warn_unused_result));

#endif
