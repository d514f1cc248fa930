#include "tui/lab/frame/state_parser.h"

#include "base/array.h"
#include "tui/lab/frame/arguments.h"
#include "tui/lab/frame/entry_text.h"
#include "tui/lab/words/words.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define SEPARATORS " ,;|[]{}()"

enum keyword {
    NO_KEYWORD,
    LOG,
    EMPTY,
    APPEND,
    ENTRY,
    KEEP,
    TERM,
    VOTE,
    COMMIT,
    LEADER,
    CANDIDATE,
    FOLLOWER,
    DOWN,
    UP,
    ROLE
};

static const struct {
    const char *word;
    enum keyword keyword;
} keywords[] = {
    {"log", LOG},
    {"empty", EMPTY},
    {"append", APPEND},
    {"entry", ENTRY},
    {"keep", KEEP},
    {"term", TERM},
    {"currentTerm", TERM},
    {"voted for", VOTE},
    {"vote", VOTE},
    {"voted", VOTE},
    {"votedFor", VOTE},
    {"commit", COMMIT},
    {"commitIndex", COMMIT},
    {"leader", LEADER},
    {"candidate", CANDIDATE},
    {"follower", FOLLOWER},
    {"down", DOWN},
    {"crashed", DOWN},
    {"up", UP},
    {"role", ROLE},
};

struct reader {
    const struct lab_frame *frame;
    struct typed_state *state;
    const char *text, *at;
    bool has_brackets;
};

/* ---- words ---- */

static void skip_separators(const char **at)
{
    *at += strspn(*at, SEPARATORS ":=");
}

static bool accept_word(const char **at, const char *word)
{
    size_t size = strlen(word);
    if (strncasecmp(*at, word, size) != 0 || isalpha((unsigned char)(*at)[size])) return false;
    *at += size;
    skip_separators(at);
    return true;
}

static enum keyword read_keyword(const char **at)
{
    for (size_t i = 0; i < ARRAY_COUNT(keywords); i++)
        if (accept_word(at, keywords[i].word)) return keywords[i].keyword;
    return NO_KEYWORD;
}

static bool is_at_member(const char *at)
{
    return (*at == 'S' || *at == 's') && isdigit((unsigned char)at[1]);
}

bool state_parser_is_state_line(const char *line)
{
    line += strspn(line, " ");
    read_keyword(&line);
    return is_at_member(line);
}

static void read_text(struct reader *reader, const char *ends, char text[LAB_TEXT])
{
    size_t size = strcspn(reader->at, ends);
    lab_shorten(text, LAB_TEXT, bytes_of(reader->at, size));
    reader->at += size;
    skip_separators(&reader->at);
}

static struct error *not_understood(struct reader *reader)
{
    char word[LAB_TEXT];
    read_text(reader, " ", word);
    return lab_error(ERROR_INVALID, *word == 0 ? SAY_STATE_ENDS_EARLY : SAY_NO_STATE, word);
}

static struct error *read_member(struct reader *reader, size_t *member)
{
    char name[LAB_TEXT];
    if (*reader->at == 0) return not_understood(reader);
    read_text(reader, SEPARATORS ":=", name);
    return lab_parse_member(reader->frame, name, member);
}

static struct error *read_number(struct reader *reader, uint64_t least, uint64_t most, uint64_t *number)
{
    char *end;
    if (!isdigit((unsigned char)*reader->at)) return not_understood(reader);
    *number = strtoull(reader->at, &end, 10);
    reader->at = end;
    if (*number >= least && *number <= most) return NULL;
    return lab_error(ERROR_INVALID, SAY_OUT_OF_RANGE, LAB_NUMBER(*number), LAB_NUMBER(least),
                     LAB_NUMBER(most));
}

/* ---- logs ---- */

static bool is_at_gap(const char *at)
{
    return (*at == '_' || *at == '-') && strchr(SEPARATORS, at[1]) != NULL;
}

static bool is_at_entry(const char *at)
{
    return is_at_gap(at) || isdigit((unsigned char)at[*at == 't' || *at == 'T']);
}

/* Whether a log follows that has one digit for each entry, such as "1123". */
static bool is_at_digits(const struct reader *reader)
{
    const char *end = reader->at + strspn(reader->at, "123456789"), *next = end;
    skip_separators(&next);
    bool is_one_term = reader->has_brackets && end - reader->at <= 2;
    return end > reader->at && !is_one_term && strchr(" ,;]", *end) != NULL && !is_at_entry(next);
}

static struct error *read_entry(struct reader *reader, struct lab_entry *entry)
{
    if (is_at_gap(reader->at)) {
        reader->at++;
        return NULL;
    }

    reader->at += !isdigit((unsigned char)*reader->at);
    TRY(read_number(reader, 1, TYPED_NUMBER_MAX, &entry->term));
    if (*reader->at == '-' && isdigit((unsigned char)reader->at[1])) reader->at++;
    if (*reader->at != ':' && *reader->at != '(') return NULL;

    /* Refuse "2:1" as ambiguous: it might be index and term, or term and command. */
    reader->at++;
    if (isdigit((unsigned char)*reader->at) || *reader->at == ' ')
        return lab_error(ERROR_INVALID, SAY_ENTRY_IS_TERM);
    read_text(reader, SEPARATORS, entry->text);
    return NULL;
}

static struct error *read_entries(struct reader *reader, uint64_t first, bool has_digits)
{
    struct typed_state *state = reader->state;
    if (state->first != 0) return not_understood(reader);
    if (has_digits) state->digits_at = (size_t)(reader->at - reader->text);

