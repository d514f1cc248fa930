#include "shell/base/context.h"

#include "base/arena_text.h"
#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/yaml_document.h"
#include "fs/output_file.h"
#include "shell/base/environment.h"
#include "shell/base/shell.h"
#include "shell/base/text_file.h"
#include "tools/host/host.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_MAX = 1024 * 1024 };

const char *const context_options[CONTEXT_OPTIONS] = {
    [CONTEXT_ENDPOINTS] = "endpoints",
    [CONTEXT_CACERT] = "cacert",
    [CONTEXT_CERT] = "cert",
    [CONTEXT_KEY] = "key",
    [CONTEXT_USER] = "user",
    [CONTEXT_INSECURE_TRANSPORT] = "insecure-transport",
    [CONTEXT_SKIP_VERIFY] = "insecure-skip-tls-verify",
    [CONTEXT_DISCOVERY] = "discovery-srv",
    [CONTEXT_DISCOVERY_NAME] = "discovery-srv-name",
    [CONTEXT_FAR_MEMBERS] = "far-members",
    [CONTEXT_STANDBY_MEMBERS] = "standby-members",
};

/* ---- Reading and writing contexts.yaml ---- */

static const char *find_path(struct arena *arena, char **environment)
{
    const char *config = environment_get(environment, "XDG_CONFIG_HOME"),
               *home = environment_get(environment, "HOME");
    if (config != NULL && config[0] == '/') return arena_printf(arena, "%s/etcdctl/contexts.yaml", config);
    return home == NULL || home[0] != '/' ? NULL
                                          : arena_printf(arena, "%s/.config/etcdctl/contexts.yaml", home);
}

static struct error *read_text(const char *path, struct buf *text)
{
    struct text_file file;
    struct bytes line = BYTES_EMPTY;
    TRY(text_file_open(&file, path, BYTES_EMPTY));
    struct error *error;
    do {
        buf_append_bytes(text, line);
        error = text->size > FILE_MAX ? error_new(ERROR_LIMIT, "%s is larger than %d bytes", path, FILE_MAX)
                                      : text_file_read_line(&file, &line);
    } while (error == NULL && line.size > 0);
    text_file_close(&file);
    return error;
}

/* Returns a YAML scalar as text, and a list joined with commas. Returns NULL for a mapping. */
static const char *yaml_value_text(const struct document_value *value, struct arena *arena)
{
    if (value->kind == DOCUMENT_MAPPING) return NULL;
    if (value->kind != DOCUMENT_LIST) return value->kind == DOCUMENT_NULL ? "" : value->text;
    struct buf joined = {0};
    for (size_t i = 0; i < value->count; i++)
        buf_printf(&joined, "%s%s", i > 0 ? "," : "",
                   value->items[i]->text == NULL ? "" : value->items[i]->text);
    return arena_take_text(arena, &joined);
}

static struct error *read_context(const struct document_entry *entry, struct arena *arena,
                                  struct context *context)
{
    *context = (struct context){.name = entry->key};
    for (size_t i = 0; entry->value->kind == DOCUMENT_MAPPING && i < entry->value->count; i++) {
        const struct document_entry *option = &entry->value->entries[i];
        size_t at = 0;
        while (at < CONTEXT_OPTIONS && strcmp(context_options[at], option->key) != 0) at++;
        const char *text = yaml_value_text(option->value, arena);
        if (at == CONTEXT_OPTIONS || text == NULL)
            return error_new(ERROR_INVALID,
                             "line %zu: %s is not a context option such as endpoints or cacert", option->line,
                             option->key);
        bool is_switch =
            strncmp(option->key, "insecure", strlen("insecure")) == 0 && option->value->kind == DOCUMENT_BOOL;
        context->values[at] = text[0] == 0 ? NULL : is_switch ? option->value->plain : text;
    }
    if (context_names_cluster(context)) return NULL;
    return error_new(ERROR_INVALID, "line %zu: the context %s has no endpoints", entry->line, entry->key);
}

static struct error *read_entry(const struct document_entry *entry, struct arena *arena,
                                struct contexts *contexts)
{
    const struct document_value *value = entry->value;
    const char *text = yaml_value_text(value, arena);
    if (strcmp(entry->key, "version") == 0 && text != NULL)
        return strcmp(text, "1") == 0 ? NULL
                                      : error_new(ERROR_INVALID, "version %s needs a newer etcdctl", text);
    if (strcmp(entry->key, "current") == 0 && text != NULL) {
        contexts->current = text;
        return NULL;
    }
    if (strcmp(entry->key, "contexts") != 0 ||
        (value->kind != DOCUMENT_MAPPING && value->kind != DOCUMENT_NULL))
        return error_new(ERROR_INVALID,
                         "line %zu: expected version, current, or contexts with their names below it",
                         entry->line);
    if (value->count > CONTEXTS_MAX)
        return error_new(ERROR_LIMIT, "it has more than %d contexts", CONTEXTS_MAX);
    contexts->items = arena_alloc(arena, (value->count + 1) * sizeof(*contexts->items));
    for (size_t i = 0; i < value->count; i++)
        TRY(read_context(&value->entries[i], arena, &contexts->items[contexts->count++]));
    return NULL;
}

