"""The table of real stores in benchmarks/comparison.md, from the reports that matrix.py keeps.

Run this alone to write the table again after a change of its words.
If a report is incomplete, or a row has none, the page stays as it is.

tests/stores/NAME/rows.toml has a table for each row, which is named after its compose file:

name      the store
settings  what differs from the store's defaults
promise   what its own manual says of these settings; each sentence links to its source
current   whether the results still apply to later versions, if that is known
version   a service, and the command that prints its version
grow      a command that makes the leader ask for space, if its files have room in advance
backup    how to back the store up: the `tool` for the cell, any `commands` that replace those
          which `init` suggests, and any `environment` that the nodes need for them
no_backup the cell of a row without `backup`, which says why

A row for which `init` drafts no test of a failover also has `no_failover`, which says why.
"""

from __future__ import annotations

import argparse
import re
import sys
import tomllib
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from straybit.journal.data_checks import LaneKind, PromiseCheck, PromiseVerdict
from straybit.journal.records import SuiteTest, Trial
from straybit.outcome import Outcome
from straybit.report.write import load_result

ROOT = Path(__file__).resolve().parents[1]
PAGE = ROOT / "benchmarks/comparison.md"
REPORTS = ROOT / "straybit-out/stores"
STORES = {
    key: row
    for file in sorted(ROOT.glob("tests/stores/*/rows.toml"))
    for key, row in tomllib.loads(file.read_text()).items()
}
TABLE = re.compile(r"(?<=<!-- stores -->\n).*(?=<!-- /stores -->)", re.DOTALL)
VERSION = re.compile(r"\d{4}-\d\d-\d\d|\d+(\.\d+)+")

COLUMNS = (
    "store",
    "what it promises",
    "a changed upload with MD5",
    "a changed write",
    "bit rot",
    "failover",
    "power failure",
    "full disks",
    "new containers",
    "a restored backup",
    "consistency in a partition",
    "isolation in a kill",
    "straybit",
    "still current?",
)
NO_VERDICT = Outcome.INVALID.words
NOT_CHECKED = "not checked"
NO_SQL = "no SQL"
NOT_RUN = "not run"
NOT_TESTED = "not tested"
NOT_REVIEWED = "not known"
PROMISE_WORDS = {PromiseVerdict.HELD: "held", PromiseVerdict.BROKEN: "did not hold"}
"""The table avoids "broken", because a store may never have made the promise."""

UPLOAD = "test_md5_rejects_a_changed_upload"
KILL = "test_a_killed_node_comes_back"
FAILOVER = "test_a_failover_loses_nothing"
PARTITION = "test_a_partition_heals"
POWER = "test_a_power_failure_loses_nothing"
ROT = "test_bit_rot_reaches_no_client"
DOWN = "test_the_data_survives_down_and_up"
FULL_DISK = "test_a_full_disk"
WRITE = "test_a_changed_write_is_not_stored"
RESTORE = "test_the_backup_restores"
TESTS = (UPLOAD, KILL, FAILOVER, POWER, ROT, DOWN, PARTITION, FULL_DISK, WRITE, RESTORE)
"""The tests that the table shows, in the order in which they run."""


@dataclass(frozen=True)
class Measurement:
    """A test and its last trial, which is the one that failed, if any did."""

    test: SuiteTest
    trial: Trial | None

    @property
    def outcome(self) -> Outcome:
        if self.trial is None or self.test.status not in ("passed", "failed"):
            return Outcome.INVALID
        return self.trial.outcome

    @property
    def has_recovered(self) -> bool:
        return self.trial is not None and self.trial.phases.recovered_s is not None


Runs = Mapping[str, Sequence[Measurement]]
"""Each run of a test, by the test's name."""


def describe_outcome(measurement: Measurement) -> str:
    """Return the outcome in the words of a report, in bold if the test failed."""
    outcome = measurement.outcome
    if outcome is Outcome.INVALID or measurement.test.status == "passed":
        return outcome.words
    if outcome in (Outcome.MASKED, Outcome.DETECTED):
        return f"**{outcome.words}, but the test failed**"
    return f"**{outcome.words}**"


