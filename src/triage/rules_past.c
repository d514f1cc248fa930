/* The rule about calls that were slow before the tool came, or are only now and then. A look of a few seconds misses
 * them, but our members remember them. Whatever a member has noted at the same times, and for about as long, is taken
 * for the cause. Times are in seconds, and ages count back from the last refresh. */
#include "base/duration.h"
#include "triage/rules.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define WINDOW      300
#define APART       1 /* less than this between two slow calls makes them one spell */
#define FELT        1 /* a single wait of this length is worth a note */
#define LASTING     5 /* a spell of this length is as bad as many */
#define AFTER_START 5 /* of any member; spells until then may be those of a planned restart */

enum { SPELLS_MAX = 256, SPELLS_MANY = 3, SPELLS_SHOWN = 3 };

/* A time in which clients had to wait. */
struct spell {
    double began, ended; /* ages */
    double longest;
    uint64_t members; /* bit i: at model->members[i] */
};

struct spells {
    struct spell list[SPELLS_MAX]; /* newest first */
    size_t count;
};

static struct spell spell_of(const struct model *model, size_t member, const Cetcdpb__Occurrence *occurrence)
{
    double ended = (double)(model->now - model->members[member]->reported) / 1e9 + occurrence->age / 1e3;
    return (struct spell){ended + fmax(occurrence->span, occurrence->took) / 1e3, ended,
                          occurrence->took / 1e3, UINT64_C(1) << member};
}

static void add_spell(struct spells *spells, struct spell spell)
{
    if (spell.ended < WINDOW && spells->count < SPELLS_MAX) spells->list[spells->count++] = spell;
}

static void join(struct spell *newer, const struct spell *older)
{
    newer->began = fmax(newer->began, older->began);
    newer->longest = fmax(newer->longest, older->longest);
    newer->members |= older->members;
}

static int compare_ends(const void *a, const void *b)
{
    double first = ((const struct spell *)a)->ended, second = ((const struct spell *)b)->ended;
    return (first > second) - (first < second);
}

static void find_spells(const struct model *model, struct spells *spells)
{
    size_t kept = 0;
    spells->count = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const Cetcdpb__Report *report = model->members[i]->report;
        if (report == NULL || model->members[i]->is_learner) continue;
        for (size_t k = 0; k < report->n_slow_calls; k++)
            add_spell(spells, spell_of(model, i, report->slow_calls[k]));
    }
    qsort(spells->list, spells->count, sizeof(spells->list[0]), compare_ends);
    for (size_t i = 0; i < spells->count; i++) {
        if (kept > 0 && spells->list[i].ended < spells->list[kept - 1].began + APART)
            join(&spells->list[kept - 1], &spells->list[i]);
        else
            spells->list[kept++] = spells->list[i];
    }
    spells->count = kept;
}

static void keep_felt(struct spells *spells)
{
    size_t kept = 0;
    for (size_t i = 0; i < spells->count; i++)
        if (spells->list[i].longest >= FELT) spells->list[kept++] = spells->list[i];
    spells->count = kept;
}

/* It is over once the next spell is long overdue. */
static bool goes_on(const struct model *model, const struct spells *spells)
{
    const struct spell *last = &spells->list[0], *third = &spells->list[SPELLS_MANY - 1];
    double settled = INFINITY;
    for (size_t i = 0; i < model->member_count; i++)
        settled = fmin(settled, model_uptime(model, model->members[i]) - AFTER_START);
    if (fmin(last->began, settled) - last->ended >= LASTING + last->longest &&
        last->ended < APART + last->longest)
        return true;
    return spells->count >= SPELLS_MANY && third->ended < settled &&
           last->ended < third->ended - last->began + last->longest;
}

/* ---- What happened at the same times ---- */

/* The first that fits counts: a process that stands still also has slow syncs and requests. */
static const struct sign {
    const char *message; /* a part of it; NULL: the member's stalls */
    Cetcdpb__Resource resource;
    const char *what, *candidates, *advice;
} signs[] = {
    {NULL, RESOURCE(PROCESSOR), "stood still",
     "a CPU limit, a busy host, paging, something that pauses the process or its machine",
     "on its host, look for what ran at those times (cron, backups, snapshots of the machine), and at "
     "nr_throttled in its control group's cpu.stat"},
    {"slow fdatasync", RESOURCE(DISK), "waited for its disk",
     "another program that writes much, a snapshot that freezes the volume, throttling, a failing disk",
     "on its host, look at dmesg and for what ran at those times (cron, backups, fstrim); leave iostat -xt 1 "
     "running"},
    {"apply request took too long", RESOURCE(UNSPECIFIED), "worked on a slow request",
     "a client that reads, sorts or deletes very many keys at once, a database that is not in memory",
     "`slowlog` names the requests and their clients"},
};

