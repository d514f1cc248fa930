#include "rules/rule.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/arena_text.h"
#include "base/array.h"
#include "base/crc32c.h"
#include "base/quantity.h"
#include "base/text.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdlib.h>

#define DIGITS       "0123456789"
#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_." DIGITS
#define TARGETS      "user:NAME, cert:NAME, address:IP[/BITS] or prefix:KEY"

enum { NAME_SIZE_MAX = 64, CLIENT_SIZE_MAX = 128, TEXT_SIZE_MAX = 1024, IPV6_BITS = 128, IPV4_BITS = 32 };

static const struct action {
    const char *name;
    unsigned measures;  /* the measures that this action may limit, as bits */
    const char *limits; /* the flags for those measures, for error messages */
} actions[] = {
    {"unknown", 0, ""},
    [RULE_BLOCK] = {"block", 0, "no limits"},
    [RULE_THROTTLE] = {"throttle", 1 << RULE_REQUESTS | 1 << RULE_BYTES, "--requests or --bytes"},
    [RULE_CAP] = {"cap", 1 << RULE_BYTES | 1 << RULE_KEYS | 1 << RULE_LEASES | 1 << RULE_CONNECTIONS,
                  "--bytes, --keys, --leases or --connections"},
    [RULE_LIMIT_ANSWERS] = {"limit the answers of", 0, ""},
};

const char *rule_action_name(Cetcdpb__Rule__Action action)
{
    return actions[(unsigned)action < ARRAY_COUNT(actions) ? action : 0].name;
}

const char *rule_measure_name(enum rule_measure measure)
{
    static const char *const names[RULE_MEASURES] = {"requests", "bytes", "keys", "leases", "connections"};
    return (unsigned)measure < RULE_MEASURES ? names[measure] : "unknown";
}

/* ---- addresses ---- */

/* An address and a prefix length in bits. IPv4 is mapped into IPv6, as a dual-stack socket does. */
struct network {
    uint8_t bytes[IPV6_BITS / 8];
    unsigned bits;
};

static bool parse_network(struct bytes text, struct network *network)
{
    char host[INET6_ADDRSTRLEN] = "", bits[4] = "";
    bool has_bits = bytes_contains_byte(text, '/');
    struct bytes address = bytes_before(bytes_trim(bytes_split(&text, '/'), "[]"), '%');
    if (address.size >= sizeof(host) || text.size >= sizeof(bits)) return false;
    bytes_copy(host, address);
    bytes_copy(bits, text);

    *network = (struct network){.bytes = {[10] = 0xff, 0xff}};
    bool is_ipv4 = inet_pton(AF_INET, host, &network->bytes[12]) == 1;
    if (!is_ipv4 && inet_pton(AF_INET6, host, network->bytes) != 1) return false;

    uint64_t most = is_ipv4 ? IPV4_BITS : IPV6_BITS, given = most;
    if (has_bits && !text_parse_uint64(bits, 10, &given, NULL)) return false;
    network->bits = (unsigned)(IPV6_BITS - most + given);
    return given <= most;
}

static bool is_socket(const char *address)
{
    return bytes_starts_with(bytes_from_string(address), BYTES_LITERAL("unix:"));
}

static bool matches_address(const char *address, struct bytes host)
{
    struct network network, client;
    if (is_socket(address)) return bytes_equal(bytes_from_string(address), host);
    if (!parse_network(bytes_from_string(address), &network) || !parse_network(host, &client)) return false;

    unsigned whole = network.bits / 8, rest = network.bits % 8;
    if (memcmp(network.bytes, client.bytes, whole) != 0) return false;
    return rest == 0 || (network.bytes[whole] ^ client.bytes[whole]) >> (8 - rest) == 0;
}

/* ---- building a rule ---- */

Cetcdpb__Rule *rule_new(Cetcdpb__Rule__Action action, struct arena *arena)
{
    Cetcdpb__Rule *rule = (void *)message_new(&cetcdpb__rule__descriptor, arena);
    rule->action = action;
    return rule;
}

