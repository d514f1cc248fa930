/* Coordinates automatic defragmentation and backups, so that members take turns (cluster/schedule.h). The leader
 * sends GET /members/turns to all members; question and answer are JSON objects of numbers. */
#include "server/peer/peer_internal.h"

#include "base/json_writer.h"
#include "cluster/json_reader.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- numbers as JSON ---- */

/* A 64-bit field of a question or an answer. A row without a name ends the list. */
struct number {
    const char *name;
    size_t offset;
    bool is_signed;
};

#define NUMBER(struct_, field_, is_signed_)                                                                  \
    {                                                                                                        \
        .name = #field_, .offset = offsetof(struct struct_, field_), .is_signed = is_signed_                 \
    }

static const struct number question_numbers[] = {
    NUMBER(schedule_question, term, false),
    NUMBER(schedule_question, round, false),
    NUMBER(schedule_question, defragment, false),
    NUMBER(schedule_question, backup, false),
    {0},
};

/* The fields of a struct schedule_answer as 64-bit numbers, for conversion to and from JSON. */
struct schedule_numbers {
    uint64_t defragmenting, backing_up, free_bytes;
    int64_t backup_interval, backup_age;
};

static const struct number answer_numbers[] = {
    NUMBER(schedule_numbers, defragmenting, false), NUMBER(schedule_numbers, backing_up, false),
    NUMBER(schedule_numbers, free_bytes, false),    NUMBER(schedule_numbers, backup_interval, true),
    NUMBER(schedule_numbers, backup_age, true),     {0},
};

static void write_numbers(struct buf *out, const void *from, const struct number *numbers)
{
    json_open(out, NULL, '{');
    for (size_t i = 0; numbers[i].name != NULL; i++) {
        const void *field = (const char *)from + numbers[i].offset;
        if (numbers[i].is_signed)
            json_add_int(out, numbers[i].name, *(const int64_t *)field);
        else
            json_add_uint(out, numbers[i].name, *(const uint64_t *)field);
    }
    json_close(out, '}');
}

static void read_number(struct json_reader *reader, struct bytes key, void *to, const struct number *numbers)
{
    for (size_t i = 0; numbers[i].name != NULL; i++) {
        void *field = (char *)to + numbers[i].offset;
        if (!bytes_equal(key, bytes_from_string(numbers[i].name))) continue;
        if (numbers[i].is_signed)
            json_read_int64(reader, field);
        else
            json_read_uint64(reader, field);
        return;
    }
    json_skip(reader);
}

static bool read_numbers(struct bytes text, void *to, const struct number *numbers)
{
    struct json_reader reader = json_reader_of(text);
    struct buf key = {0};
    bool is_object = json_enter(&reader, '{');
    while (is_object && json_next_key(&reader, &key)) read_number(&reader, buf_bytes(&key), to, numbers);
    buf_deinit(&key);
    return is_object && !reader.failed;
}

/* ---- sending questions ---- */

struct schedule_round {
    peers_schedule_done *done;
    void *context;
    size_t count;
    struct schedule_answer answers[CLUSTER_MEMBERS_MAX];
};

static bool take(void *context, uint64_t member_id, int status, struct bytes body)
{
    struct schedule_round *round = context;
    struct schedule_numbers numbers = {.backup_age = -1};
    struct schedule_answer answer = {.member_id = member_id, .reply = SCHEDULE_SILENT};
    if (status == 200 && read_numbers(body, &numbers, answer_numbers))
        answer = (struct schedule_answer){
            .member_id = member_id,
            .reply = SCHEDULE_ANSWERED,
            .is_defragmenting = numbers.defragmenting != 0,
            .is_backing_up = numbers.backing_up != 0,
            .free_bytes = numbers.free_bytes,
            .backup_interval = numbers.backup_interval,
            .backup_age = numbers.backup_age,
        };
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
    static const struct peer_round_kind kind = {PEER_SCHEDULE_PATH, take, done};
    struct schedule_round *round = mem_zalloc(1, sizeof(*round));
    struct buf body = {0};
    round->done = on_done;
    round->context = context;
    write_numbers(&body, question, question_numbers);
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
    if (!read_numbers(http_body(exchange), &question, question_numbers)) {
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

    struct schedule_numbers numbers = {
        .defragmenting = answer.is_defragmenting,
        .backing_up = answer.is_backing_up,
        .free_bytes = answer.free_bytes,
        .backup_interval = answer.backup_interval,
        .backup_age = answer.backup_age,
    };
    struct buf body = {0};
    write_numbers(&body, &numbers, answer_numbers);
    http_respond(exchange, 200, "application/json", buf_bytes(&body));
    buf_deinit(&body);
}
