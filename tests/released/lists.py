"""The facts of each released version, stored as its difference from the version before it.

`VERSION.txt` has a heading for each section, such as `# python`.
Below it, `+ FACT` is new in that version, and `- FACT` is gone.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).parent

Facts = dict[str, set[str]]
"""The facts of one version, by section."""


def read_versions(folder: Path = HERE) -> dict[str, Facts]:
    """Return all facts of each recorded version, beginning with the oldest."""
    versions = {}
    facts: Facts = {}
    for path in sorted(folder.glob("*.txt"), key=lambda path: _numbers_of(path.stem)):
        facts = _apply(path.read_text(), facts)
        versions[path.stem] = facts
    return versions


def record(version: str, facts: Facts, folder: Path = HERE) -> None:
    """Store the facts of the newest version."""
    earlier: Facts = {}
    for other, its_facts in read_versions(folder).items():
        if _numbers_of(other) > _numbers_of(version):
            raise ValueError(f"{other} is stored as a difference, so {version} must not change")
        if other != version:
            earlier = its_facts
    lines = _difference(earlier, facts)
    (folder / f"{version}.txt").write_text("".join(f"{line}\n" for line in lines))


def _numbers_of(version: str) -> list[int]:
    return [int(number) for number in version.split(".")]


def _difference(earlier: Facts, later: Facts) -> Iterator[str]:
    for section, facts in later.items():
        before = earlier.get(section, set())
        yield f"# {section}"
        yield from (f"- {fact}" for fact in sorted(before - facts))
        yield from (f"+ {fact}" for fact in sorted(facts - before))


def _apply(difference: str, earlier: Facts) -> Facts:
    later: Facts = {}
    facts: set[str] = set()
    for line in difference.splitlines():
        sign, _, text = line.partition(" ")
        if sign == "#":
            facts = later[text] = set(earlier.get(text, ()))
        elif sign == "+":
            facts.add(text)
        elif sign == "-":
            facts.remove(text)
        else:
            raise ValueError(f"{line!r} is neither a heading nor a difference")
    return later
