#!/bin/sh
# The process tests that depend on time. They mostly sleep, so three at a time leave two processors nearly idle.
tiers=$(dirname "$0")
workers=$(($("$tiers/capacity.py") > 1 ? 3 : 1))
exec "$tiers/../pytest" -m timed --numprocesses=$workers --dist=load "$@"
