"""Fuzz the readers of values with atheris, each in a process of its own; see `make fuzz`.

A folder for each reader gets its corpus, its log, and the input that made it fail, if any.
`--repeat FILE READER` runs such an input again. The exit code is 1 if a reader failed.
"""

from __future__ import annotations

import argparse
import os
import re
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

MAX_INPUT_BYTES = 4_096
HANG_CPU_S = 10
"""Processor time after which one input counts as a hang. Instrumented code is much slower."""
HANG_WALL_S = 300
"""The same for code that cannot be interrupted. It is long because the machine may be busy."""


def raise_hang(*_: object) -> None:
    raise TimeoutError(f"one input took more than {HANG_CPU_S} s of processor time")


def fuzz_here(reader: str, options: list[str]) -> None:
    """Run libFuzzer with these options. It ends the process."""
    import atheris

    with atheris.instrument_imports(include=["straybit_faults"]):
        from fuzz_targets import TARGETS

        from straybit_faults.wires import find_wire

        for wire in ("http1", "postgres", "mysql", "mongodb", "resp", "kafka", "smtp"):
            find_wire(wire)

    def run_one(data: bytes) -> None:
        signal.setitimer(signal.ITIMER_PROF, HANG_CPU_S)
        try:
            TARGETS[reader](data)
        finally:
            signal.setitimer(signal.ITIMER_PROF, 0)

    signal.signal(signal.SIGPROF, raise_hang)
    atheris.Setup([sys.argv[0], *options], run_one)
    atheris.Fuzz()


def fuzz_in_child(reader: str, seeds: list[bytes], *, seconds: int, out: Path) -> bool:
    """Fuzz one reader, print its figures, and return whether it survived."""
    folder = out / reader
    corpus = folder / "corpus"
    corpus.mkdir(parents=True, exist_ok=True)
    for number, seed in enumerate(seeds):
        (corpus / f"seed-{number}").write_bytes(seed)
    options = [
        f"-max_total_time={seconds}",
        f"-max_len={MAX_INPUT_BYTES}",
        f"-timeout={HANG_WALL_S}",
        f"-artifact_prefix={folder}/",
        "-print_final_stats=1",
    ]
    log = folder / "log.txt"
    with log.open("wb") as output:
        command = [sys.executable, __file__, "--child", reader, *options, str(corpus)]
        child = subprocess.Popen(command, stdout=output, stderr=output)
        _, status, usage = os.wait4(child.pid, 0)
    child.returncode = os.waitstatus_to_exitcode(status)

    counted = re.search(rb"number_of_executed_units: *(\d+)", log.read_bytes())
    executions = int(counted[1]) if counted else 0
    cpu_s = usage.ru_utime + usage.ru_stime
    has_survived = child.returncode == 0 and executions > 0
    result = "ok" if has_survived else f"FAILED, see {log}"
    print(f"{reader:18} {executions:>11,} executions {cpu_s:5.0f} CPU s  {result}", flush=True)
    return has_survived


def main() -> int:
    from fuzz_seeds import make_seeds
    from fuzz_targets import TARGETS

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("readers", nargs="*", help=f"default: {' '.join(TARGETS)}")
    parser.add_argument("--seconds", type=int, default=600, help="for each reader")
    parser.add_argument("--jobs", type=int, default=2, help="number of readers at a time")
    parser.add_argument("--out", type=Path, default=Path("straybit-out/fuzz"))
    parser.add_argument("--repeat", type=Path, metavar="FILE")
    arguments = parser.parse_args()
    readers = arguments.readers or list(TARGETS)
    if unknown := set(readers) - set(TARGETS):
        parser.error(f"unknown reader {min(unknown)}; choose from {' '.join(TARGETS)}")
    if min(arguments.seconds, arguments.jobs) < 1:  # libFuzzer takes 0 seconds as no limit
        parser.error("--seconds and --jobs must be at least 1")

    if arguments.repeat:
        for reader in readers:
            TARGETS[reader](arguments.repeat.read_bytes())
        return 0
    seeds = make_seeds()
    fuzz = partial(fuzz_in_child, seconds=arguments.seconds, out=arguments.out)
    with ThreadPoolExecutor(arguments.jobs) as pool:
        survived = list(pool.map(fuzz, readers, [seeds[reader] for reader in readers]))
    return 0 if all(survived) else 1


if __name__ == "__main__":
    if sys.argv[1:2] == ["--child"]:
        fuzz_here(sys.argv[2], sys.argv[3:])
    sys.exit(main())
