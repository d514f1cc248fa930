/* The internals of the app, which app.c and the files app_*.c share. */
#ifndef TUI_APP_APP_INTERNAL_H
#define TUI_APP_APP_INTERNAL_H

#include "shell/base/lease_offers.h"
#include "tui/app/app.h"
#include "tui/app/pane.h"
#include "tui/app/run_panel.h"
#include "tui/app/settings.h"

/* A button is a clickable key hint in the bottom line, or a tab in the bar of views. */
enum { BUTTONS_MAX = 64, BAR_ROW = 1 };
struct button {
    int x, y, end;
    struct bytes key; /* the key as it is shown; may be empty */
    const char *label;
    const struct binding *binding;
    const struct view_type *view;
};

/* Who receives the keyboard's input: the view, a prompt, a yes/no question, or the edit menu. */
enum mode { MODE_VIEW, MODE_PROMPT, MODE_QUESTION, MODE_MENU };

/* One row of a menu. It opens a view, runs a key binding, or runs a command line. */
struct menu_item {
    const struct view_type *view;
    const struct binding *binding;
    const char *line;
    const char *name, *help;
    int rank;          /* items are sorted by rank, the lowest first */
    bool is_off;       /* the action cannot run now, and `help` says why */
    const char *digit; /* that opens the view; may be empty or NULL */
};

enum { MENU_ITEMS_MAX = 160, MENU_ROWS = 12 };

struct menu {
    struct menu_item items[MENU_ITEMS_MAX];
    struct selection rows;
    bool has_selection; /* a row is highlighted; until then Enter does nothing, and Up recalls a command */
    struct bytes row;   /* the id of the row that the edit menu is about */
    struct arena *arena;
};

/* The input fields that app_prompt asks for one by one, and the answers so far. */
struct form {
    struct app_field fields[APP_FIELDS_MAX];
    const char *answers[APP_FIELDS_MAX];
    size_t count, at;
    bool is_for_command; /* the running command waits for the answer */
    void (*done)(struct view *view, struct app *app, const char *const *answers);
    struct arena *arena;
};

enum prompt_use { USE_COMMAND, USE_FILTER, USE_FIELD, USE_SECRET, USE_NUMBER };

/* The state of a Tab completion that needs names from the cluster. */
struct completion {
    bool is_due;
    enum key_request_kind kind;
    uint64_t id;
    struct buf before; /* the line up to the cursor; the answer is dropped if that has changed */
    struct arena *arena;
    struct completions *keys;   /* the keys found so far, in `arena` */
    struct lease_offers leases; /* adds to `keys` if `kind` is KEY_REQUEST_CALL */
    struct shell_read next;
    struct completeness completeness; /* whether the list of choices is complete */
};

enum { TRAIL_MAX = 64 }; /* beyond this, the earliest steps are forgotten */

/* One view on the trail, the stack of views that leads to the visible one (app_trail.c). */
struct step {
    struct view *view;
    bool is_followed;    /* the user came here by following a link in a pane */
    bool awaits_enter;   /* the view was opened while it had no past, so its `enter` is still due */
    struct arena *arena; /* holds the data of the fields below; NULL until it is needed */
    const char *crumb;   /* breadcrumb text: the object whose link led to the next step */
    /* The view's position, saved when a later step reused the same view, and restored on the way back. */
    struct place place;
    const char *filter;
    struct pane_position pane;
};

enum { HELD_INPUTS_MAX = 1024 };

/* What was typed while a command was about to ask for a password. */
struct held_input {
    struct input items[HELD_INPUTS_MAX]; /* their pasted texts are copies, owned by this struct */
    size_t next, count;
};

struct app {
    const struct model *model; /* the model on the screen: `present`, or one of the past */
    const struct model *present;
    bool has_cursor;
    struct app_cursor cursor;
    struct app_moment aim; /* where the cursor is going, so that quick steps add up */
    int64_t past_step;     /* how far one step back in time goes, as set by the user; 0: automatic */
    struct app_edges edges;
    struct settings *settings;
    struct arena *scratch;
    char *sought; /* the last searched text, for n and N; or NULL */
    bool is_paused;
    bool is_help_full; /* the help page is the full one */
    char place[96];    /* position in a recording */
    const struct glyphs *glyphs;
    bool read_only;
    /* The title of the snapshot or data directory that is shown; NULL for a live cluster. */
    const char *stored;

    struct feed_source feeds;
    struct stream_list streams;
    struct stream *asked_stream;    /* the stream that the open prompt is about; may have been freed */
    struct view *views[VIEW_COUNT]; /* in the order of view_types */
    struct step trail[TRAIL_MAX];
    size_t depth;

