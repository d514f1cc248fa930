#include "tui/lab/draw.h"

#include "base/text.h"
#include "tui/lab/condition.h"
#include "tui/lab/rules.h"
#include "tui/screen/bar.h"
#include "tui/screen/log_cell.h"

#include <stdio.h>

enum { MEMBER_ROWS = 4, WHY_ROWS = 2, MESSAGE_ROWS_MIN = 3, MESSAGE_ROWS_MAX = 12, TIMER_COLUMNS = 10 };

/* Signs that only this picture uses. */
struct signs {
    const char *life_line, *way, *gone, *to_right, *to_left, *wall, *commit, *yes, *no, *pause, *play, *past;
};

static const struct signs *signs_of(const struct canvas *canvas)
{
    static const struct signs unicode = {"│", "╌", "━", "▶", "◀", "╳", "┃", "✓", "✗", "❚❚", "▶", "━"};
    static const struct signs ascii = {"|", ".", "=", ">", "<", "X", "|", "+", "x", "||", ">", "="};
    return canvas->glyphs->ascii ? &ascii : &unicode;
}

/* The number of rows for each part. */
struct plan {
    int messages, panel;
};

/* ---- text ---- */

size_t lab_wrap(const struct canvas *canvas, const char *text, int columns, const char **next)
{
    size_t at = 0, end = 0;
    int width = 0;
    *next = text;
    while (text[at] != 0 && text[at] != '\n') {
        uint32_t code;
        struct bytes rest = bytes_from_string(text + at);
        size_t size = text_utf8_decode(rest, &code);
        if (size == 0) size = 1;
        int more = canvas_text_width(canvas, bytes_of(text + at, size));
        if (text[at] == ' ') {
            end = at;
            *next = text + at + 1;
        }
        if (width + more > columns) break;
        width += more;
        at += size;
        if (more == 2) {
            end = at;
            *next = text + at;
        }
    }
    if (text[at] == 0 || text[at] == '\n' || end == 0) {
        *next = text + at + (text[at] == '\n');
        return at;
    }
    return end;
}

/* Returns the number of rows. Without `draw`, it only counts. */
static int draw_paragraph(struct canvas *canvas, int x, int y, int rows, enum style style, const char *text,
                          bool draw)
{
    int row = 0;
    while (*text != 0 && row < rows) {
        const char *next;
        size_t size = lab_wrap(canvas, text, canvas->width - 2 * x, &next);
        if (draw) canvas_put(canvas, x, y + row, canvas->width - x, style, bytes_of(text, size));
        row++;
        text = next;
    }
    return row;
}

static void center(struct canvas *canvas, int x, int columns, int y, enum style style, struct buf *text)
{
    int width = canvas_text_width(canvas, buf_bytes(text));
    int indent = width < columns ? (columns - width) / 2 : 0;
    canvas_put(canvas, x + indent, y, columns - indent - 1, style, buf_bytes(text));
    buf_clear(text);
}

static void draw_rule(struct canvas *canvas, int y, const char *title)
{
    canvas_fill(canvas, 0, y, canvas->width, STYLE_BORDER, canvas->glyphs->horizontal);
    if (title != NULL) canvas_printf(canvas, 1, y, STYLE_HEADING, " %s ", title);
}

/* ---- the top ---- */

static void draw_title(const struct lab_picture *picture, struct canvas *canvas)
{
    const struct signs *signs = signs_of(canvas);
    const struct lab_frame *frame = picture->frame;
    struct buf right = {0};
    if (!frame->is_live) buf_printf(&right, "seed %llu  ", (unsigned long long)frame->seed);
    buf_printf(&right, "t %.3f s  ", (double)picture->clock / 1e9);
    if (!frame->is_live) buf_printf(&right, "event %llu  ", (unsigned long long)frame->event);
    buf_append_string(&right, picture->plays ? signs->play : signs->pause);
    if (picture->plays && !frame->is_live) buf_printf(&right, " x%g", picture->speed);
    int width = canvas_text_width(canvas, buf_bytes(&right)), x = canvas->width - width - 1;
    canvas_put(canvas, 1, 0, x - 2, STYLE_TITLE, bytes_from_string(picture->title));
    canvas_put(canvas, x > 0 ? x : 0, 0, width, picture->plays ? STYLE_GOOD : STYLE_NORMAL,
               buf_bytes(&right));
    buf_deinit(&right);
}

