/* script_internal: declarations that the files of the script parser share. Functions return false after
 * recording an error in script->mistake. */
#ifndef SHELL_SCRIPT_SCRIPT_INTERNAL_H
#define SHELL_SCRIPT_SCRIPT_INTERNAL_H

#include "shell/script/script.h"

struct script_parser {
    struct script *script;
    const struct script_context *context;
    struct arena *arena;
    struct arena *scratch;      /* reset for each statement */
    size_t at;                  /* the start of the next line */
    struct variables variables; /* the session's variables, and those set so far */
    bool includes;              /* unknown variables are accepted, because an earlier \i may have set them */
    bool asks;                  /* the statement before this one will ask the terminal for a password */
    enum line_form form;        /* the syntax in which a transaction's blocks are parsed */
    bool is_editor;             /* the text is one line from the transaction editor */
    struct words users;         /* users whose passwords have been given */
};

/* ---- script.c ---- */

bool script_refuse(struct script_parser *parser, int status, size_t at, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Returns the error for a variable that was never set. */
const char *script_explain_unknown(struct bytes name, struct arena *arena);
/* Reads the next line into *line, without surrounding white space. Returns false at the end of the text. */
bool script_next_line(struct script_parser *parser, struct bytes *line);

/* ---- script_txn.c ---- */

/* Parses the comparison or operation that starts on `line` of the script, and adds it to `part`. */
bool script_read_item(struct script_parser *parser, struct bytes line, enum line_part_name name,
                      struct line_part *part);
/* Reads the three blocks of lines that follow a `txn` into statement->parts. */
bool script_read_blocks(struct script_parser *parser, struct line_statement *statement);

/* ---- script_check.c ---- */

/* Checks a statement, and parses it into *line. line->command is NULL for the shell's own commands and for --help. */
bool script_check_command(struct script_parser *parser, const struct line_statement *statement,
                          struct invocation *line);
bool script_check_transaction(struct script_parser *parser, const struct line_statement *statement);

#endif
