"""The map of a message: the outcome of every flip, by field and bit, and the totals.

The number of dangerous bits comes first and percentages second:
padding a message improves only the percentages (Schirmeier et al., DSN 2015).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

import msgspec

from straybit.journal.records import Trial, TrialKind
from straybit.outcome import DANGEROUS, Outcome
from straybit.search.campaign.space import MessageField, Plan, RecordedField, flipped_bit
from straybit.stats import interval
from straybit_faults.flip import Flip

SCHEMA = 1


class BitCell(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One bit that was tried, and the outcome.

    `by` names the checks that detected the flip.
    `legs` counts the request legs (exchanges that client requests need) after the flip,
    and `lost` counts those that failed.
    """

    bit: int
    outcome: Outcome
    trial: str
    by: tuple[str, ...] = ()
    by_luck: bool = False
    sticky: bool = False
    survives_restart: bool = False
    depth: int = 0
    reached: int = 0
    half_life: int | None = None
    legs: int = 0
    lost: int = 0

    @property
    def dangerous(self) -> bool:
        """Whether the outcome is dangerous; see `outcome.DANGEROUS`."""
        return self.outcome in DANGEROUS

    @property
    def caught(self) -> bool:
        """Whether a check rejected the message by design, so that the flip had no effect."""
        return self.outcome is Outcome.DETECTED and not self.by_luck


class FieldRow(MessageField, frozen=True, kw_only=True):
    """One field: its position in the message, how many of its bits were tried, and their outcomes.

    `uncaught` counts bits that no check refused:
    they were dangerous, had no effect, or were detected by chance.
    `takes_requests` counts bits whose flip made a request fail.
    """

    guard: bool
    number: bool
    tried: int
    outcomes: dict[str, int]
    dangerous: int
    sticky: int
    takes_requests: int
    uncaught: int
    cells: tuple[BitCell, ...]


class Dangerous(msgspec.Struct, frozen=True, kw_only=True):
    """Number of dangerous bits in the message.

    For a sample, `count` is an estimate between `low` and `high`.
    `low` and `high` are Wilson's 95% interval.
    If no dangerous bit was seen, `high` is the upper bound.
    A complete census is `exact`, and all three numbers are equal.
    """

    count: float
    low: float
    high: float
    exact: bool


class TwoByTwo(msgspec.Struct, frozen=True, kw_only=True):
    """The confusion matrix: trials with and without a flip, detected and not detected.

    `control_detected` are false alarms.
    """

    fault_detected: int
    fault_missed: int
    control_detected: int
    control_quiet: int


class Map(msgspec.Struct, frozen=True, kw_only=True):
    """Results of a campaign for one message. docs/reference/commands.md explains every key."""

    schema: int = SCHEMA
    message: str
    length: int
    bits: int
    whole: bool
    planned: int
    backend: str
    nodes: int
    defences: tuple[str, ...]
    defended: str = ""
    seed: int
    repair: bool
    dangerous: Dangerous
    outcomes: dict[str, int]
    intervals: dict[str, tuple[float, float]]
    invalid: int
    controls: int
    controls_invalid: int
    detected: TwoByTwo
    fields: tuple[FieldRow, ...]

    @property
    def tried(self) -> int:
        """Number of flips with a verdict."""
        return sum(self.outcomes.values())

    @property
    def complete(self) -> bool:
        """Whether every planned trial has a result."""
        return self.tried + self.invalid + self.controls + self.controls_invalid >= self.planned


