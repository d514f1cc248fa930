#include "shell/txn/editor.h"

#include "api/message.h"
#include "client/access.h"
#include "shell/base/advice.h"
#include "shell/commands/txn_grammar.h"
#include "shell/transfer/record.h"
#include "shell/txn/completion.h"
#include "shell/txn/paste.h"

/* ---- The cursor ---- */

static struct txn_line *line_at_cursor(const struct txn_editor *editor)
{
    return txn_draft_line(&editor->draft, editor->at);
}

static bool is_blank(const struct txn_editor *editor)
{
    return bytes_trim(buf_bytes(&editor->line), WHITE_SPACE).size == 0;
}

static void drop_completion(struct txn_editor *editor)
{
    txn_completion_free(editor->completion);
    editor->completion = NULL;
    if (editor->reads == TXN_READS_COMPLETION) editor->reads = TXN_READS_CANCELED;
    buf_clear(&editor->notice);
}

static void move_cursor(struct txn_editor *editor, struct txn_place place)
{
    if (place.part < LINE_PARTS && place.line > editor->draft.counts[place.part])
        place.line = editor->draft.counts[place.part];
    editor->at = place;
    if (place.part > editor->reached) editor->reached = place.part;
    const struct txn_line *line = line_at_cursor(editor);
    buf_clear(&editor->line);
    if (line != NULL) buf_append_bytes(&editor->line, line->text);
    editor->cursor = editor->line.size;
    editor->is_typing = editor->is_refused = false;
    drop_completion(editor);
}

/* Rewrites the cursor's line with its variables expanded, so that the screen shows what will be sent. */
static void replace_variables(struct txn_editor *editor, const struct txn_line *line)
{
    const struct variables *variables = editor->draft.variables;
    if (variables == NULL || variables->first == NULL || line->words.count == 0 ||
        bytes_find_byte(line->text, '$') == NULL)
        return;
    struct buf text = {0};
    txn_text_item(&text, editor->at.part, &line->words, NULL);
    txn_draft_set(&editor->draft, editor->at, buf_bytes(&text));
    buf_deinit(&text);
}

void txn_editor_go(struct txn_editor *editor, struct txn_place place)
{
    const struct txn_line *line = line_at_cursor(editor);
    if (line != NULL && bytes_trim(line->text, WHITE_SPACE).size == 0) {
        txn_draft_remove(&editor->draft, editor->at);
        place.line -= place.part == editor->at.part && place.line > editor->at.line;
    } else if (line != NULL) {
        replace_variables(editor, line);
    }
    move_cursor(editor, place);
}

static struct txn_place place_below_cursor(const struct txn_editor *editor)
{
    return line_at_cursor(editor) != NULL ? (struct txn_place){editor->at.part, editor->at.line + 1}
                                          : (struct txn_place){editor->at.part + 1, 0};
}

static void clear_draft(struct txn_editor *editor)
{
    txn_draft_clear(&editor->draft);
    editor->recalled = 0;
    move_cursor(editor, (struct txn_place){LINE_IF, 0});
}

void txn_editor_deinit(struct txn_editor *editor)
{
    clear_draft(editor);
    buf_deinit(&editor->line);
    buf_deinit(&editor->refused);
    buf_deinit(&editor->notice);
    arena_free(editor->arena);
}

/* ---- The history ---- */

/* A parsed history entry: a valid transaction, or the lines of an unfinished one. A bare `txn` has neither. */
struct entry {
    const struct line_part *parts;
    struct bytes lines; /* as they were typed */
};

/* Parses a history entry. Returns NULL, or why the text is not one. */
static const char *read_entry(struct bytes text, struct arena *arena, struct entry *entry)
{
    static const struct bytes unfinished = BYTES_LITERAL("txn --edit\n");
    *entry = (struct entry){0};
    if (bytes_starts_with(text, unfinished)) {
        entry->lines = bytes_skip(text, unfinished.size);
        return NULL;
    }
    struct line *line = arena_alloc(arena, sizeof(*line));
    struct buf reason = {0};
    enum line_outcome outcome = line_parse(text, arena, line, &reason);
    const char *mistake = arena_take_text(arena, &reason);
    if (outcome != LINE_COMPLETE) return outcome == LINE_OPEN ? "the transaction has no `end`" : mistake;
    const struct line_statement *statement = &line->statements[0];
    if (line->count != 1 || !txn_paste_is_command(&statement->words) || statement->input_file != NULL ||
        statement->output_file != NULL || statement->program != NULL)
        return "the editor takes txn if ... then ... else ... end, without options or further commands";
    entry->parts = statement->parts;
    return NULL;
}

