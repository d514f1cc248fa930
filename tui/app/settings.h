/* settings: the user's preferences, kept from one run to the next.
 *
 * The file has one setting per line: `theme = light`; quotes and comments are allowed. It is $XDG_CONFIG_HOME/etcdtop/settings, or
 * ~/.config/etcdtop/settings if that variable is not set. If the file cannot be read or written, the defaults
 * are used. */
#ifndef TUI_APP_SETTINGS_H
#define TUI_APP_SETTINGS_H

#include "base/bytes.h"
#include "base/error.h"

enum { SETTINGS_MAX = 100 };

/* Zero-initialised is empty. */
struct settings {
    struct {
        char *name, *value;
    } items[SETTINGS_MAX];
    size_t count;
    char *path;      /* the settings file; NULL if the environment names no home */
    char *problem;   /* the first mistake in the file, to be shown at the start; or NULL */
    bool is_partial; /* some of the file was not read, so saving would destroy that */
};

/* Reads the settings file from the path described above. */
void settings_load(struct settings *settings);
void settings_deinit(struct settings *settings);
/* Returns the setting's value, or NULL if it is not set. It is valid until the setting changes. */
const char *settings_get(const struct settings *settings, const char *name);
/* A value of NULL removes the setting. Newlines become blanks. Settings beyond the maximum number are
 * ignored. */
void settings_set(struct settings *settings, const char *name, const char *value);
/* Writes all settings to the file, replacing it. Fails if the file was not read whole. */
struct error *settings_save(const struct settings *settings) __attribute__((warn_unused_result));

void settings_note_problem(struct settings *settings, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Parses text in the file's format. Invalid lines are skipped, and the first is reported in `problem`. */
void settings_read(struct settings *settings, struct bytes text);

#endif
