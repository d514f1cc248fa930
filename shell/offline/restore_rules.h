/* restore_rules: carries the traffic rules and the overrides of settings over into a restored member.
 *
 * They are the ones that were in force last, not those of the restored moment: an operator often blocks a client just
 * because of the damage that the restore undoes. Each host carries over what it has. The edits keep their identity
 * (rules/registers.h), so the restored members merge them as the former ones would have. */
#ifndef SHELL_OFFLINE_RESTORE_RULES_H
#define SHELL_OFFLINE_RESTORE_RULES_H

#include "rules/registers.h"
#include "shell/offline/restore_site.h"
#include "tools/source/opener.h"

/* Zero it to initialize it. */
struct restore_rules {
    struct registers registers;
    const char *origin;  /* where they were found; NULL: nowhere */
    const char *problem; /* why a file could not be read, or NULL */
};

void restore_rules_deinit(struct restore_rules *rules);

/* Takes the rules of this host's member. If it never had any, takes those of `source`: a data directory, or backups.
 * `series` is the folder of the series that is restored, or NULL. Texts are allocated in the site's arena. */
void restore_rules_find(struct restore_rules *rules, const struct restore_site *site,
                        const struct opened *source, const char *series);
/* Appends the lines for the plan. */
void restore_rules_describe(const struct restore_rules *rules, struct arena *arena, struct buf *out);

/* The cluster that a restore creates. */
struct restored_cluster {
    const struct cluster_initial *members;
    const char *token;
    const struct stored_members *backup; /* the members in the backup */
};

/* Writes the rules into site->new_data, durably. */
struct error *restore_rules_save(const struct restore_rules *rules, const struct restore_site *site,
                                 const struct restored_cluster *restored) __attribute__((warn_unused_result));

#endif
