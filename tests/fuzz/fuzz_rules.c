/* Arbitrary bytes as the words of a rule, as a rule, as another member's registers, and as their file. */
#include "api/message.h"
#include "base/array.h"
#include "rules/registers.h"
#include "rules/rule.h"
#include "tests/fuzz/fuzz.h"

static void use_rule(Cetcdpb__Rule *rule, struct bytes input, struct arena *arena)
{
    struct buf words = {0};
    if (rule == NULL) return;
    error_free(rule_check(rule));
    rule->name = rule_default_name(rule, arena);
    error_free(rule_check(rule));
    rule_matches_client(rule, &(struct rule_client){.host = input});
    rule_write(&words, rule);
    for (size_t i = 0; i < words.size; i++) FUZZ_CHECK(words.data[i] >= ' ');
    buf_deinit(&words);
}

/* What was accepted can be stored and read again, and a second merge changes nothing. */
static void use_registers(struct bytes input, struct arena *arena)
{
    struct registers copy = {.writer = 1}, read = {.writer = 2};
    struct buf file = {0};
    const void *other = message_unpack(&cetcdpb__registers__descriptor, input, arena, NULL);
    error_free(registers_merge_file(&copy, input, 0, 0));
    error_free(registers_merge(&copy, other, 0));
    size_t count = copy.count;
    error_free(registers_merge(&copy, other, 0));

    registers_encode_file(&copy, 0, 0, &file);
    FUZZ_CHECK(registers_merge_file(&read, buf_bytes(&file), 0, 0) == NULL && read.count == count);
    buf_deinit(&file);
    registers_deinit(&copy);
    registers_deinit(&read);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct arena *arena = arena_new();
    Cetcdpb__Rule *rule = rule_new(RULE_CAP, arena);
    for (struct bytes rest = input; rest.size > 0;) {
        struct bytes word = bytes_split(&rest, ' ');
        if (!call_succeeds(rule_parse_target(rule, word, arena)))
            error_free(rule_parse_limit(rule, RULE_BYTES, arena_string(arena, word), arena));
    }
    use_rule(rule, input, arena);
    use_rule((void *)message_unpack(&cetcdpb__rule__descriptor, input, arena, NULL), input, arena);
    use_registers(input, arena);
    arena_free(arena);
    return 0;
}

bool fuzz_seed(size_t number, struct buf *out)
{
    static const char *const texts[] = {"user:a address:10.0.0.0/9 1.5GB",
                                        "cert:b address:[fd00::1]/64 prefix:/a/ 64Ki",
                                        "\n\1n\20\3\32\1u\72\4\10\1\20\5"};
    struct registers registers = {.writer = 7};
    struct arena *arena = arena_new();
    registers_set(&registers, "a", BYTES_LITERAL("one"), 0, 0);
    registers_set(&registers, "b", BYTES_LITERAL("two"), 5000, 0);
    if (number < ARRAY_COUNT(texts)) buf_append_string(out, texts[number]);
    if (number == ARRAY_COUNT(texts)) message_pack(out, &registers_to_message(&registers, 0, arena)->base);
    if (number == ARRAY_COUNT(texts) + 1) registers_encode_file(&registers, 0, 0, out);
    registers_deinit(&registers);
    arena_free(arena);
    return number <= ARRAY_COUNT(texts) + 1;
}
