/* fetch: downloads the flight recorders of running members into a `struct recorder_data`. All members are asked at once,
 * each piece by piece through the RPC of proto/flight.proto. */
#ifndef TOOLS_PLAYBACK_FETCH_H
#define TOOLS_PLAYBACK_FETCH_H

#include "tools/playback/recorder_data.h"
#include "tools/triage/collect/model.h"

struct client;
struct examination;
struct flight_fetch;

/* The callbacks of a fetch. Either may be NULL. */
struct flight_fetch_handler {
    void *context;
    /* Reports that a member's recording is missing or, with `is_partial`, that only a part was readable. Called at
     * most once per member. `why` is for display, and does not name the member. */
    void (*on_lack)(void *context, const struct model_member *member, bool is_partial, const char *why);
    void (*on_done)(void *context); /* called after the fetch has been freed */
};

/* Asks all members of the model at once, on the client's loop. Everything but the handler is borrowed until on_done.
 * A span whose end is 0 reaches to now. Returns NULL, without on_done, if no member can be asked. */
struct flight_fetch *flight_fetch_start(struct recorder_data *recorders, struct client *client,
                                        const struct model *model, struct span span,
                                        const struct flight_fetch_handler *handler);
/* Cancels a fetch, which may be NULL. Afterwards the fetch uses nothing that it has borrowed, and does not
 * call the handler. */
void flight_fetch_cancel(struct flight_fetch *fetch);

/* A blocking fetch from `since` to now, for use after examine_look. At the monotonic `deadline` it returns false,
 * and keeps what has arrived. It does not call on_done. */
bool flight_fetch_examined(struct recorder_data *recorders, struct examination *examination, int64_t since,
                           int64_t deadline, const struct flight_fetch_handler *handler);

#endif
