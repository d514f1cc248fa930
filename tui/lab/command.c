#include "tui/lab/command.h"

#include "base/duration.h"
#include "tui/lab/condition.h"
#include "tui/lab/player.h"
#include "tui/lab/words.h"
#include "tui/screen/candidates.h"
#include "tui/screen/canvas.h"
#include "tui/screen/input.h"

#include <stdio.h>
#include <string.h>

#define PATIENCE (60000 * MILLISECOND)

/* Columns of the list of commands: the keys, and where the explanation begins. */
enum { HELP_KEYS = 7, HELP_INDENT = 32 };

static struct lab_frame *look(struct player *player, struct lab_frame *frame)
{
    stage_observe(player_stage(player), frame);
    return frame;
}

/* ---- to begin with ---- */

static struct error *begin_anew(struct player *player, const struct stage_options *options)
{
    struct journal *journal = player_journal(player);
    journal->options = *options;
    journal->count = 0;
    journal->end = 0;
    return player_restart(player);
}

static struct error *run_members(struct player *player, struct lab_words *words)
{
    struct stage_options options = player_journal(player)->options;
    uint64_t members;
    TRY(lab_parse_number(lab_word(words, 0), 3, &members));
    if (members < 1 || members > LAB_MEMBERS_MAX)
        return lab_error(ERROR_INVALID, "there can be 1 to %d members", "成员数必须是 1 到 %d",
                         LAB_MEMBERS_MAX);
    options.members = (size_t)members;
    return begin_anew(player, &options);
}

static struct error *run_seed(struct player *player, struct lab_words *words)
{
    struct stage_options options = player_journal(player)->options;
    TRY(lab_parse_number(lab_word(words, 0), 1, &options.seed));
    return begin_anew(player, &options);
}

static struct error *run_snapshots(struct player *player, struct lab_words *words)
{
    struct stage_options options = player_journal(player)->options;
    TRY(lab_parse_number(lab_word(words, 0), 0, &options.snapshot_count));
    return begin_anew(player, &options);
}

static struct error *run_one_by_one(struct player *player, struct lab_words *words)
{
    struct stage_options options = player_journal(player)->options;
    TRY(lab_parse_switch(lab_word(words, 0), options.one_by_one, &options.one_by_one));
    return begin_anew(player, &options);
}

/* ---- time ---- */

static struct error *no_more(bool happened)
{
    return happened ? NULL
                    : lab_error(ERROR_TIMEOUT, "nothing more happens by itself", "不会再自行发生任何事");
}

/* The request had a minute to succeed. For the user, that minute has not passed, but messages in flight
 * arrive. */
static struct error *end_in_peace(struct player *player, uint64_t event)
{
    TRY(player_go(player, event));
    struct stage *stage = player_stage(player);
    int64_t until = stage_now(stage) + PATIENCE;
    while (!stage_is_quiet(stage) && stage_next(stage, until, NULL)) {
    }
    return NULL;
}

static struct error *repeat(struct player *player, struct lab_words *words, bool (*step)(struct stage *stage))
{
    uint64_t count;
    TRY(lab_parse_number(lab_word(words, 0), 1, &count));
    for (uint64_t i = 0; i < count; i++) {
        uint64_t before = stage_event(player_stage(player));
        struct error *error = no_more(step(player_stage(player)));
        if (error == NULL) continue;
        error_free(end_in_peace(player, before));
        return error;
    }
    return NULL;
}

static struct error *run_step(struct player *player, struct lab_words *words)
{
    return repeat(player, words, stage_step);
}

static struct error *run_message(struct player *player, struct lab_words *words)
{
    return repeat(player, words, stage_step_message);
}

static struct error *run_change(struct player *player, struct lab_words *words)
{
    return repeat(player, words, stage_step_change);
}

static struct error *run_back(struct player *player, struct lab_words *words)
{
    uint64_t count;
    TRY(lab_parse_number(lab_word(words, 0), 1, &count));
    return player_go(player, stage_stop_before(player_stage(player), (size_t)count));
}

static struct error *run_to(struct player *player, struct lab_words *words)
{
    uint64_t event;
    if (strcmp(lab_word(words, 0), "end") == 0) return player_go(player, player_journal(player)->end);
    TRY(lab_parse_number(lab_word(words, 0), 0, &event));
    return player_go(player, event);
}

/* Runs until that time, or until the condition holds, if there is one. It is checked whenever something
 * visible has changed. */
