#include "shell/txn/completion.h"

#include "api/message.h"
#include "shell/base/lease_offers.h"
#include "shell/commands/commands.h"
#include "shell/commands/txn_grammar.h"
#include "shell/transfer/record.h"

enum { VALUE_INSERTED_MAX = 4096 };

struct txn_completion {
    struct arena *arena;
    enum line_part_name part;
    struct bytes before;
    size_t start; /* the offset of the word being completed */
    enum { WANTS_NOTHING, WANTS_NAME, WANTS_KEY, WANTS_LEASE, WANTS_VALUE } wants;
    struct completions found;
    struct lease_offers leases;
    bool is_answered, has_failed;
    /* These are used when a key's current value is inserted: */
    struct bytes key;
    Etcdserverpb__Compare__CompareTarget target;
    const struct record *record;
};

static size_t skip(struct bytes text, size_t at, const char *set, bool is_in_set)
{
    while (at < text.size && (text.data[at] != 0 && strchr(set, text.data[at]) != NULL) == is_in_set) at++;
    return at;
}

static bool is_quote(struct bytes text, size_t at)
{
    return at < text.size && (text.data[at] == '"' || text.data[at] == '\'');
}

/* Returns the offset after the word that starts at `at`, or SIZE_MAX if its quote is not closed. An unquoted
 * word ends at any character in `ends`. */
static size_t word_end(struct bytes text, size_t at, const char *ends)
{
    if (!is_quote(text, at)) return skip(text, at, ends, false);
    size_t size = line_quoted_size(bytes_skip(text, at));
    return size > 0 ? at + size : SIZE_MAX;
}

static void want_name(struct txn_completion *completion, size_t start, const char *const *names)
{
    completion->start = start;
    completion->wants = WANTS_NAME;
    completions_init(&completion->found, completion->arena, bytes_skip(completion->before, start));
    for (; *names != NULL; names++) completions_add_string(&completion->found, *names);
}

static void want_key(struct txn_completion *completion, size_t start)
{
    struct bytes typed = bytes_skip(completion->before, start);
    struct words words = {0};
    if (is_quote(typed, 0)) {
        const char *closed =
            arena_printf(completion->arena, "%s%c", arena_string(completion->arena, typed), typed.data[0]);
        if (!txn_split_words(bytes_from_string(closed), completion->arena, &words) || words.count != 1)
            return;
        typed = words.items[0];
    }
    completion->start = start;
    completion->wants = WANTS_KEY;
    completions_init(&completion->found, completion->arena, typed);
}

static void want_lease(struct txn_completion *completion, size_t start)
{
    want_key(completion, start);
    if (completion->wants != WANTS_KEY) return;
    completion->wants = WANTS_LEASE;
    completion->leases = (struct lease_offers){.found = &completion->found};
}

/* ---- Finding out what kind of word is at the cursor ---- */

/* Prepares to complete a comparison's value. It finds the key by parsing the line with a dummy value. */
static void want_compared_value(struct txn_completion *completion, size_t start)
{
    struct arena *arena = completion->arena;
    struct line_part part = {0};
    struct buf ignored = {0};
    size_t at = 0, wrong = 0;
    const char *whole = arena_printf(arena, "%.*s 0", (int)start, (const char *)completion->before.data);
    bool is_valid = line_parse_item(bytes_from_string(whole), &at, LINE_IF, LINE_BLOCKS, arena, &part,
                                    &ignored) == LINE_COMPLETE &&
                    txn_check_comparison(&part.items[0].words, arena, &wrong) == NULL;
    if (is_valid) {
        completion->start = start;
        completion->wants = WANTS_VALUE;
        completion->key = part.items[0].words.items[LINE_KEY];
        completion->target = txn_target_named(part.items[0].words.items[LINE_TARGET]);
    }
    buf_deinit(&ignored);
}

