#include "tui/lab/session/guard.h"

#include "base/clock.h"
#include "base/duration.h"
#include "tui/lab/stage/linker_wrap.h"
#include "tui/lab/stage/region.h"
#include "tui/lab/words/words.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

HOOK(abort);
/* These are declared without HOOK, because C libraries differ in the type of `line`. */
void hook_assert_fail(const char *assertion, const char *file, unsigned line,
                      const char *function) __asm__("__wrap___assert_fail");
void real_assert_fail(const char *assertion, const char *file, unsigned line,
                      const char *function) __asm__("__real___assert_fail") __attribute__((noreturn));

#ifdef __wasm__
/* WebAssembly has no longjmp. Instead, the page's JavaScript calls the function and catches a trap. */
typedef char jmp_buf[1];
#define longjmp(way_out, value) __builtin_trap()
bool try(jmp_buf way_out, void (*run)(void *context), void *context) __asm__("page_attempt");
#else
#include <setjmp.h>
static bool try(jmp_buf way_out, void (*run)(void *context), void *context)
{
    if (setjmp(way_out) != 0) return false;
    run(context);
    return true;
}
#endif

static struct guard {
    jmp_buf way_out;
    int64_t deadline;
} * innermost;

static enum error_kind failure_kind;
static char failure_message[512];
static uint64_t budget;
static bool is_over_budget;

static __attribute__((noreturn)) void abandon(enum error_kind why)
{
    failure_kind = why;
    longjmp(innermost->way_out, 1);
}

void hook_abort(void)
{
    if (innermost == NULL) real_abort();
    abandon(ERROR_CORRUPT);
}

void hook_assert_fail(const char *assertion, const char *file, unsigned line, const char *function)
{
    if (innermost == NULL) real_assert_fail(assertion, file, line, function);
    snprintf(failure_message, sizeof(failure_message), "%s: Assertion `%s' failed", function, assertion);
    abandon(ERROR_CORRUPT);
}

void guard_check_timeout(void)
{
    if (innermost != NULL && clock_read(CLOCK_MONOTONIC) > innermost->deadline) abandon(ERROR_TIMEOUT);
}

void guard_set_budget(uint64_t events)
{
    budget = events;
    is_over_budget = false;
}

void guard_spend(uint64_t events)
{
    if (budget == 0) return;
    is_over_budget = events >= budget;
    budget = is_over_budget ? 0 : budget - events;
    if (is_over_budget && innermost != NULL) abandon(ERROR_TIMEOUT);
}

bool guard_is_over_budget(void)
{
    return is_over_budget;
}

struct error *guard_run(void (*run)(void *context), void *context, int64_t timeout)
{
    struct guard guard = {.deadline = clock_read(CLOCK_MONOTONIC) + timeout}, *outer = innermost;
    failure_kind = ERROR_CORRUPT;
    failure_message[0] = 0;
    innermost = &guard;
    bool has_returned = try(guard.way_out, run, context);
    innermost = outer;
    if (has_returned) return NULL;
    region_leave(false);
    if (failure_kind == ERROR_TIMEOUT)
        return lab_error(failure_kind, SAY_NO_ANSWER, LAB_NUMBER(timeout / SECOND));
    return failure_message[0] != 0 ? error_new(failure_kind, "%s", failure_message)
                                   : lab_error(failure_kind, SAY_PROCESS_ENDED);
}
