#include "shell/repl/repl_input.h"

#include "base/buf.h"
#include "base/duration.h"
#include "client/client.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <termios.h>
#include <unistd.h>

#include <readline/readline.h>

#define PASTE_BEGIN BYTES_LITERAL("\x1b[200~")
#define PASTE_END   BYTES_LITERAL("\x1b[201~")

enum {
    READ_SIZE = 4096,
    LONG_TEXT = 16, /* is inserted at once, and not drawn key by key */
    PASTE_MAX = 64 * 1024 * 1024,
    QUIET_MILLISECONDS = 400, /* end an unmarked paste */
    MARK_MILLISECONDS = 50,   /* between the bytes of a mark */
    KEY_MILLISECONDS = 30,    /* nobody types a line faster than this for each key */
    FOREVER = -1,
};

static struct {
    struct buf queue;
    bool has_ended;
    int interrupt;
    uint8_t last;    /* the byte that readline has had last */
    int64_t arrival; /* of the newest bytes */

    /* The line that is being read. */
    int64_t start;
    size_t keys, reads;
    bool has_marked_paste, has_unmarked_paste;
} input;

/* Waits at most this long for more bytes, and returns whether some came. */
static bool fill(int milliseconds)
{
    struct pollfd ready[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                             {.fd = input.interrupt, .events = POLLIN}};
    int count = 0;
    while (!input.has_ended && (count = poll(ready, 2, milliseconds)) < 0 && errno == EINTR) {
    }
    if (count <= 0 || ready[1].revents != 0) return false;
    ssize_t size = read(STDIN_FILENO, buf_reserve(&input.queue, READ_SIZE), READ_SIZE);
    if (size < 0 && (errno == EINTR || errno == EAGAIN)) return false;
    input.has_ended = size <= 0;
    if (size > 0) input.queue.size += (size_t)size;
    input.reads++;
    input.arrival = client_now();
    return size > 0;
}

static int get_byte(FILE *stream)
{
    (void)stream;
    if (input.queue.size == 0 && !fill(FOREVER)) return EOF;
    input.last = input.queue.data[0];
    buf_consume(&input.queue, 1);
    return input.last;
}

/* readline learns of further bytes only within a sequence of keys. Otherwise it would read ahead by itself. */
static int has_byte(void)
{
    if (input.last != '\x1b' && !RL_ISSTATE(RL_STATE_MULTIKEY)) return false;
    return input.queue.size > 0 || fill(MARK_MILLISECONDS);
}

/* ---- Pastes ---- */

static bool is_break(uint8_t byte)
{
    return byte == '\r' || byte == '\n';
}

/* The bytes at the start of the queue that are text, and no keys for editing. */
static size_t text_size(void)
{
    size_t size = 0;
    for (; size < input.queue.size; size++) {
        uint8_t byte = input.queue.data[size];
        if (byte == 0x7f || (byte < ' ' && byte != '\t' && !is_break(byte))) break;
    }
    return size;
}

static size_t printable_size(void)
{
    size_t size = 0;
    while (size < input.queue.size && input.queue.data[size] >= ' ' && input.queue.data[size] != 0x7f) size++;
    return size;
}

/* Moves text from the queue into the edited line, with LF for each kind of line break. */
static void insert(size_t size)
{
    struct buf text = {0};
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = input.queue.data[i];
        if (byte == 0 || (byte == '\r' && i + 1 < size && input.queue.data[i + 1] == '\n')) continue;
        buf_append_byte(&text, byte == '\r' ? '\n' : byte);
    }
    buf_consume(&input.queue, size);
    rl_insert_text(buf_string(&text));
    rl_redisplay();
    buf_deinit(&text);
}

static bool begins_marked_paste(void)
{
    while (input.queue.size < PASTE_BEGIN.size && bytes_starts_with(PASTE_BEGIN, buf_bytes(&input.queue)) &&
           fill(MARK_MILLISECONDS)) {
    }
    return bytes_starts_with(buf_bytes(&input.queue), PASTE_BEGIN);
}

static void refuse_paste(void)
{
    bool is_large = input.queue.size > PASTE_MAX;
    repl_input_drop();
    if (!is_large) return;
    fputs("\nthe paste is larger than 64 MiB: save it in a file, and run that with \\i\n", stdout);
    rl_forced_update_display();
}

