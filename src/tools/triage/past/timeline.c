#include "tools/triage/past/history_internal.h"

#include "base/memory.h"
#include "tools/triage/judge/judge.h"
#include "tools/triage/judge/phrase.h"
#include "tools/triage/recurrence.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define DETECTION_DELAY   (10 * SECOND) /* a cause may show this long after its effect */
#define AFTERMATH         (6 * SECOND)  /* an effect may begin this long after its cause has ended */
#define ONSET             (30 * SECOND) /* while a fault is this new, it may reach all members */
#define SAME_EPISODE_GAP  (5 * MINUTE)  /* a cause that is back within this time is the same episode */
#define ROLLING_PAUSE_MAX (15 * MINUTE) /* the longest pause between two steps of a rolling restart */
#define ELECTION_DURATION (3 * SECOND)  /* how long one election may take */
#define CALL_TIMEOUT      5.0           /* seconds after which clients usually give up */

enum { CANDIDATES_MAX = 256, NEIGHBOURS = 64, NEW_ERRORS_MAX = 3 };

/* A fact, linked to the fact that explains it. The roots of these trees are the causes of episodes. */
struct node {
    const struct timed_fact *timed;
    const struct row *row;
    struct node *cause;       /* NULL for a root cause */
    struct node *first;       /* the episode's first root cause */
    struct node *next, *last; /* the episode's next node; in `first`, also the last node so far */
    struct node *head;        /* in `first`: the earliest node */
    struct span causes_span;  /* in `first`: the span of all root causes */
    uint64_t subjects;        /* in `first`: the members of all root causes */
};

struct builder {
    struct history *history;
    struct arena *scratch;
    struct node *nodes;
    size_t count;
    struct span_list failures; /* the times at which calls failed, in all episodes */
};

static const struct fact *fact_of(const struct node *node)
{
    return &node->timed->fact;
}

static enum layer layer_of(const struct node *node)
{
    return fact_type(fact_of(node)->kind)->layer;
}

static enum standing standing_of(const struct node *node)
{
    return fact_standing(fact_of(node)->kind);
}

static bool is_mild(const struct node *node)
{
    return fact_of(node)->degree < 0;
}

static bool is_guess(const struct node *node)
{
    return node->row->is_guess || node->timed->lacks_evidence || node->timed->context == F_UNCONFIRMED;
}

static bool is_of_link(const struct node *node)
{
    return (fact_type(fact_of(node)->kind)->traits & IN_TRANSIT) != 0;
}

/* Builds the facts needed to match and word one timed fact. They are valid until the next call. */
static struct phrase phrase_of(struct builder *builder, const struct timed_fact *timed, uint64_t subjects)
{
    arena_reset(builder->scratch);
    struct facts *facts = facts_new(builder->scratch);
    size_t subject = timed->fact.subject;
    const struct writers *writers = &builder->history->writers;
    struct fact unseen = {.kind = F_LOGS_MISSING, .subject = subject};
    for (size_t i = 0; i < writers->member_count; i++) {
        facts_add(facts, (struct fact){.kind = F_NAME, .subject = i, .text = writers->members[i].name});
        if (!writers->members[i].is_complete) unseen.others |= facts_bit(i);
    }
    facts_add(facts, unseen);
    /* A sentence about a change of leader names the new one, even if that member is among the former leaders. */
    if (timed->fact.kind == F_WAS_ELECTION || timed->fact.kind == F_HANDED_OVER)
        subjects &= facts_bit(subject);
    if (timed->context != F_NONE) facts_add(facts, (struct fact){.kind = timed->context, .subject = subject});
    return (struct phrase){.facts = facts,
                           .subject = subject,
                           .subjects = subjects,
                           .key = facts_add(facts, timed->fact)};
}

static const char *expand_sentence(struct builder *builder, const struct phrase *phrase, const char *sentence)
{
    char text[MODEL_TEXT * 4];
    phrase_write(text, sizeof(text), phrase, sentence);
    return arena_strdup(builder->history->arena, text);
}

/* ---- Linking each fact to its cause ---- */

