/* Arbitrary bytes from a caller without a login, to a whole server with authentication, an audit log and a learner, and to a
 * grpc-proxy before it. The first byte selects the client port, the peer port or the proxy. Both run in this process, on
 * sockets in a temporary folder, and serve all inputs: to repeat a failure it may take the inputs before it, too.
 *
 * Nothing may crash, and both must go on answering. Whoever can send raft messages may stop a member by design, so the
 * inputs get no help to address one: those are left to fuzz_raft_message. */
#include "api/method.h"
#include "base/memory.h"
#include "base/wire.h"
#include "fs/fs.h"
#include "server/proxy/proxy.h"
#include "server/server.h"
#include "tests/fuzz/fuzz.h"

#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum { CLIENT, PEER, PROXY, PORTS, ANSWER_MS = 2, END_MS = 50, PATIENCE_MS = 30000, WORDS_MAX = 20 };

static const char *const names[PORTS] = {"client:0", "peer:0", "proxy:0"};
static char folder[] = "/dev/shm/fuzz-ports-XXXXXX";
static pthread_t member, proxy;
static uint64_t cluster_id, member_id, learner_id;

/* Returns false if nothing listens. A request is given `patience` to be answered before the caller hangs up. */
static bool call(size_t port, struct bytes request, int patience, struct buf *answer)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof(address.sun_path), "%s/%s", folder, names[port]);
    struct pollfd line = {.fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), .events = POLLIN};
    bool listens = connect(line.fd, (const struct sockaddr *)&address, sizeof(address)) == 0;
    if (listens) (void)!send(line.fd, request.data, request.size, MSG_NOSIGNAL | MSG_DONTWAIT);
    for (bool has_hung_up = false; listens;) {
        if (poll(&line, 1, has_hung_up ? END_MS : patience) != 1) {
            if (has_hung_up) break;
            has_hung_up = true;
            shutdown(line.fd, SHUT_WR);
            continue;
        }
        ssize_t size = read(line.fd, buf_reserve(answer, 1 << 16), 1 << 16);
        if (size <= 0) break;
        answer->size += (size_t)size;
    }
    close(line.fd);
    return listens;
}

static uint64_t number_after(struct buf *text, const char *label)
{
    const char *at = strstr(buf_string(text), label);
    return at == NULL ? 0 : strtoull(at + strlen(label), NULL, 10);
}

static void must_post(size_t port, const char *path, const char *body, struct buf *answer)
{
    char *request =
        mem_printf("%s %s HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n%s",
                   body[0] != 0 ? "POST" : "GET", path, strlen(body), body);
    buf_clear(answer);
    for (int waited = 0; !call(port, bytes_from_string(request), PATIENCE_MS, answer); waited++) {
        FUZZ_CHECK(waited < PATIENCE_MS);
        usleep(1000);
    }
    FUZZ_CHECK(bytes_starts_with(buf_bytes(answer), BYTES_LITERAL("HTTP/1.1 200")));
    free(request);
}

/* ---- the server and the proxy ---- */

/* Splits a command line at its spaces. */
static int words_of(char *line, char **words)
{
    int count = 0;
    while (line != NULL) words[count++] = strsep(&line, " ");
    words[count] = NULL;
    return count;
}

static void *run_member(void *unused)
{
    char *words[WORDS_MAX], *environment[] = {NULL};
    char *line = mem_printf(
        "etcd --data-dir=%s/data --listen-client-urls=unix://%s/client:0 --listen-peer-urls=unix://%s/peer:0 "
        "--advertise-client-urls=http://127.0.0.1:1 --confine=false --unsafe-no-fsync --bcrypt-cost=4 "
        "--enable-pprof "
        "--audit-log-path=/dev/null --audit-log-events=changes,reads,refusals --io-threads=1",
        folder, folder, folder);
    struct options_parsed parsed;
    struct server_failure failure = {0};
    int signal_number;
    fuzz_must(options_parse(words_of(line, words), words, environment, &parsed));
    fuzz_must(options_complete(&parsed));
    fuzz_must(server_run(&parsed.options, &log_discard, false, &signal_number, &failure));
    FUZZ_CHECK(signal_number == SIGTERM);
    options_deinit(&parsed);
    free(line);
    return unused;
}

