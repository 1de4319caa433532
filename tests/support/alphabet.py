"""An alphabet for properties of text."""

from hypothesis import strategies as st

UNICODE = st.characters(exclude_categories=("Cs",))
"""Every character that UTF-8 can encode, including control characters.

The default of `st.text` is the same set,
but in a fresh checkout Hypothesis takes seconds to compute that one.
"""