def draw_map(plan: Plan, trials: Iterable[Trial], *, backend: str, defended: str = "") -> Map:
    """Return the map of these trials of `plan`. Trials without a verdict are counted separately.

    `defended` describes the plan's defences in words.
    """
    trials = list(trials)
    faults = [trial for trial in trials if trial.kind is TrialKind.FAULT]
    valid = [trial for trial in faults if trial.outcome is not Outcome.INVALID]
    controls = [trial for trial in trials if trial.kind is TrialKind.CONTROL]
    valid_controls = [trial for trial in controls if trial.outcome is not Outcome.INVALID]
    counts = Counter(trial.outcome for trial in valid)
    outcomes = {
        str(outcome): counts[outcome] for outcome in Outcome if outcome is not Outcome.INVALID
    }
    cells = [_cell(trial) for trial in valid]
    fields = tuple(_row(field, cells) for field in plan.message.fields if field.name in plan.sizes)
    return Map(
        message=str(plan.message.aimed),
        length=plan.message.length,
        bits=sum(plan.sizes.values()),
        whole=plan.whole,
        planned=len(plan.flips),
        backend=backend,
        nodes=plan.setup.nodes,
        defences=plan.setup.defences,
        defended=defended,
        seed=plan.setup.seed,
        repair=plan.repair,
        dangerous=_count_dangerous(plan, cells, is_finished=len(trials) >= len(plan.flips)),
        outcomes=outcomes,
        intervals={outcome: interval(count, len(valid)) for outcome, count in outcomes.items()},
        invalid=len(faults) - len(valid),
        controls=len(valid_controls),
        controls_invalid=len(controls) - len(valid_controls),
        detected=TwoByTwo(
            fault_detected=sum(bool(trial.detected_by) for trial in valid),
            fault_missed=sum(not trial.detected_by for trial in valid),
            control_detected=sum(bool(trial.detected_by) for trial in valid_controls),
            control_quiet=sum(not trial.detected_by for trial in valid_controls),
        ),
        fields=fields,
    )


def _row(field: RecordedField, tried: Iterable[tuple[str, BitCell]]) -> FieldRow:
    cells = [cell for name, cell in tried if name == field.name]
    cells.sort(key=lambda cell: cell.bit)
    counts = Counter(cell.outcome for cell in cells)
    return FieldRow(
        name=field.name,
        at=field.at,
        length=field.length,
        cls=field.cls,
        guard=field.guard,
        number=field.number,
        tried=len(cells),
        outcomes={str(outcome): counts[outcome] for outcome in Outcome if counts[outcome]},
        dangerous=sum(cell.dangerous for cell in cells),
        sticky=sum(cell.sticky for cell in cells),
        takes_requests=sum(cell.lost > 0 for cell in cells),
        uncaught=sum(not cell.caught for cell in cells),
        cells=tuple(cells),
    )


def _cell(trial: Trial) -> tuple[str, BitCell]:
    """Return the name of the field that a trial flipped, and the cell for the flipped bit.

    Raises TypeError if the flip does not target a field.
    """
    field, bit = flipped_bit(Flip.parse(trial.flips[0]))
    return field, BitCell(
        bit=bit,
        outcome=trial.outcome,
        trial=trial.id,
        by=trial.detected_by,
        by_luck=trial.by_luck,
        sticky=trial.sticky,
        survives_restart=trial.survives_restart,
        depth=trial.depth,
        reached=trial.blast_radius,
        half_life=trial.half_life,
        legs=trial.requests,
        lost=trial.requests_lost,
    )


def _count_dangerous(
    plan: Plan, tried: Sequence[tuple[str, BitCell]], *, is_finished: bool
) -> Dangerous:
    """Count the dangerous bits of a complete census, or else estimate their number.

    Each trial is weighted by its field's number of bits, divided by the number of bits sampled.
    The interval is Wilson's for the weighted share, with Kish's effective number of trials:
    (sum w)^2 / sum w^2.
    If the campaign stopped early, the last trial is ignored:
    it may have triggered `--stop-at`, and would bias the estimate.
    The estimate and the interval are clamped to agree with the bits that were tried.
    """
    bits = sum(plan.sizes.values())
    observed = sum(cell.dangerous for _, cell in tried)
    if plan.whole and len(tried) == bits:
        return Dangerous(count=observed, low=observed, high=observed, exact=True)

    counted = tried if is_finished else tried[:-1]
    weights = [(plan.sizes[name] / plan.drawn[name], cell.dangerous) for name, cell in counted]
    share = 0.0
    effective_trials = 0
    if weights:
        total = sum(weight for weight, _ in weights)
        share = sum(weight for weight, dangerous in weights if dangerous) / total
        effective_trials = int(total**2 / sum(weight**2 for weight, _ in weights))
    low, high = interval(round(share * effective_trials), effective_trials)

    at_most = bits - len(tried) + observed
    return Dangerous(
        count=round(min(max(share * bits, observed), at_most), 1),
        low=round(max(min(low, share) * bits, observed), 1),
        high=round(min(high * bits, at_most), 1),
        exact=False,
    )
