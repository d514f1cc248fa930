#include "server/conditions/conditions.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/grpc_code.h"
#include "base/memory.h"
#include "net/loop.h"
#include "server/conditions/client_links.h"

#include <math.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RETENTION           (10 * MINUTE)
#define SYNCS_RETENTION     (10 * SECOND)
#define REFUSALS_DECAY_TIME (10.0 * SECOND)

enum { PEER_REPORTS_MAX = 16, REFUSALS_MAX = 8 };

struct occurrences {
    struct occurrence {
        int64_t at, took, span;
    } ring[CONDITIONS_RECENT_MAX];
    uint64_t count;
};

/* A recurring warning. Log records count as the same condition if they come from the same source line, match
 * the same row of warnings.def and name the same peer. */
struct condition {
    const char *file; /* NULL: the row is free */
    int line;
    uint64_t peer;
    const struct warning *warning;
    char message[128], detail[400];
    struct occurrences occurrences;
};

struct refusal {
    const char *method, *error; /* NULL: the row is free */
    unsigned code;
    double weight; /* a count that decays exponentially; as of `at` */
    int64_t at, since;
};

/* A report with the memory that holds it. */
struct stored_report {
    struct arena *arena; /* NULL: no report is stored */
    Cetcdpb__Report *report;
    int64_t at;
};

static struct {
    pthread_mutex_t mutex;
    const struct logger *log;
    struct logger logger;
    int64_t opened;
    struct condition conditions[CONDITIONS_MAX];
    struct occurrences stalls, slow_calls, syncs;
    struct client_links client_links;
    struct refusal refusals[REFUSALS_MAX];
    struct stored_report measurements, links, peer_reports[PEER_REPORTS_MAX];
    char *listeners;
    char last_words[800];
} state = {.mutex = PTHREAD_MUTEX_INITIALIZER};

uint32_t conditions_milliseconds(int64_t nanoseconds)
{
    int64_t milliseconds = nanoseconds / MILLISECOND;
    return milliseconds < 0 ? 0 : milliseconds > UINT32_MAX ? UINT32_MAX : (uint32_t)milliseconds;
}

static void add_occurrence(struct occurrences *occurrences, int64_t took)
{
    size_t at = occurrences->count++ % CONDITIONS_RECENT_MAX;
    occurrences->ring[at] = (struct occurrence){.at = clock_monotonic(), .took = took};
}

static int64_t last_time(const struct occurrences *occurrences)
{
    return occurrences->count == 0 ? 0
                                   : occurrences->ring[(occurrences->count - 1) % CONDITIONS_RECENT_MAX].at;
}

/* ---- turning log records into conditions ---- */

static const struct warning {
    const char *text, *error; /* substrings to find in the message and (unless NULL) its error */
    const char *ended;        /* if set, the message ends the conditions that contain this text */
    Cetcdpb__Resource resource;
    Cetcdpb__Condition__Kind kind;
    bool is_effect, is_ignored;
} warnings[] = {
#define WITH(text_, error_) text_, .error = error_
#define ENDS(text_, ended_) {.text = text_, .ended = ended_},
#define TYPED(resource_, kind_)                                                                              \
    .resource = CETCDPB__RESOURCE__##resource_, .kind = CETCDPB__CONDITION__KIND__##kind_
#define CAUSE(text_, resource_, kind_)  {.text = text_, TYPED(resource_, kind_)},
#define EFFECT(text_, resource_, kind_) {.text = text_, TYPED(resource_, kind_), .is_effect = true},
#define NO_CONDITION(text_, why)        {.text = text_, .is_ignored = true},
#include "server/conditions/warnings.def"
    EFFECT("", UNSPECIFIED, OTHER)
#undef TYPED
#undef WITH
#undef ENDS
#undef CAUSE
#undef EFFECT
#undef NO_CONDITION
};

static const struct warning unlisted_cause = {.text = "", .resource = CETCDPB__RESOURCE__UNSPECIFIED};

