/* Creates the client for a command from the environment, the global options, the endpoints, TLS files and the
 * login. */
#include "base/secret.h"
#include "shell/base/context.h"
#include "shell/base/discovery.h"
#include "shell/base/environment.h"
#include "shell/base/shell.h"

#include "base/duration.h"
#include "base/text.h"
#include "shell/base/value_options.h"
#include "tools/source/source.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* Options that determine where and how to connect. A line that has one of them gets its own client. */
static const char *const connection_flags[] = {
    "endpoints",
    "from",
    "wal-dir",
    "context",
    "local",
    "dial-timeout",
    "keepalive-time",
    "keepalive-timeout",
    "max-request-bytes",
    "max-recv-bytes",
    "insecure-transport",
    "insecure-skip-tls-verify",
    "insecure-discovery",
    "cert",
    "key",
    "cacert",
    "user",
    "password",
    "auth-jwt-token",
    "discovery-srv",
    "discovery-srv-name",
    "debug",
    NULL,
};

static int read_environment(struct shell *shell, const struct invocation *line)
{
    struct environment_report report;
    struct flag_set *flags = (struct flag_set *)(uintptr_t)&line->flags;
    environment_apply(flags, shell->environment, line->command != NULL ? line->command->variables : NULL,
                      &report);
    if (report.conflict != NULL) {
        const struct log_field field = LOG_STRING("environment-variable", report.conflict);
        shell_log(
            shell, LOG_FATAL,
            "conflicting environment variable is shadowed by corresponding command-line flag (either unset "
            "environment variable or disable flag))",
            &field, 1);
        return SHELL_FAILED;
    }
    for (size_t i = 0; i < report.unrecognized_count; i++) {
        const struct log_field field =
            LOG_STRING("environment-variable", secret_mask_word(shell->arena, "", report.unrecognized[i]));
        shell_log(shell, LOG_WARN, "unrecognized environment variable", &field, 1);
    }
    return SHELL_OK;
}

static void print_debug(struct shell *shell, const struct flag_set *flags)
{
    struct buf text = {0};
    for (size_t i = 0; i < flags->count; i++) {
        if (!flags->values[i].inherited) continue;
        buf_printf(&text, "%s=", environment_name(flags->values[i].flag, shell->arena));
        flag_value_text(&text, &flags->values[i]);
        buf_append_byte(&text, '\n');
    }
    struct buf masked = {0};
    secret_mask_text(&masked, buf_bytes(&text));
    shell_print_error(shell, "%s", buf_string(&masked));
    buf_deinit(&masked);
    buf_deinit(&text);
}

/* ---- client options ---- */

static const char *trimmed(const char *text, struct arena *arena)
{
    return arena_string(arena, bytes_trim(bytes_from_string(text), WHITE_SPACE));
}

/* Replaces --endpoints by the result of DNS discovery, if that was requested. */
static int discover(struct shell *shell, const struct flag_set *flags, struct client_options *options)
{
    const char *domain = flag_string(flags, "discovery-srv");
    if (domain[0] == 0) return SHELL_OK;
    struct discovery found;
    struct error *error =
        discovery_lookup(shell->arena, domain, flag_string(flags, "discovery-srv-name"), &found);
    if (error != NULL) return shell_status_of(shell, SHELL_FAILED, error);
    size_t kept = 0;
    bool insecure_too = flag_bool(flags, "insecure-discovery");
    for (size_t i = 0; i < found.count; i++) {
        if (insecure_too || strncmp(found.endpoints[i], "https://", 8) == 0)
            found.endpoints[kept++] = found.endpoints[i];
        else
            shell_print_error(shell, "ignoring discovered insecure endpoint \"%s\"\n", found.endpoints[i]);
    }
    if (kept > 0) {
        options->endpoints = found.endpoints;
        options->endpoint_count = kept;
    }
    if (!insecure_too) options->tls.server_name = domain;
    return SHELL_OK;
}

