#!/bin/sh
# The process tests of `./quickstart check`.
exec "$(dirname "$0")/../pytest" -m "quick and not timed and not analysis" --numprocesses=auto "$@"