static const struct log_field *find_field(const struct log_record *record, const char *const *keys)
{
    for (; *keys != NULL; keys++)
        for (size_t i = 0; i < record->field_count; i++)
            if (record->fields[i].kind != LOG_FIELD_ABSENT && strcmp(record->fields[i].key, *keys) == 0)
                return &record->fields[i];
    return NULL;
}

/* Finds the record's field that is named by one of `keys`, and appends its text to `out`. Does nothing if
 * there is no such field. */
static void append_field(char *out, size_t size, const struct log_record *record, const char *const *keys)
{
    const struct log_field *field = find_field(record, keys);
    size_t used = strlen(out);
    struct bytes text = BYTES_EMPTY;
    if (field != NULL && field->kind == LOG_FIELD_BYTES) text = field->bytes;
    if (field != NULL && field->kind == LOG_FIELD_STRING && field->string != NULL)
        text = bytes_from_string(field->string);
    if (text.size == 0) return;
    snprintf(out + used, size - used, "%s%.*s", used > 0 ? ": " : "",
             (int)(text.size < size ? text.size : size), (const char *)text.data);
}

static uint64_t peer_of(const struct log_record *record)
{
    static const char *const keys[] = {"remote-peer-id", "remote-member-id", NULL};
    const struct log_field *field = find_field(record, keys);
    char hex[20] = "";
    if (field != NULL && field->kind == LOG_FIELD_HEX) return field->unsigned_integer;
    append_field(hex, sizeof(hex), record, keys);
    return strtoull(hex, NULL, 16);
}

/* If `out` is empty, sets it to the kind of the logged request, such as "lease_revoke" in "header:<ID:7 >
 * lease_revoke:<...>". The rest of the request is omitted because it may contain keys. */
static void append_request_kind(char *out, size_t size, const struct log_record *record)
{
    static const char *const keys[] = {"request", NULL};
    char request[80] = "", kind[32];
    append_field(request, sizeof(request), record, keys);
    if (out[0] == 0 && sscanf(request, "header:<ID:%*[0-9] > %31[a-z_]", kind) == 1)
        snprintf(out, size, "%s", kind);
}

static const struct warning *warning_of(const struct log_record *record)
{
    static const char *const keys[] = {"error", "response type", NULL};
    char error[400] = "";
    append_field(error, sizeof(error), record, keys);
    append_request_kind(error, sizeof(error), record);
    const struct warning *row = warnings;
    while (strstr(record->message, row->text) == NULL ||
           (row->error != NULL && strstr(error, row->error) == NULL))
        row++;
    return row;
}

static struct condition *condition_of(const struct log_record *record, const struct warning *warning,
                                      uint64_t peer)
{
    struct condition *quietest = &state.conditions[0];
    for (struct condition *row = state.conditions; row < state.conditions + CONDITIONS_MAX; row++) {
        if (row->file == record->file && row->line == record->line && row->warning == warning &&
            row->peer == peer)
            return row;
        if (last_time(&row->occurrences) < last_time(&quietest->occurrences)) quietest = row;
    }
    *quietest =
        (struct condition){.file = record->file, .line = record->line, .peer = peer, .warning = warning};
    return quietest;
}

