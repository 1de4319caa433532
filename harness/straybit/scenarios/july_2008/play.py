"""July 20, 2008: bits flip in state messages without checksums, every server believes them,
and S3 goes down.

Sources: Amazon's dashboard of that day and its post-mortem, "Amazon S3 Availability Event:
July 20, 2008".
Nothing in this file makes the cluster collapse;
`straybit_nodes.gossip` explains which mechanisms do.
"""

from __future__ import annotations

from collections.abc import Container
from contextlib import suppress
from functools import partial

import msgspec

from straybit.backends.stalls import HostWatch
from straybit.journal import records
from straybit.scenarios.july_2008.judge import comparison, expectations
from straybit.scenarios.july_2008.plan import july_plan, owner_of
from straybit.scenarios.run import Run
from straybit.scenarios.scenario import UNSTEADY, Scenario
from straybit.targets.reference.alarms import gossip_alarms
from straybit.targets.reference.control import ControlError
from straybit.targets.reference.restore_plan import servers
from straybit.trial.trial import Trial
from straybit.workload.load import Load
from straybit_faults.flip import Flip

GOLDEN_S = 2.0
"""Duration of the golden stretch:
the load before arming, with which everything later is compared.
"""
CHASE_EVERY_S = 0.1
LOOK_EVERY_S = 0.2
"""Interval between searches for wrong values while flips are sent,
so the report can say who accepted them.
"""
FLIPS_S = 12.0
"""Time limit for sending all six flips:
messages about certain members have to pass certain links.
"""
DOWN = 0.05
DOWN_S = 5.0
"""The cluster counts as down if success stays below `DOWN` in every region for this long."""
UP = 0.4
UP_S = 6.0
"""How long to watch the cluster after the last flip.

It counts as up if success is at least `UP` in every region during the second half of that time.

A collapse is usually complete after 1.5 s, and in rare cases after 3.5 s."""
VERIFY_S = 1.5
"""Duration of the final check: 36 requests."""
ENOUGH = 40
"""Minimum number of requests in a region for a meaningful share of success."""
WATCH_S = 25.0
ROLLING_S = 5.0
"""Time limit of the rolling restart that is tried first, as in 2008, and cannot help.

Slow restarts get more time.
"""
AGAIN_S = 12.0
"""Time limit for the cluster to go down again after that:
the restarts emptied all queues, which have to fill up.
"""
PER_STORAGE = 3.0
"""Requests per second and storage node; the cluster collapses with 3 to 40."""
SIZE = 1024