def describe_outage(measurement: Measurement) -> str:
    """Say what became of the acknowledged writes, and of the cluster."""
    outcome = measurement.outcome
    if outcome is Outcome.INVALID or not measurement.test.data:
        return NO_VERDICT
    data = measurement.test.data[-1]
    lanes = [lane for lane in data.lanes if lane.kind is not LaneKind.DELIVERIES]
    if lost := sum(lane.lost for lane in lanes):
        acknowledged = sum(lane.acknowledged for lane in lanes)
        noun = "messages" if lanes[0].kind is LaneKind.SENDS else "writes"
        return f"**loses {lost:,} of {acknowledged:,} {noun}**"
    if measurement.test.status == "passed":
        return "intact" if data.intact else NO_VERDICT
    if outcome in (Outcome.CRASH, Outcome.DEGRADED) and not measurement.has_recovered:
        return "**does not recover**"
    if outcome is Outcome.CRASH and data.intact:
        return "exits; intact after a restart"
    return describe_outcome(measurement)


def describe_promises(measurement: Measurement) -> str:
    """List the promises that held and those that did not. Beside harm, none counts as held."""
    data = measurement.test.data
    keys = data[-1].hot_keys if data else None
    if keys is None or measurement.outcome is Outcome.INVALID:
        return NO_VERDICT
    parts = []
    if keys.harmed:
        parts.append(f"**{keys.harmed} of the keys end up wrong**")
    elif measurement.test.status == "failed":
        parts.append(describe_outage(measurement))
    return list_promises(keys.promises, parts) or NO_VERDICT


def list_promises(promises: Sequence[PromiseCheck], harm: Sequence[str]) -> str:
    parts = list(harm)
    shown = [PromiseVerdict.BROKEN] if harm else [PromiseVerdict.HELD, PromiseVerdict.BROKEN]
    for verdict in shown:
        if names := [promise.name for promise in promises if promise.verdict is verdict]:
            parts.append(f"{PROMISE_WORDS[verdict]}: {', '.join(names)}")
    return "; ".join(parts)


def describe_order(measurement: Measurement) -> str:
    """List the promises of a broker in the same way. A queue cannot be checked for any."""
    data = measurement.test.data
    if not data or measurement.outcome is Outcome.INVALID:
        return NO_VERDICT
    harm = [describe_outage(measurement)] if measurement.test.status == "failed" else []
    return list_promises(data[-1].promises, harm) or NOT_CHECKED


def describe_consistency(partition: Measurement) -> str:
    """A broker has no keys to overwrite."""
    has_keys = any(data.hot_keys for data in partition.test.data)
    return describe_promises(partition) if has_keys else describe_order(partition)


def describe_isolation(kill: Measurement) -> str:
    """Name the level and its anomalies. Those that it rules out are bold."""
    if kill.outcome is Outcome.INVALID or not kill.test.data:
        return NO_VERDICT
    if not kill.test.data[-1].isolation:
        return NO_SQL
    (check,) = kill.test.data[-1].isolation
    if not check.cases:
        return f"{check.level}: no anomaly in {check.commits:,} commits"
    names = [case.name if case.is_allowed else f"**{case.name}**" for case in check.cases]
    return f"{check.level}: {', '.join(names)}"


def describe_runs(runs: Sequence[Measurement], describe: Callable[[Measurement], str]) -> str:
    """Return one cell for all runs of a test. Only those with a verdict count."""
    if not runs:
        return NOT_RUN
    counts = Counter(map(describe, runs))
    del counts[NO_VERDICT]
    if len(counts) <= 1:
        return next(iter(counts), NO_VERDICT)
    parts = [f"{cell} ({count} of {counts.total()} runs)" for cell, count in counts.most_common()]
    return ", or ".join(parts)


def join_cases(by_case: Mapping[str, str]) -> str:
    """Return one cell for several tests. It names them only if their results differ."""
    results = set(by_case.values())
    if len(results) == 1:
        return results.pop()
    return "; ".join(f"{case}: {result}" for case, result in by_case.items())


def describe_failover(store: Mapping[str, Any], runs: Runs) -> str:
    """Say whether a failover was tested, and what became of the writes.

    `init` drafts that test only for a store that is meant to fail over. Otherwise, the node
    returns after a fixed time, and the tests pass even if no other node has taken a write.
    """
    kill = describe_runs(runs[KILL], describe_outage)
    if runs[FAILOVER]:
        partition = describe_runs(runs[FAILOVER], describe_outage)
        return join_cases({"kill": kill, "partition": partition})

    partition = describe_runs(runs[PARTITION], describe_outage)
    reason = f" ({store['no_failover']})" if "no_failover" in store else ""
    return f"{NOT_TESTED}{reason}; short kill: {kill}; short partition: {partition}"


