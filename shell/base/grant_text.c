#include "shell/base/grant_text.h"

#include "api/keys.h"
#include "base/text.h"
#include "shell/base/advice.h"
#include "shell/base/line.h"
#include "shell/present/value_text.h"

static bool is_everything(struct bytes key, struct bytes end)
{
    return key_is_open_end(end) && bytes_equal(key, KEY_OPEN_END);
}

const char *grant_text_keys(struct bytes key, struct bytes end, struct arena *arena)
{
    if (is_everything(key, end)) return "all keys";

    struct buf text = {0};
    bool is_open = key_is_open_end(end), is_prefix = key_is_prefix_range(key, end);
    buf_append_string(&text, is_open ? "from " : is_prefix ? "prefix " : "");
    text_go_quote(&text, key);
    if (end.size > 0 && !is_open && !is_prefix) {
        buf_append_string(&text, " up to ");
        text_go_quote(&text, end);
    }
    return arena_take_text(arena, &text);
}

void grant_text_read_keys(const char *text, struct bytes *key, struct bytes *end, struct arena *arena)
{
    struct bytes typed = bytes_from_string(text);
    bool has_star = bytes_ends_with(typed, BYTES_LITERAL("*"));
    bool is_prefix = has_star || bytes_ends_with(typed, BYTES_LITERAL("/"));
    struct buf parsed = {0};
    value_parse_line(bytes_of(text, typed.size - has_star), &parsed);

    *key = arena_take_bytes(arena, &parsed);
    *end = is_prefix ? key_prefix_end(*key, arena) : BYTES_EMPTY;
    if (key->size == 0) *key = KEY_OPEN_END;
}

/* Appends a command with these arguments. */
static void write_command(struct buf *out, const char *command, const struct bytes *words, size_t count)
{
    bool resembles_flag = false;
    for (size_t i = 0; i < count; i++) resembles_flag |= bytes_starts_with(words[i], BYTES_LITERAL("-"));
    buf_printf(out, "%s%s", command, resembles_flag ? " --" : "");
    for (size_t i = 0; i < count; i++) {
        buf_append_byte(out, ' ');
        line_quote_word(out, words[i], 0);
    }
}

struct grant_words grant_text_words(const struct grant *grant)
{
    struct bytes key = is_everything(grant->key, grant->end) ? BYTES_EMPTY : grant->key;
    if (key_is_open_end(grant->end)) return (struct grant_words){key, BYTES_EMPTY, "from-key"};
    if (key_is_prefix_range(grant->key, grant->end)) return (struct grant_words){key, BYTES_EMPTY, "prefix"};
    return (struct grant_words){key, grant->end, NULL};
}

/* Returns the command `role VERB-permission` for `grant`. `rights` is NULL for revoke, which has no such
 * argument. */
static const char *permission_command(const char *verb, const struct grant *grant, const char *rights,
                                      struct arena *arena)
{
    const struct grant_words keys = grant_text_words(grant);
    const char *flag = keys.flag != NULL ? arena_printf(arena, " --%s", keys.flag) : "";
    struct bytes words[4] = {bytes_from_string(grant->role)};
    size_t count = 1;
    if (rights != NULL) words[count++] = bytes_from_string(rights);
    words[count++] = keys.key;
    if (keys.end.size > 0) words[count++] = keys.end;

    struct buf line = {0};
    write_command(&line, arena_printf(arena, "role %s-permission%s", verb, flag), words, count);
    return arena_take_text(arena, &line);
}

const char *grant_text_granting(const struct grant *grant, struct arena *arena)
{
    return permission_command("grant", grant, grant_rights_name(grant->rights), arena);
}

const char *grant_text_revoking(const struct grant *grant, struct arena *arena)
{
    return permission_command("revoke", grant, NULL, arena);
}

const char *grant_text_needless_rights(struct bytes word, struct arena *arena)
{
    if (!word_is_listed("read write readwrite", word, true)) return NULL;
    return arena_printf(
        arena,
        "leave out \"%s\": revoke-permission takes only the role and the keys, and revokes both "
        "reading and writing. To keep one of them, use grant-permission, which replaces the permission",
        arena_string(arena, word));
}

const char *grant_text_adding_role(struct bytes role, struct arena *arena)
{
    struct buf line = {0};
    write_command(&line, "role add", &role, 1);
    return arena_take_text(arena, &line);
}

const char *grant_text_remedy(const char *user, struct grant missing, struct arena *arena)
{
    if (missing.role != NULL) return grant_text_granting(&missing, arena);

    const struct bytes names[] = {bytes_from_string(user), bytes_from_string(user)};
    struct buf line = {0};
    missing.role = user;
    write_command(&line, "role add", names, 1);
    buf_printf(&line, " && %s && ", grant_text_granting(&missing, arena));
    write_command(&line, "user grant-role", names, 2);
    return arena_take_text(arena, &line);
}
