/* options: the command line of `etcdtop lab`.
 *
 * The options choose a mode. A table says in which modes each option has an effect; in the others it is refused. */
#ifndef TUI_LAB_PROGRAM_OPTIONS_H
#define TUI_LAB_PROGRAM_OPTIONS_H

#include "base/flag.h"
#include "tui/lab/export.h"
#include "tui/lab/web/page.h"

enum lab_mode {
    LAB_MODE_SCREEN = 1 << 0,
    LAB_MODE_ATTACH = 1 << 1,
    LAB_MODE_SCREENCAST = 1 << 2, /* any export except HTML */
    LAB_MODE_PAGE = 1 << 3,
    LAB_MODE_CHECK = 1 << 4,
    LAB_MODE_GRADE = 1 << 5,
};

/* The parsed command line. A string option that was not given is "". */
struct lab_options {
    enum lab_mode mode;
    const char *export, *attach;
    struct words graded; /* the files and folders given to --grade */
    struct export_files exports;
    struct page_options page;
    const char *lesson, *file; /* `file` is a saved session, or any list of commands */
    uint64_t members, seed;
    bool has_members, has_seed; /* --members and --seed were given */
    bool ascii, colour, check, wants_help;
};

/* Parses the command line, and sets the language and the theme. The strings are in the arena or the arguments. */
struct error *lab_options_read(struct lab_options *options, struct arena *arena, int count, char **arguments)
    __attribute__((warn_unused_result));
bool lab_options_have_screen(const struct lab_options *options);
void lab_options_help(struct buf *out);

#endif
