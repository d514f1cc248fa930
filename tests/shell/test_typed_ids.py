"""The IDs that etcdctl prints, in any format, can be typed back."""
import json

import pytest


@pytest.mark.parametrize("lease", [10**16, 2**63 - 1, -10**16, -2**63])
def test_a_lease_is_taken_in_each_of_its_spellings(server, lease):
    server.client.grant(600, lease)
    assert f"{lease:016x}" in server.ctl("lease", "list").stdout.split()
    for word in str(lease), f"{lease:016x}", f"{lease:024x}", f"{lease % 2**64:x}":
        assert json.loads(server.ctl("lease", "timetolive", "-w", "json", "--", word).stdout)["id"] == lease

    server.ctl("put", "leased", "v", f"--lease={lease}")
    assert server.ctl("txn", input=f'lease("leased") = "{lease}"\n\n\n\n').stdout.startswith("SUCCESS")
    server.ctl("lease", "keep-alive", "--once", "--", lease)
    server.ctl("lease", "revoke", "--", lease)
    assert server.client.get(b"leased").count == 0


def test_digits_that_etcd_reads_as_hexadecimal_stay_hexadecimal(server):
    for word in "10", "1000000000000000", "00000000000000010":
        assert json.loads(server.ctl("lease", "timetolive", "-w", "json", word).stdout)["id"] == int(word, 16)
    for word in "010000000000000000", str(2**63), "f" * 16:
        for command in "lease revoke", "lease timetolive", "lease keep-alive", "put k v --lease":
            assert "value out of range" in server.ctl(*command.split(), word, status=128).stderr


def test_a_member_is_taken_by_its_decimal_id(server):
    member = json.loads(server.ctl("member", "list", "-w", "json").stdout)["members"][0]
    word = member["ID"] if member["ID"] >= 10**16 else f"{member['ID']:x}"  # a shorter one would be read as hexadecimal
    shown = server.ctl("member", "update", word, "--peer-urls", ",".join(member["peerURLs"])).stdout
    assert f"{member['ID']:x} updated" in shown
