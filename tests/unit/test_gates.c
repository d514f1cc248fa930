/* Nothing that a terminal obeys passes base/escape.h, and no secret passes base/secret.h. */
#include "base/escape.h"
#include "base/rng.h"
#include "base/secret.h"
#include "base/text.h"
#include "tests/unit/expect.h"

#include <jansson.h>

#define PICK(rng, array) (array)[rng_below(rng, sizeof(array) / sizeof((array)[0]))]

enum { DRAWS = 20000 };

static void assert_is_harmless(struct bytes text, const char *kept)
{
    for (size_t size; text.size > 0; text = bytes_of(text.data + size, text.size - size)) {
        uint32_t code = 0;
        size = text_utf8_decode(text, &code);
        assert_true(size > 0);
        assert_true(!escape_is_control(code) || (code > 0 && code < ' ' && strchr(kept, (int)code) != NULL));
    }
}

static void test_any_bytes_become_text(void **state)
{
    static const char *const pieces[] = {"a",    "\n",       "\t",   "\r",       "\x1b",
                                         "\x7f", "\x9b",     "\xc2", "\xc2\x9b", "\xe2\x80",
                                         "\xae", "\xd8\x9c", "é",    "\"",       "\\"};
    struct rng rng;
    (void)state;
    rng_init(&rng, 1);
    for (int draw = 0; draw < DRAWS; draw++) {
        struct buf raw = {0}, text = {0}, line = {0}, quoted = {0}, json = {0};
        for (uint64_t i = rng_below(&rng, 8); i > 0; i--) buf_append_string(&raw, PICK(&rng, pieces));
        escape_text(&text, buf_bytes(&raw));
        escape_line(&line, buf_bytes(&raw));
        text_json_quote(&quoted, buf_bytes(&raw), false);
        escape_json(&json, buf_bytes(&quoted));
        assert_is_harmless(buf_bytes(&text), "\n\t");
        assert_is_harmless(buf_bytes(&line), "");
        assert_is_harmless(buf_bytes(&json), "");
        json_t *before = json_loads(buf_string(&quoted), JSON_DECODE_ANY, NULL),
               *after = json_loads(buf_string(&json), JSON_DECODE_ANY, NULL);
        assert_true(json_equal(before, after));
        json_decref(before);
        json_decref(after);
        struct buf *all[] = {&raw, &text, &line, &quoted, &json};
        for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) buf_deinit(all[i]);
    }
}

static const char *masked(struct arena *arena, const char *text)
{
    struct buf out = {0};
    secret_mask_text(&out, bytes_from_string(text));
    const char *result = arena_string(arena, buf_bytes(&out));
    buf_deinit(&out);
    return result;
}

static void test_a_secret_is_masked_however_it_is_named_and_written(void **state)
{
    static const char *const names[] = {"--password",
                                        "-discovery-password",
                                        "--auth-jwt-token",
                                        "ETCD_ROOT_PASSWORD",
                                        "ETCD_PASS",
                                        "DB_PW",
                                        "ETCD_PASSWD",
                                        "AWS_SECRET_ACCESS_KEY",
                                        "ETCD_ENCRYPTION_KEY",
                                        "VAULT_TOKEN",
                                        "--user",
                                        "ETCDCTL_USER",
                                        "-u"};
    static const char *const forms[][3] = {{"x ", "=", "\nkept"},
                                           {"[\"a\",\"", "=", "\",\"kept\"]"},
                                           {"{\"", "\":\"", "\",\"kept\":1}"},
                                           {"{\"variable-name\": \"", "\", \"variable-value\": \"",
                                            "\"} kept"},
                                           {"export ", "=\"", "\" kept"},
                                           {"[\"", "\",\"", "\",\"kept\"]"},
                                           {"etcd ", " ", "\nkept"}};
    static const char *const oddities[] = {"", " ", "=", ":", "@", "/", "://", "\\\"", "\\\\", ",", "'", "é"};
    struct rng rng;
    (void)state;
    rng_init(&rng, 1);
    for (int draw = 0; draw < DRAWS; draw++) {
        struct arena *arena = arena_new();
        const char *name = PICK(&rng, names);
        const char *const *form = forms[rng_below(&rng, name[0] == '-' ? 7 : 5)];
        const char *value =
            arena_printf(arena, "%sZq%sZq%sZq",
                         strcasestr(name, "user") != NULL || strcmp(name, "-u") == 0 ? "me:" : "",
                         PICK(&rng, oddities), PICK(&rng, oddities));
        const char *text =
            masked(arena, arena_printf(arena, "%s%s%s%s%s", form[0], name, form[1], value, form[2]));
        if (strstr(text, "Zq") != NULL || strstr(text, "kept") == NULL || strstr(text, name) == NULL)
            fail_msg("%s", text);
        assert_null(strstr(secret_mask_word(arena, name, value), "Zq"));
        assert_null(strstr(secret_mask_word(arena, "", arena_printf(arena, "%s=%s", name, value)), "Zq"));
        arena_free(arena);
    }
}

