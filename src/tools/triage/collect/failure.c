#include "tools/triage/collect/failure.h"

enum model_trouble failure_of_kind(enum error_kind kind)
{
    switch (kind) {
    case ERROR_REFUSED:
        return MODEL_REFUSED;
    case ERROR_UNREACHABLE:
        return MODEL_UNREACHABLE;
    case ERROR_TLS:
        return MODEL_TLS;
    case ERROR_EXPIRED:
        return MODEL_EXPIRED;
    case ERROR_PROXY:
        return MODEL_PROXY;
    case ERROR_TIMEOUT:
        return MODEL_HANGS;
    default:
        return MODEL_OTHER_TROUBLE;
    }
}

enum model_trouble failure_of_call(const struct client_error *error)
{
    if (error->cause != NULL) return failure_of_kind(error->cause_kind);
    switch (error->known) {
    case API_ERROR_USER_EMPTY:
        return MODEL_LOGIN;
    case API_ERROR_AUTH_FAILED:
    case API_ERROR_INVALID_AUTH_TOKEN:
        return MODEL_LOGIN_REFUSED;
    case API_ERROR_PERMISSION_DENIED:
        return MODEL_FORBIDDEN;
    default:
        return error->code == GRPC_DEADLINE_EXCEEDED ? MODEL_HANGS : MODEL_OTHER_TROUBLE;
    }
}

bool failure_is_of_connection(enum model_trouble trouble)
{
    return trouble == MODEL_REFUSED || trouble == MODEL_UNREACHABLE || trouble == MODEL_TLS ||
           trouble == MODEL_EXPIRED || trouble == MODEL_PROXY;
}

bool failure_is_refusal(enum model_trouble trouble)
{
    return trouble == MODEL_LOGIN || trouble == MODEL_LOGIN_REFUSED || trouble == MODEL_FORBIDDEN;
}

const char *failure_words(const struct client_error *error)
{
    return error->cause != NULL ? error->cause : error->message;
}
