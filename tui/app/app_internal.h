/* The internals of the app, shared by app.c (lifetime, views, incoming answers), app_keys.c (keys that work
 * in all views, the help page), app_input.c (dispatch, prompts, commands), app_complete.c, app_streams.c and app_draw.c. */
#ifndef TUI_APP_APP_INTERNAL_H
#define TUI_APP_APP_INTERNAL_H

#include "tui/app/app.h"
#include "tui/app/settings.h"

enum { MESSAGE_FRAMES = 5 };

/* The keys in the bottom line that can be clicked. */
enum { BUTTONS_MAX = 64 };
struct button {
    int x, label_x, end;
    struct bytes key;
    const char *label;
    const struct binding *binding;
};

enum mode { MODE_VIEW, MODE_PROMPT, MODE_QUESTION };

enum prompt_use { USE_COMMAND, USE_FILTER, USE_TEXT, USE_SECRET, USE_NUMBER };

/* What Tab asks the cluster for. */
struct completion {
    bool is_due;
    enum key_request_kind kind;
    uint64_t id;
    struct buf before; /* the line up to the cursor; the answer is dropped if that has changed */
    struct buf range_end;
};

struct app {
    const struct model *model;
    struct app_edges edges;
    struct settings *settings;
    char *sought; /* the last searched text, for n and N; or NULL */
    bool is_paused;
    char place[96]; /* position in a recording */
    const struct glyphs *glyphs;
    bool read_only;
    const char *stored; /* the title of stored data; NULL: a cluster */

    struct stream_list streams;
    struct stream *saved_stream;    /* the stream for which a file name is being asked; may no longer exist */
    struct view *views[VIEW_COUNT]; /* in the order of view_types */
    struct view *stack[VIEW_COUNT];
    size_t depth;

    enum mode mode;
    struct prompt prompt;
    enum prompt_use prompt_use;
    char prompt_label[MODEL_TEXT * 2 + 64];
    char *filter_before;
    void (*prompt_done)(struct view *view, struct app *app, struct bytes text);
    struct prompt_history commands;
    struct completion completion;

    char question[MODEL_TEXT * 2];
    void (*question_yes)(struct view *view, struct app *app);
    bool question_is_command;
    struct view *question_view;
    int64_t question_number; /* the number that the user must type */
    bool command_runs, command_is_stopped, command_is_declined;
    size_t command_output;
    void (*judge)(struct bytes output, struct buf *verdict); /* interprets the command's output; or NULL */
    struct buf judged;

    char message[MODEL_TEXT * 2];
    enum model_severity message_severity;
    int message_frames; /* number of refreshes for which the message stays */

    struct button buttons[BUTTONS_MAX];
    size_t button_count;

    int width, height; /* of the last frame */
    struct canvas before;
    bool refreshed; /* since the last frame */
    int64_t ticked; /* time of the last refresh */
    bool marks_are_valid;
};

/* The visible view. */
struct view *app_current(const struct app *app);

bool app_can_show(const struct app *app, const struct view_type *type);

/* The bindings that all views share. The first three are listed first in the bottom line. */
enum { APP_COMMON_FIRST = 3 };
const struct binding *app_common_bindings(size_t *count);
/* NULL: the key has no binding. */
const struct binding *app_find_binding(const struct binding *bindings, size_t count, uint32_t key);
/* Whether --read-only disables the binding. */
bool app_is_off(const struct app *app, const struct binding *binding);
/* Sets the theme with this name; "": the next one. */
void app_change_theme(struct app *app, const char *name);
/* Whether the binding starts a filter. */
bool app_is_filter(const struct binding *binding);
/* Whether the binding leaves the view. */
bool app_is_quit(const struct binding *binding);

/* Tells the user, once, of each stream that can no longer be saved. */
void app_tell_file_errors(struct app *app);

void app_start_prompt(struct app *app, enum prompt_use use, const char *label, struct bytes initial);

/* Completes the word before the cursor of the command line, now or when the cluster has answered. */
void app_complete(struct app *app);
bool app_complete_request(struct app *app, struct key_request *request);
void app_complete_answer(struct app *app, const struct key_answer *answer);

#endif
