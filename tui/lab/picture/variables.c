/* The picture for a class that has the Raft paper open: whole logs beside the variables of its figure 2, and below them
 * the rules that have fired and the fields of a message. */
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/figure2.h"
#include "tui/lab/picture/draw_internal.h"
#include "tui/lab/picture/paragraph.h"

enum { HEADING_ROWS = 2, PER_MEMBER_VARIABLES = 4, TABLE_WIDTH = 40, PANEL_ROWS = 3 };

/* The column headings. Each is split over two rows, so that twelve log entries fit beside them in 80 columns. */
static const struct {
    const char *above, *below;
    int width;
} variables[LAB_FIELDS_MAX] = {{"current", "Term", 7}, {"voted", "For", 6},  {"commit", "Index", 7},
                               {"last", "Applied", 8}, {"next", "Index", 6}, {"match", "Index", 6}};

static void write_fields(const struct lab_field *fields, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++) {
        buf_printf(out, "%s%s=", out->size > 0 ? " " : "", fields[i].name);
        for (const char *at = fields[i].value; *at != 0; at++)
            buf_append_byte(out, *at == ' ' ? ',' : (uint8_t)*at);
    }
}

static void draw_fired_rules(const struct lab_frame *frame, struct canvas *canvas, struct area *area)
{
    /* Draw the rules that have fired in reverse order. Later rules are more specific, so they matter more if
     * rows run out. */
    for (enum lab_step i = LAB_STEPS; i-- > 0;)
        if ((frame->fired >> i & 1) != 0)
            draw_wrapped(canvas, area, STYLE_WARNING,
                         lab_printf("%s: %s", lab_name(frame->fired_by), lab_text(lab_steps[i].text)).text);
}

static void draw_values(const struct lab_frame *frame, size_t number, struct canvas *canvas, int x, int y)
{
    struct lab_field fields[LAB_FIELDS_MAX];
    size_t count = lab_member_fields(frame, number, fields);
    for (size_t i = 0; i < PER_MEMBER_VARIABLES; x += variables[i++].width)
        canvas_right(canvas, x, y, variables[i].width, STYLE_NORMAL,
                     i < count ? fields[i].value : canvas->glyphs->none);

    int leader = condition_newest_leader(frame), width = variables[PER_MEMBER_VARIABLES].width;
    if (leader == LAB_NOBODY || leader == (int)number) return;
    canvas_right(canvas, x, y, width, STYLE_ACCENT, LAB_NUMBER(frame->member[leader].progress[number].next));
    canvas_right(canvas, x + width, y, width, STYLE_ACCENT,
                 LAB_NUMBER(frame->member[leader].progress[number].match));
}

int variables_rows(const struct lab_frame *frame, int rows, int text)
{
    int least = HEADING_ROWS + (int)frame->members + 1, most = least + 8;
    rows -= text > PANEL_ROWS ? text : PANEL_ROWS;
    return rows < least ? least : rows > most ? most : rows;
}

void variables_draw(const struct lab_picture *picture, struct canvas *canvas, struct area area,
                    struct lab_places *places)
{
    const struct lab_frame *frame = picture->frame;
    const struct signs *signs = signs_of(canvas);
    int table = area.width - TABLE_WIDTH, rows = HEADING_ROWS + (int)frame->members;
    struct buf message = {0};

    struct lab_string cuts = lab_cuts(frame);
    if (cuts.text[0] != 0) canvas_text(canvas, 0, area.y, STYLE_BAD, signs->wall);
    draw_wrapped(canvas, &(struct area){2, area.y, table - 3, 1}, STYLE_BAD, cuts.text);

    /* Starting at column -1 drops the left margin of the logs. */
    draw_logs(picture, canvas, (struct area){.x = -1, .y = area.y + 1, .width = table + 1}, CELL_MIN, places);
    for (int i = 0, x = table; i < LAB_FIELDS_MAX; x += variables[i++].width) {
        canvas_right(canvas, x, area.y, variables[i].width, STYLE_DIM, variables[i].above);
        canvas_right(canvas, x, area.y + 1, variables[i].width, STYLE_DIM, variables[i].below);
    }
    for (size_t i = 0; i < frame->members; i++)
        draw_values(frame, i, canvas, table, area.y + HEADING_ROWS + (int)i);
    for (int i = 1; i < (int)frame->members && picture->has_letters; i++)
        canvas_printf(canvas, table, area.y + HEADING_ROWS + i, STYLE_DIM, "(%c)", 'a' + i - 1);

    /* Draw the message's fields at the bottom, right above its explanation. */
    struct lab_field fields[LAB_FIELDS_MAX];
    if (lab_explained(picture) != NULL)
        write_fields(fields, lab_message_fields(lab_explained(picture), fields), &message);
    struct area rest = {1, area.y + rows, area.width - 2, area.height - rows};
    int used = paragraph_rows(canvas, buf_string(&message));
    if (used > rest.height) used = rest.height;
    rest.height -= used;
    draw_wrapped(canvas, &(struct area){1, rest.y + rest.height, rest.width, used}, STYLE_ACCENT,
                 lab_string_take(&message).text);

    if (rest.height > 2 || frame->fired == 0)
        draw_wrapped(canvas, &rest, STYLE_DIM,
                     lab_format(SAY_LOGS_LEGEND, signs->yes, signs->commit, signs->match, signs->next).text);
    draw_fired_rules(frame, canvas, &rest);
}
