/* Draws the detailed picture. Each member stands above a vertical line, as in a sequence diagram, and
 * messages travel between these lines. Below are the logs, with the leader's match and next index for
 * each. */
#include "base/array.h"
#include "base/number.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/picture/draw_internal.h"
#include "tui/screen/bar.h"

enum { MEMBER_ROWS = 4, MESSAGE_ROWS_MIN = 3, MESSAGE_ROWS_MAX = 12, TIMER_COLUMNS = 10 };

static void center(struct canvas *canvas, int x, int columns, int y, enum style style, const char *text)
{
    int width = canvas_text_width(canvas, bytes_from_string(text));
    int indent = width < columns ? (columns - width) / 2 : 0;
    canvas_put(canvas, x + indent, y, columns - indent - 1, style, bytes_from_string(text));
}

/* ---- members ---- */

/* Returns a text that lists each voter with its answer to the candidate `member`: yes, no, or "?" if none has
 * arrived. */
static struct lab_string named_votes(const struct lab_frame *frame, const struct lab_member *member,
                                     const struct signs *signs)
{
    struct buf out = {0};
    for (size_t i = 0; i < frame->members; i++) {
        if (!lab_counts_vote(frame, member, i)) continue;
        const char *sign = member->votes[i] == RAFT_VOTE_YES  ? signs->yes
                           : member->votes[i] == RAFT_VOTE_NO ? signs->no
                                                              : "?";
        buf_printf(&out, "%sS%zu%s", out.size == 0 ? "" : " ", i + 1, sign);
    }
    return lab_string_take(&out);
}

/* Draws whom the member follows. This replaces the timer bar for real processes, whose timers are unknown. */
static void draw_followed_leader(const struct lab_member *member, struct canvas *canvas, int x, int columns,
                                 int y)
{
    bool has_leader = member->leader != LAB_NOBODY;
    enum lab_text text = has_leader ? SAY_FOLLOWS : SAY_HEARS_NO_LEADER;
    if (member->role == RAFT_LEADER) text = SAY_HEARTBEATS;
    center(canvas, x, columns, y, has_leader ? STYLE_DIM : STYLE_WARNING,
           lab_format(text, lab_name(member->leader)).text);
}

static void draw_timer(const struct lab_picture *picture, const struct lab_member *member,
                       struct canvas *canvas, int x, int columns, int y)
{
    const struct signs *signs = signs_of(canvas);
    if (member->role == RAFT_CANDIDATE || member->role == RAFT_PRE_CANDIDATE) {
        struct lab_string votes = named_votes(picture->frame, member, signs);
        if (canvas_text_width(canvas, bytes_from_string(votes.text)) >= columns)
            votes = draw_votes(picture->frame, member, signs);
        center(canvas, x, columns, y, STYLE_WARNING, votes.text);
    } else if (member->role == RAFT_LEADER) {
        struct lab_string transfer = lab_printf("%s S%d", canvas->glyphs->arrow, member->transfer_to + 1);
        center(canvas, x, columns, y, STYLE_GOOD,
               member->transfer_to != LAB_NOBODY ? transfer.text : lab_text(SAY_HEARTBEATS));
    } else if (draw_time_left(picture->frame, member) >= 0) {
        int64_t left = member->waits - member->has_waited;
        int bar = columns >= TIMER_COLUMNS + 10 ? TIMER_COLUMNS : columns - 10;
        int start = x + (columns - bar - 6) / 2;
        double part = draw_time_left(picture->frame, member);
        bar_draw(canvas, start, y, bar, part < TIMER_SHORT ? STYLE_WARNING : STYLE_GRAPH, part);
        canvas_printf(canvas, start + bar, y, STYLE_DIM, " %.1f s", (double)left / 1e9);
    }
}

/* Draws the member's keys and values, and the members that it cannot reach. */
static void draw_keys_and_cut_links(const struct lab_frame *frame, size_t number, struct canvas *canvas,
                                    int x, int columns, int y)
{
    const struct lab_member *member = &frame->member[number];
    struct buf keys = {0}, cut = {0};
    for (size_t i = 0; i < LAB_KEYS_MAX && member->keys[i].key[0] != 0; i++)
        buf_printf(&keys, "%s=%s ", member->keys[i].key, member->keys[i].value);
    for (size_t i = 0; i < frame->members; i++)
        if (i != number && frame->cut[number][i])
            buf_printf(&cut, "%s%sS%zu", cut.size == 0 ? signs_of(canvas)->no : " ",
                       frame->cut[i][number] ? "" : ">", i + 1);
    int width = canvas_text_width(canvas, buf_bytes(&keys)) + canvas_text_width(canvas, buf_bytes(&cut));
    int start = x + (width < columns ? (columns - width) / 2 : 0), end = x + columns - 1;
    int room = end - start - canvas_text_width(canvas, buf_bytes(&cut));
    if (room > 0) start += canvas_put(canvas, start, y, room, STYLE_ACCENT, buf_bytes(&keys));
    canvas_put(canvas, start, y, end - start, STYLE_BAD, buf_bytes(&cut));
    buf_deinit(&keys);
    buf_deinit(&cut);
}

