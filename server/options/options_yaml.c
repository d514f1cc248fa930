/* Reads the configuration file: YAML (and therefore JSON) whose keys are the names of options.
 *
 * Some options belong to blocks, as in "client-transport-security: {cert-file: ...}"; their rows in the table
 * name the block. Keys ignore case. null keeps the default, and so does "" where etcd treats it that way. The
 * reader is more lenient than etcd about types: it accepts a quoted number, an unquoted number as a string,
 * and a list in place of a string separated by commas.
 *
 * An unknown key logs a warning with its line. If the key would be a security setting in another place or
 * with the right spelling, the server refuses to start, so that it never runs without the protection that was
 * asked for.
 */
#include "server/options/options_internal.h"

#include "base/arena.h"
#include "base/permission.h"
#include "base/text.h"
#include "base/yaml_document.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <strings.h>

#define SECURITY_BLOCK "-transport-security/"

enum { DEPTH_MAX = 8, SEARCHED_LEVELS = 2, FILE_MAX = 4 << 20 };

struct file {
    struct option_parser *parser;
    struct arena *memory;
    const char *path;
};

static struct error *value_error(const struct file *file, size_t line, const char *key, const char *what)
{
    return error_new(ERROR_INVALID, "%s:%zu: %s: %s", file->path, line, key, what);
}

/* ---- values ---- */

/* Converts a string such as "yes" or "off" to "true" or "false". This covers quoted booleans, and spellings
 * that YAML does not know. Other text is returned unchanged. */
static const char *bool_word(const char *text)
{
    static const char *const words[][2] = {{"true", "true"},   {"yes", "true"}, {"on", "true"},
                                           {"false", "false"}, {"no", "false"}, {"off", "false"}};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (strcasecmp(text, words[i][0]) == 0) return words[i][1];
    return text;
}

static bool is_list(const struct option *option)
{
    return option->type == OPTION_LIST || option->type == OPTION_URLS ||
           option->type == OPTION_OPTIONAL_URLS || option->type == OPTION_ORIGINS;
}

/* Refuses an item that is empty or contains a comma, because the joined string would mean something else. For
 * allowed-cn, a single "" makes etcd reject everybody, while the joined string would admit everybody. */
static struct error *join_list(struct file *file, const char *key, const struct document_value *list,
                               const char **text)
{
    struct buf joined = {0};
    struct error *error = NULL;
    for (size_t i = 0; error == NULL && i < list->count; i++) {
        const struct document_value *item = list->items[i];
        if (item->text == NULL)
            error = value_error(file, item->line, key, "expected a list of strings");
        else if (item->kind == DOCUMENT_NULL || *item->text == '\0' || strchr(item->text, ',') != NULL)
            error = value_error(file, item->line, key, "an item of the list is empty or contains a comma");
        else
            buf_printf(&joined, "%s%s", i == 0 ? "" : ",", item->text);
    }
    *text = arena_take_text(file->memory, &joined);
    return error;
}

/* Converts the value to the string that the option's flag would take. */
static struct error *flag_text(struct file *file, const struct option *option, const char *key,
                               const struct document_value *value, const char **text)
{
    if (value->kind == DOCUMENT_LIST && is_list(option)) return join_list(file, key, value, text);
    if (value->text == NULL) return value_error(file, value->line, key, "expected a single value");
    switch (option->type) {
    case OPTION_BOOL:
        *text = value->kind == DOCUMENT_TEXT ? bool_word(value->text) : value->plain;
        break;
    case OPTION_UINT:
    case OPTION_UINT32:
    case OPTION_INT:
        *text = value->plain;
        break;
    case OPTION_DURATION: /* a plain number counts nanoseconds */
        *text =
            value->kind == DOCUMENT_NUMBER ? arena_printf(file->memory, "%sns", value->plain) : value->text;
        break;
    default:
        *text = value->text;
        break;
    }
    return NULL;
}

static const char *expected_type_hint(const struct option *option)
{
    if (option->is_ours && (option->is_size || option->type == OPTION_DURATION))
        return NULL; /* the parser's reason already says what is expected */
    return option->type == OPTION_BOOL       ? "expected true or false"
           : option->type == OPTION_DURATION ? "expected a duration such as 5s or 100ms"
           : option->type >= OPTION_UINT     ? "expected an integer"
                                             : NULL;
}

