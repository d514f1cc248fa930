/* The transaction editor (shell/txn/editor.h) on a terminal, for the shell and for `etcdctl txn -i`. readline
 * edits the line under the cursor, but draws nothing. The shell asks for confirmation before it sends the
 * transaction. A one-shot command sends it at the same keystroke as etcd does: the Enter that ends the third
 * part. */
#include "shell/repl/repl_internal.h"

#include "client/access_query.h"
#include "shell/base/advice.h"
#include "shell/commands/txn_grammar.h"
#include "shell/commands/txn_text.h"
#include "shell/repl/repl_input.h"
#include "shell/repl/repl_region.h"
#include "shell/transfer/undo_journal.h"
#include "shell/txn/preview.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include <readline/history.h>
#include <readline/readline.h>

#define REFRESH_INTERVAL (2 * SECOND)
/* Responses that arrive within this time are drawn in a single frame. */
#define FRAME_INTERVAL (30 * MILLISECOND)

enum {
    PASTE_GAP_MILLISECONDS =
        60, /* input that follows Enter this soon was pasted or typed without looking at the screen */
    TYPING_MILLISECONDS = 100, /* the cluster's keys are read once typing has paused for this long */
};

enum outcome { FORM_OPEN, FORM_SENT, FORM_DROPPED, FORM_AT_END_OF_INPUT };

struct form {
    struct repl *repl;
    struct txn_editor editor;
    enum outcome outcome;
    bool asks_confirmation;
    struct repl_region region;
    struct blocking_inbox *inbox;
    int64_t refreshed_at;
};

/* ---- Reading the keys that the editor shows from the cluster ---- */

/* Sends the next read that the editor wants, if any. Returns whether a response is outstanding. */
static bool send_wanted_read(struct form *form)
{
    struct shell_read read;
    const struct client_call_options options = {.deadline =
                                                    client_deadline_after(form->repl->shell->command_timeout),
                                                .is_automatic = true};
    if (form->editor.draft.access == NULL)
        form->editor.draft.access = access_query_wait_for_writes(form->repl->shell->client);
    if (txn_editor_next_read(&form->editor, &read))
        blocking_post(form->inbox, (enum client_rpc)read.method, &read.message, &options, NULL);
    return form->editor.reads != TXN_READS_NOTHING;
}

/* Passes one response to the editor. Returns false if none has arrived by the deadline. */
static bool await_response(struct form *form, int64_t deadline)
{
    struct blocking_event event;
    if (blocking_next(form->inbox, deadline, &event) != BLOCKING_EVENT) return false;
    struct buf failure = {0};
    if (event.error != NULL) client_error_format(&failure, event.error);
    if (event.response != NULL || event.error != NULL)
        txn_editor_handle_response(&form->editor, event.response, buf_string(&failure));
    buf_deinit(&failure);
    blocking_event_deinit(&event);
    return true;
}

static void wait_for_reads(struct form *form, int64_t patience)
{
    int64_t deadline = client_now() + patience;
    while (send_wanted_read(form) && await_response(form, deadline)) {
    }
}

/* ---- Drawing ---- */

static struct txn_layout lay_out(struct form *form)
{
    size_t columns = repl_columns() > 0 ? repl_columns() : 80;
    /* Leave the last column unused, because terminals differ in how they wrap there. */
    struct txn_layout layout = {.columns = columns - 1,
                                .is_ascii = !form->repl->utf8,
                                .headings = txn_prompts};
    txn_layout_add_draft(&layout, &form->editor);
    return layout;
}

static void add_row(struct txn_layout *layout, struct coloured *text)
{
    if (text->text.size > 0) txn_layout_add(layout, text, SIZE_MAX);
    coloured_clear(text);
}

static void write_question(const struct form *form, struct buf *question)
{
    repl_write_question(form->repl, "send? [y/n/e]", question);
}

static void add_question(struct form *form, struct txn_layout *layout, struct coloured *text)
{
    struct buf question = {0};
    txn_preview_draft(text, &form->editor.draft);
    add_row(layout, text);
    write_question(form, &question);
    coloured_printf(text, COLOUR_PLAIN, "%s%s", buf_string(&question), rl_line_buffer);
    txn_layout_add(layout, text, question.size + (size_t)rl_point);
    coloured_clear(text);
    buf_deinit(&question);
}

