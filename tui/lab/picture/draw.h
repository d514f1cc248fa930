/* draw: draws a frame onto a canvas. The same frame always gives the same cells.
 *
 * From top to bottom: the time line; the cluster, in the plain picture or the detailed one; what will become of a
 * message; a panel for a lesson or for recent events. On a projector, there are only the ring, the logs and
 * the text. The last row is left to the caller. */
#ifndef TUI_LAB_PICTURE_DRAW_H
#define TUI_LAB_PICTURE_DRAW_H

#include "tui/lab/frame/frame.h"
#include "tui/lab/picture/parts.h"
#include "tui/lab/picture/seating.h"
#include "tui/screen/canvas.h"

enum { LAB_PARAGRAPHS_MAX = 4, LAB_BRANCHES_MAX = 9 };

struct lab_paragraph {
    enum style style;
    const char *text;
};

struct lab_picture {
    const struct lab_frame *frame;
    struct seating seating; /* of that frame */
    int64_t clock;          /* the displayed time, which lies between the frame's event and the next */
    uint64_t end;           /* the furthest event that this timeline has reached */
    int member;             /* selected member */
    uint64_t message;       /* the explained message; 0: the next one to arrive */
    bool is_plain, shows_heartbeats; /* the detailed picture always shows heartbeats */
    bool is_large; /* only servers, their values and one sentence, for people who do not know Raft yet */
    bool shows_variables; /* whole logs with the variables of figure 2, in place of either picture */
    bool shows_properties;
    bool is_projected; /* only the ring, the logs and the text; is_plain is set, too */
    bool has_letters;  /* the logs from S2 on are also called (a), (b), ... */
    unsigned scrolled; /* how many of the newest entries are scrolled off the screen */
    size_t branch, branch_count;
    uint64_t fork_points[LAB_BRANCHES_MAX]; /* the event after which each other branch leaves this one */
    const char *title;
    bool plays;
    double speed;
    struct lab_paragraph panel[LAB_PARAGRAPHS_MAX]; /* the lesson's text; empty: events are shown */
    bool is_welcome;                                /* the panel shows the greeting, not a lesson */
    size_t panel_count;
    bool has_lesson;
    /* The last paragraph is a hint. If the panel has no room for it, it is shown only while `is_hint_asked`, in a box
     * over the cluster. */
    bool ends_with_hint, is_hint_asked;
    bool is_text_idle; /* the panel says nothing about this moment, so a projector tells what is happening */
    const struct lab_note *news; /* the last event, if it belongs to this moment; NULL: none */
    const char *advice;          /* how to go on; it gets only room that nothing else needs. NULL: none */
    const char *aside;           /* a remark on the panel; NULL: none */
    unsigned pointed;            /* a bit for each enum lab_part that the panel's text refers to */
};

/* Where members and messages were drawn, for resolving mouse clicks. */
struct lab_places {
    int width, time_line, bottom;
    int text_top; /* the first row of the panel's text */
    struct lab_place {
        int x, y, width, height;
        int member;       /* LAB_NOBODY: a message was drawn here */
        uint64_t message; /* of several with one label, the one that it names */
    } items[LAB_MESSAGES_MAX + 2 * LAB_MEMBERS_MAX];
    size_t count;
    bool is_text_cut;         /* there was no room for the whole text */
    bool has_earlier_entries; /* the logs can be scrolled further left */
    unsigned pointed, parts;  /* bit sets of enum lab_part: mentioned by the text, and drawn */
};

void lab_draw(const struct lab_picture *picture, struct canvas *canvas, struct lab_places *places);
/* Returns the time that a full timer bar stands for. */
int64_t lab_longest_timeout(const struct lab_frame *frame);
/* Whether the message is drawn. The plain picture hides heartbeats by default. */
bool lab_is_shown(const struct lab_picture *picture, const struct lab_message *message);
/* The message that is explained; NULL: none is shown. */
const struct lab_message *lab_explained(const struct lab_picture *picture);

#endif
