#include "base/secret.h"

#include "base/cstring.h"

#include <ctype.h>

enum { NAME_MAX_SIZE = 128 };

enum kind {
    KIND_PLAIN,
    KIND_SECRET,
    KIND_LOGIN /* NAME:PASSWORD */,
    KIND_PROXY /* a URL, whose scheme may be missing */
};

static bool is_of_name(uint8_t byte)
{
    return isalnum(byte) || byte == '_' || byte == '-';
}

/* ---- names ---- */

static enum kind kind_of(struct bytes name)
{
    static const char *const secret[] = {"passw",    "passphrase", "-pass-",       "-pw-",
                                         "-pwd-",    "-secret-",   "-token-",      "-credential",
                                         "-apikey-", "-api-key-",  "-access-key-", "-authorization-",
                                         NULL};
    static const char *const excepted[] = {"-file-$",          "-path-$",
                                           "-dir-$",           "-ttl-$",
                                           "-no-password-$",   "-auth-token-$",
                                           "-cluster-token-$", "-discovery-token-$",
                                           "-discovery-key-$", "-etcdctl-key-$",
                                           "-watch-key-$",     NULL};
    static const char *const logins[] = {"-user-$", "--u-$", NULL};

    char words[NAME_MAX_SIZE + sizeof("--$")] = "-"; /* the name, normalised: API_KEY becomes "-api-key-$" */
    size_t size = name.size < NAME_MAX_SIZE ? name.size : NAME_MAX_SIZE;
    for (size_t i = 0; i < size; i++) words[i + 1] = name.data[i] == '_' ? '-' : (char)tolower(name.data[i]);
    memcpy(words + size + 1, "-$", sizeof("-$"));

    bool is_variable = size > 0 && isupper(name.data[0]) && memchr(name.data, '_', size) != NULL;
    if (string_contains_any(words, excepted)) return KIND_PLAIN;
    if (string_contains_any(words, secret) || (is_variable && strstr(words, "-key-$") != NULL))
        return KIND_SECRET;
    if (strstr(words, "-proxy-$") != NULL) return KIND_PROXY;
    return string_contains_any(words, logins) && (is_variable || words[1] == '-') ? KIND_LOGIN : KIND_PLAIN;
}

/* ---- values ---- */

struct scan {
    struct bytes text;
    size_t at, copied;
    bool is_word; /* quotes mean nothing, and a value ends with the text */
    struct buf *out;
};

static uint8_t peek(const struct scan *scan)
{
    return scan->at < scan->text.size ? scan->text.data[scan->at] : 0;
}

static bool take(struct scan *scan, const char *sign)
{
    bool is_there = bytes_starts_with(bytes_skip(scan->text, scan->at), bytes_from_string(sign));
    if (is_there) scan->at += strlen(sign);
    return is_there;
}

static void skip_spaces(struct scan *scan)
{
    while (peek(scan) == ' ') scan->at++;
}

static void mask(struct scan *scan, size_t from, size_t to)
{
    if (from == to) return;
    buf_append(scan->out, scan->text.data + scan->copied, from - scan->copied);
    buf_append_string(scan->out, SECRET_MASK);
    scan->copied = scan->at = to;
}

static size_t end_of_value(const struct scan *scan)
{
    size_t end = scan->is_word ? scan->text.size : scan->at;
    for (; end < scan->text.size && scan->text.data[end] != '"' && scan->text.data[end] != '\n'; end++)
        if (scan->text.data[end] == '\\' && end + 1 < scan->text.size && scan->text.data[end + 1] != '\n')
            end++;
    return end;
}

static void take_login_of_url(struct scan *scan)
{
    size_t start = scan->at, sign = start;
    for (size_t at = start; at < scan->text.size && strchr("/\" \n", scan->text.data[at]) == NULL; at++)
        if (scan->text.data[at] == '@') sign = at;
    mask(scan, start, sign);
}

static void take_value(struct scan *scan, enum kind kind)
{
    if (kind == KIND_PROXY) take_login_of_url(scan);
    while (kind == KIND_LOGIN && strchr(scan->is_word ? ":" : ":\" \n", peek(scan)) == NULL) scan->at++;
    if (kind == KIND_SECRET || (kind == KIND_LOGIN && take(scan, ":")))
        mask(scan, scan->at, end_of_value(scan));
}

/*
 * Skips the separator between a name and its value, and returns false if no value follows. It knows command lines,
 * environment variables, JSON arrays of arguments, JSON objects, and etcd's log field "variable-value".
 */
static bool take_separator(struct scan *scan, bool is_flag)
{
    bool is_assigned = take(scan, "=") || (is_flag && take(scan, " "));
    if (is_assigned && !scan->is_word) (void)take(scan, "\"");
    if (is_assigned || !take(scan, "\"")) return is_assigned;
    bool is_listed = take(scan, ",");
    skip_spaces(scan);
    bool is_field = is_listed ? take(scan, "\"variable-value\":") : take(scan, ":");
    skip_spaces(scan);
    return (is_field || (is_listed && is_flag)) && take(scan, "\"");
}

static void run(struct scan *scan)
{
    while (scan->at < scan->text.size) {
        size_t start = scan->at;
        while (is_of_name(peek(scan))) scan->at++;
        size_t end = scan->at;
        if (take(scan, "://")) {
            take_login_of_url(scan);
        } else if (end == start) {
            scan->at++;
        } else if (take_separator(scan, scan->text.data[start] == '-')) {
            take_value(scan, kind_of(bytes_of(scan->text.data + start, end - start)));
        }
    }
    if (scan->copied < scan->text.size) buf_append_bytes(scan->out, bytes_skip(scan->text, scan->copied));
}

void secret_mask_text(struct buf *out, struct bytes text)
{
    run(&(struct scan){.text = text, .out = out});
}

bool secret_is_in(struct bytes text)
{
    struct buf masked = {0};
    struct scan scan = {.text = text, .out = &masked};
    run(&scan);
    buf_deinit(&masked);
    return scan.copied > 0;
}

const char *secret_mask_word(struct arena *arena, const char *before, const char *word)
{
    struct buf masked = {0};
    struct scan scan = {.text = bytes_from_string(word), .is_word = true, .out = &masked};
    size_t size = 0;
    while (is_of_name((uint8_t)before[size])) size++;
    if (before[size] == 0) take_value(&scan, kind_of(bytes_of(before, size)));
    if (scan.copied == 0) scan.at = 0;
    run(&scan);
    return arena_take_text(arena, &masked);
}