static void add_help(const struct form *form, struct txn_layout *layout, struct coloured *text)
{
    const struct txn_editor *editor = &form->editor;
    bool is_last = editor->at.part == LINE_ELSE && editor->line.size == 0;
    txn_layout_hint(text, editor);
    add_row(layout, text);
    if (txn_editor_is_at_end(editor)) return;
    if (is_last && !form->asks_confirmation) {
        txn_preview_draft(text, &editor->draft);
        add_row(layout, text);
        coloured_printf(text, COLOUR_KEYWORD, "Enter sends it. ");
    }
    coloured_printf(text, COLOUR_DIM, "%sTab completes. Up %s. Ctrl-C cancels.",
                    is_last && !form->asks_confirmation ? ""
                    : editor->line.size == 0            ? "Enter ends this part. "
                                                        : "",
                    txn_draft_is_empty(&editor->draft) && editor->at.part == LINE_IF ? "recalls"
                                                                                     : "goes back");
    add_row(layout, text);
}

/* Whether the next Enter sends the transaction, or answers the confirmation question. */
static bool is_at_final_enter(const struct form *form)
{
    const struct txn_editor *editor = &form->editor;
    return form->asks_confirmation ? txn_editor_is_at_end(editor)
                                   : editor->at.part == LINE_ELSE && editor->line.size == 0;
}

/* Draws the editor. If `stays` is false, the editor is closing: its rows are drawn a last time, without the
 * help, and left on the terminal. */
static void draw(struct form *form, bool stays)
{
    struct txn_layout layout = lay_out(form);
    struct coloured text = {0};
    if (form->asks_confirmation && txn_editor_is_at_end(&form->editor)) add_question(form, &layout, &text);
    size_t body = layout.count;
    if (stays) {
        add_help(form, &layout, &text);
        repl_region_draw(&form->region, &layout, layout.count - body, is_at_final_enter(form));
    } else {
        repl_region_leave(&form->region, &layout);
    }
    coloured_deinit(&text);
    txn_layout_clear(&layout);
}

/* ---- Handling keystrokes ---- */

static void notify(struct form *form, const char *notice)
{
    buf_clear(&form->editor.notice);
    buf_append_string(&form->editor.notice, notice);
}

static void copy_line_from_readline(struct form *form)
{
    txn_editor_type(&form->editor, bytes_of(rl_line_buffer, (size_t)rl_end), (size_t)rl_point);
}

static void copy_line_to_readline(struct form *form)
{
    rl_replace_line(buf_string(&form->editor.line), 1);
    rl_point = (int)form->editor.cursor;
}

static void answer(struct form *form, const char *word)
{
    if (repl_is_yes(word))
        form->outcome = FORM_SENT;
    else if (strcasecmp(word, "n") == 0 || strcasecmp(word, "no") == 0)
        form->outcome = FORM_DROPPED;
    else if (strcasecmp(word, "e") == 0 || strcasecmp(word, "edit") == 0)
        txn_editor_go(&form->editor, (struct txn_place){LINE_IF, 0});
    else
        notify(form, "y sends it, n discards it, e or Up lets you change it");
}

/* Discards input that was typed ahead, because it was meant for an earlier screen than the one now shown. */
static void drop_typing_ahead(struct form *form)
{
    if (repl_input_follows(PASTE_GAP_MILLISECONDS) && repl_input_drop() &&
        txn_editor_is_at_end(&form->editor))
        notify(form, REPL_DROPPED);
}

static void arrive_at_end(struct form *form)
{
    /* If more text follows a transaction without success operations, it is probably an unmarked paste that an
     * extra blank line has ended early. Do not send it. */
    if (!form->asks_confirmation && form->editor.draft.counts[LINE_THEN] == 0 && repl_input_text_follows(0) &&
        repl_input_drop()) {
        txn_editor_clear(&form->editor);
        notify(form, "not sent: the text goes on after three parts. Is there an extra blank line?");
        return;
    }
    if (!form->asks_confirmation) {
        wait_for_reads(form, REPL_TAB_TIMEOUT);
        form->outcome = FORM_SENT;
        return;
    }
    txn_editor_refresh(&form->editor, true);
    wait_for_reads(form, SECOND); /* responses that come later update the summary above the question */
    drop_typing_ahead(form);
}

