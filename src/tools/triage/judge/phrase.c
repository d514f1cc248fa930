#include "tools/triage/judge/phrase.h"

#include "base/array.h"
#include "tools/triage/each.h"
#include "tools/triage/units.h"

#include <assert.h>
#include <math.h>
#include <string.h>

struct writer {
    const struct phrase *phrase;
    struct buf text;
    bool has_gap, has_odd_word;
    unsigned effects;
};

static const struct step {
    const char *name;
    unsigned effects;
    const char *sentence;
    enum fact_kind needs[2];
} steps[] = {
#define STEP(name, effects, sentence, ...) {">" #name, effects, sentence, {__VA_ARGS__}},
#include "tools/triage/judge/steps.def"
};

static void expand(struct writer *writer, const char *sentence);

bool phrase_is_word(const char *text)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/.:_-[]@,+=%";
    return text[0] != 0 && text[0] != '-' && text[strspn(text, plain)] == 0;
}

static void append_names(struct buf *out, const struct facts *facts, uint64_t members)
{
    const char *separator = "";
    EACH_BIT (member, members & facts_having(facts, F_NAME)) {
        buf_printf(out, "%s%s", separator, facts_own(facts, member, F_NAME)->text);
        separator = ", ";
    }
}

static struct unit_text number_of(const struct fact *fact)
{
    enum fact_unit unit = fact_type(fact->kind)->unit;
    double value = fact->value;
    if (!(fabs(value) < 1e18)) return (struct unit_text){"?"};
    switch (unit) {
    case UNIT_EXACT:
        return units_grouped((int64_t)value);
    case UNIT_BYTES:
        return units_bytes(value);
    case UNIT_SECONDS:
        return units_seconds(value);
    case UNIT_AGE:
        return units_age((int64_t)(fmax(0, fmin(value, 1e9)) * 1e9));
    case UNIT_SHARE:
        return units_percent(value);
    default:
        return value == floor(value) ? units_whole(value) : units_count(value);
    }
}

static bool name_is(struct bytes name, const char *word)
{
    return bytes_equal(name, bytes_from_string(word));
}

static void append_for_manual(struct buf *out, struct bytes name)
{
    if (name_is(name, "meaning") || name_is(name, "remedy"))
        buf_append_string(out, name_is(name, "meaning") ? "WHAT THE ERROR MEANS" : "ITS REMEDY");
    else if (name_is(name, "host"))
        buf_append_string(out, "its host");
    else if (name_is(name, "who") || name_is(name, "HOST_NAME"))
        buf_append_string(out, "NAME");
    else
        buf_append_string(out, name_is(name, "n") || name.data[0] == '#' ? "N"
                               : name_is(name, "names") || name_is(name, "others") || name.data[0] == '@'
                                   ? "NAMES"
                                   : "...");
}

static void append_value(struct buf *out, const struct phrase *phrase, struct bytes name)
{
    const struct fact *fact = name_is(name, "others") && phrase->lead != NULL ? phrase->lead : phrase->key;
    bool is_shared = mask_count(phrase->subjects) > 1;
    uint8_t part = name_is(name, "n") ? '#' : name_is(name, "others") ? '@' : name.data[0];

    if (name_is(name, "who") || name_is(name, "names")) {
        buf_append_string(out, phrase->subject == FACTS_CLUSTER    ? "a member"
                               : is_shared && name_is(name, "who") ? "each of "
                                                                   : "");
        append_names(out, phrase->facts, phrase->subjects | facts_bit(phrase->subject));
        return;
    }
    if (name_is(name, "host")) {
        const char *of_members = is_shared ? "their hosts" : "its host";
        buf_append_string(out, phrase->subject == FACTS_CLUSTER ? "the members' hosts" : of_members);
        return;
    }
    if (name_is(name, "meaning") || name_is(name, "client")) {
        const char *text = name_is(name, "meaning") ? sign_entry(fact->sign)->meaning : phrase->client;
        buf_append_string(out, text == NULL ? "" : text);
        return;
    }

    if (!name_is(name, "n") && !name_is(name, "others") && !name_is(name, "text")) {
        size_t skipped = part == '#' || part == '@';
        enum fact_kind kind = fact_kind_named(bytes_skip(name, skipped));
        assert(kind != F_NONE);
        fact = facts_get(phrase->facts, phrase->subject, kind);
    }
    if (fact == NULL) return;

    if (part == '#')
        buf_append_string(out, number_of(fact).text);
    else if (part == '@' && (fact->others & phrase->subjects) != 0 && is_shared)
        buf_append_string(out, "the others");
    else if (part == '@')
        append_names(out, phrase->facts, fact->others);
    else
        buf_append_string(out, fact->text);
}

