#!/usr/bin/env python3
"""Which folder may include which. Each row names a folder and the folders it uses; a folder uses only those of rows above its own,
so no two can need each other. A new arrow is a decision about the architecture: it is made here, and doc/ARCHITECTURE.md shows it."""
import os
import re
import subprocess
import sys

ROOMS = """
src/base
src/api                  base
src/raft                 base
src/fs                   base
src/wal                  base raft fs
src/bolt                 base fs
src/backend              base fs wal bolt
src/mvcc                 base api backend
src/watch                base api mvcc
src/accounting           base api mvcc watch
src/rules                base api
src/lease                base api backend mvcc
src/auth                 base api backend lease
src/cluster              base api raft backend
src/node                 base api raft bolt backend mvcc watch lease auth cluster
src/member               base api raft fs wal bolt backend mvcc cluster node
src/archive/format       base api fs bolt backend mvcc member
src/archive/restore      base api fs bolt mvcc lease member archive/format
src/archive/ship         base fs member archive/format
src/archive/retain       base fs member archive/format archive/ship
src/archive/write        base api fs bolt mvcc lease member archive/format archive/restore archive/retain
src/rescue               base api raft fs wal bolt backend mvcc lease auth cluster node member archive/format archive/restore
                         archive/write
src/password             base
src/sim                  base api raft fs wal bolt backend mvcc watch cluster node member
src/net                  base
src/tls                  base net
src/http                 base net
src/grpc                 base net tls http
src/client               base api net tls grpc
src/flight               base api fs
server/process           base fs
server/log               base fs net
server/conditions        base api net
server/recorder          base api net flight
server/options           base api cluster tls
server/settings          base rules net server/log server/options
server/engine            base fs wal backend watch node member net mvcc archive/format
server/login             base auth node tls grpc
server/tracing           base net tls grpc
server/accounting        base api mvcc lease accounting rules cluster node net tls grpc server/log server/engine server/conditions
server/rules             base api fs mvcc watch accounting rules node member grpc server/engine server/accounting server/settings
server/services          base api password mvcc bolt backend node net grpc server/engine server/login server/tracing server/accounting
                         server/conditions server/recorder server/rules
server/peer              base api raft fs wal bolt mvcc cluster member net tls http client server/options server/engine server/login
                         server/conditions rules server/rules
server/maintenance       base api fs bolt backend cluster node member net server/options server/engine server/peer archive/format
                         archive/ship archive/retain archive/write server/settings rules
server/http              base api wal backend node net tls http grpc server/process server/options server/engine server/services
                         server/peer server/maintenance server/accounting server/conditions server/rules
server/forwarder         base net server/log
server/proxy             base api net tls http grpc client server/process server/log server/http
server                   base api raft fs wal backend cluster member rescue password net tls http grpc server/log server/options
                         server/engine server/login server/services server/peer server/maintenance server/http server/forwarder server/proxy
                         server/tracing server/process server/accounting server/conditions server/recorder flight server/rules accounting
                         bolt archive/ship server/settings
src/tools/value          base api
src/tools/logs           base
src/tools/source         base api raft fs wal backend watch cluster node member archive/format archive/restore net grpc logs
src/tools/triage         base api accounting rules
src/tools/triage/collect base api net tls http client accounting triage
src/tools/triage/facts   base api accounting rules triage triage/collect
src/tools/triage/catalogue
src/tools/triage/judge   base http triage triage/collect triage/facts triage/catalogue
src/tools/triage/past    base api logs triage triage/collect triage/facts triage/judge
src/tools/triage/report  base triage triage/collect triage/facts triage/judge triage/past
src/tools/host           base fs raft wal cluster member logs net tls http client triage triage/collect triage/facts triage/past
src/tools/playback       base api fs net client logs triage triage/collect triage/facts triage/judge flight
src/tools/incident       base flight logs host playback triage/judge triage/past
shell/present            base api value triage
shell/base               base api value host fs net client source logs rules archive/format archive/restore shell/present
shell/transfer           base api value fs mvcc lease member archive/ship archive/retain archive/write net http client shell/present
                         shell/base
shell/offline            base api raft fs backend mvcc auth cluster net client member archive/format archive/restore archive/ship rescue shell/present
                         password tls host source shell/base rules
shell/commands           base api value host accounting fs net tls http client source triage shell/present shell/base triage/judge
                         triage/collect triage/facts triage/report logs playback incident shell/transfer shell/offline rules
                         member archive/format
shell/script             base api mvcc shell/present shell/base shell/commands
shell/txn                base api client value mvcc shell/present shell/base shell/transfer shell/commands shell/script
shell/repl               base api value accounting fs mvcc net client shell/present shell/base shell/transfer shell/commands
                         shell/script shell/txn
shell                    base shell/base shell/repl
tui/screen               base net triage
tui/data                 base api incident value host fs net client triage shell/present shell/commands tui/screen triage/collect
                         triage/judge accounting
tui/app                  base api value host fs net http client triage shell/present shell/base shell/commands shell/repl tui/screen
                         tui/data triage/collect
tui/views                base api playback value host accounting client triage shell/present shell/base shell/commands shell/txn
                         tui/screen tui/data tui/app triage/collect triage/judge triage/report rules
tui/lab/words            base shell/base
tui/lab/frame            base api raft cluster tui/screen tui/lab/words
tui/lab/paper            base tui/lab/frame
tui/lab/stage            base api raft mvcc cluster node sim tui/lab/words tui/lab/frame tui/lab/paper
tui/lab/live             base api wal net client tui/lab/words tui/lab/frame
tui/lab/picture          base tui/screen tui/lab/frame
tui/lab/session          base tui/screen tui/lab/words tui/lab/frame tui/lab/stage tui/lab/live tui/lab/picture
tui/lab                  base fs tui/screen tui/app tui/lab/words tui/lab/frame tui/lab/live tui/lab/picture tui/lab/session
tui/lab/web              base fs tui/app tui/lab/frame tui/lab/session tui/lab
tui/lab/web/wasm         base api fs tui/app tui/lab tui/lab/web
tui/lab/web/wasm/include
tui/lab/program          base net tui/screen tui/app tui/lab/picture tui/lab/session tui/lab tui/lab/web
tui                      base api playback incident value host source fs net client triage shell/base shell/repl tui/screen tui/data
                         tui/app tui/views tui/lab/program triage/collect triage/judge triage/report shell/
"""