static struct error *parse_text(struct bytes text, struct arena *arena, struct contexts *contexts)
{
    const struct document_value *root = NULL;
    TRY(document_read(arena, text, &root));
    if (root->kind != DOCUMENT_MAPPING && root->kind != DOCUMENT_NULL)
        return error_new(ERROR_INVALID, "it is not a contexts file");
    for (size_t i = 0; i < root->count; i++) TRY(read_entry(&root->entries[i], arena, contexts));
    contexts->is_whole = !document_has_sequel(text);
    return NULL;
}

struct error *contexts_read(struct contexts *contexts, struct arena *arena, char **environment)
{
    *contexts = (struct contexts){.path = find_path(arena, environment),
                                  .current = "",
                                  .items = arena_alloc(arena, sizeof(*contexts->items))};
    /* Treat an unreachable file as missing: after su, HOME may still be another user's directory. */
    contexts->is_whole = contexts->path == NULL || access(contexts->path, F_OK) != 0;
    if (contexts->is_whole) return NULL;

    struct buf text = {0};
    struct error *error = read_text(contexts->path, &text);
    if (error == NULL) {
        error = parse_text(buf_bytes(&text), arena, contexts);
        if (error != NULL) error = error_wrap(error, "%s", contexts->path);
    }
    buf_deinit(&text);
    return error;
}

static void write_entry(struct buf *out, const char *name, const char *value)
{
    buf_printf(out, "%s: ", name);
    text_json_quote(out, bytes_from_string(value), false);
    buf_append_byte(out, '\n');
}

struct error *contexts_write(const struct contexts *contexts)
{
    if (contexts->path == NULL)
        return error_new(ERROR_IO, "HOME is not set, so there is nowhere to store contexts");
    if (!contexts->is_whole)
        return error_new(ERROR_INVALID,
                         "%s has more than one YAML document, and only the first is read: join them",
                         contexts->path);
    struct buf text = {0};
    buf_append_string(&text, "version: 1\n");
    write_entry(&text, "current", contexts->current);
    buf_append_string(&text, "contexts:\n");
    for (size_t i = 0; i < contexts->count; i++) {
        buf_append_string(&text, "  ");
        text_json_quote(&text, bytes_from_string(contexts->items[i].name), false);
        buf_append_string(&text, ":\n");
        for (size_t k = 0; k < CONTEXT_OPTIONS; k++) {
            if (contexts->items[i].values[k] == NULL) continue;
            buf_append_string(&text, "    ");
            write_entry(&text, context_options[k], contexts->items[i].values[k]);
        }
    }
    output_file_make_folders(contexts->path);
    struct error *error = output_file_write(contexts->path, OUTPUT_FILE_PRIVATE, buf_bytes(&text));
    buf_deinit(&text);
    return error;
}

struct context *contexts_find(const struct contexts *contexts, const char *name)
{
    for (size_t i = 0; i < contexts->count; i++)
        if (strcmp(contexts->items[i].name, name) == 0) return &contexts->items[i];
    return NULL;
}

struct error *contexts_not_found(const struct contexts *contexts, const char *name)
{
    struct buf names = {0};
    for (size_t i = 0; i < contexts->count; i++)
        buf_printf(&names, "%s%s", i > 0 ? ", " : "choose from ", contexts->items[i].name);
    if (contexts->count == 0)
        buf_append_string(&names, "etcdctl context set NAME --endpoints=... creates one");
    struct error *error = error_new(ERROR_NOT_FOUND, "there is no context %s; %s", name, buf_string(&names));
    buf_deinit(&names);
    return error;
}

bool context_names_cluster(const struct context *context)
{
    return context->values[CONTEXT_ENDPOINTS] != NULL || context->values[CONTEXT_DISCOVERY] != NULL;
}

/* ---- Setting the connection options from a context or the local member ---- */

static bool is_typed(const struct shell *shell, const struct flag_value *value)
{
    const char *variable = environment_get(shell->environment, environment_name(value->flag, shell->arena));
    return value->changed && (shell->session != NULL || variable == NULL);
}

/* Sets an option unless the command line has it. A value from the environment or the session is replaced, because it
 * was meant for another cluster. */
