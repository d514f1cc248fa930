/* script_internal: what the files of the parser share. Functions return false after a mistake. */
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
    bool includes;              /* an earlier \i may set unknown variables */
    bool asks;                  /* the statement before this one will ask the terminal for a password */
    enum line_form form;        /* of the blocks of a transaction */
    bool is_editor;             /* the text is one line from the transaction editor */
    struct words users;         /* users whose passwords have been given */
};

/* ---- script.c ---- */

bool script_refuse(struct script_parser *parser, int status, size_t at, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Takes the next line, without white space around it. Returns false at the end. */
bool script_next_line(struct script_parser *parser, struct bytes *line);

/* ---- script_txn.c ---- */

/* Adds the comparison or operation on this line of the script. */
bool script_read_item(struct script_parser *parser, struct bytes line, enum line_part_name name,
                      struct line_part *part);
/* Reads the three blocks that follow. */
bool script_read_blocks(struct script_parser *parser, struct line_statement *statement);

/* ---- script_check.c ---- */

/* Checks a statement, and parses it into *line. line->command is NULL for the shell's own commands and for --help. */
bool script_check_command(struct script_parser *parser, const struct line_statement *statement,
                          struct invocation *line);
bool script_check_transaction(struct script_parser *parser, const struct line_statement *statement);

#endif
