#include "shell/txn/preview.h"

#include "api/keys.h"
#include "api/message.h"
#include "shell/commands/txn_caution.h"
#include "shell/commands/txn_text.h"
#include "shell/present/present_lease.h"
#include "shell/present/value_text.h"

enum { DEFAULT_MAX_TXN_OPS = 128 }; /* the default of --max-txn-ops */

static void note_comparison(struct coloured *out, const struct txn_line *line,
                            const struct value_options *values, bool is_ascii)
{
    const struct record *record = line->keys.record;
    struct buf present = {0};
    if (record != NULL) txn_text_compared(&present, line->compare->target, record, values);
    if (!record_satisfies(record, line->compare)) {
        coloured_printf(out, COLOUR_BAD, "%s ", is_ascii ? "x" : "✘");
        coloured_printf(out, COLOUR_BAD, record != NULL ? "is %s now" : "no such key%s",
                        buf_string(&present));
    } else {
        coloured_printf(out, COLOUR_GOOD, "%s holds now", is_ascii ? "+" : "✔");
        if (record == NULL)
            coloured_printf(out, COLOUR_DIM, ": no such key");
        else if (line->compare->result != ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL)
            coloured_printf(out, COLOUR_DIM, ": is %s", buf_string(&present));
    }
    buf_deinit(&present);
}

static void note_value(struct coloured *out, const char *verb, const struct record *record,
                       const struct value_options *values)
{
    struct buf value = {0};
    txn_text_value(&value, record, values);
    coloured_printf(out, COLOUR_DIM, "%s %s", verb, buf_string(&value));
    buf_deinit(&value);
}

static void note_put(struct coloured *out, const struct txn_line *line, const struct value_options *values)
{
    const Etcdserverpb__PutRequest *put = line->operation->request_put;
    const struct record *record = line->keys.record;
    /* If the line has a warning, etcd's parser may read a different value than intended, so show the
     * value. */
    if (line->warning != NULL && !put->ignore_value) {
        note_value(out, "puts", &(struct record){.key = line->key, .value = message_bytes(put->value)},
                   values);
        coloured_printf(out, COLOUR_DIM, ", ");
    }
    if (record == NULL) {
        bool needs_key = put->ignore_value || put->ignore_lease;
        coloured_printf(out, needs_key ? COLOUR_BAD : COLOUR_DIM,
                        needs_key ? "no such key, so this fails" : "new key");
        return;
    }
    bool has_lease = put->lease != 0 || line->lease_key.size > 0 || put->ignore_lease;
    if (record->lease != 0 && !has_lease) coloured_printf(out, COLOUR_BAD, "loses its lease, ");
    note_value(out, put->ignore_value ? "stays" : "was", record, values);
}

static bool is_delete(const struct txn_line *line)
{
    return line->operation != NULL &&
           line->operation->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
}

static const char *plural(int64_t count)
{
    return count == 1 ? "" : "s";
}

static void note_time_left(struct coloured *out, int64_t seconds)
{
    struct arena *arena = arena_new();
    coloured_printf(out, COLOUR_DIM, "%s, ", present_lease_left(seconds, arena));
    arena_free(arena);
}

