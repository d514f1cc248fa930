#include "rescue/salvaged_log.h"

#include "base/array.h"
#include "base/search.h"
#include "base/wire.h"
#include "cluster/cluster.h"
#include "fs/files.h"
#include "wal/names.h"
#include "wal/wal_salvage.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

static bool is_before(const void *entry, const void *index)
{
    return ((const struct salvaged_entry *)entry)->index < *(const uint64_t *)index;
}

size_t salvaged_position(const struct salvaged_entries *entries, uint64_t index)
{
    return search_lower_bound(&index, entries->items, entries->count, sizeof(entries->items[0]), is_before);
}

const struct salvaged_entry *salvaged_find(const struct salvaged_entries *entries, uint64_t index)
{
    size_t at = salvaged_position(entries, index);
    return at < entries->count && entries->items[at].index == index ? &entries->items[at] : NULL;
}

uint64_t salvaged_last_index(const struct salvaged_entries *entries)
{
    return entries->count == 0 ? 0 : entries->items[entries->count - 1].index;
}

uint64_t salvaged_last_term(const struct salvaged_entries *entries)
{
    return entries->count == 0 ? 0 : entries->items[entries->count - 1].term;
}

uint64_t salvaged_reach(const struct salvaged_entries *entries, uint64_t index)
{
    for (size_t at = salvaged_position(entries, index + 1); at < entries->count; at++, index++)
        if (entries->items[at].index != index + 1 || !entries->items[at].is_sure) break;
    return index;
}

uint64_t salvaged_reach_back(const struct salvaged_entries *entries, uint64_t index)
{
    for (size_t at = salvaged_position(entries, index + 1); at > 0 && entries->items[at - 1].index == index;
         at--)
        index--;
    return index + 1;
}

void salvaged_note_restore(struct salvaged_entries *entries, uint64_t index)
{
    if (entries->restored_index == 0 || index < entries->restored_index) entries->restored_index = index;
}

struct raft_entry salvaged_raft_entry(const struct salvaged_entry *entry)
{
    return (struct raft_entry){.type = entry->type,
                               .term = entry->term,
                               .index = entry->index,
                               .data = entry->data.size == 0 ? NULL : blob_from(entry->data)};
}

/* ---- reading a log ---- */

struct reading {
    struct salvaged_log *log;
    struct arena *arena;
    const char *name; /* the current segment's file name */
    /* Records were lost since the last entry, when the commit index was `commit_at_fault`. */
    bool follows_fault;
    uint64_t commit_at_fault;
    uint64_t snapshot_index; /* the index in the last snapshot record */
    /* that snapshot came from a leader: once the log goes on from it, it replaces the uncommitted entries */
    bool is_received;
};

static void note_fault(struct reading *reading, const char *fault)
{
    if (reading->log->fault == NULL) reading->log->fault = fault;
    if (!reading->follows_fault) reading->commit_at_fault = reading->log->entries.commit;
    reading->follows_fault = true;
    reading->log->has_sound_end = false;
}

static void on_fault(void *context, uint64_t offset)
{
    struct reading *reading = context;
    note_fault(reading,
               arena_printf(reading->arena, "%s is damaged at position %" PRIu64, reading->name, offset));
}

static void drop_replaced_by_snapshot(struct reading *reading)
{
    struct salvaged_entries *entries = &reading->log->entries;
    if (reading->is_received) entries->count = salvaged_position(entries, entries->commit + 1);
    reading->is_received = false;
}

/* Marks uncommitted entries as uncertain, because lost records may have replaced them. `term` is that of the
 * first entry after the loss. Entries of that term are safe: a leader never replaces its own. */
static void doubt_uncommitted(struct salvaged_entries *entries, uint64_t commit, uint64_t term)
{
    for (size_t at = salvaged_position(entries, commit + 1); at < entries->count; at++)
        if (entries->items[at].term != term) entries->items[at].is_sure = false;
}

static void handle_entry(struct reading *reading, const struct wal_salvaged *record)
{
    struct salvaged_entries *entries = &reading->log->entries;
    /* After damage, ignore a record that would replace a committed entry. It must be from an older copy, or
     * part of a value. */
    const struct salvaged_entry *known = salvaged_find(entries, record->index);
    if (record->index == 0 || (reading->follows_fault && known != NULL && record->index <= entries->commit))
        return;
    if (record->index == reading->snapshot_index + 1) drop_replaced_by_snapshot(reading);
    entries->count = salvaged_position(entries, record->index);
    if (reading->follows_fault) doubt_uncommitted(entries, reading->commit_at_fault, record->term);
    reading->follows_fault = false;
    reading->log->has_sound_end = true;
    ARRAY_ADD(entries->items, entries->count,
              ((struct salvaged_entry){.index = record->index,
                                       .term = record->term,
                                       .type = record->entry_type,
                                       .is_sure = record->is_checked,
                                       .data = record->data}));
}

/* Handles a HardState record. A vote in the cluster's first term reveals a restore: nothing else writes a
 * vote or a snapshot in that term. */
static void handle_hard_state(struct reading *reading, const struct wal_salvaged *record)
{
    struct salvaged_entries *entries = &reading->log->entries;
    if (record->term == CLUSTER_FIRST_TERM && record->vote != 0)
        salvaged_note_restore(entries, record->index);
    if (record->index >= reading->snapshot_index) drop_replaced_by_snapshot(reading);
    if (record->index > entries->commit) entries->commit = record->index;
}

