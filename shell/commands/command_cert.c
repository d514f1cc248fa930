/* cert status: which CAs the members and their clients use, and the next safe step in replacing one. */
#include "accounting/summary.h"
#include "api/response.h"
#include "base/arena_text.h"
#include "base/array.h"
#include "base/iso_time.h"
#include "base/json_writer.h"
#include "shell/base/broadcast.h"
#include "shell/commands/ca_rotation.h"
#include "shell/commands/commands.h"
#include "shell/commands/member.h"
#include "shell/present/text_table.h"

#include <inttypes.h>
#include <stdlib.h>

static const char *const side_names[CA_SIDES] = {"client", "peer"};

static const struct {
    const char *name, *advice;
} steps[CA_STEPS] = {
    [CA_UNKNOWN] = {"unknown",
                    "No step is known to be safe: every member must report, and trust at most 16 CAs."},
    [CA_REPAIR] =
        {"repair",
         "A certificate is in use that some members would refuse at the next connection. Restart no member:\n"
         "first put both CAs into the CA files of those that need a repair."},
    [CA_TRUST] = {"trust", "Give the file with both CAs to the remaining members, and to every client."},
    [CA_REISSUE] =
        {"reissue",
         "Members cannot see what clients trust: first make sure that every client has loaded both CAs.\n"
         "Then give all members and clients certificates of the new CA (etcdutl cert rotate DIR reissue).\n"
         "A client stays listed until it reconnects."},
    [CA_DROP] =
        {"drop",
         "Only connected clients are seen: first make sure that the others have new certificates, too.\n"
         "Then take the old CA out of all CA files (etcdutl cert rotate DIR drop)."},
    [CA_NONE] = {"none", "No CA is being replaced."},
};

/* ---- output ---- */

static void write_authority(struct buf *cell, const Cetcdpb__Authority *authority)
{
    if (cell->size > 0) buf_append_byte(cell, ' ');
    if (authority == NULL)
        buf_append_string(cell, "another CA");
    else
        buf_append_string(cell, ca_rotation_label(authority).text);
}

static void add_row(struct text_table *table, const struct ca_member *member, enum ca_side side)
{
    const Cetcdpb__Trust *trust = member->sides[side];
    text_table_add(table, arena_escape_line(table->arena, member->name));
    text_table_add(table, side_names[side]);
    if (trust->n_authorities == 0)
        buf_append_string(&table->text, trust->has_too_many ? "too many" : "no CA file");
    for (size_t i = 0; i < trust->n_authorities; i++) write_authority(&table->text, trust->authorities[i]);
    for (size_t i = 0; i < trust->n_issuing; i++)
        if (!trust->issuing[i]->is_not_in_file) write_authority(&table->text, trust->issuing[i]);
    text_table_end_cell(table);
    for (size_t i = 0; i < trust->n_signers; i++)
        write_authority(&table->text, ca_rotation_find(trust, trust->signers[i]));
    for (size_t i = 0; i < trust->n_issuing; i++)
        if (trust->issuing[i]->signs_own) write_authority(&table->text, trust->issuing[i]);
    text_table_end_cell(table);
    text_table_printf(table, "%.10s",
                      trust->expiry == 0 ? "" : iso_time_of_seconds(trust->expiry, 0, ISO_UTC).text);
    text_table_add(table, steps[member->needs[side]].name);
}

static void print_authority(struct buf *out, const struct ca_rotation *rotation, const Cetcdpb__Trust *trust,
                            const Cetcdpb__Authority *authority, struct arena *arena)
{
    buf_printf(out, "CA %s is %s", ca_rotation_label(authority).text,
               arena_escape_line(arena, authority->name));
    if (authority->root != 0) {
        buf_append_string(out, ", an issuing CA of");
        write_authority(out, ca_rotation_find(trust, authority->root));
    }
    if (ca_rotation_is_old(rotation, authority))
        buf_append_string(out, " (old); if it is meant to stay, name it in --keep or --to");
    else if (ca_rotation_side_of(rotation, authority) == CA_CLIENT)
        buf_append_string(out, " (only for clients)");
    buf_append_byte(out, '\n');
    if (ca_rotation_is_leaving(authority))
        buf_append_string(
            out,
            "  It has left a CA file, and is trusted there until the members' certificates are replaced.\n");
}

static void print_authorities(struct buf *out, const struct ca_rotation *rotation, struct arena *arena)
{
    Cetcdpb__Trust seen = CETCDPB__TRUST__INIT;
    for (size_t i = 0; i < rotation->count * CA_SIDES; i++) {
        const Cetcdpb__Trust *trust = rotation->members[i / CA_SIDES].sides[i % CA_SIDES];
        const Cetcdpb__Authority *one;
        for (size_t k = 0; (one = ca_rotation_at(trust, k)) != NULL; k++) {
            if (ca_rotation_find(&seen, one->id) != NULL) continue;
            ARRAY_ADD_IN(arena, seen.authorities, seen.n_authorities, (Cetcdpb__Authority *)(uintptr_t)one);
            print_authority(out, rotation, trust, one, arena);
        }
    }
}

