/* completions: the words that Tab can insert.
 *
 * Keys are offered one path segment at a time, and their common prefix is computed over all matching keys, not just
 * the first page. There is no I/O here, so the caller reads the pages:
 *
 *     while (completions_want_keys(&completions, access, &request))
 *         completions_add_page(&completions, response or NULL);
 */
#ifndef SHELL_BASE_COMPLETIONS_H
#define SHELL_BASE_COMPLETIONS_H

#include "base/arena.h"
#include "base/buf.h"
#include "client/access.h"
#include "shell/base/command.h"

#include "rpc.pb-c.h"

enum { COMPLETIONS_MAX = 100 };

/* What goes with a candidate. Each field may be NULL. */
struct completion_extras {
    const char *before, *after; /* further words that the command needs, quoted and with their blanks */
    const char *note;           /* describes the object; it is shown, but not inserted */
};

struct completions {
    struct arena *arena;
    struct bytes typed; /* the partial word before the cursor */
    struct bytes from;  /* the key at which the next page starts */
    struct bytes taken; /* a key that the line already has, and that is not offered again */
    struct bytes words[COMPLETIONS_MAX];
    struct completion_extras extras[COMPLETIONS_MAX];
    size_t count;
    bool is_cut;     /* the list omits some candidates */
    const char *gap; /* why the list may be incomplete, such as a refusal; or NULL */
    /* the common prefix of all candidates, including those omitted from `words`; valid if count > 0 */
    struct bytes common;
    bool has_all_keys;
    struct bytes part_end; /* the end of the range in the last request */
    struct bytes searched; /* if is_cut: no key before this one shortens `common` */
};

void completions_init(struct completions *completions, struct arena *arena, struct bytes typed);
/* Adds the word if it begins with the typed text. Returns its extras for the caller to fill in, or NULL if the
 * word is not listed. */
struct completion_extras *completions_add(struct completions *completions, struct bytes word);
static inline void completions_add_string(struct completions *completions, const char *word)
{
    completions_add(completions, bytes_from_string(word));
}

/* What may follow on an etcdctl command line. At most one of the first three fields is set. */
struct next_word {
    const struct flag *value_of;    /* the value of this flag, after `--flag ` or `--flag=` */
    const struct flag_set *flags;   /* one of these flags */
    const struct command *child_of; /* a subcommand of this group */
    enum word_kind kind;            /* what that value or the next argument names; otherwise WORD_TEXT */
    struct words operands;          /* with `kind`: the arguments before this one */
    const struct flag_set *given;   /* with `kind`: the flags before it */
    bool follows_key;               /* the last of `operands` is a key */
    bool ends_range;                /* the word ends a range that begins at that key */
};

/* For a kind that selects among members, roles or keys, returns the kind of all of them. */
enum word_kind completions_wider_kind(enum word_kind kind);

/* Returns the offset of the value in a word of the form --flag=VALUE, and 0 in any other word. */
size_t completions_value_offset(struct bytes word);
/* Adds the words of a list that is separated by blanks, such as a flag's choices. The list may be NULL. */
void completions_add_choices(struct completions *completions, const char *choices);

/* Classifies the partial word `typed`, which follows the words `before`. */
struct next_word completions_next_word(const struct words *before, struct bytes typed, struct arena *arena);

/* Leaves out the keys that cannot be this word: the key before it, and all smaller keys if it ends a range. */
void completions_narrow_keys(struct completions *completions, const struct next_word *next);
/* Fills in the request for the next page of keys, or returns false if no more are needed. The request points
 * into the arena. It covers only keys that `access` allows; NULL allows all. */
bool completions_want_keys(struct completions *completions, const struct access *access,
                           Etcdserverpb__RangeRequest *request);
/* Adds the keys of a response. Pass NULL if the request failed. */
void completions_add_page(struct completions *completions, const Etcdserverpb__RangeResponse *page);

#endif