static void test_what_is_no_secret_stays(void **state)
{
    static const char *const texts[] = {"--initial-cluster-token=abc",
                                        "--auth-token=jwt,priv-key=/k",
                                        "ETCD_KEY_FILE=/k",
                                        "ETCDCTL_KEY=/k",
                                        "--key=/k",
                                        "--user=alice",
                                        "http://a:1/b@c",
                                        "{\"user\":\"system:node\"}",
                                        "invalid password for alice",
                                        "--password="};
    struct arena *arena = arena_new();
    (void)state;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_string_equal(masked(arena, texts[i]), texts[i]);
        assert_string_equal(secret_mask_word(arena, "", texts[i]), texts[i]);
    }
    assert_string_equal(secret_mask_word(arena, "--discovery-proxy", "http://me:p@ss@host/"),
                        "http://***@host/");
    assert_string_equal(secret_mask_word(arena, "--discovery-proxy", "me:pw@host"), "***@host");
    assert_string_equal(masked(arena, "HTTPS_PROXY=me:pw@host:3128"), "HTTPS_PROXY=***@host:3128");
    assert_string_equal(secret_mask_word(arena, "--command", "RESTIC_PASSWORD=x restic"),
                        "RESTIC_PASSWORD=***");
    arena_free(arena);
}

static void test_foreign_text_loses_its_secrets_and_keeps_its_cause(void **state)
{
    static const char *const lines[] = {"PUT https://me:Zq@host/a:",
                                        "s3://id:Zq/Zq+Zq@bucket/a",
                                        "https://host/a?sv=1&sig=Zq%2F&x=1",
                                        "https://host/?X-Amz-Signature=Zq",
                                        "> Authorization: Bearer Zq",
                                        "X-Auth-Token: Zq",
                                        "secret_access_key = Zq",
                                        "{'password': 'Zq Zq'}",
                                        "{\"SecretAccessKey\": \"Zq\"}",
                                        "a=b;AccountKey=Zq\n",
                                        "refused Zq one/Zq",
                                        "refused Zq%20one%2fZq",
                                        "bad login Zq@two",
                                        "bad Zq-three"};
    char url[] = "ftp://me:Zq%40two@host", header[] = "Authorization: Bearer Zq-three",
         user[] = "ssh://kept@host";
    struct arena *arena = arena_new();
    struct rng rng;
    (void)state;
    setenv("STORE_PASSWORD", "Zq one/Zq", 1);
    setenv("PWD", "kept", 1);
    secret_remember((char *[]){url, header, user, NULL});
    rng_init(&rng, 1);
    for (int draw = 0; draw < DRAWS; draw++) {
        const char *text = secret_mask_foreign(arena, arena_printf(arena, "%s %s kept", PICK(&rng, lines),
                                                                   PICK(&rng, lines)));
        if (strstr(text, "Zq") != NULL || strstr(text, "kept") == NULL) fail_msg("%s", text);
    }
    assert_string_equal(secret_mask_word(arena, "--backup-ship-command", "sshpass -p Zq scp"), "sshpass ***");
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_bytes_become_text),
        cmocka_unit_test(test_a_secret_is_masked_however_it_is_named_and_written),
        cmocka_unit_test(test_what_is_no_secret_stays),
        cmocka_unit_test(test_foreign_text_loses_its_secrets_and_keeps_its_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