static struct error *refuse_value(const struct file *file, const struct option *option, const char *key,
                                  const struct document_value *value, const char *text, const char *reason)
{
    const char *what = expected_type_hint(option);
    if (value->text != NULL) text = value->text;
    return value_error(file, value->line, key,
                       arena_printf(file->memory, "invalid value \"%s\": %s%s%s", text, reason,
                                    what == NULL ? "" : ": ", what == NULL ? "" : what));
}

/* Whether `text` is "" and the option has a type for which etcd treats "" as the default. */
static bool is_default(const struct option *option, const char *text)
{
    return *text == '\0' && option->type != OPTION_STRING && option->type <= OPTION_GATES;
}

static const struct option *value_option(const struct option *option)
{
    return option->use == OPTION_RENAMED ? option_find(bytes_from_string(option->other)) : option;
}

static struct error *apply_value(struct file *file, const struct option *option, const char *key,
                                 const struct document_value *value)
{
    union option_value read;
    struct buf reason = {0};
    const char *text = NULL;
    const struct option *typed = value_option(option);
    TRY(flag_text(file, typed, key, value, &text));
    if (is_default(typed, text)) return NULL;
    struct error *error = NULL;
    /* options_complete checks these choices, with etcd's error texts. */
    bool is_checked_later = typed->type == OPTION_CHOICE && typed->use == OPTION_LIVE;
    if (!is_checked_later && !option_read(typed, text, &read, &reason))
        error = refuse_value(file, typed, key, value, text, buf_string(&reason));
    buf_deinit(&reason);
    *option_given(file->parser, option) = (struct option_given){.text = text, .source = OPTION_FROM_FILE};
    return error;
}

/* ---- keys ---- */

static const char *key_of(const struct option *option)
{
    return option->file == NULL ? option->name : option->file;
}

static const struct option *find_key(const char *key)
{
    for (size_t i = 0; i < option_count; i++)
        if (strcasecmp(key_of(&option_table[i]), key) == 0) return &option_table[i];
    return NULL;
}

static bool is_block(const char *key)
{
    size_t size = strlen(key);
    for (size_t i = 0; i < option_count; i++) {
        const char *path = key_of(&option_table[i]);
        if (strncasecmp(path, key, size) == 0 && path[size] == '/') return true;
    }
    return false;
}

static void note_unknown(struct file *file, const char *key, size_t line)
{
    options_note(file->parser->parsed,
                 (struct options_note){
                     .level = LOG_WARN,
                     .message = "ignored an unknown key in the configuration file",
                     .keys = {"key", "place"},
                     .values = {key, arena_printf(file->memory, "%s:%zu", file->path, line)},
                 });
}

/* ---- misplaced security settings ---- */

/* Whether `written` equals `name`, ignoring case and reading each underscore as a dash. */
static bool is_spelling_of(const char *name, const char *written)
{
    for (; *name != '\0'; name++, written++)
        if (*name != (*written == '_' ? '-' : tolower((unsigned char)*written))) return false;
    return *written == '\0';
}

/* Returns the TLS option with this flag name or this key in its block, or NULL. */
static const struct option *find_security(const char *name)
{
    for (size_t i = 0; i < option_count; i++) {
        const char *path = key_of(&option_table[i]), *block = strstr(path, SECURITY_BLOCK);
        if (block == NULL) continue;
        if (is_spelling_of(option_table[i].name, name) || is_spelling_of(strchr(block, '/') + 1, name))
            return &option_table[i];
    }
    return NULL;
}

static bool asks_for_security(const struct document_entry *entry)
{
    const struct option *option = find_security(entry->key);
    const struct document_value *value = entry->value;
    return option != NULL && value->kind != DOCUMENT_NULL &&
           (value->text == NULL || !option_is_default(option, value->plain));
}

/* Whether the entry exists only to hold common settings that YAML aliases refer to. A misspelled security
 * block never counts as such a template. */
static bool is_template(const struct document_entry *entry)
{
    return entry->value->is_shared && !entry->is_alias &&
           fnmatch("@(client|peer)?transport?sec*", entry->key, FNM_EXTMATCH | FNM_CASEFOLD) != 0;
}

