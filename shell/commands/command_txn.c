/* txn: reads a transaction from standard input, as three blocks of lines. */
#include "api/keys.h"
#include "api/message.h"
#include "base/arena_text.h"
#include "base/array.h"
#include "base/escape.h"
#include "shell/base/leases.h"
#include "shell/base/whole_file.h"
#include "shell/commands/commands.h"
#include "shell/commands/kv_request.h"
#include "shell/commands/txn_caution.h"
#include "shell/commands/txn_grammar.h"
#include "shell/commands/txn_text.h"
#include "shell/present/present_kv.h"
#include "shell/transfer/dry_run.h"

static const struct flag txn_flags[] = {
    READABLE_FLAG,
    DRY_RUN_FLAG,
    {"interactive", 'i', FLAG_BOOL, "false", "prompt for the three parts; on a terminal, in an editor", NULL},
    {"edit", 0, FLAG_BOOL, "false",
     "only in the editor; the shell opens it with the transaction that follows", NULL},
    {0},
};

/* The most items in one block, which bounds a transaction's memory. The servers' own limits are much
 * lower. */
enum { TXN_ITEMS_MAX = 100000 };

struct pointers {
    void **items;
    size_t count;
};

static void pointers_add(struct pointers *pointers, struct arena *arena, void *item)
{
    ARRAY_ADD_IN(arena, pointers->items, pointers->count, item);
}

struct transaction {
    struct shell *shell;
    struct pointers compares, success, failure;
    bool takes_lease_keys; /* a lease may be named by one of its keys */
};

static int add_compare(struct transaction *transaction, struct bytes line, struct pointers *block)
{
    struct arena *arena = transaction->shell->arena;
    Etcdserverpb__Compare *compare = arena_alloc(arena, sizeof(*compare));
    struct buf reason = {0};
    struct bytes lease_key = BYTES_EMPTY;
    int status =
        txn_parse_compare(line, arena, compare, transaction->takes_lease_keys ? &lease_key : NULL, &reason);
    if (status == SHELL_OK)
        pointers_add(block, arena, compare);
    else
        shell_fail(transaction->shell, status, "%s", buf_string(&reason));
    buf_deinit(&reason);
    if (status == SHELL_OK && lease_key.size > 0)
        status = leases_find_by_key(transaction->shell, lease_key, &compare->lease);
    return status;
}

static int add_operation(struct transaction *transaction, struct bytes line, struct pointers *block)
{
    struct shell *shell = transaction->shell;
    Etcdserverpb__RequestOp *request = arena_alloc(shell->arena, sizeof(*request));
    struct txn_operation operation;
    struct buf reason = {0}, usage = {0};
    /* The value of a put must be on its line, because the transaction occupies standard input. */
    int status = txn_parse_operation(line, transaction->takes_lease_keys, shell->arena, request, &operation,
                                     &usage, &reason);
    if (status == SHELL_OK) {
        pointers_add(block, shell->arena, request);
        struct bytes lease_key = kv_put_lease_key(&operation.line);
        if (lease_key.size > 0) status = leases_find_by_key(shell, lease_key, &request->request_put->lease);
    } else {
        shell_print_error(shell, "%s", buf_string(&usage));
        shell_fail(shell, status, "%s", buf_string(&reason));
    }
    buf_deinit(&reason);
    buf_deinit(&usage);
    return status;
}

typedef int add_fn(struct transaction *transaction, struct bytes line, struct pointers *block);

/* Reads lines up to an empty one. */
static int read_block(struct transaction *transaction, add_fn *add, struct pointers *block)
{
    struct shell *shell = transaction->shell;
    struct buf line = {0};
    uint64_t memory_max = whole_file_size_max();
    int status = SHELL_OK;
    while (status == SHELL_OK) {
        if (!shell_read_line(shell, &line)) {
            status = shell_fail_input(shell, SHELL_BAD_INPUT, "EOF");
            if (shell->input_problem != NULL) break;
            shell_hint(shell, block == &transaction->failure
                                  ? "the transaction is missing its final blank line, so it was not sent: "
                                    "each of its three parts ends with one"
                                  : "the transaction is missing blank lines, so it was not sent: each of its "
                                    "three parts ends with one, even an empty part");
            break;
        }
        struct bytes text = txn_trim(buf_bytes(&line));
        if (text.size == 0) break;
        if (text.size > TXN_LINE_MAX || block->count == TXN_ITEMS_MAX ||
            arena_footprint(shell->arena) > memory_max)
            status = shell_fail(shell, SHELL_BAD_INPUT, "the transaction is too long: split it");
        else
            status = add(transaction, arena_copy(shell->arena, text), block);
    }
    buf_deinit(&line);
    return status;
}

