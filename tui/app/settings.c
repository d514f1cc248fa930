#include "tui/app/settings.h"

#include "base/array.h"
#include "base/buf.h"
#include "base/cstring.h"
#include "base/memory.h"
#include "fs/output_file.h"
#include "tui/app/plain_text.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static size_t find(const struct settings *settings, const char *name)
{
    size_t at = 0;
    while (at < settings->count && strcmp(settings->items[at].name, name) != 0) at++;
    return at;
}

const char *settings_get(const struct settings *settings, const char *name)
{
    size_t at = find(settings, name);
    return at == settings->count ? NULL : settings->items[at].value;
}

void settings_set(struct settings *settings, const char *name, const char *value)
{
    size_t at = find(settings, name);
    char *copy = value == NULL ? NULL : mem_strdup(value);
    for (char *end = copy; end != NULL && (end = strpbrk(end, "\r\n")) != NULL;) *end = ' ';
    if (at < settings->count) {
        free(settings->items[at].value);
        settings->items[at].value = copy;
        if (copy != NULL) return;
        free(settings->items[at].name);
        settings->items[at] = settings->items[--settings->count];
    } else if (copy != NULL && at < SETTINGS_MAX) {
        settings->items[at].name = mem_strdup(name);
        settings->items[at].value = copy;
        settings->count++;
    } else {
        free(copy);
    }
}

/* ---- The file ---- */

static struct bytes trim(struct bytes text)
{
    return bytes_trim_end(bytes_trim_start(text, " \t"), " \t\r");
}

void settings_note_problem(struct settings *settings, const char *format, ...)
{
    if (settings->problem != NULL) return;
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_append_string(&text, "settings: ");
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    if (settings->path != NULL) buf_printf(&text, " (%s)", settings->path);
    settings->problem = (char *)buf_take(&text, NULL);
}

/* Strips the surrounding quotes or a trailing # comment from a value. */
static struct bytes bare_value(struct bytes value)
{
    bool is_quoted = value.size > 1 && (value.data[0] == '"' || value.data[0] == '\'');
    const uint8_t *end = is_quoted ? memchr(value.data + 1, value.data[0], value.size - 1) : NULL;
    if (end != NULL) return bytes_of(value.data + 1, (size_t)(end - value.data) - 1);
    end = bytes_find_byte(value, '#');
    return end == NULL ? value : trim(bytes_of(value.data, (size_t)(end - value.data)));
}

static void replace_part(struct buf *text, size_t at, const char *old, const char *new)
{
    char *rest = mem_strdup(buf_string(text) + at + strlen(old));
    text->size = at;
    buf_printf(text, "%s%s", new, rest);
    free(rest);
}

/* Earlier releases wrote other names for some views and columns. */
static void upgrade_setting(struct buf *name, struct buf *value)
{
    static const struct {
        const char *old, *new;
    } views[] = {{"settings.", "config."},
                 {"limits.", "rules."},
                 {"sizes.", "du."},
                 {"watches.", "watchers."}};
    static const struct {
        const char *view, *old, *new;
    } columns[] = {{"leases.", "GRANTED", "TTL"},
                   {"leases.", "FIRST KEY", "KEY OR HOLDER"},
                   {"members.", "PEER", "ADDRESS"},
                   {"members.", "OF QUOTA", "%QUOTA"},
                   {"database.", "%", "USED"}};

    for (size_t i = 0; i < ARRAY_COUNT(views); i++)
        if (string_starts_with(buf_string(name), views[i].old))
            replace_part(name, 0, views[i].old, views[i].new);

    for (size_t i = 0; i < ARRAY_COUNT(columns); i++) {
        const char *text = buf_string(value), *found = strcasestr(text, columns[i].old);
        if (found != NULL && string_starts_with(buf_string(name), columns[i].view))
            replace_part(value, (size_t)(found - text), columns[i].old, columns[i].new);
    }
}

