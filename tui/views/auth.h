/* auth: what the lists of users, of roles and of permissions share: one set of accounts, the cells and lines that show
 * grants, and the actions that are about no row. */
#ifndef TUI_VIEWS_AUTH_H
#define TUI_VIEWS_AUTH_H

#include "tui/app/list.h"
#include "tui/data/accounts.h"

/* The state of the users' view, which holds the accounts for all three. */
struct auth {
    struct list list;
    struct accounts accounts;
    void (*when_read)(struct view *view,
                      struct app *app); /* goes on once the accounts have been read; or NULL */
    struct buf user, role;              /* of the last grant */
};

struct accounts *auth_accounts(const struct view *view);

/* ---- For a view_type ---- */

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

/* ---- For a list_type ---- */

/* Adds a row for each account of this kind. Its item is the struct account. */
struct completeness auth_fill(struct list *list, const struct model *model, enum account_kind kind);
void auth_cell_roles(struct cell *cell, const struct account *user);
/* The keys for which a user or a role has this right. */
void auth_cell_keys(const struct list *list, struct cell *cell, const struct account *account,
                    enum grant_rights right);
/* Where a role is shown; nowhere if it is not listed. */
struct place auth_place_of_role(const struct accounts *accounts, const char *role);
/* Where the keys of a range are shown. */
struct place auth_place_of_keys(struct bytes key, struct bytes end);
/* Says why an account's details are missing. */
void auth_describe_unknown(struct pane *pane, const struct account *account);

/* ---- For bindings ---- */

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

/* A field for a key or a prefix, whose answer auth_read_keys takes. */
struct app_field auth_keys_field(const char *label);
void auth_read_keys(const char *answer, struct bytes *key, struct bytes *end, struct arena *arena);
/* Runs a line in the shell's language. */
void auth_run(struct app *app, const char *line);
/* Quotes a name as the only argument in such a line. */
const char *auth_word(struct app *app, const char *name);
/* If the user or the role turns out not to exist, it offers to create them. */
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
