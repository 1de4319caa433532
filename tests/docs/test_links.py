"""Links between pages, and from the code to pages."""

import re
import subprocess

import pytest
from pages import PAGES, ROOT, anchors, links


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_every_link_of_a_page_leads_somewhere(page):
    """Every relative link points to an existing file and heading."""
    broken = []
    for link in links(page):
        if re.match(r"[a-z]+:", link):
            continue
        name, _, anchor = link.partition("#")
        target = (page.parent / name).resolve() if name else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            broken.append(link)
    assert not broken


def test_every_page_that_code_mentions_exists():
    """Every `docs/NAME.md` that a docstring, message or script mentions exists."""
    mentions = subprocess.run(
        [
            "git",
            "grep",
            "-noE",
            r"\bdocs/[a-z0-9_/.-]+\.(md|json|png)",
            "--",
            ":!*.md",
            ":!tests/docs",
        ],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=True,
    ).stdout.splitlines()
    assert mentions
    assert [line for line in mentions if not (ROOT / line.rpartition(":")[2]).exists()] == []
