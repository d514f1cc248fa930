/* fatal_signals: a member that a crash, a lack of memory or a signal such as SIGHUP ends tells the other members and
 * its next run first (vitals_fail). It then ends by that signal, as it would have, so a core dump shows the fault.
 *
 * The control loop does the telling, since a handler can do next to nothing. If that loop is the one that has crashed,
 * or hangs, the member ends without a word within a second.
 */
#ifndef SERVER_FATAL_SIGNALS_H
#define SERVER_FATAL_SIGNALS_H

struct server;

/* Both on the control loop. Signals that are ignored or have a handler, as a sanitizer's, are left alone. */
void fatal_signals_catch(struct server *server);
void fatal_signals_release(void);

#endif
