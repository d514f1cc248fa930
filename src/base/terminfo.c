#include "base/terminfo.h"

#include <curses.h>
#include <stdlib.h>
#include <term.h>
#include <unistd.h>

static bool has_terminfo_entry(const char *name)
{
    int status = 0;
    if (setupterm(name, STDOUT_FILENO, &status) != OK) return false;
    del_curterm(cur_term);
    return true;
}

void terminfo_provide(void)
{
    static const char fallback[] = "screen-256color";
    const char *name = getenv("TERM");
    if (name != NULL && name[0] != 0 && has_terminfo_entry(name)) return;

    if (has_terminfo_entry(fallback)) setenv("TERM", fallback, 1);
}
