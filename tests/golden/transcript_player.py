"""Runs the commands of a transcript, and tells how they differ from it. transcripts/README.md describes the format."""
import base64
import contextlib
import json
import os
import re
import signal
import subprocess
import time
from pathlib import Path

import pytest
from harness.options import scale
from harness.programs import run
from harness.waiting import are_at_rest, wait_for
from masking import masked, masked_fields

HERE = Path(__file__).parent
RECORDED_VERSION = "3.5.30"
# Our client adds the reason for a failed connection. etcd's client only writes it to the log.
CAUSE = re.compile(r"(?<=context deadline exceeded): [^)\n]*")
# The pauses before and after the steps only give a command time to go wrong: to end by itself, or to print too much.
SHARE_OF_PAUSES = scale(0.2, in_soak=1)


def read_transcript(name):
    return [json.loads(line) for line in (HERE / f"transcripts/{name}.jsonl").read_bytes().splitlines()]


def read_table(name):
    return json.loads((HERE / name).read_bytes())


def deviate(case, entry):
    """Changes a case as an entry of a table says."""
    case.update({field: entry[field] for field in ("exit", "stdout", "stderr", "stdin", "min_seconds", "omit") if field in entry})
    case["volatile"] = entry.get("volatile_instead", case["volatile"] + entry.get("volatile", []))
    for field in "stdout", "stderr":
        for old, new in entry.get(f"edit_{field}", []):
            assert old in case[field], f"{case['name']} has no {old!r} to be replaced"
            case[field] = case[field].replace(old, new)
    commands = [step.get("argv", []) for step in [case, *case.get("background", {}).get("during", [])]]
    for old, new in entry.get("edit_argv", []):
        assert any(old in word for argv in commands for word in argv), f"{case['name']} has no {old!r} to be replaced"
        for argv in commands:
            argv[:] = [word.replace(old, new) for word in argv]


def difference(what, actual, expected):
    return [] if actual == expected else [f"{what}\n      got      {actual!r}\n      expected {expected!r}"]


def version_of(*command):
    return re.search(r"[Vv]ersion: (\S+)", run(*command).stdout)[1]


