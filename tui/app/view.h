/* view: one full-screen page of the dashboard.
 *
 * A view draws the model and its own state. It never does I/O and never waits. The table of its key bindings
 * is used for dispatch, for the bottom line, the : menu and the help page. Prompts, questions and requests are made
 * through the app (app.h).
 *
 * A view is one `const struct view_type` at the end of its file in tui/views/, and one row in views.def. Most
 * views are lists (list.h). Drawing changes nothing: what depends on size and model, such as order,
 * selection and scrolling, is settled in `layout`. */
#ifndef TUI_APP_VIEW_H
#define TUI_APP_VIEW_H

#include "tools/triage/collect/model.h"
#include "tools/triage/units.h"
#include "tui/app/place.h"
#include "tui/data/completeness.h"
#include "tui/data/filter.h"
#include "tui/data/key_request.h"
#include "tui/screen/canvas.h"
#include "tui/screen/input.h"

struct app;
struct list_type;
struct local_log;
struct pane;
struct settings;
struct view;

enum binding_flag {
    BINDING_BOTTOM = 1,     /* listed in the bottom line */
    BINDING_CHANGES = 2,    /* changes data, so --read-only disables it */
    BINDING_ANYWHERE = 4,   /* needs no selected row, so the : menu runs it from other views, too */
    BINDING_EDITS = 8,      /* is offered by app_offer_edits */
    BINDING_ROOT = 16,      /* needs the root role, so it is not offered to a limited user */
    BINDING_ROW = 32,       /* is about one row; a list must have a selected one */
    BINDING_MARKS = 64,     /* takes all marked rows; see app_actions.c for what marks do to other actions */
    BINDING_RESTORES = 128, /* with BINDING_CHANGES: brings keys back, so it also works in the past */
};

enum { BINDING_KEYS_MAX = 4 };

/* An action of a view, and its keys. */
struct binding {
    /* unused slots are INPUT_NONE; an action without keys is reached only through menus */
    uint32_t keys[BINDING_KEYS_MAX];
    const char *shown; /* the keys as text: "F1 ?" */
    const char *label; /* for the bottom line: "help" */
    const char *help;  /* a sentence for the help page; NULL: another binding explains it */
    unsigned flags;
    void (*run)(struct view *view, struct app *app);
    /* Optional: returns why the action cannot run now, as a static text such as "this member is not a
     * learner", or NULL if it can. The footer, the menu, the help page and key dispatch all obey the answer,
     * so `run` need not check again. Called only if the flags allow the action. */
    const char *(*why_not)(const struct view *view);
    /* Optional: the label in the current state, such as "resume" for "pause". */
    const char *(*relabel)(const struct view *view);
};

/* Entries for tables of bindings, so that add, edit, delete and copy have the same keys in all views. The
 * arguments after the flags are `run` and further fields of the binding. */
#define LIST_ADD(help, flags, ...)                                                                           \
    {                                                                                                        \
        {'a'}, "a", "add", help, BINDING_BOTTOM | BINDING_ANYWHERE | (flags), .run = __VA_ARGS__             \
    }
#define LIST_EDIT(help, flags, ...)                                                                          \
    {                                                                                                        \
        {'e'}, "e", "edit", help, BINDING_BOTTOM | (flags), .run = __VA_ARGS__                               \
    }
#define LIST_DELETE(label, help, flags, ...)                                                                 \
    {                                                                                                        \
        {'x', INPUT_DELETE}, "x Del", label, help, BINDING_BOTTOM | (flags), .run = __VA_ARGS__              \
    }
#define LIST_COPY(help, ...)                                                                                 \
    {                                                                                                        \
        {'y'}, "y", "copy", help, BINDING_BOTTOM, .run = __VA_ARGS__                                         \
    }
/* Calls the view's `reload`, if it has one. Any binding of F5 also lets refused requests try again. */
#define LIST_RELOAD                                                                                          \
    {                                                                                                        \
        {INPUT_F(5), INPUT_CONTROL('R')}, "F5 ^R", "reload", "read the list again", 0, .run = view_reload    \
    }
