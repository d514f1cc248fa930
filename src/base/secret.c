#include "base/secret.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/memory.h"
#include "base/text.h"

#include <ctype.h>
#include <stdlib.h>
#include <unistd.h>

enum { NAME_MAX_SIZE = 128, KNOWN_SECRETS_MAX = 256 };
/* A secret shorter than KNOWN_SIZE_MIN is not remembered. One shorter than UNMISTAKABLE_SIZE is masked only
 * where it is a whole word. */
enum { KNOWN_SIZE_MIN = 4, UNMISTAKABLE_SIZE = 8 };

static char *known_secrets[KNOWN_SECRETS_MAX];
static size_t known_count;

enum kind {
    KIND_PLAIN,
    KIND_SECRET,
    KIND_COMMAND,
    KIND_LOGIN /* NAME:PASSWORD */,
    KIND_PROXY /* a URL, whose scheme may be missing */
};

static bool is_name_character(uint8_t byte)
{
    return isalnum(byte) || byte == '_' || byte == '-';
}

/* ---- deciding by its name whether a value is secret ---- */

static enum kind kind_of(struct bytes name)
{
    static const char *const secret[] = {"passw",         "passphrase", "-pass-",       "-pw-",
                                         "-pwd-",         "-secret-",   "-token-",      "-credential",
                                         "-apikey-",      "-api-key-",  "-access-key-", "-authorization-",
                                         "-account-key-", "-sig-$",     "-signature-$", "-cookie-$",
                                         "-sshpass-",     NULL};
    static const char *const excepted[] = {"-file-$",
                                           "-path-$",
                                           "-dir-$",
                                           "-ttl-$",
                                           "-no-password-$",
                                           "--auth-token-$",
                                           "-etcd-auth-token-$",
                                           "-cluster-token-$",
                                           "-discovery-token-$",
                                           "-discovery-key-$",
                                           "-etcdctl-key-$",
                                           "-watch-key-$",
                                           NULL};
    static const char *const logins[] = {"-user-$", "--u-$", NULL};
    static const char *const commands[] = {"-ship-command-$", "-fetch-command-$", NULL};

    char words[2 * (size_t)NAME_MAX_SIZE + sizeof("--$")] = "-"; /* API_KEY and apiKey become "-api-key-$" */
    size_t size = name.size < NAME_MAX_SIZE ? name.size : NAME_MAX_SIZE, used = 1;
    for (size_t i = 0; i < size; i++) {
        if (i > 0 && islower(name.data[i - 1]) && isupper(name.data[i])) words[used++] = '-';
        words[used++] = name.data[i] == '_' ? '-' : (char)tolower(name.data[i]);
    }
    memcpy(words + used, "-$", sizeof("-$"));

    bool is_variable = size > 0 && isupper(name.data[0]) && memchr(name.data, '_', size) != NULL;
    if (string_contains_any(words, excepted) || strcmp(words, "-auth-token-$") == 0) return KIND_PLAIN;
    if (string_contains_any(words, secret) || (is_variable && strstr(words, "-key-$") != NULL))
        return KIND_SECRET;
    if (string_contains_any(words, commands)) return KIND_COMMAND;
    if (strstr(words, "-proxy-$") != NULL) return KIND_PROXY;
    return string_contains_any(words, logins) && (is_variable || words[1] == '-') ? KIND_LOGIN : KIND_PLAIN;
}

/* ---- remembered secrets ---- */

/* Returns the character at *at and moves past it. A URL may spell any character as %XX. */
static int next_decoded(const char **at)
{
    const uint8_t *text = (const uint8_t *)(*at)++;
    if (text[0] != '%' || !isxdigit(text[1]) || !isxdigit(text[2])) return text[0];
    *at += 2;
    return 16 * text_hex_digit(text[1]) + text_hex_digit(text[2]);
}

/* Returns the size of the longest remembered secret with which `text` begins, or 0. */
static size_t remembered_secret_size(const char *text, bool begins_word)
{
    size_t longest = 0;
    for (size_t i = 0; i < known_count; i++) {
        const char *at = text, *secret = known_secrets[i];
        bool is_same = true;
        while (is_same && *secret != '\0')
            is_same = *at != '\0' && next_decoded(&at) == next_decoded(&secret);
        size_t size = (size_t)(at - text);
        if (is_same && size > longest &&
            (size >= UNMISTAKABLE_SIZE || (begins_word && !isalnum((uint8_t)*at))))
            longest = size;
    }
    return longest;
}

