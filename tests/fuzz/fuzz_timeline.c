/* Arbitrary bytes as a log. Its timeline has episodes with a cause and ordered times, and prints nothing that a terminal
 * would obey. */
#include "tools/logs/log_reader.h"
#include "tools/triage/report/timeline_report.h"

#include "tests/fuzz/fuzz.h"

#include <assert.h>
#include <jansson.h>

#define OLD(time, text) "2026-01-02 03:" time ".5 " text "\n"
#define NEW(time, text) "{\"level\":\"warn\",\"ts\":\"2026-01-02T03:" time ".5Z\",\"msg\":\"" text "}\n"
#define ONE             "8e9e05c52164694d"
#define TWO             "91bc3c398fb3c146"

static const char *const lines[] = {
    OLD("00:00", "I | etcdmain: etcd Version: 3.4.23"),
    OLD("00:01", "I | embed: initial cluster = a=http://h:1,b=http://[::1]:2"),
    OLD("00:02", "I | etcdserver/membership: added member " TWO " [http://[::1]:2] to cluster 1"),
    OLD("00:03", "I | raft: raft.node: " ONE " elected leader " TWO " at term 2"),
    OLD("00:04", "I | embed: ready to serve client requests"),
    OLD("01:00", "W | wal: sync duration of 12s, expected less than 1s"),
    OLD("01:01", "E | rafthttp: failed to read " TWO " on stream Message (unexpected EOF)"),
    OLD("01:02", "I | raft: " ONE " is starting a new election at term 2"),
    OLD("01:09",
        "I | embed: rejected connection from \"[::1]:9\" (error \"remote error: tls: bad certificate\")"),
    "panic: runtime error\n",
    "Jan 02 03:01:10 h systemd[1]: etcd.service: Main process exited, code=killed, status=9/KILL\n",
    NEW("00:00", "starting an etcd server\",\"name\":\"b\""),
    NEW("00:03", TWO " became leader at term 3\""),
    NEW("01:00", "peer became inactive\",\"peer-id\":\"" ONE "\",\"error\":\"dial tcp h:1: i/o timeout\""),
    NEW("01:03", "apply request took too long\",\"took\":\"3s\",\"error\":\"etcdserver: no space\""),
    NEW("01:20", "peer became active\",\"peer-id\":\"" ONE "\""),
    NEW("02:00", "received signal; shutting down\""),
    NEW("02:05", "Running: \",\"args\":[\"--name=b\"]"),
};

bool fuzz_seed(size_t number, struct buf *out)
{
    size_t count = sizeof(lines) / sizeof(lines[0]);
    for (size_t i = 0; i < count; i++) buf_append_string(out, lines[(number + i) % count]);
    return number < count;
}

static void add_line(void *history, const struct log_line *line)
{
    history_add_line(history, line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct history *history = history_new((struct span){0, INT64_MAX});
    struct log_reader *reader =
        log_reader_new("log", 0, &(struct log_sink){.context = history, .on_line = add_line});
    log_reader_feed(reader, bytes_of(data, size));
    log_reader_finish(reader, NULL);

    const struct timeline *timeline = timeline_of(history);
    for (const struct episode *episode = timeline->episodes;
         episode < timeline->episodes + timeline->episode_count; episode++)
        assert(episode->span.begin <= episode->span.end && episode->step_count > 0 && episode->title[0] != 0);

    struct buf text = {0};
    timeline_report_text(timeline, true, &text);
    for (size_t i = 0; i < text.size; i++) assert(text.data[i] >= ' ' || text.data[i] == '\n');
    json_decref(timeline_report_json(timeline));
    buf_deinit(&text);
    history_free(history);
    return 0;
}
