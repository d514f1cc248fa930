/* Arbitrary bytes as a file to import, and as a key and a value that are exported and must come back. */
#include "shell/transfer/record_file.h"

#include "tests/fuzz/fuzz.h"

static const char *const seeds[] = {
    "{\"key\":\"/a\",\"value\":\"x\\n\\ud83d\\ude00\",\"lease\":\"ff\",\"ttl\":5}\n[{\"key_base64\":\"/"
    "w==\",\"value\":\"\"}]",
    "{\"header\":{\"revision\":2},\"kvs\":[{\"key\":\"Zm9v\",\"create_revision\":2,\"value\":\"YmFy\","
    "\"lease\":7}],\"more\":true}",
    RECORD_YAML_FIRST
    "\n- key: a # b\n  value: |2+\n    one\n\n- key: \"b\"\n  value: !!binary /w==\n" RECORD_YAML_LAST "\n",
    " \n  two\n \n\n",
};

bool fuzz_seed(size_t number, struct buf *out)
{
    if (number >= sizeof(seeds) / sizeof(seeds[0])) return false;
    buf_append_string(out, seeds[number]);
    return true;
}

static void write_and_read(struct bytes input, enum record_form form, struct arena *arena)
{
    const struct record record = {.key = input, .value = input, .lease = -(int64_t)(input.size % 3)};
    struct buf text = {0};
    struct record_file file;
    struct record_writer writer = {form, .has_revisions = input.size % 2 == 0, .total = 1};
    record_writer_add(&writer, &record, &text);
    record_writer_finish(&writer, &text);
    FUZZ_CHECK(record_file_parse("export", buf_bytes(&text), RECORD_UNSTATED, arena, &file) == NULL);
    FUZZ_CHECK(file.incomplete_reason == NULL);
    FUZZ_CHECK(file.records.count == 1 && file.records.items[0].lease == record.lease);
    FUZZ_CHECK(bytes_equal(file.records.items[0].key, input) &&
               bytes_equal(file.records.items[0].value, input));
    buf_deinit(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    struct arena *arena = arena_new();
    struct record_file file;
    struct error *error =
        record_file_parse("input", bytes_of(data, size), (enum record_encoding)(size % 3), arena, &file);
    for (size_t i = 0; error == NULL && i < file.records.count; i++)
        FUZZ_CHECK(file.records.items[i].key.size > 0 &&
                   (i == 0 || bytes_compare(file.records.items[i - 1].key, file.records.items[i].key) < 0));
    error_free(error);
    write_and_read(bytes_of(data, size), RECORD_JSON, arena);
    write_and_read(bytes_of(data, size), RECORD_YAML, arena);
    arena_free(arena);
    return 0;
}
