/* Takes every row of api/methods.def through every user of its class: rules, the server, counters, the flight recorder,
 * and triage's reading of metrics and logs. */
#include "accounting/summary.h"
#include "api/call_counts.h"
#include "base/arena_text.h"
#include "base/duration.h"
#include "expect.h"
#include "flight/sample.h"
#include "rules/rule.h"
#include "server/services/service.h"
#include "tools/triage/collect/scrape.h"
#include "tools/triage/past/event.h"

#include "rpc.pb-c.h"

enum { BEGUN = 30, SUCCEEDED = 15, FAILED = 5, ENDED = SUCCEEDED + FAILED };

static bool has_field(const struct api_method *method, const char *name)
{
    return protobuf_c_message_descriptor_get_field_by_name(method->request, name) != NULL;
}

static bool is_streamed_list(const struct api_method *method)
{
    return method->request == &etcdserverpb__range_request__descriptor && method->kind != GRPC_UNARY;
}

/* Returns NULL, or what is wrong. */
typedef const char *check_fn(const struct api_method *method, struct arena *arena);

static const char *check_row(const struct api_method *method, struct arena *arena)
{
    (void)arena;
    bool names_keys = api_method_has(method, API_READS_KEYS | API_WRITES_KEYS);
    bool is_range = method->request == &etcdserverpb__range_request__descriptor;
    if (is_range != (method->class_id == API_CLASS_READ)) return "what asks for a range is a READ";
    if (names_keys != (method->audit == API_AUDIT_KEYS && method->kind != GRPC_BIDI))
        return "its class and its audit disagree on whether it has keys";
    if (api_method_has(method, API_WRITES_KEYS) != (method->proxy == API_PROXY_GUARDED))
        return "its class and its proxy column disagree on whether it writes keys";
    if (api_method_has(method, API_WRITES_KEYS) && has_field(method, "value") &&
        !api_method_has(method, API_ADDS_KEYS))
        return "it writes a value, so it adds keys";
    if (api_method_has(method, API_IS_ENDLESS) && method->kind == GRPC_UNARY)
        return "only a stream is endless";
    if (method->kind == GRPC_BIDI && !api_method_has(method, API_IS_ENDLESS)) return "its client ends it";
    return NULL;
}

static Cetcdpb__Rule *rule_for(Cetcdpb__Rule__Action action, const char *method, struct arena *arena)
{
    Cetcdpb__Rule *rule = rule_new(action, arena);
    rule->name = arena_strdup(arena, "name");
    rule->user = arena_strdup(arena, "ann");
    rule->method = arena_strdup(arena, method);
    rule_add_amount(&rule->limits, &rule->n_limits, RULE_BYTES, 1, arena);
    return rule;
}

static const char *check_rules(const struct api_method *method, struct arena *arena)
{
    if (!call_succeeds(rule_check(rule_for(RULE_THROTTLE, method->name, arena))))
        return "it cannot be throttled";
    if (call_succeeds(rule_check(rule_for(RULE_CAP, method->name, arena))) !=
        api_method_has(method, API_ADDS_KEYS))
        return "a cap is for the methods that add keys";
    if (!rule_matches_method(rule_for(RULE_THROTTLE, "", arena), method)) return "a wide rule misses it";

    for (enum api_method_id id = 0; id < API_METHOD_COUNT; id++) {
        const char *name = api_method(id)->name;
        bool is_covered =
            strcmp(name, method->name) == 0 || (id == API_METHOD_RANGE && is_streamed_list(method));
        if (rule_matches_method(rule_for(RULE_THROTTLE, name, arena), method) != is_covered)
            return arena_printf(arena, "a rule for %s is wrong about it", name);
    }
    return NULL;
}

static const char *check_server(const struct api_method *method, struct arena *arena)
{
    (void)arena;
    size_t count;
    const struct grpc_method *served = service_methods(&count)[method - api_method(0)];
    if (served->is_endless != api_method_has(method, API_IS_ENDLESS))
        return "it is wrongly taken for endless, or not";
    if (api_method_has(method, API_QUEUES) && !served->waits_for_others) return "it is not allowed to wait";
    return NULL;
}

static const char *check_client_list(const struct api_method *method, struct arena *arena)
{
    Cetcdpb__RequestKind kind = CETCDPB__REQUEST_KIND__INIT;
    kind.method = arena_strdup(arena, method->name);
    kind.has_keys = kind.single_keys = true;
    struct buf text = {0};
    summary_write_kind(&text, &kind, "...");
    bool says_single = strstr(arena_take_text(arena, &text), "single keys") != NULL;
    return says_single == api_method_has(method, API_ADDS_KEYS) ? "\"single keys\" is wrong" : NULL;
}

/* The page of an etcd that has served only this method, `rounds` times as often as the constants say. */
static struct scrape *scrape_of(const struct api_method *method, int rounds, struct arena *arena)
{
    const char *labels =
        arena_printf(arena, "grpc_method=\"%s\",grpc_service=\"%s\"", method->name, method->service);
    const char *page =
        arena_printf(arena,
                     "etcd_disk_wal_fsync_duration_seconds_count 1\n"
                     "grpc_server_started_total{%s} %d\n"
                     "grpc_server_handled_total{grpc_code=\"OK\",%s} %d\n"
                     "grpc_server_handled_total{grpc_code=\"Unavailable\",%s} %d\n"
                     "grpc_server_handling_seconds_bucket{%s,le=\"1\"} 1\n",
                     labels, rounds * BEGUN, labels, rounds * SUCCEEDED, labels, rounds * FAILED, labels);
    struct scrape *scrape = arena_alloc(arena, sizeof(*scrape));
    scrape_read(scrape, bytes_from_string(page), 0);
    return scrape;
}

