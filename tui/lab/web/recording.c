#include "tui/lab/web/recording.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/json_writer.h"
#include "tui/lab/web/scene.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

/* Playback time between two samples. At the default speed it is 10 ms of simulated time, or 1 ms in slow motion. */
#define SAMPLE_INTERVAL (50 * MILLISECOND)

enum { MOMENTS_MAX = 200000 };

/* Consecutive scenes share most of their JSON objects ("parts"), so each part is stored once and cited by number. */
struct recording {
    struct session *session;
    struct controller *controller;
    json_t *numbers; /* maps the text of a part to its number */
    struct buf parts, moments;
    struct buf moment, last_moment;
    size_t count;
};

static void share(void *context, const char *part, struct buf *out)
{
    struct recording *recording = context;
    if (json_object_get(recording->numbers, part) == NULL) {
        json_object_set_new_nocheck(recording->numbers, part,
                                    json_integer((json_int_t)json_object_size(recording->numbers)));
        buf_printf(json_key(&recording->parts, NULL), "\n%s", part);
    }
    json_add_int(out, NULL, json_integer_value(json_object_get(recording->numbers, part)));
}

/* Appends the current time and scene, unless the scene is unchanged. */
static struct error *record(struct recording *recording)
{
    const struct lab_frame *frame = session_frame(recording->session);
    struct buf *out = &recording->moment;
    buf_clear(out);
    scene_write(recording->controller, share, recording, out);
    json_close(out, ']');
    if (bytes_equal(buf_bytes(out), buf_bytes(&recording->last_moment))) return NULL;
    buf_printf(json_key(&recording->moments, NULL), "\n[%.2f,%s", (double)frame->now / 1e6, buf_string(out));
    buf_clear(&recording->last_moment);
    buf_append_bytes(&recording->last_moment, buf_bytes(out));
    return ++recording->count < MOMENTS_MAX
               ? NULL
               : lab_error(ERROR_LIMIT, SAY_WEB_TOO_LONG, LAB_NUMBER(MOMENTS_MAX));
}

static struct error *record_run(struct recording *recording)
{
    struct controller *controller = recording->controller;
    const struct lab_frame *frame = session_frame(recording->session);
    uint64_t end = frame->event;
    if (frame->now == 0) return lab_error(ERROR_INVALID, SAY_WEB_EMPTY);
    TRY(controller_do(controller, "picture plain"));
    TRY(controller_do(controller, "to 0"));
    TRY(controller_do(controller, "play"));
    while (frame->event < end && controller_is_playing(controller)) {
        TRY(record(recording));
        controller_advance(controller, SAMPLE_INTERVAL);
    }
    TRY(controller_do(controller, LAB_GO_TO(end)));
    return record(recording);
}

static struct error *record_lesson(struct recording *recording)
{
    struct controller *controller = recording->controller;
    for (const struct lesson_page *page; (page = controller_page_open(controller)) != NULL;) {
        enum controller_lesson state = controller_lesson(controller);
        TRY(controller_do(controller, "picture plain"));
        TRY(record(recording));
        if (state == CONTROLLER_OFF_TRACK)
            return lab_error(ERROR_INVALID, SAY_WEB_ASTRAY, LAB_NUMBER(controller_page(controller)));
        if (state == CONTROLLER_WAITS_FOR_TASK &&
            (page->show.count == 0 || controller_lesson_open(controller)->is_homework))
            break;
        if (state == CONTROLLER_PLAYS_SCENE && controller_is_playing(controller))
            controller_advance(controller, SAMPLE_INTERVAL);
        else if (controller_offers_choices(controller))
            controller_choose(controller, page->right);
        else
            TRY(controller_do(controller, state == CONTROLLER_WAITS_FOR_TASK ? "show" : "go"));
    }
    return NULL;
}

struct error *recording_write(struct session *session, struct controller *controller, struct buf *out)
{
    struct recording recording = {.session = session, .controller = controller, .numbers = json_object()};
    struct error *error = controller_lesson(controller) == CONTROLLER_NO_LESSON ? record_run(&recording)
                                                                                : record_lesson(&recording);
    scene_write_words(out);
    buf_printf(json_key(out, "parts"), "[%s]", buf_string(&recording.parts));
    buf_printf(json_key(out, "moments"), "[%s]", buf_string(&recording.moments));
    struct buf *all[] = {&recording.parts, &recording.moments, &recording.moment, &recording.last_moment};
    for (size_t i = 0; i < ARRAY_COUNT(all); i++) buf_deinit(all[i]);
    json_decref(recording.numbers);
    return error;
}
