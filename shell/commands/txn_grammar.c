#include "shell/commands/txn_grammar.h"

#include "api/message.h"
#include "base/array.h"
#include "base/id.h"
#include "base/text.h"
#include "shell/base/help.h"
#include "shell/base/leases.h"
#include "shell/commands/commands.h"
#include "shell/commands/kv_request.h"

#include <assert.h>

/* ---- Blanks ---- */

/* Between the words of an operation, etcd knows only these. */
#define WORD_BLANKS " \t\n\f\r"

/* The size of the space at the start of the text, or 0. Around a line and within a comparison, etcd takes all that
 * Unicode calls white space. */
static size_t space_size(struct bytes text)
{
    static const struct {
        uint32_t first, last;
    } spaces[] = {{'\t', '\r'},     {' ', ' '},       {0x85, 0x85},     {0xa0, 0xa0},     {0x1680, 0x1680},
                  {0x2000, 0x200a}, {0x2028, 0x2029}, {0x202f, 0x202f}, {0x205f, 0x205f}, {0x3000, 0x3000}};
    uint32_t code = 0;
    size_t size = text.size > 0 ? text_utf8_decode(text, &code) : 0;
    for (size_t i = 0; size > 0 && i < ARRAY_COUNT(spaces); i++)
        if (code >= spaces[i].first && code <= spaces[i].last) return size;
    return 0;
}

static struct bytes skip_spaces(struct bytes text)
{
    for (size_t size; (size = space_size(text)) > 0;) text = bytes_skip(text, size);
    return text;
}

struct bytes txn_trim(struct bytes line)
{
    enum { SPACE_SIZE_MAX = 3 };
    line = skip_spaces(line);
    for (size_t size = 1; size <= SPACE_SIZE_MAX && size <= line.size; size++) {
        if (space_size(bytes_skip(line, line.size - size)) != size) continue;
        line.size -= size;
        size = 0;
    }
    return line;
}

/* ---- Compares ---- */

/* The parts of a comparison that have been read. */
struct compare_parts {
    struct bytes target, operator;
    struct buf key, range_end, value;
    bool complete;
};

/* Reads a Go literal at the start of *rest and moves *rest past it. */
static bool read_literal(struct bytes *rest, struct buf *value)
{
    *rest = skip_spaces(*rest);
    size_t size = text_go_unquote(*rest, value);
    if (size == 0) {
        buf_clear(value);
        return false;
    }
    *rest = bytes_skip(*rest, size);
    return true;
}

/* Reads `"KEY") OP "VALUE"` or `"KEY", "END") OP "VALUE"`, and returns the remaining text. */
static struct bytes read_parts(struct bytes rest, struct compare_parts *parts)
{
    if (!read_literal(&rest, &parts->key)) return rest;
    struct bytes end = rest.size > 0 && rest.data[0] == ',' ? bytes_skip(rest, 1) : BYTES_EMPTY;
    if (end.size > 0 && read_literal(&end, &parts->range_end)) rest = end;
    if (rest.size == 0 || rest.data[0] != ')') return rest;
    rest = bytes_skip(rest, 1);
    struct bytes after = skip_spaces(rest);
    if (after.size == rest.size) return rest;
    size_t size = 0;
    while (size < after.size && space_size(bytes_skip(after, size)) == 0) size++;
    parts->operator= bytes_of(after.data, size);
    rest = bytes_skip(after, size);
    if (rest.size == 0) return rest;
    parts->complete = read_literal(&rest, &parts->value);
    return rest;
}

static int malformed(struct buf *reason, struct bytes line, const struct compare_parts *parts)
{
    buf_append_string(reason, "malformed comparison: ");
    buf_append_bytes(reason, line);
    if (parts == NULL) return SHELL_BAD_INPUT;
    buf_append_string(reason, "; got ");
    buf_append_bytes(reason, parts->target);
    buf_append_byte(reason, '(');
    text_go_quote(reason, buf_bytes(&parts->key));
    buf_append_string(reason, ") ");
    buf_append_bytes(reason, parts->operator);
    buf_append_byte(reason, ' ');
    text_go_quote(reason, buf_bytes(&parts->value));
    return SHELL_BAD_INPUT;
}

static const struct target {
    const char *name;
    Etcdserverpb__Compare__CompareTarget target;
    int base; /* for numbers; 0: bytes */
} targets[] = {
    {"ver", ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION, 10},
    {"version", ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION, 10},
    {"c", ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE, 10},
    {"create", ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE, 10},
    {"m", ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD, 10},
    {"mod", ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD, 10},
    {"val", ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE, 0},
    {"value", ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE, 0},
    {"lease", ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE, 16},
};