/* Records a warning as a condition. Any user may read its message, but only administrators its detail. */
static void raise_condition(const struct log_record *record)
{
    static const char *const places[] = {"remote-addr", "remote", "address", "host", NULL};
    static const char *const files[] = {"path", NULL};
    static const char *const reasons[] = {"error", "response type", "too-many", NULL};
    static const char *const times[] = {"took", "time spent", "exceeded-duration", NULL};

    const struct warning *warning = warning_of(record);
    if (warning->is_ignored) return;
    const struct log_field *took = find_field(record, times);
    uint64_t peer = peer_of(record);

    pthread_mutex_lock(&state.mutex);
    bool is_serving = state.measurements.arena != NULL && state.measurements.report->is_serving;
    if (warning->text[0] == 0 && (record->level >= LOG_ERROR || is_serving)) warning = &unlisted_cause;
    struct condition *condition = condition_of(record, warning, peer);

    /* etcd's message "request stats" does not say what is wrong, so add an explanation. */
    bool is_stats = strcmp(record->message, "request stats") == 0;
    snprintf(condition->message, sizeof(condition->message), "%s%s", record->message,
             is_stats ? " of a slow call" : "");
    condition->detail[0] = 0;
    append_field(condition->detail, sizeof(condition->detail), record,
                 warning->resource == CETCDPB__RESOURCE__DISK ? files : places);
    append_field(condition->detail, sizeof(condition->detail), record, reasons);
    append_request_kind(condition->detail, sizeof(condition->detail), record);

    add_occurrence(&condition->occurrences,
                   took != NULL && took->kind == LOG_FIELD_DURATION ? took->integer : 0);
    pthread_mutex_unlock(&state.mutex);
}

static void end_conditions(const struct log_record *record)
{
    /* The ENDS rows come first in warnings.def. */
    for (const struct warning *row = warnings; row->ended != NULL; row++) {
        if (strstr(record->message, row->text) == NULL) continue;
        pthread_mutex_lock(&state.mutex);
        for (size_t i = 0; i < CONDITIONS_MAX; i++)
            if (strstr(state.conditions[i].message, row->ended) != NULL)
                state.conditions[i] = (struct condition){0};
        pthread_mutex_unlock(&state.mutex);
    }
}

static void emit(void *context, const struct log_record *record)
{
    (void)context;
    if (record->level >= LOG_WARN) raise_condition(record);
    if (record->level == LOG_INFO) end_conditions(record);
    if (log_wants(state.log, record->level)) state.log->emit(state.log->context, record);
}

static void emit_unlogged(void *context, const struct log_record *record)
{
    (void)context;
    raise_condition(record);
}

const struct logger conditions_unlogged = {.level = LOG_WARN, .emit = emit_unlogged};

const struct logger *conditions_open(const struct logger *log)
{
    state.log = log;
    state.opened = clock_monotonic();
    state.logger = (struct logger){.level = log->level < LOG_INFO ? log->level : LOG_INFO,
                                   .changing_level = log->changing_level,
                                   .name = log->name,
                                   .emit = emit};
    return &state.logger;
}

/* ---- storing measurements and other members' reports ---- */

/* Replaces a stored report by a copy of `report`, or clears it if that is NULL. The caller holds the mutex. */
static void store_report(struct stored_report *stored, const Cetcdpb__Report *report)
{
    arena_free(stored->arena);
    *stored = (struct stored_report){.arena = NULL};
    if (report == NULL) return;
    stored->arena = arena_new();
    stored->report = (Cetcdpb__Report *)message_copy(&report->base, stored->arena);
    stored->at = clock_monotonic();
}

void conditions_close(void)
{
    pthread_mutex_lock(&state.mutex);
    store_report(&state.measurements, NULL);
    store_report(&state.links, NULL);
    for (size_t i = 0; i < PEER_REPORTS_MAX; i++) store_report(&state.peer_reports[i], NULL);
    free(state.listeners);
    state.listeners = NULL;
    state.stalls.count = state.slow_calls.count = state.syncs.count = 0;
    memset(&state.client_links, 0, sizeof(state.client_links));
    state.last_words[0] = 0;
    memset(state.refusals, 0, sizeof(state.refusals));
    memset(state.conditions, 0, sizeof(state.conditions));
    pthread_mutex_unlock(&state.mutex);
}

void conditions_add_stall(int64_t took)
{
    pthread_mutex_lock(&state.mutex);
    add_occurrence(&state.stalls, took);
    pthread_mutex_unlock(&state.mutex);
    /* Count a long stall as a slow call too. Calls that arrived during the stall are timed only from its end,
     * so their own timing misses the delay. */
    if (took >= SECOND) conditions_add_slow_call(took);
}

void conditions_add_syncs(int64_t took)
{
    pthread_mutex_lock(&state.mutex);
    add_occurrence(&state.syncs, took);
    pthread_mutex_unlock(&state.mutex);
}

