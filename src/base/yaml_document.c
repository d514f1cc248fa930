#include "base/yaml_document.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/text.h"
#include "base/utf8_text.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <yaml.h>

/* A configuration file has about a hundred keys. These limits bound the time that a malicious or broken file
 * takes. */
enum { DEPTH_MAX = 64, ANCHORS_MAX = 4096, ENTRIES_MAX = 4096, MERGED_MAX = 65536 };

struct anchor {
    const char *name;
    struct document_value *value;
    bool is_open; /* the value is still being read, so an alias to it would be circular */
};

struct reader {
    struct arena *arena;
    struct bytes text;
    yaml_parser_t parser;
    yaml_event_t event; /* the parser's current event */
    struct anchor *anchors;
    size_t anchor_count;
    size_t merged; /* entries copied by merge keys, in total */
};

static struct error *malformed(size_t line, const char *problem)
{
    return error_new(ERROR_INVALID, "error converting YAML to JSON: yaml: line %zu: %s", line, problem);
}

static size_t line_of(const struct reader *reader)
{
    return reader->event.start_mark.line + 1;
}

struct document_fault document_fault_of(const yaml_parser_t *parser, struct bytes text)
{
    struct document_fault fault = {.line = parser->problem_mark.line + 1,
                                   .problem = parser->problem != NULL ? parser->problem : "this is not YAML",
                                   .advice = ""};
    if (parser->error == YAML_READER_ERROR) { /* of a wrong byte, libyaml knows only the offset */
        for (size_t i = 0; i < parser->problem_offset && i < text.size; i++)
            fault.line += text.data[i] == '\n';
        if (!text_is_utf8(text)) fault.problem = "the text " UTF8_TEXT_REFUSAL;
        return fault;
    }

    /* A key that has no plain space after its colon is noticed only on the next line. */
    struct bytes previous = BYTES_EMPTY, line = BYTES_EMPTY;
    for (size_t i = 0; i < fault.line; i++) {
        previous = line;
        line = bytes_split(&text, '\n');
    }
    const struct bytes no_break_space = BYTES_LITERAL("\xc2\xa0");
    if (bytes_starts_with(bytes_trim_start(line, " "), BYTES_LITERAL("\t")))
        fault.advice = "; indent with spaces, not tabs";
    else if (bytes_find(line, no_break_space) != NULL || bytes_find(previous, no_break_space) != NULL)
        fault.advice = "; replace the no-break space in this line or the one before with a plain space";
    return fault;
}

static struct error *advance(struct reader *reader)
{
    yaml_event_delete(&reader->event);
    if (yaml_parser_parse(&reader->parser, &reader->event) == 1) return NULL;
    struct document_fault fault = document_fault_of(&reader->parser, reader->text);
    return malformed(fault.line, arena_printf(reader->arena, "%s%s", fault.problem, fault.advice));
}

/* ---- scalars ---- */

static const struct word {
    enum document_kind kind;
    const char *plain;
    const char *spellings; /* separated by blanks */
} words[] = {
    {DOCUMENT_BOOL, "true", " y Y yes Yes YES true True TRUE on On ON "},
    {DOCUMENT_BOOL, "false", " n N no No NO false False FALSE off Off OFF "},
    {DOCUMENT_NULL, "", " ~ null Null NULL "},
};

static const struct word *find_word(const char *text)
{
    enum { LONGEST = 5 };
    char between[LONGEST + 3];
    size_t size = strlen(text);
    if (size == 0 || size > LONGEST || strchr(text, ' ') != NULL) return NULL;
    snprintf(between, sizeof(between), " %s ", text);
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (strstr(words[i].spellings, between) != NULL) return &words[i];
    return NULL;
}

/* Whether the text matches [-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)? */
static bool looks_like_float(const char *text)
{
    text += *text == '+' || *text == '-';
    size_t whole = strspn(text, "0123456789"), fraction = 0;
    text += whole;
    if (*text == '.') fraction = strspn(++text, "0123456789");
    text += fraction;
    if (whole + fraction == 0) return false;
    if (*text == 'e' || *text == 'E') {
        text++;
        text += *text == '+' || *text == '-';
        size_t exponent = strspn(text, "0123456789");
        if (exponent == 0) return false;
        text += exponent;
    }
    return *text == '\0';
}

