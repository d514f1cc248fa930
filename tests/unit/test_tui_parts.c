/* The dashboard's input and its results: keys, transactions, streams and names. */
#include "base/duration.h"
#include "base/memory.h"
#include "shell/base/command.h"
#include "tools/triage/judge/catalogue.h"
#include "tools/triage/judge/phrase.h"
#include "tools/triage/judge/refresh.h"
#include "tui/app/app_internal.h"
#include "tui/app/runner.h"
#include "tui/app/settings.h"
#include "tui/data/diff.h"
#include "tui/data/hash_verdict.h"
#include "tui/data/lease_table.h"
#include "tui/data/raft_vars.h"
#include "tui/data/recording.h"
#include "tui/data/stream.h"
#include "tui/screen/leader_chart.h"
#include "tui/screen/screen.h"

#include <fcntl.h>
#include <math.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

/* ---- Keys ---- */

/* Appends to `count` keys, and returns the new count. */
static size_t read_all(uint32_t *keys, size_t count, size_t max)
{
    struct pollfd keyboard = {.fd = STDIN_FILENO, .events = POLLIN};
    struct input input;
    do
        while (count < max && screen_read(&input)) keys[count++] = input.key;
    while (count < max && poll(&keyboard, 1, 0) > 0);
    return count;
}

/* Types on a pseudo-terminal of this type. At a '|' it pauses until all is read, and at a '.' until an ESC is
 * given up. Returns the number of keys that the screen has read. */
static size_t read_typed(const char *type, const char *typed, uint32_t *keys, size_t max)
{
    int keyboard = posix_openpt(O_RDWR | O_NOCTTY);
    assert_true(keyboard >= 0 && unlockpt(keyboard) == 0);
    int terminal = open(ptsname(keyboard), O_RDWR | O_NOCTTY);
    int in = dup(STDIN_FILENO), out = dup(STDOUT_FILENO);
    setenv("TERM", type, 1);
    setenv("NCURSES_GPM_TERMS", "", 1); /* leaves the mouse daemon of a Linux console alone */
    fflush(stdout);
    dup2(terminal, STDIN_FILENO);
    dup2(terminal, STDOUT_FILENO);
    struct error *error = screen_open(false);
    size_t count = 0;
    struct input input;
    while (error == NULL && *typed != 0) {
        size_t size = strcspn(typed, "|.");
        if (write(keyboard, typed, size) > 0) count = read_all(keys, count, max);
        if (typed[size] == '.' && screen_holds_escape() && count < max) {
            screen_release_escape(&input);
            keys[count] = input.key;
            count = read_all(keys, count + 1, max);
        }
        typed += size + (typed[size] != 0);
    }
    screen_close();
    dup2(in, STDIN_FILENO);
    dup2(out, STDOUT_FILENO);
    close(in);
    close(out);
    close(terminal);
    close(keyboard);
    assert_null(error);
    return count;
}

static void common_keys_work_whatever_the_terminal_is_called(void **state)
{
    (void)state;
    static const char *const types[] = {"xterm-256color", "screen", "linux", "vt100"};
    static const char typed[] = "\033[A\033OBx\033[H\033[6~\033[21~" /* in both modes */
                                "\033q"                              /* Alt-q */
                                "\033[kj"                            /* no key */
                                "\033\033[D"                         /* Escape, Left */
                                "\033.";
    static const uint32_t expected[] = {INPUT_UP,        INPUT_DOWN,  'x',          INPUT_HOME,
                                        INPUT_PAGE_DOWN, INPUT_F(10), INPUT_ESCAPE, 'q',
                                        INPUT_ESCAPE,    '[',         'k',          'j',
                                        INPUT_ESCAPE,    INPUT_LEFT,  INPUT_ESCAPE};
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        uint32_t keys[32];
        assert_int_equal(read_typed(types[i], typed, keys, 32), sizeof(expected) / sizeof(expected[0]));
        assert_memory_equal(keys, expected, sizeof(expected));
    }
}

/* Each piece is read before the next is typed, so a screen that blocks instead of holding them fails. */
static void keys_in_pieces_are_put_together_without_waiting(void **state)
{
    (void)state;
    static const char typed[] = "\033|[|A\033|OB\033[|6|~" /* keys */
                                "\033|\033[D"              /* Escape, Left */
                                "\033|[|k"                 /* no key */
                                "\033[2.";                 /* nothing follows */
    static const uint32_t expected[] = {INPUT_UP,     INPUT_DOWN, INPUT_PAGE_DOWN,
                                        INPUT_ESCAPE, INPUT_LEFT, INPUT_ESCAPE,
                                        '[',          'k',        INPUT_ESCAPE,
                                        '[',          '2'};
    uint32_t keys[32];
    assert_int_equal(read_typed("xterm-256color", typed, keys, 32), sizeof(expected) / sizeof(expected[0]));
    assert_memory_equal(keys, expected, sizeof(expected));
}

