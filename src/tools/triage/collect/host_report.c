#include "tools/triage/collect/host_report.h"

#include "api/message.h"
#include "base/escape.h"
#include "base/text.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define LAST_SECOND INT64_C(253402300799) /* the end of the year 9999 */

enum { TYPE, ROLE, STATE, NEEDED, POSITION, BEGINS, ENDS, PATH, FIELDS };

static const char *const roles[CERTIFICATE_ROLES] = {"ca", "server", "peer", "api-server", "client"};
static const char *const states[CERTIFICATE_STATES] = {"ok",         "not-checked",   "unreadable",
                                                       "ends-soon",  "not-yet-valid", "expired",
                                                       "wrong-key",  "wrong-issuer",  "wrong-use",
                                                       "wrong-name", "damaged",       "missing"};

const char *certificate_role_name(enum certificate_role role)
{
    return roles[role];
}

const char *certificate_state_name(enum certificate_state state)
{
    return states[state];
}

static void end_line(struct buf *out, const char *last_field)
{
    escape_line(out, bytes_from_string(last_field));
    buf_append_byte(out, '\n');
}

void host_report_write_member(struct buf *out, uint64_t serial)
{
    buf_printf(out, "member\t%" PRIu64 "\n", serial);
}

void host_report_write_duplicate(struct buf *out, uint64_t serial)
{
    buf_printf(out, "duplicate\t%" PRIu64 "\n", serial);
}

void host_report_write_certificate(struct buf *out, const struct model_certificate *certificate)
{
    buf_printf(out, "certificate\t%s\t%s\t%d\t%u\t%" PRId64 "\t%" PRId64 "\t", roles[certificate->role],
               states[certificate->state], certificate->is_needed, certificate->position, certificate->begins,
               certificate->ends);
    end_line(out, certificate->path);
}

void host_report_write_endpoint(struct buf *out, const char *url)
{
    buf_append_string(out, "endpoint\t");
    end_line(out, url);
}

void host_report_write_log(struct buf *out, int64_t wall, const Cetcdpb__Report *report)
{
    struct buf packed = {0};
    message_pack(&packed, &report->base);
    buf_printf(out, "log\t%" PRId64 "\t", wall);
    text_base64(out, buf_bytes(&packed));
    buf_append_byte(out, '\n');
    buf_deinit(&packed);
}

static void read_log(struct host_report_member *member, const char *const fields[FIELDS], struct arena *arena)
{
    struct buf packed = {0};
    member->log_read = strtoll(fields[1], NULL, 10);
    if (text_parse_base64(bytes_from_string(fields[2]), &packed))
        member->log =
            (Cetcdpb__Report *)message_unpack(&cetcdpb__report__descriptor, buf_bytes(&packed), arena, NULL);
    buf_deinit(&packed);
}

static unsigned index_of(const char *const *names, unsigned count, const char *name)
{
    unsigned at = 0;
    while (at < count && strcmp(names[at], name) != 0) at++;
    return at;
}

static int64_t time_of(const char *text)
{
    int64_t seconds = strtoll(text, NULL, 10);
    return seconds < 0 || seconds > LAST_SECOND ? 0 : seconds;
}

static void read_certificate(struct model_host *host, uint64_t member, const char *const fields[FIELDS])
{
    const struct model_certificate row = {.member = member,
                                          .role = index_of(roles, CERTIFICATE_ROLES, fields[ROLE]),
                                          .state = index_of(states, CERTIFICATE_STATES, fields[STATE]),
                                          .is_needed = fields[NEEDED][0] == '1',
                                          .position = (unsigned)strtoul(fields[POSITION], NULL, 10),
                                          .begins = time_of(fields[BEGINS]),
                                          .ends = time_of(fields[ENDS]),
                                          .path = fields[PATH]};
    if (row.role < CERTIFICATE_ROLES && row.state < CERTIFICATE_STATES &&
        host->certificate_count < HOST_REPORT_CERTIFICATES_MAX)
        host->certificates[host->certificate_count++] = row;
}

struct model_host *host_report_read(const char *text)
{
    struct arena *arena = arena_new();
    struct model_host *host = arena_zalloc(arena, sizeof(*host));
    struct host_report_member *member = NULL;
    host->arena = arena;

    for (const char *at = arena_strdup(arena, text), *next; *at != 0; at = next) {
        size_t size = strcspn(at, "\n");
        char *line = arena_string(arena, bytes_of(at, size));
        const char *fields[FIELDS];
        for (size_t i = 0; i < FIELDS; i++) fields[i] = line == NULL ? "" : strsep(&line, "\t");
        next = at + size + (at[size] != 0);

        if (strcmp(fields[TYPE], "member") == 0 && host->member_count < MODEL_MEMBERS_MAX) {
            member = &host->members[host->member_count++];
            *member = (struct host_report_member){.serial = strtoull(fields[1], NULL, 10),
                                                  .lines = bytes_of(at, 0)};
        }
        if (member == NULL) continue;

        member->lines.size += (size_t)(next - at);
        if (strcmp(fields[TYPE], "certificate") == 0) read_certificate(host, member->serial, fields);
        if (strcmp(fields[TYPE], "duplicate") == 0) member->duplicate = strtoull(fields[1], NULL, 10);
        if (strcmp(fields[TYPE], "log") == 0) read_log(member, fields, arena);
        if (strcmp(fields[TYPE], "endpoint") == 0 && host->endpoint_count < MODEL_MEMBERS_MAX)
            host->endpoints[host->endpoint_count++] = fields[1];
    }
    return host;
}

void host_report_free(struct model_host *host)
{
    if (host != NULL) arena_free(host->arena);
}