static struct error *go_on(struct player *player, int64_t until, const char *condition, bool *holds)
{
    struct stage *stage = player_stage(player);
    bool is_new = true;
    do {
        struct lab_frame frame;
        if (*condition == 0 || !is_new) continue;
        stage_observe(stage, &frame);
        TRY(condition_test(condition, &frame, holds));
        if (*holds) return NULL;
    } while (stage_next(stage, until, &is_new));
    return NULL;
}

static struct error *run_run(struct player *player, struct lab_words *words)
{
    int64_t time;
    bool holds;
    TRY(lab_parse_time(lab_word(words, 0), 1000 * MILLISECOND, &time));
    return go_on(player, stage_now(player_stage(player)) + time, "", &holds);
}

/* Advances the screen's clock; this is what playing consists of. */
static struct error *run_time(struct player *player, struct lab_words *words)
{
    uint64_t until;
    bool holds;
    TRY(lab_parse_number(lab_word(words, 0), 0, &until));
    const char *condition = words->rest + strcspn(words->rest, " ");
    return go_on(player, (int64_t)(until & INT64_MAX), condition + strspn(condition, " "), &holds);
}

static struct error *run_until(struct player *player, struct lab_words *words)
{
    bool holds = false;
    if (words->count == 0)
        return lab_error(ERROR_INVALID, "it needs a condition: until leader",
                         "需要一个条件，例如 until leader");
    TRY(go_on(player, stage_now(player_stage(player)) + PATIENCE, words->rest, &holds));
    return holds ? NULL
                 : lab_error(ERROR_TIMEOUT, "it has not come to \"%s\" within 60 s", "60 秒内没有出现 \"%s\"",
                             words->rest);
}

/* ---- members ---- */

static struct error *with_member(struct player *player, struct lab_words *words,
                                 struct error *(*act)(struct stage *stage, size_t member))
{
    struct lab_frame frame;
    size_t member;
    TRY(lab_parse_member(look(player, &frame), lab_word(words, 0), &member));
    return act(player_stage(player), member);
}

static struct error *run_crash(struct player *player, struct lab_words *words)
{
    return with_member(player, words, stage_crash);
}

static struct error *run_restart(struct player *player, struct lab_words *words)
{
    return with_member(player, words, stage_restart);
}

static struct error *run_freeze(struct player *player, struct lab_words *words)
{
    return with_member(player, words, stage_freeze);
}

static struct error *run_timeout(struct player *player, struct lab_words *words)
{
    return with_member(player, words, stage_time_out);
}

static struct error *run_transfer(struct player *player, struct lab_words *words)
{
    return with_member(player, words, stage_transfer);
}

static struct error *run_promote(struct player *player, struct lab_words *words)
{
    return with_member(player, words, stage_promote);
}

static struct error *run_remove(struct player *player, struct lab_words *words)
{
    return with_member(player, words, stage_remove);
}

static struct error *run_add(struct player *player, struct lab_words *words)
{
    (void)words;
    return stage_add_learner(player_stage(player));
}

static struct error *run_pre_vote(struct player *player, struct lab_words *words)
{
    struct lab_frame frame;
    bool on;
    stage_observe(player_stage(player), &frame);
    TRY(lab_parse_switch(lab_word(words, 0), frame.pre_vote, &on));
    stage_set_pre_vote(player_stage(player), on);
    return NULL;
}

static struct error *run_check_quorum(struct player *player, struct lab_words *words)
{
    struct lab_frame frame;
    bool on;
    stage_observe(player_stage(player), &frame);
    TRY(lab_parse_switch(lab_word(words, 0), frame.check_quorum, &on));
    stage_set_check_quorum(player_stage(player), on);
    return NULL;
}

/* ---- links and messages ---- */

static struct error *run_cut(struct player *player, struct lab_words *words)
{
    struct lab_frame frame;
    bool one[LAB_MEMBERS_MAX], other[LAB_MEMBERS_MAX];
    TRY(lab_parse_groups(look(player, &frame), words, 0, one, other));
    stage_cut(player_stage(player), one, other, true);
    return NULL;
}

static struct error *run_heal(struct player *player, struct lab_words *words)
{
    struct lab_frame frame;
    bool one[LAB_MEMBERS_MAX], other[LAB_MEMBERS_MAX];
    if (words->count == 0) {
        stage_heal(player_stage(player));
        return NULL;
    }
    TRY(lab_parse_groups(look(player, &frame), words, 0, one, other));
    stage_cut(player_stage(player), one, other, false);
    return NULL;
}

