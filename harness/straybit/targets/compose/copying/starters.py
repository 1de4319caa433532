"""Take the snapshot of an application's files, and keep it for as long as a run needs copies."""

from __future__ import annotations

import io
import pickle
import shutil
from collections.abc import Callable
from contextlib import ExitStack, closing

from straybit.backends import clean_up_on_error
from straybit.backends.containers.engine import Engine, find_engine
from straybit.backends.containers.owner import this_owner
from straybit.backends.temporary import make_folder
from straybit.chaos.history.visitor import names_visitor
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.containers.programs import await_first_start
from straybit.targets.compose.copying.attempts import CopyStarter
from straybit.targets.compose.copying.guard.guard import OriginalGuard
from straybit.targets.compose.copying.handover import Handover, SeedKeeper
from straybit.targets.compose.copying.measuring import measure_footprint
from straybit.targets.compose.copying.original import Original
from straybit.targets.compose.copying.seed import TRANSFER_TIMEOUT_S, Seed
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.mounts import explain_missing_mounts
from straybit.targets.compose.disks.private_disks import refuse_left_disks
from straybit.targets.compose.disks.snapshot import refuse_left_snapshot


class CopyStarters:
    """A cache of what all copies of an application share during a test run.

    That is a snapshot of its files (in a `CopyStarter`), and the guard that keeps tests away from
    the original (`OriginalGuard`). `close` deletes the snapshots, so remove the copies first. With
    a `keeper`, all pytest processes use the snapshot from which the run's first copy was filled.
    """

    def __init__(self, keeper: SeedKeeper | None = None) -> None:
        self._keeper = keeper
        self._starters: dict[str, CopyStarter] = {}
        self._guards: dict[str, OriginalGuard] = {}
        self._cleanup = ExitStack()

    def guard(self, application: Application) -> OriginalGuard:
        """Return the object that keeps tests on an application's copies from reaching the original.

        All its copies share one. Raises EngineError.
        """
        key = _key_of(application)
        if key not in self._guards:
            engine = self._cleanup.enter_context(closing(find_engine()))
            guard = OriginalGuard(application.on_engine(engine))
            self._guards[key] = self._cleanup.enter_context(closing(guard))
        return self._guards[key]

    def get(
        self, application: Application, description: Description, say: Callable[[str], None]
    ) -> CopyStarter:
        """Return the object that starts copies of an application.

        The first call takes the snapshot of its files from which the copies are filled. Raises
        TargetError and BackendError.
        """
        key = _key_of(application)
        if key in self._starters:
            return self._starters[key]
        engine = self._cleanup.enter_context(closing(find_engine()))
        handover = self._keeper.find_seed() if self._keeper else None
        if handover and handover.key == key:
            engine.api.timeout = TRANSFER_TIMEOUT_S
            self._starters[key] = _unpack(handover.starter, engine, say)
        else:
            owner = self._keeper.owner if self._keeper else this_owner()
            original = _read_original(application.on_engine(engine), say, owner=owner)
            seed = _take_seed(original, description, say, owner=owner)
            self._cleanup.callback(seed.close)
            self._starters[key] = CopyStarter(seed, say)
        return self._starters[key]

    def share(self, copy: ApplicationCopy, description: Description, *, private_bytes: int) -> None:
        """Let the other pytest processes fill their copies from this process's file snapshot.

        `copy` is a working copy that was filled from it. This does nothing if a snapshot has been
        shared already. `private_bytes` is the size of the copy's private disks. Raises EngineError.
        """
        if self._keeper is None or self._keeper.find_seed():
            return
        key = _key_of(copy.original)
        starter = self._starters[key]
        seed = starter.seed
        footprint = measure_footprint(
            copy,
            seed.image,
            disk=seed.size + private_bytes,
            calls_outside=bool(description.may_call),
            has_writes=bool(description.visits) or any(map(names_visitor, description.write)),
        )
        starter.may_concede = False
        handover = Handover(key=key, starter=_pack(starter), removal=seed.removal)
        self._keeper.keep_seed(handover, footprint)
        seed.abandon()

    def close(self) -> None:
        """Delete the file snapshots from which the copies of all applications were filled."""
        self._starters.clear()
        self._guards.clear()
        self._cleanup.close()


def _key_of(application: Application) -> str:
    return repr([application.engine.host, application.model, application.update])


def _pack(starter: CopyStarter) -> bytes:
    """Pickle the object that starts copies, for sending it to other pytest processes.

    This process's Docker client and callback are left out.
    """

    class Packer(pickle.Pickler):
        def persistent_id(self, value: object) -> str | None:
            if isinstance(value, Engine):
                return "engine"
            return "say" if value is starter.say else None

    packed = io.BytesIO()
    Packer(packed).dump(starter)
    return packed.getvalue()


def _unpack(packed: bytes, engine: Engine, say: Callable[[str], None]) -> CopyStarter:
    class Unpacker(pickle.Unpickler):
        def persistent_load(self, name: str) -> object:
            return {"engine": engine, "say": say}[name]

    starter: CopyStarter = Unpacker(io.BytesIO(packed)).load()
    return starter


def _read_original(application: Application, say: Callable[[str], None], *, owner: str) -> Original:
    refuse_left_snapshot(application.engine, application.project)
    refuse_left_disks(application.engine, application.project)
    if application.summaries("running"):  # a set-up that is cut short would stay so
        await_first_start(application, say)
        application.await_health_checks()
    checkout = make_folder("revision", owner) if application.update.revision else None
    with clean_up_on_error(lambda: shutil.rmtree(checkout) if checkout else None):
        original = Original(application, say, checkout=checkout)
    if original.next_up.changes:
        say(f"{original.next_up.describe()} The copy begins without that.")
    return original


def _take_seed(
    original: Original, description: Description, say: Callable[[str], None], *, owner: str
) -> Seed:
    application = original.application
    image = proxy_image(application.engine, say)
    seed = Seed(original, image, description=description, say=say, owner=owner)
    lacks_folder = any(not source.is_volume for source in seed.missing)
    if lacks_folder and (warning := explain_missing_mounts(application.model, image)):
        say(warning)
    return seed
