#include "tools/triage/judge/catalogue.h"

#include "base/array.h"

#include <assert.h>
#include <string.h>

#define NOTE           MODEL_NOTE
#define WARNING        MODEL_WARNING
#define CRITICAL       MODEL_ALERT
#define RESOURCE(name) CETCDPB__RESOURCE__##name

/* What a cause can lead to, for `explains`. Each set includes the one before it. */
#define FAILED_CALLS (LAYER(VICTIMS) | LAYER(FAILS) | LAYER(PROBE))
#define SLOW_CALLS                                                                                           \
    (FAILED_CALLS | LAYER(ELECTIONS) | LAYER(LAG) | LAYER(SHARED) | LAYER(WAITS) | LAYER(PAST) | LAYER(HINT))
#define BUSY_MEMBER   (SLOW_CALLS | LAYER(BUSY))
#define SILENT_MEMBER (BUSY_MEMBER | LAYER(SILENCE) | LAYER(LOGGED))
#define ABSENT_MEMBER (SILENT_MEMBER | LAYER(DOWN) | LAYER(PATH) | LAYER(JOINING))
#define BROKEN_LINKS  (ABSENT_MEMBER | LAYER(LINK))
#define DEAD_MEMBER                                                                                          \
    (BROKEN_LINKS | LAYER(HOST) | LAYER(PEERS) | LAYER(STORAGE) | LAYER(DISK) | LAYER(PROCESSOR) |           \
     LAYER(RUNS))

/* The `check` of a fault that comes and goes (recurrence.h). */
#define NOT_AGAIN "it stops happening; this finding then stays for up to three more minutes"

static const struct row rows[] = {
#include "tools/triage/catalogue/access.def"
#include "tools/triage/catalogue/backups.def"
#include "tools/triage/catalogue/certificates.def"
#include "tools/triage/catalogue/clients.def"
#include "tools/triage/catalogue/data.def"
#include "tools/triage/catalogue/disk.def"
#include "tools/triage/catalogue/endpoints.def"
#include "tools/triage/catalogue/host.def"
#include "tools/triage/catalogue/members.def"
#include "tools/triage/catalogue/network.def"
#include "tools/triage/catalogue/process.def"
#include "tools/triage/catalogue/quorum.def"
#include "tools/triage/catalogue/settings.def"
#include "tools/triage/catalogue/space.def"
#include "tools/triage/catalogue/split.def"
#include "tools/triage/catalogue/symptoms.def"
/* The findings about the past come last. */
#include "tools/triage/catalogue/past.def"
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

const struct row *catalogue_repair(const char *code)
{
    size_t index = 0;
    while (catalogue_row(index)->advice == NULL || strcmp(rows[index].code, code) != 0) index++;
    return &rows[index];
}

bool catalogue_explains(const struct row *row, enum layer layer)
{
    return layer > fact_type(row->needs[0])->layer && (row->explains >> layer & 1) != 0;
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