static struct error *run_slow(struct player *player, struct lab_words *words)
{
    struct lab_frame frame;
    bool one[LAB_MEMBERS_MAX], other[LAB_MEMBERS_MAX];
    int64_t delay;
    TRY(lab_parse_time(lab_word(words, 0), 0, &delay));
    TRY(lab_parse_groups(look(player, &frame), words, 1, one, other));
    stage_slow(player_stage(player), one, other, delay);
    return NULL;
}

static struct error *run_drop(struct player *player, struct lab_words *words)
{
    struct lab_frame frame;
    uint64_t message;
    TRY(lab_parse_message(look(player, &frame), lab_word(words, 0), &message));
    return stage_drop(player_stage(player), message);
}

static struct error *run_duplicate(struct player *player, struct lab_words *words)
{
    struct lab_frame frame;
    uint64_t message;
    TRY(lab_parse_message(look(player, &frame), lab_word(words, 0), &message));
    return stage_duplicate(player_stage(player), message);
}

static struct error *run_delay(struct player *player, struct lab_words *words)
{
    struct lab_frame frame;
    uint64_t message;
    int64_t time;
    TRY(lab_parse_message(look(player, &frame), lab_word(words, 0), &message));
    TRY(lab_parse_time(lab_word(words, 1), 100 * MILLISECOND, &time));
    return stage_delay(player_stage(player), message, time);
}

/* ---- clients ---- */

static struct error *run_put(struct player *player, struct lab_words *words)
{
    struct lab_request request;
    struct lab_frame frame;
    size_t asked;
    TRY(lab_parse_put(words, &request));
    TRY(lab_parse_member(look(player, &frame), request.member, &asked));
    return stage_put(player_stage(player), asked, request.key, request.value);
}

static struct error *run_get(struct player *player, struct lab_words *words)
{
    struct lab_request request;
    struct lab_frame frame;
    size_t asked;
    TRY(lab_parse_get(words, &request));
    TRY(lab_parse_member(look(player, &frame), request.member, &asked));
    return stage_get(player_stage(player), asked, request.key, request.serializable);
}

static struct error *run_compact(struct player *player, struct lab_words *words)
{
    uint64_t revision;
    TRY(lab_parse_number(lab_word(words, 0), 0, &revision));
    return stage_compact(player_stage(player), (int64_t)(revision & INT64_MAX));
}

/* ---- the table ---- */

#define HELP(english, chinese) LAB_SAY(english, chinese)
#define NO_LABEL               LAB_SAY(NULL, NULL)
/* Only for the `:` line and for files. */
#define LINE(name, arguments, kind, run, help)                                                               \
    {                                                                                                        \
        name, arguments, kind, {0}, NULL, NULL, {{NULL, NULL}}, help, run                                    \
    }
/* With a key that types a line. With a label, the key is listed in the bottom line. */
#define KEY(name, arguments, kind, run, first, second, shown, typed, label, help)                            \
    {                                                                                                        \
        name, arguments, kind, {first, second}, shown, typed, label, help, run                               \
    }