static struct client_options options_from_flags(struct shell *shell, const struct flag_set *flags)
{
    const struct flag_value *endpoints = flag_find(flags, "endpoints");
    const char **list = arena_alloc(shell->arena, (endpoints->list_size + 1) * sizeof(*list));
    for (size_t i = 0; i < endpoints->list_size; i++) list[i] = trimmed(endpoints->list[i], shell->arena);
    const char *token = flag_string(flags, "auth-jwt-token");
    const char *certificate = flag_string(flags, "cert"), *key = flag_string(flags, "key"),
               *ca = flag_string(flags, "cacert");
    struct client_options options = {
        .endpoints = list,
        .endpoint_count = endpoints->list_size,
        .token = token[0] != 0 ? token : NULL,
        .dial_timeout = flag_int(flags, "dial-timeout"),
        .keep_alive_time = flag_int(flags, "keepalive-time"),
        .keep_alive_timeout = flag_int(flags, "keepalive-timeout"),
        .max_send_bytes = (size_t)flag_int(flags, "max-request-bytes"),
        .max_receive_bytes = (size_t)flag_int(flags, "max-recv-bytes"),
        .tls = {.enabled = !flag_bool(flags, "insecure-transport"),
                .insecure_skip_verify = flag_bool(flags, "insecure-skip-tls-verify"),
                .certificate_file = certificate[0] != 0 ? certificate : NULL,
                .key_file = key[0] != 0 ? key : NULL,
                .ca_file = ca[0] != 0 ? ca : NULL},
    };
    return options;
}

static int check_file(struct shell *shell, const char *path)
{
    if (path == NULL) return SHELL_OK;
    int descriptor = open(path, O_RDONLY | O_CLOEXEC);
    if (descriptor >= 0) {
        close(descriptor);
        return SHELL_OK;
    }
    const char *reason = strerror(errno);
    return shell_fail(shell, SHELL_BAD_ARGUMENTS, "open %s: %c%s", path, tolower((unsigned char)reason[0]),
                      reason + 1);
}

static int check_tls_texts(struct shell *shell, const struct flag_set *flags)
{
    static const char *const files[] = {"cert", "key", "cacert"};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++)
        if (flag_changed(flags, files[i]) && flag_string(flags, files[i])[0] == 0)
            return shell_fail(shell, SHELL_BAD_ARGUMENTS, "empty string is passed to --%s option", files[i]);
    return SHELL_OK;
}

static int check_tls_files(struct shell *shell, const struct flag_set *flags,
                           const struct client_tls_options *tls)
{
    if ((tls->certificate_file == NULL) != (tls->key_file == NULL))
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "KeyFile and CertFile must both be present[key: %s, cert: %s]",
                          flag_string(flags, "key"), flag_string(flags, "cert"));
    int status = check_file(shell, tls->certificate_file);
    if (status == SHELL_OK) status = check_file(shell, tls->key_file);
    if (status == SHELL_OK) status = check_file(shell, tls->ca_file);
    return status;
}

/* Returns the password that was entered earlier for the user and context, or NULL. So a script gives each password
 * only once. */
static const char *known_password(const struct shell *shell, const struct flag_set *flags, const char *user)
{
    for (const struct shell_login *login = shell->logins; login != NULL; login = login->next)
        if (strcmp(login->user, user) == 0 && strcmp(login->context, flag_string(flags, "context")) == 0)
            return login->password;
    return NULL;
}

/* Called after a login. Remembers the password, or forgets it if it was refused. */
static void remember_login(struct shell *shell, const struct flag_set *flags, int status)
{
    const struct client_options *options = &shell->options;
    for (struct shell_login **at = &shell->logins; *at != NULL && options->user != NULL; at = &(*at)->next) {
        if (status == SHELL_OK || strcmp((*at)->user, options->user) != 0) continue;
        *at = (*at)->next;
        return;
    }
    if (status != SHELL_OK) return;
    if (shell->session == NULL || options->user == NULL || options->password == NULL ||
        known_password(shell, flags, options->user) != NULL)
        return;
    struct shell_login *login = arena_alloc(shell->session_arena, sizeof(*login));
    *login = (struct shell_login){arena_printf(shell->session_arena, "%s", flag_string(flags, "context")),
                                  arena_strdup(shell->session_arena, options->user),
                                  arena_strdup(shell->session_arena, options->password), shell->logins};
    shell->logins = login;
}

/* Handles --user NAME:PASSWORD, --user NAME --password PASSWORD, and --user NAME, which asks for the
 * password. */