/* Returns whether an earlier release wrote this setting for a view or a column that has no successor. */
static bool is_obsolete(const char *name, const char *value)
{
    static const char *const watchers_columns[] = {"MEMBER", "STREAMS", "SLOW", "PENDING", "EVENTS/s"};

    if (string_starts_with(name, "streams.") || string_starts_with(name, "deleted.")) return true;
    if (!string_starts_with(name, "watchers.")) return false;
    for (size_t i = 0; i < ARRAY_COUNT(watchers_columns); i++)
        if (strcasestr(value, watchers_columns[i]) != NULL) return true;
    return false;
}

static void read_line(struct settings *settings, struct bytes line)
{
    line = trim(line);
    if (line.size == 0 || line.data[0] == '#' || line.data[0] == ';') return;
    size_t size = 0;
    while (size < line.size && line.data[size] != '=' && line.data[size] != ':') size++;
    if (size == 0 || size == line.size) {
        settings_note_problem(settings, "\"%.*s\" is not NAME = VALUE", (int)line.size, line.data);
        return;
    }
    struct buf name = {0}, value = {0};
    buf_append_bytes(&name, trim(bytes_of(line.data, size)));
    for (size_t i = 0; i < name.size; i++) name.data[i] = (uint8_t)tolower(name.data[i]);
    buf_append_bytes(&value, bare_value(trim(bytes_of(line.data + size + 1, line.size - size - 1))));
    upgrade_setting(&name, &value);
    if (find(settings, buf_string(&name)) == SETTINGS_MAX)
        settings_note_problem(settings, "there are more than %d", SETTINGS_MAX);
    else if (!is_obsolete(buf_string(&name), buf_string(&value)))
        settings_set(settings, buf_string(&name), buf_string(&value));
    buf_deinit(&name);
    buf_deinit(&value);
}

void settings_read(struct settings *settings, struct bytes text)
{
    while (text.size > 0) read_line(settings, bytes_split(&text, '\n'));
}

static char *settings_file_path(void)
{
    const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    if (config != NULL && config[0] == '/') return mem_printf("%s/etcdtop/settings", config);
    return home == NULL || home[0] != '/' ? NULL : mem_printf("%s/.config/etcdtop/settings", home);
}

void settings_load(struct settings *settings)
{
    settings->path = settings_file_path();
    if (settings->path == NULL) return;
    struct buf text = {0};
    struct error *error = access(settings->path, F_OK) == 0 ? plain_text_read(settings->path, &text) : NULL;
    if (error != NULL) settings->problem = mem_printf("settings: %s", error->text);
    error_free(error);
    settings_read(settings, buf_bytes(&text));
    settings->is_partial = settings->problem != NULL;
    buf_deinit(&text);
}

struct error *settings_save(const struct settings *settings)
{
    if (settings->path == NULL)
        return error_new(ERROR_IO, "HOME is not set, so the settings cannot be saved");
    if (settings->is_partial)
        return error_new(ERROR_INVALID,
                         "not saved, because the file was not read whole: correct or remove %s",
                         settings->path);

    output_file_make_folders(settings->path);
    struct output_file file;
    struct error *error = output_file_open(&file, settings->path, 0);
    for (size_t i = 0; error == NULL && i < settings->count; i++) {
        const char *value = settings->items[i].value;
        const char *quote = strchr(value, '#') != NULL ? "\"" : ""; /* an unquoted # would begin a comment */
        fprintf(file.stream, "%s = %s%s%s\n", settings->items[i].name, quote, value, quote);
    }
    if (error == NULL) error = output_file_close(&file, NULL);
    return error == NULL ? NULL : error_wrap(error, "the settings cannot be saved in %s", settings->path);
}

void settings_deinit(struct settings *settings)
{
    for (size_t i = 0; i < settings->count; i++) {
        free(settings->items[i].name);
        free(settings->items[i].value);
    }
    free(settings->path);
    free(settings->problem);
    *settings = (struct settings){.count = 0};
}
