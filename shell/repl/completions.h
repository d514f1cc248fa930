/* completions: the words that Tab can insert, from tables and from the cluster.
 *
 * Keys are offered one path segment at a time. The common beginning is computed from all existing keys, not
 * just from the first page. */
#ifndef SHELL_REPL_COMPLETIONS_H
#define SHELL_REPL_COMPLETIONS_H

#include "shell/repl/repl_internal.h"

enum { COMPLETIONS_MAX = 100 };

struct completions {
    struct repl *repl;
    struct arena *arena;
    struct bytes typed; /* the beginning of each candidate */
    struct bytes from;  /* the key at which the search begins; after a cut, that for the next portion */
    struct bytes words[COMPLETIONS_MAX];
    size_t count;
    int64_t patience;    /* time limit for reading keys */
    const char *failure; /* why keys could not be read, or NULL */
    bool is_cut;         /* there are more candidates */
    /* the common beginning of all candidates, including those that were cut off; valid unless count is 0 */
    struct bytes common;
};

void completions_init(struct completions *completions, struct repl *repl, struct arena *arena,
                      struct bytes typed);
/* Adds the word if it begins with the typed text. */
void completions_add(struct completions *completions, struct bytes word);
static inline void completions_add_string(struct completions *completions, const char *word)
{
    completions_add(completions, bytes_from_string(word));
}
/* Adds the existing names of this kind. If the cluster does not answer in time, there are none. */
void completions_add_kind(struct completions *completions, enum word_kind kind);

#endif
