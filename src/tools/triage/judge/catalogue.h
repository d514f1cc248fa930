/* catalogue: the table of all causes that triage can name. A new finding on known facts is one row of catalogue.def.
 *
 * A row applies to a subject (a member or the cluster) that has all facts in `needs` and none in `unless`. The first
 * needed fact is the row's lead, which must be the subject's own; the others may be the cluster's. Rows with the
 * same lead compete, and the likeliest wins. The order of the rows means nothing.
 */
#ifndef TOOLS_TRIAGE_JUDGE_CATALOGUE_H
#define TOOLS_TRIAGE_JUDGE_CATALOGUE_H

#include "tools/triage/facts/facts.h"

enum { ROW_NEEDS_MAX = 3, ROW_UNLESS_MAX = 3, ROW_SHOWS_MAX = 7 };

#define LAYER(name) (1U << LAYER_##name)

/* The etcdctl command that a finding suggests running next. */
enum next {
    NEXT_NONE,
#define NEXT(name, ...) NEXT_##name,
#include "tools/triage/judge/commands.def"
#undef NEXT
    NEXTS
};

struct next_entry {
    enum next_target { TO_CLUSTER, TO_ONE, TO_SUBJECT, TO_EACH, TO_OWN } target;
    unsigned effects;
    const char *words;
};

enum row_trait {
    GUESS = 1 << 0,  /* the cause only lists candidates, and the advice tells them apart */
    APART = 1 << 1,  /* one finding per member; otherwise similar findings are merged */
    COVERS = 1 << 2, /* the row also explains symptoms at the `others` of its lead fact */
};

struct row {
    const char *code; /* "member-down.killed"; stable. The part before the dot is the finding's id */
    enum model_severity severity;        /* the lead fact's degree is added to this */
    Cetcdpb__Resource resource;          /* overridden if the key fact's sign names a resource */
    enum fact_kind needs[ROW_NEEDS_MAX]; /* required facts; the last, the key fact, fills the texts */
    enum fact_kind unless[ROW_UNLESS_MAX];
    enum fact_kind shows[ROW_SHOWS_MAX]; /* optional facts, shown as further evidence */
    int odds;           /* among competing rows the highest wins, then the one that needs more facts */
    unsigned explains;  /* the layers that this cause explains; all come after the lead fact's layer */
    enum sign provokes; /* the only refusal, besides overload, that this client load explains */
    unsigned traits;
    /* Sentences with the placeholders of phrase.h. */
    const char *text, *cause, *advice;
    unsigned effects; /* the advice's effects; {remedy} adds those of its sign */
    enum next next;
    const char *check;         /* how to see that the advice worked; NULL: the finding disappears */
    const char *brief, *state; /* as in struct model_finding */
};

size_t catalogue_size(void);
const struct row *catalogue_row(size_t index) __attribute__((returns_nonnull));
/* Returns the row with this code, which must exist. */
const struct row *catalogue_find(const char *code) __attribute__((returns_nonnull));
const struct next_entry *catalogue_next(enum next next) __attribute__((returns_nonnull));
/* Returns the length of a code's part before the dot, such as "member-down". */
int catalogue_id_size(const char *code);

#endif
