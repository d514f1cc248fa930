/* Finds members in the manifests of static pods. */
#include "tools/host/host_internal.h"

#include "base/cstring.h"
#include "base/memory.h"

#include <unistd.h>

static size_t list_size(const struct document_value *list)
{
    return list != NULL && list->kind == DOCUMENT_LIST ? list->count : 0;
}

/* Replaces $(NAME) as the kubelet does. */
static struct bytes expand(struct arena *arena, const char *text, const struct words *variables)
{
    enum { EXPANDED_MAX = 64 * 1024 };
    struct buf out = {0};
    while (*text != 0 && out.size < EXPANDED_MAX) {
        const char *end = string_starts_with(text, "$(") ? strchr(text, ')') : NULL;
        const char *name = end == NULL ? NULL : arena_string(arena, bytes_between(text + 2, end));
        const char *value = name == NULL ? NULL : command_line_variable(variables, name);
        size_t size = end == NULL ? 1 : (size_t)(end + 1 - text);
        buf_append_bytes(&out, value != NULL ? bytes_from_string(value) : bytes_of(text, size));
        text += size;
    }
    return arena_take_bytes(arena, &out);
}

static void add_words(struct arena *arena, const struct document_value *list, const struct words *variables,
                      struct words *words)
{
    for (size_t i = 0; i < list_size(list); i++)
        if (list->items[i]->text != NULL)
            words_add(words, arena, expand(arena, list->items[i]->text, variables));
}

static const char *volume_path(const struct document_value *spec, const char *name)
{
    const struct document_value *volumes = host_yaml_entry(spec, "volumes");
    for (size_t i = 0; i < list_size(volumes); i++)
        if (strcmp(host_yaml_text(volumes->items[i], "name"), name) == 0)
            return host_yaml_text(host_yaml_entry(volumes->items[i], "hostPath"), "path");
    return "";
}

/* Returns the container's command with its arguments. Stores its variables and mounts in `launch`. */
static struct words read_container(struct arena *arena, const struct document_value *spec,
                                   const struct document_value *container, struct launch *launch)
{
    const struct document_value *variables = host_yaml_entry(container, "env");
    const struct document_value *mounts = host_yaml_entry(container, "volumeMounts");
    *launch = (struct launch){.directory = "/", .is_contained = true};

    for (size_t i = 0; i < list_size(variables); i++) {
        const char *item = arena_printf(arena, "%s=%s", host_yaml_text(variables->items[i], "name"),
                                        host_yaml_text(variables->items[i], "value"));
        words_add(&launch->variables, arena, expand(arena, item, &launch->variables));
    }

    for (size_t i = 0; i < list_size(mounts); i++) {
        const char *path = volume_path(spec, host_yaml_text(mounts->items[i], "name"));
        const char *part = host_yaml_text(mounts->items[i], "subPath");
        if (path[0] != 0 && part[0] != 0) path = arena_printf(arena, "%s/%s", path, part);
        words_add(&launch->mounts, arena, bytes_from_string(host_yaml_text(mounts->items[i], "mountPath")));
        words_add(&launch->mounts, arena, bytes_from_string(path));
    }

    struct words command = {0};
    add_words(arena, host_yaml_entry(container, "command"), &launch->variables, &command);
    if (command.count == 0) words_add(&command, arena, bytes_from_string(host_yaml_text(container, "image")));
    add_words(arena, host_yaml_entry(container, "args"), &launch->variables, &command);
    return command;
}

/* Records that a manifest is invalid or empty. The kubelet ignores such a file, and so stops the pod. */
static void note_invalid_manifest(struct host *host, struct arena *arena, const char *path)
{
    const struct document_value *root;
    struct bytes text = host_read(arena, path);
    if (text.data == NULL) host_note_denied(host, path);
    if (text.data == NULL || host->config_error != NULL) return;

    struct error *error = document_read(arena, text, &root);
    if (error != NULL)
        host->config_error = mem_printf("the manifest %s is not valid: %s", path, error->text);
    else if (text.size == 0)
        host->config_error = mem_printf("the manifest %s is empty", path);
    error_free(error);
}

void host_read_manifest(struct host *host, struct arena *arena, const char *path)
{
    const struct document_value *pod = host_read_yaml(arena, host_open(path));
    const struct document_value *spec = host_yaml_entry(pod, "spec");
    if (spec == NULL && strstr(path_base_name(path), "etcd") != NULL)
        note_invalid_manifest(host, arena, path);

    const struct document_value *metadata = host_yaml_entry(pod, "metadata");
    const struct document_value *containers = host_yaml_entry(spec, "containers");
    const char *space = host_yaml_text(metadata, "namespace");

    for (size_t i = 0; i < list_size(containers); i++) {
        struct launch launch;
        const struct words command = read_container(arena, spec, containers->items[i], &launch);
        if (!launch_parse_command(&launch, arena, &command)) continue;

        struct host_member member = launch_new_member(path);
        const char *user =
            host_yaml_text(host_yaml_entry(containers->items[i], "securityContext"), "runAsUser");
        if (user[0] == 0) user = host_yaml_text(host_yaml_entry(spec, "securityContext"), "runAsUser");
        member.run_as = arena_strdup(member.arena, user);
        member.is_pod = true;
        member.has_own_network = strcmp(host_yaml_text(spec, "hostNetwork"), "true") != 0;

        /* The first asterisk matches the node's name and the pod's id, which the kubelet appends. */
        member.log_pattern =
            arena_printf(member.arena, "/var/log/pods/%s_%s-*/%s/*.log", space[0] == 0 ? "default" : space,
                         host_yaml_text(metadata, "name"), host_yaml_text(containers->items[i], "name"));
        host_add(host, &launch, &member);
    }
}

void host_find_pods(struct host *host, struct arena *arena, const char *folder)
{
    const char *path = host_path(host, arena, folder);
    if (access(path, R_OK | X_OK) != 0) host_note_denied(host, path);
    struct words files = host_glob(host, arena, arena_printf(arena, "%s/*", folder));
    for (size_t i = 0; i < files.count; i++) host_read_manifest(host, arena, word_string(&files, i));
}

struct host_api_server host_find_api_server(const struct host *host, struct arena *arena)
{
    const char *path = host_path(host, arena, HOST_MANIFESTS "/kube-apiserver.yaml");
    const struct document_value *spec = host_yaml_entry(host_read_yaml(arena, host_open(path)), "spec");
    const struct document_value *containers = host_yaml_entry(spec, "containers");
    struct host_member service = launch_new_member("");
    struct launch launch = {0};

    if (list_size(containers) > 0) {
        const struct words command = read_container(arena, spec, containers->items[0], &launch);
        launch.arguments = command;
        launch.is_contained = launch.mounts.count > 0;
    } else {
        /* Use a scratch host, so that an unreadable file of the API server's unit is not reported as hiding a
         * member. */
        struct host files;
        host_init(&files, host->root);
        host_find_service(&files, arena, "kube-apiserver", NULL, &launch, &service);
        host_deinit(&files);
    }

    const struct host_api_server server = launch_describe_api_server(&launch, host, &service);
    arena_adopt(arena, service.arena);
    return server.endpoints.count > 0 ? server : (struct host_api_server){0};
}