/* Remembers a secret value, and also the parts of it that may be the actual secret: what follows "user:" or
 * "Bearer ", and its first word, as in a script. */
static void remember(struct bytes value)
{
    char *text = mem_printf("%.*s", (int)value.size, (const char *)value.data);
    const char *word = text + strspn(text, "'\""), *rest = text + strcspn(text, ": ");
    const struct bytes parts[] = {value, bytes_of(word, strcspn(word, "'\"; \r\n")),
                                  bytes_from_string(rest + (*rest != '\0'))};
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++)
        if (parts[i].size >= KNOWN_SIZE_MIN && known_count < KNOWN_SECRETS_MAX &&
            (i == 0 || parts[i].size < value.size))
            known_secrets[known_count++] =
                mem_printf("%.*s", (int)parts[i].size, (const char *)parts[i].data);
    free(text);
}

/* ---- finding and masking values in text ---- */

struct scan {
    struct bytes text;
    size_t at, copied;
    bool is_word;    /* the text is one argument: quotes mean nothing, and a value extends to its end */
    bool is_foreign; /* the text is from another program, so "name: value" is masked too */
    bool remembers;
    struct buf *out;
};

static uint8_t peek(const struct scan *scan)
{
    return scan->at < scan->text.size ? scan->text.data[scan->at] : 0;
}

static bool accept_text(struct scan *scan, const char *sign)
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
    if (scan->remembers) remember(bytes_of(scan->text.data + from, to - from));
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

/* Returns the position of the next of these characters, or of the end. */
static size_t find_any(const struct scan *scan, const char *stops)
{
    size_t at = scan->at;
    while (at < scan->text.size && strchr(stops, scan->text.data[at]) == NULL) at++;
    return at;
}

static void mask_login_of_url(struct scan *scan)
{
    /* A colon that no port follows begins a password. That may contain slashes, as the keys of S3 do. */
    const uint8_t *text = scan->text.data;
    size_t end = find_any(scan, "/\" \n"), colon = find_any(scan, ":@[/\" \n"), after = colon + 1;
    while (after < end && isdigit(text[after])) after++;
    if (after < end && text[colon] == ':' && isalpha(text[after]) && find_any(scan, "@/\" \n") == end)
        end = find_any(scan, "\" \n");

    size_t sign = scan->at;
    for (size_t at = scan->at; at < end; at++)
        if (text[at] == '@') sign = at;
    /* Mask the login, but do not remember a user name without a password, because that is often a common
     * word. */
    if (!scan->remembers || colon < sign) mask(scan, scan->at, sign);
}

static void mask_value(struct scan *scan, enum kind kind)
{
    if (kind == KIND_COMMAND && scan->is_word && !scan->remembers && find_any(scan, " =") < scan->text.size)
        mask(scan, find_any(scan, " =") + 1, scan->text.size);
    if (kind == KIND_PROXY) mask_login_of_url(scan);
    while (kind == KIND_LOGIN && strchr(scan->is_word ? ":" : ":\" \n", peek(scan)) == NULL) scan->at++;
    if (kind == KIND_SECRET || (kind == KIND_LOGIN && accept_text(scan, ":")))
        mask(scan, scan->at, end_of_value(scan));
}

/*
 * Skips the separator between a name and its value, and returns false if no value follows. It knows command lines,
 * environment variables, JSON arrays of arguments, JSON objects, and etcd's log field "variable-value".
 */
static bool skip_separator(struct scan *scan, bool is_flag)
{
    bool is_assigned = accept_text(scan, "=") || (is_flag && accept_text(scan, " "));
    if (is_assigned && !scan->is_word) (void)accept_text(scan, "\"");
    if (is_assigned || !accept_text(scan, "\"")) return is_assigned;
    bool is_listed = accept_text(scan, ",");
    skip_spaces(scan);
    bool is_field = is_listed ? accept_text(scan, "\"variable-value\":") : accept_text(scan, ":");
    skip_spaces(scan);
    return (is_field || (is_listed && is_flag)) && accept_text(scan, "\"");
}

/* Masks a secret in a header, in YAML or in an INI file. A sentence such as "no token: connection refused" looks the same,
 * so only one word is masked, unless the value is quoted or has a scheme. */
