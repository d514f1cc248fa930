#!/usr/bin/python3 -B
"""Measures etcdtop on a member with many keys and 2,000 events a second. Runs in the build folder.

  usage: top.py [--keys N]

For each job it prints the time from a keystroke to the frame that answers it, and the peak of resident memory so far.
Each keystroke is followed by "i", whose prompt tells that frame from those of the flood. Last comes the overview's output.
"""
import argparse
import random
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from harness.programs import BUILD, OURS, run
from harness.sandbox import Sandbox
from harness.terminal import DOWN, END, ENTER, ESCAPE, PAGE_DOWN, PAGE_UP, UP, Terminal, like

EVENTS = 2000
CANCEL = "\x03"
LABELS = "time between refreshes", "length of a step"  # of the prompt, in the present and in the past
# Nothing else on these screens has these parts of the labels. Each has two, because curses skips letters that are there already.
PROMPT = re.compile(b"ween|resh|leng|th of")
PATIENCE = 600  # seconds


def press(top: Terminal, key: str) -> float:
    """Returns the milliseconds until the answer."""
    top.pump(random.uniform(0.02, 0.06))
    seen, begun = len(top.raw), time.perf_counter()
    top.child.send(key + "i")
    while not PROMPT.search(top.raw, seen):
        assert top.read(PATIENCE)
    took = time.perf_counter() - begun
    top.child.send(CANCEL)
    top.wait(absent=LABELS)  # otherwise the next prompt may change nothing on the screen
    return took * 1000


def measure(top: Terminal, job: str, keys: Sequence[str]) -> None:
    times = [press(top, key) for key in keys]
    peak = re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{top.child.pid}/status").read_text())[0]
    print(f"{job:34}{statistics.median(times):8.1f}{max(times):9.1f}{int(peak) / 1024:7.0f}", flush=True)


def do_jobs(top: Terminal, keys: int) -> None:
    print(f"{'':34}{'median':>8}{'max, ms':>9}{'MB':>7}")
    top.send("3").wait("load000000000000")
    measure(top, "scroll the tree", [DOWN, PAGE_DOWN, END] * 20)
    top.send(f"/^load0*{keys - 1}$", ENTER)
    measure(top, "search all names", [DOWN] * 40)
    top.wait(f"load{keys - 1:012}", absent="reading", limit=PATIENCE)
    top.send("=", "nowhere", ENTER)
    measure(top, "search all values", [DOWN] * 60)
    top.send(ESCAPE, ",").wait("PAST")
    measure(top, "browse the past", [DOWN] * 60)
    top.send("z").wait("all keys", absent="PAST")

    top.send(":watch --prefix ''", ENTER).wait(like(r"\dk/s"))
    measure(top, "follow a stream", [UP, DOWN, END] * 20)
    measure(top, "scroll it into the past", [PAGE_UP * 5] * 60)
    top.send("/load000000000007", ENTER, UP)
    measure(top, "filter the whole history", [UP] * 60)
    top.wait(like("(?i)new +load000000000007"), limit=PATIENCE)
    measure(top, "afterwards", [UP] * 10)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--keys", type=int, default=1000000)
    keys = parser.parse_args().keys
    with Sandbox() as sandbox:
        member = sandbox.member().start()
        run(BUILD / "tests/bench/bench_load", member.address, keys, timeout=PATIENCE)
        # Every second request is a put.
        with subprocess.Popen([BUILD / "tests/bench/bench_tail", member.address, str(2 * EVENTS), "1000"], stdin=subprocess.PIPE,
                              stdout=subprocess.DEVNULL):
            top = sandbox.terminal(OURS.etcdtop, "--endpoints", member.address, width=120, height=36)
            top.settle_limit = 0
            top.wait("leader")
            do_jobs(top, keys)

            top.send("1").pump(3)
            seen, seconds = len(top.raw), 20
            top.pump(seconds)
            print(f"the overview writes {(len(top.raw) - seen) / seconds:.0f} bytes a second to the terminal")


if __name__ == "__main__":
    main()
