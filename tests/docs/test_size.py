"""The manual stays short enough to read."""

from pages import PAGES, ROOT

MAX_WORDS = 27_000


def test_the_manual_is_within_its_word_limit():
    """All pages in docs/ together have at most MAX_WORDS words, as `wc -w` counts them."""
    manual = [page for page in PAGES if ROOT / "docs" in page.parents]
    words = sum(len(page.read_text().split()) for page in manual)
    assert 0 < words <= MAX_WORDS
