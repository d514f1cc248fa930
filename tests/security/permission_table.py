"""Every RPC, with the answer that each kind of caller must get. Code and text are etcd's."""
import collections

from harness.ports import free_port
from harness.users import AUTH_FAILED, BAD_TOKEN, DENIED, OK, READWRITE, USER_EMPTY, USER_NOT_FOUND, User, enable

SECRET = b"top-secret-value"
SECRET_LEASE, OWN_LEASE, NO_LEASE = 77, 78, 999
UNUSED_URL = f"http://127.0.0.1:{free_port()}"

FUTURE = (11, "etcdserver: mvcc: required revision is a future revision")
BAD_URLS = (3, "etcdserver: given member URLs are invalid")  # reported before the user is checked
LEASE_EXISTS = (9, "etcdserver: lease already exists")
NO_SUCH_LEASE = (5, "etcdserver: requested lease not found")
NO_SUCH_MEMBER = (5, "etcdserver: member not found")
ROLE_NOT_FOUND = (9, "etcdserver: role name not found")
# Locks and elections make several calls, whose errors lose their codes.
RECIPE_EMPTY, RECIPE_DENIED, RECIPE_TOKEN = ((2, text) for _, text in (USER_EMPTY, DENIED, BAD_TOKEN))
OBSERVE, SILENT = "v3electionpb.Election/Observe", (0, "")


class Call(collections.namedtuple("Call", "name path request nobody bob ann root")):
    """The last four are answers: without a user, to bob, who has no permissions, to ann, who may read and write the keys that
    start with "a", and to root. None: root does not make this call, because it would change what the others rely on."""

    @property
    def bad_token(self):
        """The answer to a token that is not valid."""
        if self.path in ("Auth/Authenticate", "grpc.health.v1.Health/Check", OBSERVE) or self.nobody == BAD_URLS:
            return self.nobody
        return RECIPE_TOKEN if self.nobody == RECIPE_EMPTY else BAD_TOKEN

    def is_refusal(self, status):
        return status != OK or self.path == OBSERVE

    def by(self, user):
        return user.call(self.path, self.request, stream=self.path in ("Lease/LeaseKeepAlive", "Maintenance/Snapshot", OBSERVE))


def put_op(key):
    return {2: {1: key, 2: b"x"}}


def populate(member):
    """Creates the users, keys and leases of the table, and returns a connection as root."""
    nobody = User(member)
    nobody.add_role("a-keys", (READWRITE, b"a", b"b"))
    nobody.add_user("ann", "annpw", "a-keys")
    nobody.add_user("bob", "bobpw")
    for lease in SECRET_LEASE, OWN_LEASE:
        member.client.grant(3600, lease)
    member.client.fill([(b"a", b"1"), (b"a/leader", b"1"), (b"b", SECRET)])
    member.client.put(b"b/leased", SECRET, lease=SECRET_LEASE)
    return enable(member)


