/* Helpers for the files that turn the model into facts (gather.h). Each file covers one topic, with one function
 * that runs for each member and one that runs for the cluster. The cluster's functions run last. */
#ifndef TOOLS_TRIAGE_FACTS_GATHER_INTERNAL_H
#define TOOLS_TRIAGE_FACTS_GATHER_INTERNAL_H

#include "accounting/measure.h"
#include "base/array.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/collect/links.h"
#include "tools/triage/facts/gather.h"
#include "tools/triage/recurrence.h"
#include "tools/triage/suspect.h"
#include "tools/triage/units.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#define DAY_SECONDS   86400.0
#define LABEL(member) model_member_label(member).text
#define TEXT(...)     arena_printf(on->arena, __VA_ARGS__)
/* Adds a fact about a subject: ADD_FACT(on, DISK_SLOW, .value = 0.15). */
#define ADD_FACT(about, name, ...) ADD_FACT_OF_KIND(about, F_##name, __VA_ARGS__)
/* Like ADD_FACT, for a kind that is chosen at run time. Both copy the fact's texts. */
#define ADD_FACT_OF_KIND(about, which, ...)                                                                  \
    facts_add((about)->facts, (struct fact){.kind = (which), .subject = (about)->subject, __VA_ARGS__})
/* The subject's own fact of this kind, or NULL. */
#define FACT_OF(about, name) facts_own((about)->facts, (about)->subject, F_##name)
#define HAS(about, name)     (facts_own((about)->facts, (about)->subject, F_##name) != NULL)
/* The set of all members that have this fact. */
#define MEMBERS_WITH(on, name) facts_having((on)->facts, F_##name)
/* Loops over all members; `each` is the struct gathering of the current one. */
#define EACH_MEMBER(each, on)                                                                                \
    for (const struct gathering *each = (on)->all; each < (on)->all + (on)->model->member_count; each++)

/* The values of AWAIT_ facts: for how many rounds it is worth watching to settle a doubt. */
enum { PATIENCE_SOME = 3, PATIENCE_LOAD = 5, PATIENCE_MOST = 8 };

/* The context for gathering facts about one subject, which is a member or the cluster. Functions call it
 * `on`. */
struct gathering {
    const struct model *model;
    struct facts *facts;
    struct arena *arena;
    size_t subject;
    double wall; /* the time of the refresh, in seconds since 1970 */
    const struct gathering *all, *cluster;
    /* The remaining fields are zero if the subject is the cluster. */
    const struct model_member *member;
    const Cetcdpb__Report *report; /* the member's current report, or NULL */
    double report_age;             /* seconds since the member's last report was made */
    /* the member's part of the survey of this host; NULL if it runs elsewhere */
    const struct host_report_member *local;
    /* The member's recent warnings, slow calls and earlier runs. They come from `report`, or else from its
     * log on this host; otherwise this is an empty report. */
    const Cetcdpb__Report *recent;
    double recent_age;
    const struct scrape *now, *first; /* the newest and the oldest metrics; NULL if there are none */
};

/* Returns the member with this id, or the cluster if there is none. */
const struct gathering *gather_by_id(const struct gathering *on, uint64_t id)
    __attribute__((returns_nonnull));
/* A counter's increase per second between the oldest and the newest metrics; NAN if unknown. */
#define RATE(on, field)                                                                                      \
    ((on)->now == NULL ? NAN                                                                                 \
                       : scrape_rate((on)->first->field, (on)->now->field, (on)->now->at - (on)->first->at))
/* Returns the seconds between the oldest and the newest metrics. */
double gather_span(const struct gathering *on);
const char *gather_age(const struct gathering *on, double seconds);
/* Returns `list` with the separator and `part` appended, or just `part` if `list` is NULL. */
const char *gather_join(const struct gathering *on, const char *list, const char *separator,
                        const char *part);
