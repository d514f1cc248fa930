/* shipper: the thread that copies finished backup files off the host, with the operator's command (ship_command.h).
 *
 * It looks for new files every second (ship_queue.h). After each failure the pause doubles, up to a minute. The directory
 * may hang, so nobody waits long for the thread.
 */
#ifndef ARCHIVE_SHIP_SHIPPER_H
#define ARCHIVE_SHIP_SHIPPER_H

#include "archive/ship/ship_command.h"
#include "base/metrics_writer.h"

struct shipper;

/* Called on the shipper's thread with the error when shipping begins to fail, and with NULL when it works again. */
typedef void shipper_status_fn(void *context, const char *trouble);

/* Starts the thread. Takes ownership of `command`, and copies the string `directory`. */
struct error *shipper_new(struct ship_command *command, const char *directory, shipper_status_fn *tell,
                          void *context, struct shipper **shipper) __attribute__((warn_unused_result));
/* Ships the pending files for a few seconds at most, then frees the shipper. `tell` is not called afterwards.
 * Accepts NULL. */
void shipper_free(struct shipper *shipper);

/* Writes the metrics about shipping. Any thread may call this. `shipper` may be NULL. */
void shipper_write_metrics(struct shipper *shipper, struct metrics_writer *writer);

#endif
