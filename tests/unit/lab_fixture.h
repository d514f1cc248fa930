/* lab_fixture: sessions of the laboratory for tests. */
#ifndef TESTS_UNIT_LAB_FIXTURE_H
#define TESTS_UNIT_LAB_FIXTURE_H

#include "tests/unit/expect.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/session/session.h"

static inline struct session *begin(const char *const *lines, size_t count)
{
    struct session *session = NULL;
    must(session_new(NULL, &session));
    for (size_t i = 0; i < count; i++) must(session_do(session, lines[i]));
    return session;
}

#define BEGIN(...)                                                                                           \
    begin((const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(char *))

static inline bool holds(const struct session *session, const char *condition)
{
    bool result = false;
    must(condition_test(condition, session_frame(session), &result));
    return result;
}

#endif
