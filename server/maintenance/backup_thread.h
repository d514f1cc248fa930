/* backup_thread: does one piece of work in the directory of backups, on a thread of its own.
 *
 * That directory is often on another machine, and a call to it may never return. So the thread is none of a
 * pool, and nobody has to wait for it: it has its own copy of all that it needs, and reaches its owner and
 * the database only through a connection that the owner can cut at any time.
 *
 * The functions are for the owner's thread.
 */
#ifndef SERVER_MAINTENANCE_BACKUP_THREAD_H
#define SERVER_MAINTENANCE_BACKUP_THREAD_H

#include "archive/retain/full_backup.h"
#include "backend/backend.h"

struct backup_thread;

struct backup_thread_config {
    /* Its directory is copied. Its reserve counts only on the disk of the data or the log. The thread sets its
     * series and position. */
    struct full_backup backup;
    const char *data_directory, *wal_directory, *member_directory; /* copied */
    struct backend *backend;
    /* These two run on the new thread and must not block. The first is called whenever the work has made
     * progress, and may return false to cancel it. */
    bool (*goes_on)(void *context);
    void (*ended)(void *context);
    void *context;
};

/* backup_look, for the cluster of the backend. The time is returned in backup_made.at. */
struct error *backup_thread_look(const struct backup_thread_config *config, struct backup_thread **thread)
    __attribute__((warn_unused_result));
/* full_backup_make, of what the backend has committed by now. */
struct error *backup_thread_make(const struct backup_thread_config *config, struct backup_thread **thread)
    __attribute__((warn_unused_result));

/* Ends the read transaction now. The work fails as soon as it can, and `ended` is still called. */
void backup_thread_cancel(struct backup_thread *thread);
/* Waits for at most `timeout` nanoseconds. Returns true if `ended` has been called. */
bool backup_thread_wait(struct backup_thread *thread, int64_t timeout);
/* After `ended`: frees the thread and returns the result of its work. `loss` may be NULL. */
struct error *backup_thread_finish(struct backup_thread *thread, struct backup_made *made,
                                   struct retention_loss *loss) __attribute__((warn_unused_result));
/* Cancels the work and leaves the thread to itself. It uses neither callbacks nor backend any more. */
void backup_thread_abandon(struct backup_thread *thread);

#endif
