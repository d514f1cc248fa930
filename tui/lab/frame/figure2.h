/* figure2: presents the cluster's state with the names of figure 2 in the Raft paper: variables such as currentTerm,
 * the fields of the RPCs, and the rules for servers, which the code calls steps. */
#ifndef TUI_LAB_FRAME_FIGURE2_H
#define TUI_LAB_FRAME_FIGURE2_H

#include "tui/lab/frame/frame.h"
#include "tui/lab/words/words.h"

enum { LAB_FIELDS_MAX = 6 };

struct lab_field {
    const char *name; /* as in the Raft paper; never translated */
    char value[2 * LAB_TEXT];
};

/* Fills in a member's variables, and returns their number. A leader's nextIndex and matchIndex have a number for
 * each member, and "-" for itself. A member that is down has only its persistent variables. */
size_t lab_member_fields(const struct lab_frame *frame, size_t member,
                         struct lab_field fields[LAB_FIELDS_MAX]);
/* Fills in a message's fields, and returns their number. A message that is not in figure 2 has only its term. */
size_t lab_message_fields(const struct lab_message *message, struct lab_field fields[LAB_FIELDS_MAX]);

struct lab_step_words {
    enum lab_text heading; /* the step's section in figure 2; the steps of a section are consecutive */
    enum lab_text text;
    const char *name;   /* the name that the condition `fired` takes */
    const char *source; /* the section of the Raft paper, such as "§5.2" */
};
extern const struct lab_step_words lab_steps[LAB_STEPS];

/* Returns the label of the Raft implementation in use, such as "the paper" or "etcd". */
const char *lab_behaviour_name(const struct lab_frame *frame);

#endif