/* In the order of the bottom line and of the help page. */
static const struct lab_command commands[] = {
    KEY("play", "", LAB_SCREEN, NULL, ' ', 0, "Space", "play", LAB_SAY("play", "播放"),
        HELP("start or stop time", "让时间流动，或暂停")),
    KEY("step", "[N]", LAB_TIME, run_step, INPUT_RIGHT, 's', "→ s", "step", LAB_SAY("step", "单步"),
        HELP("go to the next visible event", "到下一个可见的事件")),
    KEY("back", "[N]", LAB_TIME, run_back, INPUT_LEFT, 'b', "← b", "back", LAB_SAY("back", "后退"),
        HELP("go one step back in time; a change made there starts another future",
             "在时间中后退一步；在那里的改动会产生另一个未来")),
    KEY("change", "[N]", LAB_TIME, run_change, 'n', 0, "n", "change", LAB_SAY("next change", "下个变化"),
        HELP("run until a role, a vote or the commit index changes, or a client gets an answer",
             "直到角色、投票或提交位置改变，或客户端得到答复")),
    KEY("message", "[N]", LAB_TIME, run_message, 'm', 0, "m", "message", NO_LABEL,
        HELP("run until the next message arrives", "直到下一条消息到达")),
    KEY("until", "CONDITION", LAB_TIME, run_until, 'u', 0, "u", "until ", NO_LABEL,
        HELP("run until the condition holds, for example: until leader", "直到条件成立：until leader")),
    LINE("run", "[TIME]", LAB_TIME, run_run,
         HELP("run for this long, for example: run 500ms", "立即运行一段时间：run 500ms")),
    KEY("to", "EVENT|end", LAB_TIME, run_to, INPUT_HOME, 0, "Home", "to 0", NO_LABEL,
        HELP("go to this event, in the past or the future", "跳到某个事件，过去或未来")),
    KEY("to", "end", LAB_TIME, run_to, INPUT_END, 0, "End", "to end", NO_LABEL,
        HELP("go to the last event that was seen", "已看到的最远处")),
    LINE("time", "NS [CONDITION]", LAB_TIME, run_time,
         HELP("run until this moment, or until the condition holds", "直到该时刻，或条件成立")),
    KEY("speed", "slower", LAB_SCREEN, NULL, '[', 0, "[", "speed slower", NO_LABEL,
        HELP("slow down; a number sets the speed: 0.1 is a tenth of real time",
             "或数字：0.1 为实际时间的十分之一")),
    KEY("speed", "faster", LAB_SCREEN, NULL, ']', 0, "]", "speed faster", NO_LABEL, HELP("speed up", "同上")),

    KEY("crash", "MEMBER", LAB_CHANGE, run_crash, 'k', 0, "k", "crash %m", LAB_SAY("crash", "断电"),
        HELP("cut its power: it loses what is not on its disk", "断电：未写入磁盘的内容丢失")),
    KEY("restart", "MEMBER", LAB_CHANGE, run_restart, 'r', 0, "r", "restart %m", LAB_SAY("restart", "重启"),
        HELP("start it when it is down, wake it when it is frozen", "启动已停机的成员，唤醒已冻结的成员")),
    KEY("cut", "A [B]", LAB_CHANGE, run_cut, 'c', 0, "c", "cut %m", LAB_SAY("cut off", "断网"),
        HELP("cut the links between A and B, members or groups (S1,S2 S3); without B: to all others",
             "切断两个成员或两组之间的链路（S1,S2 S3）；不写 B：与其余所有成员断开")),
    KEY("heal", "[A [B]]", LAB_CHANGE, run_heal, 'h', 0, "h", "heal", LAB_SAY("heal", "修复"),
        HELP("repair all links, or those between A and B", "修复所有链路，或 A 与 B 之间的链路")),
    KEY("put", "[KEY=VALUE] [MEMBER]", LAB_CHANGE, run_put, 'p', 0, "p", "put %m", LAB_SAY("put", "写入"),
        HELP("a client stores a value at this member; without KEY=VALUE, x gets the next number",
             "客户端请求该成员写入；不写内容时 x 取下一个数")),
    KEY("get", "[KEY] [MEMBER] [serializable]", LAB_CHANGE, run_get, 'g', 0, "g", "get x %m",
        LAB_SAY("get", "读取"),
        HELP("a client reads x at this member (linearizable)", "客户端在该成员线性一致地读取 x")),
    KEY("get", "x MEMBER serializable", LAB_CHANGE, run_get, 'G', 0, "G", "get x %m serializable", NO_LABEL,
        HELP("a client reads what this member has, even if it is out of date",
             "该成员自己现有的值，可能是旧的")),
    KEY("timeout", "MEMBER", LAB_CHANGE, run_timeout, 't', 0, "t", "timeout %m", LAB_SAY("time out", "超时"),
        HELP("it stops waiting for a leader and starts an election", "它不再等待领导者")),
    KEY("freeze", "MEMBER", LAB_CHANGE, run_freeze, 'z', 0, "z", "freeze %m", NO_LABEL,
        HELP("stop the process; messages wait for it", "成员静止，消息等待它")),
    LINE("slow", "TIME A [B]", LAB_CHANGE, run_slow,
         HELP("messages between A and B take this long", "它们之间的消息需要这么长时间")),
    KEY("transfer", "MEMBER", LAB_CHANGE, run_transfer, 'l', 0, "l", "transfer %m", NO_LABEL,
        HELP("the leader hands the leadership over to this member", "领导者把领导权交给它")),
    KEY("add", "", LAB_CHANGE, run_add, 'a', 0, "a", "add", NO_LABEL,
        HELP("add a member, as a learner", "增加一个成员，作为学习者")),
    KEY("promote", "MEMBER", LAB_CHANGE, run_promote, 'o', 0, "o", "promote %m", NO_LABEL,
        HELP("make the learner a voter", "学习者成为有投票权的成员")),
    KEY("remove", "MEMBER", LAB_CHANGE, run_remove, 'R', 0, "R", "remove %m", NO_LABEL,
        HELP("remove the member from the cluster for good", "从集群中永久移除")),
    KEY("compact", "[REVISION]", LAB_CHANGE, run_compact, 'C', 0, "C", "compact", NO_LABEL,
        HELP("delete the history of the keys", "丢弃键的历史")),
    KEY("drop", "MESSAGE", LAB_CHANGE, run_drop, 'x', 0, "x", "drop %p", NO_LABEL,
        HELP("lose the explained message; or name one: its number, next, or S1>S2",
             "被解释的消息丢失；手工输入：编号、next 或 S1>S2")),
    KEY("delay", "MESSAGE [TIME]", LAB_CHANGE, run_delay, 'y', 0, "y", "delay %p 100ms", NO_LABEL,
        HELP("let the message arrive later", "它晚一些到达")),
    KEY("duplicate", "MESSAGE", LAB_CHANGE, run_duplicate, 'd', 0, "d", "duplicate %p", NO_LABEL,
        HELP("let the message arrive twice", "它到达两次")),
    KEY("pre-vote", "[on|off]", LAB_CHANGE, run_pre_vote, 'v', 0, "v", "pre-vote", NO_LABEL,
        HELP("switch pre-vote on or off for members that start from now on",
             "此后启动的成员在提高任期前是否先询问")),
    KEY("check-quorum", "[on|off]", LAB_CHANGE, run_check_quorum, 'V', 0, "V", "check-quorum", NO_LABEL,
        HELP("switch check-quorum on or off for members that start from now on",
             "此后启动的领导者在听不到多数派时是否退位")),

    LINE("members", "N", LAB_SETUP, run_members, HELP("start again with N members", "以这么多成员重新开始")),
    LINE("seed", "N", LAB_SETUP, run_seed,
         HELP("start again with another seed; the same seed gives the same run",
              "以另一个随机种子重新开始；种子相同则过程相同")),
    LINE("snapshots", "N", LAB_SETUP, run_snapshots,
         HELP("start again, with a snapshot after every N entries", "重新开始，每 N 个条目做一次快照")),

    LINE("one-by-one", "[on|off]", LAB_SETUP, run_one_by_one,
         HELP("start again, with one entry in each message", "重新开始，每条消息只带一个条目")),

    KEY("select", "next|MEMBER", LAB_SCREEN, NULL, INPUT_TAB, 0, "Tab", "select next", NO_LABEL,
        HELP("choose the member that the keys act on; 1 to 7 and a click do it, too",
             "按键作用于哪个成员；也可按 1 到 7 或点击")),
    KEY("pick", "next|MESSAGE", LAB_SCREEN, NULL, INPUT_DOWN, 0, "↓", "pick next", NO_LABEL,
        HELP("explain the next message; a click explains any", "解释下一条到达的消息；也可点击")),
    KEY("pick", "previous", LAB_SCREEN, NULL, INPUT_UP, 0, "↑", "pick previous", NO_LABEL,
        HELP("explain the previous message", "前一条")),
    KEY("lesson", "[NAME]", LAB_SCREEN, NULL, 'L', 0, "L", "lesson", LAB_SAY("lessons", "课程"),
        HELP("list the lessons, or open one", "列出课程，或打开一课")),
    KEY("go", "", LAB_SCREEN, NULL, INPUT_ENTER, 0, "Enter", "go", NO_LABEL,
        HELP("go on in the lesson", "课程继续")),
    KEY("show", "", LAB_SCREEN, NULL, 'w', 0, "w", "show", NO_LABEL,
        HELP("let the lesson show how the task is done; press again to skip to the end",
             "课程自己演示所要求的操作；再按一次：立即完成")),
    KEY("save", "FILE", LAB_SCREEN, NULL, 'S', 0, "S", "save ", NO_LABEL,
        HELP("save the session; etcdtop lab FILE opens it again",
             "把会话保存为文本：etcdtop lab FILE 再次打开")),
    KEY("help", "", LAB_SCREEN, NULL, '?', INPUT_F(1), "? F1", "help", LAB_SAY("help", "帮助"),
        HELP("show this page", "本页")),
    KEY("quit", "", LAB_SCREEN, NULL, 'q', INPUT_F(10), "q F10", "quit", LAB_SAY("quit", "退出"),
        HELP("leave", "离开")),
};

