#include "tui/screen/screen.h"

#include "base/cstring.h"
#include "base/terminfo.h"
#include "base/text.h"

#include <curses.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <term.h>
#include <unistd.h>

/* curses blocks this long after an ESC. Pieces of a key that come later are put together in `held`. */
enum { ESCAPE_DELAY_MILLISECONDS = 25 };

/* Our own key codes for escape sequences that delimit a paste or the terminal's report of its background.
 * curses does not use these codes. */
enum { PASTE_BEGINS = KEY_MAX + 1000, PASTE_ENDS, REPORT_BEGINS, REPORT_ENDS };

#define MOUSE_EVENTS (BUTTON1_PRESSED | BUTTON4_PRESSED | BUTTON5_PRESSED)

static const struct theme *chosen_theme = &themes[0];
static enum theme_background background;
static SCREEN *screen;
static bool is_open, has_colour, has_default_colours, shows_colour;
static struct sigaction stop_action; /* curses' SIGTSTP handler, saved while the terminal is lent */
static char held[8];         /* an ESC and the bytes after it, while they may still become a key's sequence */
static uint8_t character[4]; /* the bytes of an incomplete UTF-8 character */
static size_t character_size;
static bool marks_pastes, is_in_paste, paste_has_invalid_input;
static bool follows_return, ends_crlf; /* the last byte read was a CR; it was the LF of a CRLF */
static struct buf pasted;
static bool is_in_report;
static char report[32]; /* the part received so far of the terminal's report of its background colour */

const struct theme *screen_theme(void)
{
    return theme_for(chosen_theme, background);
}

int screen_area_colours(void)
{
    int colours = shows_colour ? screen_theme()->area_colours : 0;
    return COLORS < 256 && colours > STYLE_TERMS ? STYLE_TERMS : colours;
}

static struct theme_look look_of(int style, int ground)
{
    return theme_look(screen_theme(), shows_colour ? COLORS : 0, (enum style)style, (enum ground)ground);
}

/* Returns the curses colour pair for a style and background. Terminals with fewer than 256 colours also have
 * few pairs, so there the backgrounds get no pairs of their own. */
static int pair_of(int style, int ground)
{
    if (!shows_colour || (COLORS < 256 && ground == GROUND_SELECTED)) return 0;
    return 1 + style + (COLORS < 256 ? 0 : ground * STYLE_COUNT);
}

static int colour_of(int colour, int otherwise)
{
    if (colour < 0) return has_default_colours ? -1 : otherwise;
    /* A direct-colour terminal reads the number as 0xRRGGBB, not as a palette index. */
    return COLORS > 256 && colour >= 16 ? (int)theme_rgb(colour) : colour;
}

static void use_theme(void)
{
    shows_colour = has_colour && screen_theme()->has_colour;
    for (int ground = 0; shows_colour && ground < (COLORS < 256 ? 1 : GROUND_COUNT); ground++)
        for (int style = 0; style < STYLE_COUNT; style++) {
            struct theme_look look = look_of(style, ground);
            init_extended_pair(pair_of(style, ground), colour_of(look.foreground, COLOR_WHITE),
                               colour_of(look.background, COLOR_BLACK));
        }
}

/* Guesses the background from $COLORFGBG, and asks the terminal for it (OSC 11). Terminals with fewer than
 * 256 colours are not asked, because such older ones might print the query. */
static void ask_for_background(void)
{
    background = has_default_colours ? theme_background_of_variable(getenv("COLORFGBG")) : THEME_DARK;
    if (!has_default_colours || COLORS < 256) return;
    define_key("\033]11;", REPORT_BEGINS);
    define_key("\033\\", REPORT_ENDS);
    fputs("\033]11;?\033\\", stdout);
    fflush(stdout);
}

static void start_colours(bool wanted)
{
    has_colour = wanted && has_colors() && start_color() == OK && COLORS >= 8;
    has_default_colours = has_colour && use_default_colors() == OK;
    ask_for_background();
    use_theme();
}

void screen_set_theme(const struct theme *chosen)
{
    chosen_theme = chosen;
    if (!is_open) return;
    use_theme();
    screen_redraw();
}

/* Teaches curses the key sequences of xterm, the Linux console and rxvt, unless terminfo gives them another
 * meaning. terminfo describes only one mode of the terminal, and keys often arrive in another. */