/* A flag's value in the member's report; NULL: unknown. */
const char *gather_setting(const struct gathering *on, const char *name);
/* Classifies a member's warning by its kind or, if it has none, as in etcd's log, by its message. */
enum sign gather_sign(const Cetcdpb__Condition *condition);
/* Returns the newest warning with this sign that the member logged within `seconds`, or NULL. */
const Cetcdpb__Condition *gather_logged(const struct gathering *on, enum sign sign, double seconds);
/* Returns the detail of the newest warning with this sign, however old, or NULL. */
const char *gather_logged_detail(const struct gathering *on, enum sign sign);
/* Returns why TLS keeps failing with `peer`, according to the log of a member that sends no report. Returns
 * "" if the log gives no reason. */
const char *gather_logged_refusal(const struct gathering *on, const struct gathering *peer);
/* Whether calls are slow or failing at any member. */
bool gather_has_symptoms(const struct gathering *on);

/* Returns the client that causes a large share of the load `id`. All fields are NULL if no client does. */
struct fact_client gather_heaviest(const struct gathering *on, enum measure_id id);
/* Like gather_heaviest, but the client's own load must also account for `amount`, a total that is known from
 * another source. */
struct fact_client gather_cause(const struct gathering *on, enum measure_id id, double amount);
/* Describes, for a fact, a suspect that is known to cause the load `id`. */
struct fact_client gather_blamed(const struct gathering *on, struct suspect suspect, enum measure_id id);
/* Returns the member that receives most of the client's load `id`, or the cluster if that is unknown. */
const struct gathering *gather_place(const struct gathering *on, const Cetcdpb__Client *client,
                                     enum measure_id id);
/* Whether a throttle rule has delayed or refused calls and applies to `client`. NULL stands for any
 * client. */
bool gather_is_throttled(const struct gathering *on, const Cetcdpb__Client *client);

struct filler {
    enum measure_id held; /* MEASURE_LIVE, MEASURE_HISTORY or MEASURE_LEASES; MEASURES: unknown */
    struct fact_client client;
};
#define FILLER_UNKNOWN ((struct filler){.held = MEASURES})
/* Returns the client that accounts for the growth of the member's database or, unless `is_growing`, for its
 * size. Adds F_FILLED if there is such a client. */
struct filler gather_filler(const struct gathering *on, bool is_growing);

/* How often something has occurred in the last seconds. */
struct tally {
    size_t count;
    double seconds, longest; /* the total and the longest duration */
    double share;            /* the total as a fraction of the window */
};
/* Counts the occurrences in the last `window` seconds that took at least `least` seconds. */
struct tally gather_tally(Cetcdpb__Occurrence *const *recent, size_t count, double window, double least);
/* Counts the times that the member's process stood still for at least `least` seconds. All zeros without a report. */
struct tally gather_stalls(const struct gathering *on, double window, double least);

/* The member list as a value of --initial-cluster. A member that has never started is called `unnamed`. NULL: no list. */
const char *gather_initial_cluster(const struct gathering *on, const char *unnamed);

typedef void gather_fn(const struct gathering *on);
gather_fn gather_identity, gather_membership;        /* membership.c: who the members are */
gather_fn gather_certificates;                       /* certificates.c: their dates */
gather_fn gather_reachability, gather_access;        /* reachability.c: whether members answer us */
gather_fn gather_replication, gather_links;          /* network.c: whether members reach each other */
gather_fn gather_process, gather_settings;           /* process.c: resources, restarts and flags */
gather_fn gather_log, gather_slow_periods;           /* log.c: the members' recent warnings */
gather_fn gather_disk, gather_data;                  /* storage.c: disks, space, hashes and backups */
gather_fn gather_experience, gather_shared_slowness; /* calls.c: latency and failures of calls */
gather_fn gather_member_load, gather_client_load;    /* load.c: the load that clients cause */
gather_fn gather_rules;                              /* blame.c: the operator's rules */
gather_fn gather_vital_signs;                        /* vital_signs.c: whether all was measured and good */
gather_fn gather_survey, gather_host;                /* host.c: the members on this host */

#endif
