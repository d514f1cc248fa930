#include "server/rules/rules_internal.h"

#include "api/message.h"
#include "base/array.h"
#include "base/container.h"
#include "base/log_code.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/random.h>

#define TICK         (100 * MILLISECOND)
#define LOG_INTERVAL (5 * SECOND)

enum { TEXTS_MAX = 1 << 14 };

/* ---- one active rule ---- */

/* Returns the error text for a refusal by the rule `name`. The text lasts as long as the process. Once
 * TEXTS_MAX texts exist, new ones omit the rule's name. */
static const char *refusal_text(struct rules *rules, enum api_error error, const char *name)
{
    char text[256];
    snprintf(text, sizeof(text), "%s %s; `etcdctl rule list` shows it", api_error_text(error), name);
    for (size_t i = 0; i < rules->text_count; i++)
        if (strcmp(rules->texts[i], text) == 0) return rules->texts[i];
    if (rules->text_count == TEXTS_MAX) return api_error_text(error);
    ARRAY_ADD(rules->texts, rules->text_count, mem_strdup(text));
    return rules->texts[rules->text_count - 1];
}

static struct active_rule *active_new(struct rules *rules, const Cetcdpb__Rule *rule, struct arena *arena)
{
    struct active_rule *active = arena_zalloc(arena, sizeof(*active));
    active->arena = arena;
    active->rule = rule;
    active->serial = ++rules->last_serial;
    return active;
}

static void active_free(struct active_rule *active)
{
    caps_deinit(&active->cap);
    arena_free(active->arena);
}

/* Creates an active rule from its stored form. Returns NULL for a rule that this release does not fully
 * understand, because it might affect more clients than intended. */
static struct active_rule *activate(struct rules *rules, const struct register_value *value)
{
    static const enum api_error errors[] = {[RULE_BLOCK] = API_ERROR_BLOCKED,
                                            [RULE_THROTTLE] = API_ERROR_THROTTLED,
                                            [RULE_CAP] = API_ERROR_CAPPED};
    struct arena *arena = arena_new();
    const Cetcdpb__Rule *rule =
        (void *)message_unpack(&cetcdpb__rule__descriptor, buf_bytes(&value->value), arena, NULL);
    bool is_whole = rule != NULL && cetcdpb__rule__get_packed_size(rule) == value->value.size;
    if (!is_whole || !call_succeeds(rule_check(rule)) ||
        strcmp(rule->name, value->name + strlen(REGISTER_OF_RULE)) != 0) {
        arena_free(arena);
        return NULL;
    }

    struct active_rule *active = active_new(rules, rule, arena);
    active->edit = value->edit;
    active->refusal.error = errors[rule->action];
    active->refusal.text = refusal_text(rules, active->refusal.error, rule->name);
    verdict_review_streams(rules, active);
    return active;
}

static struct active_rule *add_built_in(struct rules *rules, const char *flag, Cetcdpb__Rule__Action action,
                                        enum rule_measure measure, uint64_t limit)
{
    if (limit == 0) return NULL;
    struct arena *arena = arena_new();
    Cetcdpb__Rule *rule = rule_new(action, arena);
    rule->name = arena_strdup(arena, flag);
    rule->built_in = true;
    rule_add_amount(&rule->limits, &rule->n_limits, measure, limit, arena);
    ARRAY_ADD(rules->active, rules->count, active_new(rules, rule, arena));
    return rules->active[rules->built_in_count++];
}

/* ---- the list of active rules ---- */

struct active_rule *rules_find(const struct rules *rules, uint64_t serial)
{
    for (size_t i = 0; i < rules->count; i++)
        if (rules->active[i]->serial == serial) return rules->active[i];
    return NULL;
}

struct active_rule *rules_find_edit(const struct rules *rules, struct register_edit edit)
{
    for (size_t i = rules->built_in_count; i < rules->count; i++)
        if (register_edit_equal(rules->active[i]->edit, edit)) return rules->active[i];
    return NULL;
}

/* Rebuilds the list of active rules from the rulebook. Unchanged rules keep their state. The caller frees the
 * old list and the rules that have ended. */
