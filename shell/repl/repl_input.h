/* repl_input: reads the terminal for readline, and tells pastes from typing.
 *
 * A paste must reach the parser whole. Most terminals mark it with escape sequences (bracketed paste). An unmarked
 * paste, as from screen or a serial console, is detected by its speed: more text follows a line break at once. It
 * ends when the terminal is quiet for a moment. Either kind becomes one line in readline. An unmarked paste that ends
 * in a line break is also submitted.
 *
 * There is one terminal, so the state is static. */
#ifndef SHELL_REPL_REPL_INPUT_H
#define SHELL_REPL_REPL_INPUT_H

#include "base/buf.h"

/* Takes over readline's input. Any wait ends when `interrupt_descriptor` becomes readable. */
void repl_input_open(int interrupt_descriptor);
void repl_input_close(void);

void repl_input_begin_line(void);
/* Whether bytes have been read from the terminal, but not yet passed to readline. */
bool repl_input_is_waiting(void);
/* Gives readline the next key, or a whole paste. Call it if bytes are waiting, or the terminal is readable. */
void repl_input_feed(void);
/* Whether the line being read, or else the last one, contains pasted text. */
bool repl_input_has_paste(void);

/* Whether the next key ends the line. */
bool repl_input_ends_line(void);

/* ---- For the transaction editor, which reads an unmarked paste key by key, as etcd does ---- */

enum repl_key {
    REPL_KEY_NONE, /* no key, or one that readline has handled */
    REPL_KEY_ENTER,
    REPL_KEY_TAB,
    REPL_KEY_UP,
    REPL_KEY_DOWN,
    REPL_KEY_OLDER,
    REPL_KEY_NEWER,
    REPL_KEY_FINISH,
    REPL_KEY_CLEAR_SCREEN,
    REPL_KEY_END, /* end of input, or Ctrl-D */
    REPL_KEY_PASTE,
};

/* Like repl_input_feed, but returns the editor's special keys. A marked paste is appended to `pasted`. */
enum repl_key repl_input_key(struct buf *pasted);
/* Whether more input comes within this time. */
bool repl_input_follows(int milliseconds);
/* Whether text or a line break, not an editing key, arrives within this time. It reads ahead. */
bool repl_input_text_follows(int milliseconds);
/* Stops reading ahead past the end of a line, since later input may be meant for the next program. */
void repl_input_keep_to_lines(void);

/* Drops what was typed or pasted ahead, and returns whether there was any text. */
bool repl_input_drop(void);

#endif