static bool accounts_for(const struct model *model, size_t member, Cetcdpb__Occurrence *const *recent,
                         size_t count, const struct spell *spell)
{
    for (size_t i = 0; i < count; i++) {
        const struct spell noted = spell_of(model, member, recent[i]);
        if (fmin(noted.began, spell->began) - fmax(noted.ended, spell->ended) >= spell->longest / 2)
            return true;
    }
    return false;
}

static bool shows_sign(const struct model *model, size_t member, const struct sign *sign,
                       const struct spell *spell)
{
    const Cetcdpb__Report *report = model->members[member]->report;
    if (report == NULL) return false;
    if (sign->message == NULL) return accounts_for(model, member, report->stalls, report->n_stalls, spell);
    for (size_t i = 0; i < report->n_conditions; i++) {
        const Cetcdpb__Condition *condition = report->conditions[i];
        if (strstr(condition->message, sign->message) != NULL &&
            accounts_for(model, member, condition->recent, condition->n_recent, spell))
            return true;
    }
    return false;
}

/* Returns whether any member has shown the sign in most of the spells that the finding lists. */
static bool say_sign(const struct model *model, struct model_finding *finding, const struct sign *sign,
                     const struct spell *shown, size_t count)
{
    struct triage_names names = {.count = 0};
    for (size_t i = 0; i < model->member_count; i++) {
        size_t fitting = 0;
        for (size_t k = 0; k < count; k++) fitting += shows_sign(model, i, sign, &shown[k]);
        if (2 * fitting <= count) continue;
        triage_name(&names, model->members[i]);
        finding->member = names.count == 1 ? model->members[i]->serial : 0;
    }
    if (names.count == 0) return false;
    finding->resource = sign->resource;
    SAY(finding, cause, "%s%s %s meanwhile; candidates: %s", names.count > 1 ? "each of " : "", names.text,
        sign->what, sign->candidates);
    SAY(finding, advice, "%s", sign->advice);
    return true;
}

/* ---- The finding ---- */

static bool is_told(const struct triage *triage)
{
    for (const struct model_finding *found = triage->found; found < triage->found + triage->count; found++)
        if (found->severity >= MODEL_WARNING && !found->only_refuses &&
            (found->explains_symptoms || found->can_explain))
            return true;
    return false;
}

void rule_slow_spells(struct triage *triage)
{
    const struct model *model = triage->model;
    struct spells spells;
    find_spells(model, &spells);
    if (spells.count == 0 || is_told(triage)) return;
    bool is_current = goes_on(model, &spells);
    if (!is_current) keep_felt(&spells);
    if (spells.count == 0) return;
    size_t shown = spells.count < SPELLS_SHOWN ? spells.count : SPELLS_SHOWN;
    struct spell all = spells.list[0];
    for (size_t i = 1; i < shown; i++) join(&all, &spells.list[i]);
    struct model_finding *finding =
        triage_add(triage, is_current ? MODEL_WARNING : MODEL_NOTE, 0, "%s at %s %s up to %s, last %s ago",
                   is_current ? "now and then, calls" : "calls", triage_names_of(model, all.members).text,
                   is_current ? "take" : "have taken", units_seconds(all.longest).text,
                   triage_age(all.ended).text);
    finding->is_intermittent = is_current;
    if (__builtin_popcountll(all.members) == 1)
        finding->member = model->members[__builtin_ctzll(all.members)]->serial;
    for (const struct spell *spell = spells.list; spell < spells.list + shown; spell++)
        triage_show(finding, "from %s for %s: up to %s at %s",
                    units_clock(model->wall - (int64_t)(spell->began * SECOND)).text,
                    units_seconds(spell->began - spell->ended).text, units_seconds(spell->longest).text,
                    triage_names_of(model, spell->members).text);
    if (spells.count > shown)
        triage_show(finding, "at least %zu times in %s", spells.count,
                    triage_age(spells.list[spells.count - 1].began).text);
    triage_command(triage, finding, "slowlog");
    SAY(finding, check, "no such time is added; this finding disappears five minutes after the last one");
    for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
        if (say_sign(model, finding, &signs[i], spells.list, shown)) return;
    triage_say_error(finding, "cause not identified",
                     "an election or a restart, the network between members, slow syncs, a burst of "
                     "requests, large requests on a slow link");
    SAY(finding, advice,
        "`slowlog` shows in which step the calls have waited; read the members' logs of those times. An "
        "etcdtop that stays open sees more of the next time");
}
