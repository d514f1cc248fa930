/* record_file: reads a whole file of records (record.h), and refuses it if anything in it is ambiguous.
 *
 * It reads what `export` writes, and also after an editor or jq has reformatted it: any sequence
 * of JSON objects and arrays of them, or YAML of one or more documents. The output of `get -w json` is read too,
 * whole or key by key. Nothing in that output says whether it is in base64 or, with --readable, in text, so the caller
 * must name its encoding.
 *
 * Errors name the file and the line. Memory is taken from the arena. */
#ifndef SHELL_TRANSFER_RECORD_FILE_H
#define SHELL_TRANSFER_RECORD_FILE_H

#include "shell/transfer/record.h"

/* The encoding of the fields `key` and `value`. RECORD_UNSTATED means text, but refuses the output of get. */
enum record_encoding { RECORD_UNSTATED, RECORD_TEXT, RECORD_BASE64 };

#define RECORD_ENCODING_FLAG                                                                                 \
    {                                                                                                        \
        "encoding", 0, FLAG_STRING, "",                                                                      \
            "for the output of get -w json: base64, or text if it was --readable", "base64 text"             \
    }
/* Converts the value of RECORD_ENCODING_FLAG. Returns false if it names no encoding. */
bool record_encoding_parse(const char *name, enum record_encoding *encoding);

struct record_file {
    struct records records; /* sorted by key; the last record of a duplicate key wins */
    size_t overridden;      /* how many duplicates were dropped */
    bool is_from_get;       /* the file is the output of `get -w json`, which has no lease TTLs */
    /* Why the file may lack keys, as a sentence; NULL if nothing suggests that. A JSON export that has lost its last
     * record is no error, because a filter may have dropped that record on purpose. */
    const char *incomplete_reason;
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
