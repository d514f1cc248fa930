#include "tools/triage/collect/model.h"

#include "api/errors.h"
#include "api/message.h"
#include "base/duration.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/text.h"
#include "client/endpoint.h"
#include "tools/triage/collect/distance.h"
#include "tools/triage/collect/failure.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/collect/listening.h"
#include "tools/triage/collect/model_internal.h"

#include <assert.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

static void set_text(char *out, size_t size, const char *text)
{
    snprintf(out, size, "%s", text);
}

/* Replaces control characters with '?'. A member's name may hold any bytes, and reports show it on terminals
 * and in JSON. */
static void replace_control_characters(char *name)
{
    for (size_t size; *name != 0; name += size) {
        uint32_t code = 0;
        size = text_utf8_decode(bytes_from_string(name), &code);
        if (size == 0) size = 1;
        if (escape_is_control(code)) memset(name, '?', size);
    }
}

struct model *model_new(int64_t interval)
{
    struct model *model = mem_zalloc(1, sizeof(*model));
    model->interval = interval;
    model->lease_list.period = MODEL_LEASES_SECONDS * SECOND;
    if (model->lease_list.period < interval) model->lease_list.period = interval;
    model->leases = model->watchers = model->keys = model->spacing = NAN;
    model->put_rate = model->range_rate = model->txn_rate = model->proposal_rate = NAN;
    model->commit = model->range = model->fsync_worst = NAN;
    model->verdict = (struct model_verdict){.health = MODEL_UNKNOWN, .spare = -1, .why = "asking"};
    return model;
}

static void member_free(struct model_member *member)
{
    arena_free(member->clients_arena);
    arena_free(member->rules_arena);
    arena_free(member->report_arena);
    free(member);
}

void model_free(struct model *model)
{
    if (model == NULL) return;
    EACH_ROW (member, model) member_free(member);
    access_deinit(&model->access);
    host_report_free(model->host);
    arena_free(model->facts_arena);
    arena_free(model->clients.now_arena);
    arena_free(model->clients.before_arena);
    free(model);
}

struct model_event *model_add_event(struct model *model, enum model_severity severity, const char *format,
                                    ...)
{
    struct model_event *event = &model->events[model->event_next];
    *event = (struct model_event){.wall = model->wall, .severity = severity};
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(event->text, sizeof(event->text), format, arguments);
    va_end(arguments);

    model->event_next = (model->event_next + 1) % MODEL_EVENTS_MAX;
    if (model->event_count < MODEL_EVENTS_MAX) model->event_count++;
    return event;
}

const struct model_event *model_event_at(const struct model *model, size_t age)
{
    assert(age < model->event_count);
    return &model->events[(model->event_next + MODEL_EVENTS_MAX - 1 - age) % MODEL_EVENTS_MAX];
}

/* ---- Adding, removing and finding member rows ---- */

static struct model_member *add_member(struct model *model)
{
    if (model->member_count == MODEL_MEMBERS_MAX) {
        model->endpoints_dropped++;
        return NULL;
    }
    struct model_member *member = mem_zalloc(1, sizeof(*member));
    member->serial = ++model->next_serial;
    member->lag = member->put_rate = member->range_rate = member->delete_rate = member->txn_rate = NAN;
    member->failure_rate = member->proposal_rate = member->cpu = member->event_rate = NAN;
    member->fsync = member->commit = member->range = member->quota_used = NAN;
    member->fsync_typical = member->sent_rate = member->grant_rate = member->growth = NAN;
    experience_init(&member->experience);
    model->members[model->member_count++] = member;
    return member;
}

static void remove_member(struct model *model, struct model_member *member)
{
    size_t at = 0;
    while (model->members[at] != member) at++;
    for (; at + 1 < model->member_count; at++) model->members[at] = model->members[at + 1];
    model->member_count--;
    if (model->fsync_worst_member == member) model->fsync_worst_member = NULL;
    member_free(member);
}

bool model_same_endpoint(const char *a, const char *b)
{
    struct endpoint one = {0}, other = {0};
    bool has_one = endpoint_parse(a, &one), has_other = endpoint_parse(b, &other);
    bool same = has_one && has_other ? strcmp(one.address, other.address) == 0 : has_one == has_other;
    endpoint_deinit(&one);
    endpoint_deinit(&other);
    return same;
}

/* Adds an empty row for an endpoint that the user gave. The caller chooses the serial, so that an endpoint
 * can keep the serial to which its open requests refer. */
static struct model_member *add_user_endpoint(struct model *model, const char *endpoint, uint64_t serial)
{
    struct model_member *row = add_member(model);
    if (row == NULL) return NULL;
    row->serial = serial;
    row->from_user = true;
    set_text(row->endpoint, sizeof(row->endpoint), endpoint);
    return row;
}

void model_add_endpoint(struct model *model, const char *endpoint)
{
    EACH_ROW (member, model)
        if (model_same_endpoint(member->endpoint, endpoint)) return;
    add_user_endpoint(model, endpoint, model->next_serial + 1);
}

struct model_member *model_member_by_serial(const struct model *model, uint64_t serial)
{
    EACH_ROW (member, model)
        if (member->serial == serial) return member;
    return NULL;
}

struct model_member *model_member_by_id(const struct model *model, uint64_t id)
{
    EACH_ROW (member, model)
        if (member->has_id && member->id == id) return member;
    return NULL;
}

struct model_label model_member_label(const struct model_member *member)
{
    struct model_label label;
    if (member->name[0] != 0)
        snprintf(label.text, sizeof(label.text), "%s", member->name);
    else if (member->has_id)
        snprintf(label.text, sizeof(label.text), "%" PRIx64, member->id);
    else
        snprintf(label.text, sizeof(label.text), "%.*s", (int)sizeof(label.text) - 1, member->endpoint);
    return label;
}

