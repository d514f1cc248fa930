/* Arbitrary rows of a discovery service: lines that are in turn a key and its value. Nothing may crash, and the cluster that they
 * give has a member for each of the oldest rows. */
#include "server/peer/discovery.h"
#include "tests/fuzz/fuzz.h"

#include "base/memory.h"

enum { CLUSTER_SIZE = 3 };

static struct bytes next_line(struct bytes *text)
{
    const uint8_t *end = text->size == 0 ? NULL : memchr(text->data, '\n', text->size);
    struct bytes line = bytes_of(text->data, end == NULL ? text->size : (size_t)(end - text->data));
    size_t used = line.size + (end != NULL);
    *text = bytes_of(text->data + used, text->size - used);
    return line;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct discovery_registry *registry = mem_zalloc(1, sizeof(*registry));
    struct arena *arena = arena_new();
    for (struct bytes text = bytes_of(data, size); text.size > 0;) {
        struct bytes key = next_line(&text), value = next_line(&text);
        error_free(discovery_registry_add(registry, arena, key, value, (int64_t)(text.size * 7 % 5)));
    }
    (void)discovery_registry_is_full(registry, CLUSTER_SIZE, "a");
    if (registry->count >= CLUSTER_SIZE) {
        const char *cluster = discovery_registry_cluster(registry, CLUSTER_SIZE, arena);
        for (size_t i = 0; i < CLUSTER_SIZE; i++)
            FUZZ_CHECK(strstr(cluster, registry->members[i].urls) != NULL);
    }
    arena_free(arena);
    free(registry);
    return 0;
}

bool fuzz_seed(size_t number, struct buf *out)
{
    buf_append_string(out, "a\nm1=http://10.0.0.1:2380,m1=https://[::1]:2380\nb\nm2=http://b:1\nb\nm2=http://"
                           "b:1\nc\nm3=unix://c:1\nd\nm4=http://d:1\n");
    return number == 0;
}
