/* Rules about calls that a member refuses, and about logins. Our members tell the errors; of etcd, only their codes are known. */
#include "triage/rules.h"

#include <inttypes.h>
#include <string.h>

enum { SEVERAL = 4 }; /* refusals in about ten seconds: a program, and no person */

#define LEARNER_ADVICE "take the learner out of the client's endpoints, or promote it"

static const struct {
    const char *part, *advice;
} remedies[] = {
    {"too many operations", "let the client split its transactions, or raise --max-txn-ops on all members"},
    {"too large", "let the client send smaller requests, or raise --max-request-bytes on all members"},
    {"larger than max", "let the client send smaller requests, or raise --max-request-bytes on all members"},
    {"user name is empty", "authentication is enabled, and the client does not log in: give it a user"},
    {"authentication failed", "correct the client's user name or password; user passwd sets a new one"},
    {"authentication is not enabled", "take the user out of the client's settings, or run auth enable"},
    {"permission denied",
     "compare its requests with user get and role get; role grant-permission allows more"},
    {"invalid auth token",
     "let the client log in again. If it does, compare --auth-token, its keys and the time on all members"},
    {"has been compacted", "let the client read the keys anew, at the current revision; or keep more history "
                           "(--auto-compaction-retention, or whoever compacts)"},
    {"future revision", "restart the client, so that it forgets its revision: that is from before a restore, "
                        "or from another cluster"},
    {"lease not found",
     "the lease has expired or was revoked: let the client get a new one, and keep it alive"},
    {"not supported for learner", LEARNER_ADVICE},
    {"--max-client-bytes-per-second",
     "let the client read and write less, or raise that limit on all members"},
    {"space exceeded", "make room in the member's quota, or raise --quota-backend-bytes"},
    {"too many requests", "slow the clients down, and check the member's disk"},
};

static const char *candidates_of(enum grpc_code code)
{
    switch (code) {
    case GRPC_UNAUTHENTICATED:
        return "tokens that have expired, or that this member cannot verify because its --auth-token or its "
               "keys differ from the others'";
    case GRPC_PERMISSION_DENIED:
        return "a user lacks a role, or a role a permission";
    case GRPC_INVALID_ARGUMENT:
        return "a wrong or missing password, requests above --max-request-bytes or --max-txn-ops, or "
               "malformed ones";
    case GRPC_OUT_OF_RANGE:
        return "clients ask for revisions that are compacted, or that do not exist yet";
    case GRPC_NOT_FOUND:
        return "clients use leases that have expired";
    case GRPC_FAILED_PRECONDITION:
        return "clients grant leases that exist, log in while authentication is off, or send their calls to "
               "a learner";
    case GRPC_RESOURCE_EXHAUSTED:
        return "clients exceed a limit on their requests or answers, or send more than can be applied";
    default:
        return NULL;
    }
}

/* Returns the most frequent of `most` and the member's refusals that have this method, or without one this code. Only those count that blame the request. */
static const Cetcdpb__Refusal *commonest(const Cetcdpb__Refusal *most, const struct model_member *member,
                                         const char *method, enum grpc_code code)
{
    for (size_t i = 0; member->report != NULL && i < member->report->n_refusals; i++) {
        const Cetcdpb__Refusal *refusal = member->report->refusals[i];
        bool fits = method != NULL ? strcmp(refusal->method, method) == 0 : refusal->code == (uint32_t)code;
        if (fits && candidates_of((enum grpc_code)refusal->code) != NULL &&
            (most == NULL || refusal->weight > most->weight))
            most = refusal;
    }
    return most;
}

static void say_refusal(struct model_finding *finding, const Cetcdpb__Refusal *refusal)
{
    if (refusal == NULL) return;
    SAY(finding, cause, "%s is refused with \"%s\"", refusal->method, refusal->error);
    SAY(finding, advice, "correct the client's requests, as that error says");
    for (size_t i = 0; i < sizeof(remedies) / sizeof(remedies[0]); i++)
        if (strstr(refusal->error, remedies[i].part) != NULL) SAY(finding, advice, "%s", remedies[i].advice);
}

static const Cetcdpb__Refusal *commonest_of_all(const struct model *model, const char *method)
{
    const Cetcdpb__Refusal *most = NULL;
    for (size_t i = 0; i < model->member_count; i++)
        most = commonest(most, model->members[i], method, GRPC_OK);
    return most;
}

void triage_say_refusal(const struct model *model, struct model_finding *finding, const char *method)
{
    say_refusal(finding, commonest_of_all(model, method));
}

/* Tokens expire as a matter of course, and so do leases before they are revoked. */
bool triage_keeps_refusing(const struct model *model, const char *method)
{
    const Cetcdpb__Refusal *most = commonest_of_all(model, method);
    return most != NULL && most->weight >= SEVERAL && most->code != GRPC_UNAUTHENTICATED &&
           strcmp(method, "LeaseRevoke") != 0;
}

