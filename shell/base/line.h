/* line: splits a line of the interactive shell, or of a file of commands, into statements.
 *
 *     get /a; put k 'two words' && get k         ;  &&  ||   one after the other, as in a shell
 *     get --prefix /a | grep x                   |           through a program; /bin/sh runs the rest
 *     get /a > FILE   get /a >> FILE             >  >>       into a file
 *     put k < FILE                               <           from a file
 *     watch --prefix /a &                        &           in the background, only at the end
 *     id=$(lease grant 60)   dir=/app            =           sets a variable
 *     txn if value(k) = 1 then del k end                     a transaction, on one line or many
 *     get /a   # a comment                        #           after a command, only with a space after it
 *
 * A word is "..." with Go's escapes, '...' without escapes, a JSON object or array including its blanks and
 * quotes, or anything else up to the next blank. A backslash escapes a blank, quote, operator or backslash,
 * and joins the line with the next one. A quote inside a word is text, as in it's and {"a":1}, except in
 * --flag="...".
 *
 * An operator counts at the beginning of a word; `;` also counts at the end of one. In the middle of a word,
 * `&` and `=` are text, because URLs contain them. `;`, `|`, `>` and `<` are refused there: they could be meant as
 * text or as operators, and a bad guess might delete the wrong keys.
 *
 * In a transaction, `and`, `&&`, `;` or a line break stands between comparisons, and `;` or a line break between
 * operations. Without quotes, `then`, `else` and `end` are always keywords there.
 *
 * There is no I/O here. Any bytes are accepted; the result is statements, a request for more text, or an error
 * message. */
#ifndef SHELL_BASE_LINE_H
#define SHELL_BASE_LINE_H

#include "base/flag.h"

enum {
    LINE_STATEMENTS_MAX = 64,
    LINE_SIZE_MAX = 64 * 1024 * 1024,
};

/* The operator before a statement: ; or && or ||. */
enum line_link { LINE_ALWAYS, LINE_AFTER_SUCCESS, LINE_AFTER_FAILURE };

/* How a word was typed. */
struct line_mark {
    size_t at;  /* the word's offset in the text */
    char quote; /* the opening quote, or 0; JSON counts as single-quoted */
};

struct line_statement;

enum line_part_name { LINE_IF, LINE_THEN, LINE_ELSE, LINE_PARTS };

/* One part of a transaction: its comparisons, or the operations of a branch. The enum below indexes the four words
 * of a comparison. */
struct line_part {
    struct line_statement *items;
    size_t count;
};

enum { LINE_TARGET, LINE_KEY, LINE_OPERATOR, LINE_VALUE };

struct line_statement {
    struct words words;
    struct line_mark *marks; /* one for each word */
    size_t at;
    const char *text; /* the statement as it was typed */
    enum line_link link;
    bool in_background;
    bool appends;            /* the redirection is >> */
    const char *input_file;  /* the file after <, or NULL */
    const char *output_file; /* the file after > or >>, or NULL */
    const char *program;     /* the text after |, for /bin/sh; or NULL */
    const char *variable;    /* receives the command's output, or NULL. NAME=TEXT becomes \set NAME TEXT */
    struct line_part *parts; /* the three parts of a transaction, else NULL */
};

struct line {
    struct line_statement statements[LINE_STATEMENTS_MAX];
    size_t count;
    /* The offset where parsing stopped: at the next line, the error, or the unclosed construct. */
    size_t at;
    char open;  /* what is unclosed after LINE_OPEN: a quote, '{', '\\', or 't' for a transaction */
    bool ended; /* the last statement was closed by an operator: what comes next begins a new one */
};

enum line_outcome {
    LINE_COMPLETE, /* a blank line or a comment is complete, too */
    LINE_OPEN,     /* the text is unfinished: append "\n" and the next line, and parse again */
    LINE_MISTAKE,
};

/* Splits the text into statements in the arena. After LINE_MISTAKE, `reason` says what is wrong. */
enum line_outcome line_parse(struct bytes text, struct arena *arena, struct line *line, struct buf *reason)
    __attribute__((warn_unused_result));

/* Like line_parse, for the one line of a longer text that begins at `at`. */
enum line_outcome line_parse_at(struct bytes text, size_t at, struct arena *arena, struct line *line,
                                struct buf *reason) __attribute__((warn_unused_result));

enum line_form {
    LINE_STATEMENTS,
    /* etcd's three-block form of a transaction. Each operation has its own line, so operators and keywords
     * are ordinary text */
    LINE_BLOCKS,
    /* LINE_BLOCKS read from a file: as in etcd, a backslash outside quotes and a quote inside a word are
     * ordinary text too */
    LINE_BLOCKS_OF_FILE,
    /* LINE_BLOCKS read by a one-shot command: words are split as in LINE_BLOCKS_OF_FILE, comments are
     * recognized as in LINE_BLOCKS, and a backslash is ordinary text even in a comparison */
    LINE_BLOCKS_OF_ONE_SHOT,
};

/* Parses the comparison or operation at offset *at, whose words may span lines, and adds it to `part`. Moves *at to the
 * end of its last line or, with a message in `reason`, to what is wrong or unclosed. */
enum line_outcome line_parse_item(struct bytes text, size_t *at, enum line_part_name name,
                                  enum line_form form, struct arena *arena, struct line_part *part,
                                  struct buf *reason);

struct line_statement *line_add_item(struct line_part *part, struct arena *arena, size_t at);
void line_add_word(struct line_statement *statement, struct arena *arena, struct bytes word,
                   struct line_mark mark);
/* The length of the quoted text at the start of `text`, including its quotes; 0 if the closing quote is missing. */
size_t line_quoted_size(struct bytes text);
/* Returns the length of the variable name at the start of the text, or 0 if there is none. */
size_t line_name_size(struct bytes text);

/* Returns the words of the unfinished statement at the end of `text`, for Tab completion. Sets *in_file after > or
 * <. Returns false after |, where a program follows. */
bool line_words_before(struct bytes text, struct arena *arena, struct words *words, bool *in_file);

/* Appends `word` in double quotes. `$` and backticks are written as escapes, so that nothing in it is expanded. */
void line_quote_literal(struct buf *out, struct bytes word);
/* Appends `word`, quoted if necessary, so that line_parse reads it back as one word. `quote` is the opening
 * quote that the user has already typed, or 0. */
void line_quote_word(struct buf *out, struct bytes word, char quote);

#endif
