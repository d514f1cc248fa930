#include "tui/screen/leader_chart.h"

#include <inttypes.h>
#include <stdio.h>

void leader_chart_note(struct leader_chart *line, int64_t wall, uint64_t term, const char *leader)
{
    line->until = wall;
    if (line->count > 0 && line->spans[line->count - 1].term == term &&
        strcmp(line->spans[line->count - 1].leader, leader) == 0)
        return;
    if (line->count == LEADER_CHART_MAX)
        memmove(&line->spans[0], &line->spans[1], --line->count * sizeof(line->spans[0]));
    line->spans[line->count].since = wall;
    line->spans[line->count].term = term;
    snprintf(line->spans[line->count].leader, sizeof(line->spans[0].leader), "%s", leader);
    line->count++;
}

static int column_of(const struct leader_chart *line, size_t span, int width)
{
    int64_t whole = line->until - line->spans[0].since, part = line->spans[span].since - line->spans[0].since;
    return whole <= 0 ? 0 : (int)((double)part / (double)whole * (width - 1));
}

void leader_chart_draw(const struct leader_chart *line, struct canvas *canvas, int x, int y, int width)
{
    if (line->count == 0 || width < 8) return;
    int end = width - (int)strlen(" now");
    canvas_fill(canvas, x, y + 1, end, STYLE_BORDER, canvas->glyphs->horizontal);
    canvas_text(canvas, x + end + 1, y + 1, STYLE_DIM, "now");

    /* The newest terms matter most: if there is no room for all labels, older ones are left out. */
    int term_end = end + 1, name_end = end + 1;
    for (size_t i = line->count; i-- > 0;) {
        int at = column_of(line, i, end);
        char term[24];
        snprintf(term, sizeof(term), "%" PRIu64, line->spans[i].term);
        const char *leader = line->spans[i].leader[0] == 0 ? canvas->glyphs->bad : line->spans[i].leader;
        int term_width = (int)strlen(term), name_width = canvas_text_width(canvas, bytes_from_string(leader));
        bool is_new_term = i == 0 || line->spans[i - 1].term != line->spans[i].term;
        enum style style = line->spans[i].leader[0] == 0 ? STYLE_BAD : STYLE_ACCENT;
        canvas_text(canvas, x + at, y + 1, style, canvas->glyphs->tick);
        if (is_new_term && at + term_width < term_end) {
            canvas_text(canvas, x + at, y, STYLE_NORMAL, term);
            term_end = at;
        }
        if (at + name_width < name_end) {
            canvas_text(canvas, x + at, y + 2, style, leader);
            name_end = at;
        }
    }
}
