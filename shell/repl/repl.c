/* The interactive shell: start and end, and reading what is typed. */
#include "shell/repl/repl_internal.h"

#include "shell/repl/repl_input.h"
#include "shell/transfer/undo_journal.h"

#include <string.h>
#include <unistd.h>

/* ---- Reading what is typed ---- */

static const char *continuation_prompt(char open)
{
    switch (open) {
    case '\'':
        return "  '> ";
    case '{':
        return "  {> ";
    case 't':
        return "txn> ";
    case '\\':
        return "   > ";
    default:
        return "  \"> ";
    }
}

static void add_to_history(struct repl *repl, struct buf *text)
{
    /* Drop the final newline, unless the text ends in a blank line, which may end a block of a
     * transaction. */
    if (text->size < 2 || text->data[text->size - 2] != '\n') text->size--;
    repl_remember(repl, buf_string(text));
}

/* Hands an unfinished pasted transaction to the editor, where the user can complete it. The script is reduced
 * to its first line, which opens the editor, and the rest goes to repl->pasted. Returns false if the first
 * line is not a complete statement. */
static bool pass_to_editor(struct repl *repl, struct arena *arena, struct script *script)
{
    struct bytes text = script->text;
    size_t size = (size_t)(bytes_find_byte(text, '\n') - text.data) + 1;
    struct script first;
    if (repl_parse(repl, bytes_of(text.data, size), true, arena, &first) != LINE_COMPLETE) return false;
    *script = first;
    buf_clear(&repl->pasted);
    buf_append(&repl->pasted, text.data + size, text.size - size);
    return true;
}

/* Reads a line or a paste together with its continuation lines, and runs it. Returns false if the user leaves. */
static bool read_and_run(struct repl *repl, struct arena *arena, struct buf *text, struct buf *line)
{
    struct script script;
    enum line_outcome outcome = LINE_OPEN;
    bool has_paste = false;
    for (const char *prompt = repl_prompt(repl); outcome == LINE_OPEN;
         prompt = continuation_prompt(script.open)) {
        repl->statement = text;
        enum repl_answer answer = repl_read_text(repl, prompt, NULL, line);
        repl->statement = NULL;
        if (answer != REPL_LINE && text->size > 0) repl_say(repl, "not run\n");
        if (answer != REPL_LINE) return answer != REPL_END || text->size > 0;
        has_paste = has_paste || repl_input_has_paste();
        buf_append_bytes(text, buf_bytes(line));
        if (line->size == 0 || line->data[line->size - 1] != '\n') buf_append_byte(text, '\n');
        arena_reset(arena);
        outcome = repl_parse(repl, buf_bytes(text), true, arena, &script);
        if (outcome == LINE_OPEN && repl_input_has_paste())
            repl_say(repl, "(%s yet; Ctrl-C discards it all)\n",
                     script.open == 't' ? "the transaction has no `end`" : "the text is not complete");
    }
    bool is_for_editor =
        script.is_unfinished_transaction || (outcome == LINE_MISTAKE && script.count == 1 &&
                                             repl_wants_editor(&script.statements[0].line, arena));
    if (is_for_editor && pass_to_editor(repl, arena, &script)) outcome = LINE_COMPLETE;
    if (outcome != LINE_COMPLETE) buf_clear(&repl->last_line);
    repl->has_failed_switch = false;
    int status = outcome == LINE_COMPLETE ? repl_run_typed(repl, &script, has_paste)
                                          : repl_refuse(repl, &script, NULL);
    /* Add the text to the history, unless it only opened the transaction editor, which has added its own
     * entry. */
    if (!(repl->has_edited && script.count == 1)) add_to_history(repl, text);
    repl->has_edited = false;
    buf_clear(&repl->pasted);
    /* Start a new line, because the terminal has echoed ^C without one. */
    if (repl_was_interrupted(repl)) repl_write_err(repl, BYTES_LITERAL("\n"));
    /* After a failure, discard pending input. It may be the rest of the paste, or of a paste whose first line
     * went to a password prompt. */
    if (status != SHELL_OK && (has_paste || repl->shell->has_read_secret)) repl_drop_input(repl);
    repl->shell->has_read_secret = false;
    return true;
}

static void read_eval_loop(struct repl *repl)
{
    struct arena *arena = arena_new();
    struct buf text = {0}, line = {0};
    undo_journal_begin(repl->shell);
    repl_greet(repl);
    while (!repl->quits && read_and_run(repl, arena, &text, &line)) buf_clear(&text);
    buf_deinit(&text);
    buf_deinit(&line);
    arena_free(arena);
}

/* ---- Beginning and end ---- */

static int run(struct repl *repl, const struct words *words, const struct repl_file *file)
{
    struct shell_streams before = repl->shell->streams;
    /* Set the mode before connecting, because the client's messages depend on it. */
    repl->shell->streams.manner = repl->has_terminal ? SHELL_INTERACTIVE : SHELL_SCRIPTED;
    int status = shell_connect(repl->shell, words);
    if (status != SHELL_OK) return status;
    if (!repl_terminal_open(repl)) return SHELL_FAILED;
    repl_redirect_streams(repl);
    if (repl->has_terminal)
        read_eval_loop(repl);
    else
        status = repl_source(repl, file);
    undo_journal_end(repl->shell);
    repl_watch_stop_all(repl, NULL);
    repl_terminal_close(repl);
    repl->shell->streams = before;
    return repl->exit_code != SHELL_OK ? repl->exit_code : status;
}

static int run_and_tidy_up(struct repl *repl, const struct words *words, const struct repl_file *file)
{
    repl->arena = arena_new();
    int status = run(repl, words, file);
    repl_deinit(repl);
    return status;
}

int repl_run(struct shell *shell, const struct words *words, bool is_dry)
{
    struct repl repl = {.shell = shell, .has_terminal = true, .pager = true, .is_dry = is_dry};
    const struct repl_frontend frontend = {.context = &repl,
                                           .confirm = repl_confirm,
                                           .edit_transaction = repl_edit_transaction};
    repl.frontend = &frontend;
    return run_and_tidy_up(&repl, words, NULL);
}

int repl_run_file(struct shell *shell, const struct words *words, const struct repl_file *file)
{
    struct repl repl = {.shell = shell, .frontend = &(struct repl_frontend){0}};
    return run_and_tidy_up(&repl, words, file);
}
