#include "tui/lab/export.h"

#include "base/duration.h"
#include "base/text.h"
#include "fs/replacement.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/frame/notes.h"
#include "tui/screen/screen.h"
#include "tui/screen/svg.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define FRAME_TIME (100 * MILLISECOND)
#define STORY_HEAD "# etcdtop lab\n"

enum { FILM_SECONDS = 120 /* maximum for a session; a long one is played faster */, FRAMES_MAX = 100000 };

struct film {
    struct session *session;
    struct controller *controller;
    struct buf cast, story;
    struct canvas canvas, before;
    struct buf line;
    int64_t time;    /* the position in the screencast */
    unsigned starts; /* history.starts when the transcript was last extended */
    uint64_t noted;
    uint64_t end; /* the last event to show */
};

/* ---- pictures ---- */

static void append_look(struct buf *out, const struct canvas_cell *cell)
{
    struct theme_look look = theme_look(screen_theme(), 256, cell->style, cell->ground);
    buf_append_string(out, "\033[0");
    if ((look.attributes & THEME_BOLD) != 0 || cell->bold) buf_append_string(out, ";1");
    if ((look.attributes & THEME_UNDERLINE) != 0) buf_append_string(out, ";4");
    if ((look.attributes & THEME_REVERSE) != 0) buf_append_string(out, ";7");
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
        buf_printf(&film->cast, "[%.3f, \"o\", %s]\n", (double)film->time / 1e9, buf_string(&film->line));
        canvas_copy(&film->before, canvas);
    }
    buf_deinit(&rows);
}

/* ---- the transcript ---- */

static void tell_news(struct film *film)
{
    const struct lab_frame *frame = session_frame(film->session);
    unsigned starts = session_history(film->session)->starts;
    if (starts != film->starts) {
        buf_printf(&film->story, "%9s  %s\n", "", lab_text(SAY_STARTS_AGAIN));
        film->starts = starts;
        film->noted = 0;
    }
    if (frame->notes_in_all > film->noted + LAB_NOTES_KEPT) {
        buf_printf(&film->story, "%9s  [...]\n", "");
        film->noted = frame->notes_in_all - LAB_NOTES_KEPT;
    }
    for (uint64_t i = film->noted; i < frame->notes_in_all; i++) {
        struct lab_note note = session_recall(film->session, i);
        buf_clear(&film->line);
        lab_note_text(frame, &note, &film->line);
        buf_printf(&film->story, "%9.3f  %s\n", (double)note.at / 1e9, buf_string(&film->line));
    }
    film->noted = frame->notes_in_all;
}

static void tell_page(struct film *film)
{
    buf_clear(&film->line);
    controller_page_text(film->controller, &film->line);
    buf_printf(&film->story, "\n%s\n", buf_string(&film->line));
}

static void tell_picture(struct film *film)
{
    buf_printf(&film->story, "\n");
    for (int y = 0; y < film->canvas.height - 1; y++) {
        buf_clear(&film->line);
        canvas_row_text(&film->canvas, y, &film->line);
        buf_printf(&film->story, "%s\n", buf_string(&film->line));
    }
}

/* ---- playing the session or lesson ---- */

static void let_time_pass(struct film *film)
{
    film->time += FRAME_TIME;
    controller_advance(film->controller, FRAME_TIME);
    if (session_frame(film->session)->event >= film->end)
        error_free(controller_do(film->controller, LAB_GO_TO(film->end)));
    tell_news(film);
    take_picture(film);
}

