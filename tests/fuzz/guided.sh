#!/usr/bin/env bash
# guided.sh FOLDER SECONDS NAME...: builds there with libFuzzer and the sanitizers, and runs each target for that long. What a
# target has learned stays in FOLDER/inputs/NAME for the next run, and an input that fails is left as FOLDER/crash-NAME-*.
#
# With FUZZ_KEEP=1 it then renews tests/fuzz/corpus/fuzz_NAME.txt: the smallest inputs that keep the coverage, as far as 16 KiB go.
# The inputs that once found a fault are those above the first empty line, and stay.
set -euo pipefail
export srcdir
srcdir=$(cd "$(dirname "$0")/../.." && pwd)
folder=$1 seconds=$2
shift 2
runtime=$(clang -print-file-name="libclang_rt.fuzzer_no_main-$(uname -m).a")
[ -f "$runtime" ] || { echo "guided: libFuzzer is missing (Debian: clang, libclang-rt-dev)" >&2 && exit 1; }
mkdir -p "$folder"
cd "$folder"
[ -f Makefile ] || "$srcdir/configure" --quiet --disable-werror --enable-sanitizers CC="$(command -v ccache || true) clang" \
    CFLAGS="-O1 -gline-tables-only -fsanitize=fuzzer-no-link" LIBS="-Wl,-u,LLVMFuzzerRunDriver $runtime -lstdc++"
MAKEFLAGS='' make -s -j"$(nproc)" proto/.stamp
MAKEFLAGS='' make -s -j"$(nproc)" "${@/#/tests/fuzz/fuzz_}"

keep() {
    local corpus=$srcdir/tests/fuzz/corpus/fuzz_$1.txt input
    rm -rf least && mkdir least
    "tests/fuzz/fuzz_$1" -guided least -merge=1 -use_counters=0 "inputs/$1" 2>merge.log
    {
        if [ -f "$corpus" ]; then sed '/^$/q' "$corpus"; else echo; fi
        find least -type f ! -name 'given-*' -printf '%s %p\n' | sort -n | while read -r _ input; do base64 -w0 "$input" && echo; done |
            cat <([ ! -f "$corpus" ] || sed '0,/^$/d' "$corpus") - | awk '!seen[$0]++ && (size += length) <= 16384'
    } >corpus.new
    mv corpus.new "$corpus"
}

status=0
for name in "$@"; do
    mkdir -p "inputs/$name"
    if "tests/fuzz/fuzz_$name" -guided "inputs/$name" -max_total_time="$seconds" -timeout=60 -artifact_prefix="crash-$name-" 2>"$name.log"; then
        echo "$name: $(grep -o '#[0-9]*.DONE.*corp: [^ ]*' "$name.log")"
        [ -z "${FUZZ_KEEP-}" ] || keep "$name"
    else
        echo "$name: FAILED; see $PWD/$name.log"
        status=1
    fi
done
exit $status
