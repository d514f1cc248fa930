#!/usr/bin/env bash
# old_release.sh COMMIT: builds the server of one of our releases in ./old-release/COMMIT, unless that was done before, and prints
# the folder. programs.py lists the releases.
# Prints nothing if the sources are not in a git checkout that contains the release.
# For tests that take over data directories of earlier releases, or compare with them.
set -euo pipefail
RELEASE=${1:?the commit of a release}
source=$(cd "$(dirname "$0")/../.." && pwd)
folder=$PWD/old-release/$RELEASE
if [ ! -x "$folder/etcd" ]; then
    git -C "$source" cat-file -e "$RELEASE^{commit}" 2>/dev/null || exit 0
    compiler=gcc
    command -v ccache >/dev/null && compiler="ccache gcc"
    rm -rf "$folder"
    mkdir -p "$folder"
    git -C "$source" archive "$RELEASE" | tar x -C "$folder"
    (cd "$folder" && autoreconf -i && ./configure -q CC="$compiler" CFLAGS=-O2 && make -s -j2 etcd) >"$folder/build.log" 2>&1 ||
        { echo "old_release.sh: $RELEASE does not build (a36cc9e needs libhttp-parser-dev, too). See $folder/build.log" >&2 && exit 1; }
fi
echo "$folder"
