/* changeable: the options that may change while a member runs, and the values that they may get.
 *
 * The table is an allow-list. It must never contain a path, a command or a security setting, because
 * administering the cluster must not give control over its hosts. Its limits are narrower than those of the
 * flags, because one mistake would hit all members at once. */
#ifndef SERVER_OPTIONS_CHANGEABLE_H
#define SERVER_OPTIONS_CHANGEABLE_H

#include "base/arena.h"
#include "server/options/options.h"

#include "rules.pb-c.h"

struct changeable {
    const char *name;
    /* The name of another option that says how to interpret this option's value, or NULL. The two options
     * change only together, and their text is "UNIT:VALUE". */
    const char *unit;
    int64_t least, most; /* the allowed range of a numeric value */
    const char *allowed; /* describes the allowed values, for error messages */
    bool needs_backups;
    bool is_harmless; /* no value destroys or stops anything, so a provisional change may act at once */
    /* Parses and sets the value, for options that need more than their type's parser. NULL for all other
     * options. */
    struct error *(*set)(struct options *options, const char *text, struct arena *arena);
};

enum { CHANGEABLE_COUNT = 11, CHANGEABLE_TEXT_MAX = 64 };

extern const struct changeable changeables[CHANGEABLE_COUNT];

/* Finds an option by its name or that of its `unit`; NULL if it cannot change. */
const struct changeable *changeable_find(const char *name);
/* Returns an error that explains why the option `name` cannot be changed. Call it if changeable_find has
 * returned NULL. */
struct error *changeable_refuse(const char *name) __attribute__((returns_nonnull, warn_unused_result));
/* Parses and sets a value as people type it. The options then borrow from `text` and the arena. An error changes
 * nothing. */
struct error *changeable_set(struct options *options, const struct changeable *changeable, const char *text,
                             struct arena *arena) __attribute__((warn_unused_result));
/* Returns the option's value as canonical text: equal values give equal texts, however they were typed. */
char *changeable_text(const struct options *options, const struct changeable *changeable,
                      struct arena *arena);
/* Refuses a quota that leaves no room beside a database of this size. */
struct error *changeable_check_quota(const struct options *options, uint64_t size)
    __attribute__((warn_unused_result));

/* The value of any option as its flag would take it, with secrets masked. */
char *options_text(const struct options *options, const char *name, struct arena *arena);
/* Adds every option that has an effect, with its value and source. */
void options_list(const struct options *options, Cetcdpb__RulesResponse *list, struct arena *arena);

#endif
