/* survey: asks every member the same question, for what each of them knows only about itself.
 *
 * The given endpoints are asked first, all at once, because a member's advertised address may not lead to it from
 * here. Then those members are asked that have not answered yet. The question must change nothing: an advertised
 * address may belong to another cluster, whose answer is dropped. No leader is needed.
 */
#ifndef SHELL_BASE_SURVEY_H
#define SHELL_BASE_SURVEY_H

#include "shell/base/shell.h"

struct survey_question {
    enum client_rpc rpc; /* its response begins with a header */
    const ProtobufCMessage *request;
    int64_t timeout; /* for each of the two rounds */
    bool only_given; /* ask no other members */
};

struct survey_failure {
    const char *endpoint, *text;
    enum grpc_code code;
};

/* The memory is in the shell's arena. */
struct survey {
    size_t count; /* of the members that have answered, each once */
    void **responses;
    const char **endpoints;
    size_t failure_count;
    struct survey_failure *failures;
    const Etcdserverpb__MemberListResponse *members; /* NULL: unknown */
};

/* The shell's client must be open. */
struct survey survey_members(struct shell *shell, const struct survey_question *question);
/* The member's name, or else its id. */
const char *survey_member_name(const struct survey *survey, uint64_t id, struct arena *arena);

#endif
