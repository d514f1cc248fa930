#include "server/settings/overrides.h"

#include "base/cstring.h"
#include "base/log_code.h"
#include "base/memory.h"
#include "net/loop.h"
#include "rules/register_names.h"
#include "server/log/logging.h"
#include "server/options/changeable.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>

enum { MARKS_MAX = 32 }; /* the most marks kept for each setting, since removed members leave theirs behind */

/* The override of one setting. There is one for each row of `changeables`. */
struct override {
    const char *text;    /* the overriding value; NULL: the member's own value applies */
    const char *ignored; /* why an existing override is ignored, or NULL */
    struct register_edit edit;
    int64_t expires_at;
};

struct overrides {
    const struct options *own;
    const struct logger *logger;
    uint64_t member_id;
    struct arena *arena; /* for the rows' texts */
    struct override rows[CHANGEABLE_COUNT];
    struct register_edit logged[CHANGEABLE_COUNT];

    pthread_mutex_t lock;
    struct options current;
};

struct overrides *overrides_new(const struct options *own, const struct logger *logger)
{
    struct overrides *overrides = mem_zalloc(1, sizeof(*overrides));
    *overrides = (struct overrides){.own = own, .logger = logger, .arena = arena_new(), .current = *own};
    pthread_mutex_init(&overrides->lock, NULL);
    return overrides;
}

void overrides_free(struct overrides *overrides)
{
    pthread_mutex_destroy(&overrides->lock);
    arena_free(overrides->arena);
    free(overrides);
}

struct options overrides_current(struct overrides *overrides)
{
    pthread_mutex_lock(&overrides->lock);
    struct options current = overrides->current;
    pthread_mutex_unlock(&overrides->lock);
    return current;
}

static const char *register_name(const struct changeable *changeable, struct arena *arena)
{
    return arena_printf(arena, REGISTER_OF_SETTING "%s", changeable->name);
}

/* Returns `own` with the overrides in `rows` applied. Errors are ignored, because the rows have been
 * checked. */
static struct options options_with(const struct options *own, const struct override *rows,
                                   struct arena *arena)
{
    struct options options = *own;
    for (size_t i = 0; i < CHANGEABLE_COUNT; i++)
        if (rows[i].text != NULL) error_free(changeable_set(&options, &changeables[i], rows[i].text, arena));
    return options;
}

/* ---- edits of the members' own configurations ---- */

#define MARK_PREFIX REGISTER_OF_EDIT "%s/"

static const char *own_mark(const struct overrides *overrides, const struct changeable *changeable)
{
    return arena_printf(overrides->arena, MARK_PREFIX "%" PRIx64, changeable->name, overrides->member_id);
}

/* Removes a setting's oldest marks until at most `kept` are left. A mark records that a member's own
 * configuration of the setting was edited (overrides.h). */
static void trim_marks(struct registers *registers, const struct changeable *changeable, size_t kept,
                       struct arena *arena)
{
    const char *prefix = arena_printf(arena, MARK_PREFIX, changeable->name);
    for (;;) {
        const struct register_value *oldest = NULL;
        size_t count = 0;
        for (size_t i = 0; i < registers->count; i++) {
            const struct register_value *value = &registers->values[i];
            if (!string_starts_with(value->name, prefix)) continue;
            if (oldest == NULL || value->edit.number < oldest->edit.number) oldest = value;
            count++;
        }
        if (oldest == NULL || count <= kept) return;
        registers_remove(registers, arena_strdup(arena, oldest->name));
    }
}

void overrides_mark_edits(struct overrides *overrides, struct registers *registers, uint64_t member_id)
{
    struct arena *arena = overrides->arena;
    const char *before = buf_string(&registers->note);
    struct buf note = {0};
    overrides->member_id = member_id;
    for (const struct changeable *each = changeables; each < changeables + CHANGEABLE_COUNT; each++) {
        const char *flag = arena_printf(arena, "--%s=", each->name);
        const char *line = arena_printf(arena, "%s%s\n", flag, changeable_text(overrides->own, each, arena));
        buf_append_string(&note, line);

        const char *earlier = strstr(before, flag);
        if (earlier == NULL || string_starts_with(earlier, line)) continue;
        registers_set(registers, own_mark(overrides, each), BYTES_LITERAL(""), 0, 0);
        trim_marks(registers, each, MARKS_MAX, arena);
    }
    registers_set_note(registers, arena_take_text(arena, &note));
}