/* Drops each fact that another contradicts for most of its time. */
static void drop_contradicted(struct history *history)
{
    size_t kept = 0, count = history->facts.count;
    struct timed_fact *facts = history->facts.items;
    for (size_t i = 0; i < count; i++)
        for (size_t k = i > NEIGHBOURS ? i - NEIGHBOURS : 0; k < count && k < i + NEIGHBOURS; k++)
            if (2 * (span_overlap(facts[k].span, facts[i].span) + SECOND) > span_length(facts[i].span))
                facts[i].is_contradicted |=
                    facts[k].fact.degree >= 0 && fact_contradicts(&facts[k].fact, &facts[i].fact);
    EACH_IN (timed, history->facts)
        if (!timed->is_contradicted) facts[kept++] = *timed;
    history->facts.count = kept;
}

static bool fits_in_time(const struct node *cause, const struct node *effect)
{
    struct span a = cause->timed->span, b = effect->timed->span;
    if (b.begin > a.end + AFTERMATH || b.end < a.begin - DETECTION_DELAY / 2) return false;
    /* a mild effect has no clear beginning, so overlap is enough */
    if (is_mild(effect) && 2 * span_overlap(a, b) > span_length(b)) return true;
    bool is_dated = effect->timed->event != NULL && !is_guess(cause) && !is_of_link(effect);
    int64_t lateness = is_dated ? judge_lateness(fact_of(cause)->kind) * SECOND : DETECTION_DELAY;

    /* An effect that lasts much longer than this cause must have another cause. Downtime is the exception: a member
     * stays down after whatever ended it. */
    bool outlasts = layer_of(effect) != LAYER_DOWN && b.end > a.end + ONSET + 2 * span_length(a);
    return b.begin >= a.begin - lateness && !outlasts;
}

static bool explains(const struct builder *builder, const struct node *cause, const struct node *effect)
{
    int64_t began = effect->timed->span.begin;
    if ((is_mild(cause) && !is_mild(effect)) || !catalogue_explains(cause->row, layer_of(effect)) ||
        !fits_in_time(cause, effect))
        return false;
    /* A guess must not explain away a proven fault. */
    if (is_guess(cause) && !is_guess(effect) && layer_of(effect) < LAYER_ELECTIONS) return false;

    uint64_t leaders = facts_bit(leaders_at(builder->history, began)) |
                       facts_bit(leaders_at(builder->history, began - DETECTION_DELAY));
    uint64_t down = downtime_voters(builder->history, began) & ~facts_bit(fact_of(cause)->subject);
    bool began_together = began < cause->timed->span.begin + ONSET;
    bool is_serious_lag = layer_of(effect) == LAYER_LAG && !is_mild(effect);
    bool is_inside_member = layer_of(cause) > LAYER_RUNS && layer_of(cause) < LAYER_PEERS;
    bool any_fault_spreads = down != 0 || began_together || is_serious_lag || is_inside_member;
    const struct judge_roles roles = {.leaders = leaders, .any_fault_spreads = any_fault_spreads};
    return judge_explains(&roles, cause->row, fact_of(cause), fact_of(effect));
}

/* Scores how well `cause` fits as the cause of `effect`. Each criterion outweighs all that follow it. */
static int closeness(const struct node *cause, const struct node *effect)
{
    int64_t delay = effect->timed->span.begin - cause->timed->span.begin;
    size_t subject = fact_of(effect)->subject;
    const bool criteria[] = {!is_mild(cause),
                             llabs(delay) < AFTERMATH &&
                                 layer_of(cause) < LAYER_BUSY, /* a real fault that began with the effect */
                             delay <= 10 * MINUTE,
                             !is_guess(cause),
                             fact_of(cause)->subject == subject,
                             is_of_link(cause) && (fact_of(cause)->others & facts_bit(subject)) != 0};
    int rating = 0;
    for (size_t i = 0; i < ARRAY_COUNT(criteria); i++) rating = 2 * rating + criteria[i];
    return rating;
}

/* Whether `a` explains the effect better than `b`, which may be NULL. */
static bool is_closer(const struct node *a, const struct node *b, const struct node *effect)
{
    int lead = b == NULL ? 1 : closeness(a, effect) - closeness(b, effect);
    if (lead != 0) return lead > 0;
    if (standing_of(a) != standing_of(b)) return standing_of(a) < standing_of(b);
    return span_overlap(a->timed->span, effect->timed->span) >
           span_overlap(b->timed->span, effect->timed->span);
}

/* Links each fact to its cause. Visits the facts in order of start time, and compares each with those that are
 * ongoing or have just ended. */
