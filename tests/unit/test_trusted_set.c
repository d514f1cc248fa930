/* The guard of trusted CAs, with real files and handshakes. The seeds begin with each combination of known, stale and
 * unknown inputs, and then draw an order of changes to the CA file, the own certificate and the peers, and of restarts.
 * After each step every certificate is tried, and an oracle says whether it may get in.
 *
 * TEST_SEEDS=N runs more seeds. TEST_SEED=N repeats one, and prints its steps. */
#include "base/buf.h"
#include "base/error_combine.h"
#include "base/rng.h"
#include "tls/certificate.h"
#include "tls/tls_chain.h"
#include "tls/tls_internal.h"
#include "tls/trust.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>
#include <openssl/pem.h>

enum { STEPS = 16, PEERS = 2 };

/* OLD and NAMESAKE have one name, and two keys. ISSUING is signed by ROOT, and is not sent with its certificates. */
enum ca { OLD, NAMESAKE, ROOT, ISSUING, CAS };
/* Each CA has signed a certificate for each holder. */
enum holder { FIRST_PEER, OWN = FIRST_PEER + PEERS, THIEF, HOLDERS };

static char directory[] = "/tmp/test_trusted_set.XXXXXX";
static struct pair {
    X509 *certificate;
    EVP_PKEY *key;
} authorities[CAS], pairs[CAS][HOLDERS];
static X509 *extended[CAS]; /* the same CA with the same key, issued again */
static struct tls *callers[CAS][HOLDERS];

static void make(struct certificate_order order, const struct pair *issuer, X509 **certificate)
{
    order.since = time(NULL) - 3600;
    order.issuer = issuer == NULL ? NULL : issuer->certificate;
    order.issuer_key = issuer == NULL ? NULL : issuer->key;
    assert_null(certificate_make(&order, certificate));
}

static void write_key(const char *path, const struct pair *pair)
{
    FILE *file = fopen(path, "w");
    assert_true(PEM_write_PrivateKey(file, pair->key, NULL, NULL, 0, NULL, NULL));
    assert_int_equal(fclose(file), 0);
}

static void write_certificate(const char *path, const struct pair *pair)
{
    FILE *file = fopen(path, "w");
    assert_true(PEM_write_X509(file, pair->certificate));
    assert_int_equal(fclose(file), 0);
}

static void make_caller(enum ca ca, enum holder holder)
{
    struct pair *pair = &pairs[ca][holder];
    char certificate[32], key[32];
    pair->key = EVP_EC_gen("P-256");
    make((struct certificate_order){.kind = CERTIFICATE_FOR_MEMBER,
                                    .name = "member",
                                    .days = 2,
                                    .key = pair->key},
         &authorities[ca], &pair->certificate);

    snprintf(certificate, sizeof(certificate), "%u-%u.crt", ca, holder);
    snprintf(key, sizeof(key), "%u-%u.key", ca, holder);
    write_certificate(certificate, pair);
    write_key(key, pair);
    const struct tls_config config = {.role = TLS_CLIENT,
                                      .certificate_file = certificate,
                                      .key_file = key,
                                      .skip_verify = true};
    assert_null(tls_new(&config, &callers[ca][holder]));
}

static int set_up(void **state)
{
    static const char *const names[CAS] = {"ca", "ca", "root", "issuing"};
    (void)state;
    assert_int_equal(chdir(mkdtemp(directory)), 0);
    for (enum ca ca = 0; ca < CAS; ca++) {
        const struct pair *issuer = ca == ISSUING ? &authorities[ROOT] : NULL;
        struct certificate_order order = {.kind = CERTIFICATE_FOR_AUTHORITY, .name = names[ca], .days = 10};
        order.key = authorities[ca].key = EVP_EC_gen("P-256");
        make(order, issuer, &authorities[ca].certificate);
        order.days = 20;
        make(order, issuer, &extended[ca]);
        for (enum holder holder = 0; holder < HOLDERS; holder++) make_caller(ca, holder);
    }
    return 0;
}

static void pair_deinit(struct pair *pair)
{
    X509_free(pair->certificate);
    EVP_PKEY_free(pair->key);
}