static bool is_transaction(struct bytes text)
{
    struct arena *arena = arena_new();
    struct entry entry;
    bool is = read_entry(text, arena, &entry) == NULL && (entry.parts != NULL || entry.lines.size > 0);
    arena_free(arena);
    return is;
}

void txn_editor_add_history(struct txn_editor *editor, struct bytes text)
{
    const struct words *history = &editor->history;
    if (history->count > 0 && bytes_equal(history->items[history->count - 1], text)) return;
    if (editor->arena == NULL) editor->arena = arena_new();
    if (is_transaction(text)) words_add(&editor->history, editor->arena, text);
}

/* Whether a line belongs in the history. A lone word that begins no valid line is not worth recalling, and
 * may be a password typed at the wrong prompt. */
static bool is_worth_keeping(const struct txn_line *line)
{
    struct bytes text = bytes_trim(line->text, WHITE_SPACE);
    for (struct bytes rest = BYTES_LITERAL("put get del value version create mod lease"); rest.size > 0;)
        if (bytes_starts_with(bytes_split(&rest, ' '), text)) return text.size > 0;
    return line->words.count > 0 || bytes_find_byte(text, ' ') != NULL || bytes_find_byte(text, '(') != NULL;
}

void txn_editor_write_entry(struct txn_editor *editor, bool opens_editor, const char *options,
                            struct buf *out)
{
    struct txn_draft *draft = &editor->draft;
    struct txn_place wrong;
    txn_draft_check(draft);
    bool has_mistake = txn_draft_find_mistake(draft, &wrong);
    buf_printf(out, "txn%s%s%c", opens_editor || has_mistake ? " --edit" : "", options,
               has_mistake ? '\n' : ' ');
    if (!has_mistake) {
        txn_draft_write_statement(draft, out);
        return;
    }
    /* Separate the parts with headings instead of blank lines, which readline drops when it reads the history
     * file. */
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++) {
        if (part > LINE_IF && draft->counts[part] > 0) buf_printf(out, "%s\n", txn_paste_headings[part]);
        for (size_t i = 0; i < draft->counts[part]; i++) {
            const struct txn_line *line = &draft->lines[part][i];
            if (!is_worth_keeping(line)) continue;
            /* Rewrite a one-shot command's line in the shell's syntax, because the shell may recall the entry
             * and must parse the same words. */
            if (draft->is_one_shot && line->words.count > 0)
                txn_text_item(out, part, &line->words, NULL);
            else
                buf_append_bytes(out, line->text);
            buf_append_byte(out, '\n');
        }
    }
    while (out->data[out->size - 1] == '\n') out->size--;
}

void txn_editor_save_draft(struct txn_editor *editor)
{
    if (editor->recalled > 0 || txn_draft_is_empty(&editor->draft)) return;
    struct buf entry = {0};
    txn_editor_write_entry(editor, false, "", &entry);
    txn_editor_add_history(editor, buf_bytes(&entry));
    editor->recalled = 1;
    buf_deinit(&entry);
}

void txn_editor_clear(struct txn_editor *editor)
{
    txn_editor_save_draft(editor);
    clear_draft(editor);
}

void txn_editor_set_parts(struct txn_editor *editor, const struct line_part *parts)
{
    txn_editor_clear(editor);
    txn_draft_add_parts(&editor->draft, parts);
    for (struct txn_place place = {LINE_IF, 0}; place.part < LINE_PARTS; place = place_below_cursor(editor))
        txn_editor_go(editor, place);
    txn_editor_go(editor, (struct txn_place){LINE_IF, 0});
}

static void paste_lines(struct txn_editor *editor, struct bytes text);

bool txn_editor_load(struct txn_editor *editor, struct bytes text, struct buf *reason)
{
    struct arena *arena = arena_new();
    struct entry entry;
    const char *mistake = read_entry(text, arena, &entry);
    if (mistake != NULL && reason != NULL) buf_append_string(reason, mistake);
    if (entry.parts != NULL) txn_editor_set_parts(editor, entry.parts);
    if (entry.lines.size > 0) {
        txn_editor_clear(editor);
        paste_lines(editor, entry.lines);
        txn_editor_go(editor, (struct txn_place){LINE_IF, 0});
    }
    arena_free(arena);
    return mistake == NULL;
}

