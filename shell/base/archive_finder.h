/* archive_finder: finds the backup archive that has a revision which the cluster has compacted, and opens it. --at and
 * etcdtop's time cursor use it.
 *
 * A member's --backup-dir is taken from its process on this host, or else from the member itself. The files are read
 * with this process's privileges, so nobody sees more than `--from` would show them.
 *
 * A path proves nothing, and neither does a cluster id, which is the same for clusters that were set up alike. So a
 * series (archive/format/series.h) is used only if it agrees with the cluster on the latest writes that it should have,
 * and on when the revision was made. A series that a newer one follows may be a history that a restore has abandoned,
 * so it must also share a write at or after the revision.
 *
 * Finding blocks, for as long as it takes to restore a database. Any thread may do it.
 */
#ifndef SHELL_BASE_ARCHIVE_FINDER_H
#define SHELL_BASE_ARCHIVE_FINDER_H

#include "client/blocking.h"

struct source;

struct archive_search {
    int64_t revision;
    struct bytes key, range_end; /* keys that the cluster lets the user read, as in a RangeRequest */
    const char *host_root;       /* for host_init */
    /* Makes a call to the cluster and waits for it. Returns the response in `arena`, or sets *code and returns NULL. */
    const void *(*ask)(void *context, enum client_rpc rpc, const ProtobufCMessage *request,
                       const struct client_call_options *options, struct arena *arena, enum grpc_code *code);
    void *context;
};

/* Zero-initialised, it is closed. */
struct found_archive {
    struct source *source;
    struct blocking_client *client; /* reads the source */
    char *directory;
    int64_t shared_revision; /* up to this revision, the archive is known to have the cluster's history */
};

/* Fails with ERROR_NOT_FOUND if no member keeps an archive. Any other error names the directories and their hosts, in
 * words that can follow "the revision is compacted; ". */
struct error *archive_find(const struct archive_search *search, struct found_archive *archive)
    __attribute__((warn_unused_result));
void found_archive_close(struct found_archive *archive);

#endif