/* The past is bold. The part of the future that was already seen is thin; the user can return to it. */
static void draw_time_line(const struct lab_picture *picture, struct canvas *canvas, int y)
{
    uint64_t end = picture->end > 0 ? picture->end : 1;
    int past = (int)((uint64_t)canvas->width * picture->frame->event / end);
    draw_rule(canvas, y, NULL);
    canvas_fill(canvas, 0, y, past < canvas->width ? past : canvas->width, STYLE_GRAPH,
                signs_of(canvas)->past);
}

/* ---- members ---- */

/* Writes which members have answered a candidate, and how. */
static void append_votes(const struct lab_frame *frame, const struct lab_member *member,
                         const struct signs *signs, struct buf *out)
{
    for (size_t i = 0; i < frame->members; i++) {
        if (!frame->member[i].is_voter) continue;
        const char *sign = member->votes[i] == RAFT_VOTE_YES  ? signs->yes
                           : member->votes[i] == RAFT_VOTE_NO ? signs->no
                                                              : "?";
        buf_printf(out, "%sS%zu%s", out->size == 0 ? "" : " ", i + 1, sign);
    }
}

/* For real processes, only the last answer is known. */
static void draw_live(const struct lab_picture *picture, const struct lab_member *member,
                      struct canvas *canvas, int x, int columns, int y)
{
    struct buf text = {0};
    bool is_chinese = picture->language == LAB_CHINESE;
    if (member->role == RAFT_LEADER)
        buf_append_string(&text, is_chinese ? "发送心跳" : "heartbeats");
    else if (member->leader != LAB_NOBODY)
        buf_printf(&text, is_chinese ? "跟随 S%d" : "follows S%d", member->leader + 1);
    else
        buf_append_string(&text, is_chinese ? "没有领导者" : "hears no leader");
    center(canvas, x, columns, y, member->leader == LAB_NOBODY ? STYLE_WARNING : STYLE_DIM, &text);
    buf_deinit(&text);
}

static void draw_timer(const struct lab_picture *picture, const struct lab_member *member,
                       struct canvas *canvas, int x, int columns, int y)
{
    const struct signs *signs = signs_of(canvas);
    struct buf text = {0};
    if (member->role == RAFT_CANDIDATE || member->role == RAFT_PRE_CANDIDATE) {
        append_votes(picture->frame, member, signs, &text);
        center(canvas, x, columns, y, STYLE_WARNING, &text);
    } else if (member->role == RAFT_LEADER) {
        if (member->transfer_to != LAB_NOBODY)
            buf_printf(&text, "%s S%d", canvas->glyphs->arrow, member->transfer_to + 1);
        else
            buf_append_string(&text, picture->language == LAB_CHINESE ? "发送心跳" : "heartbeats");
        center(canvas, x, columns, y, STYLE_GOOD, &text);
    } else if (!member->is_learner) {
        int64_t left = member->waits - member->has_waited;
        int bar = columns >= TIMER_COLUMNS + 10 ? TIMER_COLUMNS : columns - 10;
        int start = x + (columns - bar - 6) / 2;
        double part = member->waits > 0 ? (double)left / (double)member->waits : 0;
        bar_draw(canvas, start, y, bar, part < 0.25 ? STYLE_WARNING : STYLE_GRAPH, part);
        canvas_printf(canvas, start + bar, y, STYLE_DIM, " %.1f s", (double)left / 1e9);
    }
    buf_deinit(&text);
}

