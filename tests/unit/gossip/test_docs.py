"""The page about gossip matches the code."""

from pathlib import Path

from straybit_nodes.gossip.layout import BODIES, HEADER

PAGE = Path(__file__).parents[3] / "docs" / "contributing" / "gossip.md"


def lines(part, table, at):
    """A table's fields as rows: part, offset where it is fixed, name, bytes and class."""
    for item in table.items:
        yield f"| {part} | {'' if at is None else at} | `{item.name}` | {item.size} | {item.cls} |"
        at = None if at is None else at + item.size
    if not table.items:
        yield f"| {part} | | | 0 | |"


def described():
    yield "| part | at | field | bytes | class |"
    yield "|---|---|---|---|---|"
    yield from lines("header", HEADER, 0)
    for body in BODIES.values():
        yield from lines(f"`{body.kind}` ({body.type})", body.fixed, HEADER.packed.size)
        for count, table in body.lists:
            yield from lines(f"`{body.kind}`, each of `{count}`", table, None)


def test_the_page_has_the_layout_of_the_code():
    """The table of frames in the docs matches the layout that the codec uses."""
    _, _, rest = PAGE.read_text().partition("<!-- layout -->\n")
    table, _, _ = rest.partition("<!-- /layout -->")
    assert table.splitlines() == [*described()]
