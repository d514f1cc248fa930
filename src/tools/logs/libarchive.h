/* libarchive: the functions of that library, which is loaded when it is first needed.
 *
 * The shared libarchive brings ten more libraries with it, among them libxml2, ICU and the C++ runtime. Loading
 * them takes a third of the time of a short etcdctl command, and few commands use them. */
#ifndef TOOLS_LOGS_LIBARCHIVE_H
#define TOOLS_LOGS_LIBARCHIVE_H

#include <archive.h>
#include <archive_entry.h>

#define LIBARCHIVE_MISSING                                                                                   \
    "the library libarchive cannot be loaded: install its package (Debian: libarchive13)"

/* The members have the names of the library's functions, without "archive_". */
struct libarchive {
#define FUNCTION(name) __typeof__(archive_##name) *(name);
#include "tools/logs/libarchive.def"
#undef FUNCTION
};

/* Returns NULL if the library cannot be loaded; LIBARCHIVE_MISSING tells users so. Any thread may call it. */
const struct libarchive *libarchive(void);

#endif
