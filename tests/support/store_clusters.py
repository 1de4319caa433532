"""Attach to a project's stores from within the test, with a description that it has written."""

import json
import shutil
from contextlib import contextmanager

from drafting import ROOT, prepare

from straybit import Compose
from straybit.chaos.cluster import release_disks, with_workload
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target


def describe(project, store, **description):
    """Give the project the compose file of a store, with this description."""
    project.compose_file.write_text(
        f"{prepare(project, store)}x-straybit: {json.dumps(description)}"
    )


def copy_example(project, name):
    """Give the project the files of an example."""
    shutil.copytree(ROOT / "examples" / name, project.folder, dirs_exist_ok=True)


@contextmanager
def cluster_in(project, *, clients=None, budget_s=30):
    """Yield the cluster of the project's description, with a workload."""
    with start_target(Compose(project.compose_file)) as system:
        system.trials.budgets = {"recovered": budget_s}
        cluster = cluster_of(system)
        try:
            with with_workload(cluster, clients):
                yield cluster
        finally:
            release_disks(cluster)


def start_driven(project, service, **store):
    """Start one service `db` as its user would, and attach to it with a driver."""
    project.write({"db": service}, **{"x-straybit": {"stores": {"db": store}, "copy": False}})
    project.run("docker compose up --detach")
    return start_target(Compose(project.compose_file))


def cut_three_times(cluster, fault):
    """One cut may come right after a sync."""
    for watch_s in (1, 1.3, 1.6):
        cluster.trial(fault).play(watch_s=watch_s)
