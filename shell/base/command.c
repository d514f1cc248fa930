#include "shell/base/command.h"

#include "base/array.h"
#include "shell/base/advice.h"
#include "shell/base/operand.h"

#include <assert.h>
#include <ctype.h>
#include <strings.h>

static const struct {
    const char *parent, *children;
} commands_of_etcd[] = {
    {"etcdctl",
     "alarm auth check compaction completion defrag del downgrade elect endpoint get help lease lock "
     "make-mirror member move-leader options put role snapshot txn user version watch"},
    {"etcdutl", "completion defrag hashkv help migrate snapshot version"},
    {"", "del get put watch"}, /* the lines that txn and watch read */
    {"alarm", "disarm list"},
    {"auth", "disable enable status"},
    {"check", "datascale perf"},
    {"downgrade", "cancel enable validate"},
    {"endpoint", "hashkv health status"},
    {"lease", "grant keep-alive list revoke timetolive"},
    {"member", "add list promote remove update"},
    {"role", "add delete get grant-permission list revoke-permission"},
    {"snapshot", "restore save status"},
    {"user", "add delete get grant-role list passwd revoke-role"},
};

bool command_is_of_etcd(const struct command *parent, const struct command *child)
{
    for (size_t i = 0; i < ARRAY_COUNT(commands_of_etcd); i++)
        if (strcmp(commands_of_etcd[i].parent, parent->name) == 0)
            return word_is_listed(commands_of_etcd[i].children, bytes_from_string(child->name), false);
    return false;
}

const struct command *command_child(const struct command *parent, struct bytes name)
{
    const struct command *found[2] = {NULL, NULL};
    size_t matches[2] = {0, 0};
    for (size_t i = 0; parent->children != NULL && parent->children[i] != NULL; i++) {
        const struct command *child = parent->children[i];
        struct bytes full = bytes_from_string(child->name);
        if (bytes_equal(full, name)) return child;
        if (!bytes_starts_with(full, name) || !command_is_of_etcd(parent, child)) continue;
        size_t rank = (child->properties & COMMAND_LOSES_ABBREVIATION) != 0;
        found[rank] = child;
        matches[rank]++;
    }
    size_t rank = matches[0] == 0;
    return matches[rank] == 1 && name.size > 0 ? found[rank] : NULL;
}

/* Whether the word is a flag whose value is the next word. Assumed for unknown flags. */
static bool takes_next_word(const struct flag_set *known, const char *word)
{
    if (word[0] != '-' || strchr(word, '=') != NULL) return false;
    const struct flag_value *value = NULL;
    if (word[1] == '-') {
        value = flag_find(known, word + 2);
    } else if (strlen(word) == 2) {
        value = flag_find_shorthand(known, word[1]);
    } else {
        return false;
    }
    return value == NULL || value->flag->type != FLAG_BOOL || strcmp(value->flag->name, "help") == 0;
}

/* The index of the first word that is neither a flag nor the value of a flag; words->count if there is
 * none. */
static size_t first_name(const struct flag_set *known, const struct words *words)
{
    for (size_t i = 0; i < words->count; i++) {
        const char *word = word_string(words, i);
        if (strcmp(word, "--") == 0) break;
        if (takes_next_word(known, word))
            i++;
        else if (word[0] != '-' && word[0] != 0)
            return i;
    }
    return words->count;
}

bool command_find(const struct command *root, const struct words *words, struct arena *arena,
                  struct command_path *path, struct words *rest, struct bytes *unknown)
{
    *path = (struct command_path){.steps = {root}, .depth = 1};
    *rest = *words;
    for (;;) {
        struct flag_set known;
        command_flags(path, arena, true, &known);
        size_t at = first_name(&known, rest);
        if (at == rest->count) return true;
        const struct command *child = command_child(command_of(path), rest->items[at]);
        if (child == NULL) {
            *unknown = rest->items[at];
            return path->depth > 1;
        }
        assert(path->depth < COMMAND_DEPTH_MAX);
        path->steps[path->depth++] = child;
        struct words shorter = {0};
        for (size_t i = 0; i < rest->count; i++)
            if (i != at) words_add(&shorter, arena, rest->items[i]);
        *rest = shorter;
        if (child->children == NULL) return true;
    }
}

size_t command_distance(const char *a, struct bytes b)
{
    enum { LONGEST = 63 };
    size_t rows[2][LONGEST + 1];
    size_t a_size = strlen(a);
    if (b.size > LONGEST || a_size > LONGEST) return SIZE_MAX;
    for (size_t j = 0; j <= b.size; j++) rows[0][j] = j;
    for (size_t i = 1; i <= a_size; i++) {
        size_t *above = rows[(i - 1) & 1], *row = rows[i & 1];
        row[0] = i;
        for (size_t j = 1; j <= b.size; j++) {
            bool same = tolower((unsigned char)a[i - 1]) == tolower(b.data[j - 1]);
            size_t best = above[j - 1] + (same ? 0 : 1);
            if (above[j] + 1 < best) best = above[j] + 1;
            if (row[j - 1] + 1 < best) best = row[j - 1] + 1;
            row[j] = best;
        }
    }
    return rows[a_size & 1][b.size];
}

