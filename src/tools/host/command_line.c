/* Finds the etcd server in a command. */
#include "base/cstring.h"
#include "tools/host/host_internal.h"

#include <ctype.h>

/* Matches "etcd", also with a version behind it, or a short --program-prefix such as "c-" before it. */
bool host_is_server(const char *program)
{
    const char *name = path_base_name(program), *at = strstr(name, "etcd");
    if (at == NULL || at - name > 2) return false;
    at += strlen("etcd");
    at += strspn(at, "-_:");
    return at[0] == 0 || isdigit((unsigned char)at[at[0] == 'v']) || strcmp(at, "latest") == 0;
}

static struct words words_after(const struct words *words, size_t index)
{
    return (struct words){words->items + index + 1, words->count - index - 1};
}

static void add_volume(struct launch *launch, struct arena *arena, const char *volume)
{
    struct words parts = host_split(arena, bytes_from_string(volume), ':');
    if (parts.count < 2) return;
    words_add(&launch->mounts, arena, parts.items[1]);
    words_add(&launch->mounts, arena, parts.items[0].data[0] == '/' ? parts.items[0] : BYTES_EMPTY);
}

/* Handles "type=bind,source=/a,target=/b". */
static void add_mount(struct launch *launch, struct arena *arena, const char *mount)
{
    const char *source = "", *target = "";
    struct words fields = host_split(arena, bytes_from_string(mount), ',');
    for (size_t i = 0; i < fields.count; i++) {
        struct words pair = host_split(arena, fields.items[i], '=');
        if (pair.count != 2) continue;
        if (comma_list_has("source,src", word_string(&pair, 0))) source = word_string(&pair, 1);
        if (comma_list_has("target,destination,dst", word_string(&pair, 0))) target = word_string(&pair, 1);
    }
    add_volume(launch, arena, arena_printf(arena, "%s:%s", source, target));
}

/* Handles `docker run [OPTIONS] IMAGE [PROGRAM] ARGUMENTS`. */
static bool parse_container(struct launch *launch, struct arena *arena, const struct words *command)
{
    static const char switches[] = "--rm,-d,--detach,-i,-t,-it,--privileged,--replace,--init,--read-only";
    size_t at = 2;
    if (command->count < 3 || strcmp(word_string(command, 1), "run") != 0) return false;

    for (; at < command->count && word_string(command, at)[0] == '-'; at++) {
        const char *option = word_string(command, at), *value = strchr(option, '=');
        if (comma_list_has(switches, option)) continue;
        /* An option followed by another option takes no value. A negative number is a value, though. */
        const char *next = at + 1 < command->count ? word_string(command, at + 1) : "";
        if (value == NULL && next[0] == '-' && !isdigit((unsigned char)next[1])) continue;
        if (value == NULL && ++at == command->count) return false;
        value = value != NULL ? value + 1 : word_string(command, at);
        if (string_starts_with(option, "-v") || string_starts_with(option, "--volume"))
            add_volume(launch, arena, value);
        else if (string_starts_with(option, "--mount"))
            add_mount(launch, arena, value);
        else if (string_starts_with(option, "--env-file"))
            words_add(&launch->variable_files, arena, bytes_from_string(value));
        else if (string_starts_with(option, "-e") || string_starts_with(option, "--env"))
            words_add(&launch->variables, arena, bytes_from_string(value));
    }

    if (at == command->count) return false;
    bool names_program = at + 1 < command->count && word_string(command, at + 1)[0] != '-';
    launch->is_contained = true;
    launch->arguments = words_after(command, at + names_program);
    return host_is_server(word_string(command, at + names_program));
}

static bool parse_simple_command(struct launch *launch, struct arena *arena, const struct words *command)
{
    static const char wrappers[] = "exec,env,nice,ionice,chrt,taskset,numactl,nohup";
    bool is_wrapped = false;

    for (size_t i = 0; i < command->count; i++) {
        const char *word = word_string(command, i);
        struct words rest = {command->items + i, command->count - i};
        if (word[0] != '-' && strchr(word, '=') != NULL) {
            words_add(&launch->variables, arena, command->items[i]);
        } else if (i == 0 && rest.count > 1 && (strcmp(word, ".") == 0 || strcmp(word, "source") == 0)) {
            words_add(&launch->variable_files, arena, rest.items[1]);
            return false;
        } else if (host_is_server(word)) {
            launch->arguments = words_after(command, i);
            return true;
        } else if (comma_list_has("docker,podman,nerdctl", path_base_name(word))) {
            return parse_container(launch, arena, &rest);
        } else if (comma_list_has(wrappers, path_base_name(word)) || strcmp(word, "export") == 0) {
            is_wrapped = true;
        } else if (!is_wrapped) {
            return false;
        }
    }
    return false;
}

bool launch_parse_command(struct launch *launch, struct arena *arena, const struct words *command)
{
    static const char shells[] = "sh,bash,dash,ash";
    if (command->count < 3 || !comma_list_has(shells, path_base_name(word_string(command, 0))))
        return parse_simple_command(launch, arena, command);

    struct words script = {0};
    command_line_split(arena, word_string(command, command->count - 1), SYNTAX_SHELL, &launch->variables,
                       &script);
    for (size_t start = 0, end = 0; end < script.count; start = ++end) {
        while (end < script.count && strcmp(word_string(&script, end), ";") != 0) end++;
        if (parse_simple_command(launch, arena, &(struct words){script.items + start, end - start}))
            return true;
    }
    return false;
}