/* ---- Differences ---- */

/* "same[before|after]..." */
static void expect_changes(const char *before, const char *after, const char *expected)
{
    struct buf out = {0};
    struct bytes old = bytes_from_string(before), new = bytes_from_string(after);
    while (old.size + new.size > 0) {
        struct diff_change change = diff_next(&old, &new);
        buf_append_bytes(&out, change.same);
        buf_append_byte(&out, '[');
        buf_append_bytes(&out, change.before);
        buf_append_byte(&out, '|');
        buf_append_bytes(&out, change.after);
        buf_append_byte(&out, ']');
    }
    assert_string_equal(buf_string(&out), expected);
    buf_deinit(&out);
}

static void differences_are_whole_words_and_lines(void **state)
{
    (void)state;
    expect_changes("{\"rps\":800,\"on\":1}", "{\"rps\":500,\"on\":1}", "{\"rps\":[800|500],\"on\":1}[|]");
    expect_changes("{\"a\":1,\"b\":2}", "{\"a\":3,\"b\":4}", "{\"a\":[1|3],\"b\":[2|4]}[|]");
    expect_changes("{\"a\":1}", "{\"a\":1,\"b\":2}", "{\"a\":1[|,\"b\":2]}[|]");
    expect_changes("aa", "aaa", "[aa|aaa]");
    expect_changes("", "a", "[|a]");
    expect_changes("a", "", "[a|]");
}

/* ---- Streams ---- */

struct happening {
    bool is_put;
    const char *key, *value, *before;
    int64_t revision, version, lease;
};

static void watch_nothing(void *context, struct feed *feed)
{
    (void)context, (void)feed;
}

static struct stream *started(struct bytes key, struct bytes range_end)
{
    static const struct feed_source source = {.start = watch_nothing};
    struct stream *stream = stream_new(key, range_end, 0);
    stream_start(stream, &source);
    watch_feed_handle_response(&stream->feed, &(Etcdserverpb__WatchResponse){.created = true}, 1);
    return stream;
}

static void happen(struct stream *stream, const struct happening *what, int64_t wall)
{
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT, before = MVCCPB__KEY_VALUE__INIT;
    Mvccpb__Event event = MVCCPB__EVENT__INIT, *events = &event;
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    kv.key = (ProtobufCBinaryData){.len = strlen(what->key), .data = (uint8_t *)(uintptr_t)what->key};
    kv.value = (ProtobufCBinaryData){.len = strlen(what->value), .data = (uint8_t *)(uintptr_t)what->value};
    kv.mod_revision = what->revision;
    kv.version = what->version;
    event.kv = &kv;
    event.type = what->is_put ? MVCCPB__EVENT__EVENT_TYPE__PUT : MVCCPB__EVENT__EVENT_TYPE__DELETE;
    if (what->before != NULL) {
        before.value.data = (uint8_t *)(uintptr_t)what->before;
        before.value.len = strlen(what->before);
        before.lease = what->lease;
        event.prev_kv = &before;
    }
    response.events = &events;
    response.n_events = 1;
    watch_feed_handle_response(&stream->feed, &response, wall);
}

static void a_stream_shows_why_a_key_was_deleted(void **state)
{
    (void)state;
    struct stream *stream = started(BYTES_LITERAL("/a/"), BYTES_LITERAL("/a0"));
    struct buf name = {0};
    stream_name(stream, &name);
    assert_string_equal(buf_string(&name), "/a/...");
    buf_deinit(&name);
    const struct happening all[] = {{true, "/a/1", "x", NULL, 5, 1, 0},
                                    {true, "/a/1", "y", "x", 6, 2, 0},
                                    {false, "/a/1", "", "y", 7, 0, 0},
                                    {false, "/a/2", "", "z", 8, 0, 77},
                                    {false, "/a/3", "", "z", 9, 0, 78}};
    for (size_t i = 0; i < 5; i++) happen(stream, &all[i], 1);
    const enum stream_kind before[] = {STREAM_CREATED, STREAM_CHANGED, STREAM_DELETED, STREAM_DELETED,
                                       STREAM_DELETED};
    for (uint64_t i = 0; i < 5; i++) assert_int_equal(event_queue_at(&stream->recent, i)->kind, before[i]);
    assert_int_equal(stream_next_lease(stream), 78);
    assert_int_equal(stream_next_lease(stream), 77);
    assert_int_equal(stream_next_lease(stream), 0);
    stream_set_lease_state(stream, 77, true);
    stream_set_lease_state(stream, 78, false); /* the lease still exists, so a client has deleted the key */
    assert_int_equal(event_queue_at(&stream->recent, 3)->kind, STREAM_LEASE_ENDED);
    assert_int_equal(event_queue_at(&stream->recent, 4)->kind, STREAM_DELETED);
    /* The lease ends later. Keys that were deleted before were not deleted by it. */
    happen(stream, &(struct happening){false, "/a/4", "", "z", 10, 0, 78}, 1);
    assert_int_equal(stream_next_lease(stream), 78);
    stream_set_lease_state(stream, 78, true);
    assert_int_equal(event_queue_at(&stream->recent, 4)->kind, STREAM_DELETED);
    assert_int_equal(event_queue_at(&stream->recent, 5)->kind, STREAM_LEASE_ENDED);
    /* Of past deletions, only the last one may have been the end of the lease. */
    stream->feed.present = 12;
    happen(stream, &(struct happening){false, "/a/5", "", "z", 11, 0, 79}, 1);
    happen(stream, &(struct happening){false, "/a/6", "", "z", 12, 0, 79}, 1);
    stream_set_lease_state(stream, stream_next_lease(stream), true);
    assert_int_equal(event_queue_at(&stream->recent, 6)->kind, STREAM_DELETED);
    assert_int_equal(event_queue_at(&stream->recent, 7)->kind, STREAM_GONE);
    stream_free(stream);
}

