"""Find a target, start it on its own backend, and stop everything that was started."""

from __future__ import annotations

import math
import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext, suppress
from copy import copy
from importlib import import_module
from importlib.metadata import entry_points
from pathlib import Path

from straybit.backends.processes.fork_server import ForkServer, LazyForkServer
from straybit.backends.processes.host import ProcessHost
from straybit.chaos.checkers.clients import describe_damage
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.errors import TargetError
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.steady import await_no_problems
from straybit.chaos.trial.guard import Guard, call_guarded
from straybit.chaos.trial.states import compare_states
from straybit.chaos.trial.target_view import TargetView
from straybit.chaos.trial.trials import Trials
from straybit.journal.records import Trial
from straybit.outcome import Outcome
from straybit.target import System, Target
from straybit.targets.announce import announce
from straybit.targets.compose.copying.starters import CopyStarters
from straybit.targets.compose.system.system import ComposeSystem
from straybit.targets.compose.target import Compose, start_compose
from straybit.targets.pool import Renewable
from straybit_faults.client import ProxyError
from straybit_faults.names import suggest_alternatives

START_TIMEOUT_S = 60.0
"""Default time limit for a target to start its services.

The system then has the same time to become steady.
"""
CLEAN = frozenset({Outcome.DETECTED, Outcome.MASKED})
"""Outcomes of trials after which a system can be used again."""

ENTRY_POINT_GROUP = "straybit.targets"
PROGRAMS = ("straybit.backends.processes.programs",)
"""The modules that a fork server for targets imports."""


def find_target(name: str) -> Target | Compose:
    """Load the target `name`: a compose file, `MODULE:ATTR`, or the name of an entry point.

    If it is a class, call it without arguments. Raises TargetError.
    """
    if name.lower().endswith((".yaml", ".yml")):
        return Compose(name)
    installed = {entry.name: entry for entry in entry_points(group=ENTRY_POINT_GROUP)}
    if ":" not in name and name not in installed:
        if name and Path(name).is_dir():
            raise TargetError(
                f"{name} is a folder. Name the compose file or the description in it."
            )
        hint = ""
        if installed:
            hint = f"; {suggest_alternatives(name, installed, 'installed targets:')}"
        raise TargetError(f"there is no target {name!r}{hint}; pass MODULE:ATTR, such as shop:Shop")
    if str(Path.cwd()) not in sys.path:
        sys.path.insert(0, str(Path.cwd()))  # as `python -m` does
    try:
        module, _, attribute = name.partition(":")
        loaded = getattr(import_module(module), attribute) if attribute else installed[name].load()
        target: Target | Compose = loaded() if isinstance(loaded, type) else loaded
    except Exception as error:
        raise TargetError(
            f"target {name!r} cannot be loaded: {type(error).__name__}: {error}"
        ) from error
    if not isinstance(target, Compose) and not callable(getattr(target, "start", None)):
        raise TargetError(f"target {name!r} has no method start(backend)")
    return target


def start_fork_server() -> closing[ForkServer]:
    """Start a fork server for the services of targets, for use in a `with` block.

    Raises BackendError.
    """
    return closing(ForkServer(PROGRAMS))


@contextmanager
def start_target(
    target: Target | Compose,
    *,
    name: str = "",
    seed: int = 0,
    folder: Path | None = None,
    fork_server: ForkServer | None = None,
    skips_blanks: bool = False,
    copies: CopyStarters | None = None,
    needs_seal: bool = False,
) -> Iterator[System]:
    """Start `target` and yield the system once it is steady; stop every service afterwards.

    `name` is the name by which a replay command finds the target.
    Pass `fork_server` to share a fork server between systems; the caller must close it.
    By default, the system starts its own.
    With `skips_blanks`, a blank in a description is an error only for the faults of its service.
    For `copies` and `needs_seal`, see `start_compose`.
    Raises TargetError and BackendError.
    """
    if isinstance(target, Compose):
        with start_compose(
            target, seed, skips_blanks=skips_blanks, copies=copies, needs_seal=needs_seal
        ) as containers:
            containers.found_as = name or containers.found_as
            containers.trials = Trials(containers)
            yield containers
        return
    target_name = type(target).__name__
    wires = getattr(target, "wires", ())
    within_s = getattr(target, "start_within_s", START_TIMEOUT_S)
    with (
        nullcontext(fork_server) if fork_server else start_fork_server() as forks,
        closing(ProcessHost(forks, folder, seed=seed, wires=wires)) as host,
        _removing_bucket(host),
    ):
        system = call_guarded(target_name, "start", lambda: target.start(host), within_s)
        if not isinstance(system, System):
            raise TargetError(
                f"{target_name}.start returned {system!r}; return a straybit.target.System"
            )
        # Servers may also call each other directly, so any of them may hold a replica.
        host.s3_endpoints.server_count = max(1, len(host.names()))
        system.backend = host
        system.found_as = name
        system.trials = Trials(system)
        try:
            _await_steady(target_name, TargetView(system), host, within_s)
            yield system
        except BaseException:
            with suppress(TargetError):  # the first error is more useful
                call_guarded(target_name, "close", system.close, system.call_within_s)
            raise
        call_guarded(target_name, "close", system.close, system.call_within_s)


