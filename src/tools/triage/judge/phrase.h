/* phrase: fills the placeholders in the sentences of the catalogue and of facts.
 *
 *     {who}      "m1", "each of m1, m2", or "a member"     {names}    "m1, m2"
 *     {n}        the value of the key fact, in its unit     {text}     its text
 *     {others}   the other members of the lead fact         {client}   the id of the client
 *     {meaning}  of its sign                                {remedy}   of its sign
 *     {KIND} {#KIND} {@KIND}     the text, value or others of another fact of the subject
 *     {$a}       `a` in a command: empty unless it is one plain word
 *     {a|words}  the words if `a` is empty                  [...]      left out if a placeholder in it is empty
 */
#ifndef TOOLS_TRIAGE_JUDGE_PHRASE_H
#define TOOLS_TRIAGE_JUDGE_PHRASE_H

#include "tools/triage/facts/facts.h"

struct phrase {
    const struct facts *facts;
    size_t subject;
    uint64_t subjects;       /* of a finding that several share; otherwise 0 */
    const struct fact *key;  /* NULL: placeholders become names in capitals, for a manual */
    const char *client;      /* or NULL */
    const struct fact *lead; /* NULL: the key fact */
};

/* Replaces `out`, and cuts visibly what does not fit. */
void phrase_write(char *out, size_t size, const struct phrase *phrase, const char *sentence);
/* The same for a command, into which only plain words may go. If there is another, or an empty one, `out` is empty. */
void phrase_write_command(char *out, size_t size, const struct phrase *phrase, const char *words);
/* The fact's own sentence. */
void phrase_write_fact(char *out, size_t size, const struct facts *facts, const struct fact *fact);
/* Whether a shell takes it as one plain word, and no program as a flag. */
bool phrase_is_word(const char *text);

#endif
