/* session: the laboratory's cluster as the user interface sees it. It takes command lines (command.h), records them in
 * a history, and provides the resulting state as a frame (frame.h).
 *
 * If the server's code fails an assertion (guard.h), the journal is replayed up to the moment before, and the user is
 * told why. Real members and external runs are handled in a forked process (subprocess.h). */
#ifndef TUI_LAB_SESSION_SESSION_H
#define TUI_LAB_SESSION_SESSION_H

#include "tui/lab/session/journal.h"
#include "tui/lab/words/words.h"

struct session;

/* The command line that moves to an event, valid until the end of the statement. */
#define LAB_GO_TO(event) (lab_printf("to %s", LAB_NUMBER(event)).text)

/* Limits for session_limit_reading. With five members, they allow about six simulated hours for a run in a file,
 * and 20 minutes for a run in a URL. */
enum { SESSION_FILE_EVENTS = 5000000, SESSION_LINK_EVENTS = 300000 };

/* Creates a session with a simulated cluster. `external` is NULL, or a run that another program controls,
 * which must outlive the session. */
struct error *session_new(const struct stage_external_run *external, struct session **session)
    __attribute__((warn_unused_result));
/* Creates a session for replaying a run off screen. It keeps no checkpoints, and its reading limit is
 * SESSION_FILE_EVENTS. */
struct error *session_new_replay(struct session **session) __attribute__((warn_unused_result));
/* Creates a session that shows a running cluster of real processes (live.h). */
struct error *session_attach(const char *folder, struct session **session)
    __attribute__((warn_unused_result));
void session_free(struct session *session); /* Accepts NULL. */

/* Runs one command line (command.h) to completion. The command must not be of kind LAB_SCREEN. */
struct error *session_do(struct session *session, const char *line) __attribute__((warn_unused_result));
/* Like session_do, but Raft's rules that are off stay off when a command other than `reset` restarts the cluster. */
struct error *session_do_keeping_rules(struct session *session, const char *line)
    __attribute__((warn_unused_result));
/* Goes forward to that event, but stops where the condition holds. */
struct error *session_go_until(struct session *session, uint64_t event, const char *condition)
    __attribute__((warn_unused_result));
/* The state after the last command. */
const struct lab_frame *session_frame(const struct session *session);
const struct history *session_history(const struct session *session);
const struct journal *session_journal(const struct session *session);
/* Runs ahead to learn what will become of the messages in flight, and stores that in the frame. Nothing else
 * changes. */
void session_look_ahead(struct session *session);
/* Returns a note by its number, like stage_note_at. The cluster must be simulated. */
struct lab_note session_note_at(struct session *session, uint64_t number);
/* Whether the condition comes to hold within a minute if nobody interferes. */
bool session_would_reach(struct session *session, const char *condition);
/* Makes session_read fail once a text has run this many events in total, including those of searches. */
void session_limit_reading(struct session *session, uint64_t events);
/* Runs each line of a session file or script. # begins a comment. */
struct error *session_read(struct session *session, const char *text) __attribute__((warn_unused_result));
/* Like session_read, but also sets *warning for the first line that did not have its intended effect
 * (grammar.h), or to NULL if there is none. The caller frees the warning. */
struct error *session_read_with_warning(struct session *session, const char *text, struct error **warning)
    __attribute__((warn_unused_result));
/* Sets a callback (may be NULL) that is polled twenty times a second during a search. Returning true stops it. */
void session_watch_search(struct session *session, bool (*is_stopped)(void *context), void *context);

#endif
