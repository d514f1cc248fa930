#include "tui/data/txn_form.h"

#include "base/memory.h"
#include "base/text.h"
#include "shell/commands/txn_grammar.h"
#include "value/value.h"

#include <inttypes.h>
#include <stdlib.h>

enum { VALUE_FILLED_MAX = 4096 }; /* larger values, and Secrets, are not filled in */

static void line_deinit(struct txn_line *line)
{
    buf_deinit(&line->text);
    free(line->problem);
}

void txn_form_clear(struct txn_form *form)
{
    for (size_t block = 0; block < TXN_BLOCKS; block++) {
        for (size_t i = 0; i < form->counts[block]; i++) line_deinit(&form->lines[block][i]);
        free(form->lines[block]);
    }
    *form = (struct txn_form){0};
}

/* ---- Checking ---- */

static bool compare_is_wrong(struct bytes text, struct arena *arena, struct buf *reason)
{
    Etcdserverpb__Compare compare;
    size_t used = 0;
    struct buf quoted = {0};
    txn_quote_compare(text, &quoted);
    text = arena_copy(arena, buf_bytes(&quoted));
    buf_deinit(&quoted);
    int status = txn_parse_compare(text, arena, &compare, &used, reason);
    /* etcdctl ignores text after the value. Here it most likely means a missing quote. */
    if (status == 0 && txn_trim(bytes_of(text.data + used, text.size - used)).size > 0) {
        buf_append_string(reason, "unexpected text after the value: use \\\" inside quotes");
        return true;
    }
    return status != 0;
}

static bool operation_is_wrong(struct bytes text, struct arena *arena, struct buf *reason)
{
    Etcdserverpb__RequestOp request;
    struct txn_operation operation;
    struct buf usage = {0};
    int status = txn_parse_operation(text, arena, &request, &operation, &usage, reason);
    buf_deinit(&usage);
    return status != 0;
}

static void check(struct txn_line *line, enum txn_block block)
{
    struct bytes text = txn_trim(buf_bytes(&line->text));
    struct buf reason = {0};
    free(line->problem);
    line->problem = NULL;
    if (text.size == 0) return;
    struct arena *arena = arena_new();
    bool wrong =
        block == TXN_IF ? compare_is_wrong(text, arena, &reason) : operation_is_wrong(text, arena, &reason);
    if (wrong) line->problem = mem_strdup(buf_string(&reason));
    buf_deinit(&reason);
    arena_free(arena);
}

/* ---- Lines ---- */

void txn_form_set(struct txn_form *form, enum txn_block block, size_t at, struct bytes text)
{
    struct txn_line *line = &form->lines[block][at];
    struct buf copy = {0};
    buf_append_bytes(&copy, text);
    buf_deinit(&line->text);
    line->text = copy;
    check(line, block);
}

bool txn_form_insert(struct txn_form *form, enum txn_block block, size_t at, struct bytes text)
{
    size_t count = form->counts[block];
    if (count == TXN_FORM_LINES_MAX) return false;
    if (at > count) at = count;
    struct txn_line *lines = mem_realloc(form->lines[block], (count + 1) * sizeof(*lines));
    memmove(lines + at + 1, lines + at, (count - at) * sizeof(*lines));
    lines[at] = (struct txn_line){.problem = NULL};
    form->lines[block] = lines;
    form->counts[block]++;
    txn_form_set(form, block, at, text);
    return true;
}

void txn_form_remove(struct txn_form *form, enum txn_block block, size_t at)
{
    struct txn_line *lines = form->lines[block];
    line_deinit(&lines[at]);
    memmove(lines + at, lines + at + 1, (form->counts[block] - at - 1) * sizeof(*lines));
    form->counts[block]--;
}

/* ---- Filling ---- */