static bool holds(const struct phrase *phrase, enum fact_kind kind)
{
    if (kind == F_NONE || phrase->key == NULL) return kind == F_NONE;
    if (kind == F_ORIGINAL) return facts_having(phrase->facts, kind) != 0;
    return facts_get(phrase->facts, phrase->subject, kind) != NULL;
}

/* Returns the step of this name that fits the facts. A sign's remedy is a step, too. Without one, `sentence` is NULL. */
static struct step find_step(const struct phrase *phrase, struct bytes name)
{
    for (const struct step *step = steps; name.data[0] == '>' && step < steps + ARRAY_COUNT(steps); step++)
        if (name_is(name, step->name) && holds(phrase, step->needs[0]) && holds(phrase, step->needs[1]))
            return *step;
    if (!name_is(name, "remedy") || phrase->key == NULL)
        return (struct step){.sentence = name.data[0] == '>' ? "" : NULL};
    const struct sign_entry *sign = sign_entry(phrase->key->sign);
    return (struct step){.effects = sign->effects, .sentence = sign->remedy};
}

/* Expands one placeholder. `at` follows its opening brace, and the closing brace is returned. */
static const char *append_placeholder(struct writer *writer, const char *at)
{
    struct buf *text = &writer->text;
    const char *end = strchr(at, '}');
    assert(end != NULL);
    bool must_be_word = *at == '$';
    at += must_be_word;
    struct bytes name = bytes_of(at, strcspn(at, "|}"));
    size_t start = text->size;
    bool has_default = at[name.size] == '|';
    const struct step step = find_step(writer->phrase, name);
    writer->effects |= step.effects;
    if (step.sentence != NULL)
        expand(writer, step.sentence);
    else if (writer->phrase->key != NULL)
        append_value(text, writer->phrase, name);
    else if (!has_default)
        append_for_manual(text, name);
    if (must_be_word && !phrase_is_word(buf_string(text) + start)) text->size = start;
    if (text->size == start && has_default)
        buf_append(text, at + name.size + 1, (size_t)(end - at) - name.size - 1);
    writer->has_gap |= text->size == start;
    writer->has_odd_word |= !phrase_is_word(buf_string(text) + start);
    return end;
}

static void expand(struct writer *writer, const char *sentence)
{
    size_t optional = 0;
    for (const char *at = sentence; *at != 0; at++) {
        size_t plain = strcspn(at, "{[]");
        buf_append(&writer->text, at, plain);
        at += plain;
        if (*at == 0) break;
        if (*at == '{') {
            at = append_placeholder(writer, at + 1);
        } else if (*at == '[') {
            optional = writer->text.size;
            writer->has_gap = false;
        } else if (writer->has_gap) {
            writer->text.size = optional;
            writer->has_gap = false;
        }
    }
}

unsigned phrase_write(char *out, size_t size, const struct phrase *phrase, const char *sentence)
{
    struct writer writer = {.phrase = phrase};
    expand(&writer, sentence != NULL ? sentence : "");
    if (writer.text.size >= size) {
        writer.text.size = size - sizeof("...");
        while (writer.text.size > 0 && (writer.text.data[writer.text.size] & 0xc0) == 0x80)
            writer.text.size--;
        buf_append_string(&writer.text, "...");
    }
    memcpy(out, buf_string(&writer.text), writer.text.size + 1);
    buf_deinit(&writer.text);
    return writer.effects;
}

void phrase_fold(char *advice)
{
    char *out = advice;
    size_t words = 0; /* words on the current output line */
    for (const char *at = advice; *at != 0;) {
        size_t gap = strspn(at, "\t\n ");
        bool may_join = gap == 2 && at[0] == '\t' && at[1] == ' ';
        at += gap;
        size_t size = strcspn(at, "\t\n"), added = 1;
        for (size_t i = 0; i < size; i++) added += at[i] == ' ';
        bool joins = may_join && words + added <= PHRASE_STEP_WORDS;
        if (out > advice && size > 0) out = mempcpy(out, joins ? "; " : "\n", joins ? 2 : 1);
        out = (char *)memmove(out, at, size) + size;
        at += size;
        words = joins ? words + added : added;
    }
    *out = 0;
}

void phrase_write_command(char *out, size_t size, const struct phrase *phrase, const char *words)
{
    struct writer writer = {.phrase = phrase};
    expand(&writer, words);
    if (writer.has_odd_word || writer.text.size >= size) buf_clear(&writer.text);
    memcpy(out, buf_string(&writer.text), writer.text.size + 1);
    buf_deinit(&writer.text);
}

void phrase_write_fact(char *out, size_t size, const struct facts *facts, const struct fact *fact)
{
    phrase_write(out, size, &(struct phrase){.facts = facts, .subject = fact->subject, .key = fact},
                 fact_type(fact->kind)->sentence);
}
