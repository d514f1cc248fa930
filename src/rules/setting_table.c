#include "rules/setting_table.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/escape.h"
#include "base/number.h"
#include "base/text.h"

enum { SETTINGS_MAX = 1000 };

const Cetcdpb__SettingStatus *setting_find(const Cetcdpb__RulesResponse *response, const char *name)
{
    for (size_t i = 0; i < response->n_settings && i < SETTINGS_MAX; i++)
        if (strcmp(response->settings[i]->name, name) == 0) return response->settings[i];
    return NULL;
}

static void add_row(struct setting_table *table, const Cetcdpb__SettingStatus *first, void *const *responses,
                    size_t count, struct arena *arena)
{
    for (size_t i = 0; i < table->count; i++)
        if (strcmp(table->rows[i].name, first->name) == 0) return;

    struct setting_row row = {.name = first->name,
                              .cells = arena_alloc(arena, count * sizeof(void *)),
                              .is_changeable = first->changeable};
    for (size_t i = 0; i < count; i++) {
        const Cetcdpb__SettingStatus *cell = row.cells[i] = setting_find(responses[i], row.name);
        if (cell == NULL) continue;
        row.differs |= strcmp(cell->value, first->value) != 0;
        row.is_notable |=
            row.differs || cell->source != CETCDPB__SETTING_STATUS__SOURCE__DEFAULT || *cell->ignored != '\0';
    }
    ARRAY_ADD_IN(arena, table->rows, table->count, row);
}

struct setting_table setting_table_of(void *const *responses, size_t count, struct arena *arena)
{
    struct setting_table table = {0};
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < count; i++) {
            const Cetcdpb__RulesResponse *response = responses[i];
            for (size_t k = 0; k < response->n_settings && k < SETTINGS_MAX; k++)
                if (pass == 1 || response->settings[k]->changeable)
                    add_row(&table, response->settings[k], responses, count, arena);
        }
    }
    return table;
}

const char *setting_source_name(const Cetcdpb__SettingStatus *status)
{
    static const char *const names[] = {"default", "flag", "variable", "file", "override", "observed"};
    return (size_t)status->source < ARRAY_COUNT(names) ? names[status->source] : "unknown";
}

const char *setting_cell_text(const Cetcdpb__SettingStatus *status, struct arena *arena)
{
    struct buf text = {0};
    if (status == NULL) return "?";
    escape_line(&text, bytes_from_string(*status->value == '\0' ? "\"\"" : status->value));
    buf_printf(&text, " (%s", setting_source_name(status));
    if (status->milliseconds_left > 0) {
        buf_append_string(&text, ", ");
        text_go_duration(&text,
                         min_int64((int64_t)((status->milliseconds_left + 999) / 1000), INT64_MAX / SECOND) *
                             SECOND);
        buf_append_string(&text, " left");
    }
    buf_append_byte(&text, ')');
    return arena_take_text(arena, &text);
}