/* Formats a number as Go's JSON encoder does: a whole number below 1e21 has no point and no exponent. Other
 * numbers keep their spelling, since no option accepts them. */
static const char *float_text(struct arena *arena, const char *text)
{
    enum { DIGITS_MAX = 17, LARGEST_EXPONENT = 20 };
    char shortest[32];
    double value = strtod(text, NULL);
    if (!isfinite(value)) return text;
    for (int digits = 0; digits < DIGITS_MAX; digits++) {
        snprintf(shortest, sizeof(shortest), "%.*e", digits, value);
        if (strtod(shortest, NULL) == value) break;
    }

    /* Expand a form such as "-1.25e+05": copy the digits, then append zeros as the exponent requires. */
    const char *exponent_at = strchr(shortest, 'e');
    int exponent = atoi(exponent_at + 1), digits = 0;
    char whole[LARGEST_EXPONENT + 3], *out = whole;
    if (exponent < 0 || exponent > LARGEST_EXPONENT) return value == 0 ? "0" : text;
    for (const char *at = shortest; at < exponent_at; at++) {
        if (*at == '.') continue;
        if (isdigit((unsigned char)*at)) digits++;
        *out++ = *at;
    }

    if (digits > exponent + 1) return text;
    for (; digits < exponent + 1; digits++) *out++ = '0';
    *out = '\0';
    return arena_strdup(arena, whole);
}

static const char *number_text(struct arena *arena, const char *text)
{
    int64_t integer;
    uint64_t large;
    if (strchr("+-.0123456789", *text) == NULL) return NULL;
    char *digits = arena_strdup(arena, text), *out = digits;
    for (const char *at = text; *at != '\0'; at++)
        if (*at != '_') *out++ = *at;
    *out = '\0';
    if (text_parse_int64(digits, 0, &integer, NULL)) return arena_printf(arena, "%lld", (long long)integer);
    if (text_parse_uint64(digits, 0, &large, NULL))
        return arena_printf(arena, "%llu", (unsigned long long)large);
    return looks_like_float(digits) ? float_text(arena, digits) : NULL;
}

/* Changes a scalar from text to null, a boolean or a number, if it is written as one. */
static void resolve(struct reader *reader, struct document_value *value)
{
    const struct word *word = find_word(value->text);
    if (*value->text == '\0') {
        value->kind = DOCUMENT_NULL;
    } else if (word != NULL) {
        value->kind = word->kind;
        value->plain = word->plain;
    } else {
        const char *number = number_text(reader->arena, value->text);
        if (number == NULL) return;
        value->kind = DOCUMENT_NUMBER;
        value->plain = number;
    }
}

/* Whether the scalar's type is inferred from its text. A scalar that is quoted or tagged !!str is always a
 * string, but any other tag overrides the quotes. */
static bool has_inferred_type(const yaml_event_t *event)
{
    const char *tag = (const char *)event->data.scalar.tag;
    return tag == NULL ? event->data.scalar.plain_implicit == 1 : strcmp(tag, YAML_STR_TAG) != 0;
}

static struct error *read_scalar(struct reader *reader, struct document_value *value)
{
    const yaml_event_t *event = &reader->event;
    struct bytes text = bytes_of(event->data.scalar.value, event->data.scalar.length);
    if (bytes_find_byte(text, 0) != NULL) return malformed(value->line, "a string contains a zero byte");
    value->kind = DOCUMENT_TEXT;
    value->plain = value->text = arena_string(reader->arena, text);
    if (has_inferred_type(event)) resolve(reader, value);
    return NULL;
}

/* ---- blocks (YAML mappings) ---- */

static struct error *read_value(struct reader *reader, int depth, struct document_value **value);

