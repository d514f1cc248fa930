#include "shell/repl/repl_input.h"

#include "base/array.h"
#include "base/buf.h"
#include "base/duration.h"
#include "base/text.h"
#include "client/client.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include <readline/readline.h>

#define PASTE_BEGIN BYTES_LITERAL("\x1b[200~")
#define PASTE_END   BYTES_LITERAL("\x1b[201~")

enum {
    READ_SIZE = 4096,
    LONG_TEXT = 16, /* longer text is inserted at once, not key by key */
    PASTE_MAX = 64 * 1024 * 1024,
    QUIET_MILLISECONDS = 400,       /* this much silence ends an unmarked paste */
    SEQUENCE_GAP_MILLISECONDS = 50, /* the longest gap within an escape sequence */
    KEY_MILLISECONDS = 30,          /* input with less time per key is a paste */
    FOREVER = -1,
};

static struct {
    struct buf queue;
    bool has_ended, keeps_to_lines;
    int interrupt;
    uint8_t last;    /* the last byte given to readline */
    int64_t arrival; /* when the newest bytes arrived */

    /* These fields describe the line that is being read: */
    int64_t start;
    size_t keys, reads;
    bool has_marked_paste, has_unmarked_paste;
} input;

static bool is_line_break(uint8_t byte)
{
    return byte == '\r' || byte == '\n';
}

static ssize_t read_some(uint8_t *at)
{
    if (!input.keeps_to_lines) return read(STDIN_FILENO, at, READ_SIZE);
    int waiting = 0;
    if (ioctl(STDIN_FILENO, FIONREAD, &waiting) != 0 || waiting < 1) waiting = 1;
    ssize_t size = 0, last = 0;
    while (size < waiting && size < READ_SIZE && (last = read(STDIN_FILENO, at + size, 1)) == 1)
        if (is_line_break(at[size++])) break;
    return size > 0 ? size : last;
}

/* Waits at most this long for more bytes, and returns whether some came. */
static bool fill_queue(int milliseconds)
{
    struct pollfd ready[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                             {.fd = input.interrupt, .events = POLLIN}};
    int count = 0;
    while (!input.has_ended && (count = poll(ready, 2, milliseconds)) < 0 && errno == EINTR) {
    }
    if (count <= 0 || ready[1].revents != 0) return false;
    ssize_t size = read_some(buf_reserve(&input.queue, READ_SIZE));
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
    if (input.queue.size == 0 && !fill_queue(FOREVER)) return EOF;
    input.last = input.queue.data[0];
    buf_consume(&input.queue, 1);
    return input.last;
}

/* Reports pending input to readline only within an escape sequence. Otherwise readline would read ahead by itself. */
static int has_byte(void)
{
    if (input.last != '\x1b' && !RL_ISSTATE(RL_STATE_MULTIKEY)) return false;
    return input.queue.size > 0 || fill_queue(SEQUENCE_GAP_MILLISECONDS);
}

/* ---- Pastes ---- */

/* Counts the bytes at the start of the queue, up to the first editing key. */
static size_t text_size(void)
{
    size_t size = 0;
    for (; size < input.queue.size; size++) {
        uint8_t byte = input.queue.data[size];
        if (byte == 0x7f || (byte < ' ' && byte != '\t' && !is_line_break(byte))) break;
    }
    return size;
}

static size_t printable_size(void)
{
    size_t size = 0;
    while (size < input.queue.size && input.queue.data[size] >= ' ' && input.queue.data[size] != 0x7f) size++;
    return size;
}

/* Moves `size` bytes from the input queue to `text`. Converts CR and CRLF to LF, and drops zero bytes. */
static void take_text(size_t size, struct buf *text)
{
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = input.queue.data[i];
        if (byte == 0 || (byte == '\r' && i + 1 < size && input.queue.data[i + 1] == '\n')) continue;
        buf_append_byte(text, byte == '\r' ? '\n' : byte);
    }
    buf_consume(&input.queue, size);
}

static void insert_text(struct buf *text)
{
    rl_insert_text(buf_string(text));
    rl_redisplay_function();
    buf_deinit(text);
}

static void insert(size_t size)
{
    struct buf text = {0};
    take_text(size, &text);
    insert_text(&text);
}

/* Whether the input queue starts with `sequence`. If only part of it has arrived, waits briefly for the
 * rest. */
static bool begins_with(struct bytes sequence)
{
    while (input.queue.size < sequence.size && bytes_starts_with(sequence, buf_bytes(&input.queue)) &&
           fill_queue(SEQUENCE_GAP_MILLISECONDS)) {
    }
    return bytes_starts_with(buf_bytes(&input.queue), sequence);
}