static void analyze_comparison(struct txn_completion *completion)
{
    static const char *const targets[] = {"value(\"", "version(\"", "create(\"", "mod(\"", "lease(\"", NULL};
    static const char *const signs[] = {"= ", "!= ", "< ", "> ", NULL};
    struct bytes text = completion->before;
    size_t key = skip(text, 0, "(", false) + 1;
    if (key > text.size) {
        want_name(completion, skip(text, 0, " ", true), targets);
        return;
    }

    size_t end = word_end(text, key, ")");
    if (end == SIZE_MAX || (end == text.size && !is_quote(text, key))) {
        want_key(completion, key);
        return;
    }

    size_t sign = skip(text, end, ") ", true), sign_end = skip(text, sign, "=!<>", true);
    size_t value = skip(text, sign_end, " ", true);
    if (end == text.size)
        want_name(completion, end, (const char *const[]){") = ", NULL});
    else if (sign_end == text.size)
        want_name(completion, sign, signs);
    else if (value == text.size || (value + 1 == text.size && is_quote(text, value)))
        want_compared_value(completion, value);
    else if (bytes_starts_with(bytes_trim_start(text, " "), BYTES_LITERAL("lease(")))
        want_lease(completion, value);
}

static void want_option(struct txn_completion *completion, size_t start, const struct command *command)
{
    want_name(completion, start, (const char *const[]){NULL});
    for (const struct flag *flag = command->flags; flag->name != NULL; flag++)
        if (txn_accepts_option(flag->name))
            completions_add_string(&completion->found, arena_printf(completion->arena, "--%s%c", flag->name,
                                                                    flag->type == FLAG_BOOL ? ' ' : '='));
}

static void analyze_operation(struct txn_completion *completion)
{
    static const char *const names[] = {"put ", "get ", "del ", NULL};
    struct bytes text = completion->before;
    size_t start = skip(text, 0, " ", true);
    for (size_t end = 0; (end = word_end(text, start, " ")) < text.size;) start = skip(text, end, " ", true);
    struct words words;
    if (!txn_split_words(bytes_of(text.data, start), completion->arena, &words)) return;
    if (words.count == 0) want_name(completion, start, names);
    const struct command *command =
        words.count > 0 ? command_child(&command_transaction_root, words.items[0]) : NULL;
    if (command == NULL) return;

    words.items[0] = bytes_from_string(command->name);
    struct next_word next = completions_next_word(&words, bytes_skip(text, start), completion->arena);
    size_t value = start + completions_value_offset(bytes_skip(text, start));
    if (next.kind == WORD_LEASE) {
        want_lease(completion, value);
    } else if (next.value_of != NULL) {
        want_name(completion, value, (const char *const[]){NULL});
        completions_add_choices(&completion->found, next.value_of->choices);
    } else if (next.flags != NULL) {
        want_option(completion, start, command);
    } else if (next.kind == WORD_KEY) {
        want_key(completion, start);
        if (completion->wants == WANTS_KEY) completions_narrow_keys(&completion->found, &next);
    } else if (next.kind == WORD_VALUE && start == text.size) {
        completion->start = start;
        completion->wants = WANTS_VALUE;
        completion->key = next.operands.items[0];
        completion->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
    }
}

struct txn_completion *txn_completion_new(enum line_part_name part, struct bytes before)
{
    struct arena *arena = arena_new();
    struct txn_completion *completion = arena_zalloc(arena, sizeof(*completion));
    completion->arena = arena;
    completion->part = part;
    completion->before = bytes_of(arena_string(arena, before), before.size);
    (part == LINE_IF ? analyze_comparison : analyze_operation)(completion);
    return completion;
}

void txn_completion_free(struct txn_completion *completion)
{
    if (completion != NULL) arena_free(completion->arena);
}

/* ---- Reading candidates from the cluster ---- */

bool txn_completion_next_read(struct txn_completion *completion, const struct access *access,
                              struct shell_read *read)
{
    if (completion->wants == WANTS_LEASE) return lease_offers_next_read(&completion->leases, access, read);
    *read = (struct shell_read){API_METHOD_RANGE, .range = ETCDSERVERPB__RANGE_REQUEST__INIT};
    if (completion->wants == WANTS_KEY)
        return completions_want_keys(&completion->found, access, &read->range);
    read->range.key = message_binary(completion->key);
    return completion->wants == WANTS_VALUE && !completion->is_answered;
}

static void store_record(struct txn_completion *completion, const Etcdserverpb__RangeResponse *response)
{
    if (response->n_kvs == 0) return;
    struct record record = record_of(response->kvs[0]);
    completion->record = record_copy(&record, completion->arena);
}