/* ---- Applying answers to the model ---- */

void model_answered(struct model_fetch *fetch, int64_t now)
{
    fetch->asked = true;
    fetch->good = true;
    fetch->answered = now;
    fetch->failures = 0;
    fetch->sign = SIGN_NONE;
    fetch->why[0] = 0;
}

void model_fail(struct model_fetch *fetch, struct model_failure failure)
{
    fetch->asked = true;
    fetch->good = false;
    fetch->failures++;
    fetch->trouble = failure.trouble;
    fetch->sign = sign_of(failure.trouble == MODEL_TLS || failure.trouble == MODEL_EXPIRED ? AT_ENDPOINT_TLS
                                                                                           : AT_ENDPOINT,
                          failure.why);
    /* The signs' remedies are about the member's address, not about a proxy's. */
    if (failure.trouble == MODEL_PROXY) fetch->sign = SIGN_NONE;
    set_text(fetch->why, sizeof(fetch->why), failure.why);
}

bool model_proxy_fails(const struct model_fetch *fetch)
{
    return !fetch->good && fetch->trouble == MODEL_PROXY;
}

/* Counts the rows that belong to this cluster. Rows that no longer answer count only if `with_silent` is
 * set. */
static size_t count_rows(const struct model *model, uint64_t cluster_id, bool with_silent)
{
    size_t count = 0;
    EACH_ROW (member, model)
        count += member->cluster_id == cluster_id && (with_silent || member->status.good);
    return count;
}

/* Chooses the cluster that most of the given endpoints belong to; on a tie, the first endpoint's. The choice
 * is final once the members are known. */
static void choose_cluster(struct model *model)
{
    size_t most = 0;
    uint64_t first = 0; /* serials are in the order of the command line */
    if (model->member_list.answered != 0) return;
    EACH_ROW (member, model) {
        uint64_t id = member->cluster_id;
        if (id == 0) continue;
        size_t same = count_rows(model, id, true);
        if (same < most || (same == most && member->serial > first)) continue;
        most = same;
        first = member->serial;
        model->cluster_id = id;
        model->has_cluster_id = true;
    }
}

bool model_member_is_ours(const struct model *model, const struct model_member *member)
{
    return member->status.good && member->cluster_id == model->cluster_id;
}

bool model_member_is_foreign(const struct model *model, const struct model_member *member)
{
    return member->cluster_id != 0 && member->cluster_id != model->cluster_id;
}

/* Detaches the user's endpoint from a member that it no longer leads to. From now on the member is asked at
 * its advertised URL, or is removed if it is not in the member list. Returns the endpoint's new row, or
 * `member` itself if there is no room for another row. */
static struct model_member *release_endpoint(struct model *model, struct model_member *member)
{
    struct model_member *row = add_user_endpoint(model, member->endpoint, member->serial);
    if (row == NULL) return member;
    row->was_ours = member->was_ours;
    if (!member->status.good) row->status = member->status;
    row->status.answered = 0;
    if (!member->listed) {
        remove_member(model, member);
        return row;
    }
    member->serial = model->next_serial;
    member->from_user = false;
    member->status.good = member->metrics.good = false;
    member->advertised = (struct model_fetch){.asked = false};
    set_text(member->endpoint, sizeof(member->endpoint), member->client_url);
    return row;
}

static bool is_cluster_replaced(const struct model *model)
{
    EACH_ROW (row, model)
        if (row->from_user && row->status.good && model_member_is_foreign(model, row) &&
            count_rows(model, row->cluster_id, false) > count_rows(model, model->cluster_id, !row->was_ours))
            return true;
    return false;
}

/* The reset keeps only the fields that are explicitly copied from `old` below. */
void model_follow_endpoints(struct model *model)
{
    if (model->is_glance || model->member_list.answered == 0 || !is_cluster_replaced(model)) return;
    struct model *old = mem_zalloc(1, sizeof(*old)), *blank = model_new(model->interval);
    *old = *model;
    *model = *blank;
    free(blank);
    model->program = old->program;
    model->intent = old->intent;
    model->login = old->login;
    model->may_probe = old->may_probe;
    model->is_playback = old->is_playback;
    model->now = old->now;
    model->wall = model->renewed = old->wall;
    model->generation = old->generation;
    model->access.generation = old->access.generation + 1;
    model->watched_since = old->now;
    model->next_serial = old->next_serial;
    model->first_cluster_id = old->first_cluster_id != 0 ? old->first_cluster_id : old->cluster_id;
    memcpy(model->events, old->events, sizeof(model->events));
    model->event_count = old->event_count;
    model->event_next = old->event_next;
    EACH_ROW (member, old)
        if (member->from_user) add_user_endpoint(model, member->endpoint, member->serial);
    EACH_OF (alias, old->aliases, old->alias_count) add_user_endpoint(model, alias->endpoint, alias->serial);
    model_add_event(model, MODEL_ALERT, "another cluster answers in place of %" PRIx64, old->cluster_id);
    model_free(old);
}

bool model_is_successor(const struct model *model)
{
    return model->first_cluster_id != 0 && model->first_cluster_id != model->cluster_id;
}

/* Whether the endpoint of `member` is a load balancer: it now answers as `id`, another listed member. This is
 * assumed only in a one-shot diagnosis, which is too short for the address to have changed hands. */
static bool is_load_balancer(const struct model *model, const struct model_member *member, uint64_t id)
{
    const struct model_member *other = model_member_by_id(model, id);
    return model->is_glance && member->status.good && other != NULL && other != member && other->listed;
}

/* `member` has reported its id. If another row already has that id, merges the two: the other row stays if it
 * came from the command line, else this one does. Returns the row that remains. */
