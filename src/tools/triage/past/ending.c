#include "tools/triage/past/ending.h"

#include "base/number.h"

enum weight { NOTHING, EXIT_STATUS, SIGNAL, CORE_DUMP, UNKNOWN_ERROR, CRASH, KNOWN_ERROR, BY_HOST };

static bool is_known(const struct event *error)
{
    return error->sign != SIGN_FAILED && (sign_entry(error->sign)->places & (AT_SYSTEM | AT_END)) != 0;
}

static enum weight weight_of(const struct event *event)
{
    if (event == NULL || event->kind < EVENT_STOPS || event->kind > EVENT_EXITS) return NOTHING;
    if (event->kind == EVENT_STOPS) return SIGNAL;
    if (event->sign == SIGN_CRASHED) return event->kind == EVENT_EXITS ? CORE_DUMP : CRASH;
    if (event->kind != EVENT_EXITS) return is_known(event) ? KNOWN_ERROR : UNKNOWN_ERROR;
    return (sign_entry(event->sign)->places & AT_UNIT) != 0 ? BY_HOST : EXIT_STATUS;
}

static bool is_more_informative(const struct event *event, const struct event *earlier)
{
    if (earlier == NULL) return true;
    /* Let a later error replace a fatal one only after a pause: it then comes from a new start that was not
     * logged. Lines that follow at once are the fatal error's stack trace. */
    bool is_later = earlier->kind == EVENT_FAILS && event->end > earlier->end + ENDING_DURATION_MAX;
    if (is_later && weight_of(event) >= UNKNOWN_ERROR && event->kind != EVENT_EXITS) return true;
    if (weight_of(event) != weight_of(earlier)) return weight_of(event) > weight_of(earlier);
    /* Of two exits, the earlier row of error_signatures.def is the more specific. */
    return event->kind == EVENT_EXITS ? event->sign < earlier->sign
                                      : event->kind == EVENT_FAILS && !event->is_printed;
}

void ending_add(struct ending *run, const struct event *event)
{
    run->has_served |= event->kind == EVENT_SERVES;
    if (weight_of(event) != NOTHING && is_more_informative(event, run->record)) run->record = event;

    /* An unknown logged error may be fatal only before the member serves; afterwards such messages are
     * common. */
    bool may_be_fatal = event->kind == EVENT_OTHER_ERROR ? event->is_printed || !run->has_served
                                                         : event->kind == EVENT_ERROR && is_known(event);
    const struct event *former = run->complaint;
    bool follows_known = former != NULL && is_known(former) && event->end - former->end < ENDING_DURATION_MAX;
    if (may_be_fatal && (is_known(event) || !follows_known)) run->complaint = event;
    if (event->kind == EVENT_SERVES) run->complaint = NULL;
}

const struct event *ending_cause(const struct ending *run, int64_t last_line)
{
    const struct event *record = run->record, *complaint = run->complaint;
    int64_t ended = record != NULL ? min_int64(record->end, last_line) : last_line;
    if (complaint == NULL || complaint->end < ended - ENDING_DURATION_MAX ||
        complaint->begin - SECOND > ended)
        return record;
    if (record == NULL) return is_known(complaint) && !run->has_served ? complaint : NULL;
    if (record->sign == SIGN_EXIT_FAILURE || record->sign == SIGN_CONTROL_FAILED) return complaint;
    return is_known(complaint) && (record->sign == SIGN_FAILED || record->sign == SIGN_CRASHED) ? complaint
                                                                                                : record;
}
