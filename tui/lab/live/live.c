#include "tui/lab/live/live.h"

#include "api/message.h"
#include "base/array.h"
#include "base/duration.h"
#include "base/memory.h"
#include "client/client.h"
#include "net/loop.h"
#include "tui/lab/frame/arguments.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/entry_text.h"
#include "tui/lab/frame/notes.h"
#include "tui/lab/live/links.h"
#include "tui/lab/live/processes.h"
#include "wal/wal.h"

#include "rpc.pb-c.h"
#include "tui/lab/words/words.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#define POLL_INTERVAL   (300 * MILLISECOND)
#define LOOP_RUN_TIME   (5 * MILLISECOND)
#define POLL_TIMEOUT    (2 * SECOND)  /* the timeout for polling a member's state */
#define REQUEST_TIMEOUT (10 * SECOND) /* the timeout for the user's requests */

struct live;

struct live_member {
    struct live *live;
    struct process *process;
    uint64_t id; /* the member's raft id; 0: not yet known */
    struct lab_member shown;
    uint64_t first_entry;   /* index of shown.entries[0] */
    uint64_t answered_term; /* the term in the last status, which also gave shown.role and shown.leader */
    bool awaits_status, awaits_keys;
    bool is_frozen; /* the laboratory has sent it SIGSTOP */
};

struct live {
    struct loop *loop;
    struct client *client;
    struct live_member members[LAB_MEMBERS_MAX];
    struct process processes[LAB_MEMBERS_MAX];
    size_t count;
    int64_t began, next_poll;
    struct lab_notes notes;
    unsigned last_auto_value; /* the counter that supplies a value to puts without one */
    bool cut[LAB_MEMBERS_MAX][LAB_MEMBERS_MAX];
    bool has_cut; /* at least one link is cut */
    uint64_t committed;
    struct lab_frame frame; /* the state before the current command */
};

static struct lab_note *note(struct live *live, enum lab_note_kind kind, int member)
{
    return lab_notes_add(&live->notes, (struct lab_note){.at = clock_monotonic() - live->began,
                                                         .event = live->notes.count + 1,
                                                         .kind = kind,
                                                         .member = member,
                                                         .peer = LAB_NOBODY});
}

/* ---- reading the members' logs from disk ---- */

static int member_index_of(const struct live *live, uint64_t id)
{
    for (size_t i = 0; id != 0 && i < live->count; i++)
        if (live->members[i].id == id) return (int)i;
    return LAB_NOBODY;
}

static void update_shown_log(struct live_member *member, const struct wal_content *content)
{
    struct lab_member *shown = &member->shown;
    const struct raft_entries *entries = &content->entries;
    size_t skipped = entries->count > LAB_ENTRIES_MAX ? entries->count - LAB_ENTRIES_MAX : 0;
    uint64_t ids[LAB_MEMBERS_MAX];
    for (size_t i = 0; i < member->live->count; i++) ids[i] = member->live->members[i].id;
    memset(shown->entries, 0, sizeof(shown->entries));
    for (size_t i = skipped; i < entries->count; i++)
        shown->entries[i - skipped] = lab_entry_of(&entries->items[i], ids, member->live->count);
    if (entries->count > 0) {
        member->first_entry = entries->items[skipped].index;
        shown->first = entries->items[0].index;
        shown->last = shown->stored = entries->items[entries->count - 1].index;
        shown->last_term = entries->items[entries->count - 1].term;
    }
    shown->term = content->hard_state.term;
    shown->vote = member_index_of(member->live, content->hard_state.vote);
    shown->commit = content->hard_state.commit;
}

/* Reads the member's WAL from the newest snapshot on. Errors are ignored: if the read collides with the start
 * of a new WAL segment, the next poll tries again. */
static void read_log(struct live_member *member)
{
    const struct wal_options options = {.fs = fs_real(), .logger = &log_discard};
    struct wal_snapshots snapshots = {0};
    struct wal_content content = {0};
    /* The directory is unknown if the member has not run since the laboratory started. */
    if (member->process->data_directory[0] == 0) return;
    char *directory = mem_printf("%s/member/wal", member->process->data_directory);
    struct error *error = wal_valid_snapshots(&options, directory, 0, &snapshots);
    if (error == NULL) {
        const struct wal_snapshot *newest =
            snapshots.count > 0 ? &snapshots.items[snapshots.count - 1] : NULL;
        error = wal_read(&options, directory, newest == NULL ? 0 : newest->index,
                         newest == NULL ? 0 : newest->term, &content);
    }
    if (error == NULL) update_shown_log(member, &content);
    error_free(error);
    wal_content_deinit(&content);
    wal_snapshots_deinit(&snapshots);
    free(directory);
}

