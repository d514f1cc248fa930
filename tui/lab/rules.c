#include "tui/lab/rules.h"

#include "base/duration.h"

/* etcd's election timeout. A follower that has heard from the leader within this time does not vote. */
#define LEASE (1000 * MILLISECOND)

/* A message with its sender and receiver. */
struct delivery {
    const struct lab_frame *frame;
    const struct lab_message *message;
    const struct lab_member *to;
};

static uint64_t term_of(const struct lab_frame *frame, const struct lab_member *member, uint64_t index)
{
    if (index < frame->first_entry || index >= frame->first_entry + LAB_ENTRIES_MAX) return 0;
    return member->entries[index - frame->first_entry].term;
}

static uint64_t voters(const struct lab_frame *frame)
{
    uint64_t count = 0;
    for (size_t i = 0; i < frame->members; i++) count += frame->member[i].is_voter;
    return count;
}

/* The number of votes, including the one in this message. */
static uint64_t votes(const struct delivery *delivery)
{
    uint64_t count = 0;
    for (size_t i = 0; i < delivery->frame->members; i++)
        count += (int)i == delivery->message->from || delivery->to->votes[i] == RAFT_VOTE_YES;
    return count;
}

static uint64_t stored(const struct delivery *delivery)
{
    uint64_t count = 0;
    for (size_t i = 0; i < delivery->frame->members; i++)
        count += delivery->frame->member[i].is_voter &&
                 ((int)i == delivery->message->from ||
                  delivery->to->progress[i].match >= delivery->message->index);
    return count;
}

/* ---- when a rule holds ---- */

static bool always(const struct delivery *delivery)
{
    (void)delivery;
    return true;
}

static bool nobody_reads(const struct delivery *delivery)
{
    return delivery->to->life == LAB_DOWN || delivery->to->life == LAB_REMOVED;
}

static bool is_frozen(const struct delivery *delivery)
{
    return delivery->to->life == LAB_FROZEN;
}

static bool is_old(const struct delivery *delivery)
{
    return delivery->message->term < delivery->to->term;
}

static bool hears_a_leader(const struct delivery *delivery)
{
    return delivery->to->checks_quorum && !delivery->message->is_transfer &&
           delivery->to->leader != LAB_NOBODY && delivery->message->term > delivery->to->term &&
           (delivery->to->role == RAFT_LEADER || delivery->to->has_waited < LEASE);
}

static bool has_voted(const struct delivery *delivery)
{
    return delivery->message->term == delivery->to->term && delivery->to->vote != LAB_NOBODY &&
           delivery->to->vote != delivery->message->from;
}

static bool has_longer_log(const struct delivery *delivery)
{
    const struct lab_message *message = delivery->message;
    return delivery->to->last_term > message->log_term ||
           (delivery->to->last_term == message->log_term && delivery->to->last > message->index);
}

static bool leads(const struct delivery *delivery)
{
    return delivery->to->role == RAFT_LEADER;
}

static bool asks_no_more(const struct delivery *delivery)
{
    return delivery->to->role != RAFT_CANDIDATE && delivery->to->role != RAFT_PRE_CANDIDATE;
}

static bool is_no(const struct delivery *delivery)
{
    return delivery->message->reject;
}

static bool wins(const struct delivery *delivery)
{
    return votes(delivery) > voters(delivery->frame) / 2;
}

static bool lacks_the_entry_before(const struct delivery *delivery)
{
    uint64_t index = delivery->message->index;
    if (index > delivery->to->last) return true;
    return index >= delivery->to->first && index >= delivery->frame->first_entry &&
           term_of(delivery->frame, delivery->to, index) != delivery->message->log_term;
}

static bool is_empty(const struct delivery *delivery)
{
    return delivery->message->entries == 0;
}

static bool has_others_there(const struct delivery *delivery)
{
    uint64_t last = delivery->message->index + delivery->message->entries;
    uint64_t end = last < delivery->to->last ? last : delivery->to->last;
    uint64_t own = end > delivery->message->index ? term_of(delivery->frame, delivery->to, end) : 0;
    return own != 0 && own != delivery->message->last_term;
}

static bool does_not_lead(const struct delivery *delivery)
{
    return !leads(delivery);
}

