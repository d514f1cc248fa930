/* What the lists of etcdtop claim, against a cluster that is made up and whose answers are late, refused or cut off.
 *
 * A list that calls itself complete must show every item, a list may say "none" only if there is none, and a list may
 * say "reading" only while an answer is due. */
#include "tests/unit/expect.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/rng.h"
#include "tools/triage/judge/refresh.h"
#include "tui/app/app_internal.h"
#include "tui/app/requester.h"

#include <stdlib.h>

enum { MEMBERS = 3, ITEMS_MAX = 3, PENDING_MAX = 256, RUNS = 40, STEPS = 25 };

/* Each item is a user, a role, a lease with its key, a metric, a directory, and a client of one member. */
static const struct list {
    const struct view_type *type;
    const char *filter, *item, *none;
} lists[] = {
    {&view_users, NULL, "user-", "none yet"},
    {&view_users, NULL, "/permitted-", "no roles"},
    {&view_roles, NULL, "/permitted-", "nobody"},
    {&view_leases, NULL, "0000000000000a0", "no leases"},
    {&view_leases, "leased", "/leased-", "nothing here"},
    {&view_clients, NULL, "host-", "no other client"},
    {&view_requests, NULL, "Method", "no other client"},
    {&view_slow_log, NULL, "host-", "no slow requests"},
    {&view_metrics, NULL, "metric_", "no metrics"},
    {&view_sizes, NULL, "folder-", "no key has"},
};

static struct world {
    struct rng rng;
    struct arena *arena;
    struct model *model;
    struct settings settings;
    struct app *app;
    size_t items;
    int64_t now;
    bool has_faults;
    struct key_request pending[PENDING_MAX];
    size_t pending_count;
} world;

