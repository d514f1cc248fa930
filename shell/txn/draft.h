/* draft: a transaction that is being written, as three lists of lines: the comparisons and the two branches.
 *
 * Each line is parsed once, whenever its text is set. The display, the history entry and the request are all
 * built from the same parsed words. There is no I/O here.
 *
 * The interactive shell and etcdtop parse a line by the shell's rules. A one-shot `etcdctl txn -i`, however,
 * must store the same data as the original etcdctl. In that mode, a line is first given to the parser of
 * piped transactions (commands/txn_grammar.h). If that parser accepts the line without ignoring a word or a
 * quote, its result stands, and the shell's checks can only add a warning. Other lines may have a comment,
 * JSON with blanks, or a value of several lines, and their words are split as etcd splits them. */
#ifndef SHELL_TXN_DRAFT_H
#define SHELL_TXN_DRAFT_H

#include "shell/script/script.h"
#include "shell/transfer/record.h"

enum { TXN_LINES_MAX = 10000 }; /* lines in one part of a transaction */

/* The current state of the keys that a line refers to, as read from the cluster. */
struct txn_keys {
    enum { TXN_KEYS_UNREAD, TXN_KEYS_KNOWN, TXN_KEYS_UNREADABLE } state;
    bool is_due; /* the keys need to be read, or read again */
    int64_t count;
    /* the key's current state; set only if the line names a single key, and that key exists */
    const struct record *record;
    const char *failure;
    struct arena *arena;
};

/* The current state of the lease that a line names. */
struct txn_lease {
    int64_t id; /* 0 if the line names no lease, or the lease of its `lease_key` is not known */
    enum { TXN_LEASE_UNKNOWN, TXN_LEASE_ALIVE, TXN_LEASE_MISSING } state;
    bool is_due;
    int64_t left; /* the remaining TTL, in seconds */
};

struct txn_line {
    struct arena *arena;
    struct bytes text;
    /* identifies this version of the line; a new number is assigned whenever the text is set */
    uint64_t serial;
    /* the line's error; its `text` is NULL if there is none, and `at` is an offset in the line */
    struct script_message mistake;
    const char *warning; /* a warning that does not prevent sending, or NULL */
    bool clashes;        /* `mistake` reports that a line above changes the same key */
    /* The parsed line. These are unset if it is blank, a comment or invalid: */
    struct words words;
    Etcdserverpb__Compare *compare;     /* set for a comparison */
    Etcdserverpb__RequestOp *operation; /* set for an operation */
    struct bytes key, range_end;
    struct bytes lease_key; /* set if the line names a lease by a key */
    struct txn_keys keys;
    struct txn_lease lease;
};

/* Whether the line compares with the lease of a key, and that lease has not been found. Its result is then unknown. */
bool txn_line_lacks_compared_lease(const struct txn_line *line);

struct txn_place {
    enum line_part_name part;
    size_t line;
};

/* A transaction's comparisons and two branches. A zeroed struct is empty. */
struct txn_draft {
    const struct variables *variables; /* the shell variables that lines may use, or NULL */
    const struct access *access;       /* the user's permissions; NULL: everything is allowed */
    bool is_one_shot;
    struct txn_line *lines[LINE_PARTS];
    size_t counts[LINE_PARTS];
    uint64_t last_serial;
};

static inline enum line_form txn_draft_form(const struct txn_draft *draft)
{
    return draft->is_one_shot ? LINE_BLOCKS_OF_ONE_SHOT : LINE_BLOCKS;
}

/* Frees the lines. */
void txn_draft_clear(struct txn_draft *draft);
/* NULL if there is no line at this place. */
struct txn_line *txn_draft_line(const struct txn_draft *draft, struct txn_place place);
/* Inserts a line at `place`, or at the end of the part if `place` lies beyond it. Returns false if the part
 * is full. */
bool txn_draft_insert(struct txn_draft *draft, struct txn_place place, struct bytes text);
void txn_draft_set(struct txn_draft *draft, struct txn_place place, struct bytes text);
bool txn_draft_would_accept(const struct txn_draft *draft, enum line_part_name part, struct bytes text);
void txn_draft_remove(struct txn_draft *draft, struct txn_place place);
/* Marks a line that writes the same key as an earlier one. Call it before looking at mistakes. */
void txn_draft_check(struct txn_draft *draft);

bool txn_draft_is_empty(const struct txn_draft *draft);
/* Sets *place to the first line that has a mistake. Returns false if there is none. */
bool txn_draft_find_mistake(const struct txn_draft *draft, struct txn_place *place);

/* Appends the comparisons and operations of a parsed `txn if ... end` statement. They need not be valid. */
void txn_draft_add_parts(struct txn_draft *draft, const struct line_part *parts);
/* Writes the draft as the three blocks that the txn command reads. The draft must have no mistakes. */
void txn_draft_write_blocks(const struct txn_draft *draft, struct buf *out);
/* Writes the draft as `if ... then ... else ... end`. The draft must have no mistakes. */
void txn_draft_write_statement(const struct txn_draft *draft, struct buf *out);

#endif
