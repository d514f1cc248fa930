#include "base/terminfo.h"

#include <curses.h>
#include <stdlib.h>
#include <string.h>
#include <term.h>
#include <unistd.h>

static const struct {
    const char *name;
    const char *description; /* the compiled description in base64, which ncurses accepts as $TERMINFO */
} built_in[] = {
#include "src/base/terminals.inc"
};

static bool has_terminfo_entry(const char *name)
{
    int status = 0;
    if (setupterm(name, STDOUT_FILENO, &status) != OK) return false;
    del_curterm(cur_term);
    return true;
}

static bool provide(const char *name)
{
    if (has_terminfo_entry(name)) return true;

    for (size_t i = 0; i < sizeof(built_in) / sizeof(built_in[0]); i++)
        if (strcmp(built_in[i].name, name) == 0) return setenv("TERMINFO", built_in[i].description, 1) == 0;
    return false;
}

void terminfo_provide(void)
{
    static const char fallback[] = "screen-256color";
    const char *name = getenv("TERM");
    if (name != NULL && name[0] != 0 && provide(name)) return;

    if (provide(fallback)) setenv("TERM", fallback, 1);
}
