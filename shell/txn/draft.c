#include "shell/txn/draft.h"

#include "api/message.h"
#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "mvcc/kv_check.h"
#include "shell/base/advice.h"
#include "shell/commands/kv_request.h"
#include "shell/commands/txn_caution.h"
#include "shell/commands/txn_grammar.h"
#include "shell/commands/txn_text.h"
#include "shell/txn/paste.h"

#include <assert.h>
#include <stdlib.h>

/* ---- Parsing one line ---- */

static void line_deinit(struct txn_line *line)
{
    arena_free(line->arena);
    arena_free(line->keys.arena);
}

static bool make_comparison(struct txn_line *line, struct bytes text, struct buf *reason)
{
    Etcdserverpb__Compare *compare = arena_alloc(line->arena, sizeof(*compare));
    struct bytes lease_key = BYTES_EMPTY;
    if (txn_parse_compare(text, line->arena, compare, &lease_key, reason) != SHELL_OK) return false;
    /* The editor's syntax cannot express the comparison of a range, which only etcdtop makes. */
    if (compare->range_end.len > 0) return false;

    line->compare = compare;
    line->words = txn_comparison_words(compare, line->arena);
    line->lease_key = lease_key;
    if (lease_key.size > 0) line->words.items[LINE_VALUE] = lease_key;
    return true;
}

static bool make_operation(struct txn_line *line, struct bytes text, struct buf *reason)
{
    Etcdserverpb__RequestOp *operation = arena_alloc(line->arena, sizeof(*operation));
    struct txn_operation parsed;
    if (txn_parse_operation(text, true, line->arena, operation, &parsed, reason, reason) != SHELL_OK)
        return false;
    if (!parsed.is_as_in_etcd) return false;

    line->operation = operation;
    line->words = parsed.words;
    line->lease_key = kv_put_lease_key(&parsed.line);
    return true;
}

/* The lease that a put attaches its key to, or that a comparison expects; or 0. */
static int64_t lease_of(const struct txn_line *line)
{
    const Etcdserverpb__Compare *compare = line->compare;
    if (compare == NULL)
        return line->operation->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT
                   ? line->operation->request_put->lease
                   : 0;
    bool expects_lease = compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE &&
                         compare->result == ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL;
    return expects_lease ? compare->lease : 0;
}

/* Parses the text with the txn command's parser, and sets the line's comparison or operation, words and keys.
 * Returns false unless that parser accepts the whole text. */
static bool make_request(struct txn_line *line, enum line_part_name part, struct bytes text)
{
    struct buf ignored = {0};
    bool is_whole = (part == LINE_IF ? make_comparison : make_operation)(line, text, &ignored);
    buf_deinit(&ignored);
    if (!is_whole) return false;

    struct access_range keys = txn_caution_keys(line->compare, line->operation);
    line->key = keys.key;
    line->range_end = keys.end;
    line->keys.is_due = true;
    line->lease =
        (struct txn_lease){lease_of(line), .is_due = lease_of(line) != 0 || line->lease_key.size > 0};
    return true;
}

bool txn_line_lacks_compared_lease(const struct txn_line *line)
{
    return line->compare != NULL && line->lease_key.size > 0 && line->compare->lease == 0;
}

static bool begins_with_keyword(struct bytes text)
{
    return word_is_listed("txn if then else end", bytes_before(text, ' '), true);
}

static void parse_as_shell(const struct txn_draft *draft, struct txn_line *line, enum line_part_name part)
{
    struct script script;
    struct words words;
    if (!text_is_utf8(line->text)) {
        line->mistake.text = "this is not UTF-8: set your terminal to UTF-8, or write bytes as \"\\xfc\"";
    } else if (script_parse_item(line->text, part, txn_draft_form(draft), draft->variables, line->arena,
                                 &script, &words)) {
        struct buf exact = {0};
        script_write_item(&exact, part, &words);
        if (!make_request(line, part, arena_take_bytes(line->arena, &exact)))
            line->mistake.text = "this is not a valid request";
        if (script.warning_count > 0) line->warning = script.warnings[0].text;
    } else if (begins_with_keyword(bytes_trim(line->text, WHITE_SPACE))) {
        line->mistake.text = "here an empty line ends each part; txn if ... end works only in an empty "
                             "editor, and without options";
    } else {
        line->mistake = script.mistake;
    }
}

