/* rules: the diagnosis rules, one function per row of the table in findings.c, and their helpers. */
#ifndef TRIAGE_RULES_H
#define TRIAGE_RULES_H

#include "accounting/measure.h"
#include "triage/findings.h"
#include "triage/units.h"

#define LABEL(member)  model_member_label(member).text
#define RESOURCE(name) CETCDPB__RESOURCE__##name

#define TRIAGE_LAST_SPARE ": no other member may fail now" /* ends the text of a finding */

#define TRIAGE_JOIN                                                                                          \
    "start it on an empty data directory, with --initial-cluster-state=existing, and with the "              \
    "--initial-cluster and the peer URL that member add printed"
#define TRIAGE_WRITES_AGAIN "the top line says that clients can write"

/* The state of one evaluation of all rules. */
struct triage {
    const struct model *model;
    const char *id;             /* of the rule being evaluated */
    Cetcdpb__Resource resource; /* the same */
    bool can_explain;           /* the same: what it finds can make clients suffer */
    bool only_refuses;          /* the same */
    struct model_finding *found;
    size_t count;
    uint64_t explained; /* bit i: a finding already says what is wrong with model->members[i] */
    bool space_is_said; /* a finding already reports the lack of space */
};

/* Adds its findings, at most one per cause. */
typedef void rule_fn(struct triage *triage);

/* Adds a finding; its text is truncated to fit. `subject` distinguishes the findings of one rule; if it is a
 * member's serial, that member is at fault. */
struct model_finding *triage_add(struct triage *triage, enum model_severity severity, uint64_t subject,
                                 const char *format, ...)
    __attribute__((format(printf, 4, 5), returns_nonnull));
