/* leases: what the list of leases (leases.c) shares with its actions (leases_change.c). */
#ifndef TUI_VIEWS_LEASES_H
#define TUI_VIEWS_LEASES_H

#include "tui/app/list.h"
#include "tui/data/lease_clients.h"
#include "tui/data/lease_table.h"
#include "tui/data/lock_table.h"

struct leases {
    struct list list;
    struct lease_table table;
    struct lease_clients clients; /* looks up the clients behind the visible leases */
    struct lock_table locks;      /* the locks that the selected lease holds or waits for */
    /* the id of a lease that the user followed a link to, but the model does not list; 0: none */
    int64_t sought;
    bool is_filtered;
    /* The key that is being attached, and its lease. They are saved because the user may select other rows
     * while we check whether the key exists. */
    struct buf key; /* quoted for a command line */
    uint64_t attaches_to;
};

static inline struct leases *leases_of(struct view *view)
{
    return (struct leases *)view;
}

enum { LEASES_BINDING_COUNT = 9 };
extern const struct binding leases_bindings[LEASES_BINDING_COUNT];

#endif
