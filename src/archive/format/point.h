/* point: a restore point, which names one state of a cluster without a time: by its series in the archive, a position
 * in that series, and a hash of the state.
 *
 *     SERIES-REVISION-INDEX-CHECK      as in 5c1d90e3-1207-1311-8f02ab11. The series of a snapshot file is 0
 *
 * A restore of a point gives a state with that hash or fails, so all members that are restored from it are alike.
 */
#ifndef ARCHIVE_FORMAT_POINT_H
#define ARCHIVE_FORMAT_POINT_H

#include "archive/format/changes.h"

struct archive_point {
    uint64_t series;
    struct changes_position position; /* revision 0: there is no point */
    bool has_check;
    uint32_t check; /* the hash of the state: rows_sums.whole */
};

struct point_text {
    char text[72];
};
struct point_text point_text(struct archive_point point);
/* Parses the form that point_text writes. The CHECK part is optional. */
bool point_parse(const char *text, struct archive_point *point);

#endif
