/* rewind: takes the app back in time, with what the members' flight recorders have kept (tools/playback/flights.h). That comes
 * from files, or is fetched from the cluster as far as it is needed. Times are nanoseconds since 1970. */
#ifndef TUI_REWIND_H
#define TUI_REWIND_H

#include "tui/app/app.h"

struct client;
struct rewind;

/* All is borrowed. `on_change` is called when something has arrived that needs a new frame. */
struct rewind *rewind_of_cluster(struct app *app, struct client *client, struct model *present,
                                 void (*on_change)(void *context), void *context)
    __attribute__((returns_nonnull, warn_unused_result));
/* Borrows what the history points to, and goes to the last recorded second. */
struct rewind *rewind_of_files(struct app *app, const struct app_history *history)
    __attribute__((returns_nonnull, warn_unused_result));
/* Returns the app to the present. Accepts NULL. */
void rewind_free(struct rewind *rewind);

/* Call it after each refresh of the present. Once the members are known, it fills the charts with the time before. */
void rewind_fill_charts(struct rewind *rewind);
/* For app_edges.go_back and app_edges.history. */
void rewind_go(struct rewind *rewind, int64_t wall, int64_t step);
const struct app_history *rewind_history(struct rewind *rewind, int64_t since)
    __attribute__((returns_nonnull));

#endif
