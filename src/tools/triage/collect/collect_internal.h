/* collect_internal: shared by the files of the collector. */
#ifndef TOOLS_TRIAGE_COLLECT_COLLECT_INTERNAL_H
#define TOOLS_TRIAGE_COLLECT_COLLECT_INTERNAL_H

#include "base/duration.h"
#include "base/list.h"
#include "tools/triage/collect/collect.h"
#include "tools/triage/collect/delay.h"

/* Between two checks of the login, and of the access if no metrics show its changes. */
#define ACCESS_PERIOD (30 * SECOND)

struct collector {
    struct loop *loop;
    struct client *client;
    struct model *model;
    struct collect_handler handler;
    LIST_HEAD(, question) questions;
    LIST_HEAD(, scraper) scrapers;
    int64_t round_begun;
    struct loop_timer metrics_timer, delay_timer;
    struct delay_meter delays;
    int64_t leases_asked, access_asked, advertised_asked, hash_asked, usage_asked;
    struct client_watch *watch; /* on all keys, for a moment; NULL: none */
    struct traffic traffic;     /* seen by that watch */
    int64_t looked_at; /* the revision at the last look; while it stays, there are no writes to see */
    bool is_logging_in, login_was_slow;
    int64_t login_begun;
    uint64_t tokens_refused; /* as the client has last counted them */
    unsigned rounds_refused; /* bit i: that has happened i rounds ago */
    struct tls *probe_tls;   /* or NULL */
    struct learning {        /* of model.access */
        bool is_running, has_failed;
        bool is_wanted;           /* because of a refusal */
        bool is_urgent;           /* the user has asked */
        bool has_resent_password; /* a refused one, without being asked to */
        int64_t begun;
        struct question *hold; /* keeps the round open while reads wait; NULL: they do not */
        struct loop_timer patience;
    } learning;
    bool health_is_refused; /* the key that reads use unless the access is limited */
    bool closed;
};

/* For a question that is asked now. */
int64_t collector_deadline(const struct collector *collector);
/* Begins to learn the user's access, if there is a reason to. */
void collector_learn_access(struct collector *collector);
/* Takes any reply. `is_of_keys`: it is that to a Range. */
void collector_note_refusal(struct collector *collector, const struct client_reply *reply, bool is_of_keys);

/* Reads wait between these two calls, but only for a moment. */
void collector_hold_reads(struct collector *collector);
void collector_release_reads(struct collector *collector);

#endif
