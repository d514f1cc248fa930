/* register_names: how the names in a rulebook's registers begin. They are stored, and sent to other members. */
#ifndef RULES_REGISTER_NAMES_H
#define RULES_REGISTER_NAMES_H

#define REGISTER_OF_RULE    "rule/"    /* then the rule's name; the value is a cetcdpb.Rule */
#define REGISTER_OF_SETTING "setting/" /* then the setting's name; the value is the text of its override */
#define REGISTER_OF_EDIT                                                                                     \
    "edited/" /* then SETTING/MEMBER, with the id in hex: that member ignores the override */

#endif
