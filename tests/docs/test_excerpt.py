"""The README's excerpt of a run is part of the quickstart, which a test in containers follows."""

from pages import ROOT
from snippets import sections


def test_the_readme_quotes_the_quickstart():
    """Each line of the excerpt is a line of the quickstart's failed run, or marks an omission."""
    (excerpt,) = sections(ROOT / "README.md")["Your own application"]
    failed_run = sections(ROOT / "docs/tutorial/quickstart.md")["4. Read the result"]
    lines = [*"".join(block.code for block in failed_run).splitlines(), "..."]
    assert [line for line in excerpt.code.splitlines() if line not in lines] == []