static void rebuild_active_rules(struct rules *rules)
{
    struct active_rule **list = NULL;
    size_t count = 0;
    while (count < rules->built_in_count) ARRAY_ADD(list, count, rules->active[count]);

    const struct registers *registers = rulebook_in_force(&rules->book);
    rules->unknown_count = 0;
    for (size_t i = 0; i < registers->count; i++) {
        const struct register_value *value = &registers->values[i];
        bool is_rule = bytes_starts_with(bytes_from_string(value->name), BYTES_LITERAL(REGISTER_OF_RULE));
        if (!is_rule || registers_find(registers, value->name) != value) continue;
        struct active_rule *active = rules_find_edit(rules, value->edit);
        if (active == NULL) active = activate(rules, value);
        if (active != NULL) ARRAY_ADD(list, count, active);
        rules->unknown_count += active == NULL;
    }

    rules->active = list;
    rules->count = count;
    rules->active_version = rulebook_version(&rules->book);
    atomic_store(&rules->are_active, count > 0);
}

static void log_rule(const struct rules *rules, const char *message, const Cetcdpb__Rule *rule,
                     enum log_code code)
{
    struct buf words = {0};
    rule_write(&words, rule);
    log_info(rules->config.logger, message, LOG_STRING("name", rule->name),
             LOG_STRING("rule", buf_string(&words)), LOG_STRING("reason", rule->reason),
             log_code_field(code));
    buf_deinit(&words);
}

/* Logs every LOG_INTERVAL that a rule refuses or delays calls, so that nobody has to guess why calls were
 * slow. */
static void log_effects(const struct rules *rules, struct active_rule *active, int64_t now)
{
    uint64_t refused = metric_read(&active->refused), delayed = metric_read(&active->delayed);
    bool refuses = refused > active->logged.refused, acts = refuses || delayed > active->logged.delayed;
    if (!acts || active->rule->observe || active->rule->built_in || now < active->logged.at + LOG_INTERVAL)
        return;

    if (refuses) atomic_store(&active->logged.refused_at, now);
    active->logged.refused = refused;
    active->logged.delayed = delayed;
    active->logged.at = now;
    log_rule(rules, refuses ? "a rule refuses calls" : "a rule delays calls", active->rule,
             refuses ? LOG_CODE_RULE_REFUSES : LOG_CODE_RULE_DELAYS);
}

void rules_refresh(struct rules *rules, struct node *node)
{
    struct active_rule **before = rules->active;
    size_t before_count = rules->count;
    uint64_t last_serial = rules->last_serial;

    pthread_mutex_lock(&rules->lock);
    rulebook_update(&rules->book, clock_monotonic());
    bool has_changed = rules->active_version != rulebook_version(&rules->book);
    if (has_changed) {
        overrides_read(rules->overrides, &rules->book.shared);
        if (rules->book.has_provisional)
            overrides_read_provisional(rules->overrides, &rules->book.provisional);
        rebuild_active_rules(rules);
    }
    pthread_mutex_unlock(&rules->lock);

    if (has_changed) {
        for (size_t i = 0; i < before_count; i++) {
            if (rules_find(rules, before[i]->serial) != NULL) continue;
            log_rule(rules, "a rule has ended", before[i]->rule, LOG_CODE_RULE_CHANGES);
            active_free(before[i]);
        }
        free(before);

        overrides_apply(rules->overrides);
        const struct options current = overrides_current(rules->overrides);
        node_set_quota(node, options_quota(&current));
        rules_wake(rules);
    }

    for (size_t i = 0; i < rules->count; i++) {
        struct active_rule *active = rules->active[i];
        if (active->serial > last_serial)
            log_rule(rules, "a rule is in force", active->rule, LOG_CODE_RULE_CHANGES);
        log_effects(rules, active, clock_monotonic());
        if (active->rule->action == RULE_CAP) caps_measure(rules, node, active);
    }
}

struct overrides *rules_overrides(const struct rules *rules)
{
    return rules->overrides;
}

bool rules_are_active(const struct rules *rules)
{
    return atomic_load_explicit(&rules->are_active, memory_order_relaxed);
}

/* ---- settling changes that wait until users and roles are known to be current ---- */

void rules_settle(struct rules *rules, struct auth_state current)
{
    pthread_mutex_lock(&rules->lock);
    bool are_kept = rulebook_settle(&rules->book, current, clock_monotonic());
    pthread_mutex_unlock(&rules->lock);

    if (are_kept) return;
    log_warn(rules->config.logger, "dropped provisional changes of rules or settings",
             LOG_STRING("reason", "this member accepted them while its users and roles were out of date"));
}

static void on_queried(struct auth_query *query)
{
    struct rules *rules = CONTAINER(query, struct rules, query);
    rules->is_querying = false;
    if (!query->is_current || rules->is_stopped) return;
    rules_settle(rules, query->state);
    rules_wake(rules);
}

/* ---- the tick, which runs only while there is something to do ---- */

