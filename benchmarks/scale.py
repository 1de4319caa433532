"""straybit at the usual size of a job and at ten times that, beside the plain command:
`python benchmarks/scale.py [WORKLOAD ...] [--smallest] [--checkout FOLDER]`.

dump       straybit check -- pg_dump, which prints 10 MB and 100 MB
dump-file  the same with pg_dump -f {dir}/shop.sql
requests   straybit follow, with a test of 100 and 1,000 requests
body       straybit follow, with a request and a reply of 5 MB and 50 MB

Processor times include child processes, and for pg_dump the database server.
"Own" means straybit's process and its proxy. The cost of a flip is the difference
between a check with many flips and one with few, divided by the additional flips.
The exit code is 1 if a goal is missed, and 2 if a run gave a wrong answer.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import socket
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import TemporaryDirectory

import psutil
from scale_meter import Cost, Meter, WrongAnswerError

HERE = Path(__file__).parent
MB = 1_000_000
PLAIN_RUNS = 3
FEW_FLIPS, MANY_FLIPS = 2, 10
ROW_BYTES = 100
TABLES = ["alder", "birch", "cedar", "elm", "fir", "hazel", "larch", "maple", "oak", "pine"]
"""A check ends when each value has a verdict, so many flips need many tables."""
FOLLOWED = "1200.75"
"""The total of the first order of scale_shop.py."""

MAX_TIME_GROWTH = 12.0
MAX_MEMORY_GROWTH = 2.0
MAX_CHECK_MB = 300.0
MAX_BEFORE_FIRST_FLIP_S = 2.0
MAX_BODY_S = 3.0

TABLE = """
CREATE TABLE {name} (id int, owner text, balance numeric(10, 2), token text, opened timestamp);
INSERT INTO {name}
SELECT n, 'owner of the account ' || n, n % 100000 * 19.99, md5(n::text),
       timestamp '2020-01-01' + n * interval '1 minute'
