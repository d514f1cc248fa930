#!/bin/sh
# tsan.sh FOLDER ROUNDS: builds there with ThreadSanitizer, and runs the tests that put the most threads to work.
# Any report is a failure.
set -eu
source=$(cd "$(dirname "$0")/../.." && pwd)
mkdir -p "$1"
cd "$1"
[ -f Makefile ] || "$source/configure" --quiet CFLAGS="-O1 -g" --enable-sanitizers=thread
MAKEFLAGS='' make -s -j"$(nproc)" all tests/unit/test_preload tests/harness/slow_link tests/bench/bench_load
export TSAN_OPTIONS="suppressions=$source/tests/tiers/tsan.supp"
for _ in $(seq "$2"); do
    tests/unit/test_preload
    "$source/tests/pytest" -q -m threads
done
