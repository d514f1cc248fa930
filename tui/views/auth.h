/* auth: code shared by the views of users, roles and permissions: the list of accounts that all three show,
 * the cells and lines that show grants, and the actions that need no selected row. */
#ifndef TUI_VIEWS_AUTH_H
#define TUI_VIEWS_AUTH_H

#include "tui/app/list.h"
#include "tui/data/accounts.h"

/* The state of the users view. It holds the accounts for the roles and permissions views too. */
struct auth {
    struct list list;
    struct accounts accounts;
    void (*when_read)(struct view *view,
                      struct app *app); /* called once the accounts have been read; may be NULL */
    struct buf user, role;              /* the user and the role of the most recent grant */
};

struct accounts *auth_accounts(const struct view *view);

/* ---- callbacks and legend for struct view_type ---- */

#define AUTH_FUNCTIONS                                                                                       \
    .enter = auth_reload, .reload = auth_reload, .tick = auth_tick, .next_request = auth_next_request,       \
    .answer = auth_answer
#define AUTH_LEGEND                                                                                          \
    "/app/ app*\tall keys with this prefix\n"                                                                \
    "a up to c\tthe keys from a on, without c\n"                                                             \
    "a onwards\tthis key and all later ones\n"

void auth_reload(struct view *view, struct app *app);
void auth_tick(struct view *view, struct app *app);
bool auth_next_request(struct view *view, struct key_request *request);
void auth_answer(struct view *view, const struct key_answer *answer);

/* ---- helpers for the callbacks of struct list_type ---- */

/* Adds a row for each account of this kind. Its item is the struct account. */
struct completeness auth_fill(struct list *list, const struct model *model, enum account_kind kind);
void auth_cell_roles(struct cell *cell, const struct account *user);
/* Fills the cell with the key ranges for which the user or role has this right. */
void auth_cell_keys(const struct list *list, struct cell *cell, const struct account *account,
                    enum grant_rights right);
/* Returns the place (place.h) that shows the role, or an empty place if the role is not listed. */
struct place auth_place_of_role(const struct accounts *accounts, const char *role);
/* Returns the place (place.h) that shows the keys of a range. */
struct place auth_place_of_keys(struct bytes key, struct bytes end);
/* Says why an account's details are missing. */
void auth_describe_unknown(struct pane *pane, const struct account *account);

/* ---- key bindings and their actions ---- */

#define AUTH_CHANGES (BINDING_CHANGES | BINDING_ROOT)
#define AUTH_BINDINGS                                                                                        \
    {{'#'},                                                                                                  \
     "#",                                                                                                    \
     "check access",                                                                                         \
     "who may, or can, read or write a key? Names the permission that allows it or is missing",              \
     BINDING_BOTTOM | BINDING_ANYWHERE,                                                                      \
     .run = auth_ask_for_key},                                                                               \
    {                                                                                                        \
        {'E'}, "E", "authentication",                                                                        \
            "enable or disable authentication (turn auth on or off); creates the user root if needed",       \
            BINDING_BOTTOM | BINDING_ANYWHERE | AUTH_CHANGES, auth_toggle, auth_why_not_change,              \
            auth_toggle_label                                                                                \
    }

/* Returns an input field for a key or a prefix. grant_text_read_keys converts what the user types there to a key
 * range. */
struct app_field auth_keys_field(const char *label);
/* Runs an etcdctl command line, written as in the interactive shell. */
void auth_run(struct app *app, const char *line);
/* Quotes a name for use as the only argument in a line for auth_run. */
const char *auth_word(struct app *app, const char *name);
/* Grants the role to the user, and offers to create either one if it turns out not to exist. */
void auth_grant_role(struct view *view, const char *user, const char *role);
void auth_revoke_role(struct app *app, const char *user, const char *role);
/* The text of the pane's selected line, if the pane has the focus; else "". */
const char *auth_chosen_line(const struct view *view);

const char *auth_why_not_change(const struct view *view);
void auth_ask_for_key(struct view *view, struct app *app);
void auth_ask_for_role(struct view *view, struct app *app);
void auth_toggle(struct view *view, struct app *app);
const char *auth_toggle_label(const struct view *view);

#endif
