/* startup: one-time steps before a member starts to serve, if an option asks for them. Main thread;
 * blocks. */
#ifndef SERVER_STARTUP_H
#define SERVER_STARTUP_H

#include "api/version.h"
#include "base/error.h"
#include "base/log.h"
#include "server/options/options.h"

struct backend;

/* --memory-mlock: locks the database as it grows and, if the system sets no limit, all other memory of the
 * process as it is used. Call it before opening the database. */
void startup_lock_memory(const struct options *options, const struct logger *logger);
/* Fails if a part of the database could not be locked since the last call. Any thread. */
struct error *startup_check_locked_memory(void) __attribute__((warn_unused_result));

/* --bootstrap-defrag-threshold-megabytes: defragments the database if it has that much free space. Nothing
 * else may use the backend yet. */
struct error *startup_defragment(const struct options *options, struct backend *backend,
                                 const struct logger *logger) __attribute__((warn_unused_result));

/* The etcd release as which the server presents itself, in the texts of other members and clients. It is a
 * later one if the cluster is already at that version: according to the database, to the cluster that it has
 * just joined (`joined`; zero: none), or to
 * --max-cluster-version. */
struct error *startup_choose_version(const struct options *options, struct backend *backend,
                                     struct version joined, const char **version)
    __attribute__((warn_unused_result));

/* Whether this is a restart. */
bool startup_has_log(const struct options *options);
/* The message of the last line in the log. etcd has "discovery failed" whatever the cause; here it is kept for a
 * member that does not find or cannot join its cluster. */
const char *startup_name_failure(const struct error *error, bool is_bootstrapping);

/* Log information from the options. */
void startup_log_urls(const struct logger *logger, const char *message, const char *key, const char *list);
void startup_log_quota(const struct options *options, const struct logger *logger);
/* Logs "closing etcd server" or "closed etcd server". */
void startup_log_end(const struct options *options, const struct logger *logger, const char *message);

/* The device that holds the database, such as "/dev/sda1 (8:1)"; NULL: unknown. */
const char *startup_name_disk(const struct options *options, struct arena *arena);

struct error *startup_open_log(const struct options *options, const struct logger **logger)
    __attribute__((warn_unused_result));
/* Checks whether the data directory contains a member, and warns about files that do not belong there. */
struct error *startup_inspect_data_dir(const char *path, const struct logger *logger, bool *has_member)
    __attribute__((warn_unused_result));

#endif
