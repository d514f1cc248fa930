"""The jobs that everyday.py times: etcd's commands, and the HTTP routes of its client port.

A line is a command, or an HTTP method with a path and a body. In a body, <text> stands for the text in base64. $name stands for
the result of that method of everyday.Operands, which is called once for each run, before the clock starts.

The jobs run in this order. Those that remove history or change the cluster come last."""
from typing import NamedTuple


class Job(NamedTuple):
    line: str
    before: tuple[str, ...] = ()  # lines that are not timed
    after: tuple[str, ...] = ()
    input: str = ""
    until_output: str = ""  # for a job that does not end by itself
    until_key: str = ""     # the same, if it prints nothing


LOADED = '"key": "<load>", "range_end": "<loae>"'
ADD_USER = ("etcdctl user add u$n --no-password",)
ADD_ROLE = ("etcdctl role add r$n",)
GRANT_ROLE = (*ADD_USER, "etcdctl user grant-role u$n root")
GRANT_PERMISSION = (*ADD_ROLE, "etcdctl role grant-permission r$n read key")
ENABLE_AUTH = ("POST /v3/auth/enable {}",)
DISABLE_AUTH = ("etcdctl auth disable --user=root:secret",)
REMOVE_LEARNER = ("etcdctl member remove $last_learner_hex",)
CAMPAIGN = ('POST /v3/election/campaign {"name": "<e$n>", "lease": $lease, "value": "<v>"}',)