static const struct {
    const char *name;
    Etcdserverpb__Compare__CompareResult result;
} operators[] = {
    {"=", ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL},
    {"!=", ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL},
    {"<", ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS},
    {">", ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER},
};

static const struct target *find_target(struct bytes name)
{
    for (size_t i = 0; i < sizeof(targets) / sizeof(targets[0]); i++)
        if (bytes_equal(bytes_from_string(targets[i].name), name)) return &targets[i];
    return NULL;
}

static bool read_operator(struct bytes name, Etcdserverpb__Compare *compare)
{
    for (size_t i = 0; i < sizeof(operators) / sizeof(operators[0]); i++) {
        if (!bytes_equal(bytes_from_string(operators[i].name), name)) continue;
        compare->result = operators[i].result;
        return true;
    }
    return false;
}

/* Stores the value in the union's member for the target. Returns false if it should be a number but is
 * not. */
static bool read_value(const struct target *target, struct bytes value, struct arena *arena,
                       Etcdserverpb__Compare *compare)
{
    compare->target = target->target;
    int64_t number = 0;
    if (target->base > 0) {
        const char *text = arena_string(arena, value);
        bool is_number = target->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE
                             ? id_parse_lease(text, &number, NULL)
                             : text_parse_int64(text, target->base, &number, NULL);
        if (strlen(text) != value.size || !is_number) return false;
    }
    switch (target->target) {
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION:
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION;
        compare->version = number;
        break;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE:
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
        compare->create_revision = number;
        break;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD:
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
        compare->mod_revision = number;
        break;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE:
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE;
        compare->lease = number;
        break;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE:
    default:
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE;
        compare->value = message_binary(arena_copy(arena, value));
        break;
    }
    return true;
}

/* Whether the value names a lease by one of its keys. It must be followed by a zero byte. */
static bool is_lease_key(const struct target *target, struct bytes value)
{
    return target->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE && leases_is_key(value);
}

static int build_compare(struct bytes line, struct compare_parts *parts, struct arena *arena,
                         Etcdserverpb__Compare *compare, struct bytes *lease_key, struct buf *reason)
{
    if (!parts->complete) return malformed(reason, line, parts);
    const struct target *target = find_target(parts->target);
    if (target == NULL) {
        malformed(reason, line, NULL);
        buf_append_string(reason, " (unknown target ");
        buf_append_bytes(reason, parts->target);
        buf_append_byte(reason, ')');
        return SHELL_BAD_INPUT;
    }
    *compare = (Etcdserverpb__Compare)ETCDSERVERPB__COMPARE__INIT;
    compare->key = message_binary(arena_copy(arena, buf_bytes(&parts->key)));
    compare->range_end = message_binary(arena_copy(arena, buf_bytes(&parts->range_end)));
    struct bytes value = bytes_of(buf_string(&parts->value), parts->value.size);
    if (lease_key != NULL && is_lease_key(target, value)) {
        *lease_key = bytes_of(arena_string(arena, value), value.size);
        value = BYTES_LITERAL("0");
    }
    if (!read_value(target, value, arena, compare)) {
        buf_append_string(reason, "invalid txn compare request: ");
        buf_append_bytes(reason, line);
        return SHELL_BAD_INPUT;
    }
    if (read_operator(parts->operator, compare)) return SHELL_OK;
    /* etcd's client panics here, which results in the same exit code. */
    malformed(reason, line, NULL);
    buf_append_string(reason, " (unknown operator ");
    buf_append_bytes(reason, parts->operator);
    buf_append_string(reason, ", expected one of = != < >)");
    return SHELL_BAD_CONNECTION;
}

static bool is_comment(struct bytes text)
{
    return bytes_starts_with(text, BYTES_LITERAL("#")) || bytes_starts_with(text, BYTES_LITERAL("//"));
}

/* Whether the text after the value of a comparison is empty, or a blank and a comment. */
static bool may_follow_value(struct bytes rest)
{
    return rest.size == 0 || (space_size(rest) > 0 && is_comment(skip_spaces(rest)));
}

int txn_parse_compare(struct bytes line, struct arena *arena, Etcdserverpb__Compare *compare,
                      struct bytes *lease_key, struct buf *reason)
{
    line = txn_trim(line);
    const uint8_t *parenthesis = bytes_find_byte(line, '(');
    if (parenthesis == NULL) return malformed(reason, line, NULL);
    size_t target_size = (size_t)(parenthesis - line.data);
    struct compare_parts parts = {.target = bytes_of(line.data, target_size)};
    struct bytes rest = read_parts(bytes_skip(line, target_size + 1), &parts);
    int status = build_compare(line, &parts, arena, compare, lease_key, reason);
    if (status == SHELL_OK && !may_follow_value(rest)) {
        status = malformed(reason, line, NULL);
        buf_append_string(reason, " (text after the value: put each comparison on its own line, and write "
                                  "\\\" for a quote in the value)");
    }
    buf_deinit(&parts.key);
    buf_deinit(&parts.range_end);
    buf_deinit(&parts.value);
    return status;
}

