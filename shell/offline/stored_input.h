/* stored_input: opens the snapshots, data directories and archives that a command line names
 * (tools/source/opener.h), and tells the user which files were skipped. */
#ifndef SHELL_OFFLINE_STORED_INPUT_H
#define SHELL_OFFLINE_STORED_INPUT_H

#include "shell/base/shell.h"
#include "tools/source/opener.h"

#define STORED_INPUT_WAL_FLAG                                                                                \
    {                                                                                                        \
        "wal-dir", 0, FLAG_STRING, "", "For a data directory: the member's separate directory for its log",  \
            NULL                                                                                             \
    }

struct stored_input {
    struct shell *shell;
    struct opened opened;
    const char *scratch;          /* a temporary folder, or NULL */
    struct archive_bounds bounds; /* the nearest states, if stored_input_as_file has refused a time */
    bool is_uncertain;            /* stored_input_as_file has printed a warning */
};

/* `output` is where the command will write, or NULL. Packed files are unpacked on its volume, or else in $TMPDIR. */
void stored_input_init(struct stored_input *input, struct shell *shell, const char *output);
void stored_input_deinit(struct stored_input *input);

/* Sets input->opened. It may be called again; what was opened before stays readable. */
struct error *stored_input_open(struct stored_input *input, const char *const *names, size_t count,
                                const char *wal) __attribute__((warn_unused_result));
/* Opens the source named by the command's first argument, with its --wal-dir. */
struct error *stored_input_open_word(struct stored_input *input, const struct invocation *line)
    __attribute__((warn_unused_result));

/* Sets *path to a database file to read through opened.fs. That is the snapshot itself, or a temporary file
 * with a data directory's state, or with an archive's state at `target`. */
struct error *stored_input_as_file(struct stored_input *input, struct archive_target target,
                                   const char **path) __attribute__((warn_unused_result));
/* Writes a durable database to `to` from a snapshot or data directory; it does not take archives. Refuses a
 * data directory whose last changes are uncertain, and a database file that is behind the log beside it. Call it at most once. */
struct error *stored_input_to_database(const struct stored_input *input, const char *to, bool skip_digest)
    __attribute__((warn_unused_result));

/* Like etcdutl_fail, but suggests `etcdutl doctor` if a snapshot is damaged. */
int stored_input_fail(const struct stored_input *input, struct error *error);

/* Builds the error for an --at that matches no exact revision (time_choice.h). `names` are the sources as the
 * user named them; `place` is NULL unless they are backups. Takes ownership of the source's `error`, which
 * may be NULL, and returns it unchanged if `bounds` has no answer. */
struct error *stored_input_refuse_time(struct shell *shell, const struct invocation *line,
                                       const struct archive_place *names, const struct archive_place *place,
                                       const struct archive_bounds *bounds, struct error *error)
    __attribute__((warn_unused_result));

#endif
