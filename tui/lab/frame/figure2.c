#include "tui/lab/frame/figure2.h"

#include "tui/lab/frame/entry_text.h"
#include "tui/lab/words/words.h"

/* ---- variables and fields ---- */

static struct lab_field field(const char *name, const char *value)
{
    struct lab_field made = {.name = name};
    lab_shorten(made.value, sizeof(made.value), bytes_from_string(value));
    return made;
}

static struct lab_field progress_field(const struct lab_frame *frame, size_t leader, bool is_next)
{
    const struct lab_member *member = &frame->member[leader];
    struct buf list = {0};
    for (size_t i = 0; i < frame->members; i++) {
        uint64_t index = is_next ? member->progress[i].next : member->progress[i].match;
        bool has_none = i == leader || frame->member[i].life == LAB_REMOVED;
        buf_printf(&list, "%s%s", i > 0 ? " " : "", has_none ? "-" : LAB_NUMBER(index));
    }

    return field(is_next ? "nextIndex" : "matchIndex", lab_string_take(&list).text);
}

size_t lab_member_fields(const struct lab_frame *frame, size_t member,
                         struct lab_field fields[LAB_FIELDS_MAX])
{
    const struct lab_member *shown = &frame->member[member];
    bool is_down = shown->life > LAB_FROZEN;
    bool shows_disk = is_down && frame->behaviour == LAB_ETCD && !frame->is_live;
    int vote = shows_disk ? shown->stored_vote : shown->vote;
    size_t count = 0;

    fields[count++] = field("currentTerm", LAB_NUMBER(shows_disk ? shown->stored_term : shown->term));
    fields[count++] = field("votedFor", vote == LAB_NOBODY ? "null" : lab_name(vote));
    if (is_down) return count;

    fields[count++] = field("commitIndex", LAB_NUMBER(shown->commit));
    fields[count++] = field("lastApplied", LAB_NUMBER(shown->applied));
    if (shown->role != RAFT_LEADER || frame->is_live) return count;

    fields[count++] = progress_field(frame, member, true);
    fields[count++] = progress_field(frame, member, false);
    return count;
}

/* Lists the terms of a message's entries, such as "[1 1 2]". */
static struct lab_field entries_field(const struct lab_message *message)
{
    struct buf list = {0};
    buf_append_byte(&list, '[');
    for (size_t i = 0; i < message->entries && i < LAB_BATCH_MAX; i++)
        buf_printf(&list, "%s%s", i > 0 ? " " : "", LAB_NUMBER(message->terms[i]));
    buf_append_string(&list, message->entries > LAB_BATCH_MAX ? " ...]" : "]");

    return field("entries", lab_string_take(&list).text);
}

size_t lab_message_fields(const struct lab_message *message, struct lab_field fields[LAB_FIELDS_MAX])
{
    size_t count = 0;
    if (message->term != 0) fields[count++] = field("term", LAB_NUMBER(message->term));

    switch (message->type) {
    case RAFT_VOTE:
    case RAFT_PRE_VOTE:
        fields[count++] = field("candidateId", lab_name(message->from));
        fields[count++] = field("lastLogIndex", LAB_NUMBER(message->index));
        fields[count++] = field("lastLogTerm", LAB_NUMBER(message->log_term));
        break;
    case RAFT_VOTE_RESP:
    case RAFT_PRE_VOTE_RESP:
        fields[count++] = field("voteGranted", message->reject ? "false" : "true");
        break;
    case RAFT_APP:
    case RAFT_HEARTBEAT:
        fields[count++] = field("leaderId", lab_name(message->from));
        if (message->type == RAFT_APP) {
            fields[count++] = field("prevLogIndex", LAB_NUMBER(message->index));
            fields[count++] = field("prevLogTerm", LAB_NUMBER(message->log_term));
            fields[count++] = entries_field(message);
        }
        fields[count++] = field("leaderCommit", LAB_NUMBER(message->commit));
        break;
    case RAFT_SNAP:
        fields[count++] = field("leaderId", lab_name(message->from));
        fields[count++] = field("lastIncludedIndex", LAB_NUMBER(message->index));
        fields[count++] = field("lastIncludedTerm", LAB_NUMBER(message->log_term));
        break;
    case RAFT_APP_RESP:
        fields[count++] = field("success", message->reject ? "false" : "true");
        if (message->conflict_index == 0) break;
        fields[count++] =
            field("conflictTerm", message->conflict_term != 0 ? LAB_NUMBER(message->conflict_term) : "null");
        fields[count++] = field("conflictIndex", LAB_NUMBER(message->conflict_index));
        break;
    default:
        break;
    }
    return count;
}

/* ---- rules ---- */

const struct lab_step_words lab_steps[LAB_STEPS] = {
#define STEP(name, group, word, source) {SAY_STEPS_OF_##group, SAY_STEP_##name, word, source},
#include "tui/lab/frame/figure2_rules.def"
#undef STEP
};

const char *lab_behaviour_name(const struct lab_frame *frame)
{
    if (frame->behaviour == LAB_PAPER)
        return lab_text(frame->settings.is_without_raft ? SAY_WITHOUT_RAFT : SAY_THE_PAPER);
    return frame->is_live || (frame->pre_vote && frame->check_quorum) ? "etcd" : lab_text(SAY_ETCD_CHANGED);
}