static void *run_proxy(void *unused)
{
    char *words[WORDS_MAX];
    char *line =
        mem_printf("start --endpoints=unix://%s/client:0 --listen-addr=unix://%s/proxy:0 --namespace=n/",
                   folder, folder);
    FUZZ_CHECK(start_command_run(&proxy_command, words_of(line, words), words) == 0);
    free(line);
    return unused;
}

static void check_answers(void)
{
    struct buf answer = {0};
    must_post(CLIENT, "/health", "", &answer);
    must_post(PEER, "/version", "", &answer);
    must_post(PROXY, "/metrics", "", &answer);
    buf_deinit(&answer);
}

static void stop(void)
{
    check_answers();
    kill(getpid(), SIGTERM);
    pthread_detach(proxy); /* it only ends with the process */
    pthread_join(member, NULL);
    fuzz_must(fs_remove_tree(fs_real(), folder));
}

static void start(void)
{
    struct buf answer = {0};
    if (cluster_id != 0) return;
    FUZZ_CHECK(mkdtemp(folder) != NULL);
    (void)signal(SIGPIPE, SIG_IGN);
    FUZZ_CHECK(pthread_create(&member, NULL, run_member, NULL) == 0);
    must_post(CLIENT, "/v3/cluster/member/add", "{\"peerURLs\":[\"unix://nowhere:0\"],\"isLearner\":true}",
              &answer);
    cluster_id = number_after(&answer, "\"cluster_id\":\"");
    member_id = number_after(&answer, "\"member_id\":\"");
    learner_id = number_after(&answer, "\"ID\":\"");
    must_post(CLIENT, "/v3/auth/user/add",
              "{\"name\":\"root\",\"password\":\"too long to be found by chance\"}", &answer);
    must_post(CLIENT, "/v3/auth/user/grant", "{\"user\":\"root\",\"role\":\"root\"}", &answer);
    must_post(CLIENT, "/v3/auth/enable", "{}", &answer);
    FUZZ_CHECK(pthread_create(&proxy, NULL, run_proxy, NULL) == 0);
    check_answers();
    buf_deinit(&answer);
    fuzz_at_end = stop;
}

/* ---- inputs ---- */

/* The ids differ from run to run, so inputs have @C, @M and @L for those of the cluster, the member and the learner in
 * hexadecimal, and @V for the last as a varint of ten bytes. */
