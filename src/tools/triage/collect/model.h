/* model: what is known about a running cluster, and how old that knowledge is.
 *
 * The collector reports answers and failures as they arrive (model_apply_*, model_fail_*). Once per interval,
 * in a "refresh", model_derive computes rates, percentiles and events from them, and judge/refresh.h adds the
 * verdict and the findings. Views read the result as `const struct model *`. The model does no I/O, reads no
 * clock and knows nothing about screens. Times are passed in, in nanoseconds: `now` is monotonic, `wall`
 * counts from 1970.
 *
 * The model has a "row" (struct model_member) for each member, and for each endpoint that is not matched to a
 * member. A long-running model must converge on what a new one would say. So a member's data is dropped when
 * another member answers at its address, an endpoint gets its own row back when it no longer leads to its
 * member, and the whole model is reset when another cluster has replaced this one.
 *
 * Unknown numbers are NAN (or their has_... flag is false); views show them as "?" with the age of the last
 * answer. */
#ifndef TOOLS_TRIAGE_COLLECT_MODEL_H
#define TOOLS_TRIAGE_COLLECT_MODEL_H

#include "api/usage.h"
#include "base/buf.h"
#include "client/access.h"
#include "tools/triage/collect/clients.h"
#include "tools/triage/collect/experience.h"
#include "tools/triage/collect/probes.h"
#include "tools/triage/collect/scrape.h"
#include "tools/triage/collect/storing.h"
#include "tools/triage/collect/traffic.h"
#include "tools/triage/collect/vitals.h"
#include "tools/triage/each.h"
#include "tools/triage/finding.h"
#include "tools/triage/recurrence.h"
#include "tools/triage/ring.h"

#include "conditions.pb-c.h"
#include "rpc.pb-c.h"
#include "usage.pb-c.h"

struct facts;
struct model_host;
struct report_program;

enum {
    MODEL_EVENTS_MAX = 256,
    MODEL_WINDOW = 10, /* the number of recent scrapes from which rates and percentiles are computed */
    MODEL_LEASE_IDS_MAX = 4096, /* further leases are only counted */
    /* seconds between requests for the lease list, which is large because it has every lease */
    MODEL_LEASES_SECONDS = 10,
    MODEL_ALARMS_MAX = 16,
    MODEL_ELECTIONS_MAX = 16,
    MODEL_EPISODES_MAX = 16,
    MODEL_STARTS_MAX = 8,
    /* The longest time between two starts, in seconds, that still counts as a restart loop. kubeadm's startup
     * probe gives up after 24 tries of up to 15 s, and the kubelet then backs off for up to 300 s. */
    MODEL_RESTART_PERIOD_MAX = 700,
    MODEL_ALIASES_MAX = 8,
};

/* Thresholds that events, facts and views share. */
#define MODEL_FSYNC_SLOW 0.010 /* a median WAL fsync of more seconds than this is slow */
#define MODEL_CPU_HIGH   0.7   /* CPU use, as a share of one core, from which a member counts as busy */
#define MODEL_QUOTA_HIGH 0.80
/* a report this many milliseconds old is late; members exchange reports every second */
#define MODEL_REPORT_LATE 1500

/* Why a request to a member was not answered. Recordings store these numbers (tui/data/recording.h): add new
 * kinds at the end. */
enum model_trouble {
    MODEL_ANSWERS,
    MODEL_REFUSED,     /* the host refuses the connection: nothing listens there */
    MODEL_UNREACHABLE, /* the host does not respond or does not exist */
    MODEL_HANGS,       /* the member accepts the connection but does not answer */
    MODEL_TLS,         /* a certificate was not accepted, or only one side speaks TLS */
    MODEL_LOGIN,       /* the member requires a login */
    MODEL_OTHER_TROUBLE,
    MODEL_EXPIRED,       /* a certificate has expired or is not yet valid */
    MODEL_LOGIN_REFUSED, /* wrong user name, password or token */
    MODEL_FORBIDDEN,     /* the user lacks permission */
    MODEL_LOGIN_SLOW,    /* the login, which precedes the request, has timed out */
    MODEL_PROXY, /* this program's own proxy gives no connection, which says nothing about the member */
    MODEL_TROUBLES
};

struct model_failure {
    enum model_trouble trouble;
    const char *why; /* the error text; borrowed */
};

