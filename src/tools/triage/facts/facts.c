#include "tools/triage/facts/facts.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

enum { TEXT_MAX = 2 * MODEL_TEXT - 48, FIELDS = 11 };

static const struct fact_type types[FACT_KINDS] = {
    {"", LAYER_CONTEXT, "", .sentence = ""},
#define FACT(name, layer, source, unit, ...)                                                                 \
    {#name, LAYER_##layer, #source, UNIT_##unit, .traits = __VA_ARGS__},
#include "tools/triage/facts/facts.def"
#undef FACT
};

struct facts {
    struct arena *arena;
    struct fact **of[FACTS_SUBJECTS]; /* indexed by subject and kind; NULL for a subject without facts */
    uint64_t having[FACT_KINDS];
    size_t member_count;
};

const struct fact_type *fact_type(enum fact_kind kind)
{
    assert(kind < FACT_KINDS);
    return &types[kind];
}

enum fact_kind fact_kind_named(struct bytes name)
{
    for (enum fact_kind kind = F_NONE + 1; kind < FACT_KINDS && name.size > 0; kind++)
        if (types[kind].name[0] == (char)name.data[0] &&
            bytes_equal(name, bytes_from_string(types[kind].name)))
            return kind;
    return F_NONE;
}

enum standing fact_standing(enum fact_kind kind)
{
    unsigned traits = fact_type(kind)->traits;
    if ((traits & FORECAST) != 0) return STANDING_FORECAST;
    if ((traits & INFERRED) != 0) return STANDING_INFERRED;
    return (traits & RECORDED) != 0 ? STANDING_RECORDED : STANDING_MEASURED;
}

bool fact_contradicts(const struct fact *seen, const struct fact *claim)
{
    const struct fact_type *type = fact_type(claim->kind);
    bool is_there = seen->subject == claim->subject || seen->subject == FACTS_CLUSTER ||
                    ((type->traits & IN_TRANSIT) != 0 && claim->others == facts_bit(seen->subject));
    for (size_t i = 0; is_there && i < FACT_AGAINST_MAX; i++)
        if (type->against[i] == seen->kind) return true;
    return false;
}

struct facts *facts_new(struct arena *arena)
{
    struct facts *facts = arena_zalloc(arena, sizeof(*facts));
    facts->arena = arena;
    return facts;
}

static size_t character_start(const char *text, size_t at)
{
    while (at > 0 && ((uint8_t)text[at] & 0xc0) == 0x80) at--;
    return at;
}

/* Returns the length at which to cut a long text: after the last sentence that fits in TEXT_MAX. Returns the full
 * length if that cut would keep less than half of TEXT_MAX. */
static size_t size_to_keep(const char *text)
{
    size_t size = strlen(text);
    for (size_t end = TEXT_MAX; size > TEXT_MAX && end > TEXT_MAX / 2; end--)
        if (text[end - 1] == '.' && text[end] == ' ' && isupper((uint8_t)text[end + 1])) return end - 1;
    return size;
}

/* Copies a text as one line. A long sentence loses its middle, because a chain of errors ends with its cause. */
static const char *copy_line(struct arena *arena, const char *text)
{
    if (text == NULL || text[0] == 0) return "";
    size_t size = size_to_keep(text);
    char *copy = size <= TEXT_MAX
                     ? arena_string(arena, bytes_of(text, size))
                     : arena_printf(arena, "%.*s ... %.*s", (int)character_start(text, TEXT_MAX / 2), text,
                                    TEXT_MAX / 2 - 5, text + character_start(text, size - TEXT_MAX / 2 + 8));
    for (char *at = copy; *at != 0; at++)
        if ((uint8_t)*at < ' ' || *at == 0x7f) *at = ' ';
    return copy;
}

struct fact *facts_add(struct facts *facts, struct fact fact)
{
    assert(fact.subject < FACTS_SUBJECTS && fact.kind > F_NONE && fact.kind < FACT_KINDS);
    if ((types[fact.kind].traits & OF_CLUSTER) != 0) fact.subject = FACTS_CLUSTER;
    if (facts->of[fact.subject] == NULL)
        facts->of[fact.subject] = arena_zalloc(facts->arena, FACT_KINDS * sizeof(struct fact *));
    struct fact *stored = arena_alloc(facts->arena, sizeof(*stored));
    *stored = fact;
    stored->age = fmin(fmax(fact.age, 0), 1e9);
    stored->text = copy_line(facts->arena, fact.text);
    stored->client = (struct fact_client){copy_line(facts->arena, fact.client.name),
                                          copy_line(facts->arena, fact.client.id),
                                          copy_line(facts->arena, fact.client.requests)};
    facts->of[fact.subject][fact.kind] = stored;
    facts->having[fact.kind] |= facts_bit(fact.subject);
    if (fact.subject < FACTS_CLUSTER && fact.subject >= facts->member_count)
        facts->member_count = fact.subject + 1;
    return stored;
}

static bool is_contradicted(const struct facts *facts, const struct fact *claim)
{
    for (size_t i = 0; i < FACT_AGAINST_MAX; i++)
        for (size_t subject = 0; subject < FACTS_SUBJECTS; subject++) {
            const struct fact *seen = facts_own(facts, subject, types[claim->kind].against[i]);
            if (seen != NULL && fact_contradicts(seen, claim)) return true;
        }
    return false;
}

void facts_drop_contradicted(struct facts *facts)
{
    for (enum fact_kind kind = F_NONE + 1; kind < FACT_KINDS; kind++)
        for (size_t subject = 0; types[kind].against[0] != F_NONE && subject < FACTS_SUBJECTS; subject++) {
            const struct fact *claim = facts_own(facts, subject, kind);
            if (claim == NULL || !is_contradicted(facts, claim)) continue;
            facts->of[subject][kind] = NULL;
            facts->having[kind] &= ~facts_bit(subject);
        }
}

const struct fact *facts_own(const struct facts *facts, size_t subject, enum fact_kind kind)
{
    return facts->of[subject] == NULL ? NULL : facts->of[subject][kind];
}

const struct fact *facts_get(const struct facts *facts, size_t subject, enum fact_kind kind)
{
    const struct fact *own = facts_own(facts, subject, kind);
    return own != NULL ? own : facts_own(facts, FACTS_CLUSTER, kind);
}

uint64_t facts_having(const struct facts *facts, enum fact_kind kind)
{
    return facts->having[kind];
}

size_t facts_member_count(const struct facts *facts)
{
    return facts->member_count;
}

/* ---- Writing and parsing facts as text ---- */

void facts_write(const struct facts *facts, struct buf *out)
{
    for (size_t subject = 0; subject < FACTS_SUBJECTS; subject++)
        for (enum fact_kind kind = F_NONE + 1; kind < FACT_KINDS; kind++) {
            const struct fact *fact = facts_own(facts, subject, kind);
            if (fact == NULL) continue;
            if (subject == FACTS_CLUSTER)
                buf_append_byte(out, '*');
            else
                buf_printf(out, "%zu", subject);
            buf_printf(out, "\t%s\t%.15g\t%s\t%" PRIx64 "\t%d\t%.0f\t%s", types[kind].name, fact->value,
                       sign_entry(fact->sign)->name, fact->others, fact->degree, fact->age, fact->text);
            if (fact->client.name[0] != 0)
                buf_printf(out, "\t%s\t%s\t%s", fact->client.name, fact->client.id, fact->client.requests);
            buf_append_byte(out, '\n');
        }
}

static void read_line(struct facts *facts, char *line, size_t subject)
{
    const char *fields[FIELDS];
    for (size_t i = 0; i < FIELDS; i++) fields[i] = line == NULL ? "" : strsep(&line, "\t");
    if (subject == FACTS_SUBJECTS)
        subject = fields[0][0] == '*' ? FACTS_CLUSTER : strtoul(fields[0], NULL, 10);
    long degree = strtol(fields[5], NULL, 10);
    const struct fact fact = {.kind = fact_kind_named(bytes_from_string(fields[1])),
                              .subject = subject,
                              .value = strtod(fields[2], NULL),
                              .sign = sign_named(fields[3]),
                              .others = strtoull(fields[4], NULL, 16),
                              .degree = (degree > 0) - (degree < 0),
                              .age = strtod(fields[6], NULL),
                              .text = fields[7],
                              .client = {fields[8], fields[9], fields[10]}};
    if (fact.kind != F_NONE && subject < FACTS_SUBJECTS) facts_add(facts, fact);
}

void facts_read(struct facts *facts, struct bytes text, size_t subject)
{
    for (char *rest = arena_string(facts->arena, text); rest != NULL;)
        read_line(facts, strsep(&rest, "\n"), subject);
}