static void define_common_keys(void)
{
    static const struct {
        const char *text;
        int code;
    } common[] = {
        {"\033[A", KEY_UP},     {"\033[B", KEY_DOWN},   {"\033[C", KEY_RIGHT},   {"\033[D", KEY_LEFT},
        {"\033OA", KEY_UP},     {"\033OB", KEY_DOWN},   {"\033OC", KEY_RIGHT},   {"\033OD", KEY_LEFT},
        {"\033[H", KEY_HOME},   {"\033[F", KEY_END},    {"\033OH", KEY_HOME},    {"\033OF", KEY_END},
        {"\033[1~", KEY_HOME},  {"\033[4~", KEY_END},   {"\033[7~", KEY_HOME},   {"\033[8~", KEY_END},
        {"\033[5~", KEY_PPAGE}, {"\033[6~", KEY_NPAGE}, {"\033[3~", KEY_DC},     {"\033[2~", KEY_IC},
        {"\033[Z", KEY_BTAB},   {"\033OP", KEY_F(1)},   {"\033OQ", KEY_F(2)},    {"\033OR", KEY_F(3)},
        {"\033OS", KEY_F(4)},   {"\033[15~", KEY_F(5)}, {"\033[17~", KEY_F(6)},  {"\033[18~", KEY_F(7)},
        {"\033[19~", KEY_F(8)}, {"\033[20~", KEY_F(9)}, {"\033[21~", KEY_F(10)},
    };
    for (size_t i = 0; i < sizeof(common) / sizeof(common[0]); i++)
        if (key_defined(common[i].text) == 0) define_key(common[i].text, common[i].code);
}

struct error *screen_open(bool colour)
{
    terminfo_provide();

    /* Check the terminal type before calling newterm, which leaks memory when it fails. */
    int wrong = 0;
    const char *type = getenv("TERM");
    bool known = setupterm(type, STDOUT_FILENO, &wrong) == OK;
    bool has_cursor = known && cursor_address != NULL;
    if (known) del_curterm(cur_term);
    if (known && !has_cursor)
        return error_new(ERROR_INVALID, "the terminal \"%s\" cannot move its cursor: set TERM",
                         getenv("TERM"));
    screen = known ? newterm(type, stdout, stdin) : NULL;
    if (screen == NULL)
        return error_new(ERROR_INVALID, "the terminal \"%s\" is not known: set TERM",
                         getenv("TERM") == NULL ? "" : getenv("TERM"));
    set_term(screen);
    is_open = true;
    set_escdelay(ESCAPE_DELAY_MILLISECONDS);
    raw();
    noecho();
    nonl();
    keypad(stdscr, TRUE); /* loads the keys from terminfo */
    define_common_keys();
    nodelay(stdscr, TRUE);
    curs_set(0);
    start_colours(colour);
    mousemask(MOUSE_EVENTS, NULL);
    mouseinterval(0);
    return NULL;
}

static void set_bracketed_paste(bool on)
{
    if (!marks_pastes) return;
    fputs(on ? "\033[?2004h" : "\033[?2004l", stdout);
    fflush(stdout);
}

void screen_enable_bracketed_paste(void)
{
    define_key("\033[200~", PASTE_BEGINS);
    define_key("\033[201~", PASTE_ENDS);
    marks_pastes = true;
    set_bracketed_paste(true);
}

/* Prepares the terminal for the shell. The bottom line is cleared for the shell's prompt, because terminals
 * without an alternate screen keep showing our picture. */
static void leave_screen(void)
{
    set_bracketed_paste(false);
    mousemask(0, NULL);
    move(LINES - 1, 0);
    clrtoeol();
    refresh();
    curs_set(1);
}

void screen_close(void)
{
    if (!is_open) return;
    is_open = false;
    leave_screen();
    endwin();
    delscreen(screen);
    marks_pastes = is_in_paste = false;
    character_size = 0;
    buf_deinit(&pasted);
}

void screen_lend(void)
{
    leave_screen();
    def_prog_mode();
    endwin();
    /* Use the default action for SIGTSTP. Control-Z stops the job and this program together, and curses'
     * handler would redraw our screen over the job's when both resume. */
    const struct sigaction stops = {.sa_handler = SIG_DFL};
    sigaction(SIGTSTP, &stops, &stop_action);
}

