#include "client/error.h"

#include "base/memory.h"

#include <stdlib.h>

static struct client_error *make(const struct client_error *content)
{
    return (struct client_error *)mem_dup(content, sizeof(*content));
}

struct client_error *client_error_new(enum grpc_code code, struct bytes message)
{
    char *text = (char *)mem_alloc(message.size + 1);
    bytes_copy(text, message);
    text[message.size] = 0;
    return make(&(struct client_error){.code = code, .known = api_error_by_text(message), .message = text});
}

/* Returns the text after `prefix`, or NULL if it does not start with it. */
static const char *text_after(const char *text, const char *prefix)
{
    size_t size = strlen(prefix);
    return strncmp(text, prefix, size) == 0 ? text + size : NULL;
}

struct client_error *client_error_from_text(const char *text)
{
    struct client_error error = {.code = GRPC_FAILED_PRECONDITION, .bare = true, .message = mem_strdup(text)};
    const char *rest = text_after(text, "rpc error: code = ");
    const char *message = text;
    for (unsigned i = GRPC_OK + 1; rest != NULL && i < GRPC_CODES; i++) {
        const char *desc = text_after(rest, grpc_code_name((enum grpc_code)i));
        desc = desc == NULL ? NULL : text_after(desc, " desc = ");
        if (desc == NULL) continue;
        error.code = (enum grpc_code)i;
        message = desc;
        break;
    }
    error.known = api_error_by_text(bytes_from_string(message));
    return make(&error);
}

static struct client_error *make_local(enum api_error known)
{
    return make(&(struct client_error){.code = api_error_code(known),
                                       .known = known,
                                       .local = true,
                                       .bare = true,
                                       .message = mem_strdup(api_error_text(known))});
}

struct client_error *client_error_deadline(void)
{
    return make_local(API_ERROR_DEADLINE_EXCEEDED);
}

struct client_error *client_error_unreachable(enum error_kind kind, const char *cause)
{
    struct client_error *error = client_error_deadline();
    error->cause = mem_strdup(cause);
    error->cause_kind = kind;
    return error;
}

struct client_error *client_error_canceled(void)
{
    return make_local(API_ERROR_CONTEXT_CANCELED);
}

struct client_error *client_error_copy(const struct client_error *error)
{
    if (error == NULL) return NULL;
    struct client_error *copy = make(error);
    copy->message = mem_strdup(error->message);
    copy->cause = error->cause == NULL ? NULL : mem_strdup(error->cause);
    return copy;
}

void client_error_free(struct client_error *error)
{
    if (error == NULL) return;
    free(error->message);
    free(error->cause);
    free(error);
}

void client_error_format(struct buf *out, const struct client_error *error)
{
    if (error->bare || (error->known != API_OK && api_error_is_known_to_clients(error->known))) {
        buf_append_string(out, error->message);
        if (error->cause != NULL) buf_printf(out, ": %s", error->cause);
        return;
    }
    const char *name = grpc_code_name(error->code);
    if (name != NULL)
        buf_printf(out, "rpc error: code = %s desc = %s", name, error->message);
    else
        buf_printf(out, "rpc error: code = Code(%d) desc = %s", (int)error->code, error->message);
}

const char *client_error_take_text(struct client_error *error, struct arena *arena)
{
    struct buf text = {0};
    client_error_format(&text, error);
    client_error_free(error);
    return arena_take_text(arena, &text);
}

struct error *client_error_convert(struct client_error *error, enum error_kind kind)
{
    if (error == NULL) return NULL;
    struct arena *arena = arena_new();
    struct error *converted = error_new(kind, "%s", client_error_take_text(error, arena));
    arena_free(arena);
    return converted;
}

bool client_error_is_of_login(const struct client_error *error)
{
    return client_error_is(error, API_ERROR_USER_EMPTY) || client_error_is(error, API_ERROR_AUTH_FAILED) ||
           client_error_is(error, API_ERROR_INVALID_AUTH_TOKEN) ||
           client_error_is(error, API_ERROR_AUTH_OLD_REVISION) ||
           client_error_is(error, API_ERROR_NO_PASSWORD_USER);
}

bool client_error_is_refusal(const struct client_error *error)
{
    /* Some maintenance calls of etcd pass on the error of its auth store as it is, with the code Unknown. */
    return client_error_is_of_login(error) || client_error_is(error, API_ERROR_PERMISSION_DENIED) ||
           (error != NULL && error->code == GRPC_UNKNOWN &&
            bytes_starts_with(bytes_from_string(error->message), BYTES_LITERAL("auth: ")));
}
