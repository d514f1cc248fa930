/* value_viewer: one value on the whole screen, with a search, and with steps through the key's versions. */
#ifndef TUI_VIEWS_VALUE_VIEWER_H
#define TUI_VIEWS_VALUE_VIEWER_H

#include "tui/app/app.h"
#include "tui/data/key_version.h"

/* What the viewer shows when it opens. value_viewer_open copies all of it. */
struct viewer_start {
    struct bytes key;
    int64_t revision; /* 0: the value at the time cursor, reloaded when the user changes it */
    const struct key_version *shown, *before; /* the version to show, and its predecessor; NULL: fetch them */
    bool shows_diff;
    const char *search; /* the text to search for, or NULL */
    struct value_options values;
};

void value_viewer_open(struct app *app, const struct viewer_start *start);
/* Returns the place (place.h) that shows a key's value at `revision`; 0 means the current value. */
struct place place_of_version(struct bytes key, int64_t revision, struct arena *arena);
/* Copies a value to the terminal's clipboard. A masked Secret is copied in its masked form. */
void value_viewer_copy(struct app *app, struct bytes key, const struct key_version *version,
                       const struct value_options *options);

#endif
