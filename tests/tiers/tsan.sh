#!/bin/sh
# tsan.sh FOLDER [ROUNDS]: builds there with ThreadSanitizer, and runs tests that give work to every thread of ARCHITECTURE.md's
# table. With ROUNDS it then runs more tests, that often. Any report is a failure. With ROUNDS=0 it only builds.
set -eu
source=$(cd "$(dirname "$0")/../.." && pwd)
mkdir -p "$1"
cd "$1"
[ -f Makefile ] || "$source/configure" --quiet CC="$(command -v ccache || true) gcc" CFLAGS="-Og -g1" --enable-sanitizers=thread --without-wasm
build() { MAKEFLAGS='' make -s -j"$(nproc)" LIBS=tsan_close.o "$@"; }
run_tests() { (cd "$source/tests" && BUILD_DIR=$OLDPWD ./pytest -q "$@"); }
cc -D_GNU_SOURCE -O1 -c "$source/tests/tiers/tsan_close.c"
build proto/.stamp
build etcd
[ "${2-}" != 0 ] || exit 0
run_tests server/test_stop_under_load.py storage/test_page_cache.py cluster/test_long_apply.py \
    -k 'under_load or set_aside or one_of_two_members'
run_tests server/test_memory_budget.py -k 'burst or json'
[ $# -gt 1 ] || exit 0
build etcdctl etcdutl tests/unit/test_preload tests/harness/slow_link tests/bench/bench_load tests/bolt/bolt_tool
for _ in $(seq "$2"); do
    tests/unit/test_preload
    run_tests server/test_stop_under_load.py storage/test_page_cache.py \
        security/test_logins.py security/test_users_in_clusters.py \
        cluster/test_failover.py cluster/test_serving.py cluster/test_rolling_restart.py cluster/test_long_apply.py \
        cluster/test_renewals.py cluster/test_catch_up.py cluster/test_bad_snapshots.py cluster/test_membership.py
done