static int read_login(struct shell *shell, const struct flag_set *flags, struct client_options *options)
{
    const char *user = flag_string(flags, "user"), *password = flag_string(flags, "password");
    const char *colon = strchr(user, ':');
    if (user[0] == 0 || options->token != NULL) return SHELL_OK;
    /* The session's password is only valid for the session's user. */
    if (shell->session != NULL && flag_changed(flags, "user") && !flag_changed(flags, "password"))
        password = "";
    options->user = user;
    options->password = password;
    if (password[0] != 0) return SHELL_OK;
    if (colon != NULL) {
        options->user = arena_string(shell->arena, bytes_of(user, (size_t)(colon - user)));
        options->password = colon + 1;
        return SHELL_OK;
    }
    options->password = known_password(shell, flags, user);
    if (options->password != NULL) return SHELL_OK;
    struct buf secret = {0};
    /* In etcdtop, name the user in the prompt, because no command line above it shows the user. */
    int status =
        shell_read_secret(shell,
                          shell->streams.ask != NULL ? arena_printf(shell->arena, "Password of %s: ", user)
                                                     : "Password: ",
                          &secret);
    options->password = arena_take_text(shell->arena, &secret);
    return status;
}

static int check_limits(struct shell *shell, const struct flag_set *flags)
{
    int64_t send = flag_int(flags, "max-request-bytes"), receive = flag_int(flags, "max-recv-bytes");
    if (send > 0 && receive > 0 && receive < send)
        return shell_fail(shell, SHELL_BAD_CONNECTION,
                          "gRPC message recv limit (%lld bytes) must be greater than send limit (%lld bytes)",
                          (long long)receive, (long long)send);
    if (send < 0 || receive < 0)
        return shell_fail(shell, SHELL_BAD_CONNECTION, "message limits must not be negative");
    return SHELL_OK;
}

int shell_set_format(struct shell *shell, const struct flag_set *flags)
{
    if (!output_format_parse(flag_string(flags, "write-out"), &shell->style.format))
        return shell_fail(shell, SHELL_BAD_FEATURE,
                          shell->streams.manner == SHELL_ONE_SHOT
                              ? "unsupported output format"
                              : "the formats are simple, fields, json, protobuf and table");
    return SHELL_OK;
}

/* ---- reading stored data instead of a cluster (--from) ---- */

/* Turns --from PATH into the endpoint "file://PATH", and returns the path of such an endpoint; NULL: a cluster is
 * meant. A command may have a --from of its own, which hides the global one. */
static const char *stored_path(struct shell *shell, const struct flag_set *flags)
{
    struct flag_value *from = flag_find(flags, "from"), *endpoints = flag_find(flags, "endpoints");
    if (from->inherited && from->string[0] != 0) {
        endpoints->list = arena_alloc(shell->arena, sizeof(*endpoints->list));
        endpoints->list[0] = arena_printf(shell->arena, ENDPOINT_FILE "%s", from->string);
        endpoints->list_size = 1;
        from->string = "";
    }
    return endpoints->list_size == 1 ? endpoint_file(endpoints->list[0]) : NULL;
}

struct error *shell_open_stored(struct shell *shell, const char *path, struct source **source,
                                struct client_options *options)
{
    TRY(source_open(path, shell->wal_directory != NULL ? shell->wal_directory : "", source));
    const char *remark = source_take_remark(*source);
    if (remark[0] != '\0') shell_print_error(shell, "%s", remark);
    const char **endpoint = arena_alloc(shell->arena, sizeof(*endpoint));
    *endpoint = arena_printf(shell->arena, ENDPOINT_FILE "%s", path);
    *options = (struct client_options){.endpoints = endpoint,
                                       .endpoint_count = 1,
                                       .dial_file = source_dial,
                                       .keep_alive_time = -1};
    return NULL;
}

/* Prepares a command that reads stored data at `path`. Certificates and logins for a cluster are ignored. The
 * default command timeout becomes an hour, because a slow disk is no reason to give up. */
