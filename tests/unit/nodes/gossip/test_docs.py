"""The page about gossip matches the code."""

from pathlib import Path

from straybit_nodes.gossip.layout import BODIES, HEADER

PAGE = Path(__file__).parents[4] / "nodes" / "README.md"


def row(part, table):
    """Return a row that lists a table's fields in order, with their sizes."""
    fields = ", ".join(f"`{item.name}` {item.size}" for item in table.items)
    return f"| {part} | {fields or 'none'} |"


def described():
    yield "| part | fields and their bytes |"
    yield "|---|---|"
    yield row("header", HEADER)
    for body in BODIES.values():
        yield row(f"`{body.kind}` ({body.type})", body.fixed)
        for count, table in body.lists:
            yield row(f"each of `{count}`", table)


def test_the_page_has_the_layout_of_the_code():
    """The table of frames in the docs matches the layout that the codec uses."""
    _, _, rest = PAGE.read_text().partition("<!-- layout -->\n")
    table, _, _ = rest.partition("<!-- /layout -->")
    assert table.splitlines() == [*described()]