static struct error *set_entry(struct reader *reader, struct document_value *block,
                               struct document_entry entry)
{
    size_t i = 0;
    while (i < block->count && strcmp(block->entries[i].key, entry.key) != 0) i++;
    if (i == ENTRIES_MAX) return malformed(entry.line, "a block has too many keys");
    if (i == block->count)
        ARRAY_ADD_IN(reader->arena, block->entries, block->count, entry);
    else
        block->entries[i] = entry;
    return NULL;
}

static struct error *merge_block(struct reader *reader, struct document_value *into,
                                 const struct document_value *from)
{
    reader->merged += from->count;
    if (reader->merged > MERGED_MAX) return malformed(into->line, "document contains excessive aliasing");
    for (size_t i = 0; i < from->count; i++) TRY(set_entry(reader, into, from->entries[i]));
    return NULL;
}

/* Applies a merge key ("<<"). `from` is a block, or a list of blocks in which earlier ones take
 * precedence. */
static struct error *merge(struct reader *reader, struct document_value *into, struct document_value *from)
{
    bool is_list = from->kind == DOCUMENT_LIST;
    from->is_shared = true;
    for (size_t i = is_list ? from->count : 1; i > 0; i--) {
        const struct document_value *one = is_list ? from->items[i - 1] : from;
        if (one->kind != DOCUMENT_MAPPING)
            return malformed(one->line, "map merge requires map or sequence of maps as the value");
        TRY(merge_block(reader, into, one));
    }
    return NULL;
}

/* Whether the event is the merge key "<<". It may have a tag, as yq writes it: "!!merge <<: *anchor". */
static bool is_merge(const yaml_event_t *event)
{
    if (event->type != YAML_SCALAR_EVENT || strcmp((const char *)event->data.scalar.value, "<<") != 0)
        return false;
    const char *tag = (const char *)event->data.scalar.tag;
    return tag == NULL ? event->data.scalar.plain_implicit == 1 : strcmp(tag, "tag:yaml.org,2002:merge") == 0;
}

static struct error *read_entries(struct reader *reader, int depth, struct document_value *block)
{
    while (reader->event.type != YAML_MAPPING_END_EVENT) {
        struct document_value *key, *value;
        size_t line = line_of(reader);
        bool merges = is_merge(&reader->event);
        TRY(read_value(reader, depth, &key));
        bool is_alias = reader->event.type == YAML_ALIAS_EVENT;
        TRY(read_value(reader, depth, &value));
        if (merges) {
            TRY(merge(reader, block, value));
            continue;
        }
        if (key->text == NULL) return malformed(line, "a key must be a string");
        TRY(set_entry(
            reader, block,
            (struct document_entry){.key = key->text, .value = value, .line = line, .is_alias = is_alias}));
    }
    return NULL;
}

static struct error *read_block(struct reader *reader, int depth, struct document_value *block)
{
    block->kind = DOCUMENT_MAPPING;
    TRY(advance(reader));
    TRY(read_entries(reader, depth, block));
    if (block->count > 0) qsort(block->entries, block->count, sizeof(*block->entries), compare_strings);
    return NULL;
}

/* ---- lists ---- */

static struct error *read_list(struct reader *reader, int depth, struct document_value *list)
{
    list->kind = DOCUMENT_LIST;
    TRY(advance(reader));
    while (reader->event.type != YAML_SEQUENCE_END_EVENT) {
        struct document_value *item;
        TRY(read_value(reader, depth, &item));
        ARRAY_ADD_IN(reader->arena, list->items, list->count, item);
    }
    return NULL;
}

/* ---- anchors ---- */

static struct error *find_anchor(struct reader *reader, struct document_value **value)
{
    const char *name = (const char *)reader->event.data.alias.anchor;
    for (size_t i = reader->anchor_count; i > 0; i--) {
        struct anchor *anchor = &reader->anchors[i - 1];
        if (strcmp(anchor->name, name) != 0) continue;
        if (anchor->is_open)
            return malformed(line_of(reader),
                             arena_printf(reader->arena, "anchor '%s' value contains itself", name));
        anchor->value->is_shared = true;
        *value = anchor->value;
        return NULL;
    }
    return malformed(line_of(reader), arena_printf(reader->arena, "unknown anchor '%s' referenced", name));
}

