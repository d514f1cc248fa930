/* app: the core of etcdtop's user interface: the current view, the bottom line, prompts and the dispatch of
 * input.
 *
 * It does no I/O itself. Terminal, cluster and commands are reached through the callbacks of `struct
 * app_edges`, which the main program provides and tests replace. It runs on one thread. */
#ifndef TUI_APP_APP_H
#define TUI_APP_APP_H

#include "base/moment.h"
#include "shell/base/command.h"
#include "tui/app/view.h"
#include "tui/data/stream.h"
#include "tui/screen/prompt.h"
#include "tui/screen/theme.h"

struct app_job;
struct contexts;
struct endpoint_hashes;
struct recorder_data;
struct run;
struct run_log;
struct timeline;

/* Where a command line runs: in the dashboard itself, on the terminal if it reads from one, in the
 * transaction form, or as a watch stream. */
enum app_place { APP_HERE, APP_TERMINAL, APP_FORM, APP_WATCH };

/* The shortest and longest time between two refreshes, in nanoseconds. */
#define APP_INTERVAL_LEAST INT64_C(100000000)
#define APP_INTERVAL_MOST  INT64_C(3600000000000)

#define APP_NOW INT64_MAX /* makes app_go_back return to the present */

/* A moment to go back to: a time in nanoseconds since 1970, or a revision. The other field is 0. */
struct app_moment {
    int64_t wall, revision;
};

/* The time cursor: the moment of the past that all views show, and what is known about it. */
struct app_cursor {
    struct app_moment moment;  /* as the user gave it; a step counts in its unit */
    int64_t wall, revision;    /* each is 0 if it is unknown */
    bool is_exact;             /* `revision` is certainly the one of that time */
    const struct model *model; /* from the flight recorders, borrowed; NULL if they lack the moment */
    char why_no_model[MODEL_TEXT], why_no_revision[MODEL_TEXT];
};

/* The cluster's past: its flight recorders and the timeline of incidents. */
struct app_history {
    struct recorder_data *recorders;
    const char *lacks; /* text that names the members whose recorders are missing or damaged; or "" */
    const struct timeline *timeline; /* NULL while the timeline is still being read */
    bool is_of_files;
};

struct app_edges {
    void *context;
    struct value_options values; /* how values are decoded and masked, as set on the command line */
    void (*quit)(void *context);
    const char *(*copy)(struct bytes text, const char **condition); /* as screen_copy */
    /* redraws everything, because another program may have written to the terminal */
    void (*redraw)(void);
    bool (*file_exists)(const char *path);
    bool has_editor; /* the user has configured an editor */
    /* Starts a command (run.h). Its output arrives through app_run_prints, formatted for a screen `columns`
     * wide or, if that is 0, for programs. The next three callbacks are called only for an active run. */
    void (*command)(void *context, struct run *run, size_t columns);
    void (*stop_command)(void *context, const struct run *run);
    void (*answer_command)(void *context, const struct run *run, bool yes); /* answers app_run_asks */
    void (*send_text_to_command)(void *context, const struct run *run,
                                 struct bytes text); /* a secret or value */
    void (*terminal)(void *context);                 /* lends the terminal to etcdctl's interactive shell */
    /* Reads the saved contexts, as contexts_read does. NULL if the user cannot switch to another cluster. */
    struct error *(*read_contexts)(struct contexts *contexts, struct arena *arena);
    /* Start and stop a feed of watch events. Together they form the app's feed_source. */
    void (*follow)(void *context, struct feed *feed);
    void (*drop)(void *context, struct feed *feed);
    /* Saves the stream to this file. NULL stops saving. Returns false after showing the reason. */
    bool (*save)(void *context, struct stream *stream, const char *path);
    void (*reload)(
        void *context); /* renews the model's lists, and lets refused requests try again; may be NULL */
    void (*set_theme)(const struct theme *theme);
    void (*set_interval)(void *context, int64_t interval); /* sets the time between refreshes */
    void (*pause)(void *context, bool paused);             /* stops refreshing until it is resumed */
    /* Moves through a recording by `refreshes` refreshes, backwards if negative. NULL unless a recording is
     * being played. */
    void (*step)(void *context, long refreshes);
    /* Loads the cluster's state at the moment, and passes it to app_show_past, now or later. `step` is
     * the charts' time resolution; 0 asks for the finest available. May be NULL. */
    void (*go_back)(void *context, struct app_moment moment, int64_t step);
    /* implements app_history; required if go_back is set */
    const struct app_history *(*history)(void *context, int64_t since);
    /* only files are shown, with no live cluster. The app's model is empty, and its time is where the files
     * end */
    bool has_no_present;
    void (*keep_settings)(void *context);             /* saves the settings for the next run */
    void (*picture)(void *context, const char *path); /* saves the screen as SVG */
};

