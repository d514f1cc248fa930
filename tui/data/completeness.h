/* completeness: tells whether a list on the screen has all of its items and, if not, why.
 *
 * Every view reports one (view.h), and the app shows it below the list. The text of an empty list comes from
 * completeness_write_empty, so a list that is still loading or has failed never claims that there are no items. */
#ifndef TUI_DATA_COMPLETENESS_H
#define TUI_DATA_COMPLETENESS_H

#include "client/access.h"

#define COMPLETENESS_RETRY "F5 tries again"

enum completeness_state {
    COMPLETENESS_READING,  /* more is on its way, without any action of the user */
    COMPLETENESS_COMPLETE, /* everything has been read */
    COMPLETENESS_STOPPED,  /* a limit or a failure has ended the reading */
    COMPLETENESS_REFUSED,  /* the user has no permission to read the list */
    COMPLETENESS_STALE,    /* the list was complete, but may have changed since */
};

/* The state of one list. Zero-initialised means that it is being read. */
struct completeness {
    enum completeness_state state;
    double fraction; /* while READING: the progress from 0 to 1; 0: unknown */
    char text[320];  /* what is being read, what the list covers, or why it is incomplete */
    const char *key; /* if STOPPED or STALE: a hint such as "F5 reloads"; or NULL */
};

/* A list that is still being read. The text names what is read, such as "revisions". */
struct completeness completeness_reading(double fraction, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
struct completeness completeness_complete(void);
/* A list that is complete within a limit. The text names the limit, such as "alice may read /app/". */
struct completeness completeness_within(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* A list whose reading has ended early. The text gives the reason; `key` must be a static string. */
struct completeness completeness_stopped(const char *key, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
struct completeness completeness_refused(const char *format, ...) __attribute__((format(printf, 1, 2)));
struct completeness completeness_stale(const char *key, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Returns the state of a key listing, depending on whether the user may read all, some or none of the prefix. */
struct completeness completeness_of_prefix(const struct access *access, struct bytes prefix);
/* Returns the less complete of two states, for a list with two sources. On a tie, prefers `a` if it has a text. */
struct completeness completeness_worse(struct completeness a, struct completeness b);

/* Appends the state as one line, such as "reading revisions, 61%". Appends nothing for a complete list with no
 * limit. */
void completeness_write(const struct completeness *completeness, struct buf *out);
/* Appends the text for an empty list: `none` if the list is complete, and otherwise its state. */
void completeness_write_empty(const struct completeness *completeness, const char *none, struct buf *out);

#endif
