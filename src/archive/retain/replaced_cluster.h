/* replaced_cluster: marks the archive of a cluster that a restore has replaced, so that the new cluster may expire it.
 *
 * Equal data proves nothing, because many clusters may come from one snapshot. So `etcdutl restore` records which members
 * it replaces (member/marker_files.h). Members that join later lack that record. The restored members therefore put a marker, the
 * empty file restored-as-CLUSTER-STEADY, into each series of the replaced cluster and of its predecessors.
 *
 * A marker counts only while its series has not grown beyond the time STEADY. So a copy that was restored for a test
 * never expires the archive of a cluster that still runs.
 */
#ifndef ARCHIVE_RETAIN_REPLACED_CLUSTER_H
#define ARCHIVE_RETAIN_REPLACED_CLUSTER_H

#include "archive/format/writer.h"

/* Writes the markers for the writer's cluster, once its series has a base. If that fails, the old files merely stay. */
void replaced_cluster_mark(const struct writer *writer);
/* Whether `cluster` has taken the place of `series`, which now ends at `end_steady`. */
bool replaced_cluster_is_marked(struct fs *fs, const struct archive_series *series, int64_t end_steady,
                                uint64_t cluster);

#endif