/* How a command has ended. */
struct app_outcome {
    int status;
    bool comparisons_failed, can_undo, is_dry;
    const struct endpoint_hashes *hashes; /* from `endpoint hashkv`; may be NULL */
    /* The fields below are filled in by the app. */
    bool is_declined;    /* the user declined the command's question */
    struct bytes output; /* what the command printed since its last question */
};

/* An etcdctl command whose result appears in the status line. The pager opens only for output that the user
 * must read: the changes that a question is about, or a long result. app_run copies all fields, and only
 * `line` is required. */
struct app_job {
    const char *line;
    const char *title; /* shown in place of `line` on the screen, and for undo */
    struct bytes input;
    bool is_typed;        /* the line is in the shell's language; otherwise its words are quoted as in Go */
    bool is_for_programs; /* the command formats its output for programs, and asks nothing */
    bool restores;        /* the command brings keys back, so it may start while the past is shown */
    bool has_page;        /* the output goes to the pager from the start, instead of the status line */
    /* when the command ends, its output and its bash equivalent are removed from the log of runs */
    bool shows_secret;
    /* the command or `then` asks for a password. For a typed line, app_run sets this itself */
    bool asks_secret;
    const char *done;     /* message shown on success, in place of the output */
    const char *conflict; /* message shown if a transaction's comparisons have failed */
    const char *retry;    /* hint on how to try again, shown after the reason for a failure */
    /* Called when the command has ended, with the view that started it. May replace the status message. */
    void (*then)(struct view *view, struct app *app, const struct app_outcome *outcome);
};

enum { APP_FIELDS_MAX = 3 };

/* One input field of a prompt. app_prompt copies all of it, and only `label` is required. */
struct app_field {
    const char *label, *hint;
    struct bytes text;
    enum {
        FIELD_SUGGESTION, /* typing replaces the text */
        FIELD_PATH, /* typing appends to the text, but a new path, which begins with / or ", replaces it */
        FIELD_TEXT, /* typing appends to the text */
    } style;
    bool may_be_empty;
    /* For the last field: Enter in the field before skips it, unless it has a text, and Down leads to it. */
    bool is_optional;
    /* multi-line text that is pasted into the empty field is accepted, and quoted as in Go */
    bool takes_lines;
    enum word_kind takes; /* what Tab completes here: keys, users, roles and so on */
    /* Returns what is wrong with an answer, which is then asked for again; or NULL. */
    const char *(*check)(struct bytes answer);
};

struct app;

/* The model and the settings are borrowed. */
struct app *app_new(const struct model *model, const struct app_edges *edges, const struct glyphs *glyphs,
                    bool read_only, struct settings *settings)
    __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void app_free(struct app *app);

/* ---- For main ---- */

/* The session's cluster and user. The texts are borrowed. */
struct app_identity {
    const char *context, *user; /* the names of the context and the user; each may be NULL */
    /* the endpoint that the session started with, if it did not start from a context; else NULL */
    const char *first_endpoint;
    bool is_at_first;
};

void app_set_identity(struct app *app, struct app_identity identity);
/* Resets the app after a switch to another cluster or user: recreates all views, and frees the streams. Only
 * the log of commands, the pager and the command line's history are kept. The old model must still exist. */
void app_reset(struct app *app, const struct model *model, bool read_only);
void app_handle(struct app *app, const struct input *input);
/* Call this after each refresh of the model. */
void app_tick(struct app *app);
/* Lays out and draws a whole frame. The first frame after a refresh marks the values that have changed. */
void app_draw(struct app *app, struct canvas *canvas, int width, int height);
/* Call this when a sample of changes (watch_sampler.h) has ended. Returns whether to draw a frame for it. */
bool app_note_sample(struct app *app);
bool app_shows(const struct app *app, const struct view_type *type);
/* Switches to stored data (a snapshot or data directory) instead of a cluster: starts in the keys view, shows
 * `title` in place of the verdict, and disables the views that need running members. The title is
 * borrowed. */
