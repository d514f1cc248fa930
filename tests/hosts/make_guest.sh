#!/usr/bin/env bash
# make_guest.sh FOLDER: makes the parts of the test machine that do not depend on our code, and keeps them until this script changes.
#
#     disk, vmlinuz, initrd.img   Debian 12 with Docker, containerd and Kubernetes. None of them starts at boot
#     conda                       the programs from conda-forge; some of them run outside the guest
#     base.tar                    a minimal Debian 13. It stands in for the Containerfile's base, so that no registry is needed
#
# The guest has no route out, so everything is installed from here. Needs root, mmdebstrap and micromamba.
set -euo pipefail
umask 022
KUBERNETES=1.34
PACKAGES="systemd-sysv udev dbus kmod linux-image-amd64 qemu-guest-agent iproute2 procps curl openssl ca-certificates
    containerd containernetworking-plugins docker.io apparmor iptables conntrack sudo
    libarchive13 libjansson4 libjemalloc2 libncursesw6 libnghttp2-14 libprotobuf-c1 libreadline8 libsodium23 libuv1 libyaml-0-2"

recipe=$(sha256sum <"$0")
mkdir -p "$1"
cd "$1"
[ "$(cat recipe 2>/dev/null)" != "$recipe" ] || exit 0

# bootstrap SUITE TARGET OPTION...: with this machine's mirror and its settings for downloads.
bootstrap() {
    local mirror
    # shellcheck disable=SC2016 # apt expands it
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 'Identifier: Packages' | sed -n 1p)
    apt-config dump --no-empty Acquire::http Acquire::https Acquire::Check-Date Acquire::Check-Valid-Until >apt.conf
    mmdebstrap --variant=apt --aptopt="$PWD/apt.conf" --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/locale/*' \
        "${@:3}" "$1" "$2" "deb ${mirror:-http://deb.debian.org/debian} $1 main"
}

# Debian's etcd packages are only downloaded, with their dependencies. The tests install them from this local repository.
# shellcheck disable=SC2016 # mmdebstrap gives its hooks the root as $1
install_debian() {
    bootstrap bookworm root --include="$PACKAGES" \
        --setup-hook='mkdir -p "$1/srv/debian/partial" "$1/etc/initramfs-tools/conf.d" "$1/usr/share/initramfs-tools/modules.d"' \
        --setup-hook='echo MODULES=list >"$1/etc/initramfs-tools/conf.d/guest"' \
        --setup-hook='printf "%s\n" virtio_pci virtio_blk ext4 crc32c_generic >"$1/usr/share/initramfs-tools/modules.d/guest"' \
        --customize-hook='chroot "$1" apt-get -qq install --download-only -o Dir::Cache::Archives=/srv/debian etcd-server etcd-client'

    (cd root/srv/debian && dpkg-scanpackages . >Packages &&
        printf 'Codename: bookworm\nDate: %s\nSHA256:\n %s %s Packages\n' \
            "$(date -Ru)" "$(sha256sum Packages | cut -c-64)" "$(wc -c <Packages)" >Release)
    echo 'deb [trusted=yes] file:/srv/debian ./' >root/etc/apt/sources.list
}

install_kubernetes_and_compose() {
    micromamba create -q -y -p "$PWD/conda" -c conda-forge kubernetes-{node,server,client}=$KUBERNETES coredns docker-compose=2
    install conda/bin/{kubeadm,kubelet} root/usr/local/bin
    install -D conda/bin/docker-compose root/usr/local/lib/docker/cli-plugins/docker-compose
}

configure() {
    echo guest >root/etc/hostname
    echo '127.0.0.1 localhost guest' >root/etc/hosts
    echo 'nameserver 127.0.0.1' >root/etc/resolv.conf
    systemctl --root=root mask apparmor.service getty.target timers.target e2scrub_reap.service
    rm root/etc/systemd/system/*.wants/{docker,containerd}.*
}

rm -rf --one-file-system recipe root conda disk base.tar
install_debian
install_kubernetes_and_compose
configure
cp root/boot/vmlinuz-* vmlinuz
cp root/boot/initrd.img-* initrd.img
mke2fs -q -t ext4 -d root disk 16G
rm -rf --one-file-system root

bootstrap trixie base.tar --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*'
echo "$recipe" >recipe
