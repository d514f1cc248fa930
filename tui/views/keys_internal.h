/* The state that the files of the keys view share: keys.c (browsing), keys_place.c (going to a key), keys_change.c
 * (changes), keys_deleted.c (finding a deleted key), keys_table.c (the tree as a table) and keys_pane.c (the details
 * of the selected row). */
#ifndef TUI_VIEWS_KEYS_INTERNAL_H
#define TUI_VIEWS_KEYS_INTERNAL_H

#include "shell/present/value_text.h"
#include "tui/app/app.h"
#include "tui/app/frame.h"
#include "tui/data/deletion.h"
#include "tui/data/key_changes.h"
#include "tui/data/key_detail.h"
#include "tui/data/key_sizes.h"
#include "tui/data/keyspace.h"
#include "tui/data/last_deletion.h"
#include "tui/data/lease_times.h"
#include "tui/views/value_pane.h"

enum { KEYS_MARKED_MAX = DELETION_RANGES_MAX };

enum keys_column { KEYS_NAME, KEYS_LEASE, KEYS_SIZE, KEYS_COUNT, KEYS_SINCE, KEYS_COLUMNS };

/* A row to select as soon as it is listed. Until then, no other row is selected. */
struct keys_wanted {
    struct buf path; /* the row's key or prefix; empty: no row is wanted */
    bool is_directory;
    bool is_missing;    /* the listing is complete, and does not have the row */
    bool may_narrow;    /* the path may become the tree's root if too many rows come before it */
    size_t rows_before; /* the number of rows when the wait began */
};

struct keys_view {
    struct view view;
    struct keyspace *keyspace;
    struct selection rows;
    struct key_detail detail;
    struct key_changes changes; /* since the revision that the tree shows; that is 0 in the present */
    bool is_archived;           /* the tree at that revision comes from the backup archive */
    struct last_deletion deleted;
    struct lease_times leases;
    struct value_pane lines;
    bool focus_value, with_history;
    struct value_options values; /* as on the command line, except that managed fields can be toggled */
    struct buf revealed;         /* the key whose Secret is shown, as long as it stays selected */
    size_t version;              /* the index of the selected version in the history; 0: the current one */
    uint64_t access_generation;  /* identifies the user's permissions when the tree was listed */
    bool wants_sizes;
    int64_t listed, listed_revision; /* the time and revision at which the tree was last requested */
    bool has_moved;                  /* the selection has moved since the last page was loaded */
    /* a key press that waits until the selected key's value has been read; INPUT_NONE: none */
    uint32_t early_key;

    /* The key that a question or a command is about, and its revision as the user has seen it. */
    struct buf change_key;
    int64_t change_revision;
    struct buf unsaved[3]; /* the key, value and TTL typed to add a key, kept until the put succeeds */
    int64_t new_lease;     /* the lease that was granted for that TTL; 0: none */
    /* The value typed to edit change_key at change_revision. It is kept for a retry if the edit fails. */
    struct buf unsaved_edit;
    bool changes_prefix;
    struct deletion deletion;
    bool deletes_marked;
    struct buf export_operands; /* what `export` is to save, while the user types the name of the file */

    /* The prefix that the user has opened. Searches cover this whole prefix, even if the tree's root is a
     * longer one. */
    struct buf prefix;
    struct keys_wanted wanted;
    size_t restored_top; /* the first visible row after coming back, until the user moves; 0: none */
    /* a link from another view has set the prefix, so q goes back instead of showing all keys */
    bool is_prefix_given;
    bool has_been_sent; /* keys_go has set a place, and the view's `enter` callback has not run since */

    /* The layout. */
    struct frame frame;
    struct pane pane;
    struct panel value_area;
    int widths[KEYS_COLUMNS]; /* 0: empty column. Between resets they only grow, to avoid jumps */
};

static inline struct keys_view *keys_of(struct view *view)
{
    return (struct keys_view *)view;
}

static inline bool keys_shows_past(const struct keys_view *keys)
{
    return keys->changes.revision != 0;
}

/* The selected key or directory; NULL on "more", on an error line, and while a wanted row is not listed. */
struct key_node *keys_selected_node(const struct keys_view *keys);
/* Whether the tree has no key or directory. */
bool keys_is_empty(const struct keys_view *keys);
struct completeness keys_completeness(const struct view *view, const struct model *model);
struct key_sizes *keys_sizes(const struct keys_view *keys);

