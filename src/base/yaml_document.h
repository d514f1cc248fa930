/* yaml_document: reads a YAML or JSON file into a tree of values, whatever types the options need
 * later.
 *
 * It resolves values as etcd does, which uses Go's yaml.v2 and therefore YAML 1.1: y, n, on and off are
 * booleans, 010 is eight, 1_000 is a thousand, and 8.589934592e+09 equals 8589934592. Merge keys
 * ("<<: *anchor") are resolved: merged entries count as if they stood in place of "<<". If a key occurs
 * twice, the last one wins, merged or not. Only the first document of a file is read.
 */
#ifndef BASE_YAML_DOCUMENT_H
#define BASE_YAML_DOCUMENT_H

#include "base/arena.h"
#include "base/error.h"

enum document_kind {
    DOCUMENT_NULL,
    DOCUMENT_BOOL,
    DOCUMENT_NUMBER,
    DOCUMENT_TEXT,
    DOCUMENT_LIST,
    DOCUMENT_MAPPING,
};

struct document_value {
    enum document_kind kind;
    bool is_shared;    /* also reachable through an alias or a merge key */
    size_t line;       /* the line number, from 1 */
    const char *text;  /* scalars: as written, without quotes */
    const char *plain; /* scalars: as resolved: "true", "false", "8589934592"; else `text` */
    const struct document_value **items; /* for DOCUMENT_LIST */
    /* for DOCUMENT_MAPPING, a YAML mapping; unique keys, sorted by byte value */
    struct document_entry *entries;
    size_t count; /* the number of items or entries */
};

struct document_entry {
    const char *key; /* must be first, for compare_strings */
    const struct document_value *value;
    size_t line;   /* the line number of the key */
    bool is_alias; /* the value is an alias (*name) of a value that is written elsewhere */
};

/* Allocates everything in `arena`. An empty text yields DOCUMENT_NULL. Values may be shared but never form a
 * cycle. Any thread may call it. */
struct error *document_read(struct arena *arena, struct bytes text, const struct document_value **root)
    __attribute__((warn_unused_result));
/* Whether anything but empty documents and comments follows the first document, which is all that document_read
 * reads. */
bool document_has_sequel(struct bytes text);

/* Why libyaml has stopped. */
struct document_fault {
    size_t line;         /* from 1 */
    const char *problem; /* in libyaml's words */
    const char *advice;  /* to append to the problem, if an invisible character may be the cause; or "" */
};

struct yaml_parser_s;
/* Call this after the parser has failed on `text`. */
struct document_fault document_fault_of(const struct yaml_parser_s *parser, struct bytes text);

#endif
