#!/bin/bash
# Finds the code that a bug of some releases of gcc, such as 14.2, compiles wrongly. If b is known to be 0 or 1, they turn
# `b ? *p + 1 : 1` into `b * *p + 1`, which reads *p even if b is false. They do the same for | and ^. No option turns that off,
# so our source avoids such expressions, and this script checks that: it asks gcc which of its rewrite rules it has applied.
#
#     miscompiled.sh --probe COMPILER...     succeeds if the compiler has the bug
#     miscompiled.sh COMPILER... <FILES      names the functions in which it applies those rules, and fails if there is one
set -euo pipefail
export CCACHE_DISABLE=1
DUMP=(-w -fsyntax-only -fdump-tree-original-folding=stdout)

# One function for each of the two faulty rules.
dump_example() {
    "$@" "${DUMP[@]}" -x c - 2>/dev/null <<-'EXAMPLE'
	int when_set(int b, int *p, int y) { return (b & 1) != 0 ? *p + y : y; }
	int when_clear(int b, int *p, int y) { return (b & 1) == 0 ? y : *p + y; }
	EXAMPLE
}

has_bug() { [[ $(dump_example "$@") == *') * *p'* ]]; }

if [ "$1" = --probe ]; then
    has_bug "${@:2}"
    exit
fi
"$@" -fsyntax-only -x c /dev/null # a compiler that fails must not pass for a sound one
has_bug "$@" || exit 0
if ! rules=$(dump_example "$@" | grep -o '^Applying pattern match.pd:[0-9]*,' | paste -sd'|'); then
    echo "miscompiled.sh: $1 has the bug, but does not say where it strikes: build with another compiler" >&2
    exit 1
fi

status=0
while read -r file; do
    "$@" "${DUMP[@]}" "$file" | awk -v rules="^($rules)" -v file="$file" '
        $0 ~ rules { is_applied = 1 }
        /^;; Function / && is_applied {
            print file ": " $3 ": this compiler evaluates x in `b ? x + y : y` or `(b ? x : 0) + 1` even if b is false; use `if`"
            is_applied = 0
            status = 1
        }
        END { exit status }' >&2 || status=1
done
exit $status
