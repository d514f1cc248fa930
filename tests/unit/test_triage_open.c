/* A model that has watched a cluster through any changes comes to say what a new one says. The cluster is simulated:
 * members stop, move, are replaced and restored, and strangers and tunnels come and go. */
#include "base/duration.h"
#include "base/rng.h"
#include "tests/unit/expect.h"
#include "tools/triage/judge/catalogue.h"
#include "tools/triage/judge/refresh.h"
#include "tools/triage/report/report.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MEMBERS = 3, ADDRESSES = 6, TUNNEL = ADDRESSES, STRANGER = MEMBERS, SEEDS = 100 };
enum { SETTLE = 65 }; /* rounds; a fault that came and went is shown for a minute */

static struct world {
    struct process {
        uint64_t cluster, id;
        int listens, advertises; /* addresses */
        bool runs;
    } processes[MEMBERS + 1];
    int tunnel; /* the address to which TUNNEL leads */
    uint64_t next_id;
    int64_t now;
    struct buf story;
} world;

static char urls[ADDRESSES + 1][32];

static struct process *listener_at(int address)
{
    for (struct process *process = world.processes; process <= &world.processes[STRANGER]; process++)
        if (process->runs && process->listens == address) return process;
    return NULL;
}

static const struct process *process_at(const char *url)
{
    int address = url[strlen("http://h")] - '0';
    return listener_at(address == TUNNEL ? world.tunnel : address);
}

static uint64_t leader_of(const struct process *asked)
{
    uint64_t leader = 0;
    size_t running = 0;
    if (asked == &world.processes[STRANGER]) return asked->id;
    for (size_t i = 0; i < MEMBERS; i++) {
        running += world.processes[i].runs;
        if (world.processes[i].runs) leader = world.processes[i].id;
    }
    return running > MEMBERS / 2 ? leader : 0;
}

/* ---- What the collector does ---- */

static const struct model_failure refused = {MODEL_REFUSED, "connection refused"};

static void ask_status(struct model *model, uint64_t serial, const char *url, bool is_advertised)
{
    const struct process *process = process_at(url);
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__StatusResponse status = ETCDSERVERPB__STATUS_RESPONSE__INIT;
    if (process == NULL) {
        (is_advertised ? model_fail_advertised : model_fail_status)(model, serial, refused);
        return;
    }
    header.cluster_id = process->cluster;
    header.member_id = process->id;
    status.header = &header;
    status.leader = leader_of(process);
    if (is_advertised)
        model_apply_advertised(model, serial, &status, world.now);
    else
        model_apply_status(model, serial, &status, MILLISECOND, world.now);
}

static void ask_metrics(struct model *model, const struct model_member *member)
{
    const struct process *process = process_at(member->endpoint);
    struct scrape scrape;
    if (process == NULL) {
        model_fail_metrics(model, member->serial, refused);
        return;
    }
    scrape_read(&scrape, BYTES_EMPTY, world.now);
    scrape.server_id = process->id;
    scrape.has_leader = leader_of(process) != 0;
    for (const struct process *peer = world.processes; peer < &world.processes[MEMBERS]; peer++)
        if (peer != process && peer->cluster == process->cluster)
            scrape.peers[scrape.peer_count++] =
                (struct scrape_peer){.id = peer->id, .active = peer->runs, .received = (double)world.now};
    model_apply_metrics(model, member->serial, &scrape);
}

/* `alias` is the serial of one, or 0. */
static void ask_members(struct model *model, const char *url, uint64_t alias)
{
    static char names[MEMBERS + 1][4] = {"m1", "m2", "m3", "s"};
    const struct process *asked = process_at(url);
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    Etcdserverpb__Member members[MEMBERS + 1], *list[MEMBERS + 1];
    char *advertised[MEMBERS + 1];
    if (asked == NULL) {
        model_fail_alias(model, alias, refused);
        return;
    }
    for (size_t i = 0; i <= STRANGER; i++) {
        if (world.processes[i].cluster != asked->cluster) continue;
        etcdserverpb__member__init(&members[i]);
        members[i].id = world.processes[i].id;
        members[i].name = names[i];
        advertised[i] = urls[world.processes[i].advertises];
        members[i].clienturls = &advertised[i];
        members[i].n_clienturls = 1;
        list[response.n_members++] = &members[i];
    }
    header.cluster_id = asked->cluster;
    header.member_id = asked->id;
    response.header = &header;
    response.members = list;
    if (alias != 0)
        model_apply_alias(model, alias, &response);
    else
        model_apply_members(model, &response, world.now, world.now);
}

static void ask_advertised(struct model *model, uint64_t serial)
{
    const struct model_member *member = model_member_by_serial(model, serial);
    if (member != NULL && member->client_url[0] != 0 &&
        !model_same_endpoint(member->endpoint, member->client_url) &&
        (model_member_is_ours(model, member) || model_member_may_have_moved(member)))
        ask_status(model, serial, member->client_url, true);
}

static void round_of(struct model *model)
{
    uint64_t serials[MODEL_MEMBERS_MAX];
    size_t count = model->member_count;
    world.now += SECOND;
    for (size_t i = 0; i < count; i++) serials[i] = model->members[i]->serial;
    for (size_t i = 0; i < count; i++) {
        const struct model_member *member = model_member_by_serial(model, serials[i]);
        if (member != NULL) ask_status(model, serials[i], member->endpoint, false);
    }
    for (size_t i = 0; i < model->member_count; i++) {
        if (!model_member_is_ours(model, model->members[i])) continue;
        ask_members(model, model->members[i]->endpoint, 0);
        break;
    }
    for (size_t i = model->alias_count; i-- > 0;)
        ask_members(model, model->aliases[i].endpoint, model->aliases[i].serial);
    for (size_t i = 0; i < count; i++) ask_advertised(model, serials[i]);
    for (size_t i = 0; i < model->member_count; i++)
        if (!model->members[i]->is_foreign) ask_metrics(model, model->members[i]);
    model_refresh(model, world.now, world.now);
}