static bool have_same_words(const struct txn_line *a, const struct txn_line *b)
{
    if (a->words.count != b->words.count) return false;
    for (size_t i = 0; i < a->words.count; i++)
        if (!bytes_equal(a->words.items[i], b->words.items[i])) return false;
    return true;
}

/* Parses the line as the original etcdctl does, and adds a warning if the shell would read it differently.
 * Returns false, and leaves the line unchanged, unless etcd's grammar accepts all of it. */
static bool parse_as_etcd(const struct txn_draft *draft, struct txn_line *line, enum line_part_name part)
{
    struct txn_line as_etcd = *line, as_shell = *line;
    if (bytes_contains_byte(line->text, '\n') || !make_request(&as_etcd, part, line->text)) return false;
    if (as_etcd.key.size == 0) return false; /* the server would refuse an empty key */

    parse_as_shell(draft, &as_shell, part);
    *line = as_etcd;
    if (as_shell.mistake.text != NULL)
        line->warning = as_shell.mistake.text;
    else if (!have_same_words(&as_etcd, &as_shell))
        line->warning = "as in etcd, # and // are words, and every unquoted space ends a word";
    else
        line->warning = as_shell.warning;
    return true;
}

static void parse(const struct txn_draft *draft, struct txn_line *line, enum line_part_name part)
{
    if (bytes_trim(line->text, WHITE_SPACE).size == 0 || txn_paste_kind(line->text) == TXN_COMMENT) return;
    if (draft->is_one_shot && parse_as_etcd(draft, line, part)) return;
    parse_as_shell(draft, line, part);
}

/* ---- Adding, changing and removing lines ---- */

void txn_draft_clear(struct txn_draft *draft)
{
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++) {
        for (size_t i = 0; i < draft->counts[part]; i++) line_deinit(&draft->lines[part][i]);
        free(draft->lines[part]);
        draft->lines[part] = NULL;
        draft->counts[part] = 0;
    }
}

struct txn_line *txn_draft_line(const struct txn_draft *draft, struct txn_place place)
{
    return place.part < LINE_PARTS && place.line < draft->counts[place.part]
               ? &draft->lines[place.part][place.line]
               : NULL;
}

void txn_draft_set(struct txn_draft *draft, struct txn_place place, struct bytes text)
{
    struct txn_line *line = &draft->lines[place.part][place.line], old = *line;
    *line = (struct txn_line){.arena = arena_new(), .serial = ++draft->last_serial};
    line->text = bytes_of(arena_string(line->arena, text), text.size);
    parse(draft, line, place.part);
    /* Keep the data read for the key while only the value is being edited. */
    if (line->key.size > 0 && bytes_equal(line->key, old.key) &&
        bytes_equal(line->range_end, old.range_end)) {
        line->keys = old.keys;
        old.keys.arena = NULL;
    }
    bool has_same_lease = bytes_equal(line->lease_key, old.lease_key) &&
                          (line->lease_key.size > 0 || line->lease.id == old.lease.id);
    if (has_same_lease && !txn_line_lacks_compared_lease(line)) line->lease = old.lease;
    line_deinit(&old);
}

bool txn_draft_insert(struct txn_draft *draft, struct txn_place place, struct bytes text)
{
    size_t count = draft->counts[place.part];
    if (count == TXN_LINES_MAX) return false;
    if (place.line > count) place.line = count;
    struct txn_line *lines = array_grow(NULL, draft->lines[place.part], count, sizeof(*lines));
    memmove(lines + place.line + 1, lines + place.line, (count - place.line) * sizeof(*lines));
    lines[place.line] = (struct txn_line){0};
    draft->lines[place.part] = lines;
    draft->counts[place.part]++;
    txn_draft_set(draft, place, text);
    return true;
}

bool txn_draft_would_accept(const struct txn_draft *draft, enum line_part_name part, struct bytes text)
{
    struct txn_line line = {.arena = arena_new(), .text = text};
    parse(draft, &line, part);
    bool accepts = line.words.count > 0;
    line_deinit(&line);
    return accepts;
}

