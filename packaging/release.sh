#!/usr/bin/env bash
# release.sh VERSION TARBALL: builds the tarball of `make dist`, and makes in this folder
#
#     etcd-vVERSION-linux-ARCH.tar.gz    the programs, laid out as etcd's own download
#     etcd-vVERSION-source.tar           their source and that of their libraries; the licences ask for it (NOTICE)
#     SHA256SUMS
#
# The programs run on every Linux with glibc 2.31 (Debian 11) or later, whatever else it has: they are linked against that glibc,
# and with Debian 13's static libraries. Both are fetched from Debian's mirror into release/sysroot and installed nowhere, so this
# needs apt-get, gcc and make, but no privileges. DEBIAN_MIRROR names another mirror. Nothing is kept of an earlier run, so that
# the libraries have today's security fixes.
set -euo pipefail

version=$1
tarball=$2
work=$PWD/release
source=$work/source
root=$work/sysroot
architecture=$(dpkg --print-architecture)
libraries=$root/usr/lib/$(gcc -print-multiarch)
name=etcd-v$version-linux-$architecture
source_name=etcd-v$version-source
library_sources=$work/$source_name/libraries
has_all_sources=true

GLIBC_PACKAGES="libc6 libc6-dev linux-libc-dev libgcc-10-dev gcc-10-base"
# These hold the copyright files of libreadline-dev and libncurses-dev.
LICENCE_PACKAGES="libreadline8t64 libtinfo6"

# noticed COLUMN: that column of NOTICE's table. The sysroot gets no other library, so none can be linked without a notice.
noticed() { awk -v column="$1" '/^    [a-z]/ && $4 ~ /-dev$/ {print $column}' "$source/NOTICE" | sort -u; }

# apt_get ARGUMENT...: apt-get with the lists of the suite that was last unpacked, and none of this system's.
apt_get() {
    local apt=$work/apt
    apt-get -qq -o Dir::Etc::sourcelist=/dev/null -o Dir::Etc::sourceparts="$apt/sources" -o Dir::State::lists="$apt/lists" \
        -o Dir::State::status=/dev/null -o Dir::Cache="$apt/cache" -o APT::Sandbox::User="$(id -un)" "$@"
}

# unpack SUITE PACKAGE...: unpacks Debian packages into the sysroot, with their security fixes.
un# pack FOLDER ARCHIVE
pack() {
    tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner -caf "$2" "$1"
    sha256sum "$2" >>SHA256SUMS
    echo "made $2"
}

rm -rf "$work" "$name.tar.gz" "$source_name.tar" SHA256SUMS
mkdir -p "$source"
tar -xf "$tarball" -C "$source" --strip-components=1
make_sysroot
(build)
lay_out
pack "$name" "$name.tar.gz"
if $has_all_sources; then
    cp "$tarball" "$source/NOTICE" "$work/$source_name"
    pack "$source_name" "$source_name.tar"
else
    echo "release: the mirror lacks the source of a library (see above), so there is no $source_name.tar. Without it you may" \
        "use $name.tar.gz, but not pass it on (NOTICE). Set DEBIAN_MIRROR to a mirror that has the sources." >&2
fi
