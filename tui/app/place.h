/* place: names an object, such as a key or a lease, together with the view that shows it.
 *
 * A reference in a pane is a place, and so is each step of the trail that q goes back along. A view tells where it is
 * (view_type.where), and can be sent to a place (view_type.go). A place borrows its bytes. */
#ifndef TUI_APP_PLACE_H
#define TUI_APP_PLACE_H

#include "base/arena.h"

struct model_finding;
struct view_type;

struct place {
    const struct view_type *view; /* NULL: nowhere */
    struct bytes scope;           /* what the view is limited to, such as a prefix; may be empty */
    struct bytes id;              /* of the selected row; empty: the first one */
    size_t top;        /* the first visible row; the view corrects it if that hides the selected one */
    bool is_prefix;    /* the row stands for all keys that begin with its id */
    struct bytes memo; /* any further state that the view needs to return here, in the view's own format */
};

struct place place_copy(struct place place, struct arena *arena);

/* The places of objects. A lease's id is its 16 hexadecimal digits, and a member's is its serial in the model. */
struct place place_of_key(struct bytes key);
struct place place_of_prefix(struct bytes prefix);
struct place place_of_lease(int64_t id, struct arena *arena);
struct place place_of_member(uint64_t serial, struct arena *arena);
struct place place_of_finding(const struct model_finding *finding, struct arena *arena);
struct place place_of_client(const char *id);
/* The place of the row `id` in any list view. */
struct place place_in(const struct view_type *list, const char *id);

#endif