FROM generate_series({first}, {last}) AS n;
"""


@dataclass(frozen=True)
class Goal:
    title: str
    measured: float
    limit: float
    unit: str


@dataclass(frozen=True)
class Measurement:
    """One workload at one size."""

    size: str
    plain: Cost
    checked: Cost
    goals: Sequence[Goal]
    remark: str = ""


class Straybit:
    """The command `straybit` of one checkout."""

    def __init__(self, checkout: Path, out: Path) -> None:
        self.meter = Meter()
        self.out = out
        packages = [str(checkout.resolve() / name) for name in ("harness", "faults", "nodes")]
        self._environment = {"PYTHONPATH": os.pathsep.join(packages)}

    def run(self, name: str, *arguments: str, **environment: str) -> Cost:
        main = "import sys; from straybit.cli import main; sys.exit(main())"
        command = [sys.executable, "-P", "-c", main, name, "--out", str(self.out), *arguments]
        return self.meter.run(command, {**self._environment, **environment})


def typical(run: Callable[[], Cost]) -> Cost:
    """Return the median cost of a few runs."""
    costs = [run() for _ in range(PLAIN_RUNS)]
    wall_s = statistics.median(cost.wall_s for cost in costs)
    processor_s = statistics.median(cost.processor_s for cost in costs)
    return replace(costs[-1], wall_s=wall_s, processor_s=processor_s)


# -- straybit check -- pg_dump -------------------------------------------------------------------


def postgres_program(name: str) -> str:
    """Return the path of a program. Debian has only slow wrappers on the path."""
    folders = sorted(map(str, Path("/usr/lib/postgresql").glob("*/bin")), reverse=True)
    path = shutil.which(name, path=os.pathsep.join([*folders, os.environ["PATH"]]))
    if path is None:
        sys.exit(f"{name} is not installed; apt-get install postgresql installs it")
    return path


@dataclass(frozen=True)
class Database:
    port: int
    server: psutil.Process

    def with_server_time(self, run: Callable[[], Cost]) -> Cost:
        """Return the cost of a run, including the processor time of its database sessions."""
        before_s = self._sessions_s()
        cost = run()
        return replace(cost, processor_s=cost.processor_s + self._sessions_s() - before_s)

    def _sessions_s(self) -> float:
        """Wait for all sessions to end, because only then does the server know their time."""
        sessions = []
        for child in self.server.children():
            try:
                if child.status() == psutil.STATUS_ZOMBIE or "tester" in " ".join(child.cmdline()):
                    sessions.append(child)
            except psutil.NoSuchProcess:
                continue
        psutil.wait_procs(sessions, timeout=10)
        times = self.server.cpu_times()
        return times.children_user + times.children_system


@contextmanager
def database(size: int) -> Iterator[Database]:
    """Start PostgreSQL with tables whose dump has about `size` bytes."""
    user = "postgres" if os.getuid() == 0 else None  # it refuses to run as root
    with TemporaryDirectory(prefix="straybit-") as folder:
        if user is not None:
            shutil.chown(folder, user)
        run = partial(subprocess.run, check=True, cwd=folder, stdout=subprocess.DEVNULL, user=user)
        run([postgres_program("initdb"), "-A", "trust", "-U", "tester", "--no-sync", "data"])
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        options = f"-p {port} -k {folder} -h 127.0.0.1 -c fsync=off -c autovacuum=off"
        control = [postgres_program("pg_ctl"), "-D", "data", "-w"]
        run([*control, "-l", "log", "-o", options, "start"])
        try:
            psql = [postgres_program("psql"), "-h", folder, "-p", str(port), "-U", "tester"]
            rows = size // ROW_BYTES // len(TABLES)
            for index, name in enumerate(TABLES):
                table = TABLE.format(name=name, first=index * rows + 1, last=(index + 1) * rows)
                run([*psql, "-c", table, "-c", f"VACUUM FREEZE {name}", "postgres"])
            pid = int(Path(folder, "data/postmaster.pid").read_text().split()[0])
            yield Database(port, psutil.Process(pid))
        finally:
            run([*control, "-m", "immediate", "stop"])


def measure_dump(straybit: Straybit, scale: int, *, to_file: bool) -> Measurement:
    size = scale * 10 * MB
    dump = [postgres_program("pg_dump"), "-h", "{host}", "-p", "{port}", "-U", "tester", "postgres"]
    if to_file:
        dump += ["--no-sync", "-f", "{dir}/shop.sql"]
    with database(size) as server, TemporaryDirectory(prefix="straybit-") as folder:
        direct = [word.format(host="127.0.0.1", port=server.port, dir=folder) for word in dump]
        plain = typical(lambda: server.with_server_time(lambda: straybit.meter.run(direct)))
        dumped = Path(folder, "shop.sql").stat().st_size if to_file else len(plain.printed)
        if not 0.9 * size < dumped < 1.1 * size:
            raise WrongAnswerError(f"the dump has {dumped} bytes instead of about {size}")

        def check(flips: int) -> Cost:
            options = ["--to", f"127.0.0.1:{server.port}", "--flips", str(flips)]
            cost = server.with_server_time(lambda: straybit.run("check", *options, "--", *dump))
            require_wrong_dumps(straybit.out, flips)
            return cost

        few, many = check(FEW_FLIPS), check(MANY_FLIPS)
    flip_s = (many.processor_s - few.processor_s) / (MANY_FLIPS - FEW_FLIPS)
    flip_wall_s = (many.wall_s - few.wall_s) / (MANY_FLIPS - FEW_FLIPS)
    goals = [
        Goal("processor time of a flip", flip_s, 2 * plain.processor_s + 0.2, "s"),
        Goal("own memory", many.own_mb, MAX_CHECK_MB, "MB"),
    ]
    remark = (
        f"{MANY_FLIPS} flips; {FEW_FLIPS} flips take {few.processor_s:.2f} s of processor time; "
        f"a flip takes {flip_wall_s:.2f} s of wall time"
    )
    return Measurement(f"{size // MB} MB", plain, many, goals, remark)


def require_wrong_dumps(out: Path, flips: int) -> None:
    """Nothing protects a dump, so most flips must have changed it without an error."""
    trials = json.loads((out / "result.json").read_bytes())["trials"]
    outcomes = [trial["outcome"] for trial in trials]
    if len(outcomes) < flips or outcomes.count("SILENT") <= flips / 2:
        raise WrongAnswerError(f"expected {flips} flips, most of them SILENT, but got {outcomes}")


# -- straybit follow -----------------------------------------------------------------------------


class Shop(ThreadingHTTPServer):
    """Answers each order with the order, and notes straybit's cost when the first flip begins."""

    def __init__(self, meter: Meter) -> None:
        super().__init__(("127.0.0.1", 0), Orders)
        self.meter = meter
        self.before_first_flip_s: float | None = None