static void a_flood_of_events_takes_bounded_memory(void **state)
{
    (void)state;
    struct stream *stream = started(BYTES_LITERAL("k"), BYTES_EMPTY);
    char *large = mem_alloc(100001);
    memset(large, 'x', 100000);
    large[100000] = 0;
    for (int64_t i = 0; i < 10000; i++)
        happen(stream, &(struct happening){true, "k", i % 2 == 0 ? large : "v", "v", i + 1, i + 1, 0}, 1);
    const struct event_queue *recent = &stream->recent;
    assert_true(recent->bytes <= STREAM_BYTES_MAX + 2 * STREAM_VALUE_MAX);
    assert_true(stream->window.events.bytes <= STREAM_BYTES_MAX + 2 * STREAM_VALUE_MAX);
    assert_int_equal(stream->count, 10000);
    assert_int_equal(event_queue_at(recent, recent->count - 1)->at.revision, 10000);
    assert_int_equal(event_queue_at(recent, recent->count - 2)->after_size, 100000);
    free(large);
    stream_free(stream);
}

/* ---- Lines ---- */

static void commands_that_read_from_a_terminal_get_one(void **state)
{
    (void)state;
    const struct {
        const char *line;
        enum app_place place;
    } cases[] = {{"get a", APP_HERE},
                 {"put a b", APP_HERE},
                 {"put a", APP_HERE},
                 {"put a --ignore-value --lease=1", APP_HERE},
                 {"txn", APP_FORM},
                 {"txn -i", APP_FORM},
                 {"lock name", APP_HERE},
                 {"lock name program", APP_TERMINAL},
                 {"elect name value", APP_HERE},
                 {"user add bob", APP_HERE},
                 {"user add bob --interactive=false", APP_HERE},
                 {"watch --prefix /a", APP_WATCH},
                 {"watch -i", APP_TERMINAL},
                 {"watch a -- echo x", APP_TERMINAL},
                 {"watch a -w json", APP_HERE},
                 {"get a --nonsense", APP_HERE},
                 {"nonsense", APP_HERE},
                 {"watch a | cat", APP_HERE},
                 {"watch a &", APP_WATCH},
                 {"watch a --endpoints=other:1", APP_HERE}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_int_equal(runner_place(cases[i].line), cases[i].place);
}

static void read_only_refuses_writes(void **state)
{
    (void)state;
    static const char *const refused[] = {"put a b",         "put a",      "del a",  "txn",  "lock x",
                                          "watch a -- rm x", "user add b", "edit a", "undo", "watch -i"};
    static const char *const allowed[] = {"get a", "watch a",  "member list", "put --help",     "nonsense",
                                          "du",    "diff a b", "export",      "del --dry-run a"};
    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) assert_true(runner_writes(refused[i]));
    for (size_t i = 0; i < sizeof(allowed) / sizeof(allowed[0]); i++) assert_false(runner_writes(allowed[i]));
}

/* Triage cannot ask the shell, so its list of next commands says which of them change the cluster. */
static void triage_and_the_shell_agree_on_what_changes_the_cluster(void **state)
{
    (void)state;
    for (enum next next = NEXT_NONE + 1; next < NEXTS; next++) {
        const struct next_entry *entry = catalogue_next(next);
        char line[MODEL_TEXT];
        phrase_write(line, sizeof(line), &(struct phrase){.key = NULL}, entry->words);
        if (runner_writes(line) != ((entry->effects & CHANGES_CLUSTER) != 0)) fail_msg("%s", line);
    }
}

static void a_watch_line_becomes_a_stream(void **state)
{
    (void)state;
    struct buf reason = {0};
    struct stream *stream = runner_read_watch("watch --prefix /app --rev=12", &reason);
    assert_non_null(stream);
    assert_int_equal(stream->start_revision, 12);
    assert_string_equal(buf_string(&stream->range_end), "/apq");
    stream_free(stream);
    assert_null(runner_read_watch("watch", &reason));
    assert_true(reason.size > 0);
    buf_deinit(&reason);
}