/* Writes what the member has stored and whom it cannot reach. */
static void draw_last_row(const struct lab_frame *frame, size_t number, struct canvas *canvas, int x,
                          int columns, int y)
{
    const struct lab_member *member = &frame->member[number];
    struct buf keys = {0}, cut = {0};
    for (size_t i = 0; i < LAB_KEYS_MAX && member->keys[i].key[0] != 0; i++)
        buf_printf(&keys, "%s=%s ", member->keys[i].key, member->keys[i].value);
    for (size_t i = 0; i < frame->members; i++)
        if (i != number && (frame->cut[number][i] || frame->cut[i][number]))
            buf_printf(&cut, "%sS%zu", cut.size == 0 ? signs_of(canvas)->no : " ", i + 1);
    int width = canvas_text_width(canvas, buf_bytes(&keys)) + canvas_text_width(canvas, buf_bytes(&cut));
    int start = x + (width < columns ? (columns - width) / 2 : 0), end = x + columns - 1;
    int room = end - start - canvas_text_width(canvas, buf_bytes(&cut));
    if (room > 0) start += canvas_put(canvas, start, y, room, STYLE_ACCENT, buf_bytes(&keys));
    canvas_put(canvas, start, y, end - start, STYLE_BAD, buf_bytes(&cut));
    buf_deinit(&keys);
    buf_deinit(&cut);
}

static enum style role_style(const struct lab_member *member)
{
    if (member->life == LAB_FROZEN) return STYLE_WARNING;
    if (member->life != LAB_UP) return STYLE_BAD;
    return member->role == RAFT_LEADER     ? STYLE_GOOD
           : member->role == RAFT_FOLLOWER ? STYLE_NORMAL
                                           : STYLE_WARNING;
}

static void draw_member(const struct lab_picture *picture, size_t number, struct canvas *canvas, int x,
                        int columns, int y)
{
    const struct lab_member *member = &picture->frame->member[number];
    bool is_selected = picture->member == (int)number, is_chinese = picture->language == LAB_CHINESE;
    struct buf text = {0};
    buf_printf(&text, "%s%sS%zu %s", is_selected ? canvas->glyphs->cursor : "",
               member->life == LAB_UP && member->role == RAFT_LEADER ? canvas->glyphs->leader : "",
               number + 1, lab_role_name(picture->language, member));
    center(canvas, x, columns, y, is_selected ? STYLE_SELECTED : role_style(member), &text);
    if (member->life == LAB_DOWN || member->life == LAB_REMOVED) {
        buf_deinit(&text);
        return;
    }
    buf_printf(&text, is_chinese ? "任期 %llu" : "term %llu", (unsigned long long)member->term);
    if (member->vote != LAB_NOBODY)
        buf_printf(&text, is_chinese ? " 投给 S%d" : "  vote S%d", member->vote + 1);
    center(canvas, x, columns, y + 1, STYLE_NORMAL, &text);
    if (picture->frame->is_live)
        draw_live(picture, member, canvas, x, columns, y + 2);
    else
        draw_timer(picture, member, canvas, x, columns, y + 2);
    draw_last_row(picture->frame, number, canvas, x, columns, y + 3);
    buf_deinit(&text);
}

/* ---- messages ---- */

static int life_line(int column, size_t member)
{
    return column * (int)member + column / 2;
}

/* Whether no member to the left can reach any member to the right. */
static bool is_wall(const struct lab_frame *frame, size_t right)
{
    for (size_t a = 0; a < right; a++)
        for (size_t b = right; b < frame->members; b++)
            if (!frame->cut[a][b] || !frame->cut[b][a]) return false;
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
            if (is_wall(frame, i)) canvas_text(canvas, column * (int)i, y + row, STYLE_BAD, signs->wall);
        }
}