void conditions_add_slow_call(int64_t took)
{
    struct occurrences *calls = &state.slow_calls;
    pthread_mutex_lock(&state.mutex);
    if (calls->count == 0 || clock_monotonic() - took > last_time(calls) + SECOND)
        add_occurrence(calls, took);
    struct occurrence *last = &calls->ring[(calls->count - 1) % CONDITIONS_RECENT_MAX];
    int64_t now = clock_monotonic(), span = last->span + now - last->at;
    *last = (struct occurrence){now, took > last->took ? took : last->took, took > span ? took : span};
    pthread_mutex_unlock(&state.mutex);
}

void conditions_add_client_packets(struct bytes host, const struct tcp_counters *before,
                                   const struct tcp_counters *after)
{
    if (after->packets == before->packets && after->received == before->received && after->timeouts == 0)
        return;
    pthread_mutex_lock(&state.mutex);
    client_links_add(&state.client_links, host, before, after, clock_monotonic());
    pthread_mutex_unlock(&state.mutex);
}

static double weight_of(const struct refusal *refusal, int64_t now)
{
    return refusal->weight * exp((double)(refusal->at - now) / REFUSALS_DECAY_TIME);
}

/* If the table is full, a new kind of refusal replaces the rarest kind. If the mutex is busy, the refusal is
 * not counted, so that no I/O loop blocks. */
void conditions_add_refusal(const char *method, unsigned code, const char *error)
{
    if (pthread_mutex_trylock(&state.mutex) != 0) return;
    int64_t now = clock_monotonic();
    struct refusal *row = state.refusals, *const end = row + REFUSALS_MAX;
    while (row < end && (row->method != method || row->error != error)) row++;
    if (row == end) {
        row = state.refusals;
        for (struct refusal *other = row + 1; other < end; other++)
            if (weight_of(other, now) < weight_of(row, now)) row = other;
        row->weight = 0;
    }

    int64_t since = row->weight > 0 && (double)(now - row->at) < REFUSALS_DECAY_TIME ? row->since : now;
    *row = (struct refusal){method, error, code, weight_of(row, now) + 1, now, since};
    pthread_mutex_unlock(&state.mutex);
}

void conditions_add_http_refusal(const char *why)
{
    conditions_add_refusal("HTTP", GRPC_UNIMPLEMENTED, why);
}

void conditions_set_measurements(const Cetcdpb__Report *measurements)
{
    pthread_mutex_lock(&state.mutex);
    store_report(&state.measurements, measurements);
    pthread_mutex_unlock(&state.mutex);
}

void conditions_set_links(Cetcdpb__Link **links, size_t count, const char *listeners)
{
    Cetcdpb__Report report = CETCDPB__REPORT__INIT;
    report.links = links;
    report.n_links = count;
    pthread_mutex_lock(&state.mutex);
    store_report(&state.links, &report);
    free(state.listeners);
    state.listeners = mem_strdup(listeners);
    pthread_mutex_unlock(&state.mutex);
}

static atomic_bool is_member_fenced, are_handshakes_requested;

void conditions_set_fenced(bool is_fenced)
{
    is_member_fenced = is_fenced;
}

void conditions_request_handshakes(void)
{
    are_handshakes_requested = true;
}

bool conditions_take_handshake_request(void)
{
    return atomic_exchange(&are_handshakes_requested, false);
}

void conditions_set_fatal_error(const char *error)
{
    pthread_mutex_lock(&state.mutex);
    snprintf(state.last_words, sizeof(state.last_words), "%s", error);
    pthread_mutex_unlock(&state.mutex);
}

/* Returns the stored report of another member, or NULL. */
static struct stored_report *find_peer_report(uint64_t member_id)
{
    for (struct stored_report *stored = state.peer_reports; stored < state.peer_reports + PEER_REPORTS_MAX;
         stored++)
        if (stored->arena != NULL && stored->report->member_id == member_id) return stored;
    return NULL;
}