static void take_marked_paste(void)
{
    buf_consume(&input.queue, PASTE_BEGIN.size);
    const uint8_t *end = NULL;
    for (size_t searched = 0;;) {
        end =
            memmem(input.queue.data + searched, input.queue.size - searched, PASTE_END.data, PASTE_END.size);
        searched = input.queue.size > PASTE_END.size ? input.queue.size - PASTE_END.size : 0;
        if (end != NULL || input.queue.size > PASTE_MAX || !fill(FOREVER)) break;
    }
    if (end == NULL) {
        refuse_paste();
        return;
    }
    insert((size_t)(end - input.queue.data));
    buf_consume(&input.queue, PASTE_END.size);
    input.has_marked_paste = true;
}

static bool has_text_after_break(void)
{
    size_t size = text_size(), at = 0;
    while (at < size && !is_break(input.queue.data[at])) at++;
    if (at + 1 < size && input.queue.data[at] == '\r' && input.queue.data[at + 1] == '\n') at++;
    return at + 1 < size;
}

static bool is_faster_than_typing(void)
{
    return input.keys >= 3 &&
           input.arrival - input.start < (int64_t)input.keys * KEY_MILLISECONDS * MILLISECOND;
}

static bool trickles(void)
{
    return input.reads > 3 && is_faster_than_typing();
}

/* A terminal ends pasted lines with CR. One whole line with LF comes from a program that waits for the outcome. */
static bool begins_unmarked_paste(void)
{
    uint8_t first = input.queue.data[0];
    /* A Tab must not complete anything in the first line of a paste. */
    bool is_tab_in_line = first == '\t' && input.queue.data[input.queue.size - 1] == '\r';
    bool may_go_on = is_tab_in_line || input.has_unmarked_paste || trickles() ||
                     (first == '\r' && is_faster_than_typing());
    while (!has_text_after_break()) {
        bool is_last = (is_break(first) || is_tab_in_line) && text_size() == input.queue.size;
        if (!is_last || !fill(may_go_on ? QUIET_MILLISECONDS : 0)) return false;
    }
    return true;
}

static void take_unmarked_paste(void)
{
    while (input.queue.size <= PASTE_MAX && fill(QUIET_MILLISECONDS)) {
    }
    if (input.queue.size > PASTE_MAX) {
        refuse_paste();
        return;
    }
    size_t size = text_size();
    bool is_entered = is_break(input.queue.data[size - 1]);
    insert(size);
    input.has_unmarked_paste = true;
    if (!is_entered) return;
    rl_execute_next('\n');
    rl_callback_read_char();
}

void repl_input_feed(void)
{
    if (input.queue.size == 0 && !fill(0) && !input.has_ended) return;
    if (input.keys == 0) input.start = input.arrival;
    bool is_between_keys =
        input.queue.size > 0 && !RL_ISSTATE(RL_STATE_MULTIKEY | RL_STATE_ISEARCH | RL_STATE_NSEARCH |
                                            RL_STATE_NUMERICARG | RL_STATE_MOREINPUT);
    if (is_between_keys && begins_marked_paste()) {
        take_marked_paste();
    } else if (is_between_keys && begins_unmarked_paste()) {
        take_unmarked_paste();
    } else if (is_between_keys && input.queue.data[0] == '\t' && (trickles() || input.has_unmarked_paste)) {
        insert(1);
    } else if (is_between_keys && printable_size() > LONG_TEXT) {
        input.keys += printable_size();
        insert(printable_size());
    } else {
        if (bytes_starts_with(buf_bytes(&input.queue), BYTES_LITERAL("\r\n"))) buf_consume(&input.queue, 1);
        input.keys++;
        rl_callback_read_char();
    }
}

/* ---- The others ---- */

void repl_input_begin_line(void)
{
    input.keys = input.reads = 0;
    input.has_marked_paste = input.has_unmarked_paste = false;
}

bool repl_input_is_waiting(void)
{
    return input.queue.size > 0 || input.has_ended;
}

bool repl_input_has_paste(void)
{
    return input.has_marked_paste || input.has_unmarked_paste;
}

bool repl_input_drop(void)
{
    bool has_text = false;
    for (bool more = input.queue.size > 0 || fill(0); more; more = fill(QUIET_MILLISECONDS)) {
        for (size_t i = 0; i < input.queue.size; i++) has_text = has_text || input.queue.data[i] > ' ';
        buf_clear(&input.queue);
    }
    /* An unfinished line cannot be read while the terminal collects lines. */
    tcflush(STDIN_FILENO, TCIFLUSH);
    return has_text;
}

void repl_input_open(int interrupt_descriptor)
{
    input.interrupt = interrupt_descriptor;
    rl_getc_function = get_byte;
    rl_input_available_hook = has_byte;
}

void repl_input_close(void)
{
    buf_deinit(&input.queue);
}