class July:
    """The state of one run of July 2008: its flips and what is known so far."""

    sticky: bool
    """Whether wrong values outlasted the flips; set by `recover`."""
    verified: float
    """The share of successful requests at the end, in the worse region;
    set by `verify`, like `through`.
    """
    through: float
    """The share of successful requests of the whole run, in the worse region."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.flips = july_plan(run.topology, run.seed)
        self.flips_s = run.slowed(FLIPS_S)
        self.balancers = {region: run.balancers(region) for region in run.regions()}
        self.homes: dict[str, str] = {}
        self.newest: dict[str, str] = {}
        self.is_late = False
        """Whether a flip was not delivered in time.

        The first flips can bring the cluster down before the last one.
        """
        self.down = False
        self.down_again = False
        self.restored = False

    def request(self, region: str, number: int) -> bool:
        """Write a new key, or read the newest one that was acknowledged, in turn.

        Return whether the request succeeded.
        After a failure, only write until a write succeeds.
        A cluster that is merely slow does not get more writes.
        """
        key = self.newest.get(region)
        if number % 2 and key:
            succeeds = self.run.get(key, balancer=self.homes[key]).verdict == "right"
        else:
            balancers = self.balancers[region]
            key, balancer = f"{region}-{number}", balancers[number // 2 % len(balancers)]
            succeeds = self.run.put(key, self.run.ledger.payload(key, SIZE), balancer=balancer).ok
            if succeeds:
                self.homes[key] = balancer
        self.newest[region] = key if succeeds else ""
        return succeeds

    def bring_about(self, trial: Trial) -> bool:
        """Get every flip delivered, and return whether that was in time.

        The sender of each planned message is told to ask the owner for news
        and to pass it on to the receiver.
        A wrong entry must reach its owner before the owner announces a new version;
        otherwise, it dies out.
        Natural traffic would do the same sooner or later,
        but the first flips would bring the cluster down long before the last message was sent.
        """
        over: set[Flip] = set()

        def all_sent() -> bool:
            over.update(set(trial.flips) - set(trial.unsent()))
            return len(over) == len(trial.flips)

        def watch() -> bool:
            try:
                return self.run.wait_until(all_sent, self.flips_s)
            finally:
                over.update(trial.flips)

        with self.run.cluster.clock.often(trial.look, LOOK_EVERY_S):
            in_time, *_ = self.run.together(
                watch, *(partial(self.chase, flip, over) for flip in trial.flips)
            )
        return in_time and trial.wait_delivered(self.flips_s)

    def chase(self, flip: Flip, over: Container[Flip]) -> bool:
        """Make the sender ask the owner and tell the receiver,
        until the flip was sent or the time is over.

        An owner that no longer answers is not asked again: other members pass on its state.
        """
        control = self.run.cluster.control(flip.link.caller)
        owner_answers = True
        while not self.run.wait_until(lambda: flip in over, CHASE_EVERY_S, every_s=CHASE_EVERY_S):
            with suppress(ControlError):
                owner_answers = owner_answers and control.exchange(owner_of(flip)).ok
                control.exchange(flip.link.callee)
        return True

    def steady_state(self, load: Load) -> tuple[records.Trial, float]:
        """Run the golden stretch, which contains a control trial:
        the first flip without changing the bit.

        Return the control's record and the golden share of success, in the worse region.
        """
        flip = msgspec.structs.replace(self.flips[0], control=True)
        control = self.run.trial("control", flip, title="the first message as it is")
        control.begin()
        try:
            self.bring_about(control)
            control.settle()
        finally:
            control.revert()
        control.recover()
        golden_s = self.run.slowed(GOLDEN_S)
        self.run.wait_until(
            lambda: load.settled_s() - load.started_s >= golden_s, within_s=2 * golden_s
        )
        return control.finish(), load.worst(load.started_s, load.settled_s())

    def watch(self, load: Load, trial: Trial, since_s: float) -> None:
        """Wait until the cluster has been down, or up,
        for long enough since the last flip to be sure.
        """
        run = self.run
        up_s = run.slowed(UP_S)

        def decided() -> bool:
            trial.look()
            self.down = self.is_down(load, since_s)
            until_s = load.settled_s()
            up = until_s - since_s >= up_s and load.worst(until_s - up_s / 2, until_s) >= UP
            return self.down or up

        run.wait_until(decided, run.slowed(WATCH_S), every_s=0.25)

    def is_down(self, load: Load, after_s: float) -> bool:
        """Return whether almost all requests failed
        in every region during the last `DOWN_S` seconds.

        That time must be after `after_s` and have at least `ENOUGH` requests in each region.
        """
        until_s = load.settled_s()
        since_s = until_s - self.run.slowed(DOWN_S)
        asked = min(load.success(region, since_s, until_s).total for region in load.regions)
        return since_s >= after_s and asked >= ENOUGH and load.best(since_s, until_s) < DOWN

    def recover(self, load: Load, trial: Trial) -> None:
        """If the cluster is down, try a rolling restart first.

        Then use the recovery that was asked for.
        """
        run = self.run
        if self.down:
            with run.phase("rolling restart"):
                budget_s = run.slowed(
                    max(ROLLING_S, run.cluster.restart_s * len([*servers(run.topology)]))
                )
                rolled, _ = run.restore("rolling", budget_s=budget_s)
                after_s, again_s = run.now(), run.slowed(AGAIN_S)
                self.down_again = rolled and run.wait_until(
                    lambda: self.is_down(load, after_s), again_s, every_s=0.25
                )
        self.sticky = bool(trial.look())
        if not self.sticky:
            trial.recover()
        elif run.recovery != "none":
            with run.phase(f"{run.recovery} restore"):
                self.restored, began_s = run.restore(run.recovery, budget_s=run.budgets["staged"])
                if self.restored:
                    trial.recover(since_s=began_s, budget="staged")

    @property
    def helped(self) -> bool:
        """Whether the restore ended, and every request succeeds again."""
        return self.restored and self.verified == 1

    @property
    def spoiled(self) -> bool:
        """Whether a slow host may have caused the result.

        Which wrong values servers hold does not depend on time.
        A slow host is harmless if every flip was delivered, every request answered,
        and every restore finished.
        """
        if self.is_late:
            return True
        if not self.sticky:
            return self.through < 1
        unhelped = self.run.recovery != "none" and not self.helped
        return unhelped or (self.down and not self.down_again)

    def blame(self, host: HostWatch, trial: Trial) -> None:
        """Make the trial INVALID if the machine may have caused its result."""
        if self.spoiled and (why := host.excuse or host.overload):
            trial.doubt(why, host=True)

    def verify(self, load: Load) -> None:
        """Measure the share of successful requests, at the end of the run and during all of it.

        After damage that was sticky, only requests from now on count as the end;
        otherwise the most recent ones do.
        """
        verify_s = self.run.slowed(VERIFY_S)
        since_s = self.run.now() - (0.0 if self.sticky else verify_s)
        with self.run.phase("final check"):
            self.run.wait_until(lambda: load.settled_s() - since_s >= verify_s, 4 * verify_s)
        self.verified = load.worst(since_s, load.settled_s())
        self.through = load.worst(load.started_s, load.settled_s())


def _play(run: Run) -> None:
    july = July(run)
    run.create_buckets()
    trial = run.trial("july", *july.flips, title="six single-bit flips in state messages")
    with run.watch_host() as host, run.load(july.request, per_storage=PER_STORAGE) as load:
        with run.phase("steady state"):
            control, golden = july.steady_state(load)
        run.record(control)
        if golden < 1:
            what = f"{UNSTEADY}: {golden:.0%} of the requests succeeded in the worse region"
            run.record(records.Error(what=what, host=True))
            return
        with run.phase("flips"):
            trial.begin()
            july.is_late = not july.bring_about(trial)
            trial.wait_felt(run.budgets["detected"])
            last_s = run.now()
        if not july.is_late:
            with run.phase("aftermath"):
                july.watch(load, trial, last_s)
        trial.revert()
        july.recover(load, trial)
        july.verify(load)
    july.blame(host, trial)
    run.record_samples(load.samples())
    noticed = trial.noticed_after()
    record = trial.finish(sticky=july.sticky)
    run.record(record)
    for alarm in gossip_alarms(run.cluster, start=run.started):
        run.record(alarm)
    found = run.scan([*july.homes.items()])
    for expectation in expectations(
        record, noticed, found, through=july.through, verified=july.verified
    ):
        run.record(expectation)
    run.record(
        comparison(record, found, down=july.down, down_again=july.down_again, restored=july.helped)
    )


JULY_2008 = Scenario(
    name="july-2008",
    title="flipped bits in gossip messages take S3 down for eight hours",
    incident="Amazon S3 Availability Event, July 20, 2008",
    plan=lambda topology, seed: tuple(map(str, july_plan(topology, seed))),
    play=_play,
    is_heavy=True,
    not_tested=(
        (
            "bits of version, generation, status and load, "
            "and the bits that decide whether a check runs"
        ),
        "damage that happened before a message's checksum was computed",
        "more than one region's operators restoring at the same time",
    ),
)
