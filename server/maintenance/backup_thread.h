/* backup_thread: writes one full backup, or finds the newest one, on a thread of its own.
 *
 * --backup-dir is often on another machine, and a system call there may never return. So the thread belongs to no pool,
 * and nobody has to wait for it. It has its own copy of its settings, and its owner can cut it off from the callbacks and
 * the database at any time.
 *
 * Call all functions from the owner's thread.
 */
#ifndef SERVER_MAINTENANCE_BACKUP_THREAD_H
#define SERVER_MAINTENANCE_BACKUP_THREAD_H

#include "archive/retain/full_backup.h"
#include "backend/backend.h"

struct backup_thread;

struct backup_thread_config {
    /* Describes the backup to make. The directory's path is copied. The reserve of free space applies only if
     * the directory shares a disk with the data or the WAL. The thread fills in the series and the
     * position. */
    struct full_backup backup;
    const char *data_directory, *wal_directory, *member_directory; /* copied */
    struct backend *backend;
    /* Both callbacks run on the new thread and must not block. `goes_on` is called whenever the work has made
     * progress, and may return false to cancel it. `ended` is called when the work is over. */
    bool (*goes_on)(void *context);
    void (*ended)(void *context);
    void *context;
};

/* Starts a thread that finds the cluster's newest backup. Its time is returned in backup_made.at. */
struct error *backup_thread_find_newest(const struct backup_thread_config *config,
                                        struct backup_thread **thread) __attribute__((warn_unused_result));
/* Starts a thread that backs up what the backend has committed by now. */
struct error *backup_thread_make(const struct backup_thread_config *config, struct backup_thread **thread)
    __attribute__((warn_unused_result));

/* Cancels the backup without waiting, and releases its view of the database, so that pages can be reused. The
 * thread stops with an error at its next step, and still calls config.ended. */
void backup_thread_cancel(struct backup_thread *thread);
/* Waits for at most `timeout` nanoseconds. Returns whether the thread has ended. */
bool backup_thread_wait(struct backup_thread *thread, int64_t timeout);
/* Frees the thread and returns the result of its work. Call it after config.ended. `loss` may be NULL. */
struct error *backup_thread_finish(struct backup_thread *thread, struct backup_made *made,
                                   struct retention_loss *loss) __attribute__((warn_unused_result));
/* Cancels the work without waiting for the thread to exit. Afterwards the thread uses neither the callbacks
 * nor the backend. */
void backup_thread_abandon(struct backup_thread *thread);

#endif
