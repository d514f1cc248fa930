#!/usr/bin/env bash
# release.sh [--portable] VERSION TARBALL [ARCH]: builds the tarball of `make dist`, and makes in this folder
#
#     etcd-vVERSION-linux-ARCH.tar.gz    the programs, laid out as etcd's own download
#     etcd-vVERSION-source.tar           their source and that of their libraries; the licences ask for it (NOTICE)
#     SHA256SUMS                         of these, and of the archives for other architectures that are already here
#
# ARCH is amd64 or arm64; the default is that of this machine. For the other one, install its cross compiler (gcc-aarch64-linux-gnu or
# gcc-x86-64-linux-gnu) and qemu-user.
#
# The programs run on every Linux with glibc 2.31 (Debian 11) or later, whatever else it has: they are linked against that glibc,
# and with Debian 13's static libraries. Both are fetched from Debian's mirror into release/sysroot and installed nowhere, so this
# needs apt-get and the packages of `./quickstart lab`, but no privileges. DEBIAN_MIRROR names another mirror. Nothing is kept
# of an earlier run, so that the libraries have today's security fixes.
#
# With --portable, the archives are etcdtop-vVERSION-*, and the work is done in portable-ARCH/. They have only etcdtop and etcdctl,
# which also contain Debian 13's glibc and so need nothing of a host (static_runtime.c).
#
# Documentation/sbom.cdx.json in the archive lists their versions, in CycloneDX's format. The same tarball, compiler and versions give
# the same bytes, in any folder and at any time.
set -euo pipefail
# The archive and the image keep the modes of the files, and a service runs as another user.
umask 022

is_portable=false
[ "$1" != --portable ] || { is_portable=true && shift; }
version=$1
tarball=$2
architecture=${3:-$(dpkg --print-architecture)}
if $is_portable; then
    product=etcdtop work=$PWD/portable-$architecture
else
    product=etcd work=$PWD/release
fi
source=$work/source
root=$work/sysroot
case $architecture in
amd64) processor=x86_64 ;;
arm64) processor=aarch64 ;;
*) echo "release: the architecture must be amd64 or arm64, not $architecture" >&2 && exit 2 ;;
esac
target=$processor-linux-gnu
libraries=$root/usr/lib/$target
name=$product-v$version-linux-$architecture
source_name=$product-v$version-source
library_sources=$work/$source_name/libraries
has_all_sources=true
is_native=true
[ "$architecture" = "$(dpkg --print-architecture)" ] || is_native=false

GLIBC_PACKAGES="libc6 libc6-dev linux-libc-dev libgcc-10-dev gcc-10-base"
# What the portable programs need of Debian 13 to be configured and compiled, but do not contain.
PORTABLE_BUILD_PACKAGES="libc6 libc6-dev linux-libc-dev libcrypt-dev"
# These hold the copyright files of libreadline-dev, libncurses-dev and libbz2-dev.
LICENCE_PACKAGES="libreadline8t64 libtinfo6 libbz2-1.0"

# need PROGRAM PACKAGE
need() { command -v "$1" >/dev/null || { echo "release: $1 is missing: apt-get install $2" >&2 && exit 1; }; }

# The rows of NOTICE's table. The sysroot gets no other library, so none can be linked without a notice.
notices() { awk '/^    [a-z]/ && $4 ~ /-dev$/' "$source/NOTICE" | if $is_portable; then grep etcdtop; else grep -v portable; fi; }

# noticed COLUMN
noticed() { notices | awk -v column="$1" '{print $column}' | sort -u; }

# apt_get ARGUMENT...: apt-get with the lists of the suite that was last unpacked, and none of this system's.
apt_get() {
    local apt=$work/apt
    apt-get -qq -o Dir::Etc::sourcelist=/dev/null -o Dir::Etc::sourceparts="$apt/sources" -o Dir::State::lists="$apt/lists" \
        -o Dir::State::status=/dev/null -o Dir::Cache="$apt/cache" -o APT::Sandbox::User="$(id -un)" \
        -o APT::Architecture="$architecture" -o APT::Architectures="$architecture" "$@"
}

