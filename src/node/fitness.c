#include "node/fitness.h"

#include <assert.h>
#include <stdatomic.h>

#define TO(state) (1U << FITNESS_##state)
#define ROW(aspect, state, vote, lead, apply, serve, donate, archive, next)                                  \
    [FITNESS_##aspect##_##state] = {FITNESS_OF_##aspect,                                                     \
                                    (vote)*MAY_VOTE | (lead)*MAY_LEAD | (apply)*MAY_APPLY |                  \
                                        (serve)*MAY_SERVE | (donate)*MAY_DONATE | (archive)*MAY_ARCHIVE,     \
                                    next}

/* doc/healing.md shows this table, and a test compares the two. */
static const struct row {
    enum fitness_aspect aspect;
    unsigned rights, next;
} table[FITNESS_STATES] = {
    /* clang-format off */
    /*                       vote lead apply serve donate archive */
    ROW(LOG,    SOUND,       1,   1,   1,    1,    1,     1,  TO(LOG_FENCING) | TO(LOG_FOREIGN)),
    ROW(LOG,    FENCING,     0,   0,   1,    1,    0,     1,  TO(LOG_ASKING) | TO(LOG_FOREIGN)),
    ROW(LOG,    ASKING,      0,   0,   1,    1,    0,     1,  TO(LOG_CATCHING_UP) | TO(LOG_FOREIGN)),
    ROW(LOG,    CATCHING_UP, 0,   0,   1,    1,    0,     1,  TO(LOG_SOUND) | TO(LOG_FENCING) | TO(LOG_ASKING) | TO(LOG_FOREIGN)),
    ROW(LOG,    FOREIGN,     0,   0,   0,    0,    0,     0,  0),

    ROW(DISK,   SOUND,       1,   1,   1,    1,    1,     1,  TO(DISK_STALLED)),
    ROW(DISK,   STALLED,     1,   0,   1,    1,    1,     1,  TO(DISK_SOUND) | TO(DISK_HUNG)),
    ROW(DISK,   HUNG,        1,   0,   1,    0,    0,     0,  TO(DISK_SOUND) | TO(DISK_STALLED)),

    ROW(FILES,  SOUND,       1,   1,   1,    1,    1,     1,  TO(FILES_GONE)),
    ROW(FILES,  GONE,        1,   0,   1,    0,    0,     1,  TO(FILES_SOUND)),

    ROW(DATA,   SOUND,       1,   1,   1,    1,    1,     1,  TO(DATA_DISPUTED) | TO(DATA_DEGRADED) | TO(DATA_DAMAGED) | TO(DATA_BROKEN) | TO(DATA_DIVERGED)),
    ROW(DATA,   DISPUTED,    1,   1,   1,    1,    0,     1,  TO(DATA_SOUND) | TO(DATA_DEGRADED) | TO(DATA_DAMAGED) | TO(DATA_BROKEN) | TO(DATA_DIVERGED)),
    ROW(DATA,   DEGRADED,    1,   1,   1,    1,    0,     1,  TO(DATA_SOUND) | TO(DATA_DAMAGED) | TO(DATA_BROKEN) | TO(DATA_DIVERGED)),
    ROW(DATA,   DAMAGED,     1,   0,   0,    0,    0,     0,  TO(DATA_SOUND) | TO(DATA_DEGRADED) | TO(DATA_BROKEN)),
    ROW(DATA,   BROKEN,      1,   0,   0,    0,    0,     0,  TO(DATA_SOUND)),
    ROW(DATA,   DIVERGED,    1,   0,   0,    0,    0,     0,  TO(DATA_SOUND)),

    ROW(REPAIR, NONE,        1,   1,   1,    1,    1,     1,  TO(REPAIR_WAITING)),
    ROW(REPAIR, WAITING,     1,   0,   0,    0,    0,     0,  TO(REPAIR_NONE) | TO(REPAIR_FEIGNING) | TO(REPAIR_RECEIVED)),
    ROW(REPAIR, FEIGNING,    1,   0,   0,    0,    0,     0,  TO(REPAIR_WAITING)),
    ROW(REPAIR, RECEIVED,    1,   0,   0,    0,    0,     0,  TO(REPAIR_NONE) | TO(REPAIR_WAITING)),
    /* clang-format on */
};

void fitness_init(struct fitness *fitness)
{
    *fitness = (struct fitness){{FITNESS_LOG_SOUND, FITNESS_DISK_SOUND, FITNESS_FILES_SOUND,
                                 FITNESS_DATA_SOUND, FITNESS_REPAIR_NONE}};
}

bool fitness_is(const struct fitness *fitness, enum fitness_state state)
{
    return fitness->of[table[state].aspect] == state;
}

bool fitness_can_enter(const struct fitness *fitness, enum fitness_state state)
{
    enum fitness_state from = fitness->of[table[state].aspect];
    /* A repair may begin only if the data are damaged or diverged, and the data may be used again only after
     * the repair has ended. */
    if (state == FITNESS_REPAIR_WAITING && fitness_cause(fitness) < NODE_DAMAGED) return false;
    bool uses_data = table[state].aspect == FITNESS_OF_DATA && (table[state].rights & MAY_APPLY) != 0;
    if (uses_data && !fitness_is(fitness, FITNESS_REPAIR_NONE)) return false;
    return from == state || (table[from].next & 1U << state) != 0;
}

void fitness_enter(struct fitness *fitness, enum fitness_state state)
{
    assert(fitness_can_enter(fitness, state));
    fitness->of[table[state].aspect] = state;
}

bool fitness_allows(const struct fitness *fitness, enum fitness_right right)
{
    unsigned rights = right;
    for (enum fitness_aspect aspect = 0; aspect < FITNESS_ASPECTS; aspect++)
        rights &= table[atomic_load(&fitness->of[aspect])].rights;
    return rights != 0;
}

enum node_fitness fitness_cause(const struct fitness *fitness)
{
    if (fitness_is(fitness, FITNESS_DATA_DAMAGED) || fitness_is(fitness, FITNESS_DATA_BROKEN))
        return NODE_DAMAGED;
    if (fitness_is(fitness, FITNESS_DATA_DIVERGED)) return NODE_DIVERGED;
    return fitness_is(fitness, FITNESS_DISK_HUNG) ? NODE_HUNG : NODE_FIT;
}

const char *node_fitness_name(enum node_fitness cause)
{
    static const char *const names[NODE_FITNESSES] = {
        [NODE_FIT] = "fit", [NODE_HUNG] = "hung", [NODE_DAMAGED] = "damaged", [NODE_DIVERGED] = "diverged"};
    return names[cause];
}
