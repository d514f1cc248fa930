/* replaced_cluster: which series of other cluster ids a restored cluster has taken the place of, so that they may expire.
 *
 * Equal data proves nothing, because many clusters may come from one snapshot. So `etcdutl restore` records which members
 * it replaces (member/past.h). Members that join later lack that record, so it is noted at once, as an empty file
 * restored-as-CLUSTER-STEADY in each series of those members' cluster and of its predecessors.
 *
 * The note counts only while the series has not gone on beyond STEADY. So a copy that was made for a test never takes the
 * place of a cluster that still runs.
 */
#ifndef ARCHIVE_RETAIN_REPLACED_CLUSTER_H
#define ARCHIVE_RETAIN_REPLACED_CLUSTER_H

#include "archive/format/writer.h"

/* Writes the notes for the writer's cluster. Call it once the writer's series has a base. After a failure, files merely stay. */
void replaced_cluster_mark(const struct writer *writer);
/* Whether `cluster` has taken the place of `series`, which now ends at `end_steady`. */
bool replaced_cluster_is_marked(struct fs *fs, const struct archive_series *series, int64_t end_steady,
                                uint64_t cluster);

#endif
