"""Measure how many messages a second a trial sends, consumes and records on a broker."""

from __future__ import annotations

import argparse
import time

from straybit import Compose
from straybit.chaos.checkers.data.catalog import describe_data
from straybit.chaos.cluster import with_workload
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target

SECONDS = 20


def main() -> None:
    """Run a trial without a fault."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("description")
    target = Compose(parser.parse_args().description)

    with start_target(target) as system, with_workload(cluster := cluster_of(system)):
        with cluster.trial() as trial:
            assert cluster._workloads.current is not None
            (topic,) = cluster._workloads.current.unique_values()
            before, began = len(topic.acknowledged), time.monotonic()
            trial.watch(SECONDS)
            count, ended = len(topic.acknowledged) - before, time.monotonic()
        print(f"{count / (ended - began):,.0f} acknowledged messages a second")
        print(f"after {time.monotonic() - ended:.1f} s more: {describe_data(trial.history)}")


if __name__ == "__main__":
    main()
