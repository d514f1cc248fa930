/* Reads and writes trees as YAML, with libyaml. kubectl uses a Go translation of libyaml, so both fold long lines
 * alike; only kubectl's choice of quotes is reproduced here. */
#include "tools/value/tree.h"

#include "base/cstring.h"
#include "base/text.h"
#include "base/yaml_document.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <time.h>
#include <yaml.h>

/* ---- what a scalar without quotes means ---- */

static const char digits[] = "0123456789";

/* Whether the text is a finite decimal number, such as -1.5e3 or .5. */
static bool is_float(const char *text)
{
    char *end;
    if (text[strspn(text, "0123456789+-.eE")] != 0) return false;
    double number = strtod(text, &end);
    return end != text && *end == 0 && isfinite(number);
}

/* Whether the text is like 12:30:45, which YAML 1.1 reads as a number to base 60. */
static bool is_sexagesimal(const char *text)
{
    text += *text == '+' || *text == '-';
    if (!isdigit((unsigned char)*text)) return false;
    text += strspn(text, "0123456789_");
    if (*text != ':') return false;
    while (*text == ':') {
        size_t count = strspn(++text, digits);
        if (count == 0 || count > 2 || (count == 2 && *text > '5')) return false;
        text += count;
    }
    if (*text == '.') text += 1 + strspn(text + 1, "0123456789_");
    return *text == 0;
}

static bool is_zone(const char *text)
{
    bool is_offset = (text[0] == '+' || text[0] == '-') && strspn(text + 1, digits) == 2 && text[3] == ':' &&
                     strspn(text + 4, digits) == 2 && text[6] == 0;
    return is_offset || strcmp(text, "Z") == 0;
}

static bool is_timestamp(const char *text)
{
    struct tm parts = {0};
    const char *rest = strspn(text, digits) == 4 ? strptime(text, "%Y-%m-%d", &parts) : NULL;
    if (rest == NULL) return false;
    int day = parts.tm_mday;
    timegm(&parts);
    if (parts.tm_mday != day) return false;

    char separator = *rest;
    if (separator == 0) return true;
    rest = strchr("Tt ", separator) != NULL ? strptime(rest + 1, "%H:%M:%S", &parts) : NULL;
    if (rest == NULL) return false;
    if ((*rest == '.' || *rest == ',') && isdigit((unsigned char)rest[1]))
        rest += 1 + strspn(rest + 1, digits);
    return separator == ' ' ? *rest == 0 : is_zone(rest);
}

static bool is_number(const char *text)
{
    struct buf bare = {0};
    for (const char *at = text; *at != 0; at++)
        if (*at != '_') buf_append_byte(&bare, (uint8_t)*at);
    int64_t number;
    uint64_t large;
    const char *rest = buf_string(&bare);
    bool is = text_parse_int64(rest, 0, &number, NULL) || text_parse_uint64(rest, 0, &large, NULL) ||
              is_float(rest);
    buf_deinit(&bare);
    return is;
}

/* Whether YAML 1.1 would read the unquoted text as something other than a string. */
static bool needs_quotes(const char *text)
{
    static const char keywords[] = "~,null,Null,NULL,y,Y,yes,Yes,YES,n,N,no,No,NO,true,True,TRUE,false,False,"
                                   "FALSE,on,On,ON,off,Off,OFF,.nan,.NaN,.NAN,.inf,.Inf,.INF,+.inf,+.Inf,"
                                   "+.INF,-.inf,-.Inf,-.INF";
    bool is_short = strlen(text) <= strlen("false"); /* no keyword is longer */
    if (text[0] == 0 || (is_short && comma_list_has(keywords, text))) return true;
    if (text[0] == '.') return is_float(text);
    if (strchr("+-0123456789", text[0]) == NULL) return false;
    return is_number(text) || is_sexagesimal(text) || is_timestamp(text);
}

/* ---- writing. The result of yaml_emitter_emit is ignored, because only a wrong order of events can fail. ---- */

struct output {
    struct buf *text;
    size_t room;
};

static int append_output(void *context, unsigned char *data, size_t size)
{
    struct output *output = context;
    if (size > output->room) size = output->room;
    buf_append(output->text, data, size);
    output->room -= size;
    return 1;
}

