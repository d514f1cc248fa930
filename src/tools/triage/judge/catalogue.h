/* catalogue: every cause that triage can name. A new finding on known facts is one row of catalogue.def.
 *
 * A row applies to a subject that has all the facts it needs, and none of those against it. The first fact that it
 * needs is its lead, which must be the subject's own; the others may be the cluster's. Rows with one lead are rival
 * readings of it, and the likeliest wins. The order of the rows means nothing. */
#ifndef TOOLS_TRIAGE_JUDGE_CATALOGUE_H
#define TOOLS_TRIAGE_JUDGE_CATALOGUE_H

#include "tools/triage/facts/facts.h"

enum { ROW_NEEDS_MAX = 3, ROW_UNLESS_MAX = 3, ROW_SHOWS_MAX = 7 };

#define LAYER(name) (1U << LAYER_##name)

/* The next command. */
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
    GUESS = 1 << 0,  /* its cause is only the candidates, and its advice tells them apart */
    APART = 1 << 1,  /* each member gets a finding of its own; otherwise those that are alike share one */
    COVERS = 1 << 2, /* it explains for the `others` of its lead what it does for its subject */
};

struct row {
    const char *code; /* "member-down.killed"; stable. The part before the dot is the finding's id */
    enum model_severity severity;        /* the degree of its lead is added */
    Cetcdpb__Resource resource;          /* unless the sign of its key fact names one */
    enum fact_kind needs[ROW_NEEDS_MAX]; /* the last is its key fact, which the placeholders are about */
    enum fact_kind unless[ROW_UNLESS_MAX];
    enum fact_kind shows[ROW_SHOWS_MAX]; /* further evidence, if it is there */
    int odds;                            /* among rivals the highest wins, and then the one that needs more */
    unsigned explains;                   /* a set of layers, all later than that of its lead */
    enum sign provokes; /* a client's load explains only this refusal of calls, and overload */
    unsigned traits;
    /* Sentences with the placeholders of phrase.h. */
    const char *text, *cause, *advice;
    unsigned effects; /* of the advice; if that is a sign's remedy, those of the sign are added */
    enum next next;
    const char *check;         /* how to see that it worked; NULL: the finding disappears */
    const char *brief, *state; /* as in struct model_finding */
};

size_t catalogue_size(void);
const struct row *catalogue_row(size_t index) __attribute__((returns_nonnull));
/* The code must be that of a row. */
const struct row *catalogue_find(const char *code) __attribute__((returns_nonnull));
const struct next_entry *catalogue_next(enum next next) __attribute__((returns_nonnull));
/* The length of the id in a code. */
int catalogue_id_size(const char *code);

#endif