enum { COMMANDS = sizeof(commands) / sizeof(commands[0]) };

size_t lab_command_count(void)
{
    return COMMANDS;
}

const struct lab_command *lab_command_at(size_t position)
{
    return &commands[position];
}

struct error *lab_command_find(const char *line, const struct lab_command **command)
{
    while (*line == ' ') line++;
    size_t size = strcspn(line, " ");
    for (size_t i = 0; i < COMMANDS; i++) {
        if (strlen(commands[i].name) != size || strncmp(commands[i].name, line, size) != 0) continue;
        *command = &commands[i];
        return NULL;
    }
    return lab_error(ERROR_INVALID, "there is no command \"%.*s\": ? lists them",
                     "没有命令 \"%.*s\"：按 ? 查看全部命令", (int)size, line);
}

const struct lab_command *lab_command_of_key(uint32_t key)
{
    for (size_t i = 0; i < COMMANDS; i++)
        for (size_t k = 0; k < LAB_BINDING_KEYS; k++)
            if (commands[i].keys[k] == key && key != INPUT_NONE) return &commands[i];
    return NULL;
}

struct error *lab_command_act(struct player *player, const char *line)
{
    const struct lab_command *command = NULL;
    struct lab_words words;
    TRY(lab_command_find(line, &command));
    lab_words_split(line, &words);
    return command->run(player, &words);
}

