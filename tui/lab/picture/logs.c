/* Draws the logs, one row for each member. Where room is short, older entries show only their term, and a projector
 * folds runs of entries that look alike. */
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/folds.h"
#include "tui/lab/picture/draw_internal.h"
#include "tui/screen/entry_box.h"

#include <sys/param.h>

/* When the logs do not fit, this many of the newest entries still show their content. */
enum { MIN_WIDE_ENTRIES = 3 };

/* The range of log indexes on the screen. */
struct columns {
    uint64_t first, last;
    uint64_t first_wide; /* entries from this index on show their content, not only their term */
    int wide;            /* the minimum width of a cell that shows content */
    bool is_folded;      /* consecutive entries that look alike share one column (folds.h) */
};

/* The indexes that one column shows. */
struct column {
    uint64_t first, last;
    bool is_wide;
};

static struct column column_at(const struct lab_frame *frame, const struct columns *columns, uint64_t first)
{
    uint64_t last = columns->is_folded ? folds_end_of_run(frame, first) : first;
    return (struct column){first, last, first >= columns->first_wide};
}

static struct lab_string heading_of(struct column column)
{
    if (column.first == column.last) return lab_printf("%s", LAB_NUMBER(column.first));
    return lab_printf("%s-%s", LAB_NUMBER(column.first), LAB_NUMBER(column.last));
}

static const struct lab_entry *entry_at(const struct lab_frame *frame, size_t member, uint64_t index)
{
    static const struct lab_entry none;
    return index - frame->first_entry < LAB_ENTRIES_MAX
               ? &frame->member[member].entries[index - frame->first_entry]
               : &none;
}

/* Returns the column width. It grows up to CELL_WIDE, so that x=10 is not cut to look like x=11. */
static int width_of(const struct lab_frame *frame, const struct canvas *canvas, const struct columns *columns,
                    struct column column)
{
    int width = MAX(3, (int)strlen(heading_of(column).text) + 1);
    for (size_t i = 0; i < frame->members; i++) {
        const struct lab_entry *entry = entry_at(frame, i, column.last);
        int narrow = (int)strlen(LAB_NUMBER(entry->term)) + 2,
            whole = narrow + canvas_text_width(canvas, bytes_from_string(entry->text));
        width = MAX(width, narrow);
        if (entry->term != 0 && whole > narrow && column.is_wide && column.first == column.last)
            width = MAX(MAX(width, columns->wide), whole < CELL_WIDE ? whole : CELL_WIDE);
    }
    return width;
}

static bool columns_fit(const struct lab_frame *frame, const struct canvas *canvas,
                        const struct columns *columns, int room)
{
    for (uint64_t index = columns->first; index <= columns->last && room >= 0;) {
        struct column column = column_at(frame, columns, index);
        room -= width_of(frame, canvas, columns, column);
        index = column.last + 1;
    }
    return room >= 0;
}

static struct columns choose_columns(const struct lab_picture *picture, const struct canvas *canvas, int room,
                                     int wide)
{
    const struct lab_frame *frame = picture->frame;
    uint64_t first = frame->first_entry > 0 ? frame->first_entry : 1,
             kept = picture->shows_variables ? 0 : MIN_WIDE_ENTRIES;
    struct columns columns = {.first = first, .last = first, .first_wide = first, .wide = wide};
    for (size_t i = 0; i < frame->members; i++)
        if (frame->member[i].last > columns.last + picture->scrolled)
            columns.last = frame->member[i].last - picture->scrolled;

    struct columns narrow = columns;
    narrow.first_wide = columns.last + 1;
    columns.is_folded = narrow.is_folded =
        picture->is_projected && !columns_fit(frame, canvas, &narrow, room);
    if (columns_fit(frame, canvas, &narrow, room)) kept = 0;

    while (columns.first < columns.last && !columns_fit(frame, canvas, &columns, room))
        if (columns.first_wide + kept <= columns.last)
            columns.first_wide++;
        else
            columns.first++;
    return columns;
}

/* Marks a cell if the leader's nextIndex or matchIndex for this member points to it. Also ticks an entry that
 * is committed beyond the member's own commitIndex. Returns the enum lab_part bit of the index that was
 * marked, or 0. */
static unsigned draw_progress(const struct lab_frame *frame, size_t member, uint64_t index,
                              struct canvas *canvas, struct area cell)
{
    const struct lab_entry *entry = entry_at(frame, member, index);
    int leader = condition_newest_leader(frame), x = cell.x + (int)strlen(LAB_NUMBER(entry->term));
    if (entry->is_committed && index > frame->member[member].commit)
        canvas_text(canvas, x, cell.y, STYLE_GOOD, signs_of(canvas)->yes);
    if (leader == LAB_NOBODY || leader == (int)member) return 0;

