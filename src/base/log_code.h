/* log_code: machine-readable codes for log records. Each record that triage reads carries a code as its last field,
 * so that the message text is only for people, and for tools that know etcd's messages.
 *
 *     log_warn(logger, "slow fdatasync", LOG_DURATION("took", took), LOG_CODE(SLOW_SYNC));
 */
#ifndef BASE_LOG_CODE_H
#define BASE_LOG_CODE_H

#include "base/log.h"

enum log_code {
    LOG_CODE_NONE,
#define CODE(name) LOG_CODE_##name,
#include "base/log_code.def"
#undef CODE
    LOG_CODES
};

#define LOG_CODE_KEY   "msg-code"
#define LOG_CODE(name) log_code_field(LOG_CODE_##name)

/* Returns the log field that carries the code. For LOG_CODE_NONE, the field is left out of the record. */
struct log_field log_code_field(enum log_code code);
/* Returns the code that such a field names; LOG_CODE_NONE if this release does not know it. */
enum log_code log_code_named(const char *name);

#endif
