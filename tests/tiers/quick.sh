#!/bin/sh
# The process tests of make check-quick.
exec "$(dirname "$0")/../pytest" -m quick --numprocesses=4 "$@"
