#include "tools/triage/judge/examine.h"

#include "config.h"

#include "base/duration.h"
#include "base/memory.h"
#include "http/http1.h"
#include "tools/triage/collect/links.h"
#include "tools/triage/facts/facts.h"
#include "tools/triage/judge/refresh.h"

#include <stdlib.h>
#include <sys/param.h>

#define READ_INTERVAL  (150 * MILLISECOND)
#define WATCH_TIME_MAX (9 * SECOND) /* the usual time after which no further round begins */
/* how long a round waits for answers; later ones count for the next round */
#define ROUND_TIME_MAX        (400 * MILLISECOND)
#define STALL_EXTENSION_MAX   (40 * SECOND) /* the most by which our own stalls extend the examination */
#define PROGRESS_NOTICE_DELAY (2 * SECOND)  /* after this time, the user is told what we are waiting for */

struct examination {
    struct loop *loop;
    struct client *client;
    struct model *model;
    struct collector *collector;
    int64_t interval;
};

struct error *examine_open(const struct client_options *options, int64_t interval,
                           struct examination **result)
{
    struct examination *examination = mem_zalloc(1, sizeof(*examination));
    const struct collect_handler handler = {.on_round = NULL};
    examination->loop = loop_new();
    examination->interval = interval;

    /* Silence the client's warnings, since the findings cover them. */
    struct client_options quiet = *options;
    if (quiet.logger != NULL && !log_wants(quiet.logger, LOG_DEBUG)) quiet.logger = NULL;
    /* The user agent lets members and triage exclude our own calls from the load. */
    quiet.user_agent = "etcdctl-diagnose/" PACKAGE_VERSION;
    struct error *error = client_new(examination->loop, &quiet, &examination->client);
    if (error != NULL) {
        loop_free(examination->loop);
        free(examination);
        return error;
    }

    examination->model = model_new(interval);
    examination->model->is_glance = true;
    examination->model->may_probe = options->dial_file == NULL;
    examination->model->login = collect_login(options);
    for (size_t i = 0; i < options->endpoint_count; i++)
        model_add_endpoint(examination->model, options->endpoints[i]);

    examination->collector =
        collector_new(examination->loop, examination->client, examination->model, &handler);
    *result = examination;
    return NULL;
}

void examine_close(struct examination *examination)
{
    if (examination == NULL) return;
    collector_close(examination->collector);
    client_free(examination->client);
    collector_free(examination->collector);
    model_free(examination->model);
    loop_free(examination->loop);
    free(examination);
}

struct client *examine_client(const struct examination *examination)
{
    return examination->client;
}

struct loop *examine_loop(const struct examination *examination)
{
    return examination->loop;
}

struct model *examine_model(const struct examination *examination)
{
    return examination->model;
}

/* Waits for the next round, making test reads meanwhile. Many reads are needed to catch intermittent failures. */
static void pause_until(struct examination *examination, int64_t end)
{
    for (int64_t now = clock_monotonic(), read_at = now + READ_INTERVAL; now < end; now = clock_monotonic()) {
        if (now >= read_at) {
            collector_read(examination->collector);
            read_at = now + READ_INTERVAL;
        }
        loop_run_once(examination->loop, (read_at < end ? read_at : end) - now);
    }
}

/* Runs one round, with a time limit so that a hanging member does not hold up the diagnosis. */
static void ask_members(struct examination *examination)
{
    struct collector *collector = examination->collector;
    int64_t end = collector_clock(collector) +
                  (examination->interval > 2 * SECOND ? examination->interval : ROUND_TIME_MAX);
    collector_round(collector);
    for (int64_t now; (now = collector_clock(collector)) < end && collector_is_busy(collector);)
        loop_run_once(examination->loop, end - now);
}

static void run_round(struct examination *examination, const struct examine_hooks *hooks)
{
    ask_members(examination);
    int64_t waited = hooks->explain == NULL ? 0 : hooks->explain(hooks->context, examination->model);
    collector_excuse(examination->collector, waited);
    /* After a long wait, ask again: the earlier answers would look stale. */
    if (waited > SECOND && examination->model->members_up > 0) ask_members(examination);

    model_refresh(examination->model, clock_monotonic(), clock_wall());
}

static bool has_heard_of_all(const struct model *model)
{
    EACH_ROW (member, model)
        if (member->endpoint[0] != 0 && !member->status.asked) return false;
    return true;
}

/* Whether the examination can end. `informed` counts the rounds that began with the members known, and `first` is
 * when the first of those ended. That round is required: it gives rates, and asks about the whole cluster. */
