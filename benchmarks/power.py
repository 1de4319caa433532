"""Time a power failure of Redis beside more and more data. Run it with a Docker engine."""

from __future__ import annotations

import json
import resource
import time
from pathlib import Path
from tempfile import TemporaryDirectory

from straybit import Compose, PowerLoss
from straybit.chaos.cluster import Cluster, with_workload
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target

SERVER = "redis-server --dir /data --appendonly yes --appendfsync always"
MODEL = {
    "name": "straybit-power-benchmark",
    "services": {"redis": {"image": "redis:7-alpine", "command": SERVER}},
    "networks": {"default": {"internal": True}},
    "x-straybit": {
        "write": {"redis": "redis-cli -e sadd ids $$ID"},
        "read": {"redis": "redis-cli -e smembers ids"},
    },
}


def measure(cluster: Cluster, size_mb: int) -> None:
    """Print one line. The large file changes in the trial, so all its pages are compared."""
    cluster.exec("redis", f"yes | head -c {size_mb * 10**6} >/data/large; sync /data/large")
    began = time.monotonic()
    with cluster.trial(PowerLoss("redis")) as trial:
        cluster.exec("redis", "echo more >>/data/large")
        trial.watch(3)
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    print(f"{size_mb:,} MB: {time.monotonic() - began:.1f} s, peak {peak_mb:.0f} MB")


if __name__ == "__main__":
    with TemporaryDirectory() as folder:
        file = Path(folder, "compose.yaml")
        file.write_text(json.dumps(MODEL))
        for size in (0, 100, 1000):
            with start_target(Compose(file)) as system, with_workload(copy := cluster_of(system)):
                measure(copy, size)