# unpack SUITES PACKAGE...: unpacks Debian packages into the sysroot.
unpack() {
    local apt=$work/apt mirror=${DEBIAN_MIRROR:-http://deb.debian.org/debian} suites=$1 suite package
    shift
    rm -rf "$apt"
    mkdir -p "$apt"/{sources,lists/partial,cache/archives/partial,packages} "$root"
    for suite in $suites; do
        cat >"$apt/sources/$suite.sources" <<-SOURCES
	Types: deb deb-src
	URIs: $mirror$([[ $suite != *-security ]] || echo -security)
	Suites: $suite
	Components: main
	Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg
	SOURCES
    done
    apt_get update
    (cd "$apt/packages" && apt_get download "$@")
    for package in "$apt"/packages/*.deb; do dpkg-deb -x "$package" "$root"; done
}

# fetch_sources: the source packages of exactly the versions that were last unpacked.
fetch_sources() {
    local package versions
    mkdir -p "$library_sources"
    versions=$(for package in "$work"/apt/packages/*.deb; do
        dpkg-deb --show --showformat="\${source:Package}=\${source:Version}\n" "$package"
    done | sort -u)
    (cd "$library_sources" && apt_get source --only-source --download-only $versions >/dev/null)
}

list_versions() {
    local package
    for package in "$work"/apt/packages/*.deb; do dpkg-deb --show --showformat="\${Package} \${Version}\n" "$package"; done
}

# The sysroot has static libraries only, but for glibc. The old one needs no security fixes: the programs run with the system's.
make_sysroot() {
    local packages
    packages=$(noticed 4)
    unpack "trixie trixie-security" $packages $LICENCE_PACKAGES
    list_versions >"$work/versions"
    fetch_sources || has_all_sources=false
    find "$root" -name 'lib*.so' -delete
    if $is_portable; then
        unpack "trixie trixie-security" $PORTABLE_BUILD_PACKAGES
        ln -s usr/lib usr/lib64 "$root"
    else
        unpack bullseye $GLIBC_PACKAGES
    fi
    rm -rf "$work/apt"
    # Links to /lib mean the sysroot's.
    find "$root" -lname '/lib/*' -printf '%p %l\n' | while read -r link target; do ln -sfn "$root$target" "$link"; done
}

# -B takes the startup code from the older glibc, too. With newer startup code, that glibc would run no constructors.
# A cross compiler would prefer its own headers of glibc to those of the sysroot, hence -nostdinc.
# jemalloc's profiler needs an unwinder, and that of a newer gcc needs a newer glibc.
# The linker's maps say which libraries each program contains; a test compares them with NOTICE.
build() {
    local unwinder=("$root"/usr/lib/gcc/*/10/libgcc_eh.a) compiler options goal cross=()
    compiler="$target-gcc --sysroot=$root -B$libraries -nostdinc -isystem $("$target-gcc" -print-file-name=include)"
    compiler+=" -isystem $root/usr/include/$target -isystem $root/usr/include"
    $is_native || cross=(--build="$(gcc -dumpmachine)" --host="$target" EMULATOR="qemu-$processor -L $root")
    mkdir -p "$work"/{build,maps}
    if $is_portable; then
        # This machine may be unable to run what configure links with a newer glibc.
        options=(--disable-server cross_compiling=yes) goal=portable
        ! $is_native || options+=(EMULATOR=env)
    else
        $compiler -O2 -c "$source/packaging/newer_glibc.c" -o "$work/newer_glibc.o"
        options=(--with-jemalloc JEMALLOC_LIBS="-ljemalloc ${unwinder[0]} -ldl" LIBS="$work/newer_glibc.o") goal=all
    fi
    cd "$work/build"
    export PKG_CONFIG_LIBDIR=$libraries/pkgconfig PKG_CONFIG_SYSROOT_DIR=$root
    "$source/configure" --quiet --with-wasm "${options[@]}" "${cross[@]}" CC="$compiler" PKG_CONFIG="pkg-config --static" \
        CFLAGS="-O2 -g -ffile-prefix-map=$work/= -ffile-prefix-map=$source/=" \
        LIBARCHIVE_CFLAGS=" " LIBARCHIVE_LIBS="$(sed -n 's/^PORTABLE_LIBARCHIVE = //p' "$source/packaging/module.am") -lzstd -lz" \
        LDFLAGS="-Wl,-Map=$work/maps"
    make -s -j"$(nproc)" $goal check-compiler
    check_names
}

names_in() { "$target-nm" -g --defined-only "$@" 2>/dev/null | awk 'NF == 3 {print $3}' | sort -u; }

