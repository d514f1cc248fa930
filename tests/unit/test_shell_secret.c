/* No history keeps a password, however its command is wrapped or mistyped. */
#include "shell/repl/repl_secret.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define PASSWORD     "Xq7Zk"

static const char *const commands[] = {
    "user add bob:" PASSWORD,
    "user add bob " PASSWORD,
    "user add bob --new-user-password " PASSWORD,
    "user passwd bob " PASSWORD,
    "\\login bob:" PASSWORD,
    "login bob " PASSWORD,
    "get k --user bob:" PASSWORD,
    "--user=bob:" PASSWORD " get k",
    "get k --password=" PASSWORD,
    "make-mirror there --dest-user bob:" PASSWORD,
    "get k --auth-jwt-token " PASSWORD,
};

static const char *const wrappings[][2] = {
    {"", ""},
    {"\\watch 5 ", ""},
    {"x=$(", ")"},
    {"x='", "'"},
    {"get a; ", ""},
    {"get a && ", " || get b"},
    {"get a | etcdctl ", ""},
    {"lock l etcdctl ", ""},
    {"watch k -- sh -c \"etcdctl ", "\" &"},
    {"# ", ""},
    {"get a # ", ""},
    {"sudo ", ""},
    {"$ etcdctl ", ""},
    {"help ", ""},
    {"'", ""},
    {":", ""},
    {"get a\n", "\nget b"},
    {"txn if value(k) = 1 then ", " end"},
    {"", " > file"},
    {"put job '", "'"},
};

static const char *wrapped(struct arena *arena, size_t wrapping, const char *text)
{
    return arena_printf(arena, "%s%s%s", wrappings[wrapping][0], text, wrappings[wrapping][1]);
}

static void assert_hidden_in_all_wrappings(struct arena *arena, const char *command)
{
    for (size_t i = 0; i < COUNT(wrappings); i++) {
        const char *line = wrapped(arena, i, command);
        if (strstr(repl_without_secret(line, arena), PASSWORD) != NULL) fail_msg("kept: %s", line);
    }
    arena_reset(arena);
}

static void two_wrappings_hide_no_password(void **state)
{
    struct arena *arena = arena_new();
    (void)state;
    for (size_t i = 0; i < COUNT(commands); i++)
        for (size_t k = 0; k < COUNT(wrappings); k++)
            assert_hidden_in_all_wrappings(arena, wrapped(arena, k, commands[i]));
    arena_free(arena);
}

/* Each letter is left out, doubled, replaced, and swapped with the next. */
static void a_typo_hides_no_password(void **state)
{
    struct arena *arena = arena_new();
    (void)state;
    for (size_t i = 0; i < COUNT(commands); i++) {
        const char *text = commands[i];
        for (int at = 0; text[at] != PASSWORD[0]; at++) {
            if (text[at] < 'a') continue;
            assert_hidden_in_all_wrappings(arena, arena_printf(arena, "%.*s%s", at, text, text + at + 1));
            assert_hidden_in_all_wrappings(arena, arena_printf(arena, "%.*s%s", at + 1, text, text + at));
            assert_hidden_in_all_wrappings(arena, arena_printf(arena, "%.*sZ%s", at, text, text + at + 1));
            if (text[at + 1] >= 'a')
                assert_hidden_in_all_wrappings(arena, arena_printf(arena, "%.*s%c%c%s", at, text,
                                                                   text[at + 1], text[at], text + at + 2));
        }
    }
    arena_free(arena);
}

static void ordinary_lines_are_kept(void **state)
{
    static const char *const lines[] = {
        "get /user/add",
        "put login yes",
        "put host db:5432",
        "put k {\"user\": 1, \"b\": 2}",
        "user list",
        "user grant-role bob admin",
        "gte /a",
        "get a --prefx",
        "\\connect host:2379",
        "get user:1 | grep a:b",
        "member add m --peer-urls=http://h:1",
        "auth enable",
        "put user:1 bob",
        "lease",
        "ls",
        "ls -l",
        "\\x",
        "# a note",
        "set a 1",
        "etcdctl gte a",
        "get /registry/secrets/ --prefix --keys-only | grep a",
        "del /registry/secrets/a/b",
        "txn if mod(/registry/secrets/a/b) = 7 then del /registry/secrets/a/b end",
        "put k {\"kind\": \"ConfigMap\", \"apiVersion\": \"v1\", \"data\": {}}",
        "x=1"};
    (void)state;
    for (size_t i = 0; i < COUNT(lines); i++)
        if (repl_is_secret(lines[i]) || repl_is_stray_text(lines[i])) fail_msg("dropped: %s", lines[i]);
}

static void a_value_that_screens_mask_is_secret(void **state)
{
    static const char *const lines[] = {
        "put /registry/secrets/a/b x",
        "PUT \"/registry/\\x73ecrets/a/b\" x",
        "get a && etcdctl p --prev-kv /registry/secrets/a/b x",
        "ptu /registry/secrets/a/b x",
        "put /registry/secrets/a/b 'x",
        "put /registry/secrets/a/b x y",
        "edit /registry/secrets/a/b --value=x",
        "txn if value(/registry/secrets/a/b) = x then get a end",
        "txn --edit then get a else put /registry/secrets/a/b x end",
        "txn\n\nput /registry/secrets/a/b x\n\n\n",
        "put k {\"kind\": \"Secret\", \"apiVersion\": \"v1\", \"data\": {\"a\": \"eA==\"}}",
        "v='apiVersion: v1\nkind: Secret\ndata:\n  a: eA=='",
        "put k \"k8s\\x00\\n\\x0c\\n\\x02v1\\x12\\x06Secret\"",
    };
    (void)state;
    for (size_t i = 0; i < COUNT(lines); i++)
        if (!repl_is_secret(lines[i])) fail_msg("kept: %s", lines[i]);
}

static void a_password_alone_is_no_command(void **state)
{
    static const char *const lines[] = {PASSWORD,       "  hunter2 ", "correct horse battery staple",
                                        "c2VjcmV0cw==", "#Xq7",       "$Xq7",
                                        "\\Xq7",        "-Xq7",       "it's",
                                        "it's\n'",      "Xq;7&Z|k",   "get2",
                                        "123456",       "pässwört"};
    (void)state;
    for (size_t i = 0; i < COUNT(lines); i++)
        if (!repl_is_stray_text(lines[i])) fail_msg("kept: %s", lines[i]);
}

static void a_password_is_followed_through_variables(void **state)
{
    struct buf secret = {0};
    (void)state;
    buf_append_string(&secret, "user add ${both}");
    assert_false(repl_secret_comes_from(&secret, "bot=1"));
    assert_true(repl_secret_comes_from(&secret, "both=bob:$p"));
    assert_true(repl_secret_comes_from(&secret, "get a; \\set p " PASSWORD));
    buf_deinit(&secret);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_wrappings_hide_no_password),
        cmocka_unit_test(a_typo_hides_no_password),
        cmocka_unit_test(ordinary_lines_are_kept),
        cmocka_unit_test(a_value_that_screens_mask_is_secret),
        cmocka_unit_test(a_password_alone_is_no_command),
        cmocka_unit_test(a_password_is_followed_through_variables),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