void screen_reclaim(void)
{
    sigaction(SIGTSTP, &stop_action, NULL);
    reset_prog_mode();
    set_bracketed_paste(true);
    mousemask(MOUSE_EVENTS, NULL);
    curs_set(0);
    screen_resized();
    clearok(curscr, TRUE);
    refresh();
}

void screen_resume(void)
{
    reset_prog_mode();
    set_bracketed_paste(true);
    screen_redraw();
}

void screen_size(int *width, int *height)
{
    getmaxyx(stdscr, *height, *width);
}

void screen_resized(void)
{
    struct winsize size;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0 || size.ws_row == 0) return;
    resizeterm(size.ws_row, size.ws_col);
}

void screen_redraw(void)
{
    clearok(curscr, TRUE);
}

static attr_t attributes_of(const struct canvas_cell *cell)
{
    unsigned wanted = look_of(cell->style, cell->ground).attributes;
    return ((wanted & THEME_BOLD) != 0 || cell->bold ? A_BOLD : A_NORMAL) |
           ((wanted & THEME_UNDERLINE) != 0 ? A_UNDERLINE : A_NORMAL) |
           ((wanted & THEME_REVERSE) != 0 ? A_REVERSE : A_NORMAL);
}

static bool is_plain_blank(const struct canvas_cell *cell)
{
    return cell->characters[0] == ' ' && cell->characters[1] == 0 && cell->style == STYLE_NORMAL &&
           cell->ground == GROUND_PLAIN && !cell->bold;
}

void screen_show(const struct canvas *canvas)
{
    int width, height;
    screen_size(&width, &height);
    erase();
    for (int y = 0; y < canvas->height && y < height; y++) {
        for (int x = 0; x < canvas->width && x < width; x++) {
            const struct canvas_cell *cell = canvas_cell(canvas, x, y);
            /* Skip runs of blanks, which erase() has already drawn and which make up most of a large screen.
             * The first blank after a word is still drawn. */
            if (cell->width == 0 || (x > 0 && is_plain_blank(cell) && is_plain_blank(cell - 1))) continue;
            wchar_t text[CANVAS_CELL_CHARACTERS + 1];
            size_t count = 0;
            while (count < CANVAS_CELL_CHARACTERS && cell->characters[count] != 0) {
                text[count] = (wchar_t)cell->characters[count];
                count++;
            }
            text[count] = 0;
            cchar_t shown;
            short pair = (short)pair_of(cell->style, cell->ground);
            if (setcchar(&shown, text, attributes_of(cell), pair, NULL) == OK) mvadd_wch(y, x, &shown);
        }
    }
    bool with_cursor = canvas->cursor_x >= 0 && canvas->cursor_x < width && canvas->cursor_y < height;
    curs_set(with_cursor ? 1 : 0);
    if (with_cursor) move(canvas->cursor_y, canvas->cursor_x);
    refresh();
}

/* ---- Input ---- */

static const struct {
    wint_t curses;
    uint32_t key;
} keys[] = {
    {KEY_UP, INPUT_UP},         {KEY_DOWN, INPUT_DOWN},       {KEY_LEFT, INPUT_LEFT},
    {KEY_RIGHT, INPUT_RIGHT},   {KEY_HOME, INPUT_HOME},       {KEY_END, INPUT_END},
    {KEY_PPAGE, INPUT_PAGE_UP}, {KEY_NPAGE, INPUT_PAGE_DOWN}, {KEY_BACKSPACE, INPUT_BACKSPACE},
    {KEY_DC, INPUT_DELETE},     {KEY_BTAB, INPUT_BACK_TAB},   {KEY_ENTER, INPUT_ENTER},
    {KEY_IC, INPUT_INSERT},     {PASTE_BEGINS, INPUT_PASTE},  {PASTE_ENDS, INPUT_PASTE},
};

static uint32_t special_key(wint_t code)
{
    if (code >= KEY_F(1) && code <= KEY_F(12)) return INPUT_F((uint32_t)(code - KEY_F(0)));
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        if (keys[i].curses == code) return keys[i].key;
    return INPUT_NONE;
}