void txn_completion_handle_response(struct txn_completion *completion, const ProtobufCMessage *response)
{
    completion->is_answered = true;
    completion->has_failed = response == NULL;
    if (completion->wants == WANTS_KEY)
        completions_add_page(&completion->found, (const void *)response);
    else if (completion->wants == WANTS_LEASE)
        lease_offers_add(&completion->leases, response);
    else if (response != NULL)
        store_record(completion, (const void *)response);
}

/* ---- Writing the completed text ---- */

/* Writes the key's current value, or the number that the comparison tests. Returns NULL, or why it cannot. */
static const char *write_value(const struct txn_completion *completion, struct buf *out)
{
    const struct record *record = completion->record;
    if (completion->target != ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE) {
        buf_append_byte(out, '"');
        txn_text_compared(out, completion->target, record, NULL);
        buf_append_byte(out, '"');
        return NULL;
    }
    if (record == NULL) return "there is no such key";
    if (record->value.size > VALUE_INSERTED_MAX) return "the value is too long to insert";
    if (value_holds_secret(record->key, record->value)) return "the value is a Secret";
    (completion->part == LINE_IF ? txn_text_quoted : txn_text_word)(out, record->value);
    return NULL;
}

/* Writes the key or lease, completed as far as all candidates agree. Returns NULL, or why it cannot. */
static const char *write_key(const struct txn_completion *completion, struct buf *out)
{
    const struct completions *found = &completion->found;
    if (found->count == 0) return "no key starts with this";
    bool is_whole = found->count == 1 && !found->is_cut && found->common.size > 0 &&
                    (found->common.data[found->common.size - 1] != '/' || found->extras[0].note != NULL);
    bool has_grown = found->common.size > found->typed.size;
    size_t start = out->size;
    if (!has_grown && !is_whole) {
        buf_append_bytes(out, bytes_skip(completion->before, completion->start));
        return NULL;
    }
    (is_quote(completion->before, completion->start) ? txn_text_quoted : txn_text_word)(out, found->common);
    if (is_whole)
        buf_append_string(out, completion->part != LINE_IF      ? " "
                               : completion->wants == WANTS_KEY ? ") = "
                                                                : "");
    else if (is_quote(buf_bytes(out), start))
        out->size--;
    return NULL;
}

static const char *write_name(const struct txn_completion *completion, struct buf *out)
{
    buf_append_bytes(out, completion->found.common);
    return completion->found.count == 0 ? "" : NULL;
}

static const char *write_lease(const struct txn_completion *completion, struct buf *out)
{
    const struct completions *found = &completion->found;
    if (found->count == 0) return found->gap != NULL ? found->gap : "no lease starts with this";
    return write_key(completion, out);
}

static const char *write_word(const struct txn_completion *completion, struct buf *out)
{
    if (completion->wants == WANTS_LEASE) return write_lease(completion, out);
    if (completion->has_failed && completion->found.count == 0) return "the keys could not be read";
    if (completion->wants == WANTS_VALUE) return write_value(completion, out);
    return (completion->wants == WANTS_KEY ? write_key : write_name)(completion, out);
}

void txn_completion_finish(struct txn_completion *completion, struct buf *completed, struct buf *choices)
{
    const struct completions *found = &completion->found;
    struct buf word = {0};
    const char *failure = write_word(completion, &word);
    buf_append(completed, completion->before.data,
               failure == NULL ? completion->start : completion->before.size);
    buf_append_bytes(failure == NULL ? completed : choices,
                     failure == NULL ? buf_bytes(&word) : bytes_from_string(failure));
    bool is_listed = found->count > 1 || found->extras[0].note != NULL;
    for (size_t i = 0; is_listed && i < found->count; i++) {
        struct bytes choice = found->words[i];
        if (completion->wants == WANTS_NAME) choice.size = skip(choice, 0, " (", false);
        if (i > 0) buf_append_string(choices, "  ");
        buf_append_bytes(choices, choice);
        if (found->extras[i].note != NULL) buf_printf(choices, " (%s)", found->extras[i].note);
    }
    if (found->is_cut) buf_append_string(choices, "  and more");
    buf_deinit(&word);
}
