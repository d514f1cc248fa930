/* command: the table of all commands of the laboratory.
 *
 * The `:` prompt, the key bindings, the key list in the bottom line, the help page, session files and lessons
 * all use this table. Pressing a key enters the `typed` line of its row. In that line, {member} and {message}
 * stand for the current selection, and {step} and {back} for the commands that move in time in the current
 * picture. A line that ends in a space stays on the prompt, so that the user can complete it. */
#ifndef TUI_LAB_SESSION_COMMAND_H
#define TUI_LAB_SESSION_COMMAND_H

#include "base/buf.h"
#include "base/cstring.h"
#include "base/error.h"
#include "tui/lab/frame/arguments.h"
#include "tui/lab/words/words.h"

struct player;
struct stage;

enum lab_command_kind {
    LAB_SETUP,  /* starts the cluster anew */
    LAB_TIME,   /* moves in time; not written to the journal */
    LAB_OTHER,  /* changes neither the cluster nor its timeline */
    LAB_CHANGE, /* an action on the cluster; it is written to the journal */
    LAB_SCREEN, /* handled by the user interface (controller.c) */
};

enum { LAB_BINDING_KEYS = 2 };

struct lab_command {
    const char *name;
    const char *arguments; /* the usage, which the help shows and grammar.h checks */
    enum lab_command_kind kind;
    uint32_t keys[LAB_BINDING_KEYS];
    const char *shown;   /* the names of `keys`, as the help shows them; NULL: no key */
    const char *typed;   /* the command line that the keys enter */
    enum lab_text label; /* the key's label in the bottom line; SAY_NOTHING: not listed */
    enum lab_text help;
    struct error *(*run)(struct player *player, struct lab_words *words); /* NULL for LAB_SCREEN */
    bool needs_paper;
    /* for a command whose argument is a member; replaces `run` */
    struct error *(*act_on_member)(struct stage *stage, size_t member);
    bool (*step)(struct stage *stage); /* for a command that takes N steps forward in time; replaces `run` */
};

/* Whether the command has one of the names, which are separated by commas: "cut,heal". */
static inline bool lab_command_is(const struct lab_command *command, const char *names)
{
    return comma_list_has(names, command->name);
}

size_t lab_command_count(void);
const struct lab_command *lab_command_at(size_t position);
/* Finds the command by the first word of the line. Fails if there is none. */
struct error *lab_command_find(const char *line, const struct lab_command **command)
    __attribute__((warn_unused_result));
/* Like lab_command_find, but returns NULL for an unknown command. */
const struct lab_command *lab_command_of_line(const char *line);
/* Returns the command that is bound to `key`, or NULL. */
const struct lab_command *lab_command_of_key(uint32_t key);
/* Runs a command line without recording it in the journal. The command must not be of kind LAB_SCREEN. */
struct error *lab_command_act(struct player *player, const char *line) __attribute__((warn_unused_result));

/* Completes commands and their arguments on a prompt (tui/screen/prompt.h). */
void lab_command_complete(struct bytes before, struct buf *addition, struct buf *choices);

/* Writes the whole table as text: keys, commands, rules, properties, conditions. */
void lab_command_help(bool ascii, struct buf *out);

#endif