/* Draws the whole path, the part that the message has travelled, and its name in the middle. */
static void draw_message(const struct lab_picture *picture, const struct lab_message *message,
                         struct canvas *canvas, int column, int y)
{
    const struct signs *signs = signs_of(canvas);
    bool to_right = message->to > message->from;
    int from = life_line(column, (size_t)message->from), to = life_line(column, (size_t)message->to);
    int left = (to_right ? from : to) + 1, length = (to_right ? to - from : from - to) - 1;
    int64_t whole = message->arrives - message->sent_at, gone = picture->clock - message->sent_at;
    int done = whole <= 0 || gone >= whole ? length : gone <= 0 ? 0 : (int)(length * gone / whole);
    int start = to_right ? left : left + length - done;
    canvas_fill(canvas, left, y, length, STYLE_DIM, signs->way);
    canvas_fill(canvas, start, y, done, STYLE_GRAPH, signs->gone);
    canvas_text(canvas, to_right ? left + length - 1 : left, y, STYLE_GRAPH,
                to_right ? signs->to_right : signs->to_left);
    struct buf label = {0};
    buf_append_byte(&label, ' ');
    lab_message_label(message, &label);
    buf_append_byte(&label, ' ');
    int width = canvas_text_width(canvas, buf_bytes(&label));
    int at = left + (length - width) / 2;
    if (width > length - 2) {
        width = length - 2;
        at = left + 1;
    }
    bool is_explained = lab_explained(picture) == message;
    canvas_put(canvas, at, y, width, is_explained ? STYLE_SELECTED : STYLE_NORMAL, buf_bytes(&label));
    buf_deinit(&label);
}

static void draw_messages(const struct lab_picture *picture, struct canvas *canvas, int column, int y,
                          int rows, struct lab_places *places)
{
    const struct lab_frame *frame = picture->frame;
    draw_life_lines(frame, canvas, column, y, rows);
    for (size_t i = 0; i < lab_messages_shown(frame); i++) {
        const struct lab_message *message = &frame->messages[i];
        if (message->row >= rows) continue;
        draw_message(picture, message, canvas, column, y + message->row);
        int from = life_line(column, (size_t)message->from), to = life_line(column, (size_t)message->to);
        places->messages[places->message_count++] =
            (struct lab_place){.x = from < to ? from : to,
                               .y = y + message->row,
                               .width = from < to ? to - from : from - to,
                               .message = message->number};
    }
    if (places->message_count < frame->message_count)
        canvas_printf(canvas, 0, y + rows - 1, STYLE_DIM, "+%zu",
                      frame->message_count - places->message_count);
}

/* ---- logs ---- */

static const struct log_column {
    struct lab_phrase title;
    int width;
} log_columns[] = {{{{"commit", "提交"}}, 7},
                   {{{"applied", "应用"}}, 8},
                   {{{"match", "匹配"}}, 6},
                   {{{"next", "下个"}}, 5}};

enum {
    LOG_COLUMNS = sizeof(log_columns) / sizeof(log_columns[0]),
    LOG_LABEL = 5,
    CELL_MIN = 6,
    CELL_WIDE = 8
};

static int log_numbers_width(void)
{
    int width = 0;
    for (size_t i = 0; i < LOG_COLUMNS; i++) width += log_columns[i].width;
    return width;
}

static void draw_cell(const struct lab_member *member, const struct lab_entry *entry, uint64_t index,
                      struct canvas *canvas, int x, int y, int width)
{
    if (entry->term == 0) {
        if (index < member->first) canvas_text(canvas, x, y, STYLE_DIM, canvas->glyphs->note);
        return;
    }
    /* Dim: not on the member's disk yet. */
    bool is_committed = index <= member->commit, is_stored = index <= member->stored;
    log_cell_draw(canvas, x, y, width, entry->term, entry->text,
                  is_committed ? LOG_CELL_COMMITTED
                  : is_stored  ? LOG_CELL_STORED
                               : LOG_CELL_SENT);
    if (index == member->commit)
        canvas_text(canvas, x + width - 1, y, STYLE_NORMAL, signs_of(canvas)->commit);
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
        char text[24];
        bool is_known = i < known && (i >= 2 || member->life == LAB_UP || member->life == LAB_FROZEN);
        snprintf(text, sizeof(text), "%llu", (unsigned long long)values[i]);
        canvas_right(canvas, x, y, log_columns[i].width, is_known ? STYLE_NORMAL : STYLE_DIM,
                     is_known ? text : canvas->glyphs->none);
        x += log_columns[i].width;
    }
}