/* Returns a security setting that is at most `levels` below the entry, or NULL. */
static const struct document_entry *find_security_in(const struct document_entry *entry, int levels)
{
    const struct document_value *value = entry->value;
    const struct document_entry *found = NULL;
    if (value->kind != DOCUMENT_MAPPING || levels == 0 || is_template(entry)) return NULL;
    for (size_t i = 0; found == NULL && i < value->count; i++) {
        const struct document_entry *inner = &value->entries[i];
        found = asks_for_security(inner) ? inner : find_security_in(inner, levels - 1);
    }
    return found;
}

static struct error *check_unknown(struct file *file, const char *prefix, const struct document_entry *entry)
{
    const char *key = arena_printf(file->memory, "%s%s", prefix, entry->key);
    const struct document_value *value = entry->value;
    bool in_block = strcasestr(prefix, SECURITY_BLOCK) != NULL;
    if (in_block && value->kind != DOCUMENT_NULL)
        return value_error(file, entry->line, key,
                           "unknown security setting; etcd --help lists the valid ones");
    if (asks_for_security(entry))
        return value_error(file, entry->line, key,
                           arena_printf(file->memory, "a security setting has no effect here; move it to %s",
                                        key_of(find_security(entry->key))));
    const struct document_entry *inner = find_security_in(entry, SEARCHED_LEVELS);
    if (inner != NULL)
        return value_error(file, entry->line, key,
                           arena_printf(file->memory,
                                        "this block is unknown, but it contains the security setting %s",
                                        inner->key));
    if (!is_template(entry)) note_unknown(file, key, entry->line);
    return NULL;
}

/* Applies the keys of a YAML mapping, and of the blocks nested in it. The depth of the option table's paths
 * limits the recursion. */
static struct error *apply_block(struct file *file, const char *prefix, const struct document_value *block,
                                 int depth)
{
    for (size_t i = 0; i < block->count; i++) {
        const struct document_entry *entry = &block->entries[i];
        const struct document_value *value = entry->value;
        const char *key = arena_printf(file->memory, "%s%s", prefix, entry->key);
        const struct option *option = find_key(key);
        if (option == NULL && !is_block(key)) {
            TRY(check_unknown(file, prefix, entry));
        } else if (value->kind != DOCUMENT_NULL) {
            if (option != NULL)
                TRY(apply_value(file, option, key, value));
            else if (value->kind != DOCUMENT_MAPPING || depth == DEPTH_MAX)
                return value_error(file, value->line, key, "expected a YAML mapping");
            else
                TRY(apply_block(file, arena_printf(file->memory, "%s/", key), value, depth + 1));
        }
    }
    return NULL;
}

/* ---- the file ---- */

static struct error *read_content(const char *path, struct buf *content)
{
    FILE *stream = fopen(path, "re");
    if (stream == NULL)
        return permission_explain(error_system(errno, "open %s", path), path, PERMISSION_READ);
    size_t got;
    do {
        got = fread(buf_reserve(content, 65536), 1, 65536, stream);
        content->size += got;
    } while (got > 0 && content->size <= FILE_MAX);
    int failure = ferror(stream) != 0 ? errno : 0;
    fclose(stream);
    if (failure != 0) return error_system(failure, "read %s", path);
    if (content->size > FILE_MAX) return error_new(ERROR_LIMIT, "%s is larger than %d bytes", path, FILE_MAX);
    return NULL;
}

struct error *options_read_file(struct option_parser *parser, const char *path)
{
    struct file file = {.parser = parser, .memory = parser->parsed->memory, .path = path};
    struct buf content = {0};
    const struct document_value *root = NULL;
    struct error *error = read_content(path, &content);
    if (error == NULL) error = document_read(file.memory, buf_bytes(&content), &root);
    buf_deinit(&content);
    if (error_is(error, ERROR_INVALID)) error = error_wrap(error, "%s", path);
    if (error != NULL) return error;
    if (root->kind == DOCUMENT_MAPPING) return apply_block(&file, "", root, 0);
    return root->kind == DOCUMENT_NULL
               ? NULL
               : value_error(&file, root->line, "the file", "expected keys and values");
}
