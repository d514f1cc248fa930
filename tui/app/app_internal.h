/* The internals of the app, shared by app.c (lifetime, views, incoming answers), app_keys.c (keys that work
 * in all views, the help page), app_input.c (dispatch, prompts), app_command.c, app_menu.c, app_complete.c,
 * app_past.c, app_streams.c and app_draw.c. */
#ifndef TUI_APP_APP_INTERNAL_H
#define TUI_APP_APP_INTERNAL_H

#include "tui/app/app.h"
#include "tui/app/settings.h"

/* A key in the bottom line, or a view in the bar. Both can be clicked. */
enum { BUTTONS_MAX = 64, BAR_ROW = 1 };
struct button {
    int x, end;
    struct bytes key; /* may be empty */
    const char *label;
    const struct binding *binding;
    const struct view_type *view;
};

/* The keys go to the view, to a prompt, to a question, or to the menu of app_offer_edits. */
enum mode { MODE_VIEW, MODE_PROMPT, MODE_QUESTION, MODE_MENU };

/* A view to go to, a binding of a view or of all views, or a command line. */
struct menu_item {
    const struct view_type *view;
    const struct binding *binding;
    const char *line;
    const char *name, *help;
    int rank; /* the lowest comes first */
};

enum { MENU_ITEMS_MAX = 160, MENU_ROWS = 12 };

struct menu {
    struct menu_item items[MENU_ITEMS_MAX];
    struct selection rows;
    bool has_selection; /* otherwise Enter does nothing, and Up recalls */
    struct arena *arena;
};

/* What app_prompt asks for. */
struct form {
    struct app_field fields[APP_FIELDS_MAX];
    const char *answers[APP_FIELDS_MAX];
    size_t count, at;
    bool is_for_command; /* that waits for the answer */
    void (*done)(struct view *view, struct app *app, const char *const *answers);
    struct arena *arena;
};

/* The command that runs, or that ran last. Its output is in the pager. */
struct run {
    struct app_job job; /* in the arena */
    struct arena *arena;
    struct view *view;                                                        /* that has started it */
    void (*judge)(const struct endpoint_hashes *hashes, struct buf *verdict); /* may be NULL */
    bool is_running, is_stopped, is_declined;
    bool has_page;     /* it is no job */
    bool borrows_page; /* for a question */
    bool is_slow;      /* it has run since the last refresh */
};

enum prompt_use { USE_COMMAND, USE_FILTER, USE_FIELD, USE_SECRET, USE_NUMBER };

/* What Tab asks the cluster for. */
struct completion {
    bool is_due;
    enum key_request_kind kind;
    uint64_t id;
    struct buf before; /* the line up to the cursor; the answer is dropped if that has changed */
    struct arena *arena;
    struct completions *keys; /* in the arena: those found so far */
    Etcdserverpb__RangeRequest next_page;
    struct completeness completeness; /* of the choices */
};

struct app {
    const struct model *model; /* that is shown: `present`, or one of the past */
    const struct model *present;
    int64_t past_step; /* that the user has chosen; 0: none */
    struct app_edges edges;
    struct settings *settings;
    char *sought; /* the last searched text, for n and N; or NULL */
    bool is_paused;
    char place[96]; /* position in a recording */
    const struct glyphs *glyphs;
    bool read_only;
    const char *stored; /* the title of stored data; NULL: a cluster */

    struct feed_source feeds;
    struct stream_list streams;
    struct stream *asked_stream;    /* that a prompt is about; may no longer exist */
    struct view *views[VIEW_COUNT]; /* in the order of view_types */
    struct view *stack[VIEW_COUNT];
    size_t depth;

    enum mode mode;
    struct prompt prompt;
    enum prompt_use prompt_use;
    char prompt_label[MODEL_TEXT * 2 + 64];
    char *filter_before;
    struct view *asking_view; /* that the prompt or the question belongs to */
    struct form form;
    struct menu menu;
    struct prompt_history commands;
    struct completion completion;

    char question[MODEL_TEXT * 2];
    void (*question_yes)(struct view *view, struct app *app);
    bool question_is_command;
    int64_t question_number; /* the number that the user must type */
    struct run run;
    struct app_identity identity;
    char badge[64]; /* "root@prod [dry run]", for the bottom line */
    bool is_dry;
    bool can_undo; /* the last job that has succeeded */

    char message[MODEL_TEXT * 4]; /* "": none */
    enum model_severity message_severity;
    int64_t message_age; /* nanoseconds */

    struct button buttons[BUTTONS_MAX], tabs[VIEW_COUNT];
    size_t button_count, tab_count;

    int width, height; /* of the last frame */
    struct canvas before;
    bool refreshed; /* since the last frame */
    int64_t ticked; /* time of the last refresh */
    bool marks_are_valid;
};

/* The visible view. */
struct view *app_current(const struct app *app);

/* Lays out the visible view for the size of the last frame. */
void app_layout(struct app *app);

bool app_can_show(const struct app *app, const struct view_type *type);

/* The view whose word is marked in the bar. */
const struct view_type *app_current_tab(const struct app *app);

/* The bindings that all views share. A view's own come first, and the keys of the views last. */
const struct binding *app_common_bindings(size_t *count);
/* NULL: the key has no binding. */
const struct binding *app_find_binding(const struct binding *bindings, size_t count, uint32_t key);
/* The visible view's binding of the key, or else the common one, or NULL. */
const struct binding *app_binding_of(const struct app *app, uint32_t key);
/* Whether --read-only disables the binding. */
bool app_is_off(const struct app *app, const struct binding *binding);
bool app_lacks_root_for(const struct app *app, const struct binding *binding);
/* What a binding of the visible view, or a common one, is called as things are; NULL: it would do nothing. */
const char *app_label(const struct app *app, const struct binding *binding);
bool app_only_moves(const struct binding *binding);
void app_run_binding(struct app *app, const struct binding *binding);
/* Sets the theme with this name; "": the next one. */
void app_change_theme(struct app *app, const char *name);

/* Whether the line is one of the dashboard's own commands, with all that it needs. */
bool app_is_own_line(const char *line);
/* What the user must do to be let in; NULL: nothing. */
const char *app_login_advice(const struct app *app);
/* Runs what the user has typed after the colon. */
void app_enter_line(struct app *app, const char *line);
/* The user has answered the running command's question, or has refused to. */
void app_command_answered(struct app *app, bool goes_on);

bool app_is_past(const struct app *app);
/* In the past, says that `what` is not available, and returns true. */
bool app_refuses_in_past(struct app *app, const char *what);
/* Negative: back. */
void app_step_in_past(struct app *app, long steps);
void app_ask_for_time(struct view *view, struct app *app);
/* Puts the time in front of the top line. */
void app_draw_past(const struct app *app, struct canvas *canvas);

/* Fills the menu with what matches the command line. */
void app_menu_match(struct app *app);
/* Handles the keys that move in the menu. Returns false for others. */
bool app_menu_move(struct app *app, uint32_t key);
void app_menu_choose(struct app *app);
/* Draws it above row y. */
void app_menu_draw(const struct app *app, struct canvas *canvas, int y);

/* Tells the user, once, of each stream that can no longer be saved. */
void app_tell_file_errors(struct app *app);

void app_start_prompt(struct app *app, enum prompt_use use, const char *label, struct bytes initial);
/* Brings the menu or the filter up to date. */
void app_prompt_changed(struct app *app);

/* Completes the word before the cursor of the command line, now or when the cluster has answered. */
void app_complete(struct app *app);
bool app_complete_request(struct app *app, struct key_request *request);
void app_complete_answer(struct app *app, const struct key_answer *answer);

#endif
