/* feed_client: runs the cluster watches that fill feeds (watch_feed.h), and reopens them at another member if one dies.
 *
 * It has a client of its own, so that a flood of events does not delay the requests of other views. It handles events
 * only for a share of the time, so that the screen stays responsive. The rest waits at the server, and nothing is
 * lost. */
#ifndef TUI_DATA_FEED_CLIENT_H
#define TUI_DATA_FEED_CLIENT_H

#include "client/client.h"
#include "net/loop.h"
#include "tui/data/route.h"
#include "tui/data/watch_feed.h"

struct feed_client;

/* Returns which permission the feed's watch lacks, or NULL if that is not known. */
typedef const char *feed_denial_fn(void *context, const struct feed *feed, struct arena *arena);

/* `options` is borrowed. `on_change` is called whenever a feed has changed, which can be very often. */
struct feed_client *feed_client_new(struct loop *loop, const struct client_options *options,
                                    feed_denial_fn *explain, void (*on_change)(void *context), void *context)
    __attribute__((returns_nonnull, warn_unused_result));
/* Ends all watches; no feed changes afterwards. Accepts NULL. */
void feed_client_free(struct feed_client *feeds);

/* Starts the feed's watch, for feed_source.start. The feed is borrowed until feed_client_drop. */
void feed_client_add(struct feed_client *feeds, struct feed *feed, const struct route *route);
/* Stops the feed's watch, for feed_source.stop. */
void feed_client_drop(struct feed *feed);
/* Moves all watches to the endpoints of this route. */
void feed_client_set_route(struct feed_client *feeds, const struct route *route);

#endif