CALLS = [Call(*row) for row in (
    ("range", "KV/Range", {1: b"a"}, USER_EMPTY, DENIED, OK, OK),
    ("range outside", "KV/Range", {1: b"b"}, USER_EMPTY, DENIED, DENIED, OK),
    ("range to the end", "KV/Range", {1: b"a", 2: b"\0"}, USER_EMPTY, DENIED, DENIED, OK),
    ("range, serializable", "KV/Range", {1: b"a", 7: 1}, USER_EMPTY, DENIED, OK, OK),
    ("range, only counted", "KV/Range", {1: b"b", 9: 1}, USER_EMPTY, DENIED, DENIED, OK),
    ("range, only keys", "KV/Range", {1: b"a", 2: b"c", 8: 1}, USER_EMPTY, DENIED, DENIED, OK),
    ("range of the past", "KV/Range", {1: b"b", 4: 2}, USER_EMPTY, DENIED, DENIED, OK),
    ("put", "KV/Put", {1: b"a", 2: b"x"}, USER_EMPTY, DENIED, OK, OK),
    ("put outside", "KV/Put", {1: b"b", 2: b"x"}, USER_EMPTY, DENIED, DENIED, OK),
    ("put with a lease that is not there", "KV/Put", {1: b"b", 3: NO_LEASE}, USER_EMPTY, DENIED, DENIED, NO_SUCH_LEASE),
    ("delete", "KV/DeleteRange", {1: b"a/none"}, USER_EMPTY, DENIED, OK, OK),
    ("delete outside", "KV/DeleteRange", {1: b"none"}, USER_EMPTY, DENIED, DENIED, OK),
    ("txn without anything", "KV/Txn", {}, OK, OK, OK, OK),
    ("txn that reads", "KV/Txn", {2: {1: {1: b"a"}}}, USER_EMPTY, DENIED, OK, OK),
    ("txn that writes", "KV/Txn", {2: put_op(b"a")}, USER_EMPTY, DENIED, OK, OK),
    ("txn that writes in the branch not taken", "KV/Txn", {3: put_op(b"b")}, USER_EMPTY, DENIED, DENIED, OK),
    ("txn that compares", "KV/Txn", {1: {3: b"b", 4: 0}, 2: put_op(b"a")}, USER_EMPTY, DENIED, DENIED, OK),
    ("txn in a txn", "KV/Txn", {3: {4: {2: {4: {3: put_op(b"b")}}}}}, USER_EMPTY, DENIED, DENIED, OK),
    ("compact", "KV/Compact", {1: 10 ** 9}, USER_EMPTY, DENIED, DENIED, FUTURE),
    ("lease grant", "Lease/LeaseGrant", {1: 1000}, USER_EMPTY, OK, OK, OK),
    ("lease grant again", "Lease/LeaseGrant", {1: 1000, 2: OWN_LEASE}, USER_EMPTY, LEASE_EXISTS, LEASE_EXISTS, LEASE_EXISTS),
    ("lease revoke", "Lease/LeaseRevoke", {1: NO_LEASE}, USER_EMPTY, NO_SUCH_LEASE, NO_SUCH_LEASE, NO_SUCH_LEASE),
    ("lease revoke of a foreign one", "Lease/LeaseRevoke", {1: SECRET_LEASE}, USER_EMPTY, DENIED, DENIED, None),
    ("lease keep-alive", "Lease/LeaseKeepAlive", {1: SECRET_LEASE}, USER_EMPTY, DENIED, DENIED, OK),
    ("lease time to live", "Lease/LeaseTimeToLive", {1: SECRET_LEASE}, USER_EMPTY, OK, OK, OK),
    ("lease time to live with keys", "Lease/LeaseTimeToLive", {1: SECRET_LEASE, 2: 1}, USER_EMPTY, DENIED, DENIED, OK),
    ("leases", "Lease/LeaseLeases", {}, USER_EMPTY, DENIED, DENIED, OK),
    ("member list", "Cluster/MemberList", {}, USER_EMPTY, OK, OK, OK),
    ("member list, linearizable", "Cluster/MemberList", {1: 1}, USER_EMPTY, OK, OK, OK),
    ("member add", "Cluster/MemberAdd", {1: UNUSED_URL}, USER_EMPTY, DENIED, DENIED, None),
    ("member add of nothing", "Cluster/MemberAdd", {1: "http://"}, BAD_URLS, BAD_URLS, BAD_URLS, BAD_URLS),
    ("member remove", "Cluster/MemberRemove", {1: 1}, USER_EMPTY, DENIED, DENIED, NO_SUCH_MEMBER),
    ("member update", "Cluster/MemberUpdate", {1: 1, 2: UNUSED_URL}, USER_EMPTY, DENIED, DENIED,
     NO_SUCH_MEMBER),
    ("member promote", "Cluster/MemberPromote", {1: 1}, USER_EMPTY, DENIED, DENIED, NO_SUCH_MEMBER),
    ("alarm get", "Maintenance/Alarm", {}, USER_EMPTY, OK, OK, OK),
    ("alarm activate", "Maintenance/Alarm", {1: 1}, USER_EMPTY, DENIED, DENIED, OK),
    ("alarm deactivate", "Maintenance/Alarm", {1: 2}, USER_EMPTY, DENIED, DENIED, OK),
    ("status", "Maintenance/Status", {}, USER_EMPTY, OK, OK, OK),
    ("defragment", "Maintenance/Defragment", {}, USER_EMPTY, DENIED, DENIED, OK),
    ("hash", "Maintenance/Hash", {}, USER_EMPTY, DENIED, DENIED, OK),
    ("hash of keys", "Maintenance/HashKV", {}, USER_EMPTY, DENIED, DENIED, OK),
    ("snapshot", "Maintenance/Snapshot", {}, USER_EMPTY, DENIED, DENIED, OK),
    ("move leader", "Maintenance/MoveLeader", {1: 1}, USER_EMPTY, DENIED, DENIED, (9, "etcdserver: bad leader transferee")),
    ("downgrade", "Maintenance/Downgrade", {2: "x"}, USER_EMPTY, DENIED, DENIED,
     (3, "etcdserver: wrong downgrade target version format")),
    ("auth enable", "Auth/AuthEnable", {}, USER_EMPTY, DENIED, DENIED, OK),
    ("auth disable", "Auth/AuthDisable", {}, USER_EMPTY, DENIED, DENIED, None),
    ("auth status", "Auth/AuthStatus", {}, USER_EMPTY, DENIED, DENIED, OK),
    ("authenticate", "Auth/Authenticate", {1: "ann", 2: "no"}, AUTH_FAILED, AUTH_FAILED, AUTH_FAILED, AUTH_FAILED),
    ("authenticate nobody", "Auth/Authenticate", {1: "ghost", 2: "no"}, AUTH_FAILED, AUTH_FAILED, AUTH_FAILED, AUTH_FAILED),
    ("user add", "Auth/UserAdd", {1: "ann", 2: "x", 3: {}}, USER_EMPTY, DENIED, DENIED,
     (9, "etcdserver: user name already exists")),
    ("user get", "Auth/UserGet", {1: "ann"}, USER_EMPTY, DENIED, OK, OK),
    ("user get of nobody", "Auth/UserGet", {1: "ghost"}, USER_EMPTY, DENIED, DENIED, USER_NOT_FOUND),
    ("user list", "Auth/UserList", {}, USER_EMPTY, DENIED, DENIED, OK),
    ("user delete", "Auth/UserDelete", {1: "ghost"}, USER_EMPTY, DENIED, DENIED, USER_NOT_FOUND),
    ("user delete root", "Auth/UserDelete", {1: "root"}, USER_EMPTY, DENIED, DENIED,
     (3, "etcdserver: invalid auth management")),
    ("user change password", "Auth/UserChangePassword", {1: "ghost", 2: "x"}, USER_EMPTY, DENIED, DENIED, USER_NOT_FOUND),
    ("own password", "Auth/UserChangePassword", {1: "ann", 2: "x"}, USER_EMPTY, DENIED, DENIED, None),
    ("user grant role", "Auth/UserGrantRole", {1: "ghost", 2: "root"}, USER_EMPTY, DENIED, DENIED, USER_NOT_FOUND),
    ("own role", "Auth/UserGrantRole", {1: "ann", 2: "root"}, USER_EMPTY, DENIED, DENIED, None),
    ("user revoke role", "Auth/UserRevokeRole", {1: "ghost", 2: "root"}, USER_EMPTY, DENIED, DENIED, USER_NOT_FOUND),
    ("role add", "Auth/RoleAdd", {1: "a-keys"}, USER_EMPTY, DENIED, DENIED, (9, "etcdserver: role name already exists")),
    ("role get", "Auth/RoleGet", {1: "a-keys"}, USER_EMPTY, DENIED, OK, OK),
    ("role get root", "Auth/RoleGet", {1: "root"}, USER_EMPTY, DENIED, DENIED, ROLE_NOT_FOUND),
    ("role list", "Auth/RoleList", {}, USER_EMPTY, DENIED, DENIED, OK),
    ("role delete", "Auth/RoleDelete", {1: "ghost"}, USER_EMPTY, DENIED, DENIED, ROLE_NOT_FOUND),
    ("role grant permission", "Auth/RoleGrantPermission", {1: "ghost", 2: {1: 2, 2: b"k"}}, USER_EMPTY, DENIED, DENIED,
     ROLE_NOT_FOUND),
    ("own permission", "Auth/RoleGrantPermission", {1: "a-keys", 2: {1: 2, 2: b"b"}}, USER_EMPTY, DENIED, DENIED, None),
    ("role revoke permission", "Auth/RoleRevokePermission", {1: "ghost", 2: b"k"}, USER_EMPTY, DENIED, DENIED,
     ROLE_NOT_FOUND),
    ("lock", "v3lockpb.Lock/Lock", {1: b"a/l", 2: OWN_LEASE}, RECIPE_EMPTY, RECIPE_DENIED, OK, OK),
    ("lock outside", "v3lockpb.Lock/Lock", {1: b"b/l", 2: OWN_LEASE}, RECIPE_EMPTY, RECIPE_DENIED, RECIPE_DENIED, None),
    ("unlock", "v3lockpb.Lock/Unlock", {1: b"none"}, RECIPE_EMPTY, RECIPE_DENIED, RECIPE_DENIED, OK),
    ("campaign", "v3electionpb.Election/Campaign", {1: b"b", 2: OWN_LEASE}, RECIPE_EMPTY, RECIPE_DENIED, RECIPE_DENIED, None),
    ("proclaim", "v3electionpb.Election/Proclaim", {1: {1: b"b", 2: b"b/1", 3: 1, 4: OWN_LEASE}}, RECIPE_EMPTY, RECIPE_DENIED,
     RECIPE_DENIED, (2, "election: not leader")),
    ("leader", "v3electionpb.Election/Leader", {1: b"a"}, RECIPE_EMPTY, RECIPE_DENIED, OK, OK),
    ("resign", "v3electionpb.Election/Resign", {1: {1: b"b", 2: b"b/1", 3: 1, 4: OWN_LEASE}}, RECIPE_EMPTY, RECIPE_DENIED,
     RECIPE_DENIED, OK),
    # Without permission the observer's stream simply ends, without error or data. With permission it stays
    # open.
    ("observe", OBSERVE, {1: b"b"}, SILENT, SILENT, SILENT, OK),
    ("health", "grpc.health.v1.Health/Check", {}, OK, OK, OK, OK),
)]

# Where 3.5.16 differs from 3.6.14, which is the version that we follow.
DIFFERENT_IN_35 = {
    "txn in a txn",  # not looked into before 3.5.28
    "lease keep-alive", "leases",  # needed no permission for the keys
    "lease grant", "lease grant again", "lease revoke", "lease time to live", "member list", "member list, linearizable",
    "alarm get", "alarm activate", "alarm deactivate", "compact",  # needed no user before 3.5.28
    "status",  # was for root before 3.5.28
    "defragment", "hash", "hash of keys", "snapshot", "move leader", "downgrade",  # another text and code before 3.6
}