/* The latest outcome of one kind of periodic request, such as a member's status. */
struct model_fetch {
    bool asked;        /* an answer or a failure has arrived */
    bool good;         /* the last result was an answer */
    int64_t answered;  /* time of the last answer; 0: never */
    int64_t period;    /* time between requests; 0: the model's interval */
    unsigned failures; /* the number of consecutive failures */
    /* The last failure: its kind, the signature that its error text matches, and that text. */
    enum model_trouble trouble;
    enum sign sign;
    char why[MODEL_TEXT];
};

struct model_alarm {
    uint64_t member;
    int kind; /* Etcdserverpb__AlarmType */
};

/* A member's answer to HashKV. */
struct model_hash {
    uint32_t hash;
    int64_t revision, compact_revision; /* 0: not reported */
};

struct model_member {
    uint64_t serial; /* identifies this row for the life of the model */
    bool has_id;
    uint64_t id;
    char name[64];
    char endpoint[MODEL_TEXT]; /* the address we ask; "": not known yet */
    char metrics_endpoint
        [MODEL_TEXT]; /* a user's endpoint that serves the metrics, if `endpoint` does not; "": none */
    /* the advertised client URL that is most likely to work from here; "": none */
    char client_url[MODEL_TEXT];
    char peer_url[MODEL_TEXT];
    bool from_user; /* the endpoint was given on the command line */
    bool was_ours;  /* the endpoint has led to this cluster earlier */
    bool listed;    /* in the member list */
    bool is_learner;
    /* in playback: no recorder covers the member at this time, which implies no fault
     * (tools/playback/playback.h) */
    bool is_unseen;
    uint64_t cluster_id; /* as the member reported it; 0: not yet */
    /* If that is another cluster: what its own member list says. */
    struct model_foreign {
        uint64_t cluster_id; /* of the etcd that was asked; 0: none was */
        char name[64];       /* its name there; "": not known */
        size_t members;      /* the size of its cluster; 0: not known */
    } foreign;

    struct model_fetch status;
    char version[24];
    uint64_t leader, term, index, applied;
    /* only our test entries were applied since the previous status, so `applied` and `revision` belong together */
    bool is_at_rest;
    uint64_t own_entries;                        /* model.own_entries at the last status */
    int64_t revision, db_size, db_in_use, quota; /* quota 0: not reported */
    int64_t round_trip;                          /* of the last status request, in nanoseconds */
    char downgrade_to[16];                       /* "": no downgrade enabled */
    char errors[MODEL_TEXT];                     /* errors it reports, except alarms and a missing leader */
    struct model_alarm alarms[MODEL_ALARMS_MAX]; /* the whole cluster's alarms, as this member knows them */
    size_t alarm_count;

    /* Whether client_url leads to this member; asked only where `endpoint` differs from it. */
    struct model_fetch advertised;
    uint64_t advertised_id;     /* the id of the member that answers there */
    unsigned answers_elsewhere; /* status answers at client_url since the last answer at `endpoint` */
    struct model_hash hash;

    struct model_fetch metrics;
    struct scrape scrapes[MODEL_WINDOW]; /* [scrape_next - 1] is the newest */
    size_t scrape_count, scrape_next;
    /* Bit i: the metrics request i requests ago was late by as much as a TCP connection retry takes. */
    uint8_t late_pages;
    /* Bit histories of the last metrics requests, newest in bit 0: those that returned a page from any
     * member, and those that the other end broke off, in the TLS handshake or later. */
    uint8_t good_pages, rejected_pages;
    char rejection[MODEL_TEXT]; /* the error text of the last rejected metrics request */
    uint16_t late_answers; /* bit history: statuses and metrics that were as late as after a retransmission */
    uint64_t intruder;     /* a server id in this endpoint's metrics that is no known member's; 0: none */
    int64_t intruded_at;   /* monotonic time at which `intruder` was last seen */

    /* start times of its process that we have seen, newest first; seconds since 1970 */
    double starts[MODEL_STARTS_MAX];
    size_t start_count;

    /* The member's last report about itself, received directly or through another member. The original etcd
     * sends no reports. */
    struct model_fetch conditions;      /* the outcome of our own requests for the report */
    const Cetcdpb__Report *last_report; /* in report_arena; NULL: there has been none */
    struct arena *report_arena;
    int64_t reported; /* monotonic time at which last_report was made */