static bool is_committed(const struct delivery *delivery)
{
    return delivery->message->index <= delivery->to->commit;
}

static bool is_majority_for_old_entry(const struct delivery *delivery)
{
    return stored(delivery) > voters(delivery->frame) / 2 &&
           term_of(delivery->frame, delivery->to, delivery->message->index) != delivery->to->term;
}

static bool is_majority(const struct delivery *delivery)
{
    return stored(delivery) > voters(delivery->frame) / 2;
}

/* ---- the rules ---- */

enum { ANY = RAFT_MESSAGE_TYPES };

#define RULE(type, holds, section, english, chinese)                                                         \
    {                                                                                                        \
        type, holds, section, LAB_SAY(english, chinese)                                                      \
    }

/* The first rule that applies decides. */
static const struct rule {
    int type;
    bool (*holds)(const struct delivery *delivery);
    const char *section;
    struct lab_phrase says;
} rules[] = {
    RULE(ANY, nobody_reads, NULL, "{to} is down: nobody will read it.", "{to} 已停机：没有人会读到它。"),
    RULE(ANY, is_frozen, NULL, "{to} is frozen: the message will wait for it.",
         "{to} 已冻结：消息会等它醒来。"),

    RULE(RAFT_PRE_VOTE, hears_a_leader, "thesis 4.2.3",
         "{to} hears the leader, {leader}. It does not answer, so {from} disturbs nobody.",
         "{to} 仍能听到领导者 {leader}：它不回答，{from} 无法干扰任何人。"),
    RULE(RAFT_PRE_VOTE, is_old, "thesis 9.6", "No: {to} is in term {own} already.",
         "{to} 已处于任期 {own}：否。"),
    RULE(RAFT_PRE_VOTE, has_longer_log, "thesis 9.6",
         "No: {to} has entries that {from} lacks (up to {last}, of term {lastterm}).",
         "否：{to} 拥有 {from} 没有的条目（直到 {last}，任期 {lastterm}）。"),
    RULE(RAFT_PRE_VOTE, always, "thesis 9.6",
         "Yes: {to} hears no leader either, and the log of {from} is not behind its own. This answer binds "
         "nobody.",
         "是：{to} 也听不到领导者，而且 {from} 拥有它的全部条目。这并不约束任何人。"),
    RULE(RAFT_VOTE, is_old, "§5.1", "{to} is in term {own} already. It ignores a request of term {term}.",
         "{to} 已到任期 {own}：任期 {term} 的请求不再有意义。"),
    RULE(RAFT_VOTE, hears_a_leader, "thesis 4.2.3",
         "{to} has heard the leader, {leader}, within the last second. It ignores the request.",
         "{to} 在最近一秒内听到过领导者 {leader}：它忽略该请求。"),
    RULE(RAFT_VOTE, has_voted, "§5.2", "No: a member votes once in a term, and {to} has voted for {vote}.",
         "否：每个成员在一个任期内只有一票，{to} 已投给 {vote}。"),
    RULE(RAFT_VOTE, has_longer_log, "§5.4.1",
         "No: the log of {to} is newer (entry {last} of term {lastterm}). {from} may lack committed entries.",
         "否：{to} 的日志更新（条目 {last}，任期 {lastterm}），{from} 可能缺少已提交的内容。"),
    RULE(RAFT_VOTE, always, "§5.2, §5.4.1",
         "Yes: {to} has not voted for another member in term {term}, and the log of {from} is not behind its "
         "own.",
         "是：{from} 在任期 {term} 内最先请求，且其日志至少和 {to} 的一样新。"),
    RULE(RAFT_PRE_VOTE_RESP, asks_no_more, NULL, "Too late: {to} does not ask any more.",
         "太迟了：{to} 已不再询问。"),
    RULE(RAFT_PRE_VOTE_RESP, is_no, "thesis 9.6", "{from} would not vote for {to}.",
         "否：{from} 不会投票给 {to}。"),
    RULE(RAFT_PRE_VOTE_RESP, wins, "thesis 9.6",
         "{votes} of {voters} members would vote for {to} now. It raises its term and starts the election.",
         "加上这一票，{voters} 个成员中有 {votes} 个会投给 {to}：它提高任期并开始选举。"),
    RULE(RAFT_PRE_VOTE_RESP, always, "thesis 9.6",
         "{votes} of {voters} members would vote for {to} now. This is no majority yet.",
         "加上这一票，{voters} 个成员中有 {votes} 个会投给 {to}：尚未过半。"),
    RULE(RAFT_VOTE_RESP, leads, "§5.2", "{to} has a majority already and does not need this vote.",
         "{to} 已经获得多数票：不必等待这一票。"),
    RULE(RAFT_VOTE_RESP, asks_no_more, "§5.2", "{to} is no longer a candidate. The vote changes nothing.",
         "{to} 已不是候选人：这一票不起作用。"),
    RULE(RAFT_VOTE_RESP, is_no, "§5.2", "{from} does not vote for {to}.", "对 {to} 的否决。"),
    RULE(RAFT_VOTE_RESP, wins, "§5.2",
         "{to} has {votes} of {voters} votes now. This is a majority: {to} becomes the leader of term {own}.",
         "加上这一票，{to} 获得 {voters} 票中的 {votes} 票，过半：它成为任期 {own} 的领导者。"),
    RULE(RAFT_VOTE_RESP, always, "§5.2", "{to} has {votes} of {voters} votes now. This is no majority yet.",
         "加上这一票，{to} 获得 {voters} 票中的 {votes} 票：尚未过半。"),

    RULE(RAFT_APP, is_old, "§5.1",
         "{from} believes that it leads term {term}, but {to} is in term {own}. The answer ends this belief.",
         "{from} 仍以为自己领导任期 {term}，但 {to} 已在任期 {own}：答复会使它退位。"),
    RULE(RAFT_APP, lacks_the_entry_before, "§5.3",
         "{to} has no entry {index} of term {logterm}. It refuses, and the leader tries an earlier entry.",
         "{to} 没有任期 {logterm} 的条目 {index}：它拒绝，领导者会尝试更早的条目。"),
    RULE(RAFT_APP, is_empty, "§5.3",
         "The message has no entries. It says that all entries up to {commit} are committed, so {to} may "
         "apply them.",
         "它不带条目，只告知直到 {commit} 都已提交：{to} 可以应用它们。"),
    RULE(RAFT_APP, has_others_there, "§5.3",
         "{to} has other entries at this place. They were never committed, so the leader's entries replace "
         "them.",
         "{to} 在该位置有不同的条目。它们从未提交：由领导者的条目取代。"),
    RULE(RAFT_APP, always, "§5.3",
         "{to} has the entry before ({index}, term {logterm}). It appends, writes to disk, and then answers.",
         "{to} 有前一个条目（{index}，任期 {logterm}）：它追加，写入磁盘后答复。"),
    RULE(RAFT_APP_RESP, does_not_lead, NULL, "{to} is no longer the leader. It ignores the answer.",
         "{to} 已不是领导者：它不再计数。"),
    RULE(RAFT_APP_RESP, is_no, "§5.3", "{from} lacks the entry before. {to} will send earlier entries.",
         "{from} 缺少前一个条目：{to} 会发送更早的条目。"),
    RULE(RAFT_APP_RESP, is_committed, "§5.3",
         "{from} has all entries up to {index}. They are committed already.",
         "{from} 已有直到 {index} 的全部条目。它们已经提交。"),
    RULE(RAFT_APP_RESP, is_majority_for_old_entry, "§5.4.2",
         "{stored} of {voters} members have entry {index}. But it is of an old term, so counting does not "
         "commit it. It needs an entry of term {own} behind it.",
         "{voters} 个成员中有 {stored} 个拥有条目 {index}，但它属于旧任期：不能靠计数提交，"
         "只能随任期 {own} 的条目一起提交。"),
    RULE(RAFT_APP_RESP, is_majority, "§5.3",
         "{stored} of {voters} members have entry {index} on disk now. This is a majority: the entry is "
         "committed.",
         "加上 {from}，{voters} 个成员中有 {stored} 个已把条目 {index} 写入磁盘：它已提交。"),
    RULE(RAFT_APP_RESP, always, "§5.3",
         "{stored} of {voters} members have entry {index} on disk now. This is no majority yet.",
         "加上 {from}，{voters} 个成员中有 {stored} 个拥有条目 {index}：尚未过半。"),

    RULE(RAFT_HEARTBEAT, is_old, "§5.1",
         "{from} believes that it leads term {term}, but {to} is in term {own}. The answer ends this belief.",
         "{from} 仍以为自己领导任期 {term}，但 {to} 已在任期 {own}：答复会使它退位。"),
    RULE(RAFT_HEARTBEAT, always, "§5.2", "{to} hears its leader. It starts to wait again from the beginning.",
         "{to} 得知 {from} 仍是领导者：它重新开始计时，之后才会发起选举。"),
    RULE(RAFT_HEARTBEAT_RESP, always, "thesis 6.2, 6.4",
         "{to} learns that {from} still follows. A leader that hears no majority for a second stops leading.",
         "{to} 得知 {from} 仍在跟随。若一秒内听不到多数派，领导者会退位。"),
    RULE(RAFT_PROP, always, "§8",
         "A client asked {from}. Only the leader adds entries, so {from} sends the request to {to}.",
         "客户端请求了 {from}。只有领导者能追加日志，因此请求转给 {to}。"),
    RULE(RAFT_READ_INDEX, always, "thesis 6.4",
         "A client reads at {from}. {from} asks the leader which entries it must apply first.",
         "客户端在 {from} 读取，它先询问领导者日志需要应用到哪里。"),
    RULE(RAFT_READ_INDEX_RESP, always, "thesis 6.4",
         "When {to} has applied entry {index}, it answers its client.",
         "{to} 应用到条目 {index} 后即可答复客户端。"),
    RULE(RAFT_SNAP, always, "§7",
         "The leader has deleted the entries that {to} lacks. It sends its whole state, as of entry {index}.",
         "领导者已没有 {to} 缺少的条目：它发送条目 {index} 时的完整状态。"),
    RULE(RAFT_TIMEOUT_NOW, always, "thesis 3.10",
         "{from} hands the leadership over. {to} starts an election at once.",
         "{from} 交出领导权：{to} 立即发起选举。"),
    RULE(ANY, always, NULL, "A message between {from} and {to}.", "{from} 与 {to} 之间的消息。"),
};

