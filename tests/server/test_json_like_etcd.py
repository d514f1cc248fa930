"""The JSON gateway beside that of etcd 3.5: the same calls in the same order must get the same answers."""
import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.programs import ETCD35, OURS
from harness.waiting import wait_for
from json_calls import Post, WebSocket, ask, b64, count, enable_auth, first_lines, login, normal, observed

pytestmark = pytest.mark.hostile

HEADERS = ["Content-Type", "Grpc-Metadata-Content-Type", "Transfer-Encoding", "WWW-Authenticate", "Access-Control-Allow-Origin",
           "Access-Control-Allow-Methods", "Access-Control-Allow-Headers", "X-Content-Type-Options", "Connection"]
# Every path, called correctly and incorrectly. Later calls build on earlier ones.
CALLS = [
    ("kv/put", '{"key":"Zm9v","value":"YmFy"}'),
    ("kv/put", '{"key":"Zm9v","value":"YmF6","prevKv":true}'),
    ("kv/put", '{"key":"Zm9v","value":"YmF6","prev_kv":true,"no_such_field":[{"a":1}]}'),
    ("kv/put", '{"key":"Zm9v","lease":5}'),
    ("kv/put", '{"key":"Zm9v"'),
    ("kv/put", '{"key":"Zm9v","key":"Zm9v"}'),
    ("kv/put", '{"key":"Zm9v","value":"-_8"}'),
    ("kv/put", '{"key":"Zm9v","value":"a"}'),
    ("kv/put", '{"key":"Zm9v"} more'),
    ("kv/put", '{"key":"Zm9v",}'),
    ("kv/put", "{'key':1}"),
    ("kv/put", "[1]"), ("kv/put", "null"), ("kv/put", '"text"'), ("kv/put", "nul"), ("kv/put", "-"), ("kv/put", "5"),
    ("kv/put", ""), ("kv/put", "  \n"), ("kv/put", '{"key":5}'), ("kv/put", '{"key":"!!"}'), ("kv/put", '{"lease":"x"}'),
    ("kv/put", '{"lease":1.5}'), ("kv/put", '{"lease":9223372036854775808}'), ("kv/put", '{"lease":" 1"}'),
    ("kv/put", '{"key":"Zm9v","prev_kv":"true"}'),
    ("kv/put", '{"key":\n  "\\ud800"}'), ("kv/put", '{"key":"\\x"}'), ("kv/put", '{"\\u006bey":"Zm9v"}'),
    ("kv/range", '{"key":"Zm9v"}'),
    ("kv/range", '{"key":"Zm9v","limit":"1","revision":null,"serializable":true}'),
    ("kv/range", '{"key":"AA==","rangeEnd":"AA","sort_order":"DESCEND","sortTarget":3,"limit":1e0}'),
    ("kv/range", '{"key":"Zm9v","sort_order":"SIDEWAYS"}'),
    ("kv/range", '{"key":"Zm9v","sort_order":true}'),
    ("kv/range", '{"key":"Zm9v","revision":"1000000"}'),
    ("kv/range", '{"key":"bm9uZQ=="}'),
    ("kv/txn", '{"compare":[{"target":"CREATE","key":"Zm9v","createRevision":"2"}],'
               '"success":[{"requestPut":{"key":"Zm9v","value":"YmFy"}}]}'),
    ("kv/txn", '{"compare":[{"version":"4","result":"EQUAL","target":"VERSION","key":"Zm9v"}],'
               '"success":[{"request_range":{"key":"Zm9v"}}],"failure":[{"requestDeleteRange":{"key":"YQ=="}},'
               '{"request_txn":{"success":[{"request_put":{"key":"YQ=="}}]}}]}'),
    ("kv/txn", '{"success":[{"request_put":{"key":"YQ=="},"request_range":{"key":"YQ=="}}]}'),
    ("kv/txn", '{"success":[{}]}'), ("kv/txn", '{"success":{}}'), ("kv/txn", '{"success":[null]}'), ("kv/txn", "{}"),
    ("kv/deleterange", '{"key":"YQ==","prev_kv":true}'),
    ("kv/compaction", '{"revision":"100000"}'), ("kv/compaction", '{"revision":"3","physical":true}'),
    ("kv/compaction", '{"revision":"2"}'), ("kv/range", '{"key":"Zm9v","revision":"1"}'),
    ("lease/grant", '{"TTL":"100","ID":"77"}'), ("lease/grant", '{"TTL":100,"ID":77}'),
    ("lease/grant", '{"TTL":99999999999}'), ("kv/put", '{"key":"bGVhc2Vk","lease":"77"}'),
    ("lease/timetolive", '{"ID":"1","keys":true}'), ("kv/lease/timetolive", '{"ID":1}'),
    ("lease/leases", "{}"), ("kv/lease/leases", "{}"), ("lease/revoke", '{"ID":1}'), ("kv/lease/revoke", '{"ID":"77"}'),
    ("lease/revoke", '{"ID":-1}'),
    ("lease/keepalive", '{"ID":5}{"ID":"6"}'), ("lease/keepalive", ""), ("lease/keepalive", '{"ID"'),
    ("lease/keepalive", '{"ID":5}  [] {"ID":7}'), ("lease/keepalive", '{"ID":1}x'),
    ("cluster/member/list", "{}"), ("cluster/member/list", '{"linearizable":true}'), ("cluster/member/remove", '{"ID":5}'),
    ("cluster/member/add", '{"peerURLs":["x"]}'), ("cluster/member/update", '{"ID":"5","peerURLs":["http://127.0.0.1:1"]}'),
    ("cluster/member/promote", '{"ID":"5"}'), ("cluster/member/add", '{"peerURLs":"x"}'), ("cluster/member/remove", '{"ID":-1}'),
    ("maintenance/alarm", "{}"), ("maintenance/alarm", '{"action":"ACTIVATE","memberID":"7","alarm":"NOSPACE"}'),
    ("maintenance/status", "{}"), ("maintenance/alarm", '{"action":2,"memberID":"7","alarm":1}'),
    ("maintenance/status", "{}"), ("maintenance/defragment", "{}"), ("maintenance/hash", "{}"), ("maintenance/hashkv", "{}"),
    ("maintenance/hashkv", '{"revision":"100000"}'), ("maintenance/transfer-leadership", '{"targetID":"5"}'),
    ("maintenance/downgrade", '{"action":"VALIDATE","version":"x"}'), ("maintenance/snapshot", "{"),
    ("lock/lock", '{"name":"bA==","lease":"5"}'), ("lock/unlock", "{}"), ("lock/unlock", '{"key":"bm9uZQ=="}'),
    ("election/leader", '{"name":"ZQ=="}'), ("election/resign", "{}"), ("election/proclaim", '{"value":"YQ=="}'),
    ("election/proclaim", '{"leader":{"name":"ZQ==","key":"ZS8x","rev":"1","lease":"1"},"value":"YQ=="}'),
    ("election/campaign", '{"name":"ZQ==","lease":"5","value":"YQ=="}'),
]
# (path, body, method, headers)
UNUSUAL = [
    ("/v3/kv/put", "", "GET", {}), ("/v3/kv/put", "", "HEAD", {}), ("/v3/kv/put", "", "DELETE", {}),
    ("/v3/kv/put", "{}", "PUT", {}), ("/v3/watch", "", "GET", {}),
    ("/v3/kv/nothing", "{}", "POST", {}), ("/v3/", "{}", "POST", {}), ("/v3/kv/put/", "{}", "POST", {}),
    ("/v3alpha/kv/put", "{}", "POST", {}), ("/v3beta/kv/put", '{"key":"Zm9v"}', "POST", {}),
    ("/v3/kv/%70ut", '{"key":"Zm9v"}', "POST", {}), ("/v3/kv/put?pretty", '{"key":"Zm9v"}', "POST", {}),
    ("/v3/kv/put", '{"key":"Zm9v"}', "POST", {"Grpc-Timeout": "1n"}),
    ("/v3/kv/put", '{"key":"Zm9v"}', "POST", {"Grpc-Timeout": "x"}),
    ("/v3/kv/put", '{"key":"Zm9v"}', "POST", {"Grpc-Timeout": "20S", "Grpc-Metadata-Hasleader": "true"}),
    ("/v3/kv/put", '{"key":"Zm9v"}', "POST", {"Authorization": "nobody.1"}),
    ("/v3/kv/put", '{"key":"Zm9v"}', "POST", {"Content-Type": "text/plain", "Accept": "text/html"}),
    ("/v3/kv/put", "", "OPTIONS", {"Origin": "http://a.example", "Access-Control-Request-Method": "POST"}),
    ("/v3/watch", '{"create', "POST", {"Grpc-Timeout": "200m"}),
]