    for (state->first = first; is_at_entry(reader->at); skip_separators(&reader->at)) {
        if (first + state->count > LAB_ENTRIES_MAX)
            return lab_error(ERROR_LIMIT, SAY_LOG_TOO_LONG, LAB_NUMBER(LAB_ENTRIES_MAX));
        struct lab_entry *entry = &state->entries[state->count++];
        if (has_digits)
            entry->term = (uint64_t)(*reader->at++ - '0');
        else
            TRY(read_entry(reader, entry));
    }
    return NULL;
}

static struct error *read_log_change(struct reader *reader, uint64_t first)
{
    skip_separators(&reader->at);
    return is_at_entry(reader->at) ? read_entries(reader, first, false) : not_understood(reader);
}

/* ---- a whole line ---- */

static struct error *read_vote(struct reader *reader)
{
    static const char *const nobody[] = {"none", "null", "nil", "nobody", "-1", "-"};
    size_t member = 0;
    reader->state->has_vote = true;
    reader->state->vote = LAB_NOBODY;
    for (size_t i = 0; i < ARRAY_COUNT(nobody); i++)
        if (accept_word(&reader->at, nobody[i])) return NULL;

    if (accept_word(&reader->at, "self"))
        member = reader->state->member;
    else
        TRY(read_member(reader, &member));
    reader->state->vote = (int)member;
    return NULL;
}

static struct error *read_part(struct reader *reader, enum keyword keyword)
{
    struct typed_state *state = reader->state;
    uint64_t index = 0;
    if (keyword == NO_KEYWORD && !is_at_entry(reader->at)) return not_understood(reader);

    switch (keyword) {
    case NO_KEYWORD:
    case LOG:
    case EMPTY:
        state->keep = 0;
        return is_at_entry(reader->at) ? read_entries(reader, 1, is_at_digits(reader)) : NULL;
    case APPEND:
        index = reader->frame->member[state->member].last;
        return read_log_change(reader, (state->keep < index ? state->keep : index) + 1);
    case ENTRY:
        TRY(read_number(reader, 1, LAB_ENTRIES_MAX, &index));
        return read_log_change(reader, index);
    case KEEP:
        return read_number(reader, 0, TYPED_NUMBER_MAX, &state->keep);
    case TERM:
        state->has_term = true;
        return read_number(reader, 0, TYPED_NUMBER_MAX, &state->term);
    case VOTE:
        return read_vote(reader);
    case COMMIT:
        state->has_commit = true;
        return read_number(reader, 0, TYPED_NUMBER_MAX, &state->commit);
    case LEADER:
    case CANDIDATE:
    case FOLLOWER:
        state->has_role = true;
        state->role = keyword == LEADER ? RAFT_LEADER : keyword == CANDIDATE ? RAFT_CANDIDATE : RAFT_FOLLOWER;
        return NULL;
    case DOWN:
    case UP:
        state->has_life = true;
        state->life = keyword == DOWN ? LAB_DOWN : LAB_UP;
        return NULL;
    default:
        return NULL;
    }
}

/* Replaces typographic and Chinese signs with ASCII. No replacement makes the text longer. */
static void normalise(const char *text, char plain[LAB_LINE_MAX])
{
    static const char *const forms[][2] = {{"←", "="},   {"<-", "="}, {"，", ","}, {"、", ","},
                                           {"[]", " -"}, {"–", "-"},  {"∅", "-"}};
    snprintf(plain, LAB_LINE_MAX, "%s", text);

    for (size_t i = 0; i < ARRAY_COUNT(forms); i++)
        for (char *at; (at = strstr(plain, forms[i][0])) != NULL;) {
            const char *rest = at + strlen(forms[i][0]);
            bytes_copy(at, bytes_from_string(forms[i][1]));
            memmove(at + strlen(forms[i][1]), rest, strlen(rest) + 1);
        }
}

void state_parser_join_digits(const char *text, const struct typed_state *state, struct buf *out)
{
    char plain[LAB_LINE_MAX];
    normalise(text, plain);
    buf_printf(out, "%.*s t%s", (int)state->digits_at, plain, plain + state->digits_at);
}

struct error *state_parser_parse(const struct lab_frame *frame, const char *text, struct typed_state *state)
{
    char plain[LAB_LINE_MAX];
    normalise(text, plain);
    struct reader reader = {.frame = frame,
                            .state = state,
                            .text = plain,
                            .at = plain,
                            .has_brackets = strchr(plain, '[') != NULL};
    *state = (struct typed_state){.keep = UINT64_MAX};

    /* The member may follow the first keyword, as in "term S1 3". */
    enum keyword first = state_parser_is_state_line(plain) ? read_keyword(&reader.at) : NO_KEYWORD;
    if (isdigit((unsigned char)*reader.at)) return not_understood(&reader);
    TRY(read_member(&reader, &state->member));
    if (first == LOG && *reader.at == 0) return not_understood(&reader);
    TRY(read_part(&reader, first != NO_KEYWORD ? first : read_keyword(&reader.at)));

    for (skip_separators(&reader.at); *reader.at != 0; skip_separators(&reader.at))
        TRY(read_part(&reader, read_keyword(&reader.at)));

    /* A member that is down has no role or commit index. But accept "leader down" for a crashed leader. */
    bool is_down = (state->has_life ? state->life : frame->member[state->member].life) == LAB_DOWN;
    bool has_volatile = state->commit > 0 || (!state->has_life && state->role != RAFT_FOLLOWER);
    return is_down && has_volatile
               ? lab_error(ERROR_INVALID, SAY_DOWN_HAS_NO_ROLE, lab_name((int)state->member))
               : NULL;
}
