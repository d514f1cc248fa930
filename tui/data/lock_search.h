/* lock_search: finds the names of the locks in a cluster, which no call of etcd lists.
 *
 * It reads the keys of each lease once, and then again in turn, because a lease may take a lock at any time. A limited
 * user may not see all leases, so for that one it reads the first keys of each readable range instead. Members that
 * track their clients also name the locks for which somebody waits. Each refresh allows a limited number of requests.
 *
 * It does no I/O (key_request.h). Zero-initialised is valid. */
#ifndef TUI_DATA_LOCK_SEARCH_H
#define TUI_DATA_LOCK_SEARCH_H

#include "tui/data/lease_table.h"
#include "tui/data/lock_table.h"

struct lock_search {
    struct lock_table locks; /* the result; it also has locks that nobody holds any more */

    /* Private. */
    struct lease_table leases;
    size_t reads_left, turn; /* reads of new leases left in this refresh; index of the next lease to reread */
    size_t turns_left;
    const struct access *access; /* the model's permissions; NULL unless the user is limited */
    size_t next_range;
    bool is_scanning;
    int64_t scanned_at;
    struct completeness scan, last_scan; /* state of the key scan in progress, and of the last finished one */
};

void lock_search_deinit(struct lock_search *search);
/* Call this at each refresh. */
void lock_search_refresh(struct lock_search *search, const struct model *model);
/* Restarts the search, and retries the locks that were refused. */
void lock_search_reload(struct lock_search *search);
bool lock_search_next(struct lock_search *search, struct key_request *request);
void lock_search_answer(struct lock_search *search, const struct key_answer *answer);
struct completeness lock_search_completeness(const struct lock_search *search, const struct model *model);

#endif