static void read_mouse(struct input *input)
{
    MEVENT event;
    input->key = INPUT_NONE;
    if (getmouse(&event) != OK) return;
    input->x = event.x;
    input->y = event.y;
    if ((event.bstate & BUTTON4_PRESSED) != 0)
        input->key = INPUT_WHEEL_UP;
    else if ((event.bstate & BUTTON5_PRESSED) != 0)
        input->key = INPUT_WHEEL_DOWN;
    else if ((event.bstate & BUTTON1_PRESSED) != 0)
        input->key = INPUT_CLICK;
}

bool screen_holds_escape(void)
{
    return held[0] != 0;
}

void screen_release_escape(struct input *input)
{
    for (size_t size = strlen(held); size > 1; size--) ungetch(held[size - 1]);
    memset(held, 0, sizeof(held));
    *input = (struct input){.key = INPUT_ESCAPE};
}

/* Adds the character to the held escape sequence if that can still become a key. Returns what key_defined
 * does: the key's code if the sequence is complete, -1 if it is the beginning of a key, or 0 if no key
 * matches. */
static int extend_held_escape(wint_t code)
{
    size_t size = strlen(held);
    if (code == 0 || code > 0x7f || size + 1 == sizeof(held)) return 0;
    held[size] = (char)code;
    int key = key_defined(held);
    if (key == 0) held[size] = 0;
    if (key > 0) memset(held, 0, sizeof(held));
    return key;
}

/* Collects the terminal's report of its background colour, and applies the theme once the report is complete.
 * Returns whether this character or key was part of the report. Any other input aborts the report. */
static bool consume_report(int kind, wint_t code, struct input *input)
{
    bool is_key = kind == KEY_CODE_YES, was_in_report = is_in_report;
    size_t size = strlen(report);
    *input = (struct input){.key = INPUT_NONE};
    is_in_report = is_key && code == REPORT_BEGINS;
    if (is_in_report) memset(report, 0, sizeof(report));
    if (is_in_report || !was_in_report) return is_in_report;
    if (code == (is_key ? REPORT_ENDS : '\a')) {
        enum theme_background told = theme_background_of_report(report);
        if (told != THEME_UNKNOWN) background = told;
        screen_set_theme(chosen_theme);
        input->key = INPUT_REDRAW;
        return true;
    }
    is_in_report = !is_key && code > 0 && code < 0x7f && size + 1 < sizeof(report) &&
                   strchr("rgb:/0123456789abcdefABCDEF", (int)code) != NULL;
    if (is_in_report) report[size] = (char)code;
    return is_in_report;
}

/* Adds a non-ASCII byte to `character`. Returns the decoded key, or INPUT_NONE if more bytes must follow. We
 * decode UTF-8 ourselves, because curses' get_wch drops invalid bytes and characters that arrive in
 * pieces. */
static uint32_t decode(uint8_t byte)
{
    character[character_size++] = byte;
    size_t whole = character[0] < 0xc2 || character[0] > 0xf4 ? 1
                   : character[0] < 0xe0                      ? 2
                   : character[0] < 0xf0                      ? 3
                                                              : 4;
    if (character_size < whole) return INPUT_NONE;

    uint32_t code = 0;
    character_size = 0;
    return text_utf8_decode(bytes_of(character, whole), &code) > 0 ? code : INPUT_NOT_UTF8;
}

static bool read_key(struct input *input)
{
    wint_t code;
    int kind, key;
    do {
        int next = getch();
        if (next == ERR) return false;
        if (character_size > 0 && (next < 0x80 || next >= 0xc0)) { /* the character was cut short */
            ungetch(next);
            character_size = 0;
            *input = (struct input){.key = INPUT_NOT_UTF8};
            return true;
        }
        ends_crlf = follows_return && next == '\n';
        follows_return = next == '\r';
        kind = next >= KEY_MIN ? KEY_CODE_YES : OK;
        code = (wint_t)next;
        key = kind == OK && (code == INPUT_ESCAPE || screen_holds_escape()) ? extend_held_escape(code) : 0;
    } while (key < 0);
    if (key > 0) {
        kind = KEY_CODE_YES;
        code = (wint_t)key;
    } else if (screen_holds_escape()) { /* no key matches: deliver Escape, and reread what followed */
        ungetch((int)code);
        screen_release_escape(input);
        return true;
    }
    if (consume_report(kind, code, input)) return true;
    *input = (struct input){.key = (uint32_t)code};
    if (kind == KEY_CODE_YES && special_key(code) == INPUT_PASTE) is_in_paste = code == PASTE_BEGINS;
    if (kind == KEY_CODE_YES && code == KEY_MOUSE)
        read_mouse(input);
    else if (kind == KEY_CODE_YES)
        input->key = special_key(code);
    else if (code >= 0x80)
        input->key = decode((uint8_t)code);
    else if (code == '\r')
        input->key = INPUT_ENTER;
    else if (code == 0x7f || code == INPUT_CONTROL('H'))
        input->key = INPUT_BACKSPACE;
    return true;
}