/* ---- Settings ---- */

static void settings_are_stored_as_lines(void **state)
{
    (void)state;
    struct settings settings = {.count = 0};
    settings_read(&settings,
                  BYTES_LITERAL("# mine\n theme = light \r\n\nraft.sort=LAG down\nnonsense\n= x\nempty =\n"));
    assert_int_equal(settings.count, 3);
    assert_string_equal(settings_get(&settings, "theme"), "light");
    assert_string_equal(settings_get(&settings, "raft.sort"), "LAG down");
    assert_string_equal(settings_get(&settings, "empty"), "");
    assert_null(settings_get(&settings, "nonsense"));
    settings_set(&settings, "theme", NULL);
    settings_set(&settings, "a", "two\nlines");
    assert_null(settings_get(&settings, "theme"));
    char folder[] = "/tmp/settings-XXXXXX";
    assert_non_null(mkdtemp(folder));
    settings.path = mem_printf("%s/deep/er/settings", folder);
    assert_null(settings_save(&settings));
    setenv("XDG_CONFIG_HOME", folder, 1);
    char *place = mem_printf("%s/etcdtop/settings", folder);
    free(settings.path);
    settings.path = place;
    assert_null(settings_save(&settings));
    settings_deinit(&settings);
    settings_load(&settings);
    assert_string_equal(settings_get(&settings, "a"), "two lines");
    assert_string_equal(settings_get(&settings, "raft.sort"), "LAG down");
    settings_deinit(&settings);
    char *command = mem_printf("rm -r %s", folder);
    assert_int_equal(system(command), 0);
    free(command);
}

static void every_theme_distinguishes_good_from_bad(void **state)
{
    (void)state;
    assert_ptr_equal(theme_find("auto"), &themes[0]);
    assert_null(theme_find("pink"));
    for (const struct theme *theme = themes; theme->name != NULL; theme++) {
        const struct theme_row *good = &theme->rows[STYLE_GOOD], *bad = &theme->rows[STYLE_BAD];
        assert_true(good->foreground256 != bad->foreground256 || good->attributes != bad->attributes);
        assert_true(good->foreground8 != bad->foreground8 || good->attributes != bad->attributes);
        /* Committed entries stand out, and neighbouring terms differ. */
        for (int i = 0; i < STYLE_TERMS; i++) {
            const struct theme_row *term = &theme->rows[STYLE_TERM + i],
                                   *next = &theme->rows[STYLE_TERM + (i + 1) % STYLE_TERMS];
            assert_true(term->attributes != 0);
            assert_true(!theme->has_colour || term->foreground256 != next->foreground256);
        }
    }
}

/* ---- Recordings ---- */

static void tell_status(struct recorder *recorder, struct model *model, uint64_t serial, uint64_t term,
                        int64_t now)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__StatusResponse status = ETCDSERVERPB__STATUS_RESPONSE__INIT;
    char version[] = "3.6.14";
    header.member_id = 7;
    header.cluster_id = 9;
    header.raft_term = term;
    status.header = &header;
    status.version = version;
    status.leader = 7;
    status.raftterm = term;
    status.raftindex = term * 10;
    const struct answer answer = {
        .kind = ANSWER_STATUS, .serial = serial, .message = &status.base, .now = now, .wall = now};
    recorder_answer(recorder, &answer);
    answer_apply(&answer, model);
}

static void tell_metrics(struct recorder *recorder, struct model *model, uint64_t serial, int puts,
                         int64_t now)
{
    char page[256];
    snprintf(page, sizeof(page), "# a page\nsame 1\netcd_mvcc_put_total %d\nprocess_open_fds 12\n%s", puts,
             puts > 2 ? "one_more 1\n" : "");
    const struct answer answer = {
        .kind = ANSWER_METRICS, .serial = serial, .page = bytes_from_string(page), .now = now, .wall = now};
    recorder_answer(recorder, &answer);
    answer_apply(&answer, model);
}

