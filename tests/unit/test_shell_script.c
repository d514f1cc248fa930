/* Whole scripts: what they mean, and where and why they are refused. */
#include "shell/script/script.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Writes the statements with their variables replaced, or the mistake. */
static void describe(const char *text, struct buf *out)
{
    struct arena *arena = arena_new();
    struct variables variables = {0};
    struct script script;
    bool good =
        script_parse(bytes_from_string(text), &(struct script_context){0}, arena, &script) == LINE_COMPLETE;
    if (!good) script_explain(out, &script, "s", script.mistake);
    for (size_t i = 0; good && i < script.count; i++) {
        struct line_statement *statement = &script.statements[i].line;
        struct buf input = {0};
        const char *refusal = script_expand(statement, &variables, arena, &input);
        if (refusal != NULL) buf_append_string(out, refusal);
        if (strcmp(word_string(&statement->words, 0), "\\set") == 0)
            variables_set(&variables, word_string(&statement->words, 1), statement->words.items[2]);
        else
            for (size_t j = 0; refusal == NULL && j < statement->words.count; j++)
                buf_printf(out, "<%s>", word_string(&statement->words, j));
        buf_append_bytes(out, script.statements[i].answers);
        buf_append_bytes(out, buf_bytes(&input));
        buf_deinit(&input);
    }
    variables_deinit(&variables);
    arena_free(arena);
}

static void check(const char *text, const char *expected, bool is_whole)
{
    struct buf out = {0};
    describe(text, &out);
    if (is_whole ? strcmp(buf_string(&out), expected) != 0 : strstr(buf_string(&out), expected) == NULL)
        fail_msg("%s\n  gives %s\n  not   %s", text, buf_string(&out), expected);
    buf_deinit(&out);
}

#define MEANS(text, expected)   check(text, expected, true)
#define REFUSED(text, expected) check(text, expected, false)

static void both_forms_of_a_transaction_mean_the_same(void **state)
{
    (void)state;
    static const char *const forms[] = {
        "txn\nvalue(\"a\") = \"1\"\nmod(\"b\") > \"0\"\n\nput a end\ndel b\n\nget a\n\n",
        "txn\r\nvalue(`a`) = `1`\r\nmod(\"b\") > \"0\" # why\r\n \r\nput a end # why\r\ndel b\r\n\r\nget a",
        "txn if value(a) = 1 and mod(b)>0 then put a 'end'; del b else get a end",
        "TXN IF value('a') == '1' && mod(b) > 0; THEN PUT a \"end\"; del b; ELSE get a; END",
        "txn\n# it's\nif value(a) = 1\n\n mod(b)>0 # and\nthen\n\n\nput a 'end' # so\ndel b\nelse get a\nend",
    };
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++)
        MEANS(forms[i], "<txn>value(\"a\") = \"1\"\nmod(\"b\") > \"0\"\n\n\"put\" \"a\" \"end\"\n\"del\" "
                        "\"b\"\n\n\"get\" \"a\"\n\n");
}

static void a_transaction_in_doubt_is_refused(void **state)
{
    (void)state;
    REFUSED("txn\nvalue(\"a\") = \"1\"\n\nput a 2\n",
            "line 1, column 1: this transaction is missing its failure part");
    REFUSED("txn\nvalue(\"a\") = \"1\"\n\nput a 2\n\nput next 1\n",
            "line 6, column 1: the transaction is missing its final blank");
    REFUSED("txn\nvalue(\"a\") = \"1\"\n\nput a 2\n\n\ndel z\n\n", "line 7, column 1: this would run after");
    REFUSED("txn\nvalue(\"a\") = \"1\"\n\n\nput a 2\n\n\n",
            "line 5, column 1: this would run if the comparisons fail");
    REFUSED("txn\n\nvalue(\"a\") = \"1\"\n\nput a 2\n\n\n", "line 3, column 1: found a comparison among");
    REFUSED("txn\nvalue(\"a\") = \"1\"\nput a 2\n\n\n", "line 3, column 1: found an operation among");
    REFUSED("txn\nvalue(\"a\") = \"1\" or x\n\n\n\n", "text after the value");
    REFUSED("txn\n\ndel \"a b\n\n\n", "line 3, column 5: this is not closed");
    REFUSED("txn\n\nput a 1\nput a 1\n\n\n", "changes a key twice");
    REFUSED("txnn\nvalue(\"a\") = \"1\"\n\n", "did you mean txn?");
    REFUSED("get a\nvalue(\"a\") = \"1\"\n\n", "none is open here");
    REFUSED("get a\ntxn if value(a) = 1 then del a\nget b\n",
            "line 2, column 1: this transaction has no `end`");
    REFUSED("txn if value(a) = 1 del a end", "column 21: expected a comparison");
    REFUSED("txn if then del a end", "a comparison such as");
    REFUSED("txn if value(a) = 1 or value(b) = 1 then del a end", "no `or`");
    REFUSED("txn if value(a) = 1 then put a end", "put needs a value");
    REFUSED("txn if value(a) = 1 then del a else del b else del c end", "at most one `else`");
    REFUSED("txn then put a 1 --ttl=1h end", "cannot grant a lease");
    REFUSED("txn then del a --dry-run end", "--dry-run belongs to txn");
}