static struct model_member *identify(struct model *model, struct model_member *member, uint64_t id)
{
    bool is_balanced = is_load_balancer(model, member, id);
    if (is_balanced) member->status.asked = false;
    if (member->has_id && member->id != id) member = release_endpoint(model, member);
    struct model_member *other = model_member_by_id(model, id);
    if (other == member) return member;
    if (other != NULL && other->from_user && !other->status.good) {
        release_endpoint(model, other);
        other = model_member_by_id(model, id);
    }
    if (other != NULL && (other->from_user || is_balanced)) {
        if (member->from_user && model->alias_count < MODEL_ALIASES_MAX) {
            struct model_alias *alias = &model->aliases[model->alias_count++];
            *alias = (struct model_alias){.serial = member->serial, .id = id};
            set_text(alias->endpoint, sizeof(alias->endpoint), member->endpoint);
        }
        remove_member(model, member);
        return other;
    }
    member->has_id = true;
    member->id = id;
    if (other == NULL) return member;
    set_text(member->name, sizeof(member->name), other->name);
    set_text(member->peer_url, sizeof(member->peer_url), other->peer_url);
    set_text(member->client_url, sizeof(member->client_url), other->client_url);
    member->listed = other->listed;
    member->is_learner = other->is_learner;
    remove_member(model, other);
    return member;
}

/* Parses "memberID:10501334649042878790 alarm:NOSPACE ". In every release, a status has its alarms only as
 * text. */
static bool read_alarm(const char *text, struct model_alarm *alarm)
{
    const char *kind = strstr(text, "alarm:"), *member = strstr(text, "memberID:");
    if (kind == NULL) return false;
    const ProtobufCEnumDescriptor *kinds = &etcdserverpb__alarm_type__descriptor;
    *alarm = (struct model_alarm){.member = member == NULL ? 0 : strtoull(member + 9, NULL, 10)};
    size_t size = strcspn(kind + 6, " ");
    for (unsigned i = 0; i < kinds->n_values; i++)
        if (strlen(kinds->values[i].name) == size && strncmp(kinds->values[i].name, kind + 6, size) == 0)
            alarm->kind = kinds->values[i].value;
    return true;
}

static void record_errors(struct model_member *member, const Etcdserverpb__StatusResponse *status)
{
    member->errors[0] = 0;
    member->alarm_count = 0;
    for (size_t i = 0; i < status->n_errors; i++) {
        struct model_alarm alarm;
        if (read_alarm(status->errors[i], &alarm)) {
            if (member->alarm_count < MODEL_ALARMS_MAX) member->alarms[member->alarm_count++] = alarm;
            continue;
        }
        /* Skip the error "no leader", which member->leader already shows. */
        if (api_error_by_text(bytes_from_string(status->errors[i])) == API_ERROR_NO_LEADER) continue;
        size_t used = strlen(member->errors);
        snprintf(member->errors + used, sizeof(member->errors) - used, "%s%s", used > 0 ? "; " : "",
                 status->errors[i]);
    }
}

/* Clears the result of the separate check of the advertised URL, if `endpoint` is that same URL. The status
 * request then supersedes that check. */
static void forget_advertised(struct model_member *member)
{
    if (!member->from_user || model_same_endpoint(member->endpoint, member->client_url))
        member->advertised = (struct model_fetch){.asked = false};
}

/* Whether a different member answers at the address that the member list gives for this one. */
static bool is_impostor(const struct model_member *member, uint64_t id)
{
    return !member->from_user && member->has_id && member->id != id;
}

/* Records in late_answers whether an answer that needs `trips` network round trips was late. Returns the
 * seconds that it took beyond those round trips. */
static double record_lateness(struct model_member *member, int64_t took, int trips)
{
    /* Use the last status's round trip until distance.path is known, which takes a refresh that has a status.
     * For a distant member, the first refresh has none. */
    double path = isnan(ring_at(&member->round_trip_history, 0)) ? (double)member->round_trip / 1e9
                                                                 : member->experience.distance.path;
    double excess = (double)took / 1e9 - trips * path;
    member->late_answers = (uint16_t)(member->late_answers << 1 | (excess >= EXPERIENCE_SLOW));
    return excess;
}

void model_apply_status(struct model *model, uint64_t serial, const Etcdserverpb__StatusResponse *status,
                        int64_t round_trip, int64_t now)
{
    struct model_member *member = model_member_by_serial(model, serial);
    if (member == NULL) return;
    if (status->header == NULL) {
        model_fail(&member->status, (struct model_failure){MODEL_OTHER_TROUBLE, "the answer has no header"});
        return;
    }
    struct model_own *own = model_own_at(model, status->header);
    if (own != NULL && status->leader != 0) own->served = now;
    if (is_impostor(member, status->header->member_id)) {
        model_fail(&member->status,
                   (struct model_failure){MODEL_OTHER_TROUBLE, "another member answers there"});
        model_apply_advertised(model, serial, status, now);
        return;
    }
    /* A load balancer has led to another member. If that member cannot be asked directly either, keep the
     * balancer's row assigned to the member that answered first. */
    if (is_load_balancer(model, member, status->header->member_id) &&
        !model_member_by_id(model, status->header->member_id)->status.good) {
        model_answered(&member->status, now);
        return;
    }
    member->was_ours |= member->listed;
    member = identify(model, member, status->header->member_id);
    forget_advertised(member);
    member->answers_elsewhere = 0;
    /* skip the first status, which includes the handshakes */
    if (member->status.good) record_lateness(member, round_trip, 1);
    model_answered(&member->status, now);
    member->local[0] = 0;
    member->cluster_id = status->header->cluster_id;
    choose_cluster(model);
    set_text(member->version, sizeof(member->version), status->version);
    member->leader = status->leader;
    member->term = status->raftterm;
    member->index = status->raftindex;
    bool has_only_ours =
        status->raftappliedindex - member->applied <= model->own_entries - member->own_entries;
    member->is_at_rest = has_only_ours && member->revision == status->header->revision;
    member->own_entries = model->own_entries;
    member->applied = status->raftappliedindex;
    member->revision = status->header->revision;
    member->db_size = status->dbsize;
    member->db_in_use = status->dbsizeinuse;
    member->quota = status->dbsizequota;
    member->is_learner = status->islearner;
    member->round_trip = round_trip;
    bool is_downgrade = status->downgradeinfo != NULL && status->downgradeinfo->enabled;
    set_text(member->downgrade_to, sizeof(member->downgrade_to),
             is_downgrade ? status->downgradeinfo->targetversion : "");
    record_errors(member, status);
}