static void draw_member(const struct lab_picture *picture, size_t number, struct canvas *canvas, int x,
                        int columns, int y)
{
    const struct lab_member *member = &picture->frame->member[number];
    bool is_selected = picture->member == (int)number;
    struct lab_string name =
        lab_printf("%s%sS%zu %s", is_selected ? canvas->glyphs->cursor : "",
                   member->life == LAB_UP && member->role == RAFT_LEADER ? canvas->glyphs->leader : "",
                   number + 1, columns < 20 ? draw_short_role(member) : lab_role_name(member));
    center(canvas, x, columns, y, is_selected ? STYLE_SELECTED : draw_role_style(member), name.text);
    if (member->life == LAB_DOWN || member->life == LAB_REMOVED) return;

    struct buf text = {0};
    lab_say(&text, SAY_TERM, LAB_NUMBER(member->term));
    if (member->vote != LAB_NOBODY) lab_say(&text, SAY_VOTED_FOR, lab_name(member->vote));
    center(canvas, x, columns, y + 1, STYLE_NORMAL, lab_string_take(&text).text);
    if (picture->frame->is_live)
        draw_followed_leader(member, canvas, x, columns, y + 2);
    else
        draw_timer(picture, member, canvas, x, columns, y + 2);
    draw_keys_and_cut_links(picture->frame, number, canvas, x, columns, y + 3);
}

/* ---- messages ---- */

static int life_line(int column, size_t member)
{
    return column * (int)member + column / 2;
}

/* Whether all links are cut between the members numbered below `right` and the rest. */
static bool is_partition_boundary(const struct lab_frame *frame, size_t right)
{
    for (size_t a = 0; a < right; a++)
        for (size_t b = right; b < frame->members; b++)
            if (!lab_is_cut_both_ways(frame, a, b)) return false;
    return right > 0;
}

static void draw_life_lines(const struct lab_frame *frame, struct canvas *canvas, int column, int y, int rows)
{
    const struct signs *signs = signs_of(canvas);
    for (int row = 0; row < rows; row++)
        for (size_t i = 0; i < frame->members; i++) {
            bool is_up = frame->member[i].life == LAB_UP;
            canvas_text(canvas, life_line(column, i), y + row, is_up ? STYLE_BORDER : STYLE_BAD,
                        is_up ? signs->life_line : ":");
            if (is_partition_boundary(frame, i))
                canvas_text(canvas, column * (int)i, y + row, STYLE_BAD, signs->wall);
        }
}

/* Draws a message's whole path, highlights the part travelled so far, and puts the message's label in the
 * middle. */
static void draw_message(const struct lab_picture *picture, const struct lab_message *message,
                         struct canvas *canvas, int column, int y)
{
    const struct signs *signs = signs_of(canvas);
    bool to_right = message->to > message->from;
    int from = life_line(column, (size_t)message->from), to = life_line(column, (size_t)message->to);
    int left = (to_right ? from : to) + 1, length = (to_right ? to - from : from - to) - 1;
    int done = (int)(length * draw_fraction_travelled(picture, message));
    int start = to_right ? left : left + length - done;
    canvas_fill(canvas, left, y, length, STYLE_DIM, signs->way);
    canvas_fill(canvas, start, y, done, STYLE_GRAPH, signs->gone);
    canvas_text(canvas, to_right ? left + length - 1 : left, y, STYLE_GRAPH,
                to_right ? signs->to_right : signs->to_left);

    struct lab_string label = lab_printf(" %s ", lab_message_label(message).text);
    int width = canvas_text_width(canvas, bytes_from_string(label.text));
    int at = left + (length - width) / 2;
    if (width > length - 2) {
        label = lab_message_label(message);
        width = length - 1;
        at = left + !to_right;
    }