static void enter(struct form *form)
{
    struct txn_editor *editor = &form->editor;
    if (txn_editor_is_at_end(editor)) {
        struct arena *arena = arena_new();
        if (repl_input_follows(0) && repl_input_drop())
            notify(form, "pasted text is not accepted as an answer: type it");
        else
            answer(form, arena_string(arena, bytes_trim(bytes_from_string(rl_line_buffer), WHITE_SPACE)));
        arena_free(arena);
        return;
    }
    const struct txn_line *line = txn_draft_line(&editor->draft, editor->at);
    bool is_last =
        editor->at.part == LINE_ELSE && bytes_trim(buf_bytes(&editor->line), WHITE_SPACE).size == 0;
    bool is_wrong = line != NULL && line->mistake.text != NULL;
    txn_editor_enter(editor,
                     is_wrong ? repl_input_text_follows(PASTE_GAP_MILLISECONDS) : repl_input_follows(0));
    if (txn_editor_is_at_end(editor)) {
        arrive_at_end(form);
    } else if (is_last && editor->is_refused) {
        draw(form, true);
        drop_typing_ahead(form);
    }
}

/* Handles the key that finishes the transaction. A one-shot command asks no question, so it stops on the line
 * where Enter sends, which lets the user see the summary first. */
static void finish(struct form *form)
{
    if (!txn_editor_finish(&form->editor)) return;
    if (form->asks_confirmation)
        arrive_at_end(form);
    else
        txn_editor_up(&form->editor);
}

static void handle_key(struct form *form, enum repl_key key, struct bytes pasted)
{
    struct txn_editor *editor = &form->editor;
    switch (key) {
    case REPL_KEY_ENTER:
        enter(form);
        break;
    case REPL_KEY_TAB:
        txn_editor_complete(editor);
        for (int64_t deadline = client_now() + REPL_TAB_TIMEOUT;
             editor->completion != NULL && send_wanted_read(form) && await_response(form, deadline);) {
        }
        break;
    case REPL_KEY_UP:
        txn_editor_up(editor);
        break;
    case REPL_KEY_DOWN:
        txn_editor_down(editor);
        break;
    case REPL_KEY_OLDER:
    case REPL_KEY_NEWER:
        txn_editor_recall(editor, key == REPL_KEY_OLDER ? -1 : 1);
        break;
    case REPL_KEY_FINISH:
        finish(form);
        break;
    case REPL_KEY_CLEAR_SCREEN:
        fputs("\x1b[H\x1b[2J", stdout);
        repl_region_forget(&form->region);
        break;
    case REPL_KEY_END:
        form->outcome = FORM_AT_END_OF_INPUT;
        break;
    case REPL_KEY_PASTE:
        if (txn_editor_is_at_end(editor)) notify(form, "pasted text is not accepted as an answer: type it");
        txn_editor_paste(editor, pasted);
        break;
    case REPL_KEY_NONE:
        break;
    }
}

/* ---- Editing in place, on a terminal whose cursor can move ---- */

static volatile sig_atomic_t must_suspend, has_lost_line;

/* Handles SIGTSTP and SIGWINCH. Either signal also interrupts the wait for input, so after a resize the rows
 * are redrawn for the new size. */
static void on_signal(int number)
{
    if (number == SIGTSTP) must_suspend = 1;
}

/* Called if one of the user's key bindings accepts the line without Enter. readline then starts an empty
 * line, so the editor's text must be put back. */
static void on_line(char *line)
{
    has_lost_line = 1;
    free(line);
}

static void draw_nothing(void) {}

static void handle_input(struct form *form)
{
    struct buf pasted = {0};
    enum repl_key key = repl_input_key(&pasted);
    if (has_lost_line) copy_line_to_readline(form);
    has_lost_line = 0;
    if (key != REPL_KEY_NONE) {
        copy_line_from_readline(form);
        handle_key(form, key, buf_bytes(&pasted));
        if (form->outcome == FORM_OPEN) copy_line_to_readline(form);
    }
    buf_deinit(&pasted);
}

static void wait_for_input_or_response(struct form *form)
{
    struct pollfd ready[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                             {.fd = repl_interrupt_descriptor(form->repl), .events = POLLIN},
                             {.fd = blocking_inbox_descriptor(form->inbox), .events = POLLIN}};
    if (client_now() - form->refreshed_at >= REFRESH_INTERVAL) {
        txn_editor_refresh(&form->editor, false);
        form->refreshed_at = client_now();
    }
    if (!form->editor.is_typing || poll(ready, 3, TYPING_MILLISECONDS) == 0) {
        (void)send_wanted_read(form);
        (void)poll(ready, 3, REFRESH_INTERVAL / MILLISECOND);
    }
    bool completes = form->editor.completion != NULL;
    if (ready[2].revents != 0) wait_for_reads(form, FRAME_INTERVAL);
    while (await_response(form, client_now())) {
    }
    if (completes) copy_line_to_readline(form);
}

