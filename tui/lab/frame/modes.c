#include "tui/lab/frame/modes.h"

#include "base/duration.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/words/words.h"

#include <stdio.h>

#define IN_MS(time) LAB_NUMBER((time) / MILLISECOND)

const struct lab_settings lab_default_settings = {.timeout_min = SECOND,
                                                  .timeout_max = 2 * SECOND,
                                                  .heartbeat = 100 * MILLISECOND,
                                                  .latency = 20 * MILLISECOND,
                                                  .jitter = 10 * MILLISECOND};

/* Adds a mode. `value` fills the placeholder in `text`, and the command `undo` ends the mode. */
static void add(struct lab_modes *modes, enum lab_text text, const char *value, const char *undo)
{
    struct lab_mode *mode = &modes->items[modes->count++];
    mode->rule = NULL;
    snprintf(mode->text, sizeof(mode->text), "%.*s", (int)sizeof(mode->text) - 1,
             lab_format(text, value).text);
    snprintf(mode->undo, sizeof(mode->undo), "%.*s", (int)sizeof(mode->undo) - 1, undo);
}

static void add_paper_modes(const struct lab_settings *set, struct lab_modes *modes)
{
    const struct lab_settings *usual = &lab_default_settings;
    if (set->is_without_raft) add(modes, SAY_RULE_IS_OFF, "Raft", "behaviour paper");
    if (set->steps_down_early) add(modes, SAY_EXITS_EARLY, NULL, "early-exit off");
    if (set->has_no_op) add(modes, SAY_MODE_NO_OP, NULL, "no-op off");
    if (set->has_empty_heartbeats) add(modes, SAY_MODE_EMPTY_HEARTBEATS, NULL, "empty-heartbeats off");
    if (set->backtracks_fast) add(modes, SAY_MODE_FAST_BACKTRACKING, NULL, "fast-backtracking off");
    if (set->has_serials) add(modes, SAY_MODE_SERIALS, NULL, "serials off");

    if (set->timeout_min != usual->timeout_min || set->timeout_max != usual->timeout_max)
        add(modes, SAY_MODE_TIMEOUTS,
            lab_printf("%s-%s", IN_MS(set->timeout_min), IN_MS(set->timeout_max)).text,
            lab_printf("timeouts %s %s", IN_MS(usual->timeout_min), IN_MS(usual->timeout_max)).text);
    if (set->heartbeat != usual->heartbeat)
        add(modes, SAY_MODE_HEARTBEAT, IN_MS(set->heartbeat),
            lab_printf("heartbeat %s", IN_MS(usual->heartbeat)).text);
    if (set->latency != usual->latency || set->jitter != usual->jitter)
        add(modes, SAY_MODE_LATENCY, IN_MS(set->latency), "latency default");
}

/* Adds etcd's non-default settings. Members read them at startup, so undoing them restarts the cluster. */
static void add_etcd_modes(const struct lab_frame *frame, struct lab_modes *modes)
{
    if (!frame->pre_vote && !frame->check_quorum)
        add(modes, SAY_MODE_NO_EXTENSIONS, NULL, "extensions on");
    else if (!frame->pre_vote || !frame->check_quorum)
        add(modes, SAY_RULE_IS_OFF, frame->pre_vote ? "check-quorum" : "pre-vote", "extensions on");
}

void lab_find_modes(const struct lab_frame *frame, struct lab_modes *modes)
{
    bool is_paper = frame->behaviour == LAB_PAPER;
    modes->count = 0;

    if (frame->holds_timers) add(modes, SAY_TIMERS_ARE_OFF, NULL, is_paper ? "timeouts on" : "timers on");
    if (frame->has_slow_link) add(modes, SAY_LINKS_ARE_SLOW, NULL, "heal");
    for (enum lab_rule i = 0; i < LAB_RULES; i++) {
        if ((frame->rules_off >> i & 1) == 0) continue;
        add(modes, SAY_RULE_IS_OFF, lab_rule_name(i), lab_printf("rule %s on", lab_rule_name(i)).text);
        modes->items[modes->count - 1].rule = lab_rule_name(i);
    }
    if (!frame->is_checked) return; /* the other settings of an external cluster are unknown */

    if (frame->has_fast_link) add(modes, SAY_MODE_FAST_LINKS, NULL, "heal");
    if (is_paper)
        add_paper_modes(&frame->settings, modes);
    else
        add_etcd_modes(frame, modes);
    if (frame->snapshot_count != 0)
        add(modes, SAY_MODE_SNAPSHOTS, LAB_NUMBER(frame->snapshot_count), "snapshots 0");
    if (frame->one_by_one) add(modes, SAY_MODE_ONE_BY_ONE, NULL, "one-by-one off");
}