static void a_recording_makes_the_same_model(void **state)
{
    (void)state;
    enum { TIMES = 5 };
    char path[] = "/tmp/recording-XXXXXX";
    close(mkstemp(path));
    struct model *model = model_new(1000000000);
    struct recorder *recorder;
    uint64_t indexes[TIMES];
    double files[TIMES];
    model_add_endpoint(model, "127.0.0.1:1");
    assert_null(recorder_open(path, model, &recorder));
    uint64_t serial = model->members[0]->serial;
    for (int i = 0; i < TIMES; i++) {
        int64_t now = (i + 1) * INT64_C(1000000000);
        tell_status(recorder, model, serial, (uint64_t)i + 2, now);
        tell_metrics(recorder, model, serial, i, now);
        recorder_refresh(recorder, now, now);
        model_refresh(model, now, now);
        indexes[i] = model->members[0]->index;
        files[i] = model_scrape(model->members[0], 0)->open_files;
    }
    assert_null(recorder_close(recorder));
    struct recording *recording;
    assert_null(recording_open(path, &recording));
    assert_int_equal(recording_refreshes(recording), TIMES);
    struct model *again = recording_model(recording);
    static const size_t order[] = {0, 4, 1, 3, 2, 2, 4};
    for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++) {
        recording_go(recording, order[i]);
        assert_ptr_equal(recording_model(recording), again);
        assert_int_equal(again->members[0]->index, indexes[order[i]]);
        assert_true(model_scrape(again->members[0], 0)->open_files == files[order[i]]);
        assert_int_equal(again->wall, ((int64_t)order[i] + 1) * 1000000000);
    }
    assert_int_equal(again->event_count, model->event_count);
    recording_free(recording);
    /* A truncated or changed recording is read up to that place, or refused. */
    struct buf text = {0};
    FILE *file = fopen(path, "r");
    text.size = fread(buf_reserve(&text, 65536), 1, 65536, file);
    fclose(file);
    for (size_t at = 0; at < 2 * text.size; at++) {
        size_t size = at < text.size ? at : text.size;
        if (at >= text.size) text.data[at - text.size] ^= 0x15;
        file = fopen(path, "w");
        fwrite(text.data, 1, size, file);
        fclose(file);
        struct error *error = recording_open(path, &recording);
        if (error == NULL) {
            recording_go(recording, recording_refreshes(recording) - 1);
            recording_free(recording);
        }
        error_free(error);
        if (at >= text.size) text.data[at - text.size] ^= 0x15;
    }
    buf_deinit(&text);
    remove(path);
    model_free(model);
}

/* Records a silent member and, twice, some evidence from its host. */
static struct recording *record_local_evidence(uint64_t serial, const char *evidence)
{
    char path[] = "/tmp/recording-XXXXXX";
    close(mkstemp(path));
    struct model *model = model_new(1000000000);
    struct recorder *recorder;
    struct recording *recording;
    model_add_endpoint(model, "127.0.0.1:1");

    assert_null(recorder_open(path, model, &recorder));
    recorder_answer(recorder,
                    &(struct answer){.kind = ANSWER_STATUS, .serial = 1, .failure = {MODEL_HANGS, "late"}});
    for (int i = 0; i < 2; i++)
        recorder_answer(recorder, &(struct answer){.kind = ANSWER_LOCAL,
                                                   .serial = serial,
                                                   .failure = {.why = evidence}});
    recorder_refresh(recorder, 1, 1);
    assert_null(recorder_close(recorder));

    assert_null(recording_open(path, &recording));
    model_free(model);
    remove(path);
    return recording;
}

static void a_recorded_count_of_logged_errors_is_still_a_finding(void **state)
{
    (void)state;
    struct recording *recording =
        record_local_evidence(0,
                              "member\t1\n0\tHOST_LACKS\t12\tNO_SPACE\t0\t0\t3\tno space left on device\n");
    const struct model_finding *finding = &recording_model(recording)->findings[0];
    assert_string_equal(finding->code, "errors-reported");
    assert_non_null(strstr(finding->evidence[0], "logged 3s ago: no space left on device"));
    recording_free(recording);
}

static void a_postmortem_that_was_recorded_in_sentences_is_told_once(void **state)
{
    (void)state;
    struct recording *recording =
        record_local_evidence(1, "text: m1 is down\ncause: a full disk\nadvice: make room\nstate: down\n");
    const struct model *model = recording_model(recording);
    struct buf events = {0};
    for (size_t age = 0; age < model->event_count; age++)
        if (model_event_at(model, age)->severity == MODEL_NOTE)
            buf_printf(&events, "%s|", model_event_at(model, age)->text);
    assert_string_equal(buf_string(&events), "m1 is down|cause: a full disk|advice: make room|");
    buf_deinit(&events);
    recording_free(recording);
}

static void settings_of_earlier_releases_get_todays_names(void **state)
{
    (void)state;
    struct settings settings = {.count = 0};
    settings_read(
        &settings,
        BYTES_LITERAL(
            "Sizes.sort = KEYS up\nleases.columns = LEASE, granted, KEYS\ndatabase.sort = % down\n"));
    assert_null(settings_get(&settings, "sizes.sort"));
    assert_string_equal(settings_get(&settings, "du.sort"), "KEYS up");
    assert_string_equal(settings_get(&settings, "leases.columns"), "LEASE, TTL, KEYS");
    assert_string_equal(settings_get(&settings, "database.sort"), "USED down");
    settings_deinit(&settings);
}

static void a_recording_keeps_why_a_member_was_silent(void **state)
{
    (void)state;
    struct recording *recording = record_local_evidence(1, "");
    assert_int_equal(recording_model(recording)->members[0]->trouble, MODEL_HANGS);
    recording_free(recording);
}