@pytest.fixture
def compare(sandbox):
    """compare(story) runs story(member), which returns a list, on a new member of each kind."""
    def on_both(story):
        ours, real = (story(sandbox.member("--bcrypt-cost=4", "--cors=*", release=release).start()) for release in (OURS, ETCD35))
        for our_step, real_step in zip(ours, real, strict=True):
            assert our_step == real_step
    return on_both


def answer(member, path, body, method="POST", headers=None):
    status, text, found = member.http(path, body, headers, method)
    text = re.sub(r'127\.0\.0\.1:\d+|"version":"[^"]*"', "<>", normal(text))
    if path.endswith("member/list"):
        text = re.sub(r'"(ID|name)":"\w+"', r'"\1":<>', text)
    return method, path, body, headers, status, {name: found[name] for name in HEADERS}, text


@pytest.mark.quick
def test_calls(compare):
    compare(lambda member: [answer(member, f"/v3/{path}", body) for path, body in CALLS])


def test_unusual_methods_paths_and_headers(compare):
    compare(lambda member: [answer(member, *request) for request in UNUSUAL])


def test_watches_with_history_refusals_and_a_deadline(compare):
    def story(member):
        member.client.put(b"other")
        start = member.client.put(b"w", b"1").header.revision
        member.client.put(b"w", b"2")
        member.client.delete(b"w")
        member.client.compact(start)
        with_progress = '{"createRequest":{"key":"AA==","range_end":"AA=="}} {"progress_request":{}}'
        return [
            first_lines(member, "watch", {"create_request": {"key": "dw==", "start_revision": start, "prev_kv": True}}, 2),
            sorted(map(str, first_lines(member, "watch", with_progress, 2))),  # etcd answers these in any order
            first_lines(member, "watch", {"create_request": {"key": "dw==", "start_revision": "1"}}, 2),
            first_lines(member, "watch", {"create_request": {"key": "Yg==", "range_end": "YQ=="}}, 1),
            first_lines(member, "watch", {"create_request": {"key": "dw=="}}, 2, {"Grpc-Timeout": "2S"})]
    compare(story)