def read_rooms():
    rooms, room = {}, None
    for line in ROOMS.strip("\n").splitlines():
        words = line.split()
        if not line.startswith(" "):
            room = words.pop(0)
            rooms[room] = []
        rooms[room] += [next(filter(os.path.isdir, (f"src/{word}", f"src/tools/{word}")), word.rstrip("/")) for word in words]
    return rooms


def includes(path):
    with open(path, encoding="utf-8") as source:
        for number, line in enumerate(source, 1):
            match = re.match(r'\s*#\s*include\s*"([^"]+)"', line)
            if match:
                yield number, match[1]


def is_private_to_node(header):
    if not header.startswith("src/node/"):
        return False
    with open("src/node/parts.def") as parts:
        return os.path.basename(header)[:-2] in ("node_internal", *re.findall(r"(\w+)\.c ", parts.read()))


def find(name, folder):
    for path in (f"src/{name}", name, f"{folder}/{name}"):
        if os.path.exists(path):
            return path
    return None  # made by the build, as rpc.pb-c.h


def main():
    os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
    rooms, wrong, seen = read_rooms(), [], []
    for room, uses in rooms.items():
        seen.append(room)
        wrong += [f"rooms.py: {room} uses {used}, whose row is below its own" for used in uses if used not in seen]
        if not os.path.isdir(room):
            wrong.append(f"rooms.py: there is no folder {room}")
            continue
        for name in sorted(os.listdir(room)):
            path = f"{room}/{name}"
            if not path.endswith((".c", ".h")):
                continue
            for number, included in includes(path):
                target = find(included, room)
                if target and os.path.dirname(target) not in [room, *uses]:
                    wrong.append(f"{path}:{number}: {room} must not include {included}")
                elif target and room != "src/node" and is_private_to_node(target):
                    wrong.append(f"{path}:{number}: {included} is private to src/node")
    found = subprocess.run(["find", "src", "server", "shell", "tui", "-name", "*.[ch]"], capture_output=True, text=True, check=True)
    unknown = {os.path.dirname(path) for path in found.stdout.split()} - set(rooms)
    wrong += [f"rooms.py: {folder} has no row" for folder in sorted(unknown)]
    print("\n".join(wrong) or f"{len(rooms)} folders include only what stands below them")
    return 1 if wrong else 0


sys.exit(main())
