"""A recorded visit is added to the description, in whatever way that is written."""

import pytest

from straybit.targets.compose.recording.listing import with_visit

HEAD = "# é\nx-straybit-for: ../compose.yaml\nx-straybit:  # mine\n"
TAIL = "    # why\n    copy: true\n"


@pytest.mark.parametrize(("start", "newline"), [("", "\n"), ("\ufeff", "\r\n")])
@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("", "    visits: [new.yaml]\n"),
        ("    visits: a.yaml  # old\n", "    visits: [a.yaml, new.yaml]  # old\n"),
        ("    visits: ['a b.yaml']\n", '    visits: ["a b.yaml", new.yaml]\n'),
        ("    visits: []\n", "    visits: [new.yaml]\n"),
        ("    visits:\n", "    visits: [new.yaml]\n"),
        ("    visits: [new.yaml]\n", "    visits: [new.yaml]\n"),
        ("    visits:\n    - a.yaml # old\n", "    visits:\n    - a.yaml # old\n    - new.yaml\n"),
    ],
)
def test_no_other_line_changes(before, after, start, newline):
    """Comments, indentation and the ends of lines stay."""

    def saved(lines):
        return start + (HEAD + lines + TAIL).replace("\n", newline)

    assert with_visit(saved(before), "new.yaml") == saved(after)


@pytest.mark.parametrize("text", ["x-straybit: {copy: true}\n", "x-straybit-for: compose.yaml\n"])
def test_an_odd_description_is_left_to_the_user(text):
    """It has no block to add a line to."""
    assert with_visit(text, "new.yaml") is None