const char *txn_check_comparison(const struct words *words, struct arena *arena, size_t *wrong)
{
    const struct target *target = find_target(words->items[LINE_TARGET]);
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT;
    *wrong = LINE_TARGET;
    if (target == NULL)
        return arena_printf(arena, "there is no %s(); use value, version, create, mod or lease",
                            word_string(words, LINE_TARGET));
    *wrong = LINE_OPERATOR;
    if (!read_operator(words->items[LINE_OPERATOR], &compare) &&
        strcmp(word_string(words, LINE_OPERATOR), "==") != 0)
        return arena_printf(arena, "unknown operator %s; use one of = != < >",
                            word_string(words, LINE_OPERATOR));
    *wrong = LINE_VALUE;
    struct bytes value = words->items[LINE_VALUE];
    if (is_lease_key(target, value) || read_value(target, value, arena, &compare)) return NULL;
    return arena_printf(arena, "%s() must be compared with %s", target->name,
                        target->base == 16 ? "a lease's id or one of its keys" : "a number");
}

Etcdserverpb__Compare__CompareTarget txn_target_named(struct bytes name)
{
    const struct target *target = find_target(name);
    assert(target != NULL);
    return target->target;
}

struct words txn_comparison_words(const Etcdserverpb__Compare *compare, struct arena *arena)
{
    const struct target *target = targets + sizeof(targets) / sizeof(targets[0]) - 1;
    while (target->target != compare->target) target--; /* the long name is the later one */
    size_t sign = 0;
    while (operators[sign].result != compare->result) sign++;
    struct words words = {0};
    words_add(&words, arena, bytes_from_string(target->name));
    words_add(&words, arena, message_bytes(compare->key));
    words_add(&words, arena, bytes_from_string(operators[sign].name));
    /* All numbers of the union have the same offset. */
    words_add(&words, arena,
              target->base == 0 ? message_bytes(compare->value)
                                : bytes_from_string(arena_printf(arena, target->base == 16 ? "%llx" : "%lld",
                                                                 (long long)compare->version)));
    return words;
}

const char *const txn_prompts[LINE_PARTS] = {"compares:", "success requests (get, put, del):",
                                             "failure requests (get, put, del):"};

bool txn_is_prompt(struct bytes line, enum line_part_name part)
{
    /* Older releases had "delete" in the parentheses. */
    line = bytes_trim_start(line, "# ");
    return bytes_starts_with(line, bytes_of(txn_prompts[part], strcspn(txn_prompts[part], "(:") + 1));
}

/* ---- Words ---- */

static bool is_word_blank(uint8_t byte)
{
    return byte != 0 && strchr(WORD_BLANKS, byte) != NULL;
}

static bool split_words(struct bytes line, struct arena *arena, struct words *words, bool *has_stray_quote)
{
    *words = (struct words){0};
    struct buf value = {0};
    bool good = true;
    for (line = bytes_trim_start(line, WORD_BLANKS); line.size > 0 && good;
         line = bytes_trim_start(line, WORD_BLANKS)) {
        uint8_t first = line.data[0];
        size_t size = first == '"' || first == '\'' ? line_quoted_size(line) : 0;
        buf_clear(&value);
        if (size > 0 && first == '"') {
            good = text_go_unquote(bytes_of(line.data, size), &value) == size;
            if (good) words_add(words, arena, buf_bytes(&value));
        } else if (size > 0) {
            words_add(words, arena, bytes_of(line.data + 1, size - 2));
        } else if (first == '"' || first == '\'') {
            *has_stray_quote = true;
            size = 1;
        } else {
            while (size < line.size && !is_word_blank(line.data[size])) size++;
            words_add(words, arena, bytes_of(line.data, size));
        }
        line = bytes_skip(line, size);
    }
    buf_deinit(&value);
    return good;
}

bool txn_split_words(struct bytes line, struct arena *arena, struct words *words)
{
    return split_words(line, arena, words, &(bool){false});
}

/* ---- Operations ---- */

static int invalid(struct buf *reason, const char *what, struct bytes line)
{
    buf_printf(reason, "invalid txn %srequest: ", what);
    buf_append_bytes(reason, line);
    return SHELL_BAD_INPUT;
}