void conditions_store_peer_report(const Cetcdpb__Report *report)
{
    pthread_mutex_lock(&state.mutex);
    struct stored_report *known = find_peer_report(report->member_id), *oldest = state.peer_reports;
    for (size_t i = 1; i < PEER_REPORTS_MAX; i++)
        if (state.peer_reports[i].at < oldest->at) oldest = &state.peer_reports[i];
    /* A periodic report that arrives late must not replace the report of that member's fatal error. */
    bool is_late = known != NULL && known->report->last_words[0] != 0 && report->last_words[0] == 0 &&
                   known->report->started == report->started && report->uptime <= known->report->uptime;
    if (!is_late) store_report(known != NULL ? known : oldest, report);
    pthread_mutex_unlock(&state.mutex);
}

/* ---- building reports ---- */

static Cetcdpb__Occurrence **list_occurrences(const struct occurrences *occurrences, int64_t now,
                                              struct arena *arena, size_t *count)
{
    Cetcdpb__Occurrence **list = arena_alloc(arena, CONDITIONS_RECENT_MAX * sizeof(Cetcdpb__Occurrence *));
    for (*count = 0; *count < occurrences->count && *count < CONDITIONS_RECENT_MAX; ++*count) {
        size_t at = (occurrences->count - 1 - *count) % CONDITIONS_RECENT_MAX;
        if (now - occurrences->ring[at].at > RETENTION) break;
        list[*count] = (Cetcdpb__Occurrence *)message_new(&cetcdpb__occurrence__descriptor, arena);
        list[*count]->age = conditions_milliseconds(now - occurrences->ring[at].at);
        list[*count]->took = conditions_milliseconds(occurrences->ring[at].took);
        list[*count]->span = conditions_milliseconds(occurrences->ring[at].span);
    }
    return list;
}

static void list_syncs(Cetcdpb__Vitals *vitals, int64_t now, struct arena *arena)
{
    vitals->syncs = arena_alloc(arena, CONDITIONS_RECENT_MAX * sizeof(Cetcdpb__Syncs *));
    for (size_t age = 0; age < state.syncs.count && age < CONDITIONS_RECENT_MAX; age++) {
        const struct occurrence *syncs =
            &state.syncs.ring[(state.syncs.count - 1 - age) % CONDITIONS_RECENT_MAX];
        if (now - syncs->at > SYNCS_RETENTION) break;
        Cetcdpb__Syncs *entry = (Cetcdpb__Syncs *)message_new(&cetcdpb__syncs__descriptor, arena);
        entry->age = conditions_milliseconds(now - syncs->at);
        entry->took_us = (uint32_t)((syncs->took < HOUR ? syncs->took : HOUR) / MICROSECOND);
        vitals->syncs[vitals->n_syncs++] = entry;
    }
}

static void list_conditions(Cetcdpb__Report *report, int64_t now, struct arena *arena)
{
    report->conditions = arena_alloc(arena, CONDITIONS_MAX * sizeof(Cetcdpb__Condition *));
    for (const struct condition *row = state.conditions; row < state.conditions + CONDITIONS_MAX; row++) {
        if (row->file == NULL || now - last_time(&row->occurrences) > RETENTION) continue;
        Cetcdpb__Condition *entry = (Cetcdpb__Condition *)message_new(&cetcdpb__condition__descriptor, arena);
        entry->message = arena_strdup(arena, row->message);
        entry->detail = arena_strdup(arena, row->detail);
        entry->resource = row->warning->resource;
        entry->kind = row->warning->kind;
        entry->is_effect = row->warning->is_effect;
        entry->peer = row->peer;
        entry->count = row->occurrences.count;
        entry->recent = list_occurrences(&row->occurrences, now, arena, &entry->n_recent);
        report->conditions[report->n_conditions++] = entry;
    }
}

