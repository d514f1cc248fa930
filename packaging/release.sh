#!/usr/bin/env bash
# release.sh VERSION: makes etcd-vVERSION-linux-ARCH.tar.gz in this folder, laid out as etcd's own download, and SHA256SUMS.
#
# The programs run on every Linux with glibc 2.31 (Debian 11) or later, whatever else it has: they are linked against that glibc,
# and with Debian 13's static libraries. Both are fetched from Debian's mirror into release/sysroot and installed nowhere, so this
# needs apt-get, gcc and make, but no privileges. DEBIAN_MIRROR names another mirror. Nothing is kept of an earlier run, so that
# the libraries have today's security fixes.
set -euo pipefail

version=$1
source=$(cd "$(dirname "$0")/.." && pwd)
work=$PWD/release
root=$work/sysroot
architecture=$(dpkg --print-architecture)
libraries=$root/usr/lib/$(gcc -print-multiarch)
name=etcd-v$version-linux-$architecture

GLIBC_PACKAGES="libc6 libc6-dev linux-libc-dev libgcc-10-dev gcc-10-base"
LIBRARY_PACKAGES="libuv1-dev libnghttp2-dev libllhttp-dev libprotobuf-c-dev libssl-dev libzstd-dev zlib1g-dev libjansson-dev
    libjemalloc-dev libyaml-dev libcrypt-dev libreadline-dev libncurses-dev uthash-dev"
LICENCE_PACKAGES="libreadline8t64 libtinfo6"

# unpack SUITE PACKAGE...: unpacks Debian packages into the sysroot, with their security fixes.
unpack() {
    local apt=$work/apt mirror=${DEBIAN_MIRROR:-http://deb.debian.org/debian} suite=$1 package
    shift
    rm -rf "$apt"
    mkdir -p "$apt"/{sources,lists/partial,cache/archives/partial,packages} "$root"
    cat >"$apt/sources/debian.sources" <<-SOURCES
	Types: deb
	URIs: $mirror
	Suites: $suite
	Components: main
	Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg

	Types: deb
	URIs: $mirror-security
	Suites: $suite-security
	Components: main
	Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg
	SOURCES
    local options=(-qq -o Dir::Etc::sourcelist=/dev/null -o Dir::Etc::sourceparts="$apt/sources" -o Dir::State::lists="$apt/lists"
        -o Dir::State::status=/dev/null -o Dir::Cache="$apt/cache" -o APT::Sandbox::User="$(id -un)")
    apt-get "${options[@]}" update
    (cd "$apt/packages" && apt-get "${options[@]}" download "$@")
    for package in "$apt"/packages/*.deb; do dpkg-deb -x "$package" "$root"; done
    rm -rf "$apt"
}

# The sysroot has static libraries only, but for glibc.
make_sysroot() {
    unpack trixie $LIBRARY_PACKAGES $LICENCE_PACKAGES
    find "$root" -name 'lib*.so' -delete
    unpack bullseye $GLIBC_PACKAGES
    # Links to /lib mean the sysroot's.
    find "$root" -lname '/lib/*' -printf '%p %l\n' | while read -r link target; do ln -sfn "$root$target" "$link"; done
}

# -B takes the startup code from the older glibc, too. With newer startup code, that glibc would run no constructors.
# jemalloc's profiler needs an unwinder, and that of a newer gcc needs a newer glibc.
build() {
    local unwinder=("$root"/usr/lib/gcc/*/10/libgcc_eh.a)
    mkdir -p "$work/build"
    gcc --sysroot="$root" -O2 -c "$source/packaging/newer_glibc.c" -o "$work/newer_glibc.o"
    cd "$work/build"
    PKG_CONFIG_LIBDIR=$libraries/pkgconfig PKG_CONFIG_SYSROOT_DIR=$root "$source/configure" --quiet --with-jemalloc \
        JEMALLOC_LIBS="-ljemalloc ${unwinder[0]} -ldl" \
        CC="gcc --sysroot=$root -B$libraries" PKG_CONFIG="pkg-config --static" LIBS="$work/newer_glibc.o" \
        CFLAGS="-O2 -g -fstack-protector-strong -D_FORTIFY_SOURCE=2 -ffile-prefix-map=$source/=" LDFLAGS="-Wl,-z,relro,-z,now"
    make -s -j"$(nproc)" all
    check_names
}

names_in() { nm -g --defined-only "$@" 2>/dev/null | awk 'NF == 3 {print $3}' | sort -u; }

# check_names: a library would call our function in place of its own one of the same name. Only malloc_conf is meant for that.
check_names() {
    local common
    common=$(comm -12 <(names_in ./*.a | grep -vx malloc_conf) \
        <(names_in "$libraries"/lib{uv,nghttp2,llhttp,protobuf-c,ssl,crypto,zstd,z,jansson,jemalloc,yaml,crypt,readline,ncursesw,tinfo}.a))
    [ -z "$common" ] || { echo "release: also defined by a library, so rename it: $common" >&2 && return 1; }
}

pack() {
    local folder=$work/$name licence
    mkdir -p "$folder/Documentation/licenses"
    install "$work"/build/{etcd,etcdctl,etcdutl,etcdtop} "$folder"
    strip --strip-debug "$folder"/etcd*
    cp -r "$source"/doc/* "$source/tui/lab/lessons" "$source/COPYING" "$work/build/packaging/"*.service "$folder/Documentation"
    rm "$folder/Documentation/module.am"
    sed 's,\<doc/,Documentation/,g' "$source/README" >"$folder/README"
    for licence in "$root"/usr/share/doc/*/copyright; do
        cp "$licence" "$folder/Documentation/licenses/$(basename "$(dirname "$licence")")"
    done
    tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner -czf "$name.tar.gz" "$name"
    sha256sum "$name.tar.gz" >SHA256SUMS
}

rm -rf "$work"
make_sysroot
(build)
pack
echo "made $name.tar.gz and SHA256SUMS"