    enum mode mode;
    struct prompt prompt;
    enum prompt_use prompt_use;
    char prompt_label[MODEL_TEXT * 2 + 64];
    char *filter_before;
    struct view *asking_view; /* the view that opened the prompt or question */
    struct form form;
    struct held_input held;
    struct menu menu;
    struct prompt_history commands;
    struct completion completion;

    char question[MODEL_TEXT * 2];
    void (*question_yes)(struct view *view, struct app *app);
    bool question_is_command;
    int64_t question_number; /* the number that the user must type to confirm */
    struct run_log runs;
    struct run *asking_run; /* the run whose question is open; or NULL */
    uint64_t ended_run;     /* the number of the run that ended last */
    struct app_identity identity;
    char badge[64]; /* "root@prod [dry run]", for the bottom line */
    bool is_dry;

    char message[MODEL_TEXT * 4]; /* the text of the status line; "": none */
    enum model_severity message_severity;
    int64_t message_age; /* nanoseconds since the message was set */

    struct button buttons[BUTTONS_MAX], tabs[VIEW_COUNT];
    size_t button_count, tab_count;

    int width, height; /* the size of the last frame */
    /* The frames of the last refresh and of the one before it. */
    struct canvas latest, before;
    bool refreshed;       /* the model was refreshed since the last frame */
    bool has_sample;      /* a sample of changes has arrived since the last frame */
    int steady_refreshes; /* drawn since the last frame for another reason, up to 2 */
    int64_t ticked;       /* time of the last refresh */
};

/* The visible view. */
struct view *app_current(const struct app *app);

/* Whether a running command may yet ask for a password. Until it has ended, input reaches no view: it is held for the
 * prompt of that password, and dropped if anything else comes instead. */
bool app_awaits_secret(const struct app *app);
/* Passes the held input to the open prompt, up to the key that closes it. */
void app_process_held_input(struct app *app);
void app_drop_held_input(struct app *app);

/* Lays out the visible view for the size of the last frame. */
void app_layout(struct app *app);

/* Leaves only this view on the trail, or none for NULL. */
void app_begin_trail(struct app *app, const struct view_type *home);
/* Call this after the time cursor has moved. It enters the opened view, if that is due and now possible. */
void app_resume_trail(struct app *app);
/* Puts the breadcrumbs before the view's name in the top line. */
void app_draw_trail(const struct app *app, struct canvas *canvas);

/* The view that the bar highlights: the visible one, or the one that it was opened from. */
const struct view_type *app_highlighted_view(const struct app *app);
/* The view that a tab's digit opens, which is the tab's first. NULL for other keys. */
const struct view_type *app_view_of_digit(const struct app *app, uint32_t key);
/* The digit that opens this very view, in app_scratch; "" if none does. */
const char *app_digit_of(struct app *app, const struct view_type *type);
/* Opens a view that the user has named. One that no tab lists opens above the visible view, to which q returns. */
void app_open_named(struct app *app, const struct view_type *type);
void app_step_in_bar(struct app *app, bool goes_back);
/* Returns 1 if a row below the bar lists the current tab's views, otherwise 0. The views' own coordinates
 * ignore that row. */
int app_sibling_rows(const struct app *app);
/* Draws the bar of tabs, and records their positions for mouse clicks. */
void app_draw_tabs(struct app *app, struct canvas *canvas);

/* Returns the key bindings that all views share. A key is looked up in this order: the bindings of a focused
 * pane, of the view, of all lists, these common bindings, and last the digits of the tabs. */
const struct binding *app_common_bindings(size_t *count);
bool app_is_common(const struct binding *binding);
/* Returns the binding of the key, or NULL if it has none. */
const struct binding *app_find_binding(const struct binding *bindings, size_t count, uint32_t key);
/* The binding that the key has in the visible view, or NULL. */
const struct binding *app_binding_of(const struct app *app, uint32_t key);
enum { APP_BINDINGS_MAX = 128 };
/* Collects the bindings of the visible view, except those whose keys are all taken. Returns their number. */
size_t app_bindings(const struct app *app, const struct binding *bindings[APP_BINDINGS_MAX]);
/* The name of a key that runs the binding in the visible view; may be empty. */
struct bytes app_shown_key(const struct app *app, const struct binding *binding);
bool app_is_cursor_binding(const struct binding *binding);

/* The number of marked rows in the visible view; 0 if the action is not about rows. */
size_t app_count_marked_for(const struct app *app, const struct binding *binding);

/* Why an action cannot run. */
struct obstacle {
    const char *brief;    /* the reason in a few words; NULL if the action can run */
    const char *sentence; /* shown after the action's label in the status line; NULL: `brief` is shown */
    enum model_severity severity;
};

