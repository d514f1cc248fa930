/* Any command line, written back as text and parsed again, is the same invocation without its secrets. SEED=N repeats
 * one draw. */
#include "base/array.h"
#include "base/rng.h"
#include "base/secret.h"
#include "shell/base/command_text.h"
#include "shell/base/line.h"
#include "shell/base/operand.h"
#include "shell/offline/etcdutl.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define PASSWORD "Xq7Zk"

enum { DRAWS_PER_COMMAND = 100 };

/* ---- drawing a line ---- */

struct draw {
    struct rng rng;
    struct arena *arena;
    enum command_reader reader;
    struct words words;
};

#define PICK(draw, array) (array)[rng_below(&(draw)->rng, ARRAY_COUNT(array))]

static void add(struct draw *draw, const char *word)
{
    words_add(&draw->words, draw->arena, bytes_from_string(word));
}

static struct bytes draw_text(struct draw *draw, bool may_have_zero)
{
    static const char *const pieces[] = {"a",    "/",    " ", "'", "\"", "\\", "$x", "`", "\n",
                                         "-",    "--at", "=", ",", "#",  ";",  "|",  "{", "\xff",
                                         "\x1b", "é",    "*", "~", "\t", "&",  ">",  "(", ""};
    struct buf text = {0};
    for (uint64_t left = rng_below(&draw->rng, 4); left > 0; left--) {
        const char *piece = PICK(draw, pieces);
        buf_append(&text, piece, piece[0] == 0 && may_have_zero ? 1 : strlen(piece));
    }
    return arena_take_bytes(draw->arena, &text);
}

static bool ends_with(const char *name, const char *end)
{
    return bytes_ends_with(bytes_from_string(name), bytes_from_string(end));
}

static bool is_password_flag(const struct flag *flag)
{
    return flag->type == FLAG_STRING &&
           (ends_with(flag->name, "password") || ends_with(flag->name, "jwt-token"));
}

static const char *draw_value(struct draw *draw, const struct flag *flag)
{
    static const char *const logins[] = {"bob", "bob:" PASSWORD}, *const truths[] = {"true", "false"};
    static const char *const lists[] = {"a", "a,b c", "\"a,\"\"b\",-c", ""}, *const numbers[] = {"0", "0x11"};
    if (is_password_flag(flag)) return PASSWORD;
    if (flag->type == FLAG_STRING && ends_with(flag->name, "user")) return PICK(draw, logins);
    if (ends_with(flag->name, "-command")) return "program";
    switch (flag->type) {
    case FLAG_BOOL:
        return PICK(draw, truths);
    case FLAG_STRING:
        return arena_string(draw->arena, draw_text(draw, false));
    case FLAG_STRINGS:
        return PICK(draw, lists);
    case FLAG_DURATION:
        return "90.5s";
    default:
        return PICK(draw, numbers);
    }
}

static void add_flag(struct draw *draw, const struct flag *flag)
{
    const char *value = draw_value(draw, flag);
    const char *name = flag->shorthand != 0 && rng_chance(&draw->rng, 1, 2)
                           ? arena_printf(draw->arena, "-%c", flag->shorthand)
                           : arena_printf(draw->arena, "--%s", flag->name);
    bool is_apart = flag->type != FLAG_BOOL && rng_chance(&draw->rng, 1, 2);
    add(draw, is_apart ? name : arena_printf(draw->arena, "%s=%s", name, value));
    if (is_apart) add(draw, value);
}

static void draw_line(struct draw *draw, const struct command_path *path)
{
    struct flag_set flags;
    command_flags(path, draw->arena, true, &flags);
    for (size_t i = 1; i < path->depth; i++) add(draw, path->steps[i]->name);

    bool has_separator = false;
    for (uint64_t left = rng_below(&draw->rng, 14); left > 0; left--) {
        uint64_t kind = rng_below(&draw->rng, 20);
        if (kind == 0) add(draw, "--");
        has_separator = has_separator || kind == 0;
        if (kind < 4 || has_separator)
            words_add(&draw->words, draw->arena, draw_text(draw, draw->reader == COMMAND_FOR_SESSION));
        else
            add_flag(draw, flags.values[rng_below(&draw->rng, flags.count)].flag);
    }
}

/* ---- reading the text ---- */

static struct words split_in_session(const char *text, struct arena *arena)
{
    struct line *line = arena_alloc(arena, sizeof(*line));
    struct buf reason = {0};
    assert_int_equal(line_parse(bytes_from_string(text), arena, line, &reason), LINE_COMPLETE);
    assert_int_equal(line->count, 1);
    assert_null(strpbrk(text, "$`")); /* which the session would replace */
    buf_deinit(&reason);
    return line->statements[0].words;
}

