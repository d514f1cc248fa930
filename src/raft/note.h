/* note: log messages of the Raft core.
 *
 * The texts are those of etcd's Raft library and contain all values, so they are formatted here, but only if
 * the logger wants them. HEX formats an id; DEC formats a term, an index or a count.
 */
#ifndef RAFT_NOTE_H
#define RAFT_NOTE_H

#include "base/log_code.h"

#include <inttypes.h>

#define HEX "%" PRIx64
#define DEC "%" PRIu64

void raft_note(const struct logger *logger, enum log_level level, enum log_code code, const char *file,
               int line, const char *format, ...) __attribute__((format(printf, 6, 7)));

#define RAFT_NOTE(to, level, code, ...)                                                                      \
    do {                                                                                                     \
        const struct logger *note_to_ = (to);                                                                \
        if (log_wants(note_to_, level))                                                                      \
            raft_note(note_to_, level, LOG_CODE_##code, __FILE__, __LINE__, __VA_ARGS__);                    \
    } while (0)

#define note_debug(to, ...) RAFT_NOTE(to, LOG_DEBUG, NONE, __VA_ARGS__)
#define note_info(to, ...)  RAFT_NOTE(to, LOG_INFO, NONE, __VA_ARGS__)
#define note_warn(to, ...)  RAFT_NOTE(to, LOG_WARN, NONE, __VA_ARGS__)
#define note_error(to, ...) RAFT_NOTE(to, LOG_ERROR, NONE, __VA_ARGS__)

#endif