static void a_typo_is_never_the_end_of_a_range(void **state)
{
    (void)state;
    static const char *const typos[] = {"\u2014prefix",
                                        "\u2013-prefix",
                                        "\u2212\u2212prefix",
                                        "\x97prefix",
                                        "prefix",
                                        "prefx",
                                        "-",
                                        "#old",
                                        "//old",
                                        "(old)",
                                        "-- old",
                                        "\u201cb\u201d",
                                        "\u2026",
                                        "*",
                                        "\xc2\xa0",
                                        "\\ ",
                                        "\uff03old",
                                        "old",
                                        "\u5220\u9664"};
    static const char *const places[] = {"del /a %s", "txn\n\ndel /a %s\n\n\n", "txn then del /a %s end"};
    for (size_t i = 0; i < sizeof(typos) / sizeof(typos[0]); i++)
        for (size_t j = 0; j < sizeof(places) / sizeof(places[0]); j++) {
            struct buf text = {0};
            const char *gap = strstr(places[j], "%s");
            buf_printf(&text, "%.*s%s%s", (int)(gap - places[j]), places[j], typos[i], gap + 2);
            REFUSED(buf_string(&text), "s, line ");
            buf_deinit(&text);
        }
    MEANS("get a\ndel /app/ \u2014prefix\n",
          "s, line 2, column 11: this is a typographic dash; did you mean --prefix?\n"
          "    del /app/ \u2014prefix\n              ^\n");
    REFUSED("put \u201ca\u201d 1", "this is a typographic quote");
    REFUSED("put a \"one\nput b \"two\"\n", "line 1, column 7: this quote does not seem to be closed");
    REFUSED("del /a \\\n", "nothing follows");
    REFUSED("put a 1\nlease grant\n", "line 2, column 1: missing argument");
}

static void a_deletion_does_not_reach_far_beyond_its_key(void **state)
{
    (void)state;
    static const char *const typos[] = {"del /a 1",           "del /a y",
                                        "del app/mode blue",  "del /a \"old value\"",
                                        "del /a {\"n\": 1}",  "del /a 'old'",
                                        "d=/a\ndel $d/b old", "d=$(get d)\ndel /a/$d old",
                                        "del app/mode auto",  "del db/host dev"};
    for (size_t i = 0; i < sizeof(typos) / sizeof(typos[0]); i++) REFUSED(typos[i], "far after the key");
    REFUSED("del /b /a", "two del commands");
    REFUSED("del $(cat key)", "only by NAME=$(COMMAND)");
    REFUSED("del `cat key`", "only by NAME=$(COMMAND)");
    MEANS("del / 0; del /a z; del /a '\\0' --range; del --range /a 1",
          "<del></><0><del></a><z><del></a><\\0><--range><del><--range></a><1>");
    REFUSED("del a --prev-kv true", "write --prev-kv=true");
    REFUSED("del --prev-kv false m", "write --prev-kv=false");
}

static void deliberate_ranges_run(void **state)
{
    (void)state;
    static const char *const ranges[] = {
        "del a z",         "del /a/ /b/",     "del /a/ /a0",        "del /a/ 0",        "del /a/ m",
        "del _a b",        "del k5 k5",       "del key1 key3",      "del apple cherry", "del a/1 b/1",
        "del a \"\\x00\"", "del m b --range", "del a true --range", "del app/ app0",    "del app/a apq",
        "del app/a appzz"};
    for (size_t i = 0; i < sizeof(ranges) / sizeof(ranges[0]); i++) check(ranges[i], "<del><", false);
    MEANS("txn\n\ndel \"/a/\" \"m\"\n\n", "<txn>\n\"del\" \"/a/\" \"m\"\n\n\n");
}

static void words_that_a_command_would_refuse_are_found(void **state)
{
    (void)state;
    REFUSED("put a 1\ncompaction abc", "line 2, column 12: bad revision");
    REFUSED("put a 1\nlease revoke xyz", "bad lease ID");
    REFUSED("put a 1\nrole grant-permission r reed /a", "invalid permission type: reed");
    REFUSED("put a 1\nrole revoke-permission r /a /b --prefix", "unexpected endkey");
    MEANS("compaction 5; lease revoke 1f; role grant-permission r READ /a",
          "<compaction><5><lease><revoke><1f><role><grant-permission><r><READ></a>");
}

static void a_mistake_in_any_word_is_found_beforehand(void **state)
{
    (void)state;
    REFUSED("get a -w jsno", "--write-out takes one of");
    REFUSED("export --format=yml", "--format takes one of");
    REFUSED("defrag m2", "too many arguments");
    REFUSED("user delete a b", "too many arguments");
    REFUSED("lease grant 1huor", "not a valid TTL");
    REFUSED("put '' 1", "a key cannot be empty");
    REFUSED("put a 1 & put b 2", "only watch runs in the background");
    REFUSED("- put a", "unknown command \"-\"");
    REFUSED("-- del a", "a comment starts with #");
    REFUSED("; del a", "a comment starts with #");
    REFUSED("put a <<EOF", "<< is not supported");
    REFUSED("v=1; put /a/\"$v\" 1", "quotes inside a word are literal");
    REFUSED("dle a", "did you mean del?");
    MEANS("help lease grant; lock l echo a b; get --prefix ''",
          "<help><lease><grant><lock><l><echo><a><b><get><--prefix><>");
}

