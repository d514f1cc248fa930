#include "shell/base/advice.h"

#include "base/array.h"

#include <strings.h>

static bool has_two_letters_swapped(const char *known, struct bytes typed)
{
    size_t at = 0;
    if (strlen(known) != typed.size) return false;
    while (at < typed.size && (uint8_t)known[at] == typed.data[at]) at++;
    return at + 1 < typed.size && (uint8_t)known[at] == typed.data[at + 1] &&
           (uint8_t)known[at + 1] == typed.data[at] &&
           memcmp(known + at + 2, typed.data + at + 2, typed.size - at - 2) == 0;
}

/* Returns the edit distance between a known name and the typed one. A prefix of the known name counts as 1.
 * Returns SIZE_MAX if the names have too little in common. */
static size_t distance_to(const char *known, struct bytes typed)
{
    enum { NEAR = 2 };
    if (typed.size > 1 && bytes_starts_with(bytes_from_string(known), typed)) return 1;
    size_t distance = has_two_letters_swapped(known, typed) ? 1 : command_distance(known, typed);
    return distance <= NEAR && 2 * distance < typed.size ? distance : SIZE_MAX;
}

bool advice_is_near(const char *known, struct bytes typed)
{
    return distance_to(known, typed) != SIZE_MAX;
}

bool word_is_listed(const char *list, struct bytes word, bool in_any_case)
{
    for (size_t size = 0; *list != 0; list += size + (list[size] == ' ')) {
        size = strcspn(list, " ");
        if (size == word.size &&
            (in_any_case ? strncasecmp : strncmp)(list, (const char *)word.data, size) == 0)
            return true;
    }
    return false;
}

/* Commands that users of psql, redis-cli, sh and etcd v2 may type, and what to use instead. */
static const struct {
    const char *typed;
    const char *instead;
} foreign_commands[] = {
    {"keys list scan find tree", "get --prefix --keys-only lists keys"},
    {"dir ll \\d \\dt \\dn \\l", "ls lists keys"},
    {"cd pwd",
     "there is no current directory: ls /app lists one, and after dir=/app, $dir/name is a key in it"},
    {"mkdir create", "put creates a key; directories are just key prefixes"},
    {"dump \\copy", "export PREFIX writes keys and values as JSON lines, import FILE reads them"},
    {"load", "import FILE does that"},
    {"show cat read type exists hget", "get shows a key"},
    {"select mget hgetall", "get shows a key, get --prefix shows all keys under it"},
    {"set", "put sets a key, NAME=TEXT a variable; a script stops at the first failure automatically"},
    {"write insert update mk add touch hset", "put does that"},
    {"mset setnx getset incr decr cas",
     "txn if version(KEY) = 0 then put KEY VALUE end compares and writes in one step"},
    {"delete rm unset unlink hdel", "del does that"},
    {"\\unset", "a variable lasts until the shell exits"},
    {"remove", "del removes a key, member remove removes a member"},
    {"rmdir drop truncate flushall flushdb", "del --prefix PREFIX deletes all keys with that prefix"},
    {"count dbsize", "get --prefix --count-only counts keys"},
    {"status info \\conninfo", "endpoint status does that"},
    {"health ping cluster-health", "endpoint health does that"},
    {"members cluster", "member list does that"},
    {"leader", "endpoint status --cluster shows the leader"},
    {"users \\du", "user list does that"},
    {"roles", "role list does that"},
    {"grant", "lease grant creates a lease; role grant-permission and user grant-role grant permissions"},
    {"passwd password", "user passwd NAME does that"},
    {"leases", "lease list does that"},
    {"ttl", "lease timetolive does that"},
    {"expire", "put --ttl=1h --ignore-value KEY does that"},
    {"persist", "put --ignore-value KEY removes its lease"},
    {"setex", "put --ttl=1h KEY VALUE does that"},
    {"copy", "cp does that"},
    {"rename move", "mv does that"},
    {"rollback discard abort", "undo reverts the last change"},
    {"dry-run dryrun plan explain", "\\dry-run on shows what commands would change"},
    {"multi begin start transaction", "txn does that"},
    {"commit exec", "each command takes effect at once; txn then ... end runs several atomically"},
    {"subscribe psubscribe monitor listen tail", "watch does that"},
    {"save bgsave", "snapshot save FILE does that"},
    {"vacuum", "compaction REVISION and defrag do that"},
    {"restore", "etcdutl snapshot restore does that, without a server"},
    {"login su whoami", "\\login USER logs in, \\login shows the current user"},
    {"connect open use \\c",
     "\\endpoints HOST:PORT switches to other members, context use NAME to another cluster"},
    {"history", "\\history KEY shows a key's earlier values, the up arrow earlier lines"},
    {"vi vim nano", "edit KEY does that"},
    {"source . include \\ir", "\\i FILE does that"},
    {"echo print printf env", "\\set lists the variables, and a comment starts with #"},
    {"\\o \\out \\g", "> FILE after a command writes its output there"},
    {"grep less more head wc jq sort", "a program goes after |, as in get --prefix / | less"},
    {"sh bash sudo ssh kubectl docker curl sleep for while do done fi \\! !",
     "this is not a system shell: run lines like this with sh"},
    {"-- // /* rem", "a comment starts with #"},
    {"man describe", "help COMMAND does that"},
    {"clear cls", "Ctrl-L does that"},
    {"bye logout q :q :q! :wq \\quit \\exit", "exit does that"},
};

