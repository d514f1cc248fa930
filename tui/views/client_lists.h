/* client_lists: what the views about clients share: clients.c, client.c, requests.c, slow.c and rules.c.
 *
 * Each member knows only its own clients. So a view polls all members while it is visible, and merges their responses. */
#ifndef TUI_VIEWS_CLIENT_LISTS_H
#define TUI_VIEWS_CLIENT_LISTS_H

#include "accounting/summary.h"
#include "tui/app/list.h"
#include "tui/data/member_poll.h"

enum { CLIENT_LIST_MAX = 500 }; /* the most rows to request from each member */

/* The state of a view that polls all members for their clients or slow requests. */
struct client_list {
    struct list list;
    struct member_poll poll;
    Cetcdpb__ClientListRequest list_request;
    Cetcdpb__SlowLogRequest slow_request;
    const Cetcdpb__ClientListResponse *sum; /* all members' responses, merged by client_list_merge */
};

static inline struct client_list *client_list_of(struct view *view)
{
    return (struct client_list *)view;
}

/* ---- Polling ---- */

/* Initialises the common fields of such a view's struct view_type. The view must also set `next_request`, for
 * example to client_list_next_request. */
#define CLIENT_LIST(type)                                                                                    \
    LIST(type), .size = sizeof(struct client_list), .deinit = client_list_deinit,                            \
                .enter = client_list_enter, .tick = client_list_tick, .reload = client_list_tick,            \
                .answer = client_list_answer

void client_list_deinit(struct view *view);
void client_list_enter(struct view *view, struct app *app);
void client_list_tick(struct view *view, struct app *app);
void client_list_answer(struct view *view, const struct key_answer *answer);
/* Asks for all clients or, if the list has a scope, for the details of the one with that id. */
bool client_list_next_request(struct view *view, struct key_request *request);

/* ---- helpers for the `fill` callback of struct list_type ---- */

/* Merges the responses to client_list_next_request into own->sum, which stays valid as long as the rows. Returns how
 * complete the result is. */
struct completeness client_list_merge(struct client_list *own);
/* Returns how complete the polled data is; `what` names that data in messages. If no member tracks its
 * clients, this also adds a note about where else to look. */
struct completeness client_list_completeness(struct client_list *own, const char *what);
/* Sets the remark next to the list's title to the total load of all clients and the number of active traffic
 * rules. */
void client_list_remark(struct client_list *own);

/* ---- formatting a client's load ---- */

/* The columns of a load, in the order of enum measure_id. */
#define LOAD_COLUMNS                                                                                         \
    {"CALLS/s", COLUMN_NUMBER, .help = "calls per second; on a stream, each request counts"},                \
        {"IN/s", COLUMN_NUMBER, 5, .help = "bytes per second that the members receive"},                     \
        {"OUT/s", COLUMN_NUMBER, .help = "bytes per second that the members send"},                          \
        {"NODE", COLUMN_NUMBER, 3, .help = "the share of a member's time in which it serves nobody else"},   \
        {"ERR/s", COLUMN_NUMBER, 4, .help = "calls per second that fail"},                                   \
        {"WATCH", COLUMN_NUMBER, 4, .help = "open watchers"},                                                \
        {"BACKLOG", COLUMN_NUMBER, 1, .help = "bytes of events that wait for the client to read them"},      \
        {"BEHIND", COLUMN_NUMBER, 6, .help = "the revisions by which the slowest watcher is behind"},        \
        {"LEASES", COLUMN_NUMBER, 1, .help = "leases that were granted and still exist"},                    \
    {                                                                                                        \
        "GRANT/s", COLUMN_NUMBER, 6, .help = "new leases per second"                                         \
    }

void cell_load(struct cell *cell, const Cetcdpb__Load *load, enum measure_id id);
/* Returns the measures that are not zero, as "12 calls/s, 3.0K/s out, 2 watchers"; or "idle". */
const char *client_load_text(const Cetcdpb__Load *load, struct arena *arena);

/* ---- names of members, and links to other views ---- */

/* Names a client for a column that shares its room with keys: of its agent, only the first word. */
const char *client_short_name(const Cetcdpb__Caller *caller, struct arena *arena);
/* The member's name, or its id if the model does not know it. */
struct model_label client_member_label(const struct model *model, uint64_t id);
/* These return the place (place.h) that shows a member, a range of keys, or the keys of a kind of request.
 * The place is empty if the object is not known. A range of keys is written as in proto/clients.proto. */
struct place client_place_of_member(const struct model *model, uint64_t id, struct arena *arena);
struct place client_place_of_keys(const char *key, const char *range_end, struct arena *arena);
struct place client_place_of_kind(const Cetcdpb__RequestKind *kind);

/* These add a line to the pane that links to a client, its user, or the keys of a kind of request. A client's
 * id may be "". */
void pane_client(struct pane *pane, const char *label, const char *id, const Cetcdpb__Caller *caller);
void pane_user_of(struct pane *pane, const Cetcdpb__Caller *caller);
void pane_request_kind(struct pane *pane, const char *label, const Cetcdpb__RequestKind *kind);

/* ---- Actions ---- */

/* These return why no traffic rule can be made for the client, or for the prefix of these requests; NULL if
 * one can. They serve the `why_not` callbacks of bindings. */
const char *client_why_no_rule(const struct view *view, const Cetcdpb__Client *client);
const char *client_why_no_prefix_rule(const struct view *view, const Cetcdpb__RequestKind *kind);
/* These write a `rule` command that throttles the client or the prefix on the command line, for the user to
 * edit. When run, the command shows a preview and asks for confirmation. */
void client_begin_rule(struct app *app, const Cetcdpb__Client *client);
void client_begin_prefix_rule(struct app *app, const Cetcdpb__RequestKind *kind);

#endif
