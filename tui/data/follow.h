/* follow: fills streams (stream.h) from the cluster and writes them to files.
 *
 * It uses its own client, so that a flood of events does not delay the requests of the other views. It reads
 * only for a share of the time, so that a flood does not slow down the screen. The rest waits at the server
 * and nothing is lost. If a member dies, the client continues at another one after the last revision seen. */
#ifndef TUI_DATA_FOLLOW_H
#define TUI_DATA_FOLLOW_H

#include "client/client.h"
#include "net/loop.h"
#include "tui/data/route.h"
#include "tui/data/stream.h"

struct follower;

/* The options are borrowed. on_news is called often, whenever streams have changed. */
struct follower *follower_new(struct loop *loop, const struct client_options *options,
                              void (*on_news)(void *context), void *context)
    __attribute__((returns_nonnull, warn_unused_result));
/* After this call no stream changes. Accepts NULL. */
void follower_free(struct follower *follower);

/* Fills the stream, which is borrowed until it is dropped. */
void follower_add(struct follower *follower, struct stream *stream, const struct route *route);
/* Watches continue on this route, after the last revision seen. */
void follower_set_route(struct follower *follower, const struct route *route);
void follower_drop(struct follower *follower, struct stream *stream);
/* Appends the stream's present and future events to a file, one JSON object per line. NULL stops saving. */
struct error *follower_save(struct follower *follower, struct stream *stream, const char *path)
    __attribute__((warn_unused_result));

#endif
