#!/bin/sh
# busy.sh ROUNDS [OPTIONS OF PYTEST]: runs the parallel process tests that often beside a busy processor, to find those that
# fail by chance. Each round's output is in tests/tiers/busy-ROUND.log.
set -eu
rounds=$1
shift
mkdir -p tests/tiers
(while kill -0 $$; do :; done) >/dev/null 2>&1 & # ends with this script, even after kill -9
status=0
for round in $(seq "$rounds"); do
    log=tests/tiers/busy-$round.log
    "$(dirname "$0")/parallel.sh" -m "not timed and not analysis" -q -rfE "$@" >"$log" 2>&1 || status=1
    grep -E '^(FAILED|ERROR) ' "$log" || true
    echo "round $round: $(tail -n 1 "$log")"
done
exit "$status"
