#!/bin/sh
# The process tests that depend on time, one after the other.
exec "$(dirname "$0")/../pytest" -m timed "$@"