/* Returns the wildcard with which a prefix ends, or NULL. Our tools print such a mark after a prefix, so
 * users may copy it by mistake. */
static const char *final_wildcard(struct bytes prefix)
{
    static const char *const marks[] = {"*", "...", "…"};
    for (size_t i = 0; i < ARRAY_COUNT(marks); i++)
        if (bytes_ends_with(prefix, bytes_from_string(marks[i]))) return marks[i];
    return NULL;
}

struct error *rule_parse_target(Cetcdpb__Rule *rule, struct bytes word, struct arena *arena)
{
    struct bytes value = word;
    const char *kind = arena_string(arena, bytes_split(&value, ':'));
    char **field = strcmp(kind, "user") == 0      ? &rule->user
                   : strcmp(kind, "cert") == 0    ? &rule->certificate
                   : strcmp(kind, "address") == 0 ? &rule->address
                                                  : NULL;
    bool is_known = field != NULL || strcmp(kind, "prefix") == 0;
    if (!is_known || value.size == 0 || bytes_contains_byte(word, 0))
        return error_new(ERROR_INVALID, "\"%s\" is not a target; write " TARGETS,
                         arena_escape_line(arena, arena_string(arena, word)));
    if (field != NULL ? **field != '\0' : rule->prefix.len > 0)
        return error_new(ERROR_INVALID,
                         "all targets must match, so a rule takes only one %s; make a rule for each", kind);
    const char *wildcard = field == NULL ? final_wildcard(value) : NULL;
    if (wildcard != NULL)
        return error_new(
            ERROR_INVALID,
            "a prefix is not a pattern: it matches all keys that begin with it; leave out the final \"%s\"",
            wildcard);

    if (field != NULL)
        *field = arena_string(arena, value);
    else
        rule->prefix = message_binary(arena_copy(arena, value));
    return NULL;
}

struct error *rule_parse_limit(Cetcdpb__Rule *rule, enum rule_measure measure, const char *text,
                               struct arena *arena)
{
    uint64_t amount;
    struct error *error = NULL;
    if (measure == RULE_BYTES)
        error = quantity_parse_size(text, &amount);
    else if (!text_parse_uint64(text, 10, &amount, NULL))
        error = error_new(ERROR_INVALID, "it is not a whole number such as 100");
    if (error != NULL)
        return error_wrap(error, "--%s: \"%s\"", rule_measure_name(measure), arena_escape_line(arena, text));
    rule_add_amount(&rule->limits, &rule->n_limits, measure, amount, arena);
    return NULL;
}

void rule_add_amount(Cetcdpb__Amount ***amounts, size_t *count, enum rule_measure measure, uint64_t amount,
                     struct arena *arena)
{
    Cetcdpb__Amount *added = (void *)message_new(&cetcdpb__amount__descriptor, arena);
    added->measure = (Cetcdpb__Amount__Measure)measure;
    added->amount = amount;
    ARRAY_ADD_IN(arena, *amounts, *count, added);
}

char *rule_default_name(const Cetcdpb__Rule *rule, struct arena *arena)
{
    struct buf words = {0};
    Cetcdpb__Rule bare = *rule;
    bare.n_limits = bare.larger_than = 0;
    bare.observe = false;
    rule_write(&words, &bare);
    for (enum rule_measure measure = 0; measure < RULE_MEASURES; measure++)
        if (rule_limits(rule, measure)) buf_printf(&words, " %s", rule_measure_name(measure));

    uint32_t hash = crc32c(0, words.data, words.size);
    buf_deinit(&words);
    return arena_printf(arena, "%s-%08" PRIx32, rule_action_name(rule->action), hash);
}

/* ---- validating a rule ---- */

