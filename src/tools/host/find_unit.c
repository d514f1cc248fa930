/* Finds members in systemd's units, and in the usual files of settings. */
#include "tools/host/host_internal.h"

#include "base/array.h"
#include "base/cstring.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The folders that hold unit files. An earlier folder overrides a later one. */
static const char *const folders[] = {"/etc/systemd/system", "/run/systemd/system",
                                      "/usr/local/lib/systemd/system", "/usr/lib/systemd/system",
                                      "/lib/systemd/system"};

enum { FOLDERS = ARRAY_COUNT(folders) };

struct unit {
    struct host *host;
    struct arena *arena;
    const char *name, *prefix, *instance; /* such as "etcd@a.service", "etcd" and "a" */
    const char *command, *directory, *output, *errors, *user;
    /* Environment= and EnvironmentFile=; a "-" before a file makes it optional */
    struct words variables, files;
};

const char *host_own_name(const struct host *host, struct arena *arena)
{
    char name[HOST_NAME_MAX + 1] = "";
    struct words lines = host_read_lines(arena, host_path(host, arena, "/etc/hostname"));
    if (host->root[0] != 0 && lines.count > 0) return word_string(&lines, 0);
    (void)gethostname(name, sizeof(name) - 1);
    return arena_strdup(arena, name);
}

/* Returns the value of a systemd specifier such as %i, or NULL for an unknown letter. */
static const char *specifier(const struct unit *unit, char letter)
{
    const char *const fixed[][2] = {{"%", "%"},
                                    {"n", unit->name},
                                    {"p", unit->prefix},
                                    {"i", unit->instance},
                                    {"I", unit->instance},
                                    {"S", "/var/lib"},
                                    {"L", "/var/log"},
                                    {"E", "/etc"},
                                    {"t", "/run"}};
    for (size_t i = 0; i < ARRAY_COUNT(fixed); i++)
        if (fixed[i][0][0] == letter) return fixed[i][1];
    if (letter == 'd') return arena_printf(unit->arena, "/run/credentials/%s", unit->name);
    if (letter != 'H' && letter != 'l' && letter != 'N') return NULL;
    const char *text = letter == 'N' ? unit->name : host_own_name(unit->host, unit->arena);
    return arena_string(unit->arena, bytes_of(text, strcspn(text, letter == 'H' ? "" : ".")));
}

static const char *replace_specifiers(const struct unit *unit, const char *text)
{
    struct buf out = {0};
    for (; *text != 0; text++) {
        const char *value = *text == '%' ? specifier(unit, text[1]) : NULL;
        buf_append_bytes(&out, value != NULL ? bytes_from_string(value) : bytes_of(text, 1));
        if (value != NULL) text++;
    }
    return arena_take_text(unit->arena, &out);
}

/* Applies one line of the [Service] section. An empty value resets the setting. */
static void apply_assignment(struct unit *unit, const char *line)
{
    const char *equals = strchr(line, '=');
    if (equals == NULL) return;
    const char *key = arena_string(unit->arena, bytes_of(line, strcspn(line, "= \t")));
    const char *value = replace_specifiers(unit, equals + 1 + strspn(equals + 1, " \t"));

    if (strcmp(key, "ExecStart") == 0) unit->command = value + strspn(value, "-+!:");
    if (strcmp(key, "WorkingDirectory") == 0) unit->directory = value + strspn(value, "-");
    if (strcmp(key, "User") == 0) unit->user = value;
    if (strcmp(key, "StandardOutput") == 0) unit->output = value;
    if (strcmp(key, "StandardError") == 0) unit->errors = value;
    if (strcmp(key, "Environment") == 0 && value[0] == 0) unit->variables = (struct words){0};
    if (strcmp(key, "Environment") == 0)
        command_line_split(unit->arena, value, SYNTAX_WORDS, NULL, &unit->variables);
    if (strcmp(key, "EnvironmentFile") == 0 && value[0] == 0) unit->files = (struct words){0};
    if (strcmp(key, "EnvironmentFile") == 0 && value[0] != 0)
        words_add(&unit->files, unit->arena, bytes_from_string(value));
}