/* Whether more than comments has arrived after the third part. It does not wait: the writer may keep the pipe open. */
static bool has_further_lines(const struct shell *shell)
{
    for (struct bytes rest = buf_bytes(&shell->input); rest.size > 0;) {
        struct bytes line = txn_trim(bytes_split(&rest, '\n'));
        if (line.size > 0 && line.data[0] != '#') return true;
    }
    return false;
}

static int read_transaction(struct transaction *transaction, bool prompts)
{
    struct pointers *lists[] = {&transaction->compares, &transaction->success, &transaction->failure};
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++) {
        if (prompts) shell_print(transaction->shell, "%s\n", txn_prompts[part]);
        int status = read_block(transaction, part == LINE_IF ? add_compare : add_operation, lists[part]);
        if (status != SHELL_OK) return status;
    }
    if (!has_further_lines(transaction->shell)) return SHELL_OK;
    return shell_fail(transaction->shell, SHELL_BAD_INPUT,
                      "the text goes on after the three parts of the transaction, so it was not sent: "
                      "remove the extra blank line, or send each transaction with its own txn command");
}

static bool confirm_deletions(struct shell *shell, const struct pointers *block, const char *when)
{
    for (size_t i = 0; i < block->count; i++) {
        const Etcdserverpb__RequestOp *operation = block->items[i];
        if (operation->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE &&
            !command_confirm_deletion(shell, operation->request_delete_range, when))
            return false;
    }
    return true;
}

/* ---- Explaining the result of a transaction ---- */

struct failure {
    struct shell *shell;
    Etcdserverpb__Compare *const *compares;
};

static void explain_comparison(void *context, size_t index, const struct record *record)
{
    const struct failure *failure = context;
    const Etcdserverpb__Compare *compare = failure->compares[index];
    if (compare->range_end.len > 0 || record_satisfies(record, compare)) return;
    struct words words = txn_comparison_words(compare, failure->shell->arena);
    struct buf text = {0}, visible = {0};
    txn_text_item(&text, LINE_IF, &words, NULL);
    buf_append_string(&text,
                      record != NULL ? " did not hold: it was " : " did not hold: there was no such key");
    if (record != NULL) txn_text_compared(&text, compare->target, record, &failure->shell->style.values);
    const char *surprise = txn_caution_unexpected_result(compare, record);
    if (surprise != NULL) buf_printf(&text, "; %s", surprise);
    escape_text(&visible, buf_bytes(&text));
    shell_print_error(failure->shell, "(%s)\n", buf_string(&visible));
    buf_deinit(&text);
    buf_deinit(&visible);
}

static bool has_written(const Etcdserverpb__TxnResponse *response)
{
    for (size_t i = 0; i < response->n_responses; i++) {
        const Etcdserverpb__ResponseOp *answer = response->responses[i];
        if (answer->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT ||
            (answer->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE &&
             answer->response_delete_range->deleted > 0))
            return true;
    }
    return false;
}

/* Prints the transaction's revision, and which comparisons failed. The server does not report that, so read
 * the keys at the revision that the comparisons saw. */
static void explain_result(struct shell *shell, const Etcdserverpb__TxnRequest *request,
                           const Etcdserverpb__TxnResponse *response)
{
    if (response->header == NULL) return;
    shell_print_error(shell, "(%s revision %lld)\n",
                      has_written(response) ? "written as" : "nothing was changed; at",
                      (long long)response->header->revision);
    if (response->succeeded) return;
    struct words keys = {0};
    for (size_t i = 0; i < request->n_compare; i++)
        words_add(&keys, shell->arena, message_bytes(request->compare[i]->key));
    client_error_free(bulk_look_up(plan_client(shell), keys.items, keys.count,
                                   response->header->revision - has_written(response), explain_comparison,
                                   &(struct failure){shell, request->compare}));
}

/* For each prefix that the transaction deleted, prints the revert command that restores it. This is for
 * one-shot commands, which neither ask for confirmation nor keep an undo journal. */
static void suggest_revert(struct shell *shell, const Etcdserverpb__TxnRequest *request,
                           const Etcdserverpb__TxnResponse *response)
{
    Etcdserverpb__RequestOp *const *operations = response->succeeded ? request->success : request->failure;
    size_t count = response->succeeded ? request->n_success : request->n_failure;
    for (size_t i = 0; i < count && i < response->n_responses && response->header != NULL; i++) {
        const Etcdserverpb__ResponseOp *answer = response->responses[i];
        if (operations[i]->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE ||
            answer->response_case != ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE ||
            answer->response_delete_range->deleted < 2)
            continue;
        const Etcdserverpb__DeleteRangeRequest *deletion = operations[i]->request_delete_range;
        struct bytes prefix = message_bytes(deletion->key);
        if (!key_is_prefix_range(prefix, message_bytes(deletion->range_end))) continue;
        shell_print_error(
            shell, "(%lld keys were deleted; etcdctl revert --rev=%lld --prefix -- %s restores them)\n",
            (long long)answer->response_delete_range->deleted, (long long)response->header->revision - 1,
            arena_shell_word(shell->arena, arena_string(shell->arena, prefix)));
    }
}

