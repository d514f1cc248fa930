#!/bin/sh
# The process tests that run side by side, except those of quick.sh. PARALLEL_MARKS chooses among them, as -m does.
exec "$(dirname "$0")/../pytest" -m "not quick and not timed and not analysis${PARALLEL_MARKS:+ and ($PARALLEL_MARKS)}" --numprocesses=auto "$@"
