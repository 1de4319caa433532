"""Run the trials of campaigns on systems that keep running between trials."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from itertools import count
from pathlib import Path

from straybit.backends import BackendError
from straybit.chaos.errors import TargetError
from straybit.chaos.faults.flips import check_link
from straybit.chaos.trial.trial import Trial
from straybit.engine.experiment.confirm import all_until_valid
from straybit.engine.experiment.loop import run_attempts
from straybit.engine.experiment.model import Probe
from straybit.engine.experiment.trials import MAX_INVALID_ATTEMPTS, is_valid
from straybit.journal.records import Trial as Record
from straybit.outcome import Outcome
from straybit.search.campaign.spec import DamagedSystemError, Setup, TrialSpec
from straybit.search.campaign.target_player import TargetPlayer
from straybit.targets.reference.backends import BACKENDS
from straybit.targets.reference.cluster import Spec
from straybit.targets.reference.clusters import ClusterConfig, Clusters
from straybit.targets.reference.control import ControlError
from straybit.targets.reference.settings import format_defences
from straybit.targets.reference.stepped.on_cluster import ClusterMembers
from straybit.targets.reference.stepped.on_cores import CoreMembers
from straybit.targets.reference.stepped.script import STEPPED
from straybit.targets.reference.stepped.system import Members, SteppedSystem
from straybit.targets.reference.system import ClusterSystem
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip, FlipIdError
from straybit_nodes.defences import parse_defences
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import Topology

ATTEMPTS = MAX_INVALID_ATTEMPTS
TIMEOUT_FACTOR = 4.0
"""Multiplier for the nodes' timeouts.

