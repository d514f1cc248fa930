/* draw: draws a frame onto a canvas. The same frame always gives the same cells.
 *
 * From top to bottom: the time line; the cluster, in the plain picture or the detailed one; what will become of a
 * message; a panel for a lesson or for recent events. On a projector, there are only the ring, the logs and
 * the text. The last row is left to the caller. */
#ifndef TUI_LAB_PICTURE_DRAW_H
#define TUI_LAB_PICTURE_DRAW_H

#include "tui/lab/frame/frame.h"
#include "tui/lab/picture/parts.h"
#include "tui/lab/picture/ring_order.h"
#include "tui/screen/canvas.h"

enum { LAB_PARAGRAPHS_MAX = 4, LAB_BRANCHES_MAX = 9 };

struct lab_paragraph {
    enum style style;
    const char *text;
};

struct lab_picture {
    const struct lab_frame *frame;
    struct ring_order order; /* the members' positions on the ring in `frame` */
    int64_t clock;           /* the displayed time, which lies between the frame's event and the next */
    uint64_t end;            /* the furthest event that this timeline has reached */
    int member;              /* selected member */
    uint64_t message;        /* the number of the message that the text explains; 0: the next one to arrive */
    /* the plain picture instead of the detailed one; whether the plain picture shows heartbeats (the detailed
     * one always does) */
    bool is_plain, shows_heartbeats;
    bool is_large; /* show only servers, their values and one sentence, for people new to Raft */
    /* show whole logs and the variables of the paper's figure 2, instead of the cluster */
    bool shows_variables;
    bool shows_properties;
    bool is_projected; /* projector mode shows only the ring, the logs and the text; it implies is_plain */
    bool has_letters;  /* also label the logs from S2 on as (a), (b), ... */
    unsigned scrolled; /* how many of the newest entries are scrolled off the screen */
    size_t branch, branch_count;
    uint64_t fork_points[LAB_BRANCHES_MAX]; /* the event after which each other branch leaves this one */
    const char *title;
    bool plays;
    double speed;
    /* the lesson's text; if empty, the panel shows recent events */
    struct lab_paragraph panel[LAB_PARAGRAPHS_MAX];
    bool is_welcome; /* the panel shows the greeting, not a lesson */
    size_t panel_count;
    bool has_lesson;
    /* The last paragraph is a hint. If the panel has no room for it, it is shown only while `is_hint_asked`, in a box
     * over the cluster. */
    bool ends_with_hint, is_hint_asked;
    /* the lesson's text is not about this moment, so projector mode narrates the current event instead */
    bool is_text_idle;
    const struct lab_note *news; /* the last event, if it belongs to this moment; NULL: none */
    const char *advice;          /* a tip on how to continue, drawn only if there is spare room; NULL: none */
    const char *aside;           /* a remark on the panel; NULL: none */
    unsigned pointed;            /* a bit for each enum lab_part that the panel's text refers to */
};

/* Where members and messages were drawn, for resolving mouse clicks. */
struct lab_places {
    int width, time_line, bottom;
    int text_top; /* the first row of the panel's text */
    struct lab_place {
        int x, y, width, height;
        int member; /* the member drawn here; LAB_NOBODY if it is a message */
        /* the message's number; if several messages share a label, the number of the message that the label
         * names */
        uint64_t message;
    } items[LAB_MESSAGES_MAX + 2 * LAB_MEMBERS_MAX];
    size_t count;
    bool is_text_cut;         /* there was no room for the whole text */
    bool has_earlier_entries; /* the logs can be scrolled further left */
    /* bit sets of enum lab_part: the parts that the text refers to, and those drawn */
    unsigned pointed, parts;
};

void lab_draw(const struct lab_picture *picture, struct canvas *canvas, struct lab_places *places);
/* Returns the time that a full timer bar stands for. */
int64_t lab_longest_timeout(const struct lab_frame *frame);
/* Whether the message is drawn. The plain picture hides heartbeats by default. */
bool lab_is_shown(const struct lab_picture *picture, const struct lab_message *message);
/* Returns the message that the text explains, or NULL if no message is shown. */
const struct lab_message *lab_explained(const struct lab_picture *picture);

#endif