void app_set_stored(struct app *app, const char *title);
/* In a recording: sets the position that the bottom line shows. */
void app_set_place(struct app *app, const char *place, bool is_paused);
/* Sets the time cursor to a copy of `cursor`; NULL returns to the present. If a running command prevents
 * this, tells the user and returns false. */
bool app_show_past(struct app *app, const struct app_cursor *cursor);
bool app_next_request(struct app *app, struct key_request *request);
void app_answer(struct app *app, const struct key_answer *answer);
/* The runner calls these when a running command prints, asks a question, or ends. */
void app_run_prints(struct app *app, struct run *run, struct bytes text);
void app_run_asks(struct app *app, struct run *run, const char *question);
void app_run_asks_secret(struct app *app, struct run *run, const char *prompt);
void app_run_asks_value(struct app *app, struct run *run, const char *prompt, struct bytes text);
void app_run_ends(struct app *app, struct run *run, struct app_outcome outcome);
/* Updates the elapsed time of the running commands. Returns when to call it again, on the clock of `now`; 0:
 * never. */
int64_t app_time_runs(struct app *app, int64_t now, int64_t wall);
/* Carries out `watch`, \watches or \unwatch with streams. Returns false after showing the reason. */
bool app_command_watches(struct app *app, const struct words *words);

/* ---- For views ---- */

/* Memory for the strings of one action, such as a command line or a question. The next input frees it. */
struct arena *app_scratch(struct app *app);
/* Formats a string in app_scratch. */
const char *app_format(struct app *app, const char *format, ...) __attribute__((format(printf, 2, 3)));

const struct model *app_model(const struct app *app);
/* The model of the live cluster, even while the past is shown. */
const struct model *app_present(const struct app *app);
/* Shows the cluster as it was at `wall`, in nanoseconds since 1970. app_model changes as soon as the flight
 * recorders have been read. */
void app_go_back(struct app *app, int64_t wall);
/* The revision at which keys are shown; 0: the present. */
int64_t app_cursor_revision(const struct app *app);
/* Names the cursor's moment for a title: "14:20:00", or "rev 88,120" if the time is not certain. */
struct moment_text app_cursor_text(const struct app *app);
/* Returns why the view cannot show the cursor's moment; NULL if it can, or if the present is shown. */
const char *app_why_no_past(const struct app *app, const struct view_type *type);
/* The view that the user has opened. view_no_past is visible in its place while it has no past. */
const struct view_type *app_opened_view(const struct app *app);
/* Parses a revision, which may have commas as on the screen. Returns 0 if the text is not a number. */
int64_t app_parse_revision(struct bytes text);
/* Runs `revert`, which shows what it would change and asks, to give a key or a prefix its values of `revision`. */
void app_restore(struct app *app, struct bytes key, bool is_prefix, int64_t revision);
/* Returns the cluster's past. If `since` has changed, reads the timeline again from then up to now, and frees
 * the previous one. Returns NULL for a recording and for stored data. */
const struct app_history *app_history(const struct app *app, int64_t since);
struct value_options app_values(const struct app *app);
bool app_file_exists(const struct app *app, const char *path);
struct app_identity app_identity(const struct app *app);
struct error *app_read_contexts(const struct app *app, struct contexts *contexts, struct arena *arena)
    __attribute__((warn_unused_result));
/* For a binding: asks for a user and the password, and logs in. */
void app_log_in(struct view *view, struct app *app);
/* Logs in as `user`, and asks only for the password. */
void app_log_in_as(struct app *app, const char *user);
bool app_has_editor(const struct app *app);
const struct glyphs *app_glyphs(const struct app *app);
struct stream_list *app_streams(struct app *app);
const struct feed_source *app_feeds(const struct app *app);
struct view *app_view(struct app *app, const struct view_type *type);
/* Whether the view works with the source of data, wherever the time cursor is. */
bool app_can_show(const struct app *app, const struct view_type *type);
/* Whether the visible view needs the members' disks tested (view_type.tests_disks). */
bool app_tests_disks(const struct app *app);
/* Whether there is a cluster to run commands on. */
bool app_accepts_commands(const struct app *app);
/* Opens the view in its current state. app_leave then returns to the view and position that were visible
 * before. */
