"""July 20, 2008: bits flip in state messages without checksums, and S3 goes down.

Sources: Amazon's dashboard of that day,
and its post-mortem, "Amazon S3 Availability Event: July 20, 2008".
Nothing in this file makes the cluster collapse;
`straybit_nodes.gossip` explains which mechanisms do.
"""

from __future__ import annotations

from collections.abc import Container
from contextlib import suppress
from functools import partial

import msgspec

from straybit.backends.stalls import HostWatch
from straybit.chaos.trial.trial import Trial
from straybit.journal import records
from straybit.search.scenarios.july_2008.judge import comparison, expectations
from straybit.search.scenarios.july_2008.plan import july_plan, owner_of
from straybit.search.scenarios.load import Load
from straybit.search.scenarios.run import Run
from straybit.search.scenarios.scenario import UNSTEADY, Scenario
from straybit.targets.reference.alarms import gossip_alarms
from straybit.targets.reference.control import ControlError
from straybit.targets.reference.restore_plan import servers
from straybit_faults.flip import Flip

BASELINE_S = 2.0
"""Duration of the baseline load, which runs before any flip is armed."""
TRIGGER_INTERVAL_S = 0.1
"""Interval between the exchanges that are triggered to get a flip delivered."""
SEARCH_INTERVAL_S = 0.2
"""Interval between searches for wrong values while the flips are being sent.

The searches let the report say which servers accepted wrong values.
"""
DELIVERY_TIMEOUT_S = 12.0
"""Time limit for sending all six flips.

Each flip needs a message about a certain member on a certain link.
"""
DOWN_SUCCESS_RATE = 0.05
DOWN_S = 5.0
"""The cluster counts as down if every region stays below `DOWN_SUCCESS_RATE` for this long."""
UP_SUCCESS_RATE = 0.4
UP_S = 6.0
"""How long to watch the cluster after the last flip.

The cluster counts as up if every region reaches `UP_SUCCESS_RATE` in the second half.

A collapse is usually complete after 1.5 s, and in rare cases after 3.5 s."""
VERIFY_S = 1.5
"""Duration of the final check: 36 requests."""
MIN_REQUESTS_PER_REGION = 40
"""Minimum number of requests in a region for a meaningful share of success."""
AFTERMATH_TIMEOUT_S = 25.0
"""Time limit for deciding whether the cluster is up or down after the last flip."""
ROLLING_S = 5.0
"""Time limit for the rolling restart. It is extended if servers are slow to restart.

As in 2008, a rolling restart is tried first, and does not help.
"""
RELAPSE_TIMEOUT_S = 12.0
"""Time limit for the cluster to go down again after the rolling restart.

The restarts empty all queues, which take time to fill up again.
"""
REQUESTS_PER_STORAGE_NODE = 3.0
"""Requests per second and storage node; the cluster collapses with 3 to 40."""
OBJECT_BYTES = 1024