static void read_unit_file(struct unit *unit, const char *path)
{
    struct bytes text = host_read(unit->arena, path);
    if (text.data == NULL && strstr(unit->name, "etcd") != NULL) host_note_denied(unit->host, path);

    struct words lines = host_split(unit->arena, text, '\n');
    struct buf line = {0};
    bool is_service = false;

    for (size_t i = 0; i < lines.count; i++) {
        struct bytes part = lines.items[i];
        if (part.data[0] == '#' || part.data[0] == ';') continue;
        buf_append_bytes(&line, part);
        if (part.data[part.size - 1] == '\\') {
            line.data[line.size - 1] = ' ';
            /* End a continued line at the next section. systemd ends it at an empty line, but host_split has dropped
             * the empty lines. */
            bool is_last = i + 1 == lines.count || lines.items[i + 1].data[0] == '[';
            if (!is_last) continue;
        }
        if (line.data[0] == '[')
            is_service = string_starts_with(buf_string(&line), "[Service]");
        else if (is_service)
            apply_assignment(unit, buf_string(&line));
        buf_clear(&line);
    }
    buf_deinit(&line);
}

/* Returns the path of a unit's file, or NULL. A masked unit is a link to /dev/null, which hides later folders. */
static const char *find_unit_file(const struct unit *unit, const char *name)
{
    struct stat status;
    for (size_t i = 0; i < FOLDERS; i++) {
        const char *path = arena_printf(unit->arena, "%s%s/%s", unit->host->root, folders[i], name);
        if (stat(path, &status) == 0) return path;
    }
    return NULL;
}

/* Drop-ins apply in the order of their names. Of those with the same name, the first one found counts. */
static void read_drop_ins(struct unit *unit, const char *template)
{
    struct words all = {0};
    for (size_t i = 0; i < (size_t)2 * FOLDERS; i++) {
        const char *pattern =
            arena_printf(unit->arena, "%s/%s.d/*.conf", folders[i / 2], i % 2 == 0 ? unit->name : template);
        struct words found = host_glob(unit->host, unit->arena, pattern);
        for (size_t k = 0; k < found.count; k++) words_add(&all, unit->arena, found.items[k]);
    }

    for (const char *done = "";;) {
        const char *next = NULL;
        for (size_t i = 0; i < all.count; i++) {
            const char *name = path_base_name(word_string(&all, i));
            if (strcmp(name, done) > 0 && (next == NULL || strcmp(name, path_base_name(next)) < 0))
                next = word_string(&all, i);
        }
        if (next == NULL) return;
        read_unit_file(unit, next);
        done = path_base_name(next);
    }
}

/* Adds the variables of the unit's environment files. Returns a file that this user may not read, or "". */
static const char *read_environment_files(struct unit *unit)
{
    const char *denied = "";
    for (size_t i = 0; i < unit->files.count; i++) {
        const char *pattern = word_string(&unit->files, i);
        pattern += strspn(pattern, "-");
        const char *named = host_path(unit->host, unit->arena, pattern);
        struct words paths = host_glob(unit->host, unit->arena, pattern);
        if (access(named, R_OK) != 0 && errno == EACCES) denied = named;
        for (size_t k = 0; k < paths.count; k++) {
            const char *text = host_read_text(unit->arena, word_string(&paths, k));
            command_line_read_variables(unit->arena, text, &unit->variables);
        }
    }
    return denied;
}

/* Returns a required EnvironmentFile that is missing, or NULL. systemd does not start such a unit. */
static const char *find_missing_file(const struct unit *unit)
{
    for (size_t i = 0; i < unit->files.count; i++) {
        const char *pattern = word_string(&unit->files, i);
        if (pattern[0] != '/' || strchr(pattern, '%') != NULL)
            continue; /* optional, or an unknown specifier */
        const char *path = host_path(unit->host, unit->arena, pattern);
        if (host_glob(unit->host, unit->arena, pattern).count == 0 && access(path, F_OK) != 0 &&
            errno != EACCES)
            return path;
    }
    return NULL;
}