bool screen_read(struct input *input)
{
    if (!is_in_paste && pasted.size > 0) { /* erase the last paste, which may be a password */
        explicit_bzero(pasted.data, pasted.size);
        buf_clear(&pasted);
    }
    while (read_key(input)) {
        if (character_size > 0) continue;
        /* Let Control-C end a paste, in case the terminal never sends the end marker. */
        if (input->key == INPUT_CONTROL('C')) is_in_paste = false;
        if (!is_in_paste) {
            if (input->key == INPUT_PASTE && paste_has_invalid_input) input->key = INPUT_NOT_UTF8;
            paste_has_invalid_input = false;
            if (input->key == INPUT_PASTE) input->pasted = buf_string(&pasted);
            return true;
        }
        if (input->key == INPUT_PASTE)
            buf_clear(&pasted);
        else if (input->key == INPUT_NONE || input->key >= INPUT_UP) /* not representable as text */
            paste_has_invalid_input = true;
        else if (!ends_crlf)
            text_utf8_encode(&pasted, input->key);
    }
    return false;
}

/* Asks the terminal to copy the text (OSC 52). It does not answer. */
static void copy_through_terminal(struct bytes text)
{
    struct buf out = {0};
    buf_append_string(&out, "\033]52;c;");
    text_base64(&out, text);
    buf_append_byte(&out, '\a');
    for (size_t at = 0; at < out.size;) {
        ssize_t written = write(STDOUT_FILENO, out.data + at, out.size - at);
        if (written < 0 && errno != EAGAIN && errno != EINTR) break;
        /* Wait until the terminal is writable, because another program may have left it non-blocking. */
        if (written < 0) poll(&(struct pollfd){.fd = STDOUT_FILENO, .events = POLLOUT}, 1, -1);
        if (written > 0) at += (size_t)written;
    }
    buf_deinit(&out);
}

/* By default, tmux drops a program's OSC 52. This fills its paste buffer, and has it tell the terminal itself. */
static bool copy_through_tmux(struct bytes text)
{
    /* If tmux fails, cat reads the text, so that writing it raises no SIGPIPE. */
    static const char command[] = "exec >/dev/null 2>&1; tmux load-buffer -w - || { cat; false; }";
    FILE *tmux = popen(command, "we"); /* NOLINT(cert-env33-c): the command is a constant */
    if (tmux == NULL) return false;
    bool is_written = text.size > 0 && fwrite(text.data, 1, text.size, tmux) == text.size;
    return pclose(tmux) == 0 && is_written;
}

const char *screen_copy(struct bytes text, const char **condition)
{
    const char *name = getenv("TERM");
    struct bytes terminal = bytes_from_string(name != NULL ? name : "");
    bool is_in_tmux = string_is_set(getenv("TMUX"));
    bool is_in_screen = string_is_set(getenv("STY")) || bytes_starts_with(terminal, BYTES_LITERAL("screen."));

    if (is_in_tmux && copy_through_tmux(text)) return NULL;
    if (is_in_screen && !is_in_tmux) return "GNU screen does not pass it on; use its copy mode, Ctrl-A [";
    if (bytes_equal(terminal, BYTES_LITERAL("linux"))) return "the Linux console has no clipboard";

    /* Behind ssh or sudo, only the terminal's name tells of tmux, and it shares one of its names with GNU screen. */
    if (is_in_tmux || bytes_starts_with(terminal, BYTES_LITERAL("tmux")))
        *condition = "tmux has set-clipboard on";
    else if (bytes_starts_with(terminal, BYTES_LITERAL("screen")))
        *condition = "this is tmux with set-clipboard on";
    copy_through_terminal(text);
    return NULL;
}
