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
    struct lease_clients clients; /* of the selected lease */
    struct lock_table locks;      /* that it holds or waits for */
    int64_t sought; /* a lease that a reference has led to, and that the model does not list; or 0 */
    bool is_filtered;
    /* What is being attached. The user may go on to other rows while the cluster is asked about the key. */
    struct buf key; /* quoted */
    uint64_t attaches_to;
};

static inline struct leases *leases_of(struct view *view)
{
    return (struct leases *)view;
}

enum { LEASES_BINDING_COUNT = 9 };
extern const struct binding leases_bindings[LEASES_BINDING_COUNT];

#endif