/* Writes a word so that txn_split_words reads it back. */
static void write_word(struct bytes word, struct buf *out)
{
    static const char plain[] = "/_.:@%+=,-";
    bool quotes = word.size == 0;
    for (size_t i = 0; i < word.size && !quotes; i++) {
        uint8_t byte = word.data[i];
        bool is_letter =
            (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') || (byte >= '0' && byte <= '9');
        quotes = !is_letter && (byte == 0 || strchr(plain, byte) == NULL);
    }
    if (quotes)
        text_go_quote(out, word);
    else
        buf_append_bytes(out, word);
}

static bool looks_like_flag(struct bytes word)
{
    return word.size > 0 && word.data[0] == '-';
}

/* Adds "put", "get" or "del" with its arguments. A key that looks like a flag stays a key. */
static void add_operation(struct txn_form *form, enum txn_block block, const char *name,
                          const struct bytes *words, size_t count)
{
    struct buf line = {0};
    bool separates = false;
    buf_append_string(&line, name);
    for (size_t i = 0; i < count; i++) separates |= looks_like_flag(words[i]);
    if (separates) buf_append_string(&line, " --");
    for (size_t i = 0; i < count; i++) {
        buf_append_byte(&line, ' ');
        write_word(words[i], &line);
    }
    txn_form_insert(form, block, SIZE_MAX, buf_bytes(&line));
    buf_deinit(&line);
}

void txn_form_add_key(struct txn_form *form, struct bytes key, int64_t mod_revision, struct bytes value,
                      bool has_lease)
{
    const struct bytes words[] = {key, value};
    struct buf line = {0};
    buf_append_string(&line, "mod(");
    text_go_quote(&line, key);
    buf_printf(&line, ") = \"%" PRId64 "\"", mod_revision);
    txn_form_insert(form, TXN_IF, SIZE_MAX, buf_bytes(&line));
    buf_deinit(&line);
    if (value.size <= VALUE_FILLED_MAX && !value_holds_secret(key, value))
        add_operation(form, TXN_THEN, has_lease ? "put --ignore-lease" : "put", words, 2);
    add_operation(form, TXN_ELSE, "get", words, 1);
}

void txn_form_add_prefix(struct txn_form *form, struct bytes prefix)
{
    add_operation(form, TXN_THEN, "get --prefix", &prefix, 1);
}

/* ---- Sending ---- */

const char *txn_form_problem(const struct txn_form *form)
{
    bool any = false;
    for (size_t block = 0; block < TXN_BLOCKS; block++)
        for (size_t i = 0; i < form->counts[block]; i++) {
            if (form->lines[block][i].problem != NULL) return form->lines[block][i].problem;
            any |= txn_trim(buf_bytes(&form->lines[block][i].text)).size > 0;
        }
    return any ? NULL : "nothing is written yet";
}

void txn_form_text(const struct txn_form *form, struct buf *out)
{
    for (size_t block = 0; block < TXN_BLOCKS; block++) {
        for (size_t i = 0; i < form->counts[block]; i++) {
            struct bytes text = txn_trim(buf_bytes(&form->lines[block][i].text));
            if (text.size == 0) continue;
            if (block == TXN_IF)
                txn_quote_compare(text, out);
            else
                buf_append_bytes(out, text);
            buf_append_byte(out, '\n');
        }
        buf_append_byte(out, '\n');
    }
}

/* ---- Completing ---- */

const char *const *txn_form_names(enum txn_block block)
{
    static const char *const compares[] = {"value(\"", "version(\"", "create(\"", "mod(\"", "lease(\"", NULL};
    static const char *const operations[] = {"put ", "get ", "del ", NULL};
    return block == TXN_IF ? compares : operations;
}

static enum txn_word word_of_compare(struct bytes before, size_t *start, struct buf *key)
{
    static const struct bytes opens = BYTES_LITERAL("(\"");
    const uint8_t *at = before.size == 0 ? NULL : memmem(before.data, before.size, opens.data, opens.size);
    if (at == NULL) return memchr(before.data, ' ', before.size) == NULL ? TXN_WORD_NAME : TXN_WORD_NONE;
    *start = (size_t)(at - before.data) + 1;
    /* A word with a closing quote cannot be completed. */
    struct buf literal = {0};
    buf_append(&literal, before.data + *start, before.size - *start);
    bool is_closed = text_go_unquote(buf_bytes(&literal), key) > 0;
    buf_append_byte(&literal, '"');
    buf_clear(key);
    bool good = !is_closed && text_go_unquote(buf_bytes(&literal), key) == literal.size;
    buf_deinit(&literal);
    return good ? TXN_WORD_KEY : TXN_WORD_NONE;
}

enum txn_word txn_form_word(enum txn_block block, struct bytes before, size_t *start, struct buf *key)
{
    *start = 0;
    buf_clear(key);
    while (*start < before.size && before.data[*start] == ' ') ++*start;
    struct bytes line = bytes_of(before.data + *start, before.size - *start);
    if (line.size == 0) return TXN_WORD_NAME;
    if (block == TXN_IF) return word_of_compare(before, start, key);
    const uint8_t *blank = memrchr(before.data, ' ', before.size);
    if (memchr(line.data, ' ', line.size) == NULL) return TXN_WORD_NAME;
    *start = (size_t)(blank - before.data) + 1;
    struct bytes word = bytes_of(before.data + *start, before.size - *start);
    if (looks_like_flag(word)) return TXN_WORD_NONE;
    bool is_quoted = word.size > 0 && word.data[0] == '"';
    buf_append(key, word.data + is_quoted, word.size - is_quoted);
    return TXN_WORD_KEY;
}

bool txn_form_write_key(struct bytes before, size_t start, struct bytes more, struct buf *out)
{
    struct buf quoted = {0};
    text_go_quote(&quoted, more);
    bool in_quotes = start < before.size && before.data[start] == '"';
    bool is_same = quoted.size == more.size + 2 && memchr(more.data, ' ', more.size) == NULL;
    if (more.size > 0 && in_quotes) buf_append(out, quoted.data + 1, quoted.size - 2);
    if (more.size > 0 && !in_quotes && is_same) buf_append_bytes(out, more);
    buf_deinit(&quoted);
    return in_quotes || is_same || more.size == 0;
}