static void find_causes(struct builder *builder)
{
    struct node *open[CANDIDATES_MAX];
    size_t open_count = 0;
    EACH_OF (node, builder->nodes, builder->count) {
        size_t kept = 0;
        for (size_t i = 0; i < open_count; i++) {
            struct node *other = open[i];
            if (other->timed->span.end + DETECTION_DELAY < node->timed->span.begin) continue;
            open[kept++] = other;
            if (is_closer(other, node->cause, node) && explains(builder, other, node)) node->cause = other;
            if (is_closer(node, other->cause, other) && explains(builder, node, other)) other->cause = node;
        }
        open_count = kept < CANDIDATES_MAX ? kept : CANDIDATES_MAX - 1;
        open[open_count++] = node;
    }
}

/* ---- Grouping root causes into episodes ---- */

static Cetcdpb__Resource resource_of(const struct node *node)
{
    Cetcdpb__Resource told = sign_entry(fact_of(node)->sign)->resource;
    return told != CETCDPB__RESOURCE__UNSPECIFIED ? told : node->row->resource;
}

static bool is_same_episode(const struct node *first, const struct node *node)
{
    const struct fact *a = fact_of(first), *b = fact_of(node);
    int64_t pause = node->timed->span.begin - first->causes_span.end;
    bool is_known_member = (first->subjects & facts_bit(b->subject)) != 0 || a->subject == FACTS_CLUSTER ||
                           b->subject == FACTS_CLUSTER;
    if (is_mild(first) != is_mild(node)) return false;
    if (((fact_type(a->kind)->traits | fact_type(b->kind)->traits) & BY_OPERATOR) != 0 &&
        strcmp(a->text, b->text) != 0)
        return false;
    if (a->kind == F_ROLLING_RESTART || b->kind == F_ROLLING_RESTART)
        return a->kind == b->kind && !is_known_member && pause < ROLLING_PAUSE_MAX;
    if (first->row == node->row && a->sign == b->sign)
        return is_known_member || is_guess(node) ? pause < SAME_EPISODE_GAP : pause < AFTERMATH;

    /* Merge different facts about one member or link: a log and a recorder describe one fault differently. */
    bool is_same_link = (a->others & facts_bit(b->subject)) != 0 && (b->others & facts_bit(a->subject)) != 0;
    bool is_alike = (layer_of(first) == layer_of(node) && resource_of(first) == resource_of(node)) ||
                    (pause < 0 && strncmp(first->row->code, node->row->code,
                                          (size_t)catalogue_id_size(node->row->code)) == 0);
    return (is_known_member || is_same_link) && pause < AFTERMATH && is_alike;
}

static void find_episodes(struct builder *builder)
{
    struct node *open[CANDIDATES_MAX], *end = builder->nodes + builder->count;
    size_t open_count = 0;
    for (struct node *node = builder->nodes; node < end; node++) {
        if (node->cause != NULL) continue;
        size_t kept = 0;
        node->first = node;
        node->causes_span = node->timed->span;
        for (size_t i = 0; i < open_count; i++) {
            if (open[i]->causes_span.end + ROLLING_PAUSE_MAX < node->timed->span.begin) continue;
            open[kept++] = open[i];
            if (is_same_episode(open[i], node)) node->first = open[i];
        }
        open_count = kept;
        if (node->first == node && open_count < CANDIDATES_MAX) open[open_count++] = node;
        node->first->causes_span = span_join(node->first->causes_span, node->timed->span);
        node->first->subjects |= facts_bit(fact_of(node)->subject);
    }

    for (struct node *node = builder->nodes; node < end; node++) {
        struct node *root = node;
        while (root->cause != NULL) root = root->cause; /* terminates: a cause is in an earlier layer */
        struct node *first = node->first = root->first;
        *(first->last == NULL ? &first->head : &first->last->next) = node;
        first->last = node;
    }
}

/* ---- Computing an episode's severity and impact ---- */

/* An episode whose texts are not written yet. */
struct draft {
    struct episode episode;
    const struct node *first, *lead; /* `lead` is the cause that gives the episode its title */
    uint64_t lines;
};

/* Whether `a` makes the better title. Log lines beat recorded findings: they are worded for the past, and can be
 * looked up. */
static bool is_better_lead(const struct node *a, const struct node *b)
{
    if (is_guess(a) != is_guess(b)) return is_guess(b);
    if ((a->timed->event == NULL) != (b->timed->event == NULL)) return b->timed->event == NULL;
    if (standing_of(a) != standing_of(b)) return standing_of(a) < standing_of(b);
    return a->row == b->row && !is_of_link(a) ? fact_of(a)->value > fact_of(b)->value
                                              : span_length(a->timed->span) > span_length(b->timed->span);
}