    bool is_explained = lab_explained(picture) == message;
    canvas_left(canvas, at, y, width, is_explained ? STYLE_SELECTED : STYLE_NORMAL, label.text);
}

static void draw_messages(const struct lab_picture *picture, struct canvas *canvas, int column, int y,
                          int rows, struct lab_places *places)
{
    const struct lab_frame *frame = picture->frame;
    size_t hidden = frame->message_count;
    draw_life_lines(frame, canvas, column, y, rows);
    for (size_t i = 0; i < lab_messages_shown(frame); i++) {
        const struct lab_message *message = &frame->messages[i];
        if (message->row >= rows) continue;
        draw_message(picture, message, canvas, column, y + message->row);
        int from = life_line(column, (size_t)message->from), to = life_line(column, (size_t)message->to);
        draw_add_place(places, (struct lab_place){.x = from < to ? from : to,
                                                  .y = y + message->row,
                                                  .width = from < to ? to - from : from - to,
                                                  .height = 1,
                                                  .member = LAB_NOBODY,
                                                  .message = message->number});
        hidden--;
    }
    if (hidden > 0) canvas_printf(canvas, 0, y + rows - 1, STYLE_DIM, "+%zu", hidden);
}

/* ---- logs ---- */

static const struct log_column {
    enum lab_text title;
    int width;
} log_columns[] = {{SAY_COLUMN_COMMIT, 7},
                   {SAY_COLUMN_APPLIED, 8},
                   {SAY_COLUMN_MATCH, 6},
                   {SAY_COLUMN_NEXT, 5}};

enum { LOG_COLUMNS = ARRAY_COUNT(log_columns) };

static int log_numbers_width(void)
{
    int width = 0;
    for (size_t i = 0; i < LOG_COLUMNS; i++) width += log_columns[i].width;
    return width;
}

static void draw_log_numbers(const struct lab_frame *frame, size_t number, struct canvas *canvas, int x,
                             int y)
{
    const struct lab_member *member = &frame->member[number];
    int leader = condition_newest_leader(frame);
    uint64_t values[LOG_COLUMNS] = {member->commit, member->applied};
    size_t known = 2;
    bool is_told = leader != LAB_NOBODY && !frame->is_live;
    if (is_told && leader != (int)number && member->life != LAB_REMOVED) {
        values[2] = frame->member[leader].progress[number].match;
        values[3] = frame->member[leader].progress[number].next;
        known = LOG_COLUMNS;
    }
    for (size_t i = 0; i < LOG_COLUMNS; i++) {
        bool is_known = i < known && (i >= 2 || member->life == LAB_UP || member->life == LAB_FROZEN);
        canvas_right(canvas, x, y, log_columns[i].width, is_known ? STYLE_NORMAL : STYLE_DIM,
                     is_known ? LAB_NUMBER(values[i]) : canvas->glyphs->none);
        x += log_columns[i].width;
    }
}

/* ---- layout ---- */

int detailed_rows(const struct lab_frame *frame, int rows, int text)
{
    int fixed = MEMBER_ROWS + 1 + (int)frame->members;
    int messages = rows - fixed - (text == 0 ? (rows - fixed) / 3 : text);
    return fixed + (int)clamp_int64(messages, MESSAGE_ROWS_MIN, MESSAGE_ROWS_MAX);
}

void detailed_draw(const struct lab_picture *picture, struct canvas *canvas, struct area area,
                   struct lab_places *places)
{
    const struct lab_frame *frame = picture->frame;
    int members = (int)frame->members, column = area.width / members;
    int logs = area.y + area.height - 1 - members, numbers = area.width - 1 - log_numbers_width();
    for (int i = 0; i < members; i++) {
        draw_member(picture, (size_t)i, canvas, i * column, column, area.y);
        draw_add_place(places, (struct lab_place){.x = i * column,
                                                  .y = area.y,
                                                  .width = column,
                                                  .height = MEMBER_ROWS,
                                                  .member = i});
        draw_log_numbers(frame, (size_t)i, canvas, numbers, logs + 1 + i);
    }
    draw_messages(picture, canvas, column, area.y + MEMBER_ROWS, logs - area.y - MEMBER_ROWS, places);
    draw_logs(picture, canvas, (struct area){.y = logs, .width = numbers},
              area.width < 100 ? CELL_MIN : CELL_WIDE, places);
    for (int i = 0, x = numbers; i < (int)LOG_COLUMNS; x += log_columns[i++].width)
        canvas_right(canvas, x, logs, log_columns[i].width, STYLE_DIM, lab_text(log_columns[i].title));
}