static int tear_down(void **state)
{
    char command[128];
    (void)state;
    for (enum ca ca = 0; ca < CAS; ca++) {
        pair_deinit(&authorities[ca]);
        X509_free(extended[ca]);
        for (enum holder holder = 0; holder < HOLDERS; holder++) {
            pair_deinit(&pairs[ca][holder]);
            tls_free(callers[ca][holder]);
        }
    }
    snprintf(command, sizeof(command), "rm -r %s", directory);
    return system(command);
}

/* ---- the world, and what the member can know of it ---- */

enum knowledge { UNKNOWN, STALE, KNOWN, KNOWLEDGES };

struct world {
    struct rng rng;
    struct tls *member;

    unsigned file;       /* a bit for each CA that the file had when it was last whole */
    bool is_file_broken; /* so `file` is stale */
    enum ca own;         /* of the last whole pair */
    bool is_own_broken;
    struct peer {
        enum ca has, has_shown;
        enum knowledge knowledge; /* KNOWN: it is connected; STALE: it was */
    } peers[PEERS];

    unsigned unretired; /* the CAs that have been in the file or needed without a break */
};

static unsigned bit(enum ca ca)
{
    return 1U << ca;
}

/* The CAs that the file, the own certificate, or a peer that is known this well speaks for. */
static unsigned vouched_for(const struct world *world, enum knowledge least)
{
    unsigned cas = world->file | bit(world->own);
    for (const struct peer *peer = world->peers; peer < world->peers + PEERS; peer++)
        if (peer->knowledge >= least) cas |= bit(peer->has_shown);
    return cas;
}

static bool may_get_in(const struct world *world, enum ca ca, enum holder holder)
{
    if ((world->unretired & bit(ca)) == 0) return false;
    if ((vouched_for(world, KNOWN) & bit(ca)) != 0) return true;
    return holder < OWN && world->peers[holder].knowledge == STALE && world->peers[holder].has_shown == ca;
}

static bool gets_in(const struct world *world, enum ca ca, enum holder holder)
{
    return call_succeeds(tls_test_handshake(callers[ca][holder], world->member, "member"));
}

/* ---- steps ---- */

static enum ca any_ca(struct world *world)
{
    return (enum ca)rng_below(&world->rng, CAS);
}

static struct peer *any_peer(struct world *world)
{
    return &world->peers[rng_below(&world->rng, PEERS)];
}

/* Returns the file's size. */
static long write_file(struct world *world, unsigned cas)
{
    FILE *file = fopen("ca.crt", "w");
    for (enum ca ca = 0; ca < CAS; ca++)
        if ((cas & bit(ca)) != 0)
            PEM_write_X509(file, rng_chance(&world->rng, 1, 2) ? extended[ca] : authorities[ca].certificate);
    long size = ftell(file);
    assert_int_equal(fclose(file), 0);
    return size;
}

static void replace_file(struct world *world)
{
    world->file = bit(any_ca(world));
    if (rng_chance(&world->rng, 1, 2)) world->file |= bit(any_ca(world));
    world->is_file_broken = false;
    write_file(world, world->file);
}

/* The file breaks off in its second CA. The first is all that it is known to have. */
static void cut_file(struct world *world)
{
    enum ca first = (enum ca)rng_below(&world->rng, CAS - 1);
    assert_int_equal(truncate("ca.crt", write_file(world, bit(first) | bit(first + 1)) - 100), 0);
    world->file = bit(first);
    world->is_file_broken = false;
}

static void break_file(struct world *world)
{
    long size = write_file(world, bit(any_ca(world)));
    if (rng_chance(&world->rng, 1, 3))
        assert_int_equal(unlink("ca.crt"), 0);
    else
        assert_int_equal(truncate("ca.crt", (long)rng_below(&world->rng, (uint64_t)size / 2)), 0);
    world->is_file_broken = true;
}

static void write_own(struct world *world, enum ca ca)
{
    world->own = ca;
    world->is_own_broken = false;
    write_certificate("own.crt", &pairs[ca][OWN]);
    write_key("own.key", &pairs[ca][OWN]);
}

static void renew_own(struct world *world)
{
    write_own(world, any_ca(world));
}

static void renew_own_without_key(struct world *world)
{
    write_certificate("own.crt", &pairs[any_ca(world)][THIEF]);
    world->is_own_broken = true;
}

/* The member does not see that. */
static void renew_peer(struct world *world)
{
    struct peer *peer = any_peer(world);
    peer->has = any_ca(world);
}