#define VIEW_MOVES                                                                                           \
    {{INPUT_UP, 'k', INPUT_CONTROL('P')}, "Up k", "up", "up", 0, .run = view_up},                            \
        {{INPUT_DOWN, 'j', INPUT_CONTROL('N')}, "Down j", "down", "down", 0, .run = view_down},              \
        {{INPUT_PAGE_UP, INPUT_CONTROL('B')}, "PgUp ^B", "page up", "a page up", 0, .run = view_page_up},    \
        {{INPUT_PAGE_DOWN, INPUT_CONTROL('F')},                                                              \
         "PgDn ^F",                                                                                          \
         "page down",                                                                                        \
         "a page down",                                                                                      \
         0,                                                                                                  \
         .run = view_page_down},                                                                             \
        {{INPUT_HOME, 'g'}, "Home g", "start", "to the start", 0, .run = view_first},                        \
    {                                                                                                        \
        {INPUT_END, 'G'}, "End G", "end", "to the end", 0, .run = view_last                                  \
    }

struct view_type {
    const char *name;       /* for the title, the bottom line, the settings and the command line (:name) */
    const char *aliases[2]; /* other names on the command line, which completion does not offer; or NULL */
    bool is_unlisted;       /* the view is not offered on the command line: only other views open it */
    const char *help;       /* what it shows, for the : menu */
    /* For a view that no tab lists: the view whose tab is highlighted instead; NULL: the previous view on the
     * trail. */
    const struct view_type *parent;
    size_t size; /* size of the view's state, which begins with a struct view and starts as zeros */
    const struct binding *bindings;
    size_t binding_count;
    /* For the help page: what its signs and colours mean, as lines of a sign, a tab and a sentence; or NULL. */
    const char *legend;
    const struct list_type *list; /* set by LIST */

    /* Reports how complete the view's lists are. The app shows this below the view, unless
     * view.tells_completeness is set. */
    struct completeness (*completeness)(const struct view *view, const struct model *model);

    /* All other functions except layout and draw are optional. */
    void (*init)(struct view *view, struct app *app);
    void (*deinit)(struct view *view);
    void (*enter)(struct view *view, struct app *app); /* called when the view becomes visible */
    void (*tick)(struct view *view, struct app *app);  /* called at each refresh while the view is visible */
    /* Handles a key before any binding does; returns true if it did. For views that take text. */
    bool (*on_typed_key)(struct view *view, struct app *app, uint32_t key);
    /* Handles pasted text, with \n between lines. NULL: it goes to the : line. */
    void (*on_paste)(struct view *view, struct app *app, const char *text);
    /* Called at each refresh, visible or not, to record what is shown over time. */
    void (*note)(struct view *view, const struct model *model);
    /* Called, visible or not, when a change or a command of the user has ended. */
    void (*reload)(struct view *view, struct app *app);
    /* Called before each draw and each key, because size and model may have changed. */
    void (*layout)(struct view *view, const struct model *model, int width, int height);
    void (*draw)(const struct view *view, const struct model *model, struct canvas *canvas);
    void (*click)(struct view *view, struct app *app, int x, int y);
    /* Moves the selection, or scrolls, by up to `rows` rows; negative: up. */
    void (*move)(struct view *view, long rows);
    /* The number of rows that view_page_up and view_page_down move by. */
    long (*page)(const struct view *view);
    int wheel_rows; /* rows per step of the mouse wheel */
    /* `where` returns the view's position; `go` moves the view to such a position, or to the target of a
     * link. The app sets the filter before `go`, and calls `enter` after it. A view has both functions or
     * neither. */
    struct place (*where)(const struct view *view);
    void (*go)(struct view *view, struct app *app, struct place place);
    /* Returns the number of marked rows, and fills in the places of the first `most`. */
    size_t (*marked)(const struct view *view, struct place *places, size_t most);
    /* Whether the user has set marks, even on rows that have gone since or are hidden by the filter. */
    bool (*has_marks)(const struct view *view);
    /* Returns the keys of the actions that the screen is for now, which the bottom line lists first; or "". */
    const char *(*foremost_keys)(const struct view *view);
    /* Returns the bindings of what is open inside the view, which take precedence over the view's and the common ones,
     * and sets *count. That is 0 while nothing is open. */
    const struct binding *(*inner_bindings)(const struct view *view, size_t *count);
    /* Esc: closes what is open inside the view. Returns false if nothing is. */
    bool (*back)(struct view *view);
    /* Sets the filter's text; "" removes the filter. */
    void (*filter)(struct view *view, const char *text);
    const char *(*filter_text)(const struct view *view);
    bool only_searches; /* its filter marks the matches, and hides nothing */
    /* Selects the next or the previous row that contains the text. Returns false if there is none. */
    bool (*find)(struct view *view, const struct model *model, const char *text, bool forward);
    /* Restores the user's settings for this view, whose names begin with the view's name. Complains about
     * wrong ones. */
    void (*recall)(struct view *view, struct settings *settings);
    /* The requests of this view; see key_request.h. */
    bool (*next_request)(struct view *view, struct key_request *request);
    void (*answer)(struct view *view, const struct key_answer *answer);
    bool
        tests_disks; /* it says whether members may be stopped, which needs model.tests_disks while it is visible */
    bool asks_while_hidden; /* otherwise only the visible view is asked for requests */
};

