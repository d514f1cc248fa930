#include "shell/offline/restore_rules.h"

#include "api/message.h"
#include "archive/format/rule_copies.h"
#include "archive/format/series.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/escape.h"
#include "base/text.h"
#include "net/loop.h"
#include "rules/register_names.h"
#include "rules/rule.h"
#include "rules/rulebook.h"
#include "shell/offline/etcdutl.h"

#include <inttypes.h>

#define RULES_FILE "/member/rules"

void restore_rules_deinit(struct restore_rules *rules)
{
    registers_deinit(&rules->registers);
}

/* ---- finding them ---- */

/* Provisional changes count only in a member's present file. An archived copy may have some that were dropped since. */
enum file_kind { OWN_FILE, SOURCES_FILE, ARCHIVED_COPY };

static struct error *merge_content(struct registers *into, struct bytes content, enum file_kind kind,
                                   struct arena *arena)
{
    const Cetcdpb__Registers *stored;
    TRY(registers_unpack_file(content, arena, &stored));

    struct rulebook book;
    int64_t now = clock_monotonic();
    rulebook_init(&book, stored->cluster_id, 0);
    struct error *error = rulebook_read_file(&book, content, now, clock_wall());
    const struct registers *wanted = kind == ARCHIVED_COPY ? &book.shared : rulebook_in_force(&book);
    if (into->seen_count == 0) into->cluster_id = stored->cluster_id;
    if (error == NULL) error = registers_merge(into, registers_to_message(wanted, now, arena), now);
    /* The note has the member's own settings, by which it notices that they were edited meanwhile. */
    if (kind == OWN_FILE) registers_set_note(into, stored->note);
    rulebook_deinit(&book);
    return error;
}

static void merge_file(struct restore_rules *rules, struct fs *fs, const char *path, enum file_kind kind,
                       struct arena *arena)
{
    struct buf content = {0};
    struct error *error = fs_read_file(fs, path, REGISTERS_BYTES_MAX, &content);
    if (error == NULL) error = merge_content(&rules->registers, buf_bytes(&content), kind, arena);
    if (error == NULL && rules->origin == NULL && rules->registers.seen_count > 0) rules->origin = path;
    if (error != NULL && !error_is(error, ERROR_NOT_FOUND))
        rules->problem = arena_printf(arena, "%s: %s", path, error->text);
    error_free(error);
    buf_deinit(&content);
}

/* Merges the copies in all series of the restored cluster. For a full backup, that is the newest series' cluster. */
static void merge_archived(struct restore_rules *rules, const struct archive_place *place,
                           const char *restored, struct arena *arena)
{
    struct archive_series *all;
    size_t count;
    const char *naming = restored != NULL || place->count == 0 ? restored : place->directories[0];
    if (naming == NULL || !call_succeeds(series_list(place->fs, naming, arena, &all, &count)) || count == 0)
        return;
    uint64_t cluster = all[count - 1].cluster;

    for (size_t i = 0; i < place->count; i++) {
        if (!call_succeeds(series_list(place->fs, place->directories[i], arena, &all, &count))) continue;
        for (const struct archive_series *series = all; series < all + count; series++) {
            if (series->cluster != cluster) continue;
            const struct fs_listing copies = rule_copies_list(place->fs, series->path, arena);
            for (size_t k = 0; k < copies.count; k++)
                merge_file(rules, place->fs, copies.paths[k], ARCHIVED_COPY, arena);
        }
    }
}

void restore_rules_find(struct restore_rules *rules, const char *own_data, const struct opened *source,
                        const char *series, struct arena *arena)
{
    if (own_data[0] != '\0')
        merge_file(rules, fs_real(), arena_printf(arena, "%s" RULES_FILE, own_data), OWN_FILE, arena);
    if (rules->origin == NULL && source->member != NULL)
        merge_file(rules, source->fs, arena_printf(arena, "%s" RULES_FILE, source->member), SOURCES_FILE,
                   arena);
    if (rules->origin == NULL && source->kind == OPENED_BACKUPS)
        merge_archived(rules, &source->place, series, arena);
}

/* ---- listing them ---- */

