/* draw_internal: the helpers that the terminal's pictures share: plain.c, detailed.c, variables.c and projector.c. */
#ifndef TUI_LAB_PICTURE_DRAW_INTERNAL_H
#define TUI_LAB_PICTURE_DRAW_INTERNAL_H

#include "tui/lab/frame/narration.h"
#include "tui/lab/picture/draw.h"
#include "tui/lab/picture/placement.h"

enum { LOG_LABEL_WIDTH = 5, CELL_MIN = 6, CELL_WIDE = 8, CLIENTS_NARROW = 19, CLIENTS_WIDE = 34 };

/* The symbols that the laboratory needs in addition to the canvas's glyphs. */
struct signs {
    const char *life_line, *way, *gone, *to_right, *to_left, *wall, *commit, *yes, *no, *pause, *play, *past,
        *fork, *vote, *no_vote, *match, *next;
};
const struct signs *signs_of(const struct canvas *canvas);

enum style draw_role_style(const struct lab_member *member);
/* Returns the name of the member's role in at most nine columns. */
const char *draw_short_role(const struct lab_member *member);
/* A timer bar is drawn as a warning when draw_time_left is below this fraction. */
#define TIMER_SHORT 0.15
/* Returns the rest of a member's election timer as a fraction of the longest timeout; negative if no timer runs. */
double draw_time_left(const struct lab_frame *frame, const struct lab_member *member);
/* Returns the fraction of its path that the message has travelled. */
double draw_fraction_travelled(const struct lab_picture *picture, const struct lab_message *message);
/* Returns a sign for each voter's answer to this candidate. */
struct lab_string draw_votes(const struct lab_frame *frame, const struct lab_member *member,
                             const struct signs *signs);
/* Wraps the text into the area, and removes the rows that it has used from the area. */
void draw_wrapped(struct canvas *canvas, struct area *area, enum style style, const char *text);
/* Draws a box's border, with double lines if `is_strong` is set, and clears the inside. */
void draw_box(struct canvas *canvas, struct area box, enum style style, bool is_strong);
/* Returns the number of rows that the panel's text needs. */
int draw_panel_rows(const struct lab_picture *picture, const struct canvas *canvas);
/* Records where a member or a message was drawn, for mouse clicks. */
void draw_add_place(struct lab_places *places, struct lab_place place);
/* Draws a row of indexes and each member's log. `cell_width` is the minimum for an entry that shows its content. */
void draw_logs(const struct lab_picture *picture, struct canvas *canvas, struct area area, int cell_width,
               struct lab_places *places);
/* Draws a safety property with a tick or a cross, and returns the width used. */
int draw_property(const struct lab_frame *frame, enum lab_property property, bool is_short,
                  struct canvas *canvas, int x, int y);

/* Returns how many requests the clients' box shows if it has room. */
int clients_shown(const struct lab_frame *frame);
/* Returns the height of a clients' box of this width that shows `calls` requests. */
int clients_rows(int calls, int width);
/* Draws the clients' box, with as many of the newest requests as its height allows. */
void clients_draw(const struct lab_frame *frame, struct canvas *canvas, struct area box,
                  struct lab_places *places);

/* The *_rows functions return the height of their picture. `rows` is the height available for the picture and
 * the text panel together, and `text` is the number of rows that the panel's text needs. */
int plain_rows(const struct lab_frame *frame, int rows, int text);
int detailed_rows(const struct lab_frame *frame, int rows, int text);
int variables_rows(const struct lab_frame *frame, int rows, int text);
void variables_draw(const struct lab_picture *picture, struct canvas *canvas, struct area area,
                    struct lab_places *places);
/* Draws the plain picture. Returns whether it has drawn the safety properties too, which needs enough
 * room. */
bool plain_draw(const struct lab_picture *picture, struct canvas *canvas, struct area area,
                struct lab_places *places);
void detailed_draw(const struct lab_picture *picture, struct canvas *canvas, struct area area,
                   struct lab_places *places);
/* Draws the column beside the ring: the logs, and below them the cut links and the clients. Returns the part
 * of `area` that is still free. */
struct area plain_draw_side(const struct lab_picture *picture, struct canvas *canvas, struct area area,
                            struct lab_places *places);
/* Draws the picture for a projector or for beginners. `area` holds both the cluster and the text. */
void projector_draw(const struct lab_picture *picture, struct canvas *canvas, struct area area,
                    struct lab_places *places);

#endif