static void list_refusals(Cetcdpb__Report *report, int64_t now, struct arena *arena)
{
    report->refusals = arena_alloc(arena, REFUSALS_MAX * sizeof(Cetcdpb__Refusal *));
    for (const struct refusal *row = state.refusals; row < state.refusals + REFUSALS_MAX; row++) {
        if (weight_of(row, now) < 0.5) continue;
        Cetcdpb__Refusal *entry = (Cetcdpb__Refusal *)message_new(&cetcdpb__refusal__descriptor, arena);
        entry->method = arena_printf(arena, "%s", row->method);
        entry->error = arena_printf(arena, "%s", row->error);
        entry->span = conditions_milliseconds(row->at - row->since);
        entry->code = row->code;
        entry->weight = (uint32_t)(weight_of(row, now) + 0.5);
        report->refusals[report->n_refusals++] = entry;
    }
}

static Cetcdpb__Report *copy_of(const struct stored_report *stored, struct arena *arena)
{
    return (Cetcdpb__Report *)(stored->arena != NULL ? message_copy(&stored->report->base, arena)
                                                     : message_new(&cetcdpb__report__descriptor, arena));
}

Cetcdpb__Report *conditions_report(struct arena *arena)
{
    pthread_mutex_lock(&state.mutex);
    int64_t now = clock_monotonic();
    Cetcdpb__Report *report = copy_of(&state.measurements, arena), *links = copy_of(&state.links, arena);
    report->links = links->links;
    report->n_links = links->n_links;
    report->uptime = (uint64_t)((now - state.opened) / MILLISECOND);
    report->is_fenced = is_member_fenced;
    report->last_words = arena_strdup(arena, state.last_words);
    report->stalls = list_occurrences(&state.stalls, now, arena, &report->n_stalls);
    report->slow_calls = list_occurrences(&state.slow_calls, now, arena, &report->n_slow_calls);
    client_links_report(&state.client_links, now, report, arena);
    if (report->vitals != NULL) list_syncs(report->vitals, now, arena);
    list_conditions(report, now, arena);
    list_refusals(report, now, arena);
    pthread_mutex_unlock(&state.mutex);
    return report;
}

Cetcdpb__Report *conditions_peer_report(uint64_t member_id, struct arena *arena)
{
    pthread_mutex_lock(&state.mutex);
    const struct stored_report *stored = find_peer_report(member_id);
    Cetcdpb__Report *report = stored == NULL ? NULL : copy_of(stored, arena);
    if (report != NULL) report->age = conditions_milliseconds(clock_monotonic() - stored->at);
    pthread_mutex_unlock(&state.mutex);
    return report;
}

bool conditions_peer_has_trouble(uint64_t member_id)
{
    pthread_mutex_lock(&state.mutex);
    const struct stored_report *stored = find_peer_report(member_id);
    bool has_trouble =
        stored != NULL && (clock_monotonic() - stored->at > 2 * SECOND || !stored->report->is_serving ||
                           stored->report->is_stopping || stored->report->last_words[0] != 0 ||
                           stored->report->fitness != CETCDPB__REPORT__FITNESS__FIT ||
                           stored->report->log_wait * MILLISECOND >= SECOND);
    pthread_mutex_unlock(&state.mutex);
    return has_trouble;
}

bool conditions_has_lost_users(void)
{
    bool is_enabled = false;
    pthread_mutex_lock(&state.mutex);
    const Cetcdpb__Report *own = state.measurements.report;
    bool is_unsure = own != NULL && own->fitness != CETCDPB__REPORT__FITNESS__FIT && !own->has_authentication;
    for (size_t i = 0; is_unsure && i < PEER_REPORTS_MAX; i++)
        is_enabled |= state.peer_reports[i].arena != NULL && state.peer_reports[i].report->has_authentication;
    pthread_mutex_unlock(&state.mutex);
    return is_enabled;
}

const char *conditions_listeners(struct arena *arena)
{
    pthread_mutex_lock(&state.mutex);
    const char *list = arena_strdup(arena, state.listeners == NULL ? "" : state.listeners);
    pthread_mutex_unlock(&state.mutex);
    return list;
}
