/* Runs the servers of the Raft paper's model (paper/server.h) on the simulator's network. */
#include "tui/lab/stage/paper_engine.h"

#include "base/array.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "tui/lab/frame/entry_text.h"

#include <sys/param.h>

/* The clock advances only by events, so idle events at this interval keep it moving evenly. */
#define TICK (10 * MILLISECOND)

enum { INBOX_MAX = 256 };

static struct paper_message message_of(const struct sim_packet *packet)
{
    struct paper_message message;
    bytes_copy(&message, blob_bytes(packet->bytes));
    return message;
}

/* Sends a server's message, or drops it if too many are in flight. */
static void on_send(void *context, const struct paper_message *message)
{
    struct stage *stage = context;
    if (message->to >= (int)stage->paper->count || sim_network_count(stage->network) >= STAGE_FLIGHTS_MAX)
        return;
    sim_network_send_bytes(stage->network, (size_t)message->from, (size_t)message->to, message->type,
                           bytes_of(message, sizeof(*message)), stage->paper->world.now);
}

/* ---- members ---- */

static struct error *start(struct stage *stage, size_t member)
{
    stage->paper->world.rules_off = stage->hooks.rules_off;
    stage->paper->members[member].life = LAB_UP;
    struct paper_server *server = server_of(stage, member);
    paper_server_start(server);

    if (server->world->settings.is_without_raft) server->commit_index = server->last;
    paper_server_apply(server);
    return NULL;
}

static void add_member(struct stage *stage)
{
    size_t member = stage->paper->count++;
    *server_of(stage, member) =
        (struct paper_server){.world = &stage->paper->world, .id = (int)member, .voted_for = LAB_NOBODY};
    error_free(start(stage, member));
}

static struct error *bootstrap(struct stage *stage)
{
    const struct sim_link link = {.delay = lab_default_settings.latency,
                                  .jitter = lab_default_settings.jitter};
    stage->paper = mem_zalloc(1, sizeof(*stage->paper));
    stage->paper->world =
        (struct paper_environment){.settings = lab_default_settings,
                                   .batch = stage->options.one_by_one ? 1 : LAB_BATCH_MAX,
                                   .snapshot_count = stage->options.snapshot_count,
                                   .initial_config = {.quorums = {(1u << stage->options.members) - 1}},
                                   .send = on_send,
                                   .apply = paper_on_apply,
                                   .context = stage};
    rng_init(&stage->paper->world.rng, stage->options.seed);
    stage->network = sim_network_new(rng_next(&stage->paper->world.rng), LAB_MEMBERS_MAX, &link);

    for (size_t i = 0; i < stage->options.members; i++) add_member(stage);
    return NULL;
}

static void crash(struct stage *stage, size_t number)
{
    struct paper_member *member = &stage->paper->members[number];
    member->life = LAB_DOWN;
    member->forced_timeout_at = 0;
    member->inbox_count = 0;
    member->server.commit_index = member->server.last_applied = 0;
    paper_server_set_role(&member->server, RAFT_FOLLOWER);
    paper_machine_clear(&member->machine);
    paper_end_calls(stage, number);
}

static void wipe(struct stage *stage, size_t member)
{
    struct paper_server *server = server_of(stage, member);
    crash(stage, member);
    stage->paper->has_lost_data = true;
    paper_server_truncate(server, 0);
    server->current_term = 0;
    server->voted_for = LAB_NOBODY;
}

/* Freezes or thaws a member. Its timer does not run while it is frozen. */
static void freeze(struct stage *stage, size_t number, bool is_frozen)
{
    struct paper_member *member = &stage->paper->members[number];
    int64_t pause = member->life == LAB_FROZEN ? stage->paper->world.now - member->frozen_at : 0;
    member->server.timer_began += pause;
    member->server.timer_ends += pause;
    member->frozen_at = stage->paper->world.now;
    member->life = is_frozen ? LAB_FROZEN : LAB_UP;
}

static struct error *time_out(struct stage *stage, size_t member)
{
    if (stage->paper->world.settings.is_without_raft) return lab_error(ERROR_INVALID, SAY_RAFT_IS_OFF);
    if (!paper_server_may_campaign(server_of(stage, member)))
        return lab_error(ERROR_INVALID, SAY_IS_NO_VOTER, lab_name((int)member));
    stage->paper->members[member].forced_timeout_at = stage->paper->world.now + PAPER_REACTION_DELAY;
    return NULL;
}

static bool drop(struct stage *stage, uint64_t message)
{
    struct sim_packet packet;
    if (!sim_network_take_out(stage->network, message, &packet)) return false;
    sim_packet_deinit(&packet);
    return true;
}

