/* archive_reader: answers requests for keys from the backup archive (shell/base/archive_finder.h), after the cluster has
 * refused them because their revision is compacted. The cluster checks permissions first, so the user may read these keys.
 *
 * Opening an archive takes long, and its disk may hang. So a detached thread does all the reading, and nobody waits for
 * it. Call these functions on the event loop's thread, which also runs the handler. */
#ifndef TUI_ARCHIVE_READER_H
#define TUI_ARCHIVE_READER_H

#include "client/client.h"
#include "net/loop.h"
#include "tui/data/key_request.h"

#include "rpc.pb-c.h"

struct archive_reader;

typedef void archive_answer_fn(void *context, const struct key_answer *answer);

/* `client` is the cluster's, and is borrowed. `host_root` is for host_init, and is copied. */
struct archive_reader *archive_reader_new(struct loop *loop, struct client *client, const char *host_root,
                                          archive_answer_fn *on_answer, void *context)
    __attribute__((returns_nonnull, warn_unused_result));
/* After this call, the handler is not called and the client is not used. Call it before client_free. */
void archive_reader_close(struct archive_reader *reader);
/* Call this after client_free. It does not wait for a busy thread. */
void archive_reader_free(struct archive_reader *reader);

/* Sets the revision of the time cursor. An archive is sought only for that revision, but then answers for the others that
 * it has, too. 0 stands for the present, and closes the archive. */
void archive_reader_set_cursor(struct archive_reader *reader, int64_t revision);
/* Takes over a range that has got the answer `refusal`, and answers it later. Returns false if it does not. */
bool archive_reader_take(struct archive_reader *reader, const Etcdserverpb__RangeRequest *range,
                         const struct key_answer *refusal);

#endif
