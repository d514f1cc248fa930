#include "rules/consent.h"

enum consent consent_to_call(struct consent_call call)
{
    if (call.is_current) return CONSENT_FINAL;
    return call.has_authentication || call.has_certificate ? CONSENT_PROVISIONAL : CONSENT_REFUSED;
}

enum consent_verdict consent_to_news(struct consent_news news)
{
    size_t quorum = news.voters / 2 + 1;
    if (!news.is_current) return CONSENT_WAIT;
    if (!news.has_authentication || news.is_sender_in_step) return CONSENT_TAKE;

    /* While no quorum exists without the unchecked members, their copy is the cluster's: they take each other's changes
     * anyway, and a member that joins them or was away has no other source. */
    if (news.voters < quorum + news.unchecked_voters) return CONSENT_TAKE;
    return news.checking_voters >= quorum ? CONSENT_OVERRULE : CONSENT_WAIT;
}