static void emit_scalar(yaml_emitter_t *emitter, struct buf *text, yaml_scalar_style_t style)
{
    yaml_event_t event;
    const yaml_char_t *data = (const yaml_char_t *)buf_string(text);
    /* libyaml only reads the text, but 0.2.2 does not declare it const. */
    if (yaml_scalar_event_initialize(&event, NULL, NULL, (yaml_char_t *)data, (int)text->size, 1, 1, style))
        (void)yaml_emitter_emit(emitter, &event);
    buf_deinit(text);
}

static void emit_string(yaml_emitter_t *emitter, struct bytes string)
{
    enum { REPLACEMENT = 0xfffd };
    struct buf text = {0};
    for (size_t at = 0; at < string.size;) {
        uint32_t code_point = 0;
        size_t size = text_utf8_decode(bytes_skip(string, at), &code_point);
        text_utf8_encode(&text, size == 0 ? REPLACEMENT : code_point);
        at += size == 0 ? 1 : size;
    }
    bool has_lines = bytes_find_byte(buf_bytes(&text), '\n') != NULL;
    emit_scalar(emitter, &text,
                has_lines                         ? YAML_LITERAL_SCALAR_STYLE
                : needs_quotes(buf_string(&text)) ? YAML_DOUBLE_QUOTED_SCALAR_STYLE
                                                  : YAML_PLAIN_SCALAR_STYLE);
}

static void emit_tree(yaml_emitter_t *emitter, json_t *tree)
{
    yaml_event_t event;
    if (json_is_object(tree)) {
        struct tree_member *members = tree_sorted_members(tree);
        yaml_mapping_start_event_initialize(&event, NULL, NULL, 1, YAML_BLOCK_MAPPING_STYLE);
        (void)yaml_emitter_emit(emitter, &event);
        for (size_t i = 0; i < json_object_size(tree); i++) {
            emit_string(emitter, members[i].name);
            emit_tree(emitter, members[i].value);
        }
        yaml_mapping_end_event_initialize(&event);
        (void)yaml_emitter_emit(emitter, &event);
        free(members);
    } else if (json_is_array(tree)) {
        yaml_sequence_start_event_initialize(&event, NULL, NULL, 1, YAML_BLOCK_SEQUENCE_STYLE);
        (void)yaml_emitter_emit(emitter, &event);
        for (size_t i = 0; i < json_array_size(tree); i++) emit_tree(emitter, json_array_get(tree, i));
        yaml_sequence_end_event_initialize(&event);
        (void)yaml_emitter_emit(emitter, &event);
    } else if (json_is_string(tree)) {
        emit_string(emitter, tree_text(tree));
    } else {
        struct buf text = {0};
        tree_write_literal(&text, tree);
        emit_scalar(emitter, &text, YAML_PLAIN_SCALAR_STYLE);
    }
}

void tree_write_yaml(struct buf *out, json_t *tree)
{
    yaml_emitter_t emitter;
    yaml_event_t event;
    struct output output = {out, TREE_YAML_MAX};
    if (!yaml_emitter_initialize(&emitter)) return;

    yaml_emitter_set_output(&emitter, append_output, &output);
    yaml_emitter_set_unicode(&emitter, 1);
    yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING);
    (void)yaml_emitter_emit(&emitter, &event);
    yaml_document_start_event_initialize(&event, NULL, NULL, NULL, 1);
    (void)yaml_emitter_emit(&emitter, &event);

    emit_tree(&emitter, tree);
    /* The stream is not ended, because that would write "..." after some blocks. */
    yaml_document_end_event_initialize(&event, 1);
    (void)yaml_emitter_emit(&emitter, &event);
    yaml_emitter_delete(&emitter);
    if (output.room == 0) buf_append_string(out, "\n(the rest is too long to be shown)\n");
}

/* ---- reading ---- */

struct reader {
    struct bytes text;
    yaml_parser_t parser;
    yaml_event_t event; /* the event that was parsed last */
    struct tree_budget budget;
    bool is_whole;
};

