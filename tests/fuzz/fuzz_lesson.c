/* Arbitrary bytes as a lesson of the laboratory, as a condition, and as a typed state. A lesson is read or refused with
 * a reason, and the conditions of one that is read can be tested and put into words on any frame. */
#include "base/memory.h"
#include "tests/fuzz/fuzz.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/state_parser.h"
#include "tui/lab/lesson.h"

#include <stdlib.h>

static const char *const seeds[] = {
    "format: 2\ntitle: T\npicture: plain\ndo: members 5\nmust: not off\npage:\nask: a\n  b\nchoice: "
    "x\nchoice.zh: y\nright: 1\n",
    "title: T\nhomework: yes\npage:\nhint: h\ncheck: count logged x=1 >= 2 or not down S1 and entry leader 2 "
    "3\n"
    "limit: actions crash,cut <= 3\n",
    "not count follows S1 < 2 or broken election and term-of follower = 3 and cut S1 S7 and answered S2 OK",
    "safe 2 3 and count electable >= 2 or fired back-up and next-of S2 < 4 and not impossible",
    "S1: [1:x<-3, _, t2] currentTerm=3 votedFor=null commit 2 leader",
    "log S2 1123 keep 2 vote S1 down",
};

bool fuzz_seed(size_t number, struct buf *out)
{
    if (number >= sizeof(seeds) / sizeof(seeds[0])) return false;
    buf_append_string(out, seeds[number]);
    return true;
}

static bool is_condition(const char *text)
{
    static const struct lab_frame frame = {.members = 3,
                                           .first_entry = 1,
                                           .member = {{.role = RAFT_LEADER, .is_voter = true}}};
    struct buf words = {0};
    bool holds;
    struct error *error = condition_test(text, &frame, &holds);
    condition_say(text, &frame, &words);
    FUZZ_CHECK(error != NULL || words.size > 0);
    buf_deinit(&words);
    error_free(error);
    return error == NULL;
}

static void read_state(const char *text)
{
    static const struct lab_frame frame = {.members = 3};
    struct typed_state state;
    struct error *error = state_parser_parse(&frame, text, &state);
    FUZZ_CHECK(error != NULL ||
               (state.member < 3 && state.vote < 3 && state.first + state.count <= LAB_ENTRIES_MAX + 1));
    error_free(error);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = mem_printf("%.*s", (int)size, size == 0 ? "" : (const char *)data);
    struct lesson *lesson = NULL;
    struct error *error = lesson_parse(text, &lesson);
    FUZZ_CHECK((error == NULL) == (lesson != NULL));
    for (size_t i = 0; lesson != NULL && i < lesson->page_count; i++)
        FUZZ_CHECK(lesson->pages[i].check == NULL || is_condition(lesson->pages[i].check));
    is_condition(text);
    read_state(text);
    lesson_free(lesson);
    error_free(error);
    free(text);
    return 0;
}
