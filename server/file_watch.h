/* file_watch: notices within a second that the member's files were deleted, moved, replaced or unmounted, and tells the
 * node, which then acknowledges no writes (node/lost_files.h). It also notices when the same files are back.
 *
 * It compares what the paths lead to with what the process has open, on libuv's pool. The write path does nothing for it.
 */
#ifndef SERVER_FILE_WATCH_H
#define SERVER_FILE_WATCH_H

#include <stdbool.h>

struct file_watch;
struct server;
struct wal;

/* Call it once the member's folders exist, and before the engine starts. The watch is in the server's arena. */
struct file_watch *file_watch_start(struct server *server, struct wal *wal) __attribute__((returns_nonnull));
/* Waits for a check in progress. Call it on the control loop, before the engine stops. */
void file_watch_stop(struct file_watch *watch);
/* For member_options.is_in_place: looks at the folders now. `context` is the server. Any thread. */
bool file_watch_is_in_place(void *context);

#endif
