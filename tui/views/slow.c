/* The slow view lists the slow logs of all members, the slowest request first. */
#include "base/duration.h"
#include "tools/triage/load_text.h"
#include "tui/views/client_lists.h"

#include <inttypes.h>

enum { ENDED, TOOK, NODE, OUT, MEMBER, REQUEST, CLIENT };

static const struct column columns[] = {
    [ENDED] = {"ENDED", COLUMN_NUMBER, .help = "when it was answered"},
    [TOOK] = {"TOOK", COLUMN_NUMBER, .help = "its time inside the member"},
    [NODE] = {"NODE", COLUMN_NUMBER, 1,
              .help = "the part of that in which it delayed others; the rest is waiting"},
    [OUT] = {"OUT", COLUMN_NUMBER, 2, .help = "the size of the response"},
    [MEMBER] = {"MEMBER", COLUMN_NAME, 3, .help = "the member that has answered"},
    [REQUEST] = {"REQUEST", COLUMN_NAME, .help = "the method and the keys; of a transaction, the first"},
    [CLIENT] = {"CLIENT", COLUMN_TEXT, .help = "who has sent it"},
};

static bool next_request(struct view *view, struct key_request *request)
{
    struct client_list *own = client_list_of(view);
    cetcdpb__slow_log_request__init(&own->slow_request);
    own->slow_request.limit = CLIENT_LIST_MAX;
    return member_poll_next(&own->poll, API_METHOD_SLOW_LOG, &own->slow_request.base, request);
}

static struct completeness fill(struct list *list, const struct model *model)
{
    struct client_list *own = client_list_of(&list->view);
    void *responses[MODEL_MEMBERS_MAX] = {0};
    size_t count = model->is_playback ? 0 : member_poll_responses(&own->poll, responses);
    const Cetcdpb__SlowLogResponse *log = summary_of_slow_logs((void *)responses, count, list->arena);
    for (size_t i = 0; i < log->n_requests; i++) {
        const Cetcdpb__SlowRequest *slow = log->requests[i];
        const char *id = arena_printf(list->arena, "%" PRIu64 " %s", slow->nanoseconds, slow->client_id);
        struct buf name = {0};
        load_text_request(&name, slow, "...");
        list_add(list, (struct row){bytes_from_string(id), slow, arena_take_bytes(list->arena, &name),
                                    .more = bytes_from_string(slow->client_id)});
    }
    list_remark(list, "of the last 15 minutes");
    client_list_remark(own);

    struct completeness state = client_list_completeness(own, "the slow requests");
    for (size_t i = 0; state.state == COMPLETENESS_COMPLETE && i < count; i++)
        if (((const Cetcdpb__SlowLogResponse *)responses[i])->n_requests >= CLIENT_LIST_MAX)
            return completeness_stopped(NULL, "only the top %d of each member", CLIENT_LIST_MAX);
    return state;
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const Cetcdpb__SlowRequest *slow = item;
    double seconds = (double)(column == NODE ? slow->node_nanoseconds : slow->nanoseconds) / (double)SECOND;
    switch (column) {
    case ENDED:
        cell_number(cell, (double)slow->ended_unix_nanoseconds, units_clock(slow->ended_unix_nanoseconds));
        break;
    case TOOK:
    case NODE:
        cell_number(cell, seconds, units_seconds(seconds));
        break;
    case OUT:
        cell_number(cell, (double)slow->bytes_out, units_bytes((double)slow->bytes_out));
        break;
    case MEMBER:
        cell_text(cell, STYLE_NORMAL, "%s", client_member_label(list->model, slow->member_id).text);
        break;
    case REQUEST:
        load_text_request(&cell->text, slow, app_glyphs(list->view.app)->ellipsis);
        if (slow->error[0] != 0) cell_text(cell, STYLE_WARNING, " (failed)");
        break;
    default:
        summary_write_caller(&cell->text, slow->caller);
    }
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const Cetcdpb__SlowRequest *slow = item;
    struct buf request = {0}, steps = {0};
    load_text_request(&request, slow, app_glyphs(pane->app)->ellipsis);
    load_text_steps(&steps, slow);
    pane_title(pane, "%s at %s", slow->method, units_clock(slow->ended_unix_nanoseconds).text);
    pane_client(pane, "client", slow->client_id, slow->caller);
    pane_link(pane, "request", client_place_of_keys(slow->key, slow->range_end, pane->arena), "%s",
              buf_string(&request));
    pane_say(pane, "steps", slow->error[0] != 0 ? STYLE_WARNING : STYLE_NORMAL, "%s", buf_string(&steps));
    pane_link(pane, "member", client_place_of_member(list->model, slow->member_id, pane->arena), "%s",
              client_member_label(list->model, slow->member_id).text);
    pane_user_of(pane, slow->caller);
    buf_deinit(&request);
    buf_deinit(&steps);
}

static const struct list_type slow_list = {
    .title = "slow requests",
    .none = "no slow requests",
    LIST_COLUMNS(columns),
    .follows_top = true,
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

const struct view_type view_slow_log = {
    .name = "slow",
    .help = "the slowest recent requests",
    CLIENT_LIST(slow_list),
    .next_request = next_request,
};