# check_names: a library would call our function in place of its own one of the same name. Only malloc_conf is meant for that.
check_names() {
    local common archives
    archives=$(noticed 1 | sed -n 's/^lib.*/&.a/p')
    common=$(comm -12 <(names_in ./*.a | grep -vx malloc_conf) \
        <(cd "$libraries" && names_in $archives))
    [ -z "$common" ] || { echo "release: also defined by a library, so rename it: $common" >&2 && return 1; }
}

# copy_licences FOLDER: the copyright file of each package, and the full texts to which these only refer.
copy_licences() {
    local package libxcrypt=("$library_sources"/libxcrypt_*.orig.tar.xz)
    mkdir "$1"
    for package in $(noticed 4) libc6-dev; do cp "$root/usr/share/doc/$package/copyright" "$1/$package"; done
    cp /usr/share/doc/wasi-libc/copyright "$1/wasi-libc"
    cp /usr/share/common-licenses/{Apache-2.0,GPL-3,LGPL-2.1,LGPL-3} "$1"
    ! $is_portable || return 0
    cp "$root/usr/share/doc/libgcc-10-dev/copyright" "$1/libgcc-10-dev"
    # An archive without all sources is not passed on.
    $has_all_sources || [ -f "${libxcrypt[0]}" ] || return 0
    # Debian's file for libxcrypt only names the BSD licences of some files, which ask that their text is reproduced.
    tar -xOf "${libxcrypt[0]}" --wildcards '*/lib/*.[ch]' |
        perl -0777 -ne 'for (m{/\*.*?\*/}gs) { print "\n$_\n" if /Redistribution and use/ && !$seen{$_}++ }' >>"$1/libcrypt-dev"
}

# bill_of_materials: the rows of NOTICE's table, with the versions that were linked.
bill_of_materials() {
    awk -v version="$version" -v architecture="$architecture" '
        BEGIN {
            printf "{\"bomFormat\": \"CycloneDX\", \"specVersion\": \"1.5\", \"version\": 1,\n"
            printf " \"metadata\": {\"component\": {\"type\": \"application\", \"name\": \"cetcd\", \"version\": \"%s\"}},\n", version
            printf " \"components\": ["
        }
        NR == FNR { versions[$1] = $2; next }
        {
            escaped = versions[$4]
            gsub(/\+/, "%2B", escaped)
            printf "%s\n  {\"type\": \"library\", \"name\": \"%s\", \"version\": \"%s\",", count++ ? "," : "", $1, versions[$4]
            printf " \"licenses\": [{\"license\": {\"id\": \"%s\"}}],", $3
            printf " \"purl\": \"pkg:deb/debian/%s@%s?arch=%s\"}", $4, escaped, $1 ~ /\.h$/ ? "all" : architecture
        }
        END { print "]}" }' "$work/versions" <(notices)
}

lay_out() {
    local folder=$work/$name installed=$work/installed/usr/local
    make -s -C "$work/build" install DESTDIR="$work/installed" cited_docdir=Documentation >/dev/null
    mkdir -p "$folder/Documentation/completions"
    install "$installed"/bin/* "$folder"
    "$target-strip" --strip-debug "$folder"/etcd*
    cp -r "$installed"/share/{doc/*/*,man/man1/*,*/lessons} "$installed"/lib/systemd/system/* "$folder/Documentation"
    cp "$installed"/share/{bash-completion,zsh,fish}/*/* "$folder/Documentation/completions"
    sed -E 's,\<doc/,Documentation/,g; s,\<(COPYING|NEWS|NOTICE)\>,Documentation/\1,g' "$source/README" >"$folder/README"
}

lay_out_portable() {
    install -D -t "$work/$name" "$work"/build/portable/*
    install -D -m 644 -t "$work/$name/Documentation" "$source"/{COPYING,NOTICE}
}

# pack FOLDER ARCHIVE
pack() {
    tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --format=gnu --mtime="$source/NEWS" -caf "$2" "$1"
    echo "made $2"
}

need "$target-gcc" "gcc-${target/_/-}"
$is_native || need "qemu-$processor" qemu-user
rm -rf "$work" "$name.tar.gz" "$source_name.tar" SHA256SUMS
mkdir -p "$source"
tar -xf "$tarball" -C "$source" --strip-components=1
make_sysroot
(build)
if $is_portable; then lay_out_portable; else lay_out; fi
copy_licences "$work/$name/Documentation/licenses"
bill_of_materials >"$work/$name/Documentation/sbom.cdx.json"
pack "$name" "$name.tar.gz"
if $has_all_sources; then
    install -m 644 "$tarball" "$source/NOTICE" "$work/$source_name"
    pack "$source_name" "$source_name.tar"
else
    echo "release: the mirror lacks the source of a library (see above), so there is no $source_name.tar. Without it you may" \
        "use $name.tar.gz, but not pass it on (NOTICE). Set DEBIAN_MIRROR to a mirror that has the sources." >&2
fi
sha256sum etcd*"-v$version"-*.tar* >SHA256SUMS
