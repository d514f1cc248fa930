/* log_finder: finds a local member's logs, and passes on their text. A *source* is one place to which the member
 * writes. Its *parts* are its files, including the rotated and compressed ones, or the output of journalctl. */
#ifndef TOOLS_HOST_LOG_FINDER_H
#define TOOLS_HOST_LOG_FINDER_H

#include "base/buf.h"
#include "tools/host/host.h"

#define HOST_NO_LOG "cannot find the log: it goes to a terminal or pipe, or only root can locate it"

enum log_source { SOURCE_FILE, SOURCE_OUTPUT, SOURCE_CONTAINER, SOURCE_JOURNAL, SOURCE_KERNEL, SOURCES };

struct log_part {
    enum log_source source;
    const char *name;
    int64_t modified;
    off_t size;
    bool starts_midway, begins_container;
    const char *problem; /* why the part was not read to its end, or NULL */
};

struct log_finder {
    const struct host *host;
    const struct host_member *member;
    struct arena *arena; /* for names and problems */
    int64_t since;       /* lines from this time on are wanted; some earlier ones may come, too */
    size_t limit;        /* only about this many bytes at the end of each source are wanted */
    /* Ignores `since`, and reads only the last file with text, the last two containers, and the journal's last lines. */
    bool wants_tail;
    int64_t tail_timeout; /* how long to wait for journalctl if wants_tail is set */

    /* Receives each piece of `part`, and returns false to stop. If it is NULL, on_end gets the text, with \n at the
     * end of each line. */
    bool (*on_text)(void *context, struct bytes text);
    void (*on_end)(void *context, struct bytes text);
    void *context;

    /* The finder sets the rest. */
    struct log_part part;
    struct buf text;
    uint64_t done;       /* the bytes read so far */
    const char *absence; /* why the first source has no lines, to show if no source has any; or NULL */
    bool has_found, is_stopped;
};

/* Reads the parts of one source, oldest first. Does nothing if the member does not write there. */
void log_finder_read(struct log_finder *finder, enum log_source source);
/* Returns the whole lines among the last `limit` bytes. */
struct bytes log_finder_tail(struct bytes text, size_t limit);

#endif