@contextmanager
def _removing_bucket(host: ProcessHost) -> Iterator[None]:
    """Remove straybit's bucket afterwards, since the server may keep its data somewhere else."""
    with closing(host.s3_endpoints) as endpoints:
        try:
            yield
        finally:
            announce(endpoints.remove_bucket())


def _await_steady(target_name: str, guard: Guard, host: ProcessHost, within_s: float) -> None:
    def crashed_services() -> list[str]:
        return [exit.service for exit in host.exits() if exit.status]

    problems = await_no_problems(
        guard.steady, host.clock, within_s, give_up=crashed_services, every_s=0.05
    )
    if problems:
        message = f"{target_name} is not steady: {problems[0]}"
        for name in crashed_services():
            message += f"; {name} exited: {host.last_output(name)}"
        raise TargetError(message)


class ReusableSystem(Renewable):
    """A started system, which can be used again if nothing is wrong with it.

    `replacement_s` is how long a new one would take, if one may replace it.
    """

    def __init__(self, system: System, replacement_s: float = math.inf) -> None:
        self.system = system
        self._replacement_s = replacement_s
        self._baseline = TargetView(system).golden()

    def fits(self, *, needs_seal: bool) -> bool:
        """Return whether a test can use it. See `start_compose` for the argument."""
        system = self.system
        if not isinstance(system, ComposeSystem):
            return True
        if system.is_spent:
            return False
        if needs_seal and system.backend.services.description.backups:
            return system.is_sealed
        return not system.is_only_for_disaster

    def prove_clean(self) -> bool:
        """Return whether the system works, and no earlier trial can have left hidden damage.

        Damage found by a trial counts even if it is no longer visible,
        because a system may not implement `state`.
        An undetected change to a message also counts:
        it may cause damage later, which would be blamed on the next flip.
        """
        if isinstance(self.system, ComposeSystem) and self.system.is_spent:
            return False
        trials = self.system.trials
        if isinstance(trials, Trials):
            if any(_may_have_left_damage(trial.record) for trial in trials.made):
                return False
            if any(TrialFindings(repair.history).is_harm_proven for repair in trials.repairs):
                return False

        guard = TargetView(self.system)
        try:
            problems: list[object] = list(self.system.backend.doubts())
            answers = guard.reread()
            problems += guard.steady()
            problems += compare_states(self._baseline, guard.state()).problems
            problems += [answer for answer in answers if describe_damage(answer)]
            return not problems
        except (TargetError, ProxyError):
            return False

    def renew(self) -> bool:
        """Try to reset the system to its initial state, and return whether that succeeded.

        If so, `system` is replaced by a new object.
        """
        if not isinstance(self.system, ComposeSystem):
            return False
        has_waited = _has_waited_in_vain(self.system)
        if not self.system.renew(self._replacement_s, has_waited=has_waited):
            if self.system.is_temporary:
                announce("Creating the cluster again, which is quicker than repairing it.")
            return False
        self.system = copy(self.system)
        self.system.trials = Trials(self.system)
        return True


def _has_waited_in_vain(system: System) -> bool:
    """Return whether the last trial has given up on a recovery, with no fault left active."""
    if not (isinstance(system.trials, Trials) and system.trials.made):
        return False
    history = system.trials.made[-1].history
    rounds = history.rounds(TrialStage.RECOVERY)
    return bool(rounds and rounds[-1].problems) and not history.away


def _may_have_left_damage(record: Trial | None) -> bool:
    """Return whether a trial was not judged, did damage, or changed a message unnoticed."""
    if record is None or record.outcome not in CLEAN:
        return True
    changed = any(receipt.is_about_content and not receipt.control for receipt in record.receipts)
    return changed and record.outcome is Outcome.MASKED


@contextmanager
def start_reusable(
    target: Target | Compose,
    *,
    name: str = "",
    seed: int = 0,
    forks: LazyForkServer | None = None,
    skips_blanks: bool = False,
    copies: CopyStarters | None = None,
    needs_seal: bool = False,
) -> Iterator[ReusableSystem]:
    """Start `target` as `start_target` does, for a `Pool`. Raises TargetError and BackendError.

    `forks` is the fork server that the systems of the pool share;
    a compose application does not start it.
    """
    fork_server = None if forks is None or isinstance(target, Compose) else forks.get()
    began = time.monotonic()
    with start_target(
        target,
        name=name,
        seed=seed,
        fork_server=fork_server,
        skips_blanks=skips_blanks,
        copies=copies,
        needs_seal=needs_seal,
    ) as system:
        may_be_replaced = isinstance(system, ComposeSystem) and system.is_temporary
        yield ReusableSystem(system, time.monotonic() - began if may_be_replaced else math.inf)