JOBS = [
    Job("etcdctl version"),
    Job("etcdctl help"),
    Job("etcdctl options"),
    Job("etcdctl completion bash"),
    Job("etcdctl put key value"),
    Job("etcdctl get $last_key"),
    Job("etcdctl get load --prefix"),
    Job("etcdctl get load --prefix --keys-only"),
    Job("etcdctl get load --prefix --count-only -w fields"),
    Job("etcdctl get load --prefix --sort-by=MODIFY --order=DESCEND --limit=10"),
    Job("etcdctl get load --prefix --hex"),
    Job("etcdctl get load --prefix -w fields"),
    Job("etcdctl get load --prefix -w json"),
    Job("etcdctl get load --prefix -w protobuf"),
    Job("etcdctl del key", before=("etcdctl put key value",)),
    Job("etcdctl txn", input='version("key") > "0"\n\nput key then\n\nput key else\n\n'),
    Job("etcdctl watch load --prefix --rev=$recent_revision", until_output="$last_key"),
    Job("etcdctl watch load --prefix --rev=$recent_revision -w json", until_output="<$last_key>"),
    Job("etcdctl make-mirror --prefix=load0000000000 --dest-prefix=copy$n/ $address", until_key="copy$n/99"),
    Job("etcdctl lease grant 3600"),
    Job("etcdctl lease keep-alive --once $lease_hex"),
    Job("etcdctl lease timetolive --keys $lease_hex"),
    Job("etcdctl lease revoke $lease_hex"),
    Job("etcdctl lease list"),
    Job("etcdctl lock l$n true"),
    Job("etcdctl lock l$n", until_output="l$n/"),
    Job("etcdctl elect e$n proposal", until_output="proposal"),
    Job("etcdctl alarm list"),
    Job("etcdctl alarm disarm"),
    Job("etcdctl endpoint health"),
    Job("etcdctl endpoint status -w table"),
    Job("etcdctl endpoint hashkv"),
    Job("etcdctl member list -w table"),
    Job("etcdctl snapshot save $new_path"),
    Job("etcdctl user add u$n:secret"),
    Job("etcdctl user passwd u$n --interactive=false", before=ADD_USER, input="secret\n"),
    Job("etcdctl user get root"),
    Job("etcdctl user list"),
    Job("etcdctl user grant-role u$n root", before=ADD_USER),
    Job("etcdctl user revoke-role u$n root", before=GRANT_ROLE),
    Job("etcdctl user delete u$n", before=ADD_USER),
    Job("etcdctl role add r$n"),
    Job("etcdctl role get root"),
    Job("etcdctl role list"),
    Job("etcdctl role grant-permission r$n read key", before=ADD_ROLE),
    Job("etcdctl role revoke-permission r$n key", before=GRANT_PERMISSION),
    Job("etcdctl role delete r$n", before=ADD_ROLE),
    Job("etcdctl auth status"),
    Job("etcdctl auth enable", after=DISABLE_AUTH),
    Job("etcdctl auth disable --user=root:secret", before=ENABLE_AUTH),

    Job("etcdutl version"),
    Job("etcdutl help"),
    Job("etcdutl completion bash"),
    Job("etcdutl snapshot status $snapshot"),
    Job("etcdutl snapshot restore $snapshot --data-dir=$new_path"),
    Job("etcdutl hashkv $stopped_member/member/snap/db"),
    Job("etcdutl defrag --data-dir=$stopped_member"),
    Job("etcdutl migrate --data-dir=$stopped_member --target-version=$older_version --force"),

    Job("GET /version"),
    Job("GET /health"),
    Job("GET /livez"),
    Job("GET /readyz"),
    Job("GET /metrics"),
    Job("GET /debug/vars"),
    Job('POST /v3/kv/put {"key": "<key>", "value": "<value>"}'),
    Job('POST /v3/kv/range {"key": "<$last_key>"}'),
    Job('POST /v3/kv/range {' + LOADED + '}'),
    Job('POST /v3/kv/deleterange {"key": "<key>"}', before=("etcdctl put key value",)),
    Job('POST /v3/kv/txn {"success": [{"request_put": {"key": "<key>"}}]}'),
    Job('POST /v3/watch {"create_request": {' + LOADED + ', "start_revision": $recent_revision}}', until_output="<$last_key>"),
    Job('POST /v3/lease/grant {"TTL": 3600}'),
    Job('POST /v3/lease/keepalive {"ID": $lease}'),
    Job('POST /v3/lease/timetolive {"ID": $lease}'),
    Job('POST /v3/lease/revoke {"ID": $lease}'),
    Job("POST /v3/lease/leases {}"),
    Job('POST /v3/lock/lock {"name": "<l$n>", "lease": $lease}'),
    Job('POST /v3/lock/unlock {"key": "<key>"}', before=("etcdctl put key value",)),
    Job(*CAMPAIGN),
    Job('POST /v3/election/leader {"name": "<e$n>"}', before=CAMPAIGN),
    Job('POST /v3/election/observe {"name": "<e$n>"}', before=CAMPAIGN, until_output="result"),
    Job('POST /v3/election/proclaim {"leader": $leader_key, "value": "<w>"}'),
    Job('POST /v3/election/resign {"leader": $leader_key}'),
    Job("POST /v3/maintenance/alarm {}"),
    Job("POST /v3/maintenance/status {}"),
    Job("POST /v3/maintenance/hash {}"),
    Job("POST /v3/maintenance/hashkv {}"),
    Job("POST /v3/maintenance/snapshot {}"),
    Job("POST /v3/cluster/member/list {}"),
    Job('POST /v3/auth/user/add {"name": "u$n", "password": "secret"}'),
    Job('POST /v3/auth/user/changepw {"name": "u$n", "password": "secret"}', before=ADD_USER),
    Job('POST /v3/auth/user/get {"name": "root"}'),
    Job("POST /v3/auth/user/list {}"),
    Job('POST /v3/auth/user/grant {"user": "u$n", "role": "root"}', before=ADD_USER),
    Job('POST /v3/auth/user/revoke {"name": "u$n", "role": "root"}', before=GRANT_ROLE),
    Job('POST /v3/auth/user/delete {"name": "u$n"}', before=ADD_USER),
    Job('POST /v3/auth/role/add {"name": "r$n"}'),
    Job('POST /v3/auth/role/get {"role": "root"}'),
    Job("POST /v3/auth/role/list {}"),
    Job('POST /v3/auth/role/grant {"name": "r$n", "perm": {"key": "<key>"}}', before=ADD_ROLE),
    Job('POST /v3/auth/role/revoke {"role": "r$n", "key": "<key>"}', before=GRANT_PERMISSION),
    Job('POST /v3/auth/role/delete {"role": "r$n"}', before=ADD_ROLE),
    Job("POST /v3/auth/status {}"),
    Job("POST /v3/auth/enable {}", after=DISABLE_AUTH),
    Job('POST /v3/auth/authenticate {"name": "root", "password": "secret"}', before=ENABLE_AUTH, after=DISABLE_AUTH),

    Job("etcdctl compaction --physical $revision"),
    Job('POST /v3/kv/compaction {"revision": $revision, "physical": true}'),
    Job("etcdctl defrag"),
    Job("POST /v3/maintenance/defragment {}"),
    Job("etcdctl check datascale"),
    Job("etcdctl member add new --learner --peer-urls=$peer_url", after=REMOVE_LEARNER),
    Job('POST /v3/cluster/member/add {"peerURLs": ["$peer_url"], "isLearner": true}', after=REMOVE_LEARNER),
    Job("etcdctl member update $learner_hex --peer-urls=$peer_url", after=REMOVE_LEARNER),
    Job('POST /v3/cluster/member/update {"ID": "$learner", "peerURLs": ["$peer_url"]}', after=REMOVE_LEARNER),
    Job("etcdctl member remove $learner_hex"),
    Job('POST /v3/cluster/member/remove {"ID": "$learner"}'),
    Job("etcdctl move-leader $follower_hex"),
    Job('POST /v3/maintenance/transfer-leadership {"targetID": "$follower"}'),
    Job("etcdctl downgrade validate $older_version"),
    Job('POST /v3/maintenance/downgrade {"action": "VALIDATE", "version": "$older_version"}'),
]

NOT_TIMED = {
    "etcdctl check perf": "it runs for a minute, whatever the server's speed",
    "etcdctl downgrade enable": "the cluster changes its version seconds later, so the next run would find another cluster",
    "etcdctl downgrade cancel": "it needs `downgrade enable`",
    "etcdctl member promote": "each run needs a new member that has caught up; the request costs what `member update` costs",
    "POST /v3/cluster/member/promote": "as `etcdctl member promote`",
    "POST /v3/auth/disable": "it needs a token; `etcdctl auth disable` times the same call",
    "GET /debug/pprof": "it is off by default, and the profiles of Go and C have nothing in common",
}