class Player:
    """client: the release whose tools are used. servers: $EP, and perhaps $EP2."""

    def __init__(self, sandbox, client, servers):
        self.sandbox, self.client, self.servers = sandbox, client, servers
        self.server_version = version_of(servers[0].release.etcd, "--version")
        self.client_version = version_of(client.etcdctl, "version")
        self.folder = sandbox.path("scratch")
        self.folder.mkdir()
        unused = sandbox.port()
        self.variables = {"EP": servers[0].address, "PEER": f"127.0.0.1:{servers[0].peer_port}",
                          "DEAD": f"127.0.0.1:{sandbox.port()}", "BADPEER": f"127.0.0.1:{unused}",
                          "BADPEER2": f"127.0.0.2:{unused}", "TMP": str(self.folder)}
        if len(servers) > 1:
            self.variables["EP2"] = servers[1].address
        header = servers[0].status().header
        for name, number in ("CID", header.cluster_id), ("MID", header.member_id):
            self.variables.update({name: f"{number:x}", f"{name}_DEC": str(number)})

    def cases(self, transcript):
        """With the deviations of this client and this server."""
        tables = [read_table(name) for name in ("timing.json", "v36.json" if self.client.ours else "client-3.5.json",
                                                "server-ours.json" if self.servers[0].release.ours else "server-3.5.json")]
        kind = "ours" if self.client.ours else "real"
        for case in read_transcript(transcript):
            for entry in (entry for table in tables for entry in table.get(f"{transcript}/{case['name']}", [])):
                if self.server_version.startswith(entry.get("server", "")) and entry.get("client", kind) == kind:
                    deviate(case, entry)
            if not case.get("omit"):
                yield case

    # ---- variables ----

    def fill_in(self, text):
        for name in sorted(self.variables, key=len, reverse=True):
            text = text.replace(f"${name}", self.variables[name])
        return text

    def take_out(self, output):
        text = output.decode(errors="replace")
        text = re.sub(r"\b(Member|cluster) +(?=[0-9a-f]{9,15}\b)", r"\1 ", text)  # ids are padded with blanks
        for version in self.server_version, self.client_version:
            text = re.sub(rf"\b{re.escape(version)}\b", RECORDED_VERSION, text)
        for name, value in sorted(self.variables.items(), key=lambda item: -len(item[1])):
            if len(value) >= 6:
                text = text.replace(value, f"${name}")
        # A small lease id may have so few digits that the mask for hexadecimal ids would match it.
        return re.sub(r'("lease":|"Lease" : |"ID":|"ID" : )[0-9]{12,16}\b', r"\g<1>1000000000000000000", text)

    def capture(self, case, output):
        for name, pattern in case.get("capture", {}).items():
            if found := re.search(pattern, output.decode(errors="replace")):
                self.variables[name] = found[1]
                if re.fullmatch("[0-9a-f]{9,16}", found[1]):
                    self.variables[f"{name}_DEC"] = str(int(found[1], 16))

    # ---- running ----

    def command(self, case):
        program, *words = map(self.fill_in, case["argv"])
        return [self.client.folder / program if program in ("etcdctl", "etcdutl") else program, *words]

    def surroundings(self, case):
        own = {name: self.fill_in(text) for name, text in case.get("env", {}).items()}
        return {"cwd": self.folder,
                "env": {"PATH": f"{self.client.folder}:{os.environ['PATH']}", "LC_ALL": "C.UTF-8", "TZ": "UTC", **own}}

    def input_of(self, case):
        if "stdin_repeat" in case:
            return (case["stdin_repeat"][0] * case["stdin_repeat"][1]).encode()
        return base64.b64decode(case["stdin_b64"]) if "stdin_b64" in case else self.fill_in(case.get("stdin", "")).encode()

    def settle(self, *clients):
        """Outlasts the short timers with which programs gather their work. If they never rest, the comparison decides."""
        with contextlib.suppress(pytest.fail.Exception):
            wait_for("all rest", lambda: are_at_rest([process.pid for process in (*clients, *self.servers)], 0.02), 10)

    def in_foreground(self, case):
        done = run(*self.command(case), input=self.input_of(case), status=None, text=False, **self.surroundings(case))
        return done.returncode, done.stdout, done.stderr

    def feed(self, command, data, plan):
        gap = plan.get("line_gap_ms", 0)
        with contextlib.suppress(BrokenPipeError):
            for piece in data.splitlines(True) if gap else [data]:
                command.process.stdin.write(piece)
                self.settle(command)
                time.sleep(gap / 1000)
        if not plan.get("stdin_open"):
            command.process.stdin.close()

    def step(self, step, masks):
        if "sleep_ms" in step:
            time.sleep(step["sleep_ms"] / 1000)
            return []
        status, output, _ = self.in_foreground(step)
        return difference(f"exit of {step['argv']}", status, step["exit"]) + self.judge_output(output, {**step, "volatile": masks})

    def in_background(self, case, problems):
        plan, errors = case["background"], self.sandbox.path("stderr")
        with open(errors, "wb") as file:
            command = self.sandbox.spawn(*self.command(case), stdin=subprocess.PIPE, stderr=file, bufsize=0, **self.surroundings(case))
        with command.process.stdin as stdin:
            self.feed(command, self.input_of(case), plan)
            self.settle(command)
            for step in plan["during"] or [{"sleep_ms": plan["start_wait_ms"] * SHARE_OF_PAUSES}]:
                problems += self.step(step, case["volatile"])
                self.settle(command)
            with contextlib.suppress(pytest.fail.Exception):  # the comparison shows what is missing
                wait_for("all output", lambda: not command.running or not self.judge_output(command.log_path.read_bytes(), case))
            time.sleep(plan["end_wait_ms"] * SHARE_OF_PAUSES / 1000)
            self.settle(command)
            if plan.get("end") == "eof":
                stdin.close()
            elif plan.get("end") != "exit":
                command.process.send_signal(signal.Signals[f"SIG{plan['signal']}"])
            return command.ended(60), command.log_path.read_bytes(), errors.read_bytes()

    # ---- judging ----

    def judge_output(self, output, case):
        self.capture(case, output)
        masks, problems = case["volatile"], []
        if "pb_type" in case:
            problems += difference("message", masked_fields(output, masks), masked_fields(base64.b64decode(case["stdout_b64"]), masks))
        elif case.get("stdout") is not None:
            problems += difference("stdout", masked(self.take_out(output), masks), masked(case["stdout"], masks))
        widths = {len(line) for line in output.decode(errors="replace").splitlines() if line.startswith(tuple("+|┌│├└"))}
        if "table" in masks and len(widths) > 1:
            problems.append("the lines of the table are not equally wide")
        return problems

    def play(self, case):
        """Returns how the command differs from the transcript."""
        problems, began = [], time.monotonic()
        status, output, errors = self.in_background(case, problems) if "background" in case else self.in_foreground(case)
        if time.monotonic() - began < case.get("min_seconds", 0):
            problems.append(f"took less than {case['min_seconds']} s")
        if case["argv"][0] == "sleep":
            self.settle()  # the server finishes what has become due
        expected = case["exit"]
        if isinstance(expected, str):  # to exit with 128 + the number of a signal is the same as to be killed by it
            number = signal.Signals[expected.replace("signal:", "SIG")]
            expected = -number if status < 0 else 128 + number
        problems += difference("exit", status, expected) + self.judge_output(output, case)
        masks = [*case["volatile"], "log_line"]
        return problems + difference("stderr", masked(CAUSE.sub("", self.take_out(errors)), masks), masked(case["stderr"] or "", masks))
