#include "tui/lab/export.h"

#include "base/duration.h"
#include "base/text.h"
#include "fs/output_file.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/frame/notes.h"
#include "tui/screen/screen.h"
#include "tui/screen/svg.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

#define FRAME_TIME      (100 * MILLISECOND)
#define TRANSCRIPT_HEAD "# etcdtop lab\n"

enum {
    SCREENCAST_SECONDS = 120 /* maximum for a session; a long one is played faster */,
    FRAMES_MAX = 100000
};

struct screencast {
    struct session *session;
    struct controller *controller;
    struct buf cast, transcript;
    struct canvas canvas, before;
    int64_t time;    /* the current time within the screencast, in nanoseconds */
    unsigned starts; /* history.starts when the transcript was last extended */
    uint64_t notes_written;
    uint64_t end; /* the last event to show */
};

/* ---- pictures ---- */

static void append_style_escape(struct buf *out, const struct canvas_cell *cell)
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
        if (look != style) append_style_escape(out, cell);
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

/* Draws the screen, and appends the rows that have changed to the screencast. */
static void record_frame(struct screencast *screencast)
{
    const struct canvas *canvas = &screencast->canvas;
    struct buf rows = {0};
    controller_draw(screencast->controller, &screencast->canvas, canvas->width, canvas->height);
    for (int y = 0; y < canvas->height; y++)
        if (row_differs(canvas, &screencast->before, y)) append_row(&rows, canvas, y);
    if (rows.size > 0) {
        buf_printf(&screencast->cast, "[%.3f, \"o\", ", (double)screencast->time / 1e9);
        text_json_quote(&screencast->cast, buf_bytes(&rows), false);
        buf_append_string(&screencast->cast, "]\n");
        canvas_copy(&screencast->before, canvas);
    }
    buf_deinit(&rows);
}

/* ---- the transcript ---- */

static void write_new_events(struct screencast *screencast)
{
    const struct lab_frame *frame = session_frame(screencast->session);
    unsigned starts = session_history(screencast->session)->starts;
    if (starts != screencast->starts) {
        buf_printf(&screencast->transcript, "%9s  %s\n", "", lab_text(SAY_STARTS_AGAIN));
        screencast->starts = starts;
        screencast->notes_written = 0;
    }
    if (frame->notes_in_all > screencast->notes_written + LAB_NOTES_KEPT) {
        buf_printf(&screencast->transcript, "%9s  [...]\n", "");
        screencast->notes_written = frame->notes_in_all - LAB_NOTES_KEPT;
    }

    for (uint64_t i = screencast->notes_written; i < frame->notes_in_all; i++) {
        struct lab_note note = session_note_at(screencast->session, i);
        buf_printf(&screencast->transcript, "%9.3f  %s\n", (double)note.at / 1e9,
                   lab_note_text(frame, &note).text);
    }
    screencast->notes_written = frame->notes_in_all;
}

/* Adds the page's text to the transcript, and pauses the screencast long enough to read it. */
static void write_page(struct screencast *screencast)
{
    struct buf text = {0};
    controller_page_text(screencast->controller, &text);
    buf_printf(&screencast->transcript, "\n%s\n", buf_string(&text));
    screencast->time += 2 * SECOND + (int64_t)text.size * 40 * MILLISECOND;
    buf_deinit(&text);
}

static void write_picture(struct screencast *screencast)
{
    buf_printf(&screencast->transcript, "\n");
    for (int y = 0; y < screencast->canvas.height - 1; y++) {
        canvas_row_text(&screencast->canvas, y, &screencast->transcript);
        buf_append_byte(&screencast->transcript, '\n');
    }
}

/* ---- playing the session or lesson ---- */

static void let_time_pass(struct screencast *screencast)
{
    screencast->time += FRAME_TIME;
    controller_advance(screencast->controller, FRAME_TIME);
    if (session_frame(screencast->session)->event >= screencast->end)
        error_free(controller_do(screencast->controller, LAB_GO_TO(screencast->end)));
    write_new_events(screencast);
    record_frame(screencast);
}