static void refuse_paste(void)
{
    bool is_large = input.queue.size > PASTE_MAX;
    repl_input_drop();
    if (!is_large) return;
    fputs("\nthe paste is larger than 64 MiB: save it to a file, and run that with \\i\n", stdout);
    rl_forced_update_display();
}

static void read_marked_paste(struct buf *text)
{
    buf_consume(&input.queue, PASTE_BEGIN.size);
    const uint8_t *end = NULL;
    for (size_t searched = 0;;) {
        end =
            memmem(input.queue.data + searched, input.queue.size - searched, PASTE_END.data, PASTE_END.size);
        searched = input.queue.size > PASTE_END.size ? input.queue.size - PASTE_END.size : 0;
        if (end != NULL || input.queue.size > PASTE_MAX || !fill_queue(FOREVER)) break;
    }
    if (end == NULL) {
        refuse_paste();
        return;
    }
    take_text((size_t)(end - input.queue.data), text);
    buf_consume(&input.queue, PASTE_END.size);
    input.has_marked_paste = true;
}

static bool has_text_after_break(void)
{
    size_t size = text_size(), at = 0;
    while (at < size && !is_line_break(input.queue.data[at])) at++;
    if (at + 1 < size && input.queue.data[at] == '\r' && input.queue.data[at + 1] == '\n') at++;
    return at + 1 < size;
}

static bool is_faster_than_typing(void)
{
    return input.keys >= 3 &&
           input.arrival - input.start < (int64_t)input.keys * KEY_MILLISECONDS * MILLISECOND;
}

static bool is_slow_paste(void)
{
    return input.reads > 3 && is_faster_than_typing();
}

/* Whether the queued input starts an unmarked paste, that is, text follows a line break. It may wait for more
 * text after CR, with which a terminal ends pasted lines. A whole line that ends in LF needs no wait: it
 * comes from a program that is waiting for the result. */
static bool begins_unmarked_paste(void)
{
    uint8_t first = input.queue.data[0];
    /* Treat a Tab in what may be the first line of a paste as text, so that it does not trigger
     * completion. */
    bool is_tab_in_line = first == '\t' && input.queue.data[input.queue.size - 1] == '\r';
    bool may_go_on = is_tab_in_line || input.has_unmarked_paste || is_slow_paste() ||
                     (first == '\r' && is_faster_than_typing());
    while (!has_text_after_break()) {
        bool is_last = (is_line_break(first) || is_tab_in_line) && text_size() == input.queue.size;
        if (!is_last || !fill_queue(may_go_on ? QUIET_MILLISECONDS : 0)) return false;
    }
    return true;
}

static void read_unmarked_paste(void)
{
    while (input.queue.size <= PASTE_MAX && fill_queue(QUIET_MILLISECONDS)) {
    }
    if (input.queue.size > PASTE_MAX) {
        refuse_paste();
        return;
    }
    size_t size = text_size();
    bool is_entered = is_line_break(input.queue.data[size - 1]);
    insert(size);
    input.has_unmarked_paste = true;
    if (!is_entered) return;
    rl_execute_next('\n');
    rl_callback_read_char();
}

static bool begins_key(void)
{
    return input.queue.size > 0 && !RL_ISSTATE(RL_STATE_MULTIKEY | RL_STATE_ISEARCH | RL_STATE_NSEARCH |
                                               RL_STATE_NUMERICARG | RL_STATE_MOREINPUT);
}

/* Inserts one non-ASCII character, or one byte that is not valid UTF-8. readline would buffer such a byte,
 * and end the line without it. */
static void insert_character(void)
{
    enum { CHARACTER_SIZE_MAX = 4 };
    uint32_t code;
    size_t size;
    while ((size = text_utf8_decode(buf_bytes(&input.queue), &code)) == 0 &&
           input.queue.size < CHARACTER_SIZE_MAX && fill_queue(SEQUENCE_GAP_MILLISECONDS)) {
    }
    insert(size > 0 ? size : 1);
}

