#include "shell/offline/restore_members.h"

#include "backend/backend.h"
#include "base/shell_word.h"
#include "fs/fs.h"
#include "tools/host/host.h"

#include <inttypes.h>

/* ---- reading the members of a database ---- */

/* Returns the member's name, or its id if the name is empty, is a duplicate or would break the list's syntax.
 * That is harmless, because a member publishes its real name when it starts. */
static const char *name_for_list(const struct cluster *cluster, const struct cluster_member *member,
                                 struct arena *arena)
{
    bool fits = member->name[0] != '\0' && member->name[strcspn(member->name, ",= \t\n\033")] == '\0';
    for (size_t i = 0; i < cluster_member_count(cluster); i++) {
        const struct cluster_member *other = cluster_member_at(cluster, i);
        fits = fits && (other == member || strcmp(other->name, member->name) != 0);
    }
    return fits ? member->name : arena_printf(arena, "%" PRIx64, member->id);
}

static const char *list_of(const struct cluster *cluster, bool only_voters, struct arena *arena)
{
    struct buf list = {0};
    for (size_t i = 0; i < cluster_member_count(cluster); i++) {
        const struct cluster_member *member = cluster_member_at(cluster, i);
        if (only_voters && (member->is_learner || !cluster_member_has_started(member))) continue;
        const char *name = name_for_list(cluster, member, arena);
        for (size_t k = 0; k < member->peer_urls.count; k++)
            buf_printf(&list, "%s%s=%s", list.size > 0 ? "," : "", name, member->peer_urls.items[k]);
    }
    return arena_take_text(arena, &list);
}

static const uint64_t *ids_of(const struct cluster *cluster, struct arena *arena)
{
    uint64_t *ids = arena_alloc(arena, (cluster_member_count(cluster) + 1) * sizeof(*ids));
    for (size_t i = 0; i < cluster_member_count(cluster); i++) ids[i] = cluster_member_at(cluster, i)->id;
    return ids;
}

static const char *const *names_of(const struct cluster *cluster, struct arena *arena)
{
    const char **names = arena_alloc(arena, (cluster_member_count(cluster) + 1) * sizeof(*names));
    for (size_t i = 0; i < cluster_member_count(cluster); i++)
        names[i] = arena_strdup(arena, name_for_list(cluster, cluster_member_at(cluster, i), arena));
    return names;
}

struct error *restore_members_read(const char *database, struct arena *arena, struct stored_members *members)
{
    const struct backend_options options = {.read_only = true, .logger = &log_discard};
    struct backend *backend;
    *members = (struct stored_members){.all = "", .voters = ""};
    TRY(backend_open(fs_real(), database, &options, &backend));

    struct cluster *cluster = cluster_new(&(const struct cluster_options){.logger = NULL});
    struct error *error = cluster_load(cluster, backend);
    if (error == NULL)
        *members = (struct stored_members){list_of(cluster, false, arena), list_of(cluster, true, arena),
                                           ids_of(cluster, arena), names_of(cluster, arena),
                                           cluster_member_count(cluster)};
    cluster_free(cluster);
    error_free(backend_close(backend));
    return error;
}

/* ---- comparing lists of members ---- */

/* Parses a list of members. An empty or invalid list gives no members. */
static struct cluster_initial parse_member_list(const char *list)
{
    struct cluster_initial members = {0};
    if (call_succeeds(cluster_initial_parse(list, &members))) return members;
    cluster_initial_deinit(&members);
    return (struct cluster_initial){0};
}

static bool share_url(const struct cluster_urls *one, const struct cluster_urls *other)
{
    for (size_t i = 0; i < one->count; i++)
        if (cluster_urls_contain(other, one->items[i])) return true;
    return false;
}