/* Parts of a view_type: its array of bindings, and a filter that only keeps its text in view->filter. */
#define VIEW_BINDINGS(array) .bindings = (array), .binding_count = sizeof(array) / sizeof((array)[0])
#define VIEW_FILTER          .filter = view_set_filter, .filter_text = view_filter_text

#define VIEW(table, sources) extern const struct view_type table;
#include "tui/app/views.def"
#undef VIEW

enum {
#define VIEW(table, sources) table##_index,
#include "tui/app/views.def"
#undef VIEW
    VIEW_COUNT
};

extern const struct view_type *const view_types[VIEW_COUNT];

/* The beginning of every view's state. */
struct view {
    const struct view_type *type;
    struct app *app;        /* NULL in the laboratory, which uses only the pager */
    char *filter;           /* the filter's text; "": none */
    struct filter *matcher; /* `filter` in parsed form, for filter_passes */
    struct pane *pane; /* the details pane, set by `layout` if the view has one; the app handles its keys */
    bool tells_completeness; /* set by `layout` if `draw` shows the completeness itself */
};

struct view *view_new(const struct view_type *type, struct app *app)
    __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void view_free(struct view *view);
void view_set_filter(struct view *view, const char *text);
const char *view_filter_text(const struct view *view);
/* The `completeness` of a view that lists nothing from elsewhere. */
struct completeness view_always_complete(const struct view *view, const struct model *model);
/* The `completeness` of a view whose rows are the members. Each row shows by itself whether its member
 * answers. */
struct completeness view_members_completeness(const struct view *view, const struct model *model);

size_t view_count_marked(const struct view *view);

/* Whether all members that answer are the original etcd. A view that needs cetcd then shows
 * VIEW_NEEDS_OURS. */
bool view_lacks_our_server(const struct model *model);
#define VIEW_NEEDS_OURS "these members run the original etcd, which does not report this"

/* Moves in the pane if that has the focus, and otherwise calls the view's `move`. */
void view_move(struct view *view, long rows);
/* Functions for bindings that call view_move. */
void view_up(struct view *view, struct app *app);
void view_down(struct view *view, struct app *app);
void view_page_up(struct view *view, struct app *app);
void view_page_down(struct view *view, struct app *app);
void view_first(struct view *view, struct app *app);
void view_last(struct view *view, struct app *app);

void view_reload(struct view *view, struct app *app);
/* For a binding that returns to the view before. */
void view_leave(struct view *view, struct app *app);

/* A window of `height` rows out of `count`, with one selected row. */
struct selection {
    size_t selected, top, count, height;
};

