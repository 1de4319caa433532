"""The Markdown pages of the tree: their links, headings and code."""

import re
from functools import cache
from itertools import pairwise
from pathlib import Path

from markdown_it import MarkdownIt
from markdown_it.token import Token

ROOT = Path(__file__).parents[2]
MANUAL = sorted((ROOT / "docs").rglob("*.md"))
FOR_CONTRIBUTORS = (
    "harness/*.md",
    "nodes/*.md",
    "benchmarks/*.md",
    "benchmarks/*/README.md",
    "examples/*/README.md",
    "tests/*/README.md",
)
PAGES = sorted(
    [*MANUAL, *(page for pattern in ("*.md", *FOR_CONTRIBUTORS) for page in ROOT.glob(pattern))]
)


def tokens(page: Path) -> list[Token]:
    """A page as Markdown tokens."""
    return MarkdownIt().enable("table").parse(page.read_text())


def links(page: Path) -> list[str]:
    """The targets of all links and pictures."""
    inner = [child for token in tokens(page) for child in token.children or ()]
    return [
        str(token.attrs[name]) for token in inner for name in ("href", "src") if name in token.attrs
    ]


@cache
def anchors(page: Path) -> set[str]:
    """The names by which links reach headings, as code hosts and the site make them."""
    found = tokens(page)
    headings = [after.content for token, after in pairwise(found) if token.type == "heading_open"]
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}
