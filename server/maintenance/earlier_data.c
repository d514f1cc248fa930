#include "server/maintenance/earlier_data.h"

#include "archive/format/rows.h"
#include "member/backup.h"

struct search {
    const struct earlier_data_owner *self;
    bool is_found;
};

static void match_member(void *context, struct bytes key, struct bytes value)
{
    struct search *search = context;
    struct cluster_member member = {0};
    (void)key;

    if (!call_succeeds(cluster_member_parse(value, &member))) return;
    search->is_found |= strcmp(member.name, search->self->name) == 0 &&
                        cluster_urls_equal(&member.peer_urls, search->self->peer_urls);
    cluster_member_deinit(&member);
}

static struct error *search_members(const struct backend_reader *reader, void *search)
{
    return buckets_visit(reader, BUCKET_MEMBERS, match_member, search);
}

static bool lists_self(struct fs *fs, const char *snapshot, const struct earlier_data_owner *self)
{
    struct search search = {self, backup_has_member(fs, snapshot, self->member)};
    error_free(buckets_read_file(fs, snapshot, search_members, &search));
    return search.is_found;
}

static void keep_if_newer(struct earlier_data *data, const struct changes_mark *mark)
{
    if (mark->position.revision <= data->revision) return;
    data->revision = mark->position.revision;
    data->digest = mark->digest;
}

struct earlier_data earlier_data_find(struct fs *fs, const char *directory,
                                      const struct earlier_data_owner *self)
{
    struct earlier_data data = {0};
    struct arena *arena = arena_new();
    struct archive_series *all;
    struct fs_listing backups;
    size_t count;

    error_free(series_list(fs, directory, arena, &all, &count));
    for (size_t i = 0; i < count; i++) {
        struct changes_mark end;
        error_free(series_list_files(fs, arena, &all[i]));
        const char *base = all[i].base_count == 0 ? NULL : all[i].bases[all[i].base_count - 1].path;
        if (all[i].cluster != self->cluster && (base == NULL || !lists_self(fs, base, self))) continue;
        error_free(series_find_end(fs, &all[i], &end));
        keep_if_newer(&data, &end);
    }

    error_free(backup_list(fs, directory, arena, &backups));
    for (size_t i = 0; i < backups.count; i++) {
        struct changes_mark mark = {0};
        if (!lists_self(fs, backups.paths[i], self)) continue;
        error_free(rows_read_file_mark(fs, backups.paths[i], &mark));
        keep_if_newer(&data, &mark);
        data.last_backup = backup_time(backups.names[i]);
    }

    arena_free(arena);
    return data;
}
