#include "tui/lab/web/page.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/embed.h"
#include "base/json_writer.h"
#include "fs/output_file.h"
#include "tui/lab/installed.h"
#include "tui/lab/web/recording.h"
#include "tui/lab/web/scene.h"

#include <stdlib.h>

EMBED(page_html, "tui/lab/web/page.html");
EMBED(page_css, "tui/lab/web/page.css");
EMBED(page_draw_js, "tui/lab/web/draw.js");
EMBED(page_ring_js, "tui/lab/web/ring.js");
EMBED(page_live_js, "tui/lab/web/live.js");
EMBED(page_pose_js, "tui/lab/web/pose.js");
EMBED(page_recording_js, "tui/lab/web/recording.js");

bool page_can_be_live(void)
{
    return installed_web_assembly().size > 0;
}

/* ---- the data of a live page ---- */

struct lesson_set {
    struct lesson **lessons;
    size_t count;
};

/* Adds a lesson unless the set has one of that name. Names must be unique, as saved runs and progress refer to them. */
static struct error *add_to_set(struct lesson_set *set, const char *name, bool must_be_new)
{
    struct lesson *lesson = NULL;
    TRY(lesson_open(name, &lesson));
    for (size_t i = 0; i < set->count; i++) {
        const struct lesson *other = set->lessons[i];
        if (strcmp(other->name, lesson->name) != 0) continue;
        struct error *error = must_be_new && strcmp(other->path, lesson->path) != 0
                                  ? lab_error(ERROR_EXISTS, SAY_SAME_NAME, other->path, lesson->path)
                                  : NULL;
        lesson_free(lesson);
        return error;
    }
    ARRAY_ADD(set->lessons, set->count, lesson);
    return NULL;
}

/* Embeds a lesson under its original file name, because the lesson's name is derived from that. */
static void add_lesson(struct lesson *lesson, bool hides_solutions, struct buf *out)
{
    const char *folder = lesson->is_installed ? "lessons" : "own";
    struct lab_string path = lab_printf("%s/%s", folder, path_base_name(lesson->path));
    scene_add_row(out, LAB_LIST(path.text, hides_solutions ? buf_string(&lesson->handout) : lesson->text));
}

/* Embeds all lessons. If `named` is not empty, the page is for students, so solutions are removed from homework and
 * from the teacher's lessons. */
static struct error *add_lessons(const struct words *named, struct buf *out)
{
    struct installed_lessons installed;
    struct lesson_set set = {.count = 0};
    struct error *error = NULL;
    installed_lessons(&installed);
    for (size_t i = 0; error == NULL && i < named->count; i++)
        error = add_to_set(&set, word_string(named, i), true);
    for (size_t i = 0; error == NULL && i < installed.count; i++)
        error = add_to_set(&set, LAB_NUMBER(strtoul(installed.files[i], NULL, 10)), false);

    json_open(out, "files", '[');
    for (size_t i = 0; i < set.count; i++) {
        struct lesson *lesson = set.lessons[i];
        add_lesson(lesson, named->count > 0 && (!lesson->is_installed || lesson->is_homework), out);
        lesson_free(lesson);
    }
    json_close(out, ']');
    free(set.lessons);
    return error;
}

static struct error *write_live(struct session *session, const struct controller *controller,
                                const struct page_options *options, struct buf *out)
{
    const struct lesson *lesson = controller_lesson_open(controller);
    struct buf text = {0};
    TRY(add_lessons(&options->lessons, out));
    if (options->has_language) json_add_go_string(out, "language", lab_text(SAY_LANGUAGE_TAG));
    if (lesson != NULL) json_add_go_string(out, "lesson", lesson->name);
    if (options->has_run) {
        history_write(session_history(session), session_frame(session)->event, &text);
        controller_write_bookmark(controller, &text);
        scene_take_string(out, "run", &text);
    }
    json_add_base64(out, "code", installed_web_assembly());
    buf_deinit(&text);
    return NULL;
}

/* ---- the file ---- */

struct error *page_write(struct session *session, struct controller *controller,
                         const struct page_options *options, const char *path)
{
    struct buf data = {0}, page = {0};
    json_open(&data, NULL, '{');
    struct error *error = options->is_recording ? recording_write(session, controller, &data)
                                                : write_live(session, controller, options, &data);
    json_close(&data, '}');
    const struct lab_value parts[] = {{"style", page_css},
                                      {"data", buf_string(&data)},
                                      {"draw", page_draw_js},
                                      {"ring", page_ring_js},
                                      {"pose", options->is_recording ? "" : page_pose_js},
                                      {"engine", options->is_recording ? page_recording_js : page_live_js}};
    lab_fill(&page, page_html, parts, ARRAY_COUNT(parts));
    if (error == NULL) error = output_file_write(path, OUTPUT_FILE_PUBLIC, buf_bytes(&page));
    buf_deinit(&data);
    buf_deinit(&page);
    return error;
}
