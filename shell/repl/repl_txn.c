/* Edits a transaction in the interactive shell: each line is checked when it is entered, and the whole
 * transaction is shown before it is sent. */
#include "shell/repl/repl_internal.h"

#include "api/message.h"
#include "base/text.h"
#include "mvcc/kv_check.h"
#include "shell/commands/txn_grammar.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

enum { LINES_MAX = 1000 };

/* The accepted lines of one block. The memory is in the draft's arena. */
struct block {
    const char *lines[LINES_MAX];
    size_t count;
};

struct draft {
    struct repl *repl;
    struct arena *arena;
    struct block blocks[3];
};

static const struct {
    const char *heading;
    const char *word; /* in the summary */
} block_texts[3] = {
    {"compares:                                    value(\"k\") = \"v\"   mod(\"k\") > \"0\"", "if  "},
    {"success requests (get, put, del):", "then"},
    {"failure requests (get, put, del):", "else"},
};

static void complain(const struct draft *draft, const char *reason)
{
    bool utf8 = draft->repl->utf8;
    repl_say(draft->repl, "  %s %s   (%s to edit the line)\n", utf8 ? "✖" : "x", reason, utf8 ? "↑" : "up");
}

/* Whether a comparison is invalid, with the reason. */
static bool compare_is_wrong(struct draft *draft, struct bytes line, Etcdserverpb__Compare *compare,
                             struct buf *reason)
{
    size_t used = 0;
    int status = txn_parse_compare(line, draft->arena, compare, &used, reason);
    struct bytes left = txn_trim(bytes_of(line.data + used, line.size - used));
    bool whole = status == SHELL_OK || memmem(buf_string(reason), reason->size, "; got", 5) == NULL;
    if (whole && left.size > 0) {
        buf_clear(reason);
        buf_append_string(reason, "unexpected text after the value: use \\\" inside quotes");
        return true;
    }
    return status != SHELL_OK;
}

static bool operation_is_wrong(struct draft *draft, struct bytes line, Etcdserverpb__RequestOp *request,
                               struct buf *reason)
{
    struct txn_operation operation;
    struct buf usage = {0};
    int status = txn_parse_operation(line, draft->arena, request, &operation, &usage, reason);
    buf_deinit(&usage);
    if (status == SHELL_OK && request->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT &&
        operation.line.words.count > 2) {
        buf_append_string(reason, "put takes one key and one value: quote a value with blanks");
        return true;
    }
    return status != SHELL_OK;
}

/* Finds conflicts that the server would refuse later: a key that is put twice, or put and deleted. */
static bool clashes(struct draft *draft, const struct block *block, const Etcdserverpb__RequestOp *last,
                    struct buf *reason)
{
    Etcdserverpb__RequestOp *operations = arena_alloc(draft->arena, (block->count + 1) * sizeof(*operations));
    Etcdserverpb__RequestOp **pointers = arena_alloc(draft->arena, (block->count + 1) * sizeof(*pointers));
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    struct buf ignored = {0};
    for (size_t i = 0; i < block->count; i++)
        if (!operation_is_wrong(draft, bytes_from_string(block->lines[i]), &operations[request.n_success],
                                &ignored)) {
            pointers[request.n_success] = &operations[request.n_success];
            request.n_success++;
        }
    buf_deinit(&ignored);
    operations[request.n_success] = *last;
    pointers[request.n_success] = &operations[request.n_success];
    request.n_success++;
    request.success = pointers;
    enum api_error error = kv_check_txn(&request, UINT64_MAX);
    if (error == API_ERROR_DUPLICATE_KEY)
        buf_append_string(reason, "another line above changes this key already");
    else if (error != API_OK)
        buf_append_string(reason, api_error_text(error));
    return error != API_OK;
}

/* Reads the line as the only one of a transaction in a script, which finds slips and knows the variables. */
static bool parse_alone(struct draft *draft, size_t index, struct bytes line, struct script *script)
{
    const char *text = arena_printf(draft->arena, index == 0 ? "txn\n%s\n\n\n\n" : "txn\n\n%s\n\n\n",
                                    arena_string(draft->arena, line));
    return repl_parse(draft->repl, bytes_from_string(text), true, draft->arena, script) == LINE_COMPLETE;
}

static bool has_slip(struct draft *draft, size_t index, struct bytes line, struct buf *reason)
{
    struct script script;
    if (parse_alone(draft, index, line, &script)) return false;
    buf_append_string(reason, script.mistake.text);
    return true;
}