/* Adds one fact's impact on clients to the episode. A member that is down or frozen cannot log its clients'
 * failures, so the duration of the freeze, or of a lost quorum, counts as failure time itself. */
static void add_harm(const struct history *history, struct episode *episode, const struct node *node,
                     struct span_list *failures)
{
    const struct fact *fact = fact_of(node);
    unsigned traits = fact_type(fact->kind)->traits;
    if (fact->kind == F_CALLS_WAITED || fact->kind == F_CALLS_FAILED)
        episode->longest_wait = fmax(episode->longest_wait, fact->value);
    if (is_mild(node)) return;

    bool is_late = fact->kind == F_LEADER_WAS_LATE;
    bool has_hung =
        is_late ? fact->value >= CALL_TIMEOUT : fact->kind == F_WAS_SILENT && node->timed->context == F_NONE;
    episode->has_waits |= layer_of(node) == LAYER_WAITS || layer_of(node) == LAYER_PROCESSOR || is_late;
    episode->has_election |= fact->kind == F_WAS_ELECTION;
    bool fails = (traits & CALLS_FAIL) != 0 || fact->kind == F_FAILING || has_hung;
    struct span failing = node->timed->span;
    if ((traits & MEMBER_DOWN) != 0) {
        episode->absent |= facts_bit(fact->subject);
        failing.end = failing.begin + downtime_of_quorum(history, failing);
        fails = span_length(failing) >= DETECTION_DELAY;
    }
    if (!fails) return;
    if (!episode->has_failures) episode->missing = downtime_voters(history, episode->cause_span.begin);
    episode->has_failures = true;
    episode->failing |= facts_bit(fact->subject);
    if (node->timed->event != NULL && fact->kind != F_QUOTA_RAN_OUT) failing.end -= node->timed->event->idle;
    ARRAY_ADD(failures->items, failures->count, failing);
}

/* Delays without a cause or a failure are an incident if one is long, or if many add up. */
static enum model_severity severity_of_delays(const struct draft *draft)
{
    enum { LONG_SECONDS = 2, MANY = 10, VERY_MANY = 100 };
    double longest = fact_of(draft->lead)->value, seconds = (double)span_length(draft->episode.span) / 1e9;
    bool add_up = is_mild(draft->lead) && longest < 0.5
                      ? draft->lines >= VERY_MANY && (double)draft->lines * longest > seconds / 2
                      : draft->lines >= MANY;
    return longest >= LONG_SECONDS || add_up ? MODEL_WARNING : MODEL_NOTE;
}

/* Whether the fact may be a restart, but is not known to be a clean one. Several of those are an incident. */
static bool is_doubtful_restart(const struct node *node)
{
    if (fact_of(node)->kind == F_WAS_STOPPED) return node->timed->context != F_SOON_BACK;
    return node->cause == NULL && node->timed->may_be_routine;
}

static struct draft draft_of(struct builder *builder, const struct node *first)
{
    struct draft draft = {.first = first,
                          .lead = first,
                          .episode = {.span = first->causes_span, .cause_span = first->causes_span}};
    struct episode *episode = &draft.episode;
    struct span_list failures = {0};
    int severity = MODEL_NOTE;
    size_t repeats = 0;
    struct recurrence causes = {0};
    bool may_be_routine = true, has_crash = false;
    for (const struct node *node = first->head; node != NULL; node = node->next) {
        int own = (int)node->row->severity + fact_of(node)->degree;
        if (node->timed->title != NULL)
            own = is_mild(node) ? MODEL_NOTE : own == MODEL_NOTE ? MODEL_WARNING : own;
        if (node->cause == NULL && is_better_lead(node, draft.lead)) draft.lead = node;
        if (!is_mild(node)) episode->span = span_join(episode->span, node->timed->span);
        if (own > severity) severity = own;
        if (node->cause == NULL) may_be_routine &= node->timed->may_be_routine;
        has_crash |= fact_of(node)->kind == F_WAS_KILLED;
        if (node->cause == NULL && !node->timed->has_ended)
            episode->goes_on |= node->timed->span.end >= builder->history->seen.end - 2 * SECOND;
        if (node->cause == NULL && !is_mild(node) && !node->timed->has_ended)
            recurrence_add(&causes, (double)node->timed->span.begin / 1e9,
                           (double)node->timed->span.end / 1e9);
        repeats += is_doubtful_restart(node) && fact_of(node)->subject == fact_of(first)->subject;
        if (is_mild(node) == is_mild(first))
            draft.lines += node->timed->event != NULL ? node->timed->event->count : 1;
        add_harm(builder->history, episode, node, &failures);
    }

