/* The state that the parts of the survey (survey.h) share, and shorthands for functions that have a `survey`. */
#ifndef TOOLS_HOST_SURVEY_INTERNAL_H
#define TOOLS_HOST_SURVEY_INTERNAL_H

#include "tools/host/host_internal.h"
#include "tools/host/installer.h"
#include "tools/host/member_log.h"
#include "tools/host/survey.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/facts/facts.h"

#define ADD_FACT(name, ...) facts_add(survey->facts, (struct fact){.kind = F_##name, __VA_ARGS__})
#define TEXT(...)           arena_printf(survey->arena, __VA_ARGS__)
#define STEP(name)          installer_step(survey->host, survey->member, INSTALLER_##name, survey->arena)

/* The survey of one local member. */
struct survey {
    const struct host *host;
    const struct host_member *member;
    const struct postmortem_subject *subject, *rows; /* this member, and all members of the model */
    size_t row_count;
    struct survey_options *options;
    struct host_api_server api_server; /* set only if the API server uses this member */
    struct words own_urls;             /* this member's peer URLs; set by survey_peers */
    struct member_log log;
    int64_t renewed; /* when the newest certificate was written; wall clock */

    struct arena *arena;
    struct facts *facts;
    struct buf *out; /* receives the lines of the host report, except those for facts */
};

/* Reports the state of each certificate and how to renew it, and sets survey->renewed. */
void survey_certificates(struct survey *survey);
/* Queries the peers that this host knows of but the member list lacks. Reports the endpoints that they name,
 * or that the cluster has split. */
void survey_peers(struct survey *survey);
/* Whether the member answers, and its member list contains only itself. */
bool survey_is_alone(const struct survey *survey);

#endif