def without_revisions(answers):
    return [re.sub(r'"(\w*revision|rev)":"\d+"', r'"\1":<>', normal(json.dumps(one, separators=(",", ":")))) for one in answers]


def test_a_lock_is_handed_on_and_who_stops_waiting_leaves_no_key(compare):
    def story(member):
        first, second = ({"name": b64("m"), "lease": member.client.grant(100, lease).ID} for lease in (9001, 9002))
        steps = [ask(member, "lock/lock", **first), ask(member, "lock/lock", **first)]
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(ask, member, "lock/lock", **second)
            wait_for("the second waits", lambda: count(member, b"m") == 2)
            steps += [ask(member, "lock/unlock", key=steps[0]["key"]), waiting.result()]
        impatient = Post(member, "lock/lock", first)
        wait_for("the first waits", lambda: count(member, b"m") == 2)
        impatient.close()
        wait_for("its key is gone", lambda: count(member, b"m") == 1)
        return without_revisions(steps)
    compare(story)


def test_an_election_with_two_candidates_and_an_observer(compare):
    def story(member):
        def election(method, **fields):
            return ask(member, f"election/{method}", **fields)
        name = b64("e")
        first, second = ({"name": name, "lease": member.client.grant(100, lease).ID} for lease in (9001, 9002))
        election("campaign", **first, value=b64("a"))
        with member.http_stream("/v3/election/observe", {"name": name}) as observer, ThreadPoolExecutor() as pool:
            steps = [observed(observer)]
            leader = election("campaign", **first, value=b64("b"))["leader"]
            steps.append(observed(observer))
            waiting = pool.submit(election, "campaign", **second, value=b64("c"))
            wait_for("the second candidate", lambda: count(member, b"e") == 2)
            steps += [election("proclaim", leader=leader, value=b64("d")), observed(observer)]
            stale = {**leader, "rev": "1"}
            steps += [election("proclaim", leader=stale, value=b64("d")), election("leader", name=name)]
            steps += [election("resign", leader=stale), election("resign", leader=leader), waiting.result(), observed(observer)]
            member.client.revoke(9002)
            return without_revisions([*steps, election("leader", name=name)])
    compare(story)


def test_websockets_carry_one_line_in_each_message(compare):
    def story(member):
        steps = []
        for path, request in (("kv/put", b'{"key":"d3M=","value":"MQ=="}'), ("kv/range", b'{"key":"d3M="}'), ("kv/put", b"{}"),
                              ("kv/put", b"[]")):
            with WebSocket(member, path) as unary:
                unary.send(request)
                steps.append((path, unary.status_line, unary.headers["Sec-WebSocket-Accept"], unary.text()))
        with WebSocket(member, "watch") as watch:
            watch.send(b'{"create_request":{"key":"d3M="}}')
            steps.append(watch.text())
            member.client.put(b"ws", b"2")
            steps.append(watch.text())
            watch.send(b'{"create_request":', final=False)
            watch.send(b'{"key":"d3M=","watch_id":9}}', WebSocket.CONTINUATION)
            return [*steps, watch.text()]
    compare(story)


@pytest.mark.parametrize("caller", ["anonymous", "bad token", "ann", "root"])
def test_locks_and_elections_have_the_permissions_of_their_caller(compare, caller):
    def story(member):
        enable_auth(member)
        has_account = caller in ("ann", "root")
        headers = {} if caller == "anonymous" else {"Authorization": login(member, caller) if has_account else "nobody.1"}
        calls = [("kv/put", {"key": b64("bx")}), ("kv/put", {"key": b64("a/x")}), ("lock/lock", {"name": b64("b")}),
                 ("election/leader", {"name": b64("a")}), ("election/campaign", {"name": b64("c"), "value": "eA=="}),
                 ("lock/lock", {"name": b64("a/l")})]
        steps = [(path, answer(member, f"/v3/{path}", body, headers=headers)[-3:]) for path, body in calls]
        if caller == "ann":
            steps.append(first_lines(member, "watch", {"create_request": {"key": b64("b/x")}}, 1, headers))
        volatile = re.compile(r'"(\w*revision|rev|lease|key)":"[^"]*"')
        return [volatile.sub(r'"\1":<>', str(step)) for step in steps] if has_account else steps
    compare(story)