static struct error *check_targets(const Cetcdpb__Rule *rule)
{
    const char *const names[] = {rule->user, rule->certificate, rule->address};
    struct network network;
    if (!rule_names_client(rule) && rule->prefix.len == 0)
        return error_new(ERROR_INVALID, "a rule needs a target: " TARGETS);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strlen(names[i]) > CLIENT_SIZE_MAX)
            return error_new(ERROR_INVALID,
                             "a user, certificate or address may have at most %d bytes; give its first ones",
                             CLIENT_SIZE_MAX);
    if (rule->prefix.len > TEXT_SIZE_MAX || bytes_contains_byte(message_bytes(rule->prefix), 0))
        return error_new(ERROR_INVALID, "a prefix may have at most %d bytes, and no zero byte",
                         TEXT_SIZE_MAX);

    if (*rule->address == '\0' || is_socket(rule->address)) return NULL;
    if (parse_network(bytes_from_string(rule->address), &network)) return NULL;
    return error_new(ERROR_INVALID,
                     "the address must look like 10.0.0.7, 10.0.0.0/8, fd00::/64 or unix:PATH, "
                     "without a port or a host name; `client list` shows the addresses");
}

static struct error *check_limits(const Cetcdpb__Rule *rule)
{
    const struct action *action = &actions[rule->action];
    unsigned left = action->measures;
    if (left != 0 && rule->n_limits == 0)
        return error_new(ERROR_INVALID, "a %s needs %s", action->name, action->limits);

    for (size_t i = 0; i < rule->n_limits; i++) {
        unsigned measure = rule->limits[i]->measure;
        if (measure >= RULE_MEASURES || (left & 1u << measure) == 0)
            return error_new(ERROR_INVALID, "a %s takes %s", action->name, action->limits);
        left &= ~(1u << measure);
        if (rule->limits[i]->amount >= RULE_UNLIMITED)
            return error_new(ERROR_INVALID, "--%s is too large; leave it out", rule_measure_name(measure));
        if (rule->limits[i]->amount == 0 && rule->action == RULE_THROTTLE)
            return error_new(ERROR_INVALID, "a throttle of 0 lets nothing pass; use `rule block` for that");
        if (rule->prefix.len > 0 && (measure == RULE_LEASES || measure == RULE_CONNECTIONS))
            return error_new(ERROR_INVALID, "%s have no prefix; cap them by user, cert or address alone",
                             rule_measure_name(measure));
    }
    return NULL;
}

static struct error *check_scope(const Cetcdpb__Rule *rule)
{
    const struct api_method *method = api_method_named(bytes_from_string(rule->method));
    if (*rule->method != '\0' && method == NULL)
        return error_new(ERROR_INVALID,
                         "--method takes a name as `client get` shows it, such as Range, Put, Txn or Watch");
    if (rule->larger_than > 0 && (rule->n_limits != 1 || !rule_limits(rule, RULE_BYTES)))
        return error_new(ERROR_INVALID, "--larger-than needs --bytes, and no other limit");

    bool caps_writes = rule->action == RULE_CAP && !rule_limits(rule, RULE_CONNECTIONS) &&
                       !rule_limits(rule, RULE_LEASES) && api_method_has(method, API_ADDS_KEYS);
    if (method != NULL && rule->action != RULE_THROTTLE && !caps_writes)
        return error_new(ERROR_INVALID,
                         "--method is for a throttle, or with Put or Txn for a cap of keys or bytes");
    return NULL;
}

struct error *rule_check(const Cetcdpb__Rule *rule)
{
    size_t size = strspn(rule->name, NAME_LETTERS);
    bool is_word = size > 0 && rule->name[size] == '\0' && rule->name[0] != '-';
    if (rule->action < RULE_BLOCK || rule->action > RULE_CAP || rule->built_in)
        return error_new(ERROR_INVALID, "a rule must block, throttle or cap");
    if (!is_word || size > NAME_SIZE_MAX)
        return error_new(
            ERROR_INVALID,
            "a rule's name has 1 to %d letters, digits, dots, dashes or underscores, and no dash in front",
            NAME_SIZE_MAX);
    if (strlen(rule->reason) > TEXT_SIZE_MAX || !text_is_utf8(bytes_from_string(rule->reason)))
        return error_new(ERROR_INVALID, "the reason must be at most %d bytes of UTF-8", TEXT_SIZE_MAX);
    if (rule->writes && rule->action != RULE_BLOCK)
        return error_new(ERROR_INVALID, "only a block takes --writes");
    TRY(check_targets(rule));
    TRY(check_scope(rule));
    return check_limits(rule);
}

