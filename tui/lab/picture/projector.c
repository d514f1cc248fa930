/* The picture for a projector: the ring, the logs and one text. The picture for beginners is the same without the logs.
 * A terminal has one font size, so the text stands out by the space around it. */
#include "tui/lab/picture/paragraph.h"
#include "tui/lab/picture/ring.h"

#include <sys/param.h>

enum {
    /* Minimum heights of the text, without and with a lesson. They keep the ring from changing size with
     * every text. */
    SENTENCE_ROWS = 2,
    LESSON_ROWS = 4,
    MAX_MEMBERS_FOR_FREE_CORNER = 4,
    MARK_COLUMNS = 3,   /* the width of a safety property's tick or cross, plus the spaces around its title */
    COLUMNS_PER_ROW = 7 /* the ring's maximum width per row of height; a flatter ring would not look round */
};

/* Returns a sentence on what the selected message will do or, while the simulation plays or no message is
 * shown, on the last event. The sentence is empty if there is neither. */
static struct lab_string sentence_of_moment(const struct lab_picture *picture, const struct canvas *canvas)
{
    const struct lab_message *message = lab_explained(picture);
    if (message != NULL && !picture->plays)
        return lab_printf("%s: %s", lab_message_name(message, canvas->glyphs->arrow).text,
                          lab_explain(message).text);
    return picture->news != NULL ? lab_note_text(picture->frame, picture->news) : (struct lab_string){""};
}

static void draw_centred_text(const struct lab_picture *picture, struct canvas *canvas, int y)
{
    for (size_t i = 0; i < picture->panel_count; i++) {
        enum style style = picture->panel[i].style == STYLE_NORMAL ? STYLE_TITLE : picture->panel[i].style;
        for (const char *text = picture->panel[i].text; *text != 0; y++) {
            struct bytes line = paragraph_next_line(canvas, &text, canvas->width - 2);
            canvas_put(canvas, (canvas->width - canvas_text_width(canvas, line)) / 2, y, canvas->width, style,
                       line);
        }
    }
}

/* Draws the safety properties that are violated or in doubt, or all properties if they all hold. Short titles
 * are used where long ones would not fit. */
static void draw_properties(const struct lab_frame *frame, struct canvas *canvas, int y)
{
    unsigned unticked = 0;
    int width = 1;
    for (enum lab_property i = 0; i < LAB_SAFETY_PROPERTIES; i++) {
        if (!frame->violations[i].is_broken && frame->violations[i].doubt == LAB_NO_DOUBT) continue;
        unticked |= 1u << i;
        width +=
            MARK_COLUMNS + canvas_text_width(canvas, bytes_from_string(lab_text(lab_properties[i].title)));
    }

    bool is_short = unticked == 0 || width > canvas->width;
    int x = 1;
    for (enum lab_property i = 0; i < LAB_SAFETY_PROPERTIES; i++)
        if (unticked == 0 || lab_has(unticked, i)) x += draw_property(frame, i, is_short, canvas, x, y);
}

/* Draws the row between the cluster and the text: picture->aside if that is set, or else the safety
 * properties. */
static void draw_remark(const struct lab_picture *picture, struct canvas *canvas, int y)
{
    if (picture->aside != NULL)
        canvas_left(canvas, 1, y, canvas->width - 2, STYLE_DIM, picture->aside);
    else if (picture->shows_properties && !picture->is_large)
        draw_properties(picture->frame, canvas, y);
}

static void draw_side_by_side(const struct lab_picture *picture, struct canvas *canvas, struct area area,
                              struct lab_places *places)
{
    int width = MAX(area.width * 11 / 20, RING_WIDTH_MIN);
    ring_draw(picture, canvas, (struct area){0, area.y, width, area.height}, false, places);
    plain_draw_side(picture, canvas, (struct area){width + 1, area.y, area.width - width - 1, area.height},
                    places);
}

/* Draws the ring above `log_rows` rows of logs. The clients' box goes into a corner of the ring. It goes
 * beside the logs instead if the ring has no free corner, or during a partition, when the box would seem to
 * belong to one side. */
static void draw_stacked(const struct lab_picture *picture, struct canvas *canvas, struct area area,
                         int log_rows, struct lab_places *places)
{
    int rows = area.height - log_rows, width = MIN(area.width - 2, COLUMNS_PER_ROW * rows);
    struct area ring = {(area.width - width) / 2, area.y, width, rows},
                logs = {ring.x, area.y + rows, width, log_rows};
    bool has_free_corner =
        (picture->frame->members <= MAX_MEMBERS_FOR_FREE_CORNER && picture->order.groups == 1) ||
        log_rows == 0;
    ring_draw(picture, canvas, ring, has_free_corner, places);
    if (log_rows == 0) return;

    int calls = clients_shown(picture->frame);
    if (!has_free_corner && calls > 0) {
        int columns = clients_rows(calls, CLIENTS_NARROW) <= log_rows ? CLIENTS_NARROW : CLIENTS_WIDE;
        columns = MIN(columns, logs.width / 2);
        logs.width -= columns;
        clients_draw(picture->frame, canvas, (struct area){logs.x + logs.width, logs.y, columns, log_rows},
                     places);
    }
    draw_logs(picture, canvas, logs, CELL_WIDE, places);
}

void projector_draw(const struct lab_picture *picture, struct canvas *canvas, struct area area,
                    struct lab_places *places)
{
    struct lab_picture shown = *picture;
    struct lab_string sentence = sentence_of_moment(picture, canvas);
    if (picture->is_text_idle && !picture->is_large && sentence.text[0] != 0) {
        shown.panel[0] = (struct lab_paragraph){STYLE_NORMAL, sentence.text};
        shown.panel_count = 1;
    }

    int text = draw_panel_rows(&shown, canvas);
    int cluster = area.height - 1 - MAX(text, picture->has_lesson ? LESSON_ROWS : SENTENCE_ROWS);
    places->is_text_cut = area.height - 1 - text < RING_ROWS_MIN;
    cluster = MAX(cluster, RING_ROWS_MIN);

    struct area above = {area.x, area.y, area.width, cluster};
    int log_rows = picture->is_large ? 0 : 1 + (int)picture->frame->members;
    if (cluster - log_rows >= RING_ROWS_MIN)
        draw_stacked(picture, canvas, above, log_rows, places);
    else
        draw_side_by_side(picture, canvas, above, places);
    draw_remark(picture, canvas, area.y + cluster);
    places->text_top = area.y + cluster + 1;
    draw_centred_text(&shown, canvas, places->text_top);
}
