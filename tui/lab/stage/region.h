/* region: one block of memory that holds the whole simulated cluster, so that a copy of the block is a checkpoint.
 *
 * The linker redirects malloc and its relatives here (LAB_HOOKS in module.am). Between region_enter and region_leave,
 * they allocate in the region. Clearing or loading the region discards those allocations, so nothing in it may own
 * memory outside. The node must therefore not let the C library allocate for it, as strdup does. Only one thread may
 * use the region. */
#ifndef TUI_LAB_STAGE_REGION_H
#define TUI_LAB_STAGE_REGION_H

#include "base/buf.h"
#include "base/error.h"

/* Discards all allocations in the region. */
void region_clear(void);
/* Redirects allocations into the region. Returns whether they were redirected already; pass that to region_leave. */
bool region_enter(void);
void region_leave(bool was_inside);
/* Moves an error from the region to the normal heap. Call this after region_leave. Accepts NULL. */
struct error *region_take_error(struct error *error);

/* region_save copies the region into `image`, and region_load restores it from there. Do not call them
 * between region_enter and region_leave. */
void region_save(struct buf *image);
void region_load(const struct buf *image);

#endif