    struct model_fetch clients;
    const Cetcdpb__ClientListResponse *last_clients; /* in clients_arena; NULL: there has been no answer */
    struct arena *clients_arena;
    const Cetcdpb__RulesResponse *rules; /* its traffic rules, in rules_arena; NULL: unknown */
    struct arena *rules_arena;
    char local[MODEL_TEXT *
               32]; /* facts about why it does not answer, if it is on this host (tools/host/postmortem.h) */

    /* The load that this program itself causes at the member, apart from test reads. It is subtracted from
     * the cluster's load. */
    struct model_own {
        uint64_t ranges, events, range_bytes;
        uint64_t refusals;      /* how many of `ranges` were refused */
        uint64_t keyless_reads; /* test reads that fetched the member list instead of a key */
        int64_t served; /* monotonic; when it last served us, perhaps through a load balancer; 0: never */
        bool is_watching;
    } own;

    struct model_fetch read; /* our linearizable reads */
    struct experience experience;
    struct probes probes;
    struct storing storing;

    /* Derived by model_derive; NAN: unknown. */
    const Cetcdpb__Report *report; /* last_report while it is current; otherwise NULL */
    struct vital vitals[VITAL_KINDS];
    enum model_trouble trouble;
    bool is_foreign; /* belongs to another cluster and is left out of everything */
    bool is_up, is_fresh, has_metrics;
    bool is_isolated;  /* runs but knows no leader, while others have one */
    bool is_connected; /* it is the leader, or the leader reaches it */
    bool disk_hangs;   /* a write to its WAL has been pending for seconds */
    double lag;        /* entries behind the leader's index */
    double put_rate; /* keys written per second, also in transactions; the same on all members that keep up */
    double range_rate, delete_rate, txn_rate, failure_rate, proposal_rate, cpu; /* per second */
    double event_rate;             /* events sent to watchers per second */
    double sent_rate;              /* bytes per second to clients */
    double grant_rate;             /* leases granted per second */
    double growth;                 /* the database's growth in bytes per second */
    int64_t growth_span;           /* for how long `growth` has been observed */
    int64_t grown_since, grown_at; /* monotonic times at which the database began to grow, and last grew */
    int64_t grown_from, grown_to;  /* the database's size in bytes at grown_since, and now */
    double fsync, commit, range;   /* 99th percentiles, in seconds */
    double fsync_typical;          /* median, in seconds; NAN also if there were too few syncs */
    struct waits waits;            /* where calls spent their time, over the last MODEL_WINDOW scrapes */
    double quota_used;             /* the database's size as a fraction of the quota */
    int64_t down_since; /* wall time at which it stopped answering; 0: it is up, or was never seen up */
    bool was_up, was_slow;
    /* with model.is_glance: a status request failed after an earlier success, or hung after connecting */
    bool has_lapsed;
    /* Latency histories for charts, in seconds, with one value per refresh. model.wall_history has the
     * times. */
    struct ring fsync_history, commit_history, round_trip_history;
    struct ring read_history, write_history; /* experience.read_peak and experience.write_p99 */
    /* Histories of other values, also with one value per refresh. */
    struct ring lag_history, db_history, in_use_history, memory_history, cpu_history;
    struct ring wait_history[WAITS];
    struct ring watcher_history, event_history, sent_history, grant_history;
};

/* An endpoint from the command line that has no row, because its member has answered at another one, too. */
struct model_alias {
    uint64_t serial, id;
    char endpoint[MODEL_TEXT];
    bool is_checked; /* the request for its member list has been answered or has failed */
    bool is_twin;    /* another process answers there, which has the same id in a cluster of its own */
};

struct model_event {
    int64_t wall;
    enum model_severity severity;
    bool is_election; /* a leader was lost or found */
    char text[MODEL_TEXT];
};

enum { MODEL_SHARES = 3, MODEL_PATH_SHOWN = 72 };

/* A prefix or a key, with the space that it uses. */
struct model_share {
    char name[MODEL_PATH_SHOWN + 32]; /* printable ASCII; empty if this entry is unused */
    struct usage usage;
};

/* What fills the database. It is measured only while space is a concern. */
struct model_usage {
    struct usage total;
    /* 0 if `total` is exact; else the bytes in use, of which `total` is the part that a sample explains */
    uint64_t sampled;
    struct model_share prefixes[MODEL_SHARES], key; /* the largest prefixes, and the largest key */
};

