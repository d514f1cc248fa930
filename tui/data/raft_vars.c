#include "tui/data/raft_vars.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

static uint64_t number(const json_t *object, const char *name)
{
    json_int_t value = json_integer_value(json_object_get(object, name));
    return value < 0 ? 0 : (uint64_t)value;
}

/* Shortens "StateReplicate" to "replicate". */
static void copy_state(char *to, size_t size, const char *state)
{
    static const char prefix[] = "State";
    if (state == NULL) state = "?";
    if (strncmp(state, prefix, strlen(prefix)) == 0) state += strlen(prefix);
    snprintf(to, size, "%s", state);
    to[0] = (char)tolower((unsigned char)to[0]);
}

static void read_progress(struct raft_vars *vars, const json_t *progress)
{
    const char *id;
    json_t *member;
    json_object_foreach((json_t *)(uintptr_t)progress, id, member)
    {
        if (vars->member_count == RAFT_VARS_MEMBERS_MAX) return;
        size_t at = vars->member_count++;
        vars->members[at].id = strtoull(id, NULL, 16);
        vars->members[at].match = number(member, "match");
        copy_state(vars->members[at].state, sizeof(vars->members[at].state),
                   json_string_value(json_object_get(member, "state")));
    }
}

/* A short name for the kind of a request in the log. */
static const char *short_kind(const char *kind)
{
    static const struct {
        const char *name, *shown;
    } names[] = {{"delete_range", "del"},
                 {"lease_grant", "grant"},
                 {"lease_revoke", "revoke"},
                 {"lease_checkpoint", "lease"},
                 {"cluster_version_set", "version"},
                 {"cluster_member_attr_set", "member"}};
    if (kind == NULL || kind[0] == 0) return "new"; /* a new leader begins with an empty entry */
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (strcmp(names[i].name, kind) == 0) return names[i].shown;
    return kind;
}

static void read_log(struct raft_vars *vars, const json_t *log)
{
    for (size_t i = 0; i < json_array_size(log) && i < RAFT_VARS_ENTRIES_MAX; i++) {
        const json_t *entry = json_array_get(log, i);
        const char *kind = json_string_value(json_object_get(entry, "kind"));
        size_t at = vars->entry_count++;
        vars->entries[at].index = number(entry, "index");
        vars->entries[at].term = number(entry, "term");
        snprintf(vars->entries[at].kind, sizeof(vars->entries[at].kind), "%s", short_kind(kind));
    }
}

void raft_vars_read(struct raft_vars *vars, struct bytes page)
{
    *vars = (struct raft_vars){.is_known = false};
    json_t *root = json_loadb((const char *)page.data, page.size, 0, NULL);
    const json_t *status = json_object_get(root, "raft.status");
    vars->is_known = json_is_object(status);
    vars->commit = number(status, "commit");
    read_progress(vars, json_object_get(status, "progress"));
    read_log(vars, json_object_get(root, "raft.log"));
    json_decref(root);
}