void txn_preview_line(struct coloured *out, const struct txn_line *line, const struct value_options *values,
                      bool is_ascii)
{
    const struct txn_keys *keys = &line->keys;
    if (keys->state == TXN_KEYS_UNREAD || txn_line_lacks_compared_lease(line)) return;
    if (line->operation != NULL && line->lease.state == TXN_LEASE_MISSING)
        coloured_printf(out, COLOUR_BAD, "no such lease, ");
    if (line->operation != NULL && line->lease.state == TXN_LEASE_ALIVE)
        note_time_left(out, line->lease.left);
    if (keys->state == TXN_KEYS_UNREADABLE)
        coloured_printf(out, COLOUR_DIM, "? %s", keys->failure);
    else if (line->compare != NULL)
        note_comparison(out, line, values, is_ascii);
    else if (line->operation->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
        note_put(out, line, values);
    else if (line->range_end.size > 0)
        coloured_printf(out, is_delete(line) && keys->count > 0 ? COLOUR_DANGER : COLOUR_DIM, "%lld key%s",
                        (long long)keys->count, plural(keys->count));
    else if (keys->record == NULL)
        coloured_printf(out, COLOUR_DIM, "no such key");
    else
        note_value(out, is_delete(line) ? "1 key, was" : "is", keys->record, values);
}

/* ---- Warnings about lines that will fail or may surprise ---- */

static const char *permission_denial(const struct txn_draft *draft, const struct txn_line *line,
                                     struct arena *arena)
{
    return line->words.count > 0 ? txn_caution_denial(draft->access, line->compare, line->operation, arena)
                                 : NULL;
}

static bool is_get(const struct txn_line *line)
{
    return line->operation != NULL &&
           line->operation->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
}

static bool is_changed_above(const struct txn_line *lines, size_t index)
{
    const struct txn_line *line = &lines[index];
    for (size_t i = 0; i < index && i < DEFAULT_MAX_TXN_OPS; i++) {
        if (lines[i].operation == NULL || is_get(&lines[i])) continue;
        if (key_in_range(line->key, lines[i].key, lines[i].range_end) ||
            key_in_range(lines[i].key, line->key, line->range_end))
            return true;
    }
    return false;
}

static const char *caution_on_operation(const struct txn_draft *draft, struct txn_place place)
{
    const struct txn_line *line = txn_draft_line(draft, place);
    if (place.part == LINE_ELSE && place.line == 0 && draft->counts[LINE_IF] == 0)
        return "this part never runs, because there is no comparison that could fail";
    if (!is_get(line) && !is_delete(line)) return NULL;
    if (!key_in_range(line->key, line->key, line->range_end))
        return "this range is always empty: in byte order, its end is not after its start";
    if (is_get(line) && line->operation->request_range->revision > 0)
        return "the note shows the present, not the revision that this reads";
    if (is_changed_above(draft->lines[place.part], place.line))
        return "a line above changes this first; the note shows the state before that";

    bool is_missing = line->keys.state == TXN_KEYS_KNOWN && line->keys.record == NULL;
    bool is_folder =
        line->range_end.size == 0 && line->key.size > 0 && line->key.data[line->key.size - 1] == '/';
    return is_missing && is_folder ? "this means one key; --prefix selects all keys with that prefix" : NULL;
}

static const char *missing_lease_text(const struct txn_line *line, struct arena *arena)
{
    if (line->lease_key.size > 0)
        return arena_printf(arena, "there is no leased key %s", value_line_text(line->lease_key, arena));
    return arena_printf(arena, "the lease %s does not exist", present_lease_id(line->lease.id).text);
}

const char *txn_preview_caution(const struct txn_draft *draft, struct txn_place place, struct arena *arena)
{
    const struct txn_line *line = txn_draft_line(draft, place);
    if (line == NULL || line->words.count == 0) return NULL;
    const char *denial = permission_denial(draft, line, arena);
    if (denial != NULL) return arena_printf(arena, "permission denied: %s", denial);
    if (line->lease.state == TXN_LEASE_MISSING)
        return arena_printf(arena, "%s, so %s", missing_lease_text(line, arena),
                            line->compare != NULL && line->lease_key.size == 0 ? "no key has it"
                                                                               : "this fails");
    if (place.line == DEFAULT_MAX_TXN_OPS)
        return arena_printf(arena,
                            "a part with more than %d lines is refused, unless --max-txn-ops is raised",
                            DEFAULT_MAX_TXN_OPS);
    if (line->operation != NULL) return caution_on_operation(draft, place);
    return line->keys.state == TXN_KEYS_KNOWN
               ? txn_caution_unexpected_result(line->compare, line->keys.record)
               : NULL;
}

/* ---- The summary of the whole transaction ---- */

static const char *when_part_runs(const struct txn_draft *draft, enum line_part_name part)
{
    return part == LINE_ELSE ? " on failure" : draft->counts[LINE_IF] > 0 ? " on success" : "";
}

static void note_denial(struct coloured *out, const struct txn_draft *draft)
{
    struct arena *arena = arena_new();
    const char *denial = NULL;
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++)
        for (size_t i = 0; i < draft->counts[part] && denial == NULL; i++)
            denial = permission_denial(draft, &draft->lines[part][i], arena);
    if (denial != NULL)
        coloured_printf(out, COLOUR_BAD, "It will be refused, whichever part would run: %s. ", denial);
    arena_free(arena);
}

static void note_missing_lease(struct coloured *out, const struct txn_draft *draft, enum line_part_name part)
{
    for (size_t i = 0; i < draft->counts[part]; i++) {
        const struct txn_line *line = &draft->lines[part][i];
        bool needs_lease = line->operation != NULL || line->lease_key.size > 0;
        if (!needs_lease || line->lease.state != TXN_LEASE_MISSING) continue;

        /* A lease's key is looked up before the transaction is sent, whichever part would run. */
        const char *when = line->lease_key.size > 0 ? "" : when_part_runs(draft, part);
        struct arena *arena = arena_new();
        coloured_printf(out, COLOUR_BAD, "It will be refused%s: %s. ", when, missing_lease_text(line, arena));
        arena_free(arena);
        return;
    }
}

static void note_comparisons(struct coloured *out, const struct txn_draft *draft)
{
    size_t known = 0, failing = 0;
    for (size_t i = 0; i < draft->counts[LINE_IF]; i++) {
        const struct txn_line *line = &draft->lines[LINE_IF][i];
        if (txn_line_lacks_compared_lease(line)) continue;
        known += line->keys.state == TXN_KEYS_KNOWN;
        failing += line->keys.state == TXN_KEYS_KNOWN && !record_satisfies(line->keys.record, line->compare);
    }
    if (failing > 0)
        coloured_printf(out, COLOUR_BAD, "The comparisons fail now. ");
    else if (known > 0 && known == draft->counts[LINE_IF])
        coloured_printf(out, COLOUR_GOOD, "The comparisons hold now. ");
}

static void note_deletions(struct coloured *out, const struct txn_draft *draft, enum line_part_name part)
{
    size_t lines = 0, ranges = 0;
    int64_t count = 0;
    bool is_known = true;
    for (size_t i = 0; i < draft->counts[part]; i++) {
        const struct txn_line *line = &draft->lines[part][i];
        if (!is_delete(line)) continue;
        lines++;
        count += line->keys.count;
        ranges += line->range_end.size > 0;
        is_known = is_known && line->keys.state == TXN_KEYS_KNOWN &&
                   (line->range_end.size == 0 || !line->keys.is_due);
    }
    if (is_known && count == 0) return;
    const char *when = when_part_runs(draft, part);
    if (is_known) /* say "up to" if several deletions may overlap */
        coloured_printf(out, COLOUR_DANGER, "It deletes %s%lld key%s%s. ",
                        lines > 1 && ranges > 0 ? "up to " : "", (long long)count, plural(count), when);
    else
        coloured_printf(out, COLOUR_DANGER, "It deletes an unknown number of keys%s. ", when);
}

void txn_preview_draft(struct coloured *out, const struct txn_draft *draft)
{
    note_denial(out, draft);
    for (enum line_part_name part = LINE_IF; part < LINE_PARTS; part++) note_missing_lease(out, draft, part);
    note_comparisons(out, draft);
    note_deletions(out, draft, LINE_THEN);
    note_deletions(out, draft, LINE_ELSE);
}
