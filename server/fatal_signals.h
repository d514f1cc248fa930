/* fatal_signals: reports a crash, a failed allocation or a signal such as SIGHUP to the other members and to the run
 * history (self_monitor_fail). The process then dies by the same signal, so a core dump still shows the fault.
 *
 * The control loop sends the report, because a signal handler cannot do that safely. If that loop itself has crashed
 * or hangs, the process dies within a second without a report. */
#ifndef SERVER_FATAL_SIGNALS_H
#define SERVER_FATAL_SIGNALS_H

struct server;

/* From now on, an unreadable page of a file that fs_real has mapped reads as zeros instead of raising SIGBUS.
 * That happens if the file was truncated or the device has failed, so readers of a map must check its
 * content. A system call that is given such a page may still fail with EFAULT. Any other SIGBUS stays fatal.
 * Call it once, before fatal_signals_catch. */
void fatal_signals_zero_unreadable_pages(void);
/* Installs the handlers. Call it on the control loop. Signals that are ignored or already handled, for
 * example by a sanitizer, are left alone. */
void fatal_signals_catch(struct server *server);
/* Removes the handlers. Call it on the control loop. */
void fatal_signals_release(void);

#endif