def describe_rot(runs: Runs) -> str:
    """A store with several kinds of files has a test for each, whose name ends with the kind."""
    by_kind = {}
    for name, measurements in runs.items():
        if name.startswith(ROT):
            by_kind[name.rpartition("_")[2]] = describe_runs(measurements, describe_outcome)
    return join_cases(by_kind) or NOT_RUN


def describe_restore(store: Mapping[str, Any], runs: Sequence[Measurement]) -> str:
    """Name the tool, since the result holds for no other."""
    if "backup" not in store:
        return store["no_backup"]
    return f"{store['backup']['tool']}: {describe_runs(runs, describe_outage)}"


def find_reports(folder: Path) -> list[Path]:
    """Return the reports of one row, oldest first."""
    return sorted(journal.parent for journal in folder.glob("*/journal.ndjson"))


def read_runs(reports: Iterable[Path]) -> Runs:
    """Return the tests of these reports. Exit unless each is complete."""
    runs = defaultdict(list)
    for report in reports:
        result = load_result(report)
        if result.incomplete:
            sys.exit(f"The run in {report} is incomplete: {result.incomplete}")
        for test in result.tests:
            trial = result.trials[test.trials[-1]] if test.trials else None
            runs[test.id.partition("::")[2]].append(Measurement(test, trial))
    return runs


def read_releases(reports: Iterable[Path]) -> str:
    """Return the release of straybit that wrote a store's reports, such as `0.8`."""
    versions = (load_result(report).straybit for report in reports)
    releases = {tuple(map(int, version.split(".")[:2])) for version in versions}
    return " and ".join(f"{major}.{minor}" for major, minor in sorted(releases))


def read_row(store: Mapping[str, Any], folder: Path) -> list[str]:
    """Return the cells of one store, in the order of `COLUMNS`."""
    reports = find_reports(folder)
    runs = read_runs(reports)
    partitions = runs[FAILOVER] or runs[PARTITION]
    version = VERSION.search((folder / "version.txt").read_text())
    if version is None:
        sys.exit(f"There is no version in {folder / 'version.txt'}.")
    return [
        f"{store['name']} {version[0]}: {store['settings']}",
        store["promise"],
        describe_runs(runs[UPLOAD], describe_outcome) if runs[UPLOAD] else "no S3",
        describe_runs(runs[WRITE], describe_outcome),
        describe_rot(runs),
        describe_failover(store, runs),
        describe_runs(runs[POWER], describe_outage),
        describe_runs(runs[FULL_DISK], describe_outage),
        describe_runs(runs[DOWN], describe_outage),
        describe_restore(store, runs[RESTORE]),
        describe_runs(partitions, describe_consistency),
        describe_runs(runs[KILL], describe_isolation),
        read_releases(reports),
        store.get("current", NOT_REVIEWED),
    ]


def format_row(cells: Iterable[str]) -> str:
    return f"| {' | '.join(cells)} |\n"


def find_row(page: str, store: Mapping[str, str]) -> str | None:
    """Return the line of the page that has this store, with today's settings and promise.

    Its last cell is replaced, since news of a later version needs no new measurement.
    """
    name, settings, promise = (re.escape(store[key]) for key in ("name", "settings", "promise"))
    row = re.search(rf"\| ({name} \S+: {settings} \| {promise} \| .*) \|\n", page)
    if row is None:
        return None
    measured = row[1].split(" | ")[: len(COLUMNS) - 1]
    return format_row([*measured, store.get("current", NOT_REVIEWED)])


def fill_page(page: str, measured: Collection[str], reports: Path) -> str:
    """Return the page with new rows for the `measured` stores. Exit if a row would be missing."""
    lines = [format_row(COLUMNS), format_row(["---"] * len(COLUMNS))]
    for key, store in STORES.items():
        row = None if key in measured else find_row(page, store)
        if row is None and (reports / key / "version.txt").exists():
            row = format_row(read_row(store, reports / key))
        if row is None:
            sys.exit(f"There are no results of {key}. Run: make compare-stores STORE={key}")
        lines.append(row)
    return TABLE.sub(lambda _: "".join(lines), page)


def write_page(measured: Collection[str]) -> None:
    PAGE.write_text(fill_page(PAGE.read_text(), measured, REPORTS))
    print(f"Wrote the table in {PAGE.relative_to(ROOT)}.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("store", nargs="?", choices=STORES, help="read this row's reports again")
    store = parser.parse_args().store
    write_page([store] if store else [])


if __name__ == "__main__":
    main()