const char *advice_on_foreign_command(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_COUNT(foreign_commands); i++)
        if (word_is_listed(foreign_commands[i].typed, name, true)) return foreign_commands[i].instead;
    return NULL;
}

/* Returns the subcommand that `name` most likely misspells or abbreviates, or NULL. */
static const struct command *nearest_child(const struct command *parent, struct bytes name)
{
    const struct command *best = NULL;
    size_t best_distance = SIZE_MAX;
    for (size_t i = 0; parent->children[i] != NULL; i++) {
        size_t distance = distance_to(parent->children[i]->name, name);
        if (distance >= best_distance) continue;
        best = parent->children[i];
        best_distance = distance;
    }
    return best;
}

void advice_on_command(struct buf *out, const struct command *root, struct bytes name)
{
    buf_append_string(out, "unknown command \"");
    buf_append_bytes(out, name);
    buf_append_byte(out, '"');
    const char *instead = advice_on_foreign_command(name);
    const struct command *near = nearest_child(root, name);
    if (instead != NULL)
        buf_printf(out, "; %s", instead);
    else if (near != NULL)
        buf_printf(out, "; did you mean %s?", near->name);
    else
        buf_append_string(out, "; help lists the commands");
}

void advice_on_group(struct buf *out, const struct command_path *path, struct bytes name, struct arena *arena)
{
    const struct command *group = command_of(path);
    const char *names = command_path_text(path, arena);
    if (name.size > 0) {
        buf_printf(out, "%s has no \"", names);
        buf_append_bytes(out, name);
        buf_append_byte(out, '"');
        const struct command *near = nearest_child(group, name);
        if (near != NULL) {
            buf_printf(out, "; did you mean %s %s?", names, near->name);
            return;
        }
        buf_append_string(out, "; ");
    } else {
        buf_printf(out, "%s needs a subcommand; ", names);
    }
    buf_append_string(out, "choose from ");
    for (size_t i = 0; group->children[i] != NULL; i++)
        buf_printf(out, "%s%s", i > 0 ? ", " : "", group->children[i]->name);
}

/* The flag with the most similar name; NULL if none is similar. */
static const struct flag *nearest_flag(const struct flag_set *flags, struct bytes name)
{
    const struct flag *best = NULL;
    size_t best_distance = SIZE_MAX;
    for (size_t i = 0; i < flags->count; i++) {
        size_t distance = distance_to(flags->values[i].flag->name, name);
        if (distance >= best_distance) continue;
        best = flags->values[i].flag;
        best_distance = distance;
    }
    return best;
}

void advice_on_flag(struct buf *out, const struct command_path *path, const struct flag_set *flags,
                    struct bytes mistake, struct arena *arena)
{
    static const char *const values[] = {
        [FLAG_BOOL] = "true or false (or nothing)",
        [FLAG_STRING] = "a string",
        [FLAG_STRINGS] = "a comma-separated list",
        [FLAG_INT] = "a whole number",
        [FLAG_INT32] = "a whole number",
        [FLAG_UINT] = "a non-negative whole number",
        [FLAG_DURATION] = "a duration such as 500ms, 10s or 5m",
    };
    if (flags->unread != NULL) {
        buf_printf(out, "--%s takes %s", flags->unread->name, values[flags->unread->type]);
        return;
    }

    const struct flag *near =
        flags->unknown != NULL ? nearest_flag(flags, bytes_from_string(flags->unknown)) : NULL;
    buf_append_bytes(out, mistake);
    if (near != NULL)
        buf_printf(out, "; did you mean --%s?", near->name);
    else
        buf_printf(out, "; help %s lists the options%s",
                   path->depth > 1 ? command_path_text(path, arena) : "COMMAND",
                   command_of(path)->takes[0] == WORD_KEY ? ", -- ends them" : "");
}