void app_open(struct app *app, const struct view_type *type);
/* Like app_open, but also moves the view to `place`. */
void app_follow(struct app *app, struct place place);
void app_leave(struct app *app);
/* Whether the view is shown, or app_leave will return to it. */
bool app_has_open(const struct app *app, const struct view_type *type);
/* Opens the view and forgets the way back, except to the home view. Selecting a tab does this. */
void app_switch(struct app *app, const struct view_type *type);
/* Returns the visible view's position: its scope and selected row. */
struct place app_place(const struct app *app);
/* Does what this key does in the visible view. */
void app_press(struct app *app, uint32_t key);
/* Runs an etcdctl command line. The result of a command that writes appears in the status line; other output
 * goes to the pager. A command that may take long runs concurrently with others (runner.h), and a panel shows
 * its progress. */
void app_command(struct app *app, const char *line);
/* returns false, with a message, if the job cannot start */
bool app_run(struct app *app, const struct app_job *job);
/* For app_job.then: adds to the output of the command that has ended. */
void app_command_output(struct app *app, struct bytes text);
/* The commands that are running, and those that have run. */
const struct run_log *app_runs(const struct app *app);
/* The run that Ctrl-C stops: the one shown in the pager, or else the newest active one; or NULL. */
struct run *app_foremost_run(const struct app *app);
/* Does nothing if the run has ended. Accepts NULL. */
void app_stop_run(struct app *app, struct run *run);
/* Opens a page with the run's output. */
void app_show_run(struct app *app, struct run *run);
/* Adds a line to those that Up recalls on the command line, unless it may hold a password. */
void app_remember_command(struct app *app, const char *line);
/* Opens the command line with this text in it. */
void app_begin_command(struct app *app, struct bytes text);
/* Returns a word for a command line, in quotes if it needs them. It is allocated in app_scratch. */
const char *app_word(struct app *app, struct bytes word);
/* The user's watch streams. app_watch opens the stream for this range, and makes it if there is none. */
void app_watch(struct app *app, struct bytes key, struct bytes range_end);
/* Opens an automatic stream for each readable range that has no stream, and selects the first. Returns false if no range
 * is known to be readable. */
bool app_watch_all(struct app *app);
/* Stops and resumes the automatic streams; call it at each refresh. Returns false if it has closed them, because the
 * permissions have changed. */
bool app_pace_streams(struct app *app);
struct place app_place_of_stream(const struct stream *stream, struct arena *arena);
/* The `why_not` callback of the bindings that open a stream. */
const char *app_why_not_watch(const struct view *view);
/* Opens the stream for a `watch` command line. Returns NULL after showing why the line is invalid. */
struct stream *app_watch_line(struct app *app, const char *line);
void app_unwatch(struct app *app, struct stream *stream);
/* Asks what to watch. The new stream replaces `replaced`, which may be NULL. */
void app_ask_for_stream(struct app *app, struct stream *replaced);
/* Asks for a file to save the stream to. Stops saving if it is being saved. */
void app_save_stream(struct app *app, struct stream *stream);
/* Shows a text in the status line, until the next key. A MODEL_NOTE also disappears after a few seconds. */
void app_message(struct app *app, enum model_severity severity, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Shows the error in the status line, and frees it. Returns true if there is no error. */
bool app_succeeds(struct app *app, enum model_severity severity, struct error *error);
/* Copies the text to the terminal's clipboard. The status line then says "copied" followed by the formatted
 * description, or why nothing was copied. */
void app_copy(struct app *app, struct bytes text, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Stores a setting for the next run. NULL restores the default. */
void app_save_setting(struct app *app, const char *name, const char *value);
/* Asks for the fields, one after the other. `done` gets an answer for each, and is not called if the user cancels. */
void app_prompt(struct app *app, const struct app_field *fields, size_t count,
                void (*done)(struct view *view, struct app *app, const char *const *answers));
/* For LIST_EDIT: lets the user choose among the view's bindings with BINDING_EDITS. */
void app_offer_edits(struct view *view, struct app *app);
/* Whether the view is shown and the user is not typing or answering something else. */
bool app_may_ask(const struct app *app, const struct view *view);
/* Asks for y or n. `yes` is called only after y. */
void app_ask(struct app *app, void (*yes)(struct view *view, struct app *app), const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Asks the user to confirm an operation on `number` items by typing that number, and then calls `yes`. For a
 * single item it asks for y or n, like app_ask. */
void app_ask_number(struct app *app, void (*yes)(struct view *view, struct app *app), int64_t number,
                    const char *question);

#endif