static struct error *error_at_line(const struct reader *reader, const char *what)
{
    return error_new(ERROR_INVALID, "line %zu: %s", reader->event.start_mark.line + 1, what);
}

static struct error *advance(struct reader *reader)
{
    yaml_event_delete(&reader->event);
    if (yaml_parser_parse(&reader->parser, &reader->event)) return NULL;
    struct document_fault fault = document_fault_of(&reader->parser, reader->text);
    return error_new(ERROR_INVALID, "line %zu: %s%s", fault.line, fault.problem, fault.advice);
}

/* Converts a scalar. It becomes a number, a boolean or null only if it is spelled as in JSON. */
static json_t *scalar_of(const yaml_event_t *event)
{
    struct bytes text = bytes_of(event->data.scalar.value, event->data.scalar.length);
    json_t *literal = NULL;
    if (event->data.scalar.plain_implicit && text.size == 0) return json_null();
    if (event->data.scalar.plain_implicit)
        literal = json_loadb((const char *)text.data, text.size, JSON_DECODE_ANY, NULL);
    return literal != NULL ? literal : tree_string(text);
}

static struct error *read_node(struct reader *reader, json_t **node);

static struct error *read_children(struct reader *reader, json_t *parent)
{
    for (;;) {
        TRY(advance(reader));
        yaml_event_type_t type = reader->event.type;
        if (type == YAML_MAPPING_END_EVENT || type == YAML_SEQUENCE_END_EVENT) return NULL;
        json_t *child = NULL;
        if (json_is_array(parent)) {
            TRY(read_node(reader, &child));
            json_array_append_new(parent, child);
            continue;
        }

        if (type != YAML_SCALAR_EVENT) return error_at_line(reader, "a name must be a scalar");
        json_t *name =
            tree_string(bytes_of(reader->event.data.scalar.value, reader->event.data.scalar.length));
        struct error *error = advance(reader);
        if (error == NULL) error = read_node(reader, &child);
        size_t count = json_object_size(parent);
        if (error == NULL) tree_set(parent, tree_text(name), child);
        if (json_object_size(parent) == count) reader->is_whole = false;
        json_decref(name);
        TRY(error);
    }
}

static struct error *read_node(struct reader *reader, json_t **node)
{
    yaml_event_type_t type = reader->event.type;
    if (type == YAML_ALIAS_EVENT)
        return error_at_line(reader, "aliases are not supported: write out the value in full");
    if (!tree_enter(&reader->budget)) return error_at_line(reader, "the document is too large or too deep");

    json_t *made = type == YAML_SCALAR_EVENT          ? scalar_of(&reader->event)
                   : type == YAML_MAPPING_START_EVENT ? json_object()
                                                      : json_array();
    struct error *error = type == YAML_SCALAR_EVENT ? NULL : read_children(reader, made);
    tree_leave(&reader->budget);
    if (error == NULL)
        *node = made;
    else
        json_decref(made);
    return error;
}

static struct error *read_document(struct reader *reader, json_t **tree)
{
    TRY(advance(reader));
    TRY(advance(reader));
    if (reader->event.type != YAML_DOCUMENT_START_EVENT) return error_at_line(reader, "there is no document");
    TRY(advance(reader));
    TRY(read_node(reader, tree));
    TRY(advance(reader)); /* to the end of the document */
    TRY(advance(reader));
    if (reader->event.type != YAML_STREAM_END_EVENT) reader->is_whole = false;
    return NULL;
}

struct error *tree_from_yaml(struct bytes text, json_t **tree, bool *is_whole)
{
    struct reader reader = {.text = text, .is_whole = true};
    json_t *root = NULL;
    if (!yaml_parser_initialize(&reader.parser)) return error_new(ERROR_LIMIT, "no memory for a parser");
    yaml_parser_set_input_string(&reader.parser, text.size == 0 ? (const uint8_t *)"" : text.data, text.size);

    struct error *error = read_document(&reader, &root);
    if (error == NULL)
        *tree = root;
    else
        json_decref(root);

    *is_whole = reader.is_whole;
    yaml_event_delete(&reader.event);
    yaml_parser_delete(&reader.parser);
    return error;
}
