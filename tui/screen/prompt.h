/* prompt: a line of text that the user edits in the bottom line. */
#ifndef TUI_SCREEN_PROMPT_H
#define TUI_SCREEN_PROMPT_H

#include "tui/screen/canvas.h"
#include "tui/screen/input.h"

enum { PROMPT_HISTORY_MAX = 100, PROMPT_SIZE_MAX = 64 * 1024 };

/* Previously entered lines, oldest first. A zeroed struct is empty. */
struct prompt_history {
    char *lines[PROMPT_HISTORY_MAX];
    size_t count;
};

enum prompt_outcome { PROMPT_GOES_ON, PROMPT_CHANGED, PROMPT_DONE, PROMPT_LEFT };

struct prompt {
    const char *label; /* borrowed */
    /* Backspace in an empty line keeps the prompt open, so that further typing is not taken for
     * shortcuts */
    bool is_field;
    struct buf text;
    size_t cursor;     /* in bytes */
    bool is_suggested; /* the text is a suggestion: typing replaces it, any other key keeps it */
    bool is_path;      /* typing replaces a suggestion only if it begins with / or " */
    bool is_hidden;    /* the text is a password, and is not shown */
    bool was_marked;   /* invalid UTF-8 was typed, and has left a mark in the text (see prompt_key) */
    struct prompt_history *history; /* borrowed, or NULL */
    size_t history_at;              /* the history line being shown; history->count means the new line */
    /* Completes text[0..cursor): appends the text that can be added and, if there are several possibilities,
     * fills `choices`. May be NULL. */
    void (*complete)(struct bytes before, struct buf *addition, struct buf *choices);
    struct buf choices; /* the choices after the last Tab, or a remark; shown above the line */
};

void prompt_start(struct prompt *prompt, const char *label, struct bytes initial);
void prompt_deinit(struct prompt *prompt);
/* Handles one key press. INPUT_NOT_UTF8 inserts a mark into the line; until the user deletes that mark, the
 * prompt shows a warning and ignores Enter. */
enum prompt_outcome prompt_key(struct prompt *prompt, uint32_t key);
/* Inserts at the cursor. Returns false, and does nothing, if the line would become too long. */
bool prompt_insert(struct prompt *prompt, struct bytes text);
/* Sets *line to the pasted text without the line ends around it. Returns false if the text has several
 * lines. */
bool prompt_pasted_line(const char *pasted, struct bytes *line);
/* Draws a prompt's label in row *y, and returns the column after it. If fewer than `room` columns would
 * remain, the start of the label moves to the rows above. Row *y then keeps only the last sentences that fit,
 * or what follows the label's last question mark. *y is set to the topmost row used. */
int prompt_draw_label(struct canvas *canvas, int *y, enum style style, const char *label, int room);
/* Draws the prompt in row y, with its completion choices and any long label above. Returns the topmost row
 * used. */
int prompt_draw(const struct prompt *prompt, struct canvas *canvas, int y);
/* Draws wrapped text so that its last row is y - 1. Returns the topmost row used. */
int prompt_draw_above(struct canvas *canvas, int y, enum style style, struct bytes text);

/* Appends a line, unless it equals the last one. Drops the oldest line if the history is full. */
void prompt_history_add(struct prompt_history *history, const char *line);
void prompt_history_deinit(struct prompt_history *history);

#endif
