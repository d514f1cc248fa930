/* Arbitrary bytes as a recording of etcdtop. That has all that the tools read from members: pages of metrics, conditions, lists of
 * members and clients. So this also runs their parsers and every rule of triage on them. Nothing may crash, and the report is text. */
#include "api/message.h"
#include "base/duration.h"
#include "base/escape.h"
#include "base/wire.h"
#include "tests/fuzz/fuzz.h"
#include "tools/triage/report/report.h"
#include "tui/data/recording.h"

#include <sys/mman.h>
#include <unistd.h>

enum { REFRESHES_MAX = 8, DEPTH_MAX = 3 };

static int open_file(char path[static 32])
{
    int file = memfd_create("recording", MFD_CLOEXEC);
    FUZZ_CHECK(file >= 0);
    snprintf(path, 32, "/proc/self/fd/%d", file);
    return file;
}

static void check_reports(const struct model *model)
{
    struct buf text = {0}, shown = {0};
    report_json(model, &text);
    buf_clear(&text);
    report_text(model, NULL, &text);
    escape_text(&shown, buf_bytes(&text));
    if (shown.size != text.size) fputs(buf_string(&shown), stderr);
    FUZZ_CHECK(shown.size == text.size);
    buf_deinit(&text);
    buf_deinit(&shown);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char path[32];
    struct recording *recording = NULL;
    int file = open_file(path);
    FUZZ_CHECK(write(file, data, size) == (ssize_t)size);
    struct error *error = recording_open(path, &recording);
    for (size_t i = 0; error == NULL && i < recording_refreshes(recording) && i < REFRESHES_MAX; i++) {
        recording_go(recording, i);
        check_reports(recording_model(recording));
    }
    if (error == NULL) recording_free(recording);
    error_free(error);
    close(file);
    return 0;
}

/* Gives every field a value. */
static void fill(struct buf *out, const ProtobufCMessageDescriptor *descriptor, int depth)
{
    for (const ProtobufCFieldDescriptor *field = descriptor->fields;
         field < descriptor->fields + descriptor->n_fields; field++) {
        struct buf inner = {0};
        if (field->type == PROTOBUF_C_TYPE_MESSAGE && depth < DEPTH_MAX)
            fill(&inner, field->descriptor, depth + 1);
        if (field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_BYTES)
            buf_append_string(&inner, "3.6.0");
        if (field->type >= PROTOBUF_C_TYPE_STRING)
            wire_bytes_field(out, field->id, buf_bytes(&inner));
        else
            wire_uint_field(out, field->id, 1);
        buf_deinit(&inner);
    }
}

static void record_answer(struct recorder *recorder, enum answer_kind kind, int64_t now)
{
    struct arena *arena = arena_new();
    struct buf content = {0};
    struct answer answer = {.kind = kind, .serial = 1, .now = now, .wall = now, .round_trip = MILLISECOND};
    if (kind == ANSWER_LOCAL) {
        struct answer survey = {.kind = kind, .now = now, .wall = now};
        survey.failure.why = "member\t1\ncertificate\tca\texpired\t1\t1\t1\t2\t/ca.crt\nendpoint\thttp://"
                             "h2:1\n0\tHOST_STARTED\n";
        recorder_answer(recorder, &survey);

        answer.failure.why =
            "text: it has stopped\n0\tHOST_GONE\n0\tHOST_ERROR\t0\tNO_SPACE\t0\t0\t0\tfull\n";
    } else if (kind == ANSWER_METRICS) {
        buf_printf(&content,
                   "# TYPE etcd_mvcc_put_total counter\netcd_mvcc_put_total %lld\nprocess_open_fds "
                   "1.2e1\netcd_cluster_version{cluster_version=\"3.6\"} 1\n"
                   "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.5\"} "
                   "3\netcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 4\n"
                   "etcd_network_active_peers{Local=\"1\",Remote=\"2\"} 1\n",
                   (long long)(now / SECOND));
        answer.page = buf_bytes(&content);
    } else {
        fill(&content, answer_descriptor(kind), 0);
        answer.message = message_unpack(answer_descriptor(kind), buf_bytes(&content), arena, NULL);
        FUZZ_CHECK(answer.message != NULL);
    }
    recorder_answer(recorder, &answer);
    buf_deinit(&content);
    arena_free(arena);
}

/* One for each kind of answer, which comes twice, after a status and a list of members. */
bool fuzz_seed(size_t number, struct buf *out)
{
    char path[32];
    struct recorder *recorder;
    if (number >= ANSWER_KINDS) return false;
    int file = open_file(path);
    struct model *model = model_new(SECOND);
    model_add_endpoint(model, "127.0.0.1:1");
    fuzz_must(recorder_open(path, model, &recorder));
    for (int64_t now = SECOND; now <= 2 * SECOND; now += SECOND) {
        record_answer(recorder, ANSWER_STATUS, now);
        record_answer(recorder, ANSWER_MEMBERS, now);
        record_answer(recorder, (enum answer_kind)number, now);
        recorder_refresh(recorder, now, now);
    }
    error_free(recorder_close(recorder)); /* such a file has no folder that could be synced */
    ssize_t size = pread(file, buf_reserve(out, 1 << 16), 1 << 16, 0);
    FUZZ_CHECK(size > 0);
    out->size += (size_t)size;
    model_free(model);
    close(file);
    return true;
}