void model_fail_status(struct model *model, uint64_t serial, struct model_failure failure)
{
    struct model_member *member = model_member_by_serial(model, serial);
    if (member == NULL) return;
    /* Strip a leading "ENDPOINT: " from the error, since the code that displays it names the member
     * anyway. */
    size_t size = strlen(member->endpoint);
    if (strncmp(failure.why, member->endpoint, size) == 0 && strncmp(failure.why + size, ": ", 2) == 0)
        failure.why += size + 2;
    member->has_lapsed |= model->is_glance && (member->status.good || failure.trouble == MODEL_HANGS);
    model_fail(&member->status, failure);
    member->has_lapsed &= member->status.sign != SIGN_MEMBER_WAITS;
    forget_advertised(member);
    if (failure.trouble == MODEL_REFUSED) { /* the process is gone, and may restart with other data */
        member->hash = (struct model_hash){0};
        experience_forget(&member->experience);
    }
    if (!model_member_is_foreign(model, member)) return;
    /* Forget that this endpoint led to another cluster, since a different member may answer there next. */
    if (member->listed)
        member->cluster_id = 0;
    else
        release_endpoint(model, member);
}

/* Joins the two rows of a silent member of this host. The row from the member list stays, and takes over the user's
 * endpoint, as if the member had answered there. */
static void join_duplicate(struct model *model, const struct host_report_member *local)
{
    struct model_member *member = model_member_by_serial(model, local->serial),
                        *given = model_member_by_serial(model, local->duplicate);
    if (member == NULL || !member->listed || member->from_user || member->status.good) return;
    if (given == NULL || given->listed || given->status.good) return;

    set_text(member->endpoint, sizeof(member->endpoint), given->endpoint);
    set_text(member->metrics_endpoint, sizeof(member->metrics_endpoint), given->metrics_endpoint);
    member->from_user = given->from_user;
    member->status = given->status;
    remove_member(model, given);
}

/* Stores the survey of this host. Until a member list is known, also adds a row for each endpoint that the
 * survey has found. */
static void record_survey(struct model *model, const char *account)
{
    host_report_free(model->host);
    model->host = host_report_read(account);
    EACH_OF (local, model->host->members, model->host->member_count) join_duplicate(model, local);

    for (size_t i = 0; i < model->host->endpoint_count && model->member_list.answered == 0; i++) {
        size_t row = model->member_count;
        model_add_endpoint(model, model->host->endpoints[i]);
        if (row < model->member_count) model->members[row]->from_user = false;
    }
}

void model_apply_local(struct model *model, uint64_t serial, const char *account)
{
    if (serial == 0) record_survey(model, account);
    struct model_member *member = model_member_by_serial(model, serial);
    if (member != NULL && !member->status.good) snprintf(member->local, sizeof(member->local), "%s", account);
}

/* Records the start time of the member's process. After a restart, drops the test reads, which say nothing
 * about the new process. */
static void record_start(struct model *model, struct model_member *member, double started)
{
    if (isnan(started) || (member->start_count > 0 && fabs(started - member->starts[0]) < 1)) return;
    if (member->start_count > 0) {
        model_add_event(model, MODEL_NOTE, "%s has restarted", model_member_label(member).text);
        member->probes = (struct probes){0};
        experience_forget(&member->experience);
    }
    memmove(&member->starts[1], &member->starts[0], (MODEL_STARTS_MAX - 1) * sizeof(member->starts[0]));
    member->starts[0] = started;
    if (member->start_count < MODEL_STARTS_MAX) member->start_count++;
}

/* Detects that `row` is only another member's metrics port, as with --listen-client-http-urls: the user gave
 * it as an endpoint, it serves metrics but no gRPC, and the member's client port has no metrics. If so,
 * removes the row, reads the member's metrics from that port from now on, and returns true. */
static bool adopt_metrics_port(struct model *model, struct model_member *row, uint64_t server_id)
{
    struct model_member *member = server_id == 0 ? NULL : model_member_by_id(model, server_id);
    if (member == NULL || row->has_id || !row->from_user || row->status.failures == 0 ||
        row->status.trouble != MODEL_OTHER_TROUBLE || !member->status.good || member->metrics.failures == 0 ||
        member->metrics.answered != 0)
        return false;
    set_text(member->metrics_endpoint, sizeof(member->metrics_endpoint), row->endpoint);
    member->metrics = (struct model_fetch){.asked = false};
    remove_member(model, row);
    return true;
}

static void record_metrics_outcome(struct model_member *member, bool is_good, bool is_rejected)
{
    member->good_pages = (uint8_t)(member->good_pages << 1 | is_good);
    member->rejected_pages = (uint8_t)(member->status.good ? member->rejected_pages << 1 | is_rejected : 0);
}

