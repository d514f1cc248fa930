/* Gathers facts on the dates of the certificates that members use. */
#include "tools/triage/facts/gather_internal.h"

static const char *time_left(const struct gathering *on, double left)
{
    if (left < 0) return TEXT("expired %s ago", gather_age(on, -left));
    if (left < 2 * DAY_SECONDS) return TEXT("expires in %s", gather_age(on, left));
    return TEXT("expires in %.0f days", floor(left / DAY_SECONDS));
}

/* Returns the seconds until the certificate of a bad sign expires; NAN if its end is not what makes it bad. */
static double left_if_bad(const struct gathering *on, enum vital_kind kind)
{
    const struct vital *vital = &on->member->vitals[kind];
    /* The survey of this host reports its files with their own findings. */
    if (vital->source == VITAL_FROM_HOST) return NAN;
    return vital->state == VITAL_BAD && vital->valid_in == 0 ? vital->low : NAN;
}

void gather_certificates(const struct gathering *on)
{
    double client = left_if_bad(on, VITAL_CLIENT_CERTIFICATE), peer = left_if_bad(on, VITAL_PEER_CERTIFICATE);
    if (peer < 0 && on->model->member_count > 1) ADD_FACT(on, PEER_CERT_EXPIRED, .value = -peer);
    double wait = on->member->vitals[VITAL_PEER_CERTIFICATE].valid_in;
    if (wait > 0 && on->model->member_count > 1) ADD_FACT(on, PEER_CERT_EARLY, .value = wait);

    /* The metrics of cetcd name the file that ends first, which may also be that of a CA. */
    double days = on->now != NULL && on->member->is_up ? on->now->file_days : NAN;
    bool is_shown_to_clients = client < (days + 2) * DAY_SECONDS;
    if (days < VALIDITY_OVERDUE_DAYS && !is_shown_to_clients) {
        const char *file = on->now->expiring_file;
        ADD_FACT(on, CERTIFICATE_ENDS,
                 .text = days < 0
                             ? TEXT("has expired: %s", file)
                             : TEXT("expires within %.0f day%s: %s", days + 1, days > 0 ? "s" : "", file));
        return;
    }

    bool is_of_peer_port = peer < client || isnan(client);
    enum vital_kind kind = is_of_peer_port ? VITAL_PEER_CERTIFICATE : VITAL_CLIENT_CERTIFICATE;
    double left = is_of_peer_port ? peer : client;
    if (isnan(left)) return;
    ADD_FACT(on, CERTIFICATE_ENDS, .degree = on->member->vitals[kind].is_urgent,
             .text = TEXT("%s%s", time_left(on, left), is_of_peer_port ? ", at its peer port" : ""));
}
