/* input: keys and mouse events, independent of curses. */
#ifndef TUI_SCREEN_INPUT_H
#define TUI_SCREEN_INPUT_H

#include <stdint.h>

/* A character is its code point, control characters included. Other keys have larger numbers. */
enum input_key {
    INPUT_NONE = 0,
    INPUT_TAB = '\t',
    INPUT_ENTER = '\n',
    INPUT_ESCAPE = 0x1b,
    INPUT_UP = 0x200000,
    INPUT_DOWN,
    INPUT_LEFT,
    INPUT_RIGHT,
    INPUT_HOME,
    INPUT_END,
    INPUT_PAGE_UP,
    INPUT_PAGE_DOWN,
    INPUT_BACKSPACE,
    INPUT_DELETE,
    INPUT_INSERT,
    INPUT_BACK_TAB,
    INPUT_F1, /* to F12 */
    INPUT_F12 = INPUT_F1 + 11,
    INPUT_WHEEL_UP, /* at x, y */
    INPUT_WHEEL_DOWN,
    INPUT_CLICK,
    INPUT_PASTE,    /* only after screen_enable_bracketed_paste */
    INPUT_REDRAW,   /* no key: the colours have changed */
    INPUT_NOT_UTF8, /* in place of bytes that cannot be decoded, or of a whole paste that is not all text */
};

#define INPUT_CONTROL(letter) ((uint32_t)((letter)&0x1f))
#define INPUT_F(n)            ((uint32_t)INPUT_F1 + (n)-1)

struct input {
    uint32_t key;
    int x, y;
    const char *pasted; /* of INPUT_PASTE, with \n between lines; valid until the next input is read */
};

#endif