void model_apply_metrics(struct model *model, uint64_t serial, const struct scrape *scrape)
{
    struct model_member *member = model_member_by_serial(model, serial);
    if (member == NULL || adopt_metrics_port(model, member, scrape->server_id)) return;
    record_metrics_outcome(member, true, false);
    /* Behind a load balancer, the page may be that of any member. */
    if (member->has_id && scrape->server_id != 0 && scrape->server_id != member->id) {
        struct model_member *sender = model_member_by_id(model, scrape->server_id);
        if (sender != NULL && scrape->has_leader > 0) sender->own.served = scrape->at;
        if (sender == NULL && member->status.good) {
            member->intruder = scrape->server_id;
            member->intruded_at = scrape->at;
        }
        if (sender == NULL || !model_same_endpoint(sender->endpoint, member->endpoint)) return;
        member = sender;
    }
    /* Ignore a page that follows the last one too closely for computing rates. A load balancer can deliver
     * two pages of one member in a round. */
    if (scrape->server_id != 0 && member->scrape_count > 0 &&
        scrape->at - member->metrics.answered < model->interval / 8)
        return;
    if (member->metrics.asked)
        model->auth_may_have_changed |=
            member->metrics.answered == 0 ||
            islessgreater(scrape->auth_revision, model_scrape(member, 0)->auth_revision) ||
            islessgreater(scrape->started, model_scrape(member, 0)->started);
    model_answered(&member->metrics, scrape->at);
    record_start(model, member, scrape->started);
    double moves =
        member->scrape_count == 0 ? 0 : scrape->leader_moves - model_scrape(member, 0)->leader_moves;
    for (size_t i = 0; (double)i < moves && i < MODEL_ELECTIONS_MAX; i++)
        model->moves[model->move_count++ % MODEL_ELECTIONS_MAX] = model->wall;
    member->scrapes[member->scrape_next] = *scrape;
    struct scrape *kept = &member->scrapes[member->scrape_next];
    kept->own_reads = (double)(member->experience.asked + member->own.ranges - member->own.keyless_reads);
    kept->own_failures = (double)(member->experience.refused + member->own.refusals);
    kept->own_entries = (double)model->own_entries;
    kept->own_sent = (double)member->own.range_bytes;
    kept->rule_delays = clients_delayed(member);
    kept->own_events = (double)member->own.events;
    if (member->own.is_watching && kept->watchers >= 1 && kept->watch_streams >= 1) {
        kept->watchers--;
        kept->watch_streams--;
    }
    member->scrape_next = (member->scrape_next + 1) % MODEL_WINDOW;
    if (member->scrape_count < MODEL_WINDOW) member->scrape_count++;
}

struct model_own *model_own_at(struct model *model, const Etcdserverpb__ResponseHeader *header)
{
    struct model_member *member = header == NULL ? NULL : model_member_by_id(model, header->member_id);
    return member == NULL ? NULL : &member->own;
}

void model_time_metrics(struct model *model, uint64_t serial, int64_t took)
{
    struct model_member *member = model_member_by_serial(model, serial);
    /* the path's latency is unknown before the first status */
    if (member == NULL || !member->status.asked) return;
    /* If the status fails, too, after the gRPC connection was open, the fault is not slow connecting, so
     * reset late_pages. */
    bool is_silent = member->status.failures > 0 && (member->has_lapsed || !model->is_glance);
    /* TCP retries a connection after 1 s */
    bool is_late = record_lateness(member, took, DISTANCE_TRIPS_PER_PAGE) >= 0.9;
    member->late_pages = (uint8_t)(is_silent ? 0 : member->late_pages << 1 | is_late);
}

void model_fail_metrics(struct model *model, uint64_t serial, struct model_failure failure)
{
    struct model_member *member = model_member_by_serial(model, serial);
    if (member == NULL) return;
    model_fail(&member->metrics, failure);
    bool is_rejected = failure.trouble == MODEL_TLS || failure.trouble == MODEL_EXPIRED ||
                       (failure.trouble == MODEL_OTHER_TROUBLE && member->metrics.sign != SIGN_OWN_LIMIT);
    record_metrics_outcome(member, false, is_rejected);
    if (is_rejected) set_text(member->rejection, sizeof(member->rejection), failure.why);
    /* Rates must not be computed across the gap. */
    member->scrape_count = 0;
}

/* Returns the row of an endpoint that does not answer, belongs to no listed member yet, and is one of the
 * client URLs of `listed`. NULL if there is none. */
static struct model_member *unclaimed_row(const struct model *model, const Etcdserverpb__Member *listed)
{
    EACH_ROW (row, model) {
        for (size_t k = 0; !row->listed && !row->status.good && k < listed->n_clienturls; k++)
            if (model_same_endpoint(row->endpoint, listed->clienturls[k])) return row;
    }
    return NULL;
}

/* Returns the row for an entry of the member list, or NULL. That is normally the row with its id. But if that
 * row came only from the member list and does not answer, an unclaimed row with one of the member's client
 * URLs replaces it. */
static struct model_member *row_of(struct model *model, const Etcdserverpb__Member *listed)
{
    struct model_member *member = model_member_by_id(model, listed->id),
                        *given = unclaimed_row(model, listed);
    if (given == NULL || (member != NULL && (member->from_user || member->status.good))) return member;
    if (given->has_id) given = release_endpoint(model, given);
    if (member == NULL) return given;
    given->listed = true;
    remove_member(model, member);
    return given;
}

bool model_waits_for_endpoints(const struct model *model)
{
    EACH_ROW (member, model)
        if (member->from_user && !member->status.asked) return true;
    return false;
}

/* The path of an endpoint that is a socket; otherwise "". */
static void socket_path(const char *text, char path[MODEL_TEXT])
{
    struct endpoint endpoint = {0};
    bool is_socket = endpoint_parse(text, &endpoint) && strncmp(endpoint.address, "unix:", 5) == 0;
    set_text(path, MODEL_TEXT, is_socket ? endpoint.address + 5 : "");
    endpoint_deinit(&endpoint);
}

/* Rewrites `url` if it is a Unix socket with a relative path, which is relative to the member's working
 * directory and not to ours. That directory is inferred from a socket path that the user gave, if the path
 * ends in an advertised one. */
