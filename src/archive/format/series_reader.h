/* series_reader: reads the entries of a series in order, each once, across files that may overlap or be torn.
 *
 * Two copies of a host may have continued one series differently. So files are compared where they overlap,
 * and a file whose keys differ from those already read is left out. */
#ifndef ARCHIVE_FORMAT_SERIES_READER_H
#define ARCHIVE_FORMAT_SERIES_READER_H

#include "archive/format/series.h"

struct series_reader {
    struct fs *fs;
    const struct archive_series *series;
    /* Called for each entry; returns false to stop before it. If the entry's revision is not above that of
     * `at`, its key rows have been visited already. May be NULL. */
    bool (*visit)(void *context, const struct changes_entry *entry);
    /* Called for each mark that is beyond all earlier marks. May be NULL. */
    void (*visit_mark)(void *context, const struct changes_mark *mark);
    void *context;
    /* The result so far: the state before the entry that is being visited, with the last time that was read. */
    struct changes_mark at;
    /* the last position with a complete state, not only keys (changes_is_partial) */
    struct changes_position whole;
    const struct series_file *file; /* the change file that is being read */
    uint64_t bytes;                 /* the size of the entries so far */
    bool is_stopped;                /* `visit` has returned false */
    const char *foreign_file;       /* the path of a file that belongs to another history, or NULL */
};

/* Reads the entries after `base`. Returns ERROR_CORRUPT if a damaged or missing file keeps it from reaching
 * the end of the series. reader->at then says how far it got. */
struct error *series_reader_run(struct series_reader *reader, const struct series_file *base)
    __attribute__((warn_unused_result));
/* Returns the index of the first base after bases[first] that the last run did not reach, or base_count. */
size_t series_reader_next_base(const struct series_reader *reader, size_t first);

#endif