static const yaml_char_t *anchor_of(const yaml_event_t *event)
{
    return event->type == YAML_SCALAR_EVENT          ? event->data.scalar.anchor
           : event->type == YAML_MAPPING_START_EVENT ? event->data.mapping_start.anchor
                                                     : event->data.sequence_start.anchor;
}

/* Sets *number to the index of the new anchor, or to ANCHORS_MAX if the value has none. A later anchor may
 * reuse a name. */
static struct error *open_anchor(struct reader *reader, struct document_value *value, size_t *number)
{
    const yaml_char_t *name = anchor_of(&reader->event);
    *number = ANCHORS_MAX;
    if (name == NULL) return NULL;
    if (reader->anchor_count == ANCHORS_MAX) return malformed(value->line, "there are too many anchors");
    *number = reader->anchor_count;
    ARRAY_ADD_IN(reader->arena, reader->anchors, reader->anchor_count,
                 (struct anchor){arena_strdup(reader->arena, (const char *)name), value, .is_open = true});
    return NULL;
}

/* ---- values and documents ---- */

/* Reads the value at the current event and advances past it. */
static struct error *read_value(struct reader *reader, int depth, struct document_value **out)
{
    size_t anchor;
    if (depth == DEPTH_MAX) return malformed(line_of(reader), "blocks are nested too deeply");
    if (reader->event.type == YAML_ALIAS_EVENT) {
        TRY(find_anchor(reader, out));
        return advance(reader);
    }

    struct document_value *value = *out = arena_zalloc(reader->arena, sizeof(*value));
    value->line = line_of(reader);
    TRY(open_anchor(reader, value, &anchor));
    if (reader->event.type == YAML_SCALAR_EVENT)
        TRY(read_scalar(reader, value));
    else if (reader->event.type == YAML_MAPPING_START_EVENT)
        TRY(read_block(reader, depth + 1, value));
    else
        TRY(read_list(reader, depth + 1, value));
    if (anchor < ANCHORS_MAX) reader->anchors[anchor].is_open = false;
    return advance(reader);
}

static struct error *read_document(struct reader *reader, struct document_value **root)
{
    TRY(advance(reader)); /* skip the start of the stream */
    TRY(advance(reader));
    if (reader->event.type == YAML_STREAM_END_EVENT) {
        *root = arena_zalloc(reader->arena, sizeof(**root));
        return NULL;
    }
    TRY(advance(reader));
    return read_value(reader, 0, root);
}

struct error *document_read(struct arena *arena, struct bytes text, const struct document_value **root)
{
    struct reader reader = {.arena = arena, .text = text};
    struct document_value *value = NULL;
    if (yaml_parser_initialize(&reader.parser) == 0)
        return error_new(ERROR_OTHER, "out of memory for the configuration file");
    yaml_parser_set_input_string(&reader.parser, text.size == 0 ? (const uint8_t *)"" : text.data, text.size);
    struct error *error = read_document(&reader, &value);
    yaml_event_delete(&reader.event);
    yaml_parser_delete(&reader.parser);
    *root = value;
    return error;
}

bool document_has_sequel(struct bytes text)
{
    struct reader reader = {.arena = arena_new(), .text = text};
    bool has_ended = false, has_sequel = yaml_parser_initialize(&reader.parser) == 0;
    if (!has_sequel)
        yaml_parser_set_input_string(&reader.parser, text.size == 0 ? (const uint8_t *)"" : text.data,
                                     text.size);

    while (!has_sequel && reader.event.type != YAML_STREAM_END_EVENT) {
        bool is_read = call_succeeds(advance(&reader));
        bool is_text = reader.event.type == YAML_SCALAR_EVENT && reader.event.data.scalar.length > 0;
        has_sequel = !is_read || (has_ended && is_text);
        has_ended |= reader.event.type == YAML_DOCUMENT_END_EVENT;
    }
    yaml_event_delete(&reader.event);
    yaml_parser_delete(&reader.parser);
    arena_free(reader.arena);
    return has_sequel;
}