/* Leaves the line as it is if it has a mistake. */
static void replace_variables(struct draft *draft, size_t index, struct buf *line)
{
    struct script script;
    struct buf replaced = {0};
    if (strchr(buf_string(line), '$') != NULL && draft->repl->variables.first != NULL &&
        parse_alone(draft, index, buf_bytes(line), &script) &&
        script_expand(&script.statements[0].line, &draft->repl->variables, draft->arena, &replaced) == NULL) {
        buf_clear(line);
        buf_append_bytes(line, txn_trim(buf_bytes(&replaced)));
    }
    buf_deinit(&replaced);
}

/* Whether the line cannot be added to `block`, with the reason. */
static bool is_wrong(struct draft *draft, size_t index, const struct block *block, struct bytes line,
                     struct buf *reason)
{
    Etcdserverpb__Compare compare;
    Etcdserverpb__RequestOp request;
    if (bytes_starts_with(line, BYTES_LITERAL("if ")) || bytes_starts_with(line, BYTES_LITERAL("then")) ||
        bytes_starts_with(line, BYTES_LITERAL("else")) || bytes_equal(line, BYTES_LITERAL("end"))) {
        buf_append_string(
            reason,
            "here an empty line ends each part; for the other form, press Ctrl-C and type txn if ...");
        return true;
    }
    if (index == 0 && memchr(line.data, '(', line.size) == NULL && has_slip(draft, index, line, reason))
        return true;
    if (index == 0)
        return compare_is_wrong(draft, line, &compare, reason) || has_slip(draft, index, line, reason);
    return operation_is_wrong(draft, line, &request, reason) || has_slip(draft, index, line, reason) ||
           clashes(draft, block, &request, reason);
}

/* The text that is stored for a typed line. */
static struct bytes take_line(struct draft *draft, size_t index, const struct buf *typed)
{
    struct buf text = {0};
    struct bytes line = txn_trim(buf_bytes(typed));
    if (index == 0)
        txn_quote_compare(line, &text);
    else
        buf_append_bytes(&text, line);
    replace_variables(draft, index, &text);
    line = bytes_from_string(arena_string(draft->arena, buf_bytes(&text)));
    buf_deinit(&text);
    return line;
}

/* Reads one block. The lines of an earlier attempt in `old` are offered for editing. Returns false if the
 * user cancels. */
static bool read_block(struct draft *draft, size_t index, const struct block *old)
{
    struct block *block = &draft->blocks[index];
    struct buf line = {0}, reason = {0};
    size_t offered = 0;
    bool goes_on = true;
    repl_say(draft->repl, "%s\n", block_texts[index].heading);
    while (goes_on && block->count < LINES_MAX) {
        const char *prefill = offered < old->count ? old->lines[offered++] : NULL;
        goes_on = repl_read_line(draft->repl, "  ", prefill, &line) == REPL_LINE;
        struct bytes text = take_line(draft, index, &line);
        if (!goes_on || (text.size == 0 && prefill == NULL)) break;
        if (text.size == 0) continue;
        const char *kept = (const char *)text.data;
        repl_remember(draft->repl, kept);
        buf_clear(&reason);
        if (is_wrong(draft, index, block, text, &reason))
            complain(draft, buf_string(&reason));
        else
            block->lines[block->count++] = kept;
    }
    buf_deinit(&line);
    buf_deinit(&reason);
    return goes_on;
}

/* ---- The summary ---- */

static void summarize_compare(struct draft *draft, const char *line, struct buf *out)
{
    static const char *const operators[] = {"=", ">", "<", "!="};
    static const char *const targets[] = {"version", "create", "mod", "value", "lease"};
    Etcdserverpb__Compare compare;
    struct buf reason = {0};
    if (compare_is_wrong(draft, bytes_from_string(line), &compare, &reason)) {
        buf_append_string(out, line);
        buf_deinit(&reason);
        return;
    }
    buf_printf(out, "%s(", targets[compare.target]);
    text_go_quote(out, message_bytes(compare.key));
    buf_printf(out, ") %s ", operators[compare.result]);
    if (compare.target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE)
        text_go_quote(out, message_bytes(compare.value));
    else if (compare.target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE)
        buf_printf(out, "%llx", (unsigned long long)compare.lease);
    else
        repl_format_number(out, compare.version); /* all numbers of the union have the same offset */
    buf_deinit(&reason);
}