/* Plays the session from its beginning to its present event. */
static struct error *play_session(struct screencast *screencast)
{
    const struct lab_frame *frame = session_frame(screencast->session);
    screencast->end = frame->event;
    double speed = (double)frame->now / 1e9 / SCREENCAST_SECONDS;
    speed = speed < 0.2 ? 0.2 : speed > 10 ? 10 : speed;
    TRY(controller_do(screencast->controller, lab_printf("speed %g", speed).text));
    TRY(controller_do(screencast->controller, "to 0"));
    TRY(controller_do(screencast->controller, "play"));
    for (int i = 0;
         i < FRAMES_MAX && frame->event < screencast->end && controller_is_playing(screencast->controller);
         i++)
        let_time_pass(screencast);
    if (controller_is_playing(screencast->controller)) TRY(controller_do(screencast->controller, "play"));
    write_new_events(screencast);
    record_frame(screencast);
    return NULL;
}

static struct error *play_lesson(struct screencast *screencast)
{
    for (int i = 0; i < FRAMES_MAX && controller_lesson(screencast->controller) != CONTROLLER_LESSON_OVER;
         i++) {
        record_frame(screencast);
        write_new_events(screencast);
        write_page(screencast);
        const struct lesson_page *page = controller_page_open(screencast->controller);
        bool has_task = controller_lesson(screencast->controller) == CONTROLLER_WAITS_FOR_TASK;
        if (has_task && page->show.count == 0) break;
        if (controller_offers_choices(screencast->controller))
            controller_choose(screencast->controller, page->right);
        else
            TRY(controller_do(screencast->controller, has_task ? "show" : "go"));
        while (controller_lesson(screencast->controller) == CONTROLLER_PLAYS_SCENE &&
               controller_is_playing(screencast->controller))
            let_time_pass(screencast);
    }

    write_new_events(screencast);
    record_frame(screencast);
    return NULL;
}

static void open_screencast(struct screencast *screencast)
{
    const struct lab_frame *frame = session_frame(screencast->session);
    bool is_small = frame->members <= (frame->log == LAB_LOG_FULL ? 3 : 5) ||
                    controller_lesson(screencast->controller) != CONTROLLER_NO_LESSON;
    int width = is_small ? 80 : 120, height = is_small ? 24 : 40;
    canvas_resize(&screencast->canvas, width, height, glyphs_get(false));
    buf_printf(&screencast->cast,
               "{\"version\": 2, \"width\": %d, \"height\": %d, \"title\": \"Raft laboratory\"}\n", width,
               height);
    buf_printf(&screencast->cast, "[0.0, \"o\", \"\\u001b[?25l\\u001b[2J\"]\n");
}

/* ---- the files ---- */

/* `mark` occurs in the first bytes of every export in that format, and identifies files that may be overwritten. */
static const struct format {
    const char *ending, *mark;
} formats[EXPORT_FORMATS] = {
    [EXPORT_SCREENCAST] = {".cast", "\"title\": \"Raft laboratory\""},
    [EXPORT_TRANSCRIPT] = {".txt", TRANSCRIPT_HEAD},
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

/* Whether the file may be overwritten: it is missing or empty, or `mark` identifies it as an earlier export. */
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
    for (size_t i = 0; i < EXPORT_FORMATS; i++)
        if (files->paths[i] != NULL && !may_replace(files->paths[i], formats[i].mark))
            return lab_error(ERROR_EXISTS, SAY_WOULD_OVERWRITE, files->paths[i]);
    return NULL;
}

struct error *lab_export(struct session *session, struct controller *controller,
                         const struct export_files *files)
{
    struct screencast screencast = {.session = session,
                                    .controller = controller,
                                    .starts = session_history(session)->starts,
                                    .end = UINT64_MAX};
    struct buf picture = {0};
    open_screencast(&screencast);
    buf_append_string(&screencast.transcript, TRANSCRIPT_HEAD);

    struct error *error = controller_lesson(controller) == CONTROLLER_NO_LESSON ? play_session(&screencast)
                                                                                : play_lesson(&screencast);
    write_picture(&screencast);
    svg_write(&screencast.canvas, &picture);

    struct buf *contents[] = {[EXPORT_SCREENCAST] = &screencast.cast,
                              [EXPORT_TRANSCRIPT] = &screencast.transcript,
                              [EXPORT_PICTURE] = &picture};
    for (size_t i = 0; i < EXPORT_PAGE; i++) {
        if (error == NULL && files->paths[i] != NULL)
            error = output_file_write(files->paths[i], OUTPUT_FILE_PUBLIC, buf_bytes(contents[i]));
        buf_deinit(contents[i]);
    }

    canvas_deinit(&screencast.canvas);
    canvas_deinit(&screencast.before);
    return error;
}