static void expect_verdict(struct endpoint_hash *hashes, size_t count, const char *part)
{
    struct buf verdict = {0};
    hash_verdict(&(struct endpoint_hashes){hashes, count}, &verdict);
    assert_non_null(strstr(buf_string(&verdict), part));
    buf_deinit(&verdict);
}

static void hashes_show_which_member_differs(void **state)
{
    (void)state;
    struct endpoint_hash hashes[] = {{"http://a:1", 7, 56}, {"http://b:1", 7, 56}, {"http://c:1", 7, 56}};
    expect_verdict(hashes, 3, "All 3 members have the same data");
    hashes[1].hash = 8;
    expect_verdict(hashes, 3, "\nhttp://b:1 DIFFERS");
    expect_verdict(hashes, 2, "http://a:1 has different data");
    hashes[1].revision = 57;
    expect_verdict(hashes, 2, "different revisions");
    expect_verdict(NULL, 0, "");
}

/* ---- Raft ---- */

static void the_progress_of_members_is_read_from_the_leader(void **state)
{
    (void)state;
    struct raft_vars vars;
    /* As etcd 3.5 answers. */
    raft_vars_read(&vars,
                   BYTES_LITERAL("{\"cmdline\":[],\"raft.status\": {\"id\":\"a64a4f72d3ee7b0d\",\"term\":2,"
                                 "\"commit\":4,\"applied\":4,\"progress\":{\"a64a4f72d3ee7b0d\":{\"match\":5,"
                                 "\"next\":6,\"state\":\"StateReplicate\"}},\"leadtransferee\":\"0\"}}"));
    assert_true(vars.is_known);
    assert_int_equal(vars.member_count, 1);
    assert_true(vars.members[0].id == UINT64_C(0xa64a4f72d3ee7b0d));
    assert_int_equal(vars.members[0].match, 5);
    assert_string_equal(vars.members[0].state, "replicate");
    assert_int_equal(vars.entry_count, 0);
    raft_vars_read(&vars,
                   BYTES_LITERAL(
                       "{\"raft.status\":{},\"raft.log\":[{\"index\":7,\"term\":2,\"kind\":\"put\"},3]}"));
    assert_int_equal(vars.entry_count, 2);
    assert_string_equal(vars.entries[0].kind, "put");
    raft_vars_read(&vars, BYTES_LITERAL("[\"raft.status\"]"));
    assert_false(vars.is_known);
    raft_vars_read(&vars, BYTES_EMPTY);
    assert_false(vars.is_known);
}

static void terms_and_leaders_are_drawn_over_time(void **state)
{
    (void)state;
    struct leader_chart line = {.count = 0};
    struct canvas canvas = {.width = 0};
    struct buf row = {0};
    leader_chart_note(&line, 0, 4, "m1");
    leader_chart_note(&line, 10, 4, "m1");
    leader_chart_note(&line, 20, 5, "");
    leader_chart_note(&line, 30, 5, "m3");
    leader_chart_note(&line, 40, 5, "m3");
    assert_int_equal(line.count, 3);
    canvas_resize(&canvas, 44, 3, glyphs_get(true));
    leader_chart_draw(&line, &canvas, 0, 0, 44);
    static const char *const rows[] = {"4                  5", "+------------------+---------+---------- now",
                                       "m1                 X         m3"};
    for (int y = 0; y < 3; y++) {
        buf_clear(&row);
        canvas_row_text(&canvas, y, &row);
        assert_string_equal(buf_string(&row), rows[y]);
    }
    for (int64_t i = 0; i < 1000; i++) leader_chart_note(&line, 50 + i, (uint64_t)i + 6, "m2");
    assert_int_equal(line.count, LEADER_CHART_MAX);
    for (int width = 0; width < 60; width++) leader_chart_draw(&line, &canvas, 0, 0, width);
    buf_deinit(&row);
    canvas_deinit(&canvas);
}

/* ---- Every size ---- */

static void every_view_draws_at_any_size_and_changes_nothing(void **state)
{
    (void)state;
    struct model *model = model_new(1000000000);
    struct settings settings = {.count = 0};
    const struct app_edges edges = {.context = NULL};
    struct app *app = app_new(model, &edges, glyphs_get(false), false, &settings);
    struct canvas canvas = {.width = 0};
    model_add_endpoint(model, "http://h1:2379");
    model_fail_status(model, 1, (struct model_failure){MODEL_REFUSED, "connection refused"});
    model_refresh(model, 1000000000, 1000000000);
    assert_true(model->finding_count > 0); /* its sentences are wrapped */
    for (size_t i = 0; i < VIEW_COUNT; i++) {
        app_open(app, view_types[i]);
        for (int width = 1; width < 250; width += width < 50 ? 1 : 50)
            for (int height = 1; height < 80; height += 13) app_draw(app, &canvas, width, height);
        struct view *view = app_view(app, view_types[i]);
        void *before = mem_alloc(view->type->size);
        canvas_resize(&canvas, 100, 31, glyphs_get(false));
        view->type->layout(view, model, 100, 30);
        memcpy(before, view, view->type->size);
        view->type->draw(view, model, &canvas);
        assert_memory_equal(view, before, view->type->size);
        free(before);
    }
    canvas_deinit(&canvas);
    app_free(app);
    model_free(model);
}

