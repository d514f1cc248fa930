/* The state of the collector (collect.h), which polls the members. collect.c runs the rounds of requests, and
 * collect_access.c tracks what the user is allowed to read. */
#ifndef TOOLS_TRIAGE_COLLECT_COLLECT_INTERNAL_H
#define TOOLS_TRIAGE_COLLECT_COLLECT_INTERNAL_H

#include "base/duration.h"
#include "base/list.h"
#include "tools/triage/collect/collect.h"
#include "tools/triage/collect/own_stalls.h"

/* The interval between checks of the login, and of the user's permissions if no metrics show their changes. */
#define ACCESS_PERIOD (30 * SECOND)

struct collector {
    struct loop *loop;
    struct client *client;
    struct model *model;
    struct collect_handler handler;
    LIST_HEAD(, question) questions;
    LIST_HEAD(, scraper) scrapers;
    int64_t round_begun;
    struct loop_timer metrics_timer, delay_timer, probe_timer;
    struct delay_meter delays;
    int64_t leases_asked, access_asked, advertised_asked, hash_asked, usage_asked;
    struct client_watch *watch; /* a brief watch on all keys that samples writes, or NULL */
    struct traffic traffic;     /* the writes that this watch has seen */
    int64_t looked_at;          /* the revision at the last watch; no new one starts until it changes */
    bool is_logging_in, login_was_slow;
    int64_t login_begun;
    uint64_t tokens_refused;  /* the last value of client_tokens_refused */
    unsigned rounds_refused;  /* bit i: a token was refused i rounds ago */
    struct tls *probe_tls;    /* for probing whether a port speaks TLS; or NULL */
    struct tls *trusting_tls; /* for reading the certificates of peer ports; or NULL */
    struct learning {         /* the query that updates model.access */
        bool is_running, has_failed;
        bool is_wanted; /* an unexpected refusal calls for a query */
        bool is_urgent; /* the user has asked for a reload */
        bool
            found_no_change; /* only a refusal or failure caused the last query, and it has shown no change */
        bool has_resent_password; /* a refused password has had its one automatic retry */
        int64_t begun;
        /* a dummy request that keeps the round open while test reads are postponed; otherwise NULL */
        struct question *hold;
        struct loop_timer patience;
    } learning;
    bool health_is_refused; /* the user may not read "health", the default key of test reads */
    bool closed;
};

/* Returns the deadline for a request that starts now. */
int64_t collector_deadline(const struct collector *collector);
/* Starts a query of the user's permissions, if there is a reason to. */
void collector_learn_access(struct collector *collector);
/* Checks any reply for a refusal that suggests changed permissions. `is_of_keys` marks the reply to a Range. */
void collector_note_refusal(struct collector *collector, const struct client_reply *reply, bool is_of_keys);

/* Estimates from a sample what fills the member's database. `done` gets a UsageResponse with only the total, which is
 * empty if nothing could be read. */
void collector_sample(struct collector *collector, const struct model_member *member, client_reply_fn *done,
                      void *context);

/* Postpones the test reads while the permissions are being queried, but only briefly. */
void collector_hold_reads(struct collector *collector);
/* Lets the postponed test reads go ahead. */
void collector_release_reads(struct collector *collector);

#endif
