#include "tui/lab/export.h"

#include "base/duration.h"
#include "base/memory.h"
#include "base/text.h"
#include "fs/replacement.h"
#include "tui/lab/frame/narration.h"
#include "tui/screen/screen.h"
#include "tui/screen/svg.h"

#include <stdio.h>
#include <stdlib.h>

#define FRAME_TIME (100 * MILLISECOND)

enum { FILM_SECONDS = 120 /* maximum for a session; a long one is played faster */, FRAMES_MAX = 100000 };

struct film {
    struct session *session;
    struct controller *controller;
    FILE *cast, *story;
    struct canvas canvas, before;
    struct buf line;
    int64_t time; /* time in the film */
    uint64_t noted;
};

/* ---- pictures ---- */

static void append_look(struct buf *out, const struct canvas_cell *cell)
{
    struct screen_look look = screen_look(cell->style);
    buf_append_string(out, "\033[0");
    if (look.bold || cell->bold) buf_append_string(out, ";1");
    if (look.underlined) buf_append_string(out, ";4");
    if (look.reversed) buf_append_string(out, ";7");
    if (look.foreground >= 0) buf_printf(out, ";38;5;%d", look.foreground);
    if (look.background >= 0) buf_printf(out, ";48;5;%d", look.background);
    buf_append_byte(out, 'm');
}

static void append_row(struct buf *out, const struct canvas *canvas, int y)
{
    int style = -1;
    buf_printf(out, "\033[%d;1H", y + 1);
    for (int x = 0; x < canvas->width; x++) {
        const struct canvas_cell *cell = canvas_cell(canvas, x, y);
        int look = cell->style * 2 + cell->bold;
        if (cell->width == 0) continue;
        if (look != style) append_look(out, cell);
        style = look;
        canvas_cell_text(cell, out);
    }
}

static bool row_differs(const struct canvas *a, const struct canvas *b, int y)
{
    size_t size = (size_t)a->width * sizeof(*a->cells);
    return b->cells == NULL || a->width != b->width || a->height != b->height ||
           memcmp(canvas_cell(a, 0, y), canvas_cell(b, 0, y), size) != 0;
}

/* Writes only the rows that have changed. */
static void take_picture(struct film *film)
{
    const struct canvas *canvas = &film->canvas;
    struct buf rows = {0};
    controller_draw(film->controller, &film->canvas, canvas->width, canvas->height);
    for (int y = 0; y < canvas->height; y++)
        if (row_differs(canvas, &film->before, y)) append_row(&rows, canvas, y);
    if (rows.size > 0) {
        buf_clear(&film->line);
        text_json_quote(&film->line, buf_bytes(&rows), false);
        fprintf(film->cast, "[%.3f, \"o\", %s]\n", (double)film->time / 1e9, buf_string(&film->line));
        canvas_copy(&film->before, canvas);
    }
    buf_deinit(&rows);
}

/* ---- the story ---- */

static void tell_news(struct film *film)
{
    const struct lab_frame *frame = session_frame(film->session);
    /* The number has decreased because a page started the cluster anew. */
    if (frame->notes_in_all < film->noted) film->noted = 0;
    uint64_t news = frame->notes_in_all - film->noted;
    for (size_t i = news < frame->note_count ? (size_t)news : frame->note_count; i-- > 0;) {
        buf_clear(&film->line);
        lab_note_text(frame, &frame->notes[i], &film->line);
        fprintf(film->story, "%9.3f  %s\n", (double)frame->notes[i].at / 1e9, buf_string(&film->line));
    }
    film->noted = frame->notes_in_all;
}

static void tell_page(struct film *film)
{
    buf_clear(&film->line);
    controller_page_text(film->controller, &film->line);
    fprintf(film->story, "\n%s\n", buf_string(&film->line));
}

static void tell_picture(struct film *film)
{
    fprintf(film->story, "\n");
    for (int y = 0; y < film->canvas.height - 1; y++) {
        buf_clear(&film->line);
        canvas_row_text(&film->canvas, y, &film->line);
        fprintf(film->story, "%s\n", buf_string(&film->line));
    }
}

/* ---- what is played ---- */

