#include "server/maintenance/earlier_data.h"

#include "archive/format/rows.h"
#include "member/backup.h"

struct search {
    const struct earlier_data_owner *self;
    bool is_found;
};

static void take_member(void *context, struct bytes key, struct bytes value)
{
    struct search *search = context;
    struct cluster_member member = {0};
    (void)key;

    struct error *error = cluster_member_parse(value, &member);
    if (error == NULL) {
        search->is_found |= strcmp(member.name, search->self->name) == 0 &&
                            cluster_urls_equal(&member.peer_urls, search->self->peer_urls);
        cluster_member_deinit(&member);
    }
    error_free(error);
}

static struct error *search_members(const struct backend_reader *reader, void *search)
{
    return rows_visit(reader, BUCKET_MEMBERS, take_member, search);
}

static bool lists_self(struct fs *fs, const char *snapshot, const struct earlier_data_owner *self)
{
    struct search search = {self, backup_has_member(fs, snapshot, self->member)};
    error_free(rows_read_file(fs, snapshot, search_members, &search));
    return search.is_found;
}

static void take_state(struct earlier_data *data, const struct changes_mark *mark)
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
    char **names;
    size_t count;

    error_free(series_list(fs, directory, arena, &all, &count));
    for (size_t i = 0; i < count; i++) {
        struct changes_mark end;
        error_free(series_list_files(fs, arena, &all[i]));
        const char *base = all[i].base_count == 0 ? NULL : all[i].bases[all[i].base_count - 1].path;
        if (all[i].cluster != self->cluster && (base == NULL || !lists_self(fs, base, self))) continue;
        error_free(series_find_end(fs, &all[i], &end));
        take_state(&data, &end);
    }

    error_free(fs_list(fs, directory, &names, &count));
    for (size_t i = 0; i < count; i++) {
        const char *path = arena_printf(arena, "%s/%s", directory, names[i]);
        struct changes_mark mark = {0};
        if (backup_time(names[i]) == 0 || !lists_self(fs, path, self)) continue;
        error_free(rows_read_file_mark(fs, path, &mark));
        take_state(&data, &mark);
        data.last_backup = backup_time(names[i]);
    }

    fs_names_free(names, count);
    arena_free(arena);
    return data;
}
