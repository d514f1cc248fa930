/* The judgement is a depth-first search for a valid order, after Wing and Gong. It builds the order from the front, and
 * remembers its dead ends. Shortcuts keep it from trying orders that cannot differ in their result. */
#include "tui/lab/stage/call_history.h"

#include "base/array.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "base/rng.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define NEVER UINT64_MAX

enum { DEAD_ENDS_MAX = 4000 };

struct call_record {
    struct call_request call;
    char *key, *value;     /* owned copies of the strings that `call` points to */
    uint64_t began, ended; /* times on call_history.clock; `ended` is NEVER until the call succeeds */
    bool is_forgotten;
};

static bool is_read(enum call_operation operation)
{
    return operation == CALL_GET || operation == CALL_SERIALIZABLE_GET;
}

/* ---- recording ---- */

void call_history_deinit(struct call_history *history)
{
    for (size_t i = 0; i < history->count; i++) {
        free(history->records[i].key);
        free(history->records[i].value);
    }
    free(history->records);
}

static void set_value(struct call_record *record, const char *value)
{
    record->call.value = record->value = value != NULL ? mem_strdup(value) : NULL;
}

size_t call_history_begin(struct call_history *history, struct call_request call)
{
    struct call_record record = {.call = call, .began = ++history->clock, .ended = NEVER};
    record.call.key = record.key = mem_strdup(call.key);
    set_value(&record, call.operation == CALL_PUT ? call.value : NULL);

    ARRAY_ADD(history->records, history->count, record);
    return history->count - 1;
}

void call_history_end(struct call_history *history, size_t number, const char *value)
{
    struct call_record *record = &history->records[number];
    if (record->ended != NEVER) return;

    record->ended = ++history->clock;
    if (is_read(record->call.operation)) set_value(record, value);
}

const struct call_request *call_history_request(const struct call_history *history, size_t number)
{
    return &history->records[number].call;
}

void call_history_forget(struct call_history *history)
{
    for (size_t i = 0; i < history->count; i++)
        history->records[i].is_forgotten = history->records[i].ended != NEVER;
}

bool call_history_has(const struct call_history *history, size_t number)
{
    return number < history->count && !history->records[number].is_forgotten;
}

/* ---- the state of a search ---- */

/* A value of the key, and how many calls that are not yet placed in the order write or read it. */
struct value {
    char *text;        /* NULL: no such key */
    uint32_t checksum; /* the CRC of `text`, which speeds up find_value */
    size_t puts, gets;
};

struct step {
    enum call_operation operation;
    size_t value; /* a position in search.values; not set for an increment */
    uint64_t began, ended;
    uint64_t hash;
    bool is_placed;
};

struct search {
    struct step *steps; /* sorted by `began` */
    size_t count;
    struct value *values;
    size_t value_count;
    size_t *order; /* the order built so far, as positions in `steps` */
    size_t placed;
    size_t first;            /* the position of the first step that is not placed in the order yet */
    size_t gets, increments; /* how many gets and increments are not placed yet */
    uint64_t hash;           /* identifies the set of calls placed so far */
    /* states known to lead nowhere, each stored as `hash` plus the position of the key's value */
    uint64_t *dead_ends;
    size_t dead_end_count;
};

/* Returns the position of the value, and adds it if it is new. */
static size_t find_value(struct search *search, const char *text)
{
    uint32_t checksum = text != NULL ? crc32c(0, text, strlen(text)) : 0;
    for (size_t i = search->value_count; i-- > 0;) {
        if (search->values[i].checksum != checksum) continue;
        const char *known = search->values[i].text;
        if (known == NULL || text == NULL ? known == text : strcmp(known, text) == 0) return i;
    }
    ARRAY_ADD(search->values, search->value_count,
              (struct value){.text = text != NULL ? mem_strdup(text) : NULL, .checksum = checksum});
    return search->value_count - 1;
}

static size_t value_after(struct search *search, const struct step *write, size_t before)
{
    if (write->operation == CALL_PUT) return write->value;

    const char *text = search->values[before].text;
    char *sum = mem_printf("%lld", (long long)(strtoull(text != NULL ? text : "0", NULL, 10) + 1));
    size_t after = find_value(search, sum);
    free(sum);
    return after;
}

/* Updates the counts of unplaced calls and the hash. `change` is -1 when the call is placed in the order, and
 * +1 when it is taken out. */
static void update_unplaced_counts(struct search *search, const struct step *step, int change)
{
    if (step->operation == CALL_PUT) {
        search->values[step->value].puts += (size_t)change;
    } else if (step->operation == CALL_INCREMENT) {
        search->increments += (size_t)change;
    } else {
        search->values[step->value].gets += (size_t)change;
        search->gets += (size_t)change;
    }
    search->hash ^= step->hash;
}

static void place(struct search *search, size_t position)
{
    search->steps[position].is_placed = true;
    search->order[search->placed++] = position;
    update_unplaced_counts(search, &search->steps[position], -1);
    while (search->first < search->count && search->steps[search->first].is_placed) search->first++;
}

