"""Find the running cluster, whether `straybit cluster up` or `docker compose up` started it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.standing.cluster_file import FOLDER, NoClusterError
from straybit.targets.reference.standing.remote import attach


@contextmanager
def find_cluster(folder: Path, say: Callable[[str], None]) -> Iterator[ReferenceCluster]:
    """Connect to the cluster in `folder` for the duration of the block.

    If `folder` is the default and has no cluster, connect to the compose project instead,
    and report this through `say`.
    Raises NoClusterError and BackendError.
    """
    with ExitStack() as stack:
        try:
            cluster = stack.enter_context(attach(folder))
        except NoClusterError as not_in_folder:
            if folder != FOLDER:
                raise
            from straybit.targets.reference.standing import compose_project  # noqa: PLC0415 - the Docker SDK is slow to import

            project = compose_project.project_name()
            try:
                cluster = stack.enter_context(compose_project.attach_project(project))
            except NoClusterError as not_in_compose:
                raise NoClusterError(f"{not_in_folder} (and {not_in_compose})") from None
            say(f"Using the cluster of the compose project {project}.")
        yield cluster