struct value_options keys_value_options(const struct keys_view *keys);
struct lease_time keys_lease_time(const struct keys_view *keys, int64_t lease);
/* Whether the cursor keys currently select a version in the key's history, instead of a row. */
bool keys_picks_version(const struct keys_view *keys);
/* Postpones an action that needs the selected key's value. If the value is still being read, returns true,
 * and the key press `key` is repeated once it has arrived. */
bool keys_defers(struct keys_view *keys, uint32_t key);

/* ---- keys_place.c ---- */

/* Lists the keys anew if the time cursor has moved, and keeps the selection. */
void keys_follow_cursor(struct keys_view *keys);
void keys_open_prefix(struct keys_view *keys, struct bytes prefix);
/* Shows all of the open prefix again, if the tree has been narrowed to a wanted key. */
void keys_end_narrowing(struct keys_view *keys);
void keys_want(struct keys_view *keys, struct bytes path, bool is_directory, bool may_narrow);
/* Ends any search, and selects this key. */
void keys_show(struct view *view, struct bytes key);
/* Stops waiting for the wanted row, because the user has selected another. */
void keys_forget_place(struct keys_view *keys);
/* Opens and loads the directories that lead to the wanted row, and selects the row once it is listed. Call
 * this at each layout. */
void keys_approach_wanted(struct keys_view *keys);
struct place keys_where(const struct view *view);
void keys_go(struct view *view, struct app *app, struct place place);

/* ---- keys_change.c: actions, and why they cannot run ---- */

const char *keys_why_no_row(const struct view *view);
const char *keys_why_no_value(const struct view *view);
const char *keys_why_not_edit(const struct view *view);
const char *keys_why_not_delete(const struct view *view);
const char *keys_why_not_revert(const struct view *view);
void keys_add(struct view *view, struct app *app);
void keys_edit(struct view *view, struct app *app);
void keys_revert(struct view *view, struct app *app);
void keys_delete(struct view *view, struct app *app);
void keys_export(struct view *view, struct app *app);
const char *keys_why_not_export(const struct view *view);
void keys_rename(struct view *view, struct app *app);
void keys_duplicate(struct view *view, struct app *app);
/* Handles the count of one range of keys->deletion. After the last one, asks the user to confirm. */
void keys_handle_count(struct keys_view *keys, const struct key_answer *answer);

/* ---- keys_deleted.c ---- */

/* Starts or ends the search for a deleted key, as the view needs it. Call this at each layout. */
void keys_follow_deleted(struct keys_view *keys);
/* Whether keys_search_deleted has something to look for, and has not begun to. */
bool keys_may_search_deleted(const struct keys_view *keys);
void keys_search_deleted(struct keys_view *keys);
/* Whether keys->deleted has a key that the user is looking for. */
bool keys_has_found_deleted(const struct keys_view *keys);
/* Returns sentences about that search, in app_scratch; "" if nothing is sought. */
const char *keys_deleted_text(const struct keys_view *keys);

/* ---- keys_table.c ---- */

/* Widens the columns to fit `height` rows around the selected one, and returns the width that the table
 * needs. */
int keys_measure_table(struct keys_view *keys, size_t height);
/* Appends what has happened to the node since the time cursor. */
void keys_write_since(const struct keys_view *keys, const struct key_node *node, struct buf *out);
/* Appends the texts of the node's cells; see keyspace_set_row_writer. */
void keys_write_row(void *keys, const struct key_node *node, struct buf *out);
void keys_draw_table(const struct keys_view *keys, const struct model *model, struct canvas *canvas);

/* ---- keys_pane.c ---- */

/* The lease of the selected key; 0: none. */
int64_t keys_selected_lease(const struct keys_view *keys);
/* Updates keys->lines, the formatted value, from the latest data in keys->detail. */
void keys_update_value(struct keys_view *keys);
/* Fills the pane with details of the selected row, and divides `body` among the table, the pane, and the
 * value inside the pane. */
void keys_layout_frame(struct keys_view *keys, struct panel body, int table_width);
/* Moves the focus to the pane's references or, if it has none, to the value. */
void keys_enter_pane(struct keys_view *keys);
void keys_draw_pane(const struct keys_view *keys, struct canvas *canvas);

#endif