static const char *check_metrics(const struct api_method *method, struct arena *arena)
{
    const struct scrape *scrape = scrape_of(method, 1, arena);
    enum api_class class_id = api_method_named(bytes_from_string(method->name))->class_id;
    bool shows_service = api_method_has(method, API_IS_QUICK) || class_id == API_CLASS_LOGIN;
    for (enum api_class id = 0; id < API_CLASSES; id++)
        if (scrape_ended(scrape, id) != (id == class_id ? ENDED : 0)) return "it is counted in another class";
    if (scrape_open(scrape, class_id) != (is_streamed_list(method) ? 0 : BEGUN - ENDED))
        return "its open calls are wrong";
    if (scrape->calls.by_code[GRPC_UNAVAILABLE] != (shows_service ? FAILED : 0))
        return "its failures are wrong";

    if ((scrape->write.size > 0) != api_method_has(method, API_WRITES_KEYS))
        return "the latency of writes is wrong";
    if ((scrape->range.size > 0) != (class_id == API_CLASS_READ && !is_streamed_list(method)))
        return "the latency of reads is wrong";
    return NULL;
}

static const char *check_waits(const struct api_method *method, struct arena *arena)
{
    struct waits waits =
        waits_between(&scrape_of(method, 1, arena)->waits, &scrape_of(method, 2, arena)->waits, SECOND, 0);
    bool counts = method->class_id == API_CLASS_READ || api_method_has(method, API_IS_WRITE);
    if (waits.calls != (counts ? ENDED : 0)) return "the rate of calls is wrong";
    return is_streamed_list(method) && waits_service_time(&waits) > 0
               ? "a slow reader looks like a slow member"
               : NULL;
}

static const char *check_recorder(const struct api_method *method, struct arena *arena)
{
    /* The positions at which 0.7.0 writes and reads. */
    static const char *const rows[] = {"Range",        "Put",     "DeleteRange", "Txn",
                                       "Authenticate", "Compact", "Snapshot",    "Lock"};
    const struct call_counts *live = &scrape_of(method, 1, arena)->calls;
    Cetcdpb__FlightSample sample = CETCDPB__FLIGHT_SAMPLE__INIT;
    sample_put_calls(&sample, live, arena);
    const struct call_counts played = sample_calls(&sample);
    if (played.by_code[GRPC_UNAVAILABLE] != live->by_code[GRPC_UNAVAILABLE]) return "its failures are lost";

    for (size_t row = 0; row < sizeof(rows) / sizeof(rows[0]); row++) {
        bool belongs = strcmp(rows[row], api_method_unstreamed(method)->name) == 0;
        if (sample.methods[row * 3 + 1] != (belongs ? ENDED : 0)) return "it is stored in the wrong row";
        if (played.of[row].begun != live->of[row].begun ||
            played.of[row].succeeded != live->of[row].succeeded)
            return "it is not played back as it was seen live";
    }
    return NULL;
}

static const char *check_log(const struct api_method *method, struct arena *arena)
{
    const char *fields =
        arena_printf(arena, "{\"time spent\":\"7s\",\"response type\":\"%s\",\"response size\":0}",
                     method->path);
    const struct log_line line = {.file = "",
                                  .origin = "",
                                  .program = "",
                                  .level = LOG_WARN,
                                  .author = LOG_AUTHOR_MEMBER,
                                  .message = "request stats",
                                  .fields = bytes_from_string(fields)};
    struct classifier *classifier = classifier_new();
    struct event event;
    classifier_read(classifier, &line, &event);
    classifier_free(classifier);

    if (api_method_in_text(fields) != method) return "it is taken for another method";
    if ((event.kind == EVENT_NONE) != api_method_has(method, API_MAY_TAKE_LONG))
        return "a slow call is misjudged";
    if ((event.kind == EVENT_FAILED_CALL) != api_method_has(method, API_READS_KEYS | API_WRITES_KEYS))
        return "a call without a response is misjudged";
    return NULL;
}

static void every_method_is_treated_as_its_class_says(void **state)
{
    static const struct {
        const char *user;
        check_fn *check;
    } checks[] = {{"methods.def", check_row},
                  {"rules", check_rules},
                  {"the server", check_server},
                  {"client list", check_client_list},
                  {"metrics", check_metrics},
                  {"waits", check_waits},
                  {"the flight recorder", check_recorder},
                  {"logs", check_log}};
    struct arena *arena = arena_new();
    (void)state;
    for (enum api_method_id id = 0; id < API_METHOD_COUNT; id++)
        for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++) {
            const char *mistake = checks[i].check(api_method(id), arena);
            if (mistake != NULL) fail_msg("%s in %s: %s", api_method(id)->path, checks[i].user, mistake);
        }
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_method_is_treated_as_its_class_says)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