These trials do not test timeouts. With short ones, a slow replica would be replaced by another.
"""
DELIVERY_TIMEOUT_S = 2.0
MAX_RUNNING_CLUSTERS = 8
"""Size of the cluster cache: enough for each configuration that a campaign uses."""

SERVED = Topology.sized(eu=(3, 1), us=(3, 1))
"""The cluster for flips in requests: the smallest one that replicates in both regions."""


class Player:
    """Runs trials, each on a system that is in its initial state."""

    def __init__(self) -> None:
        self.clusters = Clusters(MAX_RUNNING_CLUSTERS)
        self._on_targets = TargetPlayer()
        self._used_keys: set[tuple[Path, str]] = set()

    def attempts(self, backend: str, spec: TrialSpec) -> tuple[Record, ...]:
        """Run a trial, and retry up to twice if it is INVALID. Return the record of each attempt.

        The last attempt counts.
        On a target, a flip may have a delayed effect.
        The result then also includes a corrected record of the earlier trial that caused it.
        Raises FlipIdError, and BackendError for a backend that does not exist or cannot start.
        Raises DamagedSystemError if a target keeps the damage of an earlier trial.
        """
        if spec.setup.target:
            attempts = play_until_valid(spec, lambda _: self._on_targets.play(spec))
            return (*attempts, *self._on_targets.attribute(spec))
        if backend not in BACKENDS:
            raise BackendError(
                f"there is no backend {backend!r}; choose from {', '.join(BACKENDS)}"
            )
        if is_served(spec):
            return play_until_valid(spec, lambda attempt: self._play_served(backend, spec, attempt))
        return play_until_valid(spec, lambda _: self._play_stepped(backend, spec))

    def _play_stepped(self, backend: str, spec: TrialSpec) -> Record:
        setup = spec.setup
        if backend == "sim":
            cores = CoreMembers(setup.nodes, defences=setup.defences, seed=setup.seed)
            return play_steps(cores, spec)

        cluster_spec = Spec(
            topology=Topology.gossip_only(setup.nodes),
            defences=frozenset(setup.defences),
            rules=STEPPED,
            seed=setup.seed,
            ticks=False,
        )
        config = (backend, cluster_spec)
        members = self.clusters.get(config, lambda: self._members(config))
        return play_steps(members, spec, backend)

    @contextmanager
    def _members(self, config: ClusterConfig) -> Iterator[ClusterMembers]:
        with self.clusters.launch(config) as cluster:
            yield ClusterMembers(cluster)

    def _play_served(self, backend: str, spec: TrialSpec, attempt: int) -> Record:
        """Run a flip in a request or reply of a client, on a small cluster.

        Each trial has its own keys, and the seed determines the bytes,
        so a message is the same on every backend.
        """
        setup = spec.setup
        cluster_spec = Spec(
            topology=SERVED,
            defences=frozenset(setup.defences),
            rules=Rules().patient(TIMEOUT_FACTOR),
            seed=setup.seed,
        )
        config = (backend, cluster_spec)
        cluster = self.clusters.cluster(config)
        trial_number = spec.id.rpartition("-")[2]
        keys = f"{trial_number:0>6}-{attempt}"
        if (cluster.folder, keys) in self._used_keys:
            # Start a new cluster, or the repeated trial would read its own old objects.
            self.clusters.forget(config)
            cluster = self.clusters.cluster(config)
        self._used_keys.add((cluster.folder, keys))

        system = ClusterSystem(cluster, keys=keys)
        flips = spec.parsed()
        replay = system.replay_command(flips, {})
        if setup.aftershock:
            replay += " --aftershock"
        trial = Trial(
            system, *flips, id=spec.id, replay=replay, aftershock=setup.aftershock, raises=False
        )
        return trial.play()

    def close(self) -> None:
        """Stop every system."""
        with closing(self._on_targets):
            self.clusters.close()


class _NumberedAttempts:
    """A driver that passes the number of each attempt to `play`, counted from 0."""

    def __init__(self, play: Callable[[int], Record]) -> None:
        self._play = play
        self._numbers = count()

    def run(self, probe: Probe[TrialSpec], /) -> Record:
        try:
            return self._play(next(self._numbers))
        except DamagedSystemError:
            raise  # no later attempt could be valid
        except (BackendError, ControlError, ProxyError, TargetError, OSError) as error:
            spec = probe.fault
            why = f"the host failed: {error}"
            return Record(id=spec.id, outcome=Outcome.INVALID, flips=spec.flips, why=why)


def play_until_valid(spec: TrialSpec, play: Callable[[int], Record]) -> tuple[Record, ...]:
    """Run a trial, and repeat it while it is INVALID, up to `ATTEMPTS` times in total.

    `play` is called with the attempt number, counted from 0.
    If the host fails, the attempt is INVALID.
    """
    probe = Probe(spec.setup.target or "reference", spec)
    attempts = all_until_valid(probe, is_valid, attempts=ATTEMPTS)
    return tuple(run_attempts(_NumberedAttempts(play), attempts))


def play_steps(members: Members, spec: TrialSpec, backend: str = "sim") -> Record:
    """Run a stepped trial on members that are in their initial state.

    Raises FlipIdError for an impossible flip.
    """
    flips = spec.parsed()
    setup = spec.setup
    system = SteppedSystem(
        members, seed=setup.seed, rounds=setup.rounds, aftershock=setup.aftershock
    )
    trial = Trial(system, *flips, id=spec.id, replay=stepped_command(spec, backend))
    with trial.phases():
        trial.begin()
        arrived = trial.wait_delivered(0.0)
        if not arrived and not trial.unsent():  # the message is still in flight
            arrived = trial.wait_delivered(DELIVERY_TIMEOUT_S)
        trial.revert()
        if arrived:
            trial.go_on()
            trial.recover()
            trial.aftershock()
        return trial.finish()


def stepped(
    *flips: Flip | str,
    nodes: int = 3,
    defences: str = "none",
    seed: int = 0,
    rounds: int = 2,
    aftershock: bool = True,
    backend: str = "sim",
) -> Record:
    """Run a trial on gossip nodes without timers, as a campaign does, and return its record.

    With the backend `sim`, this takes milliseconds.
    Raises ValueError for an unknown defence or an impossible flip,
    and BackendError for an unknown backend.
    """
    setup = Setup(
        nodes=nodes,
        defences=tuple(sorted(parse_defences(defences))),
        seed=seed,
        rounds=rounds,
        aftershock=aftershock,
    )
    spec = TrialSpec(id="t1", flips=tuple(map(str, flips)), setup=setup)
    with closing(Player()) as player:
        return player.attempts(backend, spec)[-1]


def is_served(spec: TrialSpec) -> bool:
    """Return whether all flips target HTTP traffic, which a gossip-only cluster does not have."""
    try:
        return all(check_link(flip.link, SERVED) == "http1" for flip in spec.parsed())
    except FlipIdError:
        return False


def stepped_command(spec: TrialSpec, backend: str) -> str:
    """Return the complete command that replays this trial."""
    setup = spec.setup
    words = ["straybit", "replay", *spec.flips, "--stepped", "--gossip-only", str(setup.nodes)]
    words += ["--defences", format_defences(setup.defences), "--backend", backend]
    words += ["--seed", str(setup.seed), "--rounds", str(setup.rounds)]
    if not setup.aftershock:
        words.append("--no-aftershock")
    return shlex.join(words)
