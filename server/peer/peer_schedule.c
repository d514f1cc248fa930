/* Coordinates automatic defragmentation and backups, so that members take turns (cluster/schedule.h). The leader
 * sends GET /members/turns to all members; question and answer are JSON objects of numbers. */
#include "server/peer/peer_internal.h"

#include "api/json_scan.h"
#include "base/json_writer.h"
#include "server/peer/json_fields.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- the messages ---- */

/* Like json_fields_read, but refuses null. */
static bool read_object(struct bytes text, const struct json_field *fields)
{
    return bytes_starts_with(json_skip_blanks(text), BYTES_LITERAL("{")) && json_fields_read(text, fields);
}

static void write_question(struct buf *out, const struct schedule_question *question)
{
    json_open(out, NULL, '{');
    json_add_uint(out, "term", question->term);
    json_add_uint(out, "round", question->round);
    json_add_uint(out, "defragment", question->defragment);
    json_add_uint(out, "backup", question->backup);
    json_close(out, '}');
}

static bool read_question(struct bytes text, struct schedule_question *question)
{
    const struct json_field fields[] = {{"term", .unsigned_integer = &question->term},
                                        {"round", .unsigned_integer = &question->round},
                                        {"defragment", .unsigned_integer = &question->defragment},
                                        {"backup", .unsigned_integer = &question->backup},
                                        {0}};
    return read_object(text, fields);
}

static void write_answer(struct buf *out, const struct schedule_answer *answer)
{
    json_open(out, NULL, '{');
    json_add_uint(out, "defragmenting", answer->is_defragmenting);
    json_add_uint(out, "backing_up", answer->is_backing_up);
    json_add_uint(out, "free_bytes", answer->free_bytes);
    json_add_int(out, "backup_interval", answer->backup_interval);
    json_add_int(out, "backup_age", answer->backup_age);
    json_close(out, '}');
}

static bool read_answer(struct bytes text, struct schedule_answer *answer)
{
    uint64_t defragmenting = 0, backing_up = 0;
    const struct json_field fields[] = {{"defragmenting", .unsigned_integer = &defragmenting},
                                        {"backing_up", .unsigned_integer = &backing_up},
                                        {"free_bytes", .unsigned_integer = &answer->free_bytes},
                                        {"backup_interval", .integer = &answer->backup_interval},
                                        {"backup_age", .integer = &answer->backup_age},
                                        {0}};
    answer->backup_age = -1;
    if (!read_object(text, fields)) return false;

    answer->is_defragmenting = defragmenting != 0;
    answer->is_backing_up = backing_up != 0;
    return true;
}

/* ---- sending questions ---- */

struct schedule_round {
    peers_schedule_done *done;
    void *context;
    size_t count;
    struct schedule_answer answers[CLUSTER_MEMBERS_MAX];
};

static bool handle_answer(void *context, uint64_t member_id, int status, struct bytes body)
{
    struct schedule_round *round = context;
    struct schedule_answer answer = {.member_id = member_id, .reply = SCHEDULE_SILENT};
    if (status == 200 && read_answer(body, &answer))
        answer.reply = SCHEDULE_ANSWERED;
    else if (status == 404)
        answer.reply = SCHEDULE_UNSUPPORTED;
    else if (status != 0 && status != 409)
        return false;

    round->answers[round->count++] = answer;
    return true;
}

static void done(void *context)
{
    struct schedule_round *round = context;
    round->done(round->context, round->answers, round->count);
    free(round);
}

void peers_ask_schedule(struct peers *peers, const struct schedule_question *question, int64_t deadline,
                        peers_schedule_done *on_done, void *context)
{
    static const struct peer_round_kind kind = {PEER_SCHEDULE_PATH, handle_answer, done};
    struct schedule_round *round = mem_zalloc(1, sizeof(*round));
    struct buf body = {0};
    round->done = on_done;
    round->context = context;
    write_question(&body, question);
    peer_round_begin(peers, &kind, buf_bytes(&body), deadline, round);
    buf_deinit(&body);
}

/* ---- answering questions ---- */

void peers_set_schedule(struct peers *peers, peers_schedule_hear *hear, void *context)
{
    peers->hear_schedule = hear;
    peers->schedule_context = context;
}

void peer_serve_schedule(struct http_exchange *exchange, struct peers *peers)
{
    struct schedule_question question = {0};
    struct schedule_answer answer = {0};
    if (!read_question(http_body(exchange), &question)) {
        http_error(exchange, 400, "error unmarshalling request");
        return;
    }
    if (peers->closed || peers->hear_schedule == NULL) {
        http_error(exchange, 503, "etcdserver: server stopped");
        return;
    }
    if (!peers->hear_schedule(peers->schedule_context, &question, &answer)) {
        http_error(exchange, 409, "a newer leader has already made this request");
        return;
    }

    struct buf body = {0};
    write_answer(&body, &answer);
    http_respond(exchange, 200, "application/json", buf_bytes(&body));
    buf_deinit(&body);
}
