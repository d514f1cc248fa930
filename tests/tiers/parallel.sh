#!/bin/sh
# The process tests that run side by side, except those of quick.sh.
exec "$(dirname "$0")/../pytest" -m "not quick and not timed and not analysis" --numprocesses=auto "$@"