void triage_write(char *out, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Adds a line of evidence; dropped if there is no room left. */
void triage_show(struct model_finding *finding, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* SAY(finding, cause, "...") */
#define SAY(finding, field, ...) triage_write((finding)->field, sizeof((finding)->field), __VA_ARGS__)

/* The cause where no rule knows what the error means: the error itself, and then what may be behind it. If the
 * error is empty, only the latter. */
void triage_say_error(struct model_finding *finding, const char *error, const char *candidates);

/* Sets the finding's next command, for the cluster or for one member. Text that comes from members may go
 * into a command only if triage_is_word accepts it, that is, if a shell takes it as one plain word. */
void triage_command(struct triage *triage, struct model_finding *finding, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void triage_command_to(struct model_finding *finding, const struct model_member *member, const char *command);
/* Asks every member by its address, since without a quorum the member list cannot be read. */
void triage_command_to_all(const struct model *model, struct model_finding *finding, const char *command);
bool triage_is_word(struct bytes text);

static inline bool triage_is_explained(const struct triage *triage, size_t member)
{
    return (triage->explained >> member & 1) != 0;
}

static inline void triage_explain(struct triage *triage, size_t member)
{
    triage->explained |= UINT64_C(1) << member;
}

struct unit_text triage_age(double seconds);

/* Member names, comma-separated. */
struct triage_names {
    char text[96];
    size_t count;
};
void triage_name(struct triage_names *names, const struct model_member *member);
/* Bit i of `which` stands for model->members[i]. */
struct triage_names triage_names_of(const struct model *model, uint64_t which);

/* What the text of an error from a member or from the system is about. */
Cetcdpb__Resource triage_resource_of(const char *error);
bool triage_lacks_memory(const Cetcdpb__Report *report);
/* A flag's value in the member's report; NULL: unknown. */
const char *triage_setting(const struct model_member *member, const char *name);
/* The error or other detail of the newest message with these words that the member has logged in the last seconds;
 * NULL: there is no such message. */
const char *triage_logged(const struct model_member *member, const char *words, double seconds);
/* In how many of its last scrapes in a row the member has had many more watchers than before. */
size_t triage_watchers_grow(const struct model_member *member);
/* Whether the member's metrics say so. */
bool triage_knows_no_leader(const struct model_member *member);
/* Whether an endpoint answers, but does not tell who the members are. */
bool triage_lacks_members(const struct model *model);
/* Whether a critical finding has been made that can explain why clients suffer. */
bool triage_has_alert(const struct triage *triage);
/* Whether clients suffer at any member. */
bool triage_has_symptoms(const struct model *model);

/* How often something has occurred in the last seconds. */
struct triage_tally {
    size_t count;
    double seconds, longest; /* that it took */
    double share;            /* of the time */
};
/* Counts the occurrences that took at least `least` seconds. */
struct triage_tally triage_tally(Cetcdpb__Occurrence *const *recent, size_t count, double window,
                                 double least);

/* rules_clients.c. If one client has much of this measure, names it in the finding and makes its details the next
 * command. Returns whether it did. */
bool triage_blame(struct triage *triage, struct model_finding *finding, enum measure_id id);
/* These add a finding if the accounts show one client that does so, and leave cause, advice and check to the
 * caller. Otherwise they return NULL. */
struct model_finding *triage_find_reader(struct triage *triage);
struct model_finding *triage_find_slow_watcher(struct triage *triage);
struct model_finding *triage_find_lease_storm(struct triage *triage);
rule_fn rule_client_fails, rule_connection_leak, rule_watch_ahead;
/* Whether a client with many connections has just opened more. */
bool triage_may_leak_connections(const struct model *model);
/* Whether events wait for a client that is not yet known to be too slow for them. */
bool triage_has_backlog(const struct model *model);
/* Whether clients have done so much since the last refresh that their rates may become a finding. */
bool triage_has_load(const struct model *model);

/* rules_calls.c. Takes cause and advice from the error with which most calls of this method end, if one is told. */
void triage_say_refusal(const struct model *model, struct model_finding *finding, const char *method);
/* Whether a member has refused several calls of this method in the last seconds, with one error. */
bool triage_keeps_refusing(const struct model *model, const char *method);
rule_fn rule_calls_refused, rule_http_refused, rule_login_storm;

/* rules_access.c: whether we are let in. */
rule_fn rule_two_clusters, rule_token_refused, rule_login_needed, rule_login_blocked, rule_login_slow,
    rule_certificate_expired, rule_certificate_refused;
/* rules_local.c: this machine, and the member on it. */
rule_fn rule_own_limit, rule_large_answers_lost, rule_local_member;
/* Makes a finding of what the host tells about model->members[index], if that is silent and it tells anything. */
void triage_tell_local(struct triage *triage, size_t index);
/* rules_quorum.c: too few members answer us. */
rule_fn rule_members_unknown, rule_quorum_lost, rule_nothing_reachable, rule_no_leader;
/* rules_reach.c: one member does not answer us. */
rule_fn rule_member_joining, rule_member_unstarted, rule_client_path, rule_member_down, rule_member_hangs,
    rule_member_unreachable;
/* rules_addresses.c: endpoints and client URLs that lead nowhere. */
rule_fn rule_client_url_wrong, rule_left_out, rule_endpoint_dead;
/* rules_links.c: which members reach each other. One analysis serves all of its rows. */
rule_fn rule_other_cluster, rule_peer_certificate, rule_peer_name, rule_peer_url_wrong, rule_partition,
    rule_link_lossy, rule_link_slow;
/* Cause and advice for a listed member that has never served, and belongs to another cluster. */
void triage_say_never_joined(struct model_finding *finding, const struct model_member *member);
/* rules_process.c: what a member's process lacks, and how its runs have ended. */
rule_fn rule_member_failed, rule_restarts, rule_descriptors_short, rule_memory_short, rule_processor_short,
    rule_timers_short, rule_settings_differ, rule_syncs_off;
bool triage_keeps_restarting(const struct model *model, const struct model_member *member);
/* rules_told.c: the members' own words. */
rule_fn rule_errors_reported, rule_probe_refused;
/* Takes cause, advice and resource from an error that the member at fault keeps logging. Returns its message; NULL: there is none. */
const char *triage_say_own_error(const struct model *model, struct model_finding *finding);
/* Adds what the member at fault has logged lately to the evidence. */
void triage_quote_log(const struct model *model, struct model_finding *finding);
/* rules_data.c: space, history, and whether all members have the same data. */
rule_fn rule_corrupt, rule_hashes_differ, rule_no_space, rule_alarm_left, rule_quota_high, rule_disk_full,
    rule_fragmented, rule_no_compaction, rule_backup_late, rule_archive_late, rule_archive_gap,
    rule_backup_unshipped;
/* Whether every voter that answers is above its quota. The alarm comes only with the next write, which it refuses. */
bool triage_is_over_quota(const struct model *model);
/* rules_load.c: disks, speed, and the clients that cause load. */
rule_fn rule_defragmenting, rule_disk_hangs, rule_disk_slow, rule_disks_slow, rule_behind, rule_leader_flaps,
    rule_clock_off, rule_hot_key, rule_reads_everything, rule_slow_requests, rule_slow_watchers,
    rule_watch_leak, rule_lease_storm;
/* rules_shape.c: members, versions and certificates. */
rule_fn rule_twins, rule_same_name, rule_two_leaders, rule_member_removed, rule_learner_ready,
    rule_even_voters, rule_versions_mixed, rule_version_held_back, rule_certificate_expires,
    rule_metrics_unread, rule_members_dropped;
/* rules_client_links.c: the network between members and their clients. */
rule_fn rule_client_link;
/* rules_past.c: calls that were slow before the tool came, or are only now and then. */
rule_fn rule_slow_spells;
/* symptoms.c: gives each symptom to the finding that explains it, and makes a finding of each that is left. */
rule_fn rule_unexplained;

#endif
