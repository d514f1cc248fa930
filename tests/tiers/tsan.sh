#!/bin/sh
# Builds the server with ThreadSanitizer and runs the process tests that put the most threads to work; any report is a failure.
# Not part of `make check`, whose build has other sanitizers. TSAN_BUILD: a build directory to keep; the default is a temporary one.
set -eu
source=$(cd "$(dirname "$0")/../.." && pwd)
build=${TSAN_BUILD:-$(mktemp -d)}
[ -n "${TSAN_BUILD:-}" ] || trap 'rm -rf "$build"' EXIT
mkdir -p "$build"
cd "$build"
[ -f Makefile ] || "$source/configure" CFLAGS="-O1 -g" --enable-sanitizers=thread >configure.log 2>&1 || {
    tail -5 configure.log
    exit 1
}
make proto/.stamp >make.log 2>&1 && make -j2 etcd etcdctl tests/unit/test_preload >>make.log 2>&1 || {
    tail -20 make.log
    exit 1
}
export TSAN_OPTIONS="suppressions=$source/tests/process/tsan.supp"
for round in $(seq "${TSAN_ROUNDS:-1}"); do
    tests/unit/test_preload
    ETCD_BIN=$build/etcd "$source/tests/process/load.py"
    ETCD35_BIN= CLUSTER_KILLS=${TSAN_KILLS:-3} ETCD_BIN=$build/etcd "$source/tests/process/cluster.py"
    ETCD35_BIN= ETCD_BIN=$build/etcd "$source/tests/process/auth.py"
    ETCD35_BIN= ETCD_BIN=$build/etcd "$source/tests/process/auth_cluster.py"
    ETCD_BIN=$build/etcd "$source/tests/process/rolling.py"
    ETCD_BIN=$build/etcd "$source/tests/process/long_apply.py"
    ETCD35_BIN= ETCD_BIN=$build/etcd "$source/tests/process/renewals.py"
    ETCD_BIN=$build/etcd "$source/tests/process/catch_up.py"
    ETCD_BIN=$build/etcd "$source/tests/process/page_cache.py" || [ $? = 77 ] # skipped on some file systems
    ETCD35_BIN= ETCD_BIN=$build/etcd "$source/tests/process/membership.py"
done
