/* errors: the errors of etcd's API.
 *
 * etcd's clients recognise errors by their exact text, so this table is part of the protocol. Each row has
 * the gRPC code and the text of an error. The server sends them, the client library finds errors by their
 * text, and the core returns their numbers. The module uses no library, so the core can include it.
 *
 * Two rows have a different code than etcd's own table, because that is what etcd's servers actually send:
 * API_ERROR_MEMBER_NOT_ENOUGH_STARTED and API_ERROR_TOO_MANY_REQUESTS are sent as Unknown.
 */
#ifndef API_ERRORS_H
#define API_ERRORS_H

#include "base/bytes.h"
#include "base/grpc_code.h"

#include <stdbool.h>

enum api_error {
    API_OK = 0,
    /* Canceled */
    API_ERROR_WATCH_CANCELED,
    API_ERROR_CANCELED, /* the client gave up while the server was processing the request */
    /* InvalidArgument */
    API_ERROR_EMPTY_KEY,
    API_ERROR_KEY_NOT_FOUND,
    API_ERROR_VALUE_PROVIDED,
    API_ERROR_LEASE_PROVIDED,
    API_ERROR_TOO_MANY_OPS,
    API_ERROR_DUPLICATE_KEY,
    API_ERROR_INVALID_CLIENT_API_VERSION,
    API_ERROR_INVALID_SORT_OPTION,
    API_ERROR_MEMBER_BAD_URLS,
    API_ERROR_REQUEST_TOO_LARGE,
    API_ERROR_USER_EMPTY,
    API_ERROR_ROLE_EMPTY,
    API_ERROR_AUTH_FAILED,
    API_ERROR_PERMISSION_NOT_GIVEN,
    API_ERROR_INVALID_AUTH_MANAGEMENT,
    API_ERROR_AUTH_OLD_REVISION,
    API_ERROR_WRONG_DOWNGRADE_VERSION_FORMAT,
    API_ERROR_INVALID_DOWNGRADE_TARGET_VERSION,
    /* DeadlineExceeded; sent without the "etcdserver: " prefix */
    API_ERROR_DEADLINE_EXCEEDED,
    /* Canceled; sent without the prefix: the client has disconnected */
    API_ERROR_CONTEXT_CANCELED,
    /* NotFound */
    API_ERROR_LEASE_NOT_FOUND,
    API_ERROR_MEMBER_NOT_FOUND,
    /* PermissionDenied */
    API_ERROR_PERMISSION_DENIED,
    /* ResourceExhausted */
    API_ERROR_NO_SPACE,
    /* Unknown: see above */
    API_ERROR_TOO_MANY_REQUESTS,
    API_ERROR_MEMBER_NOT_ENOUGH_STARTED,
    /* FailedPrecondition */
    API_ERROR_LEASE_EXIST,
    API_ERROR_MEMBER_EXIST,
    API_ERROR_PEER_URL_EXIST,
    API_ERROR_MEMBER_NOT_LEARNER,
    API_ERROR_LEARNER_NOT_READY,
    API_ERROR_TOO_MANY_LEARNERS,
    API_ERROR_CLUSTER_ID_MISMATCH, /* peers only */
    API_ERROR_ROOT_USER_NOT_EXIST,
    API_ERROR_ROOT_ROLE_NOT_EXIST,
    API_ERROR_USER_ALREADY_EXIST,
    API_ERROR_USER_NOT_FOUND,
    API_ERROR_ROLE_ALREADY_EXIST,
    API_ERROR_ROLE_NOT_FOUND,
    API_ERROR_ROLE_NOT_GRANTED,
    API_ERROR_PERMISSION_NOT_GRANTED,
    API_ERROR_AUTH_NOT_ENABLED,
    API_ERROR_NOT_LEADER,
    API_ERROR_NOT_CAPABLE,
    API_ERROR_NOT_SUPPORTED_FOR_LEARNER,
    API_ERROR_BAD_LEADER_TRANSFEREE,
    API_ERROR_CLUSTER_VERSION_UNAVAILABLE,
    API_ERROR_DOWNGRADE_IN_PROCESS,
    API_ERROR_NO_INFLIGHT_DOWNGRADE,
    /* OutOfRange */
    API_ERROR_COMPACTED,
    API_ERROR_FUTURE_REVISION,
    API_ERROR_LEASE_TTL_TOO_LARGE,
    /* Unavailable */
    API_ERROR_NO_LEADER,
    API_ERROR_LEADER_CHANGED,
    API_ERROR_STOPPED,
    API_ERROR_TIMEOUT,
    API_ERROR_TIMEOUT_LEADER_FAIL,
    API_ERROR_TIMEOUT_CONNECTION_LOST,
    API_ERROR_TIMEOUT_WAIT_APPLIED_INDEX,
    API_ERROR_UNHEALTHY,
    /* DataLoss */
    API_ERROR_CORRUPT,
    /* Unauthenticated */
    API_ERROR_INVALID_AUTH_TOKEN,
    /* Unknown; errors of etcd's internal packages, sent without change */
    API_ERROR_NO_PASSWORD_USER,   /* a password was given for a user without one */
    API_ERROR_NOT_PRIMARY_LESSOR, /* a lease was renewed on a leader that cannot confirm its leadership */
    API_ERROR_LEADER_TRANSFER_TIMEOUT,
    API_ERROR_UNKNOWN_METHOD, /* an unknown action in a DowngradeRequest */
    /* Unknown; for the Lock and Election services, and etcdctl lock and elect */
    API_ERROR_ELECTION_NOT_LEADER,
    API_ERROR_ELECTION_NO_LEADER,
    API_ERROR_SESSION_EXPIRED,
    API_ERROR_MISSING_LEADER_KEY,
    /* ResourceExhausted; not in etcd: limits that are off by default */
    API_ERROR_RANGE_TOO_LARGE,
    API_ERROR_WRITE_ANSWER_TOO_LARGE,
    API_ERROR_LIST_TOO_LARGE,
    API_ERROR_RATE_LIMITED,
    /* FailedPrecondition; not in etcd: what the members' releases do not allow */
    API_ERROR_MEMBER_TOO_OLD,
    API_ERROR_DOWNGRADE_MEMBER_SILENT,
    API_ERROR_DOWNGRADE_MEMBER_RELEASE,
    API_ERROR_DOWNGRADE_MEMBER_RAISES,
    /* Unimplemented; sent without the prefix: options that RangeStream does not support */
    API_ERROR_RANGE_STREAM_SORT,
    API_ERROR_RANGE_STREAM_FILTER,
    /* Unavailable; not in etcd: the request had no effect, and another member may answer it */
    API_ERROR_UNFIT,
    /* PermissionDenied, and twice ResourceExhausted; not in etcd. The text goes on with the name of the rule */
    API_ERROR_BLOCKED,
    API_ERROR_THROTTLED,
    API_ERROR_CAPPED,

    API_ERROR_COUNT,
};

/* Whether a rule of the operator has refused the request. */
static inline bool api_error_is_of_rule(enum api_error error)
{
    return error >= API_ERROR_BLOCKED && error <= API_ERROR_CAPPED;
}

/* Returns GRPC_OK for API_OK. */
enum grpc_code api_error_code(enum api_error error);
/* The complete text, including "etcdserver: " if etcd sends it. "" for API_OK. A static string. */
const char *api_error_text(enum api_error error);
/* The error with this text; API_OK if there is none. The gRPC code does not matter, because different
 * releases send the same text with different codes. */
enum api_error api_error_by_text(struct bytes text);
/* Whether etcd's client library shows only the text of the error, without "rpc error: code = ...". */
bool api_error_is_known_to_clients(enum api_error error);

#endif