void repl_input_feed(void)
{
    if (input.queue.size == 0 && !fill_queue(0) && !input.has_ended) return;
    if (input.keys == 0) input.start = input.arrival;

    bool is_between_keys = begins_key();
    if (is_between_keys && begins_with(PASTE_BEGIN)) {
        struct buf text = {0};
        read_marked_paste(&text);
        insert_text(&text);
    } else if (is_between_keys && begins_unmarked_paste()) {
        read_unmarked_paste();
    } else if (is_between_keys && input.queue.data[0] == '\t' &&
               (is_slow_paste() || input.has_unmarked_paste)) {
        insert(1);
    } else if (is_between_keys && printable_size() > LONG_TEXT) {
        input.keys += printable_size();
        insert(printable_size());
    } else if (is_between_keys && input.queue.data[0] >= 0x80 && rl_get_keymap() != vi_movement_keymap) {
        input.keys++;
        insert_character();
    } else {
        if (bytes_starts_with(buf_bytes(&input.queue), BYTES_LITERAL("\r\n"))) buf_consume(&input.queue, 1);
        input.keys++;
        rl_callback_read_char();
    }
}

/* ---- Reading key by key, for the transaction editor ---- */

static const struct {
    const char *sequence;
    enum repl_key key;
} keys[] = {
    {"\r", REPL_KEY_ENTER},      {"\n", REPL_KEY_ENTER},          {"\t", REPL_KEY_TAB},
    {"\x1b[A", REPL_KEY_UP},     {"\x1bOA", REPL_KEY_UP},         {"\x10", REPL_KEY_UP},
    {"\x1b[B", REPL_KEY_DOWN},   {"\x1bOB", REPL_KEY_DOWN},       {"\x0e", REPL_KEY_DOWN},
    {"\x1b[5~", REPL_KEY_OLDER}, {"\x12", REPL_KEY_OLDER},        {"\x1b[6~", REPL_KEY_NEWER},
    {"\x18", REPL_KEY_FINISH},   {"\x0c", REPL_KEY_CLEAR_SCREEN},
};

/* Counts the queued bytes to insert directly, bypassing readline's key bindings: text that arrived in one piece,
 * including inner Tabs, and non-ASCII text, which readline might hold back. */
static size_t typed_text_size(void)
{
    size_t size = text_size(), line = 0;
    while (line < size && !is_line_break(input.queue.data[line])) line++;
    if (line < size) return line;
    while (line > 0 && input.queue.data[line - 1] == '\t') line--;
    return line > 1 || input.queue.data[0] >= 0x80 ? line : 0;
}

enum repl_key repl_input_key(struct buf *pasted)
{
    if (input.queue.size == 0 && !fill_queue(0)) return input.has_ended ? REPL_KEY_END : REPL_KEY_NONE;
    if (begins_key() && begins_with(PASTE_BEGIN)) {
        read_marked_paste(pasted);
        return REPL_KEY_PASTE;
    }
    if (begins_key() && typed_text_size() > 0 && rl_get_keymap() != vi_movement_keymap) {
        insert(typed_text_size());
        return REPL_KEY_NONE;
    }

    /* CRLF is one line break, except in a one-shot command: as in etcd, CR and LF each end a line there. */
    if (!input.keeps_to_lines && bytes_starts_with(buf_bytes(&input.queue), BYTES_LITERAL("\r\n")))
        buf_consume(&input.queue, 1);
    for (size_t i = 0; begins_key() && i < ARRAY_COUNT(keys); i++) {
        if (!begins_with(bytes_from_string(keys[i].sequence))) continue;
        buf_consume(&input.queue, strlen(keys[i].sequence));
        return keys[i].key;
    }
    if (begins_key() && input.queue.data[0] == CTRL('D') && rl_end == 0) {
        buf_consume(&input.queue, 1);
        return REPL_KEY_END;
    }
    rl_callback_read_char();
    return REPL_KEY_NONE;
}

bool repl_input_follows(int milliseconds)
{
    struct pollfd ready = {.fd = STDIN_FILENO, .events = POLLIN};
    return input.queue.size > 0 || poll(&ready, 1, milliseconds) == 1;
}

bool repl_input_text_follows(int milliseconds)
{
    return (input.queue.size > 0 || fill_queue(milliseconds)) && text_size() > 0;
}

void repl_input_keep_to_lines(void)
{
    input.keeps_to_lines = true;
}

/* ---- State, setup and cleanup ---- */

bool repl_input_ends_line(void)
{
    return input.queue.size > 0 && is_line_break(input.queue.data[0]);
}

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
    for (bool more = input.queue.size > 0 || fill_queue(0); more; more = fill_queue(QUIET_MILLISECONDS)) {
        for (size_t i = 0; i < input.queue.size; i++) has_text = has_text || input.queue.data[i] > ' ';
        buf_clear(&input.queue);
    }
    /* Also discard an unfinished line, which read() does not return in canonical mode. */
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
