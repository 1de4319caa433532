"""These tests run a copy of a small application, in this process."""

from contextlib import ExitStack

import pytest
from outside import leftovers
from user_project import project  # noqa: F401 - a fixture

from straybit import Compose
from straybit.chaos.cluster import release_disks, with_workload
from straybit.chaos.trial.trials import Trials
from straybit.targets.cluster import Overrides, cluster_of
from straybit.targets.compose.target import start_compose


@pytest.fixture
def start(project, monkeypatch):  # noqa: F811 - the same fixture
    """Write a compose file, and return the cluster of its copy. `is_up` starts the original, too."""
    monkeypatch.chdir(project.folder)

    def start(services, description, *, volumes=(), is_up=False, budget_s=10, **more):
        more |= {"x-straybit": description}
        project.write(services, volumes={name: {} for name in volumes}, **more)
        if is_up:
            project.run("docker compose up --detach")
        system = stack.enter_context(start_compose(Compose(project.compose_file), 0))
        system.trials = Trials(system, budgets={"recovered": budget_s})
        cluster = cluster_of(system, Overrides())
        stack.callback(release_disks, cluster)
        stack.enter_context(with_workload(cluster))
        return cluster

    with ExitStack() as stack:
        yield start
    assert not leftovers(project)