static int prepare_stored(struct shell *shell, const struct flag_set *flags, const char *path)
{
    struct source *source = NULL;
    int status = shell_set_format(shell, flags);
    if (status != SHELL_OK) return status;
    if (!flag_changed(flags, "command-timeout")) shell->command_timeout = HOUR;
    struct error *error = shell_open_stored(shell, path, &source, &shell->options);
    if (error != NULL) status = shell_fail(shell, SHELL_BAD_CONNECTION, "%s", error->text);
    error_free(error);
    source_close(shell->source);
    shell->source = source;
    return status;
}

/* ---- creating the client ---- */

static void emit_log(void *context, const struct log_record *record)
{
    /* Called on the client's thread. Each write to the error stream is a whole line. */
    shell_log(context, record->level, record->message, record->fields, record->field_count);
}

/* Evaluates all options, before any connection is made. */
static int prepare(struct shell *shell, const struct invocation *line)
{
    const struct flag_set *flags = &line->flags;
    struct client_options *options = &shell->options;
    shell->style.hex = flag_bool(flags, "hex");
    shell->command_timeout = flag_int(flags, "command-timeout");
    if (value_options_prepare(shell, flags) != SHELL_OK) return SHELL_BAD_ARGUMENTS;
    int status = context_apply(shell, line);
    if (status != SHELL_OK) return status;
    shell->wal_directory = flag_string(flags, "wal-dir");
    const char *stored = stored_path(shell, flags);
    if (stored != NULL) return prepare_stored(shell, flags, stored);
    *options = options_from_flags(shell, flags);
    status = discover(shell, flags, options);
    if (status == SHELL_OK) status = check_tls_texts(shell, flags);
    if (status == SHELL_OK) status = context_guard(shell, line, options);
    if (status == SHELL_OK) status = read_login(shell, flags, options);
    if (status != SHELL_OK) return status;
    /* With an empty password, the client would not log in. Refuse that in the interactive shell; a one-shot
     * command goes on, as etcd's does. */
    if (options->user != NULL && options->password[0] == 0 && shell->streams.manner == SHELL_INTERACTIVE &&
        !shell->interrupted)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "empty password: not logged in as %s", options->user);
    status = shell_set_format(shell, flags);
    if (status == SHELL_OK) status = check_tls_files(shell, flags, &options->tls);
    if (status == SHELL_OK) status = check_limits(shell, flags);
    if (status != SHELL_OK) return status;
    if (options->endpoint_count == 0)
        return shell_fail(shell, SHELL_BAD_CONNECTION, "etcdclient: no available endpoints");
    /* Log the client's warnings only for a one-shot command or with --debug. In a session, the error messages
     * are sufficient. */
    bool debug = flag_bool(flags, "debug");
    if (debug || shell->streams.manner == SHELL_ONE_SHOT) {
        struct logger *logger = arena_alloc(shell->arena, sizeof(*logger));
        *logger = (struct logger){.level = debug ? LOG_DEBUG : LOG_WARN, .emit = emit_log, .context = shell};
        options->logger = logger;
    }
    return SHELL_OK;
}

int shell_prepare(struct shell *shell, const struct invocation *line)
{
    if (shell->is_prepared) return SHELL_OK;
    int status = shell->session == NULL ? read_environment(shell, line) : SHELL_OK;
    if (status != SHELL_OK) return status;
    if (shell->session == NULL && flag_bool(&line->flags, "debug")) print_debug(shell, &line->flags);
    status = prepare(shell, line);
    shell->is_prepared = status == SHELL_OK;
    return status;
}

int shell_dial(struct shell *shell, const struct client_options *options, struct blocking_client **client)
{
    struct client_error *refused = NULL;
    struct error *error = blocking_new(options, client, &refused);
    if (refused != NULL) return shell_fail_call(shell, SHELL_BAD_CONNECTION, refused);
    if (error == NULL) return SHELL_OK;
    bool tls_files = options->tls.certificate_file != NULL || options->tls.ca_file != NULL;
    return shell_status_of(shell, tls_files ? SHELL_BAD_ARGUMENTS : SHELL_BAD_CONNECTION, error);
}

bool shell_needs_own_client(const struct shell *shell, const struct flag_set *flags)
{
    if (shell->session == NULL) return true;
    for (size_t i = 0; connection_flags[i] != NULL; i++)
        if (flag_changed(flags, connection_flags[i]) && flag_find(flags, connection_flags[i])->inherited)
            return true;
    return false;
}

