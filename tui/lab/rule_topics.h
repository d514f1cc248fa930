/* rule_topics: the headings under which the terminal and the browser list the rules that can be switched off. */
#ifndef TUI_LAB_RULE_TOPICS_H
#define TUI_LAB_RULE_TOPICS_H

#include "tui/lab/frame/frame.h"
#include "tui/lab/words/words.h"

enum rule_topic {
    RULE_TOPIC_ELECTIONS,
    RULE_TOPIC_LOGS,
    RULE_TOPIC_COMMITMENT,
    RULE_TOPIC_CLIENTS,
    RULE_TOPIC_MEMBERSHIP,
    RULE_TOPICS
};

enum rule_topic rule_topic_of(enum lab_rule rule);
/* Returns the heading in the current language. */
const char *rule_topic_title(enum rule_topic topic);

#endif