static void resolve_socket_path(const struct model *model, const Etcdserverpb__MemberListResponse *list,
                                char url[MODEL_TEXT])
{
    char own[MODEL_TEXT], given[MODEL_TEXT], advertised[MODEL_TEXT];
    socket_path(url, own);
    if (own[0] == 0 || own[0] == '/') return;
    EACH_ROW (member, model) {
        socket_path(member->from_user ? member->endpoint : "", given);
        EACH_LISTED (listed, list, members) {
            socket_path(listed->n_clienturls > 0 ? listed->clienturls[0] : "", advertised);
            int folder = (int)strlen(given) - (int)strlen(advertised), scheme = (int)strcspn(url, ":");
            if (folder <= 0 || given[folder - 1] != '/' || strcmp(given + folder, advertised) != 0) continue;
            (void)snprintf(url + scheme, (size_t)(MODEL_TEXT - scheme), "://%.*s%s", folder, given, own);
            return;
        }
    }
}

/* Returns the index, among the member's client URLs, of the endpoint that the user gave for it; SIZE_MAX if
 * there is no such URL. */
static size_t user_url_index(const struct model *model, const Etcdserverpb__Member *listed)
{
    const struct model_member *member = model_member_by_id(model, listed->id);
    for (size_t i = 0; member != NULL && member->from_user && i < listed->n_clienturls; i++)
        if (model_same_endpoint(member->endpoint, listed->clienturls[i])) return i;
    return SIZE_MAX;
}

/* Chooses one of the member's client URLs. Members tend to list their URLs in the same order, so the index
 * that the user chose for one member is used for all. A loopback URL is chosen only if the user gave it, or
 * the member has no other. */
static const char *choose_url(const struct model *model, const Etcdserverpb__MemberListResponse *list,
                              const Etcdserverpb__Member *listed)
{
    size_t at = user_url_index(model, listed), count = listed->n_clienturls;
    if (at != SIZE_MAX) return listed->clienturls[at];
    for (size_t i = 0; i < list->n_members && at >= count; i++) at = user_url_index(model, list->members[i]);
    if (at >= count) at = 0;
    for (size_t i = 0; i < count; i++)
        if (!listening_is_loopback(listed->clienturls[(at + i) % count]))
            return listed->clienturls[(at + i) % count];
    return count > 0 ? listed->clienturls[at] : "";
}

static void record_listed(struct model *model, const Etcdserverpb__MemberListResponse *list,
                          const Etcdserverpb__Member *listed, bool is_first_list)
{
    struct model_member *member = row_of(model, listed);
    if (member == NULL) {
        if (model_waits_for_endpoints(model)) return;
        member = add_member(model);
        if (member == NULL) return;
    }
    bool is_new = !member->listed;
    member->has_id = true;
    member->id = listed->id;
    member->listed = true;
    member->is_learner = listed->islearner;
    set_text(member->name, sizeof(member->name), listed->name);
    replace_control_characters(member->name);
    if (listed->n_peerurls > 0) set_text(member->peer_url, sizeof(member->peer_url), listed->peerurls[0]);
    const char *url = choose_url(model, list, listed);
    if (strncmp(member->client_url, url, sizeof(member->client_url) - 1) != 0)
        member->advertised = (struct model_fetch){.asked = false};
    set_text(member->client_url, sizeof(member->client_url), url);
    if (!member->from_user) {
        set_text(member->endpoint, sizeof(member->endpoint), member->client_url);
        resolve_socket_path(model, list, member->endpoint);
    }
    if (is_new && !is_first_list)
        model_add_event(model, MODEL_NOTE, "member %s joined", model_member_label(member).text);
}

static bool is_listed(const Etcdserverpb__MemberListResponse *list, uint64_t id)
{
    EACH_LISTED (listed, list, members)
        if (listed->id == id) return true;
    return false;
}

static bool comes_before(const struct model_member *a, const struct model_member *b)
{
    return a->name[0] != 0 && (b->name[0] == 0 || strverscmp(a->name, b->name) < 0);
}

/* Sorts the rows by name. The sort is stable, so rows without a name keep their order. */
static void sort_members(struct model *model)
{
    for (size_t i = 1; i < model->member_count; i++) {
        struct model_member *member = model->members[i];
        size_t at = i;
        for (; at > 0 && comes_before(member, model->members[at - 1]); at--)
            model->members[at] = model->members[at - 1];
        model->members[at] = member;
    }
}

void model_apply_members(struct model *model, const Etcdserverpb__MemberListResponse *list, int64_t now,
                         int64_t wall)
{
    bool is_first = model->member_list.answered == 0;
    model->wall = wall;
    if (list->header != NULL && list->header->cluster_id != 0 && model->has_cluster_id &&
        list->header->cluster_id != model->cluster_id)
        return;
    if (is_listed(list, 0)) { /* only a gRPC proxy lists the id 0 */
        model_fail(&model->member_list,
                   (struct model_failure){MODEL_OTHER_TROUBLE, "a gRPC proxy lists only itself"});
        return;
    }
    if (model_waits_for_endpoints(model))
        is_first = true;
    else
        model_answered(&model->member_list, now);
    EACH_LISTED (listed, list, members) record_listed(model, list, listed, is_first);
    for (size_t i = model->member_count; i-- > 0;) {
        struct model_member *member = model->members[i];
        if (!member->has_id || !member->listed || is_listed(list, member->id)) continue;
        model_add_event(model, MODEL_WARNING, "member %s left", model_member_label(member).text);
        if (member->from_user)
            member->listed = false;
        else
            remove_member(model, member);
    }
    sort_members(model);
}

bool model_member_may_have_moved(const struct model_member *member)
{
    return member->from_user && member->listed && member->status.asked && !member->status.good &&
           !model_same_endpoint(member->endpoint, member->client_url);
}