void txn_editor_recall(struct txn_editor *editor, int step)
{
    drop_completion(editor);
    if (editor->recalled == 0 && step > 0) return;
    txn_editor_save_draft(editor);
    size_t back = step < 0 ? editor->recalled + 1 : editor->recalled - 1;
    if (back > editor->history.count) {
        buf_append_string(&editor->notice, "there is no earlier transaction");
    } else if (back == 0) {
        clear_draft(editor);
    } else {
        (void)txn_editor_load(editor, editor->history.items[editor->history.count - back], NULL);
        editor->recalled = back;
    }
}

/* ---- Typing ---- */

void txn_editor_type(struct txn_editor *editor, struct bytes line, size_t cursor)
{
    if (txn_editor_is_at_end(editor)) return;
    if (cursor != editor->cursor) drop_completion(editor);
    editor->cursor = cursor;
    if (bytes_equal(line, buf_bytes(&editor->line))) return;
    if (line_at_cursor(editor) != NULL) {
        txn_draft_set(&editor->draft, editor->at, line);
    } else if (!txn_draft_insert(&editor->draft, editor->at, line)) {
        move_cursor(editor, editor->at);
        buf_printf(&editor->notice, "a part can have at most %d lines", TXN_LINES_MAX);
        return;
    }
    drop_completion(editor);
    buf_clear(&editor->line);
    buf_append_bytes(&editor->line, line);
    editor->is_typing = !editor->is_refused;
    editor->recalled = 0;
}

static bool ends_open(struct bytes text, enum line_part_name part)
{
    bool is_open = false;
    (void)txn_paste_item_size(text, part, LINE_BLOCKS, &is_open);
    return is_open;
}

bool txn_editor_line_continues(const struct txn_editor *editor)
{
    const struct txn_line *line = line_at_cursor(editor);
    return line != NULL && line->mistake.text != NULL && ends_open(buf_bytes(&editor->line), editor->at.part);
}

/* Handles a comment, prompt, `txn` command or whole transaction on the current line. Returns false for any other line. */
static bool handle_copied_line(struct txn_editor *editor)
{
    const struct txn_line *line = line_at_cursor(editor);
    if (line == NULL || line->words.count > 0) return false;
    const size_t *counts = editor->draft.counts;
    enum txn_line_kind kind = txn_paste_kind(line->text);
    bool is_alone = counts[LINE_IF] + counts[LINE_THEN] + counts[LINE_ELSE] == 1;
    bool is_whole = is_alone && is_transaction(line->text);
    if (kind != TXN_PROMPT && kind != TXN_COMMENT && !is_whole && !(is_alone && kind == TXN_COMMAND))
        return false;

    const struct txn_place next = {kind == TXN_PROMPT ? txn_paste_prompt(line->text) : LINE_IF, SIZE_MAX};
    struct buf copy = {0};
    buf_append_bytes(&copy, line->text);
    txn_draft_remove(&editor->draft, editor->at);
    move_cursor(editor, kind == TXN_COMMENT ? editor->at : next);
    if (is_whole) (void)txn_editor_load(editor, buf_bytes(&copy), NULL);
    buf_deinit(&copy);
    return true;
}

static void refuse_enter(struct txn_editor *editor)
{
    drop_completion(editor);
    editor->is_typing = false;
    editor->is_refused = true;
    buf_clear(&editor->refused);
    buf_append_bytes(&editor->refused, buf_bytes(&editor->line));
}

/* Splits the current line if it is a refused line followed by a valid one. That happens when the user does
 * not notice that Enter was refused, and goes on typing. */
static void split_joined_lines(struct txn_editor *editor)
{
    struct bytes line = buf_bytes(&editor->line), refused = buf_bytes(&editor->refused);
    if (!editor->is_refused || line.size <= refused.size || !bytes_starts_with(line, refused)) return;
    struct bytes next = bytes_skip(line, refused.size);
    if (!txn_draft_would_accept(&editor->draft, editor->at.part, next) ||
        !txn_draft_insert(&editor->draft, place_below_cursor(editor), next))
        return;
    txn_draft_set(&editor->draft, editor->at, refused);
    move_cursor(editor, place_below_cursor(editor));
}

