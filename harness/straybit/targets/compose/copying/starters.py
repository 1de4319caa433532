"""Take the seed of an application, and keep it for as long as a run needs copies."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import ExitStack, closing

from straybit.backends.containers.engine import find_engine
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.containers.programs import await_first_start
from straybit.targets.compose.copying.attempts import CopyStarter
from straybit.targets.compose.copying.original import Original
from straybit.targets.compose.copying.seed import Seed
from straybit.targets.compose.description.hints import Hints
from straybit.targets.compose.description.mounts import explain_missing_mounts
from straybit.targets.compose.disks.private_disks import refuse_left_disks
from straybit.targets.compose.disks.snapshot import refuse_left_snapshot


class CopyStarters:
    """One for each application. `close` removes their seeds, so remove the copies first."""

    def __init__(self) -> None:
        self._starters: dict[str, CopyStarter] = {}
        self._cleanup = ExitStack()

    def get(
        self,
        application: Application,
        hints: Hints,
        say: Callable[[str], None],
        *,
        is_sealed: bool = True,
    ) -> CopyStarter:
        """Return the starter of an application. Raises TargetError and BackendError."""
        key = repr([application.engine.host, application.model, is_sealed])
        if key not in self._starters:
            engine = self._cleanup.enter_context(closing(find_engine()))
            seed = _take_seed(application.on_engine(engine), hints, say, is_sealed=is_sealed)
            self._cleanup.callback(seed.close)
            self._starters[key] = CopyStarter(seed, say, is_sealed=is_sealed)
        return self._starters[key]

    def close(self) -> None:
        """Remove all seeds."""
        self._starters.clear()
        self._cleanup.close()


def _take_seed(
    application: Application, hints: Hints, say: Callable[[str], None], *, is_sealed: bool
) -> Seed:
    refuse_left_snapshot(application.engine, application.project)
    refuse_left_disks(application.engine, application.project)
    image = proxy_image(application.engine, say)
    if application.summaries("running"):  # a set-up that is cut short would stay so
        await_first_start(application, say)
        application.await_health_checks()
    original = Original(application)
    for line in original.describe_differences():
        say(line)
    seed = Seed(original, image, hints=hints, is_sealed=is_sealed, say=say)
    lacks_folder = any(not source.is_volume for source in seed.missing)
    if lacks_folder and (warning := explain_missing_mounts(application.model, image)):
        say(warning)
    return seed