/* Starts the servers that the committed configuration adds, and shuts down those that it removes. */
static void follow_config(struct stage *stage)
{
    struct paper_cluster *cluster = stage->paper;
    unsigned members = paper_voters(&cluster->config) | cluster->config.learners;
    while (members >> cluster->count != 0) add_member(stage);

    for (size_t i = 0; i < cluster->count && members != 0; i++) {
        if (lab_has(members, (int)i) || cluster->members[i].life == LAB_REMOVED) continue;
        /* note a last commit, possibly of its own removal, before the crash erases it */
        stage_detect_changes(stage);
        crash(stage, i);
        cluster->members[i].life = LAB_REMOVED;
        stage_note(stage, LAB_NOTE_REMOVED, i);
    }
}

/* ---- scheduling and running events ---- */

struct event {
    int64_t at;
    enum { EVENT_TICK, EVENT_ARRIVAL, EVENT_INBOX, EVENT_TIMER, EVENT_CALL } kind;
    size_t subject; /* the number of the member or call that the event is for */
};

static void keep_earlier(struct event *next, struct event other)
{
    if (other.at < next->at) *next = other;
}

static bool has_timer(const struct stage *stage, const struct paper_server *server)
{
    return server->role == RAFT_LEADER ||
           (!stage->options.holds_timers && !server->world->settings.is_without_raft);
}

static struct event next_event(const struct stage *stage)
{
    int64_t now = stage->paper->world.now;
    struct event next = {.kind = EVENT_CALL};
    next.at = paper_next_call(stage, &next.subject);

    for (size_t i = 0; i < stage->paper->count; i++) {
        const struct paper_member *member = &stage->paper->members[i];
        if (member->life != LAB_UP) continue;
        if (member->inbox_count > 0) keep_earlier(&next, (struct event){now, EVENT_INBOX, i});
        if (member->forced_timeout_at != 0)
            keep_earlier(&next, (struct event){member->forced_timeout_at, EVENT_TIMER, i});
        if (has_timer(stage, &member->server))
            keep_earlier(&next, (struct event){member->server.timer_ends, EVENT_TIMER, i});
    }
    keep_earlier(&next, (struct event){sim_network_next(stage->network), EVENT_ARRIVAL, 0});
    keep_earlier(&next, (struct event){now - now % TICK + TICK, EVENT_TICK, 0});

    if (next.at < now) next.at = now;
    return next;
}

void paper_apply_alone(struct paper_server *server, const struct paper_command *command)
{
    paper_server_append(server, (struct paper_entry){1, command});
    server->commit_index = server->last;
    paper_server_apply(server);
    server->outcome = (struct lab_outcome){.verdict = LAB_APPLIES_COPY};
}

static void deliver(struct stage *stage, const struct paper_message *message)
{
    struct paper_server *server = server_of(stage, (size_t)message->to);
    if (message->type == RAFT_PROP)
        paper_apply_alone(server, message->entries[0].command);
    else
        paper_server_receive(server, message);

    stage->outcome = server->outcome;
    stage_note_arrival(stage, LAB_NOTE_DELIVERED, message->from, message->to, message->type);
    stage_note_refusal(stage, message->from, message->to, message->type, message->term);
    stage_note_steps(stage, message->to, server->outcome.fired);
    if (server->outcome.verdict == LAB_INSTALLS)
        stage_note(stage, LAB_NOTE_INSTALLS, (size_t)message->to)->index = message->index;
}

static void arrive(struct stage *stage)
{
    struct sim_packet packet;
    if (!sim_network_take(stage->network, stage->paper->world.now, &packet)) return;
    struct paper_message message = message_of(&packet);
    struct paper_member *member = &stage->paper->members[message.to];
    sim_packet_deinit(&packet);

    if (member->life == LAB_UP) {
        deliver(stage, &message);
    } else if (member->life != LAB_FROZEN) {
        stage->outcome.verdict = LAB_FINDS_NOBODY;
        stage_note_arrival(stage, LAB_NOTE_REFUSED, message.from, message.to, message.type);
    } else if (member->inbox_count == INBOX_MAX) {
        stage->outcome.verdict = LAB_DROPPED;
    } else {
        ARRAY_ADD(member->inbox, member->inbox_count, message);
    }
}

static void read_inbox(struct stage *stage, struct paper_member *member)
{
    deliver(stage, &member->inbox[0]);
    memmove(member->inbox, member->inbox + 1, --member->inbox_count * sizeof(*member->inbox));
}

static void fire_timer(struct stage *stage, struct paper_member *member)
{
    member->forced_timeout_at = 0;
    paper_server_time_out(&member->server);
    stage_note_steps(stage, member->server.id, member->server.outcome.fired);
}