/* ---- One meaning for each key ---- */

/* Words that mean the same action in different views. */
static const char *const synonyms[][8] = {
    {"delete", "revoke", "disconnect", "remove", "disarm", "stop watch", "stop",
     NULL}, /* removes the selected item */
    {"start", "first", "oldest", NULL},
    {"end", "last", "newest", NULL},
    {"open", "page", "member", "client", "key", "next", "down", NULL}, /* Enter: opens the selected item */
    {"back", "close", "left", "scroll left", NULL},
    {"mark", "page down", "pause", NULL}, /* Space, in a text and in a stream, where nothing can be marked */
    {"open", "page", "member", "client", "right", "scroll right", NULL},
    {"grant role", "grant permission", "attach", NULL}, /* + gives something to the selected item */
    {"file", "snapshot", NULL},
    {"copy", "copy value", NULL},
    {"add", "grant", "add role", "add watch", NULL},
    {"delete", "release", NULL},
    {"revoke role", "revoke permission", "detach", NULL}, /* - takes something from the selected item */
    {"edit", "edit watch", "since", "change user", NULL},
    {"fold", "unfold", "checks", "findings", NULL}, /* F: shows more, or less again */
    {"member", "open", "go there", "text", "connect", NULL},
    {"next", "next stream", "to the list", "details", NULL}, /* Tab: goes to the next part of the screen */
};

static bool mean_the_same(const char *a, const char *b)
{
    if (strcmp(a, b) == 0) return true;
    for (size_t i = 0; i < sizeof(synonyms) / sizeof(synonyms[0]); i++) {
        bool has_a = false, has_b = false;
        for (size_t k = 0; synonyms[i][k] != NULL; k++) {
            has_a |= strcmp(synonyms[i][k], a) == 0;
            has_b |= strcmp(synonyms[i][k], b) == 0;
        }
        if (has_a && has_b) return true;
    }
    return false;
}

static void a_digit_opens_the_same_view_from_everywhere(void **state)
{
    (void)state;
    struct model *model = model_new(1000000000);
    struct settings settings = {.count = 0};
    const struct app_edges edges = {.context = NULL};
    struct app *app = app_new(model, &edges, glyphs_get(true), false, &settings);
    for (uint32_t digit = '1'; digit <= '9'; digit++) {
        app_handle(app, &(struct input){.key = digit});
        const struct view_type *first = app_current(app)->type;
        for (size_t i = 0; i < VIEW_COUNT; i++) {
            if (view_types[i]->is_unlisted) continue;
            app_switch(app, view_types[i]);
            app_handle(app, &(struct input){.key = digit});
            assert_ptr_equal(app_current(app)->type, first);
        }
    }
    app_free(app);
    model_free(model);
}

static void a_key_means_the_same_everywhere(void **state)
{
    (void)state;
    struct model *model = model_new(1000000000);
    struct settings settings = {.count = 0};
    const struct app_edges edges = {.context = NULL};
    struct app *app = app_new(model, &edges, glyphs_get(true), false, &settings);
    struct {
        uint32_t key;
        const char *label, *view;
    } seen[256];
    size_t count = 0, contradictions = 0;
    for (size_t i = 0; i < VIEW_COUNT; i++) {
        const struct view *view = app_view(app, view_types[i]);
        for (size_t b = 0; b < view->type->binding_count; b++)
            for (size_t k = 0; k < BINDING_KEYS_MAX && view->type->bindings[b].keys[k] != INPUT_NONE; k++) {
                uint32_t key = view->type->bindings[b].keys[k];
                size_t at = 0;
                while (at < count && seen[at].key != key) at++;
                /* In a form, control keys edit the text as in every other input line. */
                if (view->type->on_typed_key != NULL && key < ' ' && key != INPUT_ENTER) continue;
                if (at == count) {
                    assert_true(count < 256);
                    seen[count].key = key;
                    seen[count].view = view->type->name;
                    seen[count++].label = view->type->bindings[b].label;
                } else if (!mean_the_same(seen[at].label, view->type->bindings[b].label)) {
                    print_error("%s (%x) is \"%s\" in %s and \"%s\" in %s\n", view->type->bindings[b].shown,
                                key, seen[at].label, seen[at].view, view->type->bindings[b].label,
                                view->type->name);
                    contradictions++;
                }
            }
    }
    assert_int_equal(contradictions, 0);
    app_free(app);
    model_free(model);
}

/* ---- Leases ---- */