/* The code itself tells that the requests are the reason, unless space is. */
static bool refuses_calls(const struct model *model, const struct model_member *member)
{
    const struct experience *experience = &member->experience;
    return experience->calls_fail && candidates_of(experience->failed_code) != NULL &&
           !experience->reads_are_bad && model->alarm_count == 0 && !triage_is_over_quota(model);
}

/* A client that spreads its calls makes all members refuse alike, so those with the same code share a finding. */
void rule_calls_refused(struct triage *triage)
{
    const struct model *model = triage->model;
    uint64_t told = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        enum grpc_code code = member->experience.failed_code;
        const Cetcdpb__Refusal *refusal = NULL;
        struct triage_names names = {.count = 0};
        if ((told >> i & 1) != 0 || !refuses_calls(model, member)) continue;
        for (size_t k = i; k < model->member_count; k++) {
            if (!refuses_calls(model, model->members[k]) || model->members[k]->experience.failed_code != code)
                continue;
            triage_name(&names, model->members[k]);
            refusal = commonest(refusal, model->members[k], NULL, code);
            told |= UINT64_C(1) << k;
        }
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, member->serial, "%s refuses %s of its clients' calls",
                       LABEL(member), units_percent(member->experience.failed_share).text);
        if (names.count > 1) SAY(finding, text, "%s refuse many of their clients' calls", names.text);
        triage_say_error(finding, "", candidates_of(code));
        SAY(finding, advice, "find the client by the error %s in its own log", grpc_code_name(code));
        triage_command_to(finding, member, "endpoint status -w table");
        triage_blame(triage, finding, MEASURE_ERRORS);
        if (names.count > 1) finding->member = 0;
        if (member->is_learner && names.count == 1 && code == GRPC_FAILED_PRECONDITION) {
            SAY(finding, cause, "it is a learner, which serves only serializable reads");
            SAY(finding, advice, LEARNER_ADVICE);
        }
        say_refusal(finding, refusal);
        SAY(finding, check, "this finding disappears");
    }
}

/* No metric and no account counts these. One burst may be a scanner. */
void rule_http_refused(struct triage *triage)
{
    enum { LASTING_MS = 4000 };
    for (size_t i = 0; i < triage->model->member_count; i++) {
        const struct model_member *member = triage->model->members[i];
        for (size_t k = 0; member->report != NULL && k < member->report->n_refusals; k++) {
            const Cetcdpb__Refusal *refusal = member->report->refusals[k];
            if (strcmp(refusal->method, "HTTP") != 0 || refusal->weight < SEVERAL) continue;
            struct model_finding *finding =
                triage_add(triage, refusal->span >= LASTING_MS ? MODEL_WARNING : MODEL_NOTE, member->serial,
                           "%s refuses the HTTP requests of a client", LABEL(member));
            triage_show(finding, "about %" PRIu32 " in the last ten seconds", refusal->weight);
            SAY(finding, cause, "%s", refusal->error);
            SAY(finding, advice,
                "correct the flag or the client; ss -tan on the member's host shows who calls");
            SAY(finding, check, "this finding disappears within a minute");
            break;
        }
    }
}

/* A login also needs a read and a write, so it is to blame only while those are quick. */
void rule_login_storm(struct triage *triage)
{
    enum { WINDOW = 6, LOGINS_MANY = 6 };
    const struct model *model = triage->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (member->report == NULL || triage_is_explained(triage, i) ||
            experience_has_waits(&member->experience))
            continue;
        for (size_t k = 0; k < member->report->n_conditions; k++) {
            const Cetcdpb__Condition *condition = member->report->conditions[k];
            const struct triage_tally tally = triage_tally(condition->recent, condition->n_recent, WINDOW, 0);
            if (strstr(condition->detail, "Auth/Authenticate") == NULL || tally.count < LOGINS_MANY ||
                tally.seconds < WINDOW)
                continue;
            struct model_finding *finding =
                triage_add(triage, MODEL_WARNING, member->serial, "logins at %s take up to %s", LABEL(member),
                           units_seconds(tally.longest).text);
            triage_show(finding,
                        "at least %zu slow ones in %ds, while reads are quick; it uses %s of a processor",
                        tally.count, WINDOW, units_percent(member->cpu).text);
            SAY(finding, cause,
                "more logins than it can check passwords for, as when many clients connect at once, or log "
                "in for each request");
            SAY(finding, advice,
                "let the clients keep their connections and tokens, or use certificates. A lower "
                "--bcrypt-cost counts for passwords that are set anew");
            triage_command(triage, finding, "client list");
            SAY(finding, check, "this finding disappears");
        }
    }
}