static void fill_in(struct buf *out, struct bytes input)
{
    for (size_t at = 0; at < input.size; at++) {
        uint8_t letter = input.data[at] == '@' && at + 1 < input.size ? input.data[at + 1] : 0;
        uint64_t id = letter == 'C' ? cluster_id : letter == 'M' ? member_id : letter == 'L' ? learner_id : 0;
        if (id != 0) buf_printf(out, "%" PRIx64, id);
        for (unsigned i = 0; letter == 'V' && i < WIRE_VARINT_MAX; i++)
            buf_append_byte(out,
                            (uint8_t)((learner_id >> 7 * i & 0x7f) | (i + 1 < WIRE_VARINT_MAX ? 0x80 : 0)));
        if (id == 0 && letter != 'V')
            buf_append_byte(out, input.data[at]);
        else
            at++;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf request = {0}, answer = {0};
    if (size < 2) return 0;
    start();
    fill_in(&request, bytes_of(data + 1, size - 1));
    FUZZ_CHECK(call(data[0] % PORTS, buf_bytes(&request), ANSWER_MS, &answer));
    buf_deinit(&request);
    buf_deinit(&answer);
    return 0;
}

static void add_frame(struct buf *out, uint8_t type, uint8_t flags, uint8_t stream, struct bytes payload)
{
    const uint8_t head[] = {0,     (uint8_t)(payload.size >> 8), (uint8_t)payload.size, type, flags, 0, 0, 0,
                            stream};
    buf_append(out, head, sizeof(head));
    buf_append_bytes(out, payload);
}

static void add_grpc_call(struct buf *out, const struct api_method *method)
{
    enum { DATA = 0, HEADERS = 1, SETTINGS = 4, END_STREAM = 1, END_HEADERS = 4 };
    const char *const fields[] = {":method",      "POST",
                                  ":scheme",      "http",
                                  ":path",        method->path,
                                  ":authority",   "h",
                                  "content-type", "application/grpc",
                                  "token",        "abcdefghijklmnop.5",
                                  "hasleader",    "true"};
    struct buf head = {0};
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        if (i % 2 == 0) buf_append_byte(&head, 0);
        buf_printf(&head, "%c%s", (int)strlen(fields[i]), fields[i]);
    }
    const ProtobufCFieldDescriptor *first = protobuf_c_message_descriptor_get_field(method->request, 1);
    bool is_long = first != NULL && first->type >= PROTOBUF_C_TYPE_STRING;
    buf_append_string(out, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    add_frame(out, SETTINGS, 0, 0, BYTES_EMPTY);
    add_frame(out, HEADERS, END_HEADERS, 1, buf_bytes(&head));
    add_frame(out, DATA, END_STREAM, 1,
              is_long ? BYTES_LITERAL("\0\0\0\0\5\n\3\n\1k") : BYTES_LITERAL("\0\0\0\0\2\10\1"));
    buf_deinit(&head);
}

bool fuzz_seed(size_t number, struct buf *out)
{
    static const char *const requests[][2] = {
        {"\3GET /health?serializable=true&exclude=NOSPACE"},
        {"\3GET /readyz?verbose"},
        {"\3GET /metrics"},
        {"\3GET /debug/vars"},
        {"\3GET /debug/pprof/"},
        {"\3POST /v3/auth/authenticate", "{\"name\":\"root\",\"password\":\"x\"}"},
        {"\3POST /v3/kv/txn", "{\"success\":[{\"request_put\":{\"key\":\"YQ==\"}}]}"},
        {"\3POST /v3/lock/lock", "{\"name\":\"YQ==\"}"},
        {"\3POST /v3/watch", "{\"create_request\":{\"key\":\"YQ==\"}}"},
        {"\2GET /health"},
        {"\2GET /proxy/metrics"},
        {"\1GET /members"},
        {"\1GET /members/hashkv", "{\"revision\":1}"},
        {"\1GET /members/turns"},
        {"\1POST /members/promote/7"},
        {"\1POST /members/conditions", "\10@V\22\1n\102\3\n\1t\112\2\10\1"},
        {"\1GET /raft/probing"},
        {"\1GET /raft/stream/message/@L"},
        {"\1GET /raft/stream/msgapp/@L"},
        {"\1POST /raft", "\10\3"},
        {"\1POST /raft/snapshot", "x"},
        {"\1POST /leases", "\10\1"},
        {"\1POST /leases/internal", "\n\2\10\1"},
        {"\1POST /leases/renewals", "12345678"},
        {"\1GET /downgrade/enabled"},
    };
    const size_t count = sizeof(requests) / sizeof(requests[0]);
    if (number >= count + (size_t)2 * API_METHOD_COUNT) return false;
    if (number >= count) {
        buf_append_byte(out, (number - count) % 2 == 0 ? CLIENT : PROXY);
        add_grpc_call(out, api_method((enum api_method_id)((number - count) / 2)));
        return true;
    }
    const char *body = requests[number][1] != NULL ? requests[number][1] : "";
    size_t grown = strstr(body, "@V") != NULL ? WIRE_VARINT_MAX - strlen("@V") : 0;
    buf_printf(out,
               "%s HTTP/1.1\r\nHost: h\r\nConnection: close\r\nX-Etcd-Cluster-ID: @C\r\nX-Server-From: "
               "@L\r\nX-Raft-To: @M\r\nX-Server-Version: 3.6.0\r\n"
               "X-Min-Cluster-Version: 3.0.0\r\nContent-Length: %zu\r\n\r\n%s",
               requests[number][0], strlen(body) + grown, body);
    return true;
}
