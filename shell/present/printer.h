/* printer: prints responses in the five output formats.
 *
 * A presentation has one function per format for one type of response. If a format is missing, the command
 * reports an error. The functions append to target->out and cannot fail. */
#ifndef SHELL_PRESENT_PRINTER_H
#define SHELL_PRESENT_PRINTER_H

#include "base/buf.h"
#include "tools/value/value.h"

#include "kv.pb-c.h"
#include "rpc.pb-c.h"

enum output_format {
    OUTPUT_SIMPLE,
    OUTPUT_FIELDS,
    OUTPUT_JSON,
    OUTPUT_PROTOBUF,
    OUTPUT_TABLE,
    OUTPUT_FORMAT_COUNT,
    /* Not a format that users select: the interactive shell's table for responses that have no table format
     * in the original etcdctl. */
    OUTPUT_TABLE_FOR_PEOPLE = OUTPUT_FORMAT_COUNT,
};

/* NULL for an invalid number. */
const char *output_format_name(enum output_format format);
bool output_format_parse(const char *name, enum output_format *format);

struct output_style {
    enum output_format format;
    bool hex;        /* --hex */
    bool value_only; /* get --print-value-only */
    bool readable;   /* json: text as text, and base64 only for other bytes */
    bool decodes;    /* --decode */
    struct value_options values;
    /* Escape control characters in the names of users, roles and members (print_name), which may contain any
     * bytes. Set for one-shot commands on a terminal. */
    bool escapes_names;
    /* The following fields are never set for one-shot commands, whose output matches etcd's even on a
     * terminal. */
    bool for_people;  /* replaces a format that a command does not support by a similar one */
    bool on_terminal; /* decodes values, and masks Secrets in every format */
    bool key_only;    /* get --keys-only: no empty line for the value */
    bool expanded;    /* prints tables record by record */
    /* The terminal's width; 0 means no limit. Wider tables are transposed, or printed record by record. */
    size_t columns;
};

/* For commands whose JSON output contains keys and values. */
#define READABLE_FLAG                                                                                        \
    {                                                                                                        \
        "readable", 0, FLAG_BOOL, "false",                                                                   \
            "with -w json: print text as is, and use base64 only for binary data", NULL                      \
    }

#define DECODE_FLAG                                                                                          \
    {                                                                                                        \
        "decode", 0, FLAG_BOOL, "false", "decode values: Kubernetes objects as YAML, with Secrets masked",   \
            NULL                                                                                             \
    }

struct print_target {
    struct buf *out;
    struct output_style style;
    const void *detail; /* what the presentation needs besides the response; each defines its type */
    /* May be NULL. Otherwise, it gets the start of a long list of keys, in whole lines, and `out` keeps only the rest. */
    void (*flush)(void *context, struct bytes lines);
    void *flush_context;
};

typedef void print_fn(struct print_target *target, const void *response);

struct presentation {
    print_fn *by_format[OUTPUT_TABLE_FOR_PEOPLE + 1]; /* NULL: not supported */
};

/* ---- Building blocks for presentations ---- */

/* Print the message in the form of Go's encoding/json, and as protobuf. Most presentations use them. */
print_fn print_message_json;
print_fn print_message_protobuf;
/* Prints the fields format of a response that has nothing but a header. */
print_fn print_header_only;

/* The columns that UTF-8 text takes on a terminal. */
size_t print_text_width(struct bytes text);
/* Appends a name that a server has sent: as escape_text does if the style asks for it, else unchanged. */
void print_name(struct print_target *target, const char *name);

/* Prints a key and its value in the simple format: "key\nvalue\n". */
void print_kv_simple(struct print_target *target, const Mvccpb__KeyValue *kv);
enum kv_age { KV_CURRENT, KV_PREVIOUS /* its names begin with "Prev" */ };
void print_kv_fields(struct print_target *target, enum kv_age age, const Mvccpb__KeyValue *kv);
void print_header_fields(struct print_target *target, const Etcdserverpb__ResponseHeader *header);
/* Each print_field function prints one line of the fields format: `"Name" : value`. */
void print_field_int(struct print_target *target, const char *name, int64_t value);
void print_field_uint(struct print_target *target, const char *name, uint64_t value);
void print_field_bool(struct print_target *target, const char *name, bool value);
void print_field_quoted(struct print_target *target, const char *name, struct bytes value);
void print_field_raw(struct print_target *target, const char *name, const char *value);
/* The id of a member, a cluster or a lease: hexadecimal with --hex. */
void print_field_id(struct print_target *target, const char *name, uint64_t id);
void print_field_lease(struct print_target *target, const char *name, int64_t lease);
/* Opens a JSON object that begins with the header's fields, as Go's lease responses do. */
void print_json_open_with_header(struct buf *out, const Etcdserverpb__ResponseHeader *header);

/* Writes a table with borders, centred headings and cells aligned to the right, with `columns` cells
 * per row. Cells are UTF-8. The style may ask for one record after the other. */
void print_table(struct print_target *target, size_t columns, const char *const *header,
                 const char *const *cells, size_t rows);

#endif
