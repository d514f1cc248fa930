/* session: the laboratory's cluster as the user interface sees it. It takes command lines (command.h), records them in
 * a history, and provides the resulting state as a frame (frame.h).
 *
 * If the server's code fails an assertion (guard.h), the journal is replayed up to the moment before, and the user is
 * told why. Real members and external runs are handled in a forked process (subprocess.h). */
#ifndef TUI_LAB_SESSION_SESSION_H
#define TUI_LAB_SESSION_SESSION_H

#include "tui/lab/session/journal.h"

struct session;

/* The command line that moves to an event, valid until the end of the block. */
#define LAB_GO_TO(event) session_go_to_line((char[LAB_TEXT]){0}, event)
const char *session_go_to_line(char line[LAB_TEXT], uint64_t event);

/* Limits for session_limit_reading: about six hours of five members for a file, and 20 minutes for a link. */
enum { SESSION_FILE_EVENTS = 5000000, SESSION_LINK_EVENTS = 300000 };

/* `external` (may be NULL) must outlive the session. */
struct error *session_new(const struct stage_external_run *external, struct session **session)
    __attribute__((warn_unused_result));
/* Creates a session for playing a run again without showing it: it keeps no checkpoints, and reads within
 * SESSION_FILE_EVENTS. */
struct error *session_new_replay(struct session **session) __attribute__((warn_unused_result));
/* Creates a session that shows a running cluster of real processes (live.h). */
struct error *session_attach(const char *folder, struct session **session)
    __attribute__((warn_unused_result));
void session_free(struct session *session); /* Accepts NULL. */

/* Runs one line (command.h), which must not be for the screen, and waits for its end. */
struct error *session_do(struct session *session, const char *line) __attribute__((warn_unused_result));
/* Like session_do, but rules that are off stay so if the line starts the cluster again, except by `reset`. */
struct error *session_do_keeping_rules(struct session *session, const char *line)
    __attribute__((warn_unused_result));
/* Goes forward to that event, but stops where the condition holds. */
struct error *session_go_until(struct session *session, uint64_t event, const char *condition)
    __attribute__((warn_unused_result));
/* The state after the last command. */
const struct lab_frame *session_frame(const struct session *session);
const struct history *session_history(const struct session *session);
const struct journal *session_journal(const struct session *session);
/* Runs ahead to learn the outcomes of the frame's messages. Nothing else changes. */
void session_look_ahead(struct session *session);
/* Returns a note by its number, like stage_note_at. The cluster must be simulated. */
struct lab_note session_note_at(struct session *session, uint64_t number);
/* Whether the condition comes to hold within a minute if nobody interferes. */
bool session_would_reach(struct session *session, const char *condition);
/* From now on, reading a text fails once all its lines together have played so many events, searches included. */
void session_limit_reading(struct session *session, uint64_t events);
/* Runs each line of a session file or script. # begins a comment. */
struct error *session_read(struct session *session, const char *text) __attribute__((warn_unused_result));
/* Like session_read. *warning (to be freed) is the first line that has not done what it says (grammar.h), or NULL. */
struct error *session_read_with_warning(struct session *session, const char *text, struct error **warning)
    __attribute__((warn_unused_result));
/* `is_stopped` (NULL: never) is asked twenty times a second during a search, which ends if it returns true. */
void session_watch_search(struct session *session, bool (*is_stopped)(void *context), void *context);

#endif
