/* url_host: converts the host part of a URL to the form that getaddrinfo accepts. */
#ifndef BASE_URL_HOST_H
#define BASE_URL_HOST_H

#include "base/bytes.h"

/* Returns a copy of a host or "host:port" in which the "%25" before an IPv6 zone is decoded to "%". A bare
 * "%" is accepted too. */
char *url_host_unescape(struct bytes host) __attribute__((returns_nonnull, warn_unused_result));

#endif
