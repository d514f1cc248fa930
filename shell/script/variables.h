/* variables: the string variables of a session, and their expansion in words.
 *
 * $NAME and ${NAME} are replaced in words without quotes and in "...". The result stays one word. A $ that no name
 * follows, as in $5, is literal text.
 *
 * A zeroed struct variables is empty. There is no I/O here. */
#ifndef SHELL_SCRIPT_VARIABLES_H
#define SHELL_SCRIPT_VARIABLES_H

#include "base/buf.h"
#include "base/list.h"

struct variable {
    char *name;
    struct buf value;
    bool is_set; /* false if a script has yet to set it, or the command that sets it has failed */
    UT_hash_handle hh;
};

struct variables {
    struct variable *first; /* the hash table; hh.next lists the variables in the order of their creation */
};

void variables_deinit(struct variables *variables);
/* Finds the variable, or adds it without a value. */
struct variable *variables_declare(struct variables *variables, const char *name);
void variables_set(struct variables *variables, const char *name, struct bytes value);
/* Copies all variables of `from`, with their values. */
void variables_copy(struct variables *variables, const struct variables *from);

/* What variables_expand found in a word. Each name field holds the first variable of its kind, if any. */
struct expansion {
    size_t count;         /* the number of references to declared variables */
    struct bytes unknown; /* an undeclared name, left unexpanded */
    struct bytes unset;   /* a declared variable without a value; "0" stands in for it */
    struct bytes empty;
};

/* Appends the word with its variables replaced. */
struct expansion variables_expand(const struct variables *variables, struct bytes word, struct buf *out);

#endif
