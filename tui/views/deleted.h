/* deleted: the view of deleted keys, which the keys view opens. */
#ifndef TUI_VIEWS_DELETED_H
#define TUI_VIEWS_DELETED_H

#include "tui/app/app.h"

/* Lists the deleted keys that begin with the prefix. */
void view_deleted_open(struct app *app, struct bytes prefix);

#endif