static void mask_loose_value(struct scan *scan)
{
    (void)accept_text(scan, "'");
    skip_spaces(scan);
    if (!accept_text(scan, ":") && !accept_text(scan, "=")) return;
    skip_spaces(scan);
    if (accept_text(scan, "Bearer ") || accept_text(scan, "Basic ") || accept_text(scan, "Token "))
        skip_spaces(scan);
    const char *stops = accept_text(scan, "'") ? "'\n" : accept_text(scan, "\"") ? "\"\n" : "'\" \r\n";
    mask(scan, scan->at, find_any(scan, stops));
}

static void run(struct scan *scan)
{
    while (scan->at < scan->text.size) {
        size_t start = scan->at;
        while (is_name_character(peek(scan))) scan->at++;
        const struct bytes name = bytes_of(scan->text.data + start, scan->at - start);
        bool is_in_query = start > 0 && (name.data[-1] == '?' || name.data[-1] == '&');
        if (accept_text(scan, "://")) {
            mask_login_of_url(scan);
        } else if (name.size == 0) {
            scan->at++;
        } else if (is_in_query && kind_of(name) == KIND_SECRET && accept_text(scan, "=")) {
            mask(scan, scan->at, find_any(scan, "&\\\" \n"));
        } else if (skip_separator(scan, name.data[0] == '-')) {
            mask_value(scan, kind_of(name));
        } else if (scan->is_foreign && kind_of(name) == KIND_SECRET) {
            mask_loose_value(scan);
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

static const char *scan_word(struct arena *arena, const char *before, const char *word, bool remembers)
{
    struct buf masked = {0};
    struct scan scan = {.text = bytes_from_string(word),
                        .is_word = true,
                        .is_foreign = remembers,
                        .remembers = remembers,
                        .out = &masked};
    size_t size = 0;
    while (is_name_character((uint8_t)before[size])) size++;
    if (before[size] == 0) mask_value(&scan, kind_of(bytes_of(before, size)));
    if (scan.copied == 0) scan.at = 0;
    run(&scan);
    return arena_take_text(arena, &masked);
}

const char *secret_mask_word(struct arena *arena, const char *before, const char *word)
{
    return scan_word(arena, before, word, false);
}

/* Overwrites the part of `word` in which it differs from its masked form. */
static void overwrite_masked(char *word, const char *masked)
{
    size_t from = 0, to = strlen(word), masked_to = strlen(masked);
    while (from < to && word[from] == masked[from]) from++;
    while (from < to && from < masked_to && word[to - 1] == masked[masked_to - 1]) {
        to--;
        masked_to--;
    }
    memset(word + from, '*', to - from);
}

char **secret_hide_arguments(int count, char **arguments)
{
    static char **volatile copy; /* stays reachable, so that it is no leak */
    struct arena *arena = arena_new();
    copy = mem_zalloc((size_t)count + 1, sizeof(*copy));
    for (int i = 0; i < count; i++) copy[i] = mem_strdup(arguments[i]);
    for (int i = 1; i < count; i++)
        overwrite_masked(arguments[i],
                         secret_mask_word(arena, copy[i - 1][0] == '-' ? copy[i - 1] : "", copy[i]));
    arena_free(arena);
    return copy;
}

void secret_remember(char *const *words)
{
    struct arena *arena = arena_new();
    for (size_t i = 0; words[i] != NULL; i++)
        scan_word(arena, i > 0 && words[i - 1][0] == '-' ? words[i - 1] : "", words[i], true);
    for (char **entry = environ; *entry != NULL; entry++)
        if (strncmp(*entry, "PWD=", strlen("PWD=")) != 0) scan_word(arena, "", *entry, true);
    arena_free(arena);
}

char *secret_mask_foreign(struct arena *arena, const char *text)
{
    struct buf rest = {0}, masked = {0};
    for (const char *at = text; *at != '\0';) {
        size_t size = remembered_secret_size(at, at == text || !isalnum((uint8_t)at[-1]));
        buf_append_bytes(&rest, size > 0 ? BYTES_LITERAL(SECRET_MASK) : bytes_of(at, 1));
        at += size > 0 ? size : 1;
    }

    run(&(struct scan){.text = buf_bytes(&rest), .is_foreign = true, .out = &masked});
    buf_deinit(&rest);
    return arena_take_text(arena, &masked);
}

struct error *secret_mask_error(struct error *error)
{
    if (error == NULL) return NULL;
    struct arena *arena = arena_new();
    char *text = error->text;
    error->text = mem_strdup(secret_mask_foreign(arena, text));
    free(text);
    arena_free(arena);
    return error;
}