static struct error *set_option(struct shell *shell, struct flag_set *flags, const char *name,
                                const char *text)
{
    struct flag_value *value = flag_find(flags, name);
    struct buf reason = {0};
    if (!value->inherited || is_typed(shell, value)) return NULL;
    value->changed = false;
    bool is_good = flag_set_assign(flags, value, text != NULL ? text : value->flag->initial, &reason);
    value->changed = text != NULL;
    struct error *error = is_good ? NULL : error_new(ERROR_INVALID, "%s: %s", name, buf_string(&reason));
    buf_deinit(&reason);
    return error;
}

static struct error *set_options(struct shell *shell, struct flag_set *flags, const struct context *context)
{
    bool has_other_user = flag_string(flags, "user")[0] != 0 && !is_typed(shell, flag_find(flags, "user"));
    if (has_other_user) TRY(set_option(shell, flags, "password", NULL));
    TRY(set_option(shell, flags, "auth-jwt-token", NULL));
    for (size_t i = 0; i < CONTEXT_OPTIONS; i++)
        TRY(set_option(shell, flags, context_options[i], context->values[i]));
    return NULL;
}

/* Applies the named context. If `name` is NULL, applies the current context, if any. */
static struct error *apply_context(struct shell *shell, struct flag_set *flags, const char *name)
{
    struct contexts contexts;
    TRY(contexts_read(&contexts, shell->arena, shell->environment));
    if (name == NULL && contexts.current[0] == 0) return NULL;
    const struct context *context = contexts_find(&contexts, name != NULL ? name : contexts.current);
    if (context == NULL) return contexts_not_found(&contexts, name != NULL ? name : contexts.current);
    shell->found = (struct shell_found){.note = arena_printf(shell->arena, "context %s", context->name),
                                        .option = arena_printf(shell->arena, "--context=%s", context->name),
                                        .context = context->name};
    if (name == NULL) shell_print_error(shell, "Using %s\n", shell->found.note);
    struct error *error = set_options(shell, flags, context);
    return error == NULL ? NULL : error_wrap(error, "%s: %s", contexts.path, context->name);
}

static struct error *apply_local_member(struct shell *shell, struct flag_set *flags, bool has_local_flag)
{
    struct host host;
    struct host_access access;
    const char *usual = flag_find(flags, "endpoints")->flag->initial;
    host_init(&host, environment_get(shell->environment, HOST_ROOT_VARIABLE));
    host_scan(&host);
    bool is_found = host_choose(&host, usual, has_local_flag, shell->arena, &access);
    host_pin_certificates(&access, shell->arena);
    bool is_untrusted = access.member != NULL && access.member->is_untrusted;
    shell->guess = (struct shell_guess){.stranger = is_untrusted ? access.member->user.id : 0,
                                        .is_found = is_found,
                                        .is_of_member = is_found || access.is_at_default};
    snprintf(shell->guess.endpoint, sizeof(shell->guess.endpoint), "%s",
             access.endpoint[0] != 0 ? access.endpoint : usual);
    host_deinit(&host);
    if (!is_found)
        return has_local_flag ? error_new(ERROR_NOT_FOUND, "no member is running or configured on this host")
                              : NULL;

    shell->found.note = arena_escape_line(shell->arena, access.note);
    shell->found.option = access.is_complete ? "--local" : NULL;
    shell->found.obstacle = access.is_complete ? NULL : shell->found.note;
    if (has_local_flag && !access.is_complete) return error_new(ERROR_INVALID, "%s", shell->found.note);
    shell_print_error(shell, "%s %s\n", access.is_complete ? "Using" : "Warning:", shell->found.note);

    const char *const taken[][2] = {{"endpoints", access.endpoint},
                                    {"cacert", access.ca},
                                    {"cert", access.cert},
                                    {"key", access.key},
                                    {"discovery-srv", ""}};
    for (size_t i = 0; i < ARRAY_COUNT(taken); i++)
        TRY(set_option(shell, flags, taken[i][0], taken[i][1][0] != 0 ? taken[i][1] : NULL));
    return NULL;
}

static bool is_any_changed(const struct flag_set *flags, const char *const *names)
{
    while (*names != NULL && !flag_changed(flags, *names)) names++;
    return *names != NULL;
}

static struct error *apply(struct shell *shell, const struct invocation *line)
{
    /* Any of these options means that the user has chosen a cluster, even if it is at the default endpoint. */
    static const char *const cluster_options[] = {"endpoints",
                                                  "discovery-srv",
                                                  "cacert",
                                                  "cert",
                                                  "key",
                                                  "insecure-transport",
                                                  "insecure-skip-tls-verify",
                                                  NULL};
    struct flag_set *flags = (struct flag_set *)(uintptr_t)&line->flags;
    const struct flag_value *context = flag_find(flags, "context"), *local = flag_find(flags, "local");
    bool names_context = context->inherited && context->changed && context->string[0] != 0;
    bool wants_local = local->inherited && local->changed && local->boolean;
    const struct flag_value *from = flag_find(flags, "from");
    if (from->inherited && from->string[0] != 0) return NULL;
    bool has_endpoints = is_typed(shell, flag_find(flags, "endpoints"));
    if (wants_local && is_typed(shell, local) && (has_endpoints || is_typed(shell, context)))
        return error_new(ERROR_INVALID, "--local cannot be combined with --endpoints or --context");

