#include "shell/base/advice.h"

/* The distance between a known name and the typed one: 1 if one begins with the other, SIZE_MAX if they have
 * too little in common. */
static size_t distance_to(const char *known, struct bytes typed)
{
    enum { NEAR = 2 };
    if (typed.size > 1 && bytes_starts_with(bytes_from_string(known), typed)) return 1;
    size_t distance = command_distance(known, typed);
    return distance <= NEAR && 2 * distance < typed.size ? distance : SIZE_MAX;
}

/* Names that other databases and file systems use. */
static const struct {
    const char *typed;
    const char *instead;
} habits[] = {
    {"keys", "get --prefix --keys-only lists keys"},
    {"list", "get --prefix --keys-only lists keys"},
    {"scan", "get --prefix --keys-only lists keys"},
    {"dump", "export PREFIX writes keys and values as JSON lines"},
    {"show", "get shows a key"},
    {"cat", "get shows a key"},
    {"read", "get shows a key"},
    {"select", "get shows a key, get --prefix all below it"},
    {"set", "put does that"},
    {"write", "put does that"},
    {"insert", "put does that"},
    {"update", "put does that"},
    {"mk", "put does that"},
    {"delete", "del does that"},
    {"rm", "del does that"},
    {"remove", "del removes a key, member remove a member"},
    {"unset", "del does that"},
    {"count", "get --prefix --count-only -w fields counts keys"},
    {"status", "endpoint status does that"},
    {"health", "endpoint health does that"},
    {"ping", "endpoint health does that"},
    {"info", "endpoint status does that"},
    {"members", "member list does that"},
    {"leader", "endpoint status --cluster says who leads"},
    {"users", "user list does that"},
    {"roles", "role list does that"},
    {"leases", "lease list does that"},
    {"ttl", "lease timetolive does that"},
    {"expire", "put --ttl=1h --ignore-value KEY does that"},
    {"setex", "put --ttl=1h KEY VALUE does that"},
    {"copy", "cp does that"},
    {"rename", "mv does that"},
    {"undo", "\\undo does that"},
    {"rollback", "\\undo takes back the last change"},
    {"multi", "txn does that"},
    {"begin", "txn does that"},
    {"transaction", "txn does that"},
    {"subscribe", "watch does that"},
    {"backup", "snapshot save FILE does that"},
    {"restore", "etcdutl snapshot restore does that, without a server"},
    {"compact", "compaction REVISION does that"},
    {"login", "\\login USER does that"},
    {"connect", "\\endpoints LIST does that"},
    {"use", "\\endpoints LIST goes to other members"},
    {"history", "\\history KEY shows a key's earlier values"},
    {"edit", "\\e KEY does that"},
    {"source", "\\i FILE does that"},
    {"clear", "Ctrl-L does that"},
    {"bye", "exit does that"},
    {"logout", "exit does that"},
    {":q", "exit does that"},
    {":wq", "exit does that"},
};

/* The child with the most similar name, or one that begins with it; NULL if none is similar. */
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
    for (size_t i = 0; i < sizeof(habits) / sizeof(habits[0]); i++) {
        if (!bytes_equal(bytes_from_string(habits[i].typed), name)) continue;
        buf_printf(out, "; %s", habits[i].instead);
        return;
    }
    const struct command *near = nearest_child(root, name);
    if (near != NULL)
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
        buf_printf(out, "%s needs one more word; ", names);
    }
    buf_append_string(out, "there are ");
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
        [FLAG_STRING] = "a text",
        [FLAG_STRINGS] = "texts with commas between them",
        [FLAG_INT] = "a whole number",
        [FLAG_INT32] = "a whole number",
        [FLAG_UINT] = "a whole number that is not negative",
        [FLAG_DURATION] = "a time such as 500ms, 10s or 5m",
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
        buf_printf(out, "; help %s lists the options%s", command_path_text(path, arena),
                   command_of(path)->takes[0] == WORD_KEY ? ", -- ends them" : "");
}