static void handle_snapshot(struct reading *reading, const struct wal_salvaged *record)
{
    struct salvaged_entries *entries = &reading->log->entries;
    const struct salvaged_entry *known = salvaged_find(entries, record->index);
    if (record->term == CLUSTER_FIRST_TERM) salvaged_note_restore(entries, record->index);
    reading->snapshot_index = record->index;
    reading->is_received = record->index > entries->commit && (known == NULL || known->term != record->term);
}

static void parse_metadata(struct salvaged_log *log, struct bytes data)
{
    struct wire_reader reader = wire_reader_of(data);
    struct wire_field field;
    while (wire_next(&reader, &field)) {
        if (field.number == 1) log->member_id = field.value;
        if (field.number == 2) log->cluster_id = field.value;
    }
}

static void on_record(void *context, const struct wal_salvaged *record)
{
    struct reading *reading = context;
    struct salvaged_entries *entries = &reading->log->entries;
    if (record->type == WAL_ENTRY) handle_entry(reading, record);
    if (record->type == WAL_STATE) handle_hard_state(reading, record);
    if (record->type == WAL_SNAPSHOT) handle_snapshot(reading, record);
    if (record->type == WAL_METADATA && (record->is_checked || reading->log->member_id == 0))
        parse_metadata(reading->log, record->data);
    if (reading->snapshot_index <= entries->commit) entries->snapshot_index = reading->snapshot_index;
}

static struct error *read_segment(struct reading *reading, struct fs *fs, const char *path,
                                  bool *ends_with_free_space)
{
    struct fs_content content;
    TRY(fs_content_open(fs, path, false, &content));
    ARRAY_ADD(reading->log->segments.items, reading->log->segments.count, content);
    *ends_with_free_space =
        wal_salvage(content.bytes, &(const struct wal_salvage_visitor){on_record, on_fault, reading});
    return NULL;
}

static struct error *read_segments(struct reading *reading, struct fs *fs, const struct fs_listing *files)
{
    struct salvaged_log *log = reading->log;
    uint64_t expected = 0;
    bool ends_with_free_space = false;
    for (size_t i = 0; i < files->count; i++) {
        uint64_t sequence, index;
        if (!names_parse_pair(files->names[i], ".wal", &sequence, &index)) continue;
        uint64_t last = salvaged_last_index(&log->entries);
        if (log->has_segments && sequence != expected)
            note_fault(reading,
                       arena_printf(reading->arena, "the segment before %s is missing", files->names[i]));
        else if (log->has_segments && index > last + 1 && index > reading->snapshot_index + 1)
            note_fault(reading, arena_printf(reading->arena, "%s ends too early", reading->name));
        log->has_segments = true;
        expected = sequence + 1;
        reading->name = files->names[i];
        TRY(read_segment(reading, fs, files->paths[i], &ends_with_free_space));
    }
    if (!ends_with_free_space || log->entries.commit > salvaged_last_index(&log->entries))
        log->has_sound_end = false;
    return NULL;
}

struct error *salvaged_log_read(struct fs *fs, const char *directory, struct arena *arena,
                                struct salvaged_log *log)
{
    struct fs_listing files;
    bool exists = false;
    *log = (struct salvaged_log){0};
    TRY(fs_exists(fs, directory, &exists));
    if (!exists) return NULL;
    TRY(fs_list_in(fs, directory, arena, &files));
    return read_segments(&(struct reading){.log = log, .arena = arena}, fs, &files);
}

void salvaged_log_deinit(struct salvaged_log *log)
{
    for (size_t i = 0; i < log->segments.count; i++) fs_content_close(&log->segments.items[i]);
    free(log->segments.items);
    free(log->entries.items);
    *log = (struct salvaged_log){0};
}

/* ---- merging the logs of several members ---- */

static bool have_diverged(const struct salvaged_entries *entries, const struct salvaged_entries *other)
{
    for (size_t i = 0; i < other->count && other->items[i].index <= other->commit; i++) {
        const struct salvaged_entry *own = salvaged_find(entries, other->items[i].index);
        if (own != NULL && own->is_sure && other->items[i].is_sure && own->term != other->items[i].term)
            return true;
    }
    return false;
}

/* An entry of `other` is accepted if it is committed, or has the same term as the next entry of `entries`. */
bool salvaged_merge(struct salvaged_entries *entries, const struct salvaged_entries *other)
{
    if (have_diverged(entries, other)) return false;
    struct salvaged_entries merged = *entries;
    size_t own = 0;
    merged.items = NULL;
    merged.count = 0;

    for (size_t i = 0; i < other->count; i++) {
        const struct salvaged_entry *lent = &other->items[i];
        for (; own < entries->count && entries->items[own].index < lent->index; own++)
            ARRAY_ADD(merged.items, merged.count, entries->items[own]);
        const struct salvaged_entry *next = own < entries->count ? &entries->items[own] : NULL;
        bool is_there = next != NULL && next->index == lent->index;
        bool is_right =
            entries->count == 0 || lent->index <= other->commit || (next != NULL && next->term == lent->term);
        if (!is_right || (is_there && (next->is_sure || !lent->is_sure))) continue;
        ARRAY_ADD(merged.items, merged.count, *lent);
        own += is_there;
    }

    for (; own < entries->count; own++) ARRAY_ADD(merged.items, merged.count, entries->items[own]);
    assert(merged.count >= entries->count);
    for (size_t i = 1; i < merged.count; i++) assert(merged.items[i - 1].index < merged.items[i].index);
    if (other->commit > merged.commit) merged.commit = other->commit;
    if (other->snapshot_index > merged.snapshot_index) merged.snapshot_index = other->snapshot_index;
    if (merged.restored_index == 0) merged.restored_index = other->restored_index;
    free(entries->items);
    *entries = merged;
    return true;
}
