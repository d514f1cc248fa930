/* The requests of clients, and how they and their answers are shown. */
#include "base/cstring.h"
#include "tui/lab/frame/entry_text.h"
#include "tui/lab/stage/stage_internal.h"

#include <stdio.h>
#include <stdlib.h>

/* Shortens a request for the picture, which has no room for "--serializable". */
static struct lab_call shown_call(const char *request, size_t member)
{
    static const char flag[] = "get --serializable";
    struct lab_call shown = {.member = (int)member};
    struct lab_string asked = string_starts_with(request, flag)
                                  ? lab_printf("get -s%s", request + strlen(flag))
                                  : lab_printf("%s", request);
    lab_shorten(shown.asked, sizeof(shown.asked), bytes_from_string(asked.text));
    if (string_starts_with(request, "put ")) shown.checksums = lab_checksums_of(request + 4);
    return shown;
}

static void keep_call(struct stage *stage, size_t number, struct lab_call shown)
{
    if (number + LAB_CALLS_MAX >= stage->call_count) stage->shown_calls[number % LAB_CALLS_MAX] = shown;
}

void stage_show_call(struct stage *stage, size_t number, size_t member, const char *asked)
{
    keep_call(stage, number, shown_call(asked, member));
}

void stage_show_answer(struct stage *stage, size_t number, size_t member, const char *asked,
                       enum lab_call_state state, const char *answer)
{
    struct lab_call shown = shown_call(asked, member);
    shown.state = state;
    if (state == LAB_CALL_VALUE) lab_shorten(shown.value, sizeof(shown.value), bytes_from_string(answer));
    keep_call(stage, number, shown);

    struct lab_note *note =
        lab_notes_add(&stage->answers,
                      (struct lab_note){.kind = LAB_NOTE_ANSWER, .member = (int)member, .call = shown});
    snprintf(note->text, sizeof(note->text), "%s: %s", asked, answer);
}

struct error *stage_request(struct stage *stage, size_t member, struct lab_request request)
{
    TRY(stage_check_up(stage, member, SAY_NOBODY_ANSWERS));

    struct lab_string number = lab_printf("%u", stage->numbers + 1);
    if (request.is_put && request.value == NULL) request.value = number.text;
    if (request.is_put && strcmp(request.key, "x") == 0)
        stage->numbers = (unsigned)strtoul(request.value, NULL, 10);

    enum call_operation read = request.serializable ? CALL_SERIALIZABLE_GET : CALL_GET;
    const struct call_request call = {request.is_put ? CALL_PUT : read, (int)member, request.key,
                                      request.value};
    size_t checked = safety_call(stage->safety, call);
    stage->engine->request(stage, member, &request, checked);
    return NULL;
}

struct error *stage_find_leader(const struct stage *stage, size_t *leader)
{
    uint64_t term = 0;
    for (size_t i = 0; i < stage->engine->members(stage); i++) {
        struct stage_member member = stage->engine->member(stage, i);
        if (!member.is_up || member.role != RAFT_LEADER || member.term <= term) continue;
        term = member.term;
        *leader = i;
    }
    return term != 0 ? NULL : lab_error(ERROR_UNAVAILABLE, SAY_NOBODY_LEADS);
}

struct error *stage_add_learner(struct stage *stage)
{
    size_t leader = 0;
    if (stage->engine->members(stage) == LAB_MEMBERS_MAX)
        return lab_error(ERROR_LIMIT, SAY_NO_PLACE, LAB_NUMBER(LAB_MEMBERS_MAX));
    TRY(stage_find_leader(stage, &leader));
    return stage->engine->add_learner(stage, leader);
}

struct error *stage_promote(struct stage *stage, size_t member)
{
    size_t leader = 0;
    TRY(stage_find_leader(stage, &leader));
    return stage->engine->promote(stage, leader, member);
}

struct error *stage_remove(struct stage *stage, size_t member)
{
    size_t leader = 0;
    TRY(stage_find_leader(stage, &leader));
    return stage->engine->remove(stage, leader, member);
}

struct error *stage_joint(struct stage *stage, unsigned voters)
{
    size_t leader = 0;
    TRY(stage_find_leader(stage, &leader));
    return stage->engine->joint(stage, leader, voters);
}
