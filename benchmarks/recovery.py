"""Compare straybit's recovery times with those of a probe that knows nothing of straybit.

    python benchmarks/recovery.py

It starts a copy of examples/real-cluster, and exits with 1 if two times differ by more than 0.5 s.
"""

from __future__ import annotations

import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from pathlib import Path

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from straybit import Cluster, Compose, Kill, Pause
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target

FILE = Path(__file__).parents[1] / "examples" / "real-cluster" / "compose.yaml"
TOLERANCE_S = 0.5
BUDGET_S = 60.0
INTERVAL_S = 0.05
COUNT_ALIVE = "while read _; do serf members -status alive 2>/dev/null | wc -l; done"

Probe = Callable[[], bool]


def s3_probe(url: str) -> Probe:
    config = Config(read_timeout=2, retries={"total_max_attempts": 1}, proxies={})
    session = boto3.Session("chaos", "chaos-secret", region_name="us-east-1")
    s3 = session.client("s3", endpoint_url=url, config=config)
    s3.create_bucket(Bucket="independent")

    def works() -> bool:
        key = str(time.monotonic_ns())
        with suppress(BotoCoreError, ClientError):
            s3.put_object(Bucket="independent", Key=key, Body=b"19.99")
            return s3.get_object(Bucket="independent", Key=key)["Body"].read() == b"19.99"
        return False

    return works


@contextmanager
def gossip_probe() -> Iterator[Probe]:
    """Ask the copy's agents through shells that stay open, which is quicker than `docker exec`."""
    with ExitStack() as stack:
        shells = []
        for name in ("gossip-1", "gossip-2", "gossip-3"):
            words = ["docker", "compose", "exec", "-T", name, "sh", "-c"]
            pipe = subprocess.PIPE
            shell = subprocess.Popen([*words, COUNT_ALIVE], stdin=pipe, stdout=pipe, bufsize=0)
            shells.append(stack.enter_context(shell))

        def sees_all(shell: subprocess.Popen[bytes]) -> bool:
            shell.stdin.write(b"\n")
            return shell.stdout.readline() == b"3\n"

        yield lambda: all(map(sees_all, shells))


def working_since(probe: Probe, stop: threading.Event) -> float:
    """Return the time of the first success after the last failure."""
    since = float("inf")
    while not stop.wait(INTERVAL_S):
        since = min(since, time.monotonic()) if probe() else float("inf")
    return since


def compare(cluster: Cluster, fault: AbstractContextManager[object], probe: Probe) -> list[float]:
    """Return the recovery time according to straybit, and according to `probe`."""
    stop = threading.Event()
    with ThreadPoolExecutor(1) as pool, ExitStack() as undo:
        undo.enter_context(fault)
        try:
            with cluster.expect_recovery(within_s=BUDGET_S):
                ended = time.monotonic()
                undo.close()
                # Not earlier: a packet that is still dropped would cost this probe a whole second.
                independent = pool.submit(working_since, probe, stop)
        finally:
            stop.set()
    return [cluster.trials.recoveries[-1].took_s, independent.result() - ended]


def compare_in_trial(cluster: Cluster, fault: Kill | Pause, probe: Probe) -> list[float]:
    """Do the same for a trial. Only the trial knows when it ended the fault."""
    stop = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        try:
            with cluster.trial(fault) as trial:
                trial.budgets["recovered"] = BUDGET_S
                independent = pool.submit(working_since, probe, stop)
        finally:
            stop.set()
    return [trial.record.phases.recovered_s, independent.result() - trial.history.reverted]


def main() -> int:
    worst_s = 0.0
    with start_target(Compose(FILE)) as system, gossip_probe() as gossip:
        cluster = cluster_of(system)
        s3 = s3_probe(cluster.endpoint("lb"))
        print(f"{'fault':<22} straybit  independent")
        for name, fault, probe in [
            ("kill lb", cluster.fault(Kill("lb")), s3),
            ("kill storage", cluster.fault(Kill("storage")), s3),
            ("pause storage", cluster.fault(Pause("storage")), s3),
            ("partition storage", cluster.partition("storage"), s3),
            ("pause gossip-3", cluster.fault(Pause("gossip-3")), gossip),
            ("partition gossip-3", cluster.partition("gossip-3"), gossip),
            ("trial: kill lb", Kill("lb"), s3),
            ("trial: pause storage", Pause("storage"), s3),
        ]:
            measure = compare_in_trial if isinstance(fault, Kill | Pause) else compare
            ours_s, theirs_s = measure(cluster, fault, probe)
            worst_s = max(worst_s, abs(ours_s - theirs_s))
            print(f"{name:<22} {ours_s:6.2f} s {theirs_s:10.2f} s", flush=True)
    print(f"The largest difference is {worst_s:.2f} s.")
    return int(worst_s > TOLERANCE_S)


if __name__ == "__main__":
    sys.exit(main())
