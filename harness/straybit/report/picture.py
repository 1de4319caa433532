"""Draw a run: a ring of services, links that carried corrupted messages,
and when wrong values were accepted.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Sequence

import msgspec

from straybit.journal.records import Local, Trial
from straybit.journal.result import RunResult
from straybit.report.facts import seconds
from straybit_faults.receipt import Receipt

SERVICES = 16
"""Number of labels that fit around the ring on a phone."""
WIDTH, RADIUS, DOT, MARGIN = 360, 92, 8, 40

_DID = {
    Local.REFUSED: "rejected it",
    Local.ADOPTED: "accepted it",
    Local.STORED: "stored it",
    Local.CRASHED: "crashed",
    Local.HUNG: "hung",
}


class DrawnService(msgspec.Struct, frozen=True):
    """A service.

    `css` is `wrong`, `right`, or empty if nothing happened to it; `label` describes what happened.
    """

    name: str
    css: str = ""
    label: str = ""


class Arrow(msgspec.Struct, frozen=True):
    """A link on which `count` messages were corrupted."""

    sender: str
    receiver: str
    count: int


class Picture(msgspec.Struct, frozen=True):
    """The services and links that templates/charts.html.j2 draws, legibly at the width of a phone.

    `hidden` counts the services that did not fit.
    """

    nodes: tuple[DrawnService, ...]
    arrows: tuple[Arrow, ...]
    hidden: int = 0
    width: int = WIDTH

    @property
    def timed(self) -> bool:
        """Whether the picture says when a service accepted a wrong value."""
        return any(node.label.startswith("after") for node in self.nodes)

    @property
    def words(self) -> str:
        """The picture in words, for people who cannot see it."""
        links = "; ".join(
            f"{a.sender} to {a.receiver}" + f", {a.count} times" * (a.count > 1)
            for a in self.arrows
        )
        labels = "; ".join(f"{node.name} {node.label}" for node in self.nodes if node.label)
        return f"Corrupted messages: {links}. {labels or 'Nothing else happened'}."

    @property
    def middle(self) -> int:
        """Half the height of the picture."""
        count = len(self.nodes)
        return MARGIN + (0 if count < 3 else 64 if count < 7 else 104 if count < 12 else 136)

    def place(self, name: str) -> tuple[float, float]:
        """Return the place of a service on an ellipse."""
        names = [node.name for node in self.nodes]
        first = math.pi if len(names) < 3 else -math.pi / 2
        turn = first + 2 * math.pi * names.index(name) / len(names)
        high = self.middle - MARGIN
        return round(WIDTH / 2 + RADIUS * math.cos(turn), 1), round(
            self.middle + high * math.sin(turn), 1
        )

    def place_label(self, name: str) -> tuple[str, float, float]:
        """Return the anchor and the place of a service's name: outside the ring."""
        x, y = self.place(name)
        side = (x - WIDTH / 2) / RADIUS
        if abs(side) < 0.2:
            return "middle", x, y - 25 if y < self.middle else y + 21
        return ("start", x + 13, y - 2) if side > 0 else ("end", x - 13, y - 2)

    def bend(self, arrow: Arrow) -> tuple[str, str, float, float]:
        """Return an arrow's curve, tip and midpoint.

        The curve bends inwards, so that it crosses no service.
        """
        (x1, y1), (x2, y2) = self.place(arrow.sender), self.place(arrow.receiver)
        bend_x = (x1 + x2) / 2 * 0.55 + WIDTH / 2 * 0.45
        bend_y = (y1 + y2) / 2 * 0.55 + self.middle * 0.45
        turn = math.atan2(y2 - bend_y, x2 - bend_x)
        tip_x, tip_y = x2 - (DOT + 3) * math.cos(turn), y2 - (DOT + 3) * math.sin(turn)
        wings = " ".join(
            f"{tip_x - 11 * math.cos(turn + side):.1f},{tip_y - 11 * math.sin(turn + side):.1f}"
            for side in (-0.45, 0.45)
        )
        shaft_x, shaft_y = tip_x - 6 * math.cos(turn), tip_y - 6 * math.sin(turn)
        many_x, many_y = (
            0.1 * a + 0.4 * b + 0.5 * c for a, b, c in ((x1, bend_x, x2), (y1, bend_y, y2))
        )
        curve = f"M{x1} {y1}Q{bend_x:.1f} {bend_y:.1f} {shaft_x:.1f} {shaft_y:.1f}"
        return curve, f"{tip_x:.1f},{tip_y:.1f} {wings}", round(many_x, 1), round(many_y + 4, 1)


def picture_of(run: RunResult, trials: Sequence[Trial]) -> Picture | None:
    """Return the picture of trials with the same outcome, or None if no flip was sent."""
    links = Counter(
        _ends(receipt) for trial in trials for receipt in trial.receipts if not receipt.control
    )
    if not links:
        return None
    labels = dict(_label_services(trials))
    involved = dict.fromkeys([*(name for link in links for name in link), *labels])
    around = max(run.services, key=lambda group: len(involved.keys() & {*group}), default=())
    names = [*dict.fromkeys([*(name for name in around if name in involved), *involved])]
    calm = [name for name in around if name not in involved]
    shown = {*names[:SERVICES], *calm[: max(0, SERVICES - len(names))]}
    ring = [name for name in dict.fromkeys([*around, *names]) if name in shown]
    return Picture(
        nodes=tuple(DrawnService(name, *labels.get(name, ("", ""))) for name in ring),
        arrows=tuple(
            Arrow(*link, count) for link, count in links.items() if shown.issuperset(link)
        ),
        hidden=len(names) + len(calm) - len(ring),
    )


def _label_services(trials: Sequence[Trial]) -> Iterator[tuple[str, tuple[str, str]]]:
    """Yield what happened to each service:
    first the receivers, then the others that the wrong value reached.
    """
    hit: Counter[tuple[str, Local]] = Counter()
    first: dict[str, float] = {}
    for trial in trials:
        hit.update(
            (name, trial.local) for name in {_ends(receipt)[1] for receipt in trial.receipts}
        )
        for name in trial.reached:
            first.setdefault(name.partition(":")[0], math.inf)
        for name, at in trial.believed_s.items():
            first[name] = min(first.get(name, math.inf), at - (trial.at_s or 0.0))
    for (name, local), count in hit.items():
        if local in _DID:
            did = _DID[local] if len(trials) == 1 else f"{_DID[local].removesuffix(' it')} {count}"
            yield name, ("right" if local is Local.REFUSED else "wrong", did)
    for name, after in first.items():
        yield (
            name,
            ("wrong", "was affected" if after == math.inf else f"after {seconds(max(after, 0.0))}"),
        )


def _ends(receipt: Receipt) -> tuple[str, str]:
    """Return the sender and the receiver of a message."""
    caller, _, callee = receipt.link.partition(":")
    return (callee, caller) if receipt.direction == "down" else (caller, callee)
