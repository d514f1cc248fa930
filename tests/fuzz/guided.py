#!/usr/bin/env python3
"""Builds fuzz targets with libFuzzer, AddressSanitizer and UndefinedBehaviorSanitizer, and runs them.

FOLDER/work/NAME keeps the inputs that a target has found and its log, so that the next run goes on from there. Time is processor time:
a busy machine makes a run longer, not weaker."""
import argparse
import base64
import os
import platform
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
ENVIRONMENT = os.environ | {"MAKEFLAGS": "", "srcdir": str(SOURCE), "UBSAN_OPTIONS": "print_stacktrace=1"}
# clang would report NULL + 0, which empty slices have and N3322 has made valid C. The builds with gcc check pointers for overflow.
CFLAGS = "-O1 -gline-tables-only -w -fno-sanitize=pointer-overflow"
# Inputs are as long as in driver.c. Leaks are sought at the end, since a target's threads may hide a pointer while they run.
OPTIONS = "-max_len=65536", "-rss_limit_mb=4096", "-report_slow_units=600", "-detect_leaks=0"
CORPUS_MAX = 24 * 1024  # bytes for each target, so that the corpus stays small enough for git and for `make check`
PROCESSORS = len(os.sched_getaffinity(0))


def build(folder: Path, programs: list[str]) -> None:
    folder.mkdir(exist_ok=True)
    if not (folder / "Makefile").exists():
        compiler = "ccache clang" if shutil.which("ccache") else "clang"
        subprocess.run([SOURCE / "configure", "--quiet", f"CC={compiler}", f"CFLAGS={CFLAGS}",
                        "--enable-sanitizers=address,undefined,fuzzer-no-link"], cwd=folder, check=True)
    runtime = Path(subprocess.check_output(["clang", "-print-runtime-dir"], text=True).strip())
    libfuzzer = next(path for name in (f"-{platform.machine()}.a", ".a") if (path := runtime / f"libclang_rt.fuzzer_no_main{name}").exists())
    for targets in ["proto/.stamp"], programs:
        subprocess.run(["make", "-s", f"-j{PROCESSORS}", f"LIBS=-Wl,-u,LLVMFuzzerRunDriver {libfuzzer} -lstdc++ -lm", *targets],
                       cwd=folder, env=ENVIRONMENT, check=True)


@dataclass
class Target:
    program: Path
    work: Path

    def call(self, *arguments: str) -> tuple[bool, float]:
        """Returns whether libFuzzer has found nothing, and the processor time that it took."""
        for name in "found", "seeds":
            (self.work / name).mkdir(parents=True, exist_ok=True)
        with open(self.work / "log", "w") as log:
            child = subprocess.Popen([self.program, *OPTIONS, *arguments],
                                     cwd=self.work, env=ENVIRONMENT | {"FUZZ_SEEDS": "seeds"}, stdout=log, stderr=log)
            _, status, usage = os.wait4(child.pid, 0)
        return status == 0, usage.ru_utime + usage.ru_stime

    def tell(self, passed: bool, result: str) -> bool:
        print(f"{self.program.name}: {result if passed else f'FAILED: the input and the log are in {self.work}'}", flush=True)
        return passed

    def fuzz(self, seconds: int) -> bool:
        passed, spent, runs, edges = True, 0.0, 0, "no"
        while passed and spent < seconds:
            passed, took = self.call(f"-max_total_time={max(int(seconds - spent), seconds // 4) + 1}", "found", "seeds")
            spent += took
            if end := re.search(r"#(\d+)\s+DONE\s+cov: (\d+)", (self.work / "log").read_text(errors="replace")):
                runs, edges = runs + int(end[1]), end[2]
        return self.tell(passed, f"{runs} inputs in {spent:.0f} s reach {edges} edges")

    def keep(self) -> bool:
        """Adds to the corpus the shortest inputs that reach new code, as far as there is room."""
        corpus = SOURCE / f"tests/fuzz/corpus/{self.program.name}.txt"
        lines = corpus.read_bytes().splitlines() if corpus.exists() else []
        shutil.rmtree(self.work / "seeds", ignore_errors=True)
        passed, _ = self.call("-merge=1", "-use_counters=0", "seeds", "found")
        new = [path.read_bytes() for path in (self.work / "seeds").iterdir() if not path.name.isdigit()]
        for data in sorted(new, key=lambda data: (len(data), data)):
            line = base64.b64encode(data)
            if data and sum(map(len, lines)) + len(line) <= CORPUS_MAX:
                lines.append(line)
        if lines:
            corpus.write_bytes(b"".join(line + b"\n" for line in lines))
        return self.tell(passed, f"the corpus has {len(lines)} inputs")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", metavar="FOLDER", type=Path, help="where to build and work")
    parser.add_argument("programs", metavar="TARGET", nargs="+", help="such as tests/fuzz/fuzz_wal")
    parser.add_argument("--only", default="", help="only the targets whose name matches this pattern")
    parser.add_argument("--seconds", type=int, default=60, help="for each target")
    parser.add_argument("--keep", action="store_true", help="do not fuzz, but add to tests/fuzz/corpus from what was found")
    options = parser.parse_args()
    folder, programs = options.folder.resolve(), [name for name in options.programs if re.search(options.only, Path(name).name)]
    if not programs:
        parser.error(f"no target matches {options.only}")
    build(folder, programs)
    targets = [Target(folder / name, folder / "work" / Path(name).name) for name in programs]
    with ThreadPoolExecutor(PROCESSORS) as pool:
        return 0 if all(list(pool.map(lambda target: target.keep() if options.keep else target.fuzz(options.seconds), targets))) else 1


if __name__ == "__main__":
    sys.exit(main())
