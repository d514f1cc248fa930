/* log_entry: parses one line of log text into its parts. Private to this folder.
 *
 * A *record* is what a logging library has written (records.c). A *frame* is what a log collector has put
 * around it, such as the journal's "Jan 02 03:04:05 host etcd[12]: " or Docker's JSON object (frames.c). The
 * parser looks for a record at every word and in every quoted string, so unknown frames do no harm. Known
 * frames supply their time and origin, and are also stripped from *bare* text, which is text in no record
 * format (unstructured.c). */
#ifndef TOOLS_LOGS_LOG_ENTRY_H
#define TOOLS_LOGS_LOG_ENTRY_H

#include "tools/logs/log_clock.h"
#include "tools/logs/loose_json.h"

enum { LOG_NAME_SIZE = 128, LOG_QUOTING_MAX = 4, LOG_LABELS_MAX = 16 };

enum log_entry_kind {
    LOG_ENTRY_UNKNOWN,
    LOG_ENTRY_BARE, /* not a record, but recognized, such as a stack trace */
    /* `message` is a part of a line that a container runtime has split, and more parts follow */
    LOG_ENTRY_PIECE,
    LOG_ENTRY_RECORD,
};

/* A parsed line. It points into the line's text and into the parser. */
struct log_entry {
    enum log_entry_kind kind;
    struct log_stamp own, frame;
    enum log_level level;
    enum log_author author;
    struct loose_value message;
    struct bytes fields;
    const char *rest; /* the rest of the line, which may hold more records; or NULL */
    bool is_framed;   /* the journal, a container runtime or an export has wrapped the line */
    bool is_open;     /* the line ends within a JSON object */
    bool is_headless; /* the line begins within a JSON object */
    bool names_pod;   /* a log store has added the pod's name to the fields */
    /* the entry is the last part of a split line, and includes the earlier parts from parser.pieces */
    bool ends_pieces;
};

/* The parser's state for one file. Initialize it with zeros. */
struct log_parser {
    struct log_entry entry;
    char origin[LOG_NAME_SIZE], program[LOG_NAME_SIZE];
    struct buf pieces; /* the parts of a split line so far, which the caller collects */

    struct buf unquoted[LOG_QUOTING_MAX], fields, value;
    size_t depth;    /* how many of `unquoted` are in use */
    size_t failures; /* objects in this line that failed to parse as records */
    /* this file's JSON frames keep each line's \n, so a text without \n is a part of a split line */
    bool keeps_newlines;
    char labels[LOG_LABELS_MAX][LOG_NAME_SIZE]; /* unknown prefixes seen before records */
    size_t label_count;
};

/* ---- Parsing a line with its frames (frames.c) ---- */

/* Parses a line into the parser's `entry`, `origin` and `program`. */
void log_parse_line(struct log_parser *parser, const char *text);
/* Looks for another record in the entry's `rest`. */
bool log_parse_rest(struct log_parser *parser);
void log_parser_deinit(struct log_parser *parser);

/* ---- Record formats (records.c). Each function fills in the entry if it returns true. ---- */

/* Reads a JSON record of zap, and advances `json` to the end of the object. */
bool log_read_zap(struct log_entry *entry, struct loose_json *json);
/* Reads the formats that begin with a timestamp. `text` is what follows the timestamp. */
bool log_read_timed(struct log_entry *entry, const struct log_stamp *stamp, const char *text);
/* Reads the formats that begin with a letter, such as klog and logrus. */
bool log_read_lettered(struct log_parser *parser, const char *text);

/* ---- Text in no record format (unstructured.c) ---- */

/* Fills in the entry for a text that is no record, guessing its author and level. */
void log_read_bare(struct log_entry *entry, const char *program, const char *text);
/* Removes colour codes, and restores the tabs that rsyslog has escaped. */
void log_clean(struct buf *text);

#endif