    /* Brief failures during a restart are routine: any restart aborts calls, and may cause an election. */
    episode->failed_for = history_unite(&failures, 0);
    bool is_planned =
        first->row->severity == MODEL_NOTE && (episode->absent != 0 || fact_of(first)->kind == F_MEMBER_WENT);
    bool was_brief = episode->failed_for < (is_planned ? DETECTION_DELAY : ELECTION_DURATION);
    bool looks_harmless = !has_crash && repeats < 3 && was_brief;
    bool is_routine = (is_planned || may_be_routine) && looks_harmless;
    bool are_all_down = builder->history->writers.member_count == 1 && episode->absent != 0;
    episode->severity = is_routine                              ? MODEL_NOTE
                        : episode->has_failures || are_all_down ? MODEL_ALERT
                        : repeats >= 3                          ? MODEL_WARNING
                                                                : (enum model_severity)severity;

    episode->members = is_of_link(draft.lead) ? facts_bit(fact_of(draft.lead)->subject) : first->subjects;
    episode->others = is_of_link(draft.lead) ? fact_of(draft.lead)->others : 0;
    episode->code = draft.lead->row->code;
    episode->resource = resource_of(draft.lead);
    bool lacks_reason =
        fact_of(draft.lead)->sign == SIGN_FAILED || fact_of(draft.lead)->sign == SIGN_EXIT_FAILURE;
    bool is_loose = draft.lead->timed->event != NULL && draft.lead->timed->event->is_loose;
    episode->is_guess = is_guess(draft.lead) || lacks_reason || is_loose;
    episode->is_symptom = is_guess(draft.lead) && layer_of(draft.lead) >= LAYER_BUSY;
    bool is_logged_delay = draft.lead->timed->event != NULL && fact_of(draft.lead)->kind != F_LOGGED_OTHER;
    bool has_only_delays = is_logged_delay && !episode->has_failures && !episode->has_election;
    if (episode->is_symptom && has_only_delays && !is_routine) episode->severity = severity_of_delays(&draft);

    episode->missing &= ~(episode->absent | episode->members);
    episode->goes_on &=
        !(is_routine && is_planned) &&
        (episode->absent != 0 || episode->cause_span.end >= builder->history->collected - ONSET);
    episode->goes_on |= !is_routine && builder->history->collected != 0 &&
                        recurrence_lasts(&causes, (double)builder->history->collected / 1e9) > 0;
    if (!is_routine && span_overlap(episode->span, builder->history->wanted) >= 0)
        EACH_IN (span, failures) ARRAY_ADD(builder->failures.items, builder->failures.count, *span);
    free(failures.items);
    return draft;
}

static struct judge_rank rank_of(const struct draft *draft)
{
    const struct episode *episode = &draft->episode;
    if (episode->severity == MODEL_NOTE) return (struct judge_rank){0};
    /* Add some harm for a fatal error, since it aborts calls that its member can no longer log. */
    int64_t harm = episode->failed_for + (fact_of(draft->lead)->kind == F_HAS_FAILED ? ONSET : 0);
    return (struct judge_rank){(double)harm, episode->severity, is_guess(draft->lead),
                               episode->is_symptom ? STANDING_INFERRED : standing_of(draft->lead)};
}

static int compare_drafts(const void *first, const void *second)
{
    const struct draft *a = first, *b = second;
    int order = judge_compare(rank_of(a), rank_of(b));
    if (order == 0 && a->episode.severity > MODEL_NOTE) order = a->episode.is_symptom - b->episode.is_symptom;
    if (order == 0) order = compare_int64((int64_t)b->lines, (int64_t)a->lines);
    return order != 0 ? order : compare_int64(a->episode.span.begin, b->episode.span.begin);
}

/* ---- Writing an episode's texts ---- */

/* Whether two facts share a line in the episode's list of steps. Causes and downtimes get a line for each member.
 * Each kind of effect gets one line for all members. */