static bool includes(const char *list, const char *part)
{
    struct cluster_initial all = parse_member_list(list), some = parse_member_list(part);
    bool is_found = true;
    for (size_t i = 0; is_found && i < some.count; i++) {
        is_found = false;
        for (size_t k = 0; k < all.count; k++)
            is_found |= share_url(&some.items[i].peer_urls, &all.items[k].peer_urls);
    }
    cluster_initial_deinit(&all);
    cluster_initial_deinit(&some);
    return is_found;
}

static bool are_same(const char *one, const char *other)
{
    return includes(one, other) && includes(other, one);
}

static void append_members_choice(struct buf *text, const char *what, const char *list)
{
    struct cluster_initial members = parse_member_list(list);
    struct buf sorted = {0};
    cluster_initial_write(&sorted, &members);
    if (members.count > 0) {
        buf_printf(text, "\n  %s:\n    --members ", what);
        shell_word_append(text, buf_string(&sorted));
    }
    buf_deinit(&sorted);
    cluster_initial_deinit(&members);
}

struct error *restore_members_check(const struct stored_members *backup, const char *former,
                                    const char *configured, bool is_foreign)
{
    /* --initial-cluster dates from this member's first start, so use it only if the data directory is
     * inconclusive. */
    bool has_changed = former[0] != '\0' && !are_same(former, backup->all);
    bool expects_others =
        (former[0] == '\0' || has_changed || backup->count == 1) && !includes(backup->all, configured);
    bool has_non_voters = !are_same(backup->all, backup->voters);
    if (backup->count > 0 && !is_foreign && !has_changed && !expects_others && !has_non_voters) return NULL;

    struct buf choices = {0};
    append_members_choice(&choices, "all members in the backup", backup->all);
    if (has_non_voters)
        append_members_choice(&choices, "only those that it shows as started voters", backup->voters);
    if (has_changed) append_members_choice(&choices, "those in this host's data directory", former);
    if (expects_others) append_members_choice(&choices, "those in this host's --initial-cluster", configured);
    struct error *error = error_new(ERROR_INVALID,
                                    "%s name all voters of the new cluster with "
                                    "--members NAME=PEER-URL,NAME=PEER-URL%s",
                                    is_foreign ? RESTORE_MEMBERS_FOREIGN ".\nTo restore it anyway,"
                                               : "it is not clear who the members are:",
                                    buf_string(&choices));
    buf_deinit(&choices);
    return error;
}

/* ---- finding and probing single members ---- */

bool restore_member_is_at(const struct cluster_initial_member *member, const char *peer_urls)
{
    struct cluster_urls urls = {0};
    error_free(cluster_urls_parse(peer_urls, &urls));
    bool is_there = share_url(&urls, &member->peer_urls);
    cluster_urls_deinit(&urls);
    return is_there;
}

const struct cluster_initial_member *restore_members_find(const struct cluster_initial *members,
                                                          const char *name, const char *peer_urls)
{
    const struct cluster_initial_member *local = NULL;
    for (size_t i = 0; i < members->count; i++)
        if (restore_member_is_at(&members->items[i], peer_urls)) return &members->items[i];
    if (name[0] != '\0') return cluster_initial_find(members, name);
    if (members->count == 1) return members->items;

    for (size_t i = 0; i < members->count; i++) {
        if (!host_has_url(members->items[i].peer_urls.items[0])) continue;
        if (local != NULL) return NULL;
        local = &members->items[i];
    }
    return local;
}

const char *restore_members_probe(const char *list, struct arena *arena)
{
    struct cluster_initial members = parse_member_list(list);
    const char *lines = "";
    for (const struct cluster_initial_member *member = members.items; member < members.items + members.count;
         member++) {
        char *const *urls = member->peer_urls.items;
        for (size_t i = 0; i < member->peer_urls.count; i++) {
            if ((i > 0 && strcmp(urls[i], urls[i - 1]) == 0) || !host_url_accepts(urls[i])) continue;
            lines = arena_printf(arena, "%s  %s still answers at %s\n", lines, member->name, urls[i]);
            break;
        }
    }
    cluster_initial_deinit(&members);
    return lines;
}