static void let_time_pass(struct film *film)
{
    film->time += FRAME_TIME;
    controller_advance(film->controller, FRAME_TIME);
    tell_news(film);
    take_picture(film);
}

/* Plays the session from its beginning to its present event. */
static struct error *play_session(struct film *film)
{
    const struct lab_frame *frame = session_frame(film->session);
    uint64_t end = frame->event;
    double speed = (double)frame->now / 1e9 / FILM_SECONDS;
    char line[64];
    snprintf(line, sizeof(line), "speed %g", speed < 0.2 ? 0.2 : speed > 10 ? 10 : speed);
    TRY(controller_do(film->controller, line));
    TRY(controller_do(film->controller, "to 0"));
    TRY(controller_do(film->controller, "play"));
    for (int i = 0; i < FRAMES_MAX && frame->event < end && controller_plays(film->controller); i++)
        let_time_pass(film);
    if (controller_plays(film->controller)) TRY(controller_do(film->controller, "play"));
    take_picture(film);
    return NULL;
}

/* Waits long enough for reading the new text. */
static void let_read(struct film *film)
{
    buf_clear(&film->line);
    controller_page_text(film->controller, &film->line);
    film->time += 2 * 1000 * MILLISECOND + (int64_t)film->line.size * 40 * MILLISECOND;
}

static struct error *play_lesson(struct film *film)
{
    for (int i = 0; i < FRAMES_MAX && controller_lesson(film->controller) != CONTROLLER_LESSON_OVER; i++) {
        take_picture(film);
        tell_news(film);
        tell_page(film);
        let_read(film);
        const struct lesson_page *page = controller_page_open(film->controller);
        bool has_task = controller_lesson(film->controller) == CONTROLLER_WAITS_FOR_TASK;
        if (has_task && page->show.count == 0) break;
        if (controller_offers_choices(film->controller))
            controller_choose(film->controller, page->right);
        else
            TRY(controller_do(film->controller, has_task ? "show" : "go"));
        while (controller_lesson(film->controller) == CONTROLLER_PLAYS_SCENE &&
               controller_plays(film->controller))
            let_time_pass(film);
    }
    tell_news(film);
    take_picture(film);
    return NULL;
}

static struct error *open_file(struct replacement *file, const char *name, const char *ending)
{
    char *path = mem_printf("%s.%s", name, ending);
    struct error *error = replacement_open(file, path, 0);
    free(path);
    return error;
}

static struct error *write_picture(const struct film *film, const char *name)
{
    struct replacement file;
    struct buf picture = {0};
    TRY(open_file(&file, name, "svg"));
    svg_write(&film->canvas, &picture);
    struct error *error = replacement_put(&file, buf_bytes(&picture));
    buf_deinit(&picture);
    return replacement_close(&file, error);
}

static void open_film(struct film *film)
{
    const struct lab_frame *frame = session_frame(film->session);
    bool is_small = frame->members <= (frame->log == LAB_LOG_FULL ? 3 : 5) ||
                    controller_lesson(film->controller) != CONTROLLER_NO_LESSON;
    int width = is_small ? 80 : 120, height = is_small ? 24 : 40;
    canvas_resize(&film->canvas, width, height, glyphs_get(false));
    fprintf(film->cast, "{\"version\": 2, \"width\": %d, \"height\": %d, \"title\": \"Raft laboratory\"}\n",
            width, height);
    fprintf(film->cast, "[0.0, \"o\", \"\\u001b[?25l\\u001b[2J\"]\n");
}

struct error *lab_export(struct session *session, struct controller *controller, const char *name)
{
    struct replacement cast, story;
    TRY(open_file(&cast, name, "cast"));
    struct error *error = open_file(&story, name, "txt");
    struct film film = {.session = session,
                        .controller = controller,
                        .cast = cast.stream,
                        .story = story.stream};
    if (error == NULL) {
        open_film(&film);
        error =
            controller_lesson(controller) == CONTROLLER_NO_LESSON ? play_session(&film) : play_lesson(&film);
        tell_picture(&film);
        if (error == NULL) error = write_picture(&film, name);
        error = replacement_close(&story, error);
    }
    error = replacement_close(&cast, error);
    canvas_deinit(&film.canvas);
    canvas_deinit(&film.before);
    buf_deinit(&film.line);
    return error;
}
