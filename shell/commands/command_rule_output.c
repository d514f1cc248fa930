#include "shell/commands/command_rule.h"

#include "accounting/summary.h"
#include "api/message.h"
#include "api/response.h"
#include "base/arena_text.h"
#include "base/array.h"
#include "base/duration.h"
#include "base/number.h"
#include "base/text.h"
#include "shell/commands/client_tables.h"
#include "shell/present/text_table.h"

#include <inttypes.h>

#include "usage.pb-c.h"

enum { CLIENTS_ASKED = 1000, CLIENTS_SHOWN = 10, REQUEST_KINDS_LISTED = 4, CLIENT_QUERIES_MAX = 50 };

const char *rule_member_name(const struct broadcast *members, size_t member)
{
    uint64_t id = response_header(members->responses[member])->member_id;
    return arena_escape_line(members->arena, broadcast_member_name(members, id, members->arena));
}

const Cetcdpb__RuleStatus *rule_find_status(const Cetcdpb__RulesResponse *response, const char *name)
{
    for (size_t i = response->n_rules; i-- > 0;)
        if (response->rules[i]->rule != NULL && strcmp(response->rules[i]->rule->name, name) == 0)
            return response->rules[i];
    return NULL;
}

bool rule_is_same(const Cetcdpb__Rule *one, const Cetcdpb__Rule *other)
{
    struct blob *a = message_blob(&one->base), *b = message_blob(&other->base);
    bool is_same = bytes_equal(blob_bytes(a), blob_bytes(b));
    blob_unref(a);
    blob_unref(b);
    return is_same;
}

bool rule_prints_text(const struct shell *shell)
{
    return shell->style.format != OUTPUT_JSON && shell->style.format != OUTPUT_PROTOBUF;
}

static void write_amount(struct buf *out, enum rule_measure measure, uint64_t amount)
{
    const char *plural = rule_measure_name(measure);
    if (measure == RULE_BYTES)
        text_humanize_bytes(out, amount);
    else
        buf_printf(out, "%" PRIu64 " %.*s", amount, (int)strlen(plural) - (amount == 1), plural);
}

/* ---- rule list ---- */

/* Combines the members' statuses of the rule in `first`. Adds up the counts of the members that have an
 * identical rule, and lists the other members in missing_at. */
static Cetcdpb__RuleStatus *sum_up(const struct broadcast *members, const Cetcdpb__RuleStatus *first)
{
    Cetcdpb__RuleStatus *sum = (void *)message_copy(&first->base, members->arena);
    sum->refused = sum->delayed = sum->n_missing_at = 0;
    for (size_t i = 0; i < members->count; i++) {
        const Cetcdpb__RuleStatus *status = rule_find_status(members->responses[i], sum->rule->name);
        if (status == NULL || !rule_is_same(status->rule, sum->rule)) {
            ARRAY_ADD_IN(members->arena, sum->missing_at, sum->n_missing_at,
                         arena_strdup(members->arena, rule_member_name(members, i)));
            continue;
        }
        sum->refused += status->refused;
        sum->refuses |= status->refuses;
        sum->delayed += status->delayed;
        for (size_t k = 0; k < sum->n_used && k < status->n_used; k++)
            if (status->used[k]->amount > sum->used[k]->amount) sum->used[k] = status->used[k];
    }
    for (size_t i = 0; i < members->failure_count; i++)
        if (members->failures[i].code == GRPC_UNIMPLEMENTED)
            ARRAY_ADD_IN(members->arena, sum->missing_at, sum->n_missing_at,
                         arena_escape_line(members->arena, members->failures[i].endpoint));
    return sum;
}

static void end_cell(struct text_table *table)
{
    if (table->text.size == 0) buf_append_byte(&table->text, '-');
    text_table_end_cell(table);
}

static void add_row(struct text_table *table, const Cetcdpb__RuleStatus *status)
{
    text_table_add(table, arena_escape_line(table->arena, status->rule->name));
    rule_write(&table->text, status->rule);
    end_cell(table);
    for (size_t i = 0; i < status->n_used; i++) {
        if (i > 0) buf_append_string(&table->text, ", ");
        write_amount(&table->text, (enum rule_measure)status->used[i]->measure, status->used[i]->amount);
    }
    end_cell(table);
    text_table_printf(table, "%" PRIu64, status->delayed);
    text_table_printf(table, "%" PRIu64, status->refused);

    int64_t seconds = min_int64((int64_t)((status->milliseconds_left + 999) / 1000), INT64_MAX / SECOND);
    if (seconds > 0) text_go_duration(&table->text, seconds * SECOND);
    end_cell(table);
    for (size_t i = 0; i < status->n_missing_at; i++)
        buf_printf(&table->text, "%s%s", i > 0 ? ", " : "", status->missing_at[i]);
    end_cell(table);
    escape_line(&table->text,
                bytes_from_string(status->rule->built_in ? "the member's flag" : status->rule->reason));
    end_cell(table);
}