static bool step(struct stage *stage, int64_t until)
{
    struct paper_cluster *cluster = stage->paper;
    struct event event = next_event(stage);
    if (event.at > until) return false;

    const uint64_t facts[] = {(uint64_t)event.at, event.kind, event.subject};
    cluster->trace = crc32c(cluster->trace, facts, sizeof(facts));
    cluster->events++;
    cluster->is_typed = false;
    cluster->world.now = event.at;
    cluster->world.rules_off = stage->hooks.rules_off;

    if (event.kind == EVENT_ARRIVAL) arrive(stage);
    if (event.kind == EVENT_INBOX) read_inbox(stage, &cluster->members[event.subject]);
    if (event.kind == EVENT_TIMER) fire_timer(stage, &cluster->members[event.subject]);
    if (event.kind == EVENT_CALL) paper_run_call(stage, event.subject);
    follow_config(stage);
    if (stage_awaits_progress(stage)) paper_pursue_progress(stage);
    return true;
}

static int64_t now(const struct stage *stage)
{
    return stage->paper->world.now;
}

static uint64_t count_events(const struct stage *stage)
{
    return stage->paper->events;
}

static int64_t next_time(const struct stage *stage)
{
    return next_event(stage).at;
}

/* ---- reading the state ---- */

static size_t count_members(const struct stage *stage)
{
    return stage->paper->count;
}

static enum lab_life life_of(const struct stage *stage, size_t member)
{
    return stage->paper->members[member].life;
}

static struct stage_member read_member(const struct stage *stage, size_t member)
{
    const struct paper_server *server = server_of(stage, member);
    const unsigned *quorums = paper_server_config(server, server->last)->quorums;
    return (struct stage_member){.is_up = life_of(stage, member) <= LAB_FROZEN,
                                 .is_joint = quorums[1] != 0,
                                 .quorums = {quorums[0], quorums[1]},
                                 .role = server->role,
                                 .term = server->current_term,
                                 .vote = server->voted_for,
                                 .leader = server->leader,
                                 .first = 1,
                                 .last = server->last,
                                 .last_term = paper_server_term_at(server, server->last),
                                 .stored = server->last,
                                 .commit = server->commit_index < server->last ? server->commit_index
                                                                               : server->last,
                                 .applied = server->last_applied};
}

static uint64_t term_at(const struct stage *stage, size_t member, uint64_t index)
{
    return paper_server_term_at(server_of(stage, member), index);
}

static struct lab_entry entry_at(const struct stage *stage, size_t member, uint64_t index)
{
    struct lab_entry shown = {.term = term_at(stage, member, index)};
    if (shown.term == 0) return shown;

    const struct paper_command *command = server_of(stage, member)->log[index - 1].command;
    memcpy(shown.text, command->text, LAB_TEXT);
    shown.checksums = command->checksums;
    return shown;
}

static uint32_t checksum_at(const struct stage *stage, size_t member, uint64_t index)
{
    struct lab_entry entry = entry_at(stage, member, index);
    return crc32c(entry.checksums.value, entry.text, strlen(entry.text));
}

/* Whether the message tells its receiver nothing new. Appends to a member that is not running count too, because
 * the leader repeats them endlessly. */
static bool is_routine(const struct stage *stage, const struct sim_packet *packet)
{
    struct paper_message message = message_of(packet);
    const struct paper_server *to = server_of(stage, packet->to);
    uint64_t last = message.index + message.count;
    if (message.type == RAFT_SNAP) return life_of(stage, packet->to) != LAB_UP;
    if (message.type != RAFT_APP && message.type != RAFT_APP_RESP) return false;
    if (life_of(stage, packet->to) != LAB_UP) return true;
    if (message.term != to->current_term) return false;

    if (message.type == RAFT_APP_RESP)
        return message.success && message.count == 0 && last <= to->match_index[message.from];
    return message.count == 0 && (to->leader == message.from || to->role == RAFT_LEADER) &&
           last <= to->last && paper_server_term_at(to, last) == message.log_term &&
           message.leader_commit <= to->commit_index;
}

static void describe(const struct stage *stage, const struct sim_packet *packet, struct lab_message *shown)
{
    struct paper_message message = message_of(packet);
    bool is_reply = message.type == RAFT_APP_RESP || message.type == RAFT_VOTE_RESP;
    (void)stage;

    shown->reject = is_reply && !message.success;
    shown->term = message.term;
    shown->log_term = message.log_term;
    shown->index = message.index + (message.success ? message.count : 0);
    shown->commit = message.leader_commit;
    shown->conflict_term = message.conflict_term;
    shown->conflict_index = message.conflict_index;
    shown->entries = is_reply ? 0 : message.count;
    for (size_t i = 0; i < shown->entries; i++) shown->terms[i] = message.entries[i].term;
    if (shown->entries > 0) memcpy(shown->text, message.entries[message.count - 1].command->text, LAB_TEXT);
}

