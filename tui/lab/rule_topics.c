#include "tui/lab/rule_topics.h"

/* The switch has no default case, so that the compiler warns if a new rule has no topic. */
enum rule_topic rule_topic_of(enum lab_rule rule)
{
    switch (rule) {
    case LAB_RULE_ONE_VOTE:
    case LAB_RULE_VOTE_ON_DISK:
    case LAB_RULE_UP_TO_DATE:
    case LAB_RULE_MAJORITY:
    case LAB_RULE_TIMER_RESET:
    case LAB_RULE_RETRY_ELECTION:
    case LAB_RULE_CLEAR_VOTE:
    case LAB_RULE_STEP_DOWN:
    case LAB_RULE_LAST_TERM:
    case LAB_RULE_ANY_MAJORITY:
        return RULE_TOPIC_ELECTIONS;
    case LAB_RULE_PREVIOUS_ENTRY:
    case LAB_RULE_KEEP_ENTRIES:
    case LAB_RULE_STALE_REPLY:
    case LAB_RULE_HEARTBEAT_CHECK:
    case LAB_RULE_MISSING_ENTRY:
    case LAB_RULE_REPLY_FALSE:
        return RULE_TOPIC_LOGS;
    case LAB_RULE_OWN_TERM:
    case LAB_RULE_COMMIT_MIN:
    case LAB_RULE_MATCH_NOT_NEXT:
    case LAB_RULE_MATCH_NOT_LAST:
    case LAB_RULE_APPLY_AT_ONCE:
        return RULE_TOPIC_COMMITMENT;
    case LAB_RULE_CONFIRM_READ:
    case LAB_RULE_SAME_COMMAND:
    case LAB_RULE_DUPLICATE_CHECK:
        return RULE_TOPIC_CLIENTS;
    case LAB_RULE_ONE_CHANGE:
        return RULE_TOPIC_MEMBERSHIP;
    case LAB_RULES:
        break;
    }
    return RULE_TOPICS;
}

const char *rule_topic_title(enum rule_topic topic)
{
    static const enum lab_text titles[RULE_TOPICS] = {
        [RULE_TOPIC_ELECTIONS] = SAY_TOPIC_ELECTIONS,   [RULE_TOPIC_LOGS] = SAY_TOPIC_LOGS,
        [RULE_TOPIC_COMMITMENT] = SAY_TOPIC_COMMITMENT, [RULE_TOPIC_CLIENTS] = SAY_TOPIC_CLIENTS,
        [RULE_TOPIC_MEMBERSHIP] = SAY_TOPIC_MEMBERSHIP,
    };
    return lab_text(titles[topic]);
}