static void connect_peer(struct world *world)
{
    struct peer *peer = any_peer(world);
    if (!gets_in(world, peer->has, (enum holder)(peer - world->peers))) return;
    peer->has_shown = peer->has;
    peer->knowledge = KNOWN;
}

static void lose_peer(struct world *world)
{
    struct peer *peer = any_peer(world);
    if (peer->knowledge > UNKNOWN) peer->knowledge--;
}

/* A member does not start with broken files. */
static void restart(struct world *world)
{
    const struct tls_config config = {.role = TLS_SERVER,
                                      .certificate_file = "own.crt",
                                      .key_file = "own.key",
                                      .authorities_file = "ca.crt",
                                      .require_certificate = true};
    struct tls *started = NULL;
    assert_int_equal(call_succeeds(tls_new(&config, &started)),
                     !world->is_file_broken && !world->is_own_broken);
    if (started == NULL) return;

    tls_free(world->member);
    world->member = started;
    world->unretired = 0;
    for (size_t i = 0; i < PEERS; i++) world->peers[i].knowledge = UNKNOWN;
}

#define STEP(name)                                                                                           \
    {                                                                                                        \
#name, name                                                                                          \
    }
static const struct step {
    const char *name;
    void (*perform)(struct world *world);
} steps[] = {STEP(replace_file),
             STEP(replace_file),
             STEP(cut_file),
             STEP(break_file),
             STEP(renew_own),
             STEP(renew_own),
             STEP(renew_own_without_key),
             STEP(renew_peer),
             STEP(connect_peer),
             STEP(connect_peer),
             STEP(connect_peer),
             STEP(lose_peer),
             STEP(lose_peer),
             STEP(restart)};

/* ---- the judge ---- */

static void tell_of_peers(const struct world *world)
{
    struct trust_peer known[PEERS + CAS];
    size_t count = 0;
    /* What a stream was made with never admits a new connection. */
    for (enum ca ca = 0; ca < CAS; ca++) {
        known[count] = (struct trust_peer){sk_X509_new_null(), TRUST_ON_STREAM};
        X509_add_cert(known[count++].shown, pairs[ca][FIRST_PEER].certificate, X509_ADD_FLAG_UP_REF);
    }
    for (size_t i = 0; i < PEERS; i++) {
        const struct peer *peer = &world->peers[i];
        if (peer->knowledge == UNKNOWN) continue;
        known[count] = (struct trust_peer){sk_X509_new_null(),
                                           peer->knowledge == KNOWN ? TRUST_OF_CONNECTED : TRUST_OF_ABSENT};
        X509_add_cert(known[count++].shown, pairs[peer->has_shown][i].certificate, X509_ADD_FLAG_UP_REF);
    }
    trust_set_peers(world->member, known, count);
    while (count > 0) trust_peer_deinit(&known[--count]);
}

/* Asks what a handshake asks, in a tenth of the time. */
static bool would_get_in(const struct world *world, enum ca ca, enum holder holder)
{
    STACK_OF(X509) *shown = sk_X509_new_null();
    sk_X509_push(shown, pairs[ca][holder].certificate);
    STACK_OF(X509) *trusted = tls_authorities_for(world->member->authorities, pairs[ca][holder].certificate);
    bool is_trusted = tls_chain_anchor(shown, trusted) != NULL;
    sk_X509_pop_free(trusted, X509_free);
    sk_X509_free(shown);
    return is_trusted;
}

static void judge(struct world *world, uint64_t seed)
{
    tell_of_peers(world);
    tls_refresh(world->member);
    world->unretired = world->file | (world->unretired & vouched_for(world, STALE));

    for (enum ca ca = 0; ca < CAS; ca++) {
        for (enum holder holder = 0; holder < HOLDERS; holder++) {
            bool shakes_hands = rng_chance(&world->rng, 1, 2 * CAS * HOLDERS);
            if ((shakes_hands ? gets_in : would_get_in)(world, ca, holder) != may_get_in(world, ca, holder))
                fail_msg("TEST_SEED=%llu: holder %u of CA %u is %s", (unsigned long long)seed, holder, ca,
                         may_get_in(world, ca, holder) ? "refused" : "admitted");
        }
    }

    /* Nothing beyond the file is trusted in silence. */
    struct buf text = {0};
    assert_int_equal(trust_describe_kept(world->member, &text) != TRUST_RETIRED,
                     world->unretired != world->file);
    assert_int_equal(trust_describe_failure(world->member, &text), world->is_file_broken);
    buf_deinit(&text);
}