static void print_clients(struct buf *out, const char *member, const Cetcdpb__Authority *authority,
                          struct arena *arena)
{
    if (authority == NULL || authority->connections == 0) return;
    buf_printf(out, "Connected to %s with a certificate of %s CA:\n", arena_escape_line(arena, member),
               authority->id == 0 ? "a dropped" : "the old");
    for (size_t i = 0; i < authority->n_clients; i++) {
        struct buf caller = {0};
        summary_write_caller(&caller, authority->clients[i]);
        buf_printf(out, "  %s\n", arena_escape_line(arena, arena_take_text(arena, &caller)));
    }
    if (authority->connections > authority->n_clients)
        buf_printf(out, "  and %" PRIu64 " more\n", authority->connections - authority->n_clients);
}

static void print_text(struct print_target *target, const void *response)
{
    const struct ca_rotation *rotation = response;
    struct arena *arena = ((const struct shell *)target->detail)->arena;
    struct text_table table = TEXT_TABLE("MEMBER", "PORT", "TRUSTS", "SIGNED BY", "EXPIRES", "NEEDS");
    for (size_t i = 0; i < rotation->count * CA_SIDES; i++)
        add_row(&table, &rotation->members[i / CA_SIDES], i % CA_SIDES);
    text_table_print(&table, target,
                     target->style.format == OUTPUT_TABLE ? TEXT_TABLE_BOXED : TEXT_TABLE_ALIGNED);
    buf_append_byte(target->out, '\n');
    print_authorities(target->out, rotation, arena);

    for (size_t i = 0; i < rotation->count; i++) {
        const struct ca_member *member = &rotation->members[i];
        const Cetcdpb__Trust *trust = member->sides[CA_CLIENT];
        print_clients(target->out, member->name, trust->dropped, arena);
        for (size_t k = 0; k < trust->n_authorities; k++)
            if (ca_rotation_is_old(rotation, trust->authorities[k]))
                print_clients(target->out, member->name, trust->authorities[k], arena);
        /* List the clients of old issuing CAs too, unless the loop above has listed them under an old
         * root. */
        for (size_t k = 0; k < trust->n_issuing; k++) {
            const Cetcdpb__Authority *issuing = trust->issuing[k],
                                     *root = ca_rotation_find(trust, issuing->root);
            bool is_listed = root != NULL && ca_rotation_is_old(rotation, root);
            if (!is_listed && ca_rotation_is_old(rotation, issuing))
                print_clients(target->out, member->name, issuing, arena);
        }
    }

    buf_printf(target->out, "Next step: %s", steps[rotation->next].name);
    if (rotation->next >= CA_TRUST && rotation->next <= CA_DROP)
        buf_printf(target->out, ", %zu of %zu done", rotation->done, rotation->count);
    buf_printf(target->out, "\n%s\n", steps[rotation->next].advice);
}

static void print_json(struct print_target *target, const void *response)
{
    const struct ca_rotation *rotation = response;
    struct buf *out = target->out;
    json_open(out, NULL, '{');
    json_add_string(out, "next", steps[rotation->next].name);
    json_add_uint(out, "done", rotation->done);
    json_open(out, "ports", '[');
    for (size_t i = 0; i < rotation->count * CA_SIDES; i++) {
        const struct ca_member *member = &rotation->members[i / CA_SIDES];
        json_open(out, NULL, '{');
        json_add_string(out, "member", member->name);
        json_add_string(out, "port", side_names[i % CA_SIDES]);
        json_add_string(out, "needs", steps[member->needs[i % CA_SIDES]].name);
        json_key(out, "trust");
        print_message_json(target, member->sides[i % CA_SIDES]);
        out->size--; /* remove the newline that print_message_json added */
        json_close(out, '}');
    }
    json_close(out, ']');
    json_close_line(out, '}');
}

static const struct presentation presentation = {
    {[OUTPUT_SIMPLE] = print_text, [OUTPUT_TABLE] = print_text, [OUTPUT_JSON] = print_json}};

/* ---- the command ---- */

static const char upstream_message[] = "it is upstream etcd, which does not report its CAs";

static struct broadcast ask_for_trust(struct shell *shell)
{
    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    request.trust = true;
    const struct broadcast_options options = {.rpc = CLIENT_CLIENT_LIST,
                                              .request = &request.base,
                                              .timeout = shell->command_timeout,
                                              .continues_if_unimplemented = true};
    return broadcast_call(shell->client, &options, shell->arena);
}

