"""An application in virtual time, which stands in for the driver of `straybit disrupt`.

A scenario is a function that sends steps and writes rows. The judge and the rules are the real ones.
"""

import itertools
from collections import defaultdict
from decimal import Decimal

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.history import (
    DisruptHistory,
    Reading,
    RequestRecord,
    RunRecord,
    StepRecord,
    TrialRecord,
    WriteKind,
    WriteRecord,
)
from straybit.apps.disrupt.judge import DisruptionJudge
from straybit.apps.disrupt.model import Move, MoveResult, PlannedFault, Turn
from straybit.apps.disrupt.owners import TokenOwners
from straybit.apps.disrupt.rules.rulings import judge_history
from straybit.apps.disrupt.rules.usual import UsualRun
from straybit.apps.disrupt.sites import CallKey
from straybit.engine.experiment.loop import run_attempts, settle
from straybit.engine.experiment.model import Probe
from straybit.engine.state.masking import RowMasker
from straybit.engine.state.rows import RowChange
from straybit_faults.receipt import Receipt

PATIENCE_S = 15.0
TICK_S = 0.01


class Simulation:
    """Calls `scenario(self)` for each run. `rename` changes tables, columns and paths."""

    def __init__(self, scenario, *, rename=str, scale=1, accumulates=True, **history):
        self.scenario, self.rename, self.scale = scenario, rename, scale
        self.accumulates = accumulates
        self.history = DisruptHistory(**{"budget_s": 5.0, "stores": frozenset({"db"}), **history})
        self.now = 100.0
        self.fault_at = -1e9
        self.faults = 0
        self.is_hit = self.is_retry = False
        self.tag = ""
        self.tables = defaultdict(dict)
        self.ids = itertools.count(1)
        self.runs = []
        self.results = []
        self.on_result = lambda _: None
        self._owners = TokenOwners()
        self._masker = RowMasker(clock=lambda: 1_700_000_000)
        self._scheduled = []

    # -- what a scenario calls ---------------------------------------------------------------------

    def step(self, path, status="200", *, took_s=TICK_S, **details):
        self.wait(TICK_S)
        name, run = f"POST /{self.rename(path)}", self.runs[-1]
        run.steps.append(StepRecord(name=name, began=self.now, status=status, **details))
        run.requests.append(
            RequestRecord(name, "web", self.now, self.now + took_s, status != "200")
        )
        if status != "200":
            run.failure = f"HTTP {status}"

    def fault(self):
        """Mark the place of the fault, and return whether this run has it."""
        if self.is_hit:
            self.wait(TICK_S)
            self.fault_at = self.now
        return self.is_hit

    def insert(self, table, *, after_s=0.0, **cells):
        key = str(next(self.ids))
        cells = {"id": key, "tag": self.tag, **cells}
        self._scheduled.append((self.now + after_s, ("INSERT", table, key, cells)))
        self.wait(TICK_S)
        return key

    def update(self, table, key, **cells):
        self._write("UPDATE", table, key, self.tables[table][key] | cells)

    def add(self, key, amount):
        row = self.tables["account"].setdefault(key, {"name": key, "cents": 900_000})
        self.update("account", key, cents=row["cents"] + amount)

    def clean_up(self):
        self.step("clean-up")
        for table, rows in self.tables.items():
            for key in [key for key, row in rows.items() if row.get("tag") == self.tag]:
                self._write("DELETE", table, key, None)

    def wait(self, seconds):
        self.now += seconds
        due = [write for at, write in self._scheduled if at <= self.now]
        self._scheduled = [(at, write) for at, write in self._scheduled if at > self.now]
        for write in due:
            self._write(*write)
        self.history.until = self.now

    def _write(self, verb, table, key, cells):
        self.now += TICK_S
        before = self.tables[table].pop(key, None)
        if cells is not None:
            self.tables[table][key] = cells
        name = self.rename(table)
        change = self._masker.change(RowChange("db", name, key, *map(self._cells, (before, cells))))
        (owner,) = self._owners.divide([change])
        kind = WriteKind("worker", "db", f"{verb} {name}", name)
        self.runs[owner].readings.append(Reading(self.now, (change,)))
        self.runs[owner].writes.append(WriteRecord(kind, self.now))

    def _cells(self, row):
        return row and {
            self.rename(name): f"{Decimal(value) * self.scale:f}" if type(value) is int else value
            for name, value in row.items()
        }

    # -- the driver --------------------------------------------------------------------------------

    def plan(self, faults, fault=CallFault.REPLY_LOST):
        return [PlannedFault(CallKey("web:db", str(n)), fault) for n in range(faults)]

    def judge(self, faults=1, fault=CallFault.REPLY_LOST):
        """Try that many faults, and return the ruling on the first."""
        _, *self.history.baseline = [self._run_test() for _ in range(4)]
        usual = UsualRun(self.history)
        judge = DisruptionJudge(
            usual,
            settle_s=0.2,
            accumulates=self.accumulates,
            patience_s=PATIENCE_S,
            on_review=self.on_result,
        )
        plan = self.plan(faults, fault)
        for planned in plan:
            self.results.append(settle(self, judge, Probe("", Turn(planned))))
            self.on_result(self.results[-1])
        run_attempts(self, judge.await_suspects())
        return judge_history(self.history)[plan[0].id]

    def run(self, probe):
        match probe.fault.move:
            case Move.DISRUPT:
                return self._disrupt(probe.fault.planned)
            case Move.RUN | Move.RESEND as move:
                return MoveResult(run=self._run_test(is_retry=move is Move.RESEND))
            case Move.RESTART_CALLER:
                self.fault_at = -1e9
        self.wait(0.5)
        return MoveResult()

    def _disrupt(self, planned):
        self.faults += 1
        run = self._run_test(is_hit=True)
        trial = TrialRecord(
            id=planned.id,
            fault=planned.fault,
            caller="web",
            began=self.fault_at,
            ended=self.fault_at,
            patience_s=PATIENCE_S,
            run=run,
            is_in_doubt=True,
        )
        return MoveResult(trial=trial, receipt=Receipt(link="web:db", direction="down"))

    def _run_test(self, *, is_hit=False, is_retry=False):
        self.is_hit, self.is_retry = is_hit, is_retry
        if is_retry:
            (self.tag,) = self.history.trials[-1].run.tokens
            self._owners.add_retry([self.tag])
        else:
            self.tag = f"run{len(self.runs):05}"
            self._owners.add_run([self.tag])
        run = RunRecord(began=self.now, ended=self.now, tokens=frozenset({self.tag}))
        self.runs.append(run)
        self.scenario(self)
        self.wait(0.3)
        run.ended = self.now
        return run