enum { COMBINATIONS = 2 * 2 * 2 * KNOWLEDGES };

/* The first CA leaves the file. Then the member finds one combination of inputs, all at once. */
static void begin(struct world *world, enum ca first, uint64_t seed)
{
    enum ca next = (first + 1 + (unsigned)rng_below(&world->rng, CAS - 1)) % CAS;
    world->file = bit(next);
    write_file(world, world->file);
    judge(world, seed);

    if ((seed & 1) != 0) write_own(world, next);
    tls_refresh(world->member);
    if ((seed & 2) != 0) renew_own_without_key(world);
    if ((seed & 4) != 0) break_file(world);
    world->peers[0].knowledge = (enum knowledge)(seed / 8 % KNOWLEDGES);
    world->peers[1].knowledge = UNKNOWN;
    judge(world, seed);
}

static void run(uint64_t seed, bool tells)
{
    struct world world = {0};
    rng_init(&world.rng, seed);
    enum ca first = any_ca(&world);
    world.file = world.unretired = bit(first);
    write_file(&world, world.file);
    write_own(&world, first);
    restart(&world);
    for (size_t i = 0; i < PEERS; i++) world.peers[i] = (struct peer){first, first, KNOWN};
    judge(&world, seed);
    begin(&world, first, seed);

    for (int i = 0; i < STEPS; i++) {
        const struct step *step = &steps[rng_below(&world.rng, sizeof(steps) / sizeof(steps[0]))];
        step->perform(&world);
        if (tells) printf("%s: file %x, own %u\n", step->name, world.file, world.own);
        judge(&world, seed);
    }
    tls_free(world.member);
}

static void a_ca_outside_the_file_admits_only_what_is_known_to_need_it(void **state)
{
    (void)state;
    const char *given = getenv("TEST_SEED");
    if (given != NULL) {
        run(strtoull(given, NULL, 10), true);
        return;
    }

    const char *count = getenv("TEST_SEEDS");
    uint64_t seeds = count == NULL ? COMBINATIONS : strtoull(count, NULL, 10);
    for (uint64_t seed = 0; seed < seeds; seed++) run(seed, false);
}

/* Returns a copy of the CA's certificate that is valid between these days from now. */
static X509 *with_dates(enum ca ca, long begins, long ends)
{
    X509 *copy = X509_dup(authorities[ca].certificate);
    X509_time_adj_ex(X509_getm_notBefore(copy), (int)begins, 0, NULL);
    X509_time_adj_ex(X509_getm_notAfter(copy), (int)ends, 0, NULL);
    assert_true(X509_sign(copy, authorities[ca == ISSUING ? ROOT : ca].key, EVP_sha256()) > 0);
    return copy;
}

static void a_chain_is_valid_only_while_the_intermediates_that_it_needs_are(void **state)
{
    (void)state;
    const struct {
        X509 *sent[2];
        bool has_begun, has_ended;
    } cases[] = {
        {{with_dates(ISSUING, -9, -1)}, true, true},
        {{with_dates(ISSUING, 1, 9)}, false, false},
        {{with_dates(ISSUING, -9, -1), with_dates(ISSUING, -1, 9)}, true, false},
        {{with_dates(ISSUING, 1, 99), with_dates(ISSUING, -1, 9)}, true, false},
        {{with_dates(ISSUING, -1, 9), with_dates(ROOT, -9, -1)}, true, false},
        {{with_dates(OLD, -9, -1)}, true, false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        STACK_OF(X509) *sent = sk_X509_new_null();
        for (size_t k = 0; k < 2 && cases[i].sent[k] != NULL; k++) sk_X509_push(sent, cases[i].sent[k]);
        const struct validity validity = tls_chain_validity(pairs[ISSUING][OWN].certificate, sent);
        assert_int_equal(validity.begins <= time(NULL), cases[i].has_begun);
        assert_int_equal(validity.ends < time(NULL), cases[i].has_ended);
        sk_X509_pop_free(sent, X509_free);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_ca_outside_the_file_admits_only_what_is_known_to_need_it),
        cmocka_unit_test(a_chain_is_valid_only_while_the_intermediates_that_it_needs_are),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