/* Call this after a change of count or height. It keeps the selected row valid and visible. */
void selection_fit(struct selection *selection, size_t count, size_t height);
/* Moves the selection by `rows`; negative: up. */
void selection_move(struct selection *selection, long rows);

/* Sets the line that says how the cluster was found. It is borrowed. */
void view_overview_set_origin(struct view *view, const char *origin);

/* How the log view gets its data. It has no source until view_log_await is called. Then view_log_wanted
 * returns the number of the log to read, and view_log_take hands that log over (tui/data/host_reader.h). */
void view_log_await(struct view *view);
size_t view_log_wanted(const struct view *view);
void view_log_take(struct view *view, struct local_log *log);

/* For a binding: opens the transaction form, filled with the keys or the lease that are selected in `from`. If there are
 * none, the form keeps its draft. */
void view_transaction_open(struct view *from, struct app *app);
bool view_transaction_is_unsent(struct view *view);
/* Loads a command line for txn, which may be `txn if ... end`. */
bool view_transaction_load(struct view *view, const char *line, struct buf *reason);

/* The widths on the help page: of the keys before a sentence, of a cell in a grid of keys, and of the key in a cell. */
enum { VIEW_HELP_INDENT = 15, VIEW_HELP_CELL = 26, VIEW_HELP_CELL_KEY = 6 };
/* The pager shows text that may still grow. With `follow`, it stays at the end until the user scrolls. */
void view_pager_start(struct view *view, const char *title, bool follow);
/* For text that must be read whole: until the next start, breaks lines at this width. With `shows_changes`, it also
 * colours those that begin with + and -. */
void view_pager_wrap(struct view *view, size_t width, bool shows_changes);
/* Set and get the number of the run (run.h) whose output the pager shows, until the next view_pager_start; 0:
 * none. */
void view_pager_set_run(struct view *view, uint64_t number);
uint64_t view_pager_run(const struct view *view);
/* Whether the command waits for the answer to a question. */
void view_pager_set_asking(struct view *view, bool is_asking);
/* For the help: the indented lines that are appended from now on are a grid of keys. */
void view_pager_begin_grid(struct view *view);
void view_pager_append(struct view *view, struct bytes text);

/* Draws the cluster's health at the end of the top line: how many failures it tolerates and, if something is
 * wrong, whether it can be written and read. The app calls this. */
void view_draw_verdict(struct canvas *canvas, const struct model *model);
enum { VIEW_VERDICT_WIDTH = 33 }; /* the verdict's width for a healthy cluster, with the blanks before it */
/* Draws the title of stored data in place of the verdict. */
void view_draw_stored(struct canvas *canvas, const char *title);
/* Formats when a finding began: the time of day, or "at start" if it has been there since the program
 * started. */
struct unit_text view_since(const struct model *model, int64_t wall);
/* Marks a row that has been drawn as the selected one. The cursor takes column x. */
void view_draw_cursor(struct canvas *canvas, int x, int y, int width);
/* Draws what completeness_write says, with a bar for its progress. */
void view_draw_completeness(struct canvas *canvas, int x, int y, int width,
                            const struct completeness *completeness);
/* Draws what completeness_write_empty says. */
void view_draw_empty(struct canvas *canvas, int x, int y, int width, const struct completeness *completeness,
                     const char *none);
/* Like view_draw_empty, but a refusal may take up to `height` rows, because it can end with a command to
 * copy. */
void view_draw_empty_wrapped(struct canvas *canvas, int x, int y, int width, int height,
                             const struct completeness *completeness, const char *none);
void view_draw_rule(struct canvas *canvas, int y);
const char *view_severity_glyph(const struct glyphs *glyphs, enum model_severity severity);
enum style view_severity_style(enum model_severity severity);
/* The glyph and style of a member that is not up. A member that no flight recorder has seen is shown as
 * unknown, not as faulty. */
const char *view_absence_glyph(const struct glyphs *glyphs, const struct model_member *member);
enum style view_absence_style(const struct model_member *member);

#endif