void command_explain_unknown(struct buf *out, const struct command *root, struct bytes name)
{
    enum { NEAR = 2 };
    buf_append_string(out, "unknown command \"");
    buf_append_bytes(out, name);
    buf_printf(out, "\" for \"%s\"\n", root->name);
    bool any = false;
    for (size_t i = 0; root->children[i] != NULL; i++) {
        const char *known = root->children[i]->name;
        bool starts =
            strlen(known) >= name.size && strncasecmp(known, (const char *)name.data, name.size) == 0;
        if (!starts && command_distance(known, name) > NEAR) continue;
        if (!any) buf_append_string(out, "\nDid you mean this?\n");
        buf_printf(out, "\t%s\n", known);
        any = true;
    }
    if (any) buf_append_byte(out, '\n');
    buf_printf(out, "Run '%s --help' for usage.", root->name);
}

const char *command_path_text(const struct command_path *path, struct arena *arena)
{
    if (path->depth == 1) return "";
    const char *text = path->steps[1]->name;
    for (size_t i = 2; i < path->depth; i++) text = arena_printf(arena, "%s %s", text, path->steps[i]->name);
    return text;
}

/* The words in <> outside of []. */
size_t command_words_least(const struct command *command)
{
    size_t count = 0, depth = 0;
    for (const char *at = command->usage; *at != 0; at++) {
        depth += (size_t)(*at == '[') - (size_t)(*at == ']');
        count += depth == 0 && *at == '<' && (at == command->usage || at[-1] == ' ');
    }
    return count;
}

size_t command_words_most(const struct command *command)
{
    const char *usage = command->usage;
    size_t count = 0;
    for (const char *at = usage; *at != 0; at++)
        count +=
            (*at == '<' || *at == '[') && (at == usage || at[-1] == ' ') && strncmp(at, "[options]", 9) != 0;
    return strstr(usage, "...") != NULL ? SIZE_MAX : count;
}

void command_flags(const struct command_path *path, struct arena *arena, bool globals, struct flag_set *set)
{
    const struct command *command = command_of(path);
    const struct flag *inherited[COMMAND_DEPTH_MAX + 1] = {NULL};
    size_t count = 0;
    for (size_t i = path->depth; i-- > 0;) {
        const struct flag *table = path->steps[i]->inherited;
        /* The flags that the root hands down are the global ones. */
        if (table != NULL && (globals || i > 0)) inherited[count++] = table;
    }
    flag_set_init(set, arena, command->flags, command->name, inherited);
}

struct flag_set command_root_flags(const struct command *root, struct arena *arena)
{
    struct flag_set flags;
    command_flags(&(struct command_path){.steps = {root}, .depth = 1}, arena, true, &flags);
    return flags;
}

enum command_outcome command_read(const struct command *root, const struct words *words,
                                  const struct flag_set *defaults, struct arena *arena,
                                  struct invocation *line)
{
    struct words rest;
    *line = (struct invocation){.path = "", .typed = *words};
    if (!command_find(root, words, arena, &line->route, &rest, &line->mistake)) return COMMAND_UNKNOWN;
    line->command = command_of(&line->route);
    line->path = command_path_text(&line->route, arena);
    command_flags(&line->route, arena, true, &line->flags);
    if (defaults != NULL) flag_set_take_defaults(&line->flags, defaults);

    struct buf reason = {0};
    rest = operand_prepare(line, &rest);
    enum flag_outcome outcome = flag_set_parse(&line->flags, &rest, &line->words, &reason);
    const char *mistake = arena_take_text(arena, &reason);
    if (outcome == FLAG_PARSED) mistake = operand_normalize(line);
    line->mistake = bytes_from_string(mistake != NULL ? mistake : "");
    return outcome == FLAG_HELP ? COMMAND_WANTS_HELP : mistake != NULL ? COMMAND_BAD_FLAG : COMMAND_PARSED;
}

bool command_parse(const struct words *words, struct arena *arena, struct invocation *line)
{
    if (command_read(&command_root, words, NULL, arena, line) == COMMAND_PARSED && line->command->run != NULL)
        return true;
    line->command = NULL;
    line->path = "";
    return false;
}

struct command_traits invocation_traits(const struct invocation *line)
{
    if (line->command == NULL) return (struct command_traits){0};
    struct command_traits traits = {.properties = line->command->properties};
    if (line->command->refine != NULL) line->command->refine(line, &traits);
    const struct flag_value *dry_run = flag_find(&line->flags, "dry-run");
    if (dry_run != NULL && dry_run->boolean) traits.properties |= COMMAND_ONLY_READS;
    return traits;
}

void command_visit_below(const struct command_path *path, command_visit_fn *visit, void *context)
{
    const struct command *const *children = command_of(path)->children;
    if (children == NULL) visit(context, path);
    for (size_t i = 0; children != NULL && children[i] != NULL; i++) {
        struct command_path longer = *path;
        longer.steps[longer.depth++] = children[i];
        command_visit_below(&longer, visit, context);
    }
}

void command_visit(const struct command *root, command_visit_fn *visit, void *context)
{
    command_visit_below(&(struct command_path){.steps = {root}, .depth = 1}, visit, context);
}
