#!/bin/sh
# newest.sh [PACKAGE=VERSION]...: runs the network tests with conda-forge's newest nghttp2, libuv and OpenSSL, which
# distributions will ship next. It needs micromamba. An argument such as libnghttp2=1.67 chooses another version.
#
# The tests run twice: in build/, whose programs then meet the libraries as after an upgrade of the system, and in
# build-newest/, which is compiled with them.
set -eu
unset CDPATH
cd "$(dirname "$0")/../.."
source=$PWD
libraries=$source/build-newest/libraries
unit_tests=$(for file in tests/unit/test_net_*.c; do echo "${file%.c}"; done)
process_tests="proxy/ security/test_tls_*.py security/test_key_forms.py security/test_foreign_pki.py
    security/test_strangers.py server/test_bad_connections.py server/test_request_limits.py server/test_client_options.py
    server/test_http_pages.py server/test_json_gateway.py server/test_unix_sockets.py server/test_stop_under_load.py
    cluster/test_peer_http.py cluster/test_host_names.py"

# Each package gets a folder of its own, without its dependencies. Otherwise nghttp2's tools would hold OpenSSL back.
install_libraries() {
    rm -rf "$libraries"
    for package in libnghttp2 libuv openssl; do
        wanted=$package
        for argument; do
            [ "${argument%%=*}" != "$package" ] || wanted=$argument
        done
        micromamba create --quiet --yes --no-deps --override-channels --channel conda-forge \
            --prefix "$libraries/$package" "$wanted"
        basename "$libraries/$package/conda-meta/$package"-*.json .json
    done
}

# each_library SUFFIX: prints a search path.
each_library() {
    echo "$libraries/libnghttp2/$1:$libraries/libuv/$1:$libraries/openssl/$1"
}

# build_in FOLDER
# shellcheck disable=SC2086 # a list of words
build_in() {
    make -s -C "$1" -j"$(nproc)" all
    make -s -C "$1" -j"$(nproc)" $unit_tests tests/harness/slow_link tests/harness/echo_server tests/harness/grpc_call
}

# test_in FOLDER
# shellcheck disable=SC2086 # lists of words
test_in() {
    for test in $unit_tests; do (cd "$1" && "$test"); done
    (cd tests && BUILD_DIR=$source/$1 RELEASE_DIR=$source/$1 ./pytest -q $process_tests)
}

command -v micromamba >/dev/null || { echo "newest.sh: install micromamba first" >&2 && exit 2; }
install_libraries "$@"

./quickstart build
build_in build
# Not OpenSSL: the system's Python and curl would load it, too.
(export LD_LIBRARY_PATH="$libraries/libnghttp2/lib:$libraries/libuv/lib" && test_in build)

(cd build-newest && "$source/configure" --quiet --without-wasm CC="$(command -v ccache || true) gcc" CFLAGS="-O2 -g1" \
    PKG_CONFIG_PATH="$(each_library lib/pkgconfig)" LDFLAGS="-Wl,-rpath,$(each_library lib)")
make -s -C build-newest clean # the headers may be of another version, yet older than the objects
build_in build-newest
test_in build-newest