struct error *member_check_trust(struct shell *shell, const struct trust *joiner)
{
    const struct broadcast broadcast = ask_for_trust(shell);
    for (size_t i = 0; i < broadcast.count; i++) {
        const Cetcdpb__ClientListResponse *answer = broadcast.responses[i];
        if (answer->peer_trust == NULL || ca_rotation_admits(answer->peer_trust, joiner)) continue;
        const char *name =
            broadcast_member_name(&broadcast, response_header(&answer->base)->member_id, shell->arena);
        return error_new(ERROR_TLS,
                         "%s and the new member would not trust each other; is this an old copy of the "
                         "directory? `etcdctl cert status` shows the cluster's CAs",
                         arena_escape_line(shell->arena, name));
    }
    return NULL;
}

static void record_answers(struct shell *shell, const struct broadcast *broadcast,
                           struct ca_rotation *rotation)
{
    for (size_t i = 0; i < broadcast->failure_count; i++)
        shell_print_error(shell, "Failed to query %s (%s)\n", broadcast->failures[i].endpoint,
                          broadcast_explain(&broadcast->failures[i], upstream_message));

    for (size_t i = 0; broadcast->members != NULL && i < broadcast->members->n_members; i++) {
        uint64_t id = broadcast->members->members[i]->id;
        const char *name = broadcast_member_name(broadcast, id, shell->arena);
        const Cetcdpb__ClientListResponse *answer = NULL;
        for (size_t k = 0; k < broadcast->count; k++)
            if (response_header(broadcast->responses[k])->member_id == id) answer = broadcast->responses[k];

        if (answer != NULL && answer->client_trust != NULL && answer->peer_trust != NULL) {
            ARRAY_ADD_IN(shell->arena, rotation->members, rotation->count,
                         (struct ca_member){.name = name,
                                            .sides = {answer->client_trust, answer->peer_trust}});
        } else {
            rotation->lacks_members = true;
            shell_print_error(shell, "%s: %s\n", arena_escape_line(shell->arena, name),
                              answer == NULL ? "no report" : upstream_message);
        }
    }
}

static int compare_members(const void *a, const void *b)
{
    return strcmp(((const struct ca_member *)a)->name, ((const struct ca_member *)b)->name);
}

static int run_status(struct shell *shell, const struct invocation *line)
{
    enum ca_step expected = CA_TRUST;
    while (expected < CA_STEPS && strcmp(steps[expected].name, flag_string(&line->flags, "next")) != 0)
        expected++;
    if (expected == CA_STEPS)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--next takes trust, reissue, drop or none");
    if (*flag_string(&line->flags, "from") != '\0')
        return shell_fail(shell, SHELL_FAILED, "only running members report their CAs; a file does not");
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;

    const struct broadcast broadcast = ask_for_trust(shell);
    if (broadcast.count == 0)
        return shell_fail(shell, SHELL_FAILED, "%s: %s", broadcast.failures[0].endpoint,
                          broadcast_explain(&broadcast.failures[0], upstream_message));

    struct ca_rotation rotation = {.kept = flag_string(&line->flags, "keep"),
                                   .targets = flag_string(&line->flags, "to")};
    record_answers(shell, &broadcast, &rotation);
    if (rotation.count == 0) return shell_fail(shell, SHELL_FAILED, "no member has reported its CAs");

    qsort(rotation.members, rotation.count, sizeof(*rotation.members), compare_members);
    ca_rotation_judge(&rotation);
    status = shell_show(shell, &presentation, &rotation, shell);
    shell->has_reported = status == SHELL_OK;
    return status == SHELL_OK && rotation.next != expected ? SHELL_FAILED : status;
}

static const struct flag status_flags[] = {
    {"next", 0, FLAG_STRING, "none",
     "exit with 0 only if this is the next safe step: trust, reissue, drop or none",
     "trust reissue drop none"},
    {"keep", 0, FLAG_STRING, "", "names or ids of further CAs that are meant to stay, comma separated", NULL},
    {"to", 0, FLAG_STRING, "", "name or id of the new CA, if it is not the one with the latest start date",
     NULL},
    {0},
};

static const struct command cert_status = {
    .name = "status",
    .topic = TOPIC_ACCESS,
    .usage = "[options]",
    .summary = "Shows the certificates' CAs, and a rotation's next step",
    .examples = "cert status",
    .description = "With authentication, it needs the root role. `etcdutl cert` makes the certificates.",
    .flags = status_flags,
    .run = run_status,
    .properties = COMMAND_ONLY_READS | COMMAND_FINDS_CLUSTER};

static const struct command *const cert_children[] = {&cert_status, NULL};

const struct command command_cert = {
    .name = "cert",
    .topic = TOPIC_ACCESS,
    .usage = "<subcommand>",
    .summary = "Shows the cluster's certificates",
    .children = cert_children,
    .properties = COMMAND_NEEDS_OURS,
};
