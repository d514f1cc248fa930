/* editor: the interactive transaction editor, used in `etcdctl txn -i`, in the shell and in etcdtop.
 *
 * Each part of the draft (if, then, else) is followed by an empty line, and the last part by the final
 * prompt, from which the transaction is sent. As in etcd, Enter on the empty line goes on to the next part.
 *
 * A frontend edits the line under the cursor with its own line editor, and passes the text to
 * txn_editor_type. For Enter, Tab and the like it calls the matching function below, and then copies `line`
 * and `cursor` back into its line editor. The frontend also draws the txn_layout (layout.h), and sends the
 * reads that the editor asks for to the cluster. There is no I/O here. */
#ifndef SHELL_TXN_EDITOR_H
#define SHELL_TXN_EDITOR_H

#include "shell/base/read.h"
#include "shell/txn/draft.h"
#include "tools/value/value.h"

struct txn_completion;

/* A zeroed editor is empty. Set the options in `draft` before use. */
struct txn_editor {
    struct txn_draft draft;
    struct value_options values;
    struct txn_place at;         /* the cursor's line; `part` is LINE_PARTS at the final prompt */
    enum line_part_name reached; /* the furthest part that the cursor has been in */
    struct buf line;             /* the text of the cursor's line */
    size_t cursor;               /* a byte offset in `line` */
    bool is_typing;              /* the line may not be finished, so its mistake is not shown */
    bool is_refused;             /* Enter was refused on this line */
    struct buf refused;          /* the line's text when Enter was refused */
    struct buf notice;           /* the choices after Tab, or why something was not done */

    struct arena *arena;
    struct words history; /* earlier transactions, oldest first */
    size_t recalled;      /* how many entries back the draft came from; 0: new or edited */

    struct txn_completion *completion; /* a Tab completion that is waiting for a read, or NULL */
    enum {
        TXN_READS_NOTHING,
        TXN_READS_COMPLETION,
        TXN_READS_LINE,
        TXN_READS_LEASE_KEY,
        TXN_READS_LEASE,
        TXN_READS_CANCELED
    } reads;
    uint64_t read_serial; /* identifies the line whose keys or lease are being read */
};

void txn_editor_deinit(struct txn_editor *editor);
/* Saves the draft in the history, and starts an empty transaction. */
void txn_editor_clear(struct txn_editor *editor);
/* Moves the cursor to a line. Also call it after changing editor->draft directly. */
void txn_editor_go(struct txn_editor *editor, struct txn_place place);

static inline bool txn_editor_is_at_end(const struct txn_editor *editor)
{
    return editor->at.part == LINE_PARTS;
}

/* Whether the cursor's line ends inside a quote or JSON, so that Enter continues it. */
bool txn_editor_line_continues(const struct txn_editor *editor);

/* ---- Keystrokes ---- */

/* Sets the line under the cursor. */
void txn_editor_type(struct txn_editor *editor, struct bytes line, size_t cursor);
/* Handles Enter. The cursor stays on an invalid line, unless more input follows at once. After the last part, it
 * goes to the first mistake, or else to the final prompt. */
void txn_editor_enter(struct txn_editor *editor, bool more_follows);
/* Moves the cursor to the first mistake, or else to the final prompt. Returns whether the transaction may be
 * sent. */
bool txn_editor_finish(struct txn_editor *editor);
/* Moves up a line. At the top of an empty or recalled transaction, goes back in the history. */
void txn_editor_up(struct txn_editor *editor);
/* Moves down a line, but never to the final prompt. */
void txn_editor_down(struct txn_editor *editor);
/* Saves the draft in the history, and loads an older (step < 0) or newer entry. */
void txn_editor_recall(struct txn_editor *editor, int step);
void txn_editor_complete(struct txn_editor *editor);
/* Pastes text at the cursor, which never moves on to the final prompt. The text may be `txn if ... end`, or
 * lines in etcd's form (paste.h). Either all of the text is inserted, or none. */
void txn_editor_paste(struct txn_editor *editor, struct bytes text);

/* ---- The history. Entries are shell commands, and a draft is saved before it is replaced ---- */

/* Writes the draft as the command `txn OPTIONS if ... end`, adding --edit if `opens_editor`. A draft with a
 * mistake always gets --edit, followed by its lines as typed, with the lines `then` and `else` between the parts. */
void txn_editor_write_entry(struct txn_editor *editor, bool opens_editor, const char *options,
                            struct buf *out);
/* Adds an entry to the history, if the text is a transaction. */
void txn_editor_add_history(struct txn_editor *editor, struct bytes text);
/* Adds the current draft to the history. */
void txn_editor_save_draft(struct txn_editor *editor);
/* Replaces the draft by the transaction in `text`, a history entry. A bare `txn` changes nothing. Fails if
 * the entry has options that the editor would lose. `reason` may be NULL. */
bool txn_editor_load(struct txn_editor *editor, struct bytes text, struct buf *reason);
void txn_editor_set_parts(struct txn_editor *editor, const struct line_part *parts);

/* ---- Reading keys and leases from the cluster, one request at a time ---- */

/* Fills in the next read that the editor needs, valid until the next call. Returns false if there is none, or one is
 * in flight. */
bool txn_editor_next_read(struct txn_editor *editor, struct shell_read *read);
/* Delivers the response to the read from txn_editor_next_read. If the read failed, pass NULL and the error
 * text. */
void txn_editor_handle_response(struct txn_editor *editor, const ProtobufCMessage *response,
                                const char *failure);
/* Schedules the draft's keys and leases to be read again. Ranges are counted again only with `counts_ranges`; use that
 * sparingly, because counting is expensive for a member. */
void txn_editor_refresh(struct txn_editor *editor, bool counts_ranges);

#endif