/* ---- reading and applying overrides ---- */

static struct override read_row(const struct overrides *overrides, const struct changeable *changeable,
                                const struct registers *registers)
{
    struct arena *arena = overrides->arena;
    const struct register_value *value = registers_find(registers, register_name(changeable, arena));
    if (value == NULL) return (struct override){0};

    struct override row = {.edit = value->edit, .expires_at = value->expires_at};
    struct options trial = *overrides->own;
    const char *text = arena_string(arena, buf_bytes(&value->value));
    struct error *error = changeable_set(&trial, changeable, text, arena);
    if (error != NULL)
        row.ignored = arena_strdup(arena, error->text);
    else if (registers_find(registers, own_mark(overrides, changeable)) == NULL)
        row.text = text;
    else if (strcmp(text, changeable_text(overrides->own, changeable, arena)) != 0)
        row.ignored =
            arena_printf(arena, "its own configuration was edited, and wins over the override to %s", text);
    error_free(error);
    return row;
}

void overrides_read(struct overrides *overrides, const struct registers *registers)
{
    arena_free(overrides->arena);
    overrides->arena = arena_new();
    for (size_t i = 0; i < CHANGEABLE_COUNT; i++)
        overrides->rows[i] = read_row(overrides, &changeables[i], registers);
}

void overrides_read_provisional(struct overrides *overrides, const struct registers *provisional)
{
    for (size_t i = 0; i < CHANGEABLE_COUNT; i++) {
        const struct override row = read_row(overrides, &changeables[i], provisional);
        if (changeables[i].is_harmless)
            overrides->rows[i] = row;
        else if (!register_edit_equal(row.edit, overrides->rows[i].edit))
            overrides->rows[i].ignored = "the change takes effect when this member reaches a quorum";
    }
}

static void log_row(const struct overrides *overrides, const struct changeable *changeable,
                    const struct override *row)
{
    const char *configured = changeable_text(overrides->own, changeable, overrides->arena);
    const struct log_field name = LOG_STRING("name", changeable->name),
                           own = LOG_STRING("configured", configured);
    if (row->ignored != NULL)
        log_warn(overrides->logger, "ignored the override of a setting", name, own,
                 LOG_STRING("reason", row->ignored));
    else if (row->text != NULL)
        log_info(overrides->logger, "a setting is overridden", name, own, LOG_STRING("value", row->text),
                 LOG_CODE(OVERRIDE));
    else
        log_info(overrides->logger, "a setting is no longer overridden", name, own, LOG_CODE(OVERRIDE));
}

void overrides_apply(struct overrides *overrides)
{
    const struct options *own = overrides->own;
    for (size_t i = 0; i < CHANGEABLE_COUNT; i++) {
        const struct override *row = &overrides->rows[i];
        if (!register_edit_equal(row->edit, overrides->logged[i])) log_row(overrides, &changeables[i], row);
        overrides->logged[i] = row->edit;
    }

    struct options current = options_with(own, overrides->rows, overrides->arena);
    enum log_level level;
    if (logging_parse_level(current.log_level, &level)) logging_set_level(level);

    /* Put back the member's own strings: overridden ones are in the arena, and other threads keep their copy
     * of the options for longer than that lasts. */
    current.log_level = own->log_level;
    current.auto_compaction_mode = own->auto_compaction_mode;
    current.auto_compaction_retention = own->auto_compaction_retention;
    current.auto_defrag_window = own->auto_defrag_window;
    pthread_mutex_lock(&overrides->lock);
    overrides->current = current;
    pthread_mutex_unlock(&overrides->lock);
}

/* ---- requests ---- */

/* Requested changes of settings, and the overrides and options that would result. */
struct plan {
    Cetcdpb__SettingChange *const *changes;
    size_t count;
    struct arena *arena;
    struct override rows[CHANGEABLE_COUNT];
    struct options options;
};