static void summarize_operation(struct draft *draft, const char *line, struct buf *out)
{
    Etcdserverpb__RequestOp request;
    struct buf reason = {0};
    bool wrong = operation_is_wrong(draft, bytes_from_string(line), &request, &reason);
    if (!wrong && request.request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
        buf_append_string(out, "put ");
        repl_format_value(draft->repl, out, message_bytes(request.request_put->key), 60);
        if (request.request_put->ignore_value)
            buf_append_string(out, " (value stays)");
        else
            buf_printf(out, " (%zu byte%s)", request.request_put->value.len,
                       request.request_put->value.len == 1 ? "" : "s");
    } else {
        buf_append_string(out, line);
    }
    buf_deinit(&reason);
}

/* ---- Colours ---- */

static bool has_colours(void)
{
    const char *terminal = getenv("TERM"), *refused = getenv("NO_COLOR");
    return isatty(STDERR_FILENO) && terminal != NULL && strcmp(terminal, "dumb") != 0 &&
           (refused == NULL || refused[0] == 0);
}

/* The length of the token at the start of `text` and its colour; NULL: not coloured. */
static size_t next_token(struct bytes text, const char **colour)
{
    static const char *const words[] = {"if",      "then",   "else", "put",   "get",  "del",
                                        "version", "create", "mod",  "value", "lease"};
    static const char bold[] = "\x1b[1m", green[] = "\x1b[32m";
    size_t size = 1;
    *colour = NULL;
    if (text.data[0] == '"') {
        while (size < text.size && text.data[size] != '"') size += text.data[size] == '\\' ? 2 : 1;
        *colour = green;
        return size < text.size ? size + 1 : text.size;
    }
    if (!isalpha(text.data[0])) return 1;
    while (size < text.size && (isalnum(text.data[size]) || strchr("/-_.", text.data[size]) != NULL)) size++;
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (bytes_equal(bytes_from_string(words[i]), bytes_of(text.data, size))) *colour = bold;
    return size;
}

/* Colours text whose control characters were already made visible. */
static void paint(struct buf *out, struct bytes text)
{
    while (text.size > 0) {
        const char *colour;
        size_t size = next_token(text, &colour);
        if (colour != NULL) buf_append_string(out, colour);
        buf_append(out, text.data, size);
        if (colour != NULL) buf_append_string(out, "\x1b[0m");
        text = bytes_of(text.data + size, text.size - size);
    }
}

static void say_painted(struct repl *repl, struct bytes text)
{
    repl_release_held(repl);
    struct buf visible = {0}, painted = {0};
    print_visible(&visible, text);
    if (has_colours())
        paint(&painted, buf_bytes(&visible));
    else
        buf_append_bytes(&painted, buf_bytes(&visible));
    fflush(stdout);
    fwrite(painted.data, 1, painted.size, stderr);
    fflush(stderr);
    buf_deinit(&visible);
    buf_deinit(&painted);
}

/* Shows the whole transaction with numbered lines, so that one can be selected. */
static void summarize(struct draft *draft)
{
    struct buf out = {0};
    size_t number = 0;
    buf_append_byte(&out, '\n');
    for (size_t i = 0; i < 3; i++) {
        const struct block *block = &draft->blocks[i];
        for (size_t j = 0; j < block->count; j++) {
            buf_printf(&out, "%3zu  %s  ", ++number, j == 0 ? block_texts[i].word : "    ");
            if (i == 0)
                summarize_compare(draft, block->lines[j], &out);
            else
                summarize_operation(draft, block->lines[j], &out);
            buf_append_byte(&out, '\n');
        }
        if (block->count == 0)
            buf_printf(&out, "     %s  %s\n", block_texts[i].word, i == 0 ? "always" : "nothing");
    }
    say_painted(draft->repl, buf_bytes(&out));
    buf_deinit(&out);
}

/* ---- Editing ---- */