#define NEW(name) ((void *)message_new(&name##__descriptor, world.arena))
#define APPEND(message, field, item)                                                                         \
    do {                                                                                                     \
        if ((message)->n_##field == 0)                                                                       \
            (message)->field = arena_alloc(world.arena, ITEMS_MAX * sizeof(void *));                         \
        (message)->field[(message)->n_##field++] = (item);                                                   \
    } while (0)

static char *name_of(const char *stem, size_t item)
{
    return arena_printf(world.arena, "%s%zu", stem, item);
}

static ProtobufCBinaryData key_of(const char *stem, size_t item)
{
    return message_binary(bytes_from_string(name_of(stem, item)));
}

static bool goes_wrong(void)
{
    return world.has_faults && rng_below(&world.rng, 5) == 0;
}

/* ---- The cluster ---- */

static const void *users_and_roles(const struct key_request *request)
{
    Etcdserverpb__AuthUserListResponse *users = NEW(etcdserverpb__auth_user_list_response);
    Etcdserverpb__AuthRoleListResponse *roles = NEW(etcdserverpb__auth_role_list_response);
    for (size_t i = 0; i < world.items; i++) {
        APPEND(users, users, name_of("user-", i));
        APPEND(roles, roles, name_of("role-", i));
    }
    if (request->kind == KEY_REQUEST_AUTH) return NEW(etcdserverpb__auth_status_response);
    if (request->kind == KEY_REQUEST_USERS) return users;
    if (request->kind == KEY_REQUEST_ROLES) return roles;

    size_t item = (size_t)(request->key.data[request->key.size - 1] - '0');
    Etcdserverpb__AuthUserGetResponse *user = NEW(etcdserverpb__auth_user_get_response);
    Etcdserverpb__AuthRoleGetResponse *role = NEW(etcdserverpb__auth_role_get_response);
    APPEND(user, roles, name_of("role-", item));
    APPEND(role, perm, NEW(authpb__permission));
    role->perm[0]->key = key_of("/permitted-", item);
    return request->kind == KEY_REQUEST_USER ? (void *)user : (void *)role;
}

static const void *sizes(void)
{
    Cetcdpb__UsageResponse *usage = NEW(cetcdpb__usage_response);
    usage->total = NEW(cetcdpb__usage);
    usage->total->keys = usage->total->bytes = world.items;
    for (size_t i = 0; i < world.items; i++) {
        APPEND(usage, directories, NEW(cetcdpb__usage));
        usage->directories[i]->path = key_of("folder-", i);
        usage->directories[i]->keys = usage->directories[i]->bytes = 1;
    }
    return usage;
}

static const void *accounts(const struct key_request *request)
{
    Cetcdpb__ClientListResponse *list = NEW(cetcdpb__client_list_response);
    Cetcdpb__SlowLogResponse *log = NEW(cetcdpb__slow_log_response);
    size_t item = request->member - 1;
    if (item < world.items) {
        APPEND(list, clients, NEW(cetcdpb__client));
        APPEND(list, requests, NEW(cetcdpb__request_kind));
        APPEND(log, requests, NEW(cetcdpb__slow_request));
        list->clients[0]->caller = log->requests[0]->caller = NEW(cetcdpb__caller);
        list->clients[0]->id = list->clients[0]->caller->address = name_of("host-", item);
        list->requests[0]->method = name_of("Method", item);
    }
    return request->method == API_METHOD_SLOW_LOG ? (void *)log : (void *)list;
}

static void answer_one(void)
{
    size_t which = rng_below(&world.rng, world.pending_count);
    const struct key_request request = world.pending[which];
    world.pending[which] = world.pending[--world.pending_count];

    struct key_answer answer = {.id = request.id,
                                .kind = request.kind,
                                .now = ++world.now,
                                .member = request.member,
                                .name = request.key};
    const ProtobufCBinaryData key = key_of("/leased-", (size_t)request.lease % 16);
    if (goes_wrong()) {
        answer.is_refused = rng_below(&world.rng, 2) == 0;
        answer.error = answer.is_refused ? "permission denied" : "connection reset";
    } else if (request.kind == KEY_REQUEST_LEASE) {
        answer.lease = request.lease;
        answer.keys = &key;
        answer.key_count = 1;
    } else if (request.kind == KEY_REQUEST_METRICS) {
        answer.page = bytes_of("metric_0 1\nmetric_1 1\nmetric_2 1\n", world.items * strlen("metric_0 1\n"));
    } else if (request.kind == KEY_REQUEST_CALL) {
        answer.message = request.method == API_METHOD_USAGE ? sizes() : accounts(&request);
    } else {
        answer.message = users_and_roles(&request);
    }
    app_answer(world.app, &answer);
}

/* What the collector would do. */
static void run_round(void)
{
    const struct model_failure silence = {MODEL_HANGS, "context deadline exceeded"};
    Etcdserverpb__MemberListResponse *members = NEW(etcdserverpb__member_list_response);
    Etcdserverpb__LeaseLeasesResponse *leases = NEW(etcdserverpb__lease_leases_response);
    world.now += SECOND;
    for (size_t i = 0; i < MEMBERS; i++) {
        Etcdserverpb__StatusResponse *status = NEW(etcdserverpb__status_response);
        members->header = status->header = NEW(etcdserverpb__response_header);
        status->header->cluster_id = status->leader = 1;
        APPEND(members, members, NEW(etcdserverpb__member));
        members->members[i]->id = status->header->member_id = i + 1;
        members->members[i]->name = name_of("m", i);
        APPEND(members->members[i], clienturls, name_of("http://h:237", i));
        if (goes_wrong())
            model_fail_status(world.model, i + 1, silence);
        else
            model_apply_status(world.model, i + 1, status, MILLISECOND, world.now);
    }
    for (size_t i = 0; i < world.items; i++) {
        APPEND(leases, leases, NEW(etcdserverpb__lease_status));
        leases->leases[i]->id = 0xa00 + (int64_t)i;
    }

    if (goes_wrong() || !world.model->has_cluster_id)
        model_fail(&world.model->member_list, silence);
    else
        model_apply_members(world.model, members, world.now, world.now);
    if (goes_wrong())
        model_fail(&world.model->lease_list, silence);
    else
        model_apply_leases(world.model, leases, world.now);
    model_refresh(world.model, world.now, world.now);
    app_tick(world.app);
}

/* ---- The screen ---- */

static void begin(uint64_t seed)
{
    static const struct app_edges edges;
    world = (struct world){.arena = arena_new(), .model = model_new(SECOND), .has_faults = true};
    rng_init(&world.rng, seed);
    world.items = rng_below(&world.rng, ITEMS_MAX + 1);
    for (size_t i = 0; i < MEMBERS; i++) model_add_endpoint(world.model, name_of("http://h:237", i));
    world.app = app_new(world.model, &edges, glyphs_get(true), false, &world.settings);
}

static void end(void)
{
    app_free(world.app);
    settings_deinit(&world.settings);
    model_free(world.model);
    arena_free(world.arena);
}

static void collect_requests(void)
{
    for (struct key_request request; app_next_request(world.app, &request);) {
        assert_true(world.pending_count < PENDING_MAX);
        request.key = arena_copy(world.arena, request.key);
        world.pending[world.pending_count++] = request;
    }
}

static enum completeness_state check_frame(const struct list *list, uint64_t seed)
{
    struct canvas canvas = {0};
    struct buf screen = {0};
    app_draw(world.app, &canvas, 80, 16);
    for (int y = 0; y < canvas.height; y++) {
        canvas_row_text(&canvas, y, &screen);
        buf_append_byte(&screen, '\n');
    }
    collect_requests();

    static const char *const words[] = {[COMPLETENESS_READING] = "reading",
                                        [COMPLETENESS_COMPLETE] = "",
                                        [COMPLETENESS_STOPPED] = "stopped",
                                        [COMPLETENESS_REFUSED] = "refused",
                                        [COMPLETENESS_STALE] = "stale"};
    enum completeness_state state = list->type->completeness(app_current(world.app), world.model).state;
    const char *text = buf_string(&screen), *fault = NULL;
    if (strstr(text, words[state]) == NULL) fault = "the state is not shown";
    if (world.items > 0 && strstr(text, list->none) != NULL) fault = "it says that there is nothing";
    if (state == COMPLETENESS_READING && world.pending_count == 0 && world.model->generation > 0)
        fault = "it waits for nothing";
    for (size_t i = 0; state == COMPLETENESS_COMPLETE && i < world.items; i++)
        if (strstr(text, name_of(list->item, i)) == NULL) fault = "an item is missing";
    if (fault != NULL) fail_msg("TEST_SEED=%llu: %s\n%s", (unsigned long long)seed, fault, text);

    buf_deinit(&screen);
    canvas_deinit(&canvas);
    return state;
}

static enum completeness_state answer_all(const struct list *list, uint64_t seed)
{
    for (;; answer_one()) {
        enum completeness_state state = check_frame(list, seed);
        if (world.pending_count == 0) return state;
    }
}

static void play(const struct list *list, uint64_t seed)
{
    begin(seed);
    app_switch(world.app, list->type);
    if (list->filter != NULL) list->type->filter(app_current(world.app), list->filter);
    for (size_t step = 0; step < STEPS; step++) {
        check_frame(list, seed);
        if (world.pending_count > 0 && rng_below(&world.rng, 4) > 0)
            answer_one();
        else
            run_round();
    }

    world.has_faults = false;
    answer_all(list, seed);
    run_round();
    app_handle(world.app, &(struct input){.key = INPUT_F(5)});
    assert_int_equal(answer_all(list, seed), COMPLETENESS_COMPLETE);
    end();
}

static void no_list_claims_more_than_it_knows(void **state)
{
    (void)state;
    const char *text = getenv("TEST_SEED");
    uint64_t first = text == NULL ? 1 : strtoull(text, NULL, 10);
    for (uint64_t seed = first; seed < first + RUNS; seed++)
        for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) play(&lists[i], seed);
}

static void no_view_of_the_cluster_is_complete_before_an_answer(void **state)
{
    (void)state;
    begin(1);
    model_refresh(world.model, SECOND, SECOND);
    for (size_t i = 0; i < VIEW_COUNT; i++) {
        const struct view_type *type = view_types[i];
        assert_non_null(type->completeness);
        /* These show what another view, the host or the user has given them. */
        bool is_given =
            (type->is_unlisted && type != &view_client) || type == &view_contexts || type == &view_commands;
        if (is_given || type->completeness == view_always_complete) continue;
        if (type->completeness(app_view(world.app, type), world.model).state == COMPLETENESS_COMPLETE)
            fail_msg("%s", type->name);
    }
    end();
}

/* Returns how many requests are unanswered after these rounds. */
static size_t refresh_without_answers(size_t rounds)
{
    struct canvas canvas = {0};
    for (size_t i = 0; i < rounds; i++) {
        run_round();
        app_draw(world.app, &canvas, 120, 36);
        collect_requests();
    }
    canvas_deinit(&canvas);
    return world.pending_count;
}

static void no_view_piles_up_requests_at_a_slow_member(void **state)
{
    (void)state;
    size_t piling = 0;
    for (size_t i = 0; i < VIEW_COUNT; i++) {
        if (view_types[i]->is_unlisted) continue;
        begin(1);
        world.has_faults = false;
        world.items = ITEMS_MAX;
        app_switch(world.app, view_types[i]);
        size_t early = refresh_without_answers(3); /* until all members are known */
        size_t late = refresh_without_answers(REQUESTER_RANGE_TIMEOUT_SECONDS);
        if (late > early) print_error("%s: %zu requests, then %zu\n", view_types[i]->name, early, late);
        piling += late > early;
        end();
    }
    assert_int_equal(piling, 0);
}

static void type_keys(const char *keys)
{
    for (; *keys != 0; keys++)
        app_handle(world.app, &(struct input){.key = *keys == '\t' ? INPUT_TAB : (uint32_t)*keys});
}

static void answer_with_users(struct key_request request)
{
    request.key = bytes_from_string(name_of("item-", 0));
    world.pending[0] = request;
    world.pending_count = 1;
    answer_one();
}

static void a_late_completion_does_not_look_at_rows_that_are_gone(void **state)
{
    struct key_request request, users = {0}, completion;
    struct canvas canvas = {0};
    (void)state;
    begin(1);
    world.has_faults = false;
    world.items = 1;
    run_round();
    app_open(world.app, &view_users);
    while (app_next_request(world.app, &request)) {
        if (request.kind == KEY_REQUEST_USERS) users = request;
        answer_with_users(request);
    }
    app_draw(world.app, &canvas, 80, 24);
    type_keys(":user delete \t");
    assert_true(app_next_request(world.app, &completion));

    world.items = 0;
    answer_with_users(users);
    answer_with_users(completion);
    const struct menu *menu = &world.app->menu;
    size_t refused = 0;
    for (size_t i = 0; i < menu->rows.count; i++)
        refused += strstr(menu->items[i].help, "no row is selected") != NULL;
    assert_int_equal(refused, 1);
    canvas_deinit(&canvas);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_list_claims_more_than_it_knows),
        cmocka_unit_test(no_view_of_the_cluster_is_complete_before_an_answer),
        cmocka_unit_test(no_view_piles_up_requests_at_a_slow_member),
        cmocka_unit_test(a_late_completion_does_not_look_at_rows_that_are_gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
