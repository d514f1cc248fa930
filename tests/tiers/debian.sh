#!/usr/bin/env bash
# debian.sh RELEASE root|user COMMAND...: tries the README's commands as a newcomer would. It installs a minimal Debian (bookworm or
# trixie), clones HEAD into it, and runs `./quickstart COMMAND` for each command, as root or as a user with sudo. The command "demo"
# stands for a plain `./quickstart`, which must show a healthy cluster.
#
# It needs root and debootstrap. The system is in build-debian/, and is deleted unless a command fails. DEBIAN_MIRROR names a mirror.
set -euo pipefail

# watch_demo: runs ./quickstart on a terminal, and presses q once the cluster is healthy.
watch_demo() {
    local screen=$HOME/screen terminal
    # The host may have an etcd on the usual port.
    coproc TERM=xterm ETCD_PORT=2479 script --quiet --return --flush --command 'stty rows 24 cols 80; ./quickstart' "$screen" >/dev/null
    terminal=$COPROC_PID
    until grep -qs HEALTHY "$screen"; do
        if ! kill -0 "$terminal" 2>/dev/null || ((SECONDS > 3600)); then
            tail -c 4000 "$screen"
            return 1
        fi
        sleep 1
    done
    printf q >&"${COPROC[1]}"
    wait "$terminal"
}

# run_commands COMMAND...: in the new system.
run_commands() {
    local command
    cd ~/cetcd
    for command in "$@"; do
        SECONDS=0
        if [ "$command" = demo ]; then watch_demo; else ./quickstart "$command"; fi
        echo "debian.sh: $command passed in $SECONDS s"
    done
}

# enter ROOT RELEASE ACCOUNT COMMAND...: in new namespaces, whose end removes all mounts and processes. It uses pivot_root, because
# the tests could not create user namespaces after a chroot.
enter() {
    local root=$1 release=$2 account=$3
    mount --bind "$root" "$root"
    cd "$root"
    mount -t proc proc proc
    mount --rbind /dev dev
    mount --rbind /sys sys
    [ "$release" = bookworm ] || mount -t tmpfs tmpfs tmp # as it is after a boot
    pivot_root . mnt
    hash -r
    umount --lazy /mnt
    # shellcheck disable=SC2016 # the login shell expands it
    runuser --login "$account" --whitelist-environment=http_proxy,https_proxy,no_proxy -- \
        -c 'cetcd/tests/tiers/debian.sh --run "$@"' sh "${@:4}"
    exit # so that this shell stays process 1, and collects orphans
}

# install_system ROOT RELEASE ACCOUNT
install_system() {
    local root=$1 minimal=build-debian/$2 account=$3 home=/root
    if [ ! -d "$minimal" ]; then
        rm -rf --one-file-system "$minimal.new"
        unshare --mount debootstrap --variant=minbase --include=sudo "$2" "$minimal.new" ${DEBIAN_MIRROR-} >/dev/null
        mv "$minimal.new" "$minimal"
    fi
    rm -rf --one-file-system "$root"
    cp -a "$minimal" "$root"
    cp -rL --parents /etc/hosts /etc/resolv.conf /usr/local/share/ca-certificates "$root" # it shares the host's network
    if [ "$account" = user ]; then
        home=/home/user
        chroot "$root" useradd --create-home --shell /bin/bash user
        echo 'user ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/user"
    fi
    git clone --quiet --no-hardlinks . "$root$home/cetcd"
    chroot "$root" chown -R "$account:" "$home"
}

case ${1-}/${2-} in
--run/*) run_commands "${@:2}" ;;
--enter/*) enter "${@:2}" ;;
bookworm/root | bookworm/user | trixie/root | trixie/user)
    cd "$(dirname "$0")/../.."
    root=$PWD/build-debian/$1-$2
    mkdir -p build-debian
    install_system "$root" "$1" "$2"
    unshare --mount --pid --fork --kill-child tests/tiers/debian.sh --enter "$root" "$@"
    rm -rf --one-file-system "$root"
    ;;
*) echo "usage: debian.sh bookworm|trixie root|user COMMAND..." >&2 && exit 2 ;;
esac