static bool is_same_step(const struct node *a, const struct node *b)
{
    return fact_of(a)->kind == fact_of(b)->kind &&
           (fact_of(a)->subject == fact_of(b)->subject || layer_of(a) >= LAYER_BUSY);
}

static void write_step(struct builder *builder, const struct node *worst, uint64_t subjects,
                       struct episode_step *step)
{
    const struct timed_fact *timed = worst->timed;
    const struct event *event = timed->event;

    const struct phrase phrase = phrase_of(builder, timed, subjects);

    step->text = event != NULL ? expand_sentence(builder, &phrase, fact_type(timed->fact.kind)->sentence)
                               : timed->evidence;
    step->file = event != NULL ? builder->history->writers.items[event->writer].file : "";
    step->quote = event != NULL ? event->quote : "";
    step->line = event != NULL ? event->line : 0;
}

/* Sorts an episode's steps by time. Within one second, causes come before effects. */
static int compare_steps(const void *first, const void *second)
{
    const struct episode_step *a = first, *b = second;
    if (a->span.begin / SECOND == b->span.begin / SECOND && a->is_cause != b->is_cause)
        return a->is_cause ? -1 : 1;
    return compare_int64(a->span.begin, b->span.begin);
}

/* Adds steps for unknown errors that first appear when an incident begins. If the incident's cause is known,
 * only errors from just before it are added. */
static size_t add_new_errors(struct history *history, const struct episode *episode,
                             struct episode_step *steps, size_t count)
{
    int64_t begin = episode->span.begin;
    const struct span onset = {begin - ONSET, episode->is_guess
                                                  ? min_int64(begin + ONSET, episode->span.end + SECOND)
                                                  : begin};
    size_t limit = count + NEW_ERRORS_MAX;
    for (int mild = 0; mild <= episode->is_guess; mild++) /* errors go before mere warnings */
        EACH_IN (event, history->events[EVENT_NEW_ERROR]) {
            if (count == limit || event->is_mild != mild || span_overlap(onset, span_of(event)) < 0) continue;
            bool is_noise = downtime_within(history, event->member, span_of(event), 0) >= 0 ||
                            (mild && history_is_of_start(history, event));
            for (size_t i = 0; i < count; i++) is_noise |= strcmp(steps[i].quote, event->quote) == 0;
            if (is_noise) continue;
            steps[count++] =
                (struct episode_step){span_of(event),
                                      arena_printf(history->arena, "new in the log: %s", event->quote),
                                      1,
                                      history->writers.items[event->writer].file,
                                      event->quote,
                                      .line = event->line};
        }
    return count;
}

static void write_steps(struct builder *builder, const struct draft *draft, struct episode *episode)
{
    struct episode_step steps[TIMELINE_STEPS_MAX];
    const struct node *worst[TIMELINE_STEPS_MAX];
    uint64_t subjects[TIMELINE_STEPS_MAX] = {0};
    size_t count = 0;
    for (const struct node *node = draft->first->head; node != NULL; node = node->next) {
        const struct event *event = node->timed->event;
        size_t at = 0;
        if (fact_of(node)->kind == F_LOGGED_OTHER && node->cause != NULL && episode->is_guess) continue;
        if (is_mild(node) && !is_mild(draft->lead) && episode->severity > MODEL_NOTE) continue;
        while (at < count && !is_same_step(worst[at], node)) at++;
        if (at == TIMELINE_STEPS_MAX - NEW_ERRORS_MAX) continue;
        if (at == count) {
            worst[count] = node;
            steps[count++] = (struct episode_step){.span = node->timed->span};
        }

        if (fact_of(node)->value > fact_of(worst[at])->value) worst[at] = node;
        subjects[at] |= facts_bit(fact_of(node)->subject);
        steps[at].span = span_join(steps[at].span, node->timed->span);
        steps[at].count +=
            event != NULL && (fact_type(fact_of(node)->kind)->traits & BY_LINES) != 0 ? event->count : 1;
        steps[at].is_cause |= node->cause == NULL;
    }

    for (size_t i = 0; i < count; i++) write_step(builder, worst[i], subjects[i], &steps[i]);
    if (episode->severity > MODEL_NOTE) count = add_new_errors(builder->history, episode, steps, count);
    if (count > 1) qsort(steps, count, sizeof(steps[0]), compare_steps);
    episode->steps = memcpy(arena_alloc(builder->history->arena, count * sizeof(steps[0]) + 1), steps,
                            count * sizeof(steps[0]));
    episode->step_count = count;
}