/* A finding that was seen recently. */
struct model_episode {
    struct model_finding finding; /* the finding as it was last seen */
    size_t times;                 /* how many times the finding has appeared */
    struct recurrence seen;       /* when it appeared, in seconds since 1970 */
    int64_t first, last;          /* wall times at which it was first and last seen */
    uint64_t generation;          /* the model's generation when it was last seen */
};

struct model {
    int64_t interval;
    /* the program named in the commands that views print; NULL: plain etcdctl */
    const struct report_program *program;
    int64_t now, wall;   /* times of the last refresh */
    int64_t begun;       /* wall; the first refresh at which a member answered; 0: none has */
    uint64_t generation; /* number of refreshes so far */
    /* a one-shot diagnosis: there are only a few refreshes, so no check can wait for more samples */
    bool is_glance;
    bool is_playback;     /* the model is fed from a recording, so the cluster cannot be asked */
    bool may_probe;       /* the collector may send test entries through the log (probes.h) */
    uint64_t own_entries; /* how many of those were committed; they are left out of the cluster's load */
    bool tests_disks;     /* somebody needs to know which members can store an entry now (storing.h) */
    /* The user's options for the diagnosis. `far` and `standby` list, with commas, the members that are meant
     * to be distant or to stay learners. The strings are borrowed, and may be NULL. */
    struct model_intent {
        const char *far, *standby;
        int64_t dial_timeout, command_timeout; /* 0: not given */
    } intent;
    /* Who would receive the user's password or token if it were sent to an endpoint. */
    enum model_login {
        MODEL_LOGIN_OPEN,     /* whoever listens there */
        MODEL_LOGIN_VERIFIED, /* only a server with a trusted certificate */
        MODEL_LOGIN_NONE,     /* nobody, because the user gave no credentials */
    } login;
    /* describes what part of the flight recorders was not read in time, or NULL; borrowed */
    const char *past_limit;
    /* The collector sets own_delay and slack. */
    int64_t own_delay; /* for how long this program was kept from running lately; 0: not enough to matter */
    /* extra time allowed for answers, because of own_delay, `detour`, or longer timeouts from the user */
    int64_t slack;
    int64_t detour; /* extra time that the network path from here may add to any answer (distance.h) */
    double
        spacing; /* the least round trip within which a member reaches a majority, in seconds; NAN: unknown */
    struct model_host *host; /* the result of surveying the local host (collect/host_report.h), or NULL */
    int64_t watched_since;   /* monotonic; the first refresh */

    struct model_member *members[MODEL_MEMBERS_MAX]; /* sorted by name; those without one come last */
    size_t member_count;
    struct model_alias aliases[MODEL_ALIASES_MAX];
    size_t alias_count;
    uint64_t next_serial;
    size_t endpoints_dropped; /* endpoints beyond MODEL_MEMBERS_MAX */

    bool has_cluster_id;
    uint64_t cluster_id;
    /* the cluster watched at first, if the model has since been reset for another; else 0 */
    uint64_t first_cluster_id;
    int64_t renewed; /* wall time of the last such reset */
    int64_t revision;
    uint64_t term;
    uint64_t leader;            /* the leader's id; 0 if there is none, or no member names one */
    uint64_t last_leader;       /* the leader's id when it was last known; 0 if there was no leader */
    int64_t leader_since;       /* wall time at which the current leader was first seen */
    bool leader_since_is_known; /* false: it was already the leader when we first looked */
    int64_t leaderless_since;   /* wall time at which the leader was lost; 0 if there is or may be a leader */

    int64_t elections[MODEL_ELECTIONS_MAX]; /* wall; ring of the times at which the leader changed */
    size_t election_count;                  /* all elections seen, also those the ring has dropped */
    int64_t moves[MODEL_ELECTIONS_MAX];     /* ring of the wall times at which MoveLeader calls were seen */
    size_t move_count;

    struct model_fetch member_list, lease_list;
    struct model_fetch key_read; /* a serializable read, which shows whether our login is good */
    struct access access;        /* what our user may read; the collector keeps it current */
    /* the metrics suggest that users or roles have changed; the collector clears it */
    bool auth_may_have_changed;
    struct model_alarm alarms[MODEL_ALARMS_MAX];
    size_t alarm_count;
    bool alarms_are_known;
    double leases, watchers, keys;
    int64_t lease_ids[MODEL_LEASE_IDS_MAX]; /* in the order the members report: least time left first */
    size_t lease_id_count;

