"""Random loss of packets between containers."""

from __future__ import annotations

from contextlib import ExitStack
from dataclasses import dataclass

from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.partition import LinkChooser
from straybit.chaos.network import DropCounter
from straybit.chaos.site import Site
from straybit_faults.flip import FlipIdError


@dataclass(frozen=True, init=False, repr=False)
class PacketLoss:
    """Drop each packet with the probability `rate`. The target must be a compose file.

    `names` and `within` choose links as for `cluster.partition`: a service or a group loses
    packets to and from the other services, and `a:b` loses those from `a` to `b`.
    A trial in which no packet was dropped has no verdict.
    Raises FlipIdError unless there is a name, and `rate` is above 0 and below 1.
    """

    names: tuple[str, ...]
    rate: float
    within: str | None

    def __init__(self, *names: str, rate: float, within: str | None = None) -> None:
        if not names:
            raise FlipIdError("PacketLoss needs a service, a group, or a link such as 'web:db'")
        if not isinstance(rate, int | float) or not 0 < rate < 1:
            raise FlipIdError(
                f"rate must be a number above 0 and below 1, such as 0.3 for 30%, not {rate!r}. "
                "To drop every packet, use Isolate"
            )
        object.__setattr__(self, "names", names)
        object.__setattr__(self, "rate", float(rate))
        object.__setattr__(self, "within", within)

    def __repr__(self) -> str:
        arguments = [*map(repr, self.names), f"rate={self.rate}"]
        if self.within is not None:
            arguments.append(f"within={self.within!r}")
        return f"PacketLoss({', '.join(arguments)})"

    def bind(self, site: Site) -> Fault:
        """Return the fault that drops random packets on the cluster's links, for one trial.

        Raises FlipIdError if the cluster cannot have it.
        """
        return _LossyLinks(self, site)


class _LossyLinks(Fault):
    is_outage = False  # a correct cluster may hide the loss from every probe

    def __init__(self, loss: PacketLoss, site: Site) -> None:
        chooser = LinkChooser(site.network.links(), site.nodes(), site.groups)
        self._lossy_links = chooser.choose(loss.names, loss.within)
        self.name = repr(loss)
        self.description = f"the packet loss of {', '.join(loss.names)}"
        self.services = chooser.cut_off(loss.names)
        self._dropping = site.network.drop(self._lossy_links, loss.rate)
        self._count_drops: DropCounter = lambda: 0
        self._undo = ExitStack()

    def apply(self) -> None:
        self._count_drops = self._undo.enter_context(self._dropping)

    def receipts(self) -> list[str]:
        dropped = self._count_drops()
        return [f"packets that were dropped: {dropped}"] if dropped else []

    def revert(self) -> None:
        self._undo.close()

    def explain_miss(self) -> str:
        return (
            f"{self.name} dropped no packet on {', '.join(self._lossy_links)}; "
            "hold it with trial.watch(SECONDS), send traffic in the block, or raise the rate"
        )