static struct episode episode_of(struct builder *builder, const struct draft *draft)
{
    struct episode episode = draft->episode;
    const struct timed_fact *timed = draft->lead->timed;
    const struct row *row = draft->lead->row, *repair = catalogue_repair(row->code);
    const struct phrase phrase =
        phrase_of(builder, timed, timed->fact.subject == FACTS_CLUSTER ? 0 : episode.members);
    episode.title = timed->title != NULL ? timed->title : expand_sentence(builder, &phrase, row->text);
    episode.cause = timed->title != NULL ? timed->cause : expand_sentence(builder, &phrase, row->cause);
    /* from LAYER_PROBE on, the cause is a quoted error */
    if (episode.is_symptom && layer_of(draft->lead) < LAYER_PROBE)
        episode.cause =
            arena_printf(builder->history->arena, "%s; nothing that was seen shows the cause", episode.cause);
    episode.is_advice_for_later = !episode.goes_on && (timed->event == NULL || timed->fact.sign != SIGN_NONE);
    char *steps = timed->title != NULL ? arena_strdup(builder->history->arena, timed->advice)
                                       : arena_printf(builder->history->arena, "%s\n%s",
                                                      expand_sentence(builder, &phrase, repair->advice),
                                                      expand_sentence(builder, &phrase, repair->more));
    phrase_fold(steps);
    episode.advice = steps;

    /* Count failures that are merely near the episode, too, because logs repeat a failure only every few
     * seconds. */
    episode.is_calm = true;
    EACH_IN (span, builder->failures)
        episode.is_calm &= span_overlap(*span, episode.span) < -DETECTION_DELAY / 2;
    EACH_OF (node, builder->nodes, builder->count)
        if (span_overlap(node->timed->span, episode.span) >= 0)
            episode.is_calm &= layer_of(node) != LAYER_FAILS && layer_of(node) != LAYER_WAITS;
    write_steps(builder, draft, &episode);
    return episode;
}

static void write_episodes(struct builder *builder, struct timeline *timeline)
{
    struct history *history = builder->history;
    struct draft *drafts = NULL;
    size_t count = 0;
    EACH_OF (node, builder->nodes, builder->count) {
        if (node->first != node) continue;
        const struct draft draft = draft_of(builder, node);
        if (span_overlap(draft.episode.span, history->wanted) < 0) continue;
        ARRAY_ADD(drafts, count, draft);
        timeline->incident_count += draft.episode.severity > MODEL_NOTE;
    }

    if (count > 1) qsort(drafts, count, sizeof(struct draft), compare_drafts);
    if (count > TIMELINE_EPISODES_MAX) {
        history_add_note(history, "%zu lesser episodes; choose a shorter span with --since and --until",
                         count - TIMELINE_EPISODES_MAX);
        count = TIMELINE_EPISODES_MAX;
    }
    struct episode *episodes = arena_alloc(history->arena, (count + 1) * sizeof(*episodes));
    for (size_t i = 0; i < count; i++) episodes[i] = episode_of(builder, &drafts[i]);
    timeline->episodes = episodes;
    timeline->episode_count = count;
    free(drafts);

    timeline->failed_for = history_unite(&builder->failures, 0);
}

const struct timeline *timeline_of(struct history *history)
{
    history_close(history);
    downtime_conclude(history);
    leaders_conclude(history);
    link_faults_conclude(history);
    warnings_conclude(history);
    EACH_IN (timed, history->facts) coverage_qualify_fact(history, timed);
    SORT_BY_SPAN(history->facts);
    drop_contradicted(history);

    struct builder builder = {.history = history,
                              .scratch = arena_new_sized(1 << 16),
                              .count = history->facts.count};
    builder.nodes = mem_zalloc(builder.count + 1, sizeof(struct node));
    for (size_t i = 0; i < builder.count; i++) {
        const struct timed_fact *timed = builder.nodes[i].timed = &history->facts.items[i];
        const struct phrase phrase = phrase_of(&builder, timed, 0);
        builder.nodes[i].row = timed->row != NULL ? timed->row : judge_best_row(phrase.facts, phrase.key);
    }
    find_causes(&builder);
    find_episodes(&builder);

    struct timeline *timeline = &history->timeline;
    write_episodes(&builder, timeline);
    coverage_describe(history, timeline);
    free(builder.nodes);
    free(builder.failures.items);
    arena_free(builder.scratch);
    return timeline;
}