    /* Options on the command line override the environment. */
    if (names_context && (is_typed(shell, context) || !(has_endpoints || is_typed(shell, local))))
        return apply_context(shell, flags, context->string);
    if (wants_local && !has_endpoints) return apply_local_member(shell, flags, true);

    bool finds = (invocation_traits(line).properties & COMMAND_FINDS_CLUSTER) != 0 &&
                 shell->session == NULL && shell->streams.manner != SHELL_SCRIPTED;
    if (!finds || is_any_changed(flags, cluster_options)) return NULL;
    TRY(apply_context(shell, flags, NULL));
    return shell->found.note != NULL || local->changed ? NULL : apply_local_member(shell, flags, false);
}

int context_apply(struct shell *shell, const struct invocation *line)
{
    shell->found = (struct shell_found){0};
    return shell_status_of(shell, SHELL_BAD_CONNECTION, apply(shell, line));
}

/* ---- Keeping credentials away from untrusted local processes ---- */

static bool uses_guessed_endpoint(const struct shell *shell, const struct client_options *options)
{
    return options->endpoint_count == 1 && strcmp(options->endpoints[0], shell->guess.endpoint) == 0;
}

static struct error *limit_credential_recipients(struct shell *shell, struct client_options *options)
{
    struct host host;
    host_init(&host, environment_get(shell->environment, HOST_ROOT_VARIABLE));
    host_scan(&host);
    options->recipients = host_trusted_users(&host);
    host_deinit(&host);

    bool is_verified =
        !shell->guess.is_found && options->tls.ca_file != NULL && !options->tls.insecure_skip_verify;
    bool is_guessed = uses_guessed_endpoint(shell, options);
    if (is_guessed && is_verified) return NULL;
    if (is_guessed) {
        /* Check which user is behind the endpoint: another user's process could advertise any address, and a
         * CA that signs anything. */
        uid_t owner = shell->guess.stranger;
        if (owner == 0) (void)host_find_owner(options->endpoints[0], &owner);
        if (peer_users_has(&options->recipients, owner)) return NULL;
        return error_wrap(peer_users_refuse(owner), "%s is not trusted", options->endpoints[0]);
    }

    /* A user who runs an explicitly named member is trusted to run the other members, too. */
    for (size_t i = 0; i < options->endpoint_count; i++) {
        uid_t owner;
        if (host_find_owner(options->endpoints[i], &owner)) peer_users_add(&options->recipients, owner);
    }
    return NULL;
}

/* Updates shell->guess, the endpoint that was assumed rather than named by the user. Returns whether this
 * command opens a new connection to that endpoint. */
static bool update_guessed_endpoint(struct shell *shell, const struct flag_set *flags,
                                    bool is_cetcd_extension)
{
    const struct flag_value *endpoints = flag_find(flags, "endpoints");
    bool is_named = endpoints->changed && shell->found.note == NULL;
    /* TLS options turn off the search for a member on this host. The default endpoint is then used, and still
     * counts as a guess, because the user did not name it. */
    if (is_cetcd_extension && shell->session == NULL && !endpoints->changed)
        snprintf(shell->guess.endpoint, sizeof(shell->guess.endpoint), "%s", endpoints->flag->initial);
    if (is_named && endpoints->list_size == 1 && strcmp(endpoints->list[0], shell->guess.endpoint) == 0)
        shell->guess = (struct shell_guess){0};
    return shell->guess.endpoint[0] != 0 && !is_named && shell_needs_own_client(shell, flags);
}

int context_guard(struct shell *shell, const struct invocation *line, struct client_options *options)
{
    bool has_credentials = options->token != NULL || flag_string(&line->flags, "user")[0] != 0;
    bool is_cetcd_extension = !shell->is_of_etcd || shell->streams.manner != SHELL_ONE_SHOT;
    bool is_guarded = update_guessed_endpoint(shell, &line->flags, is_cetcd_extension) || is_cetcd_extension;
    options->is_authority_found = is_guarded && shell->guess.is_found;
    if (uses_guessed_endpoint(shell, options)) {
        options->is_found_here = is_guarded && shell->guess.is_of_member;
    } else {
        options->named = options->endpoints;
        options->named_count = options->endpoint_count;
    }
    if (!has_credentials || !is_guarded) return SHELL_OK;
    return shell_status_of(shell, SHELL_BAD_CONNECTION, limit_credential_recipients(shell, options));
}