static const char *planned_value(const struct plan *plan, const char *name)
{
    for (size_t i = 0; i < plan->count; i++)
        if (!plan->changes[i]->reset && strcmp(plan->changes[i]->name, name) == 0)
            return plan->changes[i]->value;
    return NULL;
}

static struct error *plan_change(struct plan *plan, const Cetcdpb__SettingChange *change)
{
    const struct changeable *changeable = changeable_find(change->name);
    if (changeable == NULL) return changeable_refuse(change->name);
    struct override *row = &plan->rows[changeable - changeables];
    *row = (struct override){.expires_at = REGISTERS_NEVER};
    if (change->reset) return NULL;

    if (strcmp(planned_value(plan, change->name), change->value) != 0)
        return error_new(ERROR_INVALID, "%s is given twice", change->name);
    const char *value = planned_value(plan, changeable->name), *text = value;
    if (value == NULL)
        return error_new(ERROR_INVALID, "%s changes what %s means; set both together", change->name,
                         changeable->name);
    if (changeable->unit != NULL) {
        const char *unit = planned_value(plan, changeable->unit);
        if (unit == NULL) unit = options_text(&plan->options, changeable->unit, plan->arena);
        text = arena_printf(plan->arena, "%s:%s", unit, value);
    }

    struct error *error = changeable_set(&plan->options, changeable, text, plan->arena);
    if (error != NULL) return error_wrap(error, "%s=%.64s", changeable->name, value);
    row->text = changeable_text(&plan->options, changeable, plan->arena);
    return NULL;
}

static struct error *make_plan(struct plan *plan, const struct overrides *overrides, uint64_t size)
{
    if (plan->count > (size_t)2 * CHANGEABLE_COUNT)
        return error_new(ERROR_LIMIT, "too many changes; name each setting once");
    memcpy(plan->rows, overrides->rows, sizeof(plan->rows));
    plan->options = options_with(overrides->own, plan->rows, plan->arena);
    uint64_t quota = options_quota(&plan->options);

    for (size_t i = 0; i < plan->count; i++) TRY(plan_change(plan, plan->changes[i]));
    plan->options = options_with(overrides->own, plan->rows, plan->arena);
    return options_quota(&plan->options) == quota ? NULL : changeable_check_quota(&plan->options, size);
}

struct error *overrides_set(const struct overrides *overrides, const Cetcdpb__SettingSetRequest *request,
                            uint64_t size, struct registers *registers, struct arena *arena)
{
    struct plan plan = {.changes = request->changes, .count = request->n_changes, .arena = arena};
    TRY(make_plan(&plan, overrides, size));
    for (size_t i = 0; i < plan.count; i++) {
        const struct changeable *changeable = changeable_find(plan.changes[i]->name);
        const char *name = register_name(changeable, arena), *text = plan.rows[changeable - changeables].text;
        registers_remove(registers, name);
        if (text == NULL) continue;
        registers_set(registers, name, bytes_from_string(text), request->milliseconds, clock_monotonic());
        trim_marks(registers, changeable, 0, arena);
    }
    return NULL;
}

struct error *overrides_list(const struct overrides *overrides, const Cetcdpb__SettingListRequest *request,
                             uint64_t size, Cetcdpb__RulesResponse *list, struct arena *arena)
{
    struct plan plan = {.changes = request->supposed, .count = request->n_supposed, .arena = arena};
    TRY(make_plan(&plan, overrides, size));
    options_list(&plan.options, list, arena);
    for (size_t i = 0; i < list->n_settings; i++) {
        Cetcdpb__SettingStatus *status = list->settings[i];
        if (!status->changeable) continue;
        const struct override *row = &plan.rows[changeable_find(status->name) - changeables];
        if (row->ignored != NULL) status->ignored = arena_strdup(arena, row->ignored);
        if (row->text == NULL) continue;

        status->source = CETCDPB__SETTING_STATUS__SOURCE__OVERRIDE;
        status->configured = options_text(overrides->own, status->name, arena);
        status->milliseconds_left = registers_milliseconds_left(row->expires_at, clock_monotonic());
    }
    return NULL;
}
