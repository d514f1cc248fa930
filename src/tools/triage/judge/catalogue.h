/* catalogue: every finding that diagnose and etcdtop can report. The findings are in ../catalogue/, in files by topic,
 * one block (a row) each. CONTRIBUTING.md walks through one.
 *
 * A row is a situation, with its own facts, headline and cause. A code names a repair. All situations that need the
 * same repair have the same code, and exactly one of them states the repair: `advice`, `next`, `more` and `effects`.
 * A report has each repair once for a member, and shows the other situations that call for it as evidence.
 *
 * When it is reported. A fact (facts/facts.def) is something seen at a member or in the cluster, such as F_DISK_SLOW.
 *
 *   needs      the facts that must all hold. The first is the trouble itself; the others narrow down its cause.
 *              Findings with the same first fact stand together, and the first one that applies wins.
 *   unless     facts that rule it out.
 *   explains   the trouble that this cause can lead to, which then becomes its evidence instead of another finding.
 *              Each of these includes those before it: FAILED_CALLS, SLOW_CALLS, BUSY_MEMBER, SILENT_MEMBER,
 *              ABSENT_MEMBER, BROKEN_LINKS, DEAD_MEMBER. LAYER(name) adds one kind of trouble from facts/facts.h.
 *   explains_others   true: it also explains that trouble at the other members that the first fact names.
 *   explains_error    the error that this load makes calls fail with. No load explains other errors, except overload.
 *   per_member        true: each member gets a finding of its own. Otherwise one finding names them all.
 *
 * What the report says. judge/phrase.h lists the {placeholders}; the last fact of `needs` fills them.
 *
 *   code       the repair, such as "member-down.memory". Scripts match the part before the dot, the id, so a
 *              situation never moves to another id.
 *   severity   NOTE, WARNING or CRITICAL. The judge raises it if clients suffer.
 *   resource   what is at fault, such as RESOURCE(DISK), unless a quoted error says otherwise.
 *   text       the headline: what is wrong.
 *   brief      a few words for the top line, while the cluster's health is unknown.
 *   state      one word for the member's line, while it does not answer.
 *   shows      more facts to print as evidence, if they hold.
 *   cause      why, printed after "likely". With `is_guess` it is not established, and is printed after "maybe".
 *
 * What to do.
 *
 *   advice     one step, printed after "do": at most 25 words once the placeholders are filled. It must be safe for
 *              somebody who reads nothing else, and must end the trouble or change what the next diagnosis says.
 *              What the tool cannot see done comes with its sequel: "free space; then start it". A guess's step
 *              tells the candidates apart. A {>STEP} or {remedy} goes at its end.
 *   next       that step's command (judge/commands.def). Leave it out if the step has none.
 *   more       later steps and alternatives, with \n between them. --verbose, --explain and etcdtop's details show it.
 *   effects    what the advice takes: STOPS_MEMBER, NEEDS_QUORUM or LOSES_DATA. While that is not safe, the report
 *              advises what makes it safe instead. A {>STEP} or {remedy} brings its own effects.
 *   check      how to see that it worked, if there is more to say than that the finding disappears.
 */
#ifndef TOOLS_TRIAGE_JUDGE_CATALOGUE_H
#define TOOLS_TRIAGE_JUDGE_CATALOGUE_H

#include "tools/triage/facts/facts.h"

enum { ROW_NEEDS_MAX = 3, ROW_UNLESS_MAX = 3, ROW_SHOWS_MAX = 7 };

#define LAYER(name) (1U << LAYER_##name)

/* The layers for which the past is reconstructed from recorded events, which are exact. Findings in these
 * layers are ignored in playback, because a finding lingers for minutes after its event. */
#define LAYERS_OF_EVENTS                                                                                     \
    (LAYER(RUNS) | LAYER(JOINING) | LAYER(QUORUM) | LAYER(DOWN) | LAYER(ELECTIONS) | LAYER(PAST) |           \
     LAYER(PROBE))

/* The etcdctl command that a finding suggests running next. */
enum next {
    NEXT_NONE,
#define NEXT(name, ...) NEXT_##name,
#include "tools/triage/judge/commands.def"
#undef NEXT
    NEXTS
};

struct next_entry {
    enum next_target { TO_CLUSTER, TO_ONE, TO_SUBJECT, TO_OWN } target;
    unsigned effects;
    const char *words;
};

struct row {
    enum fact_kind needs[ROW_NEEDS_MAX], unless[ROW_UNLESS_MAX], shows[ROW_SHOWS_MAX];
    unsigned explains, effects;
    bool explains_others, per_member, is_guess;
    enum sign explains_error;
    enum model_severity severity;
    Cetcdpb__Resource resource;
    const char *code, *text, *brief, *state, *cause, *advice, *more, *check;
    enum next next;
};

size_t catalogue_size(void);
const struct row *catalogue_row(size_t index) __attribute__((returns_nonnull));
/* Returns the row that states the repair with this code, which must exist. */
const struct row *catalogue_repair(const char *code) __attribute__((returns_nonnull));
/* Whether the row's cause can lead to facts of this layer. It never leads to those of its own layer or an earlier one. */
bool catalogue_explains(const struct row *row, enum layer layer);
const struct next_entry *catalogue_next(enum next next) __attribute__((returns_nonnull));
/* Returns the length of a code's part before the dot, such as "member-down". */
int catalogue_id_size(const char *code);

#endif
