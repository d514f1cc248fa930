#include "rules/consent.h"

enum consent consent_to_call(struct consent_call call)
{
    if (call.is_current) return CONSENT_FINAL;
    return call.has_authentication || call.has_certificate ? CONSENT_PROVISIONAL : CONSENT_REFUSED;
}
