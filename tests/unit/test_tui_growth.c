/* A dashboard that runs for a long time needs no more memory: after many rounds through all views, as many
 * bytes are allocated as after half of them. */
#include "base/duration.h"
#include "tools/triage/judge/refresh.h"
#include "tui/app/app.h"
#include "tui/app/settings.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define WALL (INT64_C(1700000000) * SECOND)

enum { MEMBERS = 3, KEYS = 12, ROUNDS = 60 };

/* Only AddressSanitizer counts exactly: glibc includes its caches and its padding. */
extern size_t __sanitizer_get_current_allocated_bytes(void) __attribute__((weak));

/* ---- The cluster ---- */

static int64_t now;

static void answer_round(struct model *model, int round)
{
    static char *urls[] = {(char *)(uintptr_t) "http://h1:2379", (char *)(uintptr_t) "http://h2:2379",
                           (char *)(uintptr_t) "http://h3:2379"};
    static char *const names[] = {(char *)(uintptr_t) "m1", (char *)(uintptr_t) "m2",
                                  (char *)(uintptr_t) "m3"};
    Etcdserverpb__Member members[MEMBERS], *list[MEMBERS];
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    for (size_t i = 0; i < MEMBERS; i++) {
        Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
        Etcdserverpb__StatusResponse status = ETCDSERVERPB__STATUS_RESPONSE__INIT;
        struct scrape scrape;
        etcdserverpb__member__init(&members[i]);
        members[i].id = i + 1;
        members[i].name = names[i];
        members[i].n_clienturls = 1;
        members[i].clienturls = &urls[i];
        list[i] = &members[i];
        header.member_id = i + 1;
        header.cluster_id = 0xc1;
        header.revision = 100 + round;
        status.header = &header;
        status.version = (char *)(uintptr_t) "3.6.14";
        status.leader = 1 + (uint64_t)(round / 10 % MEMBERS); /* elections fill the list of events */
        status.raftterm = 5 + (uint64_t)round / 10;
        status.raftindex = status.raftappliedindex = 1000 + (uint64_t)round;
        if (i < model->member_count) model_apply_status(model, i + 1, &status, 400000, now);
        scrape_read(&scrape, BYTES_LITERAL("process_open_fds 12\n"), now);
        if (i < model->member_count) model_apply_metrics(model, i + 1, &scrape);
    }
    response.n_members = MEMBERS;
    response.members = list;
    model_apply_members(model, &response, now, WALL + now);
    now += SECOND;
    model_refresh(model, now, WALL + now);
}

/* Answers any request of a view. */
static void answer_request(struct app *app, const struct key_request *request)
{
    static const char page[] = "etcd_mvcc_put_total 7\netcd_server_has_leader 1\n";
    Mvccpb__KeyValue kvs[KEYS], *list[KEYS];
    char keys[KEYS][32];
    char *names[2] = {(char *)(uintptr_t) "ann", (char *)(uintptr_t) "bob"};
    Etcdserverpb__AuthStatusResponse status = ETCDSERVERPB__AUTH_STATUS_RESPONSE__INIT;
    Etcdserverpb__AuthUserListResponse users = ETCDSERVERPB__AUTH_USER_LIST_RESPONSE__INIT;
    Etcdserverpb__AuthRoleListResponse roles = ETCDSERVERPB__AUTH_ROLE_LIST_RESPONSE__INIT;
    struct key_answer answer = {.id = request->id, .kind = request->kind, .revision = 100, .now = now};
    users.n_users = roles.n_roles = 2;
    users.users = roles.roles = names;
    if (request->kind == KEY_REQUEST_LIST || request->kind == KEY_REQUEST_VALUE) answer.kvs = list;
    answer.count = KEYS;
    for (size_t i = 0; answer.kvs != NULL && i < (request->kind == KEY_REQUEST_LIST ? KEYS : 1); i++) {
        snprintf(keys[i], sizeof(keys[i]), "/a/k%02zu", i);
        mvccpb__key_value__init(&kvs[i]);
        kvs[i].key = (ProtobufCBinaryData){strlen(keys[i]), (uint8_t *)keys[i]};
        kvs[i].value = kvs[i].key;
        kvs[i].mod_revision = kvs[i].create_revision = kvs[i].version = 1;
        list[answer.kv_count++] = &kvs[i];
    }
    answer.page = bytes_of((const uint8_t *)page, sizeof(page) - 1);
    answer.message = request->kind == KEY_REQUEST_AUTH    ? &status.base
                     : request->kind == KEY_REQUEST_USERS ? &users.base
                     : request->kind == KEY_REQUEST_ROLES ? &roles.base
                                                          : NULL;
    if (request->kind == KEY_REQUEST_USER || request->kind == KEY_REQUEST_ROLE) answer.error = "not found";
    if (request->kind == KEY_REQUEST_CALL) answer.error = "unavailable";
    answer.name = request->key;
    app_answer(app, &answer);
}

/* ---- The user ---- */

static void ignore_stream(void *context, struct feed *stream)
{
    (void)context;
    (void)stream;
}

static void press(struct app *app, struct canvas *canvas, const char *keys)
{
    for (; keys[0] != 0; keys++) {
        const struct input input = {.key = keys[0] == '\r'     ? INPUT_ENTER
                                           : keys[0] == '\033' ? INPUT_ESCAPE
                                                               : (uint32_t)(unsigned char)keys[0]};
        struct key_request request;
        app_handle(app, &input);
        app_draw(app, canvas, 120, 40);
        for (int i = 0; i < 20 && app_next_request(app, &request); i++) answer_request(app, &request);
        app_draw(app, canvas, 120, 40);
    }
}

/* Opens each view, with its keys and its help, and ends a filter and a stream that it has begun. */
static const char every_view[] = "2jq"
                                 "3\rjjhq"
                                 "7jq"
                                 "9jq"
                                 "6j\rq"
                                 "6]jq"
                                 "8jq"
                                 "7[j\tq"
                                 "?q"
                                 "/m1\r\033"
                                 "3gwxq"
                                 ":raft\r:overview\r";

static void use_for(struct app *app, struct model *model, struct canvas *canvas, int from, int to)
{
    for (int round = from; round < to; round++) {
        answer_round(model, round);
        app_tick(app);
        app_draw(app, canvas, 120, 40);
        press(app, canvas, every_view);
    }
}

static void use_without_end_needs_no_more_memory(void **state)
{
    (void)state;
    struct model *model = model_new(SECOND);
    struct settings settings = {.count = 0};
    const struct app_edges edges = {.follow = ignore_stream, .drop = ignore_stream};
    struct app *app = app_new(model, &edges, glyphs_get(false), true, &settings);
    struct canvas canvas = {.width = 0};
    for (size_t i = 0; i < MEMBERS; i++) {
        static const char *const endpoints[] = {"http://h1:2379", "http://h2:2379", "http://h3:2379"};
        model_add_endpoint(model, endpoints[i]);
    }
    use_for(app, model, &canvas, 0, ROUNDS);
    size_t half = __sanitizer_get_current_allocated_bytes();
    use_for(app, model, &canvas, ROUNDS, 2 * ROUNDS);
    assert_int_equal(__sanitizer_get_current_allocated_bytes(), half);
    app_free(app);
    canvas_deinit(&canvas);
    model_free(model);
}

int main(void)
{
    if (__sanitizer_get_current_allocated_bytes == NULL) {
        puts("it needs a build with --enable-sanitizers");
        return 77;
    }
    const struct CMUnitTest tests[] = {cmocka_unit_test(use_without_end_needs_no_more_memory)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