static void use_client(struct shell *shell, struct blocking_client *client, bool own)
{
    shell->client = client;
    shell->client_is_own = own;
    shell->interruptible = client;
    /* An interrupt may have arrived before the client existed. */
    if (shell->interrupted) blocking_interrupt(client);
}

static int open_client(struct shell *shell, const struct invocation *line, bool is_early)
{
    if (shell->client != NULL) return SHELL_OK;
    int status = shell_prepare(shell, line);
    if (status != SHELL_OK) return status;
    if (!shell_needs_own_client(shell, &line->flags)) {
        use_client(shell, shell->session, false);
        return SHELL_OK;
    }
    struct blocking_client *client;
    struct client_options options = shell->options;
    options.tls.is_early =
        is_early && (options.user == NULL || *options.user == 0); /* a login needs a quorum */
    status = shell_dial(shell, &options, &client);
    remember_login(shell, &line->flags, status);
    if (status != SHELL_OK) return status;
    use_client(shell, client, true);
    return status;
}

int shell_open(struct shell *shell, const struct invocation *line)
{
    return open_client(shell, line, false);
}

int shell_open_early(struct shell *shell, const struct invocation *line)
{
    return open_client(shell, line, shell->streams.manner == SHELL_ONE_SHOT);
}

/* ---- sessions ---- */

/* Stores the user and the entered password in the session's flags, so that they apply to the whole
 * session. */
static void keep_login(struct flag_set *flags, const struct client_options *options)
{
    if (options->user == NULL || options->password == NULL || options->password[0] == 0) return;
    flag_set_assign(flags, flag_find(flags, "user"), options->user, NULL);
    flag_set_assign(flags, flag_find(flags, "password"), options->password, NULL);
}

/* Sets the session's "context" flag to the context that the session is in, however that was chosen. */
static void keep_context(struct flag_set *flags, const struct shell_found *found)
{
    if (found->context != NULL || flag_changed(flags, "endpoints"))
        flag_find(flags, "context")->string = found->context != NULL ? found->context : "";
}

static void set_given_endpoints(struct flag_set *flags, const struct client_options *given)
{
    struct flag_value *endpoints = flag_find(flags, "endpoints");
    endpoints->list = (const char **)(uintptr_t)given->endpoints;
    endpoints->list_size = given->endpoint_count;
}

/* Fails if no member answers a Status call. A refusal counts as an answer, because the user can log in
 * afterwards. */
static int check_contact(struct shell *shell, struct blocking_client *client)
{
    const struct client_call_options options = {.deadline = client_deadline_after(shell->command_timeout)};
    struct client_error *error =
        blocking_call(client, CLIENT_STATUS, EMPTY_REQUEST, &options, shell->arena, NULL);
    if (error != NULL && (error->code == GRPC_DEADLINE_EXCEEDED || error->code == GRPC_UNAVAILABLE))
        return shell_fail_call(shell, SHELL_BAD_CONNECTION, error);

    client_error_free(error);
    return SHELL_OK;
}

static int dial_again(struct shell *shell, struct blocking_client **client)
{
    int status = shell->interrupted ? SHELL_OK : shell_dial(shell, &shell->options, client);
    if (*client != NULL && shell->needs_contact) status = check_contact(shell, *client);
    return status == SHELL_OK && shell->interrupted
               ? shell_fail(shell, SHELL_BAD_CONNECTION, "context canceled")
               : status;
}

/* Connects the session with the options in `words`. `is_reconnect` means reconnecting: the session's options are then
 * the defaults, and the environment was already evaluated. */
