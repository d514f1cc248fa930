/* links: interrupts the connections between real members on this machine, without special privileges.
 *
 * A filter that drops everything is attached to the sockets themselves (pidfd_getfd, SO_ATTACH_FILTER). To
 * the members this looks like a broken cable: nothing arrives, but no connection ends, and when the filter is
 * removed, TCP repeats what was lost. While any link is cut, members do not accept new connections from each
 * other, because the sender cannot be identified. Clients are not affected. */
#ifndef TUI_LAB_LIVE_LINKS_H
#define TUI_LAB_LIVE_LINKS_H

#include "tui/lab/live/processes.h"

/* Blocks the traffic between members a and b, in both directions, if cut[a][b] is set, and unblocks all other
 * links. Call this again when connections may have changed. Fails if the system denies access to the members'
 * sockets. */
struct error *links_set(const struct process *processes, size_t count,
                        bool cut[LAB_MEMBERS_MAX][LAB_MEMBERS_MAX]) __attribute__((warn_unused_result));

#endif
