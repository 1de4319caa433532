"""The stored histories of versions 0.6 to 0.9.

They had one list for each workload, and their probes reported in sentences.
Those are parsed once, here, into the fields that checkers read.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from typing import Any

import msgspec

from straybit.chaos.history.operations import DataModel
from straybit.chaos.history.problems import Problem, ProblemKind, reported, short_name
from straybit.chaos.history.records import STEADY_PROBE, TESTS_OWN_PROBE

_LISTS = {
    "stores": DataModel.ONCE,
    "topics": DataModel.MESSAGES,
    "hot_keys": DataModel.MIXED,
    "transactions": DataModel.TRANSACTIONS,
}
_MEMBERS = msgspec.json.Decoder(dict[str, msgspec.Raw])
_LIST = msgspec.json.Decoder(list[Any])


def upgrade_line(line: bytes) -> bytes:
    """Return the line with today's workloads and probes. Raises msgspec.DecodeError."""
    members: dict[str, Any] = _MEMBERS.decode(line)

    def read(name: str) -> list[Any]:
        return _LIST.decode(members.get(name, b"[]"))

    try:
        workloads = [_with_model(one, model) for key, model in _LISTS.items() for one in read(key)]
        names = _Names.of([*workloads, *read("data")], [*read("faults"), *read("side_faults")])
        probes = read("probes")
        for result in (result for one in probes for result in one["results"]):
            result["failures"] = list(names.parse(result["name"], result.pop("problems", ())))
            result["dependent"] = result.pop("caller", "")
    except (AttributeError, KeyError, TypeError) as error:
        raise msgspec.DecodeError(f"a member has the wrong form ({error!r})") from None
    members.update(workloads=workloads, probes=probes, dependents=read("callers"))
    return msgspec.json.encode(members)


def _with_model(layout: dict[str, Any], model: DataModel) -> dict[str, Any]:
    tag = "transactions" if model is DataModel.TRANSACTIONS else "store"
    return {"type": tag, **layout, "model": model}


@dataclass(frozen=True)
class _Names:
    """What the sentences of one history can name."""

    stores: Collection[str]
    nodes: Collection[str]

    @classmethod
    def of(cls, layouts: list[dict[str, Any]], faults: list[dict[str, Any]]) -> _Names:
        nodes = [node for fault in faults for node in fault.get("services", ())]
        for role in ("writers", "readers", "replicas"):
            nodes += [node for layout in layouts for node in layout.get(role, ())]
        stores = filter(None, (layout.get("name") for layout in layouts))
        return cls(list(stores), dict.fromkeys([*nodes, *map(short_name, nodes)]))

    def parse(self, probe: str, lines: Collection[str]) -> Iterator[Problem]:
        """A sentence began with its store or its node, if it had one."""
        if probe in (STEADY_PROBE, TESTS_OWN_PROBE):
            yield from reported(lines)
            return
        for line in lines:
            node = _first_word(line, self.nodes)
            peers = [name for name in self.nodes if name != node and _has_word(line, name)]
            store = _first_word(line, self.stores)
            yield Problem(ProblemKind.UNRECORDED, line, node, store, tuple(peers))


def _first_word(line: str, names: Collection[str]) -> str:
    return next((name for name in names if line.startswith((f"{name} ", f"{name}:"))), "")


def _has_word(line: str, name: str) -> bool:
    return bool(re.search(rf"(?<![\w-]){re.escape(name)}(?![\w#-])", line))
