/* The members and clients that `etcdutl cert` is told about. What it accepts goes into paths and environment files. */
#include "base/array.h"
#include "shell/offline/cert_setup.h"
#include "tests/fuzz/fuzz.h"

bool fuzz_seed(size_t number, struct buf *out)
{
    static const char *const seeds[] = {"root", "m1=10.0.0.1,m1.example.com", "m2=[fd00::2], *.etcd.svc",
                                        "system:api server"};
    if (number < ARRAY_COUNT(seeds)) buf_append_string(out, seeds[number]);
    return number < ARRAY_COUNT(seeds);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char special[] = " \t\r\n'\"$`\\,=#;/";
    struct arena *arena = arena_new();
    struct cert_holder holder;
    if (call_succeeds(cert_holder_parse(arena_string(arena, bytes_of(data, size)), arena, &holder))) {
        FUZZ_CHECK(*holder.name != '\0' && *holder.name != '.');
        FUZZ_CHECK(strpbrk(holder.name, holder.host_count > 0 ? special : "/\n") == NULL);
        for (size_t i = 0; i < holder.host_count; i++)
            FUZZ_CHECK(*holder.hosts[i] != '\0' && strpbrk(holder.hosts[i], special) == NULL);
    }
    arena_free(arena);
    return 0;
}