/* ---- Changes ---- */

static bool is_in_use(int address, const struct process *but)
{
    for (const struct process *process = world.processes; process <= &world.processes[STRANGER]; process++)
        if (process != but && (process->listens == address || process->advertises == address)) return true;
    return false;
}

static void found_cluster(void)
{
    uint64_t cluster = ++world.next_id;
    for (size_t i = 0; i < MEMBERS; i++) {
        world.processes[i].cluster = cluster;
        world.processes[i].id = ++world.next_id;
        world.processes[i].runs = true;
    }
}

static void change(struct rng *rng)
{
    struct process *process = &world.processes[rng_below(rng, MEMBERS)];
    int address, kind = (int)rng_below(rng, 9);
    do address = (int)rng_below(rng, ADDRESSES);
    while (is_in_use(address, process));
    if (kind <= 1) process->runs = !process->runs;
    if (kind == 2 || kind == 3) process->listens = address;
    if (kind == 2 || kind == 4) process->advertises = address;
    if (kind == 5) process->id = ++world.next_id;
    if (kind == 6) found_cluster();
    if (kind == 7) world.processes[STRANGER].runs = !world.processes[STRANGER].runs;
    if (kind == 8) world.tunnel = (int)rng_below(rng, ADDRESSES);
    buf_printf(&world.story, "change %d of m%d, address %d\n", kind, (int)(process - world.processes) + 1,
               kind == 8 ? world.tunnel : address);
}

/* ---- The property ---- */

static struct model *model_of(unsigned given)
{
    struct model *model = model_new(SECOND);
    model->login = MODEL_LOGIN_NONE;
    for (int i = 0; i <= ADDRESSES; i++)
        if ((given >> i & 1) != 0) model_add_endpoint(model, urls[i]);
    return model;
}

/* What the watcher remembers is left out: the change of the cluster, and those of its leader. */
static void write_summary(const struct model *model, struct buf *out)
{
    buf_printf(out, "%s, %d may fail, %zu of %zu voters:", model_health_name(model->verdict.health),
               model->verdict.spare, model->voters_up, model->voters);
    for (size_t row = 0; row < catalogue_size(); row++)
        for (size_t i = 0; i < model->finding_count; i++) {
            const struct model_finding *finding = &model->findings[i];
            if (finding->code == catalogue_row(row)->code &&
                strcmp(finding->code, "two-clusters.successor") != 0)
                buf_printf(out, " %s", finding->id);
        }
}

/* Returns whether the two could be compared. The watcher may know members that the endpoints no longer lead to. */
static bool play(uint64_t seed)
{
    struct rng rng;
    struct buf said[2] = {{0}, {0}};
    rng_init(&rng, seed);
    world = (struct world){.now = 1000 * SECOND, .next_id = 100};
    for (int i = 0; i <= STRANGER; i++)
        world.processes[i] = (struct process){.cluster = 1, .id = 1, .listens = i, .advertises = i};
    found_cluster();
    unsigned given = 1 | (unsigned)rng_below(&rng, 2U << ADDRESSES);
    struct model *open = model_of(given), *fresh = model_of(given);
    for (uint64_t left = 1 + rng_below(&rng, 4); left > 0; left--) {
        for (uint64_t rounds = 2 + rng_below(&rng, 5); rounds > 0; rounds--) round_of(open);
        change(&rng);
    }
    for (int i = 0; i < SETTLE; i++) round_of(open);
    for (int i = 0; i < 4; i++) round_of(fresh);
    assert_int_equal(open->login, fresh->login);
    bool sees_cluster = fresh->cluster_id == world.processes[0].cluster;
    /* Only the watcher knows whose endpoint it was, if that member runs and answers at no known address. */
    for (size_t i = 0; i < open->finding_count; i++)
        sees_cluster &= strcmp(open->findings[i].id, "client-path") != 0;
    write_summary(open, &said[0]);
    write_summary(fresh, &said[1]);
    if (sees_cluster && strcmp(buf_string(&said[0]), buf_string(&said[1])) != 0) {
        report_text(open, NULL, &world.story);
        report_text(fresh, NULL, &world.story);
        fprintf(stderr, "seed %llu, endpoints %x\n%s", (unsigned long long)seed, given,
                buf_string(&world.story));
        assert_string_equal(buf_string(&said[0]), buf_string(&said[1]));
    }
    model_free(open);
    model_free(fresh);
    buf_deinit(&said[0]);
    buf_deinit(&said[1]);
    buf_deinit(&world.story);
    return sees_cluster;
}

static void a_model_that_has_watched_says_what_a_new_one_says(void **state)
{
    (void)state;
    size_t compared = 0;
    for (int i = 0; i <= ADDRESSES; i++) snprintf(urls[i], sizeof(urls[i]), "http://h%d:2379", i);
    for (uint64_t seed = 1; seed <= SEEDS; seed++) compared += play(seed);
    (void)play(514); /* a tunnel leads to another member */
    (void)play(523); /* a tie between two clusters */
    assert_true(compared > SEEDS / 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_model_that_has_watched_says_what_a_new_one_says)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
