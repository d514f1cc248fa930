/* gone_series: records which series retention has removed, so that a writer that expects one of them does not take that
 * for a loss (write/series_trail.h). The writer may be another member, and may have been down meanwhile.
 *
 * Each record is an empty file beside the series, which even a full disk can take. Only the newest records are kept.
 */
#ifndef ARCHIVE_RETAIN_GONE_SERIES_H
#define ARCHIVE_RETAIN_GONE_SERIES_H

#include "archive/format/writer.h"

/* Records that the series is being removed; call this first. A failure is ignored, because it costs at most a
 * needless warning. */
void gone_series_add(const struct writer_config *place, const struct archive_series *series);
bool gone_series_has(const struct writer_config *place, uint64_t id);

#endif