/* What forbids an action in any view and on any row: the user's role, the past, stored data or --read-only. */
struct obstacle app_global_obstacle(const struct app *app, const struct binding *binding);
/* Like app_global_obstacle, but also asks the visible view. */
struct obstacle app_obstacle(const struct app *app, const struct binding *binding);
bool app_can_run(const struct app *app, const struct binding *binding);
/* The current label of a binding of the visible view. */
const char *app_label(const struct app *app, const struct binding *binding);
/* Runs the binding, or says why it cannot. */
void app_run_binding(struct app *app, const struct binding *binding);

/* Callbacks of two bindings: following the highlighted link, and moving the focus into the pane. */
void app_follow_line(struct view *view, struct app *app);
const char *app_why_not_follow(const struct view *view);
const char *app_follow_label(const struct view *view);
void app_enter_pane(struct view *view, struct app *app);
const char *app_why_not_enter_pane(const struct view *view);
/* Gives the focus back to the table. Returns false if the pane did not have it. */
bool app_leave_pane(struct view *view);
#define BINDING_FOLLOW                                                                                       \
    {                                                                                                        \
        {INPUT_ENTER, INPUT_RIGHT}, "Enter Right", "open",                                                   \
            "follow the reference that the highlighted arrow marks", BINDING_BOTTOM, app_follow_line,        \
            app_why_not_follow, app_follow_label                                                             \
    }

/* Opens the keys that work now or, from that page, the full help. */
void app_show_help(struct view *view, struct app *app);
/* Sets the theme with this name; "": the next one. */
void app_change_theme(struct app *app, const char *name);

/* Whether the line is a complete command of etcdtop itself, such as "login", and not one of etcdctl. */
bool app_is_builtin_command(const char *line);
/* A hint on how to log in if the cluster refuses the user, or NULL. */
const char *app_login_advice(const struct app *app);
/* Runs what the user has typed after the colon. */
void app_enter_line(struct app *app, const char *line);
/* These pass on the user's answer to the open question of a command: y or n, a text, or that it was cancelled. */
void app_answer_run(struct app *app, bool yes);
void app_send_text_to_run(struct app *app, struct bytes text);
void app_decline_run(struct app *app);
/* The active run that keeps other commands from starting; or NULL. */
const struct run *app_blocking_run(const struct app *app);
struct run_panel app_run_panel(const struct app *app);
/* The rows that the run panel takes from the view. */
int app_panel_rows(const struct app *app);
/* Callbacks of the run panel's keys, Ctrl-O and Ctrl-Y. */
void app_show_output(struct view *view, struct app *app);
const char *app_why_no_output(const struct view *view);
void app_copy_settings(struct view *view, struct app *app);
const char *app_why_no_settings(const struct view *view);

/* Whether the view reads keys at the cursor's revision, and so may send requests in the past. */
bool app_reads_history(const struct view_type *type);
bool app_is_past(const struct app *app);
/* Returns the end of a message such as "watch is not available in the past", to append to the feature's
 * name. */
const char *app_past_refusal(const struct app *app);
/* If the past is shown, tells the user that `what` is not available, and returns true. */
bool app_refuses_in_past(struct app *app, const char *what);
/* Moves the shown time by `steps`; negative steps go back. */
void app_step_in_past(struct app *app, long steps);
const char *app_why_not_go_back(const struct view *view);
/* Whether views of this type can show an earlier moment at all. */
bool app_has_past(const struct view_type *type);
void app_ask_for_time(struct view *view, struct app *app);
/* Draws "PAST" and the shown time at the start of the top line. */
void app_draw_past(const struct app *app, struct canvas *canvas);

/* Fills the menu with the views, actions and commands that match the text at the `:` prompt. */
void app_menu_match(struct app *app);
/* Handles the keys that move in the menu. Returns false for others. */
bool app_menu_move(struct app *app, uint32_t key);
void app_menu_choose(struct app *app);
/* Draws the menu above row y. */
void app_menu_draw(const struct app *app, struct canvas *canvas, int y);

/* Reports each write error that has stopped the saving of a stream, once. */
void app_report_file_errors(struct app *app);

void app_start_prompt(struct app *app, enum prompt_use use, const char *label, struct bytes initial);
/* Updates the menu or the view's filter after the prompt's text has changed. */
void app_prompt_changed(struct app *app);

/* Completes the word before the cursor of the command line, now or when the cluster has answered. */
void app_complete(struct app *app);
bool app_complete_request(struct app *app, struct key_request *request);
void app_complete_answer(struct app *app, const struct key_answer *answer);

#endif
