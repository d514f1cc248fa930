/* early_probe: how a diagnosis gets an answer from a member that waits for a quorum.
 *
 * Such a member answers no client, not even with a TLS handshake, so that clients and load balancers turn to the
 * others. It makes an exception for a connection whose first bytes contain EARLY_WORD: in a header of a plain HTTP/1
 * request, or among the protocols that a TLS handshake offers. Other servers ignore it in both places.
 */
#ifndef NET_EARLY_PROBE_H
#define NET_EARLY_PROBE_H

#define EARLY_WORD "cetcd-early"
/* The Accept header of an early probe, and the content type of the response: a cetcdpb.Waiting, with status
 * 503. */
#define EARLY_TYPE "application/" EARLY_WORD

#endif
