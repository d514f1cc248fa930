/* region: one block of memory that holds the whole simulated cluster, so that a copy of the block is a checkpoint.
 *
 * The linker redirects malloc and its relatives here (LAB_HOOKS in module.am). Between region_enter and region_leave,
 * they allocate in the region. Clearing or loading the region discards those allocations, so nothing in it may own
 * memory outside. The node must therefore not let the C library allocate for it, as strdup does. Only one thread may
 * use the region. */
#ifndef TUI_LAB_STAGE_MEMORY_H
#define TUI_LAB_STAGE_MEMORY_H

#include "base/buf.h"
#include "base/error.h"

/* Discards all allocations in the region. */
void stage_memory_clear(void);
/* Returns whether the region was entered already; pass that to region_leave. */
bool stage_memory_enter(void);
void stage_memory_leave(bool was_inside);
/* Moves an error out of the region, after leaving it. Accepts NULL. */
struct error *stage_memory_take_error(struct error *error);

/* Copy the region to and from a checkpoint. Call these only outside region_enter and region_leave. */
void stage_memory_save(struct buf *image);
void stage_memory_load(const struct buf *image);

#endif