/* Reads the unit of this name with its drop-ins. Returns the path of its file, or NULL. */
static const char *load(struct unit *unit, struct host *host, struct arena *arena, const char *name)
{
    const char *at_sign = strchr(name, '@'), *extension = strrchr(name, '.');
    if (extension == NULL || (at_sign != NULL && at_sign + 1 >= extension)) return NULL;
    *unit = (struct unit){
        .host = host, .arena = arena, .name = name, .command = "", .directory = "/", .output = ""};
    unit->prefix = arena_string(arena, bytes_between(name, at_sign != NULL ? at_sign : extension));
    unit->instance = at_sign == NULL ? "" : arena_string(arena, bytes_between(at_sign + 1, extension));

    const char *template = at_sign == NULL ? name : arena_printf(arena, "%s@.service", unit->prefix);
    const char *path = find_unit_file(unit, name);
    if (path == NULL) path = find_unit_file(unit, template);
    if (path == NULL) return NULL;
    read_unit_file(unit, path);
    read_drop_ins(unit, template);
    return path;
}

static void set_unit_and_log(const struct unit *unit, struct host_member *member)
{
    const char *errors =
        unit->errors == NULL || strcmp(unit->errors, "inherit") == 0 ? unit->output : unit->errors;
    if (strstr(errors, ":/") != NULL)
        member->output_file = member->unit_output =
            host_path(unit->host, member->arena, strchr(errors, ':') + 1);
    member->unit = arena_strdup(member->arena, unit->name);
}

void host_find_service(struct host *host, struct arena *arena, const char *start, const char *role,
                       struct launch *launch, struct host_member *member)
{
    for (size_t i = 0; i < FOLDERS; i++) {
        struct words paths = host_glob(host, arena, arena_printf(arena, "%s/%s*.service", folders[i], start));
        for (size_t k = 0; k < paths.count; k++) {
            struct unit unit;
            struct words command = {0};
            if (load(&unit, host, arena, path_base_name(word_string(&paths, k))) == NULL) continue;
            (void)read_environment_files(&unit);
            command_line_split(arena, unit.command, SYNTAX_SYSTEMD, &unit.variables, &command);
            if (command.count == 0 || (role != NULL && !host_has_word(&command, role))) continue;

            *launch = (struct launch){.arguments = command, .variables = unit.variables};
            set_unit_and_log(&unit, member);
            return;
        }
    }
}

bool host_read_unit(struct host *host, struct arena *arena, const char *name, struct launch *launch,
                    struct host_member *member)
{
    struct unit unit;
    const char *path = load(&unit, host, arena, name);
    if (path == NULL) return false;

    /* Do not read the environment files of unrelated services. */
    bool is_named = strcmp(unit.prefix, "etcd") == 0 && unit.command[0] != 0;
    if (!is_named && strstr(unit.command, "etcd") == NULL) return false;

    const char *denied = read_environment_files(&unit), *missing = find_missing_file(&unit);
    struct words command = {0};
    command_line_split(arena, unit.command, SYNTAX_SYSTEMD, &unit.variables, &command);

    /* Parse the command twice: the files that it sources may define variables that its later words use. */
    *launch = (struct launch){.variables = unit.variables};
    if (launch_parse_command(launch, arena, &command) || is_named) {
        unit.files = launch->variable_files;
        if (denied[0] == 0) denied = read_environment_files(&unit);
    }
    *launch = (struct launch){.variables = unit.variables, .directory = unit.directory};
    /* A unit named etcd counts even if it runs a script, since the script passes the variables on. */
    if (!launch_parse_command(launch, arena, &command) && !is_named) return false;

    set_unit_and_log(&unit, member);
    member->origin = arena_strdup(member->arena, path);
    if (unit.user != NULL && !launch->is_contained) member->run_as = arena_strdup(member->arena, unit.user);
    member->denied = arena_strdup(member->arena, denied);
    if (missing != NULL)
        member->config_error = arena_printf(member->arena, "the EnvironmentFile %s is missing", missing);
    return true;
}

