#!/bin/sh
# Runs every tier that a release needs, and goes on after a failure. That takes many hours, so a second run skips the tiers
# that have passed on the same commit. The logs are in build-release/COMMIT/.
set -eu
cd "$(dirname "$0")/../.."
if [ -n "$(git status --porcelain)" ]; then
    echo "release.sh: commit or stash your changes first, because the results are kept for a commit" >&2
    exit 2
fi
logs=build-release/$(git rev-parse --short HEAD)
mkdir -p "$logs"
passed=0 failed=0

# tier NAME COMMAND...
tier() {
    name=$1
    shift
    printf '%s: ' "$name"
    if [ -e "$logs/$name.passed" ] || "$@" >"$logs/$name.log" 2>&1 </dev/null; then
        touch "$logs/$name.passed"
        skips=$(grep -Eo '[1-9][0-9]* skipped' "$logs/$name.log" | tail -n 1)
        echo "passed${skips:+, but $skips: see $logs/$name.log}"
        passed=$((passed + 1))
    else
        echo "FAILED: see $logs/$name.log"
        failed=$((failed + 1))
    fi
}

tier optimized env SANITIZE=0 WERROR=1 ./quickstart check-all # some races show only without sanitizers
tier sanitized env SANITIZE=1 WERROR=1 ./quickstart check-rest
tier ci .ci/run
tier newest tests/tiers/newest.sh
for release in bookworm trixie; do
    tier "$release-user" tests/tiers/debian.sh "$release" user demo check
    tier "$release-root" tests/tiers/debian.sh "$release" root demo check check-rest
done
soaks=$(make -C build -s --no-print-directory list-soaks)
for soak in $soaks; do
    tier "$soak" make -C build "$soak"
done
echo "tiers: $passed passed, $failed failed"
[ "$failed" = 0 ]
