/* flight_recorder: saves a sample of the member's metrics each second, and its important log events, in the data
 * directory. Tools play them back after an incident (src/tools/playback).
 *
 *     server/sampler.h ───────┐
 *     the log (log_events.h) ─┴─▶ queue ─▶ the recorder's thread ─▶ flight/writer.h ─▶ member/flight/
 *
 * The recorder's thread does all disk I/O, including reads. If the disk hangs, the queue keeps every sample for
 * some minutes, and then only one in 30. A process has one recorder, as it has one log. Any thread. */
#ifndef SERVER_RECORDER_FLIGHT_RECORDER_H
#define SERVER_RECORDER_FLIGHT_RECORDER_H

#include "base/log.h"
#include "flight/writer.h"

#include <sys/queue.h>

/* Returns a logger that records events, whatever the level of `log`, and passes all records on to `log`. After a
 * fatal record it waits briefly for the disk. It stays usable after flight_recorder_close. */
const struct logger *flight_recorder_open(const struct logger *log) __attribute__((returns_nonnull));
/* A logger that records events but writes nothing to the log. */
extern const struct logger flight_recorder_unlogged;
/* Starts the writer thread; call it once the data directory may be changed. Returns false if the recorder is closed
 * or the thread cannot start. */
bool flight_recorder_start(const char *member_folder, const Cetcdpb__FlightHead *head);
/* Stops the recorder and waits for the queue to be written. Gives up half a second after the current write
 * began. */
void flight_recorder_close(void);

/* Sets how many nanoseconds this host's clock is ahead of the cluster's. The times of events are corrected by that. */
void flight_recorder_set_clock_ahead(int64_t ahead);
/* Queues a sample or an event, and takes ownership of the arena that holds its message. */
void flight_recorder_add(const struct flight_entry *entry, struct arena *arena);

struct flight_recorder_read {
    Cetcdpb__FlightReadRequest request;
    void (*done)(struct flight_recorder_read *read); /* runs on the recorder's thread; may only post a task */
    Cetcdpb__FlightReadResponse *response;
    struct arena *arena; /* holds the response; the caller frees it */
    TAILQ_ENTRY(flight_recorder_read) link;
};

/* Queues a read of the recorded data. Returns false if the recorder is off. */
bool flight_recorder_read(struct flight_recorder_read *read);
/* Cancels a queued read. Returns false if `done` has already been called. */
bool flight_recorder_cancel_read(struct flight_recorder_read *read);

#endif