/* Options of the commands that an operation cannot have. */
static const struct {
    const char *name, *reason;
    int status;
} foreign_options[] = {
    {"dry-run", "--dry-run belongs to txn, not to one of its operations", SHELL_BAD_INPUT},
    {"ttl",
     "a transaction cannot grant a lease: run `lease grant TTL` first, then use --lease ID in place of --ttl",
     SHELL_BAD_INPUT},
    {"at", "within a transaction, get takes --rev but not --at", SHELL_BAD_ARGUMENTS},
};

enum { FOREIGN_OPTIONS = sizeof(foreign_options) / sizeof(foreign_options[0]) };

bool txn_accepts_option(const char *name)
{
    for (size_t i = 0; i < FOREIGN_OPTIONS; i++)
        if (strcmp(foreign_options[i].name, name) == 0) return false;
    return true;
}

/* Builds the request for the command. */
static int build_operation(struct txn_operation *operation, bool takes_lease_key, struct arena *arena,
                           Etcdserverpb__RequestOp *request, struct buf *reason)
{
    const struct invocation *line = &operation->line;
    for (size_t i = 0; i < FOREIGN_OPTIONS; i++) {
        const struct flag_value *value = flag_find(&line->flags, foreign_options[i].name);
        if (value == NULL || !value->changed) continue;
        buf_append_string(reason, foreign_options[i].reason);
        return foreign_options[i].status;
    }
    *request = (Etcdserverpb__RequestOp)ETCDSERVERPB__REQUEST_OP__INIT;
    if (line->command == &command_put) {
        request->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        request->request_put = arena_alloc(arena, sizeof(*request->request_put));
        return kv_put_request(line, BYTES_EMPTY, takes_lease_key, request->request_put, reason);
    }
    if (line->command == &command_get) {
        request->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
        request->request_range = arena_alloc(arena, sizeof(*request->request_range));
        return kv_get_request(line, arena, request->request_range, reason);
    }
    assert(line->command == &command_del);
    request->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    request->request_delete_range = arena_alloc(arena, sizeof(*request->request_delete_range));
    return kv_del_request(line, arena, request->request_delete_range, &operation->warns, reason);
}

static bool has_surplus(const struct invocation *line)
{
    return line->words.count > command_words_most(line->command);
}

static enum command_outcome read_command(struct txn_operation *operation, struct arena *arena)
{
    return command_read(&command_transaction_root, &operation->words, NULL, arena, &operation->line);
}

/* Reads the line again in the syntax of the editor, which knows comments and JSON. Returns whether that takes all of
 * it. */
static bool read_whole(struct bytes line, struct arena *arena, struct txn_operation *operation)
{
    struct line_part part = {0};
    struct buf ignored = {0};
    size_t at = 0;
    bool is_read = line_parse_item(line, &at, LINE_THEN, LINE_BLOCKS_OF_ONE_SHOT, arena, &part, &ignored) ==
                   LINE_COMPLETE;
    buf_deinit(&ignored);
    if (!is_read || at < line.size) return false;

    operation->words = part.items[0].words;
    return read_command(operation, arena) == COMMAND_PARSED && operation->line.route.depth > 1 &&
           !has_surplus(&operation->line);
}

int txn_parse_operation(struct bytes line, bool takes_lease_key, struct arena *arena,
                        Etcdserverpb__RequestOp *request, struct txn_operation *operation, struct buf *usage,
                        struct buf *reason)
{
    line = txn_trim(line);
    *operation = (struct txn_operation){.warns = false};
    bool has_stray_quote = false;
    if (!split_words(line, arena, &operation->words, &has_stray_quote)) {
        buf_append_string(reason, "invalid syntax");
        return SHELL_BAD_INPUT;
    }
    if (operation->words.count < 2) return invalid(reason, "compare ", line);
    enum command_outcome outcome = read_command(operation, arena);
    if (operation->line.route.depth == 1) return invalid(reason, "", line);
    if (outcome != COMMAND_PARSED) {
        help_usage(usage, &operation->line.route, arena);
        return invalid(reason, "", line);
    }

    const struct command *command = operation->line.command;
    operation->is_as_in_etcd = !has_stray_quote && !has_surplus(&operation->line);
    if (operation->is_as_in_etcd || read_whole(line, arena, operation))
        return build_operation(operation, takes_lease_key, arena, request, reason);
    /* The error does not repeat the line, which may hold a secret value. */
    if (has_stray_quote)
        buf_printf(reason, "invalid txn request: a quote after %s is not closed; write a line break as \\n",
                   command->name);
    else
        buf_printf(
            reason,
            "invalid txn request: too many arguments: %s takes %s; quote a key or value that has spaces",
            command->name, command->usage);
    return SHELL_BAD_INPUT;
}
