/* present_cluster: the output of the member, endpoint, alarm and maintenance commands. */
#ifndef SHELL_PRESENT_PRESENT_CLUSTER_H
#define SHELL_PRESENT_PRESENT_CLUSTER_H

#include "shell/present/printer.h"

/* For Etcdserverpb__MemberListResponse. detail: the uint64_t id of the leader to mark, which may be 0. */
extern const struct presentation present_member_list;

struct member_detail {
    uint64_t id;
    const char *change;                            /* the verb for the message, such as "removed from" */
    const char *name;                              /* the name of an added member */
    const char *peer_urls;                         /* an added member's --peer-urls, as typed */
    const Etcdserverpb__MemberListResponse *names; /* to name the member beside its id; or NULL */
};
/* For Etcdserverpb__MemberAddResponse, MemberRemoveResponse, MemberUpdateResponse and MemberPromoteResponse.
 * detail: struct member_detail. */
extern const struct presentation present_member_add, present_member_change;

/* The responses of several endpoints. Those that failed are left out. */
struct endpoint_answer {
    const char *endpoint;
    const ProtobufCMessage *response; /* Etcdserverpb__StatusResponse or HashKVResponse */
};
struct endpoint_answers {
    const struct endpoint_answer *items;
    size_t count;
};
/* The detail of the status is a MemberListResponse with the members' names, or NULL. */
extern const struct presentation present_endpoint_status, present_endpoint_hash_kv;

/* The result of `endpoint hashkv`, for a program that runs the command through the library. */
struct endpoint_hash {
    char endpoint[160];
    uint32_t hash;
    int64_t revision;
};
struct endpoint_hashes {
    struct endpoint_hash *items;
    size_t count;
};

struct endpoint_health {
    const char *endpoint;
    bool healthy;
    const char *took;
    const char *error; /* "" if healthy */
};
struct endpoint_healths {
    const struct endpoint_health *items;
    size_t count;
};
/* The simple format prints only the healthy endpoints. The command itself prints the others, because they go
 * to the error stream. */
extern const struct presentation present_endpoint_health;

/* For Etcdserverpb__AlarmResponse. detail: a MemberListResponse to name the members, or NULL. */
extern const struct presentation present_alarm;

struct move_leader_detail {
    uint64_t from, to;
    const Etcdserverpb__MemberListResponse *names; /* as in member_detail */
};
/* For Etcdserverpb__MoveLeaderResponse. */
extern const struct presentation present_move_leader;
/* For Etcdserverpb__DowngradeResponse. detail: the verb ("validate"). */
extern const struct presentation present_downgrade;

#endif
