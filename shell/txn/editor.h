/* editor: how a transaction is typed, in `etcdctl txn -i`, in the shell and in etcdtop.
 *
 * Each part of the draft is followed by an empty line, and the last one by the place where it is sent. As in etcd,
 * Enter on the empty line goes on to the next part.
 *
 * A face edits the line under the cursor with its own line editor. It passes the text to txn_editor_type, calls a
 * function for any other key, and then takes `line` and `cursor` back. It shows txn_layout (layout.h), and reads the
 * keys that the editor asks for. There is no I/O here. */
#ifndef SHELL_TXN_EDITOR_H
#define SHELL_TXN_EDITOR_H

#include "shell/txn/draft.h"
#include "tools/value/value.h"

struct txn_completion;

/* Zero-initialised is empty. Set the options of the draft first. */
struct txn_editor {
    struct txn_draft draft;
    struct value_options values;
    const struct access *access; /* only what it allows is read; NULL: all */
    struct txn_place at;         /* its part is LINE_PARTS at the place where the transaction is sent */
    enum line_part_name reached; /* the furthest part that the cursor has been in */
    struct buf line;             /* under the cursor */
    size_t cursor;               /* an offset in it */
    bool is_typing;              /* the line may not be finished, so its mistake is not shown */
    bool is_refused;             /* Enter was refused on this line */
    struct buf refused;          /* its text at that time */
    struct buf notice;           /* the choices after Tab, or why something was not done */

    struct arena *arena;
    struct words history; /* of statements, the oldest first */
    size_t recalled;      /* how far back in it the draft is from; 0: it is new, or has been changed */

    struct txn_completion *completion; /* that waits for keys, or NULL */
    enum { TXN_READS_NOTHING, TXN_READS_COMPLETION, TXN_READS_LINE, TXN_READS_IN_VAIN } reads;
    uint64_t read_serial; /* of the line */
};

void txn_editor_deinit(struct txn_editor *editor);
/* Begins an empty transaction. What has been written joins the history. */
void txn_editor_clear(struct txn_editor *editor);
/* Moves the cursor, also after the draft was changed directly. */
void txn_editor_go(struct txn_editor *editor, struct txn_place place);

static inline bool txn_editor_is_at_end(const struct txn_editor *editor)
{
    return editor->at.part == LINE_PARTS;
}

/* ---- Keys ---- */

/* Sets the line under the cursor. */
void txn_editor_type(struct txn_editor *editor, struct bytes line, size_t cursor);
/* Stays on a line with a mistake, unless more text follows at once: that must not become part of the line. The end is
 * reached only without mistakes; else the cursor goes to the first one. */
void txn_editor_enter(struct txn_editor *editor, bool more_follows);
/* Goes to the end, or to the first mistake. Returns whether the transaction may be sent. */
bool txn_editor_finish(struct txn_editor *editor);
/* At the top of an empty or recalled transaction, goes back in the history. */
void txn_editor_up(struct txn_editor *editor);
/* Does not go to the end, so that no key but Enter leads there. */
void txn_editor_down(struct txn_editor *editor);
/* Steps through the history; negative: back. What has been written joins it first. */
void txn_editor_recall(struct txn_editor *editor, int step);
void txn_editor_complete(struct txn_editor *editor);
/* Inserts lines at the cursor, which stays short of the end. They may be `txn if ... end`, or have etcd's prompts. */
void txn_editor_paste(struct txn_editor *editor, struct bytes text);

/* ---- The history. Its entries are commands of the shell. No draft is replaced without joining it ---- */

/* Writes `txn OPTIONS if ... end`, with --edit if it is to open the editor. A draft with a mistake always does, and its
 * lines follow as they are. */
void txn_editor_write_entry(struct txn_editor *editor, bool opens_editor, const char *options,
                            struct buf *out);
/* Any text that txn_editor_load does not take for a transaction is ignored. */
void txn_editor_add_history(struct txn_editor *editor, struct bytes text);
/* Adds the draft. */
void txn_editor_keep(struct txn_editor *editor);
/* Replaces the draft by an entry; `txn` alone changes nothing. Refuses options, which the editor would lose. */
bool txn_editor_load(struct txn_editor *editor, struct bytes text, struct buf *reason);
void txn_editor_set_parts(struct txn_editor *editor, const struct line_part *parts);

/* ---- Reading keys, one request at a time ---- */

/* Returns false if nothing is wanted, or an answer is still missing. The request is valid until the next call. */
bool txn_editor_wants(struct txn_editor *editor, Etcdserverpb__RangeRequest *request);
/* Takes the response, or NULL and why there is none. */
void txn_editor_take(struct txn_editor *editor, const Etcdserverpb__RangeResponse *response,
                     const char *failure);
/* Has the keys read again. Counting a range burdens a member, so do that only when it matters. */
void txn_editor_refresh(struct txn_editor *editor, bool counts_ranges);

#endif