    bool is_next = frame->member[leader].progress[member].next == index;
    if (!is_next && frame->member[leader].progress[member].match != index) return 0;
    canvas_text(canvas, x, cell.y, STYLE_ACCENT, is_next ? signs_of(canvas)->next : signs_of(canvas)->match);
    return 1U << (is_next ? LAB_PART_NEXT : LAB_PART_MATCH);
}

/* Draws one log entry. Returns a bit for each enum lab_part that was drawn. */
static unsigned draw_cell(const struct lab_member *member, const struct lab_entry *entry,
                          struct column column, struct canvas *canvas, struct area cell)
{
    unsigned parts = 0;
    uint64_t index = column.last;
    bool has_text = column.is_wide && column.first == column.last;
    bool is_known = index <= member->commit;
    if (entry->term != 0) {
        entry_box_draw(canvas, cell.x, cell.y, cell.width, entry->term, has_text ? entry->text : "",
                       is_known                  ? LOG_CELL_COMMITTED
                       : index <= member->stored ? LOG_CELL_STORED
                                                 : LOG_CELL_SENT);
        if (is_known) parts |= 1U << LAB_PART_KNOWN;
    } else if (index < member->first) {
        canvas_text(canvas, cell.x, cell.y, STYLE_DIM, canvas->glyphs->note);
        parts |= 1U << LAB_PART_SNAPSHOT;
    }

    bool is_before_all = column.first == 1 && member->commit == 0 && member->life == LAB_UP;
    if (index != member->commit && !is_before_all) return parts;
    canvas_text(canvas, cell.x + (is_before_all ? 0 : cell.width) - 1, cell.y, STYLE_NORMAL,
                signs_of(canvas)->commit);
    return parts | 1U << LAB_PART_COMMIT;
}

static void draw_column(const struct lab_picture *picture, struct column column, struct canvas *canvas,
                        struct area cell, struct lab_places *places)
{
    const struct lab_frame *frame = picture->frame;
    uint64_t index = column.last;
    int digits = canvas_text(canvas, cell.x, cell.y, STYLE_DIM, heading_of(column).text);
    if (index <= frame->committed) {
        canvas_text(canvas, cell.x + digits, cell.y, STYLE_GOOD, signs_of(canvas)->yes);
        places->parts |= 1U << LAB_PART_COMMITTED;
    }

    for (size_t i = 0; i < frame->members; i++) {
        cell.y++;
        places->parts |= draw_cell(&frame->member[i], entry_at(frame, i, index), column, canvas, cell);
        if (picture->shows_variables) places->parts |= draw_progress(frame, i, index, canvas, cell);
    }
}

/* Draws the member's name at the start of its log row, with a sign for the leader. The picture of variables
 * (variables.c) also marks the selected member and those that are down. */
static void draw_name(const struct lab_picture *picture, int number, struct canvas *canvas, int x, int y)
{
    const struct lab_member *member = &picture->frame->member[number];
    const char *sign = condition_newest_leader(picture->frame) == number    ? canvas->glyphs->leader
                       : picture->shows_variables && member->life != LAB_UP ? signs_of(canvas)->no
                                                                            : "";
    bool is_selected = picture->shows_variables && picture->member == number;
    canvas_printf(canvas, x, y, is_selected ? STYLE_SELECTED : draw_role_style(member), "%s%s",
                  lab_name(number), sign);
}

void draw_logs(const struct lab_picture *picture, struct canvas *canvas, struct area area, int cell_width,
               struct lab_places *places)
{
    const struct lab_frame *frame = picture->frame;
    int room = MAX(area.width - LOG_LABEL_WIDTH, 0), left = area.x + LOG_LABEL_WIDTH;
    const struct columns columns = choose_columns(picture, canvas, room, cell_width);
    places->has_earlier_entries = columns.first > frame->first_entry;
    if (!picture->shows_variables) canvas_text(canvas, area.x, area.y, STYLE_DIM, lab_text(SAY_LOG));

    struct area cell = {.x = left, .y = area.y};
    for (uint64_t index = columns.first;; cell.x += cell.width) {
        struct column column = column_at(frame, &columns, index);
        cell.width = width_of(frame, canvas, &columns, column);
        if (cell.x + cell.width > left + room) break;
        /* on a projector, draw only one empty column after the last entry */
        if (picture->is_projected && index > columns.last + 1) break;
        draw_column(picture, column, canvas, cell, places);
        index = column.last + 1;
    }

    for (int i = 0; i < (int)frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        int y = area.y + 1 + i;
        draw_name(picture, i, canvas, area.x + 1, y);
        draw_add_place(
            places, (struct lab_place){.x = area.x, .y = y, .width = area.width, .height = 1, .member = i});

        /* Say where a log ends if all its entries are off the screen, so that it does not look empty. */
        if (member->last > 0 && member->last < columns.first)
            canvas_left(canvas, left, y, room, STYLE_DIM,
                        lab_format(SAY_LOG_ENDS, LAB_NUMBER(member->last)).text);
    }
}