    struct model_verdict verdict;
    size_t voters, voters_up, members_up; /* up: the member answers us */
    double put_rate, range_rate, txn_rate, proposal_rate, commit, range, fsync_worst;
    struct model_member *fsync_worst_member; /* NULL: none known */
    struct ring put_history, range_rate_history, proposal_history, commit_history, range_history,
        fsync_history, lease_history;
    struct ring wall_history; /* the time of each refresh, in seconds since 1970 */

    struct traffic traffic;
    struct model_usage usage;
    struct model_clients clients;
    struct model_finding findings[MODEL_FINDINGS_MAX]; /* most severe first */
    size_t finding_count;
    /* the facts behind the findings, in facts_arena; NULL before the first refresh */
    const struct facts *facts;
    struct arena *facts_arena;
    bool wants_usage; /* space is running short, so the collector asks what fills the database */
    bool is_decided;  /* this and the next three fields are copied from struct judgement */
    unsigned patience;
    char awaited[MODEL_TEXT];
    const char *broken;
    struct model_episode episodes[MODEL_EPISODES_MAX]; /* recent findings; `times` is 0 in unused entries */
    struct model_event events[MODEL_EVENTS_MAX];       /* a ring buffer; read it with model_event_at */
    size_t event_count, event_next;
};

/* Loops over the rows; `member` is the struct model_member of each. No row may be removed meanwhile. */
#define EACH_ROW(member, model) EACH_POINTER (member, (model)->members, (model)->member_count)

struct model *model_new(int64_t interval) __attribute__((returns_nonnull, warn_unused_result));
/* Frees the model, which may be NULL. */
void model_free(struct model *model);

/* Adds a row for an endpoint from the command line. Duplicates, and endpoints beyond the maximum, are
 * dropped. */
void model_add_endpoint(struct model *model, const char *endpoint);
/* Returns the row with this serial, or NULL if it has been removed. */
struct model_member *model_member_by_serial(const struct model *model, uint64_t serial);
struct model_member *model_member_by_id(const struct model *model, uint64_t id);
/* A member's metrics `age` scrapes ago, 0 being the newest. Only meaningful for `age` < scrape_count,
 * except that the newest is still there after a failed scrape has reset the count. */
const struct scrape *model_scrape(const struct model_member *member, size_t age);
/* The member's name, else its id, else its endpoint. */
struct model_label {
    char text[64];
} model_member_label(const struct model_member *member);

/* Answers from the cluster. model_apply_status may find that two rows are the same member, and then removes
 * one. model_apply_members adds and removes rows. */
void model_apply_status(struct model *model, uint64_t serial, const Etcdserverpb__StatusResponse *status,
                        int64_t round_trip, int64_t now);
void model_fail_status(struct model *model, uint64_t serial, struct model_failure failure);
void model_apply_metrics(struct model *model, uint64_t serial, const struct scrape *scrape);
/* Records how long a metrics request took, whether it succeeded or failed. */
void model_time_metrics(struct model *model, uint64_t serial, int64_t took);
void model_fail_metrics(struct model *model, uint64_t serial, struct model_failure failure);
void model_apply_members(struct model *model, const Etcdserverpb__MemberListResponse *list, int64_t now,
                         int64_t wall);
/* Applies the status of whoever answers at the member's advertised client URL. */
void model_apply_advertised(struct model *model, uint64_t serial, const Etcdserverpb__StatusResponse *status,
                            int64_t now);
void model_fail_advertised(struct model *model, uint64_t serial, struct model_failure failure);
/* Applies the member list that an alias has returned. */
void model_apply_alias(struct model *model, uint64_t serial, const Etcdserverpb__MemberListResponse *list);
void model_fail_alias(struct model *model, uint64_t serial, struct model_failure failure);
/* Applies the member list of an etcd of another cluster; NULL if it has not given one. */
void model_apply_foreign_members(struct model *model, uint64_t serial,
                                 const Etcdserverpb__MemberListResponse *list);
void model_apply_usage(struct model *model, uint64_t serial, const Cetcdpb__UsageResponse *response);
void model_apply_hash(struct model *model, uint64_t serial, const Etcdserverpb__HashKVResponse *hash);
/* The result of a linearizable read at the member. failure.why is NULL if it succeeded. */
void model_apply_read(struct model *model, uint64_t serial, struct model_failure failure, int64_t took,
                      int64_t now);
void model_apply_conditions(struct model *model, uint64_t serial, const Cetcdpb__ConditionsResponse *response,
                            int64_t now);
