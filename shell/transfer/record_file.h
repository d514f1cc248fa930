/* record_file: reads a whole file of records (record.h), and refuses it if anything in it is ambiguous.
 *
 * It reads what `export` writes, in UTF-8 or UTF-16, and also after an editor or jq has reformatted it: any sequence
 * of JSON objects and arrays of them, or YAML of one or more documents. The output of `get -w json` is read too,
 * whole or key by key. Its keys and values are in base64 unless --readable was given, so the encoding is guessed from
 * the content. The caller must name the encoding if both are plausible, or if plain records all look like
 * base64-encoded paths.
 *
 * Errors name the file and the line. Memory is taken from the arena. */
#ifndef SHELL_TRANSFER_RECORD_FILE_H
#define SHELL_TRANSFER_RECORD_FILE_H

#include "shell/transfer/record.h"

enum record_encoding { RECORD_DETECT, RECORD_TEXT, RECORD_BASE64 };

struct record_file {
    struct records records; /* sorted by key; the last record of a duplicate key wins */
    size_t overridden;      /* how many duplicates were dropped */
    bool is_from_get;       /* the file is the output of `get -w json`, which has no lease TTLs */
    bool is_partial;        /* the file is the output of a `get --limit` that left out keys */
};

/* Reads and parses a file; "-" is standard input. The file's text and the parsed records together must fit in
 * the memory limit of shell/base/whole_file.h. */
struct error *record_file_read(const char *path, enum record_encoding encoding, struct arena *arena,
                               struct record_file *file) __attribute__((warn_unused_result));
/* Parses UTF-8 text, from which the records may borrow. `name` appears in errors. */
struct error *record_file_parse(const char *name, struct bytes text, enum record_encoding encoding,
                                struct arena *arena, struct record_file *file)
    __attribute__((warn_unused_result));

#endif