/* Explains the first lease of these operations that does not exist. Returns whether there is one. */
static bool explain_missing_lease(struct shell *shell, const struct pointers *block)
{
    for (size_t i = 0; i < block->count; i++) {
        const Etcdserverpb__RequestOp *operation = block->items[i];
        if (operation->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) continue;
        int64_t lease = operation->request_put->lease;
        if (lease == 0 || !leases_is_missing(leases_try_read(shell, lease))) continue;

        const char *word = arena_printf(shell->arena, "%llx", (unsigned long long)lease);
        shell_note(shell, "there is no lease %s", word);
        leases_hint_near(shell, bytes_from_string(word));
        return true;
    }
    return false;
}

static int fail_transaction(const struct transaction *transaction, struct client_error *error)
{
    struct shell *shell = transaction->shell;
    bool explains_lease =
        shell->streams.manner == SHELL_INTERACTIVE && client_error_is(error, API_ERROR_LEASE_NOT_FOUND);
    int status = shell_fail_call(shell, SHELL_FAILED, error);
    if (explains_lease && !explain_missing_lease(shell, &transaction->success))
        explain_missing_lease(shell, &transaction->failure);
    return status;
}

static int run_txn(struct shell *shell, const struct invocation *line)
{
    if (dry_run_is_wanted(shell, line)) return dry_run_command(shell, line);
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    struct transaction transaction = {.shell = shell};
    bool prompts = flag_bool(&line->flags, "interactive"),
         is_one_shot = shell->streams.manner == SHELL_ONE_SHOT;
    bool needs_editor = flag_bool(&line->flags, "edit");
    bool edits = shell->streams.edit_transaction != NULL && (prompts || needs_editor || !is_one_shot);
    if (needs_editor && !edits) return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--edit needs a terminal");
    transaction.takes_lease_keys = edits || !is_one_shot;
    if (edits) status = shell->streams.edit_transaction(shell->streams.context, line, &shell->input);
    if (status == SHELL_OK) status = read_transaction(&transaction, prompts && !edits);
    if (status != SHELL_OK) return status;
    /* Confirm range deletions, unless the transaction editor has already done so. */
    if (!edits && !(confirm_deletions(shell, &transaction.success,
                                      transaction.compares.count > 0 ? " if the comparisons hold" : "") &&
                    confirm_deletions(shell, &transaction.failure, " if the comparisons fail")))
        return SHELL_FAILED;
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    request.n_compare = transaction.compares.count;
    request.compare = (Etcdserverpb__Compare **)transaction.compares.items;
    request.n_success = transaction.success.count;
    request.success = (Etcdserverpb__RequestOp **)transaction.success.items;
    request.n_failure = transaction.failure.count;
    request.failure = (Etcdserverpb__RequestOp **)transaction.failure.items;
    ProtobufCMessage *response;
    struct client_error *error = shell_call(shell, CLIENT_TXN, &request.base, SHELL_PATIENT, NULL, &response);
    if (error != NULL) {
        status = fail_transaction(&transaction, error);
        if (edits || !is_one_shot) shell_explain_denial(shell);
        return status;
    }
    shell->comparisons_failed = !((const Etcdserverpb__TxnResponse *)response)->succeeded;
    status = shell_show(shell, &present_txn, response, NULL);
    if (shell->dry_run == NULL && (edits || shell->streams.manner == SHELL_INTERACTIVE))
        explain_result(shell, &request, (const Etcdserverpb__TxnResponse *)response);
    if (edits && is_one_shot && shell->dry_run == NULL)
        suggest_revert(shell, &request, (const Etcdserverpb__TxnResponse *)response);
    return status;
}

const struct command command_txn = {
    .name = "txn",
    .topic = TOPIC_KEYS,
    .usage = "[options]",
    .wrong_count = "txn command does not accept argument",
    .summary = "Compares, then reads and writes, in one atomic step",
    .examples = "txn -i",
    .description =
        "Reads compares, requests for success and requests for failure, each ended by an empty line:\n\n"
        "  value(\"user1\") = \"bad\"\n\n  del user1\n\n  put user1 good\n\n"
        "The interactive shell and scripts also accept this form, on one line or many:\n\n"
        "  txn if value(a) = 1 and version(b) = 0 then del a; put b 1 else get a end\n\n"
        "Values compare as bytes. With -i on a terminal, lines can be edited. Tab completes, Up goes back or "
        "recalls an earlier transaction, and the keys' current values appear beside each line. The third "
        "empty line sends it; the shell asks first.",
    .flags = txn_flags,
    .run = run_txn,
    .properties = COMMAND_SUPPORTS_DRY_RUN,
};
