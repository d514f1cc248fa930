/* json_scan: the syntax of JSON. It checks a text as it arrives, cuts it into tokens and decodes escapes.
 *
 * What the tokens mean is up to the caller: api/json.h builds protobuf messages from them, and
 * cluster/json_reader.h reads the JSON documents that describe members. We use no JSON library, because ids
 * need all 64 bits and clients expect the error texts of Go. Nothing here keeps a pointer to the text or has
 * global state. */
#ifndef API_JSON_SCAN_H
#define API_JSON_SCAN_H

#include "base/bytes.h"

/* ---- scanning a stream of values as it arrives ---- */

/* Maximum depth of nested arrays and objects. Go's limit is 10000, but etcd's messages never exceed 100. */
enum { JSON_DEPTH_MAX = 1024 };

enum json_scan {
    JSON_SCAN_MORE,  /* all bytes were used, but the value is incomplete */
    JSON_SCAN_VALUE, /* the value is complete */
    JSON_SCAN_ERROR, /* invalid JSON: see scanner->reason */
};

/* The state of a scan. A zeroed scanner expects the start of a new value. */
struct json_scanner {
    uint8_t state;
    bool at_key;                         /* the current string is an object key, or a key's colon is next */
    uint8_t hex_left;                    /* hex digits still expected in a \u escape */
    unsigned depth;                      /* number of open brackets */
    const char *word;                    /* the characters still expected of true, false or null */
    const char *whole;                   /* all of the literal that `word` is the rest of */
    uint8_t objects[JSON_DEPTH_MAX / 8]; /* one bit per open bracket: set for an object, clear for an array */
    char reason[96];
};

/* Reads up to the end of a value, including blanks before it. *used is the number of bytes read. After
 * JSON_SCAN_VALUE, the next call begins a new value; after JSON_SCAN_ERROR, do not call it again. The scanner
 * does not keep the bytes. */
enum json_scan json_scan(struct json_scanner *scanner, struct bytes text, size_t *used);
/* Call this at the end of the input. Returns JSON_SCAN_VALUE if the input ends a value, which can only be a
 * number, and JSON_SCAN_MORE if there were only blanks after the last value. */
enum json_scan json_scan_end(struct json_scanner *scanner);

/* ---- cutting a complete text into tokens ---- */

static inline bool json_is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\n' || byte == '\r';
}

/* The text without the blanks at its start. */
static inline struct bytes json_skip_blanks(struct bytes text)
{
    while (text.size > 0 && json_is_blank(text.data[0])) text = bytes_skip(text, 1);
    return text;
}

/* Takes the next token off `rest`, with the blanks before it: one of {}[],: or a string with its quotes, or else
 * everything up to a blank, a comma or a closing bracket. It is empty at the end. Any bytes are safe, but only
 * json_scan tells whether a token is valid. */
struct bytes json_token(struct bytes *rest);

/* Decodes the escape at the start of `text`, which is the rest of a valid string, and returns its size. A
 * surrogate pair counts as one escape; half a pair is returned as it is. */
size_t json_unescape(struct bytes text, uint32_t *code_point);

static inline bool json_is_surrogate(uint32_t code_point)
{
    return code_point >= 0xd800 && code_point <= 0xdfff;
}

#endif
