#include "server/options/changeable.h"

#include "api/message.h"
#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/quantity.h"
#include "base/secret.h"
#include "base/text.h"
#include "server/options/options_internal.h"

#include <inttypes.h>
#include <strings.h>

#define TEBIBYTE     (INT64_C(1) << 40)
#define DURATION_MAX (366 * DAY)

enum { QUOTA_MIN = 1 << 20, REVISIONS_MIN = 100 };

/* ---- parsing and setting values ---- */

static struct error *set_retention(struct options *options, const char *text, struct arena *arena)
{
    const char *amount = strchr(text, ':');
    int64_t number = 0;
    if (string_starts_with(text, "revision:")) {
        if (!text_parse_int64(amount + 1, 10, &number, NULL) || (number != 0 && number < REVISIONS_MIN))
            return error_new(
                ERROR_INVALID,
                "keep at least %d revisions, or 0 for all; for a time, add auto-compaction-mode=periodic",
                REVISIONS_MIN);
        options->auto_compaction_mode = "revision";
        options->auto_compaction_retention = amount + 1;
        return NULL;
    }

    if (!string_starts_with(text, "periodic:"))
        return error_new(ERROR_INVALID, "the mode must be periodic or revision");
    TRY(quantity_parse_duration(amount + 1, HOUR, &number));
    if (number != 0 && (number < SECOND || number > DURATION_MAX))
        return error_new(ERROR_INVALID, "keep 1s to 366d, or 0 for all; a plain number counts hours unless "
                                        "you add auto-compaction-mode=revision");
    options->auto_compaction_mode = "periodic";
    options->auto_compaction_retention = arena_printf(arena, "%" PRId64 "ns", number);
    return NULL;
}

static struct error *set_level(struct options *options, const char *text, struct arena *arena)
{
    static const char *const levels[] = {"debug", "info", "warn", "error"};
    (void)arena;
    for (size_t i = 0; i < ARRAY_COUNT(levels); i++) {
        if (strcasecmp(text, levels[i]) != 0) continue;
        options->log_level = levels[i];
        return NULL;
    }
    return error_new(ERROR_INVALID, "it must be debug, info, warn or error");
}

const struct changeable changeables[] = {
    {"quota-backend-bytes", .least = QUOTA_MIN, .most = TEBIBYTE,
     .allowed = "1MiB to 1TiB; a plain number counts bytes"},
    {"auto-compaction-retention", .unit = "auto-compaction-mode", .set = set_retention},
    {"log-level", .is_harmless = true, .set = set_level},
    {"auto-defrag-threshold", .most = 100, .allowed = "a number from 0 to 100"},
    {"auto-defrag-min-bytes", .most = TEBIBYTE, .allowed = "at most 1TiB"},
    {.name = "auto-defrag-window"},
    {"auto-disarm-nospace", .allowed = "true or false"},
    {"backup-interval", .least = MINUTE, .most = DURATION_MAX, .allowed = "1m to 366d",
     .needs_backups = true},
    {"backup-keep", .most = 10000, .allowed = "0 to 10000", .needs_backups = true},
    {"backup-keep-daily", .most = 10000, .allowed = "0 to 10000", .needs_backups = true},
    {"backup-keep-weekly", .most = 1000, .allowed = "0 to 1000", .needs_backups = true},
};

const struct changeable *changeable_find(const char *name)
{
    for (const struct changeable *each = changeables; each < changeables + CHANGEABLE_COUNT; each++)
        if (strcmp(each->name, name) == 0 || (each->unit != NULL && strcmp(each->unit, name) == 0))
            return each;
    return NULL;
}

struct error *changeable_refuse(const char *name)
{
    if (option_find(bytes_from_string(name)) == NULL)
        return error_new(ERROR_INVALID, "there is no setting \"%.64s\"; `config show --all` lists them",
                         name);
    return error_new(ERROR_INVALID,
                     "%s cannot be changed remotely: edit each member's configuration, run `etcd "
                     "--check-config`, and restart it",
                     name);
}

static struct error *set_by_type(struct options *options, const struct changeable *changeable,
                                 const char *text)
{
    const struct option *option = option_find(bytes_from_string(changeable->name));
    union option_value value = {0};
    bool is_valid = true;
    if (option->is_size)
        TRY(quantity_parse_size(text, &value.unsigned_integer));
    else if (option->type == OPTION_DURATION)
        TRY(quantity_parse_duration(text, 0, &value.integer));
    else if (option->type == OPTION_BOOL)
        is_valid = text_parse_bool(text, &value.boolean, NULL);
    else if (option->type == OPTION_STRING)
        value.string = text;
    else
        is_valid = text_parse_int64(text, 10, &value.integer, NULL);

    if (changeable->most > 0)
        is_valid &= value.integer >= changeable->least && value.integer <= changeable->most;
    if (!is_valid) return error_new(ERROR_INVALID, "it must be %s", changeable->allowed);
    option_store(options, option, value);
    return NULL;
}

