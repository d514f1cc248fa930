#include "tools/triage/report/manual.h"

#include "base/array.h"
#include "tools/triage/judge/catalogue.h"
#include "tools/triage/judge/phrase.h"
#include "tools/triage/report/lines.h"

#include <string.h>

static void say(struct buf *out, const char *sentence)
{
    char line[MODEL_TEXT * 4];
    phrase_write(line, sizeof(line), &(struct phrase){.key = NULL}, sentence);
    buf_append_string(out, line);
}

/* Appends a labelled sentence from the catalogue, or nothing if it is NULL. Returns the effects of the
 * sentence's steps. */
static unsigned say_part(struct buf *out, const char *label, const char *sentence)
{
    char text[MODEL_TEXT * 10];
    unsigned effects = phrase_write(text, sizeof(text), &(struct phrase){.key = NULL}, sentence);
    phrase_fold(text);
    lines_add_part(out, label, text);
    return effects;
}

static void say_facts(struct buf *out, const char *label, const enum fact_kind *kinds, size_t count)
{
    for (size_t i = 0; i < count && kinds[i] != F_NONE; i++) {
        const struct fact_type *type = fact_type(kinds[i]);
        buf_printf(out, LINES_LABEL "%s (%s)%s", i == 0 ? label : "", type->name, type->source,
                   type->sentence[0] != 0 ? ": " : "");
        say(out, type->sentence);
        buf_append_byte(out, '\n');
    }
}

static void say_situation(struct buf *out, const struct row *row)
{
    const char *resource = finding_resource_name(row->resource);
    buf_printf(out, "%s  (%s%s%s)\n", row->code, finding_severity_name(row->severity),
               resource[0] != 0 ? ", " : "", resource);
    say_part(out, "headline", row->text);
    say_facts(out, "needs", row->needs, ROW_NEEDS_MAX);
    say_facts(out, "unless", row->unless, ROW_UNLESS_MAX);
    say_part(out, row->is_guess ? "maybe" : "likely", row->cause);
    say_part(out, "done when", row->check);
}

/* Appends all situations that need the row's repair, and then the repair. */
static void say_repair(struct buf *out, const struct row *row)
{
    static const char *const effects[] = {"stops a member, so it waits until the quorum can spare one",
                                          "needs a quorum", "gives up a member's copy of the data"};
    size_t situations = 0;
    for (size_t i = 0; i < catalogue_size(); i++) {
        if (strcmp(catalogue_row(i)->code, row->code) != 0) continue;
        say_situation(out, catalogue_row(i));
        situations++;
    }
    if (situations > 1) buf_append_string(out, "the repair for all of these\n");

    unsigned all = row->effects | say_part(out, "do", row->advice);
    say_part(out, "next", catalogue_next(row->next)->words);
    all |= say_part(out, "more", row->more);
    for (size_t i = 0; i < ARRAY_COUNT(effects); i++)
        if ((all >> i & 1) != 0) say_part(out, "caution", effects[i]);
}

static bool has_id(const struct row *row, const char *id, int size)
{
    return catalogue_id_size(row->code) == size && strncmp(row->code, id, (size_t)size) == 0;
}

bool manual_explain(const char *code, struct buf *out)
{
    size_t start = out->size;
    /* Make two passes, so that the row with exactly this code is printed before its variants. */
    for (size_t i = 0; i < 2 * catalogue_size(); i++) {
        const struct row *row = catalogue_row(i % catalogue_size());
        bool is_itself = strcmp(row->code, code) == 0;
        if (row->advice == NULL) continue;
        if (i < catalogue_size() ? !is_itself : is_itself || !has_id(row, code, (int)strlen(code))) continue;
        if (out->size > start) buf_append_byte(out, '\n');
        say_repair(out, row);
    }
    return out->size > start;
}

/* Whether this row represents its id: it is the row without a variant, or else the first in order of codes. */
static bool represents_its_id(const struct row *row)
{
    if (row->advice == NULL) return false;
    for (size_t i = 0; i < catalogue_size(); i++)
        if (has_id(catalogue_row(i), row->code, catalogue_id_size(row->code)) &&
            strcmp(catalogue_row(i)->code, row->code) < 0)
            return false;
    return true;
}

void manual_table(struct buf *out)
{
    buf_append_string(out, "| finding | first line |\n|---|---|\n");
    for (size_t i = 0; i < catalogue_size(); i++) {
        const struct row *row = catalogue_row(i);
        if (!represents_its_id(row)) continue;
        buf_printf(out, "| %.*s | ", catalogue_id_size(row->code), row->code);
        say(out, row->text);
        buf_append_string(out, " |\n");
    }
}