static bool can_finish(const struct examination *examination, unsigned informed, int64_t first, bool is_late)
{
    const struct model *model = examination->model;
    if (is_late) return !collector_awaits(examination->collector, first, true);
    if (!has_heard_of_all(model) || informed < model->patience) return false;
    if (model->members_up == 0 && !collector_is_busy(examination->collector)) return true;
    if (vitals_doubt_a_disk(model) || (vitals_are_pending(model) && !model->is_decided)) return false;
    return informed > 0 && !collector_awaits(examination->collector, first, model->is_decided);
}

/* Returns how long the examination may take. The limit grows with the user's timeout while a member has neither
 * answered nor failed. */
static int64_t time_limit(const struct examination *examination, unsigned informed, int64_t lost)
{
    const struct model *model = examination->model;
    int64_t limit = informed > 0 ? WATCH_TIME_MAX : 2 * WATCH_TIME_MAX + examination->interval;
    if (informed < 2 || !has_heard_of_all(model))
        limit += 2 * MAX(0, collect_call_timeout(&model->intent) - COLLECT_TIMEOUT_SECONDS * SECOND);
    return limit + MIN(lost, STALL_EXTENSION_MAX);
}

void examine_look(struct examination *examination, const struct examine_hooks *hooks)
{
    const struct model *model = examination->model;
    int64_t begun = clock_monotonic(), first = 0;
    bool has_told = false, has_had_extra = false;
    for (unsigned informed = 0;;) {
        int64_t next = clock_monotonic() + examination->interval;
        run_round(examination, hooks);
        if (informed == 1 && first == 0) first = clock_monotonic();

        int64_t own = collector_clock(examination->collector), lost = clock_monotonic() - own;
        /* Keep watching a restarting member until it is back, for up to a minute, because scripts take
         * HEALTHY as permission to stop the next member. */
        bool awaits_return = facts_having(model->facts, F_AWAIT_RETURN) != 0 && next - begun < MINUTE;
        /* After one long wait, keep watching for a second one, which would show a recurring fault rather than
         * a single event. */
        bool awaits_repeat = facts_having(model->facts, F_WAITED) != 0 && !model->is_decided &&
                             next - begun < 2 * WATCH_TIME_MAX;
        bool is_late = next - begun > time_limit(examination, informed, lost);
        if (!awaits_return && !awaits_repeat && can_finish(examination, informed, first, is_late)) return;

        /* The first round that comes early is an extra one, since patience counts whole intervals. */
        int64_t best = links_best_look(model);
        bool comes_early = informed > 0 && best > clock_monotonic() && best < next;
        bool is_extra = comes_early && !has_had_extra;
        if (comes_early) next = best;
        has_had_extra |= is_extra;

        bool takes_long = !is_extra && next - begun > PROGRESS_NOTICE_DELAY - ROUND_TIME_MAX;
        if (takes_long && !has_told && hooks->tell != NULL) {
            hooks->tell(hooks->context, model->awaited[0] != 0 ? model->awaited : "the members' answers");
            has_told = true;
        }

        /* Always pause a little, or counters that are read twice in a row would seem to stand still. */
        pause_until(examination, MAX(next, clock_monotonic() + examination->interval / 4));
        if (is_extra) continue;
        if (informed > 0 || (model->members_up > 0 ? model->member_list.asked : has_heard_of_all(model)))
            informed++;
    }
}

void examine_round(struct examination *examination)
{
    /* A shorter pause would leave the window of scrapes too short to judge the links of an original etcd. */
    int64_t now = clock_monotonic(), next = now + examination->interval * 2 / 3;
    int64_t best = links_best_look(examination->model);
    if (best > now + examination->interval / 4) next = MIN(next, best);
    if (examination->model->generation > 0) pause_until(examination, next);
    run_round(examination, &(struct examine_hooks){0});
}

/* ---- Fetching an HTTP page from every member ---- */

struct visit {
    const struct model *model;
    uint64_t serial; /* the member's serial, not a pointer, since a late member list may remove its row */
    examine_page_fn *take;
    void *context;
    bool is_over;
};

static void on_page(struct http1_client_request *request, const struct error *error)
{
    struct visit *visit = http1_client_request_context(request);
    int status = http1_client_request_status(request);
    const char *why = error != NULL ? error->text : status != 200 ? "the member has no such page" : NULL;
    const struct model_member *member = model_member_by_serial(visit->model, visit->serial);
    if (member != NULL) visit->take(visit->context, member, http1_client_request_body(request), why);
    visit->is_over = true;
}

void examine_pages(struct examination *examination, const char *target, examine_page_fn *take, void *context)
{
    static const struct http1_client_handler handler = {.on_done = on_page};
    const struct model *model = examination->model;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        struct visit visit = {model, member->serial, take, context, false};
        if (!member->is_up || !collector_get(examination->collector, member, target, &handler, &visit))
            continue;
        while (!visit.is_over) loop_run_once(examination->loop, SECOND);
    }
}
