"""Hosts in URLs that are more than a name in ASCII. The programs run with a network or an /etc/hosts of their own."""
import pytest
from harness.programs import OURS, need_root, run


@pytest.mark.parametrize("listed", ["xn--bcher-kva.example", "bücher.example"])
def test_a_name_that_is_not_ascii_is_found(sandbox, member, listed):
    need_root("mount a file")
    hosts = sandbox.path("hosts")
    hosts.write_text(f"127.0.0.1 {listed}\n")
    endpoint = member.address.replace("127.0.0.1", "bücher.example")
    run("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && LC_ALL=C exec "$@"', hosts,
        OURS.etcdctl, f"--endpoints=http://{endpoint}", "put", "k", "v")
    assert member.client.get(b"k").count == 1


def test_members_and_clients_use_the_zone_of_a_link_local_address(sandbox):
    need_root("make a network namespace")
    script = """ip link set lo up && ip address add fe80::7/64 dev lo nodad || exit
        url=http://[fe80::7%25lo]
        for n in 1 2; do
            "$0" --name m$n --data-dir "$2/m$n" --listen-client-urls http://[::]:${n}2379 --advertise-client-urls $url:${n}2379 \
                --listen-peer-urls http://[::]:${n}2380 --initial-advertise-peer-urls $url:${n}2380 \
                --initial-cluster m1=$url:12380,m2=$url:22380 >"$2/m$n.log" 2>&1 &
            members="$members $!"
        done
        trap 'kill $members; wait' EXIT
        for endpoint in $url http://[fe80::7%251] [fe80::7%lo]; do
            "$1" --endpoints $endpoint:12379 --command-timeout 20s get k || exit
        done"""
    run("unshare", "--net", "sh", "-fc", script, OURS.etcd, OURS.etcdctl, sandbox.folder)
