"""Draw a run: a ring of services, and the links that carried corrupted messages."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Sequence

import msgspec

from straybit.journal.records import Local, Trial
from straybit.journal.result import RunResult
from straybit.report.facts import seconds
from straybit_faults.receipt import Receipt

MAX_SERVICES = 16
"""Number of labels that fit around the ring on a phone."""

# Sizes in the units of the SVG.
WIDTH = 360
RADIUS = 92
DOT_RADIUS = 8
MARGIN = 40

REACTIONS = {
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
        """The alternative text of the picture, for screen readers."""
        links = []
        for arrow in self.arrows:
            times = f", {arrow.count} times" if arrow.count > 1 else ""
            links.append(f"{arrow.sender} to {arrow.receiver}{times}")
        labels = "; ".join(f"{node.name} {node.label}" for node in self.nodes if node.label)
        return f"Corrupted messages: {'; '.join(links)}. {labels or 'Nothing else happened'}."

    @property
    def middle(self) -> int:
        """Half the height of the picture, which grows with the number of services."""
        for min_services, half_height in ((12, 136), (7, 104), (3, 64)):
            if len(self.nodes) >= min_services:
                return MARGIN + half_height
        return MARGIN

    def place(self, name: str) -> tuple[float, float]:
        """Return the place of a service on an ellipse."""
        names = [node.name for node in self.nodes]
        # Two services are drawn side by side; a ring starts at the top.
        first_angle = math.pi if len(names) < 3 else -math.pi / 2
        angle = first_angle + 2 * math.pi * names.index(name) / len(names)
        x = WIDTH / 2 + RADIUS * math.cos(angle)
        y = self.middle + (self.middle - MARGIN) * math.sin(angle)
        return round(x, 1), round(y, 1)

    def place_label(self, name: str) -> tuple[str, float, float]:
        """Return the anchor and the place of a service's name: outside the ring."""
        x, y = self.place(name)
        side = (x - WIDTH / 2) / RADIUS
        if abs(side) < 0.2:
            return "middle", x, y - 25 if y < self.middle else y + 21
        return ("start", x + 13, y - 2) if side > 0 else ("end", x - 13, y - 2)

    def bend(self, arrow: Arrow) -> tuple[str, str, float, float]:
        """Return an arrow's curve, its tip, and the place for its count.

        The curve bends inwards, so that it crosses no service.
        """
        (x1, y1), (x2, y2) = self.place(arrow.sender), self.place(arrow.receiver)
        bend_x = (x1 + x2) / 2 * 0.55 + WIDTH / 2 * 0.45
        bend_y = (y1 + y2) / 2 * 0.55 + self.middle * 0.45
        angle = math.atan2(y2 - bend_y, x2 - bend_x)
        tip_x, tip_y = (
            x2 - (DOT_RADIUS + 3) * math.cos(angle),
            y2 - (DOT_RADIUS + 3) * math.sin(angle),
        )
        wings = " ".join(
            f"{tip_x - 11 * math.cos(angle + side):.1f},{tip_y - 11 * math.sin(angle + side):.1f}"
            for side in (-0.45, 0.45)
        )
        shaft_x, shaft_y = tip_x - 6 * math.cos(angle), tip_y - 6 * math.sin(angle)
        count_x = 0.1 * x1 + 0.4 * bend_x + 0.5 * x2
        count_y = 0.1 * y1 + 0.4 * bend_y + 0.5 * y2
        curve = f"M{x1} {y1}Q{bend_x:.1f} {bend_y:.1f} {shaft_x:.1f} {shaft_y:.1f}"
        return curve, f"{tip_x:.1f},{tip_y:.1f} {wings}", round(count_x, 1), round(count_y + 4, 1)


def picture_of(run: RunResult, trials: Sequence[Trial]) -> Picture | None:
    """Return the picture of trials with the same outcome, or None if no flip was sent."""
    links = Counter(
        ends_of(receipt) for trial in trials for receipt in trial.receipts if not receipt.control
    )
    if not links:
        return None
    labels = dict(_label_services(trials))
    link_ends = [name for link in links for name in link]
    involved = dict.fromkeys([*link_ends, *labels])
    closest_group = max(run.services, key=lambda group: len(involved.keys() & {*group}), default=())
    involved_in_group = [name for name in closest_group if name in involved]
    names = list(dict.fromkeys([*involved_in_group, *involved]))
    bystanders = [name for name in closest_group if name not in involved]
    free_slots = max(0, MAX_SERVICES - len(names))
    shown = {*names[:MAX_SERVICES], *bystanders[:free_slots]}
    ring = [name for name in dict.fromkeys([*closest_group, *names]) if name in shown]
    return Picture(
        nodes=tuple(DrawnService(name, *labels.get(name, ("", ""))) for name in ring),
        arrows=tuple(
            Arrow(*link, count) for link, count in links.items() if shown.issuperset(link)
        ),
        hidden=len(names) + len(bystanders) - len(ring),
    )


def _label_services(trials: Sequence[Trial]) -> Iterator[tuple[str, tuple[str, str]]]:
    """Yield the style and label of each receiver, then of each service with a wrong value."""
    reactions: Counter[tuple[str, Local]] = Counter()
    wrong_after_s: dict[str, float] = {}  # infinite if the time is not known
    for trial in trials:
        receivers = {ends_of(receipt)[1] for receipt in trial.receipts}
        reactions.update((name, trial.local) for name in receivers)
        for name in trial.reached:
            wrong_after_s.setdefault(name.partition(":")[0], math.inf)
        for name, at in trial.believed_s.items():
            after_s = at - (trial.at_s or 0.0)
            wrong_after_s[name] = min(wrong_after_s.get(name, math.inf), after_s)

    for (name, local), count in reactions.items():
        if local not in REACTIONS:
            continue
        label = REACTIONS[local]
        if len(trials) > 1:
            label = f"{label.removesuffix(' it')} {count}"
        css = "right" if local is Local.REFUSED else "wrong"
        yield name, (css, label)
    for name, after_s in wrong_after_s.items():
        label = "was affected" if after_s == math.inf else f"after {seconds(max(after_s, 0.0))}"
        yield name, ("wrong", label)


def ends_of(receipt: Receipt) -> tuple[str, str]:
    """Return the sender and the receiver of a message."""
    caller, _, callee = receipt.link.partition(":")
    return (callee, caller) if receipt.direction == "down" else (caller, callee)