class July:
    """The state of one run of July 2008: its flips and what is known so far."""

    sticky: bool
    """Whether wrong values outlasted the flips; set by `recover`."""
    final_success: float
    """The worse region's success rate during the final check; set by `verify`."""
    overall_success: float
    """The worse region's success rate during the whole run; set by `verify`."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.flips = july_plan(run.topology, run.seed)
        self.delivery_timeout_s = run.slowed(DELIVERY_TIMEOUT_S)
        self.balancers = {region: run.balancers(region) for region in run.regions()}
        self.balancer_by_key: dict[str, str] = {}
        self.newest_key: dict[str, str] = {}
        """The key that each region reads next, or "" after a failed request."""
        self.is_late = False
        """Whether a flip was not delivered in time.

        The first flips can bring the cluster down before the last one.
        """
        self.down = False
        self.down_again = False
        self.restored = False

    def request(self, region: str, number: int) -> bool:
        """Send one request of the load, and return whether it succeeded.

        Requests alternate between writing a new key and reading the newest acknowledged one.
        After a failure, only writes are sent until one succeeds.
        A cluster that is merely slow does not get more writes.
        """
        key = self.newest_key.get(region)
        if number % 2 and key:
            succeeded = self.run.get(key, balancer=self.balancer_by_key[key]).verdict == "right"
        else:
            balancers = self.balancers[region]
            key = f"{region}-{number}"
            balancer = balancers[number // 2 % len(balancers)]
            body = self.run.ledger.payload(key, OBJECT_BYTES)
            succeeded = self.run.put(key, body, balancer=balancer).ok
            if succeeded:
                self.balancer_by_key[key] = balancer
        self.newest_key[region] = key if succeeded else ""
        return succeeded

    def deliver_flips(self, trial: Trial) -> bool:
        """Trigger the message of every flip, and return whether all were delivered in time.

        The sender of each planned message is told to fetch the owner's state
        and to pass it on to the receiver.
        A wrong entry must reach its owner before the owner announces a new version;
        otherwise, the new version overwrites the entry.
        Natural traffic would do the same sooner or later,
        but the first flips would bring the cluster down long before the last message was sent.
        """
        finished: set[Flip] = set()

        def all_sent() -> bool:
            finished.update(set(trial.flips) - set(trial.unsent()))
            return len(finished) == len(trial.flips)

        def wait_until_all_sent() -> bool:
            try:
                return self.run.wait_until(all_sent, self.delivery_timeout_s)
            finally:
                finished.update(trial.flips)  # stops the senders

        senders = [partial(self.trigger_exchanges, flip, finished) for flip in trial.flips]
        with self.run.cluster.clock.often(trial.look, SEARCH_INTERVAL_S):
            in_time, *_ = self.run.together(wait_until_all_sent, *senders)
        return in_time and trial.wait_delivered(self.delivery_timeout_s)

    def trigger_exchanges(self, flip: Flip, finished: Container[Flip]) -> bool:
        """Make the sender gossip with the owner, then the receiver, until `flip` is in `finished`.

        An owner that no longer answers is not asked again: other members pass on its state.
        """
        control = self.run.cluster.control(flip.link.caller)
        owner_answers = True
        while not self.run.wait_until(
            lambda: flip in finished, TRIGGER_INTERVAL_S, every_s=TRIGGER_INTERVAL_S
        ):
            with suppress(ControlError):
                owner_answers = owner_answers and control.exchange(owner_of(flip)).ok
                control.exchange(flip.link.callee)
        return True

    def run_baseline(self, load: Load) -> tuple[records.Trial, float]:
        """Run the baseline load, with a control trial that targets the first flip's message.

        The control changes no bit. Return its record, and the worse region's success rate.
        """
        flip = msgspec.structs.replace(self.flips[0], control=True)
        control = self.run.trial("control", flip, title="the first message, unchanged")
        control.begin()
        try:
            self.deliver_flips(control)
            control.settle()
        finally:
            control.revert()
        control.recover()
        baseline_s = self.run.slowed(BASELINE_S)
        self.run.wait_until(
            lambda: load.settled_s() - load.started_s >= baseline_s, within_s=2 * baseline_s
        )
        return control.finish(), load.worst(load.started_s, load.settled_s())

    def watch(self, load: Load, trial: Trial, since_s: float) -> None:
        """Wait until it is clear whether the cluster is up or down after the flips at `since_s`."""
        run = self.run
        up_s = run.slowed(UP_S)

        def is_decided() -> bool:
            trial.look()
            self.down = self.is_down(load, since_s)
            until_s = load.settled_s()
            is_up = (
                until_s - since_s >= up_s
                and load.worst(until_s - up_s / 2, until_s) >= UP_SUCCESS_RATE
            )
            return self.down or is_up

        run.wait_until(is_decided, run.slowed(AFTERMATH_TIMEOUT_S), every_s=0.25)

    def is_down(self, load: Load, after_s: float) -> bool:
        """Return whether almost all requests failed in every region for the last `DOWN_S`.

        That period must begin after `after_s`, and have enough requests in each region.
        """
        until_s = load.settled_s()
        since_s = until_s - self.run.slowed(DOWN_S)
        requests = min(load.success(region, since_s, until_s).total for region in load.regions)
        if since_s < after_s or requests < MIN_REQUESTS_PER_REGION:
            return False
        return load.best(since_s, until_s) < DOWN_SUCCESS_RATE

    def recover(self, load: Load, trial: Trial) -> None:
        """Recover the cluster with the run's recovery method.

        If the cluster is down, try a rolling restart first.
        """
        run = self.run
        if self.down:
            with run.phase("rolling restart"):
                self._try_rolling_restart(load)
        self.sticky = bool(trial.look())
        if not self.sticky:
            trial.recover()
        elif run.recovery != "none":
            with run.phase(f"{run.recovery} restore"):
                self.restored, began_s = run.restore(run.recovery, budget_s=run.budgets["staged"])
                if self.restored:
                    trial.recover(since_s=began_s, budget="staged")

    def _try_rolling_restart(self, load: Load) -> None:
        """Restart every server in turn, and see whether the cluster goes down again."""
        run = self.run
        server_count = len(list(servers(run.topology)))
        budget_s = run.slowed(max(ROLLING_S, run.cluster.restart_s * server_count))
        is_restarted, _ = run.restore("rolling", budget_s=budget_s)
        restarted_s = run.now()
        self.down_again = is_restarted and run.wait_until(
            lambda: self.is_down(load, restarted_s), run.slowed(RELAPSE_TIMEOUT_S), every_s=0.25
        )

    @property
    def restore_succeeded(self) -> bool:
        """Whether the restore ended, and every request succeeds again."""
        return self.restored and self.final_success == 1

    @property
    def may_be_host_fault(self) -> bool:
        """Whether a slow host may have caused the result.

        Timing does not affect which wrong values the servers hold.
        So a slow host is harmless if every flip was delivered, every request answered,
        and every restore finished.
        """
        if self.is_late:
            return True
        if not self.sticky:
            return self.overall_success < 1
        restore_failed = self.run.recovery != "none" and not self.restore_succeeded
        return restore_failed or (self.down and not self.down_again)

    def invalidate_if_host_was_slow(self, host: HostWatch, trial: Trial) -> None:
        """Make the trial INVALID if the machine may have caused its result."""
        if self.may_be_host_fault and (reason := host.excuse or host.overload):
            trial.doubt(reason, host=True)

    def verify(self, load: Load) -> None:
        """Measure the share of successful requests, at the end of the run and during all of it.

        If wrong values outlasted the flips, the final check counts only requests from now on.
        Otherwise, it uses the most recent ones.
        """
        verify_s = self.run.slowed(VERIFY_S)
        since_s = self.run.now() - (0.0 if self.sticky else verify_s)
        with self.run.phase("final check"):
            self.run.wait_until(lambda: load.settled_s() - since_s >= verify_s, 4 * verify_s)
        self.final_success = load.worst(since_s, load.settled_s())
        self.overall_success = load.worst(load.started_s, load.settled_s())


def _play(run: Run) -> None:
    july = July(run)
    run.create_buckets()
    trial = run.trial("july", *july.flips, title="six single-bit flips in state messages")
    with (
        run.watch_host() as host,
        run.load(july.request, per_storage=REQUESTS_PER_STORAGE_NODE) as load,
    ):
        with run.phase("steady state"):
            control, baseline_success = july.run_baseline(load)
        run.record(control)
        if baseline_success < 1:
            message = (
                f"{UNSTEADY}: {baseline_success:.0%} of the requests succeeded in the worse region"
            )
            run.record(records.Error(what=message, host=True))
            return
        with run.phase("flips"):
            trial.begin()
            july.is_late = not july.deliver_flips(trial)
            trial.wait_felt(run.budgets["detected"])
            last_flip_s = run.now()
        if not july.is_late:
            with run.phase("aftermath"):
                july.watch(load, trial, last_flip_s)
        trial.revert()
        july.recover(load, trial)
        july.verify(load)
    july.invalidate_if_host_was_slow(host, trial)
    run.record_samples(load.samples())
    _record_results(run, july, trial)


def _record_results(run: Run, july: July, trial: Trial) -> None:
    """Finish the trial, read all objects back, and record the expectations and the comparison."""
    detection_delays = trial.noticed_after()
    record = trial.finish(sticky=july.sticky)
    run.record(record)
    for alarm in gossip_alarms(run.cluster, start=run.started):
        run.record(alarm)

    scanned = run.scan(list(july.balancer_by_key.items()))
    results = expectations(
        record,
        detection_delays,
        scanned,
        overall_success=july.overall_success,
        final_success=july.final_success,
    )
    for expectation in results:
        run.record(expectation)
    run.record(
        comparison(
            record,
            scanned,
            down=july.down,
            down_again=july.down_again,
            restored=july.restore_succeeded,
        )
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
