/* repl_input: the bytes from the terminal on their way to readline, and which of them are a paste.
 *
 * A paste must reach the parser whole. Most terminals put marks around it. Without marks, as with screen or a
 * serial console, it shows in its speed: more text follows a line break at once. It then counts as over when
 * the terminal has been quiet for a moment. Either way it becomes the text of one edited line; an unmarked
 * paste that ends in a line break is also entered.
 *
 * There is one terminal, so the state is static. */
#ifndef SHELL_REPL_REPL_INPUT_H
#define SHELL_REPL_REPL_INPUT_H

#include "base/buf.h"

/* Takes over readline's input. No wait lasts while `interrupt_descriptor` is readable. */
void repl_input_open(int interrupt_descriptor);
void repl_input_close(void);

void repl_input_begin_line(void);
/* Whether bytes have been read that readline has not had yet. */
bool repl_input_is_waiting(void);
/* Gives readline the next key, or a whole paste. Call it if bytes are waiting, or the terminal is readable. */
void repl_input_feed(void);
/* Whether the present or last line has pasted text. */
bool repl_input_has_paste(void);

/* Whether the next key ends the line. */
bool repl_input_ends_line(void);

/* ---- For the editor of transactions, which takes a paste without marks key by key, as etcd does ---- */

enum repl_key {
    REPL_KEY_NONE, /* or one that readline has had */
    REPL_KEY_ENTER,
    REPL_KEY_TAB,
    REPL_KEY_UP,
    REPL_KEY_DOWN,
    REPL_KEY_OLDER,
    REPL_KEY_NEWER,
    REPL_KEY_FINISH,
    REPL_KEY_CLEAR_SCREEN,
    REPL_KEY_END, /* of the input */
    REPL_KEY_PASTE,
};

/* In place of repl_input_feed. The text of a marked paste is appended to `pasted`. */
enum repl_key repl_input_key(struct buf *pasted);
/* Whether more input comes within this time. */
bool repl_input_follows(int milliseconds);
/* The same for text or a line break, and not a key for editing. It reads ahead. */
bool repl_input_text_follows(int milliseconds);
/* From now on, nothing beyond the end of a line is read: it may be meant for the program that runs next. */
void repl_input_keep_to_lines(void);

/* Drops what was typed or pasted ahead, and returns whether there was any text. */
bool repl_input_drop(void);

#endif