/* Plays the session from its beginning to its present event. */
static struct error *play_session(struct film *film)
{
    const struct lab_frame *frame = session_frame(film->session);
    film->end = frame->event;
    double speed = (double)frame->now / 1e9 / FILM_SECONDS;
    char line[64];
    snprintf(line, sizeof(line), "speed %g", speed < 0.2 ? 0.2 : speed > 10 ? 10 : speed);
    TRY(controller_do(film->controller, line));
    TRY(controller_do(film->controller, "to 0"));
    TRY(controller_do(film->controller, "play"));
    for (int i = 0; i < FRAMES_MAX && frame->event < film->end && controller_plays(film->controller); i++)
        let_time_pass(film);
    if (controller_plays(film->controller)) TRY(controller_do(film->controller, "play"));
    tell_news(film);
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

static void open_film(struct film *film)
{
    const struct lab_frame *frame = session_frame(film->session);
    bool is_small = frame->members <= (frame->log == LAB_LOG_FULL ? 3 : 5) ||
                    controller_lesson(film->controller) != CONTROLLER_NO_LESSON;
    int width = is_small ? 80 : 120, height = is_small ? 24 : 40;
    canvas_resize(&film->canvas, width, height, glyphs_get(false));
    buf_printf(&film->cast,
               "{\"version\": 2, \"width\": %d, \"height\": %d, \"title\": \"Raft laboratory\"}\n", width,
               height);
    buf_printf(&film->cast, "[0.0, \"o\", \"\\u001b[?25l\\u001b[2J\"]\n");
}

/* ---- the files ---- */

/* `mark` occurs in the first bytes of every export in that format, and identifies files that may be overwritten. */
static const struct format {
    const char *ending, *mark;
} formats[EXPORT_FORMATS] = {
    [EXPORT_FILM] = {".cast", "\"title\": \"Raft laboratory\""},
    [EXPORT_STORY] = {".txt", STORY_HEAD},
    [EXPORT_PICTURE] = {".svg", "Consolas, monospace\" font-size=\"15\" xml:space=\"preserve\">"},
    [EXPORT_PAGE] = {".html", "<!-- Written by etcdtop lab"},
};

struct export_files export_files_of(struct arena *arena, const char *name)
{
    struct export_files files = {{NULL}};
    const char *ending = strrchr(name, '.');
    if (ending != NULL && strcasecmp(ending, ".htm") == 0) ending = formats[EXPORT_PAGE].ending;
    for (size_t i = 0; i < EXPORT_FORMATS && ending != NULL; i++)
        if (strcasecmp(ending, formats[i].ending) == 0) {
            files.paths[i] = name;
            return files;
        }
    for (size_t i = 0; i < EXPORT_PAGE; i++)
        files.paths[i] = arena_printf(arena, "%s%s", name, formats[i].ending);
    return files;
}

/* Whether the file is missing or empty, or has the mark. */
static bool may_replace(const char *path, const char *mark)
{
    char start[256];
    struct stat status;
    if (stat(path, &status) != 0) return true;
    FILE *file = S_ISREG(status.st_mode) ? fopen(path, "re") : NULL;
    if (file == NULL) return false;
    size_t size = fread(start, 1, sizeof(start), file);
    fclose(file);
    return size == 0 || memmem(start, size, mark, strlen(mark)) != NULL;
}

struct error *export_check_files(const struct export_files *files)
{
    /* Transcripts of earlier releases have no mark; they are recognised by the screencast beside them. */
    bool has_film = files->paths[EXPORT_FILM] != NULL && access(files->paths[EXPORT_FILM], F_OK) == 0;
    for (size_t i = 0; i < EXPORT_FORMATS; i++)
        if (files->paths[i] != NULL &&
            !may_replace(files->paths[i], i == EXPORT_STORY && has_film ? "" : formats[i].mark))
            return lab_error(ERROR_EXISTS, SAY_WOULD_OVERWRITE, files->paths[i]);
    return NULL;
}

struct error *lab_export(struct session *session, struct controller *controller,
                         const struct export_files *files)
{
    struct film film = {.session = session,
                        .controller = controller,
                        .starts = session_history(session)->starts,
                        .end = UINT64_MAX};
    struct buf picture = {0};
    open_film(&film);
    buf_append_string(&film.story, STORY_HEAD);
    struct error *error =
        controller_lesson(controller) == CONTROLLER_NO_LESSON ? play_session(&film) : play_lesson(&film);
    tell_picture(&film);
    svg_write(&film.canvas, &picture);
    struct buf *contents[] = {
        [EXPORT_FILM] = &film.cast, [EXPORT_STORY] = &film.story, [EXPORT_PICTURE] = &picture};
    for (size_t i = 0; i < EXPORT_PAGE; i++) {
        if (error == NULL && files->paths[i] != NULL)
            error = replacement_write(files->paths[i], REPLACEMENT_PUBLIC, buf_bytes(contents[i]));
        buf_deinit(contents[i]);
    }
    canvas_deinit(&film.canvas);
    canvas_deinit(&film.before);
    buf_deinit(&film.line);
    return error;
}
