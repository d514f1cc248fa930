/* The portable programs contain libarchive, although the build whose objects they share loads it at run time. */
#include "tools/logs/libarchive.c" /* NOLINT(bugprone-suspicious-include) */
