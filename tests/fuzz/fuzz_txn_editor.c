/* Arbitrary bytes as keys for the editor of transactions. Its rows must fit and hold no control character, and the entry
 * for the history must give the same transaction again. */
#include "shell/txn/layout.h"

#include "api/message.h"
#include "shell/commands/txn_grammar.h"
#include "shell/script/highlight.h"
#include "tests/fuzz/fuzz.h"

#include <locale.h>

enum { UP = 1, DOWN, OLDER, NEWER, LEFT, ERASE, PASTE, READ };

/* The first byte chooses the width and whether there are variables. */
static const char *const seeds[] = {
    "Pval\t/a\t\b\t\b\t\b\nmod(b) > 0\n\nput /a $x\nput /b {\"n\": 1}\ndel --pref\t/\t\b\n\nget 'end'\n\b\n",
    "Qver(\"a\") = \"0\" more\n\nput a 1 2\nput \"$x'\" `y`\n\n\1\1\5\6\2\3\4\n\n",
    "\x10\7txn if lease(k) != 1f then put -- -k \"\\x00\xc3\xa9\"; del a b else get k end\7\3\n\n",
    "R\7$ etcdctl txn -i\n\ncompares:\nvalue(\"u\") = \"\xe4\xb8\x96\"\n\nsuccess requests (get):\ndel "
    "u\nput u 1\n\n\n\nx\7\b",
};

bool fuzz_seed(size_t number, struct buf *out)
{
    if (number >= sizeof(seeds) / sizeof(seeds[0])) return false;
    buf_append_string(out, seeds[number]);
    return true;
}

/* Each key that is asked for exists, with the whole input as its value. Leases cannot be read. */
static void answer_reads(struct txn_editor *editor, struct bytes value)
{
    for (struct shell_read read; txn_editor_next_read(editor, &read);) {
        if (read.method != API_METHOD_RANGE) {
            txn_editor_handle_response(editor, NULL, "refused");
            continue;
        }
        Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT, *kvs[] = {&kv};
        Etcdserverpb__RangeResponse response = ETCDSERVERPB__RANGE_RESPONSE__INIT;
        kv.key = read.range.key;
        kv.value = message_binary(value);
        response.kvs = kvs;
        response.count = 1;
        response.n_kvs = !read.range.count_only;
        txn_editor_handle_response(editor, &response.base, NULL);
    }
}

static void check_rows(struct txn_editor *editor, size_t columns)
{
    struct txn_layout layout = {.columns = columns, .indent = columns % 3, .headings = txn_prompts};
    txn_layout_add_draft(&layout, editor);
    FUZZ_CHECK(layout.cursor_row < layout.count && layout.cursor_column <= columns);
    for (size_t i = 0; i < layout.count; i++) {
        struct bytes text = buf_bytes(&layout.rows[i].text.text);
        FUZZ_CHECK(print_text_width(text) <= columns && layout.rows[i].text.colours.size == text.size);
        for (size_t at = 0; at < text.size; at++) FUZZ_CHECK(text.data[at] >= ' ');
    }
    txn_layout_clear(&layout);
}

static void check_history(struct txn_editor *editor)
{
    if (!txn_editor_finish(editor)) return;
    struct buf blocks = {0}, entry = {0}, again = {0};
    txn_draft_write_blocks(&editor->draft, &blocks);
    txn_editor_write_entry(editor, false, "", &entry);
    struct txn_editor other = {
        .draft = {.variables = editor->draft.variables, .is_one_shot = editor->draft.is_one_shot}};
    FUZZ_CHECK(txn_editor_load(&other, buf_bytes(&entry), &again) && txn_editor_finish(&other));
    txn_draft_write_blocks(&other.draft, &again);
    FUZZ_CHECK(bytes_equal(buf_bytes(&blocks), buf_bytes(&again)));
    txn_editor_deinit(&other);
    buf_deinit(&blocks);
    buf_deinit(&entry);
    buf_deinit(&again);
}

/* Replaces so many bytes before the cursor. */
static void type(struct txn_editor *editor, size_t erased, struct bytes text)
{
    struct buf line = {0};
    size_t start = editor->cursor - erased;
    buf_append(&line, editor->line.data, start);
    buf_append_bytes(&line, text);
    for (size_t i = editor->cursor; i < editor->line.size; i++) buf_append_byte(&line, editor->line.data[i]);
    txn_editor_type(editor, buf_bytes(&line), start + text.size);
    buf_deinit(&line);
}

/* Returns the number of bytes that it has used. */
static size_t press(struct txn_editor *editor, struct bytes keys, struct bytes all)
{
    size_t size = 1;
    uint8_t key = keys.data[0];
    if (key == PASTE) {
        while (size < keys.size && keys.data[size] != PASTE) size++;
        txn_editor_paste(editor, bytes_of(keys.data + 1, size - 1));
        return size + 1;
    }
    if (key == UP) txn_editor_up(editor);
    if (key == DOWN) txn_editor_down(editor);
    if (key == OLDER || key == NEWER) txn_editor_recall(editor, key == OLDER ? -1 : 1);
    if (key == LEFT && editor->cursor > 0)
        txn_editor_type(editor, buf_bytes(&editor->line), editor->cursor - 1);
    if (key == ERASE && editor->cursor > 0) type(editor, 1, BYTES_EMPTY);
    if (key == READ) answer_reads(editor, all);
    if (key == '\t') txn_editor_complete(editor);
    if (key == '\n' || key == '\r') txn_editor_enter(editor, key == '\r');
    if (key <= '\n' || key == '\r') return 1;
    while (size < keys.size && keys.data[size] > '\r') size++;
    type(editor, 0, bytes_of(keys.data, size));
    return size;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    enum { COLUMNS_LEAST = 16, KEYS_MAX = 2000 };
    if (size == 0 || size > KEYS_MAX) return 0;
    setlocale(LC_CTYPE, "C.UTF-8");
    struct variables variables = {0};
    variables_set(&variables, "x", BYTES_LITERAL("it's $x"));
    bool is_one_shot = data[0] % 2 != 0;
    struct txn_editor editor = {
        .draft = {.variables = is_one_shot ? NULL : &variables, .is_one_shot = is_one_shot}};
    for (size_t at = 1; at < size;)
        at += press(&editor, bytes_of(data + at, size - at), bytes_of(data, size));
    check_rows(&editor, COLUMNS_LEAST + data[0] / 2);
    check_history(&editor);
    txn_editor_deinit(&editor);
    variables_deinit(&variables);

    struct coloured text = {0};
    coloured_add(&text, COLOUR_PLAIN, bytes_of(data + 1, size - 1));
    FUZZ_CHECK(highlight_statements(&text).item <= text.text.size);
    coloured_deinit(&text);
    return 0;
}