/* ---- polling the members ---- */

static struct client_call_options call_options(const struct live_member *member, int64_t time)
{
    return (struct client_call_options){.endpoint = member->process->client_url,
                                        .deadline = client_deadline_after(time)};
}

static void on_status(void *context, struct client_reply *reply)
{
    struct live_member *member = context;
    struct live *live = member->live;
    const Etcdserverpb__StatusResponse *status = (const void *)reply->response;
    int self = (int)(member - live->members), leader = LAB_NOBODY;
    member->awaits_status = false;
    if (status != NULL) {
        member->id = status->header->member_id;
        member->answered_term = status->raftterm;
        member->shown.applied = status->raftappliedindex;
        member->shown.is_learner = status->islearner;
        leader = member_index_of(live, status->leader);
    }
    enum raft_role role = leader == self ? RAFT_LEADER : RAFT_FOLLOWER;
    if (role == RAFT_LEADER && member->shown.role != RAFT_LEADER)
        note(live, LAB_NOTE_LEADER, self)->term = status->raftterm;
    member->shown.leader = leader;
    member->shown.role = role;
    member->shown.is_voter = !member->shown.is_learner;
}

static void on_keys(void *context, struct client_reply *reply)
{
    struct live_member *member = context;
    const Etcdserverpb__RangeResponse *range = (const void *)reply->response;
    member->awaits_keys = false;
    if (range == NULL) return;
    memset(member->shown.keys, 0, sizeof(member->shown.keys));
    member->shown.key_count = (size_t)range->count;
    for (size_t i = 0; i < range->n_kvs && i < LAB_KEYS_MAX; i++) {
        const Mvccpb__KeyValue *pair = range->kvs[i];
        member->shown.keys[i] = lab_key_of(message_bytes(pair->key), message_bytes(pair->value));
    }
}

static void request_status_and_keys(struct live_member *member)
{
    struct client_call_options options = call_options(member, POLL_TIMEOUT);
    if (!member->awaits_status) {
        Etcdserverpb__StatusRequest status = ETCDSERVERPB__STATUS_REQUEST__INIT;
        member->awaits_status = true;
        client_call(member->live->client, CLIENT_STATUS, &status.base, &options, on_status, member);
    }
    if (!member->awaits_keys) {
        Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
        range.key = range.range_end = message_binary(bytes_of("\0", 1));
        range.limit = LAB_KEYS_MAX;
        range.serializable = true;
        member->awaits_keys = true;
        client_call(member->live->client, CLIENT_RANGE, &range.base, &options, on_keys, member);
    }
}

static void poll_members(struct live *live)
{
    uint64_t committed = live->committed;
    client_connect_now(live->client);
    for (size_t i = 0; i < live->count; i++) {
        struct live_member *member = &live->members[i];
        member->shown.life = process_life(member->process);
        read_log(member);
        if (member->shown.commit > committed) committed = member->shown.commit;
        if (member->shown.life == LAB_UP) request_status_and_keys(member);
        if (member->shown.life == LAB_DOWN) member->shown.role = RAFT_FOLLOWER;
    }
    /* Apply the cuts again, because restarted members have new sockets. */
    if (live->has_cut) error_free(links_set(live->processes, live->count, live->cut));
    if (committed > live->committed && live->committed != 0)
        note(live, LAB_NOTE_COMMIT, 0)->index = committed;
    live->committed = committed;
}

static void poll_and_run_loop(struct live *live)
{
    int64_t now = clock_monotonic();
    if (now >= live->next_poll) {
        live->next_poll = now + POLL_INTERVAL;
        poll_members(live);
    }
    for (int64_t end = now + LOOP_RUN_TIME; now < end; now = clock_monotonic())
        loop_run_once(live->loop, end - now);
}

/* ---- attaching and detaching ---- */

struct error *live_new(const char *folder, struct live **made)
{
    const char *endpoints[LAB_MEMBERS_MAX];
    size_t endpoint_count = 0;
    struct live *live = mem_zalloc(1, sizeof(*live));
    struct error *error = processes_find(folder, live->processes, &live->count);
    if (error != NULL) {
        free(live);
        return error;
    }