void lab_command_complete(struct bytes before, struct buf *addition, struct buf *choices)
{
    static const char *const members[] = {"S1", "S2", "S3",     "S4",       "S5",
                                          "S6", "S7", "leader", "follower", "down"};
    size_t start = before.size;
    while (start > 0 && before.data[start - 1] != ' ') start--;
    struct candidates candidates = {.partial = bytes_of(before.data + start, before.size - start),
                                    .choices = choices};
    if (start == 0) {
        for (size_t i = 0; i < COMMANDS; i++)
            if (i == 0 || strcmp(commands[i].name, commands[i - 1].name) != 0)
                candidates_offer(&candidates, commands[i].name);
    } else {
        if (bytes_starts_with(before, BYTES_LITERAL("until "))) condition_offer(&candidates);
        for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++)
            candidates_offer(&candidates, members[i]);
    }
    candidates_finish(&candidates, addition);
}

/* Pads the text to that width. Arrows have more bytes than columns. */
static void append_column(struct buf *out, const char *text, size_t width, bool ascii)
{
    const struct canvas canvas = {.glyphs = glyphs_get(ascii)};
    size_t columns = (size_t)canvas_text_width(&canvas, bytes_from_string(text));
    buf_append_string(out, text);
    for (; columns < width; columns++) buf_append_byte(out, ' ');
}

/* Wraps the text, so that a line of it and the columns before it fit into 80. */
static void append_help(struct buf *out, const char *text)
{
    for (bool is_first = true; text[0] != 0; is_first = false) {
        size_t size = canvas_line_size(text, 80 - HELP_INDENT);
        buf_printf(out, "%*s%.*s\n", is_first ? 0 : HELP_INDENT, "", (int)size, text);
        text += size;
        while (text[0] == ' ') text++;
    }
}

void lab_command_help(enum lab_language language, bool ascii, struct buf *out)
{
    for (size_t i = 0; i < COMMANDS; i++) {
        char line[64];
        snprintf(line, sizeof(line), "%s %s", commands[i].name, commands[i].arguments);
        buf_append_string(out, "  ");
        append_column(out, commands[i].shown == NULL ? "" : commands[i].shown, HELP_KEYS, ascii);
        append_column(out, line, HELP_INDENT - HELP_KEYS - 2, ascii);
        /* After a long command, the text begins on the next line. */
        if (strlen(line) >= HELP_INDENT - HELP_KEYS - 2) buf_printf(out, "\n%*s", HELP_INDENT, "");
        append_help(out, commands[i].help.text[language]);
    }
}
