/* survey: asks every member the same question, for what each of them knows only about itself.
 *
 * The given endpoints are asked first, all at once, because a member's advertised address may not lead to it from
 * here. Then those members are asked that have not answered yet. The question must change nothing: an advertised
 * address may belong to another cluster, whose answer is dropped. No leader is needed.
 */
#ifndef SHELL_BASE_SURVEY_H
#define SHELL_BASE_SURVEY_H

#include "client/blocking.h"

#include "rpc.pb-c.h"

struct survey_question {
    enum client_rpc rpc; /* its response begins with a header */
    const ProtobufCMessage *request;
    int64_t timeout;       /* for each of the two rounds */
    bool only_given;       /* ask no other members */
    bool is_worth_waiting; /* ask them even if the endpoints are an original etcd, as they may all be */
};

struct survey_failure {
    const char *endpoint, *text;
    enum grpc_code code;
};

struct survey {
    struct blocking_client *client;
    struct arena *arena; /* has the rest */
    size_t count;        /* of the members that have answered, each once */
    void **responses;
    const char **endpoints;
    size_t failure_count;
    struct survey_failure *failures;
    const Etcdserverpb__MemberListResponse *members; /* NULL: unknown */
};

/* The result has an answer or a failure at least. */
struct survey survey_members(struct blocking_client *client, const struct survey_question *question,
                             struct arena *arena);
/* The member's name, or else its id. */
const char *survey_member_name(const struct survey *survey, uint64_t id, struct arena *arena);

#endif