/* Suspends the process after Ctrl-Z, with the terminal restored for the user's shell until it resumes. */
static void suspend(struct form *form)
{
    struct sigaction ours;
    must_suspend = 0;
    draw(form, false);
    rl_deprep_term_function();
    sigaction(SIGTSTP, &(struct sigaction){.sa_handler = SIG_DFL}, &ours);
    raise(SIGTSTP);
    sigaction(SIGTSTP, &ours, NULL);
    rl_prep_term_function(1);
}

static void run_editor_loop(struct form *form)
{
    /* How long the last frame took to draw. Wait that long for more input before drawing, so that a long
     * paste, which arrives in pieces, is not redrawn for each piece. */
    int frame_milliseconds = 0;
    copy_line_to_readline(form);
    draw(form, true);
    while (form->outcome == FORM_OPEN) {
        if (must_suspend) suspend(form);
        if (repl_was_interrupted(form->repl)) {
            form->outcome = FORM_DROPPED;
        } else if (repl_input_follows(frame_milliseconds)) {
            handle_input(form);
        } else {
            int64_t start = client_now();
            copy_line_from_readline(form);
            draw(form, true);
            frame_milliseconds = (int)((client_now() - start) / MILLISECOND);
            wait_for_input_or_response(form);
        }
    }
    copy_line_from_readline(form);
}

static void edit_in_place(struct form *form)
{
    const struct sigaction action = {.sa_handler = on_signal};
    struct sigaction resize_before, stop_before;
    /* Hide the shell's history from readline while editing, because its entries are not lines of a
     * transaction. */
    HISTORY_STATE *history = history_get_history_state();
    history_set_history_state(&(HISTORY_STATE){0});
    /* must come first: with a custom redisplay function, it skips the terminal's capabilities */
    rl_initialize();
    rl_redisplay_function = draw_nothing;
    rl_callback_handler_install("", on_line);
    sigaction(SIGWINCH, &action, &resize_before);
    sigaction(SIGTSTP, &action, &stop_before);
    run_editor_loop(form);
    sigaction(SIGWINCH, &resize_before, NULL);
    sigaction(SIGTSTP, &stop_before, NULL);
    rl_free_line_state();
    rl_callback_sigcleanup();
    rl_callback_handler_remove();
    rl_redisplay_function = rl_redisplay;
    /* Draw the final frame only now, so that no escape codes from readline come between the last newline and
     * the result. */
    draw(form, false);
    history_set_history_state(history);
    free(history);
}

/* ---- Editing line by line, on a terminal that cannot move its cursor ---- */

static void print_rows(struct form *form)
{
    txn_editor_refresh(&form->editor, true);
    wait_for_reads(form, form->repl->shell->command_timeout);
    struct txn_layout layout = lay_out(form);
    struct coloured summary = {0};
    txn_preview_draft(&summary, &form->editor.draft);
    add_row(&layout, &summary);
    for (size_t i = 0; i < layout.count; i++)
        repl_say(form->repl, "%s\n", buf_string(&layout.rows[i].text.text));
    coloured_deinit(&summary);
    txn_layout_clear(&layout);
}

static void read_printed_line(struct form *form, struct buf *line)
{
    struct txn_editor *editor = &form->editor;
    bool is_open = txn_editor_line_continues(editor);
    if (repl_read_text(form->repl, "", is_open ? "" : buf_string(&editor->line), line) != REPL_LINE) {
        form->outcome = FORM_DROPPED;
    } else if (is_open) {
        txn_editor_paste(editor, buf_bytes(line));
        txn_editor_enter(editor, false);
    } else if (strchr(buf_string(line), '\n') != NULL) {
        txn_editor_type(editor, BYTES_EMPTY, 0);
        txn_editor_paste(editor, buf_bytes(line));
    } else {
        txn_editor_type(editor, buf_bytes(line), line->size);
        txn_editor_enter(editor, false);
    }
    if (editor->is_refused)
        repl_say(form->repl, "^ %s\n", txn_draft_line(&editor->draft, editor->at)->mistake.text);
}

static void edit_line_by_line(struct form *form)
{
    struct buf line = {0}, question = {0};
    write_question(form, &question);
    for (enum line_part_name shown = LINE_PARTS; form->outcome == FORM_OPEN;) {
        bool is_new = shown != form->editor.at.part;
        shown = form->editor.at.part;
        if (shown == LINE_PARTS) {
            print_rows(form);
            answer(form, repl_ask(form->repl, buf_string(&question), &line));
            continue;
        }
        if (is_new) repl_say(form->repl, "%s\n", txn_prompts[shown]);
        read_printed_line(form, &line);
    }
    buf_deinit(&line);
    buf_deinit(&question);
}