class Orders(BaseHTTPRequestHandler):
    """One connection, which is one run of the test."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Shop

    def handle(self) -> None:
        self.before_run_s = self.server.meter.own_s()
        super().handle()

    def do_POST(self) -> None:
        order = self.rfile.read(int(self.headers["Content-Length"]))
        head = re.match(rb'{"customer": "customer-(\d+)", "total": (\d+)\.75,', order)
        is_intact = head is not None and int(head[2]) == 1200 + int(head[1])
        if not is_intact and self.server.before_first_flip_s is None:
            self.server.before_first_flip_s = self.before_run_s
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(order)))
        self.end_headers()
        self.wfile.write(order)

    def log_message(self, *_: object) -> None:
        """Print nothing."""


def follow(straybit: Straybit, requests: int, size: int) -> tuple[Cost, Cost, float]:
    """Return the cost of the plain test and of `follow`, and the own time before the first flip."""
    test = [sys.executable, "-S", str(HERE / "scale_shop.py"), str(requests), str(size)]
    with Shop(straybit.meter) as shop:
        threading.Thread(target=shop.serve_forever, args=(0.05,)).start()
        try:
            url = f"http://127.0.0.1:{shop.server_port}"
            plain = typical(lambda: straybit.meter.run(test, {"API_URL": url}))
            options = ["--through", "API_URL", "--follow", FOLLOWED, "--json"]
            followed = straybit.run("follow", *options, "--", *test, API_URL=url)
        finally:
            shop.shutdown()
    verdicts = [hop["verdict"] for hop in json.loads(followed.printed)["hops"]]
    if verdicts != ["unnoticed", "unnoticed"] or shop.before_first_flip_s is None:
        raise WrongAnswerError(f"expected unnoticed flips on both hops, but got {verdicts}")
    return plain, followed, shop.before_first_flip_s


def measure_requests(straybit: Straybit, scale: int) -> Measurement:
    plain, followed, before_s = follow(straybit, scale * 100, 0)
    goal = Goal("own processor time before the first flip", before_s, MAX_BEFORE_FIRST_FLIP_S, "s")
    return Measurement(f"{scale * 100:,} requests", plain, followed, [goal])


def measure_body(straybit: Straybit, scale: int) -> Measurement:
    plain, followed, _ = follow(straybit, 1, scale * 5 * MB)
    goal = Goal("own processor time", followed.own_s, MAX_BODY_S, "s")
    return Measurement(f"{scale * 5} MB", plain, followed, [goal])


# -- the report ----------------------------------------------------------------------------------

WORKLOADS: dict[str, Callable[[Straybit, int], Measurement]] = {
    "dump": partial(measure_dump, to_file=False),
    "dump-file": partial(measure_dump, to_file=True),
    "requests": measure_requests,
    "body": measure_body,
}


def show(name: str, measurement: Measurement) -> None:
    plain, checked = measurement.plain, measurement.checked
    print(f"\n{name}, {measurement.size}")
    print(f"  {'':16}{'plain':>10}{'straybit':>11}{'ratio':>8}")
    for title, plain_s, checked_s in (
        ("processor time", plain.processor_s, checked.processor_s),
        ("wall time", plain.wall_s, checked.wall_s),
    ):
        print(f"  {title:16}{plain_s:8.2f} s{checked_s:9.2f} s{checked_s / plain_s:8.1f}")
    print(f"  own: {checked.own_s:.2f} s of processor time, {checked.own_mb:.0f} MB at most")
    if measurement.remark:
        print(f"  {measurement.remark}")


def growth(usual: Cost, large: Cost) -> list[Goal]:
    return [
        Goal("processor time", large.processor_s / usual.processor_s, MAX_TIME_GROWTH, "times"),
        Goal("wall time", large.wall_s / usual.wall_s, MAX_TIME_GROWTH, "times"),
        Goal("own memory", large.own_mb / usual.own_mb, MAX_MEMORY_GROWTH, "times"),
    ]


def judge(goals: Sequence[Goal]) -> bool:
    """Print the goals, and return whether all are met."""
    for goal in goals:
        verdict = "met   " if goal.measured <= goal.limit else "MISSED"
        figures = f"{goal.measured:.2f} {goal.unit}; the goal is {goal.limit:.2f} at most"
        print(f"  {verdict} {goal.title}: {figures}", flush=True)
    return all(goal.measured <= goal.limit for goal in goals)


def run_workload(straybit: Straybit, name: str, *, smallest: bool) -> bool:
    """Measure a workload, and return whether it meets its goals."""
    costs = []
    is_met = True
    for scale in (1,) if smallest else (1, 10):
        measurement = WORKLOADS[name](straybit, scale)
        show(name, measurement)
        is_met &= judge(measurement.goals)
        costs.append(measurement.checked)
    if not smallest:
        print(f"\n{name}, at ten times the size")
        is_met &= judge(growth(*costs))
    return is_met


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("workloads", nargs="*", metavar="WORKLOAD", help="the default is all")
    parser.add_argument("--smallest", action="store_true", help="only the usual size")
    parser.add_argument(
        "--checkout", type=Path, default=HERE.parent, help="measure the straybit in this folder"
    )
    options = parser.parse_args()
    if unknown := set(options.workloads) - set(WORKLOADS):
        parser.error(f"unknown workload {min(unknown)}; choose from {', '.join(WORKLOADS)}")
    if not (options.checkout / "harness/straybit").is_dir():
        parser.error(f"{options.checkout} is not a checkout of straybit")

    began = time.monotonic()
    exit_code = 0
    with TemporaryDirectory(prefix="straybit-") as out:
        straybit = Straybit(options.checkout, Path(out))
        for name in options.workloads or WORKLOADS:
            try:
                if not run_workload(straybit, name, smallest=options.smallest):
                    exit_code = max(exit_code, 1)
            except WrongAnswerError as error:
                print(f"\n{name}: WRONG ANSWER: {error}", flush=True)
                exit_code = 2
    print(f"\nThis took {time.monotonic() - began:.0f} s on {os.cpu_count()} cores.")
    return exit_code


if __name__ == "__main__":
    sys.exit(main())