/* Joins the current line to the one above if it continues a JSON value that began there. In etcd's grammar
 * `put k {` is a complete line, so a one-shot command has accepted it. Only the next line reveals the JSON,
 * by being invalid alone but fitting as the rest of the value. */
static void join_continued_lines(struct txn_editor *editor)
{
    const struct txn_line *line = line_at_cursor(editor);
    if (line == NULL || line->mistake.text == NULL || editor->at.line == 0) return;
    const struct txn_place above = {editor->at.part, editor->at.line - 1};
    const struct txn_line *first = txn_draft_line(&editor->draft, above);
    bool begins_json =
        ends_open(first->text, above.part) && !bytes_ends_with(first->text, BYTES_LITERAL("\\"));
    if (first->words.count == 0 || !begins_json) return;

    struct buf both = {0};
    buf_append_bytes(&both, first->text);
    buf_append_byte(&both, '\n');
    buf_append_bytes(&both, line->text);
    if (ends_open(buf_bytes(&both), above.part) ||
        txn_draft_would_accept(&editor->draft, above.part, buf_bytes(&both))) {
        txn_draft_remove(&editor->draft, editor->at);
        txn_draft_set(&editor->draft, above, buf_bytes(&both));
        move_cursor(editor, above);
    }
    buf_deinit(&both);
}

bool txn_editor_finish(struct txn_editor *editor)
{
    struct txn_place wrong;
    txn_editor_go(editor, (struct txn_place){LINE_PARTS, 0});
    txn_draft_check(&editor->draft);
    if (!txn_draft_find_mistake(&editor->draft, &wrong)) return true;
    move_cursor(editor, wrong);
    refuse_enter(editor);
    buf_append_string(&editor->notice, "not sent: this line has an error");
    return false;
}

/* Handles Enter inside an open quote or JSON value by adding a newline. A user who keeps pressing Enter has
 * not noticed the open quote, so the third Enter removes the added newlines and shows the error. */
static void continue_line(struct txn_editor *editor, bool more_follows)
{
    bool is_stuck = !more_follows && bytes_ends_with(buf_bytes(&editor->line), BYTES_LITERAL("\n\n"));
    if (is_stuck)
        editor->line.size -= 2;
    else
        buf_append_byte(&editor->line, '\n');
    txn_draft_set(&editor->draft, editor->at, buf_bytes(&editor->line));
    editor->cursor = editor->line.size;
    drop_completion(editor);
    if (is_stuck) refuse_enter(editor);
}

void txn_editor_enter(struct txn_editor *editor, bool more_follows)
{
    if (txn_editor_is_at_end(editor) || handle_copied_line(editor)) return;
    join_continued_lines(editor);
    if (txn_editor_line_continues(editor)) {
        continue_line(editor, more_follows);
        return;
    }
    split_joined_lines(editor);
    const struct txn_line *line = line_at_cursor(editor);
    if (!more_follows) txn_draft_check(&editor->draft);
    if (line != NULL && line->mistake.text != NULL && !more_follows) {
        refuse_enter(editor);
        return;
    }
    /* Treat a line of spaces at the end of a part as the empty line that ends the part. */
    if (line != NULL && is_blank(editor) && editor->at.line + 1 == editor->draft.counts[editor->at.part])
        txn_editor_go(editor, editor->at);
    if (place_below_cursor(editor).part == LINE_PARTS)
        (void)txn_editor_finish(editor);
    else
        txn_editor_go(editor, place_below_cursor(editor));
}

void txn_editor_up(struct txn_editor *editor)
{
    struct txn_place at = editor->at;
    if (at.line > 0)
        txn_editor_go(editor, (struct txn_place){at.part, at.line - 1});
    else if (at.part > LINE_IF)
        txn_editor_go(editor, (struct txn_place){at.part - 1, SIZE_MAX});
    else if (editor->recalled > 0 || txn_draft_is_empty(&editor->draft))
        txn_editor_recall(editor, -1);
}

void txn_editor_down(struct txn_editor *editor)
{
    if (place_below_cursor(editor).part < LINE_PARTS) txn_editor_go(editor, place_below_cursor(editor));
}

/* ---- Pasting ---- */