void model_apply_advertised(struct model *model, uint64_t serial, const Etcdserverpb__StatusResponse *status,
                            int64_t now)
{
    struct model_member *member = model_member_by_serial(model, serial);
    if (member == NULL || status->header == NULL) return;
    model_answered(&member->advertised, now);
    member->advertised_id = status->header->member_id;
    /* Switch to the advertised URL only after three answers there, since after a restart either address may
     * answer first. */
    if (member->advertised_id != member->id || !model_member_may_have_moved(member) ||
        ++member->answers_elsewhere < 3)
        return;
    release_endpoint(model, member);
    model_apply_status(model, member->serial, status, member->round_trip, now);
    model_add_event(model, MODEL_NOTE, "%s is now asked at %s", model_member_label(member).text,
                    member->endpoint);
}

void model_fail_advertised(struct model *model, uint64_t serial, struct model_failure failure)
{
    struct model_member *member = model_member_by_serial(model, serial);
    if (member != NULL) model_fail(&member->advertised, failure);
}

/* Whether `listed`, which has the id of `member`, is from a separate cluster. A member publishes its name and
 * client URL to its own cluster, so a different name or URL means a different cluster. */
static bool is_twin_of(const struct model_member *member, const Etcdserverpb__Member *listed)
{
    char name[sizeof(member->name)];
    if (listed->n_clienturls == 0 || member->client_url[0] == 0) return false;
    set_text(name, sizeof(name), listed->name);
    replace_control_characters(name);
    bool has_url = false;
    for (size_t i = 0; i < listed->n_clienturls; i++)
        has_url |= strncmp(listed->clienturls[i], member->client_url, sizeof(member->client_url) - 1) == 0;
    return strcmp(name, member->name) != 0 || !has_url;
}

void model_apply_foreign_members(struct model *model, uint64_t serial,
                                 const Etcdserverpb__MemberListResponse *list)
{
    struct model_member *member = model_member_by_serial(model, serial);
    if (member == NULL) return;
    struct model_foreign *foreign = &member->foreign;
    *foreign = (struct model_foreign){.cluster_id = member->cluster_id};
    if (list == NULL || list->header == NULL || list->header->cluster_id != member->cluster_id) return;

    foreign->members = list->n_members;
    EACH_LISTED (listed, list, members)
        if (listed->id == member->id) set_text(foreign->name, sizeof(foreign->name), listed->name);
    replace_control_characters(foreign->name);
}

static struct model_alias *find_alias(struct model *model, uint64_t serial)
{
    EACH_OF (alias, model->aliases, model->alias_count)
        if (alias->serial == serial) return alias;
    return NULL;
}

static void release_alias(struct model *model, struct model_alias *alias)
{
    add_user_endpoint(model, alias->endpoint, alias->serial);
    *alias = model->aliases[--model->alias_count];
}

void model_apply_alias(struct model *model, uint64_t serial, const Etcdserverpb__MemberListResponse *list)
{
    struct model_alias *alias = find_alias(model, serial);
    if (alias == NULL) return;
    const struct model_member *member = model_member_by_id(model, alias->id);
    alias->is_checked = true;
    alias->is_twin = false;
    for (size_t i = 0; i < list->n_members && member != NULL && member->status.good; i++)
        alias->is_twin |= list->members[i]->id == alias->id && is_twin_of(member, list->members[i]);
    /* Keep the alias if it is a load balancer that now leads to another member, provided that member answers
     * at its own endpoint. */
    if (list->header != NULL) member = model_member_by_id(model, list->header->member_id);
    if (member == NULL || !member->status.good ||
        (list->header != NULL && list->header->cluster_id != member->cluster_id))
        release_alias(model, alias);
}

void model_fail_alias(struct model *model, uint64_t serial, struct model_failure failure)
{
    struct model_alias *alias = find_alias(model, serial);
    if (alias == NULL) return;
    alias->is_checked = true;
    alias->is_twin = false;
    /* Release the alias only if nothing answers there. A refusal is no reason, since a learner refuses to
     * list the members. */
    if (failure_is_of_connection(failure.trouble) || failure.trouble == MODEL_HANGS)
        release_alias(model, alias);
}

static struct model_share share_of(struct bytes path, bool is_rest, struct usage usage)
{
    struct model_share share = {.usage = usage};
    char shown[MODEL_PATH_SHOWN + 1] = "";
    for (size_t i = 0; i < path.size && i < MODEL_PATH_SHOWN; i++)
        shown[i] = (char)(path.data[i] < ' ' || path.data[i] >= 0x7f ? '.' : path.data[i]);
    if (path.size == 0)
        snprintf(share.name, sizeof(share.name), "keys outside of large prefixes");
    else
        snprintf(share.name, sizeof(share.name), "%s%s%s", is_rest ? "the rest of " : "", shown,
                 path.size > MODEL_PATH_SHOWN ? "..." : "");
    return share;
}

void model_apply_usage(struct model *model, uint64_t serial, const Cetcdpb__UsageResponse *response)
{
    enum { LEAST_PART = 20 }; /* a prefix below 1/20 of the total is counted in its parent prefix */
    struct model_usage *usage = &model->usage;
    struct arena *arena = arena_new();
    size_t count;
    *usage = (struct model_usage){.total = usage_of(response->total)};
    const struct model_member *member = model_member_by_serial(model, serial);
    if (member != NULL && model_member_is_original(member)) usage->sampled = (uint64_t)member->db_in_use;
    const struct usage_share *shares =
        usage_shares(response, usage_size(&usage->total) / LEAST_PART, arena, &count);
    for (size_t i = 0; i < count && i < MODEL_SHARES; i++)
        usage->prefixes[i] = share_of(shares[i].path, shares[i].is_rest, shares[i].usage);
    if (response->n_keys > 0)
        usage->key = share_of(message_bytes(response->keys[0]->path), false, usage_of(response->keys[0]));
    arena_free(arena);
}