static void scan_units(struct host *host, struct arena *arena, const char *pattern, struct words *seen)
{
    struct words paths = host_glob(host, arena, pattern);
    for (size_t i = 0; i < paths.count; i++) {
        const char *target = host_read_link(arena, word_string(&paths, i));
        const char *name = path_base_name(word_string(&paths, i));
        /* A symbolic link may be an alias, so use the name of its target. */
        if (target[0] != 0 && strchr(name, '@') == NULL) name = path_base_name(target);
        if (host_has_word(seen, name)) continue;
        words_add(seen, arena, bytes_from_string(name));

        struct launch launch;
        struct host_member member = launch_new_member("");
        if (host_read_unit(host, arena, name, &launch, &member))
            host_add(host, &launch, &member);
        else
            arena_free(member.arena);
    }
}

/* Reads the units with "etcd" in their name, and all units in /etc/systemd/system, because the administrator's own
 * units may have any name. */
void host_find_units(struct host *host, struct arena *arena)
{
    struct words seen = {0};
    scan_units(host, arena, "/etc/systemd/system/*.wants/*etcd*.service", &seen);
    for (size_t i = 0; i < FOLDERS; i++)
        scan_units(host, arena, arena_printf(arena, "%s/%s.service", folders[i], i == 0 ? "*" : "*etcd*"),
                   &seen);
}

/* ---- Configuration files in the usual places ---- */

static void add_config_file(struct host *host, struct arena *arena, const char *path)
{
    struct launch launch = {.directory = "/"};
    struct host_member member = launch_new_member(path);
    const char *flag = arena_printf(arena, "--config-file=%s", path + strlen(host->root));
    words_add(&launch.arguments, arena, bytes_from_string(flag));
    host_add(host, &launch, &member);
}

/* Adds the member that a YAML or environment file describes, if the file sets a typical option of a server. */
static void scan_file(struct host *host, struct arena *arena, const char *path, bool is_yaml)
{
    struct bytes text = host_read(arena, path);
    if (text.data == NULL) {
        host_note_denied(host, path);
    } else if (is_yaml) {
        const struct document_value *file = host_read_yaml(arena, host_open(path));
        if (host_yaml_entry(file, "listen-client-urls") != NULL || host_yaml_entry(file, "data-dir") != NULL)
            add_config_file(host, arena, path);
    } else {
        struct launch launch = {.directory = "/"};
        command_line_read_variables(arena, (const char *)text.data, &launch.variables);
        if (command_line_variable(&launch.variables, "ETCD_LISTEN_CLIENT_URLS") == NULL) return;
        struct host_member member = launch_new_member(path);
        host_add(host, &launch, &member);
    }
}

void host_find_files(struct host *host, struct arena *arena)
{
    static const char *const patterns[] = {"/etc/etcd/*.yml",   "/etc/etcd/*.yaml",    "/etc/etcd.y*ml",
                                           "/etc/default/etcd", "/etc/etcd/etcd.conf", "/etc/etcd.env"};
    const char *folder = host_path(host, arena, "/etc/etcd"), *broken = NULL;
    if (access(folder, R_OK | X_OK) != 0) host_note_denied(host, folder);
    for (size_t i = 0; i < ARRAY_COUNT(patterns); i++) {
        struct words paths = host_glob(host, arena, patterns[i]);
        for (size_t k = 0; k < paths.count; k++) {
            const char *path = word_string(&paths, k);
            bool is_yaml = strstr(patterns[i], ".y") != NULL;
            scan_file(host, arena, path, is_yaml);
            if (is_yaml && broken == NULL && host_config_error(arena, path, host_open(path))[0] != 0)
                broken = path;
        }
    }
    /* A broken file matters only if no member was found; otherwise it is a leftover. */
    if (host->count == 0 && broken != NULL) add_config_file(host, arena, broken);
}