/* Replaces the cursor's line with the pasted comparisons and operations, and leaves the cursor after them. */
static void insert_items(struct txn_editor *editor, const struct txn_paste *paste)
{
    const struct txn_place start = editor->at;
    struct txn_place end = start;
    if (line_at_cursor(editor) != NULL) txn_draft_remove(&editor->draft, start);
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++) {
        editor->at = part == start.part ? start : (struct txn_place){part, editor->draft.counts[part]};
        for (size_t i = 0; i < paste->items[part].count; i++, editor->at.line++) {
            (void)txn_draft_insert(&editor->draft, editor->at, paste->items[part].items[i]);
            replace_variables(editor, line_at_cursor(editor));
        }
        if (part == paste->part) end = (struct txn_place){part, editor->at.line - paste->ends_in_item};
    }
    if (!paste->ends_in_item && txn_draft_line(&editor->draft, end) != NULL)
        (void)txn_draft_insert(&editor->draft, end, BYTES_EMPTY);
    move_cursor(editor, end);
    editor->is_typing = paste->ends_in_item;
    editor->recalled = 0;
}

static void paste_lines(struct txn_editor *editor, struct bytes text)
{
    struct arena *arena = arena_new();
    struct buf all = {0};
    size_t after = editor->line.size - editor->cursor;
    buf_append(&all, editor->line.data, editor->cursor);
    buf_append_bytes(&all, text);
    buf_append_bytes(&all, bytes_skip(buf_bytes(&editor->line), editor->cursor));

    struct txn_paste paste =
        txn_paste_read(buf_bytes(&all), editor->at.part, txn_draft_form(&editor->draft), arena);
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++)
        if (editor->draft.counts[part] + paste.items[part].count > TXN_LINES_MAX)
            paste.refusal = arena_printf(arena, "a part can have at most %d lines", TXN_LINES_MAX);
    drop_completion(editor);
    if (!bytes_contains_byte(text, '\n')) {
        txn_editor_type(editor, buf_bytes(&all), all.size - after);
    } else if (paste.refusal != NULL) {
        buf_printf(&editor->notice, "nothing was pasted: %s", paste.refusal);
    } else {
        insert_items(editor, &paste);
        if (after <= editor->cursor) editor->cursor -= after;
    }
    buf_deinit(&all);
    arena_free(arena);
}

void txn_editor_paste(struct txn_editor *editor, struct bytes text)
{
    if (txn_editor_is_at_end(editor)) return;
    if (txn_draft_is_empty(&editor->draft) && is_transaction(text))
        (void)txn_editor_load(editor, text, NULL);
    else
        paste_lines(editor, text);
}

/* ---- Completing, and reading keys ---- */

/* Inserts the completion, unless more keys must be read first. */
static void continue_completion(struct txn_editor *editor)
{
    struct shell_read read;
    if (txn_completion_next_read(editor->completion, editor->draft.access, &read)) return;
    struct buf line = {0}, choices = {0};
    txn_completion_finish(editor->completion, &line, &choices);
    size_t cursor = line.size;
    if (editor->cursor < editor->line.size)
        buf_append(&line, editor->line.data + editor->cursor, editor->line.size - editor->cursor);
    txn_editor_type(editor, buf_bytes(&line), cursor);
    drop_completion(editor);
    buf_append_bytes(&editor->notice, buf_bytes(&choices));
    buf_deinit(&line);
    buf_deinit(&choices);
}

void txn_editor_complete(struct txn_editor *editor)
{
    if (txn_editor_is_at_end(editor)) return;
    drop_completion(editor);
    editor->completion = txn_completion_new(editor->at.part, bytes_of(editor->line.data, editor->cursor));
    continue_completion(editor);
}

/* Finds the line with this serial number or, for 0, the first line whose keys or lease need reading. A range is not counted
 * while it is being typed. */
static struct txn_line *find_line(const struct txn_editor *editor, uint64_t serial)
{
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++)
        for (size_t i = 0; i < editor->draft.counts[part]; i++) {
            struct txn_line *line = &editor->draft.lines[part][i];
            bool waits = line == line_at_cursor(editor) && editor->is_typing && line->range_end.size > 0;
            if (serial != 0 ? line->serial == serial : (line->keys.is_due && !waits) || line->lease.is_due)
                return line;
        }
    return NULL;
}

static void store_keys(struct txn_keys *keys, const Etcdserverpb__RangeResponse *response,
                       const char *failure)
{
    arena_free(keys->arena);
    *keys = (struct txn_keys){.state = response != NULL ? TXN_KEYS_KNOWN : TXN_KEYS_UNREADABLE,
                              .arena = arena_new()};
    if (response == NULL) {
        keys->failure = arena_strdup(keys->arena, failure);
        return;
    }
    keys->count = response->count;
    if (response->n_kvs == 0) return;
    struct record record = record_of(response->kvs[0]);
    keys->record = record_copy(&record, keys->arena);
}