/* Edits one line. An empty result deletes it. */
static void edit_line(struct draft *draft, size_t number)
{
    size_t index = 0;
    while (index < 3 && number > draft->blocks[index].count) number -= draft->blocks[index++].count;
    if (index == 3 || number == 0) {
        repl_say(draft->repl, "there is no such line\n");
        return;
    }
    struct block *block = &draft->blocks[index];
    const char *old = block->lines[number - 1];
    struct block others = {.count = 0};
    for (size_t i = 0; i < block->count; i++)
        if (i != number - 1) others.lines[others.count++] = block->lines[i];
    struct buf line = {0}, reason = {0};
    for (const char *offered = old; offered != NULL;) {
        if (repl_read_line(draft->repl, "  ", offered, &line) != REPL_LINE) break;
        struct bytes text = take_line(draft, index, &line);
        const char *kept = (const char *)text.data;
        offered = NULL;
        buf_clear(&reason);
        if (text.size == 0) {
            *block = others;
        } else if (is_wrong(draft, index, &others, text, &reason)) {
            complain(draft, buf_string(&reason));
            offered = kept;
        } else {
            block->lines[number - 1] = kept;
        }
    }
    buf_deinit(&line);
    buf_deinit(&reason);
}

/* Returns 'y', 'n', 'e' to edit all lines again, or '#' with the number of a line. Enter ends each block, so one too
 * many is no answer. */
static char ask_to_send(struct draft *draft, size_t *number)
{
    struct buf line = {0}, prompt = {0};
    repl_write_question(draft->repl, "send? [y/n/e, or a line's number to edit it]", &prompt);
    char answer = 0;
    while (answer == 0) {
        const char *word = repl_ask(draft->repl, buf_string(&prompt), &line);
        int64_t typed = 0;
        if (repl_is_yes(word)) answer = 'y';
        if (strcasecmp(word, "n") == 0 || strcasecmp(word, "no") == 0) answer = 'n';
        if (strcasecmp(word, "e") == 0 || strcasecmp(word, "edit") == 0) answer = 'e';
        if (text_parse_int64(word, 10, &typed, NULL) && typed > 0) answer = '#';
        if (answer == 0) repl_say(draft->repl, "(y sends it, n drops it, e lets you change and add lines)\n");
        *number = (size_t)typed;
    }
    buf_deinit(&line);
    buf_deinit(&prompt);
    return answer;
}

static void write_blocks(const struct draft *draft, struct buf *text)
{
    for (size_t i = 0; i < 3; i++) {
        for (size_t j = 0; j < draft->blocks[i].count; j++)
            buf_printf(text, "%s\n", draft->blocks[i].lines[j]);
        buf_append_byte(text, '\n');
    }
}

/* Restores the lines of the transaction that failed last time. */
static void take_old_draft(struct draft *draft)
{
    struct bytes rest = buf_bytes(&draft->repl->draft);
    for (size_t i = 0; i < 3 && rest.size > 0;) {
        const uint8_t *end = memchr(rest.data, '\n', rest.size);
        if (end == NULL) break;
        size_t size = (size_t)(end - rest.data);
        struct block *block = &draft->blocks[i];
        if (size == 0)
            i++;
        else if (block->count < LINES_MAX)
            block->lines[block->count++] = arena_string(draft->arena, bytes_of(rest.data, size));
        rest = bytes_of(end + 1, rest.size - size - 1);
    }
}

/* Reads all three blocks, offering the existing lines for editing. */
static bool read_blocks(struct draft *draft)
{
    struct draft *old = arena_alloc(draft->arena, sizeof(*old));
    *old = *draft;
    for (size_t i = 0; i < 3; i++) draft->blocks[i].count = 0;
    for (size_t i = 0; i < 3; i++)
        if (!read_block(draft, i, &old->blocks[i])) return false;
    return true;
}

bool repl_edit_transaction(void *context, struct buf *text)
{
    struct repl *repl = context;
    struct arena *arena = arena_new();
    struct draft *draft = arena_zalloc(arena, sizeof(*draft));
    draft->repl = repl;
    draft->arena = arena;
    bool again = repl->draft.size > 0;
    if (again) {
        take_old_draft(draft);
        repl_say(repl, "(the lines of the transaction that failed; n drops them)\n");
    }
    char answer = again ? '#' : 'e';
    size_t number = 0;
    bool reads = true;
    while (reads && (answer == 'e' || answer == '#')) {
        if (answer == 'e') reads = read_blocks(draft);
        if (answer == '#' && number > 0) edit_line(draft, number);
        if (!reads) break;
        summarize(draft);
        answer = ask_to_send(draft, &number);
    }
    bool sends = reads && answer == 'y';
    buf_clear(&repl->draft);
    if (sends) {
        write_blocks(draft, text);
        /* The draft is deleted after the transaction has succeeded. */
        buf_append_bytes(&repl->draft, buf_bytes(text));
        repl->draft_is_sent = true;
    } else {
        repl_say(repl, "not sent\n");
    }
    arena_free(arena);
    return sends;
}