static void draw_logs(const struct lab_picture *picture, struct canvas *canvas, int y)
{
    const struct lab_frame *frame = picture->frame;
    int numbers = canvas->width - 1 - log_numbers_width(), width = canvas->width < 100 ? CELL_MIN : CELL_WIDE;
    int cells = (numbers - LOG_LABEL) / width;
    uint64_t last = 0;
    if (cells > LAB_ENTRIES_MAX) cells = LAB_ENTRIES_MAX;
    for (size_t i = 0; i < frame->members; i++)
        if (frame->member[i].last > last) last = frame->member[i].last;
    uint64_t first = last > (uint64_t)cells ? last - (uint64_t)cells + 1 : 1;
    canvas_text(canvas, 0, y, STYLE_DIM, picture->language == LAB_CHINESE ? "日志" : " log");
    for (int cell = 0; cell < cells; cell++)
        canvas_printf(canvas, LOG_LABEL + cell * width, y, STYLE_DIM, "%llu",
                      (unsigned long long)first + (unsigned long long)cell);
    for (int i = 0, x = numbers; i < (int)LOG_COLUMNS; x += log_columns[i++].width)
        canvas_right(canvas, x, y, log_columns[i].width, STYLE_DIM,
                     log_columns[i].title.text[picture->language]);
    for (size_t i = 0; i < frame->members; i++) {
        const struct lab_member *member = &frame->member[i];
        int row = y + 1 + (int)i;
        canvas_printf(canvas, 1, row, role_style(member), "S%zu%s", i + 1,
                      condition_newest_leader(frame) == (int)i ? canvas->glyphs->leader : "");
        for (int cell = 0; cell < cells; cell++) {
            uint64_t index = first + (uint64_t)cell;
            if (index < frame->first_entry) continue;
            draw_cell(member, &member->entries[index - frame->first_entry], index, canvas,
                      LOG_LABEL + cell * width, row, width);
        }
        draw_log_numbers(frame, i, canvas, numbers, row);
    }
}

/* ---- the lower part ---- */

const struct lab_message *lab_explained(const struct lab_picture *picture)
{
    const struct lab_frame *frame = picture->frame;
    for (size_t i = 0; i < lab_messages_shown(frame); i++)
        if (frame->messages[i].number == picture->message) return &frame->messages[i];
    return frame->message_count > 0 ? &frame->messages[0] : NULL;
}

static void draw_why(const struct lab_picture *picture, struct canvas *canvas, int y)
{
    const struct lab_message *message = lab_explained(picture);
    bool is_chinese = picture->language == LAB_CHINESE;
    struct buf text = {0};
    if (picture->frame->is_live) {
        draw_rule(canvas, y,
                  is_chinese ? "真实进程之间的消息不可见" : "messages between real processes cannot be seen");
        buf_deinit(&text);
        return;
    }
    if (message == NULL) {
        draw_rule(canvas, y, is_chinese ? "没有消息在途" : "no message is on its way");
        lab_note_text(picture->language, &picture->frame->last_event, &text);
        canvas_put(canvas, 1, y + 1, canvas->width - 2, STYLE_DIM, buf_bytes(&text));
        buf_deinit(&text);
        return;
    }
    buf_printf(&text, "%s S%d %s S%d  %s %llu", lab_message_name(message->type), message->from + 1,
               canvas->glyphs->arrow, message->to + 1, is_chinese ? "任期" : "term",
               (unsigned long long)message->term);
    if (message->type == RAFT_APP)
        buf_printf(&text, is_chinese ? "  在 %llu 之后  提交 %llu" : "  after %llu  commit %llu",
                   (unsigned long long)message->index, (unsigned long long)message->commit);
    if (message->type == RAFT_VOTE || message->type == RAFT_PRE_VOTE)
        buf_printf(&text, is_chinese ? "  最后条目 %llu（任期 %llu）" : "  last entry %llu (term %llu)",
                   (unsigned long long)message->index, (unsigned long long)message->log_term);
    buf_printf(&text, is_chinese ? "  %.0f ms 后到达" : "  arrives in %.0f ms",
               (double)(message->arrives - picture->clock) / 1e6);
    draw_rule(canvas, y, buf_string(&text));
    buf_clear(&text);
    lab_explain(picture->frame, message, picture->language, &text);
    draw_paragraph(canvas, 1, y + 1, WHY_ROWS, STYLE_NORMAL, buf_string(&text), true);
    buf_deinit(&text);
}

