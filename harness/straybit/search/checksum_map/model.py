"""What the planner, the driver and the judge of a map pass to each other."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto

from straybit.chaos.faults.bit_rot import BitRot
from straybit.chaos.faults.provoke import Provoke
from straybit.chaos.history.records import TrialHistory
from straybit.engine.capture.messages import CapturedMessage
from straybit.search.checksum_map.places import FilePlace, MessagePlace, Place
from straybit.search.checksum_map.roles import Roles
from straybit_faults.flip import Flip

TRAFFIC = Provoke("traffic")
RECONNECT = Provoke("reconnect")


@dataclass(frozen=True, kw_only=True)
class ClusterOutline:
    """What is known about a cluster before the first round."""

    roles: Roles
    nodes: Mapping[str, Sequence[str]]
    """The nodes of each role."""
    restarts: Sequence[Provoke] = ()
    words: Sequence[str] = ()
    """Texts that are known to be data, the most certain first."""
    enclosed: frozenset[str] = frozenset()
    """The roles whose networks have no way out."""
    can_renew: bool = False
    left_out: Sequence[str] = ()
    """A sentence for each thing that cannot be tried."""


class Content(Enum):
    """What a flip changes. That decides what a rejection proves."""

    FIELD = auto()
    """A rule may reject it, so a checksum shows only in several fields."""
    ARBITRARY = auto()
    """Any value would be valid, as in the workload's data. Only a checksum can reject it."""
    UNKNOWN = auto()
    """The message may be malformed, so a rejection must name a checksum."""


@dataclass(frozen=True, kw_only=True)
class Shot:
    """One flip in a place. `spot` names the field, and is the same for each of its flips."""

    place: Place
    spot: str
    fault: Flip | BitRot
    content: Content = Content.FIELD
    is_rare: bool = False
    """Whether most messages lack its field, so that no round waits for it."""


@dataclass(frozen=True, kw_only=True)
class Round:
    """One trial. Without `shots`, it only listens. Bit rot has no `event`."""

    event: Provoke | None
    shots: Sequence[Shot] = ()
    patience_s: float = 0.0
    """How long to wait for messages after the event."""
    needs_new_cluster: bool = False
    is_cluster_pristine: bool = False
    """Whether no earlier flip can still have an effect."""


@dataclass(frozen=True, kw_only=True)
class Objection:
    """A log line, an error reply or a repair, with which `node` may have rejected something.

    `kind` is equal for its repetitions. `names_check` is true if it says that a checksum failed.
    """

    node: str
    at: float
    kind: str
    text: str
    names_check: bool = False


@dataclass(frozen=True)
class Holdings:
    """What the commands `state` and `read` print, by node."""

    state: Mapping[str, str] = field(default_factory=dict)
    data: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class RoundObservation:
    """All that one round showed. Without a `history`, `refusal` says why it could not run."""

    history: TrialHistory | None
    refusal: str = ""
    is_new_cluster: bool = False
    before: Holdings = field(default_factory=Holdings)
    after: Holdings = field(default_factory=Holdings)
    objections: Sequence[Objection] = ()
    messages: Mapping[MessagePlace, Sequence[CapturedMessage]] = field(default_factory=dict)
    files: Mapping[FilePlace, BitRot] = field(default_factory=dict)
    """For each kind of file with known data, a fault that finds it."""


class Ending(Enum):
    """How far a shot got."""

    MISSED = auto()
    UNCLEAR = auto()
    """It arrived, but its evidence could belong to another flip."""
    JUDGED = auto()


@dataclass(frozen=True, kw_only=True)
class Attempt:
    """What became of one shot."""

    shot: Shot
    event: Provoke | None
    ending: Ending
    why: str = ""
    """Why it was not judged."""
    proof: str = ""
    """How a wrong value was stored, used or sent on, or which node crashed."""
    trouble: str = ""
    """Harm that proves less: lost data, a hang, or anything that may have another cause."""
    rejections: Sequence[Objection] = ()
    is_unreadable: bool = False
    """Whether reads of a damaged file's data fail, although its node works."""
    rivals: frozenset[Place] = frozenset()
    """The places, perhaps its own, whose flips must not be in the same round again."""
    needs_new_cluster: bool = False
    accomplices: Sequence[Shot] = ()
    """Other shots in the same place that may have caused the harm."""

    def on_used_cluster(self, harm: str) -> Attempt:
        """Return the attempt with harm that only a repetition on a new cluster can explain."""
        why = "an earlier flip may be the cause"
        return replace(self, ending=Ending.UNCLEAR, why=why, trouble=harm, needs_new_cluster=True)


@dataclass(frozen=True, kw_only=True)
class RoundResult:
    """A judged round. `spoils_cluster` is true if its damage could hide or fake later damage."""

    round: Round
    observation: RoundObservation
    attempts: Sequence[Attempt] = ()
    harm: str = ""
    spoils_cluster: bool = False
