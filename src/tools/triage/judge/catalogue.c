#include "tools/triage/judge/catalogue.h"

#include "base/array.h"

#include <assert.h>
#include <string.h>

/* Sets of layers that a cause can explain. Each set includes the previous one. */
#define REFUSED (LAYER(VICTIMS) | LAYER(FAILS) | LAYER(PROBE))
#define SUFFERING                                                                                            \
    (REFUSED | LAYER(ELECTIONS) | LAYER(LAG) | LAYER(SHARED) | LAYER(WAITS) | LAYER(PAST) | LAYER(HINT))
#define SLOWNESS (SUFFERING | LAYER(BUSY))
#define SILENCE  (SLOWNESS | LAYER(SILENCE) | LAYER(LOGGED))
#define ABSENCE  (SILENCE | LAYER(DOWN) | LAYER(PATH) | LAYER(JOINING))
#define ILLNESS  (ABSENCE | LAYER(LINK))
#define DEATH                                                                                                \
    (ILLNESS | LAYER(HOST) | LAYER(PEERS) | LAYER(STORAGE) | LAYER(DISK) | LAYER(PROCESSOR) | LAYER(RUNS))

static const struct row rows[] = {
#define ROW(name, how_bad, about, ...)                                                                       \
    {.code = name, .severity = MODEL_##how_bad, .resource = CETCDPB__RESOURCE__##about, __VA_ARGS__},
#include "tools/triage/judge/catalogue.def"
#include "tools/triage/judge/past.def"
#undef ROW
};

static const struct next_entry nexts[NEXTS] = {
    {TO_OWN, 0, ""},
#define NEXT(name, ...) {__VA_ARGS__},
#include "tools/triage/judge/commands.def"
#undef NEXT
};

size_t catalogue_size(void)
{
    return ARRAY_COUNT(rows);
}

const struct row *catalogue_row(size_t index)
{
    assert(index < catalogue_size());
    return &rows[index];
}

const struct row *catalogue_find(const char *code)
{
    size_t index = 0;
    while (strcmp(catalogue_row(index)->code, code) != 0) index++;
    return &rows[index];
}

const struct next_entry *catalogue_next(enum next next)
{
    assert(next < NEXTS);
    return &nexts[next];
}

int catalogue_id_size(const char *code)
{
    return (int)strcspn(code, ".");
}
