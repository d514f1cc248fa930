/* The state that the files of the keys view share: keys.c (browsing), keys_change.c (changes) and keys_draw.c. */
#ifndef TUI_VIEWS_KEYS_INTERNAL_H
#define TUI_VIEWS_KEYS_INTERNAL_H

#include "shell/present/value_text.h"
#include "tui/app/app.h"
#include "tui/data/deletion.h"
#include "tui/data/key_detail.h"
#include "tui/data/key_sizes.h"
#include "tui/data/keyspace.h"
#include "tui/views/value_pane.h"

enum { KEYS_HEADER = 2, KEYS_MARKED_MAX = DELETION_RANGES_MAX };

struct keys_view {
    struct view view;
    struct keyspace *keyspace;
    struct selection rows;
    struct key_detail detail;
    struct value_pane lines;
    struct buf facts; /* lines of metadata about the selected key */
    int pane_header;  /* the number of rows above the value */
    bool focus_value, with_history;
    struct value_options values; /* as on the command line, except that managed fields can be toggled */
    struct buf revealed;         /* the key whose Secret is shown, as long as it stays selected */
    size_t version;              /* the index of the selected version in the history; 0: the current one */
    uint64_t access_generation;  /* identifies the permissions with which the tree was listed */
    bool wants_sizes;
    int64_t listed, listed_revision;      /* the time and revision at which the tree was last requested */
    bool has_moved;                       /* the selection has moved since the last page was loaded */
    int tree_width, value_x, value_width; /* a width of 0: the pane is hidden */
    /* The key that a question or a command is about, and its revision as the user has seen it. */
    struct buf change_key;
    int64_t change_revision;
    struct buf unsaved[2]; /* the key and value typed to add a key, kept until the put succeeds */
    /* The value typed to edit change_key at change_revision. It is kept for a retry if the edit fails. */
    struct buf unsaved_edit;
    bool changes_prefix;
    struct deletion deletion;
    bool deletes_marked;
    /* The path to select as soon as it is loaded; empty: none. */
    struct buf wanted;
    bool wants_directory;
    bool may_narrow; /* `wanted` may become the tree's root if too many keys come before it */
    /* The prefix that the user has opened. Searches cover all of it, even if the tree is narrower. */
    struct buf prefix;
    size_t wanted_rounds; /* how often more rows were loaded to find `wanted` */
};

static inline struct keys_view *keys_of(struct view *view)
{
    return (struct keys_view *)view;
}

/* The selected key or directory; NULL on "more" and on an error line. */
struct key_node *keys_selected_node(const struct keys_view *keys);
/* Whether the tree has no key or directory. */
bool keys_is_empty(const struct keys_view *keys);
struct completeness keys_completeness(const struct view *view, const struct model *model);
struct key_sizes *keys_sizes(const struct keys_view *keys);

/* The actions of the view's key bindings, in keys_change.c. */
void keys_add(struct view *view, struct app *app);
void keys_edit(struct view *view, struct app *app);
void keys_revert(struct view *view, struct app *app);
void keys_delete(struct view *view, struct app *app);
void keys_rename(struct view *view, struct app *app);
void keys_duplicate(struct view *view, struct app *app);
/* Takes the count of one range of keys->deletion. After the last one, asks the user to confirm. */
void keys_take_count(struct keys_view *keys, const struct key_answer *answer);

void keys_draw(const struct view *view, const struct model *model, struct canvas *canvas);

#endif