static void on_refresh(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct rules *rules = CONTAINER(task, struct rules, refresh);
    (void)engine;
    atomic_store(&rules->is_refresh_posted, false);
    rules_refresh(rules, node);
}

static void on_tick(struct loop *loop, struct loop_timer *timer)
{
    struct rules *rules = CONTAINER(timer, struct rules, tick);
    if (rules->is_stopped) return;
    pthread_mutex_lock(&rules->lock);
    bool may_settle = rules->book.has_provisional;
    bool has_work = may_settle || rules->count > rules->built_in_count;
    for (size_t i = 0; i < rules->book.shared.count; i++)
        has_work |= rules->book.shared.values[i].expires_at != REGISTERS_NEVER;
    pthread_mutex_unlock(&rules->lock);

    if (may_settle && !rules->is_querying && auth_query_has_leader(rules->engine)) {
        rules->is_querying = true;
        auth_query_start(&rules->query, rules->engine, loop, on_queried);
    }
    if (!atomic_exchange(&rules->is_refresh_posted, true)) engine_post(rules->engine, &rules->refresh);
    if (!rules_file_save(rules) || has_work) loop_timer_set(loop, timer, clock_monotonic() + TICK);
}

static void on_wake(struct loop *loop, struct loop_task *task)
{
    struct rules *rules = CONTAINER(task, struct rules, wake);
    atomic_store(&rules->is_wake_posted, false);
    if (!rules->is_stopped) rules->config.on_change(rules->config.context);
    on_tick(loop, &rules->tick);
}

void rules_wake(struct rules *rules)
{
    if (!atomic_exchange(&rules->is_wake_posted, true)) loop_post(rules->config.loop, &rules->wake);
}

/* ---- life cycle ---- */

struct rules *rules_new(const struct rules_config *config)
{
    struct rules *rules = mem_zalloc(1, sizeof(*rules));
    pthread_mutex_init(&rules->lock, NULL);
    rules->config = *config;
    rules->overrides = overrides_new(config->options, config->logger);
    rules->guard = verdict_guard(rules);
    rules->refresh.run = on_refresh;
    rules->tick.run = on_tick;
    rules->wake.run = on_wake;

    rules->client_rate = add_built_in(rules, "max-client-bytes-per-second", RULE_THROTTLE, RULE_BYTES,
                                      config->max_client_bytes_per_second);
    if (rules->client_rate != NULL) rules->client_rate->refusal.error = API_ERROR_RATE_LIMITED;
    rules->answer_limits[RULE_BYTES] =
        add_built_in(rules, "max-range-bytes", RULE_LIMIT_ANSWERS, RULE_BYTES, config->max_range_bytes);
    rules->answer_limits[RULE_KEYS] =
        add_built_in(rules, "max-range-keys", RULE_LIMIT_ANSWERS, RULE_KEYS, config->max_range_keys);
    atomic_store(&rules->are_active, rules->count > 0);
    return rules;
}

const struct node_guard *rules_guard(struct rules *rules)
{
    return &rules->guard;
}

void rules_start(struct rules *rules, struct engine *engine, const struct member *member)
{
    /* a unique id for this run's edits; the clock is a fallback if getrandom fails */
    uint64_t writer = (uint64_t)clock_wall();
    (void)!getrandom(&writer, sizeof(writer), GRND_NONBLOCK);
    rulebook_init(&rules->book, member->cluster_id, writer);
    rules->engine = engine;
    rules_file_load(rules, member);

    /* Record which settings were edited in the member's own configuration. These marks need no permission
     * check, so they are final at once. */
    overrides_mark_edits(rules->overrides, &rules->book.shared, member->id);

    /* Do not let a mere start overwrite a rules file that could not be read. */
    if (rules->file.problem != NULL) rules->file.saved_version = rulebook_version(&rules->book);
    on_tick(rules->config.loop, &rules->tick); /* so the node has the rules before its first request */
}

void rules_stop(struct rules *rules)
{
    rules->is_stopped = true;
    loop_timer_clear(rules->config.loop, &rules->tick);
    rules_file_close(rules);
}

void rules_free(struct rules *rules)
{
    assert(LIST_EMPTY(&rules->streams));
    for (size_t i = 0; i < rules->count; i++) active_free(rules->active[i]);
    for (size_t i = 0; i < rules->text_count; i++) free(rules->texts[i]);
    free(rules->active);
    free(rules->texts);
    rate_limit_free_clients(rules);
    overrides_free(rules->overrides);
    rulebook_deinit(&rules->book);
    pthread_mutex_destroy(&rules->lock);
    free(rules);
}