void model_apply_hash(struct model *model, uint64_t serial, const Etcdserverpb__HashKVResponse *hash)
{
    struct model_member *member = model_member_by_serial(model, serial);
    if (member != NULL)
        member->hash = (struct model_hash){hash->hash, hash->hash_revision, hash->compact_revision};
}

void model_apply_read(struct model *model, uint64_t serial, struct model_failure failure, int64_t took,
                      int64_t now)
{
    struct model_member *member = model_member_by_serial(model, serial);
    if (member == NULL) return;
    bool has_failed = failure.why != NULL;
    /* A denied read counts as a success, because a member checks permissions only after the cluster has
     * confirmed the read. */
    bool is_denied = has_failed && (failure.trouble == MODEL_FORBIDDEN || failure.trouble == MODEL_LOGIN);
    if (has_failed && !is_denied)
        model_fail(&member->read, failure);
    else
        model_answered(&member->read, now);
    /* Do not count reads that never reached the member; its status request reports that failure. */
    if (has_failed && (failure_is_of_connection(failure.trouble) || failure.trouble == MODEL_LOGIN_REFUSED ||
                       failure.trouble == MODEL_LOGIN_SLOW))
        return;
    member->experience.refused += has_failed;
    /* Ignore a read that hit the rate limit for this host. We share that limit with other programs here, so
     * it says nothing about the member. */
    if (has_failed && member->read.sign == SIGN_OWN_RATE) return;
    experience_add_read(&member->experience, now, took, is_denied ? NULL : failure.why);
}

void model_drop_report(struct model_member *member)
{
    arena_free(member->report_arena);
    member->report_arena = NULL;
    member->report = member->last_report = NULL;
}

static void keep_report(struct model_member *member, const Cetcdpb__Report *report, int64_t now)
{
    int64_t made = now - (int64_t)report->age * MILLISECOND;
    if (member->last_report != NULL && made < member->reported) return;
    arena_free(member->report_arena);
    member->report_arena = arena_new();
    member->last_report = (const void *)message_copy(&report->base, member->report_arena);
    member->reported = made;
    if (member->report != NULL) member->report = member->last_report;
}

static void record_report(struct model *model, const Cetcdpb__Report *report, int64_t now)
{
    struct model_member *member = report == NULL ? NULL : model_member_by_id(model, report->member_id);
    if (member != NULL) keep_report(member, report, now);
}

/* Returns the row of the waiting member, or NULL. A founding member that was started with different
 * --initial-cluster flags has computed different ids, so it is matched by name. */
static struct model_member *row_of_waiting_member(const struct model *model, const Cetcdpb__Waiting *waiting)
{
    if (waiting->list->header->cluster_id == model->cluster_id)
        return model_member_by_id(model, waiting->report->member_id);
    EACH_ROW (member, model)
        if (member->listed && member->client_url[0] == 0 && member->name[0] != 0 &&
            strcmp(member->name, waiting->report->name) == 0)
            return member;
    return NULL;
}

static bool is_anyone_serving(const struct model *model)
{
    EACH_ROW (member, model)
        if (member->status.good) return true;
    return false;
}

void model_apply_waiting(struct model *model, uint64_t serial, const Cetcdpb__Waiting *waiting, int64_t now,
                         int64_t wall)
{
    if (waiting->report == NULL || waiting->list == NULL || waiting->list->header == NULL) return;
    if (model->member_list.answered == 0 && !is_anyone_serving(model) && !model_waits_for_endpoints(model)) {
        model->cluster_id = waiting->list->header->cluster_id;
        model->has_cluster_id = true;
        model_apply_members(model, waiting->list, now, wall);
    }
    struct model_member *row = model_member_by_serial(model, serial),
                        *listed = row_of_waiting_member(model, waiting);
    if (row == NULL || listed == NULL || (row != listed && (row->has_id || listed->from_user))) return;
    keep_report(identify(model, row, listed->id), waiting->report, now);
    sort_members(model);
    EACH_LISTED (other, waiting, others) record_report(model, other, now);
}

static bool has_said_it_waits(const struct model_member *member)
{
    return !member->is_up && !member->status.good && member->status.sign == SIGN_MEMBER_WAITS;
}

bool model_member_reports(const struct model_member *member)
{
    return member->report != NULL && member->report->age < MODEL_REPORT_LATE;
}

bool model_member_waits(const struct model_member *member)
{
    const Cetcdpb__Report *report = member->report;
    return has_said_it_waits(member) || (model_member_reports(member) && !report->is_serving &&
                                         !report->is_stopping && member->trouble != MODEL_REFUSED);
}

bool model_member_is_informant(const struct model_member *member)
{
    return member->is_up || (has_said_it_waits(member) && member->report != NULL);
}

bool model_has_informant(const struct model *model)
{
    EACH_ROW (member, model)
        if (model_member_is_informant(member)) return true;
    return false;
}

void model_apply_conditions(struct model *model, uint64_t serial, const Cetcdpb__ConditionsResponse *response,
                            int64_t now)
{
    struct model_member *member = model_member_by_serial(model, serial);
    if (member == NULL || model_member_is_foreign(model, member)) return;
    model_answered(&member->conditions, now);
    record_report(model, response->report, now);
    EACH_LISTED (other, response, others) record_report(model, other, now);
}

void model_apply_leases(struct model *model, const Etcdserverpb__LeaseLeasesResponse *list, int64_t now)
{
    model_answered(&model->lease_list, now);
    model->leases = (double)list->n_leases;
    model->lease_id_count = list->n_leases < MODEL_LEASE_IDS_MAX ? list->n_leases : MODEL_LEASE_IDS_MAX;
    for (size_t i = 0; i < model->lease_id_count; i++) model->lease_ids[i] = list->leases[i]->id;
}
