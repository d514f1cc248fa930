#!/bin/sh
# The process tests that run side by side. They mostly wait, so there are four workers for each processor.
exec "$(dirname "$0")/../pytest" -m "not timed and not analysis" --numprocesses=$((4 * $(nproc))) "$@"