static const struct rule *find_rule(const struct delivery *delivery)
{
    const struct rule *rule = rules;
    while ((rule->type != ANY && rule->type != (int)delivery->message->type) || !rule->holds(delivery))
        rule++;
    return rule;
}

void lab_explain(const struct lab_frame *frame, const struct lab_message *message, enum lab_language language,
                 struct buf *out)
{
    const struct delivery delivery = {.frame = frame, .message = message, .to = &frame->member[message->to]};
    const struct rule *rule = find_rule(&delivery);
    const struct lab_value values[] = {
        {.name = "from", .kind = LAB_VALUE_MEMBER, .member = message->from},
        {.name = "to", .kind = LAB_VALUE_MEMBER, .member = message->to},
        {.name = "leader", .kind = LAB_VALUE_MEMBER, .member = delivery.to->leader},
        {.name = "vote", .kind = LAB_VALUE_MEMBER, .member = delivery.to->vote},
        {.name = "term", .kind = LAB_VALUE_NUMBER, .number = message->term},
        {.name = "own", .kind = LAB_VALUE_NUMBER, .number = delivery.to->term},
        {.name = "index", .kind = LAB_VALUE_NUMBER, .number = message->index},
        {.name = "logterm", .kind = LAB_VALUE_NUMBER, .number = message->log_term},
        {.name = "commit", .kind = LAB_VALUE_NUMBER, .number = message->commit},
        {.name = "last", .kind = LAB_VALUE_NUMBER, .number = delivery.to->last},
        {.name = "lastterm", .kind = LAB_VALUE_NUMBER, .number = delivery.to->last_term},
        {.name = "votes", .kind = LAB_VALUE_NUMBER, .number = votes(&delivery)},
        {.name = "stored", .kind = LAB_VALUE_NUMBER, .number = stored(&delivery)},
        {.name = "voters", .kind = LAB_VALUE_NUMBER, .number = voters(frame)},
    };
    lab_fill(out, rule->says.text[language], values, sizeof(values) / sizeof(values[0]));
    if (rule->section != NULL) buf_printf(out, " (%s)", rule->section);
}
