#include "shell/txn/paste.h"

#include "shell/base/advice.h"
#include "shell/commands/txn_grammar.h"

bool txn_paste_is_command(const struct words *words)
{
    bool has_txn = false;
    for (size_t i = 0; i < words->count; i++) {
        if (bytes_starts_with(words->items[i], BYTES_LITERAL("--endpoints=$")))
            continue; /* accept --endpoints=$VARIABLE, which the examples in etcd's manual use */
        if (!word_is_listed("$ ETCDCTL_API=3 etcdctl ./etcdctl txn -i --interactive --edit", words->items[i],
                            false))
            return false;
        has_txn = has_txn || bytes_equal(words->items[i], BYTES_LITERAL("txn"));
    }
    return has_txn;
}

const char *const txn_paste_headings[LINE_PARTS] = {"if", "then", "else"};

enum line_part_name txn_paste_prompt(struct bytes line)
{
    enum line_part_name part = LINE_IF;
    line = bytes_trim(line, WHITE_SPACE);
    while (part < LINE_PARTS && !txn_is_prompt(line, part) &&
           !bytes_equal(line, bytes_from_string(txn_paste_headings[part])))
        part++;
    return part;
}

enum txn_line_kind txn_paste_kind(struct bytes line)
{
    line = bytes_trim(line, WHITE_SPACE);
    if (line.size == 0) return TXN_BLANK;
    if (bytes_contains_byte(line, '\n')) return TXN_ITEM;
    if (txn_paste_prompt(line) != LINE_PARTS) return TXN_PROMPT;
    if (line.data[0] == '#' || bytes_starts_with(line, BYTES_LITERAL("//"))) return TXN_COMMENT;
    if (word_is_listed("SUCCESS FAILURE", line, false)) return TXN_RESULT;

    struct arena *arena = arena_new();
    struct words words;
    bool is_command = txn_split_words(line, arena, &words) && txn_paste_is_command(&words);
    arena_free(arena);
    return is_command ? TXN_COMMAND : TXN_ITEM;
}

size_t txn_paste_item_size(struct bytes text, enum line_part_name part, enum line_form form, bool *is_open)
{
    struct arena *arena = arena_new();
    struct buf ignored = {0};
    size_t at = 0;
    *is_open = line_parse_item(text, &at, part, form, arena, &(struct line_part){0}, &ignored) == LINE_OPEN;
    buf_deinit(&ignored);
    arena_free(arena);
    return *is_open ? text.size : at + bytes_before(bytes_skip(text, at), '\n').size;
}

struct reading {
    struct txn_paste paste;
    struct arena *arena;
    enum line_part_name first;
    enum line_form form;
    size_t count; /* the comparisons and operations seen so far */
    bool has_prompt[LINE_PARTS + 1], has_result;
    enum txn_line_kind previous;
    /* a blank line followed a comment or prompt in an empty `then` part, so it is unclear whether that part
     * has ended */
    bool is_part_ambiguous;
};

static bool begins_with_comparison(struct bytes line)
{
    line = bytes_trim_start(line, WHITE_SPACE);
    return bytes_starts_with(bytes_skip(line, line_name_size(line)), BYTES_LITERAL("("));
}

/* Adds the comparison or operation at the start of `text` to the current part, and extends *line to cover all
 * its lines. Returns NULL, or why it belongs to no part. */
static const char *parse_item(struct reading *reading, struct bytes text, struct bytes *line)
{
    struct txn_paste *paste = &reading->paste;
    if (reading->count++ == 0 && reading->first == LINE_IF && begins_with_comparison(*line)) {
        paste->part = LINE_IF;
        reading->is_part_ambiguous = false;
    }
    if (paste->part == LINE_PARTS) return "it comes after the three parts; is there an extra blank line?";
    if (reading->is_part_ambiguous)
        return "its part is unclear, because a blank line follows a comment or prompt";

    line->size = txn_paste_item_size(text, paste->part, reading->form, &(bool){false});
    words_add(&paste->items[paste->part], reading->arena, *line);
    reading->previous = TXN_ITEM;
    paste->ends_in_item = line->size == text.size;
    return NULL;
}

static bool blank_ends_part(const struct reading *reading)
{
    enum line_part_name part = reading->paste.part;
    if (part == LINE_ELSE) return !reading->has_prompt[part] || reading->paste.items[part].count > 0;
    return part < LINE_ELSE && !reading->has_prompt[part + 1];
}

static const char *parse_line(struct reading *reading, struct bytes text, struct bytes *line)
{
    struct txn_paste *paste = &reading->paste;
    enum txn_line_kind kind = txn_paste_kind(*line);
    bool goes_back = kind == TXN_COMMAND ||
                     (kind == TXN_PROMPT && (reading->has_result || txn_paste_prompt(*line) == LINE_IF));
    if (goes_back && reading->count > 0)
        return "a transaction begins there, so copy the text from that line on";
    if (reading->has_result)
        return word_is_listed("put del", bytes_before(bytes_trim(*line, WHITE_SPACE), ' '), true)
                   ? "it comes after the result"
                   : NULL;

    if (kind == TXN_ITEM) return parse_item(reading, text, line);
    if (kind == TXN_PROMPT || kind == TXN_COMMAND) {
        paste->part = kind == TXN_PROMPT ? txn_paste_prompt(*line) : LINE_IF;
        reading->is_part_ambiguous = false;
    } else if (kind == TXN_BLANK && blank_ends_part(reading) && line->size < text.size) {
        reading->is_part_ambiguous |= paste->part == LINE_THEN && paste->items[LINE_THEN].count == 0 &&
                                      (reading->previous == TXN_COMMENT || reading->previous == TXN_PROMPT);
        paste->part++;
    }
    reading->has_result = kind == TXN_RESULT;
    reading->previous = kind;
    return NULL;
}

/* Returns the body if the text is `etcdctl txn` with a here-document, and otherwise the text. */
static struct bytes strip_here_document(struct bytes text)
{
    struct bytes body = bytes_trim(text, WHITE_SPACE), head = bytes_split(&body, '\n');
    struct bytes command = bytes_split(&head, '<'), mark = bytes_trim(head, "<-'\" ");
    bool is_wrapped = bytes_starts_with(head, BYTES_LITERAL("<")) && txn_paste_kind(command) == TXN_COMMAND &&
                      body.size > mark.size && bytes_ends_with(body, mark) &&
                      body.data[body.size - mark.size - 1] == '\n';
    return is_wrapped ? bytes_of(body.data, body.size - mark.size) : text;
}

struct txn_paste txn_paste_read(struct bytes text, enum line_part_name first, enum line_form form,
                                struct arena *arena)
{
    enum { QUOTED_MAX = 30 };
    struct reading reading = {.paste.part = first, .arena = arena, .first = first, .form = form};
    if (first == LINE_IF) text = strip_here_document(text);
    for (struct bytes rest = text; rest.size > 0;)
        reading.has_prompt[txn_paste_prompt(bytes_split(&rest, '\n'))] = true;
    while (text.size > 0 && reading.paste.refusal == NULL) {
        struct bytes line = bytes_before(text, '\n');
        const char *reason = parse_line(&reading, text, &line);
        if (reason != NULL)
            reading.paste.refusal =
                arena_printf(arena, "at \"%.*s\": %s", QUOTED_MAX, arena_string(arena, line), reason);
        text = bytes_skip(text, line.size + (line.size < text.size));
    }
    if (reading.paste.part == LINE_PARTS) reading.paste.part = LINE_ELSE;
    return reading.paste;
}