static void a_command_is_never_a_password(void **state)
{
    (void)state;
    static const char *const texts[] = {"user add u\nput a 1\nput a 1\n",
                                        "user add u\ndefrag\ndefrag\n",
                                        "user add u\n\n\nget a\n",
                                        "user passwd u --interactive=false\n# next\n",
                                        "user add u --interactive=false\n",
                                        "\\login u\nDEL a\n"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) REFUSED(texts[i], "must be the password");
    MEANS("user add u\nuser\nuser\n", "<user><add><u>user\nuser\n");
}

static void what_was_right_keeps_its_meaning(void **state)
{
    (void)state;
    MEANS("del a b; get a '#b'; del --range a prefix; del a ~; del a \u00e9",
          "<del><a><b><get><a><#b><del><--range><a><prefix><del><a><~><del><a><\u00e9>");
    MEANS("put a #\nput b #fff\nput c \u2014\nput d '$HOME'\nput txn if",
          "<put><a><#><put><b><#fff><put><c><\u2014><put><d><$HOME><put><txn><if>");
    MEANS("del a # it's old", "<del><a>");
    MEANS("del prefix1 prefix5; get order order0; del //a/ //b/; del / zzz; get /a old",
          "<del><prefix1><prefix5><get><order><order0><del><//a/><//b/><del></><zzz><get></a><old>");
    MEANS("txn\n\nput a 1\n\n", "<txn>\n\"put\" \"a\" \"1\"\n\n\n");
    MEANS("txn\nmod(\"a\") > \"0\"\n\n\nget a\n\n\nget b\n",
          "<txn>mod(\"a\") > \"0\"\n\n\n\"get\" \"a\"\n\n<get><b>");
    MEANS("user add u\npw 'x\npw 'x\n\\login u\npw\nget a --user=u\nexit\nnotes",
          "<user><add><u>pw 'x\npw 'x\n<\\login><u>pw\n<get><a><--user=u><exit>");
    MEANS("txn\nmod(\"a\") > \"0\"\n\nput a x;y\n\n\nput b 1\n",
          "<txn>mod(\"a\") > \"0\"\n\n\"put\" \"a\" \"x;y\"\n\n\n<put><b><1>");
}

static void lines_of_a_manual_are_understood(void **state)
{
    (void)state;
    MEANS("ETCDCTL_API=3\nv=\"$(get a)\"", "<get><a>");
    MEANS("$ export AT=there\n$ ./etcdctl put a $AT\n/usr/bin/etcdctl get a", "<put><a><there><get><a>");
    MEANS("txn\ncompares:\nmod(\"a\") > \"0\"\n\nsuccess requests (get, put, del):\n\n"
          "failure requests (get, put, del):\ndel b\n",
          "<txn>mod(\"a\") > \"0\"\n\n\n\"del\" \"b\"\n\n");
}

static void a_variable_stays_one_word_and_is_never_missing(void **state)
{
    (void)state;
    MEANS("v='a b'; put ${v}c \"$v\"; put '$v' {\"$v\":\"$5\"}",
          "<put><a bc><a b><put><$v><{\"$v\":\"$5\"}>");
    REFUSED("v=1; put a {\"a\": \"$v\"}", "not expanded in JSON");
    REFUSED("put /app/$ENV 1", "there is no variable $ENV");
    REFUSED("txn\n\nput a \"x$v\"\n\n\n", "there is no variable $v");
    MEANS("v=1; txn if mod(k$v) = $v then del $v end", "<txn>mod(\"k1\") = \"1\"\n\n\"del\" \"1\"\n\n\n");
    REFUSED("dir=/a\ndel --prefix $dri", "line 2, column 14: there is no variable $dri");
    REFUSED("dir=''; del --prefix /a/$dir", "$dir is empty");
    REFUSED("v=--prefix; del /a $v", "starts with a dash");
    REFUSED("id = 5", "without spaces");
    REFUSED("id=$(lease grant 5", "a ) is missing");
    REFUSED("v=$(get a | wc)", "takes one command");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_forms_of_a_transaction_mean_the_same),
        cmocka_unit_test(a_transaction_in_doubt_is_refused),
        cmocka_unit_test(a_typo_is_never_the_end_of_a_range),
        cmocka_unit_test(a_deletion_does_not_reach_far_beyond_its_key),
        cmocka_unit_test(deliberate_ranges_run),
        cmocka_unit_test(words_that_a_command_would_refuse_are_found),
        cmocka_unit_test(a_mistake_in_any_word_is_found_beforehand),
        cmocka_unit_test(a_command_is_never_a_password),
        cmocka_unit_test(what_was_right_keeps_its_meaning),
        cmocka_unit_test(lines_of_a_manual_are_understood),
        cmocka_unit_test(a_variable_stays_one_word_and_is_never_missing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
