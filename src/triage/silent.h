/* silent: what the rules share that are about members which do not answer. A set of members is a bit mask, in
 * which bit i stands for model->members[i]. */
#ifndef TRIAGE_SILENT_H
#define TRIAGE_SILENT_H

#include "triage/rules.h"

bool silent_is_asked(const struct model_member *member);
/* Adds evidence such as "m2: connection refused, since 12:04:31". */
void silent_show(struct model_finding *finding, const struct model_member *member);
/* Takes cause and advice from the errors at the member's address. Returns false if those tell nothing. */
bool silent_say_cause(struct model_finding *finding, const struct model_member *member);
/* The members that are silent for this reason and not yet explained, as a bit mask. */
uint64_t silent_members(const struct triage *triage, enum model_trouble trouble);
void silent_show_all(const struct triage *triage, uint64_t which, struct model_finding *finding);
/* Takes the first of these members out of the mask, with all whose errors say the same, and returns them. */
uint64_t silent_take_alike(const struct model *model, uint64_t *which);
/* A finding about members whose errors are alike, and tell something. */
struct model_finding *silent_report_alike(struct triage *triage, uint64_t alike);

/* Whether the others know that a member which does not answer us is running at this moment. With etcd itself, the
 * connections of a stopped process look open for a while. */
bool silent_runs(const struct model *model, const struct model_member *member);
/* Members behind a load balancer all advertise its address, where any of them may answer. */
bool silent_is_balanced(const struct model *model, const struct model_member *member);
/* The members whose own address is not known, because they advertise a load balancer's, as a bit mask. */
uint64_t silent_hidden_members(const struct model *model);
/* Why the first witness that knows a reason cannot connect to the member; "": none does. */
const char *silent_peer_error(const struct model *model, const struct model_member *member);
/* What the other members' connections say about the member's host. */
enum model_answer silent_host_is_silent(const struct model *model, const struct model_member *member);
/* A member publishes its client URL when it first serves. So a silent endpoint that is nobody's may be this one's. */
void silent_claim_endpoint(struct triage *triage, struct model_finding *finding);
/* Decides between the member's flags and the network, if the member tells where it listens. */
void silent_compare_listeners(struct model_finding *finding, const struct model_member *member,
                              const char *url, enum model_trouble trouble);

#endif