/* Returns false if the register is neither a rule nor an override. */
static bool describe_register(const struct register_value *value, struct arena *arena, struct buf *out)
{
    if (string_starts_with(value->name, REGISTER_OF_SETTING)) {
        buf_append_string(out, "Setting   ");
        escape_line(out, bytes_from_string(value->name + strlen(REGISTER_OF_SETTING)));
        buf_append_byte(out, '=');
        escape_line(out, buf_bytes(&value->value));
        return true;
    }
    if (!string_starts_with(value->name, REGISTER_OF_RULE)) return false;

    const Cetcdpb__Rule *rule =
        (void *)message_unpack(&cetcdpb__rule__descriptor, buf_bytes(&value->value), arena, NULL);
    buf_append_string(out, "Rule      ");
    escape_line(out, bytes_from_string(value->name + strlen(REGISTER_OF_RULE)));
    if (rule != NULL) buf_printf(out, ": %s", rule_text(rule, arena));
    return true;
}

void restore_rules_describe(const struct restore_rules *rules, struct arena *arena, struct buf *out)
{
    const struct registers *registers = &rules->registers;
    size_t size = out->size;
    for (const struct register_value *value = registers->values; value < registers->values + registers->count;
         value++) {
        if (registers_find(registers, value->name) != value || !describe_register(value, arena, out))
            continue;
        if (value->expires_at != REGISTERS_NEVER) {
            buf_append_string(out, ", for another ");
            text_go_duration(out, (value->expires_at - clock_monotonic()) / SECOND * SECOND);
        }
        buf_append_byte(out, '\n');
    }

    if (out->size > size) buf_printf(out, "          carried over from %s\n", rules->origin);
    if (rules->problem != NULL)
        buf_printf(out, "Warning   rules and settings may be missing, unless another host has them: %s\n",
                   rules->problem);
}

/* ---- saving them for the new cluster ---- */

/* If the register marks a member's own edit of a setting, puts that member's new id into its name. */
static void rename_mark(Cetcdpb__Register *mark, const struct stored_members *former,
                        const struct cluster_initial *members, const char *token, struct arena *arena)
{
    if (!string_starts_with(mark->name, REGISTER_OF_EDIT)) return;
    const char *id = strrchr(mark->name, '/') + 1;
    for (size_t i = 0; i < former->count; i++) {
        const struct cluster_initial_member *member = cluster_initial_find(members, former->names[i]);
        if (member == NULL || strcmp(id, arena_printf(arena, "%" PRIx64, former->ids[i])) != 0) continue;
        mark->name = arena_printf(arena, "%.*s%" PRIx64, (int)(id - mark->name), mark->name,
                                  cluster_member_id(etcdutl_sha1, &member->peer_urls, token));
        return;
    }
}

/* Replaces the ids of the former cluster and its members. */
static struct error *give_new_ids(Cetcdpb__Registers *carried, const struct restored_member *restored,
                                  struct arena *arena)
{
    struct cluster_initial members = {0};
    struct cluster *cluster = cluster_new(&(const struct cluster_options){.logger = NULL});
    struct error *error = cluster_initial_parse(restored->initial_cluster, &members);
    if (error == NULL)
        error = cluster_bootstrap(cluster, &members, restored->token, etcdutl_sha1, &carried->cluster_id);
    for (size_t i = 0; error == NULL && i < carried->n_registers; i++) {
        rename_mark(carried->registers[i], &restored->on_host, &members, restored->token, arena);
        rename_mark(carried->registers[i], &restored->in_backup, &members, restored->token, arena);
    }
    cluster_free(cluster);
    cluster_initial_deinit(&members);
    return error;
}

struct error *restore_rules_save(const struct restore_rules *rules, const struct restored_member *restored,
                                 struct arena *arena)
{
    if (rules->origin == NULL) return NULL;
    int64_t now = clock_monotonic();
    Cetcdpb__Registers *carried = registers_to_message(&rules->registers, now, arena);
    TRY(give_new_ids(carried, restored, arena));

    struct rulebook book;
    struct buf file = {0};
    rulebook_init(&book, carried->cluster_id, 0);
    struct error *error = registers_merge(&book.shared, carried, now);
    registers_set_note(&book.shared, arena_string(arena, buf_bytes(&rules->registers.note)));
    rulebook_encode_file(&book, now, clock_wall(), &file);
    rulebook_deinit(&book);

    const char *data = restored->data_directory;
    if (error == NULL)
        error =
            fs_write_file(fs_real(), arena_printf(arena, "%s" RULES_FILE, data), FS_CREATE, buf_bytes(&file));
    buf_deinit(&file);
    return error != NULL ? error : fs_sync_directory(fs_real(), arena_printf(arena, "%s/member", data));
}
