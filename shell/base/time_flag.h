/* time_flag: turns --at TIME into a revision, for commands that also take --rev REVISION. base/moment.h parses the time,
 * and the cluster says which revision it had then. Commands that read keys take a compacted revision from the backup
 * archive.
 *
 * Most functions return SHELL_OK, or an exit code after printing the error. */
#ifndef SHELL_BASE_TIME_FLAG_H
#define SHELL_BASE_TIME_FLAG_H

#include "shell/base/archive_finder.h"
#include "shell/base/time_choice.h"

#define AT_FLAG(name, help)                                                                                  \
    {                                                                                                        \
        name, 0, FLAG_STRING, "", help ": 10m, 14:32 or 2026-01-02T14:32:05Z", NULL                          \
    }
/* AT_FLAG for commands that ask a live cluster for the revision at that time. */
#define CLUSTER_AT_FLAG(name, help) AT_FLAG(name, help " (needs cetcd members)")

/* Reads the time flag and the revision flag. At most one may be given; a missing flag yields 0. *time is in
 * nanoseconds since 1970, rounded down to the millisecond if it was given as an age. */
int time_flag_read(struct shell *shell, const struct invocation *line, const char *time_flag,
                   const char *revision_flag, int64_t *time, int64_t *revision)
    __attribute__((warn_unused_result));

/* Reads a flag such as --since, and leaves *time alone if it is empty. Unless `end` is NULL, the
 * flag may be a span, whose end is then stored there. */
int time_flag_span(struct shell *shell, const struct invocation *line, const char *flag, int64_t *time,
                   int64_t *end) __attribute__((warn_unused_result));

/* The names of a command's time flag, and of the revision flag that can be given instead. */
struct time_flags {
    const char *time, *revision;
    int64_t offset; /* added to the revision found; 1 for a watch, which starts after it */
    struct time_keys keys;
};

struct time_keys time_keys_of_prefix(struct bytes prefix, struct arena *arena);

/* Asks the sources for the revision at the time in the flag, as times_resolve does. If the answer in *found
 * is not exact, returns the error from time_choice_refuse. */
struct error *time_flag_resolve(struct shell *shell, const struct invocation *line,
                                const struct times_source *sources, size_t count, struct time_flags flags,
                                struct times_found *found) __attribute__((warn_unused_result));
/* Asks the cluster or the files of `client` for the revision at the time in the flag. */
int time_flag_ask(struct shell *shell, const struct invocation *line, struct blocking_client *client,
                  struct time_flags flags, int64_t *revision) __attribute__((warn_unused_result));

/* The revision that --at or --rev names for the command's client; 0 if neither is given. */
int time_flag_revision(struct shell *shell, const struct invocation *line, struct time_keys keys,
                       int64_t *revision) __attribute__((warn_unused_result));

/* Like time_flag_revision, for a command that only reads keys. If the revision of --at is compacted, the command's client
 * reads the backup archive from now on. */
int time_flag_read_past(struct shell *shell, const struct invocation *line, struct time_keys keys,
                        int64_t *revision) __attribute__((warn_unused_result));
/* Like time_flag_resolve for one cluster, but also calls time_flag_open_archive. The caller closes *archive, even after an
 * error. */
struct error *time_flag_find_past(struct shell *shell, const struct invocation *line,
                                  struct times_source cluster, struct time_flags flags, int64_t *revision,
                                  struct found_archive *archive) __attribute__((warn_unused_result));
/* Opens the backup archive, and tells the user so, if the cluster has compacted `revision`. Leaves *archive closed if it has
 * not, or if no member keeps an archive. */
struct error *time_flag_open_archive(struct shell *shell, struct times_source cluster, struct time_keys keys,
                                     int64_t revision, struct found_archive *archive)
    __attribute__((warn_unused_result));

/* For watches: the revision of --rev, or the first one after --at. */
int time_flag_start_revision(struct shell *shell, const struct invocation *line,
                             struct blocking_client *client, struct time_keys keys, int64_t *revision)
    __attribute__((warn_unused_result));
/* Whether the time flag `flag`, such as --since or --until, is empty. Warns if an empty value was given
 * explicitly, since an unset variable is the usual cause. */
bool time_flag_sets_no_bound(struct shell *shell, const struct invocation *line, const char *flag);

#endif