static void draw_notes(const struct lab_picture *picture, struct canvas *canvas, int y, int rows)
{
    const struct lab_frame *frame = picture->frame;
    struct buf text = {0};
    for (int row = 0; row < rows && (size_t)row < frame->note_count; row++) {
        const struct lab_note *note = &frame->notes[row];
        bool is_answer = note->kind == LAB_NOTE_ANSWER;
        buf_clear(&text);
        lab_note_text(picture->language, note, &text);
        canvas_printf(canvas, 1, y + row, STYLE_DIM, "%8.3f", (double)note->at / 1e9);
        canvas_put(canvas, 11, y + row, canvas->width - 12, is_answer ? STYLE_ACCENT : STYLE_NORMAL,
                   buf_bytes(&text));
    }
    buf_deinit(&text);
}

static int panel_rows(const struct lab_picture *picture, struct canvas *canvas)
{
    int rows = 0;
    for (size_t i = 0; i < picture->panel_count; i++)
        rows += draw_paragraph(canvas, 1, 0, CANVAS_SIZE_MAX, STYLE_NORMAL, picture->panel[i].text, false);
    return rows;
}

/* Returns false if there was no room for the whole text. */
static bool draw_panel(const struct lab_picture *picture, struct canvas *canvas, int y, int rows)
{
    int used = 0;
    draw_rule(canvas, y, NULL);
    for (size_t i = 0; i < picture->panel_count; i++)
        used += draw_paragraph(canvas, 1, y + 1 + used, rows - used, picture->panel[i].style,
                               picture->panel[i].text, true);
    int gap = used > 0 && used + 2 < rows ? 1 : 0;
    if (used < rows) draw_notes(picture, canvas, y + 1 + used + gap, rows - used - gap);
    return panel_rows(picture, canvas) <= rows;
}

/* The text has priority, but always leaves some room for messages. */
static struct plan share_rows(const struct lab_picture *picture, struct canvas *canvas, int rows)
{
    int text = panel_rows(picture, canvas), wanted = text == 0 ? rows / 3 : text;
    int messages = rows - wanted;
    if (messages < MESSAGE_ROWS_MIN) messages = MESSAGE_ROWS_MIN;
    if (messages > MESSAGE_ROWS_MAX) messages = MESSAGE_ROWS_MAX;
    return (struct plan){.messages = messages, .panel = rows - messages};
}

void lab_draw(const struct lab_picture *picture, struct canvas *canvas, struct lab_places *places)
{
    int members = (int)picture->frame->members, column = canvas->width / members;
    int fixed = 2 + MEMBER_ROWS + 1 + members + 1 + WHY_ROWS + 1;
    struct plan plan = share_rows(picture, canvas, canvas->height - 1 - fixed);
    memset(places, 0, sizeof(*places));
    places->column = column;
    places->width = canvas->width;
    places->bottom = canvas->height - 1;
    places->time_line = 1;
    places->members_top = 2;
    places->messages_top = places->members_top + MEMBER_ROWS;
    places->logs_top = places->messages_top + plan.messages;
    places->why_top = places->logs_top + 1 + members;
    draw_title(picture, canvas);
    draw_time_line(picture, canvas, places->time_line);
    for (int i = 0; i < members; i++)
        draw_member(picture, (size_t)i, canvas, i * column, column, places->members_top);
    draw_messages(picture, canvas, column, places->messages_top, plan.messages, places);
    draw_logs(picture, canvas, places->logs_top);
    draw_why(picture, canvas, places->why_top);
    places->is_text_cut = !draw_panel(picture, canvas, places->why_top + 1 + WHY_ROWS, plan.panel);
}