    live->began = clock_monotonic();
    for (size_t i = 0; i < live->count; i++) {
        struct live_member *member = &live->members[i];
        *member = (struct live_member){.live = live, .process = &live->processes[i]};
        member->shown.vote = member->shown.leader = member->shown.transfer_to = LAB_NOBODY;
        if (member->process->client_url[0] != 0) endpoints[endpoint_count++] = member->process->client_url;
    }

    live->loop = loop_new();
    const struct client_options options = {.endpoints = endpoints, .endpoint_count = endpoint_count};
    error = client_new(live->loop, &options, &live->client);
    if (error == NULL)
        *made = live;
    else
        live_free(live);
    return error;
}

void live_free(struct live *live)
{
    if (live == NULL) return;
    for (size_t i = 0; i < live->count; i++)
        if (live->members[i].is_frozen) error_free(process_signal(live->members[i].process, SIGCONT));
    memset(live->cut, 0, sizeof(live->cut));
    if (live->has_cut) error_free(links_set(live->processes, live->count, live->cut));
    client_free(live->client);
    loop_free(live->loop);
    lab_notes_deinit(&live->notes);
    free(live);
}

/* Reconciles the member's WAL with its status, which were read at different moments. If the WAL has the older
 * term, its vote is discarded. If the status has the older term, its role and leader are discarded. */
static void keep_newest_term(struct lab_member *shown, uint64_t answered_term)
{
    if (answered_term > shown->term) {
        shown->term = answered_term;
        shown->vote = LAB_NOBODY;
    } else if (answered_term < shown->term) {
        shown->role = RAFT_FOLLOWER;
        shown->leader = LAB_NOBODY;
    }
}

void live_observe(const struct live *live, struct lab_frame *frame)
{
    *frame = (struct lab_frame){
        .is_live = true,
        .now = clock_monotonic() - live->began,
        .event = live->notes.count,
        .members = live->count,
        .pre_vote = true,
        .check_quorum = true,
        .committed = live->committed,
        .known_committed = live->committed,
    };

    uint64_t last = 0;
    for (size_t i = 0; i < live->count; i++)
        if (live->members[i].shown.last > last) last = live->members[i].shown.last;
    frame->first_entry = last > LAB_ENTRIES_MAX ? last - LAB_ENTRIES_MAX + 1 : 1;
    for (size_t i = 0; i < live->count; i++) {
        const struct live_member *member = &live->members[i];
        struct lab_member *shown = &frame->member[i];
        *shown = member->shown;
        keep_newest_term(shown, member->answered_term);
        memset(shown->entries, 0, sizeof(shown->entries));
        for (uint64_t k = 0; k < LAB_ENTRIES_MAX; k++) {
            uint64_t index = frame->first_entry + k;
            if (index >= member->first_entry && index < member->first_entry + LAB_ENTRIES_MAX)
                shown->entries[k] = member->shown.entries[index - member->first_entry];
        }
    }

    memcpy(frame->cut, live->cut, sizeof(frame->cut));
    lab_notes_show(&live->notes, frame);
}

/* ---- cutting and healing links between members ---- */

/* Runs `cut` or `heal`. */
static struct error *run_links(struct live *live, struct lab_words *words)
{
    bool cuts = strcmp(words->command, "cut") == 0;
    struct lab_groups groups = LAB_ALL_LINKS;
    if (cuts || words->count > 0) TRY(lab_parse_groups(&live->frame, words, 0, &groups));

    live->has_cut = false;
    for (size_t a = 0; a < live->count; a++)
        for (size_t b = 0; b < live->count; b++) {
            if (lab_groups_have_link(groups, a, b)) live->cut[a][b] = cuts;
            live->has_cut = live->has_cut || live->cut[a][b];
        }
    return links_set(live->processes, live->count, live->cut);
}

/* ---- commands that control members or send client requests ---- */

static struct error *find_member(struct live *live, const char *name, struct live_member **member)
{
    size_t found;
    TRY(lab_parse_member(&live->frame, name, &found));
    *member = &live->members[found];
    return NULL;
}

static struct error *run_crash(struct live *live, struct lab_words *words)
{
    struct live_member *member;
    TRY(find_member(live, lab_word(words, 0), &member));
    return process_signal(member->process, SIGKILL);
}

static struct error *run_freeze(struct live *live, struct lab_words *words)
{
    struct live_member *member;
    TRY(find_member(live, lab_word(words, 0), &member));
    member->is_frozen = true;
    return process_signal(member->process, SIGSTOP);
}

