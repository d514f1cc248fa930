/* flight_recorder: the member's flight recorder. src/tools/playback reads what it keeps.
 *
 *     server/sampler.h ───────┐
 *     the log (log_events.h) ─┴─▶ queue ─▶ the recorder's thread ─▶ flight/writer.h ─▶ member/flight/
 *
 * Only that thread touches the disk, also for readers. While the disk hangs, the queue keeps every second for some
 * minutes, and then fewer. A process has one recorder, as it has one log. Any thread. */
#ifndef SERVER_RECORDER_FLIGHT_RECORDER_H
#define SERVER_RECORDER_FLIGHT_RECORDER_H

#include "base/log.h"
#include "flight/writer.h"

#include <sys/queue.h>

/* Returns a logger that queues events, whatever the level of `log`, and passes records on to it. It stays usable after
 * flight_recorder_close. With a fatal record it waits like flight_recorder_close. */
const struct logger *flight_recorder_open(const struct logger *log) __attribute__((returns_nonnull));
/* Queues events without a line in the log. */
extern const struct logger flight_recorder_unlogged;
/* Call it once the data directory may be changed. Returns false if the recorder is closed, or gets no thread. */
bool flight_recorder_start(const char *member_folder, const Cetcdpb__FlightHead *head);
/* Gives the thread half a second to write the queue, and no time if its disk has been hanging for that long. */
void flight_recorder_close(void);

/* Events get the wall clock's time less so many nanoseconds. */
void flight_recorder_set_clock_ahead(int64_t ahead);
/* Takes over the arena, in which the entry's message lies. */
void flight_recorder_add(const struct flight_entry *entry, struct arena *arena);

struct flight_recorder_read {
    Cetcdpb__FlightReadRequest request;
    void (*done)(struct flight_recorder_read *read); /* on the recorder's thread; it may only post a task */
    Cetcdpb__FlightReadResponse *response;
    struct arena *arena; /* of the response; the caller frees it */
    TAILQ_ENTRY(flight_recorder_read) link;
};

/* Returns false if the recorder is off. */
bool flight_recorder_read(struct flight_recorder_read *read);
/* Returns false if it is too late, because `done` has been called. */
bool flight_recorder_withdraw(struct flight_recorder_read *read);

#endif