/* Returns the words after the program's name. */
static struct words split_in_bash(const char *text, struct arena *arena)
{
    struct words words = {0};
    char *word = NULL;
    size_t capacity = 0;
    setenv("TEXT", text, 1);
    FILE *output =
        popen("bash -c 'eval \"set -- $TEXT\"; shift; printf \"%s\\0\" \"$@\"'", "r"); // NOLINT(cert-env33-c)
    assert_non_null(output);
    while (getdelim(&word, &capacity, 0, output) > 0) words_add(&words, arena, bytes_from_string(word));
    free(word);
    assert_int_equal(pclose(output), 0);
    return words;
}

/* ---- comparing ---- */

static bool has_same_value(const struct flag_value *a, const struct flag_value *b)
{
    bool is_same = a->changed == b->changed && a->boolean == b->boolean && a->integer == b->integer &&
                   a->unsigned_integer == b->unsigned_integer && strcmp(a->string, b->string) == 0 &&
                   a->list_size == b->list_size;
    for (size_t i = 0; is_same && i < a->list_size; i++) is_same = strcmp(a->list[i], b->list[i]) == 0;
    return is_same;
}

static bool is_same(const struct invocation *typed, const struct invocation *again)
{
    bool same = typed->command == again->command && typed->words.count == again->words.count;
    if (typed->command->operand != OPERAND_SOURCE_WORD) /* there, -- means nothing */
        same = same && typed->flags.has_separator == again->flags.has_separator;
    for (size_t i = 0; same && i < typed->words.count; i++)
        same = bytes_equal(typed->words.items[i], again->words.items[i]);

    for (size_t i = 0; same && i < typed->flags.count; i++) {
        const struct flag_value *a = &typed->flags.values[i], *b = &again->flags.values[i];
        if (strstr(a->string, PASSWORD) == NULL)
            same = has_same_value(a, b);
        else if (is_password_flag(a->flag))
            same = !b->changed || strcmp(b->string, SECRET_MASK) == 0;
        else
            same = strcmp(b->string, "bob") == 0 || strcmp(b->string, "bob:" SECRET_MASK) == 0;
    }
    return same;
}

struct run {
    uint64_t seed, only;
    size_t checked;
};

static void check_draw(struct run *run, const struct command_path *path, enum command_reader reader)
{
    struct draw draw = {.arena = arena_new(), .reader = reader};
    struct invocation typed, again;
    rng_init(&draw.rng, run->seed);
    draw_line(&draw, path);
    if (command_read(path->steps[0], &draw.words, NULL, draw.arena, &typed) == COMMAND_PARSED) {
        struct buf out = {0};
        command_text_append(&out, &typed, reader);
        const char *text = arena_take_text(draw.arena, &out);
        const struct words words =
            reader == COMMAND_FOR_BASH ? split_in_bash(text, draw.arena) : split_in_session(text, draw.arena);
        if (strstr(text, PASSWORD) != NULL ||
            command_read(path->steps[0], &words, NULL, draw.arena, &again) != COMMAND_PARSED ||
            !is_same(&typed, &again))
            fail_msg("SEED=%llu: %s", (unsigned long long)run->seed, text);
        run->checked++;
    }
    arena_free(draw.arena);
}

static void check_command(void *context, const struct command_path *path)
{
    struct run *run = context;
    for (size_t i = 0; i < DRAWS_PER_COMMAND; i++, run->seed++)
        if (run->only == 0 || run->only == run->seed)
            check_draw(run, path, i < 2 ? COMMAND_FOR_BASH : COMMAND_FOR_SESSION);
}

static void any_line_is_parsed_again_as_it_was(void **state)
{
    /* The commands that change a data directory are linked only into etcdutl, so this row stands for them. */
    static const struct flag flags[] = {{"data-dir", 0, FLAG_STRING, "", "", NULL}, SOURCE_FLAG("from"), {0}};
    static const struct command defrag = {"defrag", "", .flags = flags, .operand = OPERAND_SOURCE_DATA_DIR};
    static const struct command *const offline[] = {&etcdutl_snapshot, &defrag, NULL};
    static const struct command etcdutl = {.name = "etcdutl", .children = offline};
    const char *only = getenv("SEED");
    struct run run = {.seed = 1, .only = only != NULL ? strtoull(only, NULL, 10) : 0};
    (void)state;
    command_visit(&command_root, check_command, &run);
    command_visit(&etcdutl, check_command, &run);
    assert_true(only != NULL || run.checked > run.seed / 3);
}

static void a_name_with_a_colon_does_not_become_another_user(void **state)
{
    struct arena *arena = arena_new();
    const struct words words = words_from(arena, 4, (char *[]){"get", "k", "--user=a:b", "--password=c"});
    struct invocation line;
    struct buf text = {0};
    (void)state;
    assert_true(command_parse(&words, arena, &line));
    command_text_append(&text, &line, COMMAND_FOR_BASH);
    assert_string_equal(buf_string(&text), "etcdctl get k '--user=a:***' '--password=***'");
    buf_deinit(&text);
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_line_is_parsed_again_as_it_was),
        cmocka_unit_test(a_name_with_a_colon_does_not_become_another_user),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