static struct error *run_restart(struct live *live, struct lab_words *words)
{
    struct live_member *member;
    TRY(find_member(live, lab_word(words, 0), &member));
    enum lab_life life = process_life(member->process);
    if (life == LAB_UP) return lab_error(ERROR_INVALID, SAY_RUNS_ALREADY, member->process->name);
    member->is_frozen = false;
    return life == LAB_FROZEN ? process_signal(member->process, SIGCONT) : process_start(member->process);
}

/* A request of the user that has no answer yet. */
struct pending_call {
    struct live *live;
    int member;
    char asked[LAB_ANSWER];
};

static void on_answer(void *context, struct client_reply *reply)
{
    struct pending_call *call = context;
    struct buf text = {0};
    const Etcdserverpb__RangeResponse *range = (const void *)reply->response;
    bool is_range = range != NULL && range->base.descriptor == &etcdserverpb__range_response__descriptor;
    buf_printf(&text, "%s: ", call->asked);
    if (reply->error != NULL)
        buf_append_string(&text, reply->error->message);
    else if (is_range && range->n_kvs > 0)
        buf_append_bytes(&text, message_bytes(range->kvs[0]->value));
    else
        buf_append_string(&text, is_range ? "no such key" : "OK");
    snprintf(note(call->live, LAB_NOTE_ANSWER, call->member)->text, LAB_ANSWER, "%s", buf_string(&text));
    buf_deinit(&text);
    free(call);
}

static void send_request(struct live_member *member, enum client_rpc rpc, const ProtobufCMessage *request,
                         const char *asked)
{
    struct pending_call *call = mem_zalloc(1, sizeof(*call));
    struct client_call_options options = call_options(member, REQUEST_TIMEOUT);
    call->live = member->live;
    call->member = (int)(member - member->live->members);
    snprintf(call->asked, sizeof(call->asked), "%.*s", LAB_ANSWER - 1, asked);
    client_call(member->live->client, rpc, request, &options, on_answer, call);
}

/* Runs `put` or `get`. */
static struct error *run_request(struct live *live, struct lab_words *words)
{
    struct lab_request request;
    struct live_member *member;
    TRY(lab_parse_request(words, &request));
    TRY(find_member(live, request.member, &member));

    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    put.key = range.key = message_binary(bytes_from_string(request.key));
    if (request.is_put) {
        char digits[LAB_DIGITS];
        if (request.value == NULL) request.value = lab_digits(digits, ++live->last_auto_value);
        put.value = message_binary(bytes_from_string(request.value));
        send_request(member, CLIENT_PUT, &put.base, lab_request_text(&request).text);
    } else {
        range.serializable = request.serializable;
        send_request(member, CLIENT_RANGE, &range.base, lab_request_text(&request).text);
    }
    return NULL;
}

static struct error *run_transfer(struct live *live, struct lab_words *words)
{
    Etcdserverpb__MoveLeaderRequest move = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    struct live_member *to, *leader;
    TRY(find_member(live, lab_word(words, 0), &to));
    TRY(find_member(live, "leader", &leader));
    move.targetid = to->id;
    send_request(leader, CLIENT_MOVE_LEADER, &move.base, "transfer");
    return NULL;
}

static const struct live_command {
    const char *name;
    struct error *(*run)(struct live *live, struct lab_words *words);
} live_commands[] = {
    {"crash", run_crash}, {"freeze", run_freeze},     {"restart", run_restart}, {"put", run_request},
    {"get", run_request}, {"transfer", run_transfer}, {"cut", run_links},       {"heal", run_links},
};

static const struct live_command *find_command(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(live_commands); i++)
        if (strcmp(live_commands[i].name, name) == 0) return &live_commands[i];
    return NULL;
}

bool live_knows(const char *name)
{
    return find_command(name) != NULL;
}

struct error *live_do(struct live *live, const char *name, const char *line)
{
    struct lab_words words;
    lab_words_split(line, &words);
    const struct live_command *found = find_command(name);
    struct error *error = NULL;

    char text[LAB_ANSWER];
    live_observe(live, &live->frame);
    lab_action_text(&live->frame, line, text);
    if (found != NULL)
        error = found->run(live, &words);
    else if (strcmp(name, "time") != 0)
        error = lab_error(ERROR_INVALID, SAY_NOT_FOR_PROCESSES, name);
    if (error == NULL && found != NULL) {
        memcpy(note(live, LAB_NOTE_ACTION, 0)->text, text, sizeof(text));
        lab_notes_move_back(&live->notes, live->frame.notes_in_all);
    }
    poll_and_run_loop(live);
    return error;
}