static void backtrack_to(struct search *search, size_t placed)
{
    while (search->placed > placed) {
        size_t position = search->order[--search->placed];
        struct step *step = &search->steps[position];
        search->first = MIN(search->first, position);
        step->is_placed = false;
        update_unplaced_counts(search, step, +1);
    }
}

/* ---- searching for a valid order ---- */

/* Returns how many of the first `steps` began before any unplaced call ended. Only an unplaced call among
 * those can come next in the order. */
static size_t count_eligible(const struct search *search)
{
    uint64_t first_end = NEVER;
    size_t count = search->first;
    for (; count < search->count && search->steps[count].began < first_end; count++)
        if (!search->steps[count].is_placed) first_end = MIN(first_end, search->steps[count].ended);
    return count;
}

/* Places every get that can come next and has read this value. A get changes nothing, so waiting never helps. */
static void place_gets(struct search *search, size_t value)
{
    size_t before;
    do {
        before = search->placed;
        for (size_t i = search->first, eligible = count_eligible(search); i < eligible; i++) {
            const struct step *step = &search->steps[i];
            if (!step->is_placed && is_read(step->operation) && step->value == value) place(search, i);
        }
    } while (search->placed > before);
}

/* Whether another eligible write has the same effect as the one at `position`, and ended earlier. Then it is
 * enough to try that other write. */
static bool has_more_urgent_twin(const struct search *search, size_t position, size_t eligible)
{
    const struct step *step = &search->steps[position];
    for (size_t i = search->first; i < eligible; i++) {
        const struct step *twin = &search->steps[i];
        if (twin->is_placed || twin->operation != step->operation || twin->value != step->value) continue;
        if (twin->ended < step->ended || (twin->ended == step->ended && i < position)) return true;
    }
    return false;
}

static bool is_dead_end(const struct search *search, size_t value)
{
    for (size_t i = 0; i < search->dead_end_count; i++)
        if (search->dead_ends[i] == search->hash + value) return true;
    return false;
}

/* Searches recursively for a way to complete the order, and returns whether there is one. The order so far
 * has left the key with `value`, and the next call must be a write. */
static bool complete_order(struct search *search, size_t value)
{
    if (search->gets == 0) return true;
    if (search->dead_end_count >= DEAD_ENDS_MAX || is_dead_end(search, value)) return false;

    /* Fail early if gets still need the current value and no put can write it again. Without increments,
     * nothing else can. */
    bool has_only_puts = search->increments == 0;
    if (has_only_puts && search->values[value].gets > 0 && search->values[value].puts == 0) return false;

    size_t placed = search->placed, eligible = count_eligible(search);
    for (size_t i = search->first; i < eligible; i++) {
        const struct step *step = &search->steps[i];
        if (step->is_placed || is_read(step->operation) || has_more_urgent_twin(search, i, eligible))
            continue;

        size_t after = value_after(search, step, value);
        place(search, i);
        place_gets(search, after);
        /* If this put has satisfied all gets of its value, the put and those gets can be moved to the front
         * of any valid order. So if this choice fails, all others would fail too. */
        bool is_best_start = has_only_puts && search->values[after].gets == 0;
        if (complete_order(search, after)) return true;

        backtrack_to(search, placed);
        if (is_best_start) break;
    }

    ARRAY_ADD(search->dead_ends, search->dead_end_count, search->hash + value);
    return false;
}

static void add_steps(struct search *search, const struct call_history *history, const char *key,
                      bool is_strict)
{
    struct rng rng;
    rng_init(&rng, 1);

    for (size_t i = 0; i < history->count; i++) {
        const struct call_record *record = &history->records[i];
        enum call_operation operation = record->call.operation;
        if (record->is_forgotten || strcmp(record->key, key) != 0) continue;
        if (is_read(operation) && record->ended == NEVER) continue;
        if (operation == CALL_SERIALIZABLE_GET && !is_strict) continue;

        ARRAY_ADD(search->steps, search->count,
                  (struct step){.operation = operation,
                                .value = find_value(search, record->value),
                                .began = record->began,
                                .ended = record->ended,
                                .hash = rng_next(&rng)});
        update_unplaced_counts(search, &search->steps[search->count - 1], +1);
    }
}

enum call_judgement call_history_judge(const struct call_history *history, const char *key, bool is_strict)
{
    struct search search = {.order = mem_zalloc(history->count + 1, sizeof(*search.order))};
    size_t no_key = find_value(&search, NULL);
    add_steps(&search, history, key, is_strict);
    place_gets(&search, no_key);
    bool has_order = complete_order(&search, no_key);

    for (size_t i = 0; i < search.value_count; i++) free(search.values[i].text);
    free(search.values);
    free(search.steps);
    free(search.order);
    free(search.dead_ends);

    if (has_order) return CALLS_LINEARIZABLE;
    return search.dead_end_count >= DEAD_ENDS_MAX ? CALLS_TOO_MANY_ORDERS : CALLS_NOT_LINEARIZABLE;
}