static void print_rules(struct print_target *target, const void *response)
{
    const Cetcdpb__RulesResponse *list = response;
    struct text_table table =
        TEXT_TABLE("NAME", "RULE", "USED", ">DELAYED", ">REFUSED", "ENDS IN", "MISSING AT", "REASON");
    for (size_t i = 0; i < list->n_rules; i++) add_row(&table, list->rules[i]);
    text_table_print(&table, target,
                     target->style.format == OUTPUT_TABLE ? TEXT_TABLE_BOXED : TEXT_TABLE_ALIGNED);
}

static bool is_listed(const Cetcdpb__RulesResponse *list, const Cetcdpb__Rule *rule)
{
    for (size_t i = 0; i < list->n_rules; i++)
        if (rule_is_same(list->rules[i]->rule, rule)) return true;
    return false;
}

int rule_show_list(struct shell *shell, const struct broadcast *members, const char *name)
{
    static const struct presentation presentation = {
        .by_format = {[OUTPUT_SIMPLE] = print_rules,
                      [OUTPUT_TABLE] = print_rules,
                      [OUTPUT_JSON] = print_message_json,
                      [OUTPUT_PROTOBUF] = print_message_protobuf}};
    Cetcdpb__RulesResponse list = CETCDPB__RULES_RESPONSE__INIT;
    for (size_t i = 0; i < members->count; i++) {
        const Cetcdpb__RulesResponse *response = members->responses[i];
        for (size_t k = 0; k < response->n_rules; k++) {
            const Cetcdpb__Rule *rule = response->rules[k]->rule;
            if (rule == NULL || is_listed(&list, rule)) continue;
            if (name == NULL || strcmp(rule->name, name) == 0)
                ARRAY_ADD_IN(shell->arena, list.rules, list.n_rules, sum_up(members, response->rules[k]));
        }
    }
    return shell_show(shell, &presentation, &list, NULL);
}

/* ---- previewing which clients a rule would affect ---- */

/* Undoes the Go-style escaping that members apply to the texts in a client list. */
static struct bytes unescape(const char *text, struct arena *arena)
{
    struct buf plain = {0};
    text_go_unquote(bytes_from_string(arena_printf(arena, "\"%s\"", text)), &plain);
    return arena_take_bytes(arena, &plain);
}

enum hit { HIT_NO, HIT_PERHAPS, HIT_YES };

/* Whether the client's requests use keys with `prefix`. Members record only the first levels of a key, so for
 * a longer prefix the answer can be HIT_PERHAPS. */
static enum hit uses_prefix(const Cetcdpb__Client *client, struct bytes prefix, struct arena *arena)
{
    enum hit hit = HIT_NO;
    for (size_t i = 0; i < client->n_requests; i++) {
        const Cetcdpb__RequestKind *kind = client->requests[i];
        struct bytes known = unescape(kind->prefix, arena);
        if (!kind->has_keys) continue;
        if (bytes_starts_with(known, prefix)) return HIT_YES;
        if (!kind->exact_key && bytes_starts_with(prefix, known)) hit = HIT_PERHAPS;
    }
    return hit;
}

struct preview {
    struct shell *shell;
    const struct broadcast *members;
    size_t client_queries; /* how many clients have been queried individually, by id */
    bool is_partial;       /* the rule may affect more clients than were found */
};

static Cetcdpb__ClientListResponse *list_clients(struct preview *preview, const char *id)
{
    struct shell *shell = preview->shell;
    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    Cetcdpb__ClientListResponse **lists = NULL, *list;
    size_t count = 0;
    request.limit = CLIENTS_ASKED;
    request.id = arena_strdup(shell->arena, id);
    for (size_t i = 0; i < preview->members->count; i++) {
        struct client_error *error = shell_call(shell, CLIENT_CLIENT_LIST, &request.base, SHELL_BOUNDED,
                                                preview->members->endpoints[i], &list);
        if (error == NULL) ARRAY_ADD_IN(shell->arena, lists, count, list);
        preview->is_partial |= error != NULL || (*id == '\0' && list->clients_left_out > 0);
        /* stop querying single clients, so that many timeouts do not delay the rule */
        if (error != NULL) preview->client_queries = CLIENT_QUERIES_MAX;
        client_error_free(error);
    }
    return summary_of_clients(lists, count, shell->arena);
}