void txn_draft_remove(struct txn_draft *draft, struct txn_place place)
{
    struct txn_line *line = &draft->lines[place.part][place.line];
    line_deinit(line);
    memmove(line, line + 1, (--draft->counts[place.part] - place.line) * sizeof(*line));
}

/* ---- Checking for duplicate keys and other mistakes ---- */

static bool has_duplicate_key(const struct txn_line *lines, size_t count, Etcdserverpb__RequestOp **room)
{
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    request.success = room;
    for (size_t i = 0; i < count; i++)
        if (lines[i].operation != NULL) room[request.n_success++] = lines[i].operation;
    return kv_check_txn(&request, UINT64_MAX) == API_ERROR_DUPLICATE_KEY;
}

static void mark_first_duplicate_key(struct txn_line *lines, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (lines[i].clashes) lines[i].mistake.text = NULL;
        lines[i].clashes = false;
    }
    Etcdserverpb__RequestOp **room = mem_zalloc(count + 1, sizeof(*room));
    if (has_duplicate_key(lines, count, room)) {
        size_t good = 0, bad = count;
        while (good + 1 < bad) {
            size_t middle = (good + bad) / 2;
            *(has_duplicate_key(lines, middle, room) ? &bad : &good) = middle;
        }
        lines[good].clashes = true;
        lines[good].mistake =
            (struct script_message){0, "a line above already changes this key, and etcd allows one change "
                                       "per key: narrow that line, or drop this one"};
    }
    free(room);
}

void txn_draft_check(struct txn_draft *draft)
{
    for (enum line_part_name part = LINE_THEN; part < LINE_PARTS; part++)
        mark_first_duplicate_key(draft->lines[part], draft->counts[part]);
}

bool txn_draft_is_empty(const struct txn_draft *draft)
{
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++)
        for (size_t i = 0; i < draft->counts[part]; i++)
            if (bytes_trim(draft->lines[part][i].text, WHITE_SPACE).size > 0) return false;
    return true;
}

bool txn_draft_find_mistake(const struct txn_draft *draft, struct txn_place *place)
{
    for (place->part = LINE_IF; place->part < LINE_PARTS; place->part++)
        for (place->line = 0; place->line < draft->counts[place->part]; place->line++)
            if (draft->lines[place->part][place->line].mistake.text != NULL) return true;
    return false;
}

/* ---- Converting to and from the txn command's syntax ---- */

void txn_draft_add_parts(struct txn_draft *draft, const struct line_part *parts)
{
    struct buf text = {0};
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++)
        for (size_t i = 0; i < parts[part].count; i++) {
            buf_clear(&text);
            txn_text_item(&text, part, &parts[part].items[i].words, parts[part].items[i].marks);
            /* Dropping a line would change the transaction, so mark the draft as invalid. */
            if (!txn_draft_insert(draft, (struct txn_place){part, SIZE_MAX}, buf_bytes(&text)))
                draft->lines[part][TXN_LINES_MAX - 1].mistake.text =
                    "the editor has no room for the lines after this";
        }
    buf_deinit(&text);
}

void txn_draft_write_blocks(const struct txn_draft *draft, struct buf *out)
{
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++) {
        for (size_t i = 0; i < draft->counts[part]; i++) {
            const struct txn_line *line = &draft->lines[part][i];
            assert(line->mistake.text == NULL);
            if (line->words.count == 0) continue;
            script_write_item(out, part, &line->words);
            buf_append_byte(out, '\n');
        }
        buf_append_byte(out, '\n');
    }
}

void txn_draft_write_statement(const struct txn_draft *draft, struct buf *out)
{
    struct arena *arena = arena_new();
    struct line_part parts[LINE_PARTS] = {0};
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++)
        for (size_t i = 0; i < draft->counts[part]; i++)
            if (draft->lines[part][i].words.count > 0)
                line_add_item(&parts[part], arena, 0)->words = draft->lines[part][i].words;
    txn_text_statement(out, parts);
    arena_free(arena);
}