static int open_session(struct shell *shell, const struct words *words, bool is_reconnect)
{
    assert(shell->client == NULL && "not allowed while a command is running");
    struct arena *arena = arena_new(), *outer = shell->arena;
    struct invocation line = {.command = &command_root, .path = ""};
    struct buf reason = {0};
    line.flags = command_root_flags(&command_root, arena);
    if (is_reconnect) flag_set_take_defaults(&line.flags, &shell->session_flags);
    if (is_reconnect) set_given_endpoints(&line.flags, &shell->session_options);
    int status = SHELL_OK;
    if (flag_set_parse(&line.flags, words, &line.words, &reason) != FLAG_PARSED)
        status = shell_fail(shell, SHELL_FAILED, "%s", buf_string(&reason));
    buf_deinit(&reason);
    if (is_reconnect && flag_changed(&line.flags, "user"))
        flag_find(&line.flags, "auth-jwt-token")->string = "";

    struct blocking_client *client = NULL;
    shell->arena = arena;
    if (status == SHELL_OK && !is_reconnect) status = read_environment(shell, &line);
    if (status == SHELL_OK && !is_reconnect && flag_bool(&line.flags, "debug"))
        print_debug(shell, &line.flags);
    if (status == SHELL_OK) status = prepare(shell, &line);
    if (status == SHELL_OK)
        status = is_reconnect ? dial_again(shell, &client) : shell_dial(shell, &shell->options, &client);
    if (is_reconnect) remember_login(shell, &line.flags, status);
    if (status == SHELL_OK) keep_login(&line.flags, &shell->options);
    shell->arena = outer;
    struct source *source = shell->source;
    shell->source = NULL;
    if (status != SHELL_OK) {
        blocking_free(client);
        source_close(source);
        arena_free(arena);
        return status;
    }
    blocking_free(shell->session);
    source_close(shell->session_source);
    shell->session_source = source;
    /* Keep the old session's memory, because earlier logins and defaults point into it. */
    arena_adopt(arena, shell->session_arena);
    shell->session = client;
    shell->session_arena = arena;
    shell->session_flags = line.flags;
    shell->session_options = shell->options;
    keep_context(&shell->session_flags, &shell->found);
    return SHELL_OK;
}

int shell_connect(struct shell *shell, const struct words *words)
{
    return open_session(shell, words, false);
}

int shell_reconnect(struct shell *shell, const struct words *words)
{
    assert(shell->session != NULL);
    /* Input that the last command left unread is not a password. */
    buf_clear(&shell->input);
    shell->input_ended = false;
    shell->interrupted = 0;
    return open_session(shell, words, true);
}

int shell_inherit(struct shell *shell, const struct shell *prepared, const struct flag_set *flags)
{
    struct client_options anonymous = prepared->options;
    anonymous.user = anonymous.password = anonymous.token = NULL;
    anonymous.logger = NULL;
    int status = shell_dial(shell, &anonymous, &shell->session);
    if (status != SHELL_OK) return status;

    shell->guess = prepared->guess;
    shell->session_options = prepared->options;
    shell->session_options.logger = NULL;
    shell->session_arena = arena_new();
    shell->session_flags = command_root_flags(&command_root, shell->session_arena);
    flag_set_take_defaults(&shell->session_flags, flags);
    keep_login(&shell->session_flags, &prepared->options);
    flag_find(&shell->session_flags, "context")->string =
        prepared->found.context != NULL ? prepared->found.context : "";
    return SHELL_OK;
}

int shell_route(struct shell *shell, const char *endpoints)
{
    struct flag_value *present = flag_find(&shell->session_flags, "endpoints"), routed = *present;
    struct client_options options = shell->session_options;
    routed.changed = false; /* or flag_set_assign would append to the list instead of replacing it */
    if (options.dial_file == NULL && flag_set_assign(&shell->session_flags, &routed, endpoints, NULL)) {
        options.endpoints = routed.list;
        options.endpoint_count = routed.list_size;
    }

    struct blocking_client *client;
    int status = shell_dial(shell, &options, &client);
    if (status != SHELL_OK) return status;

    blocking_free(shell->session);
    shell->session = client;
    *present = routed;
    /* Turn off DNS discovery, which would override these endpoints. Secure discovery stays on, because it
     * also sets the name that certificates must have. */
    if (options.tls.server_name == NULL) flag_find(&shell->session_flags, "discovery-srv")->string = "";
    return SHELL_OK;
}

bool shell_set_option(struct shell *shell, const char *name, const char *value, struct buf *reason)
{
    assert(shell->session != NULL);
    struct flag_value *option = flag_find(&shell->session_flags, name);
    if (option == NULL) {
        buf_printf(reason, "there is no option --%s", name);
        return false;
    }
    return flag_set_assign(&shell->session_flags, option, value, reason);
}
