#include "server/http/debug_vars.h"

#include "base/container.h"
#include "base/memory.h"
#include "base/text.h"
#include "node/report.h"
#include "server/http/http_endpoints.h"
#include "server/http/profiles.h"
#include "server/process/allocator.h"
#include "server/process/descriptors.h"

#include <stdlib.h>

/* The state of one /debug/vars request. It is posted to the node thread, and then back to the request's I/O
 * loop. */
struct inquiry {
    struct http_exchange *exchange;
    struct engine_task ask;
    struct loop_task answer;
    struct buf raft; /* written by the node thread */
};

/* ---- on the node thread ---- */

static void read_raft(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct inquiry *inquiry = CONTAINER(task, struct inquiry, ask);
    (void)engine;
    node_report_raft(node, &inquiry->raft);
    loop_post(http_exchange_loop(inquiry->exchange), &inquiry->answer);
}

/* ---- on the loop ---- */

static void append_command(struct buf *body)
{
    struct buf words = {0};
    profiles_command_line(&words);
    buf_append_string(body, "\"cmdline\": [");
    for (size_t at = 0; at < words.size;) {
        size_t size = strnlen((const char *)words.data + at, words.size - at);
        if (at > 0) buf_append_byte(body, ',');
        text_json_quote(body, bytes_of(words.data + at, size), true);
        at += size + 1;
    }
    buf_append_string(body, "],\n");
    buf_deinit(&words);
}

static void respond(struct loop *loop, struct loop_task *task)
{
    struct inquiry *inquiry = CONTAINER(task, struct inquiry, answer);
    struct buf body = {0};
    struct mem_usage heap = allocator_usage();
    (void)loop;
    buf_append_string(&body, "{\n");
    append_command(&body);
    buf_printf(&body, "\"file_descriptor_limit\": %llu,\n", (unsigned long long)descriptors_limit());
    buf_printf(&body, "\"memstats\": {\"Alloc\":%zu,\"HeapSys\":%zu,\"HeapIdle\":%zu},\n", heap.used,
               heap.system, heap.free);
    buf_append_bytes(&body, buf_bytes(&inquiry->raft));
    buf_append_string(&body, "\n}\n");
    http_respond(inquiry->exchange, 200, "application/json; charset=utf-8", buf_bytes(&body));
    buf_deinit(&body);
    buf_deinit(&inquiry->raft);
    http_exchange_unref(inquiry->exchange);
    free(inquiry);
}

static void serve(struct http_exchange *exchange)
{
    struct http_endpoints *endpoints = http_request(exchange)->context;
    if (!http_endpoints_only_get(exchange)) return;
    struct inquiry *inquiry = mem_zalloc(1, sizeof(*inquiry));
    inquiry->exchange = http_exchange_ref(exchange);
    inquiry->ask.run = read_raft;
    inquiry->answer.run = respond;
    engine_post_from(endpoints->engine, http_exchange_loop(exchange), &inquiry->ask);
}

const struct http_handler debug_vars_handler = {.on_end = serve};