/* Applies the answer of a member that is waiting for a quorum. If no member serves, its member list is
 * used. */
void model_apply_waiting(struct model *model, uint64_t serial, const Cetcdpb__Waiting *waiting, int64_t now,
                         int64_t wall);
/* Records evidence from the local host: why the member with this serial does not answer
 * (tools/host/postmortem.h) or, if `serial` is 0, the survey of this host (tools/host/survey.h). */
void model_apply_local(struct model *model, uint64_t serial, const char *account);
/* Returns our own load at the member that has sent this header; NULL if that member is not known. */
struct model_own *model_own_at(struct model *model, const Etcdserverpb__ResponseHeader *header);
void model_apply_leases(struct model *model, const Etcdserverpb__LeaseLeasesResponse *list, int64_t now);
/* model_answered and model_fail record the outcome of a request in `fetch`. */
void model_answered(struct model_fetch *fetch, int64_t now);
void model_fail(struct model_fetch *fetch, struct model_failure failure);
/* Whether the last request has failed at this program's own proxy. */
bool model_proxy_fails(const struct model_fetch *fetch);

/* Computes rates, percentiles and events from the answers. This is the first step of model_refresh. */
void model_derive(struct model *model, int64_t now, int64_t wall);

/* Whether the last answer is recent enough to show as current. */
bool model_is_fresh(const struct model *model, const struct model_fetch *fetch);
/* Whether `wall` lies within the model's first refreshes, so that something first noticed then may have begun
 * earlier. */
bool model_is_from_start(const struct model *model, int64_t wall);
/* Age of the last answer in nanoseconds; negative if there was none. */
int64_t model_age(const struct model *model, const struct model_fetch *fetch);
/* The member's role, or why it does not answer: one or two words, for a table column. */
const char *model_member_state(const struct model *model, const struct model_member *member);
/* Whether the member counts towards the quorum. Once the member list is known, an endpoint that is not in the
 * list does not count. */
bool model_member_is_voter(const struct model *model, const struct model_member *member);
/* Nanoseconds until the member's quota is full at the observed growth; 0: never, or too far off to predict. */
int64_t model_quota_full_in(const struct model_member *member);
/* Whether the member is known to run the original etcd, which reports less about itself than cetcd does. */
bool model_member_is_original(const struct model_member *member);
/* A flag's value in the member's report; NULL: unknown. */
const char *model_setting(const struct model_member *member, const char *name);
/* Whether the member's reports still arrive on time. Only then does the last report describe its current
 * state. */
bool model_member_reports(const struct model_member *member);
/* Whether the member reports, to us or to other members, that it runs but does not serve clients yet. */
bool model_member_waits(const struct model_member *member);
/* Whether we get the member's view of its peers first-hand: it answers, or it is waiting for a quorum and
 * sends us its report. */
bool model_member_is_informant(const struct model_member *member);
bool model_has_informant(const struct model *model);
/* Returns the seconds for which the member's WAL has been waiting for the disk; NAN if unknown. */
double model_log_wait(const struct model_member *member);
/* Returns the seconds since the member's process started; NAN if unknown. */
double model_uptime(const struct model *model, const struct model_member *member);
/* Whether both have the same host and port; the scheme is ignored. */
bool model_same_endpoint(const char *a, const char *b);
/* Whether the member answers and belongs to this cluster, so that it may be asked about the cluster. */
bool model_member_is_ours(const struct model *model, const struct model_member *member);
/* Whether the member has named another cluster. Unlike is_foreign, this does not wait for a refresh. */
bool model_member_is_foreign(const struct model *model, const struct model_member *member);
/* Whether another cluster has replaced the one that answered when the tool was started. */
bool model_is_successor(const struct model *model);
/* Whether the member does not answer at the endpoint that the user gave, and advertises a different URL. */
bool model_member_may_have_moved(const struct model_member *member);
/* Whether an endpoint from the command line has neither answered nor failed yet. Until all have, the member
 * list cannot be matched with them. */
bool model_waits_for_endpoints(const struct model *model);
/* Adds an event at the model's present time. */
struct model_event *model_add_event(struct model *model, enum model_severity severity, const char *format,
                                    ...) __attribute__((format(printf, 3, 4)));
/* The event `age` events ago, 0 being the newest. */
const struct model_event *model_event_at(const struct model *model, size_t age);

#endif
