/* phrase: fills the placeholders in the sentences of the catalogue and of facts.
 *
 *     {who}      "m1", "each of m1, m2", or "a member"     {names}    "m1, m2"
 *     {n}        the value of the key fact, in its unit     {text}     its text
 *     {others}   the other members of the lead fact         {client}   the id of the client
 *     {host}     "its host", "their hosts", or "the members' hosts"
 *     {meaning}  of its sign                                {remedy}   of its sign
 *     {KIND} {#KIND} {@KIND}     the text, value or others of another fact of the subject
 *     {$a}       `a` in a command: empty unless it is one plain word          {>NAME}    a step of steps.def
 *     {a|words}  the words if `a` is empty                  [...]      left out if a placeholder in it is empty
 *
 * Advice has one step on each line. "\t " begins a detail that the step can do without: it stays on the step's line
 * if the two fit into PHRASE_STEP_WORDS.
 */
#ifndef TOOLS_TRIAGE_JUDGE_PHRASE_H
#define TOOLS_TRIAGE_JUDGE_PHRASE_H

#include "tools/triage/facts/facts.h"

enum { PHRASE_STEP_WORDS = 25 };

struct phrase {
    const struct facts *facts;
    size_t subject;
    uint64_t subjects;       /* the members that share the finding; otherwise 0 */
    const struct fact *key;  /* NULL: placeholders become names in capitals, for a manual */
    const char *client;      /* the value of {client}, or NULL */
    const struct fact *lead; /* the source of {others}; NULL means `key` */
};

/* Expands a sentence, which may be NULL, into `out`. What does not fit is cut off with "...". Returns its steps' and
 * remedies' effects. */
unsigned phrase_write(char *out, size_t size, const struct phrase *phrase, const char *sentence);
/* Turns the tabs of expanded advice into "; " or line breaks, and removes empty lines. */
void phrase_fold(char *advice);
/* Expands a command into `out`. If a placeholder is empty or not a plain word, `out` becomes empty. */
void phrase_write_command(char *out, size_t size, const struct phrase *phrase, const char *words);
/* Expands the fact's sentence from facts.def into `out`. */
void phrase_write_fact(char *out, size_t size, const struct facts *facts, const struct fact *fact);
/* Whether a shell takes the text as one plain word, and no program takes it as a flag. */
bool phrase_is_word(const char *text);

#endif