static void observe_peers(const struct paper_server *server, struct lab_member *shown)
{
    const struct paper_config *config = paper_server_config(server, server->last);
    memcpy(shown->quorums, config->quorums, sizeof(shown->quorums));

    for (int i = 0; i < LAB_MEMBERS_MAX; i++) {
        shown->voters[i] = lab_has(paper_voters(config), i);
        if (lab_has(server->refused, i)) shown->votes[i] = RAFT_VOTE_NO;
        if (lab_has(server->granted, i)) shown->votes[i] = RAFT_VOTE_YES;
        if (server->role != RAFT_LEADER) continue;
        shown->progress[i].match = i == server->id ? server->last : server->match_index[i];
        shown->progress[i].next = i == server->id ? server->last + 1 : server->next_index[i];
    }
}

static void observe_member(const struct stage *stage, size_t number, struct lab_member *shown)
{
    const struct paper_member *member = &stage->paper->members[number];
    const struct paper_server *server = &member->server;

    shown->life = member->life;
    shown->is_timing_out = member->forced_timeout_at != 0;
    shown->is_prompted = shown->is_timing_out || member->inbox_count > 0;
    shown->role = server->role;
    shown->term = server->current_term;
    shown->vote = server->voted_for;
    shown->leader = server->leader;
    shown->transfer_to = LAB_NOBODY;
    shown->first = paper_server_snapshot_index(server) + 1;
    shown->last = shown->stored = server->last;
    shown->last_term = paper_server_term_at(server, server->last);
    shown->commit = server->commit_index;
    shown->applied = server->last_applied;
    observe_peers(server, shown);

    if (member->life <= LAB_FROZEN && has_timer(stage, server)) {
        shown->has_waited = (member->life == LAB_UP ? now(stage) : member->frozen_at) - server->timer_began;
        shown->waits = server->timer_ends - server->timer_began;
    }

    shown->key_count = member->machine.key_count;
    for (size_t i = 0; i < shown->key_count && i < LAB_KEYS_MAX; i++)
        shown->keys[i] = lab_key_of(bytes_from_string(member->machine.keys[i].key),
                                    bytes_from_string(member->machine.keys[i].value));
}

static void observe(const struct stage *stage, struct lab_frame *frame)
{
    const struct paper_cluster *cluster = stage->paper;
    const struct paper_config *config =
        cluster->config_index > 0 ? &cluster->config : &cluster->world.initial_config;
    uint64_t last = 0;
    for (size_t i = 0; i < cluster->count; i++)
        if (server_of(stage, i)->last > last) last = server_of(stage, i)->last;

    frame->first_entry = last > LAB_ENTRIES_MAX ? last - LAB_ENTRIES_MAX + 1 : 1;
    frame->settings = cluster->world.settings;
    frame->trace = cluster->trace;
    frame->is_joint = config->quorums[1] != 0;
    frame->is_typed = cluster->is_typed;
    frame->flaw_count = cluster->flaw_count;
    memcpy(frame->flaws, cluster->flaws, sizeof(frame->flaws));

    for (size_t i = 0; i < cluster->count; i++) {
        struct lab_member *shown = &frame->member[i];
        observe_member(stage, i, shown);
        shown->is_voter = lab_has(paper_voters(config), (int)i);
        shown->is_learner = !shown->is_voter && lab_has(config->learners, (int)i);
        frame->is_joint |= shown->role == RAFT_LEADER && shown->quorums[1] != 0;
        for (uint64_t index = MAX(frame->first_entry, shown->first); index <= shown->last; index++)
            shown->entries[index - frame->first_entry] = entry_at(stage, i, index);
    }
    for (size_t i = cluster->first_waiting; i < stage->call_count; i++)
        if (!cluster->calls[i].is_over && cluster->calls[i].arrives != 0)
            frame->member[cluster->calls[i].member].is_prompted = true;
}

const struct stage_engine paper_engine = {
    .bootstrap = bootstrap,
    .now = now,
    .event = count_events,
    .next = next_time,
    .step = step,
    .members = count_members,
    .life = life_of,
    .member = read_member,
    .term_at = term_at,
    .checksum_at = checksum_at,
    .entry_at = entry_at,
    .is_routine = is_routine,
    .describe = describe,
    .observe = observe,
    .crash = crash,
    .start = start,
    .wipe = wipe,
    .freeze = freeze,
    .time_out = time_out,
    .drop = drop,
    .request = paper_request,
    .add_learner = paper_add_learner,
    .promote = paper_promote,
    .remove = paper_remove,
    .joint = paper_joint,
};
