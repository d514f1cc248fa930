/* Rules about the connections between our members and their clients. */
#include "triage/rules.h"

#include <inttypes.h>
#include <string.h>

enum { CURRENT_MS = 8000, LOST_LEAST = 5, LOST_PERCENT = 3, SLOW_LEAST = 10 };

static bool is_lossy(const Cetcdpb__ClientLink *link)
{
    return link->packets_lost >= LOST_LEAST &&
           100.0 * link->packets_lost >= (double)LOST_PERCENT * link->packets;
}

static bool is_bad(const Cetcdpb__ClientLink *link)
{
    if (link->is_heard) return true;
    return link->age <= CURRENT_MS &&
           (is_lossy(link) || (link->packets_slow >= SLOW_LEAST && link->packets_slow > link->packets / 2));
}

static void show_link(struct model_finding *finding, const struct model_member *member,
                      const Cetcdpb__ClientLink *link)
{
    if (link->is_stuck)
        triage_show(finding, "%s acknowledges nothing on a connection to %s%s", link->host, LABEL(member),
                    link->is_heard ? ", though its own packets arrive" : "");
    else if (is_lossy(link))
        triage_show(finding,
                    "%s and %s: %" PRIu32 " of the last %" PRIu32 " packets were lost or out of order",
                    LABEL(member), link->host, link->packets_lost, link->packets);
    else
        triage_show(finding, "%s and %s: a round trip takes %s", LABEL(member), link->host,
                    units_seconds(link->round_trip_us / 1e6).text);
}

static bool is_stuck(const Cetcdpb__ClientLink *link)
{
    return link->is_stuck;
}

static const struct words {
    const char *what, *candidates;
} of_gone = {"nothing passes any more", "their host is gone, or a firewall, NAT or route has cut them off"},
  of_one_way = {"answers are lost", "a missing route or a firewall on the way back, MTUs that differ"},
  of_lossy = {"packets are lost",
              "a congested or faulty link, a firewall that drops some packets, MTUs that differ"},
  of_slow = {"the network is slow", "a congested or throttled link, clients that are far away"};

/* One finding has all such links, since a fault near the clients shows at every member. Returns whether there are any. */
static bool report_links(struct triage *triage, bool (*counts)(const Cetcdpb__ClientLink *link),
                         enum model_severity severity)
{
    const struct model *model = triage->model;
    struct model_finding *finding = NULL;
    const Cetcdpb__ClientLink *first = NULL;
    struct triage_names names = {.count = 0};
    bool has_other_hosts = false;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        const Cetcdpb__Report *report = triage_is_explained(triage, i) ? NULL : member->report;
        size_t count = 0;
        for (size_t k = 0; report != NULL && k < report->n_client_links; k++) {
            const Cetcdpb__ClientLink *link = report->client_links[k];
            if (!counts(link)) continue;
            if (first == NULL) {
                first = link;
                finding = triage_add(triage, severity, 0, "%s", "");
            }
            if (count++ == 0) triage_name(&names, member);
            finding->member = names.count == 1 ? member->serial : 0;
            has_other_hosts |= strcmp(link->host, first->host) != 0;
            show_link(finding, member, link);
        }
    }
    if (first == NULL) return false;
    const struct words *words = !is_bad(first)    ? &of_gone
                                : first->is_heard ? &of_one_way
                                : is_lossy(first) ? &of_lossy
                                                  : &of_slow;
    finding->can_explain = is_bad(first);
    SAY(finding, text, "%s between %s and clients at %s%s", words->what, names.text, first->host,
        has_other_hosts ? " and elsewhere" : "");
    triage_say_error(finding, "", words->candidates);
    SAY(finding, advice,
        "on the member's host, run ip route get, ping -c 100 and mtr with that address, and look for errors "
        "in ip -s link. If only ping -M do -s 1472 fails, the MTUs differ");
    triage_command(triage, finding, "client list");
    SAY(finding, check, "this finding disappears");
    return true;
}

void rule_client_link(struct triage *triage)
{
    if (!report_links(triage, is_bad, MODEL_WARNING)) report_links(triage, is_stuck, MODEL_NOTE);
}