/* ---- printing and matching a rule ---- */

int64_t rule_find_amount(Cetcdpb__Amount *const *amounts, size_t count, enum rule_measure measure,
                         int64_t otherwise)
{
    for (size_t i = 0; i < count; i++)
        if ((unsigned)amounts[i]->measure == measure)
            return amounts[i]->amount < RULE_UNLIMITED ? (int64_t)amounts[i]->amount : RULE_UNLIMITED;
    return otherwise;
}

static void write_target(struct buf *out, const char *kind, struct bytes value)
{
    struct buf word = {0};
    if (value.size == 0) return;
    buf_append_string(&word, kind);
    buf_append_bytes(&word, value);
    buf_append_byte(out, ' ');
    shell_word_append(out, buf_string(&word));
    buf_deinit(&word);
}

static void write_limit(struct buf *out, enum rule_measure measure, uint64_t amount)
{
    buf_printf(out, " --%s=", rule_measure_name(measure));
    if (measure == RULE_BYTES)
        quantity_write_size(out, amount);
    else
        buf_printf(out, "%" PRIu64, amount);
}

void rule_write(struct buf *out, const Cetcdpb__Rule *rule)
{
    buf_printf(out, "%s%s", rule_action_name(rule->action), rule->built_in ? " each client" : "");
    write_target(out, "user:", bytes_from_string(rule->user));
    write_target(out, "cert:", bytes_from_string(rule->certificate));
    write_target(out, "address:", bytes_from_string(rule->address));
    write_target(out, "prefix:", message_bytes(rule->prefix));
    for (size_t i = 0; i < rule->n_limits; i++)
        write_limit(out, (enum rule_measure)rule->limits[i]->measure, rule->limits[i]->amount);
    write_target(out, "--method=", bytes_from_string(rule->method));
    if (rule->larger_than > 0) {
        buf_append_string(out, " --larger-than=");
        quantity_write_size(out, rule->larger_than);
    }
    if (rule->writes) buf_append_string(out, " --writes");
    if (rule->observe) buf_append_string(out, " --observe");
}

const char *rule_text(const Cetcdpb__Rule *rule, struct arena *arena)
{
    struct buf text = {0};
    rule_write(&text, rule);
    return arena_take_text(arena, &text);
}

bool rule_names_client(const Cetcdpb__Rule *rule)
{
    return *rule->user != '\0' || *rule->certificate != '\0' || *rule->address != '\0';
}

static bool matches_name(const char *wanted, struct bytes name)
{
    return *wanted == '\0' || bytes_equal(bytes_from_string(wanted), name);
}

bool rule_matches_client(const Cetcdpb__Rule *rule, const struct rule_client *client)
{
    if (!matches_name(rule->user, client->user) || !matches_name(rule->certificate, client->certificate))
        return false;
    return *rule->address == '\0' || matches_address(rule->address, client->host);
}

bool rule_matches_method(const Cetcdpb__Rule *rule, const struct api_method *method)
{
    if (*rule->method == '\0') return true;
    if (method == NULL) return false;
    return strcmp(rule->method, method->name) == 0 ||
           strcmp(rule->method, api_method_unstreamed(method)->name) == 0;
}

bool rule_matches_range(const Cetcdpb__Rule *rule, struct bytes key, struct bytes range_end)
{
    struct bytes prefix = message_bytes(rule->prefix);
    return bytes_starts_with(key, prefix) || key_in_range(prefix, key, range_end);
}