/* ---- The history ---- */

static void load_history(struct txn_editor *editor)
{
    HIST_ENTRY **entries = history_list();
    for (size_t i = 0; entries != NULL && entries[i] != NULL; i++)
        if (strcasestr(entries[i]->line, "txn") != NULL)
            txn_editor_add_history(editor, bytes_from_string(entries[i]->line));
}

static void write_option(struct buf *out, const struct flag_value *value)
{
    struct buf word = {0};
    buf_printf(&word, "--%s=", value->flag->name);
    if (value->flag->type != FLAG_STRINGS) flag_value_text(&word, value);
    for (size_t i = 0; i < value->list_size; i++) buf_printf(&word, "%s%s", i > 0 ? "," : "", value->list[i]);
    buf_append_byte(out, ' ');
    txn_text_word(out, buf_bytes(&word));
    buf_deinit(&word);
}

/* Adds the transaction to the shell's history. If it was not sent, it may be unfinished, so the entry reopens the editor
 * instead of running at once. */
static void add_to_history(struct form *form, const struct invocation *line)
{
    if (txn_draft_is_empty(&form->editor.draft)) return;
    struct buf options = {0}, entry = {0};
    for (size_t i = 0; i < line->flags.count; i++) {
        const struct flag_value *value = &line->flags.values[i];
        if (value->changed &&
            !word_is_listed("interactive edit", bytes_from_string(value->flag->name), false))
            write_option(&options, value);
    }
    txn_editor_write_entry(&form->editor, form->outcome != FORM_SENT, buf_string(&options), &entry);
    repl_remember(form->repl, buf_string(&entry));
    form->repl->has_edited = true;
    if (form->repl->shell->journal != NULL)
        undo_journal_name(form->repl->shell->journal,
                          repl_without_secret(buf_string(&entry), form->repl->shell->arena));
    buf_deinit(&options);
    buf_deinit(&entry);
}

/* ---- Beginning and end ---- */

static enum outcome edit(struct repl *repl, const struct invocation *line, struct buf *text)
{
    struct form form = {.repl = repl,
                        .asks_confirmation = repl->shell->streams.manner != SHELL_ONE_SHOT,
                        .inbox = blocking_inbox_new(repl->shell->client),
                        .refreshed_at = client_now()};
    struct txn_editor *editor = &form.editor;
    editor->draft = (struct txn_draft){.variables = &repl->variables, .is_one_shot = !form.asks_confirmation};
    editor->values = repl->shell->style.values;
    load_history(editor);
    if (repl->parts != NULL) txn_editor_set_parts(editor, repl->parts);
    if (repl->pasted.size > 0) txn_editor_paste(editor, buf_bytes(&repl->pasted));
    buf_clear(&repl->pasted);
    repl_pager_release(repl->output.pager);
    repl->shell->is_drawing = true;
    (repl_terminal_is_capable() ? edit_in_place : edit_line_by_line)(&form);
    repl->shell->is_drawing = false;
    txn_draft_check(&editor->draft);
    if (form.outcome == FORM_SENT) txn_draft_write_blocks(&editor->draft, text);
    /* As in etcd, a one-shot command writes no file. */
    if (repl->shell->streams.manner != SHELL_ONE_SHOT) add_to_history(&form, line);
    blocking_inbox_free(form.inbox);
    txn_editor_deinit(editor);
    return form.outcome;
}

int repl_edit_transaction(void *context, const struct invocation *line, struct buf *text)
{
    struct repl *repl = context;
    if (edit(repl, line, text) == FORM_SENT) return SHELL_OK;
    repl_say(repl, "not sent%s", repl_was_interrupted(repl) ? "" : "\n");
    return SHELL_FAILED;
}

int repl_edit_one_transaction(void *context, const struct invocation *line, struct buf *text)
{
    struct repl repl = {.shell = context, .frontend = &(struct repl_frontend){0}, .has_terminal = true};
    if (!repl_terminal_open(&repl)) return SHELL_FAILED;
    repl_input_keep_to_lines();
    enum outcome outcome = edit(&repl, line, text);
    bool was_interrupted = repl_was_interrupted(&repl);
    if (was_interrupted) (void)repl_input_drop();
    repl_terminal_close(&repl);
    /* Exit like the original etcdctl: by SIGINT after Ctrl-C, and with "EOF" if the input ended. */
    if (was_interrupted) raise(SIGINT);
    return outcome == FORM_SENT && !was_interrupted ? SHELL_OK
                                                    : shell_fail(repl.shell, SHELL_BAD_INPUT, "EOF");
}
