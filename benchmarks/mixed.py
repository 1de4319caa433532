"""Print the speed of the mixed workload on examples/garage. Run it with a Docker engine."""

from __future__ import annotations

import time
from pathlib import Path

from straybit import Compose
from straybit.chaos.cluster import Cluster, with_workload
from straybit.chaos.history.operations import Origin
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target

EXAMPLE = Path(__file__).parents[1] / "examples" / "garage" / "compose.yaml"
WATCH_S = 10


def measure(cluster: Cluster) -> None:
    """The processor time is that of this whole process, without the proxies' containers."""
    with cluster.trial(workload="mixed") as trial:
        began, cpu_before_s = time.monotonic(), time.process_time()
        trial.watch(WATCH_S)
        ended, cpu_s = time.monotonic(), time.process_time() - cpu_before_s
    mixed = [one for one in trial.history.log if one.origin is Origin.MIXED]
    count = sum(began <= operation.began < ended for operation in mixed)
    print(f"{count / (ended - began):.0f} operations a second, {1000 * cpu_s / count:.1f} ms each")


if __name__ == "__main__":
    with start_target(Compose(EXAMPLE)) as system, with_workload(running := cluster_of(system)):
        measure(running)
        measure(running)