struct error *changeable_set(struct options *options, const struct changeable *changeable, const char *text,
                             struct arena *arena)
{
    struct options changed = *options;
    if (strlen(text) >= CHANGEABLE_TEXT_MAX) return error_new(ERROR_INVALID, "the value is too long");
    if (changeable->needs_backups && *options->backup_dir == '\0')
        return error_new(ERROR_INVALID, "this member makes no backups; restart it with --backup-dir first");

    TRY(changeable->set != NULL ? changeable->set(&changed, text, arena)
                                : set_by_type(&changed, changeable, text));
    TRY(options_complete_changeable(&changed));
    *options = changed;
    return NULL;
}

struct error *changeable_check_quota(const struct options *options, uint64_t size)
{
    uint64_t quota = options_quota(options);
    if (quota == 0 || quota > size + size / 20) return NULL;
    return error_new(ERROR_INVALID,
                     "a quota of %" PRIu64 " bytes leaves no room for writes, since the database has %" PRIu64
                     "; choose a larger quota-backend-bytes, or compact and defragment first",
                     quota, size);
}

/* ---- formatting values ---- */

/* Loads the option's effective value, and returns that value's type. Where a flag has several ways to say the
 * same thing, such as a quota of 0 for the default, the value is normalized. */
static enum option_type load_effective_value(const struct options *options, const struct option *option,
                                             union option_value *value)
{
    option_load(options, option, value);
    switch (option->offset) {
    case offsetof(struct options, quota_backend_bytes):
        if (value->integer == 0) value->unsigned_integer = options_quota(options);
        return option->type;
    case offsetof(struct options, auto_compaction_mode):
        if (*value->string == '\0') value->string = option->initial;
        return option->type;
    case offsetof(struct options, auto_compaction_retention):
        value->integer = options->auto_compaction_period + options->auto_compaction_revisions;
        return options->auto_compaction_period > 0 ? OPTION_DURATION : OPTION_INT;
    default:
        return option->type;
    }
}

char *options_text(const struct options *options, const char *name, struct arena *arena)
{
    union option_value value;
    struct buf text = {0};
    switch (load_effective_value(options, option_find(bytes_from_string(name)), &value)) {
    case OPTION_BOOL:
        return arena_strdup(arena, value.boolean ? "true" : "false");
    case OPTION_UINT:
    case OPTION_UINT32:
        return arena_printf(arena, "%" PRIu64, value.unsigned_integer);
    case OPTION_INT:
        return arena_printf(arena, "%" PRId64, value.integer);
    case OPTION_DURATION:
        text_go_duration(&text, value.integer);
        return arena_take_text(arena, &text);
    default:
        return arena_strdup(arena, secret_mask_word(arena, arena_printf(arena, "--%s", name), value.string));
    }
}

char *changeable_text(const struct options *options, const struct changeable *changeable, struct arena *arena)
{
    char *value = options_text(options, changeable->name, arena);
    if (changeable->unit == NULL) return value;
    return arena_printf(arena, "%s:%s", options_text(options, changeable->unit, arena), value);
}

void options_list(const struct options *options, Cetcdpb__RulesResponse *list, struct arena *arena)
{
    static const Cetcdpb__SettingStatus__Source sources[] = {
        [OPTION_FROM_DEFAULT] = CETCDPB__SETTING_STATUS__SOURCE__DEFAULT,
        [OPTION_FROM_FLAG] = CETCDPB__SETTING_STATUS__SOURCE__FLAG,
        [OPTION_FROM_ENVIRONMENT] = CETCDPB__SETTING_STATUS__SOURCE__VARIABLE,
        [OPTION_FROM_FILE] = CETCDPB__SETTING_STATUS__SOURCE__FILE};
    for (size_t i = 0; i < option_count; i++) {
        const struct option *option = &option_table[i];
        if (option->use != OPTION_LIVE || !options_is_logged(option)) continue;
        Cetcdpb__SettingStatus *status = (void *)message_new(&cetcdpb__setting_status__descriptor, arena);
        status->name = arena_strdup(arena, option->name);
        status->value = options_text(options, option->name, arena);
        status->source = sources[options->given[i].source];
        status->changeable = changeable_find(option->name) != NULL;
        ARRAY_ADD_IN(arena, list->settings, list->n_settings, status);
    }
}
