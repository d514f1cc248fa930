/* early_probe: how `diagnose`, `rule` and `config` get an answer from a member that waits for a quorum.
 *
 * Such a member answers no client, not even with a TLS handshake, so that clients and load balancers turn to the
 * others. It makes an exception for a connection whose first bytes contain EARLY_WORD: in a header of a plain HTTP/1
 * request, in the settings of HTTP/2, or among the protocols that a TLS handshake offers. Other servers ignore it.
 */
#ifndef NET_EARLY_PROBE_H
#define NET_EARLY_PROBE_H

#define EARLY_WORD "cetcd-early"
/* Two unassigned HTTP/2 settings, as {id, value}, whose bytes spell EARLY_WORD. */
#define EARLY_SETTINGS                                                                                       \
    {0x6365, 0x7463642d},                                                                                    \
    {                                                                                                        \
        0x6561, 0x726c7900                                                                                   \
    }
/* The Accept header of an early probe, and the content type of the response: a cetcdpb.Waiting, with status
 * 503. */
#define EARLY_TYPE "application/" EARLY_WORD

#endif