static void store_lease(struct txn_lease *lease, const Etcdserverpb__LeaseTimeToLiveResponse *response)
{
    *lease = (struct txn_lease){.id = lease->id};
    if (response == NULL) return;
    lease->state = response->ttl < 0 ? TXN_LEASE_MISSING : TXN_LEASE_ALIVE;
    lease->left = response->ttl;
}

/* Takes the lease of the key by which a line names it. The lease itself is read next. */
static void store_lease_of_key(struct txn_line *line, const Etcdserverpb__RangeResponse *response)
{
    struct txn_lease *lease = &line->lease;
    lease->id = response != NULL && response->n_kvs > 0 ? response->kvs[0]->lease : 0;
    if (line->compare != NULL) line->compare->lease = lease->id;
    if (lease->id == 0)
        *lease = (struct txn_lease){.state = response != NULL ? TXN_LEASE_MISSING : TXN_LEASE_UNKNOWN};
}

bool txn_editor_next_read(struct txn_editor *editor, struct shell_read *read)
{
    if (editor->reads != TXN_READS_NOTHING) return false;
    if (editor->completion != NULL &&
        txn_completion_next_read(editor->completion, editor->draft.access, read)) {
        editor->reads = TXN_READS_COMPLETION;
        return true;
    }

    struct txn_line *line;
    while ((line = find_line(editor, 0)) != NULL && !line->lease.is_due && editor->draft.access != NULL &&
           !access_covers(editor->draft.access, line->key, line->range_end))
        store_keys(&line->keys, NULL, "not readable");
    if (line == NULL) return false;
    editor->read_serial = line->serial;

    if (line->lease.is_due && line->lease.id == 0) {
        editor->reads = TXN_READS_LEASE_KEY;
        *read = (struct shell_read){API_METHOD_RANGE, .range = ETCDSERVERPB__RANGE_REQUEST__INIT};
        read->range.key = message_binary(line->lease_key);
        return true;
    }
    if (line->lease.is_due) {
        editor->reads = TXN_READS_LEASE;
        *read = (struct shell_read){API_METHOD_LEASE_TIME_TO_LIVE,
                                    .lease = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT};
        read->lease.id = line->lease.id;
        return true;
    }
    editor->reads = TXN_READS_LINE;
    *read = (struct shell_read){API_METHOD_RANGE, .range = ETCDSERVERPB__RANGE_REQUEST__INIT};
    read->range.key = message_binary(line->key);
    read->range.range_end = message_binary(line->range_end);
    read->range.count_only = line->range_end.size > 0;
    return true;
}

void txn_editor_handle_response(struct txn_editor *editor, const ProtobufCMessage *response,
                                const char *failure)
{
    struct txn_line *line = editor->read_serial != 0 ? find_line(editor, editor->read_serial) : NULL;
    bool completes = editor->reads == TXN_READS_COMPLETION;
    if (line != NULL && editor->reads == TXN_READS_LINE)
        store_keys(&line->keys, (const void *)response, failure);
    if (line != NULL && editor->reads == TXN_READS_LEASE) store_lease(&line->lease, (const void *)response);
    if (line != NULL && editor->reads == TXN_READS_LEASE_KEY)
        store_lease_of_key(line, (const void *)response);
    editor->reads = TXN_READS_NOTHING;
    if (!completes) return;
    txn_completion_handle_response(editor->completion, response);
    continue_completion(editor);
}

void txn_editor_refresh(struct txn_editor *editor, bool counts_ranges)
{
    /* Finish the previous refresh first, or the last lines of a long transaction would never be read. */
    if (!counts_ranges && find_line(editor, 0) != NULL) return;
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++)
        for (size_t i = 0; i < editor->draft.counts[part]; i++) {
            struct txn_line *line = &editor->draft.lines[part][i];
            if (line->words.count > 0 && (counts_ranges || line->range_end.size == 0))
                line->keys.is_due = true;
            if (line->lease_key.size > 0) line->lease.id = 0; /* the key may have another lease by now */
            line->lease.is_due = line->lease.id != 0 || line->lease_key.size > 0;
        }
}