static enum hit rule_affects_client(struct preview *preview, const Cetcdpb__Rule *rule,
                                    const Cetcdpb__Client *client)
{
    struct arena *arena = preview->shell->arena;
    const Cetcdpb__Caller *caller = client->caller;
    const struct rule_client names = {unescape(caller->user, arena), unescape(caller->certificate, arena),
                                      unescape(caller->address, arena)};
    struct bytes prefix = message_bytes(rule->prefix);
    if (!rule_matches_client(rule, &names)) return HIT_NO;
    enum hit hit = prefix.size == 0 ? HIT_YES : uses_prefix(client, prefix, arena);
    if (hit == HIT_YES || client->n_requests < REQUEST_KINDS_LISTED) return hit;

    /* The overall list has only the client's heaviest kinds of request, so query this client for all of
     * them. */
    if (preview->client_queries++ >= CLIENT_QUERIES_MAX) {
        preview->is_partial = true;
        return hit;
    }
    const Cetcdpb__ClientListResponse *detail = list_clients(preview, client->id);
    return detail->n_clients > 0 ? uses_prefix(detail->clients[0], prefix, arena) : hit;
}

static void write_prefix_usage(struct buf *out, const struct preview *preview, const Cetcdpb__Rule *rule)
{
    Cetcdpb__UsageRequest request = CETCDPB__USAGE_REQUEST__INIT;
    const Cetcdpb__UsageResponse *usage;
    request.prefix = rule->prefix;
    request.depth = 1;
    request.serializable = true;
    struct client_error *error = shell_call(preview->shell, CLIENT_USAGE, &request.base, SHELL_BOUNDED,
                                            preview->members->endpoints[0], &usage);
    if (error == NULL && usage->total != NULL) {
        buf_append_string(out, "; the prefix holds ");
        write_amount(out, RULE_BYTES, usage->total->bytes);
        buf_append_string(out, " in ");
        write_amount(out, RULE_KEYS, usage->total->keys);
    }
    client_error_free(error);
}

/* Whether authentication seems to be off, because no connected client has a user. With authentication, at
 * least this command's own connection has one. AuthStatus is not used, because it needs a quorum. */
static bool lacks_authentication(const Cetcdpb__ClientListResponse *list)
{
    for (size_t i = 0; i < list->n_clients; i++)
        if (list->clients[i]->connection_count > 0 && *list->clients[i]->caller->user != '\0') return false;
    return list->n_clients > 0;
}

static int show_hit(const struct preview *preview, Cetcdpb__ClientListResponse *hit, bool is_dry)
{
    if (!is_dry && hit->n_clients > CLIENTS_SHOWN) hit->n_clients = CLIENTS_SHOWN;
    return hit->n_clients == 0 ? SHELL_OK
                               : shell_show(preview->shell, &present_clients_briefly, hit, preview->members);
}

int rule_preview(struct shell *shell, const struct broadcast *members, const Cetcdpb__Rule *rule, bool is_dry,
                 const char **summary)
{
    struct preview preview = {.shell = shell, .members = members, .is_partial = members->failure_count > 0};
    const Cetcdpb__ClientListResponse *all = list_clients(&preview, "");
    Cetcdpb__ClientListResponse hit = CETCDPB__CLIENT_LIST_RESPONSE__INIT;
    hit.load = all->load;
    Cetcdpb__ClientListResponse unsure = hit;
    for (size_t i = 0; i < all->n_clients; i++) {
        enum hit found = rule_affects_client(&preview, rule, all->clients[i]);
        Cetcdpb__ClientListResponse *list = found == HIT_YES ? &hit : &unsure;
        if (found != HIT_NO) ARRAY_ADD_IN(shell->arena, list->clients, list->n_clients, all->clients[i]);
    }
    hit.clients_left_out = unsure.n_clients;
    if (*rule->user != '\0' && lacks_authentication(all))
        shell_print_error(
            shell,
            "Warning: authentication is off, so a rule for a user matches nobody; use address: or cert:\n");

    struct buf text = {0};
    rule_write(&text, rule);
    buf_printf(&text, " matches %zu of %zu recent clients%s", hit.n_clients, all->n_clients,
               preview.is_partial || unsure.n_clients > 0 ? ", and perhaps others" : "");
    if (rule->prefix.len > 0) write_prefix_usage(&text, &preview, rule);
    *summary = arena_take_text(shell->arena, &text);
    if (!rule_prints_text(shell))
        return is_dry ? shell_show(shell, &present_clients, &hit, members) : SHELL_OK;

    bool asks = !is_dry && !rule->observe && shell->streams.confirm != NULL;
    if (!asks) shell_print(shell, "%s\n", *summary);
    int status = show_hit(&preview, &hit, is_dry);
    if (status != SHELL_OK || unsure.n_clients == 0) return status;
    shell_print(shell,
                "These may or may not use the prefix; only the first levels of their keys are known:\n");
    return show_hit(&preview, &unsure, is_dry);
}
