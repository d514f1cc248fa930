/* rewind: moves the app's time cursor. For a moment it finds the revision at which the keys are read, and builds a
 * model from the members' flight recorders (tools/playback/recorder_data.h). Their data comes from files, or is fetched
 * from the cluster as needed. Times are nanoseconds since 1970. */
#ifndef TUI_REWIND_H
#define TUI_REWIND_H

#include "tui/app/app.h"

struct answer;
struct client;
struct rewind;

/* Creates a rewind that fetches flight recorder data from a live cluster. The arguments are borrowed.
 * `on_change` is called when new data needs a redraw. */
struct rewind *rewind_of_cluster(struct app *app, struct client *client, struct model *present,
                                 void (*on_change)(void *context), void *context)
    __attribute__((returns_nonnull, warn_unused_result));
/* Like rewind_of_cluster, for stored data, which has a history of keys but no flight recorders. */
struct rewind *rewind_of_stored(struct app *app, struct client *client, struct model *present,
                                void (*on_change)(void *context), void *context)
    __attribute__((returns_nonnull, warn_unused_result));
/* Uses a history that was read from files, and goes to its last recorded second. The history's data is borrowed. */
struct rewind *rewind_of_files(struct app *app, const struct app_history *history)
    __attribute__((returns_nonnull, warn_unused_result));
/* Frees the rewind, and returns the app to the present. Accepts NULL. */
void rewind_free(struct rewind *rewind);

/* Call this for each answer of the collector. A member that is gone later can then still be shown as it was. */
void rewind_note_answer(struct rewind *rewind, const struct answer *answer);
/* Call this after each refresh. Once the members are known, it fills the charts with data from before etcdtop
 * started. */
void rewind_fill_charts(struct rewind *rewind);
/* Shows the cluster as it was at the moment, with `step` between the points of its charts; step 0
 * chooses one. Implements app_edges.go_back. */
void rewind_go(struct rewind *rewind, struct app_moment moment, int64_t step);
/* Returns the history for the timeline since the time `since`, and starts to fetch it if needed. Implements
 * app_edges.history. */
const struct app_history *rewind_history(struct rewind *rewind, int64_t since)
    __attribute__((returns_nonnull));

#endif