/* Refreshes at this second. If the lease 5, whose TTL is 10, is then asked for, answers it and returns true. */
static bool reads_lease(struct lease_table *table, int64_t second, int64_t left)
{
    static struct model model;
    struct key_request request;
    model.now = second * SECOND;
    lease_table_follow(table, &model, 5);
    lease_table_refresh(table, &model);
    if (!lease_table_ask(table, 5, &request)) return false;

    lease_table_answer(table,
                       &(struct key_answer){.id = request.id, .now = model.now, .left = left, .granted = 10});
    return true;
}

static void a_lease_is_read_again_before_its_time_runs_out(void **state)
{
    struct lease_table table = {0};
    int64_t left;
    (void)state;
    assert_true(reads_lease(&table, 100, 7));
    assert_false(reads_lease(&table, 101, 6));
    assert_true(reads_lease(&table, 103, 7));

    assert_true(lease_time_left(lease_table_find(&table, 5), 105 * SECOND, &left));
    assert_int_equal(left, 5);
    assert_false(lease_time_left(lease_table_find(&table, 5), 112 * SECOND, &left));
    lease_table_deinit(&table);
}

static void no_time_between_renewals_is_told_if_one_may_have_been_missed(void **state)
{
    struct lease_table table = {.chosen = 5};
    (void)state;
    assert_true(reads_lease(&table, 97, 9) && reads_lease(&table, 99, 7) && reads_lease(&table, 100, 9));
    const struct lease_start *start = &lease_table_find(&table, 5)->start;
    assert_true(start->is_renewal);
    assert_int_equal(start->renewed_before, 0); /* that may have been the grant */

    assert_true(reads_lease(&table, 102, 7) && reads_lease(&table, 103, 9));
    assert_int_equal(start->at - start->renewed_before, 3 * SECOND);

    assert_true(reads_lease(&table, 145, 9));
    assert_true(start->is_renewal);
    assert_int_equal(start->renewed_before, 0);
    lease_table_deinit(&table);
}

/* Whether the answer shows a renewal of a lease that had 9 of its 10 seconds left at second 100. */
static bool shows_renewal(struct key_answer answer)
{
    struct lease_table table = {.chosen = 5};
    struct key_request request;
    assert_true(reads_lease(&table, 100, 9));
    lease_table_reload(&table);
    assert_true(lease_table_ask(&table, 5, &request));

    answer.id = request.id;
    answer.granted = 10;
    lease_table_answer(&table, &answer);
    bool is_renewal = lease_table_find(&table, 5)->start.is_renewal;
    lease_table_deinit(&table);
    return is_renewal;
}

static void only_a_certain_renewal_is_told(void **state)
{
    (void)state;
    assert_true(shows_renewal((struct key_answer){.now = 105 * SECOND, .left = 9}));
    assert_false(shows_renewal((struct key_answer){.now = 105 * SECOND, .left = 9, .term = 1}));
    assert_false(shows_renewal((struct key_answer){.now = 105 * SECOND, .left = 8, .took = 4 * SECOND}));
    assert_false(shows_renewal((struct key_answer){.now = 105 * SECOND, .left = 5}));
    assert_false(shows_renewal((struct key_answer){.now = 112 * SECOND, .left = 0}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(common_keys_work_whatever_the_terminal_is_called),
        cmocka_unit_test(keys_in_pieces_are_put_together_without_waiting),
        cmocka_unit_test(differences_are_whole_words_and_lines),
        cmocka_unit_test(a_stream_shows_why_a_key_was_deleted),
        cmocka_unit_test(a_flood_of_events_takes_bounded_memory),
        cmocka_unit_test(commands_that_read_from_a_terminal_get_one),
        cmocka_unit_test(read_only_refuses_writes),
        cmocka_unit_test(triage_and_the_shell_agree_on_what_changes_the_cluster),
        cmocka_unit_test(a_watch_line_becomes_a_stream),
        cmocka_unit_test(a_lease_is_read_again_before_its_time_runs_out),
        cmocka_unit_test(only_a_certain_renewal_is_told),
        cmocka_unit_test(no_time_between_renewals_is_told_if_one_may_have_been_missed),
        cmocka_unit_test(hashes_show_which_member_differs),
        cmocka_unit_test(the_progress_of_members_is_read_from_the_leader),
        cmocka_unit_test(terms_and_leaders_are_drawn_over_time),
        cmocka_unit_test(settings_are_stored_as_lines),
        cmocka_unit_test(every_theme_distinguishes_good_from_bad),
        cmocka_unit_test(a_recording_makes_the_same_model),
        cmocka_unit_test(a_recorded_count_of_logged_errors_is_still_a_finding),
        cmocka_unit_test(a_postmortem_that_was_recorded_in_sentences_is_told_once),
        cmocka_unit_test(settings_of_earlier_releases_get_todays_names),
        cmocka_unit_test(a_recording_keeps_why_a_member_was_silent),
        cmocka_unit_test(every_view_draws_at_any_size_and_changes_nothing),
        cmocka_unit_test(a_digit_opens_the_same_view_from_everywhere),
        cmocka_unit_test(a_key_means_the_same_everywhere),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
