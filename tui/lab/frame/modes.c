#include "tui/lab/frame/modes.h"

#include "base/duration.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/words/words.h"

#include <stdio.h>

#define IN_MS(time) LAB_NUMBER((time) / MILLISECOND)

const struct lab_settings lab_default_settings = {.timeout_min = SECOND,
                                                  .timeout_max = 2 * SECOND,
                                                  .heartbeat = 100 * MILLISECOND,
                                                  .latency = 20 * MILLISECOND};

/* Adds a mode. `value` fills the placeholder in `text`; `undo` lists the words of the command that ends the mode. */
static void add(struct lab_modes *modes, enum lab_text text, const char *value, const char *const *undo)
{
    struct lab_mode *mode = &modes->items[modes->count++];
    struct buf words = {0};
    mode->rule = NULL;
    lab_say(&words, text, value);
    snprintf(mode->text, sizeof(mode->text), "%s", buf_string(&words));

    buf_clear(&words);
    for (; *undo != NULL; undo++) buf_printf(&words, "%s%s", words.size > 0 ? " " : "", *undo);
    snprintf(mode->undo, sizeof(mode->undo), "%s", buf_string(&words));
    buf_deinit(&words);
}

static void add_of_paper(const struct lab_settings *set, struct lab_modes *modes)
{
    const struct lab_settings *usual = &lab_default_settings;
    if (set->is_without_raft) add(modes, SAY_RULE_IS_OFF, "Raft", LAB_LIST("behaviour paper"));
    if (set->steps_down_early) add(modes, SAY_EXITS_EARLY, NULL, LAB_LIST("early-exit off"));
    if (set->has_no_op) add(modes, SAY_MODE_NO_OP, NULL, LAB_LIST("no-op off"));
    if (set->has_serials) add(modes, SAY_MODE_SERIALS, NULL, LAB_LIST("serials off"));

    if (set->timeout_min != usual->timeout_min || set->timeout_max != usual->timeout_max) {
        char range[2 * LAB_TEXT];
        snprintf(range, sizeof(range), "%s-%s", IN_MS(set->timeout_min), IN_MS(set->timeout_max));
        add(modes, SAY_MODE_TIMEOUTS, range,
            LAB_LIST("timeouts", IN_MS(usual->timeout_min), IN_MS(usual->timeout_max)));
    }
    if (set->heartbeat != usual->heartbeat)
        add(modes, SAY_MODE_HEARTBEAT, IN_MS(set->heartbeat), LAB_LIST("heartbeat", IN_MS(usual->heartbeat)));
    if (set->latency != usual->latency)
        add(modes, SAY_MODE_LATENCY, IN_MS(set->latency), LAB_LIST("latency", IN_MS(usual->latency)));
}

/* Adds etcd's non-default settings. Members read them at startup, so undoing them restarts the cluster. */
static void add_of_etcd(const struct lab_frame *frame, struct lab_modes *modes)
{
    if (!frame->pre_vote && !frame->check_quorum)
        add(modes, SAY_MODE_NO_EXTENSIONS, NULL, LAB_LIST("extensions on"));
    else if (!frame->pre_vote || !frame->check_quorum)
        add(modes, SAY_RULE_IS_OFF, frame->pre_vote ? "check-quorum" : "pre-vote", LAB_LIST("extensions on"));
    if (frame->snapshot_count != 0)
        add(modes, SAY_MODE_SNAPSHOTS, LAB_NUMBER(frame->snapshot_count), LAB_LIST("snapshots 0"));
}

void lab_find_modes(const struct lab_frame *frame, struct lab_modes *modes)
{
    bool is_paper = frame->behaviour == LAB_PAPER;
    modes->count = 0;

    if (frame->holds_timers)
        add(modes, SAY_TIMERS_ARE_OFF, NULL, LAB_LIST(is_paper ? "timeouts on" : "timers on"));
    if (frame->has_slow_link) add(modes, SAY_LINKS_ARE_SLOW, NULL, LAB_LIST("heal"));
    for (enum lab_rule i = 0; i < LAB_RULES; i++) {
        if ((frame->rules_off >> i & 1) == 0) continue;
        add(modes, SAY_RULE_IS_OFF, lab_rule_name(i), LAB_LIST("rule", lab_rule_name(i), "on"));
        modes->items[modes->count - 1].rule = lab_rule_name(i);
    }
    if (!frame->is_checked) return; /* the other settings of an external cluster are unknown */

    if (frame->has_fast_link) add(modes, SAY_MODE_FAST_LINKS, NULL, LAB_LIST("heal"));
    if (is_paper)
        add_of_paper(&frame->settings, modes);
    else
        add_of_etcd(frame, modes);
    if (frame->one_by_one) add(modes, SAY_MODE_ONE_BY_ONE, NULL, LAB_LIST("one-by-one off"));
}
