#!/usr/bin/env bash
# old_release.sh COMMIT: builds etcd and etcdctl of our last release in ./old-release/COMMIT, unless that was done before, and prints
# the folder. programs.py names the release.
# Prints nothing if the sources are not in a git checkout that contains the release.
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
    (cd "$folder" && autoreconf -i && ./configure -q CC="$compiler" CFLAGS=-O2 && make -s -j2 etcd etcdctl) >"$folder/build.log" 2>&1 ||
        { echo "old_release.sh: $RELEASE does not build. See $folder/build.log" >&2 && exit 1; }
fi
echo "$folder"
